"""Tests how the examples exit. On SIGTERM and Ctrl-C they leave the queue, or stop working and release the lock. The
C++ examples are built against the installed client library, and report an error in one line."""

import os
import shutil
import signal
import tempfile
import unittest

from locks import examples_test
from lib import harness
from packaging import library_test
from lib.links import Proxy

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)


class SignalTests:
    def test_it_leaves_the_queue(self) -> None:
        self.holdfast.json("acquire", "orders/7", "--namespace", "jobs", "--ttl", "60s")
        for number in STOP_SIGNALS:
            with self.subTest(number):
                waiting = self.worker("--wait", "60")
                harness.wait_until(lambda: self.describe()["queue_length"] == 1, "it waits")
                waiting.process.send_signal(number)
                self.assertEqual(waiting.wait(), 75, waiting.lines)
                self.assertEqual([line for _, line in waiting.lines], ["WITHDRAWN"])
                self.assertEqual(self.describe()["queue_length"], 0)

    def test_it_releases_the_lock(self) -> None:
        for number in STOP_SIGNALS:
            with self.subTest(number):
                holder = self.worker("--interval", "60")
                token = holder.token()
                holder.process.send_signal(number)
                self.assertEqual(holder.wait(), 0, holder.lines)
                self.assertEqual(holder.lines[-1][1], f"RELEASED {token}")
                self.assertEqual(self.describe()["state"], "FREE")

    def test_a_grant_whose_response_is_in_flight_is_released(self) -> None:
        proxy = Proxy(self.holdfast.port)
        self.addCleanup(proxy.close)
        proxy.delay = 0.3
        late = self.worker("--ttl", "60", endpoint=proxy.address)
        harness.wait_until(lambda: self.describe()["state"] == "TAKEN", "it is granted")
        late.process.send_signal(signal.SIGTERM)
        late.wait()
        self.assertEqual(self.describe()["state"], "FREE", late.lines)

    def test_it_ends_without_a_service(self) -> None:
        self.holdfast.kill()
        waiting = self.worker("--wait", "60")
        waiting.wait_line("no response yet")
        waiting.process.send_signal(signal.SIGTERM)
        self.assertEqual(waiting.wait(), 75, waiting.lines)
        self.assertEqual(waiting.lines[-1][1], "WITHDRAWN")


class PythonSignals(SignalTests, examples_test.ExampleTest):
    example = examples_test.Python


class NodeSignals(SignalTests, examples_test.ExampleTest):
    example = examples_test.Node


class Cpp:
    @classmethod
    def prepare(cls) -> None:
        cls.built = tempfile.mkdtemp(prefix="holdfast-examples-")
        unittest.addModuleCleanup(shutil.rmtree, cls.built)
        installed = os.path.join(cls.built, "installed")
        library_test.run("cmake", "--install", os.path.dirname(harness.BINARY), "--component", "client",
                         "--prefix", installed)
        library_test.run("cmake", "-S", library_test.EXAMPLES, "-B", cls.built, f"-DCMAKE_PREFIX_PATH={installed}")
        library_test.run("cmake", "--build", cls.built, "-j2")


class CppExamples(examples_test.ExampleTest):
    example = Cpp

    def start(self, example: str, *words: str) -> examples_test.Worker:
        program = examples_test.Worker([os.path.join(Cpp.built, example), self.holdfast.address, *words], {})
        self.addCleanup(program.close)
        return program

    def state(self, resource: str) -> tuple[str, int]:
        described = self.holdfast.json("describe", resource)
        return described["state"], described["queue_length"]

    def test_a_mistake_is_one_line(self) -> None:
        os.mkdir(self.path("folder"))
        for example, words, code, text in (
                ("cron_once", (self.path("none/file"), "monday"), 69, "No such file or directory"),
                ("cron_once", (self.path("folder"), "monday"), 69, "Is a directory"),
                ("fenced_writer", (self.path("none/file"), "anna"), 69, "No such file or directory"),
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
        self.assertEqual(pool.lines[0][1],
                         f"no response from {self.holdfast.address}: is `holdfast server` running there?")

    def test_they_leave_the_queue(self) -> None:
        for example, resource, words, code in (
                ("cron_once", "examples/cron", (self.path("runs"), "monday"), 75),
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
                    holder.wait_line(line)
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
                ("cron_once", (self.path("runs"), "monday"), 75), ("fenced_writer", (self.store, "anna"), 75),
                ("worker_pool", (self.folder, "3"), 75), ("leader", ("anna",), 0)):
            with self.subTest(example):
                waiting = self.start(example, *words)
                waiting.wait_line("no response from")
                waiting.process.send_signal(signal.SIGTERM)
                self.assertEqual(waiting.process.wait(timeout=5), code, waiting.lines)


if __name__ == "__main__":
    harness.main()
