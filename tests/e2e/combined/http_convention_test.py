"""Every program has the same paths for health, readiness and metrics, and the same error body
(docs/reference/http.md)."""

import http.client
import json

from lib import agents
from lib import dynamodb
from lib import harness
from lib import orders

PROBLEM = "application/problem+json"


def free_address():
    return f"127.0.0.1:{harness.free_port()}"


def get(address, path):
    """Returns the status, the content type and the body."""
    connection = http.client.HTTPConnection(address, timeout=harness.DEADLINE)
    try:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.headers["Content-Type"], response.read().decode()
    finally:
        connection.close()


class Convention(orders.TestCase):
    def start(self, address, *words):
        """Runs a subcommand of `holdfast`, and waits until it serves on the address."""
        process = harness.Background(words)
        self.addCleanup(process.close)

        def serves():
            self.assertIsNone(process.process.poll(), words)
            try:
                return get(address, "/healthz")
            except ConnectionRefusedError:
                return None
        harness.wait_until(serves, "its listener")

    def assert_problem(self, response, status, reason, content_type=PROBLEM):
        self.assertEqual(response[:2], (status, content_type), response)
        problem = json.loads(response[2])
        self.assertEqual(list(problem)[:5], ["type", "title", "status", "detail", "reason"])
        self.assertEqual((problem["status"], problem["reason"]), (status, reason))
        self.assertTrue(all(problem[name] for name in ("type", "title", "detail")), problem)
        return problem

    def assert_convention(self, address, metric_prefix, unknown_path="/nothing", error_type=PROBLEM):
        """Returns the problem that an unknown path gets."""
        self.assertEqual(get(address, "/healthz"), (200, "text/plain; charset=utf-8", "ok\n"))
        harness.wait_until(lambda: get(address, "/readyz")[0] == 200, "readiness")
        self.assertEqual(get(address, "/readyz"), (200, "text/plain; charset=utf-8", "ready\n"))
        status, content_type, metrics = get(address, "/metrics")
        self.assertEqual((status, content_type), (200, "text/plain; version=0.0.4; charset=utf-8"))
        self.assertIn(f"# TYPE {metric_prefix}connections_refused_total counter\n", metrics)
        return self.assert_problem(get(address, unknown_path), 404, "NOT_FOUND", error_type)

    def test_server(self):
        address = free_address()
        self.server("--http", address)
        self.assert_convention(address, "holdfast_")

    def test_agent_with_quota(self):
        address = free_address()
        self.start(address, "agent", "--region", "eu", "--endpoints", self.server().address, "--http", address)
        self.assert_convention(address, "holdfast_agent_")

    def test_agent_with_sessions_is_ready_only_with_the_service(self):
        address, service = free_address(), self.server()
        self.addCleanup(agents.Agent(self.path("socket"), service.address, "--http", address).kill)
        self.assert_convention(address, "holdfast_agent_")
        service.kill()
        harness.wait_until(lambda: get(address, "/readyz")[0] != 200, "the end of readiness")
        self.assert_problem(get(address, "/readyz"), 503, "UNAVAILABLE")
        self.assertEqual(get(address, "/healthz")[0], 200)

    def test_guard_leaves_the_paths_of_its_proxy_to_the_upstream(self):
        control, proxy = free_address(), free_address()
        self.start(control, "guard", "--upstream", free_address(), "--listen", proxy, "--control", control,
                   "--data-dir", self.path("guard"))
        self.assertEqual(self.assert_convention(control, "holdfast_guard_")["code"], "NOT_FOUND")
        for path in ("/healthz", "/readyz", "/metrics"):
            self.assert_problem(get(proxy, path), 502, "UPSTREAM_UNREACHABLE")

    def test_order_service(self):
        service = self.service("serve", "--data-dir", self.path("data"))
        self.assert_convention(f"127.0.0.1:{service.port}", "holdfast_orders_")

    def test_dynamodb_store_keeps_its_released_path_and_field(self):
        store = dynamodb.Server("--memory")
        self.addCleanup(store.kill)
        address = f"127.0.0.1:{store.port}"
        problem = self.assert_convention(address, "holdfast_dynamodb_", "/admin/nothing", "application/json")
        self.assertEqual(problem["error"], problem["detail"])
        self.assertEqual(get(address, "/admin/metrics")[:2], get(address, "/metrics")[:2])
        self.assertEqual(get(address, "/nothing")[::2], (404, "<UnknownOperationException/>\n"))

    def test_dynamodb_store_with_keys_needs_one_only_for_metrics(self):
        store = dynamodb.Server("--memory", "--access-key", "id:secret")
        self.addCleanup(store.kill)
        address = f"127.0.0.1:{store.port}"
        self.assertEqual([get(address, path)[0] for path in ("/healthz", "/readyz")], [200, 200])
        self.assert_problem(get(address, "/metrics"), 401, "UNAUTHENTICATED")


if __name__ == "__main__":
    harness.main()
