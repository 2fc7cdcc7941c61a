"""Tests JSON over HTTP/2 beside gRPC, at servers and agents, and that every program answers HEAD."""

import contextlib
import http.client
import json

from lib import agents, harness, http2, shortages
from lib.cluster import Cluster
from lib.http2 import GRPC, HEALTH
from locks import security_test
from locks.grpc_protocol_test import ACQUIRE, DESCRIBE, JOB, WATCH
from locks.security_test import token

LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"


class Server(agents.TestCase):
    def start(self, *words, **options):
        self.holdfast = self.server(*words)
        return http2.Connection(self, self.holdfast.address, **options)

    def test_one_connection_carries_everything_at_once(self):
        client = self.start()
        self.assertEqual(client.request(LEASES, {"metadata": {"name": "first"}, "spec": {}}).status, 201)
        watches = [client.begin("/v1/locks/watch"), client.begin_call(WATCH), client.begin(LEASES + "?watch=true")]
        client.until(lambda: all(watch.body for watch in watches))
        lease = client.request("/v1/locks/acquire", {"resource": "job"}).json["granted"]["lease_id"]
        waiter = client.begin("/v1/locks/acquire", {"resource": "job", "wait": "60s"})
        self.assertEqual(client.call(DESCRIBE, JOB).code, 0)
        self.assertIn(b"<html", client.request("/ui").body)
        client.request(LEASES, {"metadata": {"name": "job2"}, "spec": {}})
        self.assertFalse(waiter.is_over)
        client.request("/v1/locks/release", {"resource": "job", "lease_id": lease})
        self.assertIn("granted", client.finish(waiter).json)
        self.assertTrue(client.until(lambda: all(b"job" in watch.body for watch in watches)))
        metrics = client.request("/metrics").body.decode()
        self.assertEqual([shortages.sample(metrics, f'holdfast_front_open_watches{{front="{front}"}}')
                          for front in ("grpc", "http")], [1, 2])

    def test_both_versions_give_the_same_response(self):
        client = self.start()
        for method, path, body, headers in (
                ("GET", "/readyz", None, {}), ("HEAD", "/healthz", None, {}), ("GET", "/ui", None, {}),
                ("DELETE", "/v1/status", None, {}), ("GET", "/missing", None, {}), ("GET", LEASES + "/a", None, {}),
                ("POST", "/v1/locks/acquire", b"{", {"content-type": "application/json"}),
                ("POST", "/v1/locks/acquire", b"{}", {}), ("POST", "/v1/status", bytes(70000), {}),
                ("POST", LEASES, bytes(70000), {}), ("GET", "/readyz", None, {"x-note": "a" * 17000})):
            with self.subTest(method=method, path=path), contextlib.closing(
                    http.client.HTTPConnection(self.holdfast.address, timeout=harness.DEADLINE)) as old:
                old.request(method, path, body, headers)
                response = old.getresponse()
                stream = client.finish(client.write(client.open(method, path, headers), body or b"", end=True))
                fields = {name.lower(): value for name, value in response.getheaders() if name != "Connection"}
                self.assertEqual(stream.fields | {"date": ""}, fields | {":status": str(response.status), "date": ""})
                self.assertEqual(stream.body, response.read())

    def test_a_spent_limit_never_looks_like_a_success(self):
        client = self.start()
        self.holdfast.json("quota", "create", "api", "--mode", "central", "--rate", "1/h")
        self.assertEqual(client.request("/v1/allow", {"pool": "api"}).status, 200)
        self.assertEqual(client.request("/v1/allow", {"pool": "api"}, {"te": "trailers"}).status, 429)
        # A proxy in front of a gRPC service passes on the fields of its client.
        self.assertEqual(client.request("/v1/check?pool=api", headers=GRPC).status, 429)
        for path in ("/v1/allow", "/v1/check?pool=api", "/v1/check/shop.v1.Carts/Add"):
            self.assertGreaterEqual(client.call(path).status, 400)

    def test_a_malformed_request_resets_only_its_stream(self):
        client = self.start()
        for headers in ({":path": None}, {":path": "/a b"}, {":method": ["POST", "GET"]}, {":status": "200"},
                        {"Upper": "a"}, {"x-note": "a\r\nb: c"}, {"connection": "close"}, {"te": "gzip"},
                        {"content-length": "3"}, {"content-length": ["2", "1"]}):
            self.assertEqual(client.request("/v1/status", {}, headers).reset, http2.PROTOCOL_ERROR, headers)
        self.assertEqual(client.request("/v1/status", {}, {"content-length": "2"}).status, 200)
        self.assertEqual(client.request("/v1/status", {}, {":authority": "page.example"}).status, 421)

    def test_a_client_may_wait_for_100_continue(self):
        client = self.start()
        stream = client.open("POST", "/v1/status", {"content-type": "application/json", "expect": "100-continue"})
        client.until(lambda: stream.blocks)
        client.finish(client.write(stream, b"{}", end=True))
        self.assertEqual([block[":status"] for block in stream.blocks], ["100", "200"])

    def test_a_backup_restores(self):
        client = self.start()
        self.holdfast.json("namespace", "create", "kept")
        with open(self.path("backup"), "wb") as file:
            file.write(client.request("/v1/backup").body)
        restored = harness.run("restore", self.path("backup"), self.path("restored"))
        self.assertEqual(restored.code, 0, restored)
        client = http2.Connection(self, self.server(name="restored").address)
        self.assertIn(b"kept", client.request("/v1/namespaces/list").body)

    def test_a_lock_at_a_standby_outlasts_the_leader(self):
        cluster = Cluster(size=2)
        self.addCleanup(cluster.close)
        number = cluster.wait_leader()
        leader, client = cluster.nodes[number], http2.Connection(self, cluster.nodes[1 - number].address)
        granted = client.request("/v1/locks/acquire", {"resource": "job", "ttl": "60s"})
        for stream in (granted, client.call(DESCRIBE, JOB)):
            self.assertEqual(stream.fields["holdfast-leader"], leader.address)
        renewal = {"resource": "job", "lease_id": granted.json["granted"]["lease_id"]}
        self.assertNotIn("holdfast-leader", client.request("/v1/locks/renew", renewal).fields)
        leader.kill()

        def renews():
            nonlocal client
            if client.goaways or client.is_closed:  # On a slow machine, the node is unready long enough to drain.
                client = http2.Connection(self, cluster.nodes[1 - number].address)
            return b'"renewed"' in client.request("/v1/locks/renew", renewal).body
        harness.wait_until(renews, cluster.logged)


class Identities(security_test.WithCertificates):
    def setUp(self):
        super().setUp()
        ca = self.certificate("tls")[0]
        server = self.serve(self.identity("root", "role = 'admin'"), self.identity("team", "namespaces = ['team']"),
                            words=self.tls())
        self.client = http2.Connection(self, server.address, ca)

    def test_each_stream_has_its_own_identity(self):
        for name, status, code in (("root", 200, 0), (None, 401, 16), ("team", 403, 7)):
            login = {"authorization": name and "Bearer " + token(name)}
            self.assertEqual(self.client.request("/v1/locks/describe?resource=job", headers=login).status, status)
            self.assertEqual(self.client.call(DESCRIBE, JOB, login).code, code)

    def test_a_browser_may_split_its_cookies(self):
        login = self.client.request("/ui/login", {}, {"authorization": "Bearer " + token("root")})
        cookie, _, attributes = login.fields["set-cookie"].partition(";")
        self.assertIn("Secure", attributes)
        headers = {"cookie": ["a=b", cookie, "c=d"], "holdfast-console-key": login.json["key"]}
        self.assertEqual(self.client.request("/v1/status", headers=headers).status, 200)


class Agents(agents.TestCase):
    def assert_serves_only_grpc(self, address):
        client = http2.Connection(self, address)
        self.assertEqual(client.request("/v1/check?pool=api", headers=GRPC).status, 415)
        self.assertEqual(client.request("/v1/locks/acquire", {"resource": "job"}).status, 415)
        self.assertEqual(client.call(HEALTH).code, 0)
        self.assertIn(b" 415 ", shortages.first_reply(self, address, b"GET /metrics HTTP/1.1\r\n\r\n"))

    def assert_answers_head(self, address, *paths):
        for path in paths:
            request = f"HEAD {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
            response = shortages.read_until_closed(shortages.connect(self, address, request.encode()))
            self.assertTrue(response.startswith(b"HTTP/1.1 200 "), (path, response))
            self.assertEqual(response.partition(b"\r\n\r\n")[2], b"", path)

    def test_locks_belong_to_the_connection_and_not_to_a_stream(self):
        server, address = self.server(), f"127.0.0.1:{harness.free_port()}"
        client = http2.Connection(self, self.agent(server.address, "--grpc", address).path)
        self.assertEqual(client.call(ACQUIRE, JOB).fields["holdfast-agent"], "1")
        client.request("/v1/locks/acquire", {"resource": "bound"}, {"holdfast-linger": "0"})
        client.request("/v1/locks/acquire", {"resource": "unbound"})
        self.assert_serves_only_grpc(address)

        def held():
            return [name for name in ("job", "bound", "unbound") if server.json("describe", name)["state"] == "TAKEN"]
        self.assertEqual(held(), ["job", "bound", "unbound"])
        client.close()
        harness.wait_until(lambda: held() == ["unbound"], lambda: json.dumps(held()))

    def test_an_agent_for_quota_only(self):
        grpc, web = (f"127.0.0.1:{harness.free_port()}" for _ in range(2))
        agent = harness.Daemon(self.path("agent.log"))
        agent.launch([harness.BINARY, "agent", "--region", "eu", "--endpoints", self.server().address, "--grpc", grpc,
                      "--http", web], "agent is ready")
        self.addCleanup(agent.kill)
        self.assert_serves_only_grpc(grpc)
        self.assert_answers_head(web, "/healthz", "/metrics")

    def test_head_works_wherever_get_does(self):
        server = self.server()
        self.assert_answers_head(server.address, "/healthz", "/readyz", "/metrics", "/v1/status", "/v1/locks/watch")
        self.assert_answers_head(self.agent(server.address).path, "/healthz", "/metrics")
        with contextlib.closing(http.client.HTTPConnection(server.address, timeout=harness.DEADLINE)) as connection:
            connection.request("HEAD", "/v1/locks/acquire")
            self.assertEqual(connection.getresponse().status, 405)


if __name__ == "__main__":
    harness.main()
