"""A Kubernetes cluster of one machine: the real API server and controllers, and a stand-in for the kubelet.

The stand-in runs each pod's own command in a container of the release's image, with the rights of the pod's service
account. It also does the work of the scheduler, the volume provisioner and the DNS server. It ignores the delays and
thresholds of probes, so a rollout is faster than on a real machine.
"""

import base64
import contextlib
import dataclasses
import itertools
import pathlib
import re
import threading
import time

from lib import containers, harness, helm, kubernetes, pods

NAMESPACE = "locks"
SERVICE = f"holdfast.{NAMESPACE}.svc"
HELM_RELEASE = "helm.sh/release.v1"
CONTROLLERS = "statefulset,job,cronjob,garbagecollector,serviceaccount,pvc-protection,disruption,namespace"


@dataclasses.dataclass
class Pod:
    uid: str
    address: str
    container: containers.Container | None = None
    status: tuple[str, bool] = ("", False)
    deleted_at: float | None = None


class Cluster(helm.Client):
    """The test's thread stays in the cluster's private network until the test ends.

    `images` maps the repositories that can be pulled to their images. The pods that are named in `broken` cannot run.
    """

    def __init__(self, case, images):
        controllers = kubernetes.program("kube-controller-manager")  # It may have to be downloaded.
        self.case, self.images, self.broken, self.pods, self.claims = case, images, set(), {}, {}
        self.network = containers.Network(case, {}, search=f"{NAMESPACE}.svc.cluster.local cluster.local")
        case.enterContext(self.network.entered())
        self.server = kubernetes.ApiServer(case.folder, case.enterContext(contextlib.ExitStack()), containers.GATEWAY)
        super().__init__(self.server, case.folder, NAMESPACE)
        manager = harness.Daemon(case.path("controllers.log"))
        manager.launch([controllers, f"--kubeconfig={self.kubeconfig}", "--secure-port=0", "--leader-elect=false",
                        "--controllers=" + CONTROLLERS], None)
        case.addCleanup(manager.kill)
        self.create_namespace()
        self.machine = pods.Machine(case, None, self.network, {})
        self.addresses = (f"10.77.0.{number}" for number in itertools.count(10))
        self.containers, self.sources, self.failure, self.stopped = [], set(), None, threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def create_namespace(self):
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        self.server.leases().expect(201, "POST", "/api/v1/namespaces",
                                    {"metadata": {"name": NAMESPACE, "labels": labels}})

    def close(self):
        """Call it in tearDown(), before the test's cleanups remove the containers."""
        self.stopped.set()
        self.thread.join()

    def call(self, method, path, body=None):
        kind = {"Content_Type": kubernetes.MERGE_PATCH} if method == "PATCH" else {}
        return self.server.leases().call(method, f"/api/v1/namespaces/{NAMESPACE}/{path}", body, **kind)[1]

    def list(self, kind):
        return {one["metadata"]["name"]: one for one in self.call("GET", kind)["items"]}

    def read_secret(self, name):
        return decode(self.call("GET", "secrets/" + name))

    def ready(self):
        return {name for name, pod in list(self.pods.items()) if pod.status == ("Running", True)}

    def logs(self):
        """Returns the last lines of the newest containers, without those of etcd."""
        return "".join(f"\n== {name}\n" + re.sub(r"^\{.*\n", "", one.logged(), flags=re.M)[-2500:]
                       for name, one in self.containers[-8:])

    def wait_until(self, condition, what, deadline=4 * harness.DEADLINE):
        def check():
            if self.failure:
                raise self.failure
            return condition()
        return harness.wait_until(check, lambda: f"{what() if callable(what) else what}{self.logs()}", deadline)

    def run(self):
        try:
            while not self.stopped.wait(0.5):
                self.follow_volumes()
                listed = self.list("pods")
                for name, pod in list(self.pods.items()):
                    if name not in listed or listed[name]["metadata"]["uid"] != pod.uid:
                        self.kill(self.pods.pop(name))
                for name, manifest in listed.items():
                    self.follow_pod(name, manifest)
                self.publish_service()
        except Exception as error:  # wait_until() raises it in the test's thread.
            self.failure = error

    def follow_volumes(self):
        files = {name: one.get("data", {}) for name, one in self.list("configmaps").items()}
        files.update({name: decode(one) for name, one in self.list("secrets").items() if one["type"] != HELM_RELEASE})
        if any(self.machine.files.get(name) != content for name, content in files.items()):
            self.machine.files.update(files)
            self.machine.update_files()
        self.sources = set(files)

    def follow_pod(self, name, manifest):
        metadata, spec = manifest["metadata"], manifest["spec"]
        if "nodeName" not in spec:
            self.call("POST", f"pods/{name}/binding", {"metadata": {"name": name}, "target": {"name": "machine"}})
            return
        if name not in self.pods:
            self.pods[name] = Pod(metadata["uid"], next(self.addresses))
            self.network.publish({f"{name}.holdfast-pods.{NAMESPACE}.svc.cluster.local": self.pods[name].address})
        pod, (container,) = self.pods[name], spec["containers"]
        code = pod.container.process.poll() if pod.container else None
        runs = pod.container is not None and code is None
        if "deletionTimestamp" in metadata:
            self.terminate(name, pod, runs, metadata["deletionGracePeriodSeconds"])
        elif code == 0 and spec["restartPolicy"] != "Always":
            self.report(name, pod, "Succeeded")
        elif name in self.broken:
            self.kill(pod)
            self.report(name, pod, "Running" if pod.container else "Pending")
        elif runs:
            probe = container.get("readinessProbe")
            self.report(name, pod, "Running", not probe or self.machine.passes(probe, container, pod.address))
        else:
            self.report(name, pod, "Running" if pod.container else "Pending")
            self.start(name, pod, spec)

    def start(self, name, pod, spec):
        container, = spec["containers"]
        needed = {one.get("secret", {}).get("secretName") or one.get("configMap", {}).get("name")
                  for one in spec["volumes"]}
        self.machine.image = self.images.get(container["image"].partition(":")[0])
        if not self.machine.image or not needed - {None} <= self.sources:
            return
        for volume in spec["volumes"]:
            if "projected" in volume:
                token = self.call("POST", f"serviceaccounts/{spec['serviceAccountName']}/token", {"spec": {}})
                self.machine.files[pod.uid] = {"token": token["status"]["token"],
                                               "ca.crt": pathlib.Path(self.server.ca).read_text("ascii")}
                volume["secret"] = {"secretName": pod.uid}
            if claim := volume.get("persistentVolumeClaim"):
                uid = self.call("GET", "persistentvolumeclaims/" + claim["claimName"])["metadata"]["uid"]
                if self.claims.setdefault(name, uid) != uid:
                    self.machine.delete_claim(name)
                    self.claims[name] = uid
        host, _, port = self.server.address.partition(":")
        container["env"] = container.get("env", []) + [{"name": "KUBERNETES_SERVICE_HOST", "value": host},
                                                       {"name": "KUBERNETES_SERVICE_PORT", "value": port}]
        pod.container = self.machine.make_container(name, spec, container, pod.address).start()
        self.containers.append((name, pod.container))

    def terminate(self, name, pod, runs, grace):
        if runs and pod.deleted_at is None:
            pod.deleted_at = time.monotonic()
            pod.container.process.terminate()
        if runs and time.monotonic() < pod.deleted_at + grace:
            self.report(name, pod, "Running")
            return
        self.kill(pod)
        self.report(name, pod, "Succeeded" if pod.status[0] == "Succeeded" else "Failed")
        self.call("DELETE", "pods/" + name, {"gracePeriodSeconds": 0, "preconditions": {"uid": pod.uid}})

    @staticmethod
    def kill(pod):
        if pod.container and pod.container.process.poll() is None:
            pod.container.kill()

    def report(self, name, pod, phase, is_ready=False):
        if pod.status != (phase, is_ready):
            condition = {"type": "Ready", "status": str(is_ready),
                         "lastTransitionTime": time.strftime("%FT%TZ", time.gmtime())}
            self.call("PATCH", f"pods/{name}/status",
                      {"metadata": {"uid": pod.uid}, "status": {"phase": phase, "conditions": [condition]}})
            pod.status = phase, is_ready

    def publish_service(self):
        """There is no load balancer, so the service leads to one pod for as long as that is ready."""
        ready = [self.pods[name].address for name in sorted(self.ready()) if name.startswith("holdfast-")
                 and name.rpartition("-")[2].isdigit()]
        if ready and self.network.names.get(SERVICE + ".cluster.local") not in ready:
            self.network.publish({SERVICE + ".cluster.local": ready[0]})


def decode(secret):
    return {key: base64.b64decode(value).decode() for key, value in secret.get("data", {}).items()}
