"""A minimal client for MongoDB's wire protocol. It leaves rows undecoded, so that it takes little CPU time."""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterator
from typing import Any, BinaryIO

from launcher import Failed

OP_MSG = 2013
INT32 = struct.Struct("<i")
# The sizes of the BSON types double, ObjectId, boolean, date, null, int32, timestamp and int64.
FIXED_SIZES = {1: 8, 7: 12, 8: 1, 9: 8, 10: 0, 16: 4, 17: 8, 18: 8}
# For strings, documents, arrays and binary data: the bytes that their length prefix does not count.
EXTRA_SIZES = {2: 4, 3: 0, 4: 0, 5: 5}


class Int64(int):
    pass


def encode(document: dict[str, Any]) -> bytes:
    body = b""
    for name, value in document.items():
        if isinstance(value, dict):
            kind, data = 3, encode(value)
        elif isinstance(value, list):
            kind, data = 4, encode({str(n): element for n, element in enumerate(value)})
        elif isinstance(value, str):
            kind, data = 2, INT32.pack(len(value.encode()) + 1) + value.encode() + b"\0"
        else:
            kind, data = (18, struct.pack("<q", value)) if isinstance(value, Int64) else (16, INT32.pack(value))
        body += b"%c%s\0%s" % (kind, name.encode(), data)
    return INT32.pack(len(body) + 5) + body + b"\0"


def fields(document: bytes) -> dict[bytes, bytes]:
    """Splits a document or an array into its encoded values."""
    found, at = {}, 4
    while kind := document[at]:
        start = document.index(0, at) + 1
        size = FIXED_SIZES[kind] if kind in FIXED_SIZES else INT32.unpack_from(document, start)[0] + EXTRA_SIZES[kind]
        found[document[at + 1 : start - 1]] = document[start : start + size]
        at = start + size
    return found


def integer(value: bytes) -> int:
    return int.from_bytes(value, "little", signed=True)


def frame(body: bytes) -> bytes:
    return struct.pack("<5iB", 21 + len(body), 1, 0, OP_MSG, 0, 0) + body


def message(db: str, command: dict[str, Any]) -> bytes:
    return frame(encode({**command, "$db": db}))


def receive(replies: BinaryIO) -> bytes:
    size = integer(replies.read(21)[:4]) - 21
    if size <= 0 or len(body := replies.read(size)) < size:
        raise Failed("the node closed the connection")
    return body


def accepts_handshake(port: int) -> bool:
    with socket.create_connection(("127.0.0.1", port), timeout=30) as connection, connection.makefile("rb") as replies:
        connection.sendall(message("admin", {"hello": 1}))
        return b"errmsg" not in fields(receive(replies))


def rows(port: int, db: str, command: dict[str, Any]) -> Iterator[dict[bytes, bytes]]:
    """Runs `find` or `aggregate` on a new connection, and reads its cursor to the end."""
    with socket.create_connection(("127.0.0.1", port), timeout=660) as connection, connection.makefile("rb") as replies:

        def exchange(request: bytes) -> dict[bytes, bytes]:
            connection.sendall(request)
            reply = fields(receive(replies))
            if b"errmsg" in reply:
                raise Failed(reply[b"errmsg"][4:-1].decode())
            return fields(reply[b"cursor"])

        cursor = exchange(message(db, command))
        yield from map(fields, fields(cursor[b"firstBatch"]).values())
        get_more = {"getMore": Int64(integer(cursor[b"id"])), "collection": next(iter(command.values()))}
        if "batchSize" in command:
            get_more["batchSize"] = command["batchSize"]
        request = message(db, get_more)
        while integer(cursor[b"id"]):
            cursor = exchange(request)
            yield from map(fields, fields(cursor[b"nextBatch"]).values())
