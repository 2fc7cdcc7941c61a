"""Tests that a server whose HTTP front has several threads behaves like one with a single thread."""

import http.client
import json
import pathlib
import re
import signal
import ssl

from lib import harness, shortages
from lib.kubernetes import make_certificate
from locks.one_address_test import JSON, plain, request

THREADS = 3
WAIT = {"resource": "job", "wait": "600s"}


class FrontThreads(harness.TestCase):
    def start(self, *settings):
        self.holdfast = self.server(*(f"--set={each}" for each in (f"front_threads={THREADS}", *settings)))

    def begin(self, path, body=None, connection=None):
        """Sends a request on a new connection, and leaves its response unread."""
        connection = connection or plain(self.holdfast.address)
        self.addCleanup(connection.close)
        connection.request("GET" if body is None else "POST", path, body and json.dumps(body), JSON)
        return connection

    def scrape(self):
        return request(plain(self.holdfast.address), "/metrics").text

    def queue_waiters(self, count):
        waiters = []
        for _ in range(count):
            waiters.append(self.begin("/v1/locks/acquire", WAIT))
            harness.wait_until(lambda: self.holdfast.json("status")["waiters"] == len(waiters), "the waiter is queued")
        return waiters

    def count_watched(self):
        """Returns how many descriptors each epoll instance of the server watches."""
        infos = pathlib.Path(f"/proc/{self.holdfast.process.pid}/fdinfo").iterdir()
        return {info.name: count for info in infos if (count := info.read_text().count("tfd:"))}

    def test_each_thread_gets_as_many_connections(self):
        self.start()
        # A thread that has responded has registered its own descriptors, which must not count as connections.
        for _ in range(THREADS):
            self.begin("/healthz").getresponse()
        before = self.count_watched()
        for _ in range(4 * THREADS):
            self.assertEqual(self.begin("/healthz").getresponse().status, 200)
        added = [count - before.get(name, 0) for name, count in self.count_watched().items()]
        self.assertEqual([count for count in added if count], [4] * THREADS)

    def test_waiters_of_all_threads_get_the_lock_in_order(self):
        self.start()
        grant = self.holdfast.json("acquire", "job", "--ttl", "10m")
        for waiter in self.queue_waiters(2 * THREADS):
            lease = {"resource": "job", "lease_id": grant["lease_id"]}
            request(plain(self.holdfast.address), "/v1/locks/release", lease)
            previous, grant = grant, json.load(waiter.getresponse())["granted"]
            self.assertGreater(int(grant["fencing_token"]), int(previous["fencing_token"]))

    def test_metrics_have_each_series_once_and_count_all_threads(self):
        self.start()
        self.holdfast.json("acquire", "job", "--ttl", "10m")
        self.queue_waiters(2 * THREADS)
        harness.wait_until(lambda: shortages.sample(self.scrape(), 'holdfast_front_engine_requests{front="http"}')
                           == 2 * THREADS, "every waiter is counted")
        series = re.findall(r"^(holdfast_front_.*) ", self.scrape(), re.M)
        self.assertEqual(len(series), len(set(series)))

    def test_limits_count_all_threads(self):
        for setting in ("max_calls=8", "max_connections=8"):
            with self.subTest(setting):
                self.holdfast = self.server(f"--set=front_threads={THREADS}", f"--set={setting}", name=setting[:7])
                watches = [self.begin("/v1/locks/watch").getresponse() for _ in range(8)]
                self.assertEqual([watch.status for watch in watches], [200] * 7 + [429])

    def test_a_stop_answers_the_waiters_of_all_threads(self):
        self.start()
        self.holdfast.json("acquire", "job", "--ttl", "10m")
        waiters = self.queue_waiters(THREADS)
        self.assertEqual(self.holdfast.stop(), 0)
        self.assertEqual([waiter.getresponse().status for waiter in waiters], [503] * THREADS)

    def test_a_new_certificate_reaches_all_threads(self):
        certificate, key = make_certificate(self.folder, "server")
        self.start(f"tls.cert={certificate}", f"tls.key={key}")
        make_certificate(self.folder, "server")
        self.holdfast.process.send_signal(signal.SIGHUP)
        context = ssl.create_default_context(cafile=certificate)

        def connect():
            secure = http.client.HTTPSConnection(self.holdfast.address, context=context)
            return self.begin("/healthz", connection=secure)

        def is_trusted():
            try:
                return connect()
            except ssl.SSLCertVerificationError:
                return None

        harness.wait_until(is_trusted, "the server has the new certificate")
        self.assertEqual([connect().getresponse().status for _ in range(2 * THREADS)], [200] * 2 * THREADS)


if __name__ == "__main__":
    harness.main()
