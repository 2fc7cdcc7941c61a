"""`holdfast verify`: green on a service that keeps its promises, also while it dies; red for each rule
on a history that was tampered with."""

import copy
import json
import os
import signal
import xml.etree.ElementTree

from lib import harness

RULES = ["I1", "I2", "I3", "I4", "I6", "I7", "I8", "session", "election", "linearizable"]
SHARED_RULES = ["mode", "compatibility", "limit", "slot", "order", "fence"]
SECOND = 1_000_000_000


class Verify(harness.TestCase):
    def verify(self, server, *words, code=0, timeout=120):
        answer = server.run("verify", "--ttl", "1s", "--quiet", "-o", "json", *words, timeout=timeout)
        self.assertEqual(answer.code, code, answer)
        return answer.json

    def assert_nothing_is_held(self, server, prefix):
        def free():
            return not [row for row in server.json("list", prefix)["resources"] if row["state"] == "TAKEN"]
        harness.wait_until(free, f"nothing is held below {prefix}", 10)

    def test_a_server_that_keeps_its_promises(self):
        server = self.server()
        paths = [self.path(name) for name in ("history.jsonl", "report.json", "plot.svg")]
        report = self.verify(server, "--duration", "6s", "--history", paths[0], "--json", paths[1],
                             "--plot", paths[2], "--prefix", "my/checks", "--seed", "7", "--shared")
        self.assertEqual((report["verdict"], report["violations"]), ("SOUND", []))
        self.assertEqual([rule["rule"] for rule in report["rules"]], RULES + SHARED_RULES)
        for rule in report["rules"]:
            self.assertGreater(rule["checked"], 0, rule)
        self.assertGreater(report["grants"], 100)
        self.assertGreater(report["shared_grants"], 20)
        self.assertNotIn("shared_not_checked", report)
        self.assertGreater(report["without_answer"], 0)
        self.assertGreater(report["late_writes_refused"], 0)
        self.assertEqual((report["limit_reached"], report["stopped"], report["unresolved"]), (False, False, 0))
        self.assertTrue(report["prefix"].startswith("my/checks/"))
        self.assert_nothing_is_held(server, report["prefix"])
        with open(paths[1], encoding="utf-8") as file:
            self.assertEqual(json.load(file), report)
        picture = xml.etree.ElementTree.parse(paths[2]).getroot()
        self.assertGreater(len(picture.findall("{http://www.w3.org/2000/svg}rect")), 50)

        again = harness.run("verify", "--check", paths[0])
        self.assertEqual(again.code, 0, again)
        self.assertIn(f"\n{report['shared_grants']} of the grants were shared\n\nSOUND\n", again.out)

    def test_shared_locks_are_checked_unless_they_are_left_out(self):
        server = self.server()
        self.assertGreater(self.verify(server, "--duration", "1s")["shared_grants"], 0)
        report = self.verify(server, "--duration", "1s", "--no-shared")
        self.assertEqual((report["shared_grants"], report["shared_not_checked"]), (0, "--no-shared was given"))
        self.assertEqual([rule["rule"] for rule in report["rules"]], RULES)

    def test_a_server_that_is_killed(self):
        server = self.server()
        history = self.path("history.jsonl")
        running = server.background("verify", "--ttl", "1s", "--duration", "9s", "-o", "json", "--quiet",
                                    "--history", history, "--shared")
        self.addCleanup(running.close)

        def granted():
            return server.json("status")["fencing_token"]
        for _ in range(3):
            before = int(granted())
            harness.wait_until(lambda least=before + 20: int(granted()) > least, "more grants")
            server.restart()
        answer = running.wait(timeout=120)
        self.assertEqual(answer.code, 0, answer)
        self.assertEqual(answer.json["verdict"], "SOUND")
        self.assertGreater(answer.json["without_answer"] + answer.json["not_done"], 0)
        self.assertEqual(answer.json["unresolved"], 0)
        self.assertGreater(answer.json["shared_grants"], 0)
        self.assert_nothing_is_held(server, answer.json["prefix"])

    def test_the_limit_of_operations_is_said(self):
        report = self.verify(self.server(), "--duration", "60s", "--max-operations", "150")
        self.assertIs(report["limit_reached"], True)
        self.assertLess(report["duration_ms"], 50_000)
        self.assertEqual(report["verdict"], "SOUND")

    def test_ctrl_c_ends_it_with_its_report(self):
        server = self.server()
        running = server.background("verify", "--duration", "10m", "-o", "json", "--quiet")
        self.addCleanup(running.close)
        harness.wait_until(lambda: int(server.json("status")["fencing_token"]) > 20, "grants")
        running.send(signal.SIGINT)
        answer = running.wait(timeout=60)
        self.assertEqual(answer.code, 0, answer)
        self.assertEqual((answer.json["stopped"], answer.json["verdict"]), (True, "SOUND"))

    def test_no_server_to_be_had(self):
        answer = harness.run("verify", "--endpoints", f"127.0.0.1:{harness.free_port()}", "--timeout", "1s",
                             "-o", "json")
        self.assert_error(answer, 69)

    def test_bad_input(self):
        server = self.server()
        for words, field in ((("--clients", "0"), "clients"), (("--resources", "10001"), "resources"),
                             (("--duration", "10ms"), "duration"), (("--ttl", "150ms"), "ttl"),
                             (("--max-operations", "1"), "max-operations"), (("--prefix", "\t"), "resource"),
                             (("--prefix", "x" * 300), "prefix")):
            answer = server.run("verify", *words, "-o", "json")
            self.assert_error(answer, 64)
            self.assertEqual(answer.json["error"]["field"], field, answer)
        path = self.path("history.jsonl")
        self.assert_error(harness.run("verify", "--check", path, "-o", "json"), 64)
        with open(path, "w", encoding="utf-8") as file:
            file.write('{"holdfast_history":1}\n{"kind":"acquire"}\n')
        answer = harness.run("verify", "--check", path, "-o", "json")
        self.assert_error(answer, 64)
        self.assertIn("line 2", answer.json["error"]["message"])
        self.assertEqual(answer.json["error"]["field"], "invoked_ns")
        unwritable = os.path.join(self.folder, "no", "such", "folder.json")
        with open(path, "w", encoding="utf-8") as file:
            file.write('{"holdfast_history":1}\n')
        self.assertEqual(harness.run("verify", "--check", path, "--json", unwritable).code, 69)


class Tampered(harness.TestCase):
    """One history of a real run; each test breaks one rule in it."""

    def setUp(self):
        super().setUp()
        path = self.path("history.jsonl")
        answer = self.server().run("verify", "--ttl", "1s", "--duration", "5s", "--quiet", "--history", path,
                                   "--shared", timeout=60)
        self.assertEqual(answer.code, 0, answer)
        with open(path, encoding="utf-8") as file:
            self.header, *self.ops = map(json.loads, file)
        self.end = max(op["invoked_ns"] for op in self.ops) + 3600 * SECOND

    def find(self, kind, answer="yes", **fields):
        """Recorded operations, in order of their questions. Those on shared resources are left out."""
        found = [op for op in self.ops if op["kind"] == kind and op["answer"] == answer
                 and "/shared/" not in op.get("resource", "")
                 and all(op.get(name) == value for name, value in fields.items())]
        return sorted(found, key=lambda op: op["invoked_ns"])

    def later(self, op, **changes):
        """A copy of an operation, an hour after the run."""
        copied = {**copy.deepcopy(op), "invoked_ns": self.end, "answered_ns": self.end + 1, **changes}
        copied.pop("sent_ns", None)
        self.end += SECOND
        return copied

    def judge(self):
        path = self.path("tampered.jsonl")
        with open(path, "w", encoding="utf-8") as file:
            for line in (self.header, *self.ops):
                file.write(json.dumps(line) + "\n")
        plot = self.path("tampered.svg")
        answer = harness.run("verify", "--check", path, "--plot", plot, "-o", "json")
        self.assertEqual(answer.code, 1, answer)
        self.assertEqual(answer.json["verdict"], "VIOLATED")
        with open(plot, encoding="utf-8") as file:
            self.picture = file.read()
        return {rule["rule"] for rule in answer.json["rules"] if rule["violated"] > 0}

    def assert_red(self, tamper, rule):
        before = copy.deepcopy(self.ops)
        with self.subTest(rule):
            tamper()
            violated = self.judge()
            self.assertIn(rule, violated)
            self.assertTrue(f">{rule}</text>" in self.picture, "not in the picture")
        self.ops = before

    def test_each_rule_goes_red(self):
        for rule in RULES + SHARED_RULES:
            self.assert_red(getattr(self, f"break_{rule}"), rule)

    def break_I1(self):
        for renewal in self.find("renew"):
            grants = self.find("acquire", lease=renewal["lease"])
            gap = renewal["invoked_ns"] - grants[0]["answered_ns"]
            if gap > 10:
                self.ops.append({**grants[0], "request_id": "another", "lease": "another",
                                 "token": str(10**9), "invoked_ns": grants[0]["answered_ns"] + 1,
                                 "sent_ns": grants[0]["answered_ns"] + 1,
                                 "answered_ns": renewal["invoked_ns"] - 1})
                return
        self.fail("no renewal")

    def break_I2(self):
        grant = self.find("acquire")[-1]
        self.ops.append(self.later(grant, request_id="another", lease="another", token="1"))

    def break_I3(self):
        self.find("write", answer="no")[-1]["answer"] = "yes"

    def break_I4(self):
        release = self.find("release")[0]
        renewal = self.find("renew")[0]
        self.ops.append(self.later(renewal, lease=release["lease"], resource=release["resource"]))

    def break_I6(self):
        grant = self.find("acquire")[0]
        self.ops.append({**grant, "lease": "another", "token": str(10**9)})

    def break_I7(self):
        renewal = self.find("renew")[0]
        grant = self.find("acquire", lease=renewal["lease"])[0]
        self.ops = [op for op in self.ops if op.get("lease") != renewal["lease"]
                    and not (op["kind"] == "cancel" and op.get("request_id") == grant["request_id"])]
        grant.pop("session", None)
        refusal = {**renewal, "answer": "no", "cause": "EXPIRED",
                   "invoked_ns": grant["answered_ns"], "answered_ns": grant["answered_ns"] + 1}
        refusal.pop("remaining_ns", None)
        refusal.pop("sent_ns", None)
        self.ops += [grant, refusal]

    def break_I8(self):
        write = self.find("write", checked=True)[0]
        self.ops.append(self.later(write))

    def break_session(self):
        keepalive = self.find("keepalive", answer="no")[0]
        self.ops.append(self.later(keepalive, answer="yes"))

    def break_election(self):
        tokens = [op for op in self.find("observe") if "token" in op]
        tokens[0]["token"] = str(10**9)

    def break_linearizable(self):
        refusal = self.find("acquire", answer="no", refusal="HELD")[0]
        self.ops.append(self.later(refusal, request_id="another", resource="nobody/was/here"))

    def grant_with_slot(self):
        return next(op for op in self.ops if "slot" in op and "remaining_ns" in op)

    def add_reader(self, number, **changes):
        """Adds a grant of slot 0 of 9 after the run, which is held for an hour, and returns it."""
        token = str(10**9 + number)
        grant = self.later(self.grant_with_slot(), request_id=token, lease=token, token=token, slot_token=token,
                           generation=str(10**9), limit=9, granted_limit=9, slot=0, remaining_ns=3600 * SECOND)
        grant.pop("session", None)
        grant.update(changes)
        self.ops.append(grant)
        return grant

    def break_mode(self):
        self.grant_with_slot()["limit"] += 1

    def break_compatibility(self):
        reader = self.add_reader(0)
        self.ops.append(self.later(self.find("acquire")[0], resource=reader["resource"], request_id="another",
                                   lease="another", token=str(10**9 + 1)))

    def break_limit(self):
        self.add_reader(0, limit=1, granted_limit=1)
        self.add_reader(1, slot=1)

    def break_slot(self):
        self.add_reader(0)
        self.add_reader(1)

    def break_order(self):
        seen = next(op for op in self.ops if op["kind"] == "seen-waiting")
        writer = self.later(self.find("acquire", answer="no")[0], resource=seen["resource"], request_id="writer",
                            refusal="WAIT_TIMEOUT")
        self.ops += [writer, self.later(seen, request_id="writer")]
        for number in range(3):
            self.add_reader(number, slot=number, resource=seen["resource"])
            self.ops.append(self.later(seen, request_id="writer"))
        writer["answered_ns"] = self.end

    def break_fence(self):
        self.add_reader(0, generation="1")


if __name__ == "__main__":
    harness.main()
