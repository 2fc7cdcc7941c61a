"""Runs programs on their own pseudo-terminal, so that tests can type input and read the screen. It also runs them
without a terminal, as scripts do."""

import fcntl
import os
import select
import signal
import struct
import subprocess
import termios
from typing import Any

from lib import harness

CTRL_C, CTRL_Z, CTRL_BACKSLASH = "\x03", "\x1a", "\x1c"
PROMPT = "READY> "
DEADLINE = 15.0


class Terminal:
    """A program that is the session leader of a new terminal. `process` is the program itself, so its exit status is
    the one that a caller would see."""

    def __init__(self, words: list[str], folder: str, env: dict[str, str]) -> None:
        self.seen = ""
        self.master, slave = os.openpty()
        fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", 50, 500, 0, 0))  # So wide that no line wraps.
        try:
            self.process = subprocess.Popen(["setsid", "--ctty", *words], cwd=folder, env=env,
                                            stdin=slave, stdout=slave, stderr=slave)
        finally:
            os.close(slave)

    def type(self, text: str) -> None:
        os.write(self.master, text.encode())

    def _read(self) -> None:
        while select.select([self.master], [], [], 0)[0]:
            try:
                self.seen += os.read(self.master, 65536).decode(errors="replace")
            except OSError:  # No process has the terminal open any more.
                return

    def expect(self, text: str, deadline: float = DEADLINE) -> str:
        """Reads until the terminal has shown `text`. Returns the output before it, and discards both."""
        def shown() -> bool:
            self._read()
            return text in self.seen

        harness.wait_until(shown, lambda: f"{text!r} in {self.seen!r}", deadline)
        before, _, self.seen = self.seen.partition(text)
        return before

    def ended(self, deadline: float = DEADLINE) -> tuple[int, str]:
        """Waits for the exit. Returns the exit code (-n if signal n ended the program) and the remaining output."""
        def over() -> bool:
            self._read()  # Otherwise a program with much output would block.
            return self.process.poll() is not None

        harness.wait_until(over, lambda: f"ended, but shown {self.seen!r}", deadline)
        self._read()
        return self.process.returncode, self.seen

    def hang_up(self) -> None:
        """Hangs up, as when the terminal's window is closed or its connection breaks."""
        if self.master >= 0:
            os.close(self.master)
            self.master = -1

    def close(self) -> None:
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self.hang_up()


class Shell(Terminal):
    """An interactive bash, which is at its prompt when the constructor returns."""

    def __init__(self, folder: str, env: dict[str, str]) -> None:
        super().__init__(["bash", "--norc", "--noprofile", "-i"], folder,
                         {**env, "PS1": PROMPT, "TERM": "dumb", "HISTFILE": "", "INPUTRC": "/dev/null"})
        with harness.undone_if_it_fails(self.close):
            self.expect(PROMPT)

    def start(self, line: str) -> None:
        """Types a line at the prompt and consumes its echo, so that the caller can wait for its output."""
        self.type(line + "\n")
        self.expect(line + "\r\n")

    def prompt(self) -> str:
        """Waits for the next prompt and returns the output before it."""
        return self.expect(PROMPT).replace("\r\n", "\n")

    def run(self, line: str) -> str:
        self.start(line)
        return self.prompt()


class Gate:
    """A FIFO at which `cat` blocks until open() is called."""

    def __init__(self, path: str) -> None:
        self.path = path
        os.mkfifo(path)

    def open(self) -> None:
        def opened() -> bool:
            try:
                os.close(os.open(self.path, os.O_WRONLY | os.O_NONBLOCK))
                return True
            except OSError:  # There is no reader yet.
                return False

        harness.wait_until(opened, f"somebody waits at {self.path}", DEADLINE)


class TerminalCase(harness.TestCase):
    """A test case with a server. The programs that it starts have `holdfast` on their PATH."""

    def setUp(self) -> None:
        super().setUp()
        # Child processes inherit ignored signals, as under nohup or in the background of some shells. They do not
        # inherit handlers, so install one that does nothing.
        for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP):
            if signal.getsignal(number) == signal.SIG_IGN:
                signal.signal(number, lambda *_: None)
        self.holdfast = self.server()
        self.holdfast.json("namespace", "set", "default", "--lock-delay", "0s")
        os.mkdir(self.path("bin"))
        os.symlink(harness.BINARY, self.path("bin/holdfast"))
        self.env = {**harness.clean_environment(), "HOLDFAST_ENDPOINTS": self.holdfast.address,
                    "PATH": f"{self.path('bin')}:{os.environ['PATH']}", "LC_ALL": "C.UTF-8"}
        self.addCleanup(self.end_what_is_left)

    def left(self, word: str = "") -> list[int]:
        """Returns the pids of the test's remaining processes, even detached ones: their environment names its folder.
        With `word`, it returns only those that have this argument."""
        found = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                with open(f"/proc/{pid}/environ", "rb") as file:
                    ours = self.folder.encode() in file.read()
                with open(f"/proc/{pid}/cmdline", "rb") as file:
                    words = file.read().split(b"\0")
            except OSError:
                continue
            if ours and (not word or word.encode() in words):
                found.append(int(pid))
        return found

    def end_what_is_left(self) -> None:
        for pid in self.left():
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass

    def terminal(self, *words: str) -> Terminal:
        terminal = Terminal(list(words), self.folder, self.env)
        self.addCleanup(terminal.close)
        return terminal

    def shell(self) -> Shell:
        shell = Shell(self.folder, self.env)
        self.addCleanup(shell.close)
        return shell

    def script(self, *lines: str) -> str:
        """Writes these lines to a file and returns its path."""
        path = self.path("script")
        with open(path, "w", encoding="utf-8") as file:
            file.write("\n".join(lines) + "\n")
        return path

    def call(self, line: str, env: dict[str, str] | None = None) -> harness.Answer:
        """Runs a shell line without a terminal and waits for it to end."""
        done = subprocess.run(["setsid", "--wait", "bash", "-c", line], cwd=self.folder,
                              env={**self.env, **(env or {})}, text=True, errors="replace",
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              timeout=harness.DEADLINE, check=False)
        return harness.Answer(done.returncode, done.stdout, done.stderr)

    def begin(self, line: str) -> harness.Background:
        """Starts a program in the background without a terminal. Its lines include stdout and stderr."""
        call = harness.Background(["bash", "-c", f"cd {self.folder}; exec {line} 2>&1"], env=self.env,
                                  program="setsid")
        self.addCleanup(call.close)
        return call

    def gate(self, name: str = "gate") -> Gate:
        return Gate(self.path(name))

    def describe(self, name: str = "x") -> Any:
        return self.holdfast.json("describe", name)

    def is_free(self, name: str = "x") -> bool:
        """Returns whether the lock is free and has no waiters."""
        lock = self.describe(name)
        return lock["state"] == "FREE" and lock["queue_length"] == 0

    def take(self, name: str) -> str:
        """Acquires a lock, so that others have to wait. Returns the lease id."""
        return self.holdfast.json("acquire", name, "--ttl", "10m", "--owner", "somebody")["lease_id"]

    def wait_for_queue(self, name: str, length: int = 1) -> None:
        harness.wait_until(lambda: self.describe(name)["queue_length"] == length, f"{length} wait for {name}")
