#!/usr/bin/env python3
"""Tests install_deps.sh on a simulated system. It installs nothing, and needs no root."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).with_name("install_deps.sh")
EXIT_USAGE, EXIT_UNAVAILABLE = 64, 69
PACKAGES = """# The list.

# server: the first group.
g++
libold-dev | libnew-dev

# slow: the second group.
awscli
npm
"""
# These programs keep the state of the system in files. As on a new system, apt offers nothing before an update.
PROGRAMS = {
    "apt-cache": """[ "$1" = depends ] && exec printf 'libold-dev\\n  Depends: libold1\\nlibold1\\nperl\\n'
shift
for name; do
  version="(none)"
  grep -qsxF "$name" lists && version=1.0
  printf '%s:\\n  Installed: (none)\\n  Candidate: %s\\n' "$name" "$version"
done""",
    "apt-get": """echo "$1" >>calls
[ "$1" = update ] && exec cp offered lists
usr/sbin/policy-rc.d
[ $? = 101 ] || echo start-services >>calls
printf '%s\\n' "$@" | grep -xFf lists | sed 's/^/installed /' >>status""",
    "aws": "echo aws-cli/2.9.19",
    "dpkg-query": "cat status",
    "id": 'echo "${FAKE_UID:-1000}"',
    "sudo": 'echo sudo >>calls; FAKE_UID=0 exec "$@"',
    "systemctl": "",
}


class InstallDeps(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.guard = self.root / "usr/sbin/policy-rc.d"
        self.guard.parent.mkdir(parents=True)
        for script in (SCRIPT, SCRIPT.with_name("environment.sh")):
            shutil.copy(script, self.root)
        self.variables = {"PATH": f"{self.root}:{os.defpath}", "DPKG_ROOT": str(self.root)}
        (self.root / "packages.txt").write_text(PACKAGES)
        for name, text in PROGRAMS.items():
            (self.root / name).write_text(f'#!/bin/sh\ncd "$DPKG_ROOT"\n{text}\n')
            (self.root / name).chmod(0o755)

    def install(self, *words, offered="", status="", code=0):
        """Runs the script, and returns the packages that it has installed."""
        for name, text in (("offered", offered.replace(" ", "\n")), ("status", status), ("calls", "")):
            (self.root / name).write_text(text)
        done = subprocess.run([self.root / SCRIPT.name, *words], capture_output=True, text=True, check=False,
                              env=self.variables)
        self.assertEqual(done.returncode, code, done)
        self.output = done.stdout + done.stderr
        self.calls = (self.root / "calls").read_text().split()
        return [line.split()[1] for line in (self.root / "status").read_text().removeprefix(status).splitlines()]

    def test_the_first_alternative_on_offer_is_installed(self):
        self.assertEqual(self.install("--server", offered="g++ libnew-dev libold-dev npm"), ["g++", "libold-dev"])
        self.assertEqual(self.install("--server", offered="g++ libnew-dev npm"), ["g++", "libnew-dev"])

    def activate(self, *programs):
        self.variables["CONDA_PREFIX"] = str(self.root / "conda")
        (self.root / "conda/bin").mkdir(parents=True)
        for name in programs:
            (self.root / "conda/bin" / name).touch(0o755)

    def test_an_active_environment_replaces_the_libraries_but_not_the_other_groups(self):
        self.activate("g++", "grpc_cpp_plugin")
        self.assertEqual((self.install("--server"), self.calls), ([], []))
        self.assertEqual(self.install("--server", "--slow", offered="g++ libold-dev npm"), ["npm"])

    def test_another_environment_replaces_nothing(self):
        self.activate("g++")
        self.assertEqual(self.install("--server", offered="g++ libold-dev"), ["g++", "libold-dev"])

    def test_a_system_without_apt_is_told_about_the_environment(self):
        (self.root / "apt-get").unlink()
        for name in ("bash", "dirname", "grep", "sed", "sort"):
            (self.root / name).symlink_to(shutil.which(name))
        self.variables["PATH"] = str(self.root)
        self.install("--server", code=EXIT_UNAVAILABLE)
        self.assertIn("micromamba create --file environment.yml", self.output)

    def test_a_name_stands_for_its_whole_line(self):
        self.assertEqual(self.install("libold-dev", offered="g++ libnew-dev"), ["libnew-dev"])

    def test_a_complete_system_needs_neither_root_nor_apt(self):
        self.install(status="installed g++\ninstalled libnew-dev\ninstalled nodejs node (= 20), npm (= 10)\n")
        self.assertEqual((self.calls, self.output), ([], ""))

    def test_only_version_2_of_the_aws_cli_replaces_its_package(self):
        self.assertEqual(self.install("awscli", offered="awscli"), [])
        (self.root / "aws").write_text("#!/bin/sh\necho aws-cli/1.45.11\n")
        self.assertEqual(self.install("awscli", offered="awscli"), ["awscli"])

    def test_a_removed_package_is_installed_again(self):
        self.assertEqual(self.install("g++", offered="g++", status="config-files g++\ninstalled g++-12\n"), ["g++"])

    def test_every_package_that_is_not_on_offer_is_named(self):
        self.assertEqual(self.install(offered="g++", code=EXIT_UNAVAILABLE), [])
        self.assertIn("do not offer libold-dev or libnew-dev\n", self.output)
        self.assertIn("do not offer npm\n", self.output)

    def test_a_package_that_is_not_on_offer_leads_to_the_security_suite_or_the_environment(self):
        self.install("npm", code=EXIT_UNAVAILABLE)
        self.assertIn("bookworm-security", self.output)
        self.assertIn("micromamba create --file environment.yml", self.output)

    def test_unknown_names_are_refused(self):
        for name in ("--nothing", "libold", "|", "first", ""):
            with self.subTest(name):
                self.install(name, code=EXIT_USAGE)
                self.assertIn(f"{name} is not in scripts/packages.txt", self.output)

    def test_services_are_forbidden_only_during_the_installation(self):
        self.install("npm", offered="npm")
        self.assertEqual(self.calls, ["sudo", "update", "install"])
        self.assertFalse(self.guard.exists())

    def test_updates_cover_what_a_release_bundles_and_start_no_service(self):
        (self.root / "packages.txt").write_text(PACKAGES + "\n# stores: the third group.\nlibstore-dev\n")
        self.assertEqual(self.install("--updates", offered="libold1 libold-dev npm perl tzdata"),
                         ["libold-dev", "libold1", "tzdata"])
        self.assertEqual(self.calls, ["sudo", "update", "install"])

    def test_the_policy_of_the_administrator_is_put_back(self):
        self.guard.write_text("theirs")
        self.install("npm", offered="npm")
        self.assertEqual(self.guard.read_text(), "theirs")


if __name__ == "__main__":
    unittest.main()
