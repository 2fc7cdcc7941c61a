"""The wall clock jumps by an hour either way, on the server and on clients, and nothing happens. The boot
clock goes on while a machine is suspended: what that ends for a client is over when it wakes."""

import datetime
import json
import os
import pathlib
import shutil
import signal
import struct
import subprocess
import time

from lib import harness
from lib.cluster import Cluster

SHIM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "wall_clock_shim.c")
HOUR = 3600
YEAR = 365 * 24 * HOUR


class Clock(harness.TestCase):
    def setUp(self):
        super().setUp()
        compiler = shutil.which("cc") or shutil.which("gcc")
        if compiler is None:
            self.skipTest("there is no C compiler for the library that shifts the clock")
        self.library = self.path("shim.so")
        subprocess.run([compiler, "-shared", "-fPIC", "-O1", "-o", self.library, SHIM, "-ldl"], check=True)
        self.shift_file = self.path("shift")
        self.jump(0)

    def jump(self, seconds):
        """Every process under the shim sees it at once."""
        if not os.path.exists(self.shift_file):
            with open(self.shift_file, "wb") as file:
                file.write(struct.pack("q", seconds))
            return
        with open(self.shift_file, "r+b", buffering=0) as file:
            file.write(struct.pack("q", seconds))

    def env(self, **more):
        return {"LD_PRELOAD": self.library, "WALL_CLOCK_SHIFT_FILE": self.shift_file, **more}

    def wall_of_server(self, holdfast):
        """What the server takes for the time, in seconds from ours."""
        name = f"probe/{os.urandom(4).hex()}"
        holdfast.json("acquire", name)
        since = holdfast.json("describe", name)["holder"]["since"]
        seconds = time.mktime(time.strptime(since[:19], "%Y-%m-%dT%H:%M:%S")) - time.timezone
        return seconds - time.time()

    def test_fifty_machines_around_the_full_hour_run_a_job_once(self):
        holdfast = self.server(env=self.env())
        full_hour = HOUR - int(time.time()) % HOUR + HOUR
        jobs = []
        for machine in range(50):
            own_shift = self.path(f"shift-{machine}")
            with open(own_shift, "wb") as file:
                file.write(struct.pack("q", full_hour + machine % 11 - 5))
            self.jump(full_hour + (-10 if machine < 25 else 5))
            jobs.append(self.background(holdfast, "lock", "job", "--once-per", "1h", "--", "echo", "ran",
                                        env=self.env(WALL_CLOCK_SHIFT_FILE=own_shift)))
            if machine == 24:
                harness.wait_until(lambda: any(job.lines for job in jobs), "a run before the full hour")
        answers = [job.wait() for job in jobs]
        self.assertEqual(sorted((answer.code, answer.out) for answer in answers), [(0, "")] * 49 + [(0, "ran")])
        # A clock that was once far ahead does not freeze the periods.
        for shift in (1000 * HOUR, HOUR):
            self.jump(full_hour + shift)
            self.assertEqual(holdfast.run("lock", "job", "--once-per", "1h", "--", "echo", "ran").out, "ran\n")

    def jump_to(self, text):
        self.jump(round(datetime.datetime.fromisoformat(text).timestamp() - time.time()))

    def test_a_takeover_after_midnight_keeps_its_day(self):
        holdfast = self.server(env=self.env())
        job = ("lock", "job", "--once-per", "1d", "--", "sh", "-c")
        os.mkfifo(self.path("fail"))
        self.jump_to("2031-05-01T23:50:00+00:00")
        first = self.background(holdfast, *job, 'echo "$HOLDFAST_RUN_KEY"; cat "$0"; exit 1', self.path("fail"))
        key = first.wait_line(lambda line: "PT86400S" in line, "the first run")
        second = self.background(holdfast, *job, 'echo "$HOLDFAST_RUN_KEY"')
        harness.wait_until(lambda: holdfast.json("describe", "job")["queue_length"], "the second machine waits")
        self.jump_to("2031-05-02T00:05:00+00:00")
        with open(self.path("fail"), "w", encoding="ascii"):
            pass
        self.assertEqual(second.wait().out.strip(), key.strip())
        self.assertEqual(holdfast.run(*job, 'echo "$HOLDFAST_RUN_KEY"').out, "2031-05-02T00:00:00Z/PT86400S\n")

    def test_a_local_day_runs_when_summer_time_begins_and_a_day_of_utc_says_why_it_does_not(self):
        holdfast = self.server(env=self.env())
        for midnight in ("2031-03-30T00:00:01+00:00", "2031-03-31T00:00:01+01:00"):
            self.jump_to(midnight)
            local = holdfast.run("lock", "local", "--once-per", "day", "--time-zone", "Europe/London", "--",
                                 "sh", "-c", 'echo "$HOLDFAST_RUN_KEY"')
            self.assertEqual(local.out, midnight[:10] + "\n")
            utc = holdfast.run("lock", "utc", "--once-per", "1d", "--", "true", env=self.env(TZ="Europe/London"))
        self.assertIn("--once-per day --time-zone", utc.err)

    def test_jumps_on_the_server(self):
        holdfast = self.server(env=self.env())
        self.assertLess(abs(self.wall_of_server(holdfast)), 60)
        holdfast.json("namespace", "set", "default", "--lock-delay", "0s")
        lease = holdfast.json("acquire", "a", "--ttl", "1m")
        for shift in (HOUR, -HOUR, 0):
            begin = time.monotonic()
            short = holdfast.json("acquire", f"short/{shift}", "--ttl", "2s")
            waiter = self.background(holdfast, "acquire", f"short/{shift}", "--wait", "20s", "-o", "json")
            bounded = self.background(holdfast, "acquire", "a", "--wait", "1s", "-o", "json")
            harness.wait_until(lambda: holdfast.json("status")["waiters"] == 2, "two waiters")
            self.jump(shift)
            refused = bounded.wait()  # a bounded wait ends in time
            self.assertEqual((refused.code, refused.json["outcome"]), (75, "WAIT_TIMEOUT"), refused)
            granted = waiter.wait()
            lasted = time.monotonic() - begin
            self.assertEqual(granted.code, 0, granted)
            self.assertGreater(int(granted.json["fencing_token"]), int(short["fencing_token"]))
            self.assertTrue(2.0 <= lasted < 12.0, f"a lease of 2 s lasted {lasted} s")
            renewed = holdfast.json("renew", "a", "--lease-id", lease["lease_id"])
            self.assertTrue(59_000 < renewed["remaining_ms"] <= 60_000, renewed)
            if shift > 0:
                self.assertGreater(self.wall_of_server(holdfast), HOUR - 60)  # the shim works
        holdfast.restart()
        self.assertEqual(holdfast.json("describe", "a")["holder"]["lease_fp"], lease["lease_fp"])

    def assert_times_are_off_by(self, shift, service, audit):
        name = f"probe/{os.urandom(4).hex()}"
        grant = service.json("acquire", name)
        line, = harness.wait_audit(audit, lambda line: line.get("resource") == name, "the grant")
        for text in (grant["expires_at"], line["time"], service.json("describe", name)["holder"]["since"]):
            self.assertAlmostEqual(datetime.datetime.fromisoformat(text).timestamp(), time.time() + shift, delta=600)

    def test_times_follow_a_corrected_clock(self):
        audit = self.path("audit")
        holdfast = self.server("--audit-log", audit, env=self.env())
        for restarts in (False, True):
            for shift in (YEAR, 0, -YEAR, 0):
                if restarts:
                    holdfast.stop()
                self.jump(shift)
                if restarts:
                    holdfast.start()
                self.assert_times_are_off_by(shift, holdfast, audit)

    def test_times_follow_the_clock_of_the_next_leader(self):
        cluster = Cluster()
        self.addCleanup(cluster.close)
        for number, node in enumerate(cluster.nodes):
            node.stop()
            node.words, node.env = (*node.words, "--audit-log", self.path(f"audit-{number}")), self.env()
            node.start()
            harness.wait_until(cluster._has_formed, cluster.logged)
        cluster.json("feature-level", "8", "--timeout", "20s")
        first = cluster.wait_leader()
        self.jump(YEAR)
        self.assert_times_are_off_by(YEAR, cluster, self.path(f"audit-{first}"))
        cluster.nodes[first].kill()
        self.jump(0)
        self.assert_times_are_off_by(0, cluster, self.path(f"audit-{cluster.wait_leader(but=first)}"))

    def test_no_jump_deletes_an_audit_file(self):
        logs = pathlib.Path(self.path("logs"))
        logs.mkdir()
        holdfast = self.server("--audit-log", str(logs / "audit"), "--set", "audit_file_bytes=32MiB",
                               "--set", "audit_keep_for=365d", env=self.env())
        holdfast.json("acquire", "payroll")
        harness.wait_audit(logs / "audit", lambda line: line.get("resource") == "payroll", "the grant")
        kept = set()
        for years, restarts in ((2, False), (-2, False), (0, False), (3, True), (-3, True), (4, True)):
            if restarts:
                holdfast.kill()
            self.jump(years * YEAR)
            if restarts:
                holdfast.start()
            holdfast.json("acquire", f"at/{years}")
            # Each jump ends the day, so the file is rotated. The pass that compresses it also deletes old files.
            harness.wait_until(lambda: set(logs.glob("audit.*.gz")) - kept, "a new file")
            before, kept = kept, set(logs.glob("audit.*.gz"))
            self.assertLessEqual(before, kept)
        holdfast.stop()
        self.assertIn("payroll", harness.run("audit", "merge", *map(str, logs.glob("audit*"))).out)

    def test_jumps_on_the_holder(self):
        holdfast = self.server()
        leader = self.background(holdfast, "elect", "main", "--value", "v", "--ttl", "2s", "-o", "json",
                                 env=self.env())
        leader.wait_line(lambda line: "LEADING" in line, "LEADING")
        token = holdfast.json("leader", "main")["fencing_token"]
        for shift in (HOUR, -HOUR):
            self.jump(shift)
            begin = time.monotonic()
            harness.wait_until(lambda: time.monotonic() - begin > 3, "a lease and a half")
            self.assertEqual(holdfast.json("leader", "main").get("fencing_token"), token)
        self.assertEqual([line for line in leader.lines if "LOST" in line], [])

    def test_jumps_on_a_waiter(self):
        holdfast = self.server()
        holdfast.json("acquire", "a", "--ttl", "1m")
        for shift in (HOUR, -HOUR):
            begin = time.monotonic()
            waiter = self.background(holdfast, "acquire", "a", "--wait", "1s", "-o", "json", env=self.env())
            harness.wait_until(lambda: holdfast.json("status")["waiters"] == 1, "it waits")
            self.jump(shift)
            refused = waiter.wait()
            lasted = time.monotonic() - begin
            self.assertEqual((refused.code, refused.json["outcome"]), (75, "WAIT_TIMEOUT"), refused)
            self.assertTrue(1.0 <= lasted < 4.0, f"a wait of 1 s lasted {lasted} s")

    def test_a_holder_whose_machine_was_suspended(self):
        """Its boot clock says so, and nothing else can: the service is stopped before it wakes."""
        holdfast = self.server()
        leader = self.background(holdfast, "elect", "main", "--value", "v", "--ttl", "1m", "-o", "json",
                                 env=self.env(SHIFT_BOOT_CLOCK="1"))
        leader.wait_line(lambda line: "LEADING" in line, "LEADING")
        holdfast.process.send_signal(signal.SIGSTOP)
        self.addCleanup(holdfast.process.send_signal, signal.SIGCONT)
        begin = time.monotonic()
        self.jump(61)
        lost = json.loads(leader.wait_line(lambda line: "LOST" in line, "LOST"))
        self.assertLess(time.monotonic() - begin, 1.0)
        self.assertEqual(lost["cause"], "EXPIRED")
        self.assertEqual(leader.wait().code, 76)

    def test_a_server_whose_machine_was_suspended(self):
        """State time moves on by one second at most, so that no lease of a live client ends early."""
        holdfast = self.server(env=self.env(SHIFT_BOOT_CLOCK="1"))
        lease = holdfast.json("acquire", "a", "--ttl", "30s")
        index = holdfast.json("status")["index"]
        self.jump(HOUR)
        harness.wait_until(lambda: holdfast.json("status")["index"] > index + 1, "two ticks")
        self.assertGreater(holdfast.json("status")["uptime_ms"], HOUR * 1000)  # the shim works
        holder = holdfast.json("describe", "a")["holder"]
        self.assertEqual(holder["lease_fp"], lease["lease_fp"])
        self.assertTrue(25_000 < holder["lease_left_ms"] <= 30_000, holder)
        renewed = holdfast.json("renew", "a", "--lease-id", lease["lease_id"])
        self.assertTrue(29_000 < renewed["remaining_ms"] <= 30_000, renewed)


if __name__ == "__main__":
    harness.main()
