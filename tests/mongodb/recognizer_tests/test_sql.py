"""The recognizers of the comparison with SQLite."""

import os

import servers
import sql
from comparison import Failure, Unordered, same
from recording import RecordedCase
from wrong_values import wrong_values


class Sql(RecordedCase):
    @classmethod
    def start(cls, running):
        cls.pair = sql.Pair(running.enter_context(servers.jettra(os.environ["JETTRA_SERVER"])))
        cls.pair.load("t", [sql.EXAMPLE_ROW])

    def setUp(self):
        self.sqlite = sql.Sqlite()
        self.addCleanup(self.sqlite.close)
        self.sqlite.load("t", [sql.EXAMPLE_ROW])

    def example(self, name):
        statement = f"SELECT _id, {sql.DIFFERENCES[name].expression} AS v FROM t"
        return statement, self.replay([statement, sql.EXAMPLE_ROW], lambda: self.pair.run(statement)[0])

    def test_each_example_is_recognized(self):
        for name in sql.DIFFERENCES:
            with self.subTest(name):
                self.assertTrue(self.sqlite.explains(name, *self.example(name)))

    def test_no_recognizer_accepts_a_wrong_outcome(self):
        for name in sql.DIFFERENCES:
            statement, ours = self.example(name)
            others = [Unordered([]), Unordered([["0", None]]), *wrong_values(ours)]
            for wrong in [Failure("wrong"), *(other for other in others if not same(other, ours))]:
                with self.subTest(name):
                    self.assertFalse(self.sqlite.explains(name, statement, wrong), wrong)
