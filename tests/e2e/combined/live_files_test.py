"""Tests the tools that read files while a program appends to them. Each must end after work that depends on the data,
and must have everything that was acknowledged before it started."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import subprocess
import threading

from lib import ageing
from lib import cluster
from lib import dynamodb
from lib import dynamodb_model
from lib import harness

SEGMENT_BYTES = 32 << 20


def acquire(port, number):
    request = {"resource": f"job-{number}", "ttl": "5s", "request_id": str(number)}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=harness.DEADLINE)) as connection:
        connection.request("POST", "/v1/locks/acquire", json.dumps(request), {"Content-Type": "application/json"})
        return int(json.load(connection.getresponse())["granted"]["fencing_token"])


@contextlib.contextmanager
def steady_writes(write):
    """Calls `write` with rising numbers during the block. Yields the growing list of its results."""
    results, done = [], threading.Event()

    def run():
        for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
            results.append(write(number))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(run)
        try:
            harness.wait_until(lambda: len(results) >= 20 or writer.done(), "the writes have begun")
            yield results
        finally:
            done.set()
        writer.result()


class LiveFiles(harness.TestCase):
    def run_tool(self, *words):
        """Returns the last line that a successful command printed, decoded, and how many bytes it has read."""
        with open(self.path("output"), "wb") as output:
            tool = subprocess.Popen([harness.BINARY, *words, "-o", "json"], stdout=output)
        self.addCleanup(tool.wait)
        self.addCleanup(tool.kill)
        # The counters of a process that has ended can be read until it is reaped.
        harness.wait_until(lambda: os.waitid(os.P_PID, tool.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT), f"{words} ends")
        read = int(pathlib.Path(f"/proc/{tool.pid}/io").read_text().split()[1])
        last = pathlib.Path(self.path("output")).read_text().splitlines()[-1]
        self.assertEqual(tool.wait(), 0, last)
        return json.loads(last), read

    def assert_backup_has(self, token, name="backup"):
        preview, _ = self.run_tool("restore", self.path(name), self.path(name + "-restored"), "--dry-run")
        self.assertGreaterEqual(int(preview["contents"]["last_token"]), token)

    def test_the_journal_of_a_server_is_read_once(self):
        server = self.server("--set", f"segment_bytes={SEGMENT_BYTES}")
        with steady_writes(lambda number: acquire(server.port, number)) as tokens:
            acknowledged = tokens[-1]
            backup, read = self.run_tool("backup", server.data_dir, self.path("backup"))
            self.assertLess(read, 2 * SEGMENT_BYTES)
            for command in ("verify", "inspect"):
                report, read = self.run_tool("journal", command, server.data_dir)
                report = report.get("summary", report)
                self.assertTrue(report["sound"], report)
                self.assertGreaterEqual(report["last_index"], backup["last_index"])
                self.assertLess(read, 2 * SEGMENT_BYTES)
        self.assert_backup_has(acknowledged)

    def test_a_cluster_is_backed_up_at_the_leader_and_at_a_standby(self):
        nodes = cluster.Cluster(*ageing.SETTINGS, size=2)
        self.addCleanup(nodes.close)
        facts = ageing.age(nodes)
        for number, node in enumerate(nodes.nodes):
            name = f"backup{number}"
            with steady_writes(lambda count: acquire(node.port, 2 * count + number)) as tokens:
                acknowledged = tokens[-1]
                self.run_tool("backup", node.data_dir, self.path(name), "--etcd", ",".join(nodes.etcd.clients))
            self.assert_backup_has(acknowledged, name)
            facts.check_backup(self.path(name))

    def test_the_compatible_store_is_backed_up(self):
        def start(name):
            server = dynamodb.Server("--data-dir", self.path(name))
            self.addCleanup(server.kill)
            return server

        def call(server, operation, **request):
            return dynamodb_model.call(server, operation, TableName="items", **request)

        store = start("store")
        call(store, "CreateTable", BillingMode="PAY_PER_REQUEST", KeySchema=[{"AttributeName": "p", "KeyType": "HASH"}],
             AttributeDefinitions=[{"AttributeName": "p", "AttributeType": "N"}])
        with steady_writes(lambda number: call(store, "PutItem", Item={"p": {"N": str(number)}})) as writes:
            acknowledged = len(writes)
            store.admin("POST", "backup", {"folder": self.path("copy")})
        keys = sorted(int(item["p"]["N"]) for item in call(start("copy"), "Scan")["Items"])
        self.assertGreaterEqual(len(keys), acknowledged)
        self.assertEqual(keys, list(range(len(keys))))


class AuditLogs(harness.TestCase):
    FIRST, SECOND = (json.dumps({"time": "2030-01-01T00:00:00Z", "index": index}) + "\n" for index in (1, 2))

    def merge(self, text):
        pathlib.Path(self.path("audit")).write_text(text)
        return harness.run("audit", "merge", self.path("audit"))

    def test_only_a_last_line_may_be_incomplete(self):
        merged = self.merge(self.FIRST + self.SECOND[:20])
        self.assertEqual((merged.code, merged.out), (0, self.FIRST), merged)
        self.assertIn("audit:2 is not complete", merged.err)
        self.assertEqual(self.merge(self.FIRST + self.SECOND.strip()).out, self.FIRST + self.SECOND)
        for damaged in (self.FIRST[:20] + "\n" + self.SECOND, "another kind of file"):
            self.assertEqual(self.merge(damaged).code, 64)

    def test_what_is_appended_after_the_start_is_not_read(self):
        os.mkfifo(self.path("pipe"))
        log = pathlib.Path(self.path("audit"))
        log.write_text(self.SECOND)
        merge = harness.Background(["audit", "merge", self.path("pipe"), str(log)])
        self.addCleanup(merge.close)
        with open(self.path("pipe"), "w") as pipe:  # This returns when the command has begun to read.
            log.write_text(self.SECOND + self.SECOND.replace("2}", "3}"))
            pipe.write(self.FIRST)
        self.assertEqual(merge.wait().out + "\n", self.FIRST + self.SECOND)


if __name__ == "__main__":
    harness.main()
