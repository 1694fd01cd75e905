"""The help desk through MongoDB's driver, in a `bson` database."""

from __future__ import annotations

from typing import Any

import launcher
import pymongo
from bson import Decimal128, Int64
from help_desk import INDEXES, VECTOR_FIELD, HelpDesk

VISITS_PER_ROUND = 150
TAX_RATE = Decimal128("0.19")


class DriverClient:
    def __init__(self, nodes: list[launcher.Node], seed: int, tickets: int) -> None:
        self.desk = HelpDesk(seed)
        self.tickets = tickets
        hosts = [f"{launcher.HOST}:{node.mongo_port}" for node in nodes]
        self.db: Any = pymongo.MongoClient(hosts, username="admin", password=nodes[0].http.admin_password).typed

    def load(self) -> None:
        self.db.agents.insert_many(self.desk.agents())
        self.db.transcripts.insert_one({"_id": 1, "lines": [self.desk.reply() for _ in range(3000)]})
        self.db.create_collection("charges", validator={"$jsonSchema": {"required": ["ticket", "amount"]}})

        # The other port builds its indexes after the load.
        for keys in INDEXES:
            self.db.tickets.create_index(keys, unique=keys == [("number", 1)])
        vectors = {"name": "topics", "type": "vectorSearch", "definition": {"fields": [VECTOR_FIELD]}}
        self.db.tickets.create_search_index(vectors)
        for start in range(0, self.tickets, 250):
            self.db.tickets.insert_many(self.desk.ticket(number) for number in range(start, start + 250))

    def serve(self) -> None:
        with self.db.charges.watch() as changes, self.db.client.start_session() as session:
            for _ in range(VISITS_PER_ROUND):
                self.visit()
                session.with_transaction(self.charge)
                assert changes.next()["operationType"] == "insert"

    def visit(self) -> None:
        tickets = self.db.tickets
        ticket = tickets.find_one({"number": self.desk.randrange(self.tickets)})
        assert self.db.agents.find_one({"_id": ticket["agent"]})

        condition = self.desk.indexed_filter(self.tickets)
        list(tickets.find(condition).limit(30))
        list(tickets.find(condition, {"subject": 1, "caller.mail": 1}).sort("opened", -1).limit(12))
        list(tickets.aggregate([{"$match": condition}, {"$limit": 5}, {"$project": {"state": 1, "by": "$agent"}}]))
        list(tickets.find({"_id": {"$gt": ticket["_id"]}}).sort("_id").limit(10))
        list(tickets.find({"state": ticket["state"]}, {"_id": 0, "minutes": 1}).sort("minutes", -1).skip(20).limit(20))
        tickets.count_documents(condition)

        tickets.update_one({"_id": ticket["_id"]}, self.desk.update())
        tickets.find_one_and_update({"agent": ticket["agent"]}, self.desk.update(), sort=[("opened", -1)])
        self.db.callers.update_one({"_id": ticket["caller"]["mail"]}, {"$inc": {"calls": 1}}, upsert=True)

        draft = {"_id": self.db.drafts.insert_one(self.desk.reply()).inserted_id}
        self.db.drafts.replace_one(draft, self.desk.reply())
        self.db.drafts.delete_one(draft)

    def charge(self, session: Any) -> None:
        """Few agents bill, so some of these transactions merge their updates and others conflict."""
        number = self.desk.randrange(self.tickets - 3)
        for ticket in self.db.tickets.find({"number": {"$gte": number, "$lt": number + 3}}, ["cost"], session=session):
            self.db.tickets.update_one({"_id": ticket["_id"]}, {"$set": {"billed": ticket["cost"]}}, session=session)

        agent = {"_id": f"agent-{number % 5}"}
        self.db.agents.find_one(agent, ["name" if number % 7 else "load"], session=session)
        self.db.agents.update_one(agent, {"$inc": {"load": 1}}, session=session)
        self.db.charges.insert_one({"ticket": Int64(number), "amount": Decimal128(f"{number}.50")}, session=session)

    def report(self) -> None:
        for pipeline in self.desk.reports():
            assert list(self.db.tickets.aggregate(pipeline)), pipeline
        totals = {"_id": None, "net": {"$sum": "$amount"}, "tax": {"$avg": {"$multiply": ["$amount", TAX_RATE]}}}
        assert list(self.db.charges.aggregate([{"$match": {"amount": {"$gt": TAX_RATE}}}, {"$group": totals}]))
        assert list(self.db.charges.find().sort("amount"))
        assert self.db.tickets.count_documents({"state": {"$nin": ["new"]}})
        assert list(self.db.tickets.find({"caller.floor": {"$lt": 4}}, batch_size=700))
        assert list(self.db.agents.find(collation={"locale": "de"}).sort("name"))
        assert self.db.tickets.distinct("labels", {"state": "waiting"})

    def maintain(self) -> None:
        for _ in range(5):
            self.db.transcripts.update_one({"_id": 1}, {"$push": {"lines": self.desk.reply()}, "$inc": {"edits": 1}})

        attachment = self.db.attachments.insert_one({"content": self.desk.randbytes(300_000)})
        assert self.db.attachments.find_one(attachment.inserted_id)

        numbers = self.desk.sample(range(self.tickets), 100)
        self.db.tickets.bulk_write([pymongo.UpdateOne({"number": number}, self.desk.update()) for number in numbers])
        self.db.tickets.update_many({"state": "new", "minutes": {"$lt": 200}}, {"$inc": {"reminders": 1}})
        self.db.callers.delete_many({"calls": 1})

        field = self.desk.choice(["cost", "caller.mail", "replies.by"])
        self.db.tickets.drop_index(self.db.tickets.create_index(field))
