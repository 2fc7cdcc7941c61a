"""`holdfast backup FILE` and GET /v1/backup. combined/rights_paths_test.py has each identity, agents and regions."""

import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import threading

from lib import rpc_classes  # This comes first, because it finds the interpreter that has grpc.

import grpc

from lib import ageing
from lib import agents
from lib import harness
from lib import secure
from lib.balancer import Balancer
from lib.cluster import Cluster

Chunk = rpc_classes.messages_of("proto", "holdfast/v1/admin.proto")["holdfast.v1.BackupChunk"]


class Case(agents.TestCase):
    def setUp(self):
        super().setUp()
        self.file = pathlib.Path(self.folder, "backups", "backup")
        self.file.parent.mkdir()

    def files(self):
        return os.listdir(self.file.parent)

    def backup(self, endpoints, *words):
        return harness.run("backup", self.file, "--endpoints", endpoints, "-o", "json", *words, timeout=120)

    def save(self, endpoints, *words):
        answer = self.backup(endpoints, *words)
        self.assertEqual(answer.code, 0, answer)
        self.assertEqual((self.files(), self.file.stat().st_mode & 0o777), (["backup"], 0o600))
        return answer.json

    def assert_fails(self, answer, code, message):
        self.assert_error(answer, code, contains=message)
        self.assertEqual(self.files(), [])

    def curl(self, url, *words):
        subprocess.run(["curl", "-fsS", "--noproxy", "*", "-o", self.file, *words, url + "/v1/backup"], check=True)

    def assert_restores(self, facts=None, token_file=None):
        """Restores the file as a single server, and removes it. `token_file` is that of the facts' owner `admin`."""
        directory = tempfile.mkdtemp(dir=self.folder)
        answer = harness.run("restore", self.file, directory)
        self.assertEqual(answer.code, 0, answer)
        self.file.unlink()
        if facts:
            config = f'[[identity]]\nname = "admin"\nrole = "admin"\ntoken_file = "{token_file}"' if token_file else ""
            server = self.server("--config", self.write("restored.toml", config), name=directory)
            token = pathlib.Path(token_file).read_text().strip() if token_file else ""
            facts.check(ageing.Access([server.address], server.logged, token=token), recovered=True)
            server.kill()

    def back_up_during_trims(self, service, address, facts):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            trims = pool.submit(lambda: [ageing.trim(service) for _ in range(2)])
            while not (trims.done() and self.file.exists()):
                self.file.unlink(missing_ok=True)
                self.curl("http://" + address)  # curl does not retry, so it hides no failure.
            trims.result()
        self.assert_restores(facts)


class SingleServer(Case):
    def test_an_old_server(self):
        server = self.server(*ageing.SETTINGS, "--audit-log", self.path("audit"))
        facts = ageing.age(server)
        self.save(server.address)
        self.assert_error(self.backup(server.address), os.EX_USAGE, contains="already exists")
        self.assert_restores(facts)
        line, = harness.wait_audit(self.path("audit"), lambda line: line.get("verb") == "BACKUP", "the backup")
        self.assertEqual(line["principal"], "anonymous")
        self.back_up_during_trims(server, server.address, facts)

    def test_an_agent_refuses(self):
        self.assert_fails(self.backup(self.agent(self.server().address).address), os.EX_USAGE, "an agent does not")

    def test_the_two_forms_of_the_command(self):
        server = self.server()
        for words in ((), ("--data-dir", self.file), (self.file, "--etcd", server.address),
                      (server.data_dir, self.file)):
            self.assert_fails(server.run("backup", *words, "-o", "json"), os.EX_USAGE, "give either")
        self.assert_fails(server.run("backup", self.file / "file", "-o", "json"), os.EX_USAGE, "does not exist")
        server.json("backup", "--to", self.file)
        self.assert_restores()
        # The service's user often cannot read the profile of the administrator who runs the command for it.
        for words in ((server.data_dir, self.file), ("--data-dir", server.data_dir, "--to", self.file)):
            answer = harness.run("backup", *words, env={"HOLDFAST_PROFILE": self.path("unreadable")})
            self.assertEqual(answer.code, 0, answer)
            self.assert_restores()


class SlowClients(Case):
    def setUp(self):
        super().setUp()
        self.service = self.server("--set", "stop_timeout=60s", "--set", "http.request_timeout=60s")
        # The backup must not fit into the buffers on its way.
        with contextlib.closing(http.client.HTTPConnection(self.service.address)) as connection:
            for number in range(1500):
                body = {"resource": "lock", "request_id": str(number),
                        "metadata": {"padding": base64.b85encode(os.urandom(800)).decode()}}
                connection.request("POST", "/v1/locks/acquire", json.dumps(body), {"Content-Type": "application/json"})
                response = connection.getresponse()
                self.assertEqual(response.status, 200, response.read())

    def begin_over_http(self):
        with socket.socket() as connection:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 500)
            connection.settimeout(harness.DEADLINE)
            connection.connect(("127.0.0.1", self.service.port))
            connection.sendall(b"GET /v1/backup HTTP/1.1\r\nHost: localhost\r\n\r\n")
            response = self.enterContext(http.client.HTTPResponse(connection))
        response.begin()
        self.assertEqual(response.status, 200)
        return response

    def begin_over_grpc(self):
        channel = self.enterContext(grpc.insecure_channel(
            self.service.address,
            [("grpc.enable_http_proxy", 0), ("grpc.http2.bdp_probe", 0), ("grpc.http2.lookahead_bytes", 4096)]))
        call = channel.unary_stream("/holdfast.v1.Admin/Backup", response_deserializer=Chunk.FromString)(b"")
        return call, next(chunk.data for chunk in call if chunk.data)

    def assert_busy(self):
        self.assert_fails(self.backup(self.service.address, "--timeout", "1s"), os.EX_UNAVAILABLE, "another backup")

    def test_over_http(self):
        with self.begin_over_http():
            self.assert_busy()
        self.save(self.service.address)
        response = self.begin_over_http()
        self.assertEqual(self.service.stop(), 0)
        self.assertRaises((http.client.IncompleteRead, ConnectionResetError), response.read)

    def test_over_grpc(self):
        call, first = self.begin_over_grpc()
        self.assert_busy()
        self.file.write_bytes(first + b"".join(chunk.data for chunk in call))
        self.assert_restores()
        call, _ = self.begin_over_grpc()
        self.save(self.service.address, "--timeout", "90s")
        self.assertIn("the client has stopped reading", self.service.logged())
        self.assertRaises(grpc.RpcError, list, call)
        call, _ = self.begin_over_grpc()
        self.assertEqual(self.service.stop(), 0)
        self.assertRaises(grpc.RpcError, list, call)


class FaultyServers(Case):
    def setUp(self):
        super().setUp()
        self.healthy = self.server().address
        self.save(self.healthy)
        self.content = self.file.read_bytes()
        self.file.unlink()
        self.calls = 0

    def mock(self, respond):
        def handle(_, context):
            self.calls += 1
            return respond(context)
        handler = grpc.unary_stream_rpc_method_handler(handle, response_serializer=Chunk.SerializeToString)
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(),
                             [grpc.method_handlers_generic_handler("holdfast.v1.Admin", {"Backup": handler})])
        server.add_insecure_port(address := f"127.0.0.1:{harness.free_port()}")
        server.start()
        self.addCleanup(server.stop, None)
        return address

    @staticmethod
    def end_early(_):
        yield Chunk(file_bytes=200_000, data=bytes(100_000))

    def hang(self, context):
        ended = threading.Event()
        context.add_callback(ended.set)
        yield from self.end_early(context)
        ended.wait()

    def test_a_broken_download_starts_again_at_another_node(self):
        self.save(f"{self.mock(self.end_early)},{self.mock(self.hang)},{self.healthy}")
        self.assertEqual(self.calls, 2)
        self.assert_restores()

    def test_a_download_that_always_breaks_is_given_up(self):
        self.assert_fails(self.backup(self.mock(self.end_early)), os.EX_UNAVAILABLE, None)
        self.assertEqual(self.calls, 5)

    def test_a_damaged_file_gets_no_name(self):
        for data in (self.content[:-32], self.content[:40] + bytes([self.content[40] ^ 1]) + self.content[41:]):
            address = self.mock(lambda _, data=data: iter([Chunk(file_bytes=len(data), data=data)]))
            self.assert_fails(self.backup(address), os.EX_DATAERR, "offset")

    def test_a_file_that_appears_meanwhile_stays(self):
        def respond(_):
            self.file.write_text("other")
            yield Chunk(file_bytes=len(self.content), data=self.content)
        self.assert_error(self.backup(self.mock(respond)), os.EX_USAGE, contains="already exists")
        self.assertEqual((self.files(), self.file.read_text()), (["backup"], "other"))

    def test_a_signal_leaves_nothing(self):
        address = self.mock(self.hang)
        # A test that runs in the background would pass on an ignored signal.
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            words = ["--default-signal", harness.BINARY, "backup", self.file, "--endpoints", address]
            with contextlib.closing(harness.Background(words, program="env")) as command:
                harness.wait_until(lambda: any(file.stat().st_size for file in self.file.parent.iterdir()), "a piece")
                command.send(number)
                self.assertEqual((command.wait().code, self.files()), (-number, []))


class OldCluster(Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(contextlib.closing(Cluster(*ageing.SETTINGS)))
        cls.facts = ageing.age(cls.cluster, redis=False)

    def check_node(self, number):
        address = self.cluster.nodes[number].address
        acknowledged = int(self.cluster.leader_status()["index"])
        self.assertGreaterEqual(int(self.save(address)["last_index"]), acknowledged)
        self.assert_restores(self.facts)
        self.back_up_during_trims(self.cluster, address, self.facts)

    def test_at_a_standby(self):
        self.check_node(self.cluster.wait_leader() - 1)

    def test_at_the_leader(self):
        self.check_node(self.cluster.wait_leader())


class FailedNode(Case):
    def test_it_says_why_it_refuses(self):
        cluster = self.enterContext(contextlib.closing(Cluster(size=1)))
        cluster.etcd.replace()
        harness.wait_until(lambda: (cluster.status(0) or {}).get("role") == "failed", cluster.logged)
        self.assert_fails(self.backup(cluster.endpoints, "--timeout", "2s"), os.EX_UNAVAILABLE, "cannot serve")


class BehindBalancer(Case):
    def test_with_tls_and_logins(self):
        etcd = self.enterContext(contextlib.closing(secure.SecureEtcd(self.folder)))
        cluster = self.enterContext(contextlib.closing(
            secure.SecureCluster(etcd, settings='snapshot_bytes = "1MiB"\nsegment_bytes = "64KiB"\n')))
        facts = ageing.age(cluster, redis=False)
        admin = cluster.token_file("admin")
        standby = cluster.nodes[cluster.wait_leader() - 1]
        running = self.enterContext(contextlib.ExitStack())
        for mode in ("tcp", "proxy"):
            running.close()
            balancer = Balancer(mode, cluster)
            running.callback(balancer.kill)
            balancer.send_only_to(standby.name)
            access = (balancer.address, "--ca", balancer.ca)
            for login in ((), ("--token-file", cluster.token_file("app"))):
                self.assert_fails(self.backup(*access, *login), os.EX_NOPERM, None)
            self.save(*access, "--token-file", admin)
            self.assert_restores(facts, admin)
            self.curl("https://" + balancer.address, "--cacert", balancer.ca, "--oauth2-bearer", cluster.token("admin"))
            self.assert_restores(facts, admin)
        harness.wait_audit(standby.data_dir + "-audit.log",
                           lambda line: (line.get("verb"), line.get("principal")) == ("BACKUP", "admin"), "backups", 4)
        balancer.send_only_to(*balancer.names)
        standby.kill()
        self.save(*access, "--token-file", admin, "--timeout", "60s")
        self.assert_restores(facts, admin)


if __name__ == "__main__":
    harness.main()
