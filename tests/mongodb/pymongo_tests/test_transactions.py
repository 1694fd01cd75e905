"""Transactions and retryable writes."""
from concurrent.futures import ThreadPoolExecutor

from bson import Int64
from database_case import DatabaseCase
from pymongo.errors import OperationFailure


class Transactions(DatabaseCase):
    def setUp(self):
        super().setUp()
        self.accounts = self.db.accounts
        self.accounts.insert_many([{"_id": "a", "sum": 100}, {"_id": "b", "sum": 0}])

    def sums(self, session=None):
        return [account["sum"] for account in self.accounts.find(session=session).sort("_id")]

    def transfer(self, session):
        """Writes values that it has read, so a lost update changes the result."""
        a, b = self.sums(session)
        self.accounts.update_one({"_id": "a"}, {"$set": {"sum": a - 10}}, session=session)
        self.accounts.update_one({"_id": "b"}, {"$set": {"sum": b + 10}}, session=session)

    def test_writes_are_private_until_the_commit(self):
        with self.client.start_session() as session:
            session.start_transaction()
            self.transfer(session)
            self.db.journal.insert_one({"_id": 1}, session=session)
            self.assertEqual((self.sums(session), self.sums()), ([90, 10], [100, 0]))
            session.commit_transaction()
            # A driver repeats a commit whose reply it did not receive.
            session.commit_transaction()
        self.assertEqual((self.sums(), self.db.journal.find_one()), ([90, 10], {"_id": 1}))

    def test_an_abort_discards_the_writes(self):
        with self.client.start_session() as session:
            session.start_transaction()
            self.transfer(session)
            session.abort_transaction()
            self.assertEqual(self.sums(session), [100, 0])

    def test_a_duplicate_key_aborts_the_transaction(self):
        with self.client.start_session() as session, self.assert_fails(11000), session.start_transaction():
            self.transfer(session)
            self.accounts.insert_one({"_id": "a"}, session=session)
        self.assertEqual(self.sums(), [100, 0])

    def test_a_conflict_is_transient(self):
        with self.client.start_session() as session, self.assertRaises(OperationFailure) as caught:
            with session.start_transaction():
                self.sums(session)
                self.accounts.update_one({"_id": "a"}, {"$inc": {"sum": 1}})
                self.transfer(session)
        self.assertTrue(caught.exception.has_error_label("TransientTransactionError"), caught.exception)
        self.assertEqual(self.sums(), [101, 0])

    def test_concurrent_transfers_are_retried_until_all_commit(self):
        def transfer(_):
            with self.client.start_session() as session:
                session.with_transaction(self.transfer)

        with ThreadPoolExecutor(3) as threads:
            list(threads.map(transfer, range(9)))
        self.assertEqual(self.sums(), [10, 90])

    def test_a_write_that_is_retried_on_other_nodes_is_applied_once(self):
        command = {"findAndModify": "accounts", "query": {"_id": "b"}, "update": {"$inc": {"sum": 1}}, "new": True}
        # The client spreads the repetitions over the nodes.
        with self.client.start_session() as session:
            replies = [self.db.command({**command, "txnNumber": Int64(1000)}, session=session) for _ in range(10)]
        self.assertEqual([reply["value"]["sum"] for reply in replies], [1] * 10)
        self.assertEqual(self.sums(), [100, 1])
