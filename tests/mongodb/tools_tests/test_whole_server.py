"""Dumps of a whole MongoDB server: users, old indexes, unusual names and the oplog."""
from __future__ import annotations

import subprocess
import tempfile
from pathlib import Path
from typing import Any

import bson
import deployments
import pymongo
from bson.raw_bson import RawBSONDocument
from database_case import DEPLOYMENT, DatabaseCase

DATABASES = ["whole", "_private", "a+b&c=%20#?", "<é😀>'"]
COLLECTIONS = ["_User", "a/./b c", "x" * 200, "system.js"]
OLD_INDEXES: list[dict[str, Any]] = [
    {"key": {"n": 1}, "v": 1, "unique": 1, "background": 1, "dropDups": True},
    {"key": {"n": 1.0, "m": -1}, "v": 1},
    {"key": {"n": 2, "m": -0.5}},
    {"key": {"text": "text"}, "textIndexVersion": 1},
    {"key": {"text": "text"}, "textIndexVersion": 2},
    {"key": {"at": "2dsphere"}, "2dsphereIndexVersion": 1},
    {"key": {"at": "2dsphere"}, "2dsphereIndexVersion": 2, "coarsestIndexedLevel": 2},
    {"key": {"at": "2d"}, "v": 1, "bits": 26.0},
]
UPDATES: list[Any] = [
    {"$set": {"a.b.c": 1, "list": [1, {"x": 1}, 3]}},
    {"$set": {"list.1.y": 2, "list.6": 7}, "$unset": {"a.b": ""}},
    {"$push": {"list": 8}, "$rename": {"n": "m"}},
    [{"$set": {"list": {"$slice": ["$list", 7]}}}],
    {"$set": {"a": 5, "n": 1, "empty": bson.Timestamp(0, 0)}},
]


def write_history(client: pymongo.MongoClient[Any]) -> None:
    db = client.whole
    for update in UPDATES:
        db.items.update_many({"_id": {"$lt": 3}}, update)
    db.items.delete_one({"_id": 1})
    db.items.replace_one({"_id": 4}, {"diff": {"u": 1}})
    with client.start_session() as session, session.start_transaction():
        db.items.delete_one({"_id": 5}, session=session)
        db.late.insert_many([{"_id": 1}, {"_id": {"k": 2}, "n": 1}], session=session)

    db.late.create_index("n", unique=True)
    db.command("collMod", "late", validator={"_id": {"$exists": True}})
    db.create_collection("log", capped=True, size=4096, max=2)
    for number in range(4):
        db.log.insert_one({"_id": -number})
    db.create_collection("view", viewOn="items", pipeline=[])
    db.command("collMod", "view", viewOn="items", pipeline=[{"$match": {"n": 1}}])
    db.create_collection("derived")
    db.items.aggregate([{"$out": "derived"}])
    db.gone.insert_one({})
    db.gone.drop()
    db.command("createUser", "late", pwd=deployments.PASSWORD, roles=[])


def describe(client: pymongo.MongoClient[Any], name: str) -> dict[str, Any]:
    """The hashes of a database, and the names and uniqueness of its indexes."""
    db = client[name]
    hashes = db.command("dbHash")
    stored = set(hashes["collections"]) - {"system.views"}
    indexes = {(col, index["name"], bool(index.get("unique"))) for col in stored for index in db[col].list_indexes()}
    return {"md5": hashes["md5"], "collections": hashes["collections"], "indexes": sorted(indexes)}


class WholeServer(DatabaseCase):
    def setUp(self) -> None:
        super().setUp()
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.source_uri = self.enterContext(deployments.replica_set()).uri()
        self.source = self.connect(self.source_uri)
        self.source.whole.command("createUser", "eva", pwd=deployments.PASSWORD, roles=["readWrite"])
        self.source.whole.command("createRole", "clerk", privileges=[], roles=[])
        self.source.whole.items.insert_many({"_id": n, "n": n, "padding": "x" * 500} for n in range(250))
        self.addCleanup(self.drop_databases)

    def drop_databases(self) -> None:
        for name in DATABASES:
            self.client.drop_database(name)

    def tool(self, program: str, uri: str, *arguments: str) -> str:
        command = [program, "--uri", uri, *arguments]
        result = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stderr

    def restore_and_compare(self, *arguments: str) -> str:
        self.drop_databases()
        output = self.tool("mongorestore", DEPLOYMENT.uri(), *arguments)
        for name in DATABASES:
            self.assertEqual(describe(self.client, name), describe(self.source, name), output)
        return output

    def test_a_server_with_users_restores_its_data_and_indexes(self) -> None:
        for name, collection in zip(DATABASES, COLLECTIONS, strict=True):
            self.source[name][collection].insert_many({"_id": key} for key in [2, "a", 1.5, bson.ObjectId()])
        for number, index in enumerate(OLD_INDEXES):
            self.source.whole[f"old{number}"].insert_one({"n": 1, "text": "old words", "at": [1, 2]})
            self.source.whole.command("createIndexes", f"old{number}", indexes=[{**index, "name": "old"}])
        for name in ["view", "another"]:
            self.source.whole.create_collection(name, viewOn="items", pipeline=[{"$limit": 1}])

        for arguments in ([], ["--archive=archive"]):
            with self.subTest(arguments=arguments):
                self.tool("mongodump", self.source_uri, *arguments)
                self.assertRegex(self.restore_and_compare(*arguments), "whole.eva.*--nsExclude")
                self.assertEqual(self.client.whole.old4.count_documents({"$text": {"$search": "word"}}), 1)

                flags = ["--nsExclude", "admin.system.*", "--stopOnError", "--keepIndexVersion"]
                self.assertNotIn("whole.eva", self.restore_and_compare(*arguments, *flags))

    def test_the_oplog_leads_to_the_same_data_from_both_ends_of_a_dump(self) -> None:
        self.tool("mongodump", self.source_uri, "--oplog", "--out", "before")
        start = self.source.admin.command("ping")["operationTime"]
        write_history(self.source)
        self.tool("mongodump", self.source_uri, "--oplog", "--out", "after")

        oplog = self.source.local.get_collection("oplog.rs", bson.CodecOptions(document_class=RawBSONDocument))
        entries = b"".join(entry.raw for entry in oplog.find({"ts": {"$gt": start}}))
        for dump in ["before", "after"]:
            with self.subTest(dump=dump):
                (self.folder / dump / "oplog.bson").write_bytes(entries)
                self.restore_and_compare("--oplogReplay", dump)
