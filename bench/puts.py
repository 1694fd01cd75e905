"""An exact number of puts over HTTP, for the workloads that count their work."""

from __future__ import annotations

import json
import os
import uuid
from collections.abc import Sequence
from dataclasses import dataclass, field

from raw_http import Client, request, send_all

KEYS = 10_000
VALUE_BYTES = 256


@dataclass
class Session:
    id: str = field(default_factory=lambda: uuid.uuid4().hex)
    writes: int = 0

    def next_header(self) -> str:
        """Numbers a write, and acknowledges the earlier ones."""
        self.writes += 1
        return f"jettra-session: {self.id};{self.writes};{self.writes - 1}\r\n"


def put(clients: list[Client], count: int, sessions: Sequence[Session] = (), first_key: int = 0) -> None:
    """With a session for each client, the puts are retryable."""
    assert len(sessions) in (0, len(clients))

    def put_request(number: int) -> bytes:
        headers = "content-type: application/json\r\n"
        if sessions:
            # `send_all` uses the clients in turn.
            headers += sessions[number % len(sessions)].next_header()

        body = json.dumps({"_id": f"k{first_key + number % KEYS:05}", "filling": os.urandom(VALUE_BYTES // 2).hex()})
        return request("POST", "/api/doc?db=bench&col=puts", body.encode(), headers)

    send_all(clients, map(put_request, range(count)))
