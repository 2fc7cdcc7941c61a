"""Tests how much of a server's memory an idle TLS connection takes, which decides how many clients a node can have."""

import http.client
import json
import re
import ssl

from lib import harness, http2
from locks import security_test

CONNECTIONS = 400
LOGIN = {"authorization": "Bearer " + security_test.token("app")}


class IdleConnections(security_test.WithCertificates):
    def setUp(self):
        super().setUp()
        self.context = ssl.create_default_context(cafile=self.certificate("tls")[0])
        self.context.set_ecdh_curve("prime256v1")  # A host may prefer a curve that is much slower.
        self.holdfast = self.serve(self.identity("app"), words=self.tls())

    def resident_bytes(self):
        with open(f"/proc/{self.holdfast.process.pid}/status") as status:
            return 1024 * int(re.search(r"RssAnon:\s*(\d+) kB", status.read())[1])

    def assert_at_most(self, limit, connect):
        for _ in range(50):  # The first connections also pay for what all of them share.
            connect()
        before = self.resident_bytes()
        for _ in range(CONNECTIONS):
            connect()
        each = (self.resident_bytes() - before) // CONNECTIONS
        print(f"{self.id()}: {each} bytes for each connection")
        self.assertLess(each, limit)

    def test_http_1(self):
        def connect():
            connection = http.client.HTTPSConnection(self.holdfast.address, context=self.context,
                                                     timeout=harness.DEADLINE)
            self.addCleanup(connection.close)
            connection.request("POST", "/v1/locks/describe", json.dumps({"resource": "job"}),
                               {"content-type": "application/json", **LOGIN})
            response = connection.getresponse()
            self.assertEqual(response.status, 200, response.read())
        self.assert_at_most(30_000, connect)

    def test_http_2(self):
        def connect():
            client = http2.Connection(self, self.holdfast.address, self.context)
            self.assertEqual(client.request("/v1/locks/describe", {"resource": "job"}, LOGIN).status, 200)
        self.assert_at_most(42_000, connect)  # nghttp2's tables and frame buffer take 13 kB.


if __name__ == "__main__":
    harness.main()
