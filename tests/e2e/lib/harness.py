"""What the end-to-end tests share: servers on ports and folders of their own, calls of the built
binary, polling with a deadline. Standard library only.

Each test file is a program: `tests/e2e/run tests/e2e/PRODUCT/X_test.py HOLDFAST [unittest arguments]`.
"""

import collections
import contextlib
import errno
import faulthandler
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest

DEADLINE = 30.0
REPOSITORY = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))
BINARY = os.environ.get("HOLDFAST_BINARY", "")
# `./dev test` has temporary folders in memory, and names a disk here, as GoogleTest reads it.
DISK = os.environ.get("TEST_TMPDIR") or tempfile.gettempdir()
# Tests put a client at a chosen node by listing that first. Those of the random order override this.
LISTED_ORDER = {"HOLDFAST_ENDPOINT_ORDER": "listed"}
os.environ.update(LISTED_ORDER)
CLAIMS = collections.deque()  # descriptors, of the newest ports
CLAIMS_MAX = 256
# ctest ends a test after 900 s (cmake/HoldfastTests.cmake), and cannot say where it was.
SECONDS_UNTIL_TRACEBACK = 840
DIFF_ITEMS_MAX = 50


def etcd_folder(version):
    """Returns where scripts/install_etcd.sh puts the programs of etcd "3.4" or "3.5"."""
    return os.path.join(REPOSITORY, "build", "etcd", version)


# Every program that a test starts finds this etcd first.
ETCD_FOLDER = etcd_folder(os.environ.get("HOLDFAST_ETCD", "3.5"))
os.environ["PATH"] = ETCD_FOLDER + os.pathsep + os.environ["PATH"]


def main():
    global BINARY
    if len(sys.argv) > 1 and not sys.argv[1].startswith("-"):
        BINARY = sys.argv.pop(1)
    BINARY = os.path.abspath(BINARY)
    if not os.path.isfile(BINARY):
        sys.exit("usage: X_test.py HOLDFAST [unittest arguments]")
    faulthandler.register(signal.SIGALRM)
    signal.alarm(SECONDS_UNTIL_TRACEBACK)
    result = unittest.main(module="__main__", exit=False).result
    sys.stdout.flush()
    for case, reason in result.skipped:  # for scripts/skipped_tests.py
        print("SKIPPED", case.id().replace("__main__.", ""), "--", " ".join(reason.split()), file=sys.stderr)
    sys.exit(0 if result.wasSuccessful() else 1)


def wait_until(condition, what, deadline=DEADLINE):
    """Polls until condition() is true, and returns that value. `what` may be a function, for what is
    known only in the end, such as a log."""
    end = time.monotonic() + deadline
    while not (value := condition()):
        if time.monotonic() > end:
            raise AssertionError(f"after {deadline} s still not: {what() if callable(what) else what}")
        threading.Event().wait(0.02)
    return value


@contextlib.contextmanager
def undone_if_it_fails(undo):
    """Of a constructor: nobody else could end what it has started."""
    try:
        yield
    except BaseException:
        undo()
        raise


def pause(process):
    """Stops a child process with SIGSTOP. Its threads can run on for a moment, so this waits for all of them."""
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED)


def free_port():
    """Below the range that the kernel gives to clients. No other test gets it, also before its server
    listens and while that is down: a port is claimed as in src/common/process/free_port.h."""
    while True:
        port = random.randint(20000, 32000)
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind(f"\0holdfast-port-{port}")
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", port))
                # A process that another thread is starting keeps a copy of the probe open until its exec.
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        except OSError as error:
            claim.close()
            if error.errno != errno.EADDRINUSE:
                raise
            continue
        CLAIMS.append(claim.detach())
        if len(CLAIMS) > CLAIMS_MAX:
            os.close(CLAIMS.popleft())
        return port


def audit_lines(path):
    """The whole lines that are there by now: the server writes them some time after its answers."""
    with open(path, "rb") as file:
        return [json.loads(line) for line in file if line.endswith(b"\n")]


def wait_audit(path, matches, what, count=1):
    """The lines that match, once there are so many."""
    def found():
        lines = list(filter(matches, audit_lines(path)))
        return lines if len(lines) >= count else None
    return wait_until(found, lambda: f"{what} in {audit_lines(path)[-20:]}")


class Answer:
    """What a call of the program gave."""

    def __init__(self, code, out, err):
        self.code, self.out, self.err = code, out, err

    @property
    def json(self):
        return json.loads(self.out)

    def __repr__(self):
        return f"exit {self.code}\nstdout: {self.out}\nstderr: {self.err}"


def clean_environment():
    kept = {key: value for key, value in os.environ.items() if not key.startswith("HOLDFAST_")}
    return {**kept, **LISTED_ORDER}


def with_options(words, *options):
    """The words with options behind them, but before a `--`, which ends options."""
    words = list(words)
    at = words.index("--") if "--" in words else len(words)
    return words[:at] + list(options) + words[at:]


def run(*words, env=None, stdin=subprocess.DEVNULL, timeout=DEADLINE):
    """Runs the program with exactly these words."""
    done = subprocess.run([BINARY, *words], env={**clean_environment(), **(env or {})}, text=True,
                          stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          timeout=timeout, check=False)
    return Answer(done.returncode, done.stdout, done.stderr)


class Background:
    """A call of the program that goes on. Its lines can be waited for."""

    def __init__(self, words, env=None, program=None):
        self.lines = []
        self.process = subprocess.Popen(
            [program or BINARY, *words], env={**clean_environment(), **(env or {})}, text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.append(line.rstrip("\n"))

    def wait_line(self, matches, what, deadline=DEADLINE):
        """The first line that matches. Each line is looked at once: a loaded watch prints many."""
        seen = 0

        def found():
            nonlocal seen
            while seen < len(self.lines):
                seen += 1
                if matches(self.lines[seen - 1]):
                    return self.lines[seen - 1]
            return None

        try:
            return wait_until(found, what, deadline)
        except AssertionError as error:
            raise AssertionError(f"{error} in {len(self.lines)} lines, at last {self.lines[-20:]}") from None

    def wait(self, timeout=DEADLINE):
        code = self.process.wait(timeout=timeout)
        self.reader.join(timeout=timeout)
        return Answer(code, "\n".join(self.lines), self.process.stderr.read())

    def send(self, number):
        self.process.send_signal(number)

    def close(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self.reader.join()
        self.process.stdout.close()
        self.process.stderr.close()


class Daemon:
    """A program that serves until it is stopped. All that it prints is appended to the file `log`."""

    def __init__(self, log):
        self.log = log
        self.process = None

    def launch(self, words, ready, env=None, **options):
        """Returns when the program has printed the text `ready`, or at once if that is None."""
        with open(self.log, "ab") as log:
            started = log.tell()
            self.process = subprocess.Popen(words, env=clean_environment() if env is None else env,
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, **options)
        if ready is not None:
            with undone_if_it_fails(self.kill):
                wait_until(lambda: self._has_printed(ready, started), lambda: f"{ready} in {self.logged()}")

    def _has_printed(self, text, started):
        if self.process.poll() is not None:
            raise AssertionError(f"the server ended with {self.process.returncode}:\n{self.logged()}")
        with open(self.log, "rb") as log:
            log.seek(started)
            return text.encode() in log.read()

    def logged(self):
        with open(self.log, encoding="utf-8", errors="replace") as file:
            return file.read()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self, timeout=DEADLINE):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
        try:
            return self.process.wait(timeout=timeout)
        except subprocess.TimeoutExpired:
            self.kill()
            raise


class Server(Daemon):
    """`holdfast server` on a port of its own. Ready when the constructor returns."""

    def __init__(self, data_dir, *words, log, env=None, ready=True):
        self.data_dir = data_dir
        self.words = words
        self.env = env
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        super().__init__(log)
        self.start(ready)

    def start(self, ready=True):
        self.launch([BINARY, "server", "--data-dir", self.data_dir, "--listen", self.address,
                     "--set", "segment_bytes=1MiB", *self.words],  # a small one is written faster
                    "holdfast is ready" if ready else None, {**clean_environment(), **(self.env or {})})

    def run(self, *words, env=None, timeout=DEADLINE):
        return run(*with_options(words, "--endpoints", self.address), env=env, timeout=timeout)

    def json(self, *words, code=0, env=None):
        """The answer of a verb that must exit with `code`."""
        answer = self.run(*with_options(words, "-o", "json"), env=env)
        if answer.code != code:
            raise AssertionError(f"{words}: exit {answer.code}, expected {code}\n{answer}")
        return answer.json

    def load(self, *words, duration="500ms"):
        """Many pairs of acquire and release, quickly. The report."""
        answer = self.run("bench", "locks", "--warm-up", "10ms", "--duration", duration, "--quiet", "-o",
                          "json", *words)
        if answer.code != 0:
            raise AssertionError(f"no load: {answer}")
        return answer.json

    def background(self, *words, env=None):
        return Background(with_options(words, "--endpoints", self.address), env=env)

    def restart(self):
        self.kill()
        self.start()

    def ended(self):
        """The exit code of a server that ends by itself."""
        return self.process.wait(timeout=DEADLINE)


@contextlib.contextmanager
def mounted(folder, *options):
    """A mount over `folder`; skips the test where this is not allowed."""
    done = subprocess.run(["mount", *options, folder], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise unittest.SkipTest(f"cannot mount: {done.stderr.strip()}")
    try:
        yield
    finally:
        subprocess.run(["umount", folder], check=False)


class TestCase(unittest.TestCase):
    """With a folder of its own, and servers and calls that end with the test."""

    maxDiff = None
    ON_DISK = False  # for tests that are about the file system

    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="holdfast-e2e-", dir=DISK if self.ON_DISK else None)
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)

    def assertSequenceEqual(self, seq1, seq2, msg=None, seq_type=None):
        """assertEqual calls this for lists and tuples. The diff that unittest prints takes cubic time, which is hours
        for a few thousand similar items, so long sequences are compared only up to their first difference."""
        if max(len(seq1), len(seq2)) <= DIFF_ITEMS_MAX:
            super().assertSequenceEqual(seq1, seq2, msg, seq_type)
            return
        note = "" if msg is None else f" : {msg}"
        for index, (first, second) in enumerate(zip(seq1, seq2)):
            if first != second:
                self.fail(f"item {index} of {len(seq1)} is {first!r}, and not {second!r}{note}")
        self.assertEqual(len(seq1), len(seq2), f"the lengths differ{note}")

    def path(self, name):
        return os.path.join(self.folder, name)

    def server(self, *words, name="data", **options):
        log = self.path(os.path.basename(name) + ".log")
        server = Server(self.path(name), *words, log=log, **options)
        self.addCleanup(self.end, server)
        return server

    @staticmethod
    def end(server):
        if server.process.poll() is None:
            server.process.kill()
        server.process.wait()

    def background(self, server, *words, env=None):
        call = server.background(*words, env=env)
        self.addCleanup(call.close)
        return call

    def assert_error(self, answer, code, field=None, contains=None):
        """An error of `-o json` with this exit code."""
        self.assertEqual(answer.code, code, answer)
        error = answer.json["error"]
        self.assertEqual(set(error), {"code", "message", "field", "limit"}, answer)
        self.assertTrue(error["message"], answer)
        if field is not None:
            self.assertEqual(error["field"], field, answer)
            self.assertTrue(error["limit"], answer)
        if contains is not None:
            self.assertIn(contains, error["message"], answer)
        return error
