"""Tests `holdfast` in scripts: where a command begins, the messages about it, an unavailable service, signals from
timeout(1), other users, pipes, and usage errors."""

import fcntl
import os
import re
import signal
import sys
import time
import unittest

from lib import harness, with_loopback
from lib.terminal import TerminalCase

# A program that waits for nothing ends within this many seconds.
SOON = 3.0


def is_suspended(pid: int) -> bool:
    with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as file:
        return file.read().rpartition(")")[2].split()[0] == "T"


class Commands(TerminalCase):
    def test_a_command_begins_at_the_first_word_of_its_own(self) -> None:
        for line, out in (("holdfast lock x echo hello", "hello\n"),
                          ("holdfast lock x --ttl 10s echo -n hello", "hello"),
                          ("holdfast lock --ttl 10s x -- echo -n hello", "hello"),
                          ("holdfast lock --ttl=10s -n default x echo -n hello", "hello"),
                          ("holdfast lock x echo --ttl -- hello", "--ttl -- hello\n"),
                          ("holdfast elect x --value me echo -n hello", "hello")):
            with self.subTest(line=line):
                answer = self.call(line)
                self.assertEqual((answer.code, answer.out, answer.err), (0, out, ""))

    def test_the_words_of_a_command_are_its_own(self) -> None:
        for line in ("holdfast lock x -- echo --json -n", "holdfast lock x echo --json -n"):
            with self.subTest(line=line):
                self.assertEqual(self.call(line).out, "--json -n\n")

    def test_a_refused_lock_ends_a_strict_script(self) -> None:
        self.take("held")
        answer = self.call("set -e; holdfast lock held -- echo ran; echo next")
        self.assertEqual((answer.code, answer.out), (75, ""), answer)
        self.assertIn("held is held by somebody", answer.err)
        answer = self.call("set -e; holdfast lock held -- echo ran || true; echo next")
        self.assertEqual((answer.code, answer.out), (0, "next\n"), answer)

    def test_timeout(self) -> None:
        answer = self.call("timeout 0.5 holdfast lock x -- sleep 60")
        self.assertEqual(answer.code, 124, answer)
        self.assertTrue(self.is_free())
        self.assertEqual(self.left("sleep"), [])

    def test_another_user(self) -> None:
        if os.geteuid() != 0:
            raise unittest.SkipTest("only root may become somebody else")
        os.chmod(self.folder, 0o755)
        other = "setpriv --reuid=65534 --regid=65534 --clear-groups"
        if "Permission denied" in self.call(f"{other} holdfast version").err:
            raise unittest.SkipTest("somebody else cannot run the program where it is")
        for line in (f"{other} holdfast lock x -- id -u", f"holdfast lock x -- {other} id -u"):
            answer = self.call(line)
            self.assertEqual((answer.code, answer.out, answer.err), (0, "65534\n", ""), line)
        for line in (f"{other} timeout 0.5 holdfast lock x -- sleep 60",
                     f"timeout 0.5 holdfast lock x -- {other} sleep 60"):
            self.assertEqual(self.call(line).code, 124, line)
            self.assertTrue(self.is_free(), line)
            self.assertEqual(self.left("sleep"), [], line)


class FullPipes(TerminalCase):
    def setUp(self) -> None:
        super().setUp()
        self.reader, self.writer = os.pipe()
        self.addCleanup(os.close, self.reader)
        fcntl.fcntl(self.writer, fcntl.F_SETPIPE_SZ, 4096)
        self.size = os.write(self.writer, b"x" * fcntl.fcntl(self.writer, fcntl.F_GETPIPE_SZ))

    def begin_into_it(self, line: str) -> harness.Background:
        """Starts a program whose standard output is the full pipe, so that its writes block."""
        return self.begin(f"bash -c \"exec {line} >/proc/{os.getpid()}/fd/{self.writer}\"")

    def rest(self) -> str:
        """Drains the pipe and returns everything after the filler."""
        os.close(self.writer)
        with os.fdopen(os.dup(self.reader), "rb") as file:
            return file.read()[self.size:].decode()

    def test_a_lock_is_kept(self) -> None:
        call = self.begin_into_it("holdfast lock x --ttl 1s -- sh -c 'echo one; echo two'")
        harness.wait_until(lambda: (self.describe().get("holder") or {}).get("held_for_ms", 0) > 1500,
                           "it outlives its ttl")
        self.assertEqual(self.rest(), "one\ntwo\n")
        self.assertEqual(call.wait().code, 0)

    def test_a_leader_resigns(self) -> None:
        call = self.begin_into_it("holdfast elect x --value me")
        harness.wait_until(lambda: not self.is_free(), "it leads")
        call.send(signal.SIGTERM)
        harness.wait_until(self.is_free, "it has resigned", deadline=SOON)
        self.assertIn("RESIGNED", self.rest())
        self.assertEqual(call.wait().code, 0)


class Suspended(TerminalCase):
    COMMAND = "-- sh -c 'echo $$; kill -STOP $$; echo on'"

    def test_is_reported(self) -> None:
        call = self.begin(f"holdfast lock x {self.COMMAND}")
        line = call.wait_line(lambda line: "suspended" in line, "it says so")
        self.assertIn("x stays locked", line)
        self.assertEqual(self.describe()["state"], "TAKEN")
        os.kill(int(call.lines[0]), signal.SIGCONT)
        answer = call.wait()
        self.assertEqual((answer.code, answer.out.splitlines()[1:]), (0, [line, "on"]), "said once")

        call = self.begin(f"holdfast lock x -o json {self.COMMAND}")
        line = call.wait_line(lambda line: "outcome" in line, "it says so")
        self.assertEqual({"outcome": "SUSPENDED", "resource": "x"}.items() - harness.json.loads(line).items(), set())
        os.kill(int(call.lines[0]), signal.SIGCONT)
        self.assertEqual(call.wait().code, 0)

    def test_ends_by_a_signal(self) -> None:
        """This matches timeout(1), which continues a stopped command when it terminates it."""
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            with self.subTest(number=number):
                name = number.name.lower()
                call = self.begin(f"holdfast lock {name} {self.COMMAND}")
                command = int(call.wait_line(str.isdigit, "the command"))
                harness.wait_until(lambda: is_suspended(command), "it is suspended")
                call.send(number)
                harness.wait_until(lambda: self.is_free(name), "the lock is free", deadline=SOON)
                self.assertEqual(call.wait().code, 128 + number)


class Leftovers(TerminalCase):
    # This starts a daemon as an init script does.
    START = "sh -c 'setsid nohup sleep 300 >/dev/null 2>&1 & echo $!'"

    def test_are_stopped_and_named(self) -> None:
        answer = self.call(f"holdfast lock x --stop-time 200ms -- {self.START}")
        self.assertEqual((answer.code, len(answer.err.splitlines())), (0, 1), answer)
        self.assertIn(f"sleep ({answer.out.strip()})", answer.err)
        self.assertIn("--leave-daemons", answer.err)
        self.assertEqual(self.left("sleep"), [])
        self.assertTrue(self.is_free())

        answer = self.call(f"holdfast lock x --stop-time 200ms -o json -- {self.START[:-1]}; exit 3'")
        self.assertEqual(harness.json.loads(answer.err), {"outcome": "LEFTOVERS_STOPPED", "resource": "x",
                                                          "exit_code": 3, "processes": 1,
                                                          "names": f"sleep ({answer.out.strip()})"})

    def test_may_be_left_alone(self) -> None:
        for subcommand in ("lock x", "elect x --value me"):
            with self.subTest(subcommand=subcommand):
                answer = self.call(f"holdfast {subcommand} --leave-daemons -- {self.START}")
                self.assertEqual((answer.code, answer.err), (0, ""))
                self.assertTrue(self.is_free())
                self.assertEqual(self.left("sleep"), [int(answer.out)])
                os.kill(int(answer.out), signal.SIGKILL)
                harness.wait_until(lambda: not self.left("sleep"), "it has ended")


class UnavailableService(TerminalCase):
    CALLS = ("lock b --wait 1m -- echo done", "lock b2 --wait 1m --ttl 20s -- echo done",
             "elect c --value x -- echo done", "elect c2 --value x", "acquire d --wait 1m -o json")

    def setUp(self) -> None:
        super().setUp()
        self.holdfast.kill()

    def test_is_waited_for(self) -> None:
        calls = {line: self.begin(f"holdfast {line} --timeout 500ms" if "--" not in line.split() else
                                  f"holdfast {line.replace(' -- ', ' --timeout 500ms -- ')}")
                 for line in self.CALLS}
        for line, call in calls.items():
            if not line.startswith("acquire"):
                call.wait_line(lambda line: "waiting for it" in line, line)
        self.holdfast.start()
        for line, call in calls.items():
            with self.subTest(line=line):
                call.wait_line(lambda line: re.search("done|LEADING|GRANTED", line) is not None, line)
                if line.startswith("elect c2"):
                    call.send(signal.SIGTERM)
                self.assertEqual(call.wait().code, 0)

    def test_the_wait_for_it_can_be_ended(self) -> None:
        for line in self.CALLS:
            with self.subTest(line=line):
                call = self.begin(f"holdfast {line}")
                # Once its client has started threads, it handles signals.
                harness.wait_until(lambda: len(os.listdir(f"/proc/{call.process.pid}/task")) > 2, "it asks")
                begin = time.monotonic()
                call.send(signal.SIGTERM)
                harness.wait_until(lambda: call.process.poll() is not None, "it has ended", deadline=SOON)
                self.assertLess(time.monotonic() - begin, SOON)


class Elections(TerminalCase):
    def test_a_leader_ends_in_time_without_a_service(self) -> None:
        call = self.begin("holdfast elect demo --value x --timeout 2s")
        leads = call.wait_line(lambda line: "LEADING" in line, "it leads")
        lease = re.findall(r"lease_id=(\w+)", leads)[0]
        self.holdfast.kill()
        begin = time.monotonic()
        call.send(signal.SIGTERM)
        answer = call.wait()
        self.assertLess(time.monotonic() - begin, 2 + SOON)
        self.assertEqual(answer.code, 74, answer)
        command = re.findall(r"holdfast release .*", answer.out)[0]
        self.assertIn(lease, command)
        self.assertIn(f"--endpoints {self.holdfast.address}", command)  # it works in any shell
        self.holdfast.start()
        self.assertFalse(self.is_free("demo"))
        answer = self.call(command)
        self.assertEqual(answer.code, 0, answer)
        self.assertTrue(self.is_free("demo"))

    def test_timeout_makes_a_leader_resign(self) -> None:
        """timeout(1) sends two signals, one of them to the whole process group."""
        calls = {f"demo{i}": self.begin(f"timeout 2 holdfast elect demo{i} --value x") for i in range(6)}
        for name, call in calls.items():
            answer = call.wait()
            self.assertEqual(answer.code, 124, answer)
            self.assertIn("LEADING", answer.out)
            self.assertIs(self.holdfast.json("leader", name)["vacant"], True, answer)

    def test_leader_follow(self) -> None:
        follower = self.begin("holdfast leader x --follow")
        follower.wait_line(lambda line: re.match(r"x +vacant\b", line) is not None, "nobody leads")
        leader = self.begin("holdfast elect x --value host-1")
        follower.wait_line(lambda line: re.match(r"x +host-1\b", line) is not None, "somebody leads")
        leader.send(signal.SIGTERM)
        harness.wait_until(lambda: re.match(r"x +vacant\b", follower.lines[-1]), "nobody leads again")
        self.assertRegex(self.call("holdfast leader x").out, r"leader +vacant\n")


class Mistakes(TerminalCase):
    def test_ways_to_ask_for_help(self) -> None:
        self.assertRegex(self.call("holdfast version").out, r"^holdfast \d+\.\d+\.\d+ \(commit [\w-]+\)\n$")
        self.assertEqual(self.call("holdfast help lock").out, self.call("holdfast lock --help").out)
        self.assertEqual(self.call("holdfast help").out, self.call("holdfast --help").out)
        self.assertEqual(self.call("holdfast status --json").json["role"], "leader")

    def test_words_that_do_not_exist(self) -> None:
        for line, message in (("holdfast nonsense", "unknown command nonsense"),
                              ("holdfast stauts", "did you mean status?"),
                              ("holdfast session opne", "did you mean open?"),
                              ("holdfast acquire x --tll 5s", "did you mean --ttl?"),
                              ("holdfast lock x --wiat 5s -- true", "did you mean --wait?")):
            with self.subTest(line=line):
                answer = self.call(line)
                self.assertEqual((answer.code, answer.out), (64, ""), answer)
                self.assertIn(message, answer.err)

    def test_durations(self) -> None:
        for text, milliseconds in (("1m30s", 90_000), ("0.5s", 500), ("2 h", 7_200_000), ("2H", 7_200_000)):
            with self.subTest(text=text):
                answer = self.call(f"holdfast namespace set default --hold-max '{text}' --json")
                self.assertEqual(answer.json["policy"]["hold_max_ms"], milliseconds, answer)
        for text in ("5", "5x", "s", "-5s", "1m30", ""):
            with self.subTest(text=text):
                self.assertEqual(self.call(f"holdfast acquire x --ttl '{text}'").code, 64)

    def test_names(self) -> None:
        for name, why in (("", '"" is empty'), ("a\tb", '"a%09b" has a control character')):
            with self.subTest(name=name):
                answer = self.call(f"holdfast acquire '{name}'")
                self.assertEqual(answer.code, 64, answer)
                self.assertIn(why, answer.err)
                self.assertNotIn("[a-z", answer.err)

    def test_bytes_that_are_no_text_are_refused_at_once(self) -> None:
        self.holdfast.kill()  # A request to it would now take seconds.
        lines = ("holdfast acquire $'\\xff'", "holdfast acquire x --owner $'\\xff'", "holdfast $'\\xff'",
                 "holdfast elect x --value $'a\\xff'", "holdfast lock x --metadata a=$'\\xff' -- true",
                 "holdfast describe $'\\xff'", "holdfast acquire x --ttl $'\\xff'")
        begin = time.monotonic()
        for line in lines:
            with self.subTest(line=line):
                answer = self.call(line)
                self.assertEqual(answer.code, 64, answer)
                self.assertIn("UTF-8", answer.err)
        self.assertLess((time.monotonic() - begin) / len(lines), 0.7, "seconds for each")

    def test_a_command_may_have_any_bytes(self) -> None:
        """File names are not always valid UTF-8."""
        self.assertEqual(self.call("holdfast lock x -- printf %s $'\\xff' | od -An -tx1").out, " ff\n")

    def test_endpoints(self) -> None:
        address = self.holdfast.address
        for text in (f" {address} , ", f"{address}\r", f"{address}\n", f"http://{address}", f"http://{address}/"):
            with self.subTest(text=text):
                answer = self.call("holdfast leader x", env={"HOLDFAST_ENDPOINTS": text})
                self.assertEqual(answer.code, 0, answer)
        answer = self.call("holdfast leader x", env={"HOLDFAST_ENDPOINTS": "127.0.0.1:port"})
        self.assertEqual(answer.code, 64, answer)
        self.assertIn('"127.0.0.1:port" is not HOST:PORT', answer.err)

    def test_no_endpoints_are_the_default_ones(self) -> None:
        # The default port is free in a private network namespace.
        alone = f"unshare --net --map-root-user {sys.executable} {with_loopback.__file__}"
        if self.call(f"{alone} true").code != 0:
            raise unittest.SkipTest("there are no networks of one's own")
        server = self.begin(f"{alone} holdfast server --data-dir {self.path('alone')}")
        server.wait_line(lambda line: "holdfast is ready" in line, "a server at the default address")
        there = f"nsenter --target {server.process.pid} --user --net --preserve-credentials"
        for text in ("", " ", " , "):
            with self.subTest(text=text):
                answer = self.call(f"{there} holdfast leader x", env={"HOLDFAST_ENDPOINTS": text})
                self.assertEqual(answer.code, 0, answer)


if __name__ == "__main__":
    harness.main()
