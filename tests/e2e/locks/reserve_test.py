"""Tests that probes and renewals have room when waiters want all connections, descriptors, streams or calls."""

import gzip
import json
import select

from lib import agents, harness, http2, shortages
from locks.grpc_protocol_test import ACQUIRE, DESCRIBE, GZIP, STREAM, V1, WAITER, WATCH, padded
from locks.one_address_test import plain, request

WAIT = {"resource": "job", "wait": "600s"}
RENEW = "/holdfast.v1.Locks/Renew"
RESOURCE_EXHAUSTED = 8


class Reserve(agents.TestCase):
    def start(self, *settings):
        self.second = f"127.0.0.1:{harness.free_port()}"
        settings += ("keepalive.time=600s",)  # The test's clients answer no ping while another one is used.
        self.holdfast = self.server("--http", self.second, *(f"--set={each}" for each in settings))
        self.renewal = {"resource": "job", "lease_id": self.holdfast.json("acquire", "job", "--ttl", "10m")["lease_id"]}

    def count_waiters(self):
        return self.holdfast.json("status")["waiters"]

    def crowd(self, address, count):
        """Sends waiters over HTTP/1.1, which keep their connections even if they are refused. Returns how many wait."""
        body = json.dumps(WAIT)
        text = f"POST /v1/locks/acquire HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: {len(body)}"
        self.waiters = [shortages.connect(self, address, f"{text}\r\n\r\n{body}".encode()) for _ in range(count)]
        harness.wait_until(lambda: len(self.refused()) + self.count_waiters() == count, "all wait or are refused")
        return count - len(self.refused())

    def refused(self):
        return select.select(self.waiters, [], [], 0)[0]

    def assert_room_over_http1(self, address):
        for _ in range(5):
            for path in ("/healthz", "/readyz", "/metrics"):
                self.assertEqual(request(plain(address), path).status, 200)
            self.assertIn('"renewed"', request(plain(address), "/v1/locks/renew", self.renewal).text)

    def assert_room_over_http2(self, connect):
        self.assertEqual(connect().call(http2.HEALTH).code, 0)
        self.assertEqual(connect().request("/metrics").status, 200)
        self.assertIn("renewed", connect().request("/v1/locks/renew", self.renewal).json)
        renewed = connect().call(RENEW, V1["RenewRequest"](**self.renewal))
        self.assertTrue(V1["RenewResponse"].FromString(renewed.messages[0]).HasField("renewed"))

    def test_connections_of_http_listen(self):
        self.start("http.max_connections=32")
        self.assertEqual(self.crowd(self.second, 60), 28)
        for refused in self.refused():
            self.assertRegex(shortages.read_until_closed(refused), rb"(?s)^HTTP/1.1 429 .*Retry-After.*OVERLOADED")
        self.assert_room_over_http1(self.second)
        self.assertEqual(request(plain(self.second), "/v1/locks/watch").status, 429)
        self.waiters[0].close()
        free = {**WAIT, "resource": "other"}
        harness.wait_until(lambda: request(plain(self.second), "/v1/locks/acquire", free).status == 200, "room")

    def test_connections_of_the_main_address(self):
        self.start("max_connections=32")
        earlier = http2.Connection(self, self.holdfast.address)
        self.assertEqual(earlier.call(http2.HEALTH).code, 0)
        self.assertIn(self.crowd(self.holdfast.address, 60), (26, 27))  # That of the command may still be open.
        shortages.connect(self, self.holdfast.address, shortages.HTTP2_HELLO)
        self.assert_room_over_http1(self.holdfast.address)
        self.assert_room_over_http2(lambda: http2.Connection(self, self.holdfast.address))
        late = http2.Connection(self, self.holdfast.address)
        self.assertEqual(late.call(ACQUIRE, WAITER).code, RESOURCE_EXHAUSTED)
        late.until()
        self.assertEqual(late.goaways[-1], (1, http2.NO_ERROR, ""))
        watch = earlier.begin_call(WATCH)
        earlier.until(lambda: watch.messages or watch.is_over)
        self.assertFalse(watch.is_over, "a waiter on an open connection takes no other")

    def test_silent_connections_make_room(self):
        self.start("http.max_connections=8")
        for _ in range(8):
            shortages.connect(self, self.second)
        self.assert_room_over_http1(self.second)

    def test_descriptors(self):
        self.start()
        shortages.limit_descriptors(self.holdfast.process)
        self.assertGreater(self.crowd(self.second, shortages.LIMIT), 10)
        self.assert_room_over_http1(self.second)
        self.assert_room_over_http1(self.holdfast.address)

    def test_descriptors_of_an_agent(self):
        self.start()
        address = f"127.0.0.1:{harness.free_port()}"
        agent = self.agent(self.holdfast.address, "--http", address)
        self.renewal = {"resource": "own", "lease_id": agent.json("acquire", "own", "--ttl", "10m")["lease_id"]}
        shortages.limit_descriptors(agent.process)
        self.assertGreater(self.crowd(address, shortages.LIMIT), 10)
        self.assert_room_over_http1(address)
        holder = http2.Connection(self, agent.path)
        self.assertEqual(holder.call(ACQUIRE, V1["AcquireRequest"](resource="bound")).code, 0)
        waiter = http2.Connection(self, agent.path)
        self.assertEqual(waiter.call(ACQUIRE, WAITER).code, RESOURCE_EXHAUSTED)
        waiter.until()
        http2.Connection(self, agent.path).until()  # A silent connection is closed later than any other.
        self.assertEqual((holder.call(http2.HEALTH).code, holder.goaways), (0, []))
        self.assertEqual(self.holdfast.json("describe", "bound")["state"], "TAKEN")

    def fill_one_connection(self, setting):
        self.start(setting + "=16")
        client = http2.Connection(self, self.holdfast.address)
        for _ in range(7):
            client.begin("/v1/locks/acquire", WAIT)
            client.begin_call(ACQUIRE, WAITER)
        client.ping()
        harness.wait_until(lambda: self.count_waiters() == 14, "14 waiters")
        self.assertEqual(client.request("/v1/locks/acquire", WAIT).status, 429)
        self.assertEqual(client.request("/v1/locks/watch").status, 429)
        self.assert_room_over_http2(lambda: client)
        self.assertEqual(client.goaways, [])
        self.assertEqual(client.call(ACQUIRE, WAITER).code, RESOURCE_EXHAUSTED)
        return client

    def test_streams(self):
        client = self.fill_one_connection("max_streams")
        self.assertTrue(client.until(lambda: len(client.goaways) == 2), "a gRPC client is sent to a new connection")
        self.assertEqual(self.count_waiters(), 14)

    def test_a_stream_of_operations_may_renew_in_the_reserve_but_not_stay(self):
        client = self.fill_one_connection("max_calls")
        for operation, result in (({"acquire": WAITER}, "problem"), ({"renew": self.renewal}, "renew")):
            stream = client.call(STREAM, V1["OperationFrame"](operations=[operation]), end=False)
            self.assertEqual(V1["ResultFrame"].FromString(stream.messages[0]).results[0].WhichOneof("response"), result)
            self.assertEqual(stream.code, RESOURCE_EXHAUSTED)

    def test_memory_for_the_metadata_of_waiters(self):
        self.start("http.header_bytes=64KiB")
        client, login = http2.Connection(self, self.holdfast.address), {"x-login": "a" * 60000}
        while True:
            watch = client.begin("/v1/locks/watch", headers=login)
            client.until(lambda: watch.blocks or watch.is_over)
            if watch.status != 200:
                break
        self.assertEqual(watch.status, 429)
        self.assertIn("renewed", client.request("/v1/locks/renew", self.renewal, login).json)

    def test_a_compressed_request_counts_with_its_real_size(self):
        self.start()
        client = http2.Connection(self, self.holdfast.address, window=0)
        body = http2.prefixed(gzip.compress(padded(4_000_000)), 1)
        calls = [client.write(client.open("POST", DESCRIBE, http2.GRPC | GZIP), body, end=True) for _ in range(10)]
        client.until(lambda: all(call.blocks or call.is_over for call in calls))
        self.assertEqual([call.reset for call in calls], [None] * 8 + [http2.CANCEL] * 2)

    def test_calls(self):
        client = self.fill_one_connection("max_calls")
        self.assertEqual(client.call(WATCH).code, RESOURCE_EXHAUSTED)
        self.assertEqual(shortages.sample(client.request("/metrics").body.decode(),
                                          "holdfast_front_turned_away_total"), 4)


if __name__ == "__main__":
    harness.main()
