"""Tests `holdfast server` without descriptors and with slow clients, and `holdfast bench` without descriptors.
directory_test.py tests a single server on a full disk."""

import hashlib
import pathlib
import re
import resource
import signal
import socket
import subprocess

from quota import agent_test
from lib import cluster
from lib import harness
from lib import http2
from lib.resp import Resp
from lib import shortages
from lib.shortages import connect, flood, read_until_closed

REPOSITORY = pathlib.Path(__file__).resolve().parents[3]
TOKEN = "a-token-that-is-long-enough-for-the-server"
GET_STATUS = "/holdfast.v1.Admin/GetStatus"
HEALTH = "/grpc.health.v1.Health/"


def run_limited(limit: str, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["sh", "-c", f'ulimit {limit} && exec "$@"', "sh", harness.BINARY, *words], text=True,
                          env=harness.clean_environment(), capture_output=True, timeout=harness.DEADLINE, check=False)


class Case(harness.TestCase):
    def start(self, *words: str, **options: str) -> None:
        self.resp, self.http = (f"127.0.0.1:{harness.free_port()}" for _ in range(2))
        self.node = self.server("--resp", self.resp, "--http", self.http, *words, **options)

    def redis(self) -> Resp:
        client = Resp(self.resp)
        self.addCleanup(client.close)
        return client

    def metric(self, series: str, token: str = "") -> float:
        peer = agent_test.Peer(self.http)
        try:
            reply = peer.call("GET", "/metrics", headers={"Authorization": f"Bearer {token}"} if token else {})
        finally:
            peer.close()
        return shortages.sample(reply.text, "holdfast_connections_" + series)

    def write_segments(self, client: Resp, prefix: str) -> None:
        """Fills several segments of 64 KiB."""
        for number in range(6):
            pairs = [word for key in range(20) for word in (f"{prefix}/{number}/{key}", "v" * 2000)]
            self.assertEqual(client.call("MSETNX", *pairs), 1, self.node.logged())

    def wait_granted(self, name: str) -> None:
        harness.wait_until(lambda: self.node.run("acquire", name, "--timeout", "2s").code == 0, self.node.logged)


class Descriptors(Case):
    def setUp(self) -> None:
        super().setUp()
        self.start("--set", "segment_bytes=64KiB")
        self.client = self.redis()
        self.assertEqual(self.client.call("PING"), "PONG")
        shortages.limit_descriptors(self.node.process)

    def test_resp_clients_leave_room_for_the_journal_and_the_other_listeners(self) -> None:
        with flood(self, self.resp, b"PING\r\n") as refused:
            self.assertRegex(read_until_closed(refused), rb"^-\w+ too many connections, .* 128 file descriptors\r\n$")
            self.node.json("acquire", "over-grpc")
            self.assertGreater(self.metric('refused_total{listener="resp",reason="descriptors"}'), 20)
            self.write_segments(self.client, "a")
        self.assertEqual(self.node.logged().count("refused a connection"), 1)
        harness.wait_until(lambda: b"PONG" in shortages.first_reply(self, self.resp, b"PING\r\n"), "a connection")

    def test_grpc_clients_are_refused_until_others_leave(self) -> None:
        with flood(self, self.node.address, shortages.BUSY_HTTP2) as refused:
            self.assertEqual(read_until_closed(refused), b"")
            self.assertGreater(self.metric('refused_total{listener="grpc",reason="descriptors"}'), 20)
            self.write_segments(self.client, "a")
        self.wait_granted("afterwards")

    def test_http_clients_are_refused_until_others_leave(self) -> None:
        with flood(self, self.http, shortages.BUSY_HTTP1) as refused:
            self.assertRegex(read_until_closed(refused), rb"(?s)^HTTP/1.1 503 .*128 file descriptors")
            self.write_segments(self.client, "a")
        self.wait_granted("afterwards")
        self.assertGreater(self.metric('refused_total{listener="http"'), 20)

    def test_without_any_descriptor_writes_are_refused_and_then_resume(self) -> None:
        segments = pathlib.Path(self.node.data_dir)
        harness.wait_until(lambda: list(segments.glob("*.tmp")), "a prepared segment, which needs no open")
        shortages.limit_descriptors(self.node.process, 3)
        waiting = [connect(self, self.resp, b"PING\r\n"), connect(self, self.http, b"GET /healthz HTTP/1.1\r\n\r\n"),
                   connect(self, self.node.address, shortages.HTTP2_HELLO)]
        replies = (self.client.call("SET", f"k{number}", "v" * 2000, "NX", "PX", 60000) for number in range(500))
        self.assertIn("Too many open files", str(next(reply for reply in replies if reply != "OK")))
        shortages.limit_descriptors(self.node.process)
        for connection in waiting:
            self.assertTrue(connection.recv(1))
        self.wait_granted("afterwards")
        self.node.restart()
        self.assertEqual(self.redis().call("EXISTS", "k0"), 1)


class Start(Case):
    def test_the_soft_limit_is_raised(self) -> None:
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (256, hard))
        try:
            self.start()
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
        self.assertEqual(resource.prlimit(self.node.process.pid, resource.RLIMIT_NOFILE), (hard, hard))

    def test_a_command_under_a_lock_keeps_the_soft_limit(self) -> None:
        self.start()
        done = run_limited("-S -n 256", "lock", "a", "--endpoints", self.node.address, "--", "sh", "-c", "ulimit -n")
        self.assertEqual(done.stdout, "256\n", done)

    def test_a_limit_that_is_too_low_is_refused(self) -> None:
        nowhere = f"127.0.0.1:{harness.free_port()}"
        for limit, words in ((40, ("server", "--data-dir", self.path("data"), "--listen", "127.0.0.1:0")),
                             (128, ("bench", "locks", "--concurrency", "200", "--endpoints", nowhere)),
                             (128, ("bench", "peers", "--work-dir", harness.DISK)),
                             (128, ("bench", "capacity", "--work-dir", harness.DISK))):
            done = run_limited(f"-n {limit}", *words)
            self.assertEqual(done.returncode, 69, done)
            self.assertIn(f"file descriptors, but the process is limited to {limit}", done.stderr)

    def test_the_documented_limit_has_room_for_the_default_limits(self) -> None:
        config = harness.run("server", "--data-dir", self.path("data"), "--print-config").out
        *either, http = map(int, re.findall(r"^(?:max_calls|max_connections) = (\d+)", config, re.M))
        connections = max(either) + http
        self.assertGreater(connections, 1000)
        limits = {int(limit) for name in ("docs/operating/resource-limits.md", "deploy/holdfast.service")
                  for limit in re.findall(r"LimitNOFILE=(\d+)", (REPOSITORY / name).read_text())}
        self.assertEqual(len(limits), 1, limits)
        self.assertGreater(limits.pop(), connections + 1000)


class SlowClients(Case):
    def start_with_identity(self, *words: str) -> None:
        config = pathlib.Path(self.path("config.toml"))
        digest = hashlib.sha256(TOKEN.encode()).hexdigest()
        config.write_text(f"[[identity]]\nname = 'root'\nrole = 'admin'\ntoken_sha256 = '{digest}'\n")
        self.start("--config", str(config), "--set", "auth_timeout=4s",
                   "--set", "keepalive.time=60s", *words)

    def test_only_connections_that_do_not_authenticate_are_closed(self) -> None:
        self.start_with_identity()
        redis = self.redis()
        self.assertEqual(redis.call("AUTH", TOKEN), "OK")
        web = []
        for path, headers in (("/v1/status", {"Authorization": f"Bearer {TOKEN}"}), ("/healthz", {}), ("/readyz", {})):
            web.append(agent_test.Peer(self.http))
            self.addCleanup(web[-1].close)
            self.assertEqual(web[-1].call("GET", path, headers=headers).status, 200)
        checkers = []
        for method in ("Check", "Watch"):
            checkers.append(http2.Connection(self, self.node.address))
            self.assertTrue(checkers[-1].is_served(HEALTH + method))
        resp = connect(self, self.resp, b"AUTH wrong\r\n")
        http = connect(self, self.http, b"GET /v1/status HTTP/1.1\r\n\r\n")
        grpc = [connect(self, self.node.address, hello) for hello in (shortages.HTTP2_HELLO, b"")]
        self.assertIn(b"-NOAUTH the connection did not authenticate in time", read_until_closed(resp))
        self.assertIn(b"HTTP/1.1 401 ", read_until_closed(http))
        for connection in grpc:
            read_until_closed(connection)
        self.assertEqual(redis.call("PING"), "PONG")
        for peer in web:
            self.assertEqual(peer.call("GET", "/healthz").status, 200)
            self.assertEqual(peer.call("GET", "/v1/status").status, 401)
        for checker in checkers:
            self.assertTrue(checker.is_served(HEALTH + "Check"))
            self.assertFalse(checker.is_served(GET_STATUS))
        for listener in ("resp", "http", "grpc"):
            harness.wait_until(lambda name=listener: self.metric(f'timed_out_total{{listener="{name}"}}', TOKEN),
                               f"a timeout of {listener} is counted")

    def test_credentials_are_checked_before_the_body(self) -> None:
        self.start_with_identity()
        head = b"POST /v1/locks/acquire HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n"
        for address in (self.node.address, self.http):
            self.assertRegex(read_until_closed(connect(self, address, head)), rb"^HTTP/1.1 401 ")
        client = http2.Connection(self, self.node.address)
        self.assertEqual(client.finish(client.open("POST", "/v1/locks/acquire")).status, 401)
        for method in ("Locks/Acquire", "Locks/Watch", "Operations/Stream", "Admin/Backup"):
            self.assertEqual(client.finish(client.open("POST", "/holdfast.v1." + method, http2.GRPC)).code, 16)

    def test_a_token_that_is_revoked_before_the_message_is_refused(self) -> None:
        self.start_with_identity()
        client, root = http2.Connection(self, self.node.address), {"authorization": f"Bearer {TOKEN}"}
        identity = {"name": "app", "token": TOKEN + "-2"}
        self.assertEqual(client.request("/v1/identities/add", identity, root).status, 200)
        harness.wait_until(lambda: client.is_served(GET_STATUS, identity["token"]), "the new token is valid")
        call = client.open("POST", GET_STATUS, http2.GRPC | {"authorization": "Bearer " + identity["token"]})
        client.ping()
        self.assertEqual(client.request("/v1/identities/remove", {"name": "app"}, root).status, 200)
        harness.wait_until(lambda: not client.is_served(GET_STATUS, identity["token"]), "the token is revoked")
        self.assertEqual(client.finish(client.write(call, http2.prefixed(b""), end=True)).code, 16)

    def test_health_watches_without_a_token_take_no_places_of_calls(self) -> None:
        self.start_with_identity("--set", "max_calls=2")
        checker = http2.Connection(self, self.node.address)
        for _ in range(3):
            self.assertTrue(checker.is_served(HEALTH + "Watch"))
        self.assertTrue(http2.Connection(self, self.node.address).is_served(GET_STATUS, TOKEN))

    def check_authenticated_grpc_stays_open(self, listen: str, client: str) -> None:
        port = harness.free_port()
        self.start_with_identity("--insecure", "--set", f"listen={listen}:{port}")
        authenticated = http2.Connection(self, f"{client}:{port}")
        self.assertTrue(authenticated.is_served(GET_STATUS, TOKEN))
        # This connection is younger, so the timeout of the first has passed when it is closed.
        read_until_closed(connect(self, f"{client}:{port}", shortages.HTTP2_HELLO))
        self.assertTrue(authenticated.is_served(GET_STATUS, TOKEN))
        self.node.kill()

    def test_an_authenticated_grpc_connection_stays_open_over_ipv4(self) -> None:
        self.check_authenticated_grpc_stays_open("127.0.0.1", "127.0.0.1")

    def test_an_authenticated_grpc_connection_stays_open_on_an_ipv6_socket(self) -> None:
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError as error:
            self.skipTest(f"there is no IPv6 loopback address: {error}")
        self.check_authenticated_grpc_stays_open("[::1]", "[::1]")
        self.check_authenticated_grpc_stays_open("[::ffff:127.0.0.1]", "127.0.0.1")

    def test_resp_closes_slow_connections_but_not_idle_ones(self) -> None:
        self.start("--set", "resp_request_timeout=1s")
        idle, silent = self.redis(), self.redis()
        self.assertEqual(idle.outcome("HOLDFAST.ACQUIRE", "a")["outcome"], "GRANTED")
        half = connect(self, self.resp, b"*2\r\n$4\r\nECHO\r\n$5\r\nab")
        shortages.send_without_reading(connect(self, self.resp), b"ECHO " + b"x" * 1000 + b"\r\n")
        self.assertIn(b"not completed in time", read_until_closed(half))
        harness.wait_until(lambda: self.metric('timed_out_total{listener="resp"}') == 2, "both timeouts")
        self.assertEqual((idle.call("PING"), silent.call("PING")), ("PONG", "PONG"))

    def test_resp_names_the_limit_that_a_command_exceeds(self) -> None:
        self.start()
        for command, limit in ((b"*1025\r\n", b"1024 arguments"), (b"*1\r\n$65537\r\n", b"64 KiB"),
                               (b"x" * 4096, b"4 KiB")):
            self.assertIn(b"the limit is " + limit, read_until_closed(connect(self, self.resp, command)))


class Replicated(Case):
    def test_a_failed_write_of_the_log_id_is_retried(self) -> None:
        etcd = cluster.Etcd(self.folder, size=1)
        self.addCleanup(etcd.close)
        etcd.processes[0].send_signal(signal.SIGSTOP)  # The node cannot learn the id yet.
        try:
            self.start("--etcd", etcd.clients[0], "--node", "n0", "--node-listen", f"127.0.0.1:{harness.free_port()}")
            obstacle = pathlib.Path(self.node.data_dir, "log-id.tmp", "obstacle")
            obstacle.mkdir(parents=True)
        finally:
            etcd.processes[0].send_signal(signal.SIGCONT)
        harness.wait_until(lambda: "cannot save the id of the log" in self.node.logged(), self.node.logged)
        obstacle.rmdir()
        obstacle.parent.rmdir()
        harness.wait_until(pathlib.Path(self.node.data_dir, "log-id").exists, self.node.logged)

    def test_a_node_serves_through_floods_and_a_full_disk(self) -> None:
        etcd = cluster.Etcd(self.folder, size=1)
        self.addCleanup(etcd.close)
        disk = shortages.small_disk(self, "8m")
        peers = f"127.0.0.1:{harness.free_port()}"
        self.start("--etcd", etcd.clients[0], "--node", "n0", "--node-listen", peers, "--set", "snapshot_bytes=1MiB",
                   name="disk/node")
        self.wait_granted("first")
        client = self.redis()
        self.assertEqual(client.call("PING"), "PONG")
        shortages.limit_descriptors(self.node.process)
        with flood(self, self.resp, b"PING\r\n") as refused:
            self.assertIn(b"too many connections", read_until_closed(refused))
            self.assertTrue(connect(self, peers, shortages.HTTP2_HELLO).recv(1), "other nodes still get in")
        with flood(self, peers, shortages.HTTP2_HELLO):
            self.write_segments(client, "flood")
        self.wait_granted("second")
        self.assertGreater(self.metric('refused_total{listener="peers"'), 20)

        rounds = iter(range(1000))

        def write_until(condition, what):
            harness.wait_until(lambda: self.write_segments(client, f"disk{next(rounds)}") or condition(), what, 60)

        with shortages.full(disk):
            write_until(lambda: "No space left" in self.node.logged(), "a snapshot that does not fit")
        write_until(lambda: list(pathlib.Path(self.node.data_dir).glob("snapshot-*.hfs")), "a snapshot")


if __name__ == "__main__":
    harness.main()
