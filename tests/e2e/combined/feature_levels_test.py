"""Tests that a server runs every log at the newest feature level without a step of its operator."""

import gzip
import json
import pathlib
import signal

from lib import harness
from lib import inspection

NEWEST = 8
# The highest level that the previous release can open.
PREVIOUS = 7
RECORDINGS = pathlib.Path(__file__).resolve().parents[2] / "old_logs" / "recordings"
SET_LEVEL = "/v1/feature-level/set"


def level_of(server):
    return server.json("status")["feature_level"]


def wait_newest(server):
    harness.wait_until(lambda: level_of(server) == NEWEST, server.logged)


def alarms_of(server):
    server.process.send_signal(signal.SIGHUP)  # Otherwise it checks only every 10 s.
    return [alarm["code"] for alarm in server.json("status").get("node_alarms", [])]


class Case(inspection.TestCase):
    def succeed(self, *words):
        answer = harness.run(*map(str, words))
        self.assertEqual(answer.code, 0, answer)
        return answer

    def restore(self, backup, name):
        self.succeed("restore", backup, self.path(name))

    def restore_recording(self, name="data", recording="f121e129-level-1"):
        backup = pathlib.Path(self.path(recording + ".hfb"))
        backup.write_bytes(gzip.decompress((RECORDINGS / recording / "log.hfb.gz").read_bytes()))
        self.restore(backup, name)

    def levels_in(self, name):
        """Returns the levels to which the journal of a data directory has risen."""
        lines = self.succeed("journal", "inspect", self.path(name), "-o", "json").out.splitlines()
        return [command["level"] for line in lines for command in json.loads(line).get("commands", [])
                if command["verb"] == "feature_level"]


class NewLog(Case):
    def test_it_has_the_newest_level_also_after_a_restart_a_restore_and_a_recovery(self):
        server = self.server()
        self.assertEqual(level_of(server), NEWEST)
        server.restart()
        self.assertEqual(level_of(server), NEWEST)
        server.kill()
        self.succeed("backup", server.data_dir, self.path("backup"))
        self.restore(self.path("backup"), "restored")
        self.assertEqual(level_of(self.server(name="restored")), NEWEST)
        self.succeed("recover", server.data_dir)
        server.start()
        self.assertEqual(level_of(server), NEWEST)

    def test_it_does_not_wait_for_a_backup(self):
        pathlib.Path(self.path("backups")).touch()  # No backup can be written below a file.
        server = self.server("--set", f"backup.dir={self.path('backups')}")
        self.assertEqual(level_of(server), NEWEST)
        self.assertNotIn("UPGRADE_BACKUP_FAILED", alarms_of(server))

    def test_the_initial_level_is_accepted_and_has_no_effect(self):
        config = self.write("holdfast.toml", 'initial_feature_level = "latest"\n')
        for name, words, env in (("file", ("--config", config), {}),
                                 ("option", ("--set", "initial_feature_level=3"), {}),
                                 ("variable", (), {"HOLDFAST_INITIAL_FEATURE_LEVEL": "3"})):
            with self.subTest(name):
                self.assertEqual(level_of(self.server(*words, name=name, env=env)), NEWEST)

    def test_a_failing_job_stays_in_the_list_of_runs(self):
        server = self.server()
        job = ("lock", "job", "--once", "v1", "--remember", "1s", "--")
        self.assertEqual(server.run(*job, "true").code, 0)
        harness.wait_until(lambda: server.run(*job, "false").code == 1, "the success no longer counts")
        self.assertEqual([(run["name"], run["key"]) for run in server.json("runs", "list")["runs"]], [("job", "v1")])


class Command(Case):
    def test_it_shows_the_level_and_accepts_each_that_is_reached(self):
        server = self.server()
        self.assertEqual(server.json("feature-level"), {"feature_level": NEWEST})
        for level in range(1, NEWEST + 1):
            self.assertEqual(server.json("feature-level", str(level)), {"accepted": True, "feature_level": NEWEST})
        self.assert_error(server.run("feature-level", str(NEWEST + 1), "-o", "json"), 64, "level")

    def test_its_api_call_does_likewise_and_writes_nothing(self):
        api = inspection.Client(self, self.server())
        for level in range(1, NEWEST + 1):
            self.assertEqual(api.post(SET_LEVEL, level=level), {"accepted": True, "level": NEWEST})
        self.assertEqual(api.post(SET_LEVEL, 409, level=NEWEST + 1)["field"], "level")
        self.assertEqual(self.levels_in("data"), [NEWEST])


class OldLog(Case):
    def test_that_of_each_release_rises_at_the_start(self):
        recordings = sorted(path.name for path in RECORDINGS.iterdir())
        self.assertTrue(recordings)
        for recording in recordings:
            with self.subTest(recording):
                self.restore_recording(recording, recording)
                server = self.server(name=recording)
                self.assertEqual(level_of(server), NEWEST)
                self.assertEqual(server.stop(), 0)

    def test_it_rises_after_a_recovery(self):
        self.restore_recording()
        self.succeed("recover", self.path("data"))
        self.assertEqual(level_of(self.server()), NEWEST)

    def test_it_rises_after_a_migration(self):
        self.restore_recording()
        backups = pathlib.Path(self.path("backups"))
        backups.touch()  # This keeps the log below the newest level until it has moved.
        server = self.server("--set", f"backup.dir={backups}")
        self.assertEqual((level_of(server), server.stop()), (PREVIOUS, 0))
        etcd = self.etcd()
        self.succeed("migrate", server.data_dir, self.path("n0"), "--etcd", etcd.clients[0])
        node = self.node("n0", etcd)
        self.assertEqual(node.json("feature-level", str(NEWEST), "--timeout", "25s")["feature_level"], NEWEST)

    def assert_backup_precedes_the_rise(self, backups):
        (backup,) = backups.glob("*.hfb.kept")
        self.restore(backup, "before")
        self.assertEqual(self.levels_in("before"), [PREVIOUS])
        self.assertEqual(self.levels_in("data"), [PREVIOUS, NEWEST])

    def test_a_backup_precedes_the_last_step(self):
        self.restore_recording()
        backups = pathlib.Path(self.path("backups"))
        wait_newest(self.server("--set", f"backup.dir={backups}"))
        self.assert_backup_precedes_the_rise(backups)

    def test_the_rise_waits_for_a_failed_backup_but_serving_does_not(self):
        self.restore_recording()
        backups = pathlib.Path(self.path("backups"))
        backups.touch()
        server = self.server("--set", f"backup.dir={backups}")
        harness.wait_until(lambda: "UPGRADE_BACKUP_FAILED" in alarms_of(server), server.logged)
        server.json("namespace", "unblock", "--all", "--reason", "test")
        server.json("acquire", "job", "--shared")
        self.assertEqual(server.json("feature-level", str(PREVIOUS)), {"accepted": True, "feature_level": PREVIOUS})
        waiting = server.json("feature-level", str(NEWEST), "--timeout", "1s", code=75)
        self.assertEqual([alarm["code"] for alarm in waiting["node_alarms"]], ["UPGRADE_BACKUP_FAILED"])
        inspection.Client(self, server).post(SET_LEVEL, 503, level=NEWEST)

        backups.unlink()
        wait_newest(server)
        harness.wait_until(lambda: "UPGRADE_BACKUP_FAILED" not in alarms_of(server), server.logged)
        self.assert_backup_precedes_the_rise(backups)


if __name__ == "__main__":
    harness.main()
