"""Tests `holdfast bench locks --mode http` against real servers."""

import pathlib

from lib import harness
from lib.kubernetes import make_certificate

LOAD = ("bench", "locks", "--mode", "http", "--concurrency", "2", "--warm-up", "0s", "--duration", "500ms", "--quiet")


class HttpLoad(harness.TestCase):
    def test_it_counts_pairs_and_refusals_and_releases_its_locks(self) -> None:
        server = self.server()
        server.json("acquire", 'a"b/0', "--ttl", "5m")
        report = server.json(*LOAD, "--prefix", 'a"b')
        self.assertGreater(report["pairs"], 0)
        self.assertEqual(list(report["refusals"]), ["HELD"])
        self.assertEqual((report["errors"], report["unanswered"]), ({}, 0))
        server.json("acquire", 'a"b/1')

    def test_a_request_that_cannot_succeed_ends_the_run(self) -> None:
        answer = self.server().run(*LOAD, "--ttl", "1ms", "-o", "json")
        self.assert_error(answer, 64, contains="ttl is 1ms")

    def write_identity(self) -> tuple[str, str]:
        """Returns the paths of a token and of a configuration that requires it."""
        token, config = pathlib.Path(self.folder, "token"), pathlib.Path(self.folder, "holdfast.toml")
        token.write_text("the-token-of-the-benchmark-0123456789\n", encoding="utf-8")
        config.write_text(f'[[identity]]\nname = "bench"\nrole = "admin"\ntoken_file = "{token}"\n', encoding="utf-8")
        return str(token), str(config)

    def test_connecting_may_take_longer_than_a_connection_has_to_authenticate(self) -> None:
        certificate, key = make_certificate(self.folder, "server")
        token, config = self.write_identity()
        server = self.server("--set", f"tls.cert={certificate}", "--set", f"tls.key={key}", "--config", config,
                             "--set", "auth_timeout=700ms")
        report = server.json("bench", "locks", "--mode", "http", "--concurrency", "300", "--warm-up", "0s",
                             "--duration", "2s", "--quiet", "--ca", certificate, "--token-file", token)
        self.assertEqual((report["refusals"], report["errors"], report["unanswered"]), ({}, {}, 0))

    def test_tls_with_a_token_or_a_client_certificate(self) -> None:
        certificate, key = make_certificate(self.folder, "server")
        token, config = self.write_identity()
        tls = ("--set", f"tls.cert={certificate}", "--set", f"tls.key={key}")
        server = self.server(*tls, "--config", config)
        self.assertGreater(server.json(*LOAD, "--ca", certificate, "--token-file", token)["pairs"], 0)
        self.assert_error(server.run(*LOAD, "--ca", certificate, "-o", "json"), 77)
        self.assert_error(server.run(*LOAD, "--tls", "-o", "json"), 69, contains="certificate verify failed")

        mutual = self.server(*tls, "--set", f"tls.client_ca={certificate}", name="mutual")
        self.assertGreater(mutual.json(*LOAD, "--ca", certificate, "--cert", certificate, "--key", key)["pairs"], 0)
        self.assert_error(mutual.run(*LOAD, "--ca", certificate, "-o", "json"), 69)


if __name__ == "__main__":
    harness.main()
