"""Tests `holdfast` at a terminal: keys, jobs, pagers and prompts as with flock(1), a closed terminal, completion, and
the manual page."""

import os
import re
import shutil
import signal
import subprocess
import unittest

from lib import harness
from locks import pages_test
from lib.terminal import CTRL_BACKSLASH, CTRL_C, CTRL_Z, PROMPT, Terminal, TerminalCase

MANUAL = os.path.join(pages_test.REPOSITORY, "deploy/debian/holdfast.1")


def needs(program: str) -> None:
    if shutil.which(program) is None:
        raise unittest.SkipTest(f"there is no {program}")


class Keys(TerminalCase):
    # Each command maps to what it prints once it runs, or to "" if it waits for the lock `held`.
    COMMANDS = {
        "holdfast lock x -- sh -c 'echo begun; exec sleep 60'": "begun",
        "holdfast lock x --wait 1m -- holdfast lock y -- sh -c 'echo begun; exec sleep 60'": "begun",
        "holdfast elect x --value me -- sh -c 'echo begun; exec sleep 60'": "begun",
        "holdfast lock held --wait 10m -- echo next": "",
        "holdfast acquire held --wait 10m": "",
    }
    CAMPAIGN = {"holdfast elect x --value me": "LEADING"}
    OBSERVERS = {
        "holdfast watch": "STARTED",
        "holdfast leader x --follow": "vacant",
        "holdfast top": "window",
    }

    def setUp(self) -> None:
        super().setUp()
        self.lease = self.take("held")

    def wait_started(self, terminal: Terminal, sign: str) -> None:
        if sign:
            terminal.expect(sign)
        else:
            self.wait_for_queue("held")

    def assert_nothing_is_left(self, shown: str) -> None:
        for name in ("x", "y"):
            self.assertTrue(self.is_free(name), shown)
        queue = self.describe("held")["queue"]
        if queue:  # Clean up for the next case.
            self.holdfast.json("release", "held", "--lease-id", self.lease)
            harness.wait_until(lambda: self.holdfast.run("acquire", "held").code == 0, "the queue is over")
        self.assertEqual(queue, [], "nobody waits")

    def test_ctrl_c_ends_a_script(self) -> None:
        for shell in ("bash", "dash"):
            needs(shell)
            for line, sign in self.COMMANDS.items():
                with self.subTest(shell=shell, line=line):
                    terminal = self.terminal(shell, self.script(line, "echo next"))
                    self.wait_started(terminal, sign)
                    terminal.type(CTRL_C)
                    code, shown = terminal.ended()
                    self.assertEqual(code, -signal.SIGINT, shown)
                    self.assertNotIn("next", shown)
                    self.assert_nothing_is_left(shown)

    def test_ctrl_c_ends_a_script_that_observes(self) -> None:
        for line, sign in (self.CAMPAIGN | self.OBSERVERS).items():
            with self.subTest(line=line):
                terminal = self.terminal("bash", self.script(line, "echo next"))
                terminal.expect(sign)
                terminal.type(CTRL_C)
                code, shown = terminal.ended()
                self.assertNotIn("next", shown)
                self.assertEqual(code, -signal.SIGINT, shown)
                self.assert_nothing_is_left(shown)

    def test_it_ends_by_the_signal_that_was_typed(self) -> None:
        for key, number in ((CTRL_C, signal.SIGINT), (CTRL_BACKSLASH, signal.SIGQUIT)):
            for line, sign in self.COMMANDS.items():
                with self.subTest(key=key, line=line):
                    terminal = self.terminal("bash", "-c", f"exec {line}")
                    self.wait_started(terminal, sign)
                    terminal.type(key)
                    code, shown = terminal.ended()
                    self.assertEqual(code, -number, shown)
                    self.assert_nothing_is_left(shown)

    def test_ctrl_backslash_resigns(self) -> None:
        terminal = self.terminal("holdfast", "elect", "x", "--value", "me")
        terminal.expect("LEADING")
        terminal.type(CTRL_BACKSLASH)
        _, shown = terminal.ended()
        self.assertTrue(self.is_free(), shown)

    def test_a_script_sees_ctrl_backslash_as_from_flock(self) -> None:
        needs("flock")
        command = "sh -c 'echo begun; exec sleep 60'"
        seen = []
        for line in (f"flock {self.path('file')} {command}", f"holdfast lock x -- {command}"):
            terminal = self.terminal("bash", self.script(line, "echo next $?"))
            terminal.expect("begun")
            terminal.type(CTRL_BACKSLASH)
            code, shown = terminal.ended()
            seen.append((code, shown.partition("next ")[2]))
        self.assertEqual(seen[0], seen[1])
        self.assertTrue(self.is_free())

    def test_a_signal_of_another_process_is_an_exit_code(self) -> None:
        for line, sign in self.COMMANDS.items():
            with self.subTest(line=line):
                terminal = self.terminal("bash", "-c", f"exec {line}")
                self.wait_started(terminal, sign)
                terminal.process.send_signal(signal.SIGINT)
                code, shown = terminal.ended()
                self.assertEqual(code, 75 if "acquire" in line else 130, shown)
                self.assert_nothing_is_left(shown)

    def test_ctrl_c_ends_a_command_that_is_suspended(self) -> None:
        shell = self.shell()
        shell.start("holdfast lock x -- sh -c 'kill -STOP $$; sleep 60'")
        shell.expect("is suspended")
        shell.type(CTRL_C)
        shell.prompt()
        self.assertTrue(self.is_free())

    def test_ctrl_c_reaches_a_command_in_a_group_of_its_own(self) -> None:
        terminal = self.terminal("holdfast", "lock", "x", "--", "timeout", "60", "sh", "-c",
                                 "echo begun; exec sleep 50")
        terminal.expect("begun")
        terminal.type(CTRL_C)
        _, shown = terminal.ended()
        self.assertTrue(self.is_free(), shown)

    def test_ctrl_z_does_nothing_where_no_shell_could_resume(self) -> None:
        """This happens in `ssh -t HOST holdfast lock ...`, for example."""
        terminal = self.terminal("holdfast", "lock", "x", "--", "bash", "-c", "echo begun; read line; echo got $line")
        terminal.expect("begun")
        terminal.type(CTRL_Z)
        terminal.type("one\n")
        terminal.expect("got one")
        self.assertEqual(terminal.ended()[0], 0)


class Jobs(TerminalCase):
    def test_a_pipe_into_a_reader(self) -> None:
        shell = self.shell()
        gate = self.gate()
        for reader in ("cat", "sh -c 'cat; read key </dev/tty; echo key $key'"):
            with self.subTest(reader=reader):
                shell.start(f"holdfast lock x -- sh -c 'echo $$; seq 99; cat gate; echo done' | {reader}")
                command = int(re.findall(r"\d+", shell.expect("\r\n99\r\n"))[0])
                self.assertEqual(os.getpgid(command), os.tcgetpgrp(shell.master), "the terminal is the job's")
                gate.open()
                shell.expect("done")
                if "key" in reader:
                    shell.type("q\n")
                    shell.expect("key q")
                self.assertNotIn("Stopped", shell.prompt())
                self.assertEqual(shell.run("jobs"), "")
                self.assertTrue(self.is_free())

    def test_a_pager(self) -> None:
        needs("less")
        shell = self.shell()
        gate = self.gate()
        shell.start("holdfast lock x -- sh -c 'seq 99; cat gate; echo done' | TERM=xterm less")
        shell.expect("\r\n49")  # the first page
        shell.type("G")  # to the end, which is not there yet
        gate.open()
        shell.expect("done")
        shell.type("q")
        self.assertNotIn("Stopped", shell.prompt())
        self.assertTrue(self.is_free())

    def test_a_reader_that_has_enough(self) -> None:
        shell = self.shell()
        self.assertEqual(shell.run("holdfast lock x -- yes | head -n 1; echo ${PIPESTATUS[*]}"), "y\n141 0\n")
        self.assertTrue(self.is_free())

    def test_a_question_at_the_terminal(self) -> None:
        shell = self.shell()
        shell.start("echo data | holdfast lock x -- sh -c 'printf password:; read x </dev/tty; echo got $x'")
        shell.expect("password:")
        shell.type("secret\n")
        self.assertIn("\ngot secret\n", shell.prompt())
        self.assertTrue(self.is_free())

    def test_suspended_and_in_the_foreground_again(self) -> None:
        shell = self.shell()
        shell.start("holdfast lock x --ttl 6s -- sed -u 's/ping/pong/; /quit/q'")
        for _ in range(2):
            # Ctrl-Z is lost if it arrives before `fg` has continued the job, so wait for the job to respond.
            shell.type("ping\n")
            shell.expect("pong\r\n")
            shell.type(CTRL_Z)
            self.assertRegex(shell.prompt(), r"\[1\]\+  Stopped +holdfast lock x")
            self.assertIn("Stopped", shell.run("jobs"))
            self.assertEqual(self.describe()["state"], "TAKEN")
            shell.start("fg")
        # The lock is being renewed again. Otherwise it would expire within this time.
        harness.wait_until(lambda: self.describe()["holder"]["held_for_ms"] > 7000, "it is held for long")
        shell.type("ping quit\n")
        self.assertIn("pong quit\n", shell.prompt())
        self.assertEqual(shell.run("echo $?"), "0\n")
        self.assertTrue(self.is_free())

    def test_suspended_and_in_the_background(self) -> None:
        shell = self.shell()
        gate = self.gate()
        shell.start("holdfast lock x -- sh -c 'echo begun; cat gate; echo done'")
        shell.expect("begun")
        shell.type(CTRL_Z)
        shell.prompt()
        shell.run("bg")
        self.assertIn("Running", shell.run("jobs"))
        self.assertEqual(self.describe()["state"], "TAKEN")
        shell.start("wait")
        gate.open()
        self.assertRegex(shell.prompt(), r"done\n(?s:.*)Done +holdfast lock x")
        self.assertTrue(self.is_free())

    def test_suspended_for_too_long(self) -> None:
        shell = self.shell()
        shell.start("holdfast lock x --ttl 1s -- sh -c 'echo begun; exec sleep 60'")
        shell.expect("begun")
        shell.type(CTRL_Z)
        shell.prompt()
        harness.wait_until(self.is_free, "the lease is over")
        self.assertEqual(self.left("sleep"), [])
        self.assertIn("ownership of x was lost", shell.run("fg"))
        self.assertEqual(shell.run("echo $?"), "76\n")

    def test_suspended_while_it_waits(self) -> None:
        lease = self.take("held")
        shell = self.shell()
        shell.start("holdfast lock held --wait 10m -- echo mine")
        self.wait_for_queue("held")
        shell.type(CTRL_Z)
        self.assertIn("Stopped", shell.prompt())
        shell.start("fg")
        self.holdfast.json("release", "held", "--lease-id", lease)
        self.assertIn("\nmine\n", shell.prompt())

    def test_a_background_job_that_reads_waits_for_the_foreground(self) -> None:
        shell = self.shell()
        shell.run("holdfast lock x -- sh -c 'read line; echo got $line' &")
        harness.wait_until(lambda: "Stopped (tty input)" in shell.run("jobs -l"), "the shell sees it")
        shell.start("fg")
        shell.type("hello\n")
        self.assertIn("\ngot hello\n", shell.prompt())
        self.assertTrue(self.is_free())

    def test_a_shell_under_a_lock_has_jobs_too(self) -> None:
        shell = self.shell()
        inner = "holdfast lock x -- bash --norc --noprofile -i"
        shell.start(inner)
        shell.expect(PROMPT)
        shell.start("cat")
        shell.type("hello\n")
        shell.expect("hello\r\nhello")  # typed, and from cat
        shell.type(CTRL_Z)
        self.assertIn("Stopped", shell.prompt())
        self.assertEqual(shell.run("echo $HOLDFAST_RESOURCE"), "x\n")
        shell.start("fg")
        shell.expect("cat\r\n")  # The shell names the job, which must not come between the next two lines.
        shell.type("again\n")
        shell.expect("again\r\nagain")  # Only now is it certain that Ctrl-C goes to cat.
        shell.type(CTRL_C)
        shell.prompt()
        self.assertEqual(self.describe()["state"], "TAKEN")
        shell.run("exit 3")
        self.assertEqual(shell.run("echo $?"), "3\n")
        self.assertTrue(self.is_free())


class HangUp(TerminalCase):
    """Tests a terminal whose window is closed, or whose `ssh -t` connection breaks."""

    def assert_over(self, name: str = "x") -> None:
        harness.wait_until(lambda: self.is_free(name), lambda: f"free: {self.describe(name)}", deadline=5)
        harness.wait_until(lambda: not self.left("sleep"), "the command has ended", deadline=5)

    def test_of_a_lock(self) -> None:
        """`holdfast lock` may be the session leader itself, as in `ssh -t HOST holdfast lock ...`."""
        command = "-- sh -c 'echo begun; sleep 60; :'"
        for name, words in (("of-a-script", ["bash", self.script(f"holdfast lock of-a-script {command}", ":")]),
                            ("leads", ["bash", "-c", f"exec holdfast lock leads {command}"])):
            with self.subTest(name):
                terminal = self.terminal(*words)
                terminal.expect("begun")
                terminal.hang_up()
                self.assert_over(name)

    def test_of_a_shell(self) -> None:
        shell = self.shell()
        shell.start("holdfast lock x -- sh -c 'echo begun; sleep 60; :'")
        shell.expect("begun")
        shell.hang_up()
        self.assert_over()

    def test_of_one_that_waits(self) -> None:
        for number, command in enumerate(("lock held{} --wait 10m -- true", "acquire held{} --wait 10m")):
            with self.subTest(command=command):
                name = f"held{number}"
                lease = self.take(name)
                terminal = self.terminal("holdfast", *command.format(number).split())
                self.wait_for_queue(name)
                terminal.hang_up()
                terminal.process.wait(harness.DEADLINE)
                self.assertEqual(self.describe(name)["queue"], [])
                self.holdfast.json("release", name, "--lease-id", lease)

    def test_of_a_leader(self) -> None:
        terminal = self.terminal("holdfast", "elect", "x", "--value", "me")
        terminal.expect("LEADING")
        terminal.hang_up()
        self.assert_over()

    def test_nohup_goes_on(self) -> None:
        shell = self.shell()
        gate = self.gate()
        shell.run("nohup holdfast lock x -- sh -c 'echo begun; cat gate; echo done' >log 2>&1 &")

        def log() -> str:
            if not os.path.exists(self.path("log")):
                return ""
            with open(self.path("log"), encoding="utf-8") as file:
                return file.read()

        harness.wait_until(lambda: "begun" in log(), log)
        shell.hang_up()
        shell.process.wait(harness.DEADLINE)
        self.assertEqual(self.describe()["state"], "TAKEN")
        gate.open()
        harness.wait_until(self.is_free, "it has ended")
        self.assertTrue(log().endswith("begun\ndone\n"), log())


class Completion(TerminalCase):
    def test_bash(self) -> None:
        shell = self.shell()
        self.assertEqual(shell.run("source <(holdfast completion bash)"), "")
        for typed, completed in (("holdfast sta", "holdfast status "),
                                 ("holdfast session o", "holdfast session open "),
                                 ("holdfast lock x --leave", "holdfast lock x --leave-daemons "),
                                 ("holdfast lock x -- ls bi", "holdfast lock x -- ls bin/")):
            with self.subTest(typed=typed):
                shell.type(typed + "\t")
                shell.expect(completed)
                shell.type(CTRL_C)
                shell.prompt()
        shell.type("holdfast acquire x --t\t\t")
        shown = shell.expect("--ttl")
        self.assertIn("--timeout", shown)

    def test_zsh(self) -> None:
        needs("zsh")
        self.env |= {"PS1": PROMPT, "TERM": "xterm", "HOME": self.folder}
        terminal = self.terminal("zsh", "-f", "-i")
        terminal.expect(PROMPT)
        terminal.type("autoload -Uz compinit && compinit -D -u && source <(holdfast completion zsh) && echo o''k\n")
        terminal.expect("ok")
        terminal.expect(PROMPT)
        terminal.type("holdfast comp\tbash\n")
        terminal.expect("complete -o default")

    def test_fish(self) -> None:
        needs("fish")
        answer = self.call("fish -c 'holdfast completion fish | source; complete -C \"holdfast lock x --leave\"'",
                           env={"HOME": self.folder})
        self.assertEqual((answer.code, answer.out), (0, "--leave-daemons\n"), answer)


class Manual(unittest.TestCase):
    def setUp(self) -> None:
        with open(MANUAL, encoding="utf-8") as file:
            self.page = file.read().replace("\\-", "-")

    def entries(self, section: str) -> dict[str, str]:
        """Returns the tag line of each paragraph in a section, keyed by its first word."""
        text = self.page.partition(f"\n.SH {section}\n")[2].partition("\n.SH ")[0]
        return {line.split()[1]: line for line in re.findall(r"^\.TP\n(\..*)$", text, re.M)}

    def test_it_has_no_mistakes(self) -> None:
        needs("groff")
        done = subprocess.run(["groff", "-man", "-ww", "-z", MANUAL], capture_output=True, text=True, check=False)
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_subcommands(self) -> None:
        entries = self.entries("COMMANDS")
        self.assertEqual(set(entries), set(pages_test.Help(()).below()))
        for path in pages_test.all_verbs():
            for word in path.split():
                self.assertIn(word, entries[path.split()[0]], path)

    def test_common_options(self) -> None:
        text = pages_test.Help(("status",)).text
        self.assertLessEqual(set(re.findall(r"--[a-z][a-z-]*", text.partition("\nExample:")[0])),
                             set(re.findall(r"--[a-z][a-z-]*", self.page.partition(".SH COMMON OPTIONS")[2])))

    def test_exit_codes(self) -> None:
        found = set(self.entries("EXIT STATUS"))
        page = pages_test.text_of("docs/reference/cli.md")
        written = [row[0] for row in pages_test.table(page, "### Exit codes")]
        self.assertIn("75", written)
        self.assertLessEqual({"0", "64", "70", "126", "127", *written}, found)
        for command in pages_test.all_verbs().values():
            self.assertLessEqual(command.codes, found, command.usage)


if __name__ == "__main__":
    harness.main()
