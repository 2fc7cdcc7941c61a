"""The Helm chart and the plain manifests against a real API server, which has no machines to run pods on."""

import contextlib
import json
import os
import pathlib
import re
import shlex
import subprocess
import unittest

from lib import harness, helm, kubernetes, pods, release
from lib.helm import PLATFORM, SECURE, SIDECAR, VARIANTS, of_kind
from lib.release import CHECKOUT, VERSION, output_of

CHART = CLIENT = None
WORKLOADS = ("StatefulSet", "DaemonSet", "Deployment", "Job")
BUILT_IN = VARIANTS["built-in"]


def setUpModule():
    global CHART, CLIENT
    CHART = release.files("chart") / f"holdfast-{VERSION}.tgz"
    folder = release.module_folder()
    server = kubernetes.ApiServer(str(folder), unittest.enterModuleContext(contextlib.ExitStack()))
    CLIENT = helm.Client(server, folder)


class ApiServer(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.kubectl, self.helm = CLIENT.kubectl, CLIENT.helm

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
        for account in {pods.pod_spec(one).get("serviceAccountName") for one in workloads} - {None}:
            self.kubectl("create", "serviceaccount", account, "-n", namespace)
        return self.kubectl("create", "-n", namespace, "--dry-run=server", "--validate=strict", "-f", "-", objects=[
            {"apiVersion": "v1", "kind": "Pod", "spec": pods.pod_spec(one),
             "metadata": {**one["spec"]["template"]["metadata"], "name": one["metadata"]["name"]}}
            for one in workloads])

    def apply(self, namespace, objects):
        self.succeeds(self.kubectl("apply", "-n", namespace, "--dry-run=server", "--validate=strict", "-f", "-",
                                   objects=objects))
        workloads = [one for one in objects if one["kind"] in WORKLOADS]
        self.succeeds(self.create_pods(namespace, workloads))
        self.succeeds(self.kubectl("delete", "sa", "-n", namespace, "--field-selector=metadata.name!=default"))
        return workloads

    def get(self, namespace, kind):
        items = json.loads(self.succeeds(self.kubectl("get", kind, "-n", namespace, "-o", "json")))["items"]
        return {one["metadata"]["name"]: one for one in items}

    def set_status(self, namespace, name, **status):
        """Stands in for a controller."""
        self.succeeds(self.kubectl("patch", name, "-n", namespace, "--subresource=status", "--type=merge", "-p",
                                   json.dumps({"status": status})))

    def change(self, verb, namespace, *settings):
        """Installs or upgrades a cluster with the built-in etcd."""
        return self.helm(verb, "holdfast", CHART, "-n", namespace, "--set=mode=cluster",
                         *(f"--set={setting}" for setting in settings))

    def set_ready_pods(self, namespace, *numbers):
        """Stands in for the controller and the kubelet."""
        workload = self.get(namespace, "sts")["holdfast"]
        for number in numbers:
            self.succeeds(self.kubectl("create", "-n", namespace, "-f", "-", objects=[{
                "apiVersion": "v1", "kind": "Pod", "spec": pods.pod_spec(workload),
                "metadata": {"name": f"holdfast-{number}"}}]))
            self.set_status(namespace, f"pod/holdfast-{number}", conditions=[{"type": "Ready", "status": "True"}])

    def test_helm_renders_what_a_tool_without_a_cluster_does(self):
        self.make_namespace("alike")
        for verb in ("install", "upgrade"):
            self.succeeds(self.change(verb, "alike"))
            manifest = self.succeeds(self.helm("get", "manifest", "holdfast", "-n", "alike"))
            self.assertEqual(release.yaml_documents(manifest), helm.render(CHART, BUILT_IN, namespace="alike"))
        self.assertEqual(self.succeeds(self.helm("get", "hooks", "holdfast", "-n", "alike")), "")
        claim, = of_kind(helm.render(CHART, BUILT_IN), "StatefulSet")[0]["spec"]["volumeClaimTemplates"]
        self.assertEqual((claim["apiVersion"], claim["kind"]), ("v1", "PersistentVolumeClaim"))

    def test_an_upgrade_is_refused_only_if_its_rollout_would_cost_the_quorum(self):
        self.make_namespace("rolled")
        for size, ready, down in ((3, (0, 1), ""), (3, (0, 2), "holdfast-1"), (3, (1, 2), "holdfast-0"), (3, (2,), ""),
                                  (3, (), ""), (5, (1, 2, 3, 4), ""), (5, (1, 2, 3), ""),
                                  (5, (0, 3, 4), "holdfast-1 or holdfast-2")):
            with self.subTest(size=size, ready=ready):
                replicas = f"cluster.replicas={size}"
                self.succeeds(self.kubectl("delete", "pods", "--all", "-n", "rolled"))
                self.succeeds(self.helm("upgrade", "--install", "holdfast", CHART, "-n", "rolled", "--set", replicas,
                                        values=BUILT_IN))
                self.set_ready_pods("rolled", *ready)
                self.succeeds(self.change("upgrade", "rolled", replicas, "auth.identities[0].name=workers"))
                answer = self.change("upgrade", "rolled", replicas, "image.tag=next")
                self.assertEqual(re.findall("while (.*) is not ready", answer.err), [down] if down else [], answer)
                self.succeeds(self.change("upgrade", "rolled", replicas, "image.tag=fix",
                                          "server.updateStrategy=OnDelete"))

    def test_a_new_release_with_ones_own_secrets_is_founded_but_one_of_0_3_0_is_not(self):
        self.make_namespace("own")
        for verb in ("install", "upgrade"):
            self.succeeds(self.change(verb, "own", "cluster.tlsSecretName=nodes"))
            self.assertRegex(json.dumps(self.get("own", "job")), '--marker=holdfast-founded"]')
        self.succeeds(self.kubectl("annotate", "-n", "own", "sts/holdfast", "holdfast/founding-"))
        for _ in range(2):
            self.succeeds(self.change("upgrade", "own", "cluster.tlsSecretName=nodes"))
            for kind in ("job", "cronjob"):
                self.assertIn('"--marker=holdfast-founded", "--founded"', json.dumps(self.get("own", kind)))

    def bootstrap(self, identities, change=("", "")):
        path = pathlib.Path(self.path("kubeconfig"))
        path.write_text(CLIENT.kubeconfig.read_text("utf-8").replace(*change), "utf-8")
        return subprocess.run([harness.BINARY, "cluster", "bootstrap", "--namespace=tokens", "--token-secret=tokens",
                               "--identities", identities, "--timeout=1s"], env={"KUBECONFIG": str(path)}, text=True,
                              capture_output=True, check=False)

    def test_the_job_verifies_the_api_server_and_explains_an_immutable_secret(self):
        self.make_namespace("tokens")
        cluster, = json.loads(CLIENT.kubeconfig.read_text("utf-8"))["clusters"]
        other_ca, _ = kubernetes.make_certificate(self.folder, "other")
        for change, cause in ((("127.0.0.1", "localhost"), "cannot call the API server"),
                              ((cluster["cluster"]["certificate-authority"], other_ca), "cannot call the API server"),
                              (("token-of", "wrong"), "401"), (('"token"', '"exec"'), "a context with a token")):
            self.assertIn(cause, self.bootstrap("a", change).stderr)
        self.assertEqual(self.get("tokens", "secret"), {})
        self.assertEqual(self.bootstrap("a").returncode, 0)
        self.succeeds(self.kubectl("patch", "secret/tokens", "-n", "tokens", "-p", '{"immutable": true}'))
        self.assertEqual(self.bootstrap("a").returncode, 0)
        self.assertIn("kubectl replace --force", self.bootstrap("a,b").stderr)

    def test_a_rendering_cannot_change_the_kind_of_etcd(self):
        """`helm template` cannot see what exists, so the API server must refuse."""
        def apply(values):
            return self.kubectl("apply", "-f", "-", objects=helm.render(CHART, values, namespace="rendered"))

        self.make_namespace("rendered")
        self.succeeds(apply(BUILT_IN))
        self.assertRegex(apply(VARIANTS["cluster"]).err, 'StatefulSet.* "holdfast" is invalid')

    def test_a_reduction_keeps_the_quorum_and_the_pods(self):
        self.make_namespace("resized")
        self.succeeds(self.change("install", "resized", "cluster.replicas=5"))
        self.succeeds(self.change("upgrade", "resized", "cluster.replicas=1"))  # Nothing has been founded yet.
        self.succeeds(self.change("upgrade", "resized", "cluster.replicas=5"))
        template = self.get("resized", "sts")["holdfast"]["spec"]["template"]
        self.set_status("resized", "sts/holdfast", replicas=5, readyReplicas=4)
        self.assertIn("cannot fall from 5 to 3", self.change("upgrade", "resized").err)
        self.set_status("resized", "sts/holdfast", replicas=5, readyReplicas=5)
        self.succeeds(self.change("upgrade", "resized"))
        self.assertEqual(self.get("resized", "sts")["holdfast"]["spec"]["template"], template)
        self.set_status("resized", "sts/holdfast", replicas=3, readyReplicas=3)
        self.assertIn("cannot fall from 3 to 1", self.change("upgrade", "resized", "cluster.replicas=1").err)

    def test_the_values_for_a_platform(self):
        self.make_namespace("platform", "privileged")
        exposed = {"service": {"type": "LoadBalancer", "annotations": {"a": "b"}, "nodePorts": {"grpc": 30420},
                               "loadBalancerSourceRanges": ["192.0.2.0/24"], "externalTrafficPolicy": "Local"},
                   "ingress": {"enabled": True, "className": "nginx", "hosts": ["a.example"], "tlsSecretName": "a",
                               "servicePort": "grpc"}}
        for values in (VARIANTS["agent"], {**VARIANTS["cluster"], "ingress": {"enabled": True, "externalTls": True}},
                       {**BUILT_IN, **exposed}):
            objects = helm.render(CHART, {**values, **PLATFORM}, namespace="platform")
            self.succeeds(self.kubectl("create", "--dry-run=server", "--validate=strict", "-f", "-", objects=[
                one for one in objects if one["kind"] != "ServiceAccount"]))
            self.assertEqual({(one["metadata"]["namespace"], one["metadata"]["labels"]["team"]) for one in objects},
                             {("platform", "1")})
            self.assertNotRegex(json.dumps(objects), r'"(runAsUser|runAsGroup|fsGroup)": [1-9]')
            workloads = [one for one in objects if one["kind"] in WORKLOADS]
            self.succeeds(self.create_pods("platform", workloads))
            for one in workloads:
                spec, account = pods.pod_spec(one), "holdfast-bootstrap" if one["kind"] == "Job" else "holdfast"
                self.assertEqual((spec["serviceAccountName"], spec["affinity"]["nodeAffinity"]),
                                 (account, PLATFORM["affinity"]["nodeAffinity"]))
        service = of_kind(objects, "Service")[0]["spec"]
        self.assertEqual((service["type"], service["ports"][0]["nodePort"]), ("LoadBalancer", 30420))
        ingress, = of_kind(objects, "Ingress")
        self.assertEqual(ingress["metadata"]["annotations"], {"nginx.ingress.kubernetes.io/proxy-next-upstream": "off"})
        rule, = ingress["spec"]["rules"]
        self.assertEqual((rule["host"], rule["http"]["paths"][0]["backend"]["service"]["port"]),
                         ("a.example", {"name": "grpc"}))

    def test_each_variant_installs_and_upgrades(self):
        for variant, values in VARIANTS.items():
            with self.subTest(variant):
                self.make_namespace(variant, "privileged" if variant == "agent" else "restricted")
                self.succeeds(self.helm("lint", "--strict", CHART, values=values))
                self.apply(variant, helm.render(CHART, values, namespace=variant))
                self.succeeds(self.helm("install", "holdfast", CHART, "-n", variant, values=values))
                self.succeeds(self.helm("upgrade", "holdfast", CHART, "-n", variant, "--reuse-values", "--set",
                                        "image.tag=next"))
                workloads = self.succeeds(self.kubectl("get", "sts,ds", "-n", variant, "-o", "wide"))
                self.assertIn("holdfast:next", workloads)

    def test_the_sidecar_is_restricted_and_the_daemon_set_is_not(self):
        self.make_namespace("workers")
        self.apply("workers", helm.render(helm.make_parent_chart(self.folder, CHART), {"holdfast": SIDECAR},
                                          namespace="workers"))
        refused = self.create_pods("workers", of_kind(helm.render(CHART, VARIANTS["agent"]), "DaemonSet"))
        self.assertIn('violates PodSecurity "restricted', refused.err)

    def test_the_longest_name_of_a_release(self):
        self.make_namespace("long")
        workload, _ = self.apply("long", helm.render(CHART, BUILT_IN, "a.b" + "c" * 50, "long"))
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
        self.succeeds(self.helm("install", "third", CHART, "-n", "changed", values=BUILT_IN))
        for name, values in (("another", BUILT_IN), ("third", VARIANTS["cluster"])):
            refused = self.helm("upgrade", name, CHART, "-n", "changed", values=values)
            self.assertIn("cannot change between an external and the built-in etcd", refused.err)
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
                ({**BUILT_IN, "etcd": {"prefix": "/a"}}, "needs etcd.endpoints"),
                ({**BUILT_IN, "server": {"settings": {"etcd": {"prefix": "/a"}}}}, "cannot set etcd.prefix"),
                ({**BUILT_IN, "auth": {"identities": [{"name": "a"}] * 2}}, "the name a twice"),
                ({**BUILT_IN, "auth": {"identities": [{"name": "a", "namespaces": ["Shop"]}]}}, "namespaces"),
                ({**BUILT_IN, "auth": {"identities": [{**SECURE["auth"]["identities"][2], "role": "admin"}]}},
                 "cannot have allow"),
                ({**BUILT_IN, "auth": {"secretName": "tokens"}}, "needs auth.identities"),
                ({**BUILT_IN, **SECURE, "cluster": {"tlsSecretName": "holdfast-tls"}}, "a CA of its own"),
                ({**cluster, "cluster": {"tlsSecretName": "nodes"}}, "without etcd.endpoints"),
                ({**VARIANTS["agent"], "ingress": {"enabled": True}}, "ingress.enabled is used only"),
                ({"insecure": True, "ingress": {"enabled": True}}, "an Ingress needs auth.identities"),
                ({**cluster, "ingress": {"enabled": True}}, "an Ingress needs ingress.tlsSecretName"),
                ({"mode": "agent", "agent": {"endpoints": ["a:1"]}}, "needs agent.caSecretName"),
                ({**cluster, "etcd": {"endpoints": ["etcd:2379"]}}, "needs etcd.tlsSecretName"),
                ({**BUILT_IN, "auth": {"identities": [{"name": "a", "allow": []}]}}, "allow"),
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

    def test_only_nodes_reach_the_built_in_etcd(self):
        objects = helm.render(CHART, BUILT_IN)
        rules = of_kind(objects, "NetworkPolicy")[0]["spec"]["ingress"]

        def ports_for(labels):
            return {port["port"] for rule in rules for peer in rule["from"] for port in rule["ports"]
                    if peer["podSelector"].get("matchLabels", {}).items() <= labels.items()} - {7420, 7421, 7422}

        node, job = (one["spec"]["template"]["metadata"]["labels"] for one in objects if one["kind"] in WORKLOADS)
        self.assertEqual([ports_for(node), ports_for(job), ports_for({})], [{7430, 7431, 7432, 7433}, {7431}, set()])
        for service in of_kind(objects, "Service"):
            self.assertFalse(service["spec"]["selector"].items() <= job.items())

    def test_the_jobs_use_the_servers_image_and_may_get_their_role_from_elsewhere(self):
        objects = helm.render(CHART, {**BUILT_IN, "rbac": {"create": False}, "image": {"tag": "mine"}})
        self.assertFalse({"Role", "RoleBinding", "ServiceAccount"} & {one["kind"] for one in objects})
        self.assertEqual([pods.pod_spec(one)["containers"][0]["image"] for one in objects if one["kind"] in WORKLOADS],
                         ["holdfast:mine"] * 2)

    def test_ones_own_audit_log_is_not_rotated(self):
        for settings, rotates in (({}, True), ({"audit_log": "/dev/stdout"}, False)):
            objects = helm.render(CHART, {**VARIANTS["trial"], "server": {"settings": settings}})
            self.assertEqual("audit_keep_bytes" in json.dumps(objects), rotates)

    def test_prometheus_gets_a_generated_token(self):
        objects = helm.render(CHART, {**BUILT_IN, "serviceMonitor": {"enabled": True}})
        token = of_kind(objects, "ServiceMonitor")[0]["spec"]["endpoints"][0]["authorization"]["credentials"]
        self.assertLessEqual({"--token-secret=" + token["name"], "--identities=" + token["key"]},
                             set(pods.pod_spec(of_kind(objects, "Job")[0])["containers"][0]["args"]))
        config = of_kind(objects, "ConfigMap")[0]["data"]["holdfast.toml"]
        self.assertIn('name = "prometheus"\nrole = "reader"', config)

    def test_only_a_cluster_over_an_external_etcd_needs_zones_by_default(self):
        for values, keys in ((VARIANTS["cluster"], ["topology.kubernetes.io/zone"]), (BUILT_IN, []),
                             ({**BUILT_IN, "cluster": {"topologyKey": "rack"}}, ["rack"])):
            spec = pods.pod_spec(of_kind(helm.render(CHART, values), "StatefulSet")[0])
            rules = spec.get("affinity", {}).get("podAntiAffinity", {})
            self.assertEqual(keys, [rule["topologyKey"] for kind in rules.values() for rule in kind])
            self.assertEqual("topologySpreadConstraints" in spec, not keys)

    def test_each_port_of_a_service_declares_what_it_carries(self):
        for variant, protocols in (("trial", ["tcp", "http", "http"]), ("single", ["tls", "tls", "https", "https"]),
                                   ("agent", ["http"])):
            services = of_kind(helm.render(CHART, VARIANTS[variant]), "Service")
            self.assertEqual([port["appProtocol"] for one in services for port in one["spec"]["ports"]], protocols)

    def test_the_values_that_came_after_0_2_0_may_be_missing(self):
        """`helm upgrade --reuse-values` leaves them out."""
        missing = dict.fromkeys([*PLATFORM, "service", "ingress", "securityContext", "podSecurityContext", "rbac"])
        for variant in ("cluster", "agent", "built-in"):
            old, new = ([one for one in helm.render(CHART, values) if one["kind"] != "Service"]
                        for values in ({**VARIANTS[variant], **missing}, VARIANTS[variant]))
            self.assertEqual(old, new)

    def test_an_empty_list_of_clients_allows_no_other_pod(self):
        policy, = of_kind(helm.render(CHART, VARIANTS["single"]), "NetworkPolicy")
        self.assertEqual([rule["from"] for rule in policy["spec"]["ingress"]],
                         [[{"podSelector": policy["spec"]["podSelector"]}]])
        policy, = of_kind(helm.render(CHART, VARIANTS["agent"]), "NetworkPolicy")
        self.assertEqual((policy["spec"]["policyTypes"], policy["spec"]["ingress"]), (["Ingress"], None))

    def test_every_port_accepts_ipv6(self):
        text = json.dumps([helm.render(CHART, VARIANTS[name]) for name in ("single", "agent")])
        for port in (7421, 7422, 7440):
            self.assertIn(f"[::]:{port}", text)

    def test_an_agent_sends_tokens_without_tls_only_if_it_is_told_to(self):
        for insecure, ca, first, expected in ((False, "", "http://a:1", "http://a:1"), (True, "ca", "a:1", "a:1"),
                                              (True, "", "a:1", "http://a:1")):
            workload, = of_kind(helm.render(CHART, {"mode": "agent", "insecure": insecure, "agent": {
                "endpoints": [first, "b:1"], "caSecretName": ca}}), "DaemonSet")
            self.assertIn(f"--endpoints={expected},b:1", pods.pod_spec(workload)["containers"][0]["args"])

    def test_a_trial_has_a_local_administrator_with_any_image(self):
        for image in ({}, {"tag": "mine"}):
            self.assertIn("local_admin = true", json.dumps(helm.render(CHART, {**VARIANTS["trial"], "image": image})))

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

    def test_the_initial_level_of_release_0_4_0_is_accepted_and_changes_nothing(self):
        expected = helm.render(CHART, VARIANTS["cluster"])
        for level in ("latest", 5):
            values = {**VARIANTS["cluster"], "cluster": {"initialFeatureLevel": level}}
            self.assertEqual(helm.render(CHART, values), expected)

    def test_a_changed_identity_replaces_only_pods_that_cannot_reload_it(self):
        fewer = {"auth": {**SECURE["auth"], "identities": [{"name": "admin"}]}}
        for values, change, replaces in (({}, fewer, False),
                                         ({"server": {"settings": {"reload_identities": False}}}, fewer, True),
                                         ({"insecure": True}, {"auth": {}}, True)):
            before, after = (of_kind(helm.render(CHART, {**SECURE, **values, **each}), "StatefulSet")[0]["spec"]
                             for each in ({}, change))
            self.assertEqual(before != after, replaces, values)

    def test_the_package_is_what_helm_would_make(self):
        folder = release.module_folder()
        self.assertEqual(helm.run("package", CHECKOUT / "deploy/helm/holdfast", "--destination", folder).code, 0)
        ours, theirs = ({name for name in output_of("tar", "-tf", path).split() if not name.endswith("/")}
                        for path in (CHART, folder / CHART.name))
        self.assertEqual(ours, theirs)


if __name__ == "__main__":
    harness.main()
