"""Loads a cluster with `jettra-shell bench`, which writes and reads 256-byte documents by id."""

from __future__ import annotations

import contextlib
import json
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from launcher import ENVIRONMENT, Failed


@dataclass
class ShellLoad:
    shell: str
    url: str
    clients: int
    seconds: int
    keys: int = 10_000

    @contextlib.contextmanager
    def running(self, *flags: str) -> Iterator[subprocess.Popen[str]]:
        """The block begins after the warm-up, and its end stops the load."""
        command = [self.shell, "bench", "--format", "json", "--url", self.url, "--size", "256", *flags]
        command += ["--clients", str(self.clients), "--seconds", str(self.seconds), "--keys", str(self.keys)]

        pipe = subprocess.PIPE
        with subprocess.Popen(command, stdout=pipe, stderr=pipe, text=True, env=ENVIRONMENT) as process:
            assert process.stderr
            try:
                messages = ""
                while not (line := process.stderr.readline()).startswith("measuring "):
                    if not line:
                        raise Failed(f"{' '.join(command)}:\n{messages}")
                    messages += line
                yield process
            finally:
                process.kill()

    def run(self, *flags: str) -> dict[str, Any]:
        with self.running(*flags) as process:
            return result(process)

    def puts(self) -> dict[str, Any]:
        return self.run("--mode", "put")["rows"][0]


def result(process: subprocess.Popen[str]) -> dict[str, Any]:
    """Waits for the end of a load, and returns its report."""
    output, messages = process.communicate()
    if process.returncode:
        raise Failed(f"jettra-shell bench:\n{messages}")
    return json.loads(output)
