"""Text and geospatial shapes, on the collection of reviews."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from .commands import Command, aggregate, count, find
from .data import WORDS, Document, Parameters, location, word

ON = "reviews"
SCORE = {"$meta": "textScore"}
EARTH_METERS = 6_378_100


def text(p: Parameters, form: str) -> Document:
    """A frequent word occurs in 2 to 5 % of the reviews, and a rare one in about 0.2 %."""
    frequent, rare = word(p.rng.randrange(5, 30)), word(p.rng.randrange(WORDS // 2, WORDS))
    return {"$text": {"$search": form.format(frequent=frequent, rare=rare, commonest=word(0))}}


def best(query: Document) -> Command:
    body = {"find": ON, "filter": query, "projection": {"score": SCORE}, "sort": {"score": SCORE}, "limit": 20}
    return Command(body, ("score",), has_choice=True)


def nearest(p: Parameters, query: Document, limits: Document) -> Command:
    return find(query | {"location": {"$near": {"$geometry": location(p.rng), **limits}}}, limit=20, on=ON)


def with_distances(p: Parameters) -> Command:
    stage = {"near": location(p.rng), "distanceField": "meters", "maxDistance": 5000}
    rounded = {"$set": {"meters": {"$round": ["$meters", 1]}}}
    return replace(aggregate({"$geoNear": stage}, {"$limit": 50}, rounded, on=ON), has_choice=False)


def circle(p: Parameters, meters: int) -> Document:
    return {"location": {"$geoWithin": {"$centerSphere": [location(p.rng)["coordinates"], meters / EARTH_METERS]}}}


def viewport(p: Parameters) -> Document:
    x, y = location(p.rng)["coordinates"]
    ring = [[x, y], [x + 0.06, y], [x + 0.06, y + 0.03], [x, y + 0.03], [x, y]]
    return {"location": {"$geoWithin": {"$geometry": {"type": "Polygon", "coordinates": [ring]}}}}


TEXT: dict[str, Callable[[Parameters], Command | list[Command]]] = {
    "rare-word": lambda p: find(text(p, "{rare}"), on=ON),
    "first-page": lambda p: find(text(p, "{frequent}"), limit=20, on=ON),
    "best": lambda p: best(text(p, "{frequent} {rare}")),
    "best-filtered": lambda p: best(text(p, "{frequent}") | {"stars": 5}),
    "phrase": lambda p: best(text(p, '"{frequent} {rare}"')),
    "negation": lambda p: best(text(p, "{rare} -{commonest}")),
    "count": lambda p: count(text(p, "{frequent}"), on=ON),
}
GEO: dict[str, Callable[[Parameters], Command | list[Command]]] = {
    "nearest": lambda p: nearest(p, {}, {}),
    "nearest-filtered": lambda p: nearest(p, {"stars": 5}, {"$maxDistance": 10_000}),
    "distances": with_distances,
    "circle": lambda p: find(circle(p, 2000), on=ON),
    "viewport": lambda p: find(viewport(p), on=ON),
    "count": lambda p: count(circle(p, 20_000), on=ON),
}
