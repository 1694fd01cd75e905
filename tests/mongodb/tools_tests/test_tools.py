"""MongoDB's database tools: a migration from MongoDB, and export and import."""
import struct
import subprocess
import tempfile
from pathlib import Path

import bson
import deployments
from bson import json_util
from bson.raw_bson import RawBSONDocument
from bson_values import CODEC, IDS, SCALARS, show
from database_case import DEPLOYMENT, DatabaseCase
from pymongo import IndexModel

RAW = bson.CodecOptions(document_class=RawBSONDocument)
INDEXES = [
    IndexModel("email", unique=True),
    IndexModel([("address.city", 1), ("n", -1)]),
    IndexModel("tags", name="by tag", sparse=True),
    IndexModel("expires", expireAfterSeconds=3600),
    IndexModel("n", partialFilterExpression={"n": {"$gt": bson.Int64(5)}}),
]


def deprecated_types():
    """A document with an undefined, a symbol and a DBPointer, which pymongo cannot encode."""
    text = struct.pack("<i", 2) + b"a\0"
    fields = b"\x10_id\0\1\0\0\0" + b"\x06u\0" + b"\x0es\0" + text + b"\x0cp\0" + text + bytes(range(12))
    return RawBSONDocument(struct.pack("<i", len(fields) + 5) + fields + b"\0")


def fill(db):
    db.values.insert_many([{"_id": n, "z": value, "a": [value, {"x": value}]} for n, value in enumerate(SCALARS)])
    db.ids.insert_many([{"_id": key} for key in IDS])
    db.names.insert_one({"_id": 1, "": 1, "a.b": 2, "é": {"$price": 3}, "id": 4, "ref": bson.DBRef("ids", 1)})
    db.deprecated.insert_one(deprecated_types())
    db.create_collection("empty")
    db["app.people"].create_indexes(INDEXES)
    db["app.people"].insert_many(
        {"email": f"{n}@example.com", "n": n, "address": {"city": f"c{n % 7}"}, "tags": ["a", n]} for n in range(2500)
    )


class Tools(DatabaseCase):
    def setUp(self):
        super().setUp()
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def tool(self, program, *arguments, deployment=DEPLOYMENT):
        command = [program, "--uri", deployment.uri(), "--db", self.db.name, *arguments]
        result = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, timeout=120)
        self.assertEqual(result.returncode, 0, result.stderr)
        # mongorestore and mongoimport exit with 0 even if documents were rejected.
        self.assertNotRegex(result.stderr, r"\b[1-9]\d* document\(s\) failed")
        return result.stdout

    def read_dump(self, name):
        """The documents as bytes, the indexes and the options of each collection in a dump."""
        collections = {}
        for file in (self.folder / name / self.db.name).glob("*.bson"):
            metadata = json_util.loads(file.with_suffix(".metadata.json").read_text())
            documents = {document.raw for document in bson.decode_all(file.read_bytes(), RAW)}
            indexes = sorted(show(dict(sorted(index.items()))) for index in metadata["indexes"])
            collections[file.stem] = {"documents": documents, "indexes": indexes, "options": metadata.get("options")}
        return collections

    def test_a_migration_from_mongodb_preserves_every_value_and_index(self):
        with deployments.mongod() as source:
            with self.connect(source.uri()) as client:
                fill(client[self.db.name])
            self.tool("mongodump", "--out", "before", deployment=source)
        self.db.ids.insert_one({"_id": "removed by --drop"})
        self.tool("mongorestore", "--drop", "--dir", f"before/{self.db.name}")
        self.tool("mongodump", "--out", "after")

        before, after = self.read_dump("before"), self.read_dump("after")
        self.assertEqual(len(before["app.people"]["documents"]), 2500)
        self.assertCountEqual(after, before)
        for name, parts in before.items():
            for part, expected in parts.items():
                with self.subTest(collection=name, part=part):
                    self.assertEqual(after[name][part], expected)
        with self.assert_fails(11000):
            self.db["app.people"].insert_one({"email": "7@example.com"})

    def test_canonical_json_survives_export_and_import(self):
        documents = [{"_id": n, "value": value} for n, value in enumerate(SCALARS)]
        self.db.values.insert_many(documents)
        self.tool("mongoexport", "--collection", "values", "--jsonFormat", "canonical", "--out", "values.json")
        self.tool("mongoimport", "--collection", "copy", "--file", "values.json")
        self.assert_same(list(self.db.get_collection("copy", CODEC).find().sort("_id")), documents)

    def test_csv_is_imported_merged_and_exported(self):
        (self.folder / "people.csv").write_text("name,age\nAda,36\nBob,17\n")
        (self.folder / "cities.csv").write_text("name,address.city\nAda,London\nCy,Oslo\n")
        csv = ("--collection", "people", "--type", "csv")
        self.tool("mongoimport", *csv, "--headerline", "--file", "people.csv")
        self.tool("mongoimport", *csv, "--headerline", "--file", "cities.csv", "--mode=merge", "--upsertFields=name")
        selection = ("--query", '{"name": {"$ne": "Bob"}}', "--sort", '{"name": -1}')
        exported = self.tool("mongoexport", *csv, *selection, "--fields", "name,age,address.city")
        self.assertEqual(exported, "name,age,address.city\nCy,,Oslo\nAda,36,London\n")
