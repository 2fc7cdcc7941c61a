"""Tests the C++ examples, built against the installed client library. On SIGTERM and Ctrl-C they leave the queue or
release the lock, and they report an error in one line. The tests in `clients` run the other languages' examples."""

import os
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import unittest

from lib import harness
from lib import large_tokens
from packaging import library_test

REPOSITORY = harness.REPOSITORY
EXAMPLES = os.path.join(REPOSITORY, "examples")
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)


class Worker:
    """A running example, with the lines that it has printed."""

    def __init__(self, command):
        self.lines = []
        self.process = subprocess.Popen(command, env=harness.clean_environment(), text=True,
                                        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT)
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.append(line.rstrip("\n"))

    def wait_line(self, start):
        """Waits for a line that begins with this text."""
        def found():
            for line in list(self.lines):
                if line.startswith(start):
                    return line
            if self.process.poll() is not None and not self.reader.is_alive():
                raise AssertionError(f"it ended without {start}: {self.lines}")
            return None
        return harness.wait_until(found, f"{start} of {self.lines}")

    def wait(self):
        code = self.process.wait(timeout=harness.DEADLINE)
        self.reader.join()
        return code

    def close(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self.reader.join()
        self.process.stdout.close()


class CppExamples(harness.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.built = tempfile.mkdtemp(prefix="holdfast-examples-")
        cls.addClassCleanup(shutil.rmtree, cls.built)
        installed = os.path.join(cls.built, "installed")
        library_test.run("cmake", "--install", os.path.dirname(harness.BINARY), "--component", "client",
                         "--prefix", installed)
        library_test.run("cmake", "-S", library_test.EXAMPLES, "-B", cls.built, f"-DCMAKE_PREFIX_PATH={installed}")
        library_test.run("cmake", "--build", cls.built, "-j2")

    def setUp(self):
        super().setUp()
        self.holdfast = self.server()
        large_tokens.raise_floor(self, self.holdfast)
        self.store = self.path("store")

    def assert_one_line(self, worker: Worker, code: int, text: str) -> None:
        self.assertEqual(worker.wait(), code, worker.lines)
        self.assertEqual(len(worker.lines), 1, worker.lines)
        self.assertIn(text, worker.lines[0])

    def start(self, example: str, *words: str) -> Worker:
        program = Worker([os.path.join(self.built, example), self.holdfast.address, *words])
        self.addCleanup(program.close)
        return program

    def state(self, resource: str) -> tuple[str, int]:
        described = self.holdfast.json("describe", resource)
        return described["state"], described["queue_length"]

    def test_a_mistake_is_one_line(self) -> None:
        os.mkdir(self.path("folder"))
        for example, words, code, text in (
                ("cron_once", ("a\nb",), 64, "key"),
                ("fenced_writer", (self.path("none/file"), "anna"), 69, "No such file or directory"),
                ("fenced_writer", (self.path("folder"), "anna"), 69, "Is a directory"),
                ("fenced_writer", (self.path("file"), "a\nb"), 64, "owner"),
                ("leader", ("a\nb",), 64, "owner"),
                ("worker_pool", (self.path("none"), "3"), 69, "No such file or directory"),
                ("worker_pool", (self.folder, "many"), 64, "usage"),
                ("worker_pool", (self.folder, "99999999999999999999"), 64, "usage")):
            with self.subTest(example, words=words):
                self.assert_one_line(self.start(example, *words), code, text)

    def test_without_a_service(self) -> None:
        self.holdfast.kill()
        pool = self.start("worker_pool", self.folder, "3")
        self.assertEqual(pool.wait(), 69, pool.lines)
        self.assertEqual(pool.lines[0],
                         f"no response from {self.holdfast.address}: is `holdfast server` running there?")

    def test_they_leave_the_queue(self) -> None:
        for example, resource, words, code in (
                ("cron_once", "examples/cron", ("monday",), 75),
                ("fenced_writer", "examples/store", (self.store, "anna"), 75),
                ("leader", "examples/leader", ("anna",), 0)):
            self.holdfast.json("acquire", resource, "--ttl", "60s")
            for number in STOP_SIGNALS:
                with self.subTest(example, number=number):
                    waiting = self.start(example, *words)
                    harness.wait_until(lambda name=resource: self.state(name) == ("TAKEN", 1), "it waits")
                    waiting.process.send_signal(number)
                    self.assertEqual(waiting.wait(), code, waiting.lines)
                    self.assertEqual(self.state(resource), ("TAKEN", 0))

    def test_they_release_the_lock(self) -> None:
        for example, resource, words, line in (
                ("fenced_writer", "examples/store", (self.store, "anna"), "anna holds token"),
                ("leader", "examples/leader", ("anna",), "anna leads with token")):
            for number in STOP_SIGNALS:
                with self.subTest(example, number=number):
                    holder = self.start(example, *words)
                    token = holder.wait_line(line).removeprefix(line + " ")
                    self.assertEqual(token, self.holdfast.json("describe", resource)["holder"]["fencing_token"])
                    holder.process.send_signal(number)
                    self.assertEqual(holder.wait(), 0, holder.lines)
                    self.assertEqual(self.state(resource), ("FREE", 0))

    def test_a_pool_stops(self) -> None:
        self.holdfast.json("acquire", "examples/jobs/1", "--ttl", "60s")
        pool = self.start("worker_pool", self.folder, "3")
        harness.wait_until(lambda: os.path.exists(self.path("job-2")), "it works")
        pool.process.send_signal(signal.SIGTERM)
        self.assert_one_line(pool, 75, "stopped before all jobs were done")
        self.assertEqual([item["resource"] for item in self.holdfast.json("list")["resources"]], ["examples/jobs/1"])

    def test_they_end_without_a_service(self) -> None:
        self.holdfast.kill()
        for example, words, code in (
                ("cron_once", ("monday",), 75), ("fenced_writer", (self.store, "anna"), 75),
                ("worker_pool", (self.folder, "3"), 75), ("leader", ("anna",), 0)):
            with self.subTest(example):
                waiting = self.start(example, *words)
                waiting.wait_line("no response from")
                waiting.process.send_signal(signal.SIGTERM)
                self.assertEqual(waiting.process.wait(timeout=5), code, waiting.lines)


class Programs(unittest.TestCase):
    def test_whatever_names_its_interpreter_can_be_executed(self) -> None:
        for folder, _, files in os.walk(EXAMPLES):
            if re.search(r"/(node_modules|__pycache__)(/|$)", folder):
                continue
            for path in (os.path.join(folder, name) for name in files):
                with open(path, "rb") as file:
                    self.assertEqual(file.read(2) == b"#!", os.access(path, os.X_OK), path)

    def test_the_lock_file_names_no_registry(self):
        for folder, _, files in os.walk(REPOSITORY):
            if re.search(r"/(build|node_modules|\.git)(/|$)", folder[len(REPOSITORY):]):
                continue
            if "package-lock.json" in files:
                with open(os.path.join(folder, "package-lock.json"), encoding="utf-8") as file:
                    self.assertNotIn('"resolved"', file.read(), folder)


if __name__ == "__main__":
    harness.main()
