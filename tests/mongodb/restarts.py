"""A pymongo application with default options sees no error while the nodes are restarted one after the other."""
from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import deployments
import pymongo
from pymongo.collection import Collection
from pymongo.errors import PyMongoError

WORKERS = 4
OPERATIONS_PER_ROUND = 7


def run_round(orders: Collection[Any], number: int) -> None:
    """Retryable writes and single-batch reads, whose results show a write that was lost or applied twice."""
    counter, increment = {"_id": -number}, {"$inc": {"n": 1}}
    orders.insert_one({**counter, "n": 0})
    orders.insert_many([{"_id": 2 * number}, {"_id": 2 * number + 1}])
    orders.update_one(counter, increment)
    assert orders.find_one_and_update(counter, increment) == {**counter, "n": 1}
    assert orders.delete_one({"_id": 2 * number}).deleted_count == 1
    assert list(orders.find(counter)) == [{**counter, "n": 2}]
    assert orders.count_documents({"_id": {"$in": [2 * number, 2 * number + 1]}}) == 1


def work(orders: Collection[Any], done: threading.Event, errors: list[PyMongoError]) -> int:
    """Runs rounds until `done`, and returns the number of operations in the successful ones."""
    number = operations = 0
    while not done.wait(0.04):
        number += 1
        try:
            run_round(orders, number)
            operations += OPERATIONS_PER_ROUND
        except PyMongoError as error:
            errors.append(error)
    return operations


def run(program: str, restarts: int, secure: bool) -> bool:
    done = threading.Event()
    errors: list[PyMongoError] = []
    with deployments.restartable_jettra(program, secure=secure) as (deployment, restart):
        with pymongo.MongoClient(deployment.uri()) as client, ThreadPoolExecutor(WORKERS) as pool:
            workers = [pool.submit(work, client.shop[f"orders{n}"], done, errors) for n in range(WORKERS)]
            try:
                for number in range(restarts):
                    restart(number % len(deployment.ports))
            finally:
                done.set()
            operations = [worker.result() for worker in workers]
    print(f"{restarts} restarts, {sum(operations)} operations, {len(errors)} errors", *map(repr, errors[:10]), sep="\n")
    return all(operations) and not errors
