"""The recognizers of the comparison with earlier releases."""

import json
import os
from dataclasses import dataclass, field, replace

import released
from bson import DatetimeMS, Decimal128, Int64, Regex
from mongo_statements import translated
from random_operations.commands import Data
from random_operations.differences import evaluate, update
from random_operations.recognizers.evaluation import aggregate
from recording import RecordedCase
from released_corrections import Case, follows_latest_beyond_a_limit, recognized
from released_rounds import Outcome
from wrong_values import CODES, wrong_values


@dataclass
class Example:
    statement: object
    bodies: list
    kind: str = "driver bson"
    indexes: list = field(default_factory=list)


EXAMPLES = {
    "a $rename into an array has MongoDB's code": Example(update({"$rename": {"a": "l.x"}}), [{"a": 1, "l": [1]}]),
    "a tiny decimal exponent is not zero": Example(evaluate({"$pow": [-1, "$n"]}), [{"n": Decimal128("1E-6176")}]),
    "a date sum does not clamp": Example(evaluate({"$add": ["$t", Int64(-(2**63))]}), [{"t": DatetimeMS(-1000)}]),
    "a missing field keeps its position": Example(
        aggregate([{"$replaceWith": {"_id": "$_id", "v": "$t", "w": "$a"}}, {"$set": {"v": 2}}]), [{"a": 1}]
    ),
    "two changes of one element have MongoDB's code": Example(
        {"update": "c", "updates": [{"q": {"l": 1}, "u": {"$set": {"l.$": 2, "l.0": 3}}}]}, [{"l": [1]}]
    ),
    "a stage that an update cannot have has MongoDB's code": Example(update([{"$limit": 1}]), [{"a": 1}]),
    "a false constant decides $and": Example(
        aggregate([{"$match": {"$expr": {"$and": [{"$size": "$a"}, False]}}}]), [{"a": 1}]
    ),
    "a decimal power has 34 digits": Example(evaluate({"$pow": ["$n", 2]}), [{"n": Decimal128("1.5")}]),
    "an inclusion among exclusions has MongoDB's code": Example({"find": "c", "projection": {"a": 0, "b": 1}}, [{}]),
    "an exclusion among inclusions has MongoDB's code": Example({"find": "c", "projection": {"a": 1, "b": 0}}, [{}]),
    "$lookup matches null as find does": Example(
        aggregate([{"$lookup": {"from": "d", "localField": "a", "foreignField": "r.x", "as": "joined"}}]),
        [{"a": 1}, {"a": 2}, {"r": [{"x": 1}, {}]}],
    ),
    "an index finds another match first": Example(
        {"delete": "c", "deletes": [{"q": {"s": {"$ne": "done"}}, "limit": 1}]},
        [{"s": "retry"}, {"s": "done"}, {"s": "new"}],
        "mongosh bson",
        [{"key": {"s": 1}}],
    ),
    "an index finds another error first": Example(
        {"find": "c", "filter": {"$expr": {"$in": [1, {"$reverseArray": "$l"}]}}, "sort": {"t": 1, "_id": -1}},
        [{"t": 2, "l": "a"}, {"t": 1}],
        indexes=[{"key": {"t": 1}}],
    ),
    "a removed field keeps its position": Example(
        aggregate([{"$set": {"b": 3}}, {"$unset": "a"}, {"$set": {"a": 3}}]), [{"a": 1, "b": 2}]
    ),
    "$elemMatch among exclusions keeps its position": Example(
        {"find": "c", "projection": {"l": {"$elemMatch": {"$gt": 0}}, "n": 0}}, [{"l": [1], "m": 2}]
    ),
    "$ matches before a final newline": Example({"find": "c", "filter": {"s": Regex("b$")}}, [{"s": "ab\n"}]),
    "a word character is ASCII": Example(evaluate({"$regexMatch": {"input": "$s", "regex": r"\w"}}), [{"s": "é"}]),
    "$getField of null is null": Example(
        evaluate({"$getField": {"field": "x", "input": "$a"}}), [{"a": None}], "http json"
    ),
    "a match of $indexOfCP may cross the end": Example(evaluate({"$indexOfCP": ["$s", "ab", 0, 1]}), [{"s": "ab"}]),
    "decimal milliseconds round to even": Example(
        evaluate({"$add": ["$t", Decimal128("2.5")]}), [{"t": DatetimeMS(0)}]
    ),
    "$sortArray compares whole values": Example(
        evaluate({"$sortArray": {"input": "$r", "sortBy": {"x": 1}}}), [{"r": [{"x": [1]}, {"x": 2}]}]
    ),
    "a filter runs before a stage that would fail": Example(
        aggregate([{"$set": {"v": {"$size": "$l"}}}, {"$match": {"a": 1}}]), [{"a": 1, "l": []}, {"a": 2}]
    ),
}


def wrong_outcomes(right):
    yield from (replace(right, code=str(code)) for code in ["", "internal", 31253, 31254, *CODES])
    for part in ("result", "stored"):
        for value in wrong_values(json.loads(getattr(right, part))):
            yield replace(right, **{part: json.dumps(value, default=str)})


class Released(RecordedCase):
    @classmethod
    def start(cls, running):
        cls.clients = {
            version: running.enter_context(released.nodes(release, os.environ["JETTRA_SERVER"], {}))
            for version, release in released.RELEASES.items()
        }

    def case(self, version, example):
        name, model = example.kind.split()
        is_text = name in ("mongosh", "http")
        statement = translated(example.statement) if is_text else example.statement

        def run():
            documents = [{"_id": str(number), **body} for number, body in enumerate(example.bodies)]
            round_ = released.ROUNDS[name](0, model, released.RELEASES[version].commands)
            round_.data = Data(documents, documents, [])
            round_.indexes = example.indexes
            for client in self.clients[version][model]:
                round_.reset(client)
            return [vars(round_.run(client, statement)) for client in self.clients[version][model]]

        outcomes = [Outcome(**fields) for fields in self.replay([version, vars(example)], run)]
        return released.case_of(example.kind, statement, outcomes)

    def cases(self):
        for version, release in released.RELEASES.items():
            for name in release.corrections:
                yield release, name, self.case(version, EXAMPLES[name])

    def test_each_example_is_recognized(self):
        for release, name, case in self.cases():
            with self.subTest(name, commit=release.commit):
                self.assertNotEqual(case.old, case.new)
                self.assertEqual(recognized(release.corrections, case), name, case)

    def test_no_recognizer_accepts_a_wrong_outcome(self):
        for release, name, case in self.cases():
            for wrong in wrong_outcomes(case.new):
                if wrong not in (case.old, case.new):
                    with self.subTest(name, commit=release.commit):
                        self.assertIsNone(recognized(release.corrections, replace(case, new=wrong)), wrong)

    def test_a_release_inherits_only_later_corrections(self):
        releases = released.RELEASES
        self.assertEqual(released.corrections_since(releases["0.7.0"]), releases["0.7.0"].corrections)
        self.assertEqual(
            released.corrections_since(releases["0.2.0"]).keys(),
            {name for version in releases.keys() - {"0.3.0"} for name in releases[version].corrections},
        )

    def test_beyond_a_lifted_limit_only_the_outcome_of_the_latest_release_is_accepted(self) -> None:
        failure = Outcome(code="2", message="$add would give a date outside the years 0 to 9999")
        right = Outcome(json.dumps([{"v": {"$date": {"$numberLong": "253402300800000"}}}]))
        case = Case("driver bson", evaluate({"$add": ["$t", 1]}), failure, right, latest=right)

        self.assertTrue(follows_latest_beyond_a_limit(case))
        self.assertFalse(follows_latest_beyond_a_limit(replace(case, latest=None)))
        for wrong in wrong_outcomes(right):
            self.assertEqual(follows_latest_beyond_a_limit(replace(case, new=wrong)), wrong == right, wrong)
