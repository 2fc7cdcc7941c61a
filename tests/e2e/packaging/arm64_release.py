"""The files of a release for arm64, which run under QEMU, alone and beside those for x86-64.

`./dev release --arm64 --test` runs this. It needs the files in HOLDFAST_RELEASE.
"""

import contextlib
import json
import os
import pathlib
import re
import signal
import sys
import tempfile
from unittest import mock

from lib import ageing, harness, machines, orders, release
from lib.release import CHECKOUT, ETCD, ETCD_RECORD, PROGRAMS, VERSION, only, output_of
from manual import run_page

INSIDE = "WITH_EMULATOR"
SYSTEM = CHECKOUT / "build/arm64-system/root"
ELF_ARM64 = 183
RELEASE = ARM64 = X86_64 = pathlib.Path()


def install(prefix, shell):
    output_of(*shell, RELEASE / "install.sh", "--prefix", prefix)
    return prefix / "bin/holdfast"


def setUpModule():
    global RELEASE, ARM64, X86_64
    RELEASE, folder = pathlib.Path(os.environ["HOLDFAST_RELEASE"]), release.module_folder()
    X86_64 = install(folder / "x86_64", ["sh"])
    # The script must choose the tarball by itself, so it gets the `uname` of arm64.
    (folder / "uname").symlink_to(SYSTEM / "bin/busybox")
    ARM64 = install(folder / "arm64", ["env", f"PATH={folder}:{os.environ['PATH']}", "sh"])


def using(program):
    return mock.patch.object(harness, "BINARY", str(program))


def processors_of(folder):
    """Returns the numbers of the processors that the programs and libraries below the folder are for."""
    found = set()
    for path in folder.rglob("*"):
        if path.is_file() and not path.is_symlink():
            with path.open("rb") as file:
                head = file.read(20)
            if head.startswith(b"\x7fELF"):
                found.add(int.from_bytes(head[18:], "little"))
    return found


class Files(harness.TestCase):
    def test_the_tarball_has_only_programs_for_arm64_and_the_recorded_etcd(self):
        home = ARM64.resolve().parents[1]
        self.assertEqual(processors_of(home), {ELF_ARM64})
        sbom = only(RELEASE, "*-aarch64.cdx.json")
        release.check_bundled_etcd(self, home, output_of(home / "libexec" / ETCD, "--version"), sbom)
        self.assertNotIn("amd64", sbom.read_text("utf-8"))
        self.assertNotIn(ETCD_RECORD["sha256"]["amd64"], sbom.read_text("utf-8"))

    def test_the_files_and_the_allocator_allow_pages_of_64_kib(self):
        """QEMU cannot run them with such pages, because it does not map the rest of a file's last page."""
        bundle = ARM64.resolve().parents[1] / "lib/holdfast"
        headers = output_of("readelf", "--wide", "--segments", ARM64, *bundle.glob("programs/*"), *bundle.glob("*.so*"))
        self.assertEqual(set(re.findall(r"^ +LOAD .* (\S+)$", headers, re.M)), {"0x10000"})
        self.assertIn("Page size: 65536", output_of(ARM64, "--version", env={"MALLOC_CONF": "stats_print:true"}))

    def test_the_packages_need_the_same_libraries_as_for_amd64_and_run(self):
        def needs(package):
            return set(re.findall(r"(?:^|, )([^\s,]+)", output_of("dpkg-deb", "--field", package, "Depends")))

        for name in ("holdfast", "holdfast-dynamodb", "holdfast-etcd", "holdfast-orders"):
            package = only(RELEASE, f"{name}_*_arm64.deb")
            # Every Debian system has libgcc-s1.
            self.assertLessEqual(needs(package) ^ needs(only(RELEASE, f"{name}_*_amd64.deb")), {"libgcc-s1"}, name)
            output_of("dpkg-deb", "--extract", package, self.folder)
        self.assertEqual(processors_of(pathlib.Path(self.folder)), {ELF_ARM64})
        for program in PROGRAMS:
            printed = output_of(self.path(f"usr/bin/{program}"), "--version", env={"QEMU_LD_PREFIX": str(SYSTEM)})
            self.assertIn(VERSION, printed)

    def test_one_image_serves_both_architectures(self):
        for architecture, machine in (("amd64", "x86_64"), ("arm64", "aarch64")):
            layout, root = self.path(architecture), self.path(machine)
            output_of("skopeo", "--insecure-policy", "--override-arch", architecture, "copy",
                      f"oci-archive:{RELEASE}/holdfast-{VERSION}-linux.oci.tar", f"oci:{layout}:{VERSION}")
            alone = f"oci-archive:{RELEASE}/holdfast-{VERSION}-linux-{machine}.oci.tar"
            described = [json.loads(output_of("skopeo", "inspect", one)) for one in (f"oci:{layout}", alone)]
            self.assertEqual([(one["Architecture"], one["Layers"]) for one in described],
                             [(architecture, described[1]["Layers"])] * 2)
            output_of("umoci", "raw", "unpack", "--rootless", "--image", f"{layout}:{VERSION}", root)
            printed = output_of("chroot", root, "/bin/sh", "-c", "uname -m && holdfast --version")
            self.assertRegex(printed, rf"^{machine}\nholdfast {VERSION} ")


class Alone(orders.TestCase):
    def test_the_first_tutorial(self):
        with using(ARM64):
            run_page.follow((CHECKOUT / "docs/start/first-lock.md").read_text("utf-8"))

    def test_a_processor_of_armv8_0(self):
        oldest = {"QEMU_CPU": "cortex-a53"}
        with using(ARM64):
            server = self.server(env=oldest)
            service = self.service("serve", "--data-dir", self.path("orders"), env=oldest)
        self.assertEqual(server.json("acquire", "a")["outcome"], "GRANTED")
        self.assertEqual(service.post("/v1/items/rope/receipts", {"quantity": 10}).status, 201)
        self.assertEqual((server.stop(), service.stop()), (0, 0))

    def test_a_data_directory_and_its_backup_open_on_the_other_processor(self):
        for writer, reader in ((ARM64, X86_64), (X86_64, ARM64)):
            folder = tempfile.mkdtemp(dir=self.folder)
            with contextlib.ExitStack() as stack:
                with using(writer):
                    server = stack.enter_context(ageing.single_server(folder + "/data"))
                    facts = ageing.age(server)
                    server.json("backup", folder + "/backup.hfb")
                with using(reader):
                    server.restart()
                    facts.check(server)
                    facts.check_backup(folder + "/backup.hfb")

    def test_orders_move_between_the_processors(self):
        replies = {}
        for number, program in enumerate((ARM64, X86_64, ARM64)):
            with using(program):
                service = self.service("serve", "--data-dir", self.path("orders"))
            self.assertEqual(service.post("/v1/items/rope/receipts", {"quantity": 10}, key="delivery").status, 201)
            for key in map(str, range(number + 1)):
                reply = service.post("/v1/orders", orders.order("rope", 2), key=key)
                self.assertEqual((reply.status, reply.json), (201, replies.setdefault(key, reply.json)))
            self.assertEqual(service.get("/v1/items/rope").json["available"], 10 - 2 * len(replies))
            service.kill()


class MixedCluster(machines.TestCase):
    def test_machines_of_both_kinds_lead_and_rebuild_each_other(self):
        cluster = self.cluster(*machines.AGEING, start=False)
        for name, program in zip("abc", (X86_64, ARM64, X86_64)):
            cluster[name].program = str(program)
        cluster.deploy("abc")
        cluster.found()
        for pid in cluster["b"].children().values():
            self.assertIn("qemu", os.readlink(f"/proc/{pid}/exe"))
        cluster.make_leader("b.example")
        facts = ageing.age(cluster)
        holder = self.hold(cluster)
        verify = self.in_background(cluster, "verify", "--duration", "1h", "--clients", "2", "--quiet", "-o", "json")

        # Each machine misses a part of the log that is then trimmed, so it needs a snapshot of the other kind's.
        for lost, leader in (("b.example", "a.example"), ("a.example", "b.example")):
            cluster.make_leader(lost)
            cluster[lost].power_off()
            harness.wait_until(lambda: cluster.leader() != lost, "another leader", machines.DEADLINE)
            cluster.make_leader(leader)
            ageing.trim(cluster)
            cluster[lost].start()
            cluster.wait_healthy()
            cluster.make_leader(lost)
            facts.check(cluster)

        holder.finish()
        verify.send(signal.SIGINT)
        report = verify.wait(machines.DEADLINE)
        self.assertEqual((report.code, report.json["verdict"]), (0, "SOUND"), report)
        self.assertGreater(report.json["operations"], 100)
        for host in cluster.by_role():
            host.json("backup", str(host.data), self.path(host.name + ".hfb"))
            facts.check_backup(self.path(host.name + ".hfb"))


if __name__ == "__main__":
    if INSIDE not in os.environ:
        wrapper = CHECKOUT / "scripts/with_emulator.sh"
        os.execve(wrapper, [wrapper, sys.executable, *sys.argv], {**os.environ, INSIDE: "1"})
    machines.main()
