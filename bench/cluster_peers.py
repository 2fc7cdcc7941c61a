#!/usr/bin/env python3
"""Holdfast over three etcd members against other replicated locks, in one run: etcd's own on the
same cluster, ZooKeeper on three servers, Redlock over five durable Redis.

usage: bench/cluster_peers.py HOLDFAST [options of `holdfast bench peers`]

Starts three etcd members and three nodes on loopback, `holdfast bench peers` the other servers. All
clients go to the leader: Holdfast's, etcd's, ZooKeeper's. `--zookeeper ''` and `--redlock ''` leave
these out. For the row `https`, three more nodes with TLS use the same etcd. The CPU time of a
Holdfast row is that of all nodes and etcd members. Standard library only.
"""

import argparse
import contextlib
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))

from lib import cluster as clusters  # noqa: E402
from lib import harness  # noqa: E402
from lib.kubernetes import make_certificate  # noqa: E402


PEERS = {"--redis": "", "--postgres": "", "--zookeeper": "/usr/share/java/zookeeper.jar",
         "--redlock": "redis-server"}


def defaults(words, work_dir):
    """Options that the caller has not given. All servers keep their data on one disk."""
    named = {word.partition("=")[0] for word in words}
    return [word for option, value in {**PEERS, "--work-dir": work_dir}.items()
            if option not in named for word in (option, value)]


def port_of(address):
    return address.rpartition(":")[2]


def wants_https(words):
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--modes", action="append")
    return "https" in ",".join(parser.parse_known_args(words)[0].modes or ["https"]).split(",")


class TlsCluster(clusters.Cluster):
    """Three nodes that require TLS, over the etcd of another cluster."""

    def __init__(self, beside):
        self.ca, key = make_certificate(beside.folder, "server")
        super().__init__("--set", "etcd.prefix=/holdfast-tls", "--set", f"tls.cert={self.ca}",
                         "--set", f"tls.key={key}", shared_etcd=beside.etcd)

    def status(self, number):
        answer = self.nodes[number].run("status", "-o", "json", "--timeout", "500ms", "--ca", self.ca)
        return answer.json if answer.code == 0 else None


def pids_of(processes):
    return ",".join(str(process.pid) for process in processes)


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    harness.BINARY, given = os.path.abspath(sys.argv[1]), sys.argv[2:]
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(contextlib.closing(clusters.Cluster(etcd_words=clusters.QUICK_ELECTIONS)))
        words, nodes, members = defaults(given, cluster.folder), list(cluster.nodes), cluster.etcd.processes
        if wants_https(given):
            secure = stack.enter_context(contextlib.closing(TlsCluster(cluster)))
            words += ["--running-https", port_of(secure.nodes[secure.wait_leader()].address),
                      "--running-ca", secure.ca]
            nodes += secure.nodes
        leader = cluster.nodes[cluster.wait_leader()]
        return subprocess.run(
            [harness.BINARY, "bench", "peers", *words,
             "--running-etcd", port_of(cluster.etcd.clients[cluster.etcd.leader()]),
             "--running-holdfast", port_of(leader.address), "--running-resp", port_of(leader.resp),
             "--running-etcd-pids", pids_of(members),
             "--running-holdfast-pids", pids_of(members + [node.process for node in nodes]),
             *given], check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
