"""Does what a kubelet does with a pod, as far as the Helm chart needs it: volumes, containers and HTTP probes.

It schedules nothing, and enforces neither resource limits, seccomp profiles nor network policies.
"""

import os
import pathlib
import re
import subprocess

from lib import containers, harness


class Machine:
    """Runs pods from one image. `files` maps the names of secrets and ConfigMaps to their keys and contents."""

    def __init__(self, case, image, network, files):
        self.case, self.image, self.network, self.files = case, image, network, files
        self.hosts = {}

    def make_volume(self, pod, volume, group):
        folder = pathlib.Path(self.case.path("volumes"), pod, volume["name"])
        if "hostPath" in volume:
            folder = pathlib.Path(self.case.path("host") + volume["hostPath"]["path"])
        if folder.exists():
            return folder
        folder.mkdir(parents=True)
        if source := volume.get("secret") or volume.get("configMap"):
            # The kubelet links each file through ..data, so that it can replace all of them at once.
            content = self.files[source.get("secretName") or source["name"]]
            (folder / "..2026").mkdir()
            (folder / "..data").symlink_to("..2026")
            for item in source.get("items") or [{"key": key, "path": key} for key in content]:
                path = folder / "..data" / item["path"]
                path.write_text(content[item["key"]])
                path.chmod(source.get("defaultMode", 0o644))
                os.chown(path, 0, group)
                (folder / item["path"]).symlink_to("..data/" + item["path"])
        elif "emptyDir" in volume:
            folder.chmod(0o777)
        elif "persistentVolumeClaim" in volume:
            (folder / "lost+found").mkdir()
            os.chown(folder, 0, group)
            folder.chmod(0o2775)
        return folder

    def make_container(self, pod, spec, container, address):
        security = {**spec.get("securityContext", {}), **container.get("securityContext", {})}
        volumes = {volume["name"]: self.make_volume(pod, volume, security.get("fsGroup", 0))
                   for volume in spec["volumes"]}
        fields = {"metadata.name": pod}
        env = {one["name"]: one.get("value") or fields[one["valueFrom"]["fieldRef"]["fieldPath"]]
               for one in container.get("env", [])}
        words = [re.sub(r"\$\((\w+)\)", lambda name: env[name[1]], word)
                 for word in container["command"] + container.get("args", [])]
        if address not in self.hosts:
            self.hosts[address] = self.network.add_host(address)
        return containers.Container(
            self.case, self.image.root, words, env=[*self.image.config["Env"], *map("=".join, env.items())],
            user=f"{security['runAsUser']}:{security.get('runAsGroup', 0)}", host=self.hosts[address],
            capabilities=["CAP_" + name for name in security.get("capabilities", {}).get("add", [])],
            mounts={mount["mountPath"]: (volumes[mount["name"]], "ro" if mount.get("readOnly") else "rw")
                    for mount in container["volumeMounts"]})

    def passes(self, probe, container, address):
        """Like the kubelet, this does not verify the certificate, and offers HTTP/2."""
        request = probe["httpGet"]
        port, = (one["containerPort"] for one in container["ports"] if one["name"] == request["port"])
        url = f"{request.get('scheme', 'HTTP').lower()}://{address}:{port}{request['path']}"
        return subprocess.run(self.network.enter("curl", "--noproxy", "*", "-skfm5", url), capture_output=True,
                              check=False).returncode == 0

    def start(self, pod, spec, address):
        """Returns the running containers by name, when all their probes have passed. Volumes outlive the pod."""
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
