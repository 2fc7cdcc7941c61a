"""Runs the pods that the Helm chart renders, unchanged, as containers of the release's image.

A cluster with the built-in etcd needs the controllers, and is in chart_founding_test.py and chart_rollouts_test.py.
"""

import itertools
import json
import pathlib

from lib import ageing, containers, harness, helm, pods, release
from lib.first_tokens import assert_from_clock
from lib.helm import SIDECAR, VARIANTS, of_kind
from lib.release import VERSION, output_of

CHART = IMAGE = None
SERVICE = "holdfast.locks.svc"
TOKENS = {name: f"the-token-of-{name}\n" for name in ("admin", "prometheus", "billing")}
SHORT_LOG = {"server": {"settings": {"snapshot_bytes": "1MiB"}}}  # Ageing needs it.
RULES = {"limits.yaml": "limits: [{name: logins, rate: 1/min, burst: 1}]"}


def setUpModule():
    global CHART, IMAGE
    files = release.files("chart", "image")
    CHART, IMAGE = files / f"holdfast-{VERSION}.tgz", containers.Image(files)


class Pods(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.network = containers.Network(self, {}, search="locks.svc.cluster.local svc.cluster.local cluster.local")
        self.addresses = (f"10.77.0.{number}" for number in itertools.count(100))
        self.files = {"holdfast-tokens": TOKENS, "etcd-password": {"password": "secret"}, "rules": RULES}
        self.pod_addresses = {}
        self.machine = pods.Machine(self, IMAGE, self.network, self.files)
        # The certificate gets the names that the chart would request from cert-manager.
        certificate, = of_kind(helm.render(CHART, {"insecure": True, "tls": {"certManager": {"issuerRef": {
            "name": "ca"}}}}), "Certificate")
        self.add_certificate(certificate["spec"]["secretName"], certificate["spec"]["dnsNames"])

    def render(self, values):
        self.objects = helm.render(CHART, values)
        self.files.update({one["metadata"]["name"]: one["data"] for one in of_kind(self.objects, "ConfigMap")})

    def start_server(self, number=0):
        """Each pod gets a new address. The service has no load balancer here, so it leads to the newest pod."""
        self.address = self.pod_addresses[number] = next(self.addresses)
        names = (SERVICE, f"holdfast-{number}.holdfast-pods.locks.svc")
        self.network.publish({name + ".cluster.local": self.address for name in names})
        spec = pods.pod_spec(of_kind(self.objects, "StatefulSet")[0])
        return self.machine.start(f"holdfast-{number}", spec, self.address)["holdfast"]

    def access_to(self, running, etcd, secret, *login, **fields):
        """Returns what lib/ageing.py needs for these pods by their numbers, from the secrets of the first one."""
        files = self.machine.claimed_volume("holdfast-0").parent
        flags = containers.etcdctl_flags(etcd, files / secret / "tls.crt", files / secret / "tls.key")
        return ageing.Access([f"{self.pod_addresses[number]}:7420" for number in running], running[0].logged,
                             ca=str(files / "tls/ca.crt"), token=(files / "tokens/admin").read_text().strip(),
                             etcdctl_flags=(*flags, *login), **fields)

    def add_certificate(self, secret, names):
        folder = containers.make_certificates(pathlib.Path(self.path(secret)), names)
        self.files[secret] = {path.name: path.read_text() for path in folder.iterdir()}
        return folder

    def start_etcd(self):
        """Starts etcd at a new address. It requires a client certificate."""
        address, tls = next(self.addresses), self.path("etcd-tls")
        self.network.publish({"etcd.locks.svc.cluster.local": address})
        self.etcd_host, self.etcd = self.network.add_host(address), harness.Daemon(self.path("etcd.log"))
        self.etcd.launch(self.etcd_host.enter(
            "etcd", "--data-dir", self.path("etcd"), "--listen-client-urls=https://0.0.0.0:2379",
            "--advertise-client-urls=https://etcd.locks.svc:2379", f"--cert-file={tls}/tls.crt",
            f"--key-file={tls}/tls.key", f"--trusted-ca-file={tls}/ca.crt", "--client-cert-auth"), "serving client")
        self.addCleanup(self.etcd.kill)

    def start_cluster(self, size):
        """The rights of the nodes in etcd end at the release's default prefix."""
        tls = self.add_certificate("etcd-tls", ["etcd.locks.svc", "localhost"])
        self.start_etcd()
        for command in ("user add root:root", "user add holdfast:secret", "role add holdfast",
                        "role grant-permission holdfast --prefix readwrite /holdfast.locks.holdfast/",
                        "user grant-role holdfast holdfast", "auth enable"):
            output_of(*self.etcd_host.enter("etcdctl", "--endpoints=https://localhost:2379", f"--cacert={tls}/ca.crt",
                                            f"--cert={tls}/tls.crt", f"--key={tls}/tls.key", *command.split()), env={})
        self.render({**VARIANTS["cluster"], **SHORT_LOG})
        return [self.start_server(number) for number in range(size)]

    def holdfast(self, pod, *words, identity="admin", endpoints=SERVICE + ":7420"):
        return pod.execute("holdfast", *words, "--endpoints", endpoints, "--ca", "/etc/holdfast/tls/ca.crt",
                           "--token-file", f"/etc/holdfast/tokens/{identity}", "--timeout", "15s", "-o", "json")

    def test_a_trial(self):
        """Only the server's own pod has an administrator, so that an upgrade gives no other pod more rights."""
        self.render(VARIANTS["trial"])
        server = self.start_server()
        self.assertIn("GRANTED", server.output("holdfast", "acquire", "x", "--endpoints", "holdfast:7420"))
        for endpoint, code in (("holdfast:7420", 77), ("127.0.0.1:7420", 0)):
            self.assertEqual(server.execute("holdfast", "quota", "create", "api", "--mode", "central", "--per-key",
                                            "--rate", "5/h", "--endpoints", endpoint).code, code)

    def test_a_single_server(self):
        self.render({**VARIANTS["single"], "serviceMonitor": {"enabled": True}})
        server = self.start_server()
        self.assertEqual(self.holdfast(server, "acquire", 'Orders/"é"/1', "--ttl", "10m", identity="billing").code, 0)
        self.assertEqual(self.holdfast(server, "acquire", "stock/1", identity="billing").code, 77)

        # Prometheus would connect as the ServiceMonitor says.
        endpoint = of_kind(self.objects, "ServiceMonitor")[0]["spec"]["endpoints"][0]
        ca, token = endpoint["tlsConfig"]["ca"]["secret"], endpoint["authorization"]["credentials"]
        ca_file, name = self.path(f"{ca['name']}/{ca['key']}"), endpoint["tlsConfig"]["serverName"]
        self.assertIn(f'holdfast_build_info{{version="{VERSION}"}}', output_of(*self.network.enter(
            "curl", "--noproxy", "*", "-sSf", "--cacert", ca_file, "--resolve", f"{name}:7422:{self.address}",
            "--oauth2-bearer", self.files[token["name"]][token["key"]].strip(),
            f"{endpoint['scheme']}://{name}:7422/metrics")))
        self.assertEqual(output_of(*self.network.enter(
            "redis-cli", "--tls", "--cacert", ca_file, "-h", self.address, "-p", "7421", "PING"),
            env={"REDISCLI_AUTH": TOKENS["admin"].strip()}), "PONG\n")

        server.kill()
        self.assertEqual(self.holdfast(self.start_server(), "describe", 'Orders/"é"/1').json["state"], "TAKEN")

    def test_a_cluster_keeps_a_lock_while_its_pods_are_replaced(self):
        def access():
            return self.access_to(dict(enumerate(nodes)), self.network.names["etcd.locks.svc.cluster.local"] + ":2379",
                                  "etcd-tls", "--user=root:root", etcd_prefix="/holdfast.locks.holdfast")

        nodes = self.start_cluster(3)
        lease = self.holdfast(nodes[0], "acquire", "a", "--ttl", "10m").json["lease_id"]
        with self.network.entered():
            facts = ageing.age(access())
        for number in (2, 1, 0):
            self.assertEqual(nodes[number].stop(), 0)
            nodes[number] = self.start_server(number)
        # A standby forwards the request, so this also tests the names and certificates between the nodes.
        roles = []
        for number in range(3):
            own = f"holdfast-{number}.holdfast-pods.locks.svc:7420"
            renewed = self.holdfast(nodes[0], "renew", "a", "--lease-id", lease, endpoints=own)
            self.assertEqual(renewed.code, 0, renewed)
            roles.append(self.holdfast(nodes[0], "status", endpoints=own).json["role"])
        self.assertEqual(sorted(roles), ["leader", "standby", "standby"])
        with self.network.entered():
            facts.check(access())

    def test_a_node_follows_its_leader_and_etcd_to_new_addresses(self):
        """The timeout of the requests is shorter than the 30 s for which gRPC would keep an address by default."""
        leader, standby = self.start_cluster(2)

        def ask_standby(*words):
            answer = self.holdfast(standby, *words, endpoints="holdfast-1.holdfast-pods.locks.svc:7420")
            self.assertEqual(answer.code, 0, f"{answer}\n{standby.logged()}")

        ask_standby("acquire", "a")
        self.assertEqual(leader.stop(), 0)
        self.start_server(0)
        ask_standby("step-down")
        ask_standby("acquire", "b")
        self.etcd.stop()
        self.start_etcd()
        ask_standby("acquire", "c")

    def test_the_daemon_set(self):
        self.render(VARIANTS["single"])
        self.start_server()
        spec = pods.pod_spec(of_kind(helm.render(CHART, VARIANTS["agent"], "agents"), "DaemonSet")[0])
        agent = self.machine.start("agent", spec, "10.77.0.20")["holdfast-agent"]
        client = self.machine.start("client", {
            "volumes": [{"name": "socket", "hostPath": {"path": "/run/holdfast/socket"}},
                        {"name": "token", "secret": {"secretName": "holdfast-tokens"}}],
            "containers": [{"name": "client", "command": ["sh", "-c", "echo started; exec tail -f /dev/null"],
                            "securityContext": {"runAsUser": 1000},
                            "env": [{"name": "HOLDFAST_ENDPOINTS", "value": "unix:/run/holdfast/agent.sock"}],
                            "volumeMounts": [{"name": "socket", "mountPath": "/run/holdfast", "readOnly": True},
                                             {"name": "token", "mountPath": "/token"}]}]}, "10.77.0.21")["client"]
        self.assertEqual(client.execute("holdfast", "acquire", "a").code, 77)
        token = ("--token-file", "/token/admin")
        lease = json.loads(client.output("holdfast", "acquire", "a", "--ttl", "5m", "-o", "json", *token))["lease_id"]
        self.assertEqual(agent.stop(), 0)
        self.machine.start("agent", spec, "10.77.0.20")
        self.assertIn("RENEWED", client.output("holdfast", "renew", "a", "--lease-id", lease, *token))

    def test_the_sidecar(self):
        self.render(VARIANTS["single"])
        self.start_server()
        deployment, = helm.render(helm.make_parent_chart(self.folder, CHART), {"holdfast": SIDECAR}, "worker")
        spec = pods.pod_spec(deployment)
        spec["containers"][0]["command"] = ["sh", "-c", "echo started; exec tail -f /dev/null"]
        worker = self.machine.start("worker", spec, "10.77.0.20")["worker"]
        fence = worker.output("holdfast", "lock", "a", "--", "sh", "-c", "echo $HOLDFAST_FENCE")
        assert_from_clock(self, fence.removesuffix("@a\n"))
        allow = ("wget", "-qO-", "--header", "Content-Type: application/json", "--post-data", '{"pool": "logins"}',
                 "http://127.0.0.1:7440/v1/allow")
        worker.output(*allow)
        self.assertIn("429", worker.execute(*allow).err)


if __name__ == "__main__":
    harness.main()
