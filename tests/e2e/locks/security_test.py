"""Tests the promises of docs/operating/security.md on real processes: several tokens for one identity, rights on
prefixes in every front, secrets that are replaced while the server runs, `--check-config`, and `doctor`."""

import hashlib
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

from lib import harness
from lib.resp import Resp
from lib.overlap import Overlapping
from lib.wall_clock import WallClockShim

RELOAD_EVERY = 10.0  # seconds between two reloads of tokens and certificates
SOON = 5.0  # the limit for "at once" on a busy machine


def token(name: str) -> str:
    return f"the-token-of-{name}-0123456789abcdef"


def sha256(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def bearer(secret: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {secret}", "Content-Type": "application/json"}


class Secured(harness.TestCase):
    """A test case for a server that has identities and listens on every front."""

    def write(self, name: str, content: str | bytes) -> str:
        """Replaces the file atomically and returns its path."""
        path = self.path(name)
        with open(path + ".new", "wb") as file:
            file.write(content.encode() if isinstance(content, str) else content)
        os.replace(path + ".new", path)
        return path

    def identity(self, name: str, *lines: str) -> str:
        """Returns one [[identity]] table. Its token is token(name), unless `lines` set one."""
        if not any(line.startswith("token_") for line in lines):
            lines += (f"token_sha256 = '{sha256(token(name))}'",)
        return "\n".join(["[[identity]]", f"name = '{name}'", *lines, ""])

    def serve(self, *identities: str, words: tuple[str, ...] = ()) -> harness.Server:
        self.http_port = harness.free_port()
        self.resp_address = f"127.0.0.1:{harness.free_port()}"
        config = self.write("holdfast.toml", "\n".join(identities))
        return self.server("--config", config, "--http", f"127.0.0.1:{self.http_port}", "--resp",
                           self.resp_address, *words)

    def with_token(self, secret: str) -> dict[str, str]:
        """Returns the environment of a client that has this secret in its token file."""
        return {"HOLDFAST_TOKEN_FILE": self.write("client-" + sha256(secret)[:8], secret + "\n")}

    def code_of(self, holdfast: harness.Server, secret: str) -> int:
        return holdfast.run("status", env=self.with_token(secret)).code

    def work(self, holdfast: harness.Server, *options: str, env: dict[str, str] | None = None) -> harness.Background:
        """Starts `holdfast lock work` with a command that runs until it is killed."""
        call = harness.Background(["lock", "work", "--ttl", "3s", "--endpoints", holdfast.address, *options, "--", "sh",
                                   "-c", "echo at work; exec tail -f /dev/null"], env=env)
        self.addCleanup(call.close)
        call.wait_line(lambda line: line == "at work", "the command runs")
        return call

    def until_known(self, holdfast: harness.Server, secret: str, deadline: float = harness.DEADLINE) -> None:
        harness.wait_until(lambda: self.code_of(holdfast, secret) == 0, "the token is known", deadline)

    def until_unknown(self, holdfast: harness.Server, secret: str) -> None:
        harness.wait_until(lambda: self.code_of(holdfast, secret) == 77, "the token is refused")

    def resp(self, secret: str, version: int = 2) -> Resp:
        connection = Resp(self.resp_address)
        self.addCleanup(connection.close)
        self.assertEqual(connection.call("AUTH", secret), "OK")
        if version == 3:
            connection.call("HELLO", "3")
        return connection

    def http(self, secret: str, target: str, fields: dict[str, Any] | None = None) -> int:
        """Sends a GET, or a POST if there are fields, and returns the status of the response."""
        connection = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=harness.DEADLINE)
        try:
            body = None if fields is None else json.dumps(fields)
            connection.request("GET" if fields is None else "POST", target, body, bearer(secret))
            return connection.getresponse().status
        finally:
            connection.close()


class Tokens(Secured):
    def test_several_tokens_of_one_identity(self) -> None:
        names = ["first", "second", "third", "fourth", "fifth"]
        lines = self.write("lines", f"{token('first')}\n{token('second')}\n")
        more = self.write("more", token("third"))
        digests = [sha256(token("fourth")), sha256(token("fifth")).upper()]
        holdfast = self.serve(self.identity("billing", f"token_file = ['{lines}', '{more}']",
                                            f"token_sha256 = {digests}"))
        for name in names:
            env = self.with_token(token(name))
            holdfast.json("acquire", name, env=env)
            self.assertEqual(holdfast.json("describe", name, env=env)["holder"]["principal"], "billing")
        self.assertEqual(self.code_of(holdfast, token("sixth")), 77)

    def held_for(self, holdfast: harness.Server, resource: str, secret: str) -> int:
        described = holdfast.json("describe", resource, env=self.with_token(secret))
        self.assertEqual(described["state"], "TAKEN", described)
        return described["holder"]["held_for_ms"]

    def test_replaced_while_clients_work(self) -> None:
        old, new = token("old"), token("new")
        lines = self.write("lines", old + "\n")
        holdfast = self.serve(self.identity("billing", f"token_file = '{lines}'"))
        lease = holdfast.json("acquire", "kept", env=self.with_token(old))
        mine = self.write("mine", old + "\n")
        work = self.work(holdfast, env={"HOLDFAST_TOKEN_FILE": mine})
        number = holdfast.json("describe", "work", env=self.with_token(old))["holder"]["fencing_token"]

        self.write("lines", f"{old}\n{new}\n")
        holdfast.process.send_signal(signal.SIGHUP)
        self.until_known(holdfast, new, SOON)
        self.assertEqual(self.code_of(holdfast, old), 0)
        self.write("mine", new + "\n")
        self.write("lines", new + "\n")
        holdfast.process.send_signal(signal.SIGHUP)
        self.until_unknown(holdfast, old)

        # The lock outlives its TTL, so it must have been renewed since the rotation.
        until = self.held_for(holdfast, "work", new) + 6000
        harness.wait_until(lambda: self.held_for(holdfast, "work", new) > until, "the lock is renewed")
        holder = holdfast.json("describe", "work", env=self.with_token(new))["holder"]
        self.assertEqual(holder["fencing_token"], number)
        renewed = holdfast.json("renew", "kept", "--lease-id", lease["lease_id"], env=self.with_token(new))
        self.assertEqual(renewed["outcome"], "RENEWED")
        work.send(signal.SIGTERM)
        work.wait()
        harness.wait_until(lambda: holdfast.json("describe", "work", env=self.with_token(new))["state"] != "TAKEN",
                           "the lock is released")

    def test_read_again_without_a_signal(self) -> None:
        lines = self.write("lines", token("old"))
        holdfast = self.serve(self.identity("billing", f"token_file = '{lines}'"))
        self.write("lines", token("new"))
        self.until_known(holdfast, token("new"), RELOAD_EVERY + SOON)
        self.assertEqual(self.code_of(holdfast, token("old")), 77)

    def test_a_file_that_cannot_be_used_changes_nothing(self) -> None:
        lines = self.write("lines", token("old"))
        holdfast = self.serve(self.identity("billing", f"token_file = '{lines}'"))
        for what, break_it in {"missing": lambda: os.remove(lines),
                               "short": lambda: self.write("lines", "short\n")}.items():
            with self.subTest(what):
                seen = len(holdfast.logged())
                break_it()
                holdfast.process.send_signal(signal.SIGHUP)
                logged = harness.wait_until(lambda: holdfast.logged()[seen:], "a line in the log", SOON)
                self.assertIn("billing", logged)
                self.assertIn(lines, logged)
                self.assertNotIn("short\n", logged)
                self.assertEqual(self.code_of(holdfast, token("old")), 0)
        self.write("lines", token("new"))
        holdfast.process.send_signal(signal.SIGHUP)
        self.until_known(holdfast, token("new"), SOON)

    def test_a_folder_in_the_place_of_a_token_file(self) -> None:
        """A failed mount leaves a folder like this."""
        lines, mine = self.write("lines", token("old")), self.write("mine", token("old"))
        holdfast = self.serve(self.identity("billing", f"token_file = '{lines}'"))
        os.remove(lines)
        os.mkdir(lines)
        holdfast.process.send_signal(signal.SIGHUP)
        harness.wait_until(lambda: lines in holdfast.logged() or holdfast.process.poll(), "a word in the log", SOON)
        self.assertEqual(holdfast.run("status", "--timeout", "1s", env={"HOLDFAST_TOKEN_FILE": mine}).code, 0,
                         holdfast.logged())

    def test_an_open_resp_connection_loses_its_rights(self) -> None:
        lines = self.write("lines", token("old"))
        holdfast = self.serve(self.identity("billing", f"token_file = '{lines}'"))
        connection = self.resp(token("old"))
        self.write("lines", token("new"))
        holdfast.process.send_signal(signal.SIGHUP)
        self.until_unknown(holdfast, token("old"))
        harness.wait_until(lambda: str(connection.call("HOLDFAST.ACQUIRE", "a")).startswith("NOAUTH"),
                           "the connection has lost its rights")
        self.assertTrue(str(connection.call("AUTH", token("old"))).startswith("WRONGPASS"))
        self.resp(token("new"))

    def test_token_files_as_editors_save_them(self) -> None:
        """The server and its clients accept each form, also when the other side has the plain form."""
        forms: dict[str, Callable[[str], str]] = {
            "plain": lambda text: text, "mark": lambda text: "\ufeff" + text + "\n",
            "windows": lambda text: text + "\r\n", "mark-windows": lambda text: f"\ufeff{text}\r\n\r\n",
            "blanks": lambda text: f"  {text}\t \n", "empty-lines": lambda text: f"\n\n{text}\n\n \n"}
        files = {name: self.write(name, form(token(name))) for name, form in forms.items()}
        holdfast = self.serve(*(self.identity(name, f"token_file = '{path}'") for name, path in files.items()))
        for name, path in files.items():
            with self.subTest(name):
                for env in ({"HOLDFAST_TOKEN_FILE": path}, self.with_token(token(name))):
                    lease = holdfast.json("acquire", name, env=env)
                    self.assertEqual(holdfast.json("describe", name, env=env)["holder"]["principal"], name)
                    holdfast.json("release", name, "--lease-id", lease["lease_id"], env=env)
                self.assertEqual(self.http(token(name), "/v1/status"), 200)

    def no_tokens(self) -> dict[str, bytes]:
        """Returns file contents that no client can send, since a token has printable characters and no blanks."""
        return {"utf-16": (token("a") + "\r\n").encode("utf-16"), "assignment": f"TOKEN = {token('a')}\n".encode(),
                "no text": bytes(range(128, 160)), "accents": "clé-très-secrète-été".encode()}

    def test_lines_that_cannot_be_tokens(self) -> None:
        """Taken literally, they would lock everybody out. Blanks are allowed, because other clients may send them."""
        for name, content in self.no_tokens().items():
            if name == "assignment":
                continue
            with self.subTest(name):
                path = self.write("lines", content)
                config = self.write("holdfast.toml", self.identity("billing", f"token_file = '{path}'"))
                answer = harness.run("server", "--data-dir", self.path("data"), "--config", config, "--check-config")
                self.assertEqual(answer.code, 64, answer)
                self.assertIn("billing", answer.err)
                self.assertIn(path, answer.err)

    def test_a_comment_is_no_token(self) -> None:
        comment = "# of the billing service"
        path = self.write("lines", f"{comment}\n{token('a')}\n")
        holdfast = self.serve(self.identity("billing", f"token_file = '{path}'"))
        self.assertEqual(self.http(comment, "/v1/status"), 401)
        holdfast.json("status", env={"HOLDFAST_TOKEN_FILE": path})

    def test_files_of_clients_that_cannot_be_used(self) -> None:
        nowhere = ("--endpoints", f"127.0.0.1:{harness.free_port()}", "--timeout", "1s", "-o", "json")
        for name, content in {**self.no_tokens(), "empty": b"\r\n"}.items():
            with self.subTest(name):
                answer = harness.run("status", "--token-file", self.write("lines", content), *nowhere)
                self.assertIn("token", self.assert_error(answer, 64)["field"])
        with self.subTest("a folder"):
            self.assert_error(harness.run("status", "--token-file", self.folder, *nowhere), 64, contains=self.folder)


class Rights(Secured):
    """Checks rights on every front: the command line (gRPC), HTTP and RESP."""

    def by_command_line(self, secret: str, action: str, name: str) -> bool:
        env = self.with_token(secret)
        if action == "watch":
            call = self.background(self.holdfast, "watch", name, "-o", "json", env=env)
            harness.wait_until(lambda: call.lines, "the first line of a watch")
            return json.loads(call.lines[0]).get("kind") == "STARTED"
        action = {"lock": "acquire", "look": "describe"}.get(action, action)
        answer = self.holdfast.run(action, name, "-o", "json", env=env)
        self.assertIn(answer.code, (0, 75, 77), answer)
        if answer.code == 77:
            self.assert_error(answer, 77)
            self.assertEqual(answer.json["error"]["code"], "PERMISSION_DENIED")
        return answer.code != 77

    def by_http(self, secret: str, action: str, name: str) -> bool:
        if action == "lock":
            status = self.http(secret, "/v1/locks/acquire", {"resource": name})
        elif action == "look":
            status = self.http(secret, "/v1/locks/describe?resource=" + name)
        else:
            status = self.http(secret, f"/v1/locks/{action}?prefix={name}")
        self.assertIn(status, (200, 403))
        return status == 200

    def by_resp(self, secret: str, action: str, name: str) -> bool:
        words = {"lock": ("HOLDFAST.ACQUIRE", name), "look": ("HOLDFAST.DESCRIBE", name),
                 "list": ("HOLDFAST.LIST", "PREFIX", name), "watch": ("HOLDFAST.WATCH", "PREFIX", name)}[action]
        reply = self.resp(secret, version=3).call(*words)
        if isinstance(reply, Exception):
            self.assertTrue(str(reply).startswith("NOPERM "), reply)
        return not isinstance(reply, Exception)

    def assert_may(self, who: str, expected: dict[tuple[str, str], bool]) -> None:
        for (action, name), may in expected.items():
            for attempt in (self.by_command_line, self.by_http, self.by_resp):
                with self.subTest(who=who, action=action, name=name, front=attempt.__name__):
                    self.assertEqual(attempt(token(who), action, name), may)

    def start(self, *identities: str) -> dict[str, str]:
        """Starts the server and returns the environment of an administrator."""
        self.holdfast = self.serve(self.identity("root", "role = 'admin'"), *identities)
        return self.with_token(token("root"))

    def test_reader_looks_and_changes_nothing(self) -> None:
        root = self.start(self.identity("grafana", "role = 'reader'"))
        lease = self.holdfast.json("acquire", "a", env=root)
        self.assert_may("grafana", {("look", "a"): True, ("list", ""): True, ("watch", ""): True,
                                    ("lock", "b"): False})
        reader = self.with_token(token("grafana"))
        for words in (("status",), ("check-token", "a", lease["fencing_token"]), ("top", "--once"),
                      ("namespace", "get", "default"), ("namespace", "list")):
            with self.subTest(words=words):
                self.holdfast.json(*words, env=reader)
        self.assertEqual(self.http(token("grafana"), "/metrics"), 200)
        mine = ("--lease-id", lease["lease_id"])  # Even a leaked lease id is of no use.
        touched = self.path("touched")
        for words in (("release", "a", *mine), ("renew", "a", *mine), ("break", "a", "--reason", "r"),
                      ("cancel", "a", "--request-id", "r-1"), ("session", "open"),
                      ("proclaim", "a", "--value", "v", *mine),
                      ("namespace", "set", "default", "--strict", "true"), ("namespace", "create", "x"),
                      ("lock", "b", "--", "touch", touched), ("elect", "b", "--value", "v", "--", "touch", touched)):
            with self.subTest(words=words):
                answer = self.holdfast.run(*words, env=reader)
                self.assertEqual(answer.code, 77, answer)
        self.assertFalse(os.path.exists(touched))
        for path, fields in {"release": {"lease_id": mine[1]}, "renew": {"lease_id": mine[1]},
                             "break": {"reason": "r"}}.items():
            with self.subTest(path=path):
                status = self.http(token("grafana"), "/v1/locks/" + path, {"resource": "a", **fields})
                self.assertEqual(status, 403)
        connection = self.resp(token("grafana"))
        for call in (("HOLDFAST.RELEASE", "a", mine[1]), ("HOLDFAST.BREAK", "a", "REASON", "r"),
                     ("HOLDFAST.SESSION.OPEN",), ("HOLDFAST.CAMPAIGN", "b", "VALUE", "v")):
            with self.subTest(call=call):
                self.assertTrue(str(connection.call(*call)).startswith("NOPERM "))
        self.assertEqual(self.holdfast.json("describe", "a", env=root)["state"], "TAKEN")

    def test_user_of_some_prefixes(self) -> None:
        root = self.start(self.identity("billing", "allow = [{ prefix = 'orders/', verbs = 'lock' }, "
                                                   "{ prefix = 'stock/', verbs = 'look' }]"))
        stock = self.holdfast.json("acquire", "stock/9", env=root)
        self.holdfast.json("acquire", "payroll", env=root)
        expected = {("lock", "orders/1"): True, ("lock", "stock/1"): False, ("lock", "other"): False,
                    ("lock", "orders"): False, ("look", "orders/1"): True, ("look", "stock/1"): True,
                    ("look", "payroll"): False}
        for action in ("list", "watch"):
            expected |= {(action, "orders/"): True, (action, "orders/2026/"): True, (action, "stock/"): True,
                         (action, ""): False, (action, "orders"): False, (action, "payroll"): False}
        self.assert_may("billing", expected)

        billing = self.with_token(token("billing"))
        session = self.holdfast.json("session", "open", env=billing)["session_id"]
        for code, words in ((0, ("acquire", "orders/2", "--session", session)),
                            (77, ("acquire", "stock/2", "--session", session)),
                            (77, ("release", "stock/9", "--lease-id", stock["lease_id"])),
                            (77, ("elect", "stock/3", "--value", "v", "--", "true")),
                            (0, ("leader", "stock/3")), (77, ("leader", "payroll")),
                            (77, ("break", "orders/1", "--reason", "r")),
                            (0, ("watch", "orders/2", "--exact", "--after", "1", "--count", "1"))):
            with self.subTest(words=words):
                answer = self.holdfast.run(*words, env=billing)
                self.assertEqual(answer.code, code, answer)
        refused = self.holdfast.run("acquire", "stock/1", env=billing)
        self.assertIn("stock/1", refused.err)
        busy = {row["resource"] for row in self.holdfast.json("top", "--once", env=billing)["resources"]}
        self.assertIn("orders/1", busy)
        self.assertNotIn("payroll", busy)

    def test_reader_of_one_prefix(self) -> None:
        self.start(self.identity("shop", "role = 'reader'", "allow = { prefix = 'orders/', verbs = 'lock' }"))
        self.assert_may("shop", {("lock", "orders/1"): False, ("look", "orders/1"): True, ("look", "stock/1"): False,
                                 ("list", "orders/"): True, ("list", ""): False})


class WithCertificates(Secured):
    def setUp(self) -> None:
        super().setUp()
        if shutil.which("openssl") is None:
            self.skipTest("there is no openssl to make certificates with")

    def certificate(self, name: str, days: int = 2) -> tuple[str, str]:
        """Creates a certificate and a key. It is self-signed, so a client that trusts another one rejects it."""
        certificate, key = self.path(name + ".pem"), self.path(name + ".key")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-keyout", key, "-out", certificate, "-subj", "/CN=" + name, "-days", str(days), "-addext",
                        "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
        return certificate, key

    def install(self, name: str) -> None:
        """Installs this certificate and its key as the server's."""
        for kind in ("key", "pem"):
            self.write("tls." + kind, self.read(f"{name}.{kind}"))

    def read(self, name: str) -> str:
        with open(self.path(name), encoding="utf-8") as file:
            return file.read()

    def tls(self) -> tuple[str, ...]:
        return ("--set", "tls.cert=" + self.path("tls.pem"), "--set", "tls.key=" + self.path("tls.key"))


class Certificates(Overlapping, WithCertificates):
    def shown(self, port: int) -> str:
        """Returns the name of the certificate that a new connection sees, or why the handshake failed."""
        context = ssl.create_default_context()
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        context.set_alpn_protocols(["h2"])
        try:
            with socket.create_connection(("127.0.0.1", port), timeout=harness.DEADLINE) as plain:
                with context.wrap_socket(plain) as connection:
                    seen = ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True) or b"")
        except (ssl.SSLError, ConnectionError) as error:
            return f"no handshake: {error}"
        known = [name for name in ("first", "second") if os.path.exists(self.path(name + ".pem"))]
        return next((name for name in known if self.read(name + ".pem").split() == seen.split()), "another")

    def ports(self, holdfast: harness.Server) -> dict[str, int]:
        return {"grpc": holdfast.port, "http": self.http_port}

    def days_left(self, trusted: str) -> float:
        """Returns the days until the certificate expires, according to the metric."""
        context = ssl.create_default_context(cafile=self.path(trusted + ".pem"))
        connection = http.client.HTTPSConnection("127.0.0.1", self.http_port, timeout=harness.DEADLINE, context=context)
        try:
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        finally:
            connection.close()
        values = [line for line in lines if line.startswith('holdfast_certificate_left_seconds{option="tls.cert"}')]
        self.assertEqual(len(values), 1, lines)
        return float(values[0].split()[-1]) / 86400

    def test_replaced_while_the_server_runs(self) -> None:
        self.certificate("first", days=2)
        self.certificate("second", days=30)
        self.write("both.pem", self.read("first.pem") + self.read("second.pem"))
        self.install("first")
        holdfast = self.serve(words=self.tls())
        self.assertEqual({self.shown(port) for port in self.ports(holdfast).values()}, {"first"})
        self.assertAlmostEqual(self.days_left("first"), 2, delta=0.1)
        trusting = ("--ca", self.path("both.pem"))
        work = self.work(holdfast, *trusting)

        self.install("second")
        holdfast.process.send_signal(signal.SIGHUP)
        for front, port in self.ports(holdfast).items():
            with self.subTest(front):  # at once
                harness.wait_until(lambda port=port: self.shown(port) == "second", "the new certificate", SOON)
        for port in self.ports(holdfast).values():
            harness.wait_until(lambda port=port: self.shown(port) == "second", "the new certificate")
        self.assertAlmostEqual(self.days_left("second"), 30, delta=0.1)
        self.assertEqual(holdfast.run("status", "--ca", self.path("second.pem")).code, 0)
        self.assertEqual(holdfast.run("status", "--ca", self.path("first.pem"), "--timeout", "1s").code, 69)
        self.assertIsNone(work.process.poll())
        self.assertEqual(holdfast.json("describe", "work", *trusting)["state"], "TAKEN")

    def test_read_again_without_a_signal(self) -> None:
        self.certificate("first")
        self.certificate("second")
        self.install("first")
        holdfast = self.serve(words=self.tls())
        self.install("second")
        self.let_next_case_begin()
        for port in self.ports(holdfast).values():
            harness.wait_until(lambda port=port: self.shown(port) == "second", "the new certificate", 2 * RELOAD_EVERY)

    def moments(self, seconds: float) -> Iterator[None]:
        """Yields repeatedly for this long, to check that something does not happen in the meantime."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            yield

    def check_that_the_old_one_stays(self, holdfast: harness.Server, ports: dict[str, int]) -> None:
        """Checks that the old certificate stays while the files are bad, and that the new one follows a fix."""
        seen = len(holdfast.logged())
        holdfast.process.send_signal(signal.SIGHUP)
        answers: dict[str, set[str]] = {front: set() for front in ports}
        for _ in self.moments(RELOAD_EVERY + 1):
            for front, port in ports.items():
                answers[front].add(self.shown(port))
        for front, shown in answers.items():
            with self.subTest(front):
                self.assertEqual(shown, {"first"})
        with self.subTest("the log names the file"):
            self.assertIn(self.path("tls."), holdfast.logged()[seen:])
        self.install("second")
        holdfast.process.send_signal(signal.SIGHUP)
        for port in ports.values():
            harness.wait_until(lambda port=port: self.shown(port) == "second", "the mended certificate")

    def test_a_broken_certificate_changes_nothing(self) -> None:
        self.certificate("first")
        self.certificate("second")
        self.install("first")
        holdfast = self.serve(words=self.tls())
        self.write("tls.pem", "-----BEGIN CERTIFICATE-----\nhalf of i")
        self.let_next_case_begin()
        self.check_that_the_old_one_stays(holdfast, self.ports(holdfast))

    def test_a_key_of_another_certificate_changes_nothing(self) -> None:
        """This test runs without the HTTP listener."""
        self.certificate("first")
        self.certificate("second")
        self.install("first")
        holdfast = self.server(*self.tls())
        self.write("tls.key", self.read("second.key"))
        self.check_that_the_old_one_stays(holdfast, {"grpc": holdfast.port})


class CheckConfig(WithCertificates):
    """Tests that `holdfast server --check-config` reports the same as a real start."""

    def files(self) -> dict[str, tuple[int, int]]:
        found = {}
        for folder, folders, names in os.walk(self.folder):
            for name in folders + names:
                status = os.stat(os.path.join(folder, name))
                found[os.path.join(folder, name)] = (status.st_size, status.st_mtime_ns)
        return found

    def check(self, *words: str) -> harness.Answer:
        before = self.files()
        answer = harness.run("server", *words, "--check-config", "-o", "json")
        self.assertEqual(self.files(), before, "it leaves something behind")
        return answer

    def assert_both_refuse(self, *words: str, names: str) -> None:
        """Checks that --check-config and a real start fail with the same error, which contains `names`."""
        if "--listen" not in words:
            words = ("--listen", f"127.0.0.1:{harness.free_port()}", *words)
        checked = self.check(*words)
        try:
            started = harness.run("server", *words, "-o", "json", timeout=RELOAD_EVERY)
        except subprocess.TimeoutExpired:
            self.fail(f"a start accepts it, the check says: {checked}")
        self.assertIn(started.code, (64, 69, 77), started)
        self.assertIn(names, started.json["error"]["message"])
        self.assertEqual((checked.code, checked.out), (started.code, started.out))

    def with_identities(self, *tables: str) -> tuple[str, ...]:
        return ("--data-dir", self.path("data"), "--config", self.write("holdfast.toml", "\n".join(tables)))

    def test_identities(self) -> None:
        short, empty = self.write("short", "too-short\n"), self.write("empty", "\r\n")
        missing, same = self.path("missing"), f"token_sha256 = '{sha256('same')}'"
        cases = {
            "missing token file": ([self.identity("a", f"token_file = '{missing}'")], missing),
            "short token": ([self.identity("a", f"token_file = '{short}'")], short),
            "no token": ([self.identity("a", f"token_file = '{empty}'")], empty),
            "a folder": ([self.identity("a", f"token_file = '{self.folder}'")], self.folder),
            "no digest": ([self.identity("a", "token_sha256 = 'abc'")], "token_sha256"),
            "nobody can be it": (["[[identity]]\nname = 'a'\n"], "token"),
            "twice": ([self.identity("a"), self.identity("a")], "a"),
            "one token for two": ([self.identity("a", same), self.identity("b", same)], "b"),
            "no name": ([self.identity("with blank")], "with blank"),
            "unknown role": ([self.identity("a", "role = 'root'")], "role"),
            "unknown key": ([self.identity("a", "tokens = 'x'")], "tokens"),
            "unknown verbs": ([self.identity("a", "allow = [{ prefix = 'a/', verbs = 'write' }]")], "allow"),
            "admin of a prefix": ([self.identity("a", "role = 'admin'", "allow = [{ prefix = 'a/' }]")], "\"a\""),
            "no namespace": ([self.identity("a", "namespaces = ['A B']")], "A B"),
            "unknown option": (["tikc = '100ms'"], "tikc"), "unknown table": (["[tsl]\ncert = 'x'"], "tsl"),
            "out of range": (["tick = '1h'"], "tick"), "no TOML": (["tick ="], "holdfast.toml")}
        for what, (tables, names) in cases.items():
            with self.subTest(what):
                self.assert_both_refuse(*self.with_identities(*tables), names=names)

    def test_certificates(self) -> None:
        cert, key = self.certificate("first")
        other_key = self.certificate("second")[1]
        text, missing = self.write("text", "no certificate"), self.path("missing")
        half = self.write("half", "-----BEGIN CERTIFICATE-----\nhalf of i")
        cases = {"missing certificate": (missing, key, "", missing), "missing key": (cert, missing, "", missing),
                 "no certificate": (text, key, "", text), "a folder": (self.folder, key, "", self.folder),
                 "half a certificate": (half, key, "", half),
                 "key of another": (cert, other_key, "", other_key), "certificate as key": (cert, cert, "", cert),
                 "no key": (cert, "", "", "tls.key"), "only a key": ("", key, "", "tls."),
                 "missing CA": (cert, key, missing, missing), "half a CA": (cert, key, half, half),
                 "only a CA": ("", "", cert, "tls.")}
        for what, (tls_cert, tls_key, client_ca, names) in cases.items():
            with self.subTest(what):
                self.assert_both_refuse("--data-dir", self.path("data"), "--set", "tls.cert=" + tls_cert, "--set",
                                        "tls.key=" + tls_key, "--set", "tls.client_ca=" + client_ca, names=names)

    def test_folders(self) -> None:
        file, missing = self.write("file", "text"), self.path("missing")
        data = ("--data-dir", self.path("data"))
        self.assert_both_refuse(names="data_dir")
        for what, words in {"data is a file": ("--data-dir", file),
                            "audit log in no folder": (*data, "--audit-log", os.path.join(missing, "audit")),
                            "audit log is a folder": (*data, "--audit-log", self.folder),
                            "missing configuration": (*data, "--config", missing),
                            "configuration is a folder": (*data, "--config", self.folder)}.items():
            with self.subTest(what):
                self.assert_both_refuse(*words, names=words[-1])
        with self.subTest("data in a file"):
            self.assert_both_refuse("--data-dir", os.path.join(file, "data"), names=file)
        with self.subTest("folders that a start makes"):
            words = ("--data-dir", os.path.join(missing, "deeper", "data"))
            accepted = self.check(*words).code == 0
            server = harness.Background(["server", *words, "--listen", f"127.0.0.1:{harness.free_port()}"])
            self.addCleanup(server.close)
            started = harness.wait_until(lambda: os.path.exists(words[1]) or server.process.poll(),
                                         "a start or its end")
            self.assertEqual(accepted, started is True)

    def test_two_listeners_on_one_port(self) -> None:
        address = f"127.0.0.1:{harness.free_port()}"
        for front in ("--http", "--resp"):
            with self.subTest(front):
                self.assert_both_refuse("--data-dir", self.path("data"), "--listen", address, front, address,
                                        names=address)

    def test_nodes(self) -> None:
        """No etcd is running, because these errors are reported before the node connects."""
        cert, key = self.certificate("first")
        other_key, missing = self.certificate("second")[1], self.path("missing")
        node = ("--data-dir", self.path("data"), "--etcd", f"127.0.0.1:{harness.free_port()}", "--node", "n0",
                "--node-listen", f"127.0.0.1:{harness.free_port()}")
        mutual = ("--set", "node.ca=" + cert, "--set", "node.cert=" + cert)
        for what, (words, names) in {
                "password": (("--set", "etcd.user=u", "--set", "etcd.password_file=" + missing), missing),
                "CA of etcd": (("--set", "etcd.ca=" + missing), missing),
                "key of another": ((*mutual, "--set", "node.key=" + other_key), other_key),
                "no key": (mutual, "node.key"),
                "missing key": ((*mutual, "--set", "node.key=" + missing), missing)}.items():
            with self.subTest(what):
                self.assert_both_refuse(*node, *words, names=names)
        valid = self.check(*node, *mutual, "--set", "node.key=" + key)
        self.assertEqual(valid.code, 0, valid)
        self.assertIn("node.peers", valid.json["notes"][-1]["note"])

    def test_beside_a_running_server(self) -> None:
        self.certificate("first", days=3)
        self.install("first")
        holdfast = self.serve(self.identity("billing"), words=(*self.tls(), "--audit-log", self.path("audit")))
        answer = harness.run("server", "--data-dir", holdfast.data_dir, "--listen", holdfast.address, *holdfast.words,
                             "--check-config", "-o", "json")
        self.assertEqual(answer.code, 0, answer)
        self.assertTrue(answer.json["sound"])
        self.assertIn("tls.cert", answer.json["notes"][0]["note"])  # It expires soon.
        env = self.with_token(token("billing"))
        self.assertEqual(holdfast.run("status", "--ca", self.path("first.pem"), env=env).code, 0)


class Doctor(WithCertificates):
    def doctor(self, address: str, *words: str, secret: str = "") -> dict[str, Any]:
        """Runs `doctor`, checks that its exit code matches its report, and returns the report."""
        env = self.with_token(secret) if secret else {}
        answer = harness.run("doctor", "--endpoints", address, *words, "-o", "json", env=env)
        self.assertEqual(answer.code, 0 if answer.json["sound"] else 69, answer)
        self.assertEqual(answer.json["sound"], all(check["sound"] for check in answer.json["checks"]))
        return answer.json

    def assert_finds(self, report: dict[str, Any], check: str, found: str, step: str) -> None:
        wrong = [row for row in report["checks"] if not row["sound"]]
        self.assertEqual([row["check"] for row in wrong], [check], report)
        self.assertIn(found, wrong[0]["found"])
        self.assertIn(step, wrong[0]["next"])

    def test_all_is_healthy(self) -> None:
        holdfast = self.server()
        report = self.doctor(holdfast.address)
        self.assertTrue(report["sound"], report)
        self.assertEqual(holdfast.json("list")["resources"], [])  # it changes nothing

    def test_tokens_above_the_clock_are_a_warning(self) -> None:
        holdfast = self.server("--set", "first_token=clock")
        self.assertNotIn("TOKENS_ABOVE_CLOCK", str(self.doctor(holdfast.address)))
        for floor, until in ((10**15, "2057-09-09T01:46:40Z"), (2**53 - 2, "2311-06-06T23:47:35Z")):
            holdfast.stop()
            self.assertEqual(harness.run("recover", holdfast.data_dir, "--token-floor", str(floor)).code, 0)
            holdfast.start()
            report = self.doctor(holdfast.address)
            warning = report["checks"][-1]
            self.assertEqual((report["sound"], warning["check"]), (True, "warning TOKENS_ABOVE_CLOCK"))
            self.assertIn(f"until {until}", warning["found"])
            self.assertIn("--token-floor", warning["next"])

    def test_tokens_are_compared_with_the_clock_of_the_server(self) -> None:
        holdfast = self.server("--set", "first_token=clock")
        clock = WallClockShim(self)
        clock.shift(-86400)
        self.assertNotIn("TOKENS_ABOVE_CLOCK", holdfast.run("doctor", env=clock.env).out)
        holdfast.env = clock.env
        holdfast.restart()
        self.assertIn("TOKENS_ABOVE_CLOCK", holdfast.run("doctor").out)

    def test_nobody_listens(self) -> None:
        self.assert_finds(self.doctor(f"127.0.0.1:{harness.free_port()}"), "address", "refused", "holdfast server")
        result = harness.run("doctor", "--endpoints", f"127.0.0.1:{harness.free_port()}")
        self.assertEqual(result.code, 69)
        self.assertIn("holdfast server", result.out)

    def test_the_port_of_another_front(self) -> None:
        self.serve()
        for address in (f"127.0.0.1:{self.http_port}", self.resp_address):
            with self.subTest(address):
                self.assert_finds(self.doctor(address), "protocol", "", "gRPC port")

    def test_tokens_and_rights(self) -> None:
        narrow = "allow = [{ prefix = 'orders/', verbs = 'lock' }]"
        holdfast = self.serve(self.identity("billing"), self.identity("grafana", "role = 'reader'"),
                              self.identity("shop", narrow), self.identity("jobs", "namespaces = ['jobs']"))
        self.assertTrue(self.doctor(holdfast.address, secret=token("billing"))["sound"])
        self.assert_finds(self.doctor(holdfast.address), "token", "token", "--token-file")
        self.assert_finds(self.doctor(holdfast.address, secret=token("other")), "token", "unknown", "--token-file")
        self.assert_finds(self.doctor(holdfast.address, secret=token("grafana")), "rights", "grafana", "[[identity]]")
        with self.subTest("of one prefix"):  # its locks work
            report = self.doctor(holdfast.address, secret=token("shop"))
            self.assertTrue(report["sound"], report)
        with self.subTest("of another namespace"):
            self.assert_finds(self.doctor(holdfast.address, secret=token("jobs")), "rights", "default", "--namespace")

    def test_tls(self) -> None:
        first, _ = self.certificate("first")
        second, _ = self.certificate("second")
        self.install("first")
        holdfast = self.serve(words=self.tls())
        self.assertTrue(self.doctor(holdfast.address, "--ca", first)["sound"])
        with self.subTest("without TLS"):
            self.assert_finds(self.doctor(holdfast.address), "protocol", "", "--ca")
        with self.subTest("with another CA"):
            self.assert_finds(self.doctor(holdfast.address, "--ca", second), "protocol", "certificate", "--ca")

    def test_tls_where_there_is_none(self) -> None:
        first, _ = self.certificate("first")
        self.assert_finds(self.doctor(self.server().address, "--ca", first), "protocol", "the server does not", "--ca")


if __name__ == "__main__":
    harness.main()
