"""The smoke tests of the products in `holdfast`, for the fast tier. They need nothing but the program."""

import contextlib
import http.client
import http.server
import os
import subprocess
import sys
import threading

from lib import agents
from lib import harness

REFUSED = 75
LIBRARY_USER = """import holdfast
with holdfast.Client() as client, client.lock("job") as lock:
    print(lock.token)
"""


def request(address, method, path, headers=()):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=harness.DEADLINE)) as connection:
        connection.request(method, path, headers=dict(headers))
        response = connection.getresponse()
        return response.status, response.read().decode()


class AcceptsWrites(http.server.BaseHTTPRequestHandler):
    def do_PUT(self):
        self.send_response(204)
        self.end_headers()


class Smoke(agents.TestCase):
    def test_a_lock_and_a_spent_rate_limit_survive_a_crash(self):
        server = self.server()
        self.assertEqual(server.json("acquire", "job", "--ttl", "2m")["outcome"], "GRANTED")
        server.json("quota", "create", "api", "--mode", "central", "--per-key", "--rate", "1/h")
        server.json("quota", "take", "api", "alice")
        server.restart()
        self.assertEqual(server.json("acquire", "job", code=REFUSED)["outcome"], "HELD")
        server.json("quota", "take", "api", "alice", code=REFUSED)
        server.json("quota", "take", "api", "bob")

    def test_a_lock_behind_an_agent_is_held_at_the_server(self):
        server = self.server()
        done = self.agent(server.address).run("lock", "job", "--", harness.BINARY, "acquire", "job", "-o", "json",
                                              "--endpoints", server.address)
        self.assertEqual(done.json["outcome"], "HELD", done)

    def test_the_python_library_takes_and_releases_a_lock(self):
        server = self.server()
        token = subprocess.check_output([sys.executable, "-c", LIBRARY_USER], timeout=harness.DEADLINE, env={
            **harness.clean_environment(), "HOLDFAST_ENDPOINTS": server.address,
            "PYTHONPATH": os.path.join(harness.REPOSITORY, "clients/python/src")})
        self.assertGreater(int(server.json("acquire", "job")["fencing_token"]), int(token))

    def test_the_guard_rejects_an_older_token(self):
        service = self.enterContext(http.server.HTTPServer(("127.0.0.1", harness.free_port()), AcceptsWrites))
        threading.Thread(target=service.serve_forever).start()
        self.addCleanup(service.shutdown)
        address = f"127.0.0.1:{harness.free_port()}"
        guard = harness.Daemon(self.path("guard.log"))
        guard.launch([harness.BINARY, "guard", "--listen", address, "--data-dir", self.path("tokens"), "--route",
                      "/job=job", "--upstream", f"http://127.0.0.1:{service.server_port}"], "is ready")
        self.addCleanup(guard.kill)
        self.assertEqual([request(address, "PUT", "/job", {"Holdfast-Fence": f"{token}@job"})[0] for token in (42, 41)],
                         [204, 409])

    def test_no_library_is_loaded_from_the_current_folder(self):
        with open(self.path("libstdc++.so.6"), "w", encoding="utf-8") as library:
            library.write("This is not a library.")
        version = subprocess.check_output([harness.BINARY, "--version"], cwd=os.path.dirname(library.name), text=True)
        self.assertRegex(version, "^holdfast ")

    def test_the_server_has_its_console(self):
        status, page = request(self.server().address, "GET", "/ui")
        if status == 404 and "HOLDFAST_CONSOLE" in page:
            self.skipTest("this build has no web console")
        self.assertEqual(status, 200)
        self.assertIn("console.js", page)


if __name__ == "__main__":
    harness.main()
