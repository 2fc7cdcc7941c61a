"""Tests that an intermediate CA is a trust anchor on both sides of every connection, and that BoringSSL accepts a
cluster's certificates. The tests of the client libraries cover their side."""

import http.client
import http.server
import json
import pathlib
import ssl
import subprocess
import threading

from cluster import cluster_access_test
from lib import agents, certificates, harness, orders
from lib.resp_tls import TlsResp


class Intermediates(cluster_access_test.NodeCase):
    def setUp(self):
        super().setUp()
        certificates.create_hierarchy(pathlib.Path(self.folder))

    def settings(self, section, ca="ca", anchor="issuing"):
        files = {ca: anchor + ".pem", "cert": "member.pem", "key": "member.key"}
        return [f"--set={section}.{option}={self.path(file)}" for option, file in files.items()]

    def flags(self, name="member", anchor="issuing", prefix="--"):
        files = {"ca": anchor + ".pem", "cert": name + ".pem", "key": name + ".key"}
        return [f"{prefix}{option}={self.path(file)}" for option, file in files.items()]

    def context(self, name):
        context = ssl.create_default_context(cafile=self.path("root.pem"))
        context.load_cert_chain(self.path(name + ".pem"), self.path(name + ".key"))
        return context

    def test_every_listener_of_a_server_admits_only_the_clients_of_that_ca(self):
        web, resp = (f"127.0.0.1:{harness.free_port()}" for _ in range(2))
        server = self.server(*self.settings("tls", "client_ca"), "--http", web, "--resp", resp, "--set=resp_tls=true")

        def get_status(name):
            connection = http.client.HTTPSConnection(web, timeout=harness.DEADLINE, context=self.context(name))
            self.addCleanup(connection.close)
            connection.request("GET", "/v1/status")
            return connection.getresponse().status

        def ping(name):
            connection = TlsResp(resp, self.context(name))
            self.addCleanup(connection.close)
            return connection.call("PING")

        server.json("acquire", "a", *self.flags())
        self.assertEqual((get_status("member"), ping("member")), (200, "PONG"))
        self.assertEqual(server.run("status", "--timeout", "1s", *self.flags("stranger")).code, 69)
        self.assertRaises(OSError, get_status, "stranger")
        self.assertRaises(OSError, ping, "stranger")

    def test_clients_accept_only_the_servers_of_that_ca(self):
        server = self.server(*self.settings("tls", "client_ca"))
        agent = agents.Agent(self.path("agent.sock"), server.address, *self.flags())
        self.addCleanup(agent.kill)
        agent.json("acquire", "a")
        self.assertNotIn("is refused", server.run("doctor", *self.flags("stranger"), "--timeout", "1s").out)
        self.assertIn("is refused", server.run("doctor", *self.flags(anchor="sibling"), "--timeout", "1s").out)
        server.json("bench", "locks", "--mode", "http", "--duration", "100ms", *self.flags())

    def test_nodes_and_etcd(self):
        etcd = self.owned(cluster_access_test.SecureEtcd(self.folder, self.path("member"), "--client-cert-auth",
                                                         "--trusted-ca-file", self.path("issuing.pem")))
        nodes = [self.node(number, etcd.secure, *self.settings("etcd"), *self.settings("node")) for number in range(2)]
        self.wait_served(nodes)
        stranger = self.node(2, etcd.secure, *self.settings("etcd"), *self.flags("stranger", prefix="--set=node."))
        self.wait_role(stranger, "standby")
        self.assertNotEqual(stranger.run("acquire", "foreign", "--timeout", "2s").code, 0)
        self.assertEqual(nodes[0].json("describe", "foreign")["state"], "FREE")

    def test_a_ca_that_vouches_for_clients_needs_the_names_of_the_nodes(self):
        words = ("server", "--check-config", "--data-dir", self.path("data"), "--node", "n0",
                 "--etcd", f"127.0.0.1:{harness.free_port()}",
                 "--node-listen", f"127.0.0.1:{harness.free_port()}", *self.settings("node"))
        for anchor, is_refused in ("issuing", True), ("root", True), ("sibling", False):
            with self.subTest(anchor):
                clients = self.settings("tls", "client_ca", anchor)
                answer = harness.run(*words, *clients)
                self.assertEqual((answer.code != 0, "share a CA" in answer.err), (is_refused, is_refused), answer)
                self.assertEqual(harness.run(*words, *clients, "--set=node.peers=member").code, 0)

    def test_the_order_service_and_its_webhooks(self):
        def start(*words):
            service = orders.Service(words, harness.clean_environment(), self.folder)
            self.addCleanup(service.kill)
            return service

        mirror = start("follow", "--data-dir", self.path("mirror"), "--tls-cert", self.path("member.pem"), "--tls-key",
                       self.path("member.key"), "--tls-client-ca", self.path("issuing.pem"))
        home = start("serve", "--data-dir", self.path("home"), "--poll-interval", "50ms", "--events",
                     f"https://127.0.0.1:{mirror.port}/v1/events", *self.flags(prefix="--events-"))
        self.assertEqual(home.post("/v1/items/rope/receipts", {"quantity": 1}).status, 201)
        harness.wait_until(lambda: home.get("/v1/status").json["unsent"] == 0, home.logged)
        self.assertRaises(OSError, mirror.get, "/v1/status", tls=self.context("stranger"))

    def test_bootstrap_calls_the_api_server(self):
        paths = []

        class Forbidden(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                paths.append(self.path)
                self.send_error(403)

            def log_message(self, *_):
                pass

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.path("member.pem"), self.path("member.key"))
        api = self.enterContext(http.server.HTTPServer(("127.0.0.1", harness.free_port()), Forbidden))
        api.socket = context.wrap_socket(api.socket, server_side=True)
        threading.Thread(target=api.serve_forever, daemon=True).start()
        self.addCleanup(api.shutdown)
        for anchor, is_called in ("sibling", False), ("issuing", True):
            cluster = {"server": f"https://127.0.0.1:{api.server_port}",
                       "certificate-authority": self.path(anchor + ".pem")}
            kubeconfig = self.write("kubeconfig", json.dumps({
                "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
                "clusters": [{"name": "c", "cluster": cluster}], "users": [{"name": "u", "user": {"token": "t"}}]}))
            answer = harness.run("cluster", "bootstrap", "--namespace", "locks", "--token-secret", "tokens",
                                 "--identities", "admin", "--timeout", "1s", env={"KUBECONFIG": kubeconfig})
            self.assertEqual(bool(paths), is_called, answer)


class BoringSsl(harness.TestCase):
    def test_it_accepts_machines_with_names_and_addresses(self):
        for number, options in enumerate((["a=localhost"], ["a=127.0.0.1"], ["a=localhost", "--alias", "::1"])):
            with self.subTest(options):
                folder = self.path(f"cluster{number}")
                self.assertEqual(harness.run("cluster", "init", folder, "--nodes", *options).code, 0)
                server = self.server(f"--set=tls.cert={folder}/a/credentials/api.pem",
                                     f"--set=tls.key={folder}/a/credentials/api.key", name=f"data{number}")
                done = subprocess.run(["bssl-tool", "client", "-connect", server.address, "-root-certs",
                                       f"{folder}/admin/ca.pem"], stdin=subprocess.DEVNULL, capture_output=True,
                                      text=True, timeout=harness.DEADLINE, check=False)
                self.assertIn("Connected.", done.stderr)


if __name__ == "__main__":
    harness.main()
