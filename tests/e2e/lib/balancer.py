"""HAProxy in front of a SecureCluster, with the unchanged configurations of examples/haproxy."""

import collections
import csv
import os
import pathlib
import re
import shutil
import socket
import subprocess

from lib import harness
from lib.kubernetes import make_certificate

EXAMPLES = os.path.join(harness.REPOSITORY, "examples", "haproxy")


class Balancer(harness.Daemon):
    """`mode` is "tcp" or "proxy". Clients use `address` and trust `ca`. All nodes get traffic when the constructor
    returns."""

    def __init__(self, mode, cluster):
        super().__init__(os.path.join(cluster.folder, "haproxy.log"))
        self.mode, self.names = mode, [node.name for node in cluster.nodes]
        self.socket = os.path.join(cluster.folder, "haproxy.sock")
        self.port = harness.free_port()
        self.address = f"127.0.0.1:{self.port}"
        env = {"LISTEN": self.address, "NODE_CA": cluster.ca, "ADMIN_SOCKET": self.socket}
        for node in cluster.nodes:
            env.update({node.name.upper(): node.address, node.name.upper() + "_NAME": getattr(node, "host", node.name)})
        if mode == "tcp":
            self.backends, self.ca = ("main",), cluster.ca
        else:
            # Clients trust only the proxy's own certificate, so they cannot be talking to a node.
            self.ca, key = make_certificate(cluster.folder, "proxy")
            both = pathlib.Path(cluster.folder, "proxy-with-key.pem")
            both.write_text(pathlib.Path(self.ca).read_text() + pathlib.Path(key).read_text())
            self.backends, env["CERTIFICATE_AND_KEY"] = ("main", "grpc"), str(both)
        program = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")
        assert program, "haproxy is missing: run ./dev deps"
        self.launch([program, "-db", "-f", os.path.join(EXAMPLES, mode + ".cfg")], None, env)
        with harness.undone_if_it_fails(self.kill):
            harness.wait_until(self._is_serving, lambda: f"HAProxy serves\n{self.logged()}")

    def _is_serving(self):
        assert self.process.poll() is None, self.logged()
        try:
            # A node that has not been checked yet has a status such as "UP 1/2".
            return [row["svname"] for row in self._servers()
                    if row["pxname"] == "main" and row["status"] == "UP"] == self.names
        except (FileNotFoundError, ConnectionRefusedError):
            return False

    def _command(self, line):
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(harness.DEADLINE)
            connection.connect(self.socket)
            connection.sendall(line.encode() + b"\n")
            with connection.makefile() as response:
                return response.read()

    def _servers(self):
        rows = csv.DictReader(self._command("show stat").removeprefix("# ").splitlines())
        return [row for row in rows if row["svname"] in self.names]

    def ready_nodes(self):
        """Returns the names of the nodes that pass their health checks."""
        return [row["svname"] for row in self._servers() if row["pxname"] == "main" and row["status"].startswith("UP")]

    def send_only_to(self, *names):
        """Chooses the nodes for new connections, or at the proxy for new requests. What is open stays where it is."""
        # The chosen nodes come first, so that there is no moment without one.
        changes = [f"set weight {backend}/{name} {int(name in names)}"
                   for name in sorted(self.names, key=lambda name: name not in names) for backend in self.backends]
        response = self._command(";".join(changes))
        assert not response.strip(), response

    def nodes_by_process(self):
        """Maps process IDs to the nodes at which each has a connection, or at the proxy a pending request."""
        sockets = subprocess.run(["ss", "-Htnp", f"dport = :{self.port}"],
                                 capture_output=True, text=True, check=True).stdout
        owners = dict(re.findall(r"127\.0\.0\.1\]?:(\d+) .*?pid=(\d+)", sockets))
        nodes = collections.defaultdict(set)
        for port, name in re.findall(r"src=127\.0\.0\.1:(\d+) .*? srv=(node\d)", self._command("show sess")):
            nodes[int(owners.get(port, 0))].add(name)
        return nodes
