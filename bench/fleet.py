#!/usr/bin/env python3
"""Runs `holdfast bench capacity --fleet` with the built-in generator, the Go library, or etcd's Go client.

usage: bench/fleet.py HOLDFAST [--clients generated|go|etcd] [--library COMMIT] --fleet N [OPTION ...]

With `--clients go`, the holders are real clients of clients/go, from the working tree or from the commit that --library
names. With `--clients etcd`, each has a session and a mutex in the cluster's etcd, over mutual TLS. Both run in
bench/clients/fleet.go. All other options go to `holdfast bench capacity`, for example:

    ./dev bench fleet --fleet 20000 --trials kill,freeze,restart --times 3
    ./dev bench fleet --fleet 5000 --balancer
    ./dev bench fleet --fleet 8000 --clients go --library f121e129 --server OLD/holdfast
    ./dev bench fleet --fleet 8000 --clients etcd
"""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


def build_generator(folder: str, commit: str | None) -> str:
    """Debian's copy of etcd's client is not a module, so this builds in GOPATH mode."""
    library = os.path.join(folder, "src", "example.com", "holdfast")
    if commit is None:
        shutil.copytree(os.path.join(ROOT, "clients", "go"), library)
    else:
        os.makedirs(library)
        archive = subprocess.check_output(["git", "archive", f"{commit}:clients/go"], cwd=ROOT)
        subprocess.run(["tar", "-x", "-C", library], input=archive, check=True)
    program, source = os.path.join(folder, "fleet"), os.path.join(ROOT, "bench", "clients", "fleet.go")
    environment = {**os.environ, "GO111MODULE": "off", "GOPATH": f"{folder}:/usr/share/gocode"}
    for words in (["vet", source], ["build", "-o", program, source]):
        subprocess.run(["go", *words], cwd=folder, env=environment, check=True)
    return program


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     allow_abbrev=False)
    parser.add_argument("holdfast")
    parser.add_argument("--fleet", required=True)
    parser.add_argument("--clients", choices=["generated", "go", "etcd"], default="generated")
    parser.add_argument("--library", metavar="COMMIT")
    arguments, options = parser.parse_known_args()
    if arguments.library is not None and arguments.clients != "go":
        parser.error("--library needs --clients go")
    with tempfile.TemporaryDirectory() as folder:
        if arguments.clients != "generated":
            options += ["--generator", build_generator(folder, arguments.library)]
        if arguments.clients == "etcd":
            options.append("--etcd-peer")
        return subprocess.call([arguments.holdfast, "bench", "capacity", "--fleet", arguments.fleet, *options])


if __name__ == "__main__":
    sys.exit(main())
