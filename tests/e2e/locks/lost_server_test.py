"""A server that is set up like a packaged one loses its data, and comes back by one command without options."""

import fcntl
import os
import pathlib
import shutil
import time

from lib import harness
from lib.backups import identities_in, preview, read_tree, wait_for_backup
from lib.first_tokens import assert_from_clock
from lib.resp import Resp
from lib.wall_clock import WallClockShim
from locks.security_test import Secured, sha256, token

USAGE, DAMAGED, NOT_ACQUIRED, NOT_PERMITTED = 64, 65, 75, 77
HOUR_MS = 3_600_000
WEEK_MS = 7 * 24 * HOUR_MS


class Case(Secured):
    def setUp(self):
        super().setUp()
        self.data, self.backups = self.path("data"), pathlib.Path(self.path("backups"))
        self.admin_env = {}
        self.highest = 0

    def start(self, *words, env=None):
        """The server has no audit log. It has taken its first backup when this returns."""
        self.holdfast = self.server(*words, env={"HOLDFAST_BACKUP_DIR": str(self.backups), **(env or {})})
        wait_for_backup(self.backups)

    def admin(self, *words, code=0):
        return self.holdfast.json(*words, code=code, env=self.admin_env)

    def tool(self, *words, env=None):
        answer = harness.run(*map(str, words), "-o", "json", env=env)
        self.assertEqual(answer.code, 0, answer)
        return answer.json

    def assert_refused(self, text, *words, code=USAGE, env=None):
        """A command that refuses must leave everything as it was."""
        before = read_tree(self.folder)
        self.assert_error(harness.run(*map(str, words), "-o", "json", env=env), code, contains=text)
        self.assertEqual(read_tree(self.folder), before)

    def back_up(self, name):
        path = pathlib.Path(self.path(name))
        path.parent.mkdir(exist_ok=True)
        self.admin("backup", str(path))
        return path

    def back_up_other_server(self, name):
        other = self.server(name="other")
        other.json("namespace", "create", "foreign")
        other.json("backup", self.path(name))
        other.stop()
        return self.path(name)

    def grant(self):
        """Acquires a new lock, whose token must exceed all earlier ones."""
        granted = int(self.admin("acquire", f"after-{self.highest}")["fencing_token"])
        self.assertGreater(granted, self.highest)
        self.highest = granted

    def lose_data(self):
        self.holdfast.kill()
        shutil.rmtree(self.data)

    def resume(self):
        self.holdfast.start()
        return self.lift_blocks()

    def lift_blocks(self):
        """Checks the first grant after a restore or recovery. Returns the block that each namespace had."""
        self.assertEqual(self.admin("acquire", "early", code=NOT_ACQUIRED)["outcome"], "GRANTS_BLOCKED")
        blocks = {row["namespace"]: row["locks_ms"] for row in self.admin("namespace", "blocks")["blocks"]}
        self.admin("namespace", "unblock", "--all", "--reason", "the old holders are gone")
        self.grant()
        return blocks

    def namespaces(self):
        return {row["namespace"] for row in self.admin("namespace", "list")["namespaces"]}


class Tokens(Case):
    def test_they_rise_through_restores_of_one_backup_whatever_floor_is_given(self):
        self.start()
        old = self.back_up("elsewhere/old.hfb")
        self.grant()
        for options in ((), ("--token-floor", 1_000_000), ("--token-floor", 1), ()):
            self.lose_data()
            shutil.rmtree(self.backups, ignore_errors=True)
            self.tool("restore", old, self.data, *options)
            self.resume()
            assert_from_clock(self, self.highest)

    def test_a_new_log_exceeds_one_that_was_lost_with_its_backups(self):
        self.start()
        self.grant()
        self.lose_data()
        shutil.rmtree(self.backups)
        self.holdfast.start()
        self.grant()

    def test_a_floor_that_was_given_by_hand_outlasts_the_restore_of_an_older_backup(self):
        self.start()
        first, = self.backups.glob("*.hfb")
        self.holdfast.kill()
        self.assertEqual(self.tool("recover", self.data, "--token-floor", 10**15)["token_floor"], str(10**15))
        self.resume()
        wait_for_backup(self.backups, lambda found: int(found["contents"]["last_token"]) >= 10**15)
        self.grant()
        self.lose_data()
        self.tool("restore", first, self.data)
        self.resume()

    def test_a_wrong_clock_needs_a_floor(self):
        self.start()
        self.grant()
        self.lose_data()
        clock, restore = WallClockShim(self), ("restore", self.backups, self.data)
        for seconds, text in ((20 * 365 * 86_400, "implausibly long after"), (-86_400, "before the last entry")):
            clock.shift(seconds)
            self.assert_refused(text, *restore, env=clock.env)
            self.assert_refused("--token-floor is too low", *restore, "--token-floor", 1_000_000, env=clock.env)
        self.tool(*restore, "--token-floor", self.highest, env=clock.env)
        self.resume()


class LostDirectory(Case):
    def test_the_server_refuses_to_begin_again_and_names_a_command_that_works(self):
        self.start()
        self.admin("namespace", "create", "kept")
        wait_for_backup(self.backups, lambda found: "kept" in found["contents"]["namespaces"])
        self.grant()
        self.lose_data()
        backups = read_tree(self.backups)
        for _ in ("missing", "empty"):
            self.holdfast.start(ready=False)
            self.assertEqual(self.holdfast.ended(), NOT_PERMITTED, self.holdfast.logged())
            os.makedirs(self.data, exist_ok=True)
        self.assertEqual(read_tree(self.backups), backups)
        self.assertEqual(self.holdfast.logged().count(f"`holdfast restore {self.backups} {self.data}`"), 2)
        self.tool("restore", self.backups, self.data)
        self.resume()
        self.assertIn("kept", self.namespaces())

    def test_recover_takes_the_block_for_a_missing_or_an_empty_directory_from_the_backups(self):
        self.start()
        self.admin("namespace", "create", "slow", "--ttl-max", "2h")
        wait_for_backup(self.backups, lambda found: "slow" in found["contents"]["namespaces"])
        self.grant()
        self.holdfast.stop()
        saved = shutil.copytree(self.backups, self.path("saved"))
        for is_missing in (True, False):
            self.lose_data()
            shutil.rmtree(self.backups)
            shutil.copytree(saved, self.backups)
            if not is_missing:
                os.makedirs(self.path("data/lost+found"))
            self.tool("recover", self.data)
            self.holdfast.start()
            self.admin("namespace", "create", "slow")
            self.assertEqual(round(self.lift_blocks()["slow"] / HOUR_MS), 2)

    def test_recover_without_any_backup_blocks_for_a_week(self):
        self.start()
        self.grant()
        self.lose_data()
        shutil.rmtree(self.backups)
        self.tool("recover", self.data)
        self.assertGreater(self.resume()["default"], WEEK_MS - HOUR_MS)

    def test_recover_refuses_a_mistyped_directory(self):
        self.start()
        self.holdfast.stop()
        for directory in (self.folder, self.backups):
            self.assert_refused("has no log, but other files", "recover", directory)


class Identities(Case):
    def start_with_logins(self, *identities):
        self.http_port = harness.free_port()
        self.admin_env = self.with_token(token("root"))
        config = self.write("holdfast.toml", "".join((self.identity("root", "role = 'admin'"), *identities)))
        self.start("--config", config, "--http", f"127.0.0.1:{self.http_port}")

    def change(self, action, name, *words):
        """Returns the token that `identity add` or `identity rotate` has written."""
        self.admin("identity", action, name, "--out", self.path(name), *words)
        return pathlib.Path(self.path(name), "token").read_text().strip()

    def test_a_backup_follows_the_removal_of_an_administrator(self):
        self.start_with_logins()
        secret = self.change("add", "leaver", "--role", "admin")
        older = wait_for_backup(self.backups, lambda found: identities_in(found) == ["leaver"])["backup"]
        self.admin("identity", "remove", "leaver")
        newest = wait_for_backup(self.backups, lambda found: not identities_in(found))
        elsewhere = shutil.copy(older, shutil.copytree(self.path("leaver"), self.path("elsewhere")))
        for words in (("restore", older), ("restore", elsewhere), ("restore", self.backups), ("recover",)):
            with self.subTest(words):
                self.lose_data()
                done = self.tool(*words, self.data)
                self.assertGreaterEqual(done["known_until"], newest["known_until"])
                self.assertIn(done["known_until"], done["access"])
                self.holdfast.start()
                self.assertEqual(self.http(secret, "/v1/status"), 401)

    def assert_changes_outlast(self, *commands):
        """The commands get nothing but an older backup, and a newer one beside it."""
        self.start_with_logins(self.identity("imported"), self.identity("dismissed"))
        secrets = {name: self.change("add", name) for name in ("unchanged", "rotated", "removed")}
        secrets["narrowed"] = self.change("add", "narrowed", "--role", "admin")
        older = self.back_up("copies/older")
        secrets["added"] = self.change("add", "added")
        secrets["successor"] = self.change("rotate", "rotated")
        self.admin("identity", "revoke", "rotated", sha256(secrets["rotated"]))
        self.admin("identity", "set", "narrowed", "--role", "user", "--allow", "jobs/")
        for name in ("imported", "dismissed"):
            self.admin("identity", "import", name)
            secrets[name] = token(name)
        for name in ("removed", "dismissed"):
            self.admin("identity", "remove", name)
        self.back_up("copies/newer")
        self.lose_data()
        shutil.rmtree(self.backups)

        for command in commands:
            done = self.tool(command, *([older] if command == "restore" else []), self.data)
            self.assertEqual(identities_in(done), ["added", "imported", "narrowed", "rotated", "unchanged"])
        for _ in ("the first start", "a restart"):
            self.holdfast.restart()
            self.assertEqual({name for name, secret in secrets.items() if self.http(secret, "/v1/status") == 200},
                             {"unchanged", "added", "successor", "narrowed", "imported"})
            self.assertEqual([self.http(secrets["narrowed"], "/v1/locks/describe", {"resource": name})
                              for name in ("jobs/1", "other")], [200, 403])
            self.assertEqual(self.http(secrets["narrowed"], "/v1/identities"), 403)

    def test_an_older_backup_gets_the_changes_of_a_newer_one(self):
        self.assert_changes_outlast("restore")

    def test_a_recovery_before_the_first_start_keeps_those_changes(self):
        self.assert_changes_outlast("restore", "recover")


class Blocks(Case):
    def test_a_redis_lock_is_covered_although_it_is_longer_than_any_in_the_backup(self):
        address = f"127.0.0.1:{harness.free_port()}"
        self.start("--resp", address)
        first, = self.backups.glob("*.hfb")
        self.admin("namespace", "create", "native")
        client = Resp(address)
        self.addCleanup(client.close)
        self.assertEqual(client.call("SET", "short", "a", "NX", "PX", 30_000), "OK")
        wait_for_backup(self.backups, lambda found: "warning" not in found)
        self.assertEqual(client.call("SET", "export", "a", "NX", "PX", HOUR_MS), "OK")
        self.lose_data()
        self.assertIn("holdfast namespace unblock", self.tool("restore", first, self.data)["unblock"])
        self.holdfast.start()
        self.admin("namespace", "create", "native")
        blocks = {row["namespace"]: row["locks_ms"] for row in self.admin("namespace", "blocks")["blocks"]}
        self.assertGreater(blocks["default"], WEEK_MS - HOUR_MS)
        self.assertLess(blocks["native"], HOUR_MS)

    def test_a_backup_follows_a_longer_ttl(self):
        self.start()
        first, = self.backups.glob("*.hfb")
        self.admin("namespace", "set", "default", "--ttl-max", "5h")
        wait_for_backup(self.backups, lambda found: found["backup"].endswith("-change.hfb"))
        self.lose_data()
        self.tool("restore", first, self.data)
        self.assertGreater(self.resume()["default"], 4 * HOUR_MS)


class Sources(Case):
    def test_a_folder_is_ordered_by_recoveries_and_position(self):
        """The abandoned backup has the most entries, and the newest one has the first name and the earliest time."""
        clock = WallClockShim(self)
        self.start(env=clock.env)
        first = self.back_up("copies/c")
        for number in range(20):
            self.admin("namespace", "create", f"abandoned-{number}")
        abandoned = self.back_up("copies/d.hfb")
        self.lose_data()
        self.tool("restore", first, self.data)
        self.holdfast.start()
        self.admin("namespace", "create", "earlier")
        earlier = self.back_up("copies/b.hfb")
        clock.shift(-600)
        self.admin("namespace", "create", "newest")
        newest = self.back_up("copies/a")
        for age, path in enumerate((abandoned, first, earlier, newest)):
            os.utime(path, (0, 1e9 - age))
        self.write("copies/README", "This is no backup.")
        contents = [preview(path)["contents"] for path in (newest, earlier, abandoned)]
        self.assertLess(contents[0]["time"], contents[1]["time"])
        self.assertLess(contents[0]["last_index"], contents[2]["last_index"])
        self.lose_data()
        done = self.tool("restore", self.path("copies"), self.data)
        self.assertEqual((done["backup"], done["skipped"]), (str(newest), []))
        self.resume()
        self.assertEqual(self.namespaces(), {"default", "earlier", "newest"})

    def test_a_damaged_backup_is_skipped_and_reported(self):
        self.start()
        intact = self.back_up("copies/intact.hfb")
        self.admin("namespace", "create", "lost")
        damaged = self.back_up("copies/damaged.hfb")
        self.lose_data()
        whole = damaged.read_bytes()
        at = len(whole) * 3 // 4
        for content in (whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:], whole[:at], b""):
            damaged.write_bytes(content)
            self.assert_refused("damaged.hfb", "restore", damaged, self.data, code=DAMAGED)
            self.assertIn("damaged.hfb", harness.run("restore", str(intact.parent), self.data, "--dry-run").out)
            done = self.tool("restore", intact.parent, self.data)
            self.assertEqual((done["backup"], [row["file"] for row in done["skipped"]]), (str(intact), [str(damaged)]))
            shutil.rmtree(self.data)
        intact.unlink()
        self.assert_refused("contains no intact backup", "restore", intact.parent, self.data, code=DAMAGED)

    def test_the_lock_file_of_another_program_in_the_folder_is_no_obstacle(self):
        self.start()
        self.lose_data()
        with open(self.backups / "rsync.lock", "w") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            self.assertEqual(self.tool("restore", self.backups, self.data)["skipped"], [])

    def test_an_empty_folder_is_refused(self):
        self.backups.mkdir()
        self.assert_refused("contains no backup", "restore", self.backups, self.data)
        self.assert_refused("the same as SOURCE", "restore", self.backups, self.backups)

    def test_the_backup_of_a_drill_is_not_taken_for_the_newest(self):
        clock = WallClockShim(self)
        clock.shift(-3600)
        self.start(env=clock.env)
        self.tool("restore", self.backups, self.path("drill"), env=clock.env)
        drill = self.server(name="drill", env=clock.env)
        drill.json("backup", str(self.backups / "drill.hfb"))
        drill.stop()
        clock.shift(0)
        self.grant()
        real = self.back_up("backups/real.hfb")
        self.lose_data()
        self.assert_refused("name the file to restore", "restore", self.backups, self.data)
        self.tool("restore", real, self.data)
        self.resume()

    def test_a_folder_with_two_services_needs_something_that_tells_them_apart(self):
        self.start()
        own = self.back_up("copies/own.hfb")
        self.back_up_other_server("copies/other.hfb")
        self.lose_data()
        self.assertEqual(self.tool("restore", own.parent, self.data, "--dry-run")["backup"], str(own))
        shutil.rmtree(self.backups)
        self.assert_refused("backups of different logs", "restore", own.parent, self.data)
        self.assertEqual(self.tool("restore", own, self.data)["newest_backup"], str(own))

    def test_the_backup_of_another_log_is_refused_unless_the_operator_insists(self):
        self.start()
        self.grant()
        foreign = self.back_up_other_server("foreign.hfb")
        self.lose_data()
        self.assert_refused("--accept-other-log", "restore", foreign, self.data)
        self.tool("restore", foreign, self.data, "--accept-other-log")
        self.resume()
        self.assertIn("foreign", self.namespaces())

    def test_two_servers_give_their_backups_different_names(self):
        self.start()
        other = pathlib.Path(self.path("other-backups"))
        self.server("--set", f"backup.dir={other}", name="other")
        for folder in (self.backups, other):
            found = wait_for_backup(folder)
            self.assertRegex(found["backup"], rf"/holdfast-000001-[\w.]+-{found['log_id'][:8]}\.hfb$")
        self.assertNotEqual(preview(other)["log_id"][:8], preview(self.backups)["log_id"][:8])

    def test_a_dry_run_says_what_a_restore_does_and_changes_nothing(self):
        self.start()
        self.admin("namespace", "create", "kept")
        self.grant()
        backup = self.back_up("backups/by-hand.hfb")
        self.holdfast.stop()
        before = read_tree(self.folder)
        for directory in (self.data, self.path("new")):
            planned = self.tool("restore", self.backups, directory, "--dry-run")
            self.assertEqual(read_tree(self.folder), before)
            self.assertEqual("would_refuse" in planned, directory == self.data)
        self.assertEqual([planned["contents"][key] for key in ("namespaces", "locks", "last_token")],
                         ["default,kept", 1, str(self.highest)])
        self.assert_refused("already contains a log", "restore", backup, self.data)
        done = self.tool("restore", self.backups, self.path("new"))
        for key in ("backup", "blocks", "known_until"):
            self.assertEqual(planned[key], done[key])
        self.assertTrue(self.highest < int(planned["token_floor"]) < int(done["token_floor"]))


class ChangeBackups(Case):
    BURST = 6

    def setUp(self):
        super().setUp()
        self.minutes = 60

    def lengthen_leases(self):
        self.minutes += 1
        self.admin("namespace", "set", "default", "--ttl-max", f"{self.minutes}m")

    def last_number(self):
        return max(int(path.name.split("-")[1]) for path in self.backups.glob("*.hfb"))

    def change_and_wait(self):
        number = self.last_number()
        self.lengthen_leases()
        harness.wait_until(lambda: self.last_number() > number, self.holdfast.logged)

    def test_their_rate_is_bounded_and_they_displace_no_other_backup(self):
        self.start("--set", "backup.keep=1")
        self.holdfast.kill()
        self.tool("recover", self.data)
        self.holdfast.start()
        harness.wait_until(lambda: self.last_number() == 2, self.holdfast.logged)
        others = {path: path.read_bytes() for path in self.backups.glob("*.hfb*")}
        self.assertEqual(sorted(path.suffix for path in others), [".hfb", ".hfb", ".kept"])
        begun = time.monotonic()
        for _ in range(self.BURST):
            self.change_and_wait()
        end = time.monotonic() + 4  # The schedule looks for changes once a second.
        while time.monotonic() < end:
            self.lengthen_leases()
        self.assertLessEqual(self.last_number(), 2 + self.BURST + (time.monotonic() - begun) // 60)
        self.assertEqual({path: path.read_bytes() for path in others}, others)
        self.assertEqual(len(list(self.backups.glob("*-change.hfb"))), 3)

        self.holdfast.restart()  # A change that had to wait is not forgotten.
        wait_for_backup(self.backups, lambda found: found["blocks"][0]["locks_ms"] >= self.minutes * 60_000)

    def test_a_command_that_hangs_does_not_delay_them(self):
        os.mkfifo(self.path("never"))
        self.start("--set", f'backup.command=touch {self.folder}/begun; exec cat {self.folder}/never')
        self.addCleanup(self.holdfast.stop)  # That ends the command, too.
        harness.wait_until(pathlib.Path(self.path("begun")).exists, self.holdfast.logged)
        for _ in range(2):
            self.change_and_wait()
        self.assertNotIn("has failed", self.holdfast.logged())


if __name__ == "__main__":
    harness.main()
