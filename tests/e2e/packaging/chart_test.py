"""The Helm chart and the plain manifests against a real API server, which has no machines to run pods on."""

import contextlib
import json
import os
import re
import shlex
import subprocess
import unittest

from lib import harness, helm, kubernetes, pods, release
from lib.helm import SECURE, SIDECAR, VARIANTS, of_kind
from lib.release import CHECKOUT, VERSION, output_of

CHART = KUBECONFIG = None
WORKLOADS = ("StatefulSet", "DaemonSet", "Deployment")


def setUpModule():
    global CHART, KUBECONFIG
    CHART = release.files("chart") / f"holdfast-{VERSION}.tgz"
    folder = release.module_folder()
    server = kubernetes.ApiServer(str(folder), unittest.enterModuleContext(contextlib.ExitStack()))
    KUBECONFIG = folder / "kubeconfig"
    KUBECONFIG.touch(0o600)
    KUBECONFIG.write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": {"server": f"https://{server.address}",
                                                  "certificate-authority": server.ca}}],
        "users": [{"name": "test", "user": {"token": server.token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))


class ApiServer(harness.TestCase):
    def kubectl(self, *words, objects=None):
        done = subprocess.run([kubernetes.program("kubectl"), *words], capture_output=True, text=True, check=False,
                              input=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}),
                              env={"KUBECONFIG": str(KUBECONFIG), "HOME": self.folder})
        return harness.Answer(done.returncode, done.stdout, done.stderr)

    def helm(self, *words, values=None):
        return helm.run(*words, values=values, env={"KUBECONFIG": str(KUBECONFIG), "HOME": self.folder})

    def succeeds(self, answer):
        """A warning counts as a failure, since the API server also warns of deprecated fields and insecure pods."""
        self.assertEqual((answer.code, answer.err), (0, ""), answer)
        return answer.out

    def make_namespace(self, name, profile="restricted"):
        labels = {f"pod-security.kubernetes.io/{mode}": profile for mode in ("enforce", "warn")}
        self.succeeds(self.kubectl("create", "-f", "-", objects=[
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}},
            {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default", "namespace": name}}]))

    def create_pods(self, namespace, workloads):
        """Creates one pod of each workload as a dry run."""
        self.assertTrue(workloads)
        return self.kubectl("create", "-n", namespace, "--dry-run=server", "--validate=strict", "-f", "-", objects=[
            {"apiVersion": "v1", "kind": "Pod", "spec": pods.pod_spec(one),
             "metadata": {**one["spec"]["template"]["metadata"], "name": one["metadata"]["name"]}}
            for one in workloads])

    def apply(self, namespace, objects):
        self.succeeds(self.kubectl("apply", "-n", namespace, "--dry-run=server", "--validate=strict", "-f", "-",
                                   objects=objects))
        workloads = [one for one in objects if one["kind"] in WORKLOADS]
        self.succeeds(self.create_pods(namespace, workloads))
        return workloads

    def test_each_variant_installs_and_upgrades(self):
        for variant, values in VARIANTS.items():
            with self.subTest(variant):
                self.make_namespace(variant, "privileged" if variant == "agent" else "restricted")
                self.succeeds(self.helm("lint", "--strict", CHART, values=values))
                self.apply(variant, helm.render(CHART, values))
                self.succeeds(self.helm("install", "holdfast", CHART, "-n", variant, values=values))
                self.succeeds(self.helm("upgrade", "holdfast", CHART, "-n", variant, "--reuse-values", "--set",
                                        "image.tag=next"))
                workloads = self.succeeds(self.kubectl("get", "sts,ds", "-n", variant, "-o", "wide"))
                self.assertIn("holdfast:next", workloads)

    def test_the_sidecar_is_restricted_and_the_daemon_set_is_not(self):
        self.make_namespace("workers")
        self.apply("workers", helm.render(helm.make_parent_chart(self.folder, CHART), {"holdfast": SIDECAR}))
        refused = self.create_pods("workers", of_kind(helm.render(CHART, VARIANTS["agent"]), "DaemonSet"))
        self.assertIn('violates PodSecurity "restricted', refused.err)

    def test_the_longest_name_of_a_release(self):
        self.make_namespace("long")
        workload, = self.apply("long", helm.render(CHART, VARIANTS["cluster"], "a.b" + "c" * 50))
        # The controller labels each pod with this name, a dash and a hash of 10 characters.
        self.assertLessEqual(len(workload["metadata"]["name"]), 63 - 11)

    def test_an_upgrade_cannot_leave_the_state_behind(self):
        self.make_namespace("changed")
        self.succeeds(self.helm("install", "holdfast", CHART, "-n", "changed", values=VARIANTS["single"]))
        refused = self.helm("upgrade", "holdfast", CHART, "-n", "changed", values=VARIANTS["cluster"])
        self.assertIn("the mode cannot change from single to cluster", refused.err)
        refused = self.helm("upgrade", "holdfast", CHART, "-n", "changed", "--reuse-values", "--set=fullnameOverride=b")
        self.assertIn("the name cannot change from holdfast to b", refused.err)
        self.succeeds(self.helm("install", "another", CHART, "-n", "changed", values=VARIANTS["cluster"]))
        config = self.succeeds(self.kubectl("get", "configmap/holdfast", "-n", "changed", "-o", "yaml"))
        self.assertNotIn("etcd", config)

    def test_the_values_and_commands_of_the_manual(self):
        page = (CHECKOUT / "docs/operating/kubernetes.md").read_text("utf-8")
        for name, text in re.findall(r"^```yaml\n# (\S+)\n(.*?)^```", page, re.M | re.S):
            with open(self.path(name), "w", encoding="utf-8") as file:
                file.write(text)
        os.symlink(CHART, self.path(CHART.name))
        commands = re.findall(r"^helm (install .*)", page.replace("\\\n", ""), re.M)
        self.assertGreaterEqual(len(commands), 4)
        with contextlib.chdir(self.folder):
            for command in commands:
                self.succeeds(self.helm(*shlex.split(command), "--dry-run=server"))

    def test_the_plain_manifests(self):
        self.make_namespace("holdfast")
        base = release.yaml_documents(self.succeeds(self.kubectl("kustomize", CHECKOUT / "deploy/kubernetes")))
        sidecar, daemon_set = (release.yaml_documents((CHECKOUT / "deploy/agent" / name).read_text("utf-8"))
                               for name in ("sidecar.yaml", "daemonset.yaml"))
        workloads = self.apply("holdfast", [one for one in base if one["kind"] != "Namespace"] + sidecar)
        self.assertEqual({container["image"] for one in workloads for container in pods.pod_spec(one)["containers"]},
                         {f"holdfast:{VERSION}", "holdfast-etcd:3.4"})
        self.make_namespace("agents", "privileged")
        self.apply("agents", daemon_set)


class Rendering(unittest.TestCase):
    def test_wrong_values_are_refused_with_their_cause(self):
        cluster = VARIANTS["cluster"]
        for values, cause in (
                ({"mode": "single"}, "needs tls.secretName"),
                ({"tls": SECURE["tls"]}, "needs auth.identities"),
                ({"insecure": True, "auth": {"secretName": "tokens"}}, "set both auth.identities"),
                ({"insecure": True, "replicas": 3}, "replicas"),
                ({"mode": "clustered"}, "mode"),
                ({"mode": "agent"}, "needs agent.endpoints"),
                ({**SECURE, "mode": "cluster"}, "needs etcd.endpoints"),
                ({**cluster, "mode": "single"}, "only with mode=cluster"),
                ({**cluster, "etcd": {"endpoints": ["etcd"]}}, "endpoints"),
                ({**cluster, "etcd": {"endpoints": ["etcd:2379"], "user": "me"}}, "set both etcd.user"),
                ({**cluster, "serviceMonitor": {"enabled": True, "identity": "nobody"}}, "not in auth.identities"),
                ({**cluster, "server": {"settings": {"tls": {"client_ca": "ca"}}}}, "probes")):
            with self.subTest(cause):
                answer = helm.run("template", "holdfast", CHART, values=values)
                self.assertNotEqual(answer.code, 0)
                self.assertIn(cause, answer.err)

    def test_the_network_policy_opens_the_peer_port_only_to_nodes(self):
        objects = helm.render(CHART, VARIANTS["cluster"])
        policy, = of_kind(objects, "NetworkPolicy")
        nodes = of_kind(objects, "StatefulSet")[0]["spec"]["selector"]
        self.assertEqual(policy["spec"]["podSelector"], nodes)
        self.assertEqual([rule["from"] for rule in policy["spec"]["ingress"] if {"port": 7430} in rule["ports"]],
                         [[{"podSelector": nodes}]])
        self.assertEqual(of_kind(objects, "PodDisruptionBudget")[0]["spec"], {"maxUnavailable": 1, "selector": nodes})

    def test_an_empty_list_of_clients_allows_no_other_pod(self):
        policy, = of_kind(helm.render(CHART, VARIANTS["single"]), "NetworkPolicy")
        self.assertEqual([rule["from"] for rule in policy["spec"]["ingress"]],
                         [[{"podSelector": policy["spec"]["podSelector"]}]])
        policy, = of_kind(helm.render(CHART, VARIANTS["agent"]), "NetworkPolicy")
        self.assertEqual((policy["spec"]["policyTypes"], policy["spec"]["ingress"]), (["Ingress"], None))

    def test_values_as_people_write_them(self):
        digest = "sha256:" + "0" * 64
        workload, = of_kind(helm.render(CHART, {
            "insecure": True, "podLabels": None, "podAnnotations": None, "image": {"tag": 20261229, "digest": digest},
            "server": {"settings": {"ttl": {"recovery": "30s"}, "max_calls": 1000000}}}), "StatefulSet")
        container, = pods.pod_spec(workload)["containers"]
        self.assertEqual(container["image"], "holdfast:20261229@" + digest)
        self.assertEqual(container["args"][1:], ["--set=max_calls=1000000", "--set=ttl.recovery=30s"])
        self.assertTrue(helm.render(CHART, {"insecure": True, "server": {"settings": None}}))
        self.assertIn("must begin with a letter", helm.run("template", "1st", CHART, "--set=insecure=true").err)

    def test_the_service_monitor_finds_each_pod_once(self):
        for variant, job in (("cluster", "holdfast"), ("agent", "holdfast-agent")):
            objects = helm.render(CHART, {**VARIANTS[variant], "serviceMonitor": {"enabled": True}})
            monitor = of_kind(objects, "ServiceMonitor")[0]["spec"]
            endpoint, = monitor["endpoints"]
            port, = (port["port"] for service in of_kind(objects, "Service") for port in service["spec"]["ports"]
                     if monitor["selector"]["matchLabels"].items() <= service["metadata"]["labels"].items()
                     and port["name"] == endpoint["port"])
            workload, = (one for one in objects if one["kind"] in WORKLOADS)
            self.assertIn(port, [one["containerPort"] for one in pods.pod_spec(workload)["containers"][0]["ports"]])
            self.assertEqual(endpoint["relabelings"][0]["replacement"], job)

    def test_only_a_cluster_gets_an_initial_level_and_an_older_image_can_ignore_it(self):
        for values, level in ((VARIANTS["cluster"], ["latest"]), (VARIANTS["single"], []),
                              ({**VARIANTS["cluster"], "cluster": {"initialFeatureLevel": 5}}, ["5"]),
                              ({**VARIANTS["cluster"], "cluster": {"initialFeatureLevel": None}}, [])):
            objects = helm.render(CHART, values)
            container, = pods.pod_spec(of_kind(objects, "StatefulSet")[0])["containers"]
            self.assertEqual(level, [one["value"] for one in container["env"]
                                     if one["name"] == "HOLDFAST_INITIAL_FEATURE_LEVEL"])
            self.assertNotIn("initial_feature_level", json.dumps(objects))

    def test_a_changed_identity_replaces_the_pods(self):
        templates = [of_kind(helm.render(CHART, values), "StatefulSet")[0]["spec"]["template"] for values in (
            SECURE, {**SECURE, "auth": {**SECURE["auth"], "identities": [{"name": "admin"}]}})]
        self.assertNotEqual(*templates)

    def test_the_package_is_what_helm_would_make(self):
        folder = release.module_folder()
        self.assertEqual(helm.run("package", CHECKOUT / "deploy/helm/holdfast", "--destination", folder).code, 0)
        ours, theirs = ({name for name in output_of("tar", "-tf", path).split() if not name.endswith("/")}
                        for path in (CHART, folder / CHART.name))
        self.assertEqual(ours, theirs)


if __name__ == "__main__":
    harness.main()
