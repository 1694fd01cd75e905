"""Replays the outcomes of real servers. With JETTRA_WRITE_EXPECTED set, starts the servers and records them."""

from __future__ import annotations

import contextlib
import hashlib
import os
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

from bson import Int64, json_util
from bson_values import CODEC, show
from comparison import Failure, Unordered
from random_operations.trees import mapped

IS_RECORDING = "JETTRA_WRITE_EXPECTED" in os.environ


def encoded(value: Any) -> Any:
    """Wraps the values that relaxed Extended JSON lacks or would read back in another type."""
    if isinstance(value, Failure):
        return {"failure": value.message}
    if isinstance(value, Unordered):
        return {"unordered": mapped(value.items, encoded)}
    return {"$numberLong": str(int(value))} if isinstance(value, Int64) else value


def decoded(value: Any) -> Any:
    if isinstance(value, dict) and "failure" in value:
        return Failure(value["failure"])
    return Unordered(value["unordered"]) if isinstance(value, dict) and "unordered" in value else value


class RecordedCase(unittest.TestCase):
    """Each subclass has a file in `recorded/`. A line holds the digest of a request, and its outcome."""

    options = json_util.RELAXED_JSON_OPTIONS.with_options(datetime_conversion=CODEC.datetime_conversion)

    @classmethod
    def start(cls, running: contextlib.ExitStack) -> None:
        """Starts the servers to record."""
        raise NotImplementedError

    @classmethod
    def setUpClass(cls) -> None:
        cls.file = Path(__file__).with_name("recorded") / f"{cls.__name__.lower()}.txt"
        if IS_RECORDING:
            cls.outcomes = {}
            cls.start(cls.enterClassContext(contextlib.ExitStack()))
        else:
            cls.outcomes = dict(line.split(" ", 1) for line in cls.file.read_text().splitlines())

    @classmethod
    def tearDownClass(cls) -> None:
        if IS_RECORDING:
            cls.file.write_text("".join(f"{digest} {text}\n" for digest, text in cls.outcomes.items()))

    def replay(self, request: list[Any], run: Callable[[], Any]) -> Any:
        digest = hashlib.sha256(show(request).encode()).hexdigest()[:12]
        if digest not in self.outcomes:
            self.assertTrue(IS_RECORDING, f"no outcome is recorded for {show(request)}: set JETTRA_WRITE_EXPECTED=1")
            self.outcomes[digest] = json_util.dumps(mapped(run(), encoded), json_options=self.options)
        return mapped(json_util.loads(self.outcomes[digest], json_options=self.options), decoded)
