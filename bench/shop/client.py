"""One connection with a session, as a driver uses it, but without monitoring and without decoding rows."""

from __future__ import annotations

import socket
import uuid
from collections.abc import Iterator

import bson
import wire
from launcher import Failed

from .commands import COMMIT, Command
from .data import Document

DURABLE = {"writeConcern": {"w": "majority", "j": True}}


class Client:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=660)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        self.session = {"id": bson.Binary.from_uuid(uuid.uuid4())}
        self.transactions = 0
        self.max_time = {"maxTimeMS": 600_000}

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def encode(self, body: Document) -> bytes:
        """Sends the documents or statements of a write as a sequence. They may be encoded already."""
        body, sequence = {**body, "lsid": self.session, "$db": body.get("$db", "shop")}, b""
        for name in body.keys() & {"documents", "updates", "deletes"}:
            content = b"".join(one if isinstance(one, bytes) else bson.encode(one) for one in body.pop(name))
            sequence = b"\1%s%s\0%s" % (wire.INT32.pack(5 + len(name) + len(content)), name.encode(), content)
        return wire.frame(bson.encode(body) + sequence)

    def write_options(self, is_retryable: bool) -> Document:
        self.transactions += 1
        return {**DURABLE, "txnNumber": bson.Int64(self.transactions)} if is_retryable else DURABLE

    def prepare(self, call: list[Command]) -> list[bytes]:
        """Encodes the requests of a call. Calls must be sent in the order in which they were prepared."""
        if call[-1] is not COMMIT:
            options = [self.write_options(one.is_retryable) if one.effect else self.max_time for one in call]
        else:
            self.transactions += 1
            options = [{"txnNumber": bson.Int64(self.transactions), "autocommit": False} for _ in call]
            options[0] |= {"startTransaction": True}
            options[-1] |= {**DURABLE, "$db": "admin"}
        return [self.encode(one.body | more) for one, more in zip(call, options, strict=True)]

    def replies(self, request: bytes) -> Iterator[tuple[bytes, bytes | None]]:
        """Yields each reply with its encoded array of rows, if it has a cursor, until the cursor ends."""
        while True:
            self.socket.sendall(request)
            body = wire.receive(self.input)
            reply = wire.fields(body)
            if reply.keys() & {b"errmsg", b"writeErrors", b"writeConcernError"}:
                error = bson.decode(body)
                raise Failed(str(error.get("errmsg") or error.get("writeErrors") or error)[:300])
            cursor = wire.fields(reply[b"cursor"]) if b"cursor" in reply else {}
            yield body, cursor.get(b"firstBatch") or cursor.get(b"nextBatch")
            if not (cursor_id := wire.integer(cursor.get(b"id", b""))):
                return
            collection = cursor[b"ns"][4:-1].decode().partition(".")[2]
            request = self.encode({"getMore": bson.Int64(cursor_id), "collection": collection})

    def command(self, body: Document) -> Document:
        return bson.decode(next(self.replies(self.encode(body)))[0])
