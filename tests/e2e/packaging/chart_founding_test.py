"""The Helm chart founds one cluster, however it is installed and however often that is tried."""

import json
import pathlib
import re
import shlex
import shutil

from lib import ageing, containers, harness, helm, release
from lib.chart_case import CLUSTER, CONFIG, ChartCase
from lib.first_tokens import assert_from_clock
from lib.helm import PLATFORM, SECURE
from lib.release import CHECKOUT, VERSION, output_of

PAGE = (CHECKOUT / "docs/operating/kubernetes.md").read_text("utf-8").replace("\\\n", "")


class Founding(ChartCase):
    def lose_all_volumes(self):
        self.kubectl("scale", "statefulset/holdfast", "--replicas=0")
        self.kubectl("delete", "pvc,job", "--all", "--timeout=60s")  # No pod may wait for the others.

    def assert_pods_wait(self):
        """Once the Job has ended, nothing else could found a cluster."""
        def waits(number):
            pod = self.cluster.pods.get(f"holdfast-{number}")
            return pod and pod.container and re.search("needs a permit.*from a backup", pod.container.logged())

        self.wait_for_jobs()
        self.cluster.wait_until(lambda: all(map(waits, range(3))), "the pods wait")
        self.assertEqual(self.cluster.ready(), set())

    def test_a_second_try_founds_the_cluster_and_lost_volumes_wait_for_a_restore(self):
        """The commands are those of the manual. The pods run as a user that the platform has assigned."""
        commands = {words[1]: words for words in map(shlex.split, re.findall(r"^kubectl exec .* -- (.*)", PAGE, re.M))}
        values = {**CLUSTER, **PLATFORM}
        self.helm("install", "holdfast", self.chart, "--set=image.repository=mistyped", values=values)
        self.cluster.wait_until(lambda: len(self.cluster.pods) == 4, "the pods exist")
        self.helm("uninstall", "holdfast", "--wait")
        # The third try finds secrets and volumes, because only one pod could not start.
        self.cluster.broken.add("holdfast-2")
        self.helm("install", "holdfast", self.chart, values=values)
        self.cluster.wait_until(lambda: "holdfast-2 has not responded" in self.cluster.logs(), "the others run")
        self.helm("uninstall", "holdfast", "--wait")
        self.cluster.broken.clear()
        self.assertNotIn("FOUNDS NO CLUSTER", self.helm("install", "holdfast", self.chart, "--wait", values=values))
        self.wait_until_healthy()
        self.wait_for_jobs()
        for kind, name in (("configmaps", "holdfast-founded"), ("secrets", "holdfast-node-tls")):
            self.assertFalse({"labels", "ownerReferences"} & set(self.cluster.list(kind)[name]["metadata"]))

        self.holdfast("namespace", "create", "payments")
        facts = ageing.age(self)
        volume = self.files() / "data"
        (volume / "data/backed-up").unlink()  # This stands for the end of a day.
        self.cluster.wait_until((volume / "data/backed-up").exists, "a backup")
        last_token = int(self.holdfast("acquire", "after-the-backup")["fencing_token"])
        backups = shutil.copytree(volume / "backups", self.path("backups"), ignore=shutil.ignore_patterns(".*"))

        # A tool that corrects drift creates the Job again.
        self.lose_all_volumes()
        self.kubectl("apply", "--server-side", "--force-conflicts", "-f", "-",
                     objects=release.yaml_documents(self.helm("get", "manifest", "holdfast")))
        self.assert_pods_wait()
        output_of("chmod", "-R", "a+rX", shutil.copytree(backups, volume / "saved"))
        self.pod(0).container.output(*commands["restore"])
        self.wait_until_healthy()
        refused = self.pod(0).container.execute("holdfast", "acquire", "a", "-n", "payments")
        self.assertIn("GRANTS_BLOCKED", str(refused))
        self.holdfast("namespace", "unblock", "--all", "--reason", "no client is left")
        self.assertGreater(int(self.holdfast("acquire", "a", "-n", "payments")["fencing_token"]), last_token)
        facts.check(self, recovered=True)

        # These secrets stand for copies that were restored into a new namespace.
        self.lose_all_volumes()
        self.helm("uninstall", "holdfast", "--wait")
        self.kubectl("delete", "configmap/holdfast-founded")
        self.helm("install", "holdfast", self.chart, values=values)
        self.assert_pods_wait()

        self.helm("uninstall", "holdfast", "--wait")
        for command in re.findall(r"^kubectl (delete .*)", PAGE, re.M):
            self.kubectl(*output_of("bash", "-c", "echo " + command).split())
        self.helm("install", "holdfast", self.chart, "--wait", values=values)
        self.wait_until_healthy()
        assert_from_clock(self, self.holdfast("acquire", "a")["fencing_token"])

    def test_a_new_dependency_founds_a_cluster_that_outlasts_a_lost_volume_and_resizing(self):
        parent = pathlib.Path(self.path("shop"))
        (parent / "charts").mkdir(parents=True)
        shutil.copy(self.chart, parent / "charts")
        (parent / "Chart.yaml").write_text(json.dumps({
            "apiVersion": "v2", "name": "shop", "version": "1.0.0",
            "dependencies": [{"name": "holdfast", "version": VERSION, "condition": "holdfast.enabled"}]}))

        def resize(replicas):
            self.helm("upgrade", "shop", parent, f"--set=holdfast.cluster.replicas={replicas}",
                      values={"holdfast": {**CLUSTER, "fullnameOverride": "holdfast"}})
            self.wait_until_healthy(replicas)

        self.helm("install", "shop", parent, "--set=holdfast.enabled=false")
        resize(3)
        self.assertEqual(self.pod(0).container.execute("env", "-u", "HOLDFAST_TOKEN_FILE", "holdfast", "acquire",
                                                       "a").code, 77)
        check_holder, facts = self.start_holder(), ageing.age(self)
        # This is the pod that has founded the cluster.
        self.kubectl("delete", "pvc/data-holdfast-0", "pod/holdfast-0")
        self.wait_until_healthy()
        before = self.uids()
        resize(5)
        # The nodes restart one at a time with the new list, and Helm refuses a reduction meanwhile.
        self.assertTrue(json.loads(self.pod(0).container.output("holdfast", "cluster", "found", *CONFIG, "-o",
                                                                "json"))["healthy"])
        self.cluster.wait_until(lambda: self.cluster.ready() >= set(self.uids()), "all are ready")
        self.wait_until_healthy(5)
        resize(3)
        self.assertEqual(self.uids(), before)
        facts.check(self)
        # Two pods are a quorum only if the members of the last two were removed.
        self.cluster.broken.add("holdfast-2")
        self.cluster.wait_until(lambda: "holdfast-2" not in self.cluster.ready(), "the pod is down")
        self.holdfast("acquire", "b")
        check_holder()

    def test_with_ones_own_secrets_only_helm_itself_founds_a_cluster(self):
        names = ["holdfast-node", "holdfast.locks.svc", "*.holdfast-pods.locks.svc"]
        for secret in ("nodes", "holdfast-tls"):
            folder = containers.make_certificates(pathlib.Path(self.path(secret)), names)
            self.kubectl("create", "secret", "generic", secret, f"--from-file={folder}")
        self.kubectl("create", "secret", "generic", "holdfast-tokens", *(
            f"--from-literal={one['name']}=the-token-of-{one['name']}" for one in SECURE["auth"]["identities"]))
        values = {**CLUSTER, **SECURE, "cluster": {"tlsSecretName": "nodes"}}
        objects = helm.render(self.chart, values)
        self.assertFalse({"Job", "CronJob", "Role"} & {one["kind"] for one in objects})
        self.kubectl("apply", "-f", "-", objects=objects)
        self.cluster.wait_until(lambda: "needs a permit" in self.cluster.logs(), "all pods run")
        self.pod(0).container.output("holdfast", "cluster", "found", *CONFIG)
        self.kubectl("delete", "-f", "-", objects=objects)
        self.kubectl("delete", "pvc", "--all")

        self.helm("install", "holdfast", self.chart, "--wait", values=values)
        self.wait_for_jobs()
        self.lose_all_volumes()
        # This is what a release of 0.3.0 looks like, before its first upgrade.
        self.kubectl("delete", "configmap/holdfast-founded")
        self.kubectl("annotate", "statefulset/holdfast", "holdfast/founding-")
        self.helm("upgrade", "holdfast", self.chart, "--force-conflicts", values=values)
        self.assert_pods_wait()
        self.helm("uninstall", "holdfast", "--wait")
        self.helm("install", "holdfast", self.chart, values=values)
        self.assert_pods_wait()


if __name__ == "__main__":
    harness.main()
