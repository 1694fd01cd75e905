"""Collations, and the meaning of regular expressions."""
from __future__ import annotations

from bson import Regex
from database_case import DatabaseCase

CASELESS = {"locale": "en", "strength": 2}


class Collations(DatabaseCase):
    def test_a_unique_index_ignores_case(self) -> None:
        for _ in range(2):
            self.db.users.create_index("email", unique=True, collation=CASELESS)
        self.assertEqual(self.db.users.index_information()["email_1"]["collation"]["caseFirst"], "off")
        self.db.users.insert_one({"email": "Ada"})
        with self.assert_fails(11000):
            self.db.users.insert_one({"email": "ADA"})
        self.assertIsNone(self.db.users.find_one({"email": "ada"}))
        self.assertEqual(self.db.users.find_one({"email": "ada"}, collation=CASELESS)["email"], "Ada")

    def test_the_default_applies_to_ids_and_transactions_but_not_to_a_view(self) -> None:
        users = self.db.create_collection("users", collation=CASELESS)
        users.insert_one({"_id": "Ada", "tags": ["X", "y"]})
        with self.client.start_session() as session, session.start_transaction():
            users.update_one({"_id": "ADA"}, {"$pull": {"tags": "x"}}, session=session)
            self.assertEqual(users.count_documents({"tags": ["Y"]}, session=session), 1)
        self.assertEqual(users.find_one("ada"), {"_id": "Ada", "tags": ["y"]})
        view = self.db.create_collection("view", viewOn="users", pipeline=[])
        self.assertIsNone(view.find_one("ada"))
        with self.assert_fails(167):
            view.find_one("ada", collation=CASELESS)

    def test_a_delete_reads_its_pattern_as_pcre(self) -> None:
        self.db.notes.insert_many([{"t": "<b>"}, {"t": "plan b"}])
        self.db.notes.delete_many({"t": Regex(r"\<b\>")})
        self.assertEqual(self.db.notes.distinct("t", {"t": Regex(r"^\Qplan \E(?!a)")}), ["plan b"])
        self.assertEqual(self.db.notes.count_documents({}), 1)
