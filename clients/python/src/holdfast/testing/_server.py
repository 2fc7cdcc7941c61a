"""Runs a real server for a test."""

from __future__ import annotations

import atexit
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time

from ._clients import ClientSource

START_TIMEOUT = 60.0


class TemporaryServer(ClientSource):
    """A server on a free port of 127.0.0.1, with a temporary data directory. It is ready when it has been created.

    The program is the one that `HOLDFAST_BINARY` names, or else `holdfast` from `PATH`. Use the object in a `with`
    statement, or call `close`.
    """

    def __init__(self) -> None:
        super().__init__()
        program = _find_program()
        environment = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST_")}
        with contextlib.ExitStack() as cleanup:
            folder = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-test-")))
            log = folder / "server.log"
            with log.open("wb") as output:
                process = subprocess.Popen(
                    [program, "server", "--data-dir", str(folder / "data"), "--listen", "127.0.0.1:0"],
                    stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=environment)
            cleanup.callback(_stop, process)
            self.endpoint = _wait_until_ready(process, log)
            self._cleanup = cleanup.pop_all()
        atexit.register(self._cleanup.close)

    def close(self) -> None:
        """Closes all clients, stops the server, and removes its directory."""
        atexit.unregister(self._cleanup.close)
        with self._cleanup:
            super().close()


def _find_program() -> str:
    named = os.environ.get("HOLDFAST_BINARY")
    program = shutil.which(named or "holdfast")
    if program is None:
        raise FileNotFoundError(f"HOLDFAST_BINARY is {named!r}, which is not a program" if named else
                                "the program holdfast is not on PATH; install it, or name it in HOLDFAST_BINARY")
    return program


def _wait_until_ready(process: subprocess.Popen[bytes], log: pathlib.Path) -> str:
    """Returns the address from the server's log. The server chooses the port, so nobody can take it first."""
    end = time.monotonic() + START_TIMEOUT
    while True:
        code, text = process.poll(), log.read_text(errors="replace")
        if code is not None or time.monotonic() >= end:
            failure = f"was not ready within {START_TIMEOUT:g} s" if code is None else f"has exited with {code}"
            raise RuntimeError(f"the temporary server {failure}:\n{text}")
        if ready := re.search(r"is ready listen=(\S+)\s", text):
            return ready[1]
        time.sleep(0.005)


def _stop(process: subprocess.Popen[bytes]) -> None:
    process.kill()  # Its data is about to be removed, so a graceful stop would only take longer.
    process.wait()
