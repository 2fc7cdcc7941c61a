"""What all files of a release share: checksums, the version and the commit. It also installs the client libraries."""

import json
import os
import pathlib
import shutil
import subprocess
import sys

from lib import harness, release
from lib.release import CHECKOUT, VERSION, only, output_of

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
        shutil.copy(CHECKOUT / "CMakeLists.txt", copy)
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


if __name__ == "__main__":
    harness.main()
