"""The documents and statements that both ports use."""

from __future__ import annotations

import datetime
import random
from typing import Any

Document = dict[str, Any]

AGENTS = 200
DIMENSIONS = 24
STATES = ["new", "open", "open", "waiting", "solved", "solved", "solved"]
WORDS = 'printer network password laptop screen slow broken cannot login update Büro café "urgent" cable mail'.split()
INDEXES: list[list[tuple[str, Any]]] = [
    [("number", 1)],
    [("agent", 1), ("opened", -1)],
    [("state", 1), ("minutes", 1)],
    [("labels", 1)],
    [("subject", "text")],
    [("site", "2dsphere")],
]
VECTOR_FIELD = {"type": "vector", "path": "topic", "numDimensions": DIMENSIONS, "similarity": "cosine"}

# Every report must return rows.
SQL_REPORTS = [
    "SELECT state, COUNT(DISTINCT agent), AVG(minutes) FROM tickets GROUP BY state HAVING COUNT(*) > 1",
    "SELECT a.team, SUM(t.cost * 1.2) AS cost FROM tickets t JOIN agents a ON t.agent = a._id GROUP BY a.team",
    "SELECT UPPER(subject), CASE WHEN minutes > 60 THEN 'long' END FROM tickets WHERE subject LIKE '%slow mail%'",
    "SELECT number, RANK() OVER (PARTITION BY agent ORDER BY cost DESC) FROM tickets WHERE number BETWEEN 1 AND 900",
    "SELECT name FROM agents WHERE _id IN (SELECT agent FROM tickets WHERE rating IS NULL) ORDER BY name",
]


class HelpDesk(random.Random):
    def text(self, words: int) -> str:
        return " ".join(self.choices(WORDS, k=words))

    def agent(self) -> str:
        return f"agent-{self.randrange(AGENTS)}"

    def agents(self) -> list[Document]:
        return [{"_id": f"agent-{n}", "name": self.text(2), "team": n % 9, "load": 0} for n in range(AGENTS)]

    def topic(self) -> list[float]:
        return [round(self.gauss(0, 1), self.choice([4, 17])) for _ in range(DIMENSIONS)]

    def site(self) -> Document:
        return {"type": "Point", "coordinates": [round(self.uniform(5, 15), 5), round(self.uniform(47, 55), 5)]}

    def reply(self) -> Document:
        return {"by": self.agent(), "text": self.text(self.randint(2, 25)), "public": self.random() < 0.7}

    def ticket(self, number: int) -> Document:
        ticket = {
            "number": number,
            "subject": self.text(4),
            "state": self.choice(STATES),
            "agent": self.agent(),
            "opened": datetime.datetime(2025, 1, 1) + datetime.timedelta(minutes=self.randrange(500_000)),
            "minutes": self.randrange(600),
            "cost": round(self.uniform(0, 900), 2),
            "caller": {"mail": f"user{self.randrange(5000)}@example.com", "floor": self.randrange(12)},
            "labels": self.sample(WORDS, self.randrange(4)),
            "replies": [self.reply() for _ in range(self.randrange(4))],
        }
        if number % 4 == 0:
            ticket |= {"rating": self.choice([None, 1, 3, 5]), "site": self.site(), "topic": self.topic()}
        return ticket

    def indexed_filter(self, tickets: int) -> Document:
        number = self.randrange(tickets)
        filters: list[Document] = [
            {"number": number},
            {"number": {"$gte": number, "$lt": number + 60}},
            {"number": {"$in": self.sample(range(tickets), 7)}},
            {"agent": self.agent()},
            {"agent": self.agent(), "state": {"$ne": "solved"}, "labels": self.choice(WORDS)},
            {"state": self.choice(STATES), "minutes": {"$gt": 595}},
            {"state": {"$in": ["new", "waiting"]}, "minutes": self.randrange(600)},
            {"agent": {"$in": [self.agent(), self.agent()]}, "labels": {"$all": self.sample(WORDS, 2)}},
            {"$expr": {"$and": [{"$eq": ["$agent", self.agent()]}, {"$gte": ["$caller.floor", 6]}]}},
            {"$or": [{"number": number}, {"agent": self.agent(), "rating": {"$exists": True}}]},
        ]
        return self.choice(filters)

    def update(self) -> Any:
        updates: list[Any] = [
            {"$set": {"state": self.choice(STATES), "caller.floor": self.randrange(12)}},
            {"$inc": {"views": 1, "cost": 0.25}},
            {"$push": {"replies": {"$each": [self.reply()], "$slice": -6}}, "$currentDate": {"changed": True}},
            {"$addToSet": {"labels": self.choice(WORDS)}, "$max": {"minutes": 30}},
            {"$pull": {"labels": self.choice(WORDS)}, "$unset": {"views": ""}},
            [{"$set": {"overdue": {"$gt": ["$minutes", 300]}}}],
        ]
        return self.choice(updates)

    def reports(self) -> list[list[Document]]:
        region = {"type": "Polygon", "coordinates": [[[6, 48], [11, 48], [12, 51], [8, 53], [6, 48]]]}
        join = {"from": "agents", "localField": "agent", "foreignField": "_id", "as": "owner"}
        same_agent = [{"$match": {"$expr": {"$eq": ["$agent", "$$owner"]}}}, {"$sort": {"opened": -1}}, {"$limit": 2}]
        related = {"from": "tickets", "let": {"owner": "$agent"}, "pipeline": same_agent, "as": "related"}
        day = {"$dateToString": {"date": {"$toDate": "$opened"}, "format": "%m-%d"}}
        authors = {"$map": {"input": {"$filter": {"input": "$replies", "cond": "$$this.public"}}, "in": "$$this.by"}}
        effort = {"$cond": [{"$lt": ["$minutes", 90]}, {"$multiply": ["$cost", 2]}, {"$size": "$replies"}]}
        window = {"sortBy": {"number": 1}, "output": {"mean": {"$avg": "$cost", "window": {"documents": [-5, 0]}}}}
        nearest = {"index": "topics", "path": "topic", "queryVector": self.topic(), "limit": 8}
        first = {"$match": {"number": {"$lt": 800}}}
        return [
            [{"$group": {"_id": "$caller.floor", "effort": {"$sum": effort}, "states": {"$addToSet": "$state"}}}],
            [{"$group": {"_id": {"month": {"$month": "$opened"}, "state": "$state"}, "top": {"$max": "$cost"}}}],
            [{"$unwind": "$replies"}, {"$match": {"replies.public": True}}, {"$sortByCount": "$replies.by"}],
            [{"$match": {"caller.mail": {"$regex": "7@"}}}, {"$sort": {"cost": -1}}, {"$skip": 5}, {"$limit": 25}],
            [{"$match": {"replies": {"$elemMatch": {"public": False, "by": {"$gt": "agent-5"}}}}}, {"$count": "n"}],
            [first, {"$lookup": join}, {"$project": {"owner.name": 1, "title": {"$concat": ["$state", "$subject"]}}}],
            [{"$sample": {"size": 100}}, {"$lookup": related}, {"$unwind": "$related"}, {"$replaceWith": "$related"}],
            [first, {"$addFields": {"authors": authors}}, {"$group": {"_id": day, "authors": {"$push": "$authors"}}}],
            [{"$sort": {"minutes": -1, "cost": 1}}, {"$limit": 10}],
            [{"$match": {"agent": {"$regex": "^agent-1"}}}, {"$group": {"_id": "$agent", "n": {"$sum": 1}}}],
            [first, {"$setWindowFields": window}, {"$sort": {"subject": 1}}, {"$unset": "replies"}],
            [first, {"$facet": {"times": [{"$bucket": {"groupBy": "$minutes", "boundaries": [0, 60, 600]}}]}}],
            [{"$match": {"$text": {"$search": "printer -cable"}}}, {"$limit": 30}],
            [{"$match": {"$text": {"$search": "slow mail"}}}, {"$sort": {"s": {"$meta": "textScore"}}}, {"$limit": 9}],
            [{"$match": {"site": {"$geoWithin": {"$geometry": region}}}}, {"$project": {"number": 1}}],
            [{"$geoNear": {"near": self.site(), "distanceField": "metres"}}, {"$limit": 15}],
            [{"$vectorSearch": nearest}],
        ]
