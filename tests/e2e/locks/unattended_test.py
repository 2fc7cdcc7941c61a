"""A server that nobody looks after takes backups, bounds its audit log, and announces a full disk in time."""

import gzip
import json
import os
import pathlib
import shutil
import signal
import subprocess
import urllib.request

from lib import ageing, harness, shortages

MIB = 1 << 20
USAGE = 64


def settings(**values):
    return [word for key, value in values.items() for word in ("--set", f"{key}={value}")]


def metric(server, name):
    with urllib.request.urlopen(f"http://{server.address}/metrics") as response:
        return shortages.sample(response.read().decode(), name)


def alarms(server):
    server.process.send_signal(signal.SIGHUP)  # Otherwise it checks only every 10 s.
    return {alarm["code"]: alarm for alarm in server.json("status").get("node_alarms", [])}


def wait_alarm(server, code):
    return harness.wait_until(lambda: alarms(server).get(code), server.logged)


def merge(*paths):
    answer = harness.run("audit", "merge", *map(str, paths))
    assert answer.code == 0, answer
    return [json.loads(line) for line in answer.out.splitlines()]


class Backups(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.backups = pathlib.Path(self.path("my backups"))

    def numbers(self):
        return sorted(int(path.name.split("-")[1]) for path in self.backups.glob("holdfast-0*.hfb"))

    def newest(self):
        return str(max(self.backups.glob("holdfast-0*.hfb")))

    def last_token_in(self, backup):
        answer = harness.run("restore", backup, self.path("nowhere"), "--dry-run", "-o", "json")
        self.assertEqual(answer.code, 0, answer)
        return answer.json["contents"]["last_token"]

    def wait_backup(self, server, number):
        harness.wait_until(lambda: max(self.numbers(), default=0) >= number, server.logged)

    def test_the_newest_are_kept_and_copied_and_other_files_stay(self):
        self.server(*ageing.SETTINGS).stop()  # No new log would begin beside these files.
        self.backups.mkdir()
        for name in ("holdfast-1.hfb", "2026-01-31.hfb", ".holdfast-unfinished"):
            (self.backups / name).write_text("by hand")
        server = self.server(*ageing.SETTINGS, *settings(backup_dir=self.backups, backup_interval="1s", backup_keep=2,
                                                         backup_command=f'cp "$1" {self.folder}'))
        facts = ageing.age(server)
        last = max(self.numbers(), default=0) + 4
        self.wait_backup(server, last)
        harness.wait_until(lambda: len(self.numbers()) == 2, self.numbers)
        self.assertEqual(server.stop(), 0)
        facts.check_backup(str(*pathlib.Path(self.folder).glob(f"holdfast-{last - 1:06}-*.hfb")))
        self.assertEqual([(self.backups / name).read_text() for name in ("holdfast-1.hfb", "2026-01-31.hfb")],
                         ["by hand"] * 2)
        self.assertEqual(os.stat(self.newest()).st_mode & 0o077, 0)

    def test_one_follows_a_restore_and_a_recovery_but_not_a_restart(self):
        server = self.server(*settings(backup_command=f"touch {self.folder}/copied"),
                             env={"HOLDFAST_BACKUP_DIR": str(self.backups)})
        self.wait_backup(server, 1)
        marker = pathlib.Path(server.data_dir, "backup-copied")
        harness.wait_until(marker.exists, server.logged)
        server.kill()
        # The copy is repeated only after the server has decided about a backup.
        for path in (marker, pathlib.Path(self.path("copied"))):
            path.unlink()
        server.start()
        harness.wait_until(pathlib.Path(self.path("copied")).exists, server.logged)
        self.assertEqual(self.numbers(), [1])

        for number, words in enumerate((("recover",), ("restore", str(self.backups))), 2):
            server.kill()
            if "restore" in words:
                shutil.rmtree(server.data_dir)
            floor = harness.run(*words, server.data_dir, "-o", "json").json["token_floor"]
            server.start()
            self.wait_backup(server, number)
            self.assertEqual(self.last_token_in(self.newest()), floor)

    def test_a_server_that_has_lost_its_data_keeps_the_last_good_backup(self):
        server = self.server(*settings(backup_dir=self.backups, backup_interval="1s", backup_keep=1))
        token = server.json("acquire", "x")["fencing_token"]
        self.wait_backup(server, max(self.numbers(), default=0) + 2)
        server.kill()
        shutil.rmtree(server.data_dir)
        config = pathlib.Path(self.path("holdfast.toml"))
        config.write_text(f'backup.dir = "{self.backups}"\n')
        self.assertEqual(harness.run("recover", server.data_dir, "--config", str(config)).code, 0)
        server.start()
        self.wait_backup(server, max(self.numbers()) + 3)
        kept, = self.backups.glob("*.hfb.kept")
        self.assertEqual(self.last_token_in(str(kept)), token)

    def test_restore_prints_an_estimate_that_grows_and_applies_it(self):
        server = self.server()
        token = int(server.json("acquire", "x")["fencing_token"])
        server.json("backup", self.path("backup"))
        first, second = (harness.run("restore", self.path("backup"), self.path(name), "-o", "json").json
                         for name in ("first", "second"))
        self.assertLess(token + 3600 * 10**6, int(first["estimated_token_floor"]))
        self.assertLess(int(first["estimated_token_floor"]), int(second["estimated_token_floor"]))
        self.assertIn("comes from the time", first["estimate_note"])
        self.assertEqual(first["token_floor"], first["estimated_token_floor"])
        self.assertEqual(self.server(name="first").json("status")["fencing_token"], first["token_floor"])

    def test_a_command_that_hangs_is_ended_with_its_children_and_raises_an_alarm(self):
        os.mkfifo(self.path("never"))
        command = f"test -e {self.folder}/fixed || (cat {self.folder}/never & echo $! >> {self.folder}/pids; wait)"
        server = self.server(*settings(backup_dir=self.backups, backup_interval="1s", backup_command=command))
        self.assertIn("backup.command has not copied", wait_alarm(server, "BACKUP_OVERDUE")["alarm"])
        pathlib.Path(self.path("fixed")).touch()
        harness.wait_until(lambda: "BACKUP_OVERDUE" not in alarms(server), server.logged)
        for pid in pathlib.Path(self.path("pids")).read_text().split():
            path = pathlib.Path(f"/proc/{pid}/cmdline")
            self.assertFalse(path.exists() and path.read_bytes(), pid)

    def test_a_folder_that_cannot_be_used_raises_an_alarm_but_does_not_stop_the_server(self):
        self.backups.touch()
        server = self.server(*settings(backup_dir=self.backups, backup_interval="1s"))
        self.assertEqual(wait_alarm(server, "BACKUP_OVERDUE")["alarm"], "a scheduled backup is overdue")
        self.assertEqual(metric(server, 'holdfast_alarms{code="BACKUP_OVERDUE"}'), 1)
        self.backups.unlink()
        harness.wait_until(lambda: "BACKUP_OVERDUE" not in alarms(server), server.logged)


class AuditLog(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.logs = pathlib.Path(self.path("logs"))
        self.logs.mkdir()
        self.audit = self.logs / "audit.jsonl"

    def tokens(self):
        return [int(line["token"]) for line in merge(*self.logs.glob("audit.jsonl*")) if line["verb"] == "ACQUIRE"]

    def test_no_record_is_lost_or_repeated_between_its_own_rotation_and_logrotate(self):
        server = self.server(*settings(audit_log=self.audit, audit_file_bytes="64KiB"))
        pathlib.Path(self.path("rules")).write_text(
            f"{self.audit} {{\n rotate 999\n compress\n delaycompress\n nocreate\n missingok\n"
            f" postrotate\n kill -HUP {server.process.pid}\n endscript\n}}\n")
        while len(list(self.logs.glob("*Z.gz"))) < 5 or not (self.logs / "audit.jsonl.2.gz").exists():
            server.load(duration="200ms")
            subprocess.run([shutil.which("logrotate", path="/usr/sbin:/usr/bin"), "--force", "--state",
                            self.path("state"), self.path("rules")], check=True)
        last = int(server.json("acquire", "last")["fencing_token"])
        server.stop()
        self.assertEqual(self.tokens(), list(range(1, last + 1)))
        self.assertTrue(gzip.decompress(min(self.logs.glob("*Z.gz")).read_bytes()).endswith(b"}\n"))

    def test_the_oldest_files_go_first(self):
        server = self.server(*settings(audit_log=self.audit, audit_file_bytes="64KiB", audit_keep_bytes="32KiB"))
        harness.wait_until(lambda: server.load() and server.json("status")["operations"] > 6000, "enough records")
        harness.wait_until(lambda: not list(self.logs.glob("*Z")), "compression")
        last = int(server.json("acquire", "last")["fencing_token"])
        server.stop()
        self.assertLess(sum(path.stat().st_size for path in self.logs.glob("*.gz")), 48 << 10)
        tokens = self.tokens()
        self.assertEqual(tokens, list(range(max(tokens[0], 2), last + 1)))

    def test_limits_without_rotation_are_refused(self):
        self.assert_error(harness.run("server", "--data-dir", self.path("data"), "-o", "json",
                                      *settings(audit_keep_for="7d")), USAGE, "audit_file_bytes")

    def test_a_line_that_a_crash_has_cut_short_is_marked(self):
        self.audit.write_text('{"time":"2026-01-01T00:00:00.000Z","kind":"comm')
        self.server(*settings(audit_log=self.audit)).stop()
        self.assertEqual([line["dropped"] for line in merge(self.audit) if line["kind"] == "gap"], [1])

    def test_a_damaged_archive_is_refused(self):
        text = "".join(json.dumps({"time": "t", "index": index}) + "\n" for index in range(1, 1000))
        self.audit.write_bytes(gzip.compress(text.encode())[:-100])
        self.assertEqual(harness.run("audit", "merge", str(self.audit)).code, USAGE)


class FullDisk(harness.TestCase):
    def test_the_audit_log_and_backups_give_way_and_resume(self):
        """The audit log has no limits of its own."""
        disk = pathlib.Path(shortages.small_disk(self, "64m"))
        audit, backups = disk / "audit.jsonl", disk / "backups"
        server = self.server(*ageing.SETTINGS, *settings(audit_log=audit, disk_reserve_bytes="16MiB",
                                                         backup_dir=backups, backup_interval="1s", backup_keep=1),
                             name="disk/data")
        harness.wait_until(lambda: list(backups.glob("*.hfb")), server.logged)
        self.assertEqual(alarms(server), {})
        floor = int(server.json("status")["fencing_token"])
        with open(disk / "filler", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(disk).free - 22 * MIB)
        self.assertRegex(wait_alarm(server, "DISK_LOW")["alarm"], r"MiB of space left, which lasts about \d+ minute")
        self.assertEqual(metric(server, "holdfast_audit_dropped_total"), 0)
        self.assertIn("enlarge the disk", server.run("doctor").out)

        harness.wait_until(lambda: server.load("--prefix", "x" * 900) and "AUDIT_DROPPED" in alarms(server),
                           server.logged, 120)
        with open(disk / "filler", "ab") as file:
            file.write(bytes(4 * MIB))
        wait_alarm(server, "BACKUP_OVERDUE")
        kept, = backups.glob("*.hfb")
        self.assertEqual(harness.run("restore", str(kept), self.path("restored")).code, 0)
        self.assertIn("another one", harness.run("backup", server.data_dir, str(disk / "by-hand")).err)
        self.assertEqual(harness.run("backup", server.data_dir, self.path("by-hand")).code, 0)
        server.load("--prefix", "x" * 900)
        self.assertGreater(shutil.disk_usage(disk).free, 4 * MIB)

        (disk / "filler").unlink()
        harness.wait_until(lambda: not {"DISK_LOW", "BACKUP_OVERDUE"} & set(alarms(server)), server.logged)
        last = int(server.json("acquire", "last")["fencing_token"])
        harness.wait_audit(audit, lambda line: line.get("resource") == "last", "a record")
        lines = merge(audit)
        dropped = sum(line.get("dropped", 0) for line in lines)
        self.assertEqual(sum(line.get("verb") in ("ACQUIRE", "RELEASE") for line in lines) + dropped,
                         2 * (last - floor) - 1)
        harness.wait_until(lambda: metric(server, "holdfast_audit_dropped_total") == dropped, f"{dropped} dropped")


if __name__ == "__main__":
    harness.main()
