"""A client of the Kubernetes Lease API, and the real Kubernetes programs."""

import base64
import contextlib
import http.client
import json
import os
import ssl
import subprocess
import unittest
import urllib.parse
from typing import Any, Iterator

from lib import harness
from lib.cluster import Etcd

TOKEN = "holdfast/fencing-token"
PROTOBUF = "application/vnd.kubernetes.protobuf"
JSON_PATCH = "application/json-patch+json"
MERGE_PATCH = "application/merge-patch+json"
STRATEGIC_PATCH = "application/strategic-merge-patch+json"
APPLY_PATCH = "application/apply-patch+yaml"
# The Lease "pb" in the namespace "default", with the holder "me", as a Go client sends it.
PROTOBUF_LEASE = base64.b64decode(
    "azhzAAofChZjb29yZGluYXRpb24uazhzLmlvL3YxEgVMZWFzZRIhCg0KAnBiGgdkZWZhdWx0EhAKAm1lEA8iBgiAnLjYBigA")

Lease = dict[str, Any]


def lease(name: str, holder: str | None = None, seconds: int = 300, **metadata: Any) -> Lease:
    spec = {} if holder is None else {"holderIdentity": holder, "leaseDurationSeconds": seconds}
    return {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": name, **metadata},
            "spec": spec}


def with_holder(current: Lease, holder: str, **spec: Any) -> Lease:
    return {**current, "spec": {**current["spec"], "holderIdentity": holder, **spec}}


def holder_of(current: Lease) -> str:
    return str(current["spec"].get("holderIdentity", ""))


def token_of(current: Lease) -> int:
    return int(current["metadata"]["annotations"][TOKEN])


class Leases:
    """Calls one server about one namespace, or about all if that is empty. Each request has its own connection."""

    def __init__(self, address: str, namespace: str = "default", token: str = "", ca: str = "") -> None:
        self.address, self.token, self.ca = address, token, ca
        self.path = "/apis/coordination.k8s.io/v1" + (f"/namespaces/{namespace}" if namespace else "") + "/leases"

    def send(self, method: str, target: str, body: Any = None, **headers: str) -> http.client.HTTPConnection:
        connection = (http.client.HTTPSConnection(self.address, timeout=harness.DEADLINE,
                                                  context=ssl.create_default_context(cafile=self.ca))
                      if self.ca else http.client.HTTPConnection(self.address, timeout=harness.DEADLINE))
        fields = {"Content-Type": "application/json", **{key.replace("_", "-"): text for key, text in headers.items()}}
        if self.token:
            fields["Authorization"] = "Bearer " + self.token
        # A server may refuse a large body before it has been sent completely.
        with contextlib.suppress(BrokenPipeError, ConnectionResetError, ssl.SSLEOFError):
            connection.request(method, target, json.dumps(body) if isinstance(body, dict) else body, fields)
        return connection

    def call(self, method: str, rest: str = "", body: Any = None, **headers: str) -> tuple[int, Any]:
        """`rest` follows the path of the leases, unless it is a path of the API itself."""
        target = rest if rest.startswith(("/api", "/version", "/readyz")) else self.path + rest
        with contextlib.closing(self.send(method, target, body, **headers)) as connection:
            response = connection.getresponse()
            text = response.read()
        return response.status, json.loads(text) if text.startswith(b"{") else text

    def expect(self, status: int, method: str, rest: str = "", body: Any = None, **headers: str) -> Lease:
        actual, response = self.call(method, rest, body, **headers)
        if actual != status:
            raise AssertionError(f"{method} {rest}: {actual}, expected {status}: {response}")
        return dict(response)

    def get(self, name: str, status: int = 200) -> Lease:
        return self.expect(status, "GET", "/" + name)

    def create(self, new: Lease, status: int = 201) -> Lease:
        return self.expect(status, "POST", "", new)

    def update(self, changed: Lease, status: int = 200) -> Lease:
        return self.expect(status, "PUT", "/" + changed["metadata"]["name"], changed)

    def patch(self, name: str, changes: Lease, status: int = 200) -> Lease:
        return self.expect(status, "PATCH", "/" + name, changes, Content_Type=MERGE_PATCH)

    def delete(self, name: str, status: int = 200) -> Lease:
        return self.expect(status, "DELETE", "/" + name)

    def list(self, status: int = 200, **query: Any) -> Lease:
        return self.expect(status, "GET", "?" + urllib.parse.urlencode(query))

    @contextlib.contextmanager
    def watch(self, **query: Any) -> Iterator[Iterator[tuple[str, Lease]]]:
        """Yields the events, each as its type and its object, once the server has begun the watch."""
        target = self.path + "?" + urllib.parse.urlencode({"watch": "true", **query})
        with contextlib.closing(self.send("GET", target)) as connection, connection.getresponse() as response:
            if response.status != 200:
                raise AssertionError(f"watch: {response.status} {response.read()!r}")
            yield ((event["type"], event["object"]) for event in map(json.loads, response))

    def lead(self, name: str, identity: str, seconds: int = 300) -> Lease | None:
        """One attempt of an elector to take or to renew a lease."""
        status, current = self.call("GET", "/" + name)
        if status == 404:
            status, current = self.call("POST", "", lease(name, identity, seconds))
        elif status == 200 and holder_of(current) in ("", identity):
            status, current = self.call("PUT", "/" + name, with_holder(current, identity, leaseDurationSeconds=seconds))
        return current if status in (200, 201) and holder_of(current) == identity else None


def install(script: str, name: str) -> str:
    """Runs an installer of scripts/, and returns the folder `name` beside the build, which it fills only once."""
    folder = os.path.join(os.path.dirname(harness.BINARY), name)
    done = subprocess.run([os.path.join(harness.REPOSITORY, "scripts", script), folder], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    if done.returncode == 69:
        raise unittest.SkipTest(done.stdout)
    if done.returncode != 0:
        raise AssertionError(done.stdout)
    return folder


def program(name: str) -> str:
    """Returns the path of a Kubernetes program."""
    return os.path.join(install("install_conda_tools.sh", "kubernetes"), "bin", name)


def make_certificate(folder: str, name: str, address: str = "127.0.0.1") -> tuple[str, str]:
    """Returns a certificate and its key. It is its own CA, and is valid for the client `name` and for `address`."""
    certificate, key = (os.path.join(folder, name + ending) for ending in (".pem", ".key"))
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-days", "2", "-subj", "/CN=" + name, "-addext", "subjectAltName=IP:" + address, "-keyout", key,
                    "-out", certificate], check=True, capture_output=True)
    return certificate, key


class ApiServer(harness.Daemon):
    """A real kube-apiserver over an etcd of one member. It is ready when the constructor returns."""

    token = "token-of-the-cluster-admin"

    def __init__(self, folder: str, cleanups: contextlib.ExitStack, host: str = "127.0.0.1") -> None:
        binary = program("kube-apiserver")
        super().__init__(os.path.join(folder, "kube-apiserver.log"))
        etcd = Etcd(folder, 1)
        cleanups.callback(etcd.close)
        self.ca, key = make_certificate(folder, "apiserver", host)
        with open(os.path.join(folder, "tokens.csv"), "w", encoding="ascii") as tokens:
            tokens.write(f"{self.token},admin,1,system:masters\n")
        port = harness.free_port()
        self.address = f"{host}:{port}"
        self.launch([binary, f"--etcd-servers=http://{etcd.clients[0]}", f"--bind-address={host}",
                     f"--advertise-address={host}", "--endpoint-reconciler-type=none", f"--secure-port={port}",
                     "--authorization-mode=RBAC",
                     f"--tls-cert-file={self.ca}", f"--tls-private-key-file={key}", f"--token-auth-file={tokens.name}",
                     f"--service-account-key-file={self.ca}", f"--service-account-signing-key-file={key}",
                     "--service-account-issuer=https://127.0.0.1", "--service-cluster-ip-range=10.0.0.0/24"],
                    "Serving securely")
        cleanups.callback(self.kill)
        harness.wait_until(lambda: self.leases().call("GET", "/api/v1/namespaces/default")[0] == 200
                           and self.leases().call("GET", "/readyz")[0] == 200, self.logged, 4 * harness.DEADLINE)

    def leases(self, namespace: str = "default") -> Leases:
        return Leases(self.address, namespace, self.token, self.ca)


class ControllerManager(harness.Daemon):
    """A kube-controller-manager, for the sake of its elector, which is that of client-go."""

    def __init__(self, log: str, kubeconfig: str, namespace: str, *words: str) -> None:
        super().__init__(log)
        self.launch([program("kube-controller-manager"), f"--kubeconfig={kubeconfig}", "--secure-port=0",
                     "--controllers=ttl-controller", f"--leader-elect-resource-namespace={namespace}", *words],
                    "ttempting to acquire leader lease")

    def leads(self) -> bool:
        return "uccessfully acquired lease" in self.logged()
