"""Change streams."""
import time

from database_case import DatabaseCase


class ChangeStreams(DatabaseCase):
    def setUp(self):
        super().setUp()
        self.items = self.db.create_collection("items")

    def take(self, stream, count):
        events, deadline = [], time.monotonic() + 20
        while len(events) < count:
            self.assertLess(time.monotonic(), deadline, f"received only {events}")
            if event := stream.try_next():
                events.append(event)
        return events

    def test_each_kind_of_write_has_its_event(self):
        with self.items.watch() as stream:
            self.items.insert_one({"_id": 1, "a": 1, "b": 1})
            self.items.update_one({"_id": 1}, {"$set": {"a": 2}, "$unset": {"b": ""}})
            self.items.replace_one({"_id": 1}, {"c": 3})
            self.items.delete_one({"_id": 1})
            events = self.take(stream, 4)
        self.assertEqual([event["operationType"] for event in events], ["insert", "update", "replace", "delete"])
        for event in events:
            self.assertEqual((event["ns"], event["documentKey"]), ({"db": self.db.name, "coll": "items"}, {"_id": 1}))
        documents = [event.get("fullDocument") for event in events]
        self.assert_same(documents, [{"_id": 1, "a": 1, "b": 1}, None, {"_id": 1, "c": 3}, None])
        description = events[1]["updateDescription"]
        self.assertEqual((description["updatedFields"], description["removedFields"]), ({"a": 2}, ["b"]))

    def test_a_pipeline_filters_the_events_of_a_database(self):
        with self.db.watch([{"$match": {"operationType": "update"}}], full_document="updateLookup") as stream:
            self.db.other.insert_one({"_id": 1, "n": 1})
            self.db.other.update_one({}, {"$inc": {"n": 1}})
            [event] = self.take(stream, 1)
        self.assertEqual((event["ns"]["coll"], event["fullDocument"]), ("other", {"_id": 1, "n": 2}))

    def test_a_stream_resumes_on_another_node_within_one_write(self):
        with self.on_node(0).items.watch() as stream:
            self.items.insert_many([{"_id": n} for n in range(3)])
            [first] = self.take(stream, 1)
        self.items.insert_one({"_id": 3})
        for node in (1, 2):
            with self.on_node(node).items.watch(resume_after=first["_id"]) as stream:
                self.assertEqual([event["documentKey"]["_id"] for event in self.take(stream, 3)], [1, 2, 3])

    def test_an_idle_stream_has_a_resume_token(self):
        with self.on_node(1).items.watch(max_await_time_ms=50) as stream:
            self.assertIsNone(stream.try_next())
            token = stream.resume_token
        self.items.insert_one({"_id": 1})
        with self.on_node(2).items.watch(resume_after=token) as stream:
            self.assertEqual(self.take(stream, 1)[0]["documentKey"], {"_id": 1})

    def test_a_drop_invalidates_the_stream(self):
        with self.items.watch() as stream:
            self.items.drop()
            self.assertEqual([event["operationType"] for event in self.take(stream, 2)], ["drop", "invalidate"])
            self.assertFalse(stream.alive)
