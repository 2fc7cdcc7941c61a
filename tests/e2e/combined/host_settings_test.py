"""Tests how the programs deal with the host's resolver and its OpenSSL configuration."""

import os
import pathlib
import subprocess

from lib import cluster
from lib import harness

BROKEN_OPENSSL = """openssl_conf = init
[init]
alg_section = algorithms
[algorithms]
default_properties = provider=missing
"""
UNSET = {"GRPC_DNS_RESOLVER": ""}


def system_name(address):
    """Spells a loopback address in a way that getaddrinfo resolves by itself, and that c-ares does not know."""
    return address.replace("127.0.0.1", "127.1")


class Resolver(harness.TestCase):
    def test_clients_and_nodes_resolve_names_as_the_system_does(self):
        etcd = cluster.Etcd(self.folder, size=1)
        self.addCleanup(etcd.close)
        nodes = []
        for name in ("n0", "n1"):
            peers = f"127.0.0.1:{harness.free_port()}"
            nodes.append(self.server("--etcd", "http://" + system_name(etcd.clients[0]), "--node", name,
                                     "--node-listen", peers, "--set", "node.address=" + system_name(peers), name=name,
                                     env=UNSET))
        for number, node in enumerate(nodes):  # One of them forwards to the other.
            answer = harness.run("acquire", f"job-{number}", "--endpoints", system_name(node.address), "--timeout",
                                 "20s", env=UNSET)
            self.assertEqual(answer.code, 0, answer)

    def test_an_ip_address_does_not_wait_for_the_lookup_of_a_name(self):
        shim = os.path.join(os.path.dirname(os.path.abspath(__file__)), "stuck_resolver_shim.c")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self.path("shim.so"), shim], check=True)
        address = self.server().address
        answer = harness.run("acquire", "job", "--endpoints", f"{system_name(address)},{address}", "--timeout", "20s",
                             env=UNSET | {"LD_PRELOAD": self.path("shim.so")})
        self.assertEqual(answer.code, 0, answer)

    def test_the_users_choice_counts(self):
        server = self.server()
        for chosen, used in (("", "native"), ("ares", "ares")):
            answer = server.run("status", env={"GRPC_DNS_RESOLVER": chosen, "GRPC_VERBOSITY": "debug"})
            self.assertIn(f"Using {used} dns resolver", answer.err)

    def test_a_command_inherits_only_the_users_choice(self):
        server = self.server()
        show = ("--", "sh", "-c", 'echo "resolver=$GRPC_DNS_RESOLVER"')
        for words in (("lock", "job", "--endpoints", server.address),
                      ("fence", "check", self.path("fence"), "--fence", "1@default/job")):
            for chosen in ("", "native"):
                answer = harness.run(*words, *show, env={"GRPC_DNS_RESOLVER": chosen})
                self.assertEqual(answer.out, f"resolver={chosen}\n", answer)


class OpenSsl(harness.TestCase):
    def test_every_program_names_a_configuration_without_digests(self):
        configuration = pathlib.Path(self.path("openssl.cnf"))
        configuration.write_text(BROKEN_OPENSSL)
        address = f"127.0.0.1:{harness.free_port()}"
        serve = ("--data-dir", self.path("data"), "--listen", address)

        def run(program, *words):
            return subprocess.run([os.path.join(os.path.dirname(harness.BINARY), program), *words], text=True,
                                  env=harness.clean_environment() | {"OPENSSL_CONF": str(configuration)},
                                  capture_output=True, timeout=harness.DEADLINE, check=False)

        for words in (("holdfast", "server", *serve), ("holdfast", "acquire", "a", "--endpoints", address),
                      ("holdfast-bench", "locks", "--endpoints", address), ("holdfast-dynamodb", *serve),
                      ("holdfast-orders", "serve", *serve)):
            with self.subTest(words=words):
                done = run(*words)
                self.assertEqual(done.returncode, 69, done)
                self.assertIn("OpenSSL cannot compute SHA256", done.stderr)
                self.assertIn(str(configuration), done.stderr)
                self.assertEqual(run(words[0], "--version").returncode, 0)
        self.assertFalse(os.path.exists(self.path("data")))


if __name__ == "__main__":
    harness.main()
