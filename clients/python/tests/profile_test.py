"""Tests the files of a profile, and its precedence."""

from __future__ import annotations

import os
import pathlib
import tempfile
from typing import Any

import holdfast
from fake_server import TestCase, problem


def settings_of(**options: Any) -> tuple[str, str | None, bool]:
    """Returns the hosts and the token of a client, and whether it uses TLS."""
    with holdfast.Client(**options) as client:
        config = client._core.config
        hosts = ",".join(endpoint.host for endpoint in config.endpoints)
        return hosts, config.tokens.get() if config.tokens else None, config.tls is not None


class Profiles(TestCase):
    def write_profile(self, **files: str) -> pathlib.Path:
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        for name, text in files.items():
            (folder / name).write_bytes(text.encode())
        return folder

    def test_files_may_have_a_byte_order_mark_and_blanks(self) -> None:
        profile = self.write_profile(endpoints="\ufeffa:1, b:2 \r\n\r\nc:3\r\n", token="\ufeff t \r\n",
                                     tls="\ufeff system \r\n")
        self.assertEqual(settings_of(profile=profile), ("a,b,c", "t", True))

    def test_the_option_replaces_variables_and_yields_to_options(self) -> None:
        os.environ.update(HOLDFAST_PROFILE="missing", HOLDFAST_ENDPOINTS="e", HOLDFAST_TOKEN_FILE="missing",
                          HOLDFAST_CA="missing")
        self.assertEqual(settings_of(profile=self.write_profile(endpoints="p", tls="off")), ("p", None, False))
        profile = self.write_profile(endpoints="p", token="p", tls="system")
        self.assertEqual(settings_of(profile=profile, endpoints="o"), ("o", "p", True))
        self.assertEqual(settings_of(profile=profile, token="o", tls=False), ("p", "o", False))

    def test_the_variable_yields_to_other_variables(self) -> None:
        os.environ["HOLDFAST_PROFILE"] = str(self.write_profile(endpoints="p", token="p", tls="system"))
        self.assertEqual(settings_of(), ("p", "p", True))
        os.environ["HOLDFAST_TOKEN_FILE"] = str(self.write_profile(token="e") / "token")
        self.assertEqual(settings_of(), ("p", "e", True))

    def test_the_variable_is_ignored_beside_other_endpoints(self) -> None:
        for profile in (self.write_profile(endpoints="p", token="p", tls="system"), "missing"):
            os.environ.update(HOLDFAST_PROFILE=str(profile), HOLDFAST_ENDPOINTS="")
            self.assertEqual(settings_of(endpoints="o"), ("o", None, False))
            os.environ["HOLDFAST_ENDPOINTS"] = "e"
            self.assertEqual(settings_of(), ("e", None, False))

    def test_a_token_leaves_the_machine_without_tls_only_on_request(self) -> None:
        profile = self.write_profile(endpoints="p", token="t", tls="off")
        for endpoints in ("a:1", "unix:/a,a:1", "127.0.0.1.example", "grpc://[fd00::1]"):
            for options in ({"token": "t"}, {"token": lambda: "t"}, {"profile": profile}):
                with self.assertRaisesRegex(holdfast.InvalidArgument, "would go to .* without TLS"):
                    settings_of(endpoints=endpoints, **options)
        for options in ({"endpoints": "localhost,127.0.0.2,[::1],unix:/a"}, {"endpoints": "http://a,b"},
                        {"endpoints": "a", "tls": False}, {"profile": profile}):
            self.assertEqual(settings_of(token="t", **options)[1:], ("t", False))

    def test_an_invalid_profile_names_the_cause(self) -> None:
        broken_link = self.write_profile(endpoints="a", tls="off")
        (broken_link / "ca.pem").symlink_to("missing")
        for cause, profile in {"cannot read the profile": self.write_profile(),
                               "is empty": self.write_profile(endpoints=" ,\n", tls="off"),
                               "is not HOST:PORT": self.write_profile(endpoints="a:b", tls="off"),
                               "is not UTF-8": self.write_profile(endpoints="a\0", tls="off"),
                               "needs ca.pem": self.write_profile(endpoints="a"),
                               "must say": self.write_profile(endpoints="a", tls="off\nsystem"),
                               "contains no token": self.write_profile(endpoints="a", tls="off", token=""),
                               "cannot load the CA": broken_link}.items():
            self.assertRaisesRegex(holdfast.InvalidArgument, cause, holdfast.Client, profile=profile)

    def test_a_rotation_needs_no_restart(self) -> None:
        profile = self.write_profile(endpoints=self.server.address, token="old", tls="off")
        with holdfast.Client(profile=profile) as client:
            client.describe("a")
            (profile / "token").write_text("new")
            self.server.script("locks/describe", problem(401, "UNAUTHENTICATED"))
            client.describe("a")
        self.assertEqual([request.headers["Authorization"].split()[1] for request in self.server.received],
                         ["old", "old", "new"])
