"""What nobody has listed is refused: other sites in a browser, unknown certificates, and addresses on the network."""

import contextlib
import http.client
import pathlib
import signal
import ssl

from lib import agents, certificates, dynamodb, harness, orders

# These are the headers that Chromium adds to the requests of a page at http://news.example.
IMAGE = {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "no-cors", "Sec-Fetch-Dest": "image"}
SCRIPT = {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "cors", "Origin": "http://news.example"}
LINK = {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate", "Sec-Fetch-Dest": "document"}
CHECK = "/v1/check?pool=month&key=acme"


def send(port, path, headers=None, method="GET", body=None, tls=None):
    where = ("127.0.0.1", port)
    connection = (http.client.HTTPSConnection(*where, timeout=harness.DEADLINE, context=tls) if tls
                  else http.client.HTTPConnection(*where, timeout=harness.DEADLINE))
    with contextlib.closing(connection):
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        response.text = response.read().decode("latin-1")
        return response


def rebound(port):
    """Returns the headers of a page whose own domain has come to resolve to loopback."""
    return {"Host": f"news.example:{port}", "X-Forwarded-For": "10.0.0.1"}


class TestCase(agents.TestCase, orders.TestCase):
    def daemon(self, *words, ready):
        daemon = harness.Daemon(self.path(f"{words[0]}-{harness.free_port()}.log"))
        daemon.launch([harness.BINARY, *words], ready, cwd=self.folder)
        self.addCleanup(daemon.kill)
        return daemon


class OtherSites(TestCase):
    def test_a_page_spends_no_allowance_but_a_proxy_does(self):
        server, quota_port, sessions_port = self.server(), harness.free_port(), harness.free_port()
        server.json("quota", "create", "month", "--per-key", "--limit", "1000/month")
        self.daemon("agent", "--pools", "month", "--endpoints", server.address, "--http", f"127.0.0.1:{quota_port}",
                    ready="agent is ready")
        self.agent(server.address, "--pools", "month", "--http", f"127.0.0.1:{sessions_port}")
        proxies = ({"Host": "shop.example"}, {"X-Forwarded-For": "10.0.0.1"}, {"Connection": "close"})
        for port in (server.port, quota_port, sessions_port):
            self.assertEqual([send(port, CHECK, headers).status for headers in (IMAGE, SCRIPT, LINK, rebound(port))],
                             [403, 403, 403, 421])
            self.assertEqual(send(port, "/metrics", {"Host": "news.example"}).status, 421)
            for headers in proxies:
                self.assertLess(send(port, CHECK, IMAGE | headers).status, 300, headers)
        self.assertEqual(server.json("quota", "usage", "month", "acme")["current"]["used_milli"], 9000)

    def test_a_link_leads_to_the_console_and_the_status_page_but_not_to_a_backup(self):
        server, shop = self.server(), self.service("serve", "--data-dir", self.path("orders"))
        self.assertEqual([send(server.port, path, LINK).status for path in ("/ui/", "/v1/backup")], [200, 403])
        self.assertEqual([send(shop.port, path, LINK).status for path in ("/", "/v1/orders")], [200, 403])
        self.assertEqual([send(shop.port, "/v1/orders", headers).status for headers in (SCRIPT, rebound(shop.port))],
                         [403, 421])

    def test_only_pages_of_this_machine_use_a_store_without_keys(self):
        store = dynamodb.Server("--memory")
        self.addCleanup(store.kill)
        listing = dynamodb.headers_of("ListTables")
        for method, headers in (("OPTIONS", SCRIPT), ("POST", SCRIPT), ("POST", rebound(store.port))):
            response = send(store.port, "/", headers | listing, method, "{}")
            self.assertIn(response.status, (403, 421))
            self.assertIsNone(response.getheader("Access-Control-Allow-Origin"))
        local = send(store.port, "/", SCRIPT | listing | {"Origin": "http://localhost:3000"}, "POST", "{}")
        self.assertEqual((local.status, local.getheader("Access-Control-Allow-Origin")), (200, "*"))

    def test_a_page_cannot_raise_the_tokens_of_a_guard(self):
        upstream = self.server()
        port, control = harness.free_port(), harness.free_port()
        self.daemon("guard", "--upstream", "http://" + upstream.address, "--listen", f"127.0.0.1:{port}", "--control",
                    f"127.0.0.1:{control}", ready="guard is ready")
        write = {"X-Original-URI": "/a", "X-Original-Method": "PUT"}
        high = {"Holdfast-Fence": "999@a"}
        self.assertEqual([send(port, "/a", high | headers, "PUT").status for headers in (SCRIPT, rebound(port))],
                         [403, 421])
        self.assertEqual(send(control, "/check", write | high | rebound(control)).status, 421)
        self.assertEqual(send(control, "/metrics", IMAGE).status, 403)
        # The holder's token still counts, also through a proxy that passes on a browser's headers.
        self.assertEqual(send(control, "/check", write | SCRIPT | {"Holdfast-Fence": "1@a"}).status, 200)


class PublicAddresses(TestCase):
    def test_an_agent_and_a_guard_need_insecure(self):
        public = f"0.0.0.0:{harness.free_port()}"
        agent = ("agent", "--throttle", "local", "--resp", "127.0.0.1:0", "--http", "127.0.0.1:0")
        guard = ("guard", "--upstream", "http://127.0.0.1:9", "--data-dir", self.path("guard"))
        for words in ((*agent[:5], "--http", public), (*agent, "--grpc", public), (*agent[:3], "--resp", public),
                      (*guard, "--listen", public), (*guard, "--control", public)):
            self.assert_error(harness.run(*words, "-o", "json"), 64, words[-2][2:], "--insecure")


class Certificates(TestCase):
    def setUp(self):
        super().setUp()
        folder = pathlib.Path(self.folder)
        certificates.create(folder / "ca", "ca", ["basicConstraints=critical,CA:TRUE"], 1)
        for name in ("server", "till", "printer"):
            certificates.create(folder / name, name, ["subjectAltName=IP:127.0.0.1"], 1, folder / "ca")

    def configure(self, *names, setting=""):
        identities = "".join(f'[[identity]]\nname = "{name}"\n' for name in names)
        cert, key, ca = map(self.path, ("server.pem", "server.key", "ca.pem"))
        return self.write("settings.toml",
                          f'[tls]\ncert = "{cert}"\nkey = "{key}"\nclient_ca = "{ca}"\n{setting}\n{identities}')

    def start_both(self, *names, setting=""):
        settings = self.configure(*names, setting=setting)
        return (self.server("--config", settings),
                self.service("serve", "--config", settings, "--data-dir", self.path("orders")))

    def status_for(self, program, name, headers=None):
        context = ssl.create_default_context(cafile=self.path("ca.pem"))
        context.load_cert_chain(self.path(name + ".pem"), self.path(name + ".key"))
        return send(program.port, "/v1/status", headers, tls=context).status

    def test_an_unlisted_name_is_refused_and_logged_once(self):
        for program in self.start_both("till"):
            self.assertEqual([self.status_for(program, name) for name in ("till", "printer", "printer")],
                             [200, 401, 401])
            self.assertEqual(program.logged().count("refused a client certificate name=printer"), 1)
            # A browser presents its certificate for the pages of any site.
            self.assertEqual(self.status_for(program, "till", IMAGE), 403)

    def test_the_operator_can_admit_unlisted_names(self):
        for program in self.start_both("till", setting="require_identity = false"):
            self.assertEqual(self.status_for(program, "printer"), 200)

    def test_without_identities_the_ca_decides(self):
        for program in self.start_both():
            self.assertEqual(self.status_for(program, "printer"), 200)

    def test_sighup_applies_the_removal_of_an_identity(self):
        programs = self.start_both("till", "printer")
        self.configure("till")
        for program in programs:
            self.assertEqual(self.status_for(program, "printer"), 200)
            program.process.send_signal(signal.SIGHUP)
            harness.wait_until(lambda: self.status_for(program, "printer") == 401, "the refusal")


if __name__ == "__main__":
    harness.main()
