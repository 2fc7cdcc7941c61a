"""Checks a rate limit middleware of examples/, whose demo serves `/` behind the pools `burst` and `plan`."""

import http.client
import pathlib
import signal
import socket
import time

from lib import harness

API_KEY = "sk-secret"
# This is long enough for a decision on a busy machine.
DECISION_SECONDS = 2


def fetch(port, method="GET", headers=None):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=harness.DEADLINE)
    try:
        connection.request(method, "/", headers={"X-Api-Key": API_KEY} if headers is None else headers)
        response = connection.getresponse()
        return response.status, response.headers, response.read().decode()
    finally:
        connection.close()


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def check(case, service, command, **env):
    """`command(port, on_unavailable)` returns the words that start the demo."""
    service.json("quota", "create", "burst", "--mode", "central", "--per-key", "--rate", "1/d", "--burst", "2")
    service.json("quota", "create", "plan", "--mode", "central", "--per-key", "--rate", "100/d", "--burst", "100")
    ports = {"allow": harness.free_port(), "deny": harness.free_port()}
    for policy, port in ports.items():
        demo = harness.Daemon(case.path(f"{policy}.log"))
        demo.launch(command(port, policy), None,
                    {**harness.clean_environment(), **env, "HOLDFAST_ENDPOINTS": service.address,
                     "ON_UNAVAILABLE": policy, "DECISION_SECONDS": str(DECISION_SECONDS)})
        case.addCleanup(demo.kill)
    for port in ports.values():
        harness.wait_until(lambda: is_listening(port), lambda: f"the demo listens: {demo.logged()}")
    check_decisions(case, ports["allow"])
    stored = b"".join(path.read_bytes() for path in pathlib.Path(service.data_dir).rglob("*") if path.is_file())
    case.assertEqual((b"sha256:" in stored, API_KEY.encode() in stored), (True, False))
    check_outages(case, service, ports)


def check_decisions(case, port):
    case.assertEqual(fetch(port, headers={})[0], 401)
    preflight = {"Origin": "https://example.com", "Access-Control-Request-Method": "PUT"}
    status, headers, _ = fetch(port, "OPTIONS", preflight)
    case.assertEqual((status, headers["RateLimit"]), (200, None))
    # An OPTIONS request that is no preflight counts like any other.
    for method, wanted, burst, plan in ("GET", 200, 1, 99), ("OPTIONS", 200, 0, 98), ("GET", 429, 0, 98):
        status, headers, text = fetch(port, method)
        case.assertEqual((status, text == "Hello\n", "Retry-After" in headers), (wanted, wanted == 200, wanted == 429))
        case.assertRegex(headers["RateLimit"], rf'^"burst";r={burst};t=\d+, "plan";r={plan};t=\d+$')
        case.assertEqual(headers["RateLimit-Policy"], '"burst";q=1;w=86400, "plan";q=100;w=86400')
    case.assertEqual(fetch(port, headers={"X-Api-Key": "another"})[0], 200)


def check_outages(case, service, ports):
    harness.pause(service.process)
    try:
        status, headers, _ = fetch(ports["deny"])
        case.assertEqual((status, headers["Retry-After"]), (503, "1"))
        started = time.monotonic()
        case.assertEqual([fetch(ports["deny"])[0] for _ in range(5)], [503] * 5)
        case.assertLess(time.monotonic() - started, DECISION_SECONDS, "only the first request waits for its timeout")
    finally:
        service.process.send_signal(signal.SIGCONT)
    harness.wait_until(lambda: fetch(ports["deny"])[0] == 429, "the middleware notices the end of the outage")
    service.kill()
    case.assertEqual([fetch(port)[0] for port in ports.values()], [200, 503])
