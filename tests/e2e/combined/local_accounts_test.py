"""Without identities, only root and a program's own account administer it. Everything here has default settings."""

import contextlib
import http.client
import json
import os
import signal
import socket
import struct
import subprocess

from lib import agents, cluster, dynamodb, harness, http2, orders
from lib.accounts import NOBODY, SERVICE, acting_as
from lib.resp import Resp

PROXY_HEADERS = ("X-Forwarded-For", "X-Forwarded-Proto", "Forwarded", "X-Real-IP", "Via")
ADVICE = "add an [[identity]]"
ADMIN_METHOD = "/holdfast.v1.Identities/ListIdentities"
PERMISSION_DENIED = 7


def call(port, path, body=None, headers=None, uid=0):
    """Returns the status and the text of the response to a request from this account."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=harness.DEADLINE)) as connection:
        with acting_as(uid):
            connection.connect()
        connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body),
                           {"Content-Type": "application/json", **(headers or {})})
        response = connection.getresponse()
        return response.status, response.read().decode("latin-1")


def role_at(port, **options):
    caller = json.loads(call(port, "/v1/whoami", **options)[1])
    return caller["principal"], caller["role"]


class Server(harness.TestCase):
    def test_another_account_takes_locks_and_decisions_but_administers_nothing(self):
        server = self.server()
        server.json("quota", "create", "api", "--per-key", "--limit", "5/h")
        server.json("acquire", "payroll")
        self.assertEqual(role_at(server.port), ("anonymous", "ADMIN"))
        self.assertEqual(role_at(server.port, uid=NOBODY), ("anonymous", "USER"))
        self.assertIn("granted", call(server.port, "/v1/locks/acquire", {"resource": "own"}, uid=NOBODY)[1])
        self.assertEqual(call(server.port, "/v1/allow", {"pool": "api", "key": "a"}, uid=NOBODY)[0], 200)
        for path, body in (("/v1/backup", None), ("/v1/locks/break", {"resource": "payroll", "reason": "mine"}),
                           ("/v1/quota/central/drop", {"pool": "api"}), ("/v1/step-down", {"reason": "mine"})):
            status, text = call(server.port, path, body, uid=NOBODY)
            self.assertEqual(status, 403, text)
            self.assertIn(ADVICE, text)

    def test_another_account_reads_no_secret_id(self):
        port = harness.free_port()
        server = self.server("--resp", f"127.0.0.1:{port}")
        session = json.loads(call(server.port, "/v1/sessions/open", {"ttl": "60s"})[1])["opened"]["session_id"]
        request = "the-id-of-the-request"
        grant = json.loads(call(server.port, "/v1/locks/acquire", {"resource": "payroll", "request_id": request})[1])
        seen = [call(server.port, path, uid=NOBODY) for path in (
            "/v1/locks/describe?resource=payroll", "/v1/locks/holders?resource=payroll", "/v1/locks/list",
            "/v1/locks/search", "/v1/locks/waits", "/v1/sessions/list", "/v1/status", "/metrics")]
        self.assertEqual({status for status, _ in seen}, {200})
        with acting_as(NOBODY):
            redis = self.enterContext(contextlib.closing(Resp(f"127.0.0.1:{port}")))
        seen += [redis.call("GET", "payroll"), redis.call("HOLDFAST.DESCRIBE", "payroll")]
        for secret in (session, request, grant["granted"]["lease_id"]):
            self.assertNotIn(secret, str(seen))

    def test_every_protocol_and_listener_knows_the_account(self):
        http_port, resp_port = harness.free_port(), harness.free_port()
        server = self.server("--http", f"127.0.0.1:{http_port}", "--resp", f"127.0.0.1:{resp_port}")
        for uid, is_refused in ((NOBODY, True), (0, False)):
            with acting_as(uid):
                grpc = http2.Connection(self, server.address)
                redis = self.enterContext(contextlib.closing(Resp(f"127.0.0.1:{resp_port}")))
            code = grpc.call(ADMIN_METHOD).code
            self.assertEqual(code == PERMISSION_DENIED, is_refused, code)
            self.assertEqual(ADVICE in str(redis.call("HOLDFAST.BREAK", "a", "REASON", "mine")), is_refused)
            self.assertEqual(role_at(http_port, uid=uid)[1], "USER" if is_refused else "ADMIN")

    def serve_as(self, uid, *launcher):
        port = harness.free_port()
        os.chown(self.folder, uid, uid)
        server = harness.Daemon(self.path("log"))
        with open(harness.BINARY, "rb") as program:  # The account may be unable to enter the program's folder.
            server.launch([*launcher, f"/proc/self/fd/{program.fileno()}", "server", "--data-dir", self.path("data"),
                           "--listen", f"127.0.0.1:{port}"], "holdfast is ready", pass_fds=[program.fileno()], user=uid,
                          group=uid, cwd=self.folder)
        self.addCleanup(server.kill)
        return port

    def test_a_service_account_administers_its_own_server(self):
        port = self.serve_as(NOBODY)
        self.assertEqual([role_at(port, uid=uid)[1] for uid in (NOBODY, 0, SERVICE)], ["ADMIN", "ADMIN", "USER"])

    def test_accounts_that_a_user_namespace_cannot_tell_apart_are_users(self):
        if subprocess.run(["unshare", "--user", "true"], user=SERVICE, capture_output=True, check=False).returncode:
            self.skipTest("cannot create a user namespace")
        self.assertEqual(role_at(self.serve_as(SERVICE, "unshare", "--user"), uid=NOBODY)[1], "USER")

    def test_a_request_through_a_proxy_comes_from_another_account(self):
        server = self.server()
        for name in PROXY_HEADERS:
            self.assertEqual(role_at(server.port, headers={name: "10.0.0.1"}), ("anonymous", "USER"), name)
        grpc = http2.Connection(self, server.address)
        self.assertEqual(grpc.call(ADMIN_METHOD, headers={"x-forwarded-proto": "http"}).code, PERMISSION_DENIED)

    def test_a_caller_that_sends_and_closes_at_once_is_not_root(self):
        """The kernel reports the owner 0 for what is left of a closed socket."""
        audit = self.path("audit.jsonl")
        server = self.server("--set", f"audit_log={audit}")
        body = json.dumps({"name": "taken"})
        request = ("POST /v1/namespaces/create HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                   f"Content-Length: {len(body)}\r\n\r\n{body}").encode()
        harness.pause(server.process)
        for resets in (True, False):
            with acting_as(NOBODY), socket.create_connection(("127.0.0.1", server.port)) as caller:
                caller.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", resets, 0))
                caller.sendall(request)
        server.process.send_signal(signal.SIGCONT)
        harness.wait_audit(audit, lambda line: "is not an administrator" in str(line), "the refusal")
        self.assertNotIn("taken", str(server.json("namespace", "list")))

    def test_local_admin_admits_every_account_over_grpc(self):
        server = self.server("--set", "local_admin=true")
        with acting_as(NOBODY):
            grpc = http2.Connection(self, server.address)
        self.assertNotEqual(grpc.call(ADMIN_METHOD).code, PERMISSION_DENIED)


class Node(harness.TestCase):
    def test_a_node_port_without_certificates_refuses_another_account(self):
        etcd, port = cluster.Etcd(self.folder, size=1), harness.free_port()
        self.addCleanup(etcd.close)
        node = self.server("--node", "n0", "--etcd", etcd.clients[0], "--node-listen", f"127.0.0.1:{port}")
        with acting_as(NOBODY), socket.create_connection(("127.0.0.1", port), harness.DEADLINE) as caller:
            self.assertEqual(caller.recv(1), b"")
        self.assertIn("only root and this program's own account may connect", node.logged())


class Agent(agents.TestCase):
    def test_an_agent_does_not_lend_its_account(self):
        server, http_port, resp_port = self.server(), harness.free_port(), harness.free_port()
        os.chmod(self.folder, 0o755)
        agent = self.agent(server.address, "--http", f"127.0.0.1:{http_port}", "--resp", f"127.0.0.1:{resp_port}",
                           "--socket-mode", "666")
        lease = server.json("acquire", "payroll")["lease_id"]
        breaking = {"resource": "payroll", "reason": "mine"}
        # A server without identities ignores a token, so that must not open a way either.
        for options in ({"uid": NOBODY}, {"uid": NOBODY, "headers": {"Authorization": "Bearer an-invented-token"}},
                        {"headers": {"X-Forwarded-For": "10.0.0.1"}}):
            status, text = call(http_port, "/v1/locks/break", breaking, **options)
            self.assertEqual(status, 403, text)
            self.assertIn(ADVICE, text)
        for address in (agent.address, f"127.0.0.1:{resp_port}"):
            with acting_as(NOBODY):
                redis = self.enterContext(contextlib.closing(Resp(address)))
            self.assertIn(ADVICE, str(redis.call("HOLDFAST.BREAK", "payroll", "REASON", "mine")))
        self.assertIn("granted", call(http_port, "/v1/locks/acquire", {"resource": "own"}, uid=NOBODY)[1])
        server.json("renew", "payroll", "--lease-id", lease)
        agent.json("break", "payroll", "--reason", "stuck")
        self.assertNotEqual(server.run("renew", "payroll", "--lease-id", lease).code, 0)


class Orders(orders.TestCase):
    def test_another_account_places_orders_but_cannot_list_or_refund_them(self):
        shop = self.service("serve", "--data-dir", self.path("orders"))
        shop.post("/v1/items/rope/receipts", {"quantity": 5})
        with acting_as(NOBODY):
            placed = shop.post("/v1/orders", orders.order("rope"), key="cart-1")
            self.assertEqual(placed.status, 201, placed)
            order = placed.json["operation"]
            reservation = shop.post("/v1/reservations", orders.order("rope")).json["operation"]
            self.assertEqual(shop.post(f"/v1/reservations/{reservation}/confirm").status, 200)
            for path in (f"/v1/orders/{order}", "/v1/operations?idempotency_key=cart-1", "/v1/items/rope", "/metrics"):
                self.assertEqual(shop.get(path).status, 200, path)
            refused = [shop.get(path) for path in ("/v1/orders", "/v1/ledger", "/v1/lists/open", "/v1/books")]
            refused += [shop.post(path, {}) for path in (
                f"/v1/orders/{order}/refunds", f"/v1/orders/{order}/cancel", f"/v1/orders/{order}/returns",
                "/v1/items/rope/adjustments", "/v1/items/rope/remove", "/v1/events", "/v1/backup")]
        refused.append(shop.get("/v1/orders", headers={"X-Forwarded-For": "10.0.0.1"}))
        for reply in refused:
            self.assertEqual(reply.status, 403, reply)
            self.assertIn(ADVICE, reply.text)
        # All accounts share one principal, so a retry by another one places no second order.
        self.assertEqual(shop.post("/v1/orders", orders.order("rope"), key="cart-1").json["operation"], order)
        self.assertEqual(shop.get("/v1/items/rope").json["available"], 3)
        self.assertEqual(shop.post(f"/v1/orders/{order}/refunds", {"amount": 250}).status, 200)


class Store(harness.TestCase):
    def test_another_account_uses_tables_but_not_the_admin_api(self):
        store = dynamodb.Server("--memory")
        self.addCleanup(store.kill)
        self.assertEqual(call(store.port, "/", {}, dynamodb.headers_of("ListTables"), uid=NOBODY)[0], 200)
        self.assertEqual(call(store.port, "/metrics", uid=NOBODY)[0], 200)
        for options in ({"uid": NOBODY}, {"headers": {"Via": "1.1 proxy"}}):
            for path, body in (("clock", {"advance": "1000h"}), ("reset", {}), ("status", None)):
                status, text = call(store.port, "/admin/" + path, body, **options)
                self.assertEqual(status, 403, text)
                self.assertIn("--access-key", text)
        self.assertEqual(call(store.port, "/admin/clock", {"advance": "1h"})[0], 200)


if __name__ == "__main__":
    harness.main()
