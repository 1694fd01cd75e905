"""The documents and indexes, and the parameters of queries. All depend only on the number of orders."""

from __future__ import annotations

import random
import struct
from collections.abc import Iterator
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any

import bson

Document = dict[str, Any]

# Part of the name of a kept data directory. Increase it when the documents or the indexes change.
VERSION = 2
MIN_ORDERS = 2000
INDEXES = {
    "orders": [
        "status", "tenant", "number", "tags", "items.sku", "user createdAt", "createdAt _id", "tenant status createdAt",
    ],
    "users": ["email", "tenant name"],
    "products": ["sku", "category -price"],
}
SEARCH_INDEXES = [
    {"name": "text", "key": {"title": "text", "body": "text"}, "weights": {"title": 3}},
    {"name": "location", "key": {"location": "2dsphere"}},
]
MAX_REVIEWS, WORDS = 200_000, 5000
UNIQUE = {"number", "email", "sku"}
STATUSES = ["done"] * 90 + ["shipped"] * 4 + ["paid"] * 3 + ["new"] * 2 + ["cancelled"]
COUNTRIES = ["US"] * 8 + ["DE"] * 4 + ["GB"] * 3 + ["FR", "FR", "JP", "BR", "PA"]
NAMES = "Ada Ben Chloé Dev Eva Femi Gus Hana Ivan Jörg Kim Luis Mei Noor Omar Pia".split()
TENANTS, TAGS, CATEGORIES, CITIES, DAYS = 4, 50, 20, 500, 730
START, START_SECONDS = datetime(2024, 1, 1), 1_704_067_200
# A prime above any number of documents, so that multiplying by it permutes them.
STRIDE = 2_654_435_761
ORDER, USER, PRODUCT, REVIEW = range(4)
OBJECT_ID = struct.Struct(">IIi")


def id_bytes(kind: int, number: int) -> bytes:
    return OBJECT_ID.pack(START_SECONDS + number, 0x5EED_0000 + kind, number)


def object_id(kind: int, number: int) -> Any:
    return bson.ObjectId(id_bytes(kind, number))


def money(cents: int) -> Any:
    return bson.Decimal128(Decimal(cents).scaleb(-2))


def price(product: int) -> int:
    return 199 + product * STRIDE % 19_801


def skewed(rng: random.Random, count: int) -> int:
    """The first hundredth of the values gets a tenth of the draws."""
    return int(count * rng.random() ** 2)


def address(rng: random.Random) -> Document:
    return {
        "street": f"{rng.randrange(1, 999)} {rng.choice(NAMES)} Street",
        "city": f"City {skewed(rng, CITIES)}",
        "zip": f"{rng.randrange(100_000):05}",
        "country": rng.choice(COUNTRIES),
    }


def word(number: int) -> str:
    return "".join("bdfgklmprt"[int(digit)] + vowel for digit, vowel in zip(f"{number:04}", "aoiu", strict=True)) + "n"


def location(rng: random.Random) -> Document:
    """A point in one of 50 cities of different sizes."""
    city = skewed(rng, 50)
    return {"type": "Point", "coordinates": [rng.gauss(city * 5 - 120, 0.1), rng.gauss(city * 37 % 90 - 30, 0.1)]}


def reviews(rng: random.Random, count: int) -> Iterator[Document]:
    vocabulary = [word(n) for n in range(WORDS)]
    for n in range(count):
        words = [vocabulary[skewed(rng, WORDS)] + rng.choice(["", "", "s", "ing"]) for _ in range(rng.randint(8, 24))]
        text = {"title": " ".join(words[:3]).title(), "body": "The " + " ".join(words[3:]) + "."}
        yield {"_id": object_id(REVIEW, n), **text, "stars": rng.randint(1, 5), "location": location(rng)}


class Dataset:
    def __init__(self, orders: int) -> None:
        self.orders, self.users, self.products = orders, orders // 10, max(100, orders // 40)
        self.embeddings = min(2000, orders // 10)

    def collections(self) -> dict[str, Iterator[bytes]]:
        rng = random.Random(0)
        vectors = ({"_id": n, "vector": [rng.random() - 0.5 for _ in range(768)]} for n in range(self.embeddings))
        return {
            "orders": self.encoded_orders(rng),
            "users": (bson.encode(self.user(rng, n)) for n in range(self.users)),
            "products": (bson.encode(self.product(rng, n)) for n in range(self.products)),
            "stock": (bson.encode({"_id": n, "count": 100, "syncedAt": START}) for n in range(self.users)),
            "embeddings": map(bson.encode, vectors),
            "reviews": map(bson.encode, reviews(rng, min(self.orders, MAX_REVIEWS))),
        }

    def milliseconds(self, order: int) -> int:
        """The time from `START` to an order. Three consecutive orders in ten tie."""
        return (order if order % 10 > 2 else order - order % 10) * DAYS * 86_400_000 // self.orders

    def basket(self, rng: random.Random) -> Document:
        lines = [(skewed(rng, self.products), 1 + skewed(rng, 5)) for _ in range(rng.randint(1, 6))]
        items = [{"sku": f"S{n}", "name": f"Product {n}", "qty": qty, "price": money(price(n))} for n, qty in lines]
        return {"items": items, "total": money(sum(price(n) * qty for n, qty in lines))}

    def details(self, rng: random.Random) -> Document:
        return {
            "tags": sorted({f"tag{skewed(rng, TAGS)}" for _ in range(rng.randrange(4))}),
            "shipping": {"address": address(rng), "weight": round(rng.uniform(0.1, 30), 2), "gift": rng.random() < 0.1},
            "payment": {"method": rng.choice(["card"] * 4 + ["invoice"]), "reference": bson.Int64(rng.getrandbits(60))},
            **({"coupon": f"C{rng.randrange(20)}"} if rng.random() < 0.05 else {}),
            "deletedAt": START + timedelta(DAYS) if rng.random() < 0.02 else None,
            "__v": 0,
        }

    def encoded_orders(self, rng: random.Random) -> Iterator[bytes]:
        """Combines parts that are encoded once, because encoding every order would take longer than storing it."""
        baskets = [bson.encode(self.basket(rng))[4:-1] for _ in range(max(1000, self.orders // 20))]
        details = [bson.encode(self.details(rng))[4:-1] for _ in range(min(self.orders, 10_000))]
        statuses = [bson.encode({"status": status})[4:-1] for status in STATUSES]
        int32, int64 = struct.Struct("<i").pack, struct.Struct("<q").pack
        for n in range(self.orders):
            user, number, created = skewed(rng, self.users), b"N%d\0" % n, START_SECONDS * 1000 + self.milliseconds(n)
            body = b"".join((
                b"\x07_id\0", id_bytes(ORDER, n),
                b"\x02number\0", int32(len(number)), number,
                b"\x10tenant\0", int32(user % TENANTS),
                b"\x07user\0", id_bytes(USER, user),
                rng.choice(statuses),
                b"\x09createdAt\0", int64(created),
                b"\x09updatedAt\0", int64(created + rng.getrandbits(28)),
                rng.choice(baskets), rng.choice(details), b"\0",
            ))
            yield int32(len(body) + 4) + body

    def user(self, rng: random.Random, n: int) -> Document:
        return {
            "_id": object_id(USER, n),
            "email": f"user{n}@example.com",
            "name": f"{rng.choice(NAMES)} {rng.randbytes(4).hex()}",
            "tenant": n % TENANTS,
            "plan": "pro" if rng.random() < 0.1 else "free",
            "address": address(rng),
            "credit": money(rng.randrange(10_000)),
            "createdAt": START - timedelta(seconds=rng.getrandbits(25)),
        }

    def product(self, rng: random.Random, n: int) -> Document:
        return {
            "_id": object_id(PRODUCT, n),
            "sku": f"S{n}",
            "name": f"Product {n}",
            "category": skewed(rng, CATEGORIES),
            "price": money(price(n)),
            "rating": round(rng.uniform(1, 5), 1),
        }


class Parameters:
    """The values of one call of a shape. Orders and users do not repeat until all have been used."""

    def __init__(self, data: Dataset, seed: int, call: int) -> None:
        self.data, self.call = data, call
        self.rng = rng = random.Random(seed + call)
        position = (seed + call) * STRIDE
        order = position % data.orders
        self.id, self.number = object_id(ORDER, order), f"N{order}"
        self.created = START + timedelta(milliseconds=data.milliseconds(order))
        # The most frequent users and products would make the cost of a shape depend on a few of its calls.
        user = data.users // 10 + position % (data.users * 9 // 10)
        self.user, self.email, self.tenant = object_id(USER, user), f"user{user}@example.com", user % TENANTS
        self.frequent_user = object_id(USER, rng.randrange(2, 6))
        self.sku = f"S{rng.randrange(data.products // 10, data.products)}"
        self.tag, self.category = f"tag{rng.randrange(20, TAGS)}", rng.randrange(5, CATEGORIES)
        self.city, self.name = f"City {rng.randrange(100, CITIES)}", rng.choice(NAMES)
        self.time = START + timedelta(minutes=rng.randrange(DAYS * 1440 // 3, DAYS * 1440 * 2 // 3))
        self.now = START + timedelta(DAYS, seconds=call)

    def days(self, count: int) -> Document:
        return {"$gte": self.time, "$lt": self.time + timedelta(count)}

    def users(self, count: int) -> list[Any]:
        return [object_id(USER, n) for n in self.rng.sample(range(self.data.users // 10, self.data.users), count)]

    def new_order(self) -> Document:
        key = bson.ObjectId(struct.pack(">I", 2_000_000_000 + self.call) + self.rng.randbytes(8))
        head = {"_id": key, "number": f"N{key}", "tenant": self.tenant, "user": self.user, "status": "new"}
        times = {"createdAt": self.now, "updatedAt": self.now}
        return head | times | self.data.basket(self.rng) | self.data.details(self.rng)
