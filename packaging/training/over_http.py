"""The help desk over HTTP, in a `json` database."""

from __future__ import annotations

import http.client
import json
import urllib.parse
import uuid
from typing import Any

import launcher
from help_desk import INDEXES, SQL_REPORTS, VECTOR_FIELD, HelpDesk

VISITS_PER_ROUND = 150
READINGS_PER_ROUND = 60


def encoded(value: object) -> str:
    return json.dumps(value, ensure_ascii=False, default=lambda date: date.isoformat() + "Z")


class HttpClient:
    def __init__(self, node: launcher.Node, seed: int, tickets: int) -> None:
        self.desk = HelpDesk(seed)
        self.tickets = tickets
        self.connection = http.client.HTTPConnection(launcher.HOST, node.port, timeout=120)
        credentials = {"username": "admin", "password": node.http.admin_password}
        self.token = node.http.call("POST", "/api/login", credentials)["token"]

    def send(self, method: str, route: str, body: object = None, **parameters: object) -> bytes:
        headers = {"Authorization": self.token}
        if method == "PATCH":
            headers["Idempotency-Key"] = str(uuid.uuid4())

        # An instrumented server is too slow for the default timeout.
        path = f"/api/{route}?{urllib.parse.urlencode(parameters | {'timeout': 60})}"
        data = body if body is None or isinstance(body, bytes) else encoded(body).encode()
        self.connection.request(method, path, data, headers)
        response = self.connection.getresponse()
        content = response.read()
        if response.status >= 300:
            raise launcher.Failed(f"{method} {path} {data!r:.200}: {response.status} {content!r:.300}")
        return content

    def call(self, method: str, route: str, body: object = None, col: str = "tickets", **parameters: object) -> Any:
        return json.loads(self.send(method, route, body, db="desk", col=col, **parameters))

    def command(self, text: str, *values: object, db: str = "desk") -> Any:
        body = {"command": text, "params": values} if values else {"command": text}
        return json.loads(self.send("POST", "command", body, db=db))

    def load(self) -> None:
        self.call("POST", "docs", self.desk.agents(), "agents")
        for start in range(0, self.tickets, 250):
            self.call("POST", "docs", [{"_id": f"t{n}", **self.desk.ticket(n)} for n in range(start, start + 250)])

        for keys in INDEXES:
            self.command(f"db.tickets.createIndex({encoded(dict(keys))})")
        self.command(f"db.tickets.createSearchIndex('topics', 'vectorSearch', {encoded({'fields': [VECTOR_FIELD]})})")

    def serve(self) -> None:
        # The node may have closed the idle connection. The next request opens another.
        self.connection.close()
        for _ in range(VISITS_PER_ROUND):
            self.visit()
            self.draft_reply()

    def visit(self) -> None:
        number = self.desk.randrange(self.tickets)
        for consistency in ("linearizable", "linearizable", "lease"):
            assert self.call("GET", "doc", id=f"t{number}", consistency=consistency)["number"] == number

        self.call("GET", "query", filter=encoded(self.desk.indexed_filter(self.tickets)), limit=40)
        self.command("SELECT subject FROM tickets WHERE agent = ? ORDER BY opened DESC LIMIT 8", self.desk.agent())
        self.command(f"db.tickets.updateOne({{number: {number}}}, {encoded(self.desk.update())})")
        self.call("PATCH", "doc", {"agent": self.desk.agent()}, id=f"t{number}")

    def draft_reply(self) -> None:
        draft = self.call("POST", "doc", self.desk.reply(), "drafts")["id"]
        for _ in range(3):
            self.call("PUT", "doc", self.desk.reply(), "drafts", id=draft)

        # No other client knows the draft, so the commit cannot conflict.
        transaction = json.loads(self.send("POST", "tx/begin"))["txID"]
        reply = self.call("GET", "doc", col="drafts", id=draft, tx=transaction)
        self.call("POST", "doc", reply, "sent", tx=transaction)
        self.call("DELETE", "doc", col="drafts", id=draft, tx=transaction)
        self.send("POST", "tx/commit", txID=transaction)

    def send_readings(self) -> None:
        """Monitored devices report at the same time, so the leader batches their writes and reads."""
        self.connection.close()
        for _ in range(READINGS_PER_ROUND):
            device = f"device-{self.desk.randrange(3000)}"
            self.call("POST", "doc", {"_id": device, "status": self.desk.text(12)}, "devices")
            self.call("GET", "doc", col="devices", id=device)

    def report(self) -> None:
        self.connection.close()
        for pipeline in self.desk.reports():
            assert self.call("POST", "aggregate", pipeline), pipeline
        for statement in SQL_REPORTS:
            assert self.command(statement, db=self.desk.choice(["desk", "typed"])), statement

    def maintain(self) -> None:
        for form in ("csv", "ndjson"):
            file = self.send("GET", "export", db="desk", col="sent", format=form)
            self.call("POST", "import", file, "copy", format=form)
            self.command("DELETE FROM copy WHERE text LIKE 'p%'")
            self.command("db.copy.drop()")

        saves = [{"op": "save", "db": "desk", "col": "sent", "doc": self.desk.reply()} for _ in range(30)]
        self.send("POST", "batch", {"operations": saves})
        self.command("UPDATE tickets SET cost = cost + 1 WHERE agent = ?", self.desk.agent())
