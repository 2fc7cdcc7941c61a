"""Unmodified Kubernetes clients against Holdfast: kubectl, the JavaScript client and client-go's elector."""

import json
import os
import signal
import subprocess

from lib import harness
from lib import inspection
from lib import kubernetes
from lib import node
from lib.kubernetes import Leases, holder_of, lease, token_of


class Case(inspection.TestCase):
    """A server with TLS, on which the clusters `east` and `west` have tokens, and `north` has a certificate."""

    def setUp(self):
        super().setUp()
        self.ca, key = kubernetes.make_certificate(self.folder, "server")
        self.words = ("--set", f"tls.cert={self.ca}", "--set", f"tls.key={key}")

    def serve(self):
        self.service = self.server(*self.words, *self.identities(root='role = "admin"', east="", west=""))
        self.service.json("namespace", "create", "control", "--ca", self.ca, "--token-file", self.path("root.token"))
        self.leases = Leases(self.service.address, "control", inspection.token_of("root"), self.ca)

    def kubeconfig(self, name, *words):
        answer = harness.run("kubeconfig", "--file", self.path(name + ".kubeconfig"), *words)
        self.assertEqual(answer.code, 0, answer)
        return self.path(name + ".kubeconfig")

    def kubeconfig_of(self, identity):
        return self.kubeconfig(identity, "--endpoints", self.service.address, "--namespace", "control", "--ca", self.ca,
                               "--token-file", self.path(identity + ".token"))

    def kubectl(self, kubeconfig, *words, code=0):
        done = subprocess.run([kubernetes.program("kubectl"), "--kubeconfig", kubeconfig, "--cache-dir",
                               self.path("cache"), *words], text=True, capture_output=True, timeout=harness.DEADLINE,
                              check=False)
        self.assertEqual(done.returncode, code, done)
        if code == 0:
            self.assertEqual(done.stderr, "")
        return done.stdout + done.stderr


class Kubectl(Case):
    def test_every_command(self):
        self.serve()
        kubeconfig = self.kubeconfig_of("east")

        def kubectl(*words, code=0):
            return self.kubectl(kubeconfig, *words, code=code)
        kubectl("create", "-f", self.write("new.json", json.dumps(lease("db", "pod-1", labels={"app": "x"}))))
        self.assertRegex(kubectl("get", "leases"), r"^NAME +HOLDER +AGE\ndb +pod-1 +\d+s\n$")
        self.assertRegex(kubectl("get", "leases", "-A", "-o", "wide", "-l", "app=x"),
                         r"TOKEN\ncontrol +db +pod-1 .* 1\n")
        self.assertRegex(kubectl("describe", "lease", "db"), r"holdfast/fencing-token: 1\n")
        self.assertIn("pod-1", kubectl("get", "leases", "--sort-by=.spec.holderIdentity"))
        self.assertIn("leases", kubectl("api-resources"))
        self.assertIn('leases.coordination.k8s.io "none" not found', kubectl("get", "lease", "none", code=1))
        self.assertIn("holdfast namespace create none", kubectl("get", "lease", "db", "-n", "none", code=1))

        watch = harness.Background(["--kubeconfig", kubeconfig, "--cache-dir", self.path("cache"), "get", "leases",
                                    "--watch", "--output-watch-events"], program=kubernetes.program("kubectl"))
        self.addCleanup(watch.close)
        watch.wait_line(lambda line: line.startswith("ADDED"), "the first row")
        read = self.write("read.yaml", kubectl("get", "lease", "db", "-o", "yaml"))
        kubectl("replace", "-f", read)
        self.assertIn("Conflict", kubectl("replace", "-f", read, code=1))
        kubectl("delete", "lease", "db")
        watch.wait_line(lambda line: line.startswith("DELETED"), "the deletion")
        self.assertEqual([line.split()[:3] for line in watch.lines[1:]],
                         [[kind, "db", "pod-1"] for kind in ("ADDED", "MODIFIED", "DELETED")])

    def test_apply_and_other_patches(self):
        self.serve()
        kubeconfig = self.kubeconfig_of("east")
        owners = [{"apiVersion": "v1", "kind": "Pod", "name": name, "uid": name} for name in "pq"]

        def apply(name, seconds, *words, **metadata):
            manifest = self.write("lease.json", json.dumps(lease(name, "pod-1", seconds, **metadata)))
            self.kubectl(kubeconfig, "apply", "-f", manifest, *words)
            return self.leases.get(name)
        for name, words in (("server", ("--server-side",)), ("client", ())):
            first = apply(name, 300, *words, labels={"a": "1", "b": "2"}, ownerReferences=owners)
            second = apply(name, 200, *words, labels={"a": "3"}, ownerReferences=owners[1:])
            self.assertEqual((second["spec"]["leaseDurationSeconds"], second["metadata"]["labels"]["a"]), (200, "3"))
            self.assertEqual(token_of(second), token_of(first))
        self.assertEqual(second["metadata"]["ownerReferences"], owners[1:])
        self.kubectl(kubeconfig, "label", "lease", "client", "c=4")
        self.kubectl(kubeconfig, "patch", "lease", "client", "--type=json", "-p",
                     '[{"op": "remove", "path": "/metadata/labels/a"}]')
        self.assertEqual(self.leases.get("client")["metadata"]["labels"], {"c": "4"})
        self.assertIn('held by "pod-1"', self.kubectl(kubeconfig, "patch", "lease", "client", "-p",
                                                      '{"spec": {"holderIdentity": "pod-2"}}', code=1))

    def test_a_client_certificate(self):
        certificate, key = kubernetes.make_certificate(self.folder, "north")
        mine = ("--ca", self.ca, "--cert", certificate, "--key", key)
        service = self.server(*self.words, "--set", f"tls.client_ca={certificate}")
        self.kubectl(self.kubeconfig("north", "https://" + service.address, *mine), "create", "-f",
                     self.write("new.json", json.dumps(lease("db", "pod-1"))))
        self.assertEqual(service.json("describe", "db", *mine)["holder"]["principal"], "north")


class JavaScript(Case):
    def use_every_call(self, kubeconfig):
        folder = node.install(os.path.join(os.path.dirname(__file__), "client_node"))
        done = subprocess.run(["node", "leases.js"], cwd=folder, env={**os.environ, "KUBECONFIG": kubeconfig},
                              text=True, capture_output=True, timeout=2 * harness.DEADLINE, check=False)
        self.assertEqual(done.stdout, "passed\n", done.stderr)

    def test_with_tls_and_a_token(self):
        self.serve()
        self.use_every_call(self.kubeconfig_of("east"))

    def test_at_the_main_address_of_a_local_server(self):
        self.use_every_call(self.kubeconfig("local", "--endpoints", self.server().address))


class ClientGo(Case):
    def manager(self, identity):
        manager = kubernetes.ControllerManager(
            self.path(identity + ".log"), self.kubeconfig_of(identity), "control", "--leader-elect-lease-duration=8s",
            "--leader-elect-renew-deadline=6s", "--leader-elect-retry-period=500ms")
        self.addCleanup(manager.kill)
        return manager

    def test_controller_managers_of_two_clusters_elect_one_leader(self):
        self.serve()
        east = self.manager("east")
        harness.wait_until(east.leads, east.logged)
        first = self.leases.get("kube-controller-manager")
        west = self.manager("west")
        with self.leases.watch() as events:
            renewals = [next(events)[1] for _ in range(5)]
        self.assertEqual({(holder_of(each), token_of(each)) for each in renewals},
                         {(holder_of(first), token_of(first))})
        self.assertFalse(west.leads())

        harness.pause(east.process)
        harness.wait_until(west.leads, west.logged)
        second = self.leases.get("kube-controller-manager")
        self.assertGreater(token_of(second), token_of(first))
        self.assertEqual(second["spec"]["leaseTransitions"], 1)
        east.process.send_signal(signal.SIGCONT)
        east.process.wait(timeout=harness.DEADLINE)
        self.assertIn("leaderelection lost", east.logged())
        self.assertEqual(token_of(self.leases.get("kube-controller-manager")), token_of(second))


if __name__ == "__main__":
    harness.main()
