"""Tests the rotation of secrets under running clients and nodes, and a standby that cannot reach its leader.

The tokens and certificates of listeners are in security_test.py and orders_access_test.py, the keys of gossip in
gossip_test.py, and those of AWS in orders_credentials_test.py."""

import os
import shutil
import signal
import urllib.error
import urllib.request

from lib import agents
from cluster import cluster_access_test
from lib import harness
from lib import orders
from locks import security_test
from lib.cluster import Etcd


class Case(cluster_access_test.NodeCase):
    write, read = security_test.Secured.write, security_test.WithCertificates.read

    def setUp(self) -> None:
        super().setUp()
        self.issue("server", "client")

    def issue(self, *names: str) -> None:
        """Replaces ca.pem by a new authority, and the files of these names by certificates that it has signed."""
        self.certificate("ca", f"/CN=authority {next(self.numbers)}")
        for name in names:
            self.certificate(name, "/CN=" + name, "subjectAltName=IP:127.0.0.1")

    def settings(self, section: str, name: str, ca: str = "ca") -> list[str]:
        files = {ca: "ca.pem", "cert": name + ".pem", "key": name + ".key"}
        return [f"--set={section}.{option}={self.path(file)}" for option, file in files.items()]


class Clients(Case):
    def setUp(self) -> None:
        super().setUp()
        self.access = ("--ca", self.path("ca.pem"), "--cert", self.path("client.pem"), "--key", self.path("client.key"))
        self.holdfast = self.server(*self.settings("tls", "server", "client_ca"))

    def test_a_holder_keeps_its_lock_when_the_ca_and_its_certificate_are_replaced(self) -> None:
        holder = harness.Background(["lock", "job", "--ttl", "60s", "--endpoints", self.holdfast.address, *self.access,
                                     "--", "sh", "-c", "echo $$; exec tail -f /dev/null"])
        self.addCleanup(holder.close)
        command = int(holder.wait_line(str.isdigit, "the command runs"))
        self.issue("server", "client")
        self.holdfast.restart()
        self.assertEqual("TAKEN", self.holdfast.json("describe", "job", *self.access)["state"])
        os.kill(command, signal.SIGTERM)
        self.assertEqual("", holder.wait().err)  # It would say so if it could not release the lock.
        self.assertNotEqual("TAKEN", self.holdfast.json("describe", "job", *self.access)["state"])

    def test_a_key_of_another_certificate_changes_nothing(self) -> None:
        watch = self.background(self.holdfast, "watch", "-o", "json", "--timeout", "30s", *self.access)
        watch.wait_line(lambda line: "STARTED" in line, "the watch starts")
        key = shutil.copy(self.path("client.key"), self.path("kept.key"))
        self.write("client.key", self.read("server.key"))
        self.holdfast.restart()
        self.holdfast.json("acquire", "later", *self.access[:-1], key)
        watch.wait_line(lambda line: "later" in line, "an event over the new connection")

    def test_an_agent_reads_its_ca_and_certificate_again(self) -> None:
        agent = agents.Agent(self.path("agent.sock"), self.holdfast.address, *self.access)
        self.addCleanup(agent.kill)
        agent.json("acquire", "before")
        self.assertAlmostEqual(2, agent.metric('holdfast_certificate_left_seconds{option="cert"}') / 86400, delta=0.1)
        self.issue("server", "client")
        self.holdfast.restart()
        self.let_next_case_begin()
        harness.wait_until(lambda: agent.run("describe", "before", "--timeout", "2s").code == 0, agent.logged)


class Tokens(agents.TestCase):
    def test_an_agent_reads_its_token_again(self) -> None:
        known, own = (self.write(name, security_test.token("old")) for name in ("known", "own"))
        config = self.write("holdfast.toml", f"[[identity]]\nname = 'agent'\ntoken_file = '{known}'\n")
        holdfast = self.server("--config", config)
        agent = self.agent(holdfast.address, "--token-file", own)
        lease = agent.json("acquire", "kept", "--ttl", "60s")
        for name in ("own", "known"):
            self.write(name, security_test.token("new"))
        holdfast.restart()
        harness.wait_until(lambda: agent.run("describe", "kept").code == 0, agent.logged)
        self.assertEqual("RENEWED", agent.json("renew", "kept", "--lease-id", lease["lease_id"])["outcome"])


class Orders(Case):
    def service(self, *words: str) -> orders.Service:
        service = orders.Service(words, harness.clean_environment(), self.folder)
        self.addCleanup(service.kill)
        return service

    def test_the_ca_and_the_certificate_for_a_webhook(self) -> None:
        file = self.path
        mirror = self.service("follow", "--data-dir", file("mirror"), "--tls-cert", file("server.pem"), "--tls-key",
                              file("server.key"), "--tls-client-ca", file("ca.pem"))
        home = self.service("serve", "--data-dir", file("home"), "--poll-interval", "50ms", "--events",
                            f"https://127.0.0.1:{mirror.port}/v1/events", "--events-ca", file("ca.pem"),
                            "--events-cert", file("client.pem"), "--events-key", file("client.key"))

        def deliver_an_event() -> None:
            self.assertEqual(201, home.post("/v1/items/rope/receipts", {"quantity": 1}).status)
            harness.wait_until(lambda: home.get("/v1/status").json["unsent"] == 0, home.logged)
        deliver_an_event()
        self.issue("server", "client")
        mirror.kill()
        mirror.start()
        deliver_an_event()


class EtcdLogin(Case):
    etcdctl = cluster_access_test.Login.etcdctl
    ROOT = ("--user", "root:root-password")

    def setUp(self) -> None:
        super().setUp()
        self.store = self.etcd("--bcrypt-cost", "4")
        self.login = ("--set", "etcd.user=node", "--set", "etcd.password_file=" + self.write("password", "first\n"))

    def enable_logins(self) -> None:
        for name, password in (("root", "root-password"), ("node", "first")):
            self.etcdctl("user", "add", f"{name}:{password}")
            self.etcdctl("user", "grant-role", name, "root")
        self.etcdctl("auth", "enable")

    def test_the_password_is_replaced_in_the_file_and_then_in_etcd(self) -> None:
        self.enable_logins()
        node = self.node(0, self.store.clients[0], *self.login)
        self.wait_served([node])
        self.write("password", "second\n")
        for password in ("first", "second"):  # Setting a password, even the same one, ends the user's logins.
            self.etcdctl(*self.ROOT, "user", "passwd", "node", "--interactive=false", stdin=password.encode() + b"\n")
            self.wait_served([node])
        self.assertIn("trying the previous one", node.logged())

    def test_a_rebuilt_etcd_holds_calls_with_the_old_token(self) -> None:
        """The global tier is replaced by an etcd whose log is shorter than the index in the node's token."""
        for _ in range(300):
            self.assertTrue(self.store.commits())
        self.enable_logins()
        os.mkdir(self.path("local"))
        local = self.owned(Etcd(self.path("local"), size=1))
        node = self.node(0, local.clients[0], "--region", "a", "--global", self.store.clients[0],
                         *(word.replace("etcd.", "global.") for word in self.login))
        harness.wait_until(lambda: node.run("namespace", "create", "eu.jobs").code == 0, node.logged)
        # The node must not reach the new etcd before the users exist there.
        node.process.send_signal(signal.SIGSTOP)
        self.store.replace()
        self.enable_logins()
        node.process.send_signal(signal.SIGCONT)
        self.let_next_case_begin()
        harness.wait_until(lambda: node.run("region", "recover", "--wait", "5s").code == 0 and
                           node.run("namespace", "create", "us.jobs", "--timeout", "5s").code == 0, node.logged, 60)


class Nodes(Case):
    def start(self, number: int, etcd: str, *words: str) -> harness.Server:
        port = harness.free_port()
        node = self.node(number, etcd, *self.settings("node", f"n{number}"), "--http", f"127.0.0.1:{port}", *words)
        node.readiness = f"http://127.0.0.1:{port}/readyz"
        return node

    def wait_readiness(self, node: harness.Server, wanted: int) -> None:
        def status() -> int:
            try:
                with urllib.request.urlopen(node.readiness, timeout=harness.DEADLINE) as answer:
                    return answer.status
            except urllib.error.HTTPError as error:
                error.close()
                return error.code
        harness.wait_until(lambda: status() == wanted, lambda: f"/readyz says {wanted}\n{node.logged()}")

    def test_a_standby_is_not_ready_if_the_leader_has_a_certificate_for_another_name(self) -> None:
        self.issue("n1")
        self.certificate("n0", "/CN=n0", "subjectAltName=DNS:elsewhere.example")
        etcd = self.etcd().clients[0]
        leader = self.start(0, etcd)
        self.wait_served([leader])
        standby = self.start(1, etcd)
        self.wait_problem(standby, "cannot forward to the leader")  # No client has asked it to forward anything yet.
        self.wait_readiness(standby, 503)
        self.wait_readiness(leader, 200)
        self.certificate("n0", "/CN=n0", "subjectAltName=IP:127.0.0.1")
        leader.process.send_signal(signal.SIGHUP)
        self.wait_readiness(standby, 200)

    def test_node_peers_is_read_again(self) -> None:
        self.issue("n0", "n1")
        etcd = self.etcd().clients[0]
        leader = self.start(0, etcd, "--config", self.write("holdfast.toml", "node.peers = 'n0'\n"))
        self.wait_served([leader])
        standby = self.start(1, etcd)
        self.wait_problem(standby, "node.peers")
        for text, logged in (("node.peers = 'n0", "holdfast.toml"), ("", "node.peers is now empty")):
            self.write("holdfast.toml", text)
            leader.process.send_signal(signal.SIGHUP)
            harness.wait_until(lambda logged=logged: logged in leader.logged(), leader.logged)
        self.wait_problem(standby, "node.peers")
        self.write("holdfast.toml", "node.peers = 'n0,n1'\n")  # The node reads it without a signal.
        self.let_next_case_begin()
        self.wait_readiness(standby, 200)
        self.wait_served([standby])

    def test_the_ca_and_the_certificates_for_etcd_and_for_other_nodes(self) -> None:
        self.issue("n0", "n1", "server", "client")
        store = self.owned(cluster_access_test.SecureEtcd(self.folder, self.path("server"), "--client-cert-auth",
                                                          "--trusted-ca-file", self.path("ca.pem")))
        nodes = [self.start(number, store.secure, *self.settings("etcd", "client")) for number in range(2)]
        self.wait_served(nodes)
        store.kill(0)
        self.issue("n0", "n1", "server", "client")
        store.start(0)
        self.let_next_case_begin()
        self.wait_served(nodes)
        # The other direction has had no connection yet.
        leader = next(node for node in nodes if self.status(node).get("role") == "leader")
        leader.json("step-down")
        self.wait_role(leader, "standby")
        self.wait_served(nodes)


if __name__ == "__main__":
    harness.main()
