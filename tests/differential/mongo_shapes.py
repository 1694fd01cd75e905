#!/usr/bin/env python3
"""Compares queries on stored GeoJSON shapes, and their validation, with a real mongod. No difference is allowed."""
from __future__ import annotations

import math
import random
import sys

import command_runs
from command_runs import Document

Position = list[float]
Ring = list[Position]

DOCUMENTS = 60
MESH = 5
STRICT_WINDING = {"type": "name", "properties": {"name": "urn:x-mongodb:crs:strictwinding:EPSG:4326"}}
INDEXES: list[Document] = [
    {"key": {"kind": 1}},
    {"key": {"a.g": "2dsphere"}},
    {"key": {"kind": 1, "a.g": "2dsphere"}},
    {"key": {"a.g": "2dsphere", "kind": 1}},
    {"key": {"a.g": "2dsphere"}, "partialFilterExpression": {"kind": 1}},
]


def moved(start: Position, bearing: float, degrees: float) -> Position:
    angle = math.radians(degrees)
    north = math.radians(start[1])
    up = math.sin(north) * math.cos(angle) + math.cos(north) * math.sin(angle) * math.cos(bearing)
    east = math.atan2(math.sin(bearing) * math.sin(angle) * math.cos(north), math.cos(angle) - math.sin(north) * up)
    return [(start[0] + math.degrees(east) + 180) % 360 - 180, math.degrees(math.asin(up))]


def geojson(kind: str, coordinates: object) -> Document:
    return {"type": kind, "coordinates": coordinates}


class Generator(random.Random):
    """Shapes around one place. Many follow an irregular mesh, so that they share vertices and whole edges.

    No vertex lies inside an edge, where rounding decides MongoDB's result.
    """

    center: Position
    spread: float
    mesh: list[list[Position]]
    has_index: bool

    def data_set(self) -> list[Document]:
        self.center = self.choice([[0.0, 0.0], [13.4, 52.5], [180.0, -17.0], [-70.0, 89.5], [100.0, -88.0]])
        self.spread = self.choice([0.05, 3.0, 50.0])
        self.mesh = [[self.node(column, row) for row in range(MESH)] for column in range(MESH)]

        index = self.choice(INDEXES)
        self.has_index = "a.g" in index["key"]
        steps: list[Document] = [
            {"createIndexes": "c", "indexes": [{"name": "index", **index}]},
            {"insert": "c", "documents": [{"_id": f"{n:03}", **self.fields()} for n in range(DOCUMENTS)]},
        ]
        return self.sample(steps, 2)

    def node(self, column: int, row: int) -> Position:
        x, y = (2 * (n + self.uniform(0.3, 0.7)) / MESH - 1 for n in (column, row))
        return moved(self.center, math.atan2(x, y), self.spread * math.hypot(x, y))

    def position(self) -> Position:
        if self.random() < 0.4:
            return self.choice(self.choice(self.mesh))
        return moved(self.center, self.uniform(0, math.tau), self.spread * self.random())

    def closed(self, vertices: Ring) -> Ring:
        start = self.randrange(len(vertices))
        return (vertices[start:] + vertices[: start + 1])[:: self.choice([1, -1])]

    def block(self, first: int = 0, last: int = MESH - 1, is_whole: bool = False) -> Ring:
        (west, east), (south, north) = (
            (first, last) if is_whole else sorted(self.sample(range(first, last + 1), 2)) for _ in range(2)
        )
        nodes = [(x, south) for x in range(west, east)] + [(east, y) for y in range(south, north)]
        nodes += [(x, north) for x in range(east, west, -1)] + [(west, y) for y in range(north, south, -1)]
        return self.closed([self.mesh[x][y] for x, y in nodes])

    def star(self, center: Position, radius: float) -> Ring:
        count = self.choice([4, 7, 25])
        bearings = [math.tau * (n + self.uniform(0, 0.2)) / count for n in range(count)]
        return self.closed([moved(center, bearing, radius * self.uniform(0.6, 1)) for bearing in bearings])

    def rings(self) -> list[Ring]:
        center = self.position()
        radius = self.spread * self.choice([0.05, 0.3, 1.4])
        outer = self.star(center, radius)
        framed = [self.block(is_whole=True), self.block(1, MESH - 2)]
        return self.choice([[outer], [outer, self.star(center, radius / 3)], [self.block()], [self.block()], framed])

    def line(self) -> Ring:
        start = self.position()
        walk = [start, moved(start, self.uniform(0, math.tau), self.spread * self.random()), self.position()]
        return self.choice([walk, walk[:2], self.block()[: self.randint(2, 4)], self.block()[:3:2]])

    def part(self, kinds: tuple[str, ...] = ("Point", "LineString", "Polygon", "Polygon")) -> Document:
        kind = self.choice(kinds)
        make = self.position if kind == "Point" else self.line if kind == "LineString" else self.rings
        if self.random() < 0.25:
            return geojson(f"Multi{kind}", [make() for _ in range(self.randint(1, 3))])
        return geojson(kind, make())

    def geometry(self) -> Document:
        if self.random() < 0.1:
            return {"type": "GeometryCollection", "geometries": [self.part(), self.part()]}
        return self.part()

    def doubtful(self) -> Document:
        """A polygon that is often invalid."""
        tangle = self.closed([self.position() for _ in range(self.randint(2, 6))])
        holes = [self.choice([self.block(1, MESH - 2), self.rings()[0]]) for _ in range(self.randint(1, 2))]
        frame = self.block(is_whole=True)
        return geojson("Polygon", self.choice([[tangle], [tangle[1:]], [frame, tangle], [frame, *holes], holes]))

    def fields(self) -> Document:
        shapes = [{"g": self.geometry()} for _ in range(2)]
        return {"kind": self.choice([0, 1, 1]), "a": self.choices([shapes[0], shapes, {}], [8, 1, 1])[0]}

    def region(self) -> Document:
        oriented = geojson("Polygon", self.rings()[:1]) | {"crs": STRICT_WINDING}
        radius = self.choice([math.radians(self.spread), math.pi]) * self.random()
        conditions: list[Document] = [
            {"$geoIntersects": {"$geometry": self.geometry()}},
            {"$geoWithin": {"$geometry": self.part(("Polygon",))}},
            {self.choice(["$geoWithin", "$geoIntersects"]): {"$geometry": oriented}},
            {"$geoWithin": {"$centerSphere": [self.position(), radius]}},
        ]
        condition = self.choices(conditions, [5, 3, 1, 1])[0]
        return {"a.g": {"$not": condition} if self.random() < 0.05 else condition}

    def nearest(self) -> Document:
        shares = {"minDistance": self.uniform(0, 0.4), "maxDistance": self.uniform(0.4, 1.5)}
        limits = {name: share * self.spread * 111_000 for name, share in shares.items() if self.random() < 0.5}
        stage = {"near": geojson("Point", self.position()), "query": {"kind": 1}, "distanceField": "d", **limits}
        # MongoDB's order of ties is arbitrary, so either the order of the distances or their documents are compared.
        ending: list[Document] = [{"$limit": 25}, {"$unset": "_id"}] if self.random() < 0.5 else [{"$sort": {"_id": 1}}]
        pipeline = [{"$geoNear": stage}, {"$project": {"d": {"$round": ["$d", 1]}}}, *ending]
        return {"aggregate": "c", "pipeline": pipeline, "cursor": {}}

    def command(self) -> Document:
        query = self.region() if self.random() < 0.9 else {"$or": [self.region(), self.region()]}
        query |= {"kind": 1} if self.random() < 0.5 else {}
        one = {"_id": f"{self.randrange(DOCUMENTS):03}"}
        commands: list[Document] = [
            {"find": "c", "filter": query, "projection": {"_id": 1}, "sort": {"_id": 1}},
            {"count": "c", "query": query},
            self.nearest(),
            {"update": "c", "updates": [{"q": one, "u": self.fields()}]},
            {"update": "c", "updates": [{"q": one, "u": {"kind": 1, "a": {"g": self.doubtful()}}}]},
            {"delete": "c", "deletes": [{"q": query | one, "limit": 0}]},
        ]
        return self.choices(commands, [10, 2, 3 * self.has_index, 1, 3, 1])[0]


if __name__ == "__main__":
    sys.exit(command_runs.main(__doc__, Generator))
