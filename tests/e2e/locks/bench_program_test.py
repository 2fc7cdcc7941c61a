"""Tests that `holdfast bench` and holdfast-bench have the same output, exit codes and signal handling, and tests the
error message when holdfast-bench is missing."""

import os
import shutil
import signal
import subprocess

from lib import harness
from lib.terminal import CTRL_C, TerminalCase


def run_program(program: str, *words: str, env: dict[str, str] | None = None) -> harness.Answer:
    done = subprocess.run([program, *words], env={**harness.clean_environment(), **(env or {})}, text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          timeout=harness.DEADLINE, check=False)
    return harness.Answer(done.returncode, done.stdout, done.stderr)


class Together(TerminalCase):
    def setUp(self) -> None:
        super().setUp()
        self.bench = harness.BINARY + "-bench"

    def test_both_answer_alike(self) -> None:
        for line, code in (("", 64), ("--help", 0), ("locks --help", 0), ("lokcs", 64), ("locks --ttl 5", 64),
                           ("locks --ttl 5 -o json", 64), ("capacity --etcd /nonexistent/etcd", 69)):
            with self.subTest(line=line):
                both = [run_program(harness.BINARY, "bench", *line.split()), run_program(self.bench, *line.split())]
                self.assertEqual(both[0].code, code, both)
                self.assertEqual(repr(both[0]), repr(both[1]))

    def test_help_begins_with_either_word(self) -> None:
        wanted = harness.run("bench", "locks", "--help").out
        for words in (("help", "bench", "locks"), ("--help", "bench", "locks")):
            self.assertEqual(harness.run(*words).out, wanted)

    def test_completion(self) -> None:
        for line, completed in (("holdfast ben", "bench"), ("holdfast bench ", "capacity\nlocks\npeers"),
                                ("holdfast bench locks --dur", "--duration")):
            self.assertEqual(harness.run("__complete", env={"COMP_LINE": line}).out, completed + "\n")

    def test_both_load_a_server(self) -> None:
        load = ("locks", "--endpoints", self.holdfast.address, "--warm-up", "10ms", "--duration", "200ms",
                "--quiet", "-o", "json")
        for answer in (run_program(harness.BINARY, "bench", *load), run_program(self.bench, *load)):
            self.assertEqual(answer.code, 0, answer)
            self.assertEqual(answer.json["bench"], "locks")

    def test_ctrl_c_ends_it(self) -> None:
        bench = self.terminal("holdfast", "bench", "locks", "--warm-up", "0s", "--duration", "10m")
        harness.wait_until(lambda: "bench/" in self.holdfast.run("list").out, "it takes locks")
        bench.type(CTRL_C)
        self.assertEqual(bench.ended()[0], -signal.SIGINT)
        self.assertEqual(self.left("locks"), [])


class Apart(harness.TestCase):
    """Tests `holdfast` in a folder without holdfast-bench."""

    def setUp(self) -> None:
        super().setUp()
        self.alone = self.path("holdfast")
        shutil.copy(harness.BINARY, self.alone)
        os.mkdir(self.path("bin"))
        self.env = {"PATH": self.path("bin")}

    def test_a_missing_program_is_named(self) -> None:
        answer = run_program(self.alone, "bench", "locks", env=self.env)
        self.assertEqual((answer.code, answer.out), (69, ""), answer)
        self.assertIn(f"holdfast-bench is not installed: it was not found at {self.alone}-bench or in PATH",
                      answer.err)
        answer = run_program(self.alone, "bench", "locks", "-o", "json", env=self.env)
        self.assert_error(answer, 69, contains="holdfast-bench is not installed")

    def test_the_rest_does_not_need_it(self) -> None:
        self.assertIn("\n  bench ", run_program(self.alone, "--help", env=self.env).out)
        answer = run_program(self.alone, "__complete", env={**self.env, "COMP_LINE": "holdfast bench "})
        self.assertEqual((answer.code, answer.out, answer.err), (0, "", ""))

    def test_one_that_cannot_run_is_named(self) -> None:
        with open(f"{self.alone}-bench", "w", encoding="utf-8"):
            pass
        answer = run_program(self.alone, "bench", "locks", env=self.env)
        self.assertEqual(answer.code, 69, answer)
        self.assertIn("cannot run holdfast-bench: Permission denied", answer.err)

    def test_one_in_path_is_found_and_measures_its_caller(self) -> None:
        program = self.path("bin/holdfast-bench")
        with open(program, "w", encoding="utf-8") as file:
            file.write('#!/bin/sh\necho "$HOLDFAST_PROGRAM" "$@"\nexit 7\n')
        os.chmod(program, 0o755)
        answer = run_program(self.alone, "bench", "peers", "--redis", "", "a b", env=self.env)
        self.assertEqual((answer.code, answer.out), (7, f"{self.alone} peers --redis  a b\n"), answer)


if __name__ == "__main__":
    harness.main()
