"""Tests that a comment is never a secret, and that a secret leaves the machine without TLS only on request.

The address 0.0.0.0 stands for another machine. It is no loopback address, but reaches the test's own server."""

import os
import subprocess

from lib import agents, harness, orders
from locks import security_test
from locks.security_test import token

COMMENTS = ["#" * 40, "#rotated-in-January:0123456789abcdef"]


class Case(security_test.Secured):
    def run_program(self, name, *words):
        done = subprocess.run([os.path.join(os.path.dirname(harness.BINARY), name), *words], capture_output=True,
                              text=True, env=harness.clean_environment(), timeout=harness.DEADLINE, check=False)
        return harness.Answer(done.returncode, done.stdout, done.stderr)

    def assert_refused(self, answer, cause):
        self.assertEqual(answer.code, 64, answer)
        self.assertIn(cause, answer.err)

    def check_node(self, *words):
        return harness.run("server", "--check-config", "--data-dir", self.path("data"), "--node", "n0", "--node-listen",
                           f"127.0.0.1:{harness.free_port()}", "--set=etcd.user=node", *words)


class Comments(Case):
    def test_both_services_and_the_command_line_skip_comments(self):
        path = self.write("tokens", "\n".join([*COMMENTS, token("ops") + "  # ops"]))
        server = self.serve(self.identity("ops", "role = 'admin'", f"token_file = '{path}'"))
        service = orders.Service(("serve", "--data-dir", self.path("orders"), "--config", self.path("holdfast.toml")),
                                 harness.clean_environment(), self.folder)
        self.addCleanup(service.kill)
        for secret in [token("ops"), token("ops") + "  # ops", *COMMENTS]:
            statuses = self.http(secret, "/v1/status"), service.get("/v1/books",
                                                                    headers=security_test.bearer(secret)).status
            self.assertEqual(statuses, (200, 200) if secret == token("ops") else (401, 401), secret)
        server.json("status", "--token-file", path)
        self.assertEqual(self.run_program("holdfast-orders", "list", "--server", service.url, "--token-file",
                                          path).code, 0)

    def accepting_programs(self, path):
        """Returns what the programs say that accept every line of the file as a secret."""
        config = self.write("holdfast.toml", self.identity("ops", f"token_file = '{path}'"))
        return [harness.run("server", "--check-config", "--data-dir", self.path("data"), "--config", config),
                self.run_program("holdfast-dynamodb", "--memory", "--access-keys", path, "--listen",
                                 f"127.0.0.1:{harness.free_port()}")]

    def test_a_file_with_only_comments_names_the_cause(self):
        path = self.write("secrets", "\n".join(COMMENTS))
        for answer in (*self.accepting_programs(path),
                       harness.run("status", "--token-file", path, "--endpoints", f"127.0.0.1:{harness.free_port()}"),
                       self.check_node(f"--etcd=127.0.0.1:{harness.free_port()}", "--set=etcd.password_file=" + path)):
            self.assert_refused(answer, "a line that begins with # is a comment")

    def test_a_comment_without_its_sign_is_refused(self):
        for line in ("-" * 40, "// Owner: the operators"):
            for answer in self.accepting_programs(self.write("secrets", f"{line}\nid:{token('ops')}\n")):
                self.assert_refused(answer, "begin a comment with #")


class Cleartext(Case):
    def setUp(self):
        super().setUp()
        self.token = ("--token-file", self.write("token", token("ops")))
        self.holdfast = self.serve(self.identity("ops", "role = 'admin'"))
        self.remote = f"0.0.0.0:{self.holdfast.port}"

    def test_the_command_line(self):
        for words in (["status"], ["bench", "locks"], ["agent", "--sessions", "--socket", self.path("agent.sock")]):
            self.assert_refused(harness.run(*words, "--endpoints", self.remote, *self.token), "without TLS")
        self.assertEqual(harness.run("status", "--endpoints", "http://" + self.remote, *self.token).code, 0)

    def test_a_profile_without_tls_speaks_only_for_its_own_endpoints(self):
        profile = self.path("profile")
        added = harness.run("identity", "add", "app", "--out", profile, "--endpoints", "http://" + self.remote,
                            *self.token)
        self.assertEqual(added.code, 0, added)
        self.assertEqual(harness.run("status", "--profile", profile).code, 0)
        self.assert_refused(harness.run("status", "--profile", profile, "--endpoints", f"0.0.0.0:{self.http_port}"),
                            "without TLS")
        with open(os.path.join(profile, "env"), encoding="utf-8") as file:
            self.assertIn("http://" + self.remote, file.read())

    def test_an_agent_relays_the_token_of_a_client_only_on_request(self):
        for scheme, code in ("", 77), ("http://", 0):
            agent = agents.Agent(self.path(f"{code}.sock"), scheme + self.remote)
            self.addCleanup(agent.kill)
            answer = agent.run("acquire", "a", *self.token)
            self.assertEqual((answer.code, "without TLS" in answer.err), (code, code != 0), answer)

    def test_the_order_service(self):
        self.assert_refused(self.run_program("holdfast-orders", "list", "--server", self.remote, *self.token),
                            "without TLS")
        words = ("serve", "--data-dir", self.path("orders"), "--holdfast-token-file", self.token[1], "--holdfast")
        self.assert_refused(self.run_program("holdfast-orders", *words, self.remote, "--listen",
                                             f"127.0.0.1:{harness.free_port()}"), "without TLS")
        self.addCleanup(orders.Service((*words, "http://" + self.remote), harness.clean_environment(),
                                       self.folder).kill)

    def test_the_log_of_a_node(self):
        self.assert_refused(self.check_node("--etcd", self.remote), "the log with its lease IDs would go to")
        self.assertEqual(self.check_node("--etcd", "http://" + self.remote).code, 0)

    def test_the_password_of_etcd(self):
        password = "--set=etcd.password_file=" + self.token[1]
        self.assert_refused(self.check_node("--etcd", self.remote, password), "the password would go to")
        self.assertEqual(self.check_node("--etcd", "http://" + self.remote, password).code, 0)


if __name__ == "__main__":
    harness.main()
