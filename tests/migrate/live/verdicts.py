"""Scenarios in which the check or the comparison could give a wrong verdict on a real MongoDB."""
from __future__ import annotations

import argparse
import contextlib
import datetime
import functools
from collections.abc import Callable
from typing import Any

import bson
import deployments
import pymongo
from replica_set import READER, secure_replica_set
from tool import Migration, assert_identical, migration

Client = pymongo.MongoClient[dict[str, Any]]
Migrate = Callable[..., contextlib.AbstractContextManager[Migration]]

PRICES = [9.99, bson.Decimal128("9.99")]
STOP = "--cutover-command=echo writers were stopped"
DAY = datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)
FILTERS: list[dict[str, Any]] = [
    {},
    {"a": {"$eq": 1}},
    {"a": {"$exists": 1}, "b": {"$type": 2}},
    {"a": {"$type": ["number", "date"]}},
    {"a": {"$in": ["b", "A", "a", 3, 1.0, 1, None]}},
    {"$or": [{"a": {"$in": ["x", "X"]}}, {"b": {"$in": [1]}}, {"c": {"$in": []}}]},
    {"a": {"$gt": DAY, "$lte": bson.MaxKey()}},
    {"a": {"y": bson.Int64(1), "x": PRICES}},
    {"$and": [{"$and": [{"a": {"$gt": 1}}]}, {"a": {"$lt": 5.0}}, {"b": float("nan")}]},
    {"$or": [{"a": True}, {"$and": [{"b": 1}, {"c": -0.0}]}]},
]
LOCALES = ["vi", "el", "hi", "th", "da", "ja", "fr_CA", "en_US", "de@collation=phonebook", "zh_Hant", "simple"]
INDEXES: list[dict[str, Any]] = [
    {"key": {"a": 2.0, "b": bson.Int64(-3), "c": bson.Decimal128("-1")}, "unique": 1, "sparse": False, "background": 1},
    {"expireAfterSeconds": 90.5, "hidden": True, "sparse": 1.0, "unique": False},
    {"expireAfterSeconds": bson.Int64(0), "default_language": "german", "bits": 5},
    {"key": {"p": 1, "z": "text", "a": "text", "s": -1}, "weights": {"z": 2.5, "m": 7}, "default_language": "de"},
    {"key": {"$**": "text"}, "language_override": "idiom", "textIndexVersion": 2},
    {"key": {"a": "2d", "b": 1}, "bits": 20.0, "min": -500, "max": bson.Int64(500)},
    {"key": {"a": "2dsphere"}, "2dsphereIndexVersion": 2},
    {"key": {"$**": 1}, "wildcardProjection": {"b.c": True, "a": {"d": 1.0}, "_id": 0}},
    {"key": {"_id": "hashed"}},
    *({"partialFilterExpression": one} for one in FILTERS),
    *({"partialFilterExpression": one, "collation": {"locale": "en", "strength": 1}} for one in FILTERS),
    *({"collation": {"locale": locale}} for locale in LOCALES),
]
COLLECTIONS: list[dict[str, Any]] = [
    {"capped": True, "size": 1000.5, "max": 0},
    {"capped": True, "size": bson.Int64(1 << 33), "max": 7.0},
    {"capped": False, "validator": {}, "validationLevel": "strict", "changeStreamPreAndPostImages": {"enabled": False}},
    {"validator": {"$jsonSchema": {"required": ["a"]}, "b": bson.Regex("^a", "mi")}, "validationAction": "warn"},
    {"viewOn": "items"},
    {"viewOn": "items", "pipeline": [{"$match": {"a": {"$regex": "x", "$options": "i"}}}, {"$limit": bson.Int64(5)}]},
    {"viewOn": "items", "pipeline": [{"$set": {"a": [b"x", bson.Timestamp(0, 0)]}}], "collation": {"locale": "vi"}},
    {"viewOn": "items", "pipeline": [{"$match": one} for one in FILTERS]},
    *({"validator": one} for one in FILTERS),
    *({"collation": {"locale": locale}} for locale in LOCALES),
]


def pair(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> tuple[Client, Client, Migrate]:
    """Starts a replica set of one member and a cluster of three nodes."""
    old = stack.enter_context(deployments.replica_set())
    new = stack.enter_context(deployments.jettra(arguments.server))
    migrate = functools.partial(migration, arguments.shell, old.uri(), new.uri())
    return stack.enter_context(Client(old.uri())), stack.enter_context(Client(new.uri())), migrate


def secondary(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> None:
    """A direct connection works only while its member is the primary."""
    old = stack.enter_context(secure_replica_set(arguments.server))
    new = stack.enter_context(deployments.jettra(arguments.server, 1))
    source = stack.enter_context(Client(old.uri(), w=3))
    target = stack.enter_context(Client(new.uri()))

    def primary() -> str:
        port = int(source.admin.command("hello")["me"].rsplit(":", 1)[1])
        return old.uri(old.ports.index(port), READER) + "&directConnection=true"

    source.shop.orders.insert_many([{} for _ in range(100)])
    first = primary()
    with migration(arguments.shell, first, new.uri()) as run:
        run.wait_until_ready()
        source.admin.command("replSetStepDown", 3600)
        source.shop.orders.insert_many([{} for _ in range(50)])
        run.finish(1, "is not the primary")

    for option, code in ((STOP, 1), ("--verify", 1), ("--check", 0)):
        with migration(arguments.shell, first, new.uri(), option) as run:
            run.finish(code, "is not the primary")
            assert "were stopped" not in run.log.read_text()

    second = primary() + "&tlsAllowInvalidHostnames=true&authMechanism=DEFAULT"
    with migration(arguments.shell, second, new.uri()) as run:
        run.finish(0, "150 documents", "tlsAllowInvalidHostnames is ignored")
    assert_identical(source, target)


def forms(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> None:
    """A correct copy is identical, however differently the servers list its definitions."""
    source, target, migrate = pair(arguments, stack)
    for n, index in enumerate(INDEXES):
        source.shop.command("createIndexes", f"i{n}", indexes=[{"name": "i", "key": {"a": 1}, **index}])
    for n, options in enumerate(COLLECTIONS):
        source.shop.command({"create": f"c{n}", **options})

    for option in ("--cutover", "--verify"):
        with migrate(option) as run:
            run.finish(0, "the copies are identical")

    target.shop.command("collMod", "i1", index={"name": "i", "expireAfterSeconds": 60})
    with migrate("--verify") as run:
        run.finish(1, "expireAfterSeconds is 60 instead of 90", "found 1 difference;")


def omissions(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> None:
    """Options that do not move are named, and do not prevent the migration."""
    source, _, migrate = pair(arguments, stack)
    source.shop.create_collection("events", clusteredIndex={"key": {"_id": 1}, "unique": True}).insert_one({})
    limits = {"authenticationRestrictions": [{"clientSource": ["127.0.0.7"]}], "customData": {"team": "a"}}
    source.shop.command({"createUser": "eva", "pwd": deployments.PASSWORD, "roles": ["read"], **limits})

    with migrate() as run:
        run.finish(0, "shop.events is clustered", "authenticationRestrictions", "127.0.0.7", "customData")


def rules(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> None:
    """The check lists the definitions and the keys that only the target rejects."""
    source, target, migrate = pair(arguments, stack)
    bad = source.bad
    bad.ids.insert_many([{"_id": price} for price in PRICES])
    bad.prices.insert_many([{"price": price} for price in PRICES])
    bad.prices.create_index("price", unique=True)
    bad.indexes.create_index("a", name="_id")
    bad.indexes.create_index("b", name="two\nlines")
    bad.indexes.create_index([("c", "2dsphere"), ("d", 1)], name="place", unique=True)
    bad.create_collection("long", validator={"$or": [{"a": n} for n in range(3000)]})
    source.shop.prices.insert_many([{"price": price, "n": n} for n, price in enumerate(PRICES)])
    source.shop.prices.create_index("price", unique=True, partialFilterExpression={"n": 1})

    with migrate("--check") as run:
        problems = ["unique index _id_", "unique index price_1", "index _id:", "index two", "index place", "bad.long"]
        run.finish(1, *problems, f"{len(problems)} problems")
    assert target.list_database_names() == []
    with migrate("--exclude=bad") as run:
        run.finish(0)


def duplicates(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> None:
    """Writers are not stopped for a unique index that cannot be built, even if the check has passed."""
    source, _, migrate = pair(arguments, stack)

    def fails(name: str, padding: str, is_busy: bool) -> None:
        prices = source[name].prices
        prices.create_index("price", unique=True)
        prices.insert_one({"price": {"amount": PRICES[0], "padding": padding}})
        with migrate("--db", name) as run:
            run.wait_until_ready()

        prices.insert_one({"price": {"amount": PRICES[1], "padding": padding}})
        with migrate("--db", name, STOP) as run:
            while is_busy and run.process.poll() is None:
                prices.update_many({}, {"$inc": {"views": 1}})
            run.finish(1, f"cannot index {name}.prices")
            assert "were stopped" not in run.log.read_text()
        with migrate("--db", name, "--exclude-index", f"{name}.prices.price_1") as run:
            run.finish(0, "2 documents")

    fails("busy", "", is_busy=True)
    # The target's error omits a key of this length.
    fails("idle", "x" * 2000, is_busy=False)


SCENARIOS = (secondary, forms, omissions, rules, duplicates)
