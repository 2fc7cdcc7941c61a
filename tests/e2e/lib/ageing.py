"""Makes a new server or cluster look like one that has run for long, within a few seconds.

A new service can rebuild its state from the log alone, which hides every mistake in the handling of snapshots. After
age(), it has data in every part of the core, the log entries of that data are trimmed, and etcd has forgotten them.
"""

import base64
import concurrent.futures
import contextlib
import dataclasses
import functools
import glob
import http.client
import json
import os
import ssl
import subprocess
import tempfile
import threading
import uuid
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from lib import harness
from lib.resp import Resp

Json = dict[str, Any]
# A service that is to be aged needs a short log.
SETTINGS = ("--set", "snapshot_bytes=1MiB", "--set", "segment_bytes=64KiB")
NAMESPACE = "aged"
AGED_TOKEN = "the-token-of-the-aged-identity"
DAY = "86400s"
DEADLINE = 120.0
CONNECTIONS = 16
LEASES = f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases"


@dataclasses.dataclass
class Access:
    """Says how an administrator reaches the running nodes of a service. A cluster's fixture returns it as access()."""

    addresses: Sequence[str]
    logged: Callable[[], str]
    resp: str = ""  # The address of a RESP listener, if there is one.
    ca: str = ""
    token: str = ""
    etcdctl_flags: Sequence[str] = ()  # A single server has none.
    etcd_prefix: str = "/holdfast"

    @functools.cached_property
    def tls(self) -> ssl.SSLContext | None:
        """Host names are not checked, because a test reaches containers by their IP addresses."""
        if not self.ca:
            return None
        context = ssl.create_default_context(cafile=self.ca)
        context.check_hostname = False
        return context


def access_of(service: Any) -> Access:
    if isinstance(service, Access):
        return service
    if isinstance(service, harness.Server):
        flags = dict(zip(service.words, service.words[1:]))
        return Access([service.address], service.logged, resp=flags.get("--resp", ""))
    return service.access()


@contextlib.contextmanager
def single_server(data_dir: str) -> Iterator[harness.Server]:
    """Runs a server that can have all facts."""
    server = harness.Server(data_dir, *SETTINGS, "--resp", f"127.0.0.1:{harness.free_port()}", log=data_dir + ".log")
    try:
        yield server
    finally:
        server.stop()


class _Client:
    """Keeps one connection for each thread and node, and retries while the service is unavailable."""

    def __init__(self, service: Any) -> None:
        self.access = access_of(service)
        self.refusals = 0
        self._addresses = list(self.access.addresses)
        self._connections: dict[tuple[int, str], http.client.HTTPConnection] = {}
        self._headers = {"Content-Type": "application/json"}
        if self.access.token:
            self._headers["Authorization"] = "Bearer " + self.access.token

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()

    def prefer(self, address: str) -> None:
        self._addresses = sorted(self._addresses, key=lambda other: other != address)

    def wait(self, condition: Callable[[], Any], what: Callable[[], str]) -> Any:
        return harness.wait_until(condition, lambda: f"{what()}\n{self.access.logged()}", DEADLINE)

    def _send(self, address: str, path: str, body: Json | None) -> tuple[int, bytes]:
        key = (threading.get_ident(), address)
        if key not in self._connections:
            self._connections[key] = (
                http.client.HTTPSConnection(address, timeout=harness.DEADLINE, context=self.access.tls)
                if self.access.tls else http.client.HTTPConnection(address, timeout=harness.DEADLINE))
        connection = self._connections[key]
        try:
            connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, self._headers)
            response = connection.getresponse()
            return response.status, response.read()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            return 503, repr(error).encode()

    def request(self, path: str, body: Json | None = None, at: str = "") -> Json:
        status, text = 0, b""

        def responded() -> bool:
            nonlocal status, text
            for address in [at] if at else self._addresses:
                status, text = self._send(address, path, body)
                if status < 500:
                    return True
            return False

        self.wait(responded, lambda: f"a response to {at}{path}: {status} {text!r}")
        # A 409 means that an earlier attempt has created the object.
        assert status < 300 or status == 409, f"{path} {body}: {status} {text!r}\n{self.access.logged()}"
        return json.loads(text)

    def call(self, route: str, **fields: Any) -> Json:
        return self.request("/v1/" + route, {"namespace": NAMESPACE, **fields})

    def grant(self, resource: str, route: str = "locks/acquire", **fields: Any) -> Json:
        response = self.call(route, resource=resource, request_id=resource, owner="aged", **fields)
        assert "granted" in response, response
        return response["granted"]

    def statuses(self) -> dict[str, Json]:
        return {address: self.request("/v1/status", at=address) for address in self.access.addresses}

    def redis(self, *words: object) -> Any:
        reply: Any = None

        def responded() -> bool:
            nonlocal reply
            try:
                with contextlib.closing(Resp(self.access.resp, tls=self.access.tls)) as connection:
                    if self.access.token:
                        connection.call("AUTH", self.access.token)
                    reply = connection.call(*words)
            except (OSError, EOFError) as error:
                reply = error
            return not isinstance(reply, Exception)

        self.wait(responded, lambda: f"a reply to {words}: {reply!r}")
        return reply

    def etcdctl(self, *words: str) -> str:
        done: Any = None

        def succeeded() -> bool:
            nonlocal done
            done = subprocess.run(["etcdctl", *self.access.etcdctl_flags, *words], capture_output=True, text=True,
                                  check=False)
            return done.returncode == 0 or "has been compacted" in done.stderr

        self.wait(succeeded, lambda: f"etcdctl succeeds: {done}")
        return done.stdout


class Facts:
    """What the users of an aged service were told. All of it lasts for half a day, unless a comment says otherwise."""

    def __init__(self, client: _Client, redis: bool) -> None:
        # A restore keeps the response of a grant only if its lease outlasts the request memory.
        client.request("/v1/namespaces/create", {
            "name": NAMESPACE, "policy": {"ttl_default": DAY, "ttl_max": DAY, "request_memory": "43200s"}})
        # The upgrade tests also age logs of release 0.4.0 below feature level 7, with only exclusive locks.
        self._has_all_parts = max(status["feature_level"] for status in client.statuses().values()) >= 7
        self._session = client.call("sessions/open", request_id="session", ttl=DAY)["opened"]["session_id"]
        self.grants = {"held": client.grant("held"), "in-session": client.grant("in-session", session_id=self._session)}
        self.refusals = 0  # The number of refused requests that the service remembers.
        self._has_login = bool(client.access.token)
        self._has_redis_lock = redis and bool(client.access.resp) and self._has_all_parts
        if self._has_redis_lock:
            client.redis("SET", "aged", "value", "NX", "EX", 86400)
        if self._has_all_parts:
            self._fill_other_parts(client)
        self._readings = self._read(client)
        assert all(self._readings.values()), self._readings

    def _fill_other_parts(self, client: _Client) -> None:
        client.call("quota/set", pool="leased", spec={"limit": {"rate": 7000, "burst": 9000},
                                                      "regions": [{"name": "eu", "weight": 1}]})
        client.call("quota/central/set", pool="central",
                    spec={"tokens": 1000, "period_seconds": 10**8, "burst": 100_000, "per_key": True})
        client.call("allow", pool="central", key="spent", cost=3)
        client.request(LEASES, {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "lease"},
                                "spec": {"holderIdentity": "aged", "leaseDurationSeconds": 86400}})
        self.grants["shared"] = client.grant("shared", "locks/acquire-shared")
        client.call("quota/central/set-plans", pool="central", changes=[
            {"key": "planned", "plan": {"tokens": 1000, "period_seconds": 1, "burst": 5000}}])
        client.call("locks/record-run", resource="held", lease_id=self.grants["held"]["lease_id"], key="run",
                    remember=DAY)
        if self._has_login:
            client.request("/v1/identities/add", {"name": "aged", "namespaces": [NAMESPACE], "token": AGED_TOKEN})

    @property
    def token(self) -> int:
        """Returns the highest fencing token that ageing has used."""
        return max(int(grant["fencing_token"]) for grant in self.grants.values())

    def _read(self, client: _Client) -> Json:
        """Returns what neither time nor a restore changes."""
        policy = client.request("/v1/namespaces/get", {"name": NAMESPACE}).get("policy", {})
        found = {"policy": policy.get("ttl_max")}
        if not self._has_all_parts:
            return found
        found["leased pool"] = client.call("quota/describe", pool="leased").get("spec", {}).get("limit")
        pool = client.call("quota/central/describe", pool="central", key="spent")
        found["tokens left"] = int(pool["bucket"]["remaining"]) // 1000
        lease = client.request(LEASES + "/lease")
        found["Kubernetes Lease"] = (lease["spec"], lease["metadata"]["annotations"]["holdfast/fencing-token"])
        found["plans"] = int(pool["plans"])
        found["run"] = client.call("locks/check-run", resource="held", key="run", remember=DAY).get("done")
        if self._has_login:
            found["identity"] = client.request("/v1/identities", {"prefix": "aged"})["identities"]
            if client.access.token:
                with contextlib.closing(_Client(dataclasses.replace(client.access, token=AGED_TOKEN))) as application:
                    application.call("locks/describe", resource="held")
        return found

    def check(self, service: Any, recovered: bool = False) -> None:
        """Fails unless the service still knows all facts. Set `recovered` if it has ever been restored or recovered
        since, which has the effects that docs/operating/backup.md lists."""
        with contextlib.closing(_Client(service)) as client:
            def expect(what: str, actual: Any, expected: Any) -> None:
                assert actual == expected, f"{what}: {actual!r}, and not {expected!r}\n{client.access.logged()}"

            def renew(name: str) -> str:
                response = client.call("locks/renew", resource=name, lease_id=self.grants[name]["lease_id"])
                return "RENEWED" if "renewed" in response else response["not_renewed"]["cause"]

            expect("the aged data", self._read(client), self._readings)
            for name, grant in self.grants.items():
                lock = client.call("locks/describe", resource=name)
                holders = lock.get("holders") or [lock.get("holder", {})]
                expect(f"the lock {name}", [(each.get("lease_fp"), each.get("fencing_token")) for each in holders],
                       [(grant["lease_fp"], grant["fencing_token"])])
            client.wait(lambda: int(client.request("/v1/status")["request_ids"]) >= self.refusals,
                        lambda: f"{self.refusals} requests are remembered")
            # A request ID belongs to an identity, which changes between a service with logins and one without.
            if bool(client.access.token) == self._has_login:
                expect("the response to a retry", client.grant("held")["lease_id"], self.grants["held"]["lease_id"])
            expect("the renewal of a lock", renew("held"), "RENEWED")
            expect("the session is alive", client.call("sessions/keep-alive", session_id=self._session)["alive"],
                   not recovered)
            if "shared" in self.grants:
                expect("the renewal of a shared hold", renew("shared"), "REVOKING" if recovered else "RENEWED")
            if self._has_redis_lock:
                assert client.access.resp, "the facts include a Redis lock, so the service needs a RESP listener"
                expect("the Redis lock", client.redis("GET", "aged"), "value")

    def check_backup(self, path: str) -> None:
        """Fails unless a single server that is restored from this file knows all facts."""
        with tempfile.TemporaryDirectory(prefix="holdfast-restored-") as folder:
            done = harness.run("restore", path, folder + "/data")
            assert done.code == 0, done
            with single_server(folder + "/data") as server:
                self.check(server, recovered=True)


def _send_refused_acquires(client: _Client, pool: concurrent.futures.Executor, count: int) -> None:
    """Each one leaves a remembered request, and uses no fencing token. The padding is random, because the log is
    compressed."""
    def send(_: int) -> None:
        response = client.call("locks/acquire", resource="held", request_id=uuid.uuid4().hex,
                               metadata={"padding": base64.b85encode(os.urandom(800)).decode()})
        assert "refused" in response, response

    list(pool.map(send, range(count)))
    client.refusals += count


def _last_index(client: _Client) -> int:
    return max(int(status["index"]) for status in client.statuses().values())


def _trim_log(client: _Client) -> int:
    """Writes until all present entries are trimmed, and returns the index of the last of those."""
    index = _last_index(client)

    def is_trimmed() -> bool:
        statuses = client.statuses()
        for address, status in statuses.items():
            if status["role"] == "leader":
                client.prefer(address)
        if all(int(status["journal_first_index"]) > index for status in statuses.values()):
            return True
        # A trickle suffices once the standbys have their snapshots. More would make the leader take one of its own,
        # which it does not under an ordinary load.
        snapshots = [int(status["snapshot_index"]) for status in statuses.values() if status["role"] == "standby"]
        _send_refused_acquires(client, pool, 2 if min(snapshots, default=0) > index else 8 * CONNECTIONS)
        return False

    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        client.wait(is_trimmed, lambda: f"the log is trimmed beyond {index}, which needs ageing.SETTINGS")
    return index


def _compact_etcd(client: _Client, index: int) -> None:
    """The leader deletes the entries up to `index` only after it has announced the trim."""
    def revision_without_entries() -> int:
        log = client.access.etcd_prefix + "/log/"
        first = json.loads(client.etcdctl("get", log, "--prefix", "--keys-only", "--limit=1", "--write-out=json"))
        is_deleted = int(base64.b64decode(first["kvs"][0]["key"])[len(log):], 16) > index
        return first["header"]["revision"] if is_deleted else 0

    if client.access.etcdctl_flags:
        revision = client.wait(revision_without_entries, lambda: f"entry {index} is deleted from etcd")
        client.etcdctl("compact", "--physical", str(revision))


def trim(service: Any) -> None:
    """Trims and compacts all that an aged service has written so far, for example while one of its nodes is down."""
    with contextlib.closing(_Client(service)) as client:
        _compact_etcd(client, _trim_log(client))


def add_extents(server: harness.Server) -> None:
    """Gives an aged server without TLS the roughly 20,000 remembered requests that the first extent needs. That takes
    longer than ageing, and uses as many fencing tokens."""
    def has_extents() -> list[str]:
        server.load("--mode", "shared", "--concurrency", "256", "--request-ids", "remembered", "-n", NAMESPACE)
        return glob.glob("extent-*.hfx", root_dir=server.data_dir)

    harness.wait_until(has_extents, "an extent", 2 * DEADLINE)


def age(service: Any, redis: bool = True) -> Facts:
    """Ages a harness.Server, an Access, or a fixture with access().

    A service with a RESP listener also gets a Redis lock. That makes a restore block the namespace `default` for a
    week, so a test that waits for the end of the block turns `redis` off."""
    with contextlib.closing(_Client(service)) as client:
        facts = Facts(client, redis)
        trimmed = _trim_log(client)
        facts.refusals = client.refusals
        facts.grants["recent"] = client.grant("recent")  # This one is in the log, and in no snapshot yet.
        index = _last_index(client)
        _compact_etcd(client, trimmed)
        client.wait(lambda: all(int(status["index"]) >= index for status in client.statuses().values()),
                    lambda: f"every node has applied entry {index}")
        return facts
