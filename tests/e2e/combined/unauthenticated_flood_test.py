"""Tests every listener with 5,000 connections that are silent, or stall without credentials.

Meanwhile the program has a cap on its memory, and must serve a new client without waiting for their timeouts. Each
flood prints the growth of the program's peak memory, and the time of the slowest probe.
"""

import contextlib
import hashlib
import itertools
import pathlib
import re
import resource
import ssl
import time

from lib import agents, dynamodb, harness, http2, machines, orders, secure, shortages
from lib.kubernetes import make_certificate
from lib.resp import Resp
from lib.resp_tls import TlsResp
from quota import agent_test

import hpack

CONNECTIONS = 5000
MIB = 1 << 20
# The limit of a listener is 64 MiB. The rest is for the allocator, and for connections that are being closed.
GROWTH_MAX = 128 * MIB
# The shortest timeout that could make room is 10 s.
PROBE_SECONDS_MAX = 5
TOKEN = "a-token-that-is-long-enough-for-the-server"
LOGIN = {"Authorization": f"Bearer {TOKEN}"}
HEALTH_CHECK = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"


def grpc_call(stream, path, body, ends=False):
    fields = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "localhost", **http2.GRPC}
    pieces = [body[at:at + http2.FRAME_BYTES] for at in range(0, len(body), http2.FRAME_BYTES)]
    return (http2.frame(http2.HEADERS, http2.END_HEADERS, stream, hpack.Encoder().encode(fields)) +
            b"".join(http2.frame(http2.DATA, ends, stream, piece) for piece in pieces))


def stalled_post(fields="", length=60_000):
    return (f"POST /v1/locks/acquire HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n{fields}"
            f"Content-Length: {length}\r\n\r\n").encode() + bytes(length - 1)


def client_hello():
    outgoing = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="localhost").do_handshake()
    return outgoing.read()


# Each of these lists has what the connections of a flood send, in turns.
SILENT = [b""]
HEADS = SILENT + [b"GET / HTTP/1.1\r\n" + b"a:\r\n" * 1100, b"GET /" + b"a" * 15_000]
BODIES = HEADS + [stalled_post(), HEALTH_CHECK + stalled_post()]
CHECKED = shortages.HTTP2_HELLO + grpc_call(1, http2.HEALTH, bytes(5), ends=True)
CALLS = [shortages.HTTP2_HELLO,
         CHECKED + grpc_call(3, "/holdfast.v1.Locks/Acquire", http2.prefixed(bytes(4_000_000))[:60_000]),
         CHECKED + b"".join(grpc_call(stream, "/grpc.health.v1.Health/Watch", bytes(5)) for stream in range(3, 43, 2))]
COMMANDS = SILENT + [b"*9\r\n" + (b"$60000\r\n" + bytes(60_000) + b"\r\n") * 2]
# The last one announces a first message of 128 KiB.
HANDSHAKES = SILENT + [client_hello(), b"\x16\x03\x01\x00\x08\x01\x02\x00\x00\x03\x03\x00\x00"]


def memory(pid, field):
    return int(re.search(rf"{field}:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[1]) << 10


class Floods(harness.TestCase):
    def flood(self, name, pid, address, messages, probe, growth_max=GROWTH_MAX):
        """`probe` uses a new connection, and fails unless it is served."""
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        probe()
        # Unlike the resident size, this counts untouched pages, such as the stacks of new threads.
        resource.prlimit(pid, resource.RLIMIT_DATA, (memory(pid, "VmData") + 3 * growth_max, resource.RLIM_INFINITY))
        pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")  # This resets the peak.
        before, slowest = memory(pid, "VmRSS"), 0
        with contextlib.ExitStack() as crowd:
            for count, message in zip(range(1, CONNECTIONS + 1), itertools.cycle(messages)):
                connection = crowd.enter_context(shortages.connect(self, address))
                connection.setblocking(False)
                with contextlib.suppress(BlockingIOError, ConnectionError):
                    connection.send(message)
                if count % (CONNECTIONS // 2) == 0:
                    began = time.monotonic()
                    probe()
                    slowest = max(slowest, time.monotonic() - began)
            growth = memory(pid, "VmHWM") - before
        print(f"{name}: {before // MIB} MiB, grew by {growth // MIB} MiB, slowest probe {slowest:.2f} s", flush=True)
        self.assertLess(growth, growth_max, name)
        self.assertLess(slowest, PROBE_SECONDS_MAX, name)

    def prober(self, address, message, expected):
        return lambda: self.assertIn(expected, shortages.first_reply(self, address, message))

    def health_prober(self, address):
        return self.prober(address, HEALTH_CHECK, b" 200 ")

    def grpc_prober(self, address):
        return lambda: self.assertTrue(http2.Connection(self, address).is_served(http2.HEALTH))

    def identity_file(self):
        config = pathlib.Path(self.path("config.toml"))
        digest = hashlib.sha256(TOKEN.encode()).hexdigest()
        config.write_text(f"[[identity]]\nname = 'root'\nrole = 'admin'\ntoken_sha256 = '{digest}'\n")
        return str(config)

    @staticmethod
    def addresses(count):
        return [f"127.0.0.1:{harness.free_port()}" for _ in range(count)]


class Server(Floods):
    def start(self, *words):
        self.http, self.resp = self.addresses(2)
        self.node = self.server("--http", self.http, "--resp", self.resp, "--set=keepalive.time=1h", *words,
                                name=str(harness.free_port()))

    def call(self, address, path, body):
        with contextlib.closing(agent_test.Peer(address)) as peer:
            return peer.call("POST", "/v1/locks/" + path, body, agent_test.JSON | LOGIN)

    def take_and_renew(self, address):
        """An acquire with a wait fails on a connection from the reserve."""
        self.health_prober(address)()
        name = {"resource": f"job-{harness.free_port()}"}
        granted = self.call(address, "acquire", name | {"wait": "1s"}).json["granted"]
        self.assertIn("renewed", self.call(address, "renew", name | {"lease_id": granted["lease_id"]}).json)

    def log_in(self, client):
        with contextlib.closing(client):
            self.assertEqual(client.call("AUTH", TOKEN), "OK")

    def test_the_main_address(self):
        self.start("--config", self.identity_file(), "--set=front_threads=2")
        earlier = http2.Connection(self, self.node.address)
        self.assertTrue(earlier.is_served("/holdfast.v1.Admin/GetStatus", TOKEN))
        self.flood("listen", self.node.process.pid, self.node.address, BODIES + CALLS,
                   lambda: self.take_and_renew(self.node.address))
        self.assertTrue(earlier.is_served("/holdfast.v1.Admin/GetStatus", TOKEN))

    def test_the_http_address(self):
        self.start("--config", self.identity_file())
        self.flood("http_listen", self.node.process.pid, self.http, BODIES, lambda: self.take_and_renew(self.http))

    def test_resp(self):
        self.start("--config", self.identity_file())
        earlier = self.enterContext(contextlib.closing(Resp(self.resp)))
        self.assertEqual(earlier.call("AUTH", TOKEN), "OK")
        self.flood("resp_listen", self.node.process.pid, self.resp, COMMANDS, lambda: self.log_in(Resp(self.resp)))
        self.assertEqual(earlier.call("PING"), "PONG")

    def test_handshakes(self):
        certificate, key = make_certificate(self.folder, "server")

        def probe(address):
            if address == self.resp:
                self.log_in(TlsResp(address, secure.trusting(certificate)))
            else:
                self.assertTrue(secure.request(address, certificate, TOKEN, "/v1/status"))

        for number, name in enumerate(("listen", "http_listen", "resp_listen")):
            self.start("--config", self.identity_file(), f"--set=tls.cert={certificate}", f"--set=tls.key={key}",
                       "--set=resp_tls=true")
            address = (self.node.address, self.http, self.resp)[number]
            self.flood(name + " with TLS", self.node.process.pid, address, HANDSHAKES, lambda to=address: probe(to))

    def test_without_identities_and_with_low_limits(self):
        self.start("--set=max_connections=1000", "--set=max_calls=1000")
        pid = self.node.process.pid
        for name, address in (("listen", self.node.address), ("http_listen", self.http)):
            self.flood(name + " without identities", pid, address, HEADS, lambda to=address: self.take_and_renew(to))
        self.flood("resp_listen without identities", pid, self.resp, SILENT,
                   self.prober(self.resp, b"PING\r\n", b"PONG"))

    def test_a_flood_leaves_descriptors_for_the_other_listeners(self):
        self.start()
        resource.prlimit(self.node.process.pid, resource.RLIMIT_NOFILE, (2048, 2048))

        def probe():
            self.take_and_renew(self.node.address)
            self.prober(self.resp, b"PING\r\n", b"PONG")()

        self.flood("listen with 2,048 descriptors", self.node.process.pid, self.node.address, SILENT, probe)


class Cluster(Floods, machines.TestCase):
    def test_the_ports_of_the_supervisor_and_of_the_nodes(self):
        cluster = self.cluster(names="a")
        host, files = cluster["a"], cluster["a"].folder / "credentials"
        context = ssl.create_default_context(cafile=files / "node-ca.pem")
        context.load_cert_chain(files / "node.pem", files / "node.key")
        context.check_hostname = False
        peers = f"{host.name}:7430"
        earlier = http2.Connection(self, peers, context)
        snapshot = "/holdfast.internal.v1.Peer/FetchSnapshot"
        self.assertTrue(earlier.call(snapshot).ended)

        def call_as_peer():
            earlier.ping()  # It must also answer the pings of the node.
            self.assertFalse(earlier.is_closed)
            self.assertTrue(http2.Connection(self, peers, context).call(snapshot).ended)

        self.flood("node.listen", host.children()["node"], peers, HANDSHAKES, call_as_peer)
        self.flood("supervisor", host.process.pid, f"{host.name}:7431", HANDSHAKES,
                   lambda: self.assertTrue(cluster.json("cluster", "status")["healthy"]))


class Agent(Floods, agents.TestCase):
    def test_with_sessions(self):
        service, (http, resp, grpc) = self.server(), self.addresses(3)
        agent = self.agent(service.address, "--http", http, "--resp", resp, "--grpc", grpc)
        holder = self.resp(agent)
        self.assertEqual(holder.outcome("HOLDFAST.ACQUIRE", "held")["outcome"], "GRANTED")
        resource.prlimit(agent.process.pid, resource.RLIMIT_NOFILE, (2048, 2048))
        for name, address, messages, probe in (
                ("socket", agent.path, HEADS, self.prober(agent.path, b"PING\r\n", b"PONG")),
                ("--http", http, HEADS, self.health_prober(http)),
                ("--resp", resp, COMMANDS, self.prober(resp, b"PING\r\n", b"PONG")),
                ("--grpc", grpc, SILENT, self.grpc_prober(grpc))):
            self.flood("agent with sessions, " + name, agent.process.pid, address, messages, probe)
        self.assertEqual((holder.call("PING"), service.json("describe", "held")["state"]), ("PONG", "TAKEN"))

    def test_without_sessions(self):
        resp, grpc = self.addresses(2)
        agent = agent_test.Agent(self.path("agent.log"), "eu", self.server().address, "--resp", resp, "--grpc", grpc)
        self.addCleanup(agent.kill)
        for name, address, messages, probe in (
                ("--http", agent.http, HEADS, self.health_prober(agent.http)),
                ("--resp", resp, COMMANDS, self.prober(resp, b"PING\r\n", b"PONG")),
                ("--grpc", grpc, HEADS, self.grpc_prober(grpc))):
            self.flood("agent, " + name, agent.process.pid, address, messages, probe)


class Others(Floods, orders.TestCase):
    def test_the_guard(self):
        proxy, control, upstream = self.addresses(3)
        guard = harness.Daemon(self.path("guard.log"))
        guard.launch([harness.BINARY, "guard", "--upstream", "http://" + upstream, "--listen", proxy, "--control",
                      control, "--data-dir", self.path("guard")], "guard is ready")
        self.addCleanup(guard.kill)
        self.flood("guard", guard.process.pid, proxy, HEADS,
                   self.prober(proxy, b"PUT /a HTTP/1.1\r\nHost: localhost\r\n\r\n", b" 428 "))
        self.flood("guard, --control", guard.process.pid, control, HEADS, self.health_prober(control))

    def test_the_order_service(self):
        service = self.service("serve", "--data-dir", self.path("data"), "--config", self.identity_file())
        self.flood("holdfast-orders", service.process.pid, f"127.0.0.1:{service.port}", BODIES,
                   lambda: self.assertEqual(service.get("/metrics", headers=LOGIN).status, 200))
        self.assertIn(b" 401 ", shortages.first_reply(self, f"127.0.0.1:{service.port}", shortages.BUSY_HTTP1))

    def test_the_store(self):
        store = dynamodb.Server("--memory", "--access-key", f"id:{TOKEN}")
        self.addCleanup(store.kill)
        address, now = f"127.0.0.1:{store.port}", time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        # The ID of an access key is no secret, so the store cannot refuse this before the end of its body.
        signed = stalled_post(f"X-Amz-Target: DynamoDB_20120810.PutItem\r\nX-Amz-Date: {now}\r\n"
                              f"Authorization: AWS4-HMAC-SHA256 Credential=id/{now[:8]}/eu-west-1/dynamodb/"
                              "aws4_request, SignedHeaders=host, Signature=0\r\n", length=500_000)
        self.flood("holdfast-dynamodb", store.process.pid, address, BODIES + [signed],
                   lambda: self.assertEqual(store.admin_response("GET", "faults", secret=TOKEN)[0], 200),
                   2 * GROWTH_MAX)
        refused = signed.partition(b"\0")[0].replace(b"=id/", b"=other/")
        self.assertIn(b"UnrecognizedClientException",
                      shortages.read_until_closed(shortages.connect(self, address, refused)))


if __name__ == "__main__":
    machines.main()
