"""Runs the browser tests in console/test/browser against servers that a Python test has started.

A browser test gets its settings as JSON in the variable CONSOLE_SETTINGS. It calls the functions that the Python test
offers, such as one that kills a server, by posting their arguments to the address `settings.control`.
"""

import contextlib
import hashlib
import http.server
import json
import os
import signal
import subprocess
import threading
import traceback
from collections.abc import Callable
from typing import Any

from lib import harness

CHECK = os.path.join(harness.REPOSITORY, "console", "check")
SECONDS_MAX = 600
IDENTITIES = {
    "root": 'role = "admin"',
    "payments-admin": 'role = "admin"\nnamespaces = ["payments"]',
    "viewer": 'role = "reader"',
    "billing": 'allow = [{ prefix = "orders/", verbs = "lock" }, { prefix = "stock/", verbs = "look" }]',
}
TOKENS = {name: f"token-of-{name}-0123456789abcdef" for name in IDENTITIES}


def write_identities(path: str) -> str:
    """Writes a server's configuration file with IDENTITIES, and returns its path."""
    with open(path, "w", encoding="utf-8") as file:
        for name, rights in IDENTITIES.items():
            digest = hashlib.sha256(TOKENS[name].encode()).hexdigest()
            file.write(f'[[identity]]\nname = "{name}"\ntoken_sha256 = "{digest}"\n{rights}\n\n')
    return path


def url_of(server: harness.Server) -> str:
    return f"http://{server.address}"


def serve_controls(controls: dict[str, Callable[..., Any]]) -> http.server.HTTPServer:
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            arguments = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            try:
                status, result = 200, controls[self.path[1:]](*arguments)
            except Exception:  # The browser test fails with this text.
                status, result = 500, traceback.format_exc()
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(result).encode())

        def log_message(self, *_: Any) -> None:
            pass

    server = http.server.HTTPServer(("127.0.0.1", harness.free_port()), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def run_program(path: str, settings: dict[str, Any], **controls: Callable[..., Any]) -> int:
    """Runs a Node program, whose path is relative to console/, and returns its exit code."""
    server = serve_controls(controls)
    settings = {**settings, "control": f"http://127.0.0.1:{server.server_port}"}
    process = subprocess.Popen([CHECK, "run", path], env={**os.environ, "CONSOLE_SETTINGS": json.dumps(settings)},
                               stdin=subprocess.DEVNULL, start_new_session=True)
    try:
        return process.wait(timeout=SECONDS_MAX)
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        server.shutdown()
        server.server_close()


class TestCase(harness.TestCase):
    def browse(self, name: str, settings: dict[str, Any], **controls: Callable[..., Any]) -> None:
        """Runs console/test/browser/NAME.test.mjs, which prints its own results."""
        code = run_program(f"test/browser/{name}.test.mjs", settings, **controls)
        self.assertEqual(code, 0, f"the browser tests of {name}.test.mjs have failed, as printed above")
