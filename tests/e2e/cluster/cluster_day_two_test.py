"""Tests day-two operations on a cluster: removing nodes, backups, migrating a single server to a cluster, policies as a
file, merging audit logs, and health checks while etcd is down."""

import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable, Iterator

from lib import ageing
from lib import harness
from lib.cluster import Cluster, Etcd
from cluster.cluster_case import PATIENCE
from lib.overlap import Overlapping

HTTP = ("--http", "127.0.0.1:0")  # each node takes a free port
# Short TTLs keep the pause after a restore short. These are still long enough for a busy machine.
POLICY = ("--ttl-default", "15s", "--ttl-min", "100ms", "--ttl-max", "15s", "--lock-delay", "0s")


class ContinuedCluster(Cluster):
    """A cluster whose log is created before its nodes start, by begin(etcd, data directory of n0)."""

    def __init__(self, begin: Callable[[str, str], object], *words: str) -> None:
        self.begin = begin
        super().__init__(*words)

    def _start(self, size: int, words: Iterable[str]) -> None:
        self.begin(",".join(self.etcd.clients), os.path.join(self.folder, "node0"))
        super()._start(size, words)


def http(node: harness.Server, path: str) -> tuple[int, str]:
    """Returns the status and body of a GET request to the node. The HTTP port is read from the node's log."""
    address = re.findall(r"holdfast is ready .*http=(\S+)", node.logged())[-1]
    try:
        with urllib.request.urlopen(f"http://{address}{path}", timeout=harness.DEADLINE) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()


def metric(node: harness.Server, name: str) -> float:
    return float(re.search(rf"^{name} (\S+)$", http(node, "/metrics")[1], re.MULTILINE).group(1))


def http2_frame(kind: int, flags: int, stream: int, body: bytes) -> bytes:
    return len(body).to_bytes(3, "big") + bytes((kind, flags)) + stream.to_bytes(4, "big") + body


def http2_frames(connection: socket.socket) -> Iterator[tuple[int, int, bytes]]:
    """Yields the type, stream and body of each frame until the peer closes the connection."""
    with connection.makefile("rb") as stream:
        while len(head := stream.read(9)) == 9:
            yield head[3], int.from_bytes(head[5:], "big"), stream.read(int.from_bytes(head[:3], "big"))


def grpc_health(address: str) -> int:
    """Returns the status of grpc.health.v1.Health/Check for the whole server: 1 is SERVING, 2 is NOT_SERVING."""
    headers = {":method": "POST", ":scheme": "http", ":path": "/grpc.health.v1.Health/Check",
               ":authority": address, "content-type": "application/grpc", "te": "trailers"}
    # Each header is an HPACK literal without Huffman coding.
    block = b"".join(b"\0" + bytes((len(name),)) + name.encode() + bytes((len(value),)) + value.encode()
                     for name, value in headers.items())
    host, port = address.rsplit(":", 1)
    with socket.create_connection((host, int(port)), harness.DEADLINE) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + http2_frame(4, 0, 0, b"") +
                           http2_frame(1, 4, 1, block) + http2_frame(0, 1, 1, bytes(5)))
        for kind, stream, body in http2_frames(connection):
            if (kind, stream) == (0, 1):
                # The message has one field: the tag 08 and the status. If the field is absent, the status is 0.
                return body[6] if len(body) == 7 else 0
            if (kind, stream) == (3, 1) or kind == 7:
                break
    raise AssertionError(f"{address} answers a health check with no message")


class DayTwo(Overlapping, harness.TestCase):
    def cluster(self, *words: str) -> Cluster:
        cluster = Cluster(*words)
        self.addCleanup(cluster.close)
        return cluster

    def continued(self, begin: Callable[[str, str], object]) -> Cluster:
        cluster = ContinuedCluster(begin)
        self.addCleanup(cluster.close)
        self.wait_all_follow(cluster)
        return cluster

    def wait_all_follow(self, cluster: Cluster) -> None:
        for number in range(3):
            harness.wait_until(lambda n=number: (cluster.status(n) or {}).get("role") in ("leader", "standby"),
                               lambda n=number: f"n{n} follows\n{cluster.logged()}", PATIENCE)

    def write(self, name: str, data: bytes) -> str:
        with open(self.path(name), "wb") as file:
            file.write(data)
        return self.path(name)

    def lease_of(self, cluster: Cluster, name: str) -> str:
        return cluster.json("describe", name)["holder"]["lease_fp"]


class NodeRemove(DayTwo):
    def nodes(self, cluster: Cluster, number: int) -> list[str]:
        return sorted(row["name"] for row in (cluster.status(number) or {"node": {"nodes": []}})["node"]["nodes"])

    def wait_nodes(self, cluster: Cluster, numbers: Iterable[int], names: list[str]) -> None:
        """Waits until each of these nodes lists exactly `names` and expects that many nodes."""
        for number in numbers:
            harness.wait_until(
                lambda n=number: self.nodes(cluster, n) == names and
                metric(cluster.nodes[n], "holdfast_nodes_expected") == len(names),
                lambda n=number: f"n{n} expects {names}\n{cluster.status(n)}\n{cluster.logged()}", PATIENCE)

    def test_a_node_that_is_gone_for_good(self) -> None:
        cluster = self.cluster(*ageing.SETTINGS, *HTTP)
        gone = (cluster.wait_leader() + 1) % 3
        left = [number for number in range(3) if number != gone]
        everybody = ["n0", "n1", "n2"]
        self.wait_nodes(cluster, range(3), everybody)
        refused = cluster.json("node", "remove", f"n{gone}", code=75)
        self.assertEqual((False, f"n{gone}"), (refused["removed"], refused["node"]))
        self.assertIn("is still running", refused["reason"])
        unknown = cluster.json("node", "remove", "n9", code=75)
        self.assertIn("n9", unknown["reason"])

        cluster.nodes[gone].kill()
        answers = []

        def removed() -> bool:
            answers.append(cluster.run("node", "remove", f"n{gone}", "-o", "json"))
            return answers[-1].code == 0
        harness.wait_until(removed, lambda: f"n{gone} is removed: {answers[-1]}", PATIENCE)
        self.assertEqual({"removed": True, "node": f"n{gone}"}, answers[-1].json)
        self.wait_nodes(cluster, left, [name for name in everybody if name != f"n{gone}"])

        facts = ageing.age(cluster)
        cluster.nodes[gone].start()
        self.wait_nodes(cluster, range(3), everybody)
        harness.wait_until(lambda: (cluster.status(gone) or {}).get("role") == "standby",
                           lambda: f"n{gone} follows again\n{cluster.logged()}", PATIENCE)
        facts.check(cluster)


class BackupAndRestore(DayTwo):
    def test_a_cluster_goes_on_over_a_new_etcd(self) -> None:
        old = self.cluster(*ageing.SETTINGS)
        facts = ageing.age(old, redis=False)
        leader = old.wait_leader()
        old.json("namespace", "set", "default", *POLICY)
        old.json("namespace", "create", "kept", *POLICY, "--protection", "fenced")
        held = [old.json("acquire", f"held/{number}", "--owner", f"o{number}") for number in range(3)]
        elsewhere = old.json("acquire", "held", "--namespace", "kept", "--owner", "me")
        load = old.nodes[leader].background(
            "bench", "locks", "--rate", "100", "--ttl", "5s", "--warm-up", "10ms", "--duration", "3s", "--quiet")
        self.addCleanup(load.close)
        etcd = ",".join(old.etcd.clients)
        for number, node in enumerate(old.nodes):
            done = harness.run("backup", node.data_dir, self.path(f"{number}.backup"), "--etcd", etcd, "-o", "json")
            self.assertEqual(0, done.code, done)
            self.assertGreaterEqual(done.json["last_index"], 1, done)
        loaded = load.wait()
        self.assertEqual(0, loaded.code, loaded)
        seen = int(old.json("acquire", "last")["fencing_token"])
        for node in old.nodes:
            node.kill()

        backup = self.path(f"{leader}.backup")

        def begin(new_etcd: str, directory: str) -> None:
            done = harness.run("restore", backup, directory, "--etcd", new_etcd, timeout=PATIENCE)
            self.assertEqual(0, done.code, done)

        new = self.continued(begin)
        for number, lease in enumerate(held):
            holder = new.json("describe", f"held/{number}")["holder"]
            self.assertEqual((f"o{number}", lease["fencing_token"], lease["lease_fp"]),
                             (holder["owner"], holder["fencing_token"], holder["lease_fp"]))
            new.json("renew", f"held/{number}", "--lease-id", lease["lease_id"])
        policy = new.json("namespace", "get", "kept")["policy"]
        self.assertEqual(("FENCED", 15000), (policy["protection"], policy["ttl_max_ms"]))
        new.json("renew", "held", "--namespace", "kept", "--lease-id", elsewhere["lease_id"])
        self.assertEqual("GRANTS_BLOCKED", new.json("acquire", "new", code=75)["outcome"])
        self.let_next_case_begin()

        def granted() -> dict | None:
            answer = new.run("acquire", "new", "-o", "json")
            return answer.json if answer.code == 0 else None
        answer = harness.wait_until(granted, lambda: f"a grant\n{new.logged()}", PATIENCE)
        self.assertGreater(int(answer["fencing_token"]), seen)
        facts.check(new, recovered=True)
        facts.check_backup(self.path(f"{(leader + 1) % 3}.backup"))

    def test_a_floor_below_the_backup_of_a_server_is_raised(self) -> None:
        holdfast = self.server(*ageing.SETTINGS)
        ageing.age(holdfast)
        tokens = [int(holdfast.json("acquire", f"held/{i}")["fencing_token"]) for i in range(3)]
        backup, restored = self.path("backup"), self.path("restored")
        self.assertEqual(0, harness.run("backup", holdfast.data_dir, backup).code)
        done = harness.run("restore", backup, restored, "--token-floor", str(tokens[-1] - 1), "-o", "json")
        self.assertEqual(0, done.code, done)
        self.assertGreater(int(done.json["token_floor"]), tokens[-1])


class Migrate(DayTwo):
    def migrate(self, source: str, directory: str, etcd: str) -> harness.Answer:
        return harness.run("migrate", source, directory, "--etcd", etcd, "-o", "json")

    def start_migration(self, server: harness.Server, etcd: Etcd) -> subprocess.Popen:
        """Starts `holdfast migrate`, which writes its output to move.log."""
        with open(self.path("move.log"), "wb") as log:
            migration = subprocess.Popen([harness.BINARY, "migrate", server.data_dir, self.path("n0"), "--etcd",
                                          etcd.clients[0]], stdout=log, stderr=log, env=harness.clean_environment())
        self.addCleanup(migration.wait)
        self.addCleanup(migration.kill)
        return migration

    def migration_log(self) -> str:
        with open(self.path("move.log"), encoding="utf-8") as log:
            return log.read()

    def try_start(self, server: harness.Server) -> int | None:
        """Starts a stopped server. Returns its exit code, or None if it serves."""
        before = server.logged().count("holdfast is ready")
        server.start(ready=False)
        harness.wait_until(lambda: server.process.poll() is not None or
                           server.logged().count("holdfast is ready") > before, "the server is refused or serves")
        return server.process.poll()

    def test_a_server_becomes_a_cluster(self) -> None:
        old = self.server(*ageing.SETTINGS)
        facts = ageing.age(old)
        old.json("namespace", "create", "kept", "--ttl-max", "20m", "--protection", "fenced")
        request = ("--ttl", "300s", "--owner", "me", "--request-id", "a-wish")
        held = old.json("acquire", "held", *request)
        fenced = old.json("acquire", "held", "--namespace", "kept", "--ttl", "20m")
        session = old.json("session", "open", "--ttl", "300s")
        hung = old.json("acquire", "hung", "--session", session["session_id"])

        def begin(etcd: str, directory: str) -> None:
            error = self.assert_error(self.migrate(old.data_dir, directory, etcd), 69)
            self.assertEqual("BUSY", error["code"])
            old.json("renew", "held", "--lease-id", held["lease_id"])
            self.assertEqual(0, old.stop())
            done = self.migrate(old.data_dir, directory, etcd)
            self.assertEqual(0, done.code, done)
            self.assertEqual(0, done.json["blocked_ms"], done)

        cluster = self.continued(begin)
        facts.check(cluster)
        again = cluster.json("acquire", "held", *request)
        self.assertEqual((held["lease_id"], held["fencing_token"], True),
                         (again["lease_id"], again["fencing_token"], again["repeated"]))
        for name, lease, words in (("held", held, ()), ("held", fenced, ("--namespace", "kept"))):
            renewed = cluster.json("renew", name, "--lease-id", lease["lease_id"], *words)
            self.assertEqual("RENEWED", renewed["outcome"])
        self.assertTrue(cluster.json("session", "keepalive", session["session_id"])["alive"])
        self.assertEqual(hung["lease_fp"], self.lease_of(cluster, "hung"))
        policy = cluster.json("namespace", "get", "kept")["policy"]
        self.assertEqual(("FENCED", 1_200_000), (policy["protection"], policy["ttl_max_ms"]))
        tokens = [int(lease["fencing_token"]) for lease in (held, fenced, hung)]
        self.assertGreater(int(cluster.json("acquire", "new")["fencing_token"]), max(tokens))
        self.assertEqual("HELD", cluster.json("acquire", "held", code=75)["outcome"])

        # If both the old server and the cluster served, they would grant the same tokens.
        self.assertEqual(77, self.try_start(old), old.logged())
        why = old.logged().splitlines()[-1]
        self.assertRegex(why, "migrated|moved|cluster")
        self.assertNotIn("holdfast recover", why)

    def test_an_etcd_that_is_not_there_changes_nothing(self) -> None:
        old = self.server(*ageing.SETTINGS)
        facts = ageing.age(old)
        held = old.json("acquire", "held", "--ttl", "300s")
        self.assertEqual(0, old.stop())
        nobody = f"127.0.0.1:{harness.free_port()}"
        error = self.assert_error(self.migrate(old.data_dir, self.path("node"), nobody), 69)
        self.assertIn("refused", error["message"])
        old.start()
        old.json("renew", "held", "--lease-id", held["lease_id"])
        facts.check(old)

    def test_the_old_server_cannot_be_started_meanwhile(self) -> None:
        """A supervisor might restart it, and it would then grant the same tokens as the cluster."""
        etcd = Etcd(self.folder, size=1)
        self.addCleanup(etcd.close)
        old = self.server(*ageing.SETTINGS)
        ageing.age(old)
        self.assertEqual(0, old.stop())
        etcd.processes[0].send_signal(signal.SIGSTOP)  # This slows the migration down.
        migration = self.start_migration(old, etcd)
        harness.wait_until(lambda: f" WRITE {migration.pid} " in pathlib.Path("/proc/locks").read_text(),
                           "the old directory is locked")
        self.assertEqual(69, self.try_start(old), f"the old server serves while it is moved\n{self.migration_log()}")

    def test_a_move_that_was_killed_leaves_one_that_serves(self) -> None:
        etcd = Etcd(self.folder, size=1)
        self.addCleanup(etcd.close)
        old = self.server(*ageing.SETTINGS)
        ageing.age(old)
        self.assertEqual(0, old.stop())
        migration = self.start_migration(old, etcd)
        while migration.poll() is None and not etcd.entries():
            pass  # The window is short, so poll without a pause.
        migration.kill()
        migration.wait()
        self.assertTrue(etcd.entries(), self.migration_log())
        self.assertEqual(77, self.try_start(old), "the log in etcd has begun, and the old server serves as well")

    def test_two_servers_do_not_become_one_cluster(self) -> None:
        etcd = Etcd(self.folder, size=1)
        self.addCleanup(etcd.close)
        servers = [self.server(*ageing.SETTINGS, name=name) for name in ("first", "second")]
        facts = ageing.age(servers[1])
        for server in servers:
            server.json("acquire", "held", "--ttl", "300s")
            self.assertEqual(0, server.stop())
        done = self.migrate(servers[0].data_dir, self.path("n0"), etcd.clients[0])
        self.assertEqual(0, done.code, done)
        refused = self.migrate(servers[1].data_dir, self.path("n1"), etcd.clients[0])
        self.assertIn("etcd.prefix", self.assert_error(refused, refused.code)["message"])
        self.assertNotEqual(0, refused.code)
        servers[1].start()
        facts.check(servers[1])


class NamespaceTransfer(DayTwo):
    def test_policies_as_a_file(self) -> None:
        first, second = self.server(name="first"), self.server(name="second")
        first.json("namespace", "create", "orders", "--protection", "fenced", "--strict", "true", "--ttl-max", "2m",
                   "--holds-per-tenant", "77", "--lock-delay", "1500ms")
        first.json("namespace", "set", "default", "--ttl-default", "42s")
        second.json("namespace", "create", "own")
        file = self.path("namespaces.json")
        self.assertEqual(0, first.run("namespace", "export", file).code)
        self.assertEqual(first.json("namespace", "list"), json.loads(first.run("namespace", "export").out))

        def imported(name: str, *words: str) -> dict[str, str]:
            rows = second.json("namespace", "import", name, *words)["namespaces"]
            return {row["namespace"]: row["outcome"] for row in rows}

        def namespaces(server: harness.Server) -> dict[str, dict]:
            return {row["namespace"]: row for row in server.json("namespace", "list")["namespaces"]}
        before = namespaces(second)
        imported(file, "--dry-run")
        self.assertEqual(before, namespaces(second))
        self.assertEqual({"default": "CHANGED", "orders": "CREATED"}, imported(file))
        after = {**namespaces(first), "own": before["own"]}
        self.assertEqual(after, namespaces(second))
        self.assertEqual({"default": "CHANGED", "orders": "CHANGED"}, imported(file))
        self.assertEqual(after, namespaces(second))
        # An editor on Windows saves the file with a byte order mark and CRLF.
        with open(file, "rb") as saved:
            text = saved.read()
        marked = self.write("marked.json", b"\xef\xbb\xbf" + text.replace(b"\n", b"\r\n"))
        self.assertEqual({"default": "CHANGED", "orders": "CHANGED"}, imported(marked))
        self.assertEqual(after, namespaces(second))

    def test_a_file_that_is_wrong_is_refused_by_name_and_changes_nothing(self) -> None:
        holdfast = self.server()
        before = holdfast.json("namespace", "list")

        def of(**fields: object) -> str:
            return json.dumps({"namespaces": [{"namespace": "orders", **fields}, {"namespace": "good"}]})
        wrong = {
            "no JSON": ("namespaces = 1", "JSON"),
            "a field that there is not": (of(ttl_maximum_ms=5), "ttl_maximum_ms"),
            "a text for a number": (of(ttl_max_ms="5s"), "ttl_max_ms"),
            "a negative number": (of(holds_per_tenant=-1), "holds_per_tenant"),
            "a time out of range": (of(ttl_max_ms=10**12), "ttl_max"),
            "another protection": (of(protection="STRONG"), "protection"),
            "no name": (json.dumps({"namespaces": [{"strict": True}]}), "name"),
        }
        for number, (what, (text, expected)) in enumerate(wrong.items()):
            with self.subTest(what):
                file = self.write(f"{number}.json", text.encode())
                answer = holdfast.run("namespace", "import", file, "-o", "json")
                error = self.assert_error(answer, 64)
                self.assertIn(expected, error["message"] + error["field"])
                self.assertEqual(before, holdfast.json("namespace", "list"))
        missing = holdfast.run("namespace", "import", self.path("none.json"), "-o", "json")
        self.assert_error(missing, 64, contains="none.json")


class AuditMerge(DayTwo):
    def merge(self, *files: str) -> list[dict]:
        answer = harness.run("audit", "merge", *files)
        self.assertEqual(0, answer.code, answer)
        return [json.loads(line) for line in answer.out.splitlines()]

    def test_one_log_of_three_nodes_of_which_one_was_down(self) -> None:
        cluster = self.cluster()
        logs = [self.path(f"audit{number}") for number in range(3)]
        for node, log in zip(cluster.nodes, logs, strict=True):
            node.words = (*node.words, "--audit-log", log)
            node.restart()
        self.wait_all_follow(cluster)  # From here on, every node writes audit lines.
        names = []

        def use(count: int) -> None:
            for _ in range(count):
                names.append(f"used/{len(names)}")
                lease = cluster.json("acquire", names[-1])
                cluster.json("release", names[-1], "--lease-id", lease["lease_id"])
        down = (cluster.wait_leader() + 1) % 3
        use(5)
        cluster.nodes[down].kill()
        use(5)
        cluster.nodes[down].start()
        use(5)

        def complete() -> bool:
            written = []
            for log in logs:
                with open(log, encoding="utf-8") as file:
                    written.append(names[-1] in (text := file.read()) and "RELEASED" in text.splitlines()[-1])
            return all(written)
        harness.wait_until(complete, lambda: f"all audit logs end alike\n{cluster.logged()}", PATIENCE)
        merged = [line for line in self.merge(*logs) if line.get("resource", "").startswith("used/")]
        self.assertEqual([(name, verb) for name in names for verb in ("ACQUIRE", "RELEASE")],
                         [(line["resource"], line["verb"]) for line in merged])
        self.assertEqual(merged, [line for line in self.merge(*reversed(logs)) if line in merged])

    def test_the_order_is_that_of_the_log_and_not_of_the_clocks(self) -> None:
        """After a takeover the time comes from another clock, which may be behind."""
        def line(second: int, index: int) -> dict:
            return {"time": f"2026-01-31T12:00:{second:02}.000Z", "kind": "command", "index": index,
                    "principal": "anonymous", "namespace": "default", "resource": f"r{index}", "verb": "ACQUIRE"}
        lines = [line(10, 1), line(11, 2), line(5, 3), line(6, 4)]
        files = [self.write(name, "".join(json.dumps(each) + "\n" for each in part).encode())
                 for name, part in (("a", lines[:3]), ("b", lines[1:]))]
        self.assertEqual(lines, self.merge(*files))


class EtcdIsGone(DayTwo):
    def test_every_node_says_that_it_cannot_serve(self) -> None:
        cluster = self.cluster(*HTTP)

        def says(number: int, ready: int, writes: bool, health: int) -> bool:
            node = cluster.nodes[number]
            seen.append((number, http(node, "/readyz")[0], (cluster.status(number) or {}).get("accepting_writes"),
                         grpc_health(node.address)))
            return seen[-1] == (number, ready, writes, health)
        seen = []
        for number in range(3):
            harness.wait_until(lambda n=number: says(n, 200, True, 1), lambda: f"ready: {seen[-1]}", PATIENCE)
        for member in (0, 1):
            cluster.etcd.kill(member)
        for number in range(3):
            harness.wait_until(lambda n=number: says(n, 503, False, 2), lambda: f"not ready: {seen[-1]}")
            self.assertEqual(200, http(cluster.nodes[number], "/healthz")[0])  # a restart would not help
            self.assertTrue(cluster.status(number)["problem"])
        for member in (0, 1):
            cluster.etcd.start(member)
        for number in range(3):
            harness.wait_until(lambda n=number: says(n, 200, True, 1), lambda: f"ready again: {seen[-1]}", PATIENCE)


if __name__ == "__main__":
    harness.main()
