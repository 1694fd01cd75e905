"""mongosh statements, and their translation from the commands of the generator."""
from __future__ import annotations

import datetime
import json
import re
from dataclasses import dataclass
from typing import Any

from bson import Regex


@dataclass
class Statement:
    """`db.c.<method>(<arguments>)`, with cursor methods such as `sort` after `find`."""

    method: str
    arguments: list[Any]
    cursor: dict[str, Any]

    def text(self) -> str:
        calls = "".join(f".{name}({script(value)})" for name, value in self.cursor.items())
        return f"db.c.{self.method}({', '.join(map(script, self.arguments))}){calls}"

    def writes(self) -> bool:
        return self.method.startswith(("update", "replace", "delete", "insert"))


def translated(command: dict[str, Any]) -> Statement:
    """The statement for a command that was generated for the model `json`."""
    if "find" in command:
        cursor = {name: command[name] for name in ("sort", "skip", "limit") if name in command}
        return Statement("find", [command[name] for name in ("filter", "projection") if name in command], cursor)
    if "update" in command:
        [update] = command["updates"]
        options = {name: update[name] for name in ("upsert", "arrayFilters") if name in update}
        is_replacement = isinstance(update["u"], dict) and not any(name.startswith("$") for name in update["u"])
        method = "replaceOne" if is_replacement else "updateMany" if update.get("multi") else "updateOne"
        return Statement(method, [update["q"], update["u"], *([options] if options else [])], {})
    if "delete" in command:
        [delete] = command["deletes"]
        return Statement("deleteOne" if delete["limit"] else "deleteMany", [delete["q"]], {})
    if "insert" in command:
        return Statement("insertOne", command["documents"], {})
    method = "countDocuments" if "count" in command else next(iter(command))
    return Statement(method, [command[name] for name in ("key", "query", "pipeline") if name in command], {})


def index_statement(collection: str, index: dict[str, Any]) -> str:
    """The text that creates an index. Its name is explicit, since default names omit the direction."""
    options = {name: value for name, value in index.items() if name != "key"}
    name = "_".join(f"{path}_{direction}" for path, direction in index["key"].items())
    return f"db.{collection}.createIndex({script(index['key'])}, {script({**options, 'name': name})})"


def flags(regex: Regex[str]) -> str:
    return "".join(letter for letter in "ims" if regex.flags & getattr(re, letter.upper()))


def script(value: Any) -> str:
    """A value as mongosh text."""
    if isinstance(value, datetime.datetime):
        return f'ISODate("{value.isoformat()}Z")'
    if isinstance(value, Regex):
        return f"/{value.pattern}/{flags(value)}"
    if isinstance(value, dict):
        names = (name if name.lstrip("$").isidentifier() else json.dumps(name) for name in value)
        return "{" + ", ".join(f"{name}: {script(value[key])}" for name, key in zip(names, value)) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(script, value)) + "]"
    return json.dumps(value)
