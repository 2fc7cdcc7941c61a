"""Changes to a running release of the Helm chart keep its quorum and its locks."""

import base64
import copy
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess

from lib import harness, helm
from lib.chart_case import CLUSTER, ChartCase
from lib.release import CHECKOUT, output_of

RELEASE_0_3_0, RELEASE_0_4_0 = "4d96184d", "f121e129"
SECRETS = ("holdfast-api-tls", "holdfast-api-tokens", "holdfast-node-tls")


class Rollouts(ChartCase):
    def apply(self, **values):
        """This is what Argo CD does at each sync."""
        objects = helm.render(self.chart, {**CLUSTER, **values})
        self.assertEqual(objects, helm.render(self.chart, {**CLUSTER, **values}))
        self.kubectl("apply", "--prune", "-l", "app.kubernetes.io/instance=holdfast", "-f", "-", objects=objects)

    def ask_who(self, token):
        """Returns what each pod says to a client of the main port."""
        return [subprocess.run(
            ["curl", "--noproxy", "*", "-sS", "--cacert", self.files() / "tls/ca.crt", "--oauth2-bearer", token,
             "--resolve", f"holdfast:7420:{self.pod(number).address}", "https://holdfast:7420/v1/whoami"],
            capture_output=True, text=True, check=False).stdout for number in range(3)]

    def presents(self, certificate):
        def presented(number):
            with socket.create_connection((self.pod(number).address, 7420)) as connection:
                context = ssl.create_default_context(cafile=self.files() / "tls/ca.crt")
                with context.wrap_socket(connection, server_hostname="holdfast") as session:
                    return session.getpeercert(binary_form=True)
        return {presented(number) for number in range(3)} == {ssl.PEM_cert_to_DER_cert(certificate)}

    def stop_first_pod(self):
        self.cluster.broken.add("holdfast-0")
        self.kubectl("wait", "statefulset/holdfast", "--for=jsonpath={.status.readyReplicas}=2")
        self.cluster.wait_until(lambda: self.cluster.ready() >= {"holdfast-1", "holdfast-2"}, "the others are ready")

    def test_renderings_change_identities_and_renew_certificates_without_a_restart(self):
        self.apply()
        self.wait_until_healthy()
        pods, first = self.uids(), self.cluster.read_secret("holdfast-api-tls")
        self.apply(auth={"identities": [{"name": "workers"}]})
        self.wait_for_jobs()
        token = self.cluster.read_secret("holdfast-api-tokens")["workers"]
        self.cluster.wait_until(lambda: all("workers" in one for one in self.ask_who(token)), "the identity works")
        self.apply()
        self.cluster.wait_until(lambda: all("UNAUTHENTICATED" in one for one in self.ask_who(token)), "it is removed")
        self.assertEqual(self.cluster.read_secret("holdfast-api-tls"), first)

        # This certificate stands for one that has lived for more than half a year.
        for name, text in first.items():
            pathlib.Path(self.path(name)).write_text(text, "ascii")
        aged = output_of("openssl", "req", "-x509", "-key", "tls.key", "-subj", "/CN=holdfast", "-days", "100", "-CA",
                         "ca.crt", "-CAkey", "ca.key", cwd=self.folder)
        self.cluster.call("PATCH", "secrets/holdfast-api-tls",
                          {"data": {"tls.crt": base64.b64encode(aged.encode()).decode()}})
        self.kubectl("create", "job", "renewal", "--from=cronjob/holdfast-renew")
        self.wait_for_jobs()
        renewed = self.cluster.read_secret("holdfast-api-tls")["tls.crt"]
        self.assertNotIn(renewed, (aged, first["tls.crt"]))
        self.cluster.wait_until(lambda: self.presents(renewed), "the pods have the new certificate")
        self.assertEqual(self.uids(), pods)

        self.holdfast("acquire", "audited")
        logs = [self.cluster.machine.claimed_volume(name) / "audit.jsonl" for name in pods]
        self.cluster.wait_until(lambda: any("audited" in log.read_text() for log in logs), "an audit record")

        # New credentials would lock out every client, so the daily run only reports the loss.
        self.kubectl("delete", "secret/holdfast-api-tokens")
        self.kubectl("create", "job", "after-a-loss", "--from=cronjob/holdfast-renew")
        self.cluster.wait_until(lambda: "holdfast-api-tokens is missing" in self.cluster.logs(), "the Job fails")
        self.assertNotIn("holdfast-api-tokens", self.cluster.list("secrets"))
        for request in ("list secrets", "create secrets", "get secret/other", "delete configmap/holdfast-founded",
                        "patch configmap/holdfast", "get pods"):
            self.assertEqual(self.cluster.kubectl("auth", "can-i", *request.split(),
                                                  "--as=system:serviceaccount:locks:holdfast-bootstrap").out, "no\n")

    def test_a_rollout_waits_for_a_pod_that_is_down_and_can_bring_it_a_fix(self):
        self.apply()
        self.wait_until_healthy()
        check_holder, before = self.start_holder(), self.uids()
        self.stop_first_pod()
        self.apply(podLabels={"fixed": "yes"})
        last = self.pod(2).container
        self.cluster.wait_until(lambda: "needs it until holdfast-0 can serve" in last.logged(), "the last pod waits")
        self.holdfast("acquire", "meanwhile", "--endpoints", "holdfast-1.holdfast-pods.locks.svc:7420", number=1)
        self.assertIsNone(last.process.poll())
        self.kubectl("delete", "pod/holdfast-0")
        self.cluster.broken.clear()
        self.wait_until_healthy()
        self.assertEqual(last.process.poll(), 0)
        self.assertFalse(set(before.values()) & set(self.uids().values()))
        check_holder()

        # Two pods that are deleted together take turns.
        self.kubectl("delete", "pod/holdfast-1", "pod/holdfast-2", "--wait=false")
        waiting = self.pod(1).container, self.pod(2).container
        self.cluster.wait_until(lambda: all(one.process.poll() == 0 for one in waiting), "both have stopped")
        self.assertRegex("".join(one.logged() for one in waiting), "needs it until holdfast-[12] can serve")
        self.wait_until_healthy()
        check_holder()

        self.kubectl("delete", "pod/holdfast-0", "pod/holdfast-1", "pod/holdfast-2", "--timeout=60s")
        self.wait_until_healthy()

        # A second signal ends the delay.
        self.stop_first_pod()
        last = self.pod(2).container
        last.process.terminate()
        self.cluster.wait_until(lambda: "needs it until holdfast-0 can serve" in last.logged(), "the last pod waits")
        self.assertEqual(last.stop(), 0)

    def install_chart_of(self, commit, program=None):
        """Without `program`, the servers run the current one."""
        archive = subprocess.run(["git", "archive", commit, "deploy/helm/holdfast"], cwd=CHECKOUT,
                                 capture_output=True, check=True).stdout
        subprocess.run(["tar", "-x", "-C", self.folder], input=archive, check=True)
        old = copy.copy(self.images["holdfast"])
        if program:
            old.root = pathlib.Path(shutil.copytree(old.root, self.path("old-image"), symlinks=True))
            shutil.copy(program, old.root / "usr/lib/holdfast/programs/holdfast")
            folder = next(old.root.rglob("libgrpc.so*")).parent
            for library in re.findall(r"=> (/\S+)", output_of("ldd", program)):
                shutil.copy(library, folder)
        self.cluster.images = {**self.images, "old": old}
        self.helm("install", "holdfast", self.path("deploy/helm/holdfast"), "--set=image.repository=old",
                  values=CLUSTER)
        self.wait_until_healthy()
        self.wait_for_jobs()

    def test_a_release_of_0_4_0_upgrades_with_its_values_and_rises_to_the_newest_level(self):
        """The servers run that release too if `./dev release --test` names its program."""
        self.install_chart_of(RELEASE_0_4_0, os.environ.get("HOLDFAST_PREVIOUS"))
        check_holder = self.start_holder()
        pods = self.uids()
        self.helm("upgrade", "holdfast", self.chart, "--reuse-values", "--set=image.repository=holdfast")
        self.wait_until_healthy()
        self.assertFalse(set(pods.values()) & set(self.uids().values()))
        self.cluster.wait_until(lambda: self.pod(0).container.execute("holdfast", "feature-level", "8").code == 0,
                                "the level has risen")
        check_holder()

    def test_the_objects_of_the_chart_of_0_3_0_upgrade_in_place(self):
        self.install_chart_of(RELEASE_0_3_0)
        check_holder = self.start_holder()
        before = {name: self.cluster.read_secret(name) for name in SECRETS}
        upgrade = ("upgrade", "holdfast", self.chart, "--reuse-values", "--set=image.repository=holdfast")

        self.stop_first_pod()
        self.assertRegex(self.cluster.helm(*upgrade).err, "while holdfast-0 is not ready.*--server-side=false")
        pods = self.uids()
        self.helm(*upgrade, "--set=server.updateStrategy=OnDelete", "--server-side=false")
        self.wait_for_jobs()
        self.assertEqual(self.uids(), pods)
        self.kubectl("delete", "pod/holdfast-0")
        self.cluster.broken.clear()
        self.kubectl("wait", "statefulset/holdfast", "--for=jsonpath={.status.readyReplicas}=3", "--timeout=120s")
        self.helm(*upgrade, "--set=server.updateStrategy=RollingUpdate")
        self.wait_until_healthy()
        self.assertFalse(set(pods.values()) & set(self.uids().values()))
        check_holder()

        self.assertEqual({name: self.cluster.read_secret(name) for name in SECRETS}, before)
        self.kubectl("create", "job", "renewal", "--from=cronjob/holdfast-renew")
        self.wait_for_jobs()
        after = {name: self.cluster.read_secret(name) for name in SECRETS}
        certificate = after["holdfast-api-tls"]["tls.crt"]
        self.assertEqual(after, {**before, "holdfast-api-tls": {**before["holdfast-api-tls"], "tls.crt": certificate}})
        self.assertEqual(subprocess.run(["openssl", "x509", "-noout", "-checkend", str(366 * 86400)], input=certificate,
                                        capture_output=True, text=True, check=False).stdout,
                         "Certificate will expire\n")
        self.cluster.wait_until(lambda: self.presents(certificate), "the pods have the new certificate")
        self.assertEqual(self.cluster.list("configmaps")["holdfast-founded"]["data"]["volumes"], "")

        self.helm("rollback", "holdfast", "1", "--force-conflicts")
        self.wait_until_healthy()
        self.assertEqual(self.cluster.list("pods")["holdfast-0"]["spec"]["containers"][0]["image"], "old:0.3.0")
        check_holder()


if __name__ == "__main__":
    harness.main()
