"""The container image: other tools read its archive, and runc runs it as its configuration and Compose say."""

import json
import os
import pathlib
import re
import shlex
import shutil

from lib import containers, harness, release
from lib.first_tokens import assert_from_clock
from lib.release import CHECKOUT, ETCD, MACHINE, PROGRAMS, VERSION, only, output_of

SBOM = f"*-{MACHINE}.oci.cdx.json"
PRINT_TOKEN = ("sh", "-c", "echo $HOLDFAST_FENCING_TOKEN")  # The image has no printenv.
RELEASE = IMAGE = None


def setUpModule():
    global RELEASE, IMAGE
    RELEASE = release.files("image")
    IMAGE = containers.Image(RELEASE)


class Archive(harness.TestCase):
    def test_it_has_the_version_in_both_formats(self):
        for source in (f"oci-archive:{IMAGE.archive}:{VERSION}", f"docker-archive:{IMAGE.archive}:holdfast:{VERSION}"):
            labels = json.loads(output_of("skopeo", "inspect", source))["Labels"]
            self.assertEqual(labels["org.opencontainers.image.version"], VERSION)
            self.assertIn(f"(commit {labels['org.opencontainers.image.revision']})",
                          output_of(harness.BINARY, "--version"))

    def test_the_sbom_lists_what_the_image_adds(self):
        sbom = json.loads(only(RELEASE, SBOM).read_text())
        self.assertLessEqual({"busybox-static", "ca-certificates", "libc6", "tzdata"},
                             {one["name"] for one in sbom["components"]})
        self.assertTrue((IMAGE.root / "usr/share/doc/holdfast/licenses/busybox.txt").is_file())

    def test_the_dockerfile_has_the_same_settings(self):
        stage = (CHECKOUT / "Dockerfile").read_text("utf-8").partition("\nFROM scratch\n")[2]
        lines = [line.split(" ", 1) for line in stage.splitlines()]
        found = dict(lines)
        options, _, check = found["HEALTHCHECK"].partition(" CMD ")
        times = {name.title().replace("-", ""): int(seconds) * 10**9
                 for name, seconds in re.findall(r"--([a-z-]+)=(\d+)s", options)}
        expected = {name: value for name, value in IMAGE.config.items() if name not in ("Labels", "WorkingDir")}
        self.assertEqual(expected, {
            "User": found["USER"], "Env": [value for word, value in lines if word == "ENV"],
            "Entrypoint": json.loads(found["ENTRYPOINT"]), "Cmd": json.loads(found["CMD"]),
            "Volumes": {found["VOLUME"]: {}}, "ExposedPorts": {f"{port}/tcp": {} for port in found["EXPOSE"].split()},
            "StopSignal": found["STOPSIGNAL"], "Healthcheck": {"Test": ["CMD", *json.loads(check)], **times}})

    def test_it_has_no_privileged_files_and_only_public_roots(self):
        self.assertEqual(output_of("find", IMAGE.root, "-type", "f", "-perm", "/6022"), "")
        roots = (IMAGE.root / "etc/ssl/certs/ca-certificates.crt").read_text().count("BEGIN CERTIFICATE")
        self.assertEqual(roots, len(os.listdir("/usr/share/ca-certificates/mozilla")))


class Running(harness.TestCase):
    def container(self, words, **options):
        """Like Docker, this creates the volume with the owner that its folder has in the image."""
        path, = IMAGE.config["Volumes"]
        volume = pathlib.Path(self.path("volume"))
        volume.mkdir(exist_ok=True)
        owner = os.stat(f"{IMAGE.root}{path}")
        shutil.chown(volume, owner.st_uid, owner.st_gid)
        return containers.Container(self, IMAGE.root, words, env=IMAGE.config["Env"], user=IMAGE.config["User"],
                                    mounts={path: (volume, "rw")}, **options)

    def test_the_default_command(self):
        words = IMAGE.config["Entrypoint"] + IMAGE.config["Cmd"]
        check = IMAGE.config["Healthcheck"]["Test"]
        self.assertEqual(check[0], "CMD")
        server = self.container(words).start("holdfast is ready")
        server.output(*check[1:])
        self.assertEqual(server.output("id"), "uid=7420(holdfast) gid=7420(holdfast)\n")
        self.assertIn("Read-only", server.execute("touch", "/tmp/a").err)
        for program in PROGRAMS:
            self.assertIn(VERSION, server.output(program, "--version"))
        self.assertIn("<script", server.output("wget", "-qO-", "http://127.0.0.1:7420/ui"))
        server.output("holdfast", "lock", "job", "--once-per", "day", "--time-zone", "Asia/Tokyo", "--", "true")
        self.assertRegex(server.output("holdfast", "status"), r"time_zones_version +20\d\d[a-z]")
        server.output("holdfast", "acquire", "a", "--ttl", "10m")
        server.kill()

        server = self.container(words).start("holdfast is ready")
        self.assertIn("TAKEN", server.output("holdfast", "describe", "a"))
        self.assertEqual(server.stop(), 0)
        self.assertEqual(self.container(check[1:]).finish(), 69)

    def test_a_server_without_the_configuration_of_the_image_takes_backups_too(self):
        words = [*IMAGE.config["Entrypoint"], "--data-dir", "/var/lib/holdfast/own"]
        server = self.container(words).start("holdfast is ready")
        assert_from_clock(self, server.output("holdfast", "lock", "a", "--", *PRINT_TOKEN))
        harness.wait_until(lambda: list(pathlib.Path(self.path("volume")).glob("backups/*.hfb")), server.logged)
        self.assertEqual(server.stop(), 0)
        shutil.rmtree(self.path("volume/own"))
        refusing = self.container(words)
        self.assertNotEqual(refusing.finish(), 0)
        self.assertIn("holdfast restore", refusing.logged())

    def test_etcd_runs_and_is_the_recorded_one(self):
        container = self.container([f"/usr/libexec/{ETCD}", "--version"])
        self.assertEqual(container.finish(), 0, container.logged())
        release.check_bundled_etcd(self, IMAGE.root / "usr", container.logged(), only(RELEASE, SBOM))

    def test_the_compose_file(self):
        document, = release.yaml_documents((CHECKOUT / "deploy/docker/compose.yaml").read_text("utf-8"))
        service = document["services"]["holdfast"]
        volumes = dict(volume.split(":") for volume in service["volumes"])
        self.assertEqual(set(volumes), set(document["volumes"]))
        self.assertEqual(set(volumes.values()), set(IMAGE.config["Volumes"]))
        ports = [name.removesuffix("/tcp") for name in IMAGE.config["ExposedPorts"]]
        self.assertEqual(service["ports"], [f"127.0.0.1:{port}:{port}" for port in ports])
        network = containers.Network(self, {})
        server = self.container(IMAGE.config["Entrypoint"] + service["command"], host=network.add_host("10.77.0.2"))
        server.start("holdfast is ready").output(*service["healthcheck"]["test"][1:])
        self.assertIn("GRANTED", output_of(*network.enter(harness.BINARY, "acquire", "a", "--endpoints",
                                                          "10.77.0.2:7420")))
        assert_from_clock(self, server.output("holdfast", "lock", "b", "--", *PRINT_TOKEN))
        self.assertEqual(output_of(*network.enter("redis-cli", "-h", "10.77.0.2", "-p", "7421", "PING")), "PONG\n")
        self.assertEqual(output_of(*network.enter("curl", "--noproxy", "*", "-sf", "10.77.0.2:7422/readyz")), "ready\n")

    def test_the_other_programs_as_the_manual_starts_them(self):
        page = (CHECKOUT / "docs/operating/containers.md").read_text("utf-8").replace("\\\n", "")
        commands = [shlex.split(line) for line in re.findall(r"^docker run .*--entrypoint holdfast-.*", page, re.M)]
        self.assertEqual(len(commands), 2)
        for words in commands:
            program, check = (words[words.index(flag) + 1] for flag in ("--entrypoint", "--health-cmd"))
            container = self.container([program, *words[words.index(f"holdfast:{VERSION}") + 1:]])
            container.start("listening on").output("sh", "-c", check)
            self.assertEqual(container.stop(), 0)
            self.assertNotEqual(self.container(["sh", "-c", check]).finish(), 0)


if __name__ == "__main__":
    harness.main()
