"""MongoDB's database tools with only the roles that are meant for them."""
import subprocess
import tempfile
import unittest

from database_case import DEPLOYMENT, DatabaseCase
from deployments import PASSWORD


@unittest.skipIf(DEPLOYMENT.ca is None, "needs authentication")
class Roles(DatabaseCase):
    def run_as(self, role: str, program: str, *arguments: str) -> None:
        self.client.admin.command("createUser", role, pwd=PASSWORD, roles=[role])
        self.addCleanup(self.client.admin.command, "dropUser", role)

        command = [program, "--uri", DEPLOYMENT.uri(user=role), *arguments]
        result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(result.returncode, 0, result.stderr)

    def test_backup_dumps_the_server_and_restore_loads_it(self) -> None:
        documents = [{"_id": n, "n": n} for n in range(300)]
        self.db.items.insert_many(documents)
        self.db.items.create_index("n", unique=True)
        self.db.command("collMod", "items", validator={"n": {"$gt": 5}})
        self.db.create_collection("first", viewOn="items", pipeline=[{"$match": {"n": 0}}])

        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.run_as("backup", "mongodump", "--out", folder)
        self.client.drop_database(self.db.name)
        options = ["--drop", "--bypassDocumentValidation", "--nsInclude", f"{self.db.name}.*"]
        self.run_as("restore", "mongorestore", *options, "--dir", folder)

        self.assertEqual(list(self.db.items.find().sort("_id")), documents)
        self.assertEqual(list(self.db.first.find()), documents[:1])
        self.assertIn("n_1", self.db.items.index_information())
