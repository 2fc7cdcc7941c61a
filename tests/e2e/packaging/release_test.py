"""What all files of a release share: checksums, the version and the commit. It also installs the client libraries."""

import gzip
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

from lib import harness, release
from lib.release import CHECKOUT, ETCD, VERSION, only, output_of, sha256_of

RELEASE = pathlib.Path()


def setUpModule():
    global RELEASE
    RELEASE = release.files("chart", "clients")


class Files(harness.TestCase):
    def test_every_file_has_its_checksum(self):
        checked = output_of("sha256sum", "--check", "--strict", "SHA256SUMS", cwd=RELEASE).splitlines()
        self.assertEqual(checked, [f"{name}: OK" for name in sorted(os.listdir(RELEASE)) if name != "SHA256SUMS"])

    def test_the_python_package(self):
        output_of("/usr/bin/python3", "-m", "pip", "--isolated", "install", "--no-index", "--target", self.folder,
                  only(RELEASE, "*.whl"))
        printed = output_of(sys.executable, "-c", "import holdfast; print(holdfast.__version__)", cwd=self.folder)
        self.assertEqual(printed, VERSION + "\n")

    def test_the_npm_package(self):
        pathlib.Path(self.path("package.json")).write_text("{}")
        output_of("npm", "install", "--offline", "--no-audit", RELEASE / f"holdfast-client-{VERSION}.tgz",
                  cwd=self.folder)
        self.assertEqual(output_of("node", "-e", "import('holdfast-client').then(m => console.log(typeof m.Client))",
                                   cwd=self.folder), "function\n")

    def test_the_go_module(self):
        output_of("tar", "-xf", RELEASE / f"holdfast-go-{VERSION}.tar.gz", cwd=self.folder)
        env = {"PATH": os.environ["PATH"], "HOME": self.folder, "GOFLAGS": "-modcacherw", "GONOSUMDB": "example.com",
               "GOPROXY": f"file://{self.folder}/holdfast-go-{VERSION}"}
        module = json.loads(output_of("go", "mod", "download", "-json", "example.com/holdfast@latest", env=env,
                                      cwd=self.folder))
        self.assertEqual(module["Version"], "v" + VERSION)


class Versions(harness.TestCase):
    def test_a_file_with_another_version_stops_the_release(self):
        copy = pathlib.Path(self.folder)
        for name in ("clients", "deploy", "scripts"):
            shutil.copytree(CHECKOUT / name, copy / name, ignore=shutil.ignore_patterns("node_modules"))
        for name in ("CMakeLists.txt", "Dockerfile"):
            shutil.copy(CHECKOUT / name, copy)
        (copy / "README.md").write_text("Run holdfast:0.0.9.")
        for name, old, new in (("clients/go/doc.go", VERSION, "0.0.9"),
                               ("deploy/agent/sidecar.yaml", ":" + VERSION, "")):
            (copy / name).write_text((copy / name).read_text().replace(old, new))
        done = subprocess.run([sys.executable, copy / "scripts/make_release.py", os.path.dirname(harness.BINARY),
                               copy / "release"], capture_output=True, text=True, check=False)
        self.assertEqual([line.split()[0] for line in done.stderr.splitlines()[1:]],
                         ["CHANGELOG.md", "deploy/agent/sidecar.yaml", "clients/go/doc.go", "README.md"], done.stderr)
        self.assertEqual((done.returncode, list(copy.glob("release*"))), (1, []))

    def test_the_commit_of_a_checkout_and_of_an_archive(self):
        def commit_of(sources):
            output_of("cmake", f"-DSOURCE_DIR={sources}", f"-DOUTPUT={self.path('commit.cc')}", "-P",
                      sources / "cmake/HoldfastCommit.cmake")
            return pathlib.Path(self.path("commit.cc")).read_text().split('"')[1]

        clone = pathlib.Path(self.path("clone"))
        shutil.copytree(CHECKOUT / "cmake", clone / "cmake")
        shutil.copy(CHECKOUT / ".gitattributes", clone)
        self.assertEqual(commit_of(clone), "unknown")
        git = ("git", "-C", clone, "-c", "user.name=Test", "-c", "user.email=test@example.com", "-c",
               "commit.gpgsign=false")
        for command in ("init", "add .", "commit -m Test", "archive --prefix=unpacked/ -o sources.tar HEAD"):
            output_of(*git, *command.split())
        commit = output_of(*git, "rev-parse", "HEAD")[:8]
        self.assertEqual(commit_of(clone), commit)
        (clone / "cmake/HoldfastModule.cmake").write_text("")
        self.assertEqual(commit_of(clone), commit + "-dirty")
        output_of("tar", "-xf", "sources.tar", cwd=clone)
        self.assertEqual(commit_of(clone / "unpacked"), commit)


class Updates(harness.TestCase):
    """Packs the image's files while scripts stand in for apt."""

    def pack(self, outdated, valid_until="Fri, 01 Jan 2100 00:00:00 UTC"):
        pathlib.Path(self.path("security_InRelease")).write_text(f"Valid-Until: {valid_until}\n")
        for name, text in (("apt-get", f"echo {self.path('security_main_Packages')}"), ("apt-cache", f"""shift
                for name; do
                  case $name in {outdated}) newest=2 ;; *) newest=1 ;; esac
                  printf '%s:\\n  Installed: 1\\n  Candidate: %s\\n' $name $newest
                done""")):
            pathlib.Path(self.path(name)).write_text(f"#!/bin/sh\n{text}\n")
            os.chmod(self.path(name), 0o755)
        done = subprocess.run([sys.executable, CHECKOUT / "scripts/make_release.py", os.path.dirname(harness.BINARY),
                               self.path("release"), "--only", "rootfs", "--etcd", shutil.which("etcd")],
                              capture_output=True, text=True, check=False,
                              env=os.environ | {"PATH": f"{self.folder}:{os.environ['PATH']}"})
        self.assertEqual(done.returncode == 0, os.path.exists(self.path("release")), done.stderr)
        return done.stderr

    def test_a_release_needs_the_updates_of_what_it_bundles(self):
        self.assertEqual(re.findall(r"^  (\S+) 1 ", self.pack("libssl3|tzdata|libcli11-dev|sed"), re.M),
                         ["libcli11-dev", "libssl3", "tzdata"])
        self.assertIn("no current list", self.pack("sed", valid_until="Sat, 01 Jan 2000 00:00:00 UTC"))
        self.assertEqual(self.pack("sed"), "")


# These stand in for apt. Each suite is a folder below the mirror, with the packages that it has.
FAKE_APT = """#!/bin/sh
suite=$(cut -d ' ' -f 3,4 sources.list | tr ' ' /)
case "$*" in
  *" update "*) test -d "$suite" ;;
  *" show "*) dpkg-deb --info "$suite"/etcd-server_*.deb control ;;
  *" download "*) cp "$suite"/*.deb . ;;
esac
"""


class ChoiceOfEtcd(harness.TestCase):
    """Makes the package holdfast-etcd in a copy of the checkout, whose record names the version 3.5.30-2."""

    def setUp(self):
        super().setUp()
        self.copy, self.mirror, tools = (pathlib.Path(self.path(name)) for name in ("copy", "mirror", "tools"))
        for name in ("clients", "deploy", "scripts", "src/service/replication/etcd"):
            shutil.copytree(CHECKOUT / name, self.copy / name, ignore=shutil.ignore_patterns("node_modules", ".*"))
        for name in ("CMakeLists.txt", "CHANGELOG.md", "Dockerfile"):
            shutil.copy(CHECKOUT / name, self.copy)
        for name in ("apt-get", "apt-cache"):
            self.write_program(tools / name, FAKE_APT)
        self.env = os.environ | {"PATH": f"{tools}:{os.environ['PATH']}", "HOLDFAST_DEBIAN_MIRROR": str(self.mirror)}
        self.architecture = output_of("dpkg", "--print-architecture").strip()
        self.record = self.copy / "scripts/release/etcd.toml"
        self.record.write_text('version = "3.5.30-2"\n'
                               f'sha256.{self.architecture} = "{sha256_of(self.make_etcd("3.5.30-2"))}"\n')

    def write_program(self, path, text):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
        return path

    def make_etcd(self, version, comment=""):
        return self.write_program(pathlib.Path(self.path(version), "usr/bin/etcd"),
                                  f"#!/bin/sh\n# {version}{comment}\necho etcd Version: {version.partition('-')[0]}\n")

    def publish(self, comment="", **versions):
        """Replaces the suites of the mirror."""
        shutil.rmtree(self.mirror, ignore_errors=True)
        for suite, version in versions.items():
            tree = self.make_etcd(version, comment).parents[2]
            self.write_program(tree / "usr/bin/etcdctl", f"#!/bin/sh\necho etcdctl version: {version}\n")
            self.write_program(tree / "usr/share/doc/etcd-server/copyright", "The etcd Authors\n")
            self.write_program(tree / "DEBIAN/control", f"Package: etcd-server\nSource: etcd\nVersion: {version}\n"
                               f"Architecture: {self.architecture}\nMaintainer: Test\nDescription: Test\n")
            (tree / "DEBIAN").chmod(0o755)
            (self.mirror / suite).mkdir(parents=True)
            output_of("dpkg-deb", "-Znone", "--build", tree, self.mirror / suite)

    def make(self, *words):
        """Returns the exit code, the output, and the version of the etcd in the package if there is one."""
        output = self.copy / "release"
        shutil.rmtree(output, ignore_errors=True)
        done = subprocess.run([sys.executable, self.copy / "scripts/make_release.py", os.path.dirname(harness.BINARY),
                               output, "--only", "etcd", *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, check=False, env=self.env)
        version = None
        for package in output.glob("*.deb"):
            output_of("dpkg-deb", "--extract", package, output)
            version = (output / "usr/libexec" / ETCD).read_text().split()[2]
        return done.returncode, done.stdout, version

    def expect(self, words, code, version, text):
        answer = self.make(*words)
        self.assertEqual((answer[0], answer[2]), (code, version), answer[1])
        self.assertIn(text, answer[1])
        return answer[1]

    def test_the_recorded_build_is_used_while_a_suite_has_it(self):
        self.publish(sid="3.5.37-1", forky="3.5.30-2", trixie="3.5.16-4")
        printed = self.expect([], 0, "3.5.30-2", "the recorded etcd")
        self.assertIn("member's status. This cannot affect", printed)
        self.assertIn("all keys after it. This cannot affect", printed)
        self.assertNotIn("known bug", self.expect(["--etcd", "newest"], 0, "3.5.37-1", "As you asked"))
        self.expect(["--etcd", "recorded"], 0, "3.5.30-2", "the recorded etcd")

    def test_the_newest_build_is_used_after_that_and_can_be_recorded(self):
        self.publish(sid="3.6.12-1", forky="3.5.31-9", trixie="3.5.31-10")
        printed = self.expect([], 0, "3.5.31-10", "Do not publish these files, because they contain etcd 3.5.31-10")
        self.expect(["--etcd", "recorded"], 1, None, "accept the other one with --etcd newest")
        self.record.write_text("\n".join(re.findall(r"^  \S+ = .*", printed, re.M)))
        self.expect(["--etcd", "recorded"], 0, "3.5.31-10", "the recorded etcd 3.5.31-10")

    def test_without_a_supported_build_the_files_have_no_etcd(self):
        self.publish(sid="3.6.12-1", trixie="3.5.16-4")
        self.expect([], 0, None, "Do not publish these files, because they contain no etcd")
        self.expect(["--etcd", "newest"], 1, None, "is etcd 3.5.16, but a release needs 3.5.20")
        self.publish(elsewhere="3.5.30-2")
        self.expect(["--etcd", only(self.mirror, "*/*.deb")], 0, "3.5.30-2", "the recorded etcd")

    def test_bugs_that_raise_no_alarm_are_listed_until_their_fix(self):
        fixes = {"TLS handshakes": 33, "received a snapshot": 35, "--force-new-cluster": 36, "removed itself": 36}
        for patch in (32, 33, 35, 36):
            printed = self.expect(["--etcd", self.make_etcd(f"3.5.{patch}")], 0, f"3.5.{patch}", "As you asked")
            self.assertEqual([bug for bug in fixes if bug in printed], [bug for bug in fixes if patch < fixes[bug]])

    def test_other_contents_under_the_recorded_version_are_refused(self):
        self.publish(" with a change", sid="3.5.30-2")
        self.expect([], 1, None, "one of them is damaged")

    def test_a_mirror_without_signatures_is_refused(self):
        (self.mirror / "dists/sid").mkdir(parents=True)
        (self.mirror / "dists/sid/Release").write_text("Suite: sid\n")
        self.env = os.environ | {"HOLDFAST_DEBIAN_MIRROR": f"file:{self.mirror}", "LC_ALL": "C"}
        self.expect([], 1, None, "is not signed")

    def test_a_given_program_must_be_a_supported_etcd(self):
        self.expect(["--etcd", self.make_etcd("3.5.20")], 0, "3.5.20", "(etcd issue 20418). This can affect every")
        for version in ("3.5.19", "3.4.46", "3.6.20"):
            self.expect(["--etcd", self.make_etcd(version)], 1, None, f"is etcd {version}, but a release needs")
        self.expect(["--etcd", "/bin/true"], 1, None, "is not etcd")
        self.expect(["--etcd", self.record], 1, None, "is not an etcd that runs on " + self.architecture)
        self.expect(["--etcd", self.path("missing")], 1, None, "No such file")

    def make_tarball(self, version, programs=("etcdctl", "etcd", "etcdutl")):
        """Returns a tarball with the layout of those that etcd's authors publish."""
        top = pathlib.Path(self.path(f"etcd-v{version}-linux-amd64"))
        for name in ("README.md", "README-etcdctl.md", "Documentation/etcd", *programs):
            self.write_program(top / name, self.make_etcd(version).read_text() if name == "etcd" else "#!/bin/false\n")
        return pathlib.Path(shutil.make_archive(str(top), "gztar", top.parent, top.name))

    def test_the_tarball_of_etcds_authors(self):
        printed = self.expect(["--etcd", self.make_tarball("3.5.36")], 0, "3.5.36", "As you asked")
        self.assertIn(sha256_of(self.make_etcd("3.5.36")), printed)
        self.assertIn("Apache License", (self.copy / "release/usr/share/doc/holdfast-etcd/copyright").read_text())
        self.expect(["--etcd", self.make_tarball("3.6.15")], 1, None, ".tar.gz is etcd 3.6.15, but a release needs")
        self.expect(["--etcd", self.make_tarball("3.5.35", ["etcdctl"])], 1, None, "must contain exactly one program")

    def test_a_damaged_tarball_is_refused(self):
        tarball = self.make_tarball("3.5.36")
        whole = tarball.read_bytes()
        for content in (whole[:len(whole) // 2], whole[:-8] + bytes(4) + whole[-4:], gzip.compress(b"text")):
            tarball.write_bytes(content)
            self.expect(["--etcd", tarball], 1, None, "is damaged, or is not a tarball")


if __name__ == "__main__":
    harness.main()
