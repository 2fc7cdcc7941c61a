"""Tests the reverse proxy examples with Debian's Caddy and nginx. Requests pass while the quota lasts, and then get 429
with Retry-After. No request passes while the agent is down."""

import contextlib
import http.server
import os
import shutil
import subprocess
import threading
import unittest

from lib import harness
from quota.agent_test import Agent, AgentTest, Peer, Reply

EXAMPLES = os.path.join(harness.REPOSITORY, "examples")
BURST = 5


class Application(http.server.BaseHTTPRequestHandler):
    """Echoes the request body. The application itself refuses /forbidden."""

    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))) or b"hello"
        self.send_response(403 if self.path == "/forbidden" else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, *_: object) -> None:
        pass


class ReverseProxies(AgentTest):
    def setUp(self) -> None:
        super().setUp()
        self.application = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Application)
        self.application.daemon_threads = True
        threading.Thread(target=self.application.serve_forever, daemon=True).start()
        self.addCleanup(self.application.server_close)
        self.addCleanup(self.application.shutdown)

    def example(self, name: str, agent: Agent) -> tuple[str, str]:
        """Copies the example with other ports. Returns the path of the copy and its listen address."""
        address = f"127.0.0.1:{harness.free_port()}"
        with open(os.path.join(EXAMPLES, name), encoding="utf-8") as file:
            text = file.read()
        for old, new in (("127.0.0.1:7440", agent.http), (":8080 {", f"http://{address} {{"),
                         ("listen 8080", f"listen {address}"),
                         ("127.0.0.1:9000", f"127.0.0.1:{self.application.server_port}")):
            text = text.replace(old, new)
        copy = self.path(os.path.basename(name))
        with open(copy, "w", encoding="utf-8") as file:
            file.write(text)
        return copy, address

    def start(self, address: str, *words: str) -> None:
        if shutil.which(words[0]) is None:
            raise unittest.SkipTest(f"there is no {words[0]}")
        own = {"HOME": self.folder, "XDG_DATA_HOME": self.folder, "XDG_CONFIG_HOME": self.folder,
               "CADDY_ADMIN": f"127.0.0.1:{harness.free_port()}"}
        log = self.path("proxy.log")
        with open(log, "wb") as file:
            process = subprocess.Popen(words, env={**os.environ, **own}, stdin=subprocess.DEVNULL, stdout=file,
                                       stderr=file)
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)

        def listens() -> bool:
            with open(log, encoding="utf-8", errors="replace") as file:
                self.assertIsNone(process.poll(), file.read())
            try:
                with contextlib.closing(Peer(address)) as peer:
                    return peer.call("GET", "/forbidden").status > 0
            except OSError:
                return False
        harness.wait_until(listens, f"{words[0]} at {address}")

    def check(self, agent: Agent, address: str, away: int) -> None:
        def get(path: str = "/", headers: dict[str, str] | None = None) -> Reply:
            with contextlib.closing(Peer(address)) as one:
                return one.call("GET", path, headers=headers)

        # The pool refills one token in a thousand seconds, so only the burst is available.
        self.post("/v1/quota/set", {"pool": "api", "spec": {"limit": {"rate": 1, "burst": BURST * 1000},
                                                            "regions": [{"name": "eu"}]}})
        harness.wait_until(lambda: agent.allow(cost=BURST - 3).status == 200, agent.logged)
        peer = Peer(address)
        self.addCleanup(peer.close)
        posted = peer.post("/", {"a": "body"})
        self.assertEqual((posted.status, posted.text), (200, '{"a": "body"}'))
        self.assertEqual(get("/forbidden").status, 403, "the application's own refusal")
        self.assertEqual((get().status, get().status), (200, 429))
        # A client cannot choose another pool or cost with a header or a query.
        refused = get("/?pool=other&cost=0", {"X-Holdfast-Pool": "other", "X-Holdfast-Cost": "0"})
        self.assertEqual(refused.status, 429, refused)
        self.assertGreater(int(refused.headers["Retry-After"]), 1, refused)
        agent.kill()
        self.assertEqual({get().status for _ in range(3)}, {away})

    def test_caddy(self) -> None:
        agent = self.agent("eu")
        config, address = self.example("caddy/Caddyfile", agent)
        self.start(address, "caddy", "run", "--adapter", "caddyfile", "--config", config)
        self.check(agent, address, away=502)

    def test_nginx(self) -> None:
        agent = self.agent("eu")
        config, address = self.example("nginx/nginx.conf", agent)
        self.start(address, "nginx", "-e", "stderr", "-c", config, "-g",
                   f"daemon off; master_process off; pid {self.path('pid')};")
        self.check(agent, address, away=503)


if __name__ == "__main__":
    harness.main()
