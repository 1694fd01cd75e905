"""A Celery worker and its client, with the cluster as the broker and the result backend."""
import subprocess
import sys
import time
import unittest
from pathlib import Path

import cluster
from celery import Celery, chord

WAIT_SECONDS = 120
check = unittest.TestCase()
app = Celery("celery_jobs", broker=cluster.URI, backend=cluster.URI)
app.conf.broker_transport_options = {"polling_interval": 0.1}


@app.task
def square(number):
    return number * number


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True)
def succeed_on_third_attempt(task):
    if task.request.retries < 2:
        raise task.retry(countdown=0)
    return task.request.retries


def run_jobs():
    check.assertEqual((square.s(3) | square.s()).delay().get(WAIT_SECONDS), 81)
    check.assertEqual(chord(square.s(number) for number in range(10))(total.s()).get(WAIT_SECONDS), 285)
    check.assertEqual(succeed_on_third_attempt.delay().get(WAIT_SECONDS), 2)
    with check.assertRaises(TypeError):
        square.delay("text").get(WAIT_SECONDS)


def broadcast(command, **arguments):
    """Remote control uses a tailable cursor on a capped collection. A worker that is reconnecting misses a message."""
    deadline = time.monotonic() + WAIT_SECONDS
    while not (replies := app.control.broadcast(command, arguments, reply=True, limit=1, timeout=5)):
        check.assertLess(time.monotonic(), deadline, f"the worker does not answer {command}")
    return replies[0]["worker@test"]


def main():
    run_jobs()
    check.assertEqual(broadcast("ping"), {"ok": "pong"})
    # No worker consumes this queue until after the failover.
    queued = [square.apply_async([number], queue="later") for number in range(5)]
    cluster.kill_leader()
    run_jobs()
    check.assertIn("ok", broadcast("add_consumer", queue="later"))
    check.assertEqual([result.get(WAIT_SECONDS) for result in queued], [0, 1, 4, 9, 16])


if __name__ == "__main__":
    # kombu's broadcasts need this on MongoDB too: it does not reopen a cursor on an empty collection, and it miscounts
    # its position if the collection also has events.
    app.control.broadcast("ping")
    options = ["--without-gossip", "--without-heartbeat"]
    options += ["--concurrency=1", "--hostname=worker@test", "--loglevel=critical"]
    command = [sys.executable, "-m", "celery", "--quiet", "--app=celery_jobs", "worker", *options]
    with subprocess.Popen(command, cwd=Path(__file__).parent, stdout=sys.stderr) as worker:
        try:
            main()
        finally:
            worker.kill()
