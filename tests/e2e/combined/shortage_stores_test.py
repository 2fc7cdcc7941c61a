"""Tests `holdfast-dynamodb` and `holdfast-orders` without descriptors and with clients that do not authenticate, and
`holdfast-dynamodb` on a full disk. orders_disk_test.py tests the order service on a full disk."""

import hashlib
import pathlib
import subprocess

from quota import agent_test
from lib import dynamodb
from lib import dynamodb_model
from lib import harness
from lib import orders
from lib import shortages
from lib.shortages import connect, flood, read_until_closed

TOKEN = "a-token-that-is-long-enough-for-the-service"
# The server answers "100 Continue" and then waits for the body, so the connection is not idle.
UNFINISHED = b"POST / HTTP/1.1\r\nContent-Length: 10\r\nExpect: 100-continue\r\n\r\n"


class Stores(orders.TestCase):
    def store(self, *words: str) -> dynamodb.Server:
        store = dynamodb.Server(*words)
        self.addCleanup(store.kill)
        return store

    def peer(self, port: int) -> agent_test.Peer:
        peer = agent_test.Peer(f"127.0.0.1:{port}")
        self.addCleanup(peer.close)
        return peer

    @staticmethod
    def create_table(store: dynamodb.Server) -> None:
        dynamodb_model.call(store, "CreateTable", TableName="things", BillingMode="PAY_PER_REQUEST",
                            KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
                            AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}])

    @staticmethod
    def put(store: dynamodb.Server, key: str) -> bool:
        try:
            dynamodb_model.call(store, "PutItem", TableName="things", Item={"id": {"S": key}, "v": {"S": "v" * 5000}})
        except (AssertionError, ConnectionError):
            return False
        return True

    def refusal_when_all_are_busy(self, port: int) -> bytes:
        busy = []
        for _ in range(shortages.LIMIT):
            busy.append(connect(self, f"127.0.0.1:{port}", UNFINISHED))
            if b" 100 " not in (reply := busy[-1].recv(4096)):
                break
        for connection in busy:
            connection.close()
        return reply

    def test_dynamodb_replaces_idle_connections_and_refuses_when_all_are_busy(self) -> None:
        store = self.store("--data-dir", self.path("data"))
        shortages.limit_descriptors(store.process)
        with flood(self, f"127.0.0.1:{store.port}"):
            self.create_table(store)
            store.admin("POST", "backup", {"folder": self.path("backup")})  # This opens files.
        self.assertRegex(self.refusal_when_all_are_busy(store.port),
                         rb"(?s)^HTTP/1.1 503 .*ServiceUnavailable.*128 file descriptors")
        harness.wait_until(lambda: self.put(store, "a"), "a write")
        scrape = self.peer(store.port).call("GET", "/admin/metrics").text
        self.assertGreater(shortages.sample(scrape, "holdfast_dynamodb_connections_refused_total"), 0)

    def test_orders_replaces_idle_connections_and_refuses_when_all_are_busy(self) -> None:
        events = pathlib.Path(self.path("events"))
        service = self.service("serve", "--data-dir", self.path("data"), "--events", str(events))
        shortages.limit_descriptors(service.process)
        with flood(self, f"127.0.0.1:{service.port}"):
            service.post("/v1/items/rope/receipts", {"quantity": 5})
            self.assertEqual(service.post("/v1/orders", orders.order("rope")).status, 201)
            harness.wait_until(lambda: events.exists() and "c-1" in events.read_text(), service.logged)
        self.assertRegex(self.refusal_when_all_are_busy(service.port), rb"(?s)^HTTP/1.1 503 .*128 file descriptors")
        harness.wait_until(lambda: b" 200 " in shortages.first_reply(
            self, f"127.0.0.1:{service.port}", b"GET /healthz HTTP/1.1\r\n\r\n"), service.logged)
        self.assertGreater(service.metric("connections_refused_total"), 0)

    def test_only_connections_that_do_not_authenticate_are_closed(self) -> None:
        config = pathlib.Path(self.path("config.toml"))
        digest = hashlib.sha256(TOKEN.encode()).hexdigest()
        config.write_text(f"[[identity]]\nname = 'root'\nrole = 'admin'\ntoken_sha256 = '{digest}'\n")
        paths = {self.service("serve", "--data-dir", self.path("data"), "--config", str(config)).port: "/metrics",
                 self.store("--memory", "--access-key", f"id:{TOKEN}").port: "/admin/metrics"}
        known = {port: self.peer(port) for port in paths}

        def timeouts() -> list[str]:
            scrapes = (known[port].call("GET", path, headers={"Authorization": f"Bearer {TOKEN}"}).text
                       for port, path in paths.items())
            return [line.split()[-1] for text in scrapes for line in text.splitlines() if "timed_out_total{" in line]

        self.assertEqual(timeouts(), ["0", "0"])
        for connection in [connect(self, f"127.0.0.1:{port}", b"GET /healthz HTTP/1.1\r\n\r\n") for port in paths]:
            read_until_closed(connection)
        self.assertEqual(timeouts(), ["1", "1"])

    def test_dynamodb_refuses_writes_on_a_full_disk_and_recovers(self) -> None:
        disk = shortages.small_disk(self, "16m")
        store = self.store("--data-dir", disk + "/data")
        self.create_table(store)
        self.assertTrue(self.put(store, "before"))
        with shortages.full(disk):
            harness.wait_until(lambda: not all(self.put(store, "filler") for _ in range(100)), "a refusal")
            self.assertIsNone(store.process.poll())
        harness.wait_until(lambda: self.put(store, "after"), "a write")
        self.assertIn("Item", dynamodb_model.call(store, "GetItem", TableName="things", Key={"id": {"S": "before"}}))

    def test_a_credential_process_keeps_the_soft_limit(self) -> None:
        seen = pathlib.Path(self.path("seen"))
        pathlib.Path(self.path("config")).write_text(f"[default]\ncredential_process = sh -c 'ulimit -n > {seen}'\n")
        subprocess.run(["sh", "-c", 'ulimit -S -n 256 && exec "$@"', "sh", orders.program(), "setup", "--store",
                        "dynamodb", "--endpoint", f"http://127.0.0.1:{harness.free_port()}"],
                       env=self.environment({"AWS_ACCESS_KEY_ID": None, "AWS_SECRET_ACCESS_KEY": None}),
                       capture_output=True, timeout=harness.DEADLINE, check=False)
        self.assertEqual(seen.read_text(), "256\n")


if __name__ == "__main__":
    harness.main()
