"""Tests what docs/operating/guarded-tables.md says about schema changes, backfills, privileges and retries."""

import re
import shlex

from lib import harness
from guard.guard_sql import COLUMNS, MariaDbDialect, PostgreSqlDialect, SqlCase
from guard.guard_stores import GUARDS, ROOT, Refused, call

UUID = "0b9f2c1e-7d1a-4c55-9e0b-3f6a1d2c4b5e"


def blocks(heading):
    """Returns the blocks of code in a section of the page."""
    page = (ROOT / "docs/operating/guarded-tables.md").read_text("utf-8")
    return re.findall(r"```\w+\n(.*?)```", page.split(f"\n### {heading}\n")[1].split("\n#")[0], re.S)


class Tables(SqlCase):
    """The tests for both databases. `fenced` keeps its connection open, as a pool does."""

    def assert_writes(self, table, lock, column="id", value="1"):
        """Checks that the row with this value is guarded by the lock, for each kind of write."""
        where = f"WHERE {column} = '{value}'"
        self.assert_guarded(lock, f"UPDATE {table} SET state = 'B' {where}", f"DELETE FROM {table} {where}",
                            f"INSERT INTO {table} ({column}) VALUES ('{value}')")

    def orders(self):
        """Creates the table of the page's examples."""
        self.sql("DROP TABLE IF EXISTS orders", "CREATE TABLE orders (id int PRIMARY KEY, state text, currency text)",
                 "INSERT INTO orders (id) VALUES (1), (2)")
        self.guard("orders", "orders/{id}", guard_inserts=False)
        self.assert_guarded("orders/1", "UPDATE orders SET state = 'A' WHERE id = 1")

    def assert_backfilled(self):
        self.assertEqual(self.sql("SELECT count(*) FROM orders WHERE currency = 'EUR'"), "2")
        with self.refused("FENCE_STALE"):
            self.fenced("41@orders/1", "DELETE FROM orders WHERE id = 1")
        self.assert_guarded("orders/2", "DELETE FROM orders WHERE id = 2")

    def test_type_of_a_key(self):
        self.table("widened", "widened/{id}")
        self.assert_writes("widened", "widened/1")
        for name in "bigint", "decimal(10)", "varchar(40)":
            self.sql(f"ALTER TABLE widened {self.retype} {name}")
            with self.refused("FENCE_STALE"):
                self.fenced("41@widened/1", "DELETE FROM widened WHERE id = '1'")
            self.assert_writes("widened", "widened/1")

    def test_text_becomes_a_uuid(self):
        self.sql("CREATE TABLE tickets (id varchar(36), state text)", f"INSERT INTO tickets (id) VALUES ('{UUID}')")
        self.guard("tickets", "tickets/{id}")
        self.assert_writes("tickets", f"tickets/{UUID}", value=UUID)
        self.sql(f"ALTER TABLE tickets {self.retype} {self.uuid}")
        self.assert_writes("tickets", f"tickets/{UUID}", value=UUID)

    def test_type_that_prints_differently_changes_the_lock(self):
        self.table("prices", "prices/{id}")
        self.assert_writes("prices", "prices/1")
        self.sql(f"ALTER TABLE prices {self.retype} decimal(10, 2)")
        with self.refused("FENCE_OTHER_LOCK"):
            self.fenced("42@prices/1", "DELETE FROM prices WHERE id = 1")
        self.assert_writes("prices", "prices/1.00")

    def test_other_columns_and_the_name_of_the_table(self):
        for table, pattern, lock in ("parts", "parts/{id}", "parts/1"), ("stock", "stock", "stock"):
            self.sql(f"CREATE TABLE {table} (spare int, id int, state text)", f"INSERT INTO {table} (id) VALUES (1)")
            self.guard(table, pattern)
            self.assert_writes(table, lock)
            for change in "ADD extra int DEFAULT 5", "RENAME COLUMN extra TO other", "DROP spare":
                self.sql(f"ALTER TABLE {table} {change}")
                self.assert_writes(table, lock)
            self.sql(f"ALTER TABLE {table} RENAME TO {table}_2")
            self.assert_writes(f"{table}_2", lock)

    def test_key_is_dropped_and_added_again(self):
        self.table("bins", "bins/{id}")
        self.assert_writes("bins", "bins/1")
        self.sql("ALTER TABLE bins DROP id")
        self.assertRaisesRegex(Refused, self.no_column, self.fenced, "42@bins/1", "DELETE FROM bins")
        self.sql("ALTER TABLE bins ADD id bigint DEFAULT 7")
        self.assert_writes("bins", "bins/7", value="7")

    def test_new_column_takes_the_name_of_the_key(self):
        self.table("swapped", "swapped/{id}")
        self.assert_writes("swapped", "swapped/1")
        self.sql("ALTER TABLE swapped ADD wide bigint DEFAULT 7", "ALTER TABLE swapped RENAME COLUMN id TO narrow",
                 "ALTER TABLE swapped RENAME COLUMN wide TO id")
        self.assert_guarded("swapped/7", "UPDATE swapped SET state = 'C'")

    def test_copy_is_guarded_before_the_swap(self):
        self.table("shelves", "shelves/{id}")
        self.assert_writes("shelves", "shelves/1")
        self.sql("CREATE TABLE copied (id bigint, state text)", "INSERT INTO copied SELECT * FROM shelves")
        self.guard("copied", "shelves/{id}")
        self.sql("DROP TABLE shelves", "ALTER TABLE copied RENAME TO shelves")
        with self.refused("FENCE_STALE"):
            self.fenced("41@shelves/1", "DELETE FROM shelves WHERE id = 1")
        self.assert_writes("shelves", "shelves/1")

    def test_backfill_needs_a_fence_for_each_row(self):
        self.orders()
        backfill = "UPDATE orders SET currency = 'EUR'"
        with self.refused("FENCE_OTHER_LOCK"):
            self.fenced("42@orders/1", backfill)
        for key in 1, 2:
            self.fenced(f"42@orders/{key}", f"{backfill} WHERE id = {key}")
        self.assert_backfilled()

    def test_retry_after_a_deadlock(self):
        self.table("seats", "seats/{id}")
        write = "UPDATE seats SET state = '{}' WHERE id = 1"
        self.sql("BEGIN", self.set_fence("42@seats/1"), f"{self.check}('seats/1')")
        writes = {41: self.waiting(self.fenced, "41@seats/1", write.format(41)),
                  42: self.threads.submit(self.sql, write.format(42), "COMMIT")}
        errors = {future.exception().code for future in writes.values() if future.exception()}
        self.assertEqual(errors - {"LF004"}, {self.deadlock})
        self.sql("ROLLBACK")
        self.fenced("42@seats/1", write.format(42))
        with self.refused("FENCE_STALE"):
            self.fenced("41@seats/1", write.format(41))

    def test_retry_after_a_conflict_with_the_snapshot(self):
        self.table("till", "till")
        write = "UPDATE till SET state = 'A' WHERE id = 1"
        for turn, start in enumerate(self.snapshots):
            token = 10 * turn + 41
            attempt = *start, self.set_fence(f"{token}@till"), "SELECT count(*) FROM till"
            for other in token, token + 1:
                self.sql(*attempt)
                self.fenced(f"{other}@till", "UPDATE till SET state = 'B' WHERE id = 2")
                self.assertRaisesRegex(Refused, self.snapshot_conflict, self.sql, write)
                self.sql("ROLLBACK", *attempt)
                if other == token:
                    self.sql(write, "COMMIT")
            with self.refused("FENCE_STALE"):
                self.sql(write)
            self.sql("ROLLBACK")


class InPostgreSql(PostgreSqlDialect, Tables, harness.TestCase):
    retype = "ALTER id TYPE"
    uuid = "uuid USING id::uuid"
    no_column = "42703: the guard of .* needs the column id"
    deadlock = "40P01"
    snapshots = ["BEGIN ISOLATION LEVEL REPEATABLE READ"], ["BEGIN ISOLATION LEVEL SERIALIZABLE"]
    snapshot_conflict = "40001"

    def script(self, text, *options):
        return call(*self.store.client, "-v", "ON_ERROR_STOP=1", *options, stdin=text)

    def test_domain_enum_and_collation(self):
        self.sql("CREATE DOMAIN positive AS bigint CHECK (VALUE > 0)", "CREATE TYPE digit AS ENUM ('1', '2')")
        self.table("typed", "typed/{id}")
        for name in "int", "positive", "text", 'text COLLATE "und-x-icu"', "char(5)", "digit USING id::text::digit":
            self.sql(f"ALTER TABLE typed ALTER id TYPE {name}")
            self.assert_writes("typed", "typed/1")

    def test_type_changes_inside_a_transaction_and_is_rolled_back(self):
        self.table("undone", "undone/{id}")
        write = self.set_fence("42@undone/1"), "UPDATE undone SET state = 'B' WHERE id = 1"
        self.sql("BEGIN", *write, "ALTER TABLE undone ALTER id TYPE bigint", *write, "ROLLBACK", "BEGIN", *write)
        with self.refused("FENCE_OTHER_LOCK"):
            self.sql("ALTER TABLE undone ALTER id TYPE bigint", "UPDATE undone SET id = 3 WHERE id = 1")

    def test_only_the_first_row_after_a_change_of_type_is_slow(self):
        self.table("quick", "quick/{id}")
        write = "UPDATE quick SET state = 'B' WHERE id = 1"
        self.sql("SET track_functions = 'pl'", "BEGIN", self.set_fence("42@quick/1"), write,
                 "ALTER TABLE quick ALTER id TYPE bigint", write, write, write)
        self.assertEqual(self.sql("SELECT calls FROM pg_stat_xact_user_functions WHERE funcname = 'values_query'"), "1")

    def test_schema_and_search_path(self):
        self.table("moved", "moved/{id}")
        self.assert_writes("moved", "moved/1")
        self.sql("CREATE SCHEMA east", "ALTER TABLE moved SET SCHEMA east")
        self.assert_writes("east.moved", "moved/1")
        self.sql("ALTER SCHEMA east RENAME TO west")
        self.assert_writes("west.moved", "moved/1")
        for path, name in ("west", "bigint"), ("''", "text"):
            self.fenced("", f"SET search_path = {path}")
            self.sql(f"ALTER TABLE west.moved ALTER id TYPE {name}")
            self.assert_writes("west.moved", "moved/1")

    def test_renamed_key_is_followed_with_one_warning(self):
        self.sql("CREATE TABLE lines (shop text DEFAULT 'a', id int, state text)", "INSERT INTO lines (id) VALUES (1)")
        self.guard("lines", "lines/{shop}/{id}")
        self.assert_writes("lines", "lines/a/1")
        self.sql('ALTER TABLE lines RENAME id TO "it\'s %s"')
        self.assert_writes("lines", "lines/a/1", '"it\'s %s"')
        self.sql('ALTER TABLE lines ALTER "it\'s %s" TYPE bigint', "ALTER TABLE lines RENAME shop TO store")
        self.assert_writes("lines", "lines/a/1", '"it\'s %s"')
        write = "BEGIN", self.set_fence("42@lines/a/1"), "UPDATE lines SET state = 'C'"
        self.assertRegex(self.sql(*write), "WARNING.*reads the column store in place of shop")
        self.assertEqual(self.sql("COMMIT", *write), "")

    def test_renamed_key_is_not_guessed_after_a_restore(self):
        self.sql("CREATE TABLE dumped (spare int, id int, other int)", "INSERT INTO dumped VALUES (0, 1, 2)")
        self.guard("dumped", "dumped/{id}")
        self.sql("ALTER TABLE dumped DROP spare")
        dump = call(self.store.client[0].with_name("pg_dump"), "--clean", "-t", "dumped", self.store.url)
        self.script(dump)
        self.sql("ALTER TABLE dumped ALTER id TYPE bigint")
        self.assert_guarded("dumped/1", "UPDATE dumped SET other = 2")
        self.sql("ALTER TABLE dumped RENAME id TO number")
        self.assertRaisesRegex(Refused, self.no_column, self.fenced, "42@dumped/2", "DELETE FROM dumped")

    def test_documented_rename(self):
        self.orders()
        self.script(blocks("Rename a column of the pattern")[0])
        self.assertEqual(self.sql("BEGIN", self.set_fence("42@orders/2"), "DELETE FROM orders WHERE order_id = 2"), "")
        with self.refused("FENCE_STALE"):
            self.fenced("41@orders/1", "DELETE FROM orders WHERE order_id = 1")

    def test_partitions_and_children(self):
        self.sql("CREATE TABLE log (id int, state text, part int DEFAULT 1) PARTITION BY LIST (part)",
                 "CREATE TABLE log_1 (part int DEFAULT 1, state text, id int)", "INSERT INTO log_1 (id) VALUES (1)",
                 f"CREATE TABLE elder {COLUMNS}", "CREATE TABLE heir () INHERITS (elder)",
                 "INSERT INTO heir VALUES (1)")
        for table in "log", "elder":
            self.guard(table, "kin/{id}")
        self.sql("ALTER TABLE log ATTACH PARTITION log_1 FOR VALUES IN (1)")
        for parent, child in ("log", "log_1"), ("elder", "heir"):
            for change, column in ("ADD extra int", "id"), ("ALTER id TYPE bigint", "id"), ("RENAME id TO n", "n"):
                self.sql(f"ALTER TABLE {parent} {change}")
                for table in child, parent:
                    self.assert_writes(table, "kin/1", column)
                self.fenced("42@kin/1", f"DELETE FROM {parent}", f"INSERT INTO {child} ({column}) VALUES (1)")
        self.sql("ALTER TABLE log DETACH PARTITION log_1", "DELETE FROM log_1")

    def test_backfill_without_the_guard_lets_no_other_writer_through(self):
        self.orders()
        *steps, commit = blocks("Backfill in PostgreSQL")[0].splitlines()
        self.sql(*steps[:2])
        late = self.waiting(self.fenced, "41@orders/1", "DELETE FROM orders WHERE id = 1")
        self.sql(*steps[2:], commit)
        with self.refused("FENCE_STALE"):
            late.result()
        self.assert_backfilled()

    def test_backfill_in_batches(self):
        self.orders()
        *steps, commit = blocks("Backfill in PostgreSQL")[1].splitlines()
        self.sql("CREATE ROLE filler", "GRANT ALL ON orders TO filler", "INSERT INTO orders (id) VALUES (20000)")
        self.assertRaisesRegex(Refused, "permission denied", self.sql, "SET ROLE filler", *steps)
        self.sql("ROLLBACK", "RESET ROLE", "GRANT SET ON PARAMETER session_replication_role TO filler",
                 "SET ROLE filler", *steps)
        self.assert_guarded("orders/20000", "DELETE FROM orders WHERE id = 20000")
        self.sql(commit)
        self.assert_backfilled()

    def test_privileges_of_owners(self):
        self.sql("CREATE DATABASE mall", "CREATE ROLE installer", "GRANT CREATE ON DATABASE mall TO installer")

        def run_as(role, text):
            return self.script(f"SET ROLE {role}; {text}", "-1", "-d", self.store.url.removesuffix("postgres") + "mall")

        run_as("installer", (GUARDS / "postgresql.sql").read_text("utf-8"))
        for role in "shop_owner", "other_owner":  # They use the same pattern.
            run_as("tester", f"CREATE ROLE {role}; CREATE SCHEMA AUTHORIZATION {role}")
            run_as(role, f"CREATE TABLE orders {COLUMNS}")
            guard = "SELECT holdfast.guard('orders', 'orders/{id}')"
            for grant in blocks("Privileges in PostgreSQL")[0].splitlines():
                self.assertRaisesRegex(Refused, "permission denied for schema holdfast", run_as, role, guard)
                run_as("installer", grant.replace("shop_owner", role))
            run_as(role, guard)
            run_as(role, self.set_fence("42@orders/1") + "; INSERT INTO orders VALUES (1)")
            self.assertRaisesRegex(Refused, "FENCE_MISSING", run_as, role, "DELETE FROM orders")
        run_as("installer", (GUARDS / "postgresql.sql").read_text("utf-8"))


class InMariaDb(MariaDbDialect, Tables, harness.TestCase):
    retype = "MODIFY id"
    uuid = "uuid"
    no_column = "ERROR 1054"
    deadlock = "40001"
    snapshots = (["SET innodb_snapshot_isolation = ON", "BEGIN"],)
    snapshot_conflict = "ERROR 1020"

    def test_renamed_key_fails_until_the_table_is_guarded_again(self):
        self.table("renamed", "renamed/{id}")
        self.assert_writes("renamed", "renamed/1")
        self.sql("ALTER TABLE renamed RENAME COLUMN id TO number")
        self.assertRaisesRegex(Refused, self.no_column, self.fenced, "42@renamed/1", "DELETE FROM renamed")
        self.guard("renamed", "renamed/{number}")
        with self.refused("FENCE_STALE"):
            self.fenced("41@renamed/1", "DELETE FROM renamed WHERE number = 1")
        self.assert_writes("renamed", "renamed/1", "number")

    def test_another_database(self):
        self.table("fixed", "fixed/{id}")
        self.sql("CREATE DATABASE annex")
        self.assertRaisesRegex(Refused, "wrong schema", self.sql, "RENAME TABLE fixed TO annex.fixed")
        self.fenced("42@fixed/1", "USE annex", "UPDATE shop.fixed SET state = 'B' WHERE id = 1")
        with self.refused("FENCE_STALE"):
            self.fenced("41@fixed/1", "DELETE FROM shop.fixed WHERE id = 1")

    def test_partitions(self):
        self.table("log", "log/{id}")
        self.assert_writes("log", "log/1")
        self.sql("ALTER TABLE log PARTITION BY LIST (id) (PARTITION p1 VALUES IN (1, 2))",
                 "ALTER TABLE log MODIFY id bigint",
                 "ALTER TABLE log ADD PARTITION (PARTITION p3 VALUES IN (3))")
        self.assert_writes("log", "log/1")
        self.assert_guarded("log/3", "INSERT INTO log VALUES (3, 'new')")
        self.sql("ALTER TABLE log CONVERT PARTITION p1 TO TABLE detached", "DELETE FROM detached")

    def test_documented_backfill(self):
        self.orders()
        server = self.server()
        programs = (f'mysql() {{ command {shlex.join(self.store.client)} "$@"; }}\n'
                    f'holdfast() {{ {shlex.quote(harness.BINARY)} "$@"; }}\n')
        call("bash", "-euo", "pipefail", "-c", programs + blocks("Backfill in MySQL and MariaDB")[0],
             env={"HOLDFAST_ENDPOINTS": server.address})
        self.assert_backfilled()

    def test_privileges_of_an_owner(self):
        self.orders()
        self.guard("orders", None)
        owner = *self.store.client, "-ushop_owner", "shop"

        def guard():
            call(*owner, stdin=call(*owner, "-Nre", "CALL holdfast_guard('orders', 'orders/{id}')"))

        self.sql("CREATE USER shop_owner")
        for grant in blocks("Privileges in MySQL and MariaDB")[0].splitlines():
            self.assertRaisesRegex(Refused, "denied", guard)
            self.sql(grant.rstrip(";"))
        guard()
        guard()
        self.store.install()
        self.assert_writes("orders", "orders/1")
        write = "42@orders/1", "UPDATE orders SET state = 'C' WHERE id = 1"
        self.sql("REVOKE EXECUTE ON shop.* FROM shop_owner",
                 "GRANT EXECUTE ON PROCEDURE holdfast_check_key TO shop_owner")
        self.fenced(*write)
        self.store.install()
        self.assertRaisesRegex(Refused, "execute command denied", self.fenced, *write)
        self.sql("DROP USER shop_owner")
        self.assertRaisesRegex(Refused, "definer", self.fenced, *write)


if __name__ == "__main__":
    harness.main()
