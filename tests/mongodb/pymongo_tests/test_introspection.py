"""Statistics in pipelines, system names, UUIDs, sessions and the time of a command."""
from database_case import DatabaseCase
from pymongo import UpdateOne


class Introspection(DatabaseCase):
    def setUp(self) -> None:
        super().setUp()
        self.items = self.db.items
        self.items.insert_many([{"_id": 1, "index": "index_1"}, {"_id": 2, "index": "_id_"}])
        self.items.create_index("index")

    def test_statistics_work_in_views_and_beside_documents(self) -> None:
        count = [{"$collStats": {"count": {}}}, {"$project": {"count": 1}}]
        view = self.db.create_collection("sizes", viewOn="items", pipeline=count)
        self.assertEqual(list(view.find()), [{"count": 2}])
        self.assertEqual(list(view.find({"count": 3})), [])
        self.assertEqual(list(self.items.aggregate([*count, {"$unionWith": "items"}], batchSize=1)),
                         [{"count": 2}, *self.items.find()])

        own = [{"$indexStats": {}}, {"$match": {"$expr": {"$eq": ["$name", "$$name"]}}}]
        lookup = {"from": "items", "let": {"name": "$index"}, "pipeline": own, "as": "s"}
        rows = self.items.aggregate([{"$lookup": lookup}])
        self.assertEqual([[index["key"] for index in row["s"]] for row in rows], [[{"index": 1}], [{"_id": 1}]])

    def test_hiding_an_index_resets_its_usage_on_all_nodes(self) -> None:
        usage = [{"$indexStats": {}}, {"$match": {"name": "index_1"}}]
        self.on_node(0).items.find_one({"index": "_id_"})
        self.db.command("collMod", "items", index={"name": "index_1", "hidden": False})
        self.assertEqual(next(self.items.aggregate(usage))["accesses"]["ops"], 1)
        self.on_node(-1).command("collMod", "items", index={"name": "index_1", "hidden": True})
        self.assertEqual(next(self.items.aggregate(usage))["accesses"]["ops"], 0)

    def test_system_views_has_the_definitions(self) -> None:
        self.db.create_collection("first", viewOn="items", pipeline=[None, {"$limit": 1}], validationLevel="off")
        definition = {"_id": f"{self.db.name}.first", "viewOn": "items", "pipeline": [{"$limit": 1}]}
        self.assert_same(list(self.db.system.views.find()), [definition])
        self.assert_same(self.db.system.views.find_one(definition["_id"]), definition)
        self.assertEqual(self.db.command("collStats", "system.views")["count"], 1)
        self.assertEqual(self.db.list_collection_names(filter={"name": "system.views"}), ["system.views"])

        self.db.first.drop()
        self.assertEqual(self.db.system.views.count_documents({}), 0)

    def test_a_command_can_require_a_uuid(self) -> None:
        uuid = next(self.db.list_collections())["info"]["uuid"]
        self.assertEqual(self.db.command("dbHash")["uuids"], {"items": uuid})
        self.assertEqual(self.db.command("validate", "items", full="yes")["uuid"], uuid)
        self.assertEqual(self.db.command("insert", "items", documents=[{}], collectionUUID=uuid)["n"], 1)

        self.items.drop()
        self.items.insert_one({})
        with self.assert_fails(361):
            self.db.command("drop", "items", collectionUUID=uuid)
        self.assertEqual(self.items.count_documents({}), 1)

    def test_all_statements_and_views_of_a_command_have_one_time(self) -> None:
        stamp = [{"$set": {"at": "$$NOW"}}]
        self.items.bulk_write([UpdateOne({"_id": n}, stamp, upsert=True) for n in range(200)])
        self.assertEqual(len(self.items.distinct("at")), 1)

        self.db.create_collection("stamped", viewOn="items", pipeline=stamp)
        slow = {"$match": {"$expr": {"$size": {"$range": ["$_id", 2000]}}}}
        times = self.items.aggregate([slow, *stamp, {"$unionWith": "stamped"}, {"$sortByCount": "$at"}])
        self.assertEqual([time["count"] for time in times], [400])

    def test_a_variable_sees_the_earlier_ones(self) -> None:
        variables = {"a": 1, "b": {"$add": ["$$a", 1]}}
        found = self.items.find({"$expr": {"$eq": ["$_id", "$$b"]}}, {"_id": 1}, let=variables)
        self.assertEqual(list(found), [{"_id": 2}])

    def test_the_cluster_time_of_a_view_follows_writes(self) -> None:
        view = self.db.create_collection("timed", viewOn="items", pipeline=[{"$set": {"at": "$$CLUSTER_TIME"}}])
        written = self.db.command("insert", "items", documents=[{}])["operationTime"]
        self.assertGreaterEqual(next(view.find())["at"], written)

    def test_idle_cursors_and_transactions_are_listed_until_they_end(self) -> None:
        db = self.on_node(0)
        stage = {"$currentOp": {"idleCursors": True, "idleSessions": True}}
        with db.client.start_session() as session, db.items.find(batch_size=1) as cursor:
            next(cursor)
            own = [{"lsid.id": session.session_id["id"]}, {"cursor.cursorId": cursor.cursor_id}]
            pipeline = [stage, {"$match": {"$or": own}}, {"$sort": {"type": 1}}]
            with session.start_transaction():
                db.items.insert_one({}, session=session)
                kinds = [row["type"] for row in db.client.admin.aggregate(pipeline)]
                self.assertEqual(kinds, ["idleCursor", "idleSession"])

            cursor.close()
            self.assertEqual(list(db.client.admin.aggregate(pipeline)), [])

    def test_diagnostics_count_the_documents(self) -> None:
        explained = self.db.command("explain", {"delete": "items", "deletes": [{"q": {}, "limit": 0}]})
        self.assertEqual(explained["executionStats"]["executionStages"]["nWouldDelete"], 2)
        self.assertEqual(self.db.command("dataSize", self.items.full_name, keyPattern={"_id": 1})["numObjects"], 2)
        self.assertEqual(self.db.command("collStats", "items")["indexBuilds"], [])
        self.assertIn("startupWarnings", self.client.admin.command("getLog", "*")["names"])
