"""Provides the files of a release to the tests of packaging."""

import hashlib
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import tomllib
import unittest

from lib import harness

CHECKOUT = pathlib.Path(harness.REPOSITORY)
VERSION = re.search(r"project\(holdfast VERSION (\S+)", (CHECKOUT / "CMakeLists.txt").read_text("utf-8"))[1]
PROGRAMS = ("holdfast", "holdfast-bench", "holdfast-dynamodb", "holdfast-orders")
MACHINE = os.uname().machine  # A release can also have the files of another one.
ETCD = "holdfast-etcd-3.5"
ETCD_RECORD = tomllib.loads((CHECKOUT / "scripts/release/etcd.toml").read_text("utf-8"))


def output_of(*words, **options):
    """Returns everything that a command prints. The command must succeed."""
    done = subprocess.run(words, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, **options)
    if done.returncode != 0:
        raise AssertionError(f"{shlex.join(map(str, words))}: exit {done.returncode}\n{done.stdout}")
    return done.stdout


def identity_of(program):
    """Returns the version and the commit of a program. Between two releases, only the commit tells programs apart."""
    return re.fullmatch(r"holdfast (\S+) \(commit (\S+)\)\n", output_of(program, "--version")).groups()


def module_folder():
    """Returns a folder that is removed when the tests of the module have run."""
    return pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="holdfast-release-")))


def files(*parts):
    """Returns a folder that has at least these parts of a release. Call it in setUpModule().

    That is the folder in HOLDFAST_RELEASE, which `./dev release --test` sets. Otherwise the parts are made from the
    build that is being tested.
    """
    if given := os.environ.get("HOLDFAST_RELEASE"):
        return pathlib.Path(given).resolve()
    folder = module_folder() / "release"
    output_of(sys.executable, CHECKOUT / "scripts/make_release.py", os.path.dirname(harness.BINARY), folder,
              "--allow-outdated", "--only", *parts)
    return folder


def only(folder, pattern):
    path, = folder.glob(pattern)
    return path


def sha256_of(path):
    return hashlib.sha256(pathlib.Path(path).read_bytes()).hexdigest()


def check_etcd(case, program, printed, version):
    """Checks the unmodified etcd of an artifact, given the output of its --version and the version that it should have.

    That is the recorded one, unless Debian has removed it from its suites or the release was made with --etcd.
    """
    case.assertRegex(printed, r"^etcd Version: 3\.5\.([2-9]\d|\d{3})\n")
    case.assertIn(printed.split()[2], version)
    if version == ETCD_RECORD["version"]:
        case.assertIn(sha256_of(program), ETCD_RECORD["sha256"].values())
    else:
        print(f"This release has etcd {version}, and not the recorded {ETCD_RECORD['version']}.")
    if "HOLDFAST_RELEASE" not in os.environ:
        case.assertEqual(sha256_of(program), sha256_of(harness.etcd_folder("3.5") + "/etcd"))


def check_bundled_etcd(case, prefix, printed, sbom):
    """Checks the etcd below the prefix of a tarball or an image, with its licence and its entries in the SBOM."""
    document = json.loads(sbom.read_text("utf-8"))
    components = {one.get("bom-ref"): one for one in document["components"]}
    etcd, = (one for one in components.values() if one["name"] == "etcd")
    program = prefix / "lib/holdfast/programs" / ETCD
    check_etcd(case, program, printed, etcd["version"])
    case.assertEqual(etcd["hashes"], [{"alg": "SHA-256", "content": sha256_of(program)}])
    uses = {one["ref"]: one["dependsOn"] for one in document["dependencies"]}
    case.assertIn(etcd["bom-ref"], uses["holdfast"])
    modules = [f"{components[ref]['name']}={components[ref]['version']}" for ref in uses[etcd["bom-ref"]]]
    case.assertIn("bbolt", " ".join(modules))
    licences = prefix / "share/doc/holdfast/licenses"
    case.assertEqual((licences / "etcd-modules.txt").read_text("utf-8").partition("\n\n")[2].split(), modules)
    case.assertIn("The etcd Authors", (licences / "etcd.txt").read_text("utf-8"))
    case.assertIn(etcd["properties"][0]["value"], (licences / "README").read_text("utf-8").splitlines())


def yaml_documents(text):
    # Debian's Python has Debian's YAML parser.
    convert = "import json, sys, yaml; json.dump(list(filter(None, yaml.safe_load_all(sys.stdin))), sys.stdout)"
    return json.loads(output_of("/usr/bin/python3", "-c", convert, input=text))
