"""Migrates real MongoDB deployments. Needs mongod and pymongo, and tests/mongodb:tests/differential on PYTHONPATH."""
from __future__ import annotations

import argparse
import contextlib
import functools
import os
import random
import signal

import deployments
import pymongo
import verdicts
import workload
from replica_set import READER, secure_replica_set
from tool import assert_identical, migration


def failures(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> None:
    """A secured replica set under load. The tool, the target's leader and the source's primary are killed."""
    old = stack.enter_context(secure_replica_set(arguments.server))
    source = stack.enter_context(pymongo.MongoClient(old.uri()))
    orders = arguments.megabytes * workload.ORDERS_PER_MEGABYTE
    workload.load(source.shop, orders, random.Random(arguments.seed))
    new = stack.enter_context(deployments.jettra(arguments.server, secure=True))
    target = stack.enter_context(pymongo.MongoClient(new.uri()))
    migrate = functools.partial(migration, arguments.shell, old.uri(user=READER), new.uri(), "--max-lag=10")

    def has_copied(fraction: float) -> bool:
        with contextlib.suppress(pymongo.errors.PyMongoError):
            return target.shop.orders.estimated_document_count() > fraction * orders
        return False

    writers = stack.enter_context(contextlib.ExitStack())
    writers.enter_context(workload.writers(source.shop, orders, arguments.seed))
    with migrate() as run:
        run.wait_until(lambda: has_copied(0.2))

    with migrate() as run:
        run.wait_until(lambda: has_copied(0.5))
        new.kill_leader()
        run.wait_until(lambda: has_copied(0.7))
        os.kill(old.pids[str(source.primary[1])], signal.SIGKILL)
        run.wait_until_ready()

    target.shop.places.update_one({"_id": "z"}, {"$set": {"title": "planted"}})
    with migrate() as run:
        run.finish(1, 'shop.places _id "z" has different contents', "found 1 difference;")

    with migrate("--repair") as run:
        run.wait_until_ready()
        writers.close()
        run.finish(0, "repairing 1 difference")

    deployments.wait_until("sessions expire", lambda: not any(one.shop.sessions.find_one() for one in (source, target)))
    assert_identical(source, target)


def order(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> None:
    """The natural order survives writes, a kill and schema changes. A cutover under writes fails."""
    old = stack.enter_context(deployments.replica_set())
    new = stack.enter_context(deployments.jettra(arguments.server, 1))
    source = stack.enter_context(pymongo.MongoClient(old.uri()))
    target = stack.enter_context(pymongo.MongoClient(new.uri()))
    orders = 10 * workload.ORDERS_PER_MEGABYTE
    workload.load(source.shop, orders, random.Random(arguments.seed))
    migrate = functools.partial(migration, arguments.shell, old.uri(), new.uri(), "--insertion-order")

    with workload.writers(source.shop, orders, arguments.seed):
        with migrate() as run:
            run.wait_until(lambda: target.shop.orders.find_one() is not None)
        with migrate("--cutover") as run:
            run.finish(1, "is still being written to")

    with migrate() as run:
        run.wait_until_ready()
        source.shop.sessions.drop()
        source.shop.seats.aggregate([{"$sort": {"holder": 1}}, {"$out": "sorted"}])
        source.admin.command("renameCollection", "other.values", to="shop.values")
        source.shop.command("collMod", "log", cappedMax=70)
        run.finish(0)
    assert_identical(source, target, is_ordered=True)


def oplog(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> None:
    """A migration whose position has left the oplog fails, and can be restarted."""
    old = stack.enter_context(deployments.replica_set("--oplogSize", "1", "--syncdelay", "1"))
    new = stack.enter_context(deployments.jettra(arguments.server, 1))
    source = stack.enter_context(pymongo.MongoClient(old.uri()))
    target = stack.enter_context(pymongo.MongoClient(new.uri()))
    migrate = functools.partial(migration, arguments.shell, old.uri(), new.uri())

    source.shop.items.insert_many([{"_id": 1}, {"_id": 2}])
    with migrate() as run:
        run.wait_until_ready()
    source.shop.items.delete_one({"_id": 1})
    deleted = source.admin.command("ping")["operationTime"]

    def overwrite_oplog() -> bool:
        source.shop.items.replace_one({"_id": 2}, {"filler": random.randbytes(1 << 18)})
        return source.local.oplog.rs.find_one()["ts"] > deleted

    deployments.wait_until("the oplog has wrapped", overwrite_oplog)
    with migrate() as run:
        run.finish(1, "start again with --restart")
    with migrate("--restart") as run:
        run.finish(0)
    assert_identical(source, target)


def standalone(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> None:
    """The check lists everything that cannot move, and the rest moves without a change stream."""
    old = stack.enter_context(deployments.mongod())
    new = stack.enter_context(deployments.jettra(arguments.server, 1))
    source = stack.enter_context(pymongo.MongoClient(old.uri()))
    target = stack.enter_context(pymongo.MongoClient(new.uri()))
    migrate = functools.partial(migration, arguments.shell, old.uri(), new.uri())

    def nested(depth: int) -> object:
        return {"a": nested(depth - 1)} if depth else 1

    workload.load(source.shop, workload.ORDERS_PER_MEGABYTE, random.Random(arguments.seed))
    source.shop.limits.insert_many([{"_id": "x" * 2048}, {"_id": {"a": "x" * 1018}}, nested(97)])
    source.shop.command("createUser", "eva", pwd=deployments.PASSWORD, roles=["readWrite"])
    bad = source.bad
    bad.documents.insert_many([{"_id": "x" * 2049}, {"a": {"$date": 1}}, nested(98)])
    bad.roads.create_index([(f"f{n}", 1) for n in range(17)], name="wide")
    bad.create_collection("_rules")
    bad.create_collection("series", timeseries={"timeField": "at"})
    script = {"$function": {"body": "function() { return 0; }", "args": [], "lang": "js"}}
    bad.create_collection("scripted", viewOn="roads", pipeline=[{"$set": {"a": script}}])

    with migrate() as run:
        problems = ["too long", "$date", "nesting", "index wide", "bad._rules", "time-series", "$function"]
        run.finish(1, *problems, f"{len(problems)} problems", 'roles: [{role: "readWrite", db: "shop"}]')
    with migration(arguments.shell, new.uri(), old.uri(), "--overwrite") as run:
        run.finish(1, "the target is not JettraDB")
    assert target.list_database_names() == []

    with migrate("--exclude", "bad") as run:
        run.finish(0)
    source.drop_database("bad")
    assert_identical(source, target)


def main() -> None:
    scenarios = {scenario.__name__: scenario for scenario in (*verdicts.SCENARIOS, standalone, oplog, order, failures)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=os.path.abspath, required=True)
    parser.add_argument("--shell", type=os.path.abspath, required=True, help="built with the feature migrate")
    parser.add_argument("--megabytes", type=int, default=1000, help="the size of the source in `failures`")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", nargs="+", choices=scenarios, default=list(scenarios))
    arguments = parser.parse_args()

    for name in arguments.only:
        print(f"== {name}, --seed {arguments.seed}", flush=True)
        with contextlib.ExitStack() as stack:
            scenarios[name](arguments, stack)


if __name__ == "__main__":
    main()
