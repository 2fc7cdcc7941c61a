"""Tests the option of the SQL guards that lets inserts pass without a fence."""

from lib import harness
from guard.guard_contract import digest, escaped
from guard.guard_sql import MariaDbDialect, PostgreSqlDialect, SqlCase
from guard.guard_stores import Refused, call


class Inserts(SqlCase):
    """The tests for both databases. Every table belongs to one test."""

    def test_generated_key(self):
        self.sql("CREATE TABLE orders (id serial PRIMARY KEY, state text)")
        self.guard("orders", "orders/{id}", guard_inserts=False)
        insert = "INSERT INTO orders (state) VALUES ('new'), ('new')"
        self.sql(insert)
        for fence in "", "42@customers/7":
            self.fenced(fence, insert)
        self.assertEqual(self.sql("SELECT count(*) FROM orders"), "6")
        self.assert_guarded("orders/1", "UPDATE orders SET state = 'B' WHERE id = 1", "DELETE FROM orders WHERE id = 1")
        self.guard("orders", "orders/{id}")
        with self.refused("FENCE_MISSING"):
            self.sql(insert)

    def test_insert_does_not_count_as_a_check(self):
        self.table("notes", "notes/{id}", guard_inserts=False)
        with self.refused("FENCE_OTHER_LOCK"):
            self.fenced("42@notes/1", "INSERT INTO notes VALUES (3, 'new')", "DELETE FROM notes WHERE id = 3")

    def test_insert_that_changes_a_row_needs_its_fence(self):
        for table, pattern, lock in ("carts", "carts/{id}", "carts/1"), ("stock", "stock", "stock"):
            self.table(table, pattern, guard_inserts=False)
            self.sql(f"INSERT INTO {table} VALUES (3, 'new')")
            self.assert_guarded(lock, *(upsert.format(table=table, id=1) for upsert in self.upserts))
        for key, upsert in enumerate(self.upserts, 10):
            self.sql(upsert.format(table="carts", id=key))
        self.assertEqual(self.sql("SELECT count(*) FROM carts WHERE id >= 10"), str(len(self.upserts)))

    def test_stale_holder_does_not_bring_back_a_deleted_row(self):
        self.sql("CREATE TABLE files (id varchar(20) PRIMARY KEY)")
        self.guard("files", "files/{id}", guard_inserts=False)
        for value in "a", "Aé", "%41":
            lock, insert = f"files/{value}", f"INSERT INTO files VALUES ('{value}')"
            self.sql(insert)
            self.fenced(f"42@{escaped(lock)}", "DELETE FROM files")
            for name in lock, escaped(lock), digest(lock):
                with self.subTest(name), self.refused("FENCE_STALE"):
                    self.fenced(f"41@{name}", insert)
            self.fenced(f"43@{escaped(lock)}", insert)
            with self.refused("FENCE_STALE"):
                self.fenced(f"42@{escaped(lock)}", "DELETE FROM files")
            self.fenced(f"43@{escaped(lock)}", "DELETE FROM files")
        self.sql(insert)  # The guide names this gap: without a fence, the key of a deleted row passes.

    def test_stale_insert_that_waited_for_the_delete_is_refused(self):
        self.table("jobs", "jobs/{id}", guard_inserts=False)
        self.sql("BEGIN", self.set_fence("42@jobs/1"), "DELETE FROM jobs WHERE id = 1")
        late = self.waiting(self.fenced, "41@jobs/1", "INSERT INTO jobs VALUES (1, 'late')")
        self.sql("COMMIT")
        with self.refused("FENCE_STALE"):
            late.result()

    def test_row_that_moves_between_partitions(self):
        self.sql(*self.partitioned_log)
        self.guard("log", "log/{id}", guard_inserts=False)
        self.sql("INSERT INTO log VALUES (1, 1)")
        self.assert_guarded("log/1", "UPDATE log SET part = 2")
        for fence in "42@log/1", "42@log/2":
            for change in "id = 2", "id = 2, part = 1":
                with self.subTest(change, fence=fence), self.refused("FENCE_OTHER_LOCK"):
                    self.fenced(fence, f"UPDATE log SET {change}")
        self.assertEqual(self.sql("SELECT id * 10 + part FROM log"), "12")
        self.guard("log", None)
        self.sql("UPDATE log SET id = 2, part = 1")


class InPostgreSql(PostgreSqlDialect, Inserts, harness.TestCase):
    upserts = ("INSERT INTO {table} VALUES ({id}, 'B') ON CONFLICT (id) DO UPDATE SET state = 'B'",
               "MERGE INTO {table} USING (SELECT {id} AS n) s ON id = n "
               "WHEN MATCHED THEN UPDATE SET state = 'C' WHEN NOT MATCHED THEN INSERT VALUES (n, 'C')")
    partitioned_log = ("CREATE TABLE log (id int, part int) PARTITION BY LIST (part)",
                       "CREATE TABLE log_1 PARTITION OF log FOR VALUES IN (1)",
                       "CREATE TABLE log_2 PARTITION OF log FOR VALUES IN (2)")

    def test_copy_passes_and_truncate_does_not(self):
        self.sql("CREATE TABLE events (id uuid DEFAULT gen_random_uuid(), state text)")
        self.guard("events", "events/{id}", guard_inserts=False)
        call(*self.store.client, "-c", "COPY events (state) FROM STDIN", stdin="a\nb\n")
        with self.refused("FENCE_OTHER_LOCK"):
            self.sql("TRUNCATE events")
        self.assertEqual(self.sql("SELECT count(*) FROM events"), "2")

    def test_merge_that_moves_a_row_of_a_table_with_a_generated_column(self):
        self.sql("CREATE TABLE trips (id int, part int, code int GENERATED ALWAYS AS (id * 2) STORED) "
                 "PARTITION BY LIST (part)", "CREATE TABLE trips_1 PARTITION OF trips FOR VALUES IN (1)",
                 "CREATE TABLE trips_2 PARTITION OF trips DEFAULT", "INSERT INTO trips VALUES (1, 1)")
        merge = "MERGE INTO trips USING (SELECT 1) s ON true WHEN MATCHED THEN UPDATE SET part = 3 - part"
        self.guard("trips", "trips/{code}", guard_inserts=False)
        self.assert_guarded("trips/2", merge, "UPDATE trips SET id = 1")
        self.guard("trips", "trips/{id}", guard_inserts=False)
        with self.refused("FENCE_OTHER_LOCK"):
            self.fenced("42@trips/1", merge + ", id = 2")

    def test_option_belongs_to_one_table_and_its_children(self):
        self.table("lax", "shared/{id}", guard_inserts=False)
        self.table("exact", "shared/{id}")
        self.sql("CREATE TABLE heir () INHERITS (lax)")
        self.guard("lax", "shared/{id}", guard_inserts=False)
        self.sql("INSERT INTO lax VALUES (3)", "INSERT INTO heir VALUES (4)")
        self.assert_guarded("shared/4", "DELETE FROM heir", "INSERT INTO exact VALUES (4)")
        self.assertRaisesRegex(Refused, "true or false", self.sql, "SELECT holdfast.guard('exact', 'exact', NULL)")


class InMariaDb(MariaDbDialect, Inserts, harness.TestCase):
    upserts = ("INSERT INTO {table} VALUES ({id}, 'B') ON DUPLICATE KEY UPDATE state = 'B'",
               "REPLACE INTO {table} VALUES ({id}, 'C')",
               "INSERT IGNORE INTO {table} VALUES ({id}, 'D') ON DUPLICATE KEY UPDATE state = 'D'")
    partitioned_log = ("CREATE TABLE log (id int, part int) PARTITION BY HASH (part) PARTITIONS 2",)

    def test_replace_needs_the_fence_of_the_row_that_it_removes(self):
        self.sql("CREATE TABLE users (id serial, name varchar(20) UNIQUE)", "INSERT INTO users VALUES (1, 'ann')")
        self.guard("users", "users/{id}", guard_inserts=False)
        self.assert_guarded("users/1", "REPLACE INTO users (name) VALUES ('ann')")


if __name__ == "__main__":
    harness.main()
