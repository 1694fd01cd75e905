"""Reading and writing documents."""
import datetime

from bson import Decimal128, Int64, ObjectId
from bson_values import CODEC, IDS, SCALARS, show
from database_case import DatabaseCase
from deployments import wait_until
from pymongo import DeleteMany, DeleteOne, InsertOne, ReplaceOne, ReturnDocument, UpdateMany, UpdateOne, WriteConcern
from pymongo.errors import BulkWriteError


class Documents(DatabaseCase):
    def test_insert_update_replace_and_delete(self):
        people = self.db.people
        ada = people.insert_one({"name": "Ada", "visits": 1}).inserted_id
        people.insert_many([{"name": "Bob", "visits": 5}, {"name": "Cy", "visits": 9}])
        self.assert_same(people.find_one(ada), {"_id": ada, "name": "Ada", "visits": 1})

        result = people.update_many({}, {"$max": {"visits": 5}})
        self.assertEqual((result.matched_count, result.modified_count), (3, 1))
        people.replace_one({"_id": ada}, {"visits": 6, "name": "Ada L."})
        self.assert_same(people.find_one(ada), {"_id": ada, "visits": 6, "name": "Ada L."})
        self.assertEqual(people.distinct("visits"), [5, 6, 9])

        self.assertEqual(people.delete_one({"visits": {"$gt": 0}}).deleted_count, 1)
        self.assertEqual((people.count_documents({}), people.estimated_document_count()), (2, 2))
        self.assertEqual(people.delete_many({}).deleted_count, 2)
        self.assertIsNone(people.find_one())

    def test_invalid_updates_have_the_codes_of_mongodb(self):
        document = {"_id": 1, "l": [1, 2]}
        self.db.c.insert_one(document)

        for update in (self.db.c.update_one, self.db.c.update_many, self.db.c.find_one_and_update):
            with self.assert_fails(40):
                update({"_id": 1, "l": 1}, {"$set": {"l.$": 3, "l.0": 4}})
            with self.assert_fails(40):
                update({}, {"$set": {"l.$[]": 3, "l.$[e]": 4}}, array_filters=[{"e": 2}])
            for stage in ({"$limit": 1}, {"$out": "other"}):
                with self.assert_fails(72):
                    update({}, [stage])
        self.assert_same(self.db.c.find_one(), document)

    def test_every_type_is_read_back_from_every_node(self):
        document = {"_id": 1, "z": SCALARS, "a": {str(n): value for n, value in reversed(list(enumerate(SCALARS)))}}
        self.db.values.insert_one(document)
        for node in range(3):
            self.assert_same(self.on_node(node).get_collection("values", CODEC).find_one(), document)

    def test_an_id_may_have_any_type(self):
        things = self.db.get_collection("things", CODEC)
        things.insert_many([{"_id": key} for key in IDS])
        self.assertCountEqual([show(thing["_id"]) for thing in things.find()], map(show, IDS))
        for key in IDS:
            self.assert_same(list(things.find({"_id": key})), [{"_id": key}])
        for equal_to_one in (1.0, Int64(1), Decimal128("1.00")):
            with self.assert_fails(11000):
                things.insert_one({"_id": equal_to_one})

    def test_an_upsert_builds_the_document_from_the_filter(self):
        update = {"$inc": {"stock": Int64(2)}, "$setOnInsert": {"new": True}, "$currentDate": {"seen": True}}
        key = self.db.items.update_one({"sku": "a"}, update, upsert=True).upserted_id
        self.assertIsInstance(key, ObjectId)
        self.assertIsNone(self.db.items.update_one({"sku": "a"}, update, upsert=True).upserted_id)
        item = self.db.items.find_one()
        self.assertIsInstance(item.pop("seen"), datetime.datetime)
        self.assert_same(item, {"_id": key, "sku": "a", "new": True, "stock": Int64(4)})

    def test_find_and_modify_takes_jobs_by_priority(self):
        jobs = self.db.jobs
        jobs.insert_many([{"_id": n, "priority": priority, "state": "new"} for n, priority in enumerate([1, 9, 5])])
        take = ({"state": "new"}, {"$set": {"state": "taken"}}, {"state": 1}, [("priority", -1)])
        self.assert_same(jobs.find_one_and_update(*take), {"_id": 1, "state": "new"})
        after = jobs.find_one_and_update(*take, return_document=ReturnDocument.AFTER)
        self.assert_same(after, {"_id": 2, "state": "taken"})
        self.assertEqual(jobs.find_one_and_replace({"_id": 0}, {"state": "void"})["priority"], 1)
        self.assert_same(jobs.find_one_and_delete({"state": "void"}), {"_id": 0, "state": "void"})
        self.assertIsNone(jobs.find_one_and_update(*take))

    def test_positional_updates(self):
        orders = self.db.orders
        orders.insert_one({"_id": 1, "lines": [{"sku": "a", "n": 1}, {"sku": "b", "n": 5}]})
        orders.update_one({"lines.sku": "b"}, {"$inc": {"lines.$.n": 1}})
        orders.update_one({}, {"$set": {"lines.$[line].bulk": True}}, array_filters=[{"line.n": {"$gt": 5}}])
        self.assert_same(orders.find_one()["lines"], [{"sku": "a", "n": 1}, {"sku": "b", "n": 6, "bulk": True}])

    def test_a_bulk_write_counts_each_kind(self):
        result = self.db.items.bulk_write([
            *(InsertOne({"_id": n, "n": n}) for n in range(5)),
            UpdateMany({"n": {"$lt": 2}}, {"$inc": {"n": 10}}),
            UpdateOne({"_id": 9}, {"$set": {"n": 9}}, upsert=True),
            ReplaceOne({"_id": 2}, {"n": 20}),
            DeleteOne({"_id": 3}),
            DeleteMany({"n": {"$in": [4, 10]}}),
        ])
        self.assertEqual((result.inserted_count, result.modified_count, result.deleted_count), (5, 3, 3))
        self.assertEqual(result.upserted_ids, {6: 9})
        self.assertEqual([item["n"] for item in self.db.items.find().sort("_id")], [11, 20, 9])

    def test_only_an_ordered_insert_stops_at_a_duplicate(self):
        for ordered, stored, rejected in ((True, [1, 2], [2]), (False, [1, 2, 3], [2, 4])):
            items = self.db[f"ordered_{ordered}"]
            with self.assertRaises(BulkWriteError) as caught:
                items.insert_many([{"_id": n} for n in (1, 2, 1, 3, 2)], ordered=ordered)
            errors = [(error["index"], error["code"]) for error in caught.exception.details["writeErrors"]]
            self.assertEqual(errors, [(index, 11000) for index in rejected])
            self.assertEqual(caught.exception.details["nInserted"], len(stored))
            self.assertEqual(items.distinct("_id"), stored)

    def test_an_unacknowledged_write_is_applied(self):
        self.db.get_collection("log", write_concern=WriteConcern(w=0)).insert_one({"_id": 1})
        wait_until("the write is visible", lambda: self.db.log.find_one() == {"_id": 1})

    def test_invalid_updates_have_mongodb_codes(self):
        self.db.items.insert_one({"_id": 1, "name": "a"})
        for code, update in ((66, {"$set": {"_id": 2}}), (14, {"$inc": {"name": 1}}), (9, {"$unknown": {"a": 1}})):
            with self.subTest(update), self.assert_fails(code):
                self.db.items.update_one({"_id": 1}, update)
        self.assert_same(self.db.items.find_one(), {"_id": 1, "name": "a"})
