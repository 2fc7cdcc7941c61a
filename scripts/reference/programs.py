"""Runs the built programs, once or as servers on loopback."""

import contextlib
import errno
import http.client
import json
import os
import pathlib
import random
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping

DEADLINE = 60.0  # Seconds. It is only reached if something is broken.
POLL_INTERVAL = 0.02


class GeneratorError(Exception):
    """A program or a page is not as the generator expects."""


class Programs:
    """The programs in one build folder. They run without the caller's settings, so their output is the same for all."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder.resolve()
        self.environment = {"PATH": os.environ.get("PATH", os.defpath)}

    def command(self, name: str, *words: str) -> list[str]:
        return [str(self.folder / name) if name.startswith("holdfast") else name, *words]

    def run(self, name: str, *words: str, exit_code: int = 0) -> str:
        """Returns the standard output of a program, which must exit with the given code."""
        done = subprocess.run(self.command(name, *words), env=self.environment, stdin=subprocess.DEVNULL,
                              capture_output=True, encoding="utf-8", timeout=DEADLINE, check=False)
        if done.returncode != exit_code:
            raise GeneratorError(f"`{name} {' '.join(words)}` exited with {done.returncode}: {done.stderr}")
        return done.stdout


class Servers:
    """Servers that share a scratch folder. Use `running_servers` to get one."""

    def __init__(self, programs: Programs, cleanup: contextlib.ExitStack) -> None:
        self.programs = programs
        self.cleanup = cleanup
        self.folder = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-docs-")))
        self.logs: dict[subprocess.Popen[bytes], pathlib.Path] = {}

    def free_address(self) -> str:
        """Claims a port as src/common/process/free_port.h does, so that no test takes it meanwhile."""
        while True:
            port = random.randint(20000, 32000)
            try:
                self.cleanup.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0holdfast-port-{port}")
                with socket.socket() as probe:
                    probe.bind(("127.0.0.1", port))
                return f"127.0.0.1:{port}"
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise

    def start(self, name: str, *words: str) -> None:
        path = self.folder / f"{len(self.logs)}.log"
        with path.open("wb") as log:
            process = subprocess.Popen(self.programs.command(name, *words), env=self.programs.environment,
                                       cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.logs[process] = path
        self.cleanup.callback(process.wait)
        self.cleanup.callback(process.kill)

    def wait_until(self, what: str, condition: Callable[[], object]) -> None:
        """Polls the condition. A server that does not listen yet counts as a condition that is false."""
        end = time.monotonic() + DEADLINE
        while time.monotonic() < end:
            with contextlib.suppress(ConnectionError):
                if condition():
                    return
            for process, log in self.logs.items():
                if process.poll() is not None:
                    raise GeneratorError(f"{process.args!r} exited with {process.returncode}:\n{log.read_text()}")
            time.sleep(POLL_INTERVAL)
        raise GeneratorError(f"timed out waiting for {what}")


@contextlib.contextmanager
def running_servers(programs: Programs) -> Iterator[Servers]:
    """On leaving the block, all servers are killed and their folder is removed."""
    with contextlib.ExitStack() as cleanup:
        yield Servers(programs, cleanup)


def request(address: str, path: str, body: object = None, headers: Mapping[str, str] | None = None) -> tuple[int, str]:
    """Sends a GET, or a POST if there is a body. Returns the status and the text of the response."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=DEADLINE)) as connection:
        if body is None:
            connection.request("GET", path)
        else:
            connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json", **(headers or {})})
        response = connection.getresponse()
        return response.status, response.read().decode()
