"""The comparison of distinct values under a collation."""

import pymongo
import servers
from command_runs import collate_as_equal
from comparison import Failure
from recording import RecordedCase

COMMAND = {"distinct": "c", "key": "s", "collation": {"locale": "en", "strength": 2}}


class Distinct(RecordedCase):
    @classmethod
    def start(cls, running):
        port = running.enter_context(servers.mongod("mongod"))
        cls.collection = running.enter_context(pymongo.MongoClient("127.0.0.1", port)).t.c
        cls.collection.insert_one({"_id": 1})

    def aggregate(self, stages, **options):
        return self.replay([stages, options], lambda: list(self.collection.aggregate(stages, **options)))

    def test_equal_values_are_accepted_in_any_order(self):
        self.assertTrue(collate_as_equal(self.aggregate, COMMAND, ["B", "a"], ["a", "b"]))

    def test_other_values_are_rejected(self):
        for wrong in ([], ["a", "A"], ["ä", "b"], ["a", "b", "B"], Failure("wrong")):
            self.assertFalse(collate_as_equal(self.aggregate, COMMAND, wrong, ["a", "b"]), wrong)
