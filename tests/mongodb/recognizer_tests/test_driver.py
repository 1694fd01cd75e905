"""The recognizers of the comparison with MongoDB in a `bson` database."""

import os
from dataclasses import replace

import deployments
from random_operations.commands import Data
from random_operations.differences import DIFFERENCES, Difference, evaluate, insert, recognized, update
from random_operations.pair import Case, Oracle, Outcome, Reference, Server
from recording import RecordedCase
from wrong_values import CODES, wrong_values

RECOGNIZED = {name: known for name, known in DIFFERENCES.items() if known.recognizes}
TWO = [{"_id": 1, "a": 1}, {"_id": 2, "a": 2}]
# Both servers agree on these, although they resemble the examples.
AGREEING = {
    "a duplicate key": Difference(update({"$set": {"a": 2}}), TWO, indexes=[{"key": {"a": 1}, "unique": True}]),
    "a duplicate _id": Difference(insert({"_id": 1}), TWO),
    "a changed _id": Difference(update({"$set": {"_id": 3}}), TWO),
    "a conflict": Difference(update({"$set": {"a": 2}, "$inc": {"a": 1}}), TWO),
    "an increment": Difference(update({"$inc": {"a": 1}}), TWO),
    "a wrong type": Difference(evaluate({"$size": "$a"}), TWO),
    "a null input": Difference(evaluate({"$zip": {"inputs": ["$b", ["$a"]]}}), TWO),
    "a null operand": Difference(evaluate({"$add": ["$a", "$b"]}), TWO),
    "an exact sum": Difference(evaluate({"$sum": ["$a", 1]}), TWO),
    "a maximum": Difference(evaluate({"$max": ["$a", 0.5]}), TWO),
}


def wrong_outcomes(right):
    for code in CODES:
        yield replace(right, codes=(code,))
        yield replace(right, codes=(code,), value=None)
    yield replace(right, codes=())
    yield replace(right, codes=(), value=[])
    if right.value is not None:
        yield from (replace(right, value=value) for value in wrong_values(right.value))
    if right.documents is not None:
        yield from (replace(right, documents=documents) for documents in wrong_values(right.documents))


class Driver(RecordedCase):
    @classmethod
    def start(cls, running):
        mongod = running.enter_context(deployments.mongod("--setParameter", "enableTestCommands=1"))
        node = running.enter_context(deployments.jettra(os.environ["JETTRA_SERVER"], size=1))
        cls.servers = {"ours": Oracle(Server(node.uri(), "t")), "theirs": Oracle(Reference(mongod.uri(), "t"))}
        for oracle in cls.servers.values():
            running.enter_context(oracle.server.db.client)

    def outcome(self, command, data, server="theirs"):
        fields = self.replay([server, command, vars(data)], lambda: vars(self.servers[server](command, data)))
        return Outcome(**fields | {"codes": tuple(fields["codes"])})

    def case(self, known):
        data = Data(known.documents, [], known.indexes)
        ours, theirs = (self.outcome(known.command, data, server) for server in ("ours", "theirs"))
        return Case(known.command, data, ours, theirs, self.outcome)

    def test_each_example_is_recognized(self):
        for name, known in RECOGNIZED.items():
            with self.subTest(name):
                case = self.case(known)
                self.assertTrue(case.symptom() and known.recognizes(case), case)

    def test_no_recognizer_accepts_a_wrong_outcome(self):
        for name, known in (RECOGNIZED | AGREEING).items():
            case = self.case(known)
            for wrong in wrong_outcomes(case.ours):
                if wrong not in (case.ours, case.theirs):
                    with self.subTest(name):
                        self.assertIsNone(recognized(replace(case, ours=wrong)), str(wrong))
