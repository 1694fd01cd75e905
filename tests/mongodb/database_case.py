"""The base class of the tests that use pymongo."""
from __future__ import annotations

import contextlib
import unittest
import uuid
from collections.abc import Iterator
from typing import Any

import pymongo
from bson_values import show
from deployments import Deployment
from pymongo.errors import OperationFailure

DEPLOYMENT = Deployment.from_environment()


class DatabaseCase(unittest.TestCase):
    """Gives each test a client of all nodes, and a database that does not exist yet."""

    maxDiff = None

    def setUp(self) -> None:
        self.client = self.connect(DEPLOYMENT.uri())
        self.db = self.client[f"shop_{uuid.uuid4().hex[:8]}"]
        self.addCleanup(self.client.drop_database, self.db.name)

    def connect(self, uri: str, **options: Any) -> pymongo.MongoClient[Any]:
        client: pymongo.MongoClient[Any] = pymongo.MongoClient(uri, socketTimeoutMS=30_000, **options)
        self.addCleanup(client.close)
        return client

    def on_node(self, node: int) -> Any:
        """The test's database through a client of one node."""
        return self.connect(DEPLOYMENT.uri(node))[self.db.name]

    def assert_same(self, actual: Any, expected: Any) -> None:
        """Compares BSON types and field order as well as values."""
        self.assertEqual(show(actual).split(", "), show(expected).split(", "))

    @contextlib.contextmanager
    def assert_fails(self, code: int) -> Iterator[Any]:
        with self.assertRaises(OperationFailure) as caught:
            yield caught
        self.assertEqual(caught.exception.code, code, caught.exception)
