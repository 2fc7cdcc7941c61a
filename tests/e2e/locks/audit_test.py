"""The audit log tells who did what, rotates on SIGHUP, marks a crash, and like the log holds no capability."""

import json
import os
import pathlib
import signal

from lib import harness
from lib.cluster import Cluster


class Audit(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.audit = self.path("audit.jsonl")
        self.holdfast = self.server("--audit-log", self.audit, "--log-level", "debug")
        self.secrets = []

    def lines(self, path=None):
        return harness.audit_lines(path or self.audit)

    def wait_line(self, matches, what, path=None):
        return harness.wait_audit(path or self.audit, matches, what)[0]

    def use_every_verb(self):
        run = self.holdfast.json
        grant = run("acquire", "a", "--owner", "me", "--ttl", "1s", "--request-id", "secret-request-1")
        run("acquire", "a", "--request-id", "secret-request-2", code=75)
        run("renew", "a", "--lease-id", grant["lease_id"])
        session = run("session", "open", "--request-id", "secret-request-3")["session_id"]
        held = run("acquire", "b", "--session", session, "--request-id", "secret-request-4")
        run("break", "b", "--reason", "because")
        run("release", "b", "--lease-id", held["lease_id"])
        run("session", "close", session)
        run("namespace", "create", "n")
        run("cancel", "c", "--request-id", "secret-request-5")
        self.secrets += [grant["lease_id"], held["lease_id"], session]
        self.secrets += [f"secret-request-{i}" for i in range(1, 6)]
        return grant, held

    def test_lines(self):
        grant, held = self.use_every_verb()
        acquired = self.wait_line(lambda l: l.get("verb") == "ACQUIRE" and l.get("resource") == "a" and
                                  l.get("outcome") == "GRANTED", "the grant")
        self.assertEqual((acquired["principal"], acquired["namespace"], acquired["owner"]),
                         ("anonymous", "default", "me"))
        self.assertEqual(acquired["token"], grant["fencing_token"])
        self.assertEqual(acquired["lease_fp"], grant["lease_fp"])
        self.wait_line(lambda l: l.get("outcome") == "HELD", "the refusal")
        broken = self.wait_line(lambda l: l.get("verb") == "BREAK", "the break")
        self.assertEqual((broken["resource"], broken["reason"]), ("b", "because"))
        released = self.wait_line(lambda l: l.get("verb") == "RELEASE", "the release")
        self.assertEqual(released["lease_fp"], held["lease_fp"])
        self.wait_line(lambda l: l.get("resource") == "a" and l.get("cause") == "EXPIRED", "the expiry")

    def test_no_capability_in_audit_and_log(self):
        self.use_every_verb()
        self.holdfast.run("acquire", "bad\tname", "--request-id", "secret-request-6")
        self.secrets.append("secret-request-6")
        self.holdfast.restart()
        self.assertEqual(self.holdfast.stop(), 0)
        with open(self.audit, encoding="utf-8") as file:
            text = file.read() + self.holdfast.logged()
        self.assertIn('"verb"', text)
        for secret in self.secrets:
            self.assertNotIn(secret, text)

    def test_sighup_opens_a_new_file(self):
        self.holdfast.json("acquire", "before")
        self.wait_line(lambda line: line.get("resource") == "before", "a line")
        moved = self.audit + ".1"
        os.rename(self.audit, moved)
        self.holdfast.process.send_signal(signal.SIGHUP)
        harness.wait_until(lambda: os.path.exists(self.audit), "a new file")
        self.holdfast.json("acquire", "after")
        self.wait_line(lambda line: line.get("resource") == "after", "a line in the new file")
        self.assertFalse(any(line.get("resource") == "after" for line in self.lines(moved)))
        self.assertFalse(any(line.get("resource") == "before" for line in self.lines()))
        self.assertEqual(os.stat(self.audit).st_mode & 0o777, 0o600)


class UncleanStop(harness.TestCase):
    def merge(self, *paths):
        answer = harness.run("audit", "merge", *paths)
        self.assertEqual(answer.code, 0, answer)
        return [json.loads(line) for line in answer.out.splitlines()]

    def story(self, *paths):
        """The names of the granted locks, and the causes of the gaps between them."""
        return [line["cause"] if line["kind"] == "gap" else line["resource"] for line in self.merge(*paths)
                if line["kind"] == "gap" or line["verb"] == "ACQUIRE"]

    def acquire(self, service, name, audit):
        service.json("acquire", name)
        harness.wait_until(lambda: f'"resource":"{name}"' in pathlib.Path(audit).read_text(), f"{name} in {audit}")

    def test_a_kill_leaves_a_gap_and_a_stop_does_not(self):
        os.symlink(self.path("target"), self.path("link"))
        for name in ("file", "link"):
            with self.subTest(name):
                audit = self.path(name)
                server = self.server("--audit-log", audit, name=f"{name}-data")
                self.acquire(server, "a", audit)
                server.restart()
                self.acquire(server, "b", audit)
                self.assertEqual(server.stop(), 0)
                server.start()
                self.acquire(server, "c", audit)
                self.assertEqual(self.story(audit), ["a", "UNCLEAN_STOP", "b", "c"])

    def test_what_a_power_cut_leaves_can_be_merged_before_and_after_the_next_start(self):
        line = b'{"time":"2026-01-01T00:00:00.000Z","kind":"denied","verb":"Break"}\n'
        for number, tail in enumerate((line[:30], bytes(5000), line[:30] + bytes(4096) + line[9:] + line + line[:9])):
            with self.subTest(number):
                audit = self.path(f"audit-{number}")
                server = self.server("--audit-log", audit, name=f"data-{number}")
                self.acquire(server, "a", audit)
                server.kill()
                with open(audit, "ab") as file:
                    file.write(tail)
                self.assertEqual(self.story(audit), ["a"])
                server.start()
                self.acquire(server, "b", audit)
                self.assertEqual(self.story(audit), ["a", "UNCLEAN_STOP", "b"])

    def test_a_gap_keeps_its_place_if_the_clock_went_back(self):
        lines = [{"time": "2031-01-01T00:00:00.000Z", "kind": "command", "index": 1},
                 {"time": "2026-01-01T00:00:00.000Z", "kind": "gap", "cause": "UNCLEAN_STOP", "dropped": 9},
                 {"time": "2026-01-01T00:00:01.000Z", "kind": "command", "index": 5}]
        pathlib.Path(self.path("audit")).write_text("".join(json.dumps(line) + "\n" for line in lines))
        self.assertEqual(self.merge(self.path("audit")), lines)

    def test_a_killed_node_marks_its_log_and_the_others_have_its_lines(self):
        cluster = Cluster()
        self.addCleanup(cluster.close)
        logs = [self.path(f"audit-{number}") for number in range(3)]
        for node, log in zip(cluster.nodes, logs):
            node.stop()
            node.words = (*node.words, "--audit-log", log)
            node.start()
            harness.wait_until(cluster._has_formed, cluster.logged)
        killed = cluster.wait_leader()
        self.acquire(cluster, "a", logs[killed])
        cluster.nodes[killed].kill()
        self.acquire(cluster, "b", logs[cluster.wait_leader(but=killed)])
        cluster.nodes[killed].start()
        harness.wait_audit(logs[killed], lambda line: line["kind"] == "gap", "the gap")
        self.assertEqual(self.story(*logs), ["a", "UNCLEAN_STOP", "b"])


if __name__ == "__main__":
    harness.main()
