"""Holdfast beside a real kube-apiserver: the same requests get the same responses, and a proxy combines the two."""

import contextlib
import os
import shutil
import tempfile

from lib import harness
from lib import inspection
from lib import kubernetes
from lib.kubernetes import Leases, lease, with_holder

OTHER_UID = "11111111-1111-1111-1111-111111111111"
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json"
# Their values are not expected to be equal, but both servers must send them.
OPAQUE = {"uid", "resourceVersion", "creationTimestamp", "continue", "message"}
# Only one of the servers has these. docs/reference/kubernetes.md lists them.
ONE_SIDED = {"managedFields", "remainingItemCount", "storageVersionHash", kubernetes.TOKEN}


def comparable(value):
    if isinstance(value, (list, tuple)):
        return [comparable(item) for item in value]
    if not isinstance(value, dict):
        return value
    members = {key: "..." if key in OPAQUE else comparable(item) for key, item in value.items() if key not in ONE_SIDED}
    return {key: item for key, item in members.items() if item != {} or key not in ("annotations", "details")}


def converse(leases, missing):
    """Yields a name and a response for each request. `missing` is a client of a namespace that does not exist."""
    yield "get of a missing lease", leases.call("GET", "/a")
    yield "get of an invalid name", leases.call("GET", "/A_b")
    owner = {"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": OTHER_UID, "controller": True}
    new = lease("a", "x", labels={"app": "web"}, annotations={"note": "\N{SNOWMAN}"}, ownerReferences=[owner],
                creationTimestamp=None)
    status, first = leases.call("POST", "", with_holder(new, "x", renewTime="2026-12-01T10:00:00.000000+02:00", odd=1))
    yield "create", (status, first)
    yield "create again", leases.call("POST", "", new)
    yield "create in protobuf", leases.call("POST", "", kubernetes.PROTOBUF_LEASE, Content_Type=kubernetes.PROTOBUF)
    yield "create without a spec", leases.call("POST", "", {"metadata": {"name": "b"}})
    yield "create by an update", leases.call("PUT", "/c", lease("c", resourceVersion="5"))
    yield "renew", leases.call("PUT", "/a", with_holder(first, "x", renewTime="2026-12-01T10:00:02.123456Z"))
    yield "release", leases.call("PUT", "/a", with_holder(leases.get("a"), "", leaseDurationSeconds=1))
    yield "take over", leases.call("PUT", "/a", with_holder(leases.get("a"), "y", leaseDurationSeconds=300,
                                                            leaseTransitions=1))
    current = leases.get("a")["metadata"]["resourceVersion"]
    for name, method, rest, body in (
            ("stale version", "PUT", "/a", first),
            ("missing version", "PUT", "/a", lease("a")),
            ("other uid", "PUT", "/a", lease("a", resourceVersion=current, uid=OTHER_UID)),
            ("uid of a missing lease", "PUT", "/d", lease("d", resourceVersion=current, uid=OTHER_UID)),
            ("other name", "PUT", "/a", lease("b")),
            ("other namespace", "POST", "", lease("d", namespace="other")),
            ("other kind", "POST", "", {**lease("d"), "kind": "Pod", "apiVersion": "v1"}),
            ("no name", "POST", "", {}),
            ("invalid name", "POST", "", lease("A_b")),
            ("invalid numbers", "POST", "", with_holder(lease("d", "x", 0), "x", leaseTransitions=-1)),
            ("invalid label", "POST", "", lease("d", labels={"a b": "c d"})),
            ("invalid annotation", "POST", "", lease("d", annotations={"a b": "c"})),
            ("invalid type", "POST", "", lease("d", ["x"])),
            ("invalid time", "POST", "", with_holder(lease("d"), "x", renewTime="noon")),
            ("cut JSON", "POST", "", b"{"),
            ("empty body", "POST", "", b""),
            ("array", "POST", "", b"[]"),
            ("oversized body", "POST", "", b" " * 3_200_000 if leases.ca else b" " * 70_000),
            ("post to a lease", "POST", "/a", new),
            ("put to the list", "PUT", "", new),
            ("subresource", "GET", "/a/status", None),
            ("list", "GET", "", None),
            ("first page", "GET", "?limit=1", None),
            ("by label", "GET", "?labelSelector=app+in+(web,db)", None),
            ("by name", "GET", "?fieldSelector=metadata.name%3Db", None),
            ("invalid limit", "GET", "?limit=x", None),
            ("invalid continue", "GET", "?continue=x", None),
            ("invalid selector", "GET", "?labelSelector=a%3D%3D%3D", None),
            ("unknown field selector", "GET", "?fieldSelector=spec.x%3D1", None),
            ("group", "GET", "/apis/coordination.k8s.io", None)):
        yield name, leases.call(method, rest, body)
    second_owner = {**owner, "name": "q", "uid": OTHER_UID.replace("1", "2"), "controller": False}
    for name, content_type, rest, body in (
            ("apply to a missing lease", kubernetes.APPLY_PATCH, "/p", lease("p", "x", ownerReferences=[owner])),
            ("apply", kubernetes.APPLY_PATCH, "/p", lease("p", "x", 200, ownerReferences=[owner], labels={"a": "b"})),
            ("merge", kubernetes.MERGE_PATCH, "/p", {"metadata": {"labels": {"a": None, "c": "d"}}}),
            ("strategic", kubernetes.STRATEGIC_PATCH, "/p", {"metadata": {
                "labels": {"$patch": "replace", "e": "f"},
                "ownerReferences": [second_owner, {"uid": OTHER_UID, "$patch": "delete"}]}}),
            ("operations", kubernetes.JSON_PATCH, "/p", b'[{"op":"add","path":"/spec/leaseTransitions","value":3}]'),
            ("failed test", kubernetes.JSON_PATCH, "/p", b'[{"op":"test","path":"/kind","value":"Pod"}]'),
            ("stale version", kubernetes.MERGE_PATCH, "/p", {"metadata": {"resourceVersion": "1"}}),
            ("invalid result", kubernetes.MERGE_PATCH, "/p", {"spec": {"leaseDurationSeconds": 0}}),
            ("cut JSON", kubernetes.MERGE_PATCH, "/p", b"{"),
            ("missing lease", kubernetes.MERGE_PATCH, "/none", {}),
            ("content type", "application/json", "/p", {})):
        yield "patch: " + name, leases.call("PATCH", rest + "?fieldManager=test", body, Content_Type=content_type)
    yield "content type", leases.call("POST", "", new, Content_Type="text/plain")
    for body in (b"junk", b"k8s\0\xff\xff", kubernetes.PROTOBUF_LEASE[:-3]):
        yield f"protobuf {body!r}", leases.call("POST", "", body, Content_Type=kubernetes.PROTOBUF)
    table = leases.call("GET", "/a", Accept=TABLE)[1]
    yield "table", ([column["name"] for column in table["columnDefinitions"] if column["priority"] == 0],
                    table["rows"][0]["cells"][:2], table["rows"][0]["object"])
    status, failure = leases.call("DELETE", "/a", {"preconditions": {"resourceVersion": "1"}})
    yield "stale deletion", (status, failure["reason"])
    yield "delete", leases.call("DELETE", "/a")
    yield "delete again", leases.call("DELETE", "/a")
    with leases.watch(resourceVersion=first["metadata"]["resourceVersion"], fieldSelector="metadata.name=a") as events:
        yield "watch", [next(events) for _ in range(4)]
    for method, rest, body in (("POST", "", new), ("GET", "", None), ("GET", "/a", None), ("DELETE", "/a", None)):
        yield f"{method} {rest} in a missing namespace", missing.call(method, rest, body)
    yield "wrong token", Leases(leases.address, token="wrong", ca=leases.ca).call("GET", "/a")


class BesideAnApiServer(inspection.TestCase):
    @classmethod
    def setUpClass(cls):
        cleanups = contextlib.ExitStack()
        cls.addClassCleanup(cleanups.close)
        cls.api = kubernetes.ApiServer(cleanups.enter_context(tempfile.TemporaryDirectory()), cleanups)

    def test_the_responses_are_the_same(self):
        service = self.server(*self.identities(east=""))
        ours = converse(*(Leases(service.address, name, inspection.token_of("east")) for name in ("default", "none")))
        theirs = converse(self.api.leases(), self.api.leases("none"))
        for (name, actual), (_, expected) in zip(ours, theirs, strict=True):
            with self.subTest(name):
                self.assertEqual(comparable(actual), comparable(expected))

    def proxy(self, holdfast, ca):
        """Starts the example's proxy with the test's addresses and files, and returns its address."""
        address = f"127.0.0.1:{harness.free_port()}"
        with open(os.path.join(harness.REPOSITORY, "examples/kubernetes/nginx.conf"), encoding="utf-8") as file:
            text = file.read()
        for old, new in (("127.0.0.1:6444", address), ("holdfast.example.com:7420", holdfast),
                         ("kubernetes.default.svc:443", self.api.address), ("/etc/lease-proxy", self.folder),
                         ("holdfast.example.com", "server"), ("kubernetes.default.svc", "apiserver"),
                         ("/var/run/secrets/kubernetes.io/serviceaccount/ca.crt", self.api.ca),
                         ("HOLDFAST_TOKEN", inspection.token_of("east"))):
            self.assertIn(old, text)
            text = text.replace(old, new)
        shutil.copy(ca, self.path("holdfast-ca.pem"))
        proxy = harness.Daemon(self.path("nginx.log"))
        proxy.launch(["nginx", "-e", "stderr", "-p", self.folder, "-c", self.write("nginx.conf", text), "-g",
                      f"daemon off; master_process off; error_log stderr notice; pid {self.path('nginx.pid')};"],
                     "getrlimit")
        self.addCleanup(proxy.kill)
        return address

    def test_the_example_proxy_sends_only_the_election_to_holdfast(self):
        ca, key = kubernetes.make_certificate(self.folder, "server")
        proxy_ca, _ = kubernetes.make_certificate(self.folder, "proxy")
        service = self.server("--set", f"tls.cert={ca}", "--set", f"tls.key={key}",
                              *self.identities(east='role = "admin"'))
        east = ("--ca", ca, "--token-file", self.path("east.token"))
        service.json("namespace", "create", "global-election", *east)
        address = self.proxy(service.address, ca)
        harness.run("kubeconfig", f"https://{address}", "--ca", proxy_ca, "--file", self.path("kubeconfig"),
                    "--token-file", self.write("cluster.token", self.api.token))
        manager = kubernetes.ControllerManager(self.path("manager.log"), self.path("kubeconfig"), "global-election")
        self.addCleanup(manager.kill)
        harness.wait_until(manager.leads, manager.logged)
        described = service.json("describe", "kube-controller-manager", "--namespace", "global-election", *east)
        self.assertEqual(described["holder"]["principal"], "east")
        self.assertEqual(self.api.leases("global-election").list()["items"], [])
        Leases(address, "kube-node-lease", self.api.token, proxy_ca).create(lease("node-1", "node-1"))
        self.api.leases("kube-node-lease").get("node-1")


if __name__ == "__main__":
    harness.main()
