"""Tests the console's files, its login and `holdfast demo --console` over plain HTTP, without a browser."""

import glob
import gzip
import http.client
import http.cookies
import json
import os
import re
import signal
import ssl
import subprocess
import types
import urllib.parse

from lib import harness
from lib import inspection
from lib.inspection import JSON, SEARCH, SESSIONS, WAITS, pick

FILES = {"/ui": "text/html", "/ui/console.js": "text/javascript", "/ui/console.css": "text/css",
         "/ui/icon.svg": "image/svg+xml"}
KEY = "Holdfast-Console-Key"


class Files(inspection.TestCase):
    def test_files_need_no_identity_and_have_a_strict_policy(self):
        server = self.server(*self.identities(root='role = "admin"'))
        self.assertIn(f"the web console is at http://{server.address}/ui\n", server.logged())
        browser = inspection.Client(self, server)
        compressed_bytes = 0
        for path, content_type in FILES.items():
            with self.subTest(path):
                plain = browser.request("GET", path)
                self.assertEqual((plain.status, plain.headers.get_content_type()), (200, content_type))
                policy = dict(rule.split(" ", 1) for rule in plain.headers["Content-Security-Policy"].split("; "))
                self.assertLessEqual(set(policy.values()), {"'none'", "'self'", "'script'"})
                self.assertEqual(pick([policy], "default-src", "frame-ancestors"), [("'none'", "'none'")])
                self.assertEqual(pick([plain.headers], "X-Content-Type-Options", "Referrer-Policy", "Cache-Control",
                                      "Vary", "Content-Encoding"),
                                 [("nosniff", "no-referrer", "no-cache", "Accept-Encoding", None)])

                packed = browser.request("GET", path, headers={"Accept-Encoding": "br, gzip;q=0.5"})
                compressed_bytes += len(packed.body)
                if path == "/ui":  # The page is small, and depends on its path.
                    self.assertEqual((packed.headers["Content-Encoding"], packed.body), (None, plain.body))
                    continue
                self.assertEqual((packed.headers["Content-Encoding"], gzip.decompress(packed.body)),
                                 ("gzip", plain.body))
                self.assertEqual(browser.request("GET", path, headers={"Accept-Encoding": "gzip;q=0"}).body, plain.body)

                for tag, expected in ((plain.headers["ETag"], (304, b"")), (packed.headers["ETag"], (200, plain.body))):
                    cached = browser.request("GET", path, headers={"If-None-Match": tag})
                    self.assertEqual((cached.status, cached.body), expected)
        self.assertLessEqual(compressed_bytes, 200_000)

    def test_every_other_path_gets_the_page_which_finds_its_files_below_any_prefix(self):
        browser = inspection.Client(self, self.server())
        for path in ("/ui", "/ui/", "/ui/locks?prefix=a/b", "/ui/locks/", "/ui/console.js.gz"):
            links = re.findall(r'(?:src|href)="([^"]*)"', browser.request("GET", path).body.decode())
            for base in ("http://server", "https://proxy/tools/holdfast"):
                self.assertEqual({urllib.parse.urljoin(base + path, link) for link in links},
                                 {base + file for file in FILES if file != "/ui"}, path)
        self.assertEqual(browser.request("GET", "/ui/../metrics").headers.get_content_type(), "text/html")
        self.assertEqual(browser.request("GET", "/uix").status, 404)
        self.assertEqual(browser.request("POST", "/ui", "{}", JSON).status, 405)

    def test_an_open_server_checks_the_host_and_approves_no_other_origin(self):
        browser = inspection.Client(self, self.server())
        for path in (*FILES, "/ui/login", SEARCH):
            self.assertEqual(browser.request("GET", path, headers={"Host": "other.example"}).status, 421, path)
        self.assertEqual(browser.request("GET", "/ui", headers={"Host": "localhost:1"}).status, 200)
        preflight = {"Origin": "http://other.example", "Access-Control-Request-Method": "POST"}
        for path in ("/ui/login", "/v1/locks/break"):
            response = browser.request("OPTIONS", path, headers=preflight)
            self.assertEqual((response.status, response.headers["Access-Control-Allow-Origin"]), (403, None))

    def test_the_address_of_http_listen_has_the_console_too(self):
        address = f"127.0.0.1:{harness.free_port()}"
        self.server("--http", address)
        listener = types.SimpleNamespace(address=address)
        self.assertEqual(inspection.Client(self, listener).request("GET", "/ui").status, 200)

    def test_with_tls_the_cookie_is_secure_and_http_listen_stays_with_http1(self):
        cert, key = self.path("cert.pem"), self.path("key.pem")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-keyout", key, "-out", cert, "-subj", "/CN=server", "-addext", "subjectAltName=IP:127.0.0.1"],
                       check=True, capture_output=True)
        words = (*self.identities(root='role = "admin"'), "--set", f"tls.cert={cert}", "--set", f"tls.key={key}")
        shared = self.server(*words, name="shared")
        self.assertIn(f"https://{shared.address}/ui\n", shared.logged())

        address = f"127.0.0.1:{harness.free_port()}"
        self.server(*words, "--http", address)
        context = ssl.create_default_context(cafile=cert)
        context.set_alpn_protocols(["h2", "http/1.1"])  # A browser offers these.
        connection = http.client.HTTPSConnection(address, timeout=harness.DEADLINE, context=context)
        self.addCleanup(connection.close)
        connection.request("POST", "/ui/login", "{}", JSON | {"Authorization": "Bearer " + inspection.token_of("root")})
        self.assertTrue(Login.cookie_of(inspection.Response(connection.getresponse()))["secure"])


class Login(inspection.TestCase):
    def setUp(self):
        super().setUp()
        self.service = self.server(*self.identities(root='role = "admin"', reader='role = "reader"'),
                                   "--audit-log", self.path("audit"))
        self.browser = inspection.Client(self, self.service)

    def post_login(self, identity, **headers):
        return inspection.Client(self, self.service, identity).request("POST", "/ui/login", "{}", JSON | headers)

    @staticmethod
    def cookie_of(response):
        (cookie,) = http.cookies.SimpleCookie(response.headers["Set-Cookie"]).values()
        return cookie

    def log_in(self, identity):
        """Returns the headers that the console sends after a login."""
        response = self.post_login(identity)
        self.assertEqual(response.status, 200, response)
        cookie = self.cookie_of(response)
        return {"Cookie": f"theme=dark; {cookie.key}={cookie.value}", KEY: response.json["key"]}

    def principal(self, headers):
        response = self.browser.request("GET", "/v1/whoami", headers=headers)
        self.assertIn(response.status, (200, 401), response)
        return response.json.get("principal")

    def test_the_cookie_is_hidden_from_scripts_and_neither_half_contains_the_token(self):
        response = self.post_login("root")
        cookie = self.cookie_of(response)
        self.assertEqual(pick([cookie], "httponly", "samesite", "path", "secure", "max-age", "expires"),
                         [(True, "Strict", "/v1", "", "", "")])
        self.assertEqual(cookie.key, f"holdfast_console_{self.service.port}")
        self.assertEqual(response.headers["Cache-Control"], "no-store")
        for half in (cookie.value, response.json["key"]):
            self.assertNotIn(b"token-of", half.encode() + inspection.decode_base64(half))
        self.assertTrue(self.cookie_of(self.post_login("root", Origin="https://proxy.example"))["secure"])

    def test_only_both_halves_of_one_login_authenticate(self):
        first, second = self.log_in("root"), self.log_in("root")
        self.assertEqual([self.principal(first), self.principal(second)], ["root", "root"])
        for headers in ({"Cookie": first["Cookie"]}, {KEY: first[KEY]}, first | {KEY: second[KEY]},
                        first | {KEY: first[KEY][:-4]}, first | {KEY: "!"}, first | {"Host": "localhost:1"}):
            self.assertIsNone(self.principal(headers), headers)
        self.assertEqual(self.principal(first | {"Authorization": "Bearer " + inspection.token_of("reader")}), "reader")

    def test_a_login_has_the_rights_of_its_identity(self):
        inspection.Client(self, self.service, "root").acquire("a")
        request = json.dumps({"resource": "a", "reason": "stuck"})
        for identity, status in (("reader", 403), ("root", 200)):
            response = self.browser.request("POST", "/v1/locks/break", request, JSON | self.log_in(identity))
            self.assertEqual(response.status, status, response)
        (line,) = harness.wait_audit(self.path("audit"), lambda line: line.get("verb") == "BREAK", "the break")
        self.assertEqual((line["principal"], line["reason"]), ("root", "stuck"))

    def test_a_login_survives_a_restart_and_ends_with_its_token(self):
        headers = self.log_in("root")
        self.service.restart()
        self.assertEqual(self.principal(headers), "root")
        self.write("root.token", inspection.token_of("a-successor"))
        self.service.process.send_signal(signal.SIGHUP)
        harness.wait_until(lambda: self.principal(headers) is None, "the token is revoked")

    def test_a_failed_login_sets_no_cookie_and_is_audited(self):
        for identity in (None, "unknown"):
            response = self.post_login(identity)
            self.assertEqual((response.status, response.headers["Set-Cookie"]), (401, None))
        harness.wait_audit(self.path("audit"), lambda line: line.get("verb") == "Login", "the denials", 2)
        root = inspection.Client(self, self.service, "root")
        for path in ("/ui/login", "/ui/logout"):
            self.assertEqual(root.request("GET", path).status, 405)
            self.assertEqual(root.request("POST", path, "{}", {"Content-Type": "text/plain"}).status, 415)

    def test_a_logout_deletes_the_cookie(self):
        cookie = self.cookie_of(self.post_login("root"))
        deleted = self.cookie_of(self.browser.request("POST", "/ui/logout", "{}", JSON))
        self.assertEqual((deleted.key, deleted["path"], deleted.value, deleted["max-age"]),
                         (cookie.key, cookie["path"], "", "0"))


class Demo(inspection.TestCase):
    def start(self, *words):
        demo = harness.Background(["demo", "--console", *words], env={"TMPDIR": self.folder})
        self.addCleanup(demo.close)
        return demo

    def children(self):
        """Returns the processes whose command line names the test's folder."""
        found = []
        for path in glob.glob("/proc/[0-9]*/cmdline"):
            try:
                with open(path, "rb") as file:
                    found += [path] * (self.folder.encode() in file.read())
            except OSError:
                continue
        return found

    def assert_cleans_up(self, demo, number):
        self.assertEqual(len(self.children()), 2, "a server and an agent")
        demo.send(number)
        self.assertEqual(demo.wait().code, 0)
        self.assertEqual((os.listdir(self.folder), self.children()), ([], []))

    def test_it_is_lively_until_it_is_interrupted(self):
        demo = self.start("-o", "json")
        printed = json.loads(demo.wait_line(lambda line: line, "the address"))
        self.assertEqual(printed["console"], f"http://{printed['endpoint']}/ui")
        api = inspection.Client(self, types.SimpleNamespace(address=printed["endpoint"]))
        self.assertEqual(api.request("GET", "/ui").status, 200)
        grants = int(api.get("/v1/activity")["grants"])
        for what, condition in (
                ("new grants", lambda: int(api.get("/v1/activity")["grants"]) > grants + 20),
                ("a waiter", lambda: api.rows(WAITS)),
                ("an election", lambda: api.rows(SEARCH, elections=True)),
                ("a session with locks", lambda: any(pick(api.rows(SESSIONS, owner="importer"), "holds"))),
                ("a process", lambda: any("process" in row["holder"] for row in api.rows(SEARCH, order="AGE"))),
                ("demand", lambda: api.get("/v1/quota/describe", namespace="shop", pool="payment-api")["usage"]),
                ("plans", lambda:
                 api.get("/v1/quota/central/describe", namespace="shop", pool="logins")["plans"] == "2"),
                ("a throttled tenant", lambda: api.get("/v1/activity")["throttled"])):
            harness.wait_until(condition, what)
        self.assert_cleans_up(demo, signal.SIGINT)

    def test_ctrl_c_reaches_its_server_too_and_still_ends_it_promptly(self):
        demo = self.start()
        demo.wait_line(lambda line: line.endswith("/ui"), "the address")
        for path in self.children():
            os.kill(int(path.split("/")[2]), signal.SIGINT)
        demo.send(signal.SIGINT)
        self.assertEqual(demo.wait(10).code, 0)
        self.assertEqual((os.listdir(self.folder), self.children()), ([], []))

    def test_it_prints_its_address_and_can_be_terminated(self):
        demo = self.start()
        demo.wait_line(lambda line: re.fullmatch(r" +http://127\.0\.0\.1:\d+/ui", line), "the address")
        self.assert_cleans_up(demo, signal.SIGTERM)

    def test_options_of_the_other_demo_are_rejected(self):
        for words in (("--json", self.path("report.json")), ("--endpoints", f"127.0.0.1:{harness.free_port()}")):
            self.assert_error(harness.run("demo", "--console", *words, "-o", "json"), 64, field="console")


if __name__ == "__main__":
    harness.main()
