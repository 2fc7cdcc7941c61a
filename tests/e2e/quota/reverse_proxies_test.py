"""Tests the reverse proxy examples with Debian's Caddy and nginx. Requests pass while the quota lasts, and then get 429
with Retry-After. Both have the RateLimit headers. Only CORS preflights pass while the agent is down. Limits per client
work at a server too."""

import contextlib
import hashlib
import http.client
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
PREFLIGHT = {"Origin": "https://app.example.com", "Access-Control-Request-Method": "GET"}


class Application(http.server.BaseHTTPRequestHandler):
    """Echoes the request body. The application itself refuses /forbidden."""

    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))) or b"hello"
        self.send_response(403 if self.path == "/forbidden" else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_OPTIONS = do_GET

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

    def example(self, name: str, limiter: str) -> tuple[str, str]:
        """Copies the example with other ports. Returns the path of the copy and its listen address."""
        address = f"127.0.0.1:{harness.free_port()}"
        with open(os.path.join(EXAMPLES, name), encoding="utf-8") as file:
            text = file.read()
        for old, new in (("127.0.0.1:7440", limiter), ("127.0.0.1:7420", limiter),
                         (":8080 {", f"http://{address} {{"),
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

    def send(self, address: str, method: str, path: str, headers: dict[str, str] | None = None) -> Reply:
        with contextlib.closing(Peer(address)) as peer:
            return peer.call(method, path, headers=headers)

    def assert_limit(self, reply: Reply, status: int, remaining: int) -> None:
        self.assertEqual(reply.status, status, reply)
        (limit,), (policy,) = (reply.headers.get_all(name, []) for name in ("RateLimit", "RateLimit-Policy"))
        self.assertRegex(limit, rf'^"\w+";r={remaining};t=\d+')
        self.assertRegex(policy, r'^"\w+";q=\d+;w=\d+')

    def assert_only_a_preflight_passes(self, address: str, path: str) -> None:
        passed = self.send(address, "OPTIONS", path, PREFLIGHT)
        self.assertEqual((passed.status, passed.text, passed.headers["RateLimit"]), (200, "hello", None), passed)
        self.assertGreaterEqual(self.send(address, "OPTIONS", path).status, 400)
        self.assertGreaterEqual(self.send(address, "GET", path, PREFLIGHT).status, 400)

    def assert_stored_as_hash(self, key: str) -> None:
        """Checks that the two tokens of a key have been taken from the bucket of its hash."""
        hashed = "sha256:" + hashlib.sha256(key.encode()).hexdigest()[:32]
        left = [self.post("/v1/allow", {"pool": "customers", "key": name, "cost": 0})["remaining"]
                for name in (key, hashed)]
        self.assertEqual([int(tokens) for tokens in left], [2, 0])

    def check(self, agent: Agent, address: str, away: int) -> None:
        def get(path: str = "/", headers: dict[str, str] | None = None) -> Reply:
            return self.send(address, "GET", path, headers)

        self.assertEqual(get().status, 503, "the pool does not exist yet")
        # The pool refills one token in a thousand seconds, so only the burst is available.
        self.post("/v1/quota/set", {"pool": "api", "spec": {"limit": {"rate": 1, "burst": BURST * 1000},
                                                            "regions": [{"name": "eu"}]}})
        harness.wait_until(lambda: agent.allow(cost=BURST - 3).status == 200, agent.logged)
        peer = Peer(address)
        self.addCleanup(peer.close)
        posted = peer.post("/", {"a": "body"})
        self.assertEqual((posted.status, posted.text), (200, '{"a": "body"}'))
        self.assertEqual(get("/forbidden").status, 403, "the application's own refusal")
        self.assert_limit(get(), 200, 0)
        self.assert_limit(get(), 429, 0)
        self.assert_only_a_preflight_passes(address, "/")
        # A client cannot choose another pool or cost with a header or a query.
        refused = get("/?pool=other&cost=0", {"X-Holdfast-Pool": "other", "X-Holdfast-Cost": "0"})
        self.assertEqual(refused.status, 429, refused)
        self.assertGreater(int(refused.headers["Retry-After"]), 1, refused)
        agent.kill()
        self.assertEqual({get().status for _ in range(3)}, {away})
        self.assert_only_a_preflight_passes(address, "/")

    def check_per_client(self, address: str) -> None:
        def get(path: str, source: str, headers: dict[str, str] | None = None) -> Reply:
            connection = http.client.HTTPConnection(address, timeout=harness.DEADLINE, source_address=(source, 0))
            with contextlib.closing(connection):
                connection.request("GET", path, headers=headers or {})
                return Reply(connection.getresponse())

        for status, remaining in ((200, 1), (200, 0), (429, 0)):
            self.assert_limit(get("/", "127.0.0.2"), status, remaining)
        # A client cannot choose its key or its action, and cannot spend the tokens of another.
        refused = get("/?key=new&action=check&proxies=2", "127.0.0.2",
                      {"X-Forwarded-For": "127.0.0.3", "X-Holdfast-Key": "new"})
        self.assertEqual(refused.status, 429, refused)
        self.assertGreater(int(refused.headers["Retry-After"]), 3500, refused)
        self.assertEqual([get("/", "127.0.0.3").status for _ in range(3)], [200, 200, 429])
        for key, status, remaining in (("a", 200, 1), ("a", 200, 0), ("a", 429, 0), ("b", 200, 1)):
            self.assert_limit(get("/api/a", "127.0.0.2", {"X-Api-Key": key}), status, remaining)
        self.assert_stored_as_hash("a")
        self.assertEqual(get("/api/a", "127.0.0.2").status, 429, "a request without a key")
        self.assert_only_a_preflight_passes(address, "/api/a")
        self.post("/v1/quota/central/drop", {"pool": "customers"})
        self.assertEqual(get("/api/a", "127.0.0.2", {"X-Api-Key": "c"}).status, 503)

    def create_pools_per_client(self) -> None:
        self.post("/v1/feature-level/set", {"level": 5})
        for pool in ("visitors", "customers"):
            self.central(pool, tokens=1000, period_seconds=3600, burst=2000, per_key=True)

    def caddy(self, example: str, limiter: str) -> str:
        config, address = self.example("caddy/" + example, limiter)
        self.start(address, "caddy", "run", "--adapter", "caddyfile", "--config", config)
        return address

    def nginx(self, example: str, limiter: str) -> str:
        config, address = self.example("nginx/" + example, limiter)
        self.start(address, "nginx", "-e", "stderr", "-c", config, "-g",
                   f"daemon off; master_process off; pid {self.path('pid')};")
        return address

    def test_caddy(self) -> None:
        agent = self.agent("eu")
        self.check(agent, self.caddy("Caddyfile", agent.http), away=502)

    def test_nginx(self) -> None:
        agent = self.agent("eu")
        self.check(agent, self.nginx("nginx.conf", agent.http), away=503)

    def test_caddy_per_client_at_a_server(self) -> None:
        self.create_pools_per_client()
        self.check_per_client(self.caddy("per-client.Caddyfile", self.http))

    def test_caddy_with_headers_ignores_the_query_of_its_client(self) -> None:
        self.create_pools_per_client()
        self.central("site", tokens=1000, period_seconds=3600, burst=100_000)
        for name, limiter in (("server", self.http), ("agent", self.agent("eu", "--first-lease-wait", "20s").http)):
            address = self.caddy("headers.Caddyfile", limiter)
            with self.subTest(name), contextlib.closing(Peer(address)) as peer:
                ann, bob = {"X-Api-Key": "ann-" + name, "X-Holdfast-Cost": "0"}, {"X-Api-Key": "bob-" + name}
                admitted = peer.call("GET", "/export", headers=ann)
                self.assert_limit(admitted, 200, 0)
                self.assertIn(', "site";r=9', admitted.headers["RateLimit"])
                self.assert_limit(peer.call("GET", "/?pool=customers&key=new&cost=0", headers=ann), 429, 0)
                self.assert_stored_as_hash("ann-" + name)
                self.assert_only_a_preflight_passes(address, "/")
                self.assertEqual(peer.call("GET", "/hotels?pool=outdoor", headers=bob).status, 200)
            with contextlib.closing(Peer(limiter)) as peer:
                both = peer.call("GET", "/v1/check?pool=customers&key=new&cost=0",
                                 headers={"X-Holdfast-Pool": "customers"})
                self.assertEqual(both.status, 400, both)

    def test_a_request_without_a_balance_gets_no_empty_header(self) -> None:
        self.post("/v1/feature-level/set", {"level": 5})
        self.central("api", tokens=1000, period_seconds=3600, burst=100_000, allow_when_unavailable=True,
                     timeout="0.5s")
        agent = self.agent("eu", "--first-lease-wait", "20s")
        harness.wait_until(lambda: "remaining" in agent.allow().json, agent.logged)
        addresses = self.caddy("Caddyfile", agent.http), self.nginx("nginx.conf", agent.http)
        self.service.kill()
        for address in addresses:
            reply = harness.wait_until(lambda: (got := self.send(address, "GET", "/")).status == 200 and got, address)
            self.assertIsNone(reply.headers["RateLimit"], reply)

    def test_nginx_per_client_at_a_server(self) -> None:
        self.create_pools_per_client()
        address = self.nginx("per-client.conf", self.http)
        self.check_per_client(address)
        self.service.kill()
        with contextlib.closing(Peer(address)) as peer:
            self.assertEqual(peer.call("GET", "/").status, 503)

    def test_nginx_per_client_at_an_agent(self) -> None:
        self.create_pools_per_client()
        agent = self.agent("eu", "--first-lease-wait", "20s")
        self.check_per_client(self.nginx("per-client.conf", agent.http))


if __name__ == "__main__":
    harness.main()
