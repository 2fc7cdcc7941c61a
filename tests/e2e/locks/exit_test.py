"""Tests that OpenSSL stays usable while a program exits.

On a busy machine, a thread of gRPC can still be closing a TLS connection after `main` has returned. That is too rare to
wait for, so a preloaded library uses OpenSSL at that point instead.
"""

import os

from lib import harness
from lib import resp_tls

SHIM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "late_openssl_shim.c")
USABLE = "at exit, OpenSSL is usable"


class Exit(resp_tls.TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.output("cc", "-shared", "-fPIC", "-o", self.path("shim.so"), SHIM, "-ldl")
        self.preload = {"LD_PRELOAD": self.path("shim.so")}

    def test_a_server_keeps_openssl(self) -> None:
        holdfast = self.server(*self.tls_settings(), env=self.preload)
        holdfast.json("status", "--ca", self.path("ca.pem"))
        self.assertEqual(holdfast.stop(), 0, holdfast.logged())
        self.assertIn(USABLE, holdfast.logged())

    def test_a_client_keeps_openssl(self) -> None:
        answer = self.server(*self.tls_settings()).run("status", "--ca", self.path("ca.pem"), env=self.preload)
        self.assertEqual(answer.code, 0, answer)
        self.assertIn(USABLE, answer.err)


if __name__ == "__main__":
    harness.main()
