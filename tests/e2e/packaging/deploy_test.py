"""Checks the plain Kubernetes manifests and the units of the agent, without an API server or an engine."""

import os
import pathlib
import re
import shutil
import subprocess
import tomllib
import urllib.request

from lib import agents
from lib import harness
from lib import release
from lib.first_tokens import assert_from_clock

REPOSITORY = harness.REPOSITORY
KUBERNETES = os.path.join(REPOSITORY, "deploy/kubernetes")
AGENT = os.path.join(REPOSITORY, "deploy/agent")
API = {"Namespace": "v1", "Service": "v1", "StatefulSet": "apps/v1", "PodDisruptionBudget": "policy/v1",
       "NetworkPolicy": "networking.k8s.io/v1"}
CONTAINER = {"name", "image", "env", "command", "args", "ports", "readinessProbe", "livenessProbe",
             "resources", "securityContext", "volumeMounts"}
POD = {"terminationGracePeriodSeconds", "securityContext", "affinity", "containers", "volumes"}
# Connects to an address, and verifies its certificate as that of another host name.
CHECK_NAME = """
import grpc, sys
address, ca, host = sys.argv[1:]
channel = grpc.secure_channel(address, grpc.ssl_channel_credentials(open(ca, "rb").read()),
                              [("grpc.ssl_target_name_override", host), ("grpc.enable_http_proxy", 0)])
channel.unary_unary("/grpc.health.v1.Health/Check")(b"", timeout=30)
"""


def documents(path):
    with open(path, encoding="utf-8") as file:
        return release.yaml_documents(file.read())


def flags_of(verb):
    return set(re.findall(r"(--[a-z][a-z-]*)", harness.run(*verb.split(), "--help").out))


class Case(harness.TestCase):
    def assert_is_recommended(self, command: list[str], *nodes: list[str]) -> None:
        """A member has what docs/operating/external-etcd.md recommends, and the quota that its nodes are told."""
        with open(os.path.join(REPOSITORY, "docs/operating/external-etcd.md"), encoding="utf-8") as file:
            section = file.read().partition("# Configure etcd\n")[2].partition("\n#")[0]
        recommended = dict(re.findall(r"(--[a-z-]+)=(\w+)", section))
        self.assertIn("--auto-compaction-retention", recommended)
        options = dict(argument.split("=", 1) for argument in command)
        self.assertEqual(recommended, {name: options.get(name) for name in recommended})
        known = subprocess.run(["etcd", "--help"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                               check=True)
        self.assertEqual(set(), set(options) - set(re.findall(r"--[a-z-]+", known.stdout)))
        for node in nodes:
            answer = harness.run("server", *node, "--print-config")
            self.assertEqual(0, answer.code, answer)
            config = tomllib.loads(answer.out)
            quota = int(options.get("--quota-backend-bytes", 0))
            self.assertEqual(bytes_of(config["etcd"]["quota_bytes"]), quota)
            self.assertGreater(quota, 2 * 8 * bytes_of(config["snapshot_bytes"]))


def bytes_of(size: str) -> int:
    number, unit = re.fullmatch(r"(\d+)([KMG]iB)", size).groups()
    return int(number) << {"KiB": 10, "MiB": 20, "GiB": 30}[unit]


class Kubernetes(Case):
    def setUp(self):
        super().setUp()
        self.kustomization = documents(os.path.join(KUBERNETES, "kustomization.yaml"))[0]
        self.objects = [one for name in self.kustomization["resources"]
                        for one in documents(os.path.join(KUBERNETES, name))]

    def of_kind(self, kind):
        return {one["metadata"]["name"]: one for one in self.objects if one["kind"] == kind}

    def test_every_object_is_of_a_known_kind_and_version(self):
        for one in self.objects:
            self.assertEqual(API.get(one["kind"]), one["apiVersion"], one["metadata"])

    def test_everything_that_is_named_exists(self):
        services, sets = self.of_kind("Service"), self.of_kind("StatefulSet")
        images = {image["name"] for image in self.kustomization["images"]}
        for name, one in sets.items():
            self.assertIn(one["spec"]["serviceName"], services)
            labels = one["spec"]["template"]["metadata"]["labels"]
            self.assertEqual(labels, one["spec"]["selector"]["matchLabels"])
            pod = one["spec"]["template"]["spec"]
            self.assertLessEqual(set(pod), POD)
            volumes = {volume["name"] for volume in pod.get("volumes", [])} | {
                claim["metadata"]["name"] for claim in one["spec"]["volumeClaimTemplates"]}
            for container in pod["containers"]:
                self.assertLessEqual(set(container), CONTAINER)
                self.assertIn(container["image"], images)
                self.assertEqual({mount["name"] for mount in container["volumeMounts"]}, volumes, name)
                ports = {port["name"] for port in container["ports"]}
                for probe in ("readinessProbe", "livenessProbe"):
                    if probe in container:
                        self.assertIn(container[probe]["httpGet"]["port"], ports)
        for service in services.values():
            self.assertIn(service["spec"]["selector"]["app"], sets)
        for budget in self.of_kind("PodDisruptionBudget").values():
            self.assertEqual(1, budget["spec"]["maxUnavailable"])
        for generator in self.kustomization["configMapGenerator"]:
            for file in generator["files"]:
                self.assertTrue(os.path.isfile(os.path.join(KUBERNETES, file)))

    def test_three_of_each_in_zones_of_their_own(self):
        for one in self.of_kind("StatefulSet").values():
            self.assertEqual(3, one["spec"]["replicas"])
            rules = one["spec"]["template"]["spec"]["affinity"]["podAntiAffinity"][
                "requiredDuringSchedulingIgnoredDuringExecution"]
            self.assertEqual(["topology.kubernetes.io/zone"], [rule["topologyKey"] for rule in rules])

    def test_volumes_can_be_written(self) -> None:
        """A fresh one belongs to root, and no container runs as root."""
        for name, one in self.of_kind("StatefulSet").items():
            context = one["spec"]["template"]["spec"].get("securityContext", {})
            self.assertTrue(context.get("runAsNonRoot"), name)
            self.assertGreater(context.get("runAsUser", 0), 0, f"{name}: the name of the image's user is not enough")
            self.assertGreater(context.get("fsGroup", 0), 0, name)

    def arguments(self) -> list[str]:
        pod = self.of_kind("StatefulSet")["holdfast"]["spec"]["template"]["spec"]
        return [argument.replace("$(POD_NAME)", "holdfast-0").replace("$(POD_NAMESPACE)", "holdfast").replace(
            "/etc/holdfast/holdfast.toml", os.path.join(KUBERNETES, "holdfast.toml"))
            for argument in pod["containers"][0]["args"]]

    def test_etcd_is_set_up_as_recommended(self) -> None:
        pod = self.of_kind("StatefulSet")["etcd"]["spec"]["template"]["spec"]
        self.assert_is_recommended(pod["containers"][0]["args"], self.arguments())

    def test_the_server_takes_the_command(self):
        answer = harness.run("server", *self.arguments(), "--print-config")
        self.assertEqual(0, answer.code, answer)
        self.assertIn('address = "holdfast-0.holdfast.holdfast.svc:7430"', answer.out)
        self.assertIn('peers = "*.holdfast.holdfast.svc"', answer.out)

    def test_the_nodes_take_backups_and_start_their_tokens_from_the_clock(self) -> None:
        container, = self.of_kind("StatefulSet")["holdfast"]["spec"]["template"]["spec"]["containers"]
        env = {entry["name"]: entry["value"] for entry in container["env"] if "value" in entry}
        config = tomllib.loads(harness.run("server", *self.arguments(), "--print-config", env=env).out)
        self.assertEqual((config["backup"]["dir"], config["first_token"]), ("/var/lib/holdfast/backups", "clock"))

    def test_grpc_accepts_the_documented_certificate_for_the_addresses_of_a_node(self) -> None:
        with open(os.path.join(KUBERNETES, "kustomization.yaml"), encoding="utf-8") as file:
            names = re.findall(r"^#   (\S+)  ", file.read(), re.M)
        cert, key = self.path("tls.crt"), self.path("tls.key")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-keyout", key, "-out", cert, "-subj", "/CN=holdfast", "-addext",
                        "subjectAltName=" + ",".join("DNS:" + name for name in names)], check=True, capture_output=True)
        server = self.server("--set", "tls.cert=" + cert, "--set", "tls.key=" + key)
        hosts = re.findall(r"address=(\S+):", " ".join(self.arguments()))
        self.assertEqual(2, len(hosts))
        for host in {*hosts, "holdfast-client"}:
            done = subprocess.run(["/usr/bin/python3", "-c", CHECK_NAME, server.address, cert, host], text=True,
                                  capture_output=True, check=False)
            self.assertEqual(0, done.returncode, f"{host}: {done.stderr}")


class Compose(harness.TestCase):
    def test_servers_start_again_after_a_reboot(self) -> None:
        for name in ("compose", "cluster"):
            services = documents(os.path.join(REPOSITORY, f"deploy/docker/{name}.yaml"))[0]["services"]
            self.assertEqual({one.get("restart") for one in services.values() if "ports" in one}, {"unless-stopped"})


class Service(harness.TestCase):
    """Runs the unit's server and the package's scripts with their paths below the test's folder."""

    def relocated(self, name: str) -> str:
        text = pathlib.Path(REPOSITORY, "deploy", name).read_text("utf-8")
        return re.sub(r"/(?:var|etc|run)/", lambda path: self.folder + path[0], text)

    def test_with_an_edited_configuration_it_takes_backups_and_begins_no_log_beside_them(self) -> None:
        unit = dict(re.findall(r"^(\w+)=(.*)", self.relocated("holdfast.service"), re.M))
        config = pathlib.Path(self.path("holdfast.toml"))
        config.write_text(re.sub(r"^backup\.dir = .*", "", self.relocated("holdfast.toml"), flags=re.M))
        state = pathlib.Path(self.path("var/lib/holdfast"))
        state.mkdir(parents=True)
        server = self.server("--config", str(config), name="var/lib/holdfast/data",
                             env=dict([unit["Environment"].split("=")]))
        assert_from_clock(self, server.json("acquire", "a")["fencing_token"])
        harness.wait_until(lambda: list(state.glob("backups/*.hfb")), server.logged)
        self.assertEqual(server.stop(), 0)

        shutil.rmtree(server.data_dir)
        server.start(ready=False)
        self.assertIn(str(server.ended()), unit["RestartPreventExitStatus"].split())
        self.assertIn("holdfast restore", server.logged().splitlines()[-1])

    def run_script(self, name: str, action: str, user_exists: bool) -> str:
        """Returns what a maintainer script prints. The stand-ins for the system's tools print their arguments."""
        for tool in ("deb-systemd-helper", "dpkg-statoverride", "getent", "adduser", "deluser", "chown"):
            code = int(tool == "getent" and not user_exists)
            pathlib.Path(self.path(tool)).write_text(f'#!/bin/sh\necho {tool} "$@" >&2\nexit {code}\n')
            os.chmod(self.path(tool), 0o755)
        return release.output_of("sh", "-c", self.relocated("debian/" + name), name, action,
                                 env={"PATH": f"{self.folder}:/usr/bin:/bin"})

    def test_a_new_user_gets_the_backups_of_the_deleted_one(self) -> None:
        os.makedirs(self.path("var/lib/holdfast/backups"))
        self.assertNotIn("chown", self.run_script("postinst", "configure", user_exists=True))
        self.assertIn(f"chown -hR holdfast:holdfast {self.folder}/var/lib/holdfast\n",
                      self.run_script("postinst", "configure", user_exists=False))

    def purge(self, *names: str) -> tuple[list[str], str]:
        """Returns which of these files a purge leaves, and what it prints."""
        state = pathlib.Path(self.path("var/lib/holdfast"))
        for name in names:
            (state / name).parent.mkdir(parents=True, exist_ok=True)
            (state / name).touch()
        printed = self.run_script("postrm", "purge", user_exists=True)
        return [name for name in names if (state / name).exists()], printed

    def test_a_purge_keeps_the_backups_and_their_owner(self) -> None:
        backups = ["backups/a.hfb", "backups/a.hfb.gpg", "global-backups/b.hfb", "own folder/c.hfb"]
        left, printed = self.purge(*backups, "data/identity", "cluster/etcd/member", "global/cluster.json")
        self.assertEqual(left, backups)
        self.assertIn("keeping the backups", printed)
        self.assertNotIn("deluser", printed)

    def test_a_purge_without_backups_leaves_nothing(self) -> None:
        os.makedirs(self.path("var/lib/holdfast/backups"))
        self.assertIn("deluser", self.purge("data/identity")[1])
        self.assertFalse(os.path.exists(self.path("var/lib/holdfast")))


class Agents(agents.TestCase):
    def path_in_volume(self, path: str, mounts: dict[str, str], pod: str) -> str:
        """Checks that a path of a container is in one of its volumes, and moves it into the test's folder."""
        mount = path if path in mounts else os.path.dirname(path)
        self.assertIn(mount, mounts, path)
        volume = self.path(f"{pod}-{mounts[mount]}")
        os.makedirs(volume, mode=0o700, exist_ok=True)
        return volume + path.removeprefix(mount)

    def test_the_commands_of_the_pods_start_an_agent(self) -> None:
        """With their volumes in the folder of the test, and a service and a port of its own."""
        service = self.server()
        for name in ("daemonset", "sidecar"):
            pod = documents(os.path.join(AGENT, name + ".yaml"))[0]["spec"]["template"]["spec"]
            containers = {one["name"]: one for one in pod["initContainers"] + pod["containers"]}
            mounts = {mount["mountPath"]: mount["name"] for mount in containers["agent"]["volumeMounts"]}
            self.assertEqual(set(mounts.values()), {volume["name"] for volume in pod["volumes"]})
            options = dict(word.partition("=")[::2] for word in containers["agent"]["args"])
            self.assertLessEqual(set(options), flags_of("agent"))
            # Paths are recognized by their value, not by their flag, so that no renamed or new flag can
            # make the agent write to a system directory of this machine.
            own = {option: self.path_in_volume(value, mounts, name)
                   for option, value in options.items() if value.startswith("/")}
            own["--token-file"] = self.write("token", "a-token-of-a-worker")
            own["--http"] = f"127.0.0.1:{harness.free_port()}"
            self.assertIn("--insecure", options)
            words = [f"{option}={own.get(option, value)}".removesuffix("=") for option, value in options.items()
                     if option not in ("--sessions", "--socket", "--endpoints", "--ca")]
            self.agent(service.address, *words, name=name).json("acquire", name)
            ports = {port["name"]: port["containerPort"] for port in containers["agent"]["ports"]}
            probes = [value["httpGet"] for key, value in containers["agent"].items() if key.endswith("Probe")]
            self.assertTrue(probes, name)
            for probe in probes:
                self.assertEqual(f"[::]:{ports[probe['port']]}", options["--http"])
                with urllib.request.urlopen(f"http://{own['--http']}{probe['path']}", timeout=30) as reply:
                    self.assertEqual(200, reply.status)
        self.assertIn("sessions", os.listdir(self.path("daemonset-state")))

    def test_the_units_are_verified(self) -> None:
        for name in ("holdfast-agent.service", "holdfast-agent.socket"):
            with open(os.path.join(AGENT, name), encoding="utf-8") as file:
                unit = self.write(name, file.read().replace("/usr/bin/holdfast", harness.BINARY))
        verified = subprocess.run(["systemd-analyze", "verify", "--man=no", unit, self.path("holdfast-agent.service")],
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual((verified.returncode, verified.stdout), (0, ""))


if __name__ == "__main__":
    harness.main()
