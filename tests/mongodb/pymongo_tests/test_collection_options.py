"""Capped collections, validators, views and pre-images."""
from __future__ import annotations

import threading

from database_case import DatabaseCase
from pymongo import CursorType


class CollectionOptions(DatabaseCase):
    def test_a_tailable_cursor_skips_filters_and_waits(self) -> None:
        log = self.db.create_collection("log", capped=True, size=4096, max=4)
        self.assertEqual(log.options(), {"capped": True, "size": 4096, "max": 4})
        log.create_index("queue")
        log.insert_many([{"_id": 9, "queue": "a"}, {"_id": 8, "queue": "b"}, {"_id": 7, "queue": "a"}])
        cursor = log.find({"queue": "a"}, {"_id": 1}, skip=1, cursor_type=CursorType.TAILABLE_AWAIT)
        self.assertEqual(next(cursor.max_await_time_ms(20_000)), {"_id": 7})
        writer = threading.Timer(0.1, log.insert_one, [{"_id": 1, "queue": "a"}])
        writer.start()
        self.assertEqual(next(cursor), {"_id": 1})
        writer.join()
        log.insert_many([{"_id": n} for n in range(20, 25)])
        # pymongo turns CappedPositionLost into the end of the cursor.
        self.assertEqual((list(cursor), cursor.alive), ([], False))

    def test_a_stream_has_the_documents_that_their_own_insert_evicted(self) -> None:
        log = self.db.create_collection("log", capped=True, size=4096, max=1)
        with log.watch([{"$match": {"operationType": "insert"}}]) as stream:
            log.insert_many([{"_id": 2}, {"_id": 1}])
            self.assertEqual([next(stream)["fullDocument"] for _ in range(2)], [{"_id": 2}, {"_id": 1}])

    def test_a_validator_reports_at_the_statement_and_can_be_bypassed(self) -> None:
        users = self.db.create_collection("users", validator={"$jsonSchema": {"required": ["name"]}})
        with self.client.start_session() as session:
            with session.start_transaction():
                users.insert_one({"_id": 1}, bypass_document_validation=True, session=session)
            session.start_transaction()
            with self.assert_fails(121) as caught:
                users.insert_one({"_id": 2}, session=session)
        rules = caught.exception.details["errInfo"]["details"]["schemaRulesNotSatisfied"]
        self.assertEqual(rules[0]["missingProperties"], ["name"])
        self.assertEqual(list(users.find()), [{"_id": 1}])

    def test_a_validator_names_the_failing_items_and_patterns(self) -> None:
        array = {"uniqueItems": True, "items": [{"minimum": 3}, {}, {"minimum": 3}], "additionalItems": False}
        users = self.db.create_collection("users", validator={"$jsonSchema": {"patternProperties": {"^a": array}}})
        with self.assert_fails(121) as caught:
            users.insert_one({"ab": [2, 1, 1, 2]})
        [field] = caught.exception.details["errInfo"]["details"]["schemaRulesNotSatisfied"][0]["details"]
        self.assertEqual((field["propertyName"], field["regexMatched"]), ("ab", "^a"))
        rules = {rule["operatorName"]: rule for rule in field["details"]}
        self.assertEqual(rules["uniqueItems"]["duplicatedValue"], 1)
        self.assertEqual([item["itemIndex"] for item in rules["items"]["details"]], [0, 2])
        self.assertEqual(rules["additionalItems"]["additionalItems"], [2])

    def test_an_explicit_sparse_false_is_listed_and_does_not_conflict(self) -> None:
        self.db.users.create_index("a", sparse=False)
        self.db.users.create_index("a")
        self.assertIs(self.db.users.index_information()["a_1"]["sparse"], False)

    def test_only_the_violated_one_of_several_indexes_is_dropped(self) -> None:
        self.db.users.insert_one({"a": [1, 2], "b": [1, 2]})
        indexes = [{"name": name, "key": dict.fromkeys(name, 1)} for name in ["a", "ab", "b"]]
        with self.assert_fails(171):
            self.db.command("createIndexes", "users", indexes=indexes)
        self.assertEqual(set(self.db.users.index_information()) - {"b"}, {"_id_", "a"})

    def test_a_pipeline_without_a_collection_has_a_cursor(self) -> None:
        rows = [{"n": n} for n in range(3)]
        reply = self.db.command("aggregate", 1, pipeline=[{"$documents": rows}], cursor={})
        self.assertEqual(reply["cursor"]["ns"], f"{self.db.name}.$cmd.aggregate")
        self.assertEqual(list(self.db.aggregate([{"$documents": rows}], batchSize=1)), rows)

    def test_a_view_may_have_an_id_several_times(self) -> None:
        self.db.users.insert_one({"_id": 1, "tags": ["a", "b"]})
        tags = self.db.create_collection("tags", viewOn="users", pipeline=[{"$unwind": "$tags"}])
        self.assertEqual([row["tags"] for row in tags.find({"_id": 1})], ["a", "b"])
        self.assertEqual(self.db.list_collection_names(filter={"type": "view"}), ["tags"])
        with self.assert_fails(166):
            tags.delete_one({"_id": 1})

    def test_each_write_of_a_transaction_has_its_pre_image(self) -> None:
        users = self.db.create_collection("users", changeStreamPreAndPostImages={"enabled": True})
        users.insert_one({"_id": 1, "n": 0})
        with users.watch(full_document_before_change="required") as stream:
            with self.client.start_session() as session, session.start_transaction():
                users.update_one({}, {"$inc": {"n": 1}}, session=session)
                users.replace_one({}, {"n": 2}, session=session)
            users.delete_one({})
            self.assertEqual([next(stream)["fullDocumentBeforeChange"]["n"] for _ in range(3)], [0, 1, 2])
