"""The base of the tests that install a cluster with the built-in etcd where the controllers of Kubernetes run."""

import json
import re

from lib import ageing, containers, harness, kubelet, release

CONFIG = ("--config", "/etc/holdfast/config/holdfast.toml")
# Ageing needs a short log.
CLUSTER = {"mode": "cluster", "server": {"settings": {"snapshot_bytes": "1MiB"}}}


class ChartCase(harness.TestCase):
    chart = None
    images = {}

    @classmethod
    def setUpClass(cls):
        files = release.files("chart", "image")
        cls.chart, cls.images = files / f"holdfast-{release.VERSION}.tgz", {"holdfast": containers.Image(files)}

    def setUp(self):
        super().setUp()
        self.cluster = kubelet.Cluster(self, self.images)

    def tearDown(self):
        self.cluster.close()

    def succeeds(self, answer):
        self.assertEqual(answer.code, 0, f"{answer}{self.cluster.logs()}")
        return answer.out

    def kubectl(self, *words, objects=None):
        return self.succeeds(self.cluster.kubectl(*words, objects=objects))

    def helm(self, *words, values=None):
        return self.succeeds(self.cluster.helm(*words, values=values))

    def pod(self, number):
        return self.cluster.pods[f"holdfast-{number}"]

    def uids(self):
        return {name: one["metadata"]["uid"] for name, one in self.cluster.list("pods").items()
                if re.fullmatch(r"holdfast-\d", name)}

    def holdfast(self, *words, number=0):
        """Runs the command line as `kubectl exec` does."""
        return json.loads(self.pod(number).container.output("holdfast", *words, "--timeout", "20s", "-o", "json"))

    def wait_for_jobs(self):
        self.kubectl("wait", "job", "--all", "--for=condition=complete", "--timeout=120s")

    def wait_until_healthy(self, size=3):
        """These pods, and no others, must have the newest template, and be healthy voters."""
        names, status = {f"holdfast-{number}" for number in range(size)}, [None]

        def is_healthy():
            if not names <= self.cluster.ready():
                return False
            status[0] = self.pod(0).container.execute("holdfast", "cluster", "status", *CONFIG)
            return status[0].code == 0 and set(re.findall(r"holdfast-\d", status[0].out)) == names

        self.kubectl("rollout", "status", "statefulset/holdfast", "--timeout=180s")
        self.cluster.wait_until(is_healthy, lambda: status[0])

    def files(self):
        """Returns the folder with the volumes of the first pod."""
        return self.cluster.machine.claimed_volume("holdfast-0").parent

    def access(self):
        """This is for lib/ageing.py."""
        files = self.files()
        return ageing.Access(
            [f"{self.cluster.pods[name].address}:7420" for name in self.uids()], self.cluster.logs,
            ca=str(files / "tls/ca.crt"), token=(files / "tokens/admin").read_text().strip(),
            etcdctl_flags=containers.etcdctl_flags(self.pod(0).address + ":7432", files / "node-tls/tls.crt",
                                                   files / "node-tls/tls.key"))

    def start_holder(self):
        """Starts an application that holds a lock. Returns a function that checks that it has never lost it."""
        secrets = {"tls": "holdfast-api-tls", "tokens": "holdfast-api-tokens"}
        spec = json.loads(self.kubectl("get", "pod/holdfast-0", "-o", "json"))["spec"]
        server, = spec["containers"]
        self.kubectl("create", "-f", "-", objects=[{
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "holder"}, "spec": {
                "restartPolicy": "Never", "automountServiceAccountToken": False,
                "volumes": [{"name": name, "secret": {"secretName": secret}} for name, secret in secrets.items()],
                "containers": [{
                    "name": "holder", "image": server["image"], "securityContext": server["securityContext"],
                    "env": server["env"],
                    "command": ["holdfast", "lock", "held", "--ttl", "45s", "--", "sh", "-c",
                                "echo holding; exec tail -f /dev/null"],
                    "volumeMounts": [{"name": name, "mountPath": f"/etc/holdfast/{name}"} for name in secrets]}]}}])
        holder = self.cluster.wait_until(lambda: getattr(self.cluster.pods.get("holder"), "container", None), "a pod")
        self.cluster.wait_until(lambda: "holding" in holder.logged(), "the lock is held")

        def check():
            self.assertIsNone(holder.process.poll(), holder.logged())
            self.assertEqual(self.holdfast("describe", "held")["state"], "TAKEN")
        return check
