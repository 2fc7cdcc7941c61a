"""Defines what the tests of guards/postgresql.sql and guards/mysql.sql share."""

import concurrent.futures
import queue

from lib import harness
from guard.guard_contract import REASONS, Refusals
from guard.guard_stores import MariaDb, PostgreSql, call

COLUMNS = "(id int PRIMARY KEY, state text)"


def literal(text):
    return "NULL" if text is None else "'" + text.replace("'", "''") + "'"


class SqlCase(Refusals):
    """A mixin for a test case that also has one of the dialects below. Each class has its own server."""

    codes = "LF001", "LF002", "LF003", "LF004"

    @classmethod
    def setUpClass(cls):
        cls.store = cls.product(cls)
        cls.store.install()

    def setUp(self):
        super().setUp()
        self.threads = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.connect()

    def connect(self):
        self.idle = queue.SimpleQueue()
        self.sql = self.enterContext(self.store.connect())

    def guard(self, table, pattern, guard_inserts=True):
        self.guard_by(self.sql, table, pattern, guard_inserts)

    def table(self, name, pattern, guard_inserts=True):
        self.sql(f"CREATE TABLE {name} {COLUMNS}", f"INSERT INTO {name} VALUES (1, 'new'), (2, 'new')")
        self.guard(name, pattern, guard_inserts)

    def set_fence(self, fence):
        return f"SET {self.variable} = {literal(fence)}"

    def fenced(self, fence, *statements):
        """Runs a transaction on a connection other than `self.sql`. It commits even after a refusal."""
        try:
            sql = self.idle.get_nowait()
        except queue.Empty:
            sql = self.enterContext(self.store.connect())
        try:
            sql("BEGIN", self.set_fence(fence), *statements)
        finally:
            sql("COMMIT")
            self.idle.put(sql)

    def waiting(self, *task):
        """Starts a task, and returns its future once the task waits for a lock in the server."""
        future = self.threads.submit(*task)
        with self.store.connect() as sql:
            harness.wait_until(lambda: future.done() or sql(self.lock_waits).split()[-1] == "1", "a wait for a lock")
        self.assertFalse(future.done(), future)
        return future

    def assert_guarded(self, lock, *statements):
        """Checks that each statement is refused for every reason, and then passes with a valid fence."""
        self.fenced(f"42@{lock}", f"{self.check}({literal(lock)})")
        for statement in statements:
            for reason, fence in zip(REASONS, ("", "42", "42@other", f"41@{lock}")):
                with self.subTest(statement, fence=fence), self.refused(reason):
                    self.fenced(fence, statement)
            self.fenced(f"42@{lock}", statement)


class PostgreSqlDialect:
    product = PostgreSql
    variable = "LOCAL holdfast.fence"
    check = "SELECT holdfast.check_fence"
    lock_waits = "SELECT count(*) FROM pg_locks WHERE NOT granted"

    @staticmethod
    def quoted(name):
        return '"' + name.replace('"', '""') + '"'

    @classmethod
    def guard_by(cls, sql, table, pattern, guard_inserts=True):
        option = "" if guard_inserts else ", guard_inserts => false"
        sql(f"SELECT holdfast.guard({literal(cls.quoted(table))}, {literal(pattern)}{option})")


class MariaDbDialect:
    product = MariaDb
    variable = "@holdfast_fence"
    check = "CALL holdfast_check_fence"
    lock_waits = "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'"

    @staticmethod
    def quoted(name):
        return "`" + name.replace("`", "``") + "`"

    @classmethod
    def guard_by(cls, sql, table, pattern, guard_inserts=True):
        procedure = "holdfast_guard" if guard_inserts else "holdfast_guard_except_inserts"
        call(*cls.store.client, "shop", stdin=sql(f"CALL {procedure}({literal(table)}, {literal(pattern)})"))
