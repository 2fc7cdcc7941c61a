"""Tests guards/postgresql.sql and guards/mysql.sql in real servers."""

import itertools

from lib import harness
from guard.guard_contract import REASONS, PatternContract, digest, escaped
from guard.guard_sql import COLUMNS, MariaDbDialect, PostgreSqlDialect, SqlCase, literal
from guard.guard_stores import GUARDS, PostgreSql, Refused, call, documented


class InSql(SqlCase, PatternContract):
    """The tests for both databases. Table `items` has one lock per row. Every other table belongs to one test.
    `downgrade` makes the database store names without decoding them, as release 98848d7 does."""

    pattern = "items/{id}"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        with cls.store.connect() as sql:
            sql("CREATE TABLE items (id varchar(700) PRIMARY KEY, state text)")
            cls.guard_by(sql, "items", "items/{id}")

    def upsert(self, data):
        return f"INSERT INTO items VALUES ({literal(self.value)}, '{data}') {self.on_conflict} state = '{data}'"

    def put(self, fence, data):
        self.fenced(fence, self.upsert(data))

    def get(self):
        return self.sql(f"SELECT state FROM items WHERE id = {literal(self.value)}")

    def crash(self):
        self.store.restart()
        self.connect()

    def use_escaped_pattern(self):
        self.guard("items", "%49tems/{id}")
        self.pattern = "%49tems/{id}"
        self.addCleanup(self.guard, "items", "items/{id}")

    def insert_released(self, fence):
        token, name = fence.split("@", 1)
        return f"INSERT INTO {self.fences} VALUES ({literal(name)}, {token})"

    def store_released(self, *fences):
        self.guard("items", None)
        self.sql(self.upsert("old"), self.downgrade, *map(self.insert_released, fences))
        self.store.install()
        self.guard("items", self.pattern)

    def test_open_check_makes_the_successor_wait(self):
        for before in None, 40, 41:
            self.next_resource()
            if before:
                self.write(before, "before")
            self.sql("BEGIN", self.set_fence(f"41@{self.lock}"), f"{self.check}('{self.lock}')")
            successor = self.waiting(self.write, 42, "B")
            self.sql("COMMIT")
            successor.result()
            self.assert_stale(41, 42, "B")

    def test_open_write_makes_the_successor_wait_at_another_row(self):
        self.table("shelf", "shelf")
        for token in 41, 42, 50:  # the first, an equal and a higher one
            self.sql("BEGIN", self.set_fence(f"{token}@shelf"), "UPDATE shelf SET state = 'A' WHERE id = 1")
            successor = self.waiting(self.fenced, f"{token + 1}@shelf", "UPDATE shelf SET state = 'B' WHERE id = 2")
            self.sql("COMMIT")
            successor.result()

    def test_late_one_that_has_waited_is_refused(self):
        self.write(41, "A")
        self.sql("BEGIN", self.set_fence(f"42@{self.lock}"), f"{self.check}('{self.lock}')")
        late = self.waiting(self.write, 41, "late")
        self.sql("COMMIT")
        with self.refused("FENCE_STALE"):
            late.result()
        self.assertEqual(self.get(), "A")

    def test_whole_table(self):
        self.table("stock", "stock")
        self.assert_guarded("stock", "INSERT INTO stock VALUES (3, 'new'), (4, 'new')", "UPDATE stock SET id = id + 10",
                            "DELETE FROM stock WHERE id < 14")
        self.assertEqual(self.sql("SELECT id FROM stock"), "14")

    def test_each_row(self):
        self.table("parts", "parts/{id}")
        self.assert_guarded("parts/3", "INSERT INTO parts VALUES (3, 'new')",
                            "UPDATE parts SET state = 'B' WHERE id = 3", "DELETE FROM parts WHERE id = 3")
        move = "UPDATE parts SET id = 3 WHERE id = 1"
        for fence, statement in ("42@parts/1", "DELETE FROM parts"), ("42@parts/1", move), ("42@parts/3", move):
            with self.refused("FENCE_OTHER_LOCK"):
                self.fenced(fence, statement)
        self.assertEqual(self.sql("SELECT id FROM parts ORDER BY id"), "1\n2")

    def test_fence_that_was_never_set(self):
        with self.refused("FENCE_MISSING"):
            self.sql(self.upsert("A"))

    def test_lower_token_within_one_transaction(self):
        self.write(41, "A")
        old, new = f"41@{self.lock}", f"42@{self.lock}"
        with self.refused("FENCE_STALE"):
            self.fenced(old, self.upsert("A"), self.set_fence(new), self.upsert("B"),
                        self.set_fence(old), self.upsert("late"))

    def test_old_snapshot_does_not_hide_the_successor(self):
        self.write(41, "A")
        self.sql(self.repeatable_read, "BEGIN", self.set_fence(f"41@{self.lock}"), "SELECT count(*) FROM items")
        self.fenced(f"42@{self.lock}", f"{self.check}('{self.lock}')")
        self.assertRaisesRegex(Refused, "FENCE_STALE|40001", self.sql, self.upsert("late"))
        self.sql("COMMIT")
        self.assert_stale(41, 42, "A")

    def test_savepoint_undoes_token_and_check(self):
        self.write(41, "A")
        undone = "SAVEPOINT s", self.upsert("undone"), "ROLLBACK TO SAVEPOINT s"
        self.fenced(f"43@{self.lock}", *undone)
        self.fenced(f"42@{self.lock}", *undone, self.upsert("B"))
        self.assert_stale(41, 42, "B")

    def test_installing_twice_keeps_tokens_and_guards(self):
        self.write(42, "B")
        self.store.install()
        self.assert_stale(41, 42, "B")
        self.guard("items", "items/{id}")
        self.assert_stale(41, 42, "B")

    def test_open_check_makes_another_spelling_wait(self):
        for before in None, 40:
            for form in escaped, digest:
                self.next_resource("A")
                if before:
                    self.write(before, "before")
                self.sql("BEGIN", self.set_fence(f"42@{form(self.lock)}"), f"{self.check}('{self.lock}')")
                late = self.waiting(self.write, 41, "late")
                self.sql("COMMIT")
                with self.refused("FENCE_STALE"):
                    late.result()

    def test_check_takes_a_name_in_any_spelling(self):
        self.next_resource("A")
        names = self.lock, escaped(self.lock)
        for token, (name, shown) in enumerate(itertools.product(names, (*names, digest(self.lock))), 42):
            self.fenced(f"{token}@{shown}", f"{self.check}('{name}')")
            with self.refused("FENCE_STALE"):
                self.write(token - 1, "late")
        with self.refused("FENCE_OTHER_LOCK"):
            self.fenced(f"60@{escaped(names[1])}", f"{self.check}('{names[1]}')")

    def test_check_with_the_name_from_the_fence_stops_the_previous_holder(self):
        for suffix, form in ("A", escaped), ("я" * 507, digest), ("%" * 100, digest):
            self.next_resource(suffix)
            name = form(self.lock)
            self.put(f"41@{name}", "A")
            self.fenced(f"42@{name}", f"{self.check}('{name}')")
            with self.refused("FENCE_STALE"):
                self.put(f"41@{name}", "late")

    def test_key_that_is_not_text(self):
        self.fenced(f"42@{self.lock}%ff%00", f"{self.check}('{self.lock}%FF%00')")
        with self.refused("FENCE_STALE"):
            self.fenced(f"41@{self.lock}%Ff%00", f"{self.check}('{self.lock}%ff%00')")

    def test_released_trigger_and_new_trigger_share_the_token_of_a_literal_escape(self):
        self.next_resource("%41")
        released_trigger = f"{self.check}('{self.lock}')"
        self.fenced(f"42@{self.lock}", released_trigger)
        self.assert_one_lock(42, escaped(self.lock), escaped(self.lock))
        with self.refused("FENCE_STALE"):
            self.fenced(f"42@{self.lock}", released_trigger)

    def test_installing_waits_for_an_open_released_transaction(self):
        self.next_resource("A")
        self.sql(self.downgrade, "BEGIN", self.insert_released(f"42@{escaped(self.lock)}"))
        installed = self.threads.submit(self.store.install)
        with self.store.connect() as sql:
            harness.wait_until(lambda: sql(self.table_waits) == "1", "a wait for the table")
        self.sql("COMMIT")
        installed.result()
        self.assert_one_lock(42, self.lock, escaped(self.lock))

    def test_installing_again_does_not_mix_a_key_with_its_decoding(self):
        self.fenced(f"50@{self.lock}%2541", f"{self.check}('{self.lock}%2541')")
        self.store.install()
        self.fenced(f"42@{self.lock}A", f"{self.check}('{self.lock}A')")

    def test_percent_sign_of_a_pattern_does_not_join_a_value(self):
        self.sql(f"CREATE TABLE rates (id int, {self.quoted('in %41')} int)")
        self.guard("rates", "%{id}/%4{in %41}/%7b%7d")
        self.assert_guarded("%2541/%2541/{}", "INSERT INTO rates VALUES (41, 1)", "UPDATE rates SET id = 41")
        with self.refused("FENCE_OTHER_LOCK"):
            self.fenced("50@A/A/{}", "DELETE FROM rates")

    def test_guard_is_changed_and_taken_away(self):
        self.table("bins", "bins/{id}")
        self.guard("bins", "bins")
        self.assertRaises(Refused, self.guard, "absent", "bins")
        self.assertRaises(Refused, self.guard, "bins", "bins/{absent}")
        self.assert_guarded("bins", "UPDATE bins SET state = 'B'")
        self.guard("bins", None)
        self.sql("DELETE FROM bins")

    def test_odd_names(self):
        name = "Odd `é\" 'table'; ".ljust(62, "x")
        table, first, second = (self.quoted(word) for word in (name, "Shop Name", "order"))
        self.sql(f"CREATE TABLE {table} ({first} text, {second} int)")
        self.guard(name, "it's %s $$/{Shop Name}@{order}")
        self.assert_guarded("it's %s $$/Ü 🔒@7", f"INSERT INTO {table} VALUES ('Ü 🔒', 7)", f"DELETE FROM {table}")
        with self.refused("FENCE_OTHER_LOCK"):
            self.fenced("42@it's %s $$/@7", f"INSERT INTO {table} VALUES (NULL, 7)")

    def test_quotes_in_the_name_of_a_column(self):
        column = "it's `a\"; --"
        self.sql(f"CREATE TABLE quotes ({self.quoted(column)} int)")
        self.guard("quotes", "quotes/{" + column + "}")
        self.assert_guarded("quotes/7", "INSERT INTO quotes VALUES (7)", "DELETE FROM quotes")

    def test_documented_commands(self):
        self.sql("CREATE TABLE orders (id serial PRIMARY KEY, state text)", "INSERT INTO orders VALUES (17, 'new')")
        self.run_documented()
        with self.refused("FENCE_STALE"):
            self.fenced("41@orders/17", "DELETE FROM orders WHERE id = 17")
        self.assertEqual(self.sql("SELECT state FROM orders ORDER BY state"), "new\npaid")


class InPostgreSql(PostgreSqlDialect, InSql, harness.TestCase):
    on_conflict = "ON CONFLICT (id) DO UPDATE SET"
    table_waits = PostgreSqlDialect.lock_waits
    fences = "holdfast.fences"
    downgrade = """DROP TRIGGER IF EXISTS convert_name ON holdfast.fences;
        CREATE OR REPLACE FUNCTION holdfast.check_fence(guarded_by text, fence text DEFAULT '') RETURNS bigint
        LANGUAGE sql AS $$
          INSERT INTO holdfast.fences AS seen VALUES (guarded_by, split_part(fence, '@', 1)::bigint)
          ON CONFLICT (lock) DO UPDATE SET token = greatest(seen.token, excluded.token) RETURNING token $$"""
    repeatable_read = "SET default_transaction_isolation = 'repeatable read'"

    def run_documented(self):
        documented("PostgreSQL", ["psql", "-X", "-v", "ON_ERROR_STOP=1", "-d", self.store.url])

    def test_fence_and_check_end_with_the_transaction(self):
        self.sql("BEGIN", self.set_fence(f"41@{self.lock}"), self.upsert("A"), "COMMIT")
        with self.refused("FENCE_MISSING"):
            self.sql(self.upsert("without"))
        self.sql(f"SELECT holdfast.check_fence('{self.lock}', '42@{self.lock}')")
        with self.refused("FENCE_STALE"):
            self.sql("BEGIN", self.set_fence(f"41@{self.lock}"), self.upsert("late"))

    def test_released_check_that_outlasts_the_installation_shares_the_token(self):
        self.next_resource("A")
        self.store_released(f"42@{self.lock}")
        raise_token = " ON CONFLICT (lock) DO UPDATE SET token = greatest(fences.token, excluded.token) RETURNING token"
        for token, highest in (41, "42"), (43, "43"):
            self.assertEqual(self.sql(self.insert_released(f"{token}@{escaped(self.lock)}") + raise_token), highest)
        self.assert_stale(42, 43, "old")

    def test_trigger_for_released_checks_can_be_dropped(self):
        self.next_resource("A")
        self.store_released(f"42@{escaped(self.lock)}")
        self.sql("DROP TRIGGER convert_name ON holdfast.fences")
        self.store.install()
        self.assertEqual(self.sql("SELECT count(*) FROM pg_trigger WHERE tgname = 'convert_name'"), "0")
        self.assert_one_lock(42, self.lock, escaped(self.lock))

    def test_upgrade_with_a_snapshot_is_refused(self):
        self.sql(self.downgrade)
        self.addCleanup(self.store.install)
        self.assertRaisesRegex(Refused, "READ COMMITTED", call, *self.store.client, "-v", "ON_ERROR_STOP=1", "-1",
                               "-c", "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", "-f", GUARDS / "postgresql.sql")

    def test_column_with_a_nondeterministic_collation(self):
        self.sql("CREATE COLLATION any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
                 "CREATE TABLE people (name text COLLATE any_case)")
        self.guard("people", "people/{name}")
        self.assert_guarded("people/%41nn", "INSERT INTO people VALUES ('Ann')", "UPDATE people SET name = 'Ann'")

    def test_truncate_and_merge(self):
        self.table("cart", "cart")
        self.assert_guarded("cart", "MERGE INTO cart USING (SELECT 1 AS n) s ON id = n WHEN MATCHED THEN DELETE",
                            "TRUNCATE cart")
        with self.refused("FENCE_OTHER_LOCK"):
            self.fenced(f"42@{self.lock}", "TRUNCATE items")

    def test_partitions(self):
        self.sql("CREATE TABLE log (id int, state text) PARTITION BY LIST (state)",
                 "CREATE TABLE log_a PARTITION OF log FOR VALUES IN ('a')")
        for pattern, lock in ("log", "log"), ("log/{id}", "log/1"):
            self.guard("log", pattern)
            self.sql("CREATE TABLE log_b PARTITION OF log DEFAULT")
            self.assert_guarded(lock, "INSERT INTO log VALUES (1, 'a')", "INSERT INTO log_a VALUES (1, 'a')",
                                "UPDATE log SET state = 'b'", "DELETE FROM log_b")
            self.sql("DROP TABLE log_b")
        self.guard("log", None)
        self.guard("log_a", "log_a")
        self.assert_guarded("log_a", "INSERT INTO log VALUES (1, 'a')")

    def test_inherited_and_attached_tables(self):
        self.sql("CREATE TABLE elder (id int); CREATE TABLE heir () INHERITS (elder); INSERT INTO heir VALUES (1)",
                 "CREATE TABLE trunk (id int) PARTITION BY LIST (id); CREATE TABLE twig (id int)")
        for table in "elder", "trunk", "twig":
            self.guard(table, "kin/{id}")
        self.sql("ALTER TABLE trunk ATTACH PARTITION twig DEFAULT")
        self.guard("twig", "kin/{id}")
        self.assert_guarded("kin/1", "UPDATE elder SET id = 1", "INSERT INTO twig VALUES (1)")

    def test_a_successor_does_not_go_on_with_a_snapshot_that_lacks_the_last_write(self):
        self.write(41, "A")
        self.sql("BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT 1")
        self.write(41, "A again")
        self.assertRaisesRegex(Refused, "serialize", self.sql, f"{self.check}('{self.lock}', '42@{self.lock}')")

    def test_another_role(self):
        self.sql("CREATE ROLE worker", "GRANT ALL ON items TO worker")
        write = f"SET LOCAL ROLE worker; {self.upsert('B')}"
        self.assertRaisesRegex(Refused, "permission denied", self.fenced, f"42@{self.lock}", write)
        self.sql("SELECT holdfast.allow('worker')")
        self.assert_guarded(self.lock, write)

    def test_refusals_are_counted(self):
        def counts():
            return [int(self.sql(f"SELECT writes FROM holdfast.refusals WHERE reason = '{name}'")) for name in REASONS]

        before = counts()
        self.assert_guarded(self.lock, self.upsert("B"))
        self.assert_stale(41, 42, "B")
        self.assertEqual([now - then for now, then in zip(counts(), before)], [1, 1, 1, 2])

    def test_failover_to_a_synchronous_standby(self):
        primary, standby = self.store, PostgreSql(self, standby_of=self.store)
        self.addCleanup(primary.restart)
        self.addCleanup((primary.folder / "data/postgresql.auto.conf").write_text, "")
        self.sql("ALTER SYSTEM SET synchronous_standby_names = '*'", "SELECT pg_reload_conf()")
        harness.wait_until(lambda: self.sql("SELECT sync_state FROM pg_stat_replication") == "sync", "a standby")
        self.sql("CHECKPOINT")  # The checkpointer is the process that tells commits to wait.
        self.write(41, "A")
        self.write(42, "B")
        primary.kill()
        self.store = standby
        self.connect()
        self.assertEqual(self.sql("SELECT pg_promote()"), "t")
        self.assert_stale(41, 42, "B")
        self.write(43, "C")


class InMariaDb(MariaDbDialect, InSql, harness.TestCase):
    on_conflict = "ON DUPLICATE KEY UPDATE"
    table_waits = "SELECT count(*) FROM information_schema.processlist WHERE state LIKE 'Waiting for%metadata lock'"
    fences = "holdfast_fences"
    downgrade = "DROP TRIGGER holdfast_fences_decoded"
    repeatable_read = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"

    def run_documented(self):
        documented("MySQL and MariaDB", self.store.client)

    def test_fence_lasts_until_it_is_unset(self):
        self.sql("BEGIN", self.set_fence(f"42@{self.lock}"), "COMMIT", self.upsert("B"), self.set_fence(None))
        with self.refused("FENCE_MISSING", "1644"):
            self.sql(self.upsert("without"))

    def test_released_check_that_outlasts_the_installation_fails(self):
        self.assertRaisesRegex(Refused, "being upgraded", self.sql, self.insert_released(f"41@{self.lock}%41"))

    def test_only_truncate_goes_around(self):
        self.table("cart", "cart")
        self.assert_guarded("cart", "INSERT IGNORE INTO cart VALUES (3, 'B')", "REPLACE INTO cart VALUES (1, 'B')",
                            "UPDATE IGNORE cart SET id = id + 10", "DELETE IGNORE FROM cart WHERE id < 13")
        self.assertEqual(self.sql("SELECT id FROM cart"), "13")
        self.sql("TRUNCATE cart")

    def test_partitions(self):
        self.sql(f"CREATE TABLE log {COLUMNS} PARTITION BY HASH (id) PARTITIONS 2")
        self.guard("log", "log/{id}")
        self.assert_guarded("log/1", "INSERT INTO log VALUES (1, 'a')", "DELETE FROM log PARTITION (p1)")

    def test_another_user_needs_only_the_table(self):
        self.sql("CREATE USER worker", "GRANT SELECT, INSERT, UPDATE ON items TO worker")
        self.idle.put(self.enterContext(self.store.connect("-uworker")))
        self.write(42, "B")
        self.assert_stale(41, 42, "B")

    def test_pattern_with_a_stray_brace_is_refused(self):
        for pattern in "items/{id", "items/id}", "items/{}", "{{id}}":
            self.assertRaisesRegex(Refused, "brace", self.guard, "items", pattern)

    def test_table_without_transactions_is_refused(self):
        self.sql(f"CREATE TABLE plain {COLUMNS} ENGINE = MyISAM")
        self.assertRaisesRegex(Refused, "InnoDB", self.guard, "plain", "plain")


if __name__ == "__main__":
    harness.main()
