"""Runs the services of the Compose file of a cluster as containers of the release's image, without an engine."""

import json
import os
import pathlib
import re
import shlex
import shutil

from lib import ageing, containers, harness, release
from lib.first_tokens import assert_from_clock
from lib.release import CHECKOUT, output_of

IMAGE = SERVICES = None
NODES = {f"node{number}": f"10.77.0.{10 + number}" for number in range(3)}
ADMIN = "/run/holdfast/cluster/admin"


def setUpModule():
    global IMAGE, SERVICES
    IMAGE = containers.Image(release.files("image"))
    SERVICES = release.yaml_documents((CHECKOUT / "deploy/docker/cluster.yaml").read_text("utf-8"))[0]["services"]


class Compose(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.network = containers.Network(self, NODES)
        self.hosts = {name: self.network.add_host(address) for name, address in {**NODES, "found": "10.77.0.9"}.items()}
        self.nodes = {}

    def volume(self, name):
        return pathlib.Path(self.path("volumes"), name)

    def mount(self, entry):
        """An engine gives an empty volume to the owner of the image's folder, unless it is mounted with nocopy."""
        if isinstance(entry, str):
            entry = dict(zip(("source", "target"), entry.split(":")))
        folder = self.volume(entry["source"])
        folder.mkdir(parents=True, exist_ok=True)
        if not entry.get("volume", {}).get("nocopy") and not any(folder.iterdir()):
            owner = os.stat(f"{IMAGE.root}{entry['target']}")
            os.chown(folder, owner.st_uid, owner.st_gid)
        return entry["target"], (folder, "ro" if entry.get("read_only") else "rw")

    def container(self, name):
        service = SERVICES[name]
        env = dict(service.get("environment", {}))
        env["HOLDFAST_DEFAULTS"] = env.get("HOLDFAST_DEFAULTS", "") + "snapshot_bytes=1MiB"  # Ageing needs a short log.
        return containers.Container(
            self, IMAGE.root, service.get("entrypoint", IMAGE.config["Entrypoint"]) + service["command"],
            env=[*IMAGE.config["Env"], *map("=".join, env.items())],
            mounts=dict(map(self.mount, service["volumes"])), host=self.hosts.get(name))

    def up(self):
        setup = self.container("setup")
        self.assertEqual(setup.finish(), 0, setup.logged())
        self.nodes = {name: self.container(name).start() for name in NODES}
        found = self.container("found")
        self.assertEqual(found.finish(), 0, found.logged() + self.logs())

    def logs(self):
        return "".join(f"\n== {name}\n{node.logged()[-4000:]}" for name, node in self.nodes.items())

    def wait_until_healthy(self):
        status = ("holdfast", "cluster", "status", "--profile", ADMIN)
        for words in (status, IMAGE.config["Healthcheck"]["Test"][1:]):
            harness.wait_until(lambda: self.nodes["node0"].execute(*words).code == 0,
                               lambda: f"{self.nodes['node0'].execute(*words)}{self.logs()}", 2 * harness.DEADLINE)

    def access(self):
        admin, node = (self.volume("setup") / "cluster" / name for name in ("admin", "node0/credentials"))
        return ageing.Access(
            [f"{address}:7420" for address in NODES.values()], self.logs, ca=str(admin / "ca.pem"),
            token=(admin / "token").read_text().strip(),
            etcdctl_flags=containers.etcdctl_flags(NODES["node0"] + ":7432", node / "node.pem", node / "node.key"))

    def assert_nodes_wait(self):
        harness.wait_until(lambda: "needs a permit" in self.nodes["node0"].logged(), self.logs)
        self.assertEqual(self.nodes["node0"].execute("holdfast", "acquire", "a", "--timeout", "1s").code, 69)

    def holdfast(self, *words):
        return json.loads(self.nodes["node0"].output("holdfast", *words, "--timeout", "20s", "-o", "json"))

    def test_one_lost_volume_is_replaced_and_three_found_no_second_cluster(self):
        self.up()
        self.wait_until_healthy()
        lease = self.holdfast("acquire", "a", "--ttl", "10m")["lease_id"]
        with self.network.entered():
            facts = ageing.age(self)
        self.assertEqual(self.nodes["node0"].execute("env", "-u", "HOLDFAST_TOKEN_FILE", "holdfast", "acquire",
                                                     "b").code, 77)
        # A client of the machine reaches a published port as 127.0.0.1, with a copy of the administrator's folder.
        profile = shutil.copytree(self.volume("setup") / "cluster/admin", self.path("admin"))
        output_of(*self.hosts["node1"].enter(harness.BINARY, "lock", "b", "--profile", profile, "--endpoints",
                                             "127.0.0.1:7420", "--", "true"), env=harness.clean_environment())

        self.assertEqual([node.stop() for node in self.nodes.values()], [0, 0, 0])
        shutil.rmtree(self.volume("node0"))
        self.up()
        self.wait_until_healthy()
        self.holdfast("renew", "a", "--lease-id", lease)
        with self.network.entered():
            facts.check(self)

        last_token = int(self.holdfast("acquire", "last")["fencing_token"])
        for name, node in self.nodes.items():
            node.kill()
            shutil.rmtree(self.volume(name))
        self.up()
        self.assert_nodes_wait()
        self.nodes["node0"].output("holdfast", "recover", "--config", "/run/holdfast/cluster/node0/holdfast.toml",
                                   "--block", "1m")
        self.wait_until_healthy()
        self.holdfast("namespace", "unblock", "--all", "--reason", "no client is left")
        self.assertGreater(int(self.holdfast("acquire", "c")["fencing_token"]), last_token)

    def test_a_copy_of_the_setup_volume_from_before_the_first_start_founds_nothing(self):
        for _ in range(2):  # The nodes have failed to start, for example because a port was in use.
            self.assertEqual(self.container("setup").finish(), 0)
        output_of("cp", "-a", self.volume("setup"), self.path("stored"))
        self.up()
        assert_from_clock(self, self.holdfast("acquire", "a")["fencing_token"])

        for node in self.nodes.values():
            node.kill()
        for name in ("setup", *NODES):
            shutil.rmtree(self.volume(name))
        output_of("cp", "-a", self.path("stored"), self.volume("setup"))
        self.up()
        self.assert_nodes_wait()

    def test_the_nodes_run_unattended_and_admit_a_new_identity_on_their_one_port(self):
        self.up()
        self.wait_until_healthy()
        self.nodes["node0"].output("holdfast", "identity", "add", "workers", "--profile", ADMIN)
        profile = self.volume("setup") / "cluster/admin/clients/workers"
        harness.wait_until(lambda: "workers" in output_of(*self.hosts["node1"].enter(
            "curl", "--noproxy", "*", "-sS", "--cacert", profile / "ca.pem", "--oauth2-bearer",
            (profile / "token").read_text().strip(), "https://127.0.0.1:7420/v1/whoami")), self.logs)
        self.holdfast("acquire", "audited")
        harness.wait_until(lambda: any("audited" in (self.volume(name) / "audit.jsonl").read_text() for name in NODES),
                           self.logs)
        harness.wait_until(lambda: list(self.volume("node0").glob("backups/*.hfb")), self.logs)

        # This stands for a certificate that has expired while the node was stopped.
        credentials = self.volume("setup") / "cluster/node2/credentials"
        self.assertEqual(self.nodes["node2"].stop(), 0)
        (self.volume("node2") / "node/newest-api.pem").unlink()
        request = output_of("openssl", "req", "-new", "-key", "api.key", "-subj", "/CN=old", cwd=credentials)
        output_of("openssl", "x509", "-req", "-days", "-1", "-CA", "api-issuer.pem", "-CAkey", "api-issuer.key", "-out",
                  "api.pem", input=request, cwd=credentials)
        self.nodes["node2"] = self.container("node2").start("renewed the certificate")

        # The file of 0.3.0 wrote a configuration without backups and without limits for the audit log.
        config = self.volume("setup") / "cluster/node0/holdfast.toml"
        config.write_text(re.sub(r"^(audit_\w+_\w+|dir) = .*", "", config.read_text(), flags=re.M))
        printed = self.nodes["node0"].output("holdfast", "server", *SERVICES["node0"]["command"], "--print-config")
        self.assertRegex(printed, r'(?s)audit_keep_bytes = "2GiB".*dir = "/var/lib/holdfast/backups"')

    def test_the_volumes_of_an_earlier_cluster_wait_for_the_restore_of_the_manual(self):
        old = self.server(*ageing.SETTINGS)
        old.json("namespace", "create", "payments")
        facts = ageing.age(old)
        _, (volume, _) = self.mount(SERVICES["node0"]["volumes"][1])
        output_of(harness.BINARY, "backup", old.data_dir, volume / "old.hfb")
        (volume / "old.hfb").chmod(0o644)
        (volume / "data").mkdir()
        self.up()
        self.assert_nodes_wait()

        page = (CHECKOUT / "CHANGELOG.md").read_text("utf-8").replace("\\\n", "")
        self.nodes["node0"].output(*shlex.split(re.search(r"exec node0 (holdfast restore .*)", page)[1]))
        self.wait_until_healthy()
        self.holdfast("namespace", "unblock", "--all", "--reason", "no client is left")
        self.assertGreater(int(self.holdfast("acquire", "a", "-n", "payments")["fencing_token"]), 1000000)
        with self.network.entered():
            facts.check(self, recovered=True)


if __name__ == "__main__":
    harness.main()
