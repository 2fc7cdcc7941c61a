"""Tests TLS on the RESP listener: real clients, identities, rotation, the transport, failures and the settings."""

import concurrent.futures
import os
import signal
import ssl
import subprocess

from lib import harness
from lib import node
from lib import resp_tls
from lib.cluster import Etcd
from lib.resp import command
from locks.security_test import token

HERE = os.path.dirname(os.path.abspath(__file__))
DEBIAN_PYTHON = "/usr/bin/python3"  # It has python3-redis.
VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)
NO_TIMEOUTS = ("--set=auth_timeout=1h", "--set=resp_request_timeout=1h")
PONG = b"+PONG\r\n"

REDIS_PY = """
import sys, redis
client = redis.Redis.from_url(sys.argv[1])
with client.lock("released", timeout=60) as lock:
    assert not client.lock("released", timeout=60).acquire(blocking=False)
    assert lock.extend(10)
assert client.exists("released") == 0
assert client.lock("job", timeout=60).acquire(blocking=False)
"""


class Clients(resp_tls.TestCase):
    """Each client acquires the lock `job`, with a token or with a certificate."""

    def serve_with_token(self) -> str:
        self.holdfast = self.serve_tls(identities=(self.identity("app"),))
        self.access = ("--token-file", self.write("token", token("app")))
        return f"rediss://default:{token('app')}@{self.resp_address}"

    def serve_with_certificate(self) -> str:
        self.certificate("app", "/CN=app")
        self.holdfast = self.serve_tls(self.client_ca_setting())
        self.access = ("--cert", self.path("app.pem"), "--key", self.path("app.key"))
        return f"rediss://{self.resp_address}"

    def assert_app_holds_the_lock(self) -> None:
        described = self.holdfast.json("describe", "job", "--ca", self.path("ca.pem"), *self.access)
        self.assertEqual(described["holder"]["principal"], "app", described)

    def redis_cli(self, url: str, *options: str) -> None:
        self.assertEqual("OK\n", self.output("redis-cli", "--tls", "--cacert", self.path("ca.pem"), *options, "-u", url,
                                             "SET", "job", "v", "NX", "PX", "60000"))
        self.assert_app_holds_the_lock()

    def redis_py(self, url: str, options: str = "") -> None:
        url = url.replace("127.0.0.1", "localhost")
        self.output(DEBIAN_PYTHON, "-c", REDIS_PY, f"{url}?ssl_ca_certs={self.path('ca.pem')}{options}")
        self.assert_app_holds_the_lock()

    def ioredis(self, url: str, *files: str) -> None:
        script = os.path.join(node.install(os.path.join(HERE, "ioredis")), "tls.mjs")
        self.assertEqual("all as expected\n", self.output("node", script, url, self.path("ca.pem"), *files))
        self.assert_app_holds_the_lock()

    def test_redis_cli_with_a_token(self) -> None:
        self.redis_cli(self.serve_with_token())

    def test_redis_cli_with_a_certificate(self) -> None:
        self.redis_cli(self.serve_with_certificate(), *self.access)

    def test_redis_py_with_a_token(self) -> None:
        self.redis_py(self.serve_with_token())

    def test_redis_py_with_a_certificate(self) -> None:
        self.redis_py(self.serve_with_certificate(),
                      f"&ssl_certfile={self.path('app.pem')}&ssl_keyfile={self.path('app.key')}")

    def test_ioredis_with_a_token(self) -> None:
        self.ioredis(self.serve_with_token())

    def test_ioredis_with_a_certificate(self) -> None:
        self.ioredis(self.serve_with_certificate(), self.path("app.pem"), self.path("app.key"))


class Identities(resp_tls.TestCase):
    LIMITED = 'allow = [{ prefix = "mine/", verbs = "lock" }]'

    def assert_is_limited(self, client: resp_tls.TlsResp) -> None:
        self.assertEqual(client.outcome("HOLDFAST.ACQUIRE", "mine/a")["outcome"], "GRANTED")
        self.assertRegex(str(client.call("HOLDFAST.ACQUIRE", "other")), "^NOPERM ")
        self.assertRegex(str(client.call("SET", "other", "v", "NX", "PX", 60000)), "^NOPERM ")

    def test_tls_alone_does_not_authenticate(self) -> None:
        self.serve_tls(identities=(self.identity("app", self.LIMITED),))
        client = self.connect()
        self.assertRegex(str(client.call("PING")), "^NOAUTH ")
        self.assertRegex(str(client.call("AUTH", token("stranger"))), "^WRONGPASS ")
        self.assertEqual(client.call("AUTH", token("app")), "OK")
        self.assert_is_limited(client)

    def test_a_certificate_has_the_rights_of_its_table_until_a_token_is_sent(self) -> None:
        self.certificate("app", "/CN=ignored", "subjectAltName=URI:spiffe://example/app")
        table = f"[[identity]]\nname = 'spiffe://example/app'\n{self.LIMITED}\n"
        self.serve_tls(self.client_ca_setting(), identities=(table, self.identity("wide")))
        client = self.connect(self.context("app"))
        self.assertRegex(str(client.call("AUTH", token("stranger"))), "^WRONGPASS ")
        self.assert_is_limited(client)
        self.assertEqual(client.call("AUTH", token("wide")), "OK")
        self.assertEqual(client.outcome("HOLDFAST.ACQUIRE", "other")["outcome"], "GRANTED")

    def test_only_a_certificate_with_a_name_ends_the_authentication_timeout(self) -> None:
        self.certificate("app", "/CN=app")
        self.certificate("nameless", "/O=example")
        self.serve_tls(self.client_ca_setting(), "--set=auth_timeout=3s")
        named, nameless = self.connect(self.context("app")), self.connect(self.context("nameless"))
        self.assertEqual(str(nameless.call("PING")), "NOAUTH authentication required")
        self.assertEqual(str(nameless.reply()), "NOAUTH the connection did not authenticate in time")
        self.assertEqual(nameless.file.read(), b"")
        self.assertEqual(named.call("PING"), "PONG")

    def test_a_token_does_not_replace_the_certificate(self) -> None:
        holdfast = self.serve_tls(self.client_ca_setting(), identities=(self.identity("app"),))
        for version in VERSIONS:
            with self.assertRaisesRegex(ssl.SSLError, "ALERT"):
                self.connect(self.context(version=version)).call("AUTH", token("app"))
        self.wait_logged(holdfast, "peer did not return a certificate")

    def test_a_certificate_of_another_authority_is_rejected(self) -> None:
        holdfast = self.serve_tls(self.client_ca_setting())
        self.openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                     "-subj", "/CN=app", "-keyout", self.path("app.key"), "-out", self.path("app.pem"))
        with self.assertRaisesRegex(ssl.SSLError, "UNKNOWN_CA"):
            self.connect(self.context("app")).call("PING")
        self.wait_logged(holdfast, "certificate verify failed: self-signed certificate")


class Rotation(resp_tls.TestCase):
    def presented_name(self) -> str:
        return self.connect().socket.getpeercert()["subject"][0][0][1]

    def test_new_connections_get_the_new_certificate_and_open_ones_continue(self) -> None:
        holdfast = self.serve_tls()
        holder = self.connect()
        lease = holder.outcome("HOLDFAST.ACQUIRE", "job", "TTL", 300000)["lease_id"]
        self.issue_server_certificate("renewed")  # The server finds it without a signal.
        harness.wait_until(lambda: self.presented_name() == "renewed", holdfast.logged)
        self.assertEqual(holder.outcome("HOLDFAST.RENEW", "job", lease)["outcome"], "RENEWED")

    def test_a_broken_file_changes_nothing(self) -> None:
        holdfast = self.serve_tls()
        self.write("server.pem", "This is not a certificate.")
        holdfast.process.send_signal(signal.SIGHUP)
        self.wait_logged(holdfast, "cannot reload all credentials")
        self.assertEqual(self.presented_name(), "server")

    def test_the_authority_is_replaced(self) -> None:
        self.certificate("old", "/CN=app")
        holdfast = self.serve_tls(self.client_ca_setting())
        self.certificate("ca", "/CN=second authority")
        self.certificate("new", "/CN=app")
        self.issue_server_certificate("renewed")
        holdfast.process.send_signal(signal.SIGHUP)

        def is_accepted(client: str) -> bool:
            try:
                return bool(self.connect(self.context(client)).call("PING") == "PONG")
            except ssl.SSLError:
                return False
        harness.wait_until(lambda: is_accepted("new"), holdfast.logged)
        self.assertFalse(is_accepted("old"))


class Transport(resp_tls.TestCase):
    def test_a_long_pipeline_for_a_client_that_reads_late(self) -> None:
        self.serve_tls(*NO_TIMEOUTS)
        words = [f"{number:05}" * 12000 for number in range(500)]
        for version in VERSIONS:
            client = resp_tls.ManualTls(self.resp_address, self.context(version=version))
            self.addCleanup(client.socket.close)
            client.handshake()
            unsent = memoryview(client.encrypt(*(command("ECHO", word) for word in words)))
            client.socket.settimeout(1)
            with self.assertRaises(TimeoutError):  # The server stops reading when its replies pile up.
                while unsent:
                    unsent = unsent[client.socket.send(unsent):]
            client.socket.settimeout(harness.DEADLINE)
            self.assertEqual(self.connect().call("PING"), "PONG")
            with concurrent.futures.ThreadPoolExecutor() as pool:
                sending = pool.submit(client.socket.sendall, unsent)
                for word in words:
                    reply = f"${len(word)}\r\n{word}\r\n".encode()
                    self.assertTrue(client.read(len(reply)) == reply, word[:5])
                sending.result()

    def test_everything_that_arrives_with_the_end_of_the_handshake_is_executed(self) -> None:
        self.serve_tls()
        client = self.connect_manually()
        client.handshake()
        # The first record is larger than the server's input buffer, and the others share one read.
        client.socket.sendall(client.encrypt(b"PING\r\n" * 2700, *[b"PING\r\n"] * 300))
        self.assertEqual(client.read(len(PONG) * 3000), PONG * 3000)

    def test_more_commands_than_may_be_pending(self) -> None:
        self.serve_tls()
        client = self.connect()
        client.raw(b"".join(command("HOLDFAST.ACQUIRE", f"job/{number}") for number in range(5000)))
        self.assertEqual([client.reply()[1] for _ in range(5000)], ["GRANTED"] * 5000)
        self.assertEqual(len(client.outcome("HOLDFAST.LIST", "LIMIT", 1000)["items"]), 1000)

    def test_records_may_be_split_at_any_byte(self) -> None:
        self.serve_tls(*NO_TIMEOUTS)
        client, other = self.connect_manually(), self.connect()

        def send_bytewise(data: bytes) -> None:
            for at in range(len(data)):
                client.socket.sendall(data[at:at + 1])
                self.assertEqual(other.call("PING"), "PONG")  # The server has had a turn, and is not blocked.
        send_bytewise(client.hello())
        client.handshake()
        send_bytewise(client.encrypt(b"PI", b"NG\r\nPING\r\n"))
        self.assertEqual(client.read(2 * len(PONG)), 2 * PONG)

    def test_a_watch_pushes_events(self) -> None:
        self.serve_tls()
        watcher, client = self.connect(), self.connect()
        watcher.call("HELLO", 3)
        watcher.call("HOLDFAST.WATCH", "PREFIX", "job/")
        names = [f"job/{number}" for number in range(500)]
        client.raw(b"".join(command("HOLDFAST.ACQUIRE", name) for name in names))
        self.assertEqual([watcher.push()[2]["name"] for _ in names], names)

    def test_the_server_sends_close_notify(self) -> None:
        holdfast = self.serve_tls()
        quitting, broken, idle = (self.connect() for _ in range(3))
        self.assertEqual(quitting.call("QUIT"), "OK")
        broken.raw(b"*x\r\n")
        self.assertRegex(str(broken.reply()), "^ERR Protocol error")
        self.assertEqual(idle.call("PING"), "PONG")
        self.assertEqual(holdfast.stop(), 0, holdfast.logged())
        self.assertEqual([client.file.read() for client in (quitting, broken, idle)], [b""] * 3)

    def test_commands_before_close_notify_are_executed(self) -> None:
        holdfast = self.serve_tls()
        other, client = self.connect(), self.connect_manually()
        self.assertEqual(other.call("SET", "job", "v", "NX", "PX", 300000), "OK")
        client.handshake()
        client.socket.sendall(client.encrypt(command("DELEX", "job", "IFEQ", "v")) + client.close_notify())
        self.assertEqual(client.read(1), b"")
        harness.wait_until(lambda: other.call("EXISTS", "job") == 0, "the lock is released")
        self.assertNotIn("TLS error", holdfast.logged())

    def test_the_end_of_a_connection_detaches_its_waiter(self) -> None:
        self.serve_tls().json("namespace", "set", "default", "--detach-grace", "1s", "--ca", self.path("ca.pem"))
        holder = self.connect()
        for sends_close_notify in (True, False):
            name = f"job/{sends_close_notify}"
            holder.outcome("HOLDFAST.ACQUIRE", name, "TTL", 300000)
            waiter = self.connect_manually()
            waiter.handshake()
            waiter.socket.sendall(waiter.encrypt(command("HOLDFAST.ACQUIRE", name, "WAIT", 300000)))
            harness.wait_until(lambda: holder.outcome("HOLDFAST.DESCRIBE", name)["queue_length"] == 1, "it waits")
            if sends_close_notify:
                waiter.socket.sendall(waiter.close_notify())
            else:
                waiter.socket.close()
            harness.wait_until(lambda: holder.outcome("HOLDFAST.DESCRIBE", name)["queue_length"] == 0, "it has left")


class Failures(resp_tls.TestCase):
    def test_a_plain_client_on_a_tls_port(self) -> None:
        holdfast = self.serve_tls(*NO_TIMEOUTS)
        for request in (b"*", command("SET", "job", "v" * 60000)):
            client = self.connect_plain()
            client.raw(request)
            self.assertRegex(str(client.reply()), "^ERR this port requires TLS")
            self.assertEqual(client.file.read(), b"")
        self.wait_logged(holdfast, "closed a connection that does not use TLS listener=resp peer=127.0.0.1")

    def test_a_tls_client_on_a_plain_port(self) -> None:
        holdfast = self.serve(words=NO_TIMEOUTS)
        done = subprocess.run(["redis-cli", "--cacert", self.path("ca.pem"), "-u", "rediss://" + self.resp_address,
                               "PING"], capture_output=True, text=True, timeout=harness.DEADLINE, check=False)
        self.assertIn("wrong version number", done.stderr)
        self.wait_logged(holdfast, "closed a connection that began a TLS handshake listener=resp peer=127.0.0.1")

    def test_a_client_that_does_not_trust_the_server(self) -> None:
        holdfast = self.serve_tls()
        with self.assertRaises(ssl.SSLCertVerificationError):
            self.connect(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
        self.wait_logged(holdfast, "alert unknown ca")

    def test_a_damaged_record_closes_the_connection(self) -> None:
        holdfast = self.serve_tls()
        client = self.connect_manually()
        client.handshake()
        records = client.encrypt(b"PING\r\n")
        client.socket.sendall(records[:-1] + bytes([records[-1] ^ 1]))
        with self.assertRaisesRegex(ssl.SSLError, "BAD_RECORD_MAC"):
            client.read(1)
        self.wait_logged(holdfast, "bad record mac")
        self.assertEqual(self.connect().call("PING"), "PONG")

    def test_a_handshake_times_out_even_without_identities(self) -> None:
        holdfast = self.serve_tls("--set=auth_timeout=3s")
        idle, silent, halfway = self.connect(), self.connect_manually(), self.connect_manually()
        halfway.socket.sendall(halfway.hello()[:20])
        self.assertEqual([client.socket.recv(1) for client in (silent, halfway)], [b"", b""])
        self.wait_logged(holdfast, 'waiting_for="the TLS handshake"')
        self.assertEqual(idle.call("PING"), "PONG")

    def test_half_a_record_times_out(self) -> None:
        self.serve_tls("--set=resp_request_timeout=200ms")
        client = self.connect_manually()
        client.handshake()
        client.socket.sendall(client.encrypt(b"PING\r\n")[:-3])
        self.assertEqual(client.read(100), b"-ERR Protocol error: the command was not completed in time\r\n")

    def test_a_client_that_does_not_read_times_out(self) -> None:
        holdfast = self.serve_tls("--set=resp_request_timeout=1s")
        client = self.connect()
        with self.assertRaises((ConnectionError, ssl.SSLError)):
            while True:
                client.send("ECHO", "x" * 60000)
        self.wait_logged(holdfast, 'waiting_for="the client to read"')

    def test_a_handshake_counts_against_the_limit_until_it_is_evicted(self) -> None:
        holdfast = self.serve_tls("--set=max_calls=2", *NO_TIMEOUTS)
        stalled = [self.connect_manually(), self.connect_manually()]
        for client in stalled:
            self.assertEqual(self.connect().call("PING"), "PONG")
            self.assertEqual(client.socket.recv(1), b"")
        self.assertEqual(self.connect_manually().socket.recv(1), b"")
        self.wait_logged(holdfast, "refused a connection listener=resp")

    def test_a_handshake_does_not_delay_a_stop(self) -> None:
        holdfast = self.serve_tls("--set=stop_timeout=300s", *NO_TIMEOUTS)
        client = self.connect_manually()
        client.socket.sendall(client.hello())
        client.receive()
        self.assertEqual(holdfast.stop(), 0, holdfast.logged())


class Settings(resp_tls.TestCase):
    REACHABLE = "--resp=0.0.0.0:7421"  # --check-config does not listen.

    def check(self, *words: str) -> harness.Answer:
        return harness.run("server", "--data-dir", self.path("data"), "--check-config", "-o", "json", *words)

    def notes(self, *words: str) -> list[str]:
        answer = self.check(*words)
        self.assertEqual(answer.code, 0, answer)
        return [row["note"] for row in answer.json["notes"] if "resp" in row["note"]]

    def test_a_certificate_alone_leaves_resp_plain(self) -> None:
        self.serve(self.identity("app"), words=(*self.tls_settings(), self.client_ca_setting()))
        self.assertEqual(self.resp(token("app")).call("PING"), "PONG")

    def test_tls_needs_a_certificate(self) -> None:
        self.assert_error(self.check("--resp=127.0.0.1:7421", "--resp-tls"), 64, "resp_tls", "tls.cert")

    def test_a_reachable_listener_needs_tls_and_authentication(self) -> None:
        tls, client_ca = self.tls_settings(), self.client_ca_setting()
        self.assert_error(self.check(self.REACHABLE, *tls, client_ca), 64, "resp_listen", "resp_tls = true")
        self.assert_error(self.check(self.REACHABLE, *tls, "--resp-tls"), 64, "resp_listen", "identities")
        self.assertEqual(self.notes(self.REACHABLE, *tls, client_ca, "--resp-tls"), [])
        config = self.write("holdfast.toml", "resp_tls = true\n" + self.identity("app"))
        self.assertEqual(self.notes(self.REACHABLE, *tls, "--config", config), [])

    def test_a_reachable_plain_listener_beside_tls_gets_a_warning(self) -> None:
        [note] = self.notes(self.REACHABLE, *self.tls_settings(), "--insecure")
        self.assertIn("set resp_tls = true", note)
        self.assertEqual(self.notes("--resp=127.0.0.1:7421", *self.tls_settings()), [])


class Standby(resp_tls.TestCase):
    def test_a_standby_serves_a_client_with_a_certificate(self) -> None:
        etcd = Etcd(self.folder, size=1)
        self.addCleanup(etcd.close)
        for name in ("app", "root"):
            self.certificate(name, "/CN=" + name)
        access = ("--ca", self.path("ca.pem"), "--cert", self.path("root.pem"), "--key", self.path("root.key"))
        config = self.write("holdfast.toml", f"[[identity]]\nname = 'app'\n{Identities.LIMITED}\n"
                                             "[[identity]]\nname = 'root'\nrole = 'admin'\n")
        nodes = {}
        for role in ("leader", "standby"):
            self.resp_address = f"127.0.0.1:{harness.free_port()}"
            nodes[role] = self.server(
                "--etcd", etcd.clients[0], "--node", role, "--node-listen", f"127.0.0.1:{harness.free_port()}",
                "--resp", self.resp_address, "--resp-tls", *self.tls_settings(), self.client_ca_setting(), "--config",
                config, name=role)
            harness.wait_until(lambda: nodes[role].run("status", "-o", "json", *access).json.get("role") == role,
                               nodes[role].logged)
        client = self.connect(self.context("app"))
        self.assertEqual(client.call("SET", "mine/job", "v", "NX", "PX", 300000), "OK")
        self.assertRegex(str(client.call("SET", "other", "v", "NX", "PX", 300000)), "^NOPERM ")
        self.assertEqual(nodes["leader"].json("describe", "mine/job", *access)["holder"]["principal"], "app")
        self.assertEqual(nodes["leader"].stop(), 0, nodes["leader"].logged())
        harness.wait_until(lambda: client.call("GET", "mine/job") == "v", nodes["standby"].logged)


if __name__ == "__main__":
    harness.main()
