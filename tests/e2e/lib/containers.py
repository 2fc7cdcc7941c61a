"""Runs real containers with runc, in a private network that has a DNS server. No daemon or registry is involved."""

import contextlib
import ctypes
import json
import os
import pathlib
import subprocess
import unittest
import uuid

from lib import harness
from lib.release import MACHINE, VERSION, module_folder, only, output_of

GATEWAY = "10.77.0.1"


def require_root():
    if os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "--net", "true"], check=False).returncode != 0:
        raise unittest.SkipTest("there are no networks of one's own")


def make_certificates(folder, names):
    """Writes ca.crt, and a tls.crt with its tls.key that is valid for servers and clients with these DNS names."""
    folder.mkdir(parents=True, exist_ok=True)
    request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    output_of(*request, "-subj", "/CN=test CA", "-keyout", "ca.key", "-out", "ca.crt", cwd=folder)
    output_of(*request, "-subj", "/CN=test", "-keyout", "tls.key", "-out", "tls.crt", "-CA", "ca.crt", "-CAkey",
              "ca.key", "-addext", "basicConstraints=CA:FALSE", "-addext", "extendedKeyUsage=serverAuth,clientAuth",
              "-addext", "subjectAltName=" + ",".join("DNS:" + name for name in names), cwd=folder)
    (folder / "ca.key").unlink()
    (folder / "tls.key").chmod(0o644)
    return folder


def etcdctl_flags(address, certificate, key):
    """The test cannot resolve the names that the certificate of a container's etcd has."""
    return (f"--endpoints=https://{address}", f"--cert={certificate}", f"--key={key}", "--insecure-skip-tls-verify")


class Image:
    """The image of a release, unpacked by umoci, which verifies every digest. Create it in setUpModule()."""

    def __init__(self, release):
        require_root()
        self.archive = only(release, f"*-{MACHINE}.oci.tar")
        folder = module_folder()
        output_of("tar", "-xf", self.archive, "-C", folder)
        output_of("umoci", "raw", "unpack", "--image", f"{folder}:{VERSION}", folder / "root")
        self.root = folder / "root"
        self.root.chmod(0o755)
        # The tools of the OCI would drop the health check from their copy of the configuration.
        self.config = json.loads(output_of("skopeo", "inspect", "--config", "--raw", f"oci-archive:{self.archive}"))[
            "config"]


class Namespace:
    """A network namespace that lasts as long as the test."""

    def __init__(self, case):
        self.holder = case.enterContext(subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "ip link set lo up && echo && exec cat"], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE))
        self.holder.stdout.readline()
        self.path = f"/proc/{self.holder.pid}/ns/net"

    def enter(self, *words):
        """Returns the words that run a command of this machine in the namespace."""
        return ["nsenter", f"--net={self.path}", *words]

    @contextlib.contextmanager
    def entered(self):
        """Moves this thread into the namespace, with the threads and processes that it starts meanwhile."""
        def switch_to(file):
            if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), 0) != 0:
                raise OSError(ctypes.get_errno(), f"cannot enter {file.name}")

        with open("/proc/thread-self/ns/net", "rb") as outside, open(self.path, "rb") as inside:
            switch_to(inside)
            try:
                yield
            finally:
                switch_to(outside)

    def configure(self, *commands):
        output_of(*self.enter("ip", "-batch", "-"), input="\n".join(commands))


class Network(Namespace):
    """A bridge with the address GATEWAY, which leads nowhere else. `names` maps DNS names to addresses."""

    def __init__(self, case, names, search=""):
        require_root()
        super().__init__(case)
        self.case = case
        # Without a MAC address of its own, a bridge takes the lowest one of its ports. A new host could then change it,
        # and the other hosts would not reach the DNS server until their ARP entries have expired.
        self.configure("link add hub address 02:00:00:00:00:01 type bridge", f"addr add {GATEWAY}/24 dev hub",
                       "link set hub up")
        self.resolver = pathlib.Path(case.path("resolv.conf"))
        self.resolver.write_text(f"nameserver {GATEWAY}\n" + (search and f"search {search}\noptions ndots:5\n"))
        self.names, self.dns = {}, harness.Daemon(case.path("dnsmasq.log"))
        self.publish(names)
        case.addCleanup(self.dns.kill)

    def publish(self, names):
        """Adds these names to the DNS server, or changes their addresses."""
        self.names.update(names)
        if self.dns.process:
            self.dns.kill()
        records = [f"--host-record={name},{address}" for name, address in self.names.items()]
        self.dns.launch(self.enter("dnsmasq", "--no-daemon", "--conf-file=", "--no-resolv", "--no-hosts",
                                   "--address=/#/", *records), "started")

    def add_host(self, address):
        host, link = Namespace(self.case), "host" + address.rpartition(".")[2]
        self.configure(f"link add {link} type veth peer name eth0 netns {host.holder.pid}",
                       f"link set {link} master hub up")
        host.configure(f"addr add {address}/24 dev eth0", "link set eth0 up")
        host.mounts = {"/etc/resolv.conf": (self.resolver, "ro")}
        return host


class Container(harness.Daemon):
    """One process with a read-only root, no /tmp unless it is mounted, and only the given capabilities.

    `mounts` maps paths in the container to a path of this machine and "ro" or "rw". `host` comes from
    Network.add_host(). Without it, the container has only its own loopback.
    """

    def __init__(self, case, root, words, *, env, user="7420:7420", mounts=None, host=None, capabilities=(),
                 hostname="container"):
        require_root()
        self.name = "holdfast-test-" + uuid.uuid4().hex
        self.bundle = pathlib.Path(case.path(self.name))
        self.bundle.mkdir()
        super().__init__(str(self.bundle / "log"))
        self.runc = ["runc", "--root", str(self.bundle / "state")]
        output_of("runc", "spec", cwd=self.bundle)
        spec = json.loads((self.bundle / "config.json").read_text())
        uid, gid = map(int, user.split(":"))
        spec["root"] = {"path": str(root), "readonly": True}
        spec["hostname"] = hostname
        spec["process"].update(
            terminal=False, args=list(words), env=list(env), user={"uid": uid, "gid": gid}, rlimits=[],
            capabilities=dict.fromkeys(("bounding", "effective", "permitted"), list(capabilities)))
        spec["mounts"] += [{"destination": path, "type": "bind", "source": str(source), "options": ["rbind", mode]}
                           for path, (source, mode) in {**(mounts or {}), **(host.mounts if host else {})}.items()]
        for namespace in spec["linux"]["namespaces"]:
            if host and namespace["type"] == "network":
                namespace["path"] = host.path
        (self.bundle / "config.json").write_text(json.dumps(spec))
        case.addCleanup(self.kill)

    def start(self, ready=None):
        """Returns when the process has printed the text `ready`."""
        self.launch([*self.runc, "run", "--bundle", self.bundle, self.name], ready)
        return self

    def finish(self, timeout=harness.DEADLINE):
        """Runs the process to its end, and returns its exit code."""
        return self.start().process.wait(timeout)

    def kill(self):
        # runc forwards other signals to the container, but it cannot forward SIGKILL.
        subprocess.run([*self.runc, "delete", "--force", self.name], capture_output=True, check=False)
        if self.process:
            super().kill()

    def execute(self, *words):
        done = subprocess.run([*self.runc, "exec", self.name, *words], stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=2 * harness.DEADLINE, check=False)
        return harness.Answer(done.returncode, done.stdout, done.stderr)

    def output(self, *words):
        """Returns the standard output of a further command in the container, which must succeed."""
        answer = self.execute(*words)
        if answer.code != 0:
            raise AssertionError(f"{words}: {answer}\n{self.logged()}")
        return answer.out
