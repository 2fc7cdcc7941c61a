"""Tests authentication and authorization in `holdfast-orders`, its settings, and its signal handling."""

import concurrent.futures
import hashlib
import http.client
import json
import os
import re
import signal
import socket
import ssl

from locks import access_test
from lib import harness
from orders import orders_openapi as openapi
from lib.orders import order

ROLES = {"root": "admin", "till": "user", "web": "user", "grafana": "reader"}
RECEIPT = ("/v1/items/rope/receipts", {"quantity": 100})


def token(name):
    return f"the-token-of-{name}-0123456789abcdef"


def by(name):
    return {"Authorization": "Bearer " + token(name)}


class Case(openapi.TestCase):
    openssl, certificate = access_test.Access.openssl, access_test.Access.certificate

    def identities(self):
        tables = [f"[[identity]]\nname = '{name}'\nrole = '{role}'\ntoken_file = '{self.write(name, token(name))}'\n"
                  for name, role in ROLES.items()]
        return "--config", self.write("orders.toml", "".join(tables))

    def tls(self):
        """Creates a new CA and server certificate on each call, and returns the server's options."""
        self.certificate("ca", "/CN=authority")
        self.certificate("server", "/CN=server", "subjectAltName=IP:127.0.0.1")
        return "--tls-cert", self.path("server.pem"), "--tls-key", self.path("server.key")

    def trust(self, name=None):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.path("ca.pem"))
        if name:
            self.certificate(name, "/CN=" + name, "extendedKeyUsage=clientAuth")
            context.load_cert_chain(self.path(name + ".pem"), self.path(name + ".key"))
        return context

    def status(self, **more):
        """Returns the HTTP status of /v1/status, or None if there is no response."""
        try:
            return self.api.get("/v1/status", **more).status
        except (OSError, http.client.HTTPException):
            return None


class Identities(Case):
    def test_strangers_get_only_the_health(self):
        api = self.serve(*self.identities())
        for headers in ({}, by("stranger"), {"Authorization": "Bearer"}, {"Authorization": "Basic " + token("root")}):
            for reply in (api.get("/metrics", headers=headers), api.post(*RECEIPT, headers=headers)):
                self.assert_reply(reply, 401, reason="UNAUTHENTICATED")
                self.assertEqual("Bearer", reply.headers["WWW-Authenticate"])
        self.assert_read("/healthz")
        self.assert_reply(api.get("/v1/books", headers=by("root")), entries=0, pending=0)
        self.assertNotIn("the-token-of", api.logged())

    def test_the_roles_on_every_route(self):
        api = self.serve(*self.identities())
        for_admins = ("reconcile", "resolve", "resend", "checkBooks", "replay", "backUp", "resumeExpiry", "demote",
                      "resumeDestination", "dropDestination")
        special = {"listOpen": {"admin", "reader"}, "applyEvent": set(), **dict.fromkeys(for_admins, {"admin"})}
        for (method, template), operation in openapi.OPERATIONS.items():
            path = template.format(id=openapi.NO_ID, sku="rope", list="events", destination="file")
            body, usual = ({}, {"admin", "user"}) if method == "POST" else (None, set(ROLES.values()))
            with self.subTest(operation["operationId"]):
                let_in = {role for name, role in ROLES.items()
                          if api.request(method, path, body, by(name)).status != 403}
                self.assertEqual(special.get(operation["operationId"], usual), let_in)
                self.assertEqual(200 if operation.get("security") == [] else 401,
                                 api.request(method, path, body).status)

    def test_keys_and_operations_belong_to_the_principal_and_orders_to_all(self):
        api = self.serve(*self.identities())
        self.commit(*RECEIPT, headers=by("root"))
        sold = {name: self.commit("/v1/orders", order("rope"), key="k", headers=by(name)) for name in ("till", "web")}
        self.assert_reply(api.get("/v1/items/rope", headers=by("web")), sold=2)
        find = "/v1/operations?idempotency_key=k"
        for name, operation in sold.items():
            self.assert_reply(api.get(find, headers=by(name)), operation=operation, principal=name)
        self.assert_reply(api.get(find, headers=by("root")), 404)
        for path, status in ((find + "&principal=till", 403), ("/v1/operations/" + sold["till"], 404)):
            self.assert_reply(api.get(path, headers=by("web")), status)
            for name in ("till", "grafana", "root"):
                self.assert_reply(api.get(path, headers=by(name)), operation=sold["till"])
        self.assert_reply(api.post(f"/v1/orders/{sold['till']}/cancel", headers=by("web")), principal="web")

    def test_a_user_runs_a_cart_and_a_reader_only_lists_it(self):
        api = self.serve(*self.identities())
        self.commit("/v1/items/rope/counts", {"quantity": 9}, headers=by("till"))
        held = self.commit("/v1/reservations", order("rope", 3), headers=by("web"))
        one = {"lines": [{"item": "rope", "quantity": 1}]}
        for path, body in ((f"reservations/{held}/extend", {"hold_seconds": 60}),
                           (f"reservations/{held}/change", {"reference": "r"}), (f"reservations/{held}/confirm", {}),
                           (f"orders/{held}/cancel", one), (f"orders/{held}/returns", one | {"restock": False})):
            self.assert_reply(api.post("/v1/" + path, body, headers=by("grafana")), 403)
            self.assert_reply(api.post("/v1/" + path, body, headers=by("till")), principal="till")
        listed, = self.assert_reply(api.get("/v1/orders?item=rope", headers=by("grafana")))["orders"]
        self.assert_has(listed, seq=6, refunded=500)

    def test_show_finds_an_operation_by_its_key(self):
        api = self.serve(*self.identities())
        key = "a b+c&d=%"
        receipt = self.commit(*RECEIPT, key=key, headers=by("till"))
        show = ("show", "--server", api.url, "--idempotency-key", key, "--token-file")
        self.assert_has(self.tool(*show, "till"), operation=receipt)
        self.assert_has(self.tool(*show, "grafana", "--principal", "till"), operation=receipt)
        self.tool(*show, "web", "--principal", "till", code=77)

    def test_the_request_log_has_one_line_for_each_request_and_no_token(self):
        api = self.serve(*self.identities())
        self.commit(*RECEIPT, headers=by("till"))
        self.assertNotIn("request method=", api.logged())
        api.restart("--log-requests")
        trace = f"00-{'a' * 32}-{'b' * 16}-01"
        self.commit(*RECEIPT, key='k" status=500', headers=by("till") | {"traceparent": trace})
        self.assert_reply(api.get("/v1/items/a%0Ab", headers=by("stranger")), 401)
        harness.wait_until(lambda: "status=401" in api.logged(), api.logged)
        self.assertEqual(
            [f'method="POST" path="{RECEIPT[0]}" status=201 principal="till" key="k\\" status=500" '
             f'traceparent="{trace}"',
             'method="GET" path="/v1/items/a%0Ab" status=401 principal="" key="" traceparent=""'],
            [re.sub(r" ms=\d+", "", text) for text in re.findall(r" info request (.*)", api.logged())])
        self.assertNotIn("the-token-of", api.logged())

    def test_a_token_by_its_hash_is_a_user(self):
        digest = hashlib.sha256(token("till").encode()).hexdigest()
        api = self.serve("--config", self.write("c.toml", f"[[identity]]\nname = 'till'\ntoken_sha256 = '{digest}'"))
        self.assert_reply(api.post(*RECEIPT, headers=by("till")), 201, principal="till")
        self.assert_reply(api.get("/v1/books", headers=by("till")), 403)
        self.assertEqual(401, self.status(headers={"Authorization": "Bearer " + digest}))

    def test_sighup_replaces_a_token_and_keys_stay(self):
        api = self.serve(*self.identities())
        receipt = self.commit(*RECEIPT, key="k", headers=by("till"))
        for names, old in ((("till", "next"), 200), (("next",), 401)):
            self.write("till", "\n".join(map(token, names)))
            api.process.send_signal(signal.SIGHUP)
            harness.wait_until(lambda: [self.status(headers=by(name)) for name in ("till", "next")] == [old, 200],
                               "the file is read before it would be anyway", deadline=8)
        os.remove(self.path("till"))
        api.process.send_signal(signal.SIGHUP)
        harness.wait_until(lambda: "keeping its previous content" in api.logged(), "a warning")
        self.assertEqual(receipt, self.commit(*RECEIPT, key="k", headers=by("next")))

    def test_without_identities_the_host_has_to_be_this_machine(self):
        api = self.serve()
        for host in ("shop.example", "localhost.example", "127.0.0.1.example"):
            self.assert_reply(api.post(*RECEIPT, headers={"Host": host}), 421, field="host")
        for host in ("localhost", f"localhost:{api.port}", f"[::1]:{api.port}"):
            self.assert_reply(api.post(*RECEIPT, headers={"Host": host}), 201, principal="anonymous")
        api.restart(*self.identities())
        self.assert_reply(api.get("/v1/books", headers=by("root") | {"Host": "shop.example"}), entries=3)


class Tls(Case):
    def connect(self):
        plain = socket.socket()
        plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)  # This makes large responses block.
        plain.settimeout(harness.DEADLINE)
        link = self.enterContext(self.trust().wrap_socket(plain, server_hostname="127.0.0.1"))
        link.connect(("127.0.0.1", self.api.port))
        return link, self.enterContext(link.makefile("rb"))

    @staticmethod
    def read_response(stream):
        status = int(stream.readline().split()[1])
        return status, stream.read(int(http.client.parse_headers(stream).get("Content-Length", 0)))

    def test_a_large_body_after_100_continue(self):
        self.serve(*self.tls())
        self.assertIsNone(self.status())
        link, stream = self.connect()
        head = (b"POST /v1/items/rope/receipts HTTP/1.1\r\nHost: localhost\r\nIdempotency-Key: k\r\n"
                b"Content-Type: application/json\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n")
        link.sendall(head % 200_000)
        self.assertEqual((100, b""), self.read_response(stream))
        link.sendall(b'{"quantity": 3}'.rjust(200_000))
        self.assertEqual(201, self.read_response(stream)[0])
        link.sendall(head % 300_000)
        self.assertEqual(413, self.read_response(stream)[0])

    def test_large_answers_arrive_whole(self):
        api, trust = self.serve(*self.tls()), self.trust()
        for _ in range(20):
            self.commit(f"/v1/items/{'r' * 128}/receipts", {"quantity": 64, "shards": 64}, tls=trust)
        ledger = api.get("/v1/ledger", tls=trust).text.encode()
        self.assertGreater(len(ledger), 200_000)
        link, stream = self.connect()
        link.sendall(b"GET /v1/ledger HTTP/1.1\r\nHost: localhost\r\n\r\n" * 25)
        self.assertEqual(200, self.status(tls=trust))
        self.assertEqual([True] * 25, [self.read_response(stream) == (200, ledger) for _ in range(25)])

    def test_client_certificates(self):
        self.tls()
        foreign = self.trust("root")
        config = self.write("c.toml", "[[identity]]\nname = 'root'\nrole = 'admin'\n")
        api = self.serve(*self.tls(), "--tls-client-ca", self.path("ca.pem"), "--config", config)
        foreign.load_verify_locations(self.path("ca.pem"))
        self.assertIsNone(self.status(tls=foreign))
        self.assertIsNone(self.status(tls=self.trust()))
        self.assert_reply(api.post(*RECEIPT, tls=self.trust("till")), 401)
        api.stop()
        api.start("--tls-require-identity=false")
        self.assert_reply(api.post(*RECEIPT, tls=self.trust("till")), 201, principal="till")  # no table: a user
        self.assert_reply(api.get("/v1/books", tls=self.trust("root")), entries=1)
        check = ("check", "--server", f"https://127.0.0.1:{api.port}", "--ca", "ca.pem")
        self.assert_has(self.tool(*check, "--cert", "root.pem", "--key", "root.key"), entries=1)
        self.tool(*check, "--cert", "till.pem", "--key", "till.key", code=77)

    def test_sighup_replaces_the_certificate_and_connections_stay(self):
        api, old = self.serve(*self.tls()), self.trust()
        link, stream = self.connect()
        self.write("server.pem", "half a file")
        api.process.send_signal(signal.SIGHUP)
        harness.wait_until(lambda: "keeping its previous content" in api.logged(), "a warning")
        self.assertEqual(200, self.status(tls=old))
        self.tls()
        api.process.send_signal(signal.SIGHUP)
        harness.wait_until(lambda: self.status(tls=self.trust()) == 200, "the new certificate", deadline=8)
        self.assertIsNone(self.status(tls=old))
        link.sendall(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
        self.assertEqual((200, b"ok\n"), self.read_response(stream))

    def test_tools_and_events_with_token_and_authority(self):
        protection = (*self.tls(), *self.identities())
        mirror = f"https://127.0.0.1:{self.follow(*protection).port}"
        api = self.serve(*protection, "--events", mirror + "/v1/events", "--events-ca", self.path("ca.pem"),
                         "--events-token-file", self.path("till"), "--poll-interval", "50ms")
        home, root = f"https://127.0.0.1:{api.port}", {"headers": by("root"), "tls": self.trust()}
        self.commit(*RECEIPT, **root)
        harness.wait_until(lambda: api.get("/v1/status", **root).json["unsent"] == 0, api.logged)
        compare = ("compare", home, mirror, "--ca", "ca.pem", "--token-file", "root")
        self.assert_has(self.tool(*compare), equal=True, same=1)
        self.tool(*compare, "--mirror-token-file", "till", code=77)
        self.assert_has(self.tool("list", "--server", home, "--ca", "ca.pem", "--token-file", "grafana"), count=0)
        for words, code, error in ((("--ca", "ca.pem"), 77, "UNAUTHENTICATED"),
                                   (("--ca", "ca.pem", "--token-file", "grafana"), 77, "PERMISSION_DENIED"),
                                   (("--token-file", "root"), 69, "UNAVAILABLE")):
            self.assert_has(self.tool("check", "--server", home, *words, code=code)["error"], code=error)


class Process(Case):
    def refusal(self, *words, host="127.0.0.1"):
        """Returns the start-up error. The port is taken, so an attempt to listen would cause a different error."""
        with socket.create_server(("127.0.0.1", harness.free_port())) as taken:
            listen = f"{host}:{taken.getsockname()[1]}"
            return self.tool(*words, "--data-dir", "home", "--listen", listen, code=64)["error"]

    def test_an_unprotected_listener_is_refused_before_anything_is_opened(self):
        for words, lacks in ((("serve",), "TLS"), (("follow",), "TLS"), (("serve", *self.identities()), "TLS"),
                             (("serve", *self.tls()), "identities")):
            error = self.assert_has(self.refusal(*words, host="0.0.0.0"), field="listen")
            self.assertIn("set up " + lacks, error["message"])
            self.assertFalse(os.path.exists(self.path("home")))

    def test_errors_in_the_file_are_named(self):
        identity = "[[identity]]\nname = 'till'\n"
        self.write("short", "abc")
        for text, named in (("retry_timout = '1s'", "did you mean retry_timeout"), ("retry_timeout = 8", "unit"),
                            ("check_every = '1us'", "1ms"), ("retry_timeout = '31d'", "1ms .. 720h"),
                            ("shards = 65", "1 .. 64"), ("store = 'postgres'", "embedded or dynamodb"),
                            ("\nhold = 15m", "c.toml:2"), ("give_up_after = '1s'", "give-up-after"),
                            ("faults = 'drop=5'", "drop=5"), ("[tls]\ncert = 'a.pem'", "tls.key"),
                            ("[tls]\ncert = 'a.pem'\nkey = 'a.key'", "a.pem"), (identity + "role = 'boss'", "role"),
                            (identity + "namespaces = ['a']", "namespaces"), (identity + "token_file = 'gone'", "gone"),
                            (identity + "token_file = 'short'", "16")):
            with self.subTest(text):
                self.assertIn(named, json.dumps(self.refusal("serve", "--config", self.write("c.toml", text))))
                self.assertFalse(os.path.exists(self.path("home")))

    def test_missing_files_are_named_at_the_start(self):
        events = self.follow(*self.tls()).url.replace("http:", "https:") + "/v1/events"
        for words in (("--config", "gone"), ("--events-token-file", "gone"), ("--events-ca", "gone"),
                      ("--events-cert", "gone", "--events-key", "server.key")):
            with self.subTest(words[0]):
                self.assertIn("gone", self.refusal("serve", "--events", events, *words)["message"])

    def test_flags_override_the_file(self):
        self.serve("--config", self.write("c.toml", "shards = 3\nregion = 'north'"), "--region", "south")
        self.commit(*RECEIPT)
        self.assertEqual(3, len(self.assert_read("/v1/items/rope")["shards"]))
        self.assert_read("/v1/status", region="south")

    def test_signals_end_it_although_a_connection_is_idle(self):
        api = self.serve()
        for number in (signal.SIGTERM, signal.SIGINT):
            with socket.create_connection(("127.0.0.1", api.port)):
                self.commit(*RECEIPT)
                api.process.send_signal(number)
                self.assertEqual(0, api.process.wait(timeout=9), api.logged())
            api.restart()
        self.assert_read("/v1/items/rope", available=200)

    def test_sigterm_lets_an_open_request_be_answered(self):
        api = self.serve("--faults", "drop=100%", "--retry-timeout", "1s")
        trace = f"00-{'a' * 32}-{'b' * 16}-01"
        with concurrent.futures.ThreadPoolExecutor() as pool:
            reply = pool.submit(api.post, *RECEIPT, headers={"traceparent": trace})
            harness.wait_until(lambda: trace in api.logged(), "the request is at work")
            api.process.terminate()
            self.assert_reply(reply.result(), 504)
        self.assertEqual(0, api.process.wait(timeout=harness.DEADLINE), api.logged())


if __name__ == "__main__":
    harness.main()
