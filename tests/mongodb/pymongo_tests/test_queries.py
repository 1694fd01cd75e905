"""Cursors and aggregation."""
import datetime
import re

from bson import Decimal128
from database_case import DatabaseCase
from pymongo import ReadPreference


class Queries(DatabaseCase):
    def test_filter_sort_skip_limit_and_projection(self):
        self.db.people.insert_many([{"name": name, "age": 30 + n} for n, name in enumerate(["Al", "an", "Bo", "Ava"])])
        cursor = self.db.people.find({"name": re.compile("^a", re.I)}, {"_id": 0, "name": 1})
        self.assertEqual(list(cursor.sort("age", -1).skip(1).limit(1)), [{"name": "an"}])

    def test_cursors_return_every_document_in_batches(self):
        self.db.items.insert_many([{"_id": n} for n in range(250)])
        found = self.db.items.find(batch_size=40).sort("_id")
        for cursor in (found, self.db.items.aggregate([{"$sort": {"_id": 1}}], batchSize=40)):
            first = next(cursor)
            self.assertTrue(cursor.cursor_id)
            self.assertEqual([item["_id"] for item in (first, *cursor)], list(range(250)))

    def test_a_running_total_continues_across_batches(self):
        self.db.items.insert_many([{"_id": n} for n in range(250)])
        total = {"$sum": "$_id", "window": {"documents": ["unbounded", "current"]}}
        stage = {"$setWindowFields": {"sortBy": {"_id": 1}, "output": {"total": total}}}
        totals = [item["total"] for item in self.db.items.aggregate([stage], batchSize=40)]
        self.assertEqual(totals, [n * (n + 1) // 2 for n in range(250)])

    def test_a_result_may_exceed_the_size_of_a_message(self):
        self.db.files.insert_many([{"_id": n, "text": "x" * 2**20} for n in range(18)])
        self.assertEqual([len(file["text"]) for file in self.db.files.find()], [2**20] * 18)

    def test_a_closed_cursor_is_gone(self):
        db = self.on_node(1)
        db.items.insert_many([{"_id": n} for n in range(10)])
        with db.client.start_session() as session:
            cursor = db.command("find", "items", batchSize=2, session=session)["cursor"]["id"]
            self.assertEqual(db.command("killCursors", "items", cursors=[cursor])["cursorsKilled"], [cursor])
            with self.assert_fails(43):
                db.command("getMore", cursor, collection="items", session=session)

    def test_a_causal_session_reads_its_writes_from_any_node(self):
        nearest = self.db.get_collection("items", read_preference=ReadPreference.NEAREST)
        with self.client.start_session(causal_consistency=True) as session:
            for n in range(10):
                self.db.items.insert_one({"_id": n}, session=session)
                self.assertEqual(nearest.find_one({"_id": n}, session=session), {"_id": n})

    def test_a_sales_report(self):
        ada, bob = self.db.people.insert_many([{"name": "Ada"}, {"name": "Bob"}]).inserted_ids
        self.db.orders.insert_many([
            {"by": by, "at": datetime.datetime(year, 5, 1), "prices": [Decimal128(price) for price in prices]}
            for by, year, prices in ((ada, 2024, ["0.10", "0.20"]), (bob, 2024, ["5"]), (ada, 2020, ["7"]))
        ])
        report = self.db.orders.aggregate([
            {"$match": {"at": {"$gte": datetime.datetime(2024, 1, 1)}}},
            {"$unwind": "$prices"},
            {"$group": {"_id": "$by", "total": {"$sum": "$prices"}, "lines": {"$sum": 1}}},
            {"$lookup": {"from": "people", "localField": "_id", "foreignField": "_id", "as": "person"}},
            {"$project": {"_id": 0, "total": 1, "lines": 1, "name": {"$first": "$person.name"}}},
            {"$sort": {"total": -1}},
        ])
        self.assert_same(list(report), [
            {"total": Decimal128("5"), "lines": 1, "name": "Bob"},
            {"total": Decimal128("0.30"), "lines": 2, "name": "Ada"},
        ])

    def test_a_field_that_is_computed_as_missing_keeps_its_position(self) -> None:
        fields = {"_id": "$_id", "v": "$absent"}
        join = {"$lookup": {"from": "others", "pipeline": [], "as": "joined"}}
        fill = {"$set": {"v": 2}}
        expected = [{"_id": 1, "v": 2, "joined": []}]

        for name in ("$replaceWith", "$project", "$set"):
            with self.subTest(name):
                rows = self.db[name[1:]]
                rows.insert_one({"_id": 1})
                self.assert_same(list(rows.aggregate([{name: fields}, join, fill])), expected)

                rows.update_one({}, [{name: fields}, {"$set": {"joined": []}}, fill])
                self.assert_same(list(rows.find()), expected)
