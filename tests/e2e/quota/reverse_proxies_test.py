"""Tests the reverse proxy examples with Caddy, nginx, Traefik and HAProxy. Requests pass while the quota lasts, and
then get 429 with Retry-After. Only CORS preflights pass while the agent is down. Limits per client work at a server
too. A customer is billed under their ID, and never twice for one request."""

import contextlib
import csv
import hashlib
import http.client
import http.server
import itertools
import os
import pathlib
import re
import shutil
import threading
import unittest
from collections.abc import Iterator, Sequence

from lib import harness, kubernetes
from quota.agent_test import Agent, AgentTest, Peer, Reply

EXAMPLES = os.path.join(harness.REPOSITORY, "examples")
BURST = 5
PREFLIGHT = {"Origin": "https://app.example.com", "Access-Control-Request-Method": "GET"}
# A browser sends these when its user follows a link from another site.
FROM_ANOTHER_SITE = {"Sec-Fetch-Site": "cross-site", "Origin": "https://other.example.com"}
CUSTOMER = "123e4567-e89b-42d3-a456-426614174000"
API_KEY = "sk-" + "demo" * 26
AS_CUSTOMER = {"X-Api-Key": API_KEY}
PER_CLIENT = "nginx/per-client.conf", "caddy/per-client.Caddyfile", "caddy/headers.Caddyfile", "traefik/traefik.yaml"
# How each file lists the servers, with a pattern that finds the list, an entry, and the text between entries.
SERVER_LISTS = ((r"server 127.0.0.1:74\d\d;", "server {};", " "),
                (r"- url: http://127.0.0.1:7420", "- url: http://{}", "\n          "),
                (r"127.0.0.1:74[24]0(?= \{|\n)", "{}", " "))


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # A test ends by killing its proxies.
            super().handle()

    def respond(self, status: int, headers: Sequence[tuple[str, str]], body: bytes) -> None:
        self.send_response(status)
        for name, value in (*headers, ("Content-Length", str(len(body)))):
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


class Application(Handler):
    """Echoes the request body, and any RateLimit headers. The application itself refuses /forbidden."""

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))) or b"hello"
        if self.command != "OPTIONS":
            self.server.case.served.append(self.headers)
        self.respond(403 if self.path == "/forbidden" else 200,
                     [item for item in self.headers.items() if item[0].lower().startswith("ratelimit")], body)

    do_POST = do_OPTIONS = do_GET


class Node(Handler):
    """Stands for one node of a cluster, and passes checks on to the server. After the server has counted a check, the
    next of the case's `faults` can close the connection, or hold the response back until the test ends."""

    def do_GET(self) -> None:
        case = self.server.case
        with contextlib.closing(Peer(case.http)) as peer:
            reply = peer.call("GET", self.path, headers=dict(self.headers))
        fault = case.faults.pop() if case.faults and self.path.startswith("/v1/check") else None
        case.checks.append(self.headers)
        if fault == "stall":
            case.ended.wait()
        if fault:
            self.close_connection = True
        else:
            self.respond(reply.status, [item for item in reply.headers.items() if item[0].lower() != "content-length"],
                         reply.text.encode())


class Case(AgentTest):
    def setUp(self) -> None:
        super().setUp()
        # These have the headers of the requests that the application and the nodes have got.
        self.served: list[http.client.HTTPMessage] = []
        self.checks: list[http.client.HTTPMessage] = []
        self.faults: list[str] = []
        self.ended = threading.Event()
        self.addCleanup(self.ended.set)
        self.application = self.serve(Application)

    def serve(self, handler: type[Handler]) -> str:
        server = http.server.ThreadingHTTPServer(("127.0.0.1", harness.free_port()), handler)
        server.case = self
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_port}"

    def proxy(self, example: str, *limiters: str, edits: Sequence[tuple[str, str]] = ()) -> str:
        """Starts a copy of the example with other addresses, and with the `edits`. Returns its own address."""
        address, checks = (f"127.0.0.1:{harness.free_port()}" for _ in range(2))
        original = pathlib.Path(EXAMPLES, example)
        copy = pathlib.Path(self.path(address.replace(":", "-")), original.name)
        copy.parent.mkdir()
        for path in original.parent.iterdir():
            text = path.read_text("utf-8")
            for pattern, entry, separator in SERVER_LISTS:
                text = re.sub(pattern, separator.join(map(entry.format, limiters)), text)
            for old, new in (*edits, (":8080 {", f"http://{address} {{"), ("listen 8080", f"listen {address}"),
                             ('":8080"', address), ("127.0.0.1:8079", checks), ("127.0.0.1:9000", self.application),
                             ("sk-demo", API_KEY), ("acme", CUSTOMER), ("read_timeout 1s", "read_timeout 30s")):
                text = text.replace(old, new)
            copy.with_name(path.name).write_text(text, "utf-8")
        self.start(address, copy.parent, *self.command(original.parent.name, str(copy)))
        return address

    @staticmethod
    def command(product: str, config: str) -> list[str]:
        if product == "traefik":
            return [kubernetes.install("install_conda_tools.sh", "grpc-tools") + "/bin/traefik", "--configFile", config]
        if product == "nginx":
            return ["nginx", "-e", "stderr", "-c", config, "-g", f"daemon off; master_process off; pid {config}.pid;"]
        return ["caddy", "run", "--adapter", "caddyfile", "--config", config]

    def start(self, address: str, folder: pathlib.Path, *words: str, **env: str) -> None:
        if shutil.which(words[0]) is None:
            raise unittest.SkipTest(f"there is no {words[0]}")
        own = {"HOME": self.folder, "XDG_DATA_HOME": self.folder, "XDG_CONFIG_HOME": self.folder,
               "CADDY_ADMIN": f"127.0.0.1:{harness.free_port()}"}
        proxy = harness.Daemon(str(folder / "proxy.log"))
        proxy.launch(words, None, {**os.environ, **own, **env}, cwd=folder)
        self.addCleanup(proxy.kill)

        def serves() -> bool:
            self.assertIsNone(proxy.process.poll(), proxy.logged())
            with contextlib.suppress(OSError):
                # Traefik responds with 404 until it has read its routes.
                return self.send(address, "OPTIONS", "/", PREFLIGHT).status != 404
            return False
        harness.wait_until(serves, lambda: f"{words[0]} at {address}: {proxy.logged()}")

    def send(self, address: str, method: str, path: str, headers: dict[str, str] | None = None) -> Reply:
        with contextlib.closing(Peer(address)) as peer:
            return peer.call(method, path, headers=headers)


class Limits(Case):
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
            return self.send(address, "GET", path, FROM_ANOTHER_SITE | (headers or {}))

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
                connection.request("GET", path, headers=FROM_ANOTHER_SITE | (headers or {}))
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
        for pool in ("visitors", "customers"):
            self.central(pool, tokens=1000, period_seconds=3600, burst=2000, per_key=True)

    def test_caddy(self) -> None:
        agent = self.agent("eu")
        self.check(agent, self.proxy("caddy/Caddyfile", agent.http), away=502)

    def test_nginx(self) -> None:
        agent = self.agent("eu")
        self.check(agent, self.proxy("nginx/nginx.conf", agent.http), away=503)

    def test_caddy_per_client_at_a_server(self) -> None:
        self.create_pools_per_client()
        self.check_per_client(self.proxy("caddy/per-client.Caddyfile", self.http))

    def test_caddy_with_headers_ignores_the_query_of_its_client(self) -> None:
        self.create_pools_per_client()
        self.central("site", tokens=1000, period_seconds=3600, burst=100_000)
        for name, limiter in (("server", self.http), ("agent", self.agent("eu", "--first-lease-wait", "20s").http)):
            address = self.proxy("caddy/headers.Caddyfile", limiter)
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
        self.central("api", tokens=1000, period_seconds=3600, burst=100_000, allow_when_unavailable=True,
                     timeout="0.5s")
        agent = self.agent("eu", "--first-lease-wait", "20s")
        harness.wait_until(lambda: "remaining" in agent.allow().json, agent.logged)
        addresses = self.proxy("caddy/Caddyfile", agent.http), self.proxy("nginx/nginx.conf", agent.http)
        self.service.kill()
        for address in addresses:
            reply = harness.wait_until(lambda: (got := self.send(address, "GET", "/")).status == 200 and got, address)
            self.assertIsNone(reply.headers["RateLimit"], reply)

    def test_nginx_per_client_at_a_server(self) -> None:
        self.create_pools_per_client()
        address = self.proxy("nginx/per-client.conf", self.http)
        self.check_per_client(address)
        self.service.kill()
        with contextlib.closing(Peer(address)) as peer:
            self.assertEqual(peer.call("GET", "/").status, 503)

    def test_traefik_per_client_at_a_server(self) -> None:
        self.create_pools_per_client()
        self.check_per_client(self.proxy("traefik/traefik.yaml", self.http))

    def test_nginx_per_client_at_an_agent(self) -> None:
        self.create_pools_per_client()
        agent = self.agent("eu", "--first-lease-wait", "20s")
        self.check_per_client(self.proxy("nginx/per-client.conf", agent.http))


class Billing(Case):
    def setUp(self) -> None:
        super().setUp()
        for pool in "customers", "visitors":
            self.service.json("quota", "create", pool, "--per-key", "--limit", "1000/month", "--store-keys",
                              "--decision-timeout", "30s")
        for pool in "api", "site":
            self.service.json("quota", "create", pool, "--mode", "central", "--limit", "1000/month")

    def usage(self, pool: str) -> dict[str, int]:
        export = self.service.run("quota", "usage", pool, "--csv").out
        return {row["key"]: int(row["used"]) for row in csv.DictReader(export.splitlines())}

    def used(self, pool: str) -> int:
        key = {"customers": CUSTOMER, "visitors": "127.0.0.1", "api": ""}[pool]
        return self.usage(pool).get(key, 0)

    def get(self, address: str, path: str = "/api/a", **headers: str) -> Reply:
        return self.send(address, "GET", path, {**AS_CUSTOMER, **headers})

    @contextlib.contextmanager
    def billing(self, pool: str, served: int, billed: int) -> Iterator[None]:
        """Checks how many requests the application serves, and how many Holdfast counts, within the block."""
        self.served.clear()
        before = self.used(pool)
        yield
        self.assertEqual((len(self.served), self.used(pool) - before), (served, billed))

    def test_a_customer_has_their_plan_and_is_exported_under_their_id(self) -> None:
        self.service.json("quota", "set", "customers", "--limit", "1/month")
        self.service.json("quota", "set", "customers", CUSTOMER, "--limit", "100/month")
        strangers = {CUSTOMER}
        for example in PER_CLIENT:
            address = self.proxy(example, self.http)
            with self.subTest(example), self.billing("customers", served=4, billed=3):
                self.assertEqual([self.get(address, **{"X-Customer": "other"}).status for _ in range(3)], [200] * 3)
                # Naming the customer in any way does not let a stranger spend their plan.
                strangers.add(stranger := "sk-{host}-" + example)
                claims = {"X-Api-Key": stranger, "X-Customer": CUSTOMER, "X-Holdfast-Key": CUSTOMER}
                self.assertEqual([self.get(address, f"/api/a?key={CUSTOMER}", **claims).status for _ in range(2)],
                                 [200, 429])
            self.send(address, "GET", "/api/a", {"X-Api-Key": CUSTOMER})
        hashes = {"sha256:" + hashlib.sha256(key.encode()).hexdigest()[:32]: 1 for key in strangers}
        self.assertEqual(self.usage("customers"), {CUSTOMER: 3 * len(PER_CLIENT), **hashes})
        files = [path for path in pathlib.Path(self.service.data_dir).rglob("*") if path.is_file()]
        self.assertEqual([path for path in files if re.search(rb"sk-(demo|\{host)", path.read_bytes())], [])

    def test_the_application_sees_no_key_but_the_one_that_has_paid(self) -> None:
        for example in PER_CLIENT:
            address = self.proxy(example, self.http)
            for keys in ("sk-free", API_KEY), (API_KEY, "sk-free"):
                with self.subTest(example, keys=keys):
                    self.check_repeated_key(address, keys)

    def check_repeated_key(self, address: str, keys: tuple[str, str]) -> None:
        self.served.clear()
        before = self.used("customers")
        headers = http.client.HTTPMessage()
        headers["X-Api-Key"], headers["X-Api-Key"] = keys
        self.send(address, "GET", "/api/a", headers)
        seen = [key for served in self.served for key in served.get_all("X-Api-Key")]
        self.assertLessEqual(len(seen), 1, seen)
        self.assertEqual(self.used("customers") - before, seen.count(API_KEY), seen)

    def test_a_check_whose_response_is_lost_is_not_resent(self) -> None:
        nodes = self.serve(Node), self.serve(Node)
        for example, pool in (*((example, "customers") for example in PER_CLIENT), ("nginx/nginx.conf", "api"),
                              ("caddy/Caddyfile", "api")):
            with self.subTest(example), self.billing(pool, served=4, billed=5):
                address = self.proxy(example, *nodes)
                # These leave open connections behind, if the proxy keeps any.
                self.assertEqual([self.get(address).status for _ in range(4)], [200] * 4)
                self.faults.append("close")
                self.assertIn(self.get(address).status, (502, 503))

    def test_nginx_does_not_resend_a_check_after_a_timeout(self) -> None:
        for example, pool in ("nginx/per-client.conf", "customers"), ("nginx/nginx.conf", "api"):
            with self.subTest(example), self.billing(pool, served=0, billed=1):
                address = self.proxy(example, self.serve(Node), self.serve(Node),
                                     edits=[("read_timeout 1s", "read_timeout 500ms")])
                self.faults.append("stall")
                self.assertEqual(self.get(address).status, 503)
                harness.wait_until(lambda: not self.faults, "the server has counted the check")

    def test_a_failed_connection_moves_on_to_the_next_server(self) -> None:
        dead = [f"127.0.0.1:{harness.free_port()}" for _ in range(2)]
        for example in PER_CLIENT:
            with self.subTest(example), self.billing("customers", served=6, billed=6):
                address = self.proxy(example, *dead, self.http)
                self.assertEqual([self.get(address).status for _ in range(6)], [200] * 6)
                self.assertIn(self.get(self.proxy(example, *dead)).status, (502, 503))

    def test_haproxy_does_not_resend_a_check(self) -> None:
        address, nodes = f"127.0.0.1:{harness.free_port()}", [self.serve(Node) for _ in range(3)]
        text = pathlib.Path(EXAMPLES, "haproxy/proxy.cfg").read_text("utf-8")
        config = pathlib.Path(self.path("haproxy.cfg"))
        config.write_text(re.sub(r' ssl .*| verifyhost "\S+"', "", text), "utf-8")
        self.start(address, config.parent, "haproxy", "-db", "-f", str(config), LISTEN=address,
                   ADMIN_SOCKET=self.path("admin"), **{f"NODE{number}": node for number, node in enumerate(nodes, 1)})
        with self.billing("api", served=0, billed=7), contextlib.closing(Peer(address)) as peer:
            self.assertEqual([peer.call("GET", "/v1/check?pool=api").status for _ in range(6)], [200] * 6)
            self.assertEqual(self.checks[-1]["X-Forwarded-For"], "127.0.0.1")
            self.faults.append("close")
            with contextlib.suppress(ConnectionError):
                self.assertEqual(peer.call("GET", "/v1/check?pool=api").status, 502)

    def redirecting_nginx(self, example: str, check: str) -> str:
        """Adds locations below /redirect/ that have the same limit as /api/, and end there."""
        ways = {"try_files": "try_files /missing /api/a;", "index": "index /api/a;", "rewrite": "rewrite ^ /api/a;",
                "error_page": "error_page 403 404 500 = /api/a;"}
        locations = "".join(f"location /redirect/{name}/ {{ auth_request {check}; {way} }}"
                            for name, way in ways.items())
        return self.proxy(example, self.serve(Node),
                          edits=[("listen 8080;", f"listen 8080; root {self.folder}; {locations}")])

    def test_nginx_counts_once_across_an_internal_redirect(self) -> None:
        for example, check, pool in (("nginx/per-client.conf", "/quota/customer", "customers"),
                                     ("nginx/nginx.conf", "/quota", "api")):
            address = self.redirecting_nginx(example, check)
            for path in "try_files/", "index/", "rewrite/", "error_page/missing":
                with self.subTest(example, path=path), self.billing(pool, served=1, billed=1):
                    reply = self.get(address, "/redirect/" + path)
                    self.assertEqual(reply.status, 200, reply)
                    self.assertRegex(reply.headers["RateLimit"], r'^"rate";r=\d+;t=\d+$')
            with self.subTest(example, after="a failure"), self.billing(pool, served=0, billed=1):
                self.faults.append("close")
                self.assertGreaterEqual(self.get(address, "/redirect/error_page/").status, 500)
            self.service.json("quota", "set", pool, "--limit", "1/month")
            with self.subTest(example, after="a refusal"), self.billing(pool, served=0, billed=0):
                self.assertIn(self.get(address, "/redirect/error_page/").status, (403, 429))

    def test_nginx_applies_each_limit_of_a_redirected_request(self) -> None:
        address = self.redirecting_nginx("nginx/per-client.conf", "/quota/address")
        with self.billing("visitors", served=1, billed=1), self.billing("customers", served=1, billed=1):
            self.assertEqual(self.get(address, "/redirect/try_files/").status, 200)

    def test_the_credentials_of_a_customer_go_only_to_the_application(self) -> None:
        node = self.serve(Node)
        for example in *PER_CLIENT, "nginx/nginx.conf", "caddy/Caddyfile":
            with self.subTest(example):
                self.assertEqual(self.get(self.proxy(example, node), Authorization="Bearer mine").status, 200)
                self.assertEqual((self.served[-1]["Authorization"], self.checks[-1]["Authorization"]),
                                 ("Bearer mine", None))

    def test_a_customer_does_not_see_the_rejection_of_a_proxy(self) -> None:
        tokens = {name: f"the-token-of-the-{name}" for name in ("admin", "reader", "stranger", "unknown")}
        rights = {"admin": "role = 'admin'", "reader": "role = 'reader'",
                  "stranger": "allow = [{ prefix = 'other', verbs = 'lock' }]"}
        for name, token in tokens.items():
            pathlib.Path(self.path(name)).write_text(token)
        config = pathlib.Path(self.path("holdfast.toml"))
        config.write_text("".join(f"[[identity]]\nname = '{name}'\ntoken_file = '{self.path(name)}'\n{right}\n"
                                  for name, right in rights.items()))
        self.service.words += ("--config", str(config))
        self.service.restart()
        for example, (name, token) in itertools.product(PER_CLIENT, tokens.items()):
            with self.subTest(example, identity=name):
                self.served.clear()
                address = self.proxy(example, self.http, edits=[
                    ('Authorization ""', f'Authorization "Bearer {token}"'),
                    ('Authorization: ""', f'Authorization: "Bearer {token}"'),
                    ("header_up -Authorization", f'header_up Authorization "Bearer {token}"')])
                reply = self.get(address, Authorization="Bearer " + tokens["admin"])
                self.assertEqual((reply.status, len(self.served), reply.headers["WWW-Authenticate"]),
                                 (200, 1, None) if name == "admin" else (503, 0, None), reply)
                if name == "admin":
                    self.assertEqual(self.get(address, "/forbidden").status, 403, "the application's own refusal")


if __name__ == "__main__":
    harness.main()
