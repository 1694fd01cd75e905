"""`showExpandedEvents` and `$changeStreamSplitLargeEvent`."""
import time
from typing import Any

from database_case import DatabaseCase


def take(stream: Any, count: int) -> list[Any]:
    events: list[Any] = []
    deadline = time.monotonic() + 60
    while len(events) < count:
        assert time.monotonic() < deadline, f"received only {len(events)} events"
        if event := stream.try_next():
            events.append(event)
    return events


class ExpandedEvents(DatabaseCase):
    def test_schema_changes_appear_only_on_request(self) -> None:
        with self.db.watch(show_expanded_events=True) as expanded, self.db.watch() as plain:
            self.db.items.insert_one({"_id": 1, "o": {"0": 1}})
            self.db.items.create_index("a")
            self.db.command("collMod", "items", validationLevel="moderate")
            self.db.command("collMod", "items", index={"name": "a_1", "hidden": True})
            self.db.items.drop_index("a_1")
            self.db.items.update_one({}, {"$set": {"o.0": 2}})
            self.db.items.rename("goods")
            self.db.create_collection("all", viewOn="goods", pipeline=[])
            events = take(expanded, 9)
            self.assertEqual([event["operationType"] for event in take(plain, 3)], ["insert", "update", "rename"])

        index = {"v": 2, "key": {"a": 1}, "name": "a_1"}
        self.assertEqual([(event["operationType"], event.get("operationDescription")) for event in events], [
            ("create", {"idIndex": {"v": 2, "key": {"_id": 1}, "name": "_id_"}}),
            ("insert", None),
            ("createIndexes", {"indexes": [index]}),
            ("modify", {"validationLevel": "moderate"}),
            ("modify", {"index": {"name": "a_1", "hidden": True}}),
            ("dropIndexes", {"indexes": [{**index, "hidden": True}]}),
            ("update", None),
            ("rename", {"to": {"db": self.db.name, "coll": "goods"}}),
            ("create", {"viewOn": "goods", "pipeline": []}),
        ])

        uuid = next(self.db.list_collections(filter={"name": "goods"}))["info"]["uuid"]
        self.assertEqual([event.get("collectionUUID") for event in events], [uuid] * 8 + [None])
        self.assertEqual(events[3]["stateBeforeChange"], {"collectionOptions": {"uuid": uuid}})
        self.assertEqual(events[4]["stateBeforeChange"]["indexOptions"], {"hidden": False})
        self.assertEqual(events[6]["updateDescription"]["disambiguatedPaths"], {"o.0": ["o", "0"]})

        with self.on_node(-1).watch(show_expanded_events=True, resume_after=events[0]["_id"]) as resumed:
            self.assertEqual(take(resumed, 8), events[1:])

    def test_a_large_event_is_split_and_resumes_between_its_fragments(self) -> None:
        items = self.db.create_collection("items")
        pipeline: list[Any] = [{"$set": {"copy": "$fullDocument"}}, {"$changeStreamSplitLargeEvent": {}}]
        document = {"_id": 1, "text": "x" * (9 << 20)}
        with items.watch(pipeline) as stream:
            items.insert_many([document, {"_id": 2}])
            first, second, small = take(stream, 3)

        self.assertEqual([event.get("splitEvent") for event in (first, second, small)],
                         [{"fragment": 1, "of": 2}, {"fragment": 2, "of": 2}, None])
        whole = first | second
        self.assertTrue(whole["fullDocument"] == whole["copy"] == document)
        with self.on_node(-1).items.watch(pipeline, resume_after=first["_id"]) as resumed:
            self.assertTrue(take(resumed, 2) == [second, small])
