"""Installs the SQL guards over those of earlier releases, whose files are in the folders release_*.

The copies of 98848d7 differ from the release only in the path of the guide in their first line.
"""

import pathlib
import subprocess

from lib import harness
from guard.guard_contract import escaped
from guard.guard_sql import MariaDbDialect, PostgreSqlDialect, SqlCase
from guard.guard_stores import GUARDS, call

RELEASED = pathlib.Path(__file__).resolve().parent / "release_98848d7"


class Upgrade(SqlCase):
    """The tests for both databases. Each starts with the guard of 98848d7, and `fenced` keeps its connection open."""

    def setUp(self):
        with self.store.connect() as sql:
            sql(*self.reset)
        self.store.install(RELEASED)
        super().setUp()

    def test_tokens_tables_and_calls_are_kept(self):
        self.table("orders", "Orders/{id}")
        self.table("stock", "stock")
        writes = {"Orders/1": "UPDATE orders SET state = 'B' WHERE id = 1", "stock": "UPDATE stock SET state = 'B'",
                  "Orders/3": "INSERT INTO orders VALUES (3, 'B') " + self.on_conflict,
                  "reports": f"{self.check}('reports')"}
        for lock, write in writes.items():
            self.fenced(f"42@{lock}", write)
        for _ in range(2):
            self.store.install()
            for lock, write in writes.items():
                for name in lock, escaped(lock):
                    with self.refused("FENCE_STALE"):
                        self.fenced(f"41@{name}", write)
                self.assert_guarded(lock, write)
        self.guard("orders", "Orders/{id}", guard_inserts=False)
        self.sql("INSERT INTO orders VALUES (4, 'new')")
        with self.refused("FENCE_STALE"):
            self.fenced("41@Orders/1", writes["Orders/1"])
        self.guard("stock", None)
        self.sql(writes["stock"])

    def test_triggers_of_both_releases_accept_a_list(self):
        self.table("oldest", "oldest/{id}")
        self.store.install(RELEASED.with_name("release_0.2.0"))
        self.table("older", "older/{id}")
        self.table("lax", "lax/{id}", guard_inserts=False)
        writes = {"oldest/1": "UPDATE oldest SET state = 'B' WHERE id = 1",
                  "older/1": "UPDATE older SET state = 'B' WHERE id = 1", "lax/3": "INSERT INTO lax VALUES (3, 'B')"}
        fences = "\n".join(f"42@{lock}" for lock in writes)
        with self.refused("FENCE_MALFORMED"):
            self.fenced(fences, writes["older/1"])
        self.store.install()
        self.fenced(fences, *writes.values(), "DELETE FROM lax WHERE id = 3")
        for write in writes.values():
            with self.refused("FENCE_STALE"):
                self.fenced(fences.replace("42", "41"), write)

    def test_table_that_was_guarded_before_survives_a_change_of_type(self):
        self.sql(f"CREATE TABLE odd (id int, {self.quoted(self.odd_column)} text)", "INSERT INTO odd VALUES (1, 'a')")
        self.guard("odd", "it's %s $$ NEW.id::text/{" + self.odd_column + "}{id}")
        lock, write = "it's %s $$ NEW.id::text/a1", "UPDATE odd SET id = 1"
        self.assert_guarded(lock, write)
        self.store.install()
        self.assert_guarded(lock, write)
        self.sql(f"ALTER TABLE odd {self.retype} bigint")
        self.assert_guarded(lock, write)


class InPostgreSql(PostgreSqlDialect, Upgrade, harness.TestCase):
    reset = "DROP SCHEMA holdfast, public CASCADE", "CREATE SCHEMA public"
    on_conflict = "ON CONFLICT (id) DO UPDATE SET state = 'C'"
    odd_column = "It's \"odd\" \\"
    retype = "ALTER id TYPE"

    def install_as(self, role):
        """Installs the guard, and returns its notices and warnings."""
        return subprocess.run([*self.store.client, "-v", "ON_ERROR_STOP=1", "-1", "-c", f"SET ROLE {role}",
                               "-f", GUARDS / "postgresql.sql"], capture_output=True, text=True, check=True).stderr

    def test_every_pattern_is_rebuilt(self):
        for number, pattern in enumerate(("whole", "{id}", "a\\\\b\\'/{id}", "{/{id}/{}", "é/{state}/{id}/{state}")):
            self.table(f"table_{number}", pattern)
        self.assertNotIn("WARNING", self.install_as("tester"))
        replaced = self.sql("SELECT count(*) FROM pg_proc WHERE proname ~ '^guard_' AND prosrc ~ 'old_values'")
        self.assertEqual(replaced, "5")

    def test_function_of_another_role_keeps_guarding(self):
        self.sql("DROP SCHEMA holdfast CASCADE", "CREATE ROLE installer",
                 "GRANT CREATE ON DATABASE postgres TO installer")
        call(*self.store.client, "-v", "ON_ERROR_STOP=1", "-c", "SET ROLE installer", "-f", RELEASED / "postgresql.sql")
        self.table("orders", "orders/{id}")
        self.assertRegex(self.install_as("installer"), "WARNING.*was not upgraded")
        self.fenced("42@orders/1\n42@orders/2", "UPDATE orders SET state = 'B'")
        self.assert_guarded("orders/1", "DELETE FROM orders WHERE id = 1")
        self.guard("orders", "orders/{id}")
        self.assertNotIn("WARNING", self.install_as("installer"))

    def test_named_arguments_and_allowed_roles_are_kept(self):
        self.table("orders", "orders/{id}")
        self.sql("CREATE ROLE worker", "GRANT USAGE ON SCHEMA public TO worker", "GRANT ALL ON orders TO worker",
                 "SELECT holdfast.allow('worker')")
        self.store.install()
        write = "SET LOCAL ROLE worker; UPDATE orders SET state = 'B' WHERE id = 1"
        self.assert_guarded("orders/1", write)
        self.sql("ALTER TABLE orders ALTER id TYPE bigint")
        self.assert_guarded("orders/1", write)
        self.sql("SELECT holdfast.guard(lock => 'all', guarded => 'orders')",
                 "SELECT holdfast.check_fence(fence => '7@all', guarded_by => 'all')")
        self.assert_guarded("all", write)


class InMariaDb(MariaDbDialect, Upgrade, harness.TestCase):
    reset = "DROP DATABASE shop", "CREATE DATABASE shop CHARACTER SET utf8mb4", "USE shop"
    on_conflict = "ON DUPLICATE KEY UPDATE state = 'C'"
    odd_column = "Shop Name"
    retype = "MODIFY id"


if __name__ == "__main__":
    harness.main()
