"""The cluster as people deploy it: three nodes over three etcd members, with TLS and logins, behind one address."""

import atexit
import functools
import glob
import http.client
import os
import shutil
import tempfile
import threading

from clients import deployments
from clients import drivers
from lib import ageing
from lib import harness
from lib import secure
from lib.balancer import Balancer

LIBRARIES = {"python": drivers.build_python, "typescript": drivers.build_typescript, "go": drivers.build_go,
             "cpp": drivers.build_cpp}
STARTING_ETCD = threading.Lock()


@functools.cache
def _start_etcd():
    folder = tempfile.mkdtemp(prefix="holdfast-etcd-")
    atexit.register(shutil.rmtree, folder)
    etcd = secure.SecureEtcd(folder)
    atexit.register(etcd.close)
    return etcd


def shared_etcd():
    """Returns the etcd of this test process. It gets no faults, so all clusters can use it at once."""
    with STARTING_ETCD:
        return _start_etcd()


def keep_logs(name, *folders):
    """Copies the logs in these folders to a place beside the program, and returns that place."""
    target = os.path.join(os.path.dirname(harness.BINARY), "deployed-logs", name)
    shutil.rmtree(target, ignore_errors=True)
    os.makedirs(target)
    for folder in (*folders, shared_etcd().folder):
        for log in glob.glob(os.path.join(folder, "*.log")):
            shutil.copy(log, target)
    return target


class BehindBalancer(deployments.Deployment):
    """Clients get the balancer's address and the identity `app`. The test itself reaches the nodes directly."""

    mode = None  # Of the Balancer.
    settings = ""
    identities = ""

    def start_service(self, env=None, links=None):
        self.machine_env = env  # A restore runs on a node's machine, and so with its clock.
        self.cluster = secure.SecureCluster(shared_etcd(), links, self.settings, self.identities, env)
        self.case.addCleanup(self.cluster.close)
        self.admin_token = self.cluster.token("admin")
        self.balancer = Balancer(self.mode, self.cluster)
        self.case.addCleanup(self.balancer.kill)
        token_file = self.cluster.token_file("app")
        self.env.update(HOLDFAST_ENDPOINTS=self.balancer.address, HOLDFAST_CA=self.balancer.ca,
                        HOLDFAST_TOKEN_FILE=token_file)
        self.agent_options = ("--ca", self.balancer.ca, "--token-file", token_file)
        return self.balancer.address

    def live_servers(self):
        return self.cluster.healthy_nodes()

    def connect(self, address):
        return http.client.HTTPSConnection(address, timeout=2 * harness.DEADLINE,
                                           context=secure.trusting(self.cluster.ca))

    def fault_backup(self, node=None):
        node = node or self.live_servers()[0]
        answer = harness.run("backup", node.data_dir, self.case.path("backup"), "--config", node.config)
        assert answer.code == 0, answer

    def fault_restore(self):
        """Follows docs/operating/backup.md, with nothing left but the backup."""
        self.cluster.lose_all_data()
        first = self.cluster.nodes[0]
        answer = harness.run("restore", self.case.path("backup"), first.data_dir, "--config", first.config,
                             env=self.machine_env)
        assert answer.code == 0, answer
        for node in self.cluster.nodes:
            node.start()


class Fixture(BehindBalancer):
    """The deployment with default settings, and with nothing between the clients and the balancer."""

    def __init__(self, case, mode, links=None):
        super().__init__(case)
        self.mode = mode
        self.start_service(links=links)


class AgedFixture(Fixture):
    """The same after lib/ageing.py. A restore must bring the aged data back."""

    settings = 'snapshot_bytes = "1MiB"\n'

    def __init__(self, case, mode, links=None):
        super().__init__(case, mode, links)
        self.facts = ageing.age(self.cluster)

    def fault_restore(self):
        super().fault_restore()
        self.facts.check(self.cluster, recovered=True)
