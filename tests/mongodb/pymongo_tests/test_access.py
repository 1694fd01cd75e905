"""Logins and roles."""
import unittest

from database_case import DEPLOYMENT, DatabaseCase

UNAUTHORIZED, AUTHENTICATION_FAILED = 13, 18


@unittest.skipUnless(DEPLOYMENT.ca, "needs a cluster with authentication")
class Access(DatabaseCase):
    def test_a_client_without_credentials_cannot_read(self):
        with self.assert_fails(UNAUTHORIZED):
            self.connect(DEPLOYMENT.uri(user=None))[self.db.name].items.find_one()

    def test_a_wrong_password_or_user_is_rejected(self):
        for uri in (DEPLOYMENT.uri(0, password="wrong password"), DEPLOYMENT.uri(0, user="nobody")):
            with self.assert_fails(AUTHENTICATION_FAILED):
                self.connect(uri).admin.command("ping")

    def test_a_reader_may_only_read_the_allowed_database(self):
        self.db.items.insert_one({"_id": 1})
        user = {"username": "eva", "password": "eva's password", "role": "reader", "allowed_dbs": [self.db.name]}
        status, response = DEPLOYMENT.http("POST", "/api/users", user)
        self.assertLess(status, 300, response)
        eva = self.connect(DEPLOYMENT.uri(user="eva", password=user["password"]))
        self.assertEqual(eva[self.db.name].items.find_one(), {"_id": 1})
        self.assertEqual(eva.list_database_names(), [self.db.name])
        with self.assert_fails(UNAUTHORIZED):
            eva[self.db.name].items.insert_one({"_id": 2})
        with self.assert_fails(UNAUTHORIZED):
            eva.other.items.find_one()
