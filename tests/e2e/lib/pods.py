"""Does what a kubelet does with a pod, as far as the Helm chart needs it: volumes, containers and probes.

It schedules nothing, and enforces neither resource limits, seccomp profiles nor network policies.
"""

import os
import pathlib
import re
import shutil
import subprocess
import uuid

from lib import containers, harness

# The user and group of a pod that names none, as OpenShift would assign them.
ASSIGNED_ID = 1000650000


class Machine:
    """Runs pods from one image. `files` maps the names of secrets and ConfigMaps to their keys and contents."""

    def __init__(self, case, image, network, files):
        self.case, self.image, self.network, self.files = case, image, network, files
        self.hosts = {}
        self.projected = {}

    def project(self, folder, source, group):
        """The kubelet links each file through ..data, so that it can replace all of them at once."""
        content, version = self.files[source.get("secretName") or source["name"]], folder / f"..{uuid.uuid4().hex}"
        version.mkdir()
        for item in source.get("items") or [{"key": key, "path": key} for key in content]:
            path = version / item["path"]
            path.write_text(content[item["key"]])
            path.chmod(source.get("defaultMode", 0o644))
            os.chown(path, 0, group)
            if not (folder / item["path"]).is_symlink():
                (folder / item["path"]).symlink_to("..data/" + item["path"])
        (folder / "..new").symlink_to(version.name)
        (folder / "..new").replace(folder / "..data")
        self.projected[folder] = source, group

    def update_files(self):
        """Brings the changes of `files` to the running pods."""
        for folder, (source, group) in self.projected.items():
            self.project(folder, source, group)

    def claimed_volume(self, pod):
        return pathlib.Path(self.case.path("volumes"), pod, "data")

    def delete_claim(self, pod):
        shutil.rmtree(self.claimed_volume(pod))

    def make_volume(self, pod, volume, group):
        folder = pathlib.Path(self.case.path("volumes"), pod, volume["name"])
        if "hostPath" in volume:
            folder = pathlib.Path(self.case.path("host") + volume["hostPath"]["path"])
        source = volume.get("secret") or volume.get("configMap")
        if folder.exists() and not source:
            return folder
        folder.mkdir(parents=True, exist_ok=True)
        if source:
            self.project(folder, source, group)
        elif "emptyDir" in volume:
            folder.chmod(0o777)
        elif "persistentVolumeClaim" in volume:
            (folder / "lost+found").mkdir()
            os.chown(folder, 0, group)
            folder.chmod(0o2775)
        return folder

    def value_of(self, variable, pod):
        source = variable.get("valueFrom", {})
        if reference := source.get("configMapKeyRef"):
            return self.files.get(reference["name"], {}).get(reference["key"], "")
        return {"metadata.name": pod}[source["fieldRef"]["fieldPath"]] if source else variable["value"]

    def make_container(self, pod, spec, container, address):
        security = {**spec.get("securityContext", {}), **container.get("securityContext", {})}
        if "runAsUser" not in security:
            security.update(runAsUser=ASSIGNED_ID, runAsGroup=ASSIGNED_ID, fsGroup=ASSIGNED_ID)
        volumes = {volume["name"]: self.make_volume(pod, volume, security.get("fsGroup", 0))
                   for volume in spec["volumes"]}
        env = {one["name"]: self.value_of(one, pod) for one in container.get("env", [])}
        words = [re.sub(r"\$\((\w+)\)", lambda name: env[name[1]], word)
                 for word in container["command"] + container.get("args", [])]
        if address not in self.hosts:
            self.hosts[address] = self.network.add_host(address)
        return containers.Container(
            self.case, self.image.root, words, env=[*self.image.config["Env"], *map("=".join, env.items())],
            user=f"{security['runAsUser']}:{security.get('runAsGroup', 0)}", host=self.hosts[address], hostname=pod,
            capabilities=["CAP_" + name for name in security.get("capabilities", {}).get("add", [])],
            mounts={mount["mountPath"]: (volumes[mount["name"]], "ro" if mount.get("readOnly") else "rw")
                    for mount in container["volumeMounts"]})

    def passes(self, probe, container, address):
        """Like the kubelet, this does not verify the certificate, and offers HTTP/2."""
        request = probe.get("httpGet") or probe["tcpSocket"]
        port, = (one["containerPort"] for one in container["ports"] if one["name"] == request["port"])
        url = f"{request.get('scheme', 'HTTP').lower()}://{address}:{port}{request.get('path', '')}"
        words = (("curl", "--noproxy", "*", "-skfm5", url) if "httpGet" in probe else
                 ("bash", "-c", f": < /dev/tcp/{address}/{port}"))
        return subprocess.run(self.network.enter(*words), capture_output=True, check=False).returncode == 0

    def start(self, pod, spec, address):
        """Returns the running containers by name, when their probes have passed. Volumes outlive the pod."""
        running = {}
        for container in spec.get("initContainers", []) + spec["containers"]:
            process = self.make_container(pod, spec, container, address)
            if container not in spec["containers"] and container.get("restartPolicy") != "Always":
                self.case.assertEqual(process.finish(), 0, process.logged())
                continue
            running[container["name"]] = process.start(None if "startupProbe" in container else "started")
            for name in ("startupProbe", "livenessProbe", "readinessProbe"):
                if name in container:
                    harness.wait_until(lambda: self.passes(container[name], container, address),
                                       lambda: f"the {name} of {pod} passes\n{process.logged()}")
        return running


def pod_spec(workload):
    """Returns the spec of the pods that the controller of a workload creates."""
    spec = workload["spec"]["template"]["spec"]
    claims = [{"name": claim["metadata"]["name"], "persistentVolumeClaim": {"claimName": claim["metadata"]["name"]}}
              for claim in workload["spec"].get("volumeClaimTemplates", [])]
    return {**spec, "volumes": spec.get("volumes", []) + claims}
