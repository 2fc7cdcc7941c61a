"""Provides the files of a release to the tests of packaging."""

import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import unittest

from lib import harness

CHECKOUT = pathlib.Path(harness.REPOSITORY)
VERSION = re.search(r"project\(holdfast VERSION (\S+)", (CHECKOUT / "CMakeLists.txt").read_text("utf-8"))[1]
PROGRAMS = ("holdfast", "holdfast-bench", "holdfast-dynamodb", "holdfast-orders")


def output_of(*words, **options):
    """Returns everything that a command prints. The command must succeed."""
    done = subprocess.run(words, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, **options)
    if done.returncode != 0:
        raise AssertionError(f"{shlex.join(map(str, words))}: exit {done.returncode}\n{done.stdout}")
    return done.stdout


def identity_of(program):
    """Returns the version and the commit of a program. Until the next release, only the commit tells two apart."""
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
              "--only", *parts)
    return folder


def only(folder, pattern):
    path, = folder.glob(pattern)
    return path


def yaml_documents(text):
    # Debian's Python has Debian's YAML parser.
    convert = "import json, sys, yaml; json.dump(list(filter(None, yaml.safe_load_all(sys.stdin))), sys.stdout)"
    return json.loads(output_of("/usr/bin/python3", "-c", convert, input=text))
