"""The recognizers of the comparison with MongoDB in a `json` database."""

import os

import mongo
import servers
from bson import json_util
from comparison import Failure, same
from mongo_differences import DIFFERENCES, explains, recognized
from mongo_equivalents import Input
from recording import RecordedCase
from wrong_values import wrong_values


class Mongosh(RecordedCase):
    options = json_util.RELAXED_JSON_OPTIONS

    @classmethod
    def start(cls, running):
        node = running.enter_context(servers.jettra(os.environ["JETTRA_SERVER"]))
        cls.pair = mongo.Pair(node, running.enter_context(servers.mongod("mongod")))
        running.enter_context(cls.pair.mongo.client)

    def reference(self, statement, data):
        return self.replay(["theirs", statement.text(), data], lambda: self.pair.reference(statement, data))

    def example(self, known):
        data = {"c": known.documents, "d": []}
        ours = self.replay(["ours", known.statement.text(), data], lambda: self.pair.run(known.statement, data).ours)
        return Input(known.statement, data, self.reference), ours

    def test_each_example_is_recognized(self):
        for name, known in DIFFERENCES.items():
            with self.subTest(name):
                given, ours = self.example(known)
                self.assertFalse(same(ours, given.outcome()))
                self.assertTrue(explains((name,), given, ours))

    def test_no_recognizer_accepts_a_wrong_outcome(self):
        for name, known in DIFFERENCES.items():
            given, ours = self.example(known)
            for wrong in [Failure("wrong"), *wrong_values(ours)]:
                if not same(wrong, ours) and not same(wrong, given.outcome()):
                    with self.subTest(name):
                        self.assertIsNone(recognized(given, wrong), wrong)
