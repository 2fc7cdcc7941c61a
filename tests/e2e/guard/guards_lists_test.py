"""Tests transactions that carry a list of fences, in both SQL guards."""

import re

from lib import harness
from lib.large_tokens import BOUNDARIES
from guard.guard_contract import LARGEST, digest, escaped
from guard.guard_sql import MariaDbDialect, PostgreSqlDialect, SqlCase, literal
from guard.guard_stores import ROOT

LIMIT = 1000


def lines(*fences):
    return "\n".join(fences)


class Lists(SqlCase):
    """The tests for both databases. Every table belongs to one test."""

    def keyed_table(self, name, guard_inserts=True):
        """Creates an empty table with text keys, and one lock for each row."""
        self.sql(f"CREATE TABLE {name} (id varchar(700))")
        self.guard(name, name + "/{id}", guard_inserts)

    def assert_highest(self, token, lock):
        with self.refused("FENCE_STALE", f"is below {token}"):
            self.fenced(f"1@{lock}", f"{self.check}({literal(lock)})")

    def test_each_write_and_check_uses_the_fence_of_its_lock(self):
        self.table("wallets", "wallets/{id}")
        self.table("ledger", "ledger")
        self.fenced(lines("43@wallets/2", "44@ledger", "42@wallets/1", "45@report", "46@unused"),
                    "UPDATE wallets SET state = 'B'", "DELETE FROM ledger", f"{self.check}('report')")
        self.assertEqual(self.sql("SELECT state FROM wallets"), "B\nB")
        for token, lock in enumerate(("wallets/1", "wallets/2", "ledger", "report"), 42):
            self.assert_highest(token, lock)
        self.fenced("1@unused", f"{self.check}('unused')")

    def test_large_tokens(self):
        self.table("vaults", "vaults/{id}")
        write = "UPDATE vaults SET state = 'B'"
        for token in BOUNDARIES:
            self.fenced(lines(f"{token - 1}@vaults/1", f"{token}@vaults/2"), write)
            with self.refused("FENCE_STALE", f"token {token - 1} of vaults/2 is below {token}"):
                self.fenced(lines(f"{token}@vaults/1", f"{token - 1}@vaults/2"), write)
            self.assert_highest(token - 1, "vaults/1")

    def test_every_spelling_is_found(self):
        for table, guard_inserts in ("strict_names", True), ("lax_names", False):
            self.keyed_table(table, guard_inserts)
            for value, forms in (("A é@'🔒", (str, escaped, digest)), ("%41", (str, escaped, digest)),
                                 ("50%", (str, escaped)), ("a\nb", (escaped, digest)), ("я" * 500, (digest,))):
                lock, insert = f"{table}/{value}", f"INSERT INTO {table} VALUES ({literal(value)})"
                for token, form in enumerate(forms, 42):
                    with self.subTest(lock, form=form):
                        self.fenced(lines("7@first", f"{token}@{form(lock)}", "8@last"), insert)
                        with self.refused("FENCE_STALE", f"is below {token}"):
                            self.fenced(lines("99@first", f"{token - 1}@{form(lock)}"), insert)

    def test_check_takes_a_name_in_any_spelling(self):
        for token, (name, shown) in enumerate(((str, escaped), (escaped, str), (escaped, escaped), (str, digest),
                                               (digest, digest)), 42):
            self.fenced(lines("7@other", f"{token}@{shown('Job')}"), f"{self.check}('{name('Job')}')")
            with self.refused("FENCE_STALE", f"is below {token}"):
                self.fenced(f"1@{shown('Job')}", f"{self.check}('Job')")
        self.assert_highest(44, "%254aob")  # As with one fence, a name that is spelled alike counts for both keys.

    def test_own_fence_wins_over_one_that_repeats_the_value(self):
        self.keyed_table("codes")
        fences = "41@codes/%41", "42@codes/%2541"  # These are the locks of the rows A and %41.
        for order in fences, fences[::-1]:
            self.fenced(lines(*order), "INSERT INTO codes VALUES ('%41'), ('A')", f"{self.check}('codes/%41')",
                        f"{self.check}('codes/%2541')")
        self.assert_highest(41, "codes/A")
        self.assert_highest(42, "codes/%2541")

    def test_lock_that_is_not_in_the_list(self):
        self.keyed_table("parts")
        fences = lines("42@parts/10", "42@x@parts/1", "42@Parts/1", "42@parts/1 ", "42@parts/A", "42@parts/")
        for value, name in ("1", "parts/1"), ("%41", "parts/%"), (None, "NULL"), ("10\n42@x@parts/1", "parts/10"):
            with self.subTest(value), self.refused("FENCE_OTHER_LOCK", f"no fence in the list is of the lock {name}"):
                self.fenced(fences, f"INSERT INTO parts VALUES ({literal(value)})")
        with self.refused("FENCE_OTHER_LOCK", "no fence in the list is of the lock parts/1"):
            self.fenced(fences, f"{self.check}('parts/1')")

    def test_malformed_line_rejects_the_whole_list(self):
        self.keyed_table("notes", guard_inserts=False)
        good = "42@notes/1"
        for bad in ("", " ", "43", "43@", "@a", "0@a", "043@a", "4x@a", f"{LARGEST + 1}@a", "9" * 400 + "@a",
                    "43@a\tb", "43@a\x7f", "43@a\rb", "43@" + "é" * 128, "43@" + "x" * 70000):
            for place, fences in enumerate((lines(bad, good), lines(good, bad), lines(good, good, bad, good)), 1):
                for statement in f"{self.check}('notes/1')", "INSERT INTO notes VALUES ('2')":
                    with self.subTest(bad[:20]), self.refused("FENCE_MALFORMED", f"line {place} of the list"):
                        self.fenced(fences, statement)
        self.fenced(lines("1@notes/1", f"{LARGEST}@" + "x" * 255, "2@\u2028\u0085"), f"{self.check}('notes/1')")

    def test_lock_that_is_listed_twice_needs_equal_tokens(self):
        for first, second in (str, str), (str, escaped), (escaped, digest), (digest, str):
            for token in 41, 43, 420:
                with self.refused("FENCE_MALFORMED", f"two tokens for the lock {second('Twice')}"):
                    self.fenced(lines(f"42@{first('Twice')}", "7@once", f"{token}@{second('Twice')}"),
                                f"{self.check}('once')")
            self.fenced(lines(f"42@{first('Twice')}", f"42@{second('Twice')}"), f"{self.check}('Twice')")
        self.assert_highest(42, "Twice")

    def test_stale_fence_stops_only_the_statements_that_need_it(self):
        self.table("seats", "seats/{id}")
        self.fenced("50@seats/2", f"{self.check}('seats/2')")
        fences = lines("60@seats/1", "49@seats/2")
        with self.refused("FENCE_STALE", "token 49 of seats/2 is below 50"):
            self.fenced(fences, "UPDATE seats SET state = 'late'")
        self.assertEqual(self.sql("SELECT state FROM seats"), "new\nnew")
        self.fenced("59@seats/1", f"{self.check}('seats/1')")  # The rejected statement has stored no token.
        self.fenced(fences, "DELETE FROM seats WHERE id = 1")

    def test_row_that_moves_to_another_lock_needs_both_fences(self):
        self.table("plain", "plain/{id}")
        self.sql(*self.partitioned_log, "INSERT INTO log VALUES (1)")
        self.guard("log", "log/{id}", guard_inserts=False)
        for table in "plain", "log":
            old, new, move = f"{table}/1", f"{table}/4", f"UPDATE {table} SET id = 4 WHERE id = 1"
            self.fenced(lines(f"42@{old}", f"42@{new}"), f"{self.check}('{old}')", f"{self.check}('{new}')")
            for one, other in (old, new), (new, old):
                with self.refused("FENCE_OTHER_LOCK", other):
                    self.fenced(lines(f"42@{one}", "42@third"), move)
                with self.refused("FENCE_STALE", other):
                    self.fenced(lines(f"42@{one}", f"41@{other}"), move)
            self.fenced(lines(f"43@{old}", f"44@{new}"), move)
            self.assert_highest(43, old)
            self.assert_highest(44, new)

    def test_unguarded_insert_passes_with_fences_of_other_locks(self):
        self.keyed_table("events", guard_inserts=False)
        self.fenced(lines("42@events/1", "43@events/A"), "INSERT INTO events VALUES ('1'), ('2'), ('%41')")
        self.assert_highest(42, "events/1")
        with self.refused("FENCE_OTHER_LOCK"):
            self.fenced(lines("42@events/1", "43@events/A"), "DELETE FROM events WHERE id = '2'")

    def test_replaced_list_is_forgotten(self):
        self.keyed_table("bins")
        insert = "INSERT INTO bins VALUES ('a')"
        for reason, fences in (("FENCE_STALE", "41@bins/a\n7@b"), ("FENCE_OTHER_LOCK", "42@bins/A\n7@b"),
                               ("FENCE_MALFORMED", "42@bins/a\n7@b\n")):
            with self.refused(reason):
                self.fenced("42@bins/a\n7@b", insert, self.set_fence(fences), insert)
        with self.refused("FENCE_OTHER_LOCK"):  # This name and fence add up to the same text as those before.
            self.fenced("7@b\n42@bins/a", insert, self.set_fence("42@bins/a"), "INSERT INTO bins VALUES ('a\n7@b')")

    def test_longest_list(self):
        self.keyed_table("bulk")
        values = [f"{number}/".ljust(250, "x") for number in range(LIMIT)]
        fences = [f"{LARGEST - number}@bulk/{value}" for number, value in enumerate(values)]
        insert = f"INSERT INTO bulk VALUES ('{values[0]}'), ('{values[-1]}')"
        self.fenced(lines(*fences), insert)
        self.assert_highest(LARGEST - LIMIT + 1, f"bulk/{values[-1]}")
        with self.refused("FENCE_MALFORMED", f"the list has {LIMIT + 1} lines, and the limit is {LIMIT}"):
            self.fenced(lines(*fences, "1@more"), insert)


class InPostgreSql(PostgreSqlDialect, Lists, harness.TestCase):
    partitioned_log = ("CREATE TABLE log (id int) PARTITION BY LIST (id)",
                       "CREATE TABLE log_1 PARTITION OF log FOR VALUES IN (1)",
                       "CREATE TABLE log_2 PARTITION OF log DEFAULT")

    def test_documented_transfer(self):
        self.sql("CREATE TABLE accounts (id int, balance int)", "INSERT INTO accounts VALUES (1, 30), (2, 0)")
        self.guard("accounts", "accounts/{id}")
        section = (ROOT / "docs/guides/guards.md").read_text("utf-8").split("\n## Several fences")[1]
        self.sql("BEGIN", re.search(r"```sql\n(.*?)```", section, re.S)[1], "COMMIT")
        self.assertEqual(self.sql("SELECT balance FROM accounts ORDER BY id"), "20\n10")

    def test_truncate_needs_a_lock_of_the_whole_table(self):
        for table, pattern in ("carts", "carts"), ("stock", "stock"), ("items", "items/{id}"):
            self.table(table, pattern)
        self.fenced(lines("42@carts", "43@stock"), "TRUNCATE carts, stock")
        with self.refused("FENCE_STALE"):
            self.fenced(lines("42@carts", "42@stock"), "TRUNCATE carts, stock")
        with self.refused("FENCE_OTHER_LOCK", "TRUNCATE is not allowed"):
            self.fenced(lines("42@items/1", "43@items/2"), "TRUNCATE items")

    def test_list_as_an_argument_leaves_the_setting_in_force(self):
        check = f"{self.check}('given')"
        self.assertEqual(self.sql("BEGIN", self.set_fence("41@given\n7@b"), check), "41")
        self.assertEqual(self.sql(f"{self.check}('given', E'7@b\\n42@given')"), "42")
        with self.refused("FENCE_STALE"):
            self.sql(check)

    def test_list_is_decoded_once_for_all_rows(self):
        self.keyed_table("many")
        self.sql("SET track_functions = 'pl'", "BEGIN", self.set_fence(lines(*(f"42@many/{n}" for n in range(100)))),
                 "INSERT INTO many SELECT generate_series(0, 99)")
        self.assertLess(int(self.sql("SELECT calls FROM pg_stat_xact_user_functions WHERE funcname = 'key_of'")), 1000)


class InMariaDb(MariaDbDialect, Lists, harness.TestCase):
    partitioned_log = ("CREATE TABLE log (id int) PARTITION BY HASH (id) PARTITIONS 2",)

    def install_with(self, setting):
        """Changes a global setting for one test. Procedures keep the SQL mode of their installation."""
        self.sql(f"SET GLOBAL {setting}")
        self.addCleanup(self.store.install)
        self.addCleanup(self.sql, f"SET GLOBAL {setting.split()[0]} = DEFAULT")
        self.store.install()

    def test_lenient_sql_mode_does_not_truncate_a_list(self):
        self.install_with("sql_mode = 'NO_BACKSLASH_ESCAPES'")
        self.keyed_table("lenient", guard_inserts=False)
        padding = [f"7@{number}/".ljust(250, "x") for number in range(300)]
        self.fenced(lines(*padding, "42@lenient/A"), f"{self.check}('lenient/%41')")
        with self.refused("FENCE_STALE"):
            self.fenced(lines(*padding, "41@lenient/A"), "INSERT INTO lenient VALUES ('A')")

    def test_list_that_outgrows_the_packet_limit_is_rejected(self):
        self.install_with("max_allowed_packet = 16384")
        self.install_with("sql_mode = ''")  # A strict mode raises an error of its own.
        self.keyed_table("packets", guard_inserts=False)
        with self.refused("FENCE_MALFORMED", "max_allowed_packet"):
            self.fenced(lines(*(f"42@packets/{n}" for n in range(300))), "INSERT INTO packets VALUES ('299')")

    def test_list_in_another_character_set(self):
        for token, name in enumerate(("latin1", "utf16", "binary"), 42):
            self.sql(f"SET @holdfast_fence = CONVERT('7@b\n{token}@café' USING {name})", f"{self.check}('café')")
            self.assert_highest(token, "café")


if __name__ == "__main__":
    harness.main()
