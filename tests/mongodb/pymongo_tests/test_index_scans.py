"""`min`, `max`, `returnKey`, `showRecordId` and the metadata of scans and samples."""
from collections.abc import Iterable
from typing import Any

from bson import Int64
from database_case import DatabaseCase
from pymongo.errors import OperationFailure


def ids(documents: Iterable[Any]) -> list[Any]:
    return [document["_id"] for document in documents]


class IndexScans(DatabaseCase):
    def setUp(self) -> None:
        super().setUp()
        self.items = self.db.items
        self.items.create_index([("a", 1), ("b", -1)], name="ab")
        self.items.insert_many([
            {"_id": 1, "a": "text", "b": 1},
            {"_id": 2, "a": [9, 1, 5.0], "b": 1},
            {"_id": 3, "a": Int64(4), "b": 1},
            {"_id": 4, "a": 4, "b": 7},
            {"_id": 5},
        ])

    def test_bounds_span_types_and_follow_the_directions_of_the_index(self) -> None:
        bound = {"a": 4, "b": 1}
        self.assertEqual(ids(self.items.find(hint="ab", min=bound)), [3, 2, 1])
        self.assertEqual(ids(self.items.find(hint="ab", max=bound)), [5, 2, 4])
        self.assertEqual(ids(self.items.find({"b": 1}, hint="ab", max=bound)), [2])
        self.assertEqual(ids(self.items.find(hint="ab", min=bound, sort=[("_id", 1)], skip=1)), [2, 3])
        self.assertEqual(ids(self.items.find(hint="_id_", min={"_id": 1.5}, max={"_id": 4})), [2, 3])
        self.assertEqual(ids(self.items.find({"_id": 1}, hint="_id_", min={"_id": 2})), [])

    def test_bounds_see_the_writes_of_their_transaction(self) -> None:
        with self.client.start_session() as session, session.start_transaction():
            self.items.insert_one({"_id": 6, "a": [6, 7]}, session=session)
            found = self.items.find(hint="ab", min={"a": 5, "b": 1}, session=session)
            self.assertEqual(ids(found), [2, 6, 1])

    def test_bounds_must_suit_a_hinted_index(self) -> None:
        bound = {"a": 4, "b": 1}
        for options in [{"min": bound}, {"hint": "ab", "min": {"a": 4}}, {"hint": "ab", "min": bound, "max": bound}]:
            with self.subTest(options), self.assertRaises(OperationFailure):
                self.db.command("find", "items", **options)

    def test_the_key_is_that_of_the_first_entry_reached(self) -> None:
        keys = self.items.find(hint="ab", min={"a": 4, "b": 1}, return_key=True)
        self.assert_same(list(keys), [{"a": Int64(4), "b": 1}, {"a": 5.0, "b": 1}, {"a": "text", "b": 1}])
        self.assertEqual(self.items.find_one(hint="ab", return_key=True), {"a": None, "b": None})
        self.assertEqual(self.items.find_one({"_id": 3}, return_key=True), {"_id": 3})
        self.assertEqual(self.items.find_one(return_key=True), {})

        key = {"_id": 1, "key": {"$meta": "indexKey"}}
        expected = [{"_id": 2, "key": {"a": 9, "b": 1}}]
        self.assertEqual(list(self.items.find({"a": 9}, key)), expected)
        self.assertEqual(list(self.items.aggregate([{"$match": {"a": 9}}, {"$project": key}])), expected)
        self.assertEqual(list(self.items.find({"b": 7}, key)), [{"_id": 4}])

    def test_record_ids_are_distinct_and_survive_updates(self) -> None:
        before = list(self.items.find({}, {"_id": 0, "none": 1}, show_record_id=True))
        self.items.update_many({}, {"$set": {"c": 1}})
        after = [document["$recordId"] for document in self.items.find(show_record_id=True)]
        self.assertEqual(before, [{"$recordId": record} for record in after])
        self.assertEqual(len(set(after)), 5)

    def test_a_sample_is_ordered_by_its_random_ranks(self) -> None:
        project = {"$project": {"_id": 0, "rank": {"$meta": "randVal"}}}
        ranks = [row["rank"] for row in self.items.aggregate([{"$sample": {"size": 4}}, project])]
        self.assertEqual(ranks, sorted(set(ranks), reverse=True))
        self.assertTrue(1 > ranks[0] > ranks[3] >= 0, ranks)
        self.assertEqual(list(self.items.aggregate([{"$limit": 1}, project])), [{}])

    def test_explain_lists_the_work_of_all_plans(self) -> None:
        self.items.create_index("b")
        plans = self.items.find({"a": 4, "b": 7}).explain()["executionStats"]["allPlansExecution"]
        self.assertEqual({plan["executionStages"]["inputStage"]["indexName"] for plan in plans}, {"ab", "b_1"})

    def test_a_list_with_a_star_drops_all_indexes(self) -> None:
        self.db.command("dropIndexes", "items", index=["*"])
        self.assertEqual(list(self.items.index_information()), ["_id_"])
