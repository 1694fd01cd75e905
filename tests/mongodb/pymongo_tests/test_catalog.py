"""Databases, collections and indexes."""
from database_case import DatabaseCase
from pymongo import IndexModel


class Catalog(DatabaseCase):
    def test_collections_are_created_renamed_and_dropped(self):
        self.assertEqual(list(self.db.missing.find()), [])
        self.assertNotIn(self.db.name, self.client.list_database_names())
        self.db.create_collection("empty")
        self.db.items.insert_one({"_id": 1})
        self.assertIn(self.db.name, self.client.list_database_names())
        self.assertCountEqual(self.db.list_collection_names(), ["empty", "items"])
        self.assertEqual(self.db.list_collection_names(filter={"name": "items"}), ["items"])
        self.db.items.rename("goods")
        self.db.empty.drop()
        self.assertEqual(self.db.list_collection_names(), ["goods"])
        self.assertEqual(self.db.goods.find_one(), {"_id": 1})
        self.client.drop_database(self.db.name)
        self.assertNotIn(self.db.name, self.client.list_database_names())

    def test_indexes_are_listed_as_they_were_created(self):
        items = self.db.items
        items.create_indexes([IndexModel([("a", 1), ("b", -1)]), IndexModel("at", name="ttl", expireAfterSeconds=60)])
        self.assertEqual(items.create_index([("a", 1), ("b", -1)]), "a_1_b_-1")
        self.assertEqual(items.index_information(), {
            "_id_": {"v": 2, "key": [("_id", 1)]},
            "a_1_b_-1": {"v": 2, "key": [("a", 1), ("b", -1)]},
            "ttl": {"v": 2, "key": [("at", 1)], "expireAfterSeconds": 60},
        })
        items.drop_index("ttl")
        with self.assert_fails(27):
            items.drop_index("ttl")
        items.drop_indexes()
        self.assertEqual(list(items.index_information()), ["_id_"])

    def test_a_hinted_index_serves_a_range(self):
        self.db.items.insert_many([{"_id": n, "price": price} for n, price in enumerate([3, 1.5, "2", None, 2])])
        index = self.db.items.create_index("price")
        found = self.db.items.find({"price": {"$gt": 1}}).hint(index).sort("price")
        self.assertEqual([item["_id"] for item in found], [1, 4, 0])

    def test_a_unique_index_names_the_duplicate(self):
        people = self.db.people
        people.create_index("email", unique=True)
        people.insert_many([{"_id": 1, "email": "a@example.com"}, {"_id": 2, "email": "b@example.com"}])
        with self.assert_fails(11000):
            people.update_one({"_id": 2}, {"$set": {"email": "a@example.com"}})
        with self.assert_fails(11000) as caught:
            people.insert_one({"email": "a@example.com"})
        self.assertEqual(caught.exception.details["keyPattern"], {"email": 1})
        self.assertEqual(caught.exception.details["keyValue"], {"email": "a@example.com"})

    def test_a_unique_index_is_not_built_over_duplicates(self):
        self.db.items.insert_many([{"n": 1}, {"n": 1.0}])
        with self.assert_fails(11000):
            self.db.items.create_index("n", unique=True)
        self.assertEqual(list(self.db.items.index_information()), ["_id_"])
