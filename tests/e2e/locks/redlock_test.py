"""Tests `holdfast redlock` over real Redis masters, and the tokens that Holdfast allots for it."""

import contextlib
import hashlib
import shutil
import signal
import socket
import time
import unittest

from lib import harness
from quota.agent_test import Peer

TTL = 3
MASTERS = []  # The tests share them, because each must run for a TTL before it has a vote.


def read(file):
    """Reads a reply. Returns text, None for a nil, or a dictionary for an array of pairs."""
    kind, line = file.read(1), file.readline().decode().strip()
    if kind == b"*":
        return {read(file): read(file) for _ in range(int(line) // 2)}
    return line if kind != b"$" else None if line == "-1" else file.read(int(line) + 2)[:-2].decode()


def call(port, command):
    with socket.create_connection(("127.0.0.1", port), harness.DEADLINE) as wire, wire.makefile("rb") as file:
        wire.sendall(command.encode() + b"\r\n")
        return read(file)


class Master:
    def __init__(self, add_cleanup, *words):
        self.port, self.words, self.add_cleanup = harness.free_port(), words, add_cleanup
        self.url = f"redis://127.0.0.1:{self.port}"
        self.start()

    def start(self):
        self.redis = harness.Background(["--bind", "127.0.0.1", "--port", str(self.port), "--save", "",
                                         "--dbfilename", "none.rdb", *self.words], program="redis-server")
        self.add_cleanup(self.redis.close)
        self.redis.wait_line(lambda line: "Ready to accept" in line, "Redis is ready")

    def __call__(self, command):
        return call(self.port, command)

    def has_a_vote(self):
        return int(self("INFO server").partition("uptime_in_seconds:")[2].split()[0]) - 1 > TTL * 1.05


def setUpModule():
    if shutil.which("redis-server") is None:
        raise unittest.SkipTest("there is no redis-server")
    MASTERS.extend(Master(unittest.addModuleCleanup) for _ in range(3))


def absent():
    return f"redis://127.0.0.1:{harness.free_port()}"


@contextlib.contextmanager
def paused(process):
    harness.pause(process)
    try:
        yield
    finally:
        process.send_signal(signal.SIGCONT)


class RedlockTest(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.resp, self.http = harness.free_port(), f"127.0.0.1:{harness.free_port()}"
        self.holdfast = self.server("--resp", f"127.0.0.1:{self.resp}", "--http", self.http)
        self.name = self.id().rpartition(".")[2]
        self.urls = [master.url for master in MASTERS]

    def post(self, target, **body):
        with contextlib.closing(Peer(self.http)) as peer:
            return peer.post(target, body)

    def start(self, *options, command=("printenv", "HOLDFAST_FENCE"), urls=None, ttl=TTL):
        started = harness.Background([
            "redlock", self.name, "--endpoints", self.holdfast.address, "--redis", ",".join(urls or self.urls),
            "--longest-ttl", f"{ttl}s", *options, "--", *command])
        self.addCleanup(started.close)
        return started

    def ends(self, started, code, says=""):
        answer = started.wait()
        self.assertEqual(answer.code, code, answer)
        self.assertIn(says, answer.err)
        return answer

    def token(self, started):
        return int(self.ends(started, 0).out.removesuffix("@" + self.name))

    def refused(self, started, code, says=""):
        answer = self.ends(started, code, says)
        self.assertEqual(answer.out, "", "the command has run")
        self.assertNotIn("secret", answer.err)


class Beginnings(RedlockTest):
    """These tests need no vote from the shared masters, so they run while those wait out their first TTL."""

    def test_allotted_tokens_rise_over_kills(self):
        tokens = []
        for name in "abc":
            tokens.append(self.holdfast.json("acquire", name, "--ttl", "1m")["fencing_token"])
            self.assertIn("refused", self.post("/v1/locks/allot-token", resource=name).json)
            self.assertEqual(call(self.resp, f"HOLDFAST.ALLOT {name}")["outcome"], "HELD")
            tokens.append(call(self.resp, "HOLDFAST.ALLOT free")["fencing_token"])
            tokens.append(self.post("/v1/locks/allot-token", resource="free").json["fencing_token"])
            self.holdfast.restart()
        self.assertEqual(list(map(int, tokens)), sorted(set(map(int, tokens))))
        self.assertEqual(self.post("/v1/locks/allot-token", resource="").status, 400)
        self.assertIn("INVALIDARG", call(self.resp, "HOLDFAST.ALLOT"))

    def test_bad_input(self):
        good = self.urls[0].replace("//", "//:secret@")
        for url in (good.replace("redis", "rediss"), good.replace("redis", "http"), good + "0", good + "/x",
                    "redis://:secret@", "redis://:secret", ",".join([good] * 16)):
            self.refused(self.start(urls=[url]), 64)
        for options in (("--ttl", "4s"), ("--ttl", "10ms"), ("--redis-timeout", "0s"), ("--stop-time", "3s")):
            self.refused(self.start(*options), 64)
        self.assertEqual(self.holdfast.run("redlock", "a", "--", "true").code, 64)

    def test_wrong_passwords(self):
        url = Master(self.addCleanup, "--requirepass", "right").url
        self.refused(self.start("--wait", "1h", urls=[url]), 77, "NOAUTH")
        self.refused(self.start("--wait", "1h", urls=[url.replace("//", "//:secret@")]), 77, "WRONGPASS")

    def test_a_password_that_the_master_repeats_is_not_shown(self):
        url = Master(self.addCleanup, "--rename-command", "AUTH", "").url
        self.refused(self.start(urls=[url.replace("//", "//:secret@")]), 69)

    def test_a_restarted_master_stays_out(self):
        master = Master(self.addCleanup)
        self.refused(self.start(urls=[master.url], ttl=600), 69, "vote does not count")
        self.assertEqual(master(f"SET {self.name} other NX"), "OK")
        master("CONFIG RESETSTAT")
        waiter = self.start("--wait", "1m", urls=[master.url])
        harness.wait_until(lambda: "cmdstat_set:" in master("INFO commandstats"), "it has tried")
        master.redis.close()
        restarted = time.monotonic()
        master.start()
        self.token(waiter)
        self.assertGreaterEqual(time.monotonic() - restarted, TTL * 1.05)


class Locks(RedlockTest):
    def setUp(self):
        super().setUp()
        harness.wait_until(lambda: all(master.has_a_vote() for master in MASTERS), "the masters have votes")

    def keys(self):
        return sum(int(master(f"EXISTS {self.name}")) for master in MASTERS)

    def hold(self, **options):
        """Starts a holder. The first line of its output is its fence."""
        holder = self.start(command=("sh", "-c", "printenv HOLDFAST_FENCE; exec tail -f /dev/null"), **options)
        holder.wait_line(bool, "the command runs")
        return holder

    def assert_fenced_off(self, holder, **options):
        """Checks that after a successor has written, a delayed write of the holder is refused."""
        check = ("fence", "check", self.path("report"))
        self.ends(self.start("--wait", "1m", command=(harness.BINARY, *check), **options), 0)
        late = harness.run(*check, "--", "echo", "written", env={"HOLDFAST_FENCE": holder.lines[0]})
        self.assertEqual((late.code, late.out), (76, ""), late)
        self.assertIn("FENCE_STALE", late.err)

    def test_tokens_rise_and_keys_are_released(self):
        first = self.token(self.start())
        self.assertLess(self.keys(), 2)
        answer = self.ends(self.start(command=("sh", "-c", "echo $HOLDFAST_FENCING_TOKEN; exit 7")), 7)
        self.assertGreater(int(answer.out), first)
        self.refused(self.start(command=(self.path("absent"),)), 127)
        self.assertLess(self.keys(), 2)

    def test_the_fence_names_the_key_in_a_spelling_that_fits(self):
        for self.name, fence in (("Pay%41", "%50ay%2541"), ("я" * 100, "я" * 100),
                                 ("я" * 512, "sha256:" + hashlib.sha256("я".encode() * 512).hexdigest())):
            started = self.start(command=("printenv", "HOLDFAST_RESOURCE", "HOLDFAST_FENCE"))
            self.assertRegex(self.ends(started, 0).out, f"^{self.name}\n[0-9]+@{fence}$")

    def test_a_plain_client_keeps_it_out(self):
        for master in MASTERS[:2]:
            master(f"SET {self.name} plain NX PX 600000")
        self.refused(self.start(), 75)
        self.refused(self.start("--wait", "200ms", "--conflict-exit-code", "9"), 9)
        MASTERS[0]("CONFIG RESETSTAT")
        waiter = self.start("--wait", "1m")
        harness.wait_until(lambda: "cmdstat_set:" in MASTERS[0]("INFO commandstats"), "it has tried")
        self.assertEqual((waiter.lines, MASTERS[0](f"DEL {self.name}")), ([], "1"))
        self.token(waiter)
        self.assertEqual(MASTERS[1](f"GET {self.name}"), "plain")

    def test_it_keeps_a_plain_client_out_beyond_the_ttl_without_holdfast(self):
        holder = self.hold()
        harness.wait_until(lambda: self.keys() == 3, "all have the key")
        self.holdfast.kill()
        MASTERS[0](f"SET timer 1 PX {TTL * 1000}")
        harness.wait_until(lambda: MASTERS[0]("GET timer") is None, "a ttl is over")
        self.assertEqual([master(f"SET {self.name} plain NX") for master in MASTERS], [None] * 3)
        holder.send(signal.SIGTERM)
        self.ends(holder, 128 + signal.SIGTERM)
        self.assertLess(self.keys(), 2)

    def test_it_takes_a_majority(self):
        self.token(self.start(urls=[absent(), *self.urls[1:]]))
        self.refused(self.start(urls=[absent(), absent(), self.urls[2]]), 69, "no majority of 3")
        self.assertEqual(self.keys(), 0)
        with paused(MASTERS[0].redis.process):
            self.token(self.start())
            with paused(MASTERS[1].redis.process):
                self.refused(self.start("--redis-timeout", "100ms"), 69, "of 3")

    def test_one_master_has_one_vote(self):
        self.refused(self.start(urls=[self.urls[0], self.urls[0] + "/1", absent()]), 64, "the same Redis")

    def test_one_url_twice_is_bad_input(self):
        self.refused(self.start(urls=[self.urls[0], *self.urls[:2]]), 64)

    def test_user_password_and_database_from_the_environment(self):
        master = MASTERS[0]
        master("ACL SETUSER bill on >se,cr@t ~* +@all")
        master(f"SET {self.name} other")
        answer = self.holdfast.run("redlock", self.name, "--longest-ttl", f"{TTL}s", "--", "true",
                                   env={"HOLDFAST_REDIS": master.url.replace("//", "//bill:se%2Ccr%40t@") + "/5"})
        self.assertEqual(answer.code, 0, answer)
        self.refused(self.start(urls=[master.url + "/99"]), 69, "out of range")

    def test_no_token_no_lock(self):
        self.urls.pop()  # With two masters, both must respond.
        self.holdfast.json("acquire", self.name, "--ttl", "1m")
        self.refused(self.start(), 75)
        self.assertEqual(self.keys(), 0)
        self.holdfast.kill()
        self.refused(self.start("--timeout", "200ms"), 69, "no fencing token")
        self.assertEqual(self.keys(), 0)

    def test_a_signal_before_the_token(self):
        with paused(self.holdfast.process):
            waiter = self.start("--wait", "1m")
            harness.wait_until(lambda: self.keys() == 3, "it has the keys")
            waiter.send(signal.SIGTERM)
            self.refused(waiter, 128 + signal.SIGTERM)
            self.assertLess(self.keys(), 2)

    def test_a_pause_before_the_token(self):
        with contextlib.ExitStack() as stack:
            with paused(self.holdfast.process):
                late = self.start(ttl=2)
                harness.wait_until(lambda: self.keys() == 3, "it has the keys")
                stack.enter_context(paused(late.process))
            self.token(self.start("--wait", "1m"))
        self.refused(late, 69)

    def test_a_pause_after_the_token(self):
        holder = self.hold()
        with paused(holder.process):
            self.assert_fenced_off(holder)
        self.ends(holder, 76)

    def test_the_clock_of_a_master_jumps(self):
        """Each client reaches two masters, and the master that they share expires the key early."""
        holder = self.hold(urls=[*self.urls[:2], absent()])
        MASTERS[1](f"PEXPIRE {self.name} 0")
        self.assert_fenced_off(holder, urls=[absent(), *self.urls[1:]])
        self.ends(holder, 76)


if __name__ == "__main__":
    harness.main()
