"""etcd and Holdfast with TLS and logins everywhere, from the files that deploy/secure_cluster.py writes.

The script gives each machine an address and fixed ports. Here, all of them move to free ports of 127.0.0.1.
"""

import contextlib
import dataclasses
import functools
import http.client
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import ssl
import subprocess
import sys

from lib import harness
from lib.cluster import ELECTION_PATIENCE, Cluster, Etcd

SCRIPT = os.path.join(harness.REPOSITORY, "deploy", "secure_cluster.py")
MEMBERS = {"etcd1": "127.0.0.11", "etcd2": "127.0.0.12", "etcd3": "127.0.0.13"}
NODES = {"node1": "127.0.0.21", "node2": "127.0.0.22", "node3": "127.0.0.23"}
# The identities are `admin`, `app`, which may use only the namespace `default`, and `prometheus`.
APPLICATION = "app=default"


@functools.cache
def trusting(ca):
    return ssl.create_default_context(cafile=ca)


def request(address, ca, token, path, body=None, timeout=harness.DEADLINE):
    """Sends one request on a new connection. Returns the JSON of a 200, and None if there is a 5xx or no response."""
    with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(
            http.client.HTTPSConnection(address, timeout=timeout, context=trusting(ca))) as connection:
        connection.request("POST", path, json.dumps(body or {}),
                           {"Content-Type": "application/json", "Authorization": "Bearer " + token})
        response = connection.getresponse()
        text = response.read()
        assert response.status == 200 or response.status >= 500, f"{path}: {response.status} {text}"
        return json.loads(text) if response.status == 200 else None
    return None


class SecureEtcd(Etcd):
    """Three members, and in `files` the certificates, tokens and settings of everybody who uses them.

    The JSON gateway is off, so call() and the methods that use it do not work."""

    def __init__(self, folder):
        self.files = pathlib.Path(folder, "files")
        machines = [f"--{kind}={name}={address},127.0.0.1" for kind, named in (("etcd", MEMBERS), ("node", NODES))
                    for name, address in named.items()]
        created = self._run_script("create", "--local", "--app", APPLICATION, *machines)
        assert created.returncode == 0, created.stderr
        super().__init__(folder)

    def _run_script(self, command, *words):
        return subprocess.run([sys.executable, SCRIPT, command, self.files, *words], capture_output=True, text=True,
                              check=False)

    def read_with_real_ports(self, name):
        text = (self.files / name).read_text()
        for address, client, peer in zip(MEMBERS.values(), self.clients, self.listens):
            text = text.replace(f"{address}:2379", client).replace(f"{address}:2380", peer)
        return text

    def start(self, number):
        settings = shlex.split(self.read_with_real_ports(f"etcd/{list(MEMBERS)[number]}/etcd.env"), comments=True)
        with open(os.path.join(self.folder, f"etcd{number}.log"), "ab") as log:
            self.processes[number] = subprocess.Popen(
                [self.programs[number]], env=dict(each.split("=", 1) for each in settings), stdout=log, stderr=log)

    def etcdctl_flags(self):
        root = self.files / "etcd-root"
        return (*super().etcdctl_flags(), f"--cacert={root}/etcd-ca.pem", f"--cert={root}/etcd.pem",
                f"--key={root}/etcd.key")

    def _wait_ready(self):
        (self.files / "cluster.json").write_text(self.read_with_real_ports("cluster.json"))
        harness.wait_until(lambda: self._run_script("etcd-users").returncode == 0,
                           lambda: f"etcd has its users\n{self.logged()}", ELECTION_PATIENCE)


class Node(harness.Server):
    """A node whose run() acts as the administrator."""

    def __init__(self, folder, name, credentials, *words, env):
        self.name, self.credentials = name, credentials
        self.config = os.path.join(folder, name + ".toml")
        self.http = f"127.0.0.1:{harness.free_port()}"
        super().__init__(os.path.join(folder, name), "--config", self.config, "--http", self.http, "--audit-log",
                         os.path.join(folder, name + "-audit.log"), *words, log=os.path.join(folder, name + ".log"),
                         env=env)

    def run(self, *words, env=None, timeout=harness.DEADLINE):
        return super().run(*words, env={**self.credentials, **(env or {})}, timeout=timeout)


class SecureCluster(Cluster):
    """The nodes node1 to node3. Several clusters can share one SecureEtcd, because each has its own prefix."""

    def __init__(self, etcd, links=None, settings="", identities="", env=None):
        """The configuration file of each node gets `settings` at its beginning, and `identities` at its end."""
        self.settings, self.identities, self.env = settings, identities, env
        self.generation = 0
        self.ca = str(etcd.files / "clients/admin/api-ca.pem")
        self.faulty = None  # The number of the node that is killed, frozen or cut off.
        super().__init__(links=links, shared_etcd=etcd)

    def token_file(self, identity):
        return str(self.etcd.files / "clients" / identity / "token")

    def token(self, identity):
        return pathlib.Path(self.token_file(identity)).read_text().strip()

    def access(self):
        return dataclasses.replace(super().access(), ca=self.ca, token=self.token("admin"), etcd_prefix=self._prefix())

    def _prefix(self):
        return f"/holdfast/{os.path.basename(self.folder)}-{self.generation}"

    def _write_configuration(self, name):
        text, prefix = self.etcd.read_with_real_ports(f"nodes/{name}/holdfast.toml"), 'prefix = "/holdfast'
        assert text.count(prefix) == 1, text
        text = text.replace(prefix, f'prefix = "{self._prefix()}')
        # No log begins beside the backups of another one.
        text = re.sub(r"(?m)^backup\.dir = .*", f'backup.dir = "{self.folder}/backups-{self.generation}/{name}"', text)
        pathlib.Path(self.folder, name + ".toml").write_text(self.settings + text + self.identities)

    def _start_node(self, number, *words):
        name = list(NODES)[number]
        self._write_configuration(name)
        credentials = {"HOLDFAST_CA": self.ca, "HOLDFAST_TOKEN_FILE": self.token_file("admin")}
        return Node(self.folder, name, credentials, *words, env=self.env)

    def status(self, number):
        if number == self.faulty:
            return None
        return request(self.nodes[number].address, self.ca, self.token("admin"), "/v1/status", timeout=2)

    def healthy_nodes(self):
        return [node for number, node in enumerate(self.nodes) if number != self.faulty]

    def lose_all_data(self):
        """Leaves the nodes stopped, without data or backups, and with a prefix under which etcd has nothing."""
        self.generation += 1
        for node in self.nodes:
            node.kill()
            shutil.rmtree(node.data_dir)
            self._write_configuration(node.name)

    def kill(self, number):
        self.faulty = number
        self.nodes[number].kill()

    def freeze(self, number):
        self.faulty = number
        harness.pause(self.nodes[number].process)

    def _links_of(self, number):
        others = [other for other in range(len(self.nodes)) if other != number]
        return [*self.store_links[number], *(self.peer_links[number][other] for other in others),
                *(self.peer_links[other][number] for other in others)]

    def cut_off(self, number):
        """Drops all that passes between the node and etcd or another node. Clients still reach it."""
        self.faulty = number
        for link in self._links_of(number):
            self.links.deafen(link, "in", "out")

    def heal(self):
        """Ends whichever fault there is."""
        node = self.nodes[self.faulty]
        for link in self._links_of(self.faulty):
            self.links.heal(link)
        if node.process.poll() is None:
            node.process.send_signal(signal.SIGCONT)
        else:
            node.start()
        self.faulty = None
