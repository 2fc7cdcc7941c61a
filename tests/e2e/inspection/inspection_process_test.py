"""Tests that the service shows the process of a holder or waiter behind an agent."""

import contextlib
import json
import os
import socket
import sys

from lib import agents
from lib import harness
from lib import inspection
from lib import resp
from lib.inspection import ROWS, SEARCH, SESSIONS, WAITS, pick

# It takes a name and sends one request to a socket. It then waits, with a secret among its arguments.
CLIENT = """
import os, signal, socket, sys
name, path, request, secret = map(os.fsencode, sys.argv[1:])
with open("/proc/self/comm", "wb") as comm:
    comm.write(name)
connection = socket.socket(socket.AF_UNIX)
connection.connect(path)
connection.sendall(request)
print(connection.recv(65536), flush=True)
signal.pause()
"""
SECRET = "--password=hunter2"
METADATA = {"a": "first", "zone": "last"}


def over_http(name, **fields):
    body = json.dumps({"resource": name, "wait": "60s", "metadata": METADATA} | fields)
    return (f"POST /v1/locks/acquire HTTP/1.1\r\nHost: agent\r\nContent-Type: application/json\r\n"
            f"Content-Length: {len(body)}\r\n\r\n{body}")


def over_resp(name):
    pairs = [word for entry in METADATA.items() for word in ("META", *entry)]
    return resp.command("HOLDFAST.ACQUIRE", name, "WAIT", 60_000, *pairs).decode()


class Processes(inspection.TestCase):
    def setUp(self):
        super().setUp()
        self.service = self.server()
        self.api = inspection.Client(self, self.service)
        self.tcp_address = f"127.0.0.1:{harness.free_port()}"
        self.host = self.agent(self.service.address, "--resp", self.tcp_address)

    def start_client(self, program, request):
        client = harness.Background(["-c", CLIENT, program, self.host.path, request, SECRET], program=sys.executable)
        self.addCleanup(client.close)
        return client

    def start_over(self, front, name):
        """Starts a process that holds or waits for the lock, and returns how the service should describe it."""
        if front == "grpc":
            client = self.behind(self.host, "lock", name, "--wait", "60s",
                                 *(f"--metadata={key}={value}" for key, value in METADATA.items()),
                                 "--", "sh", "-c", "exec tail -f /dev/null", SECRET)
            self.addCleanup(client.wait)
            self.addCleanup(client.process.terminate)
            return self.process_of(client, os.path.basename(harness.BINARY)[:15])
        request = over_http(name) if front == "http" else over_resp(name)
        return self.process_of(self.start_client(f"{front} job", request), f"{front} job")

    @staticmethod
    def process_of(client, program):
        return {"host": socket.gethostname(), "uid": os.getuid(), "pid": client.process.pid, "program": program}

    def holder(self, name):
        return harness.wait_until(lambda: self.api.get("/v1/locks/describe", resource=name).get("holder"),
                                  f"a holder of {name}")

    def post(self, path, **fields):
        with contextlib.closing(agents.Http(self.host.path)) as connection:
            return connection.post(path, fields)

    def test_a_holder_over_each_front(self):
        for front in ("grpc", "http", "resp"):
            with self.subTest(front):
                process = self.start_over(front, front)
                for holder in (self.holder(front), self.api.rows(SEARCH, prefix=front)[0]["holder"],
                               self.post("/v1/locks/describe", resource=front)["holder"],
                               self.api.post("/v1/locks/acquire", resource=front)["refused"]["holder"],
                               self.api.cli("describe", front)["holder"]):
                    self.assertEqual((holder["process"], holder["metadata"]), (process, METADATA))
                self.assertEqual(self.api.cli("search", front)["locks"][0]["process"], process)
                self.assertIn("{program} (pid {pid}, uid {uid}) on {host}".format(**process),
                              self.service.run("search", front).out)
        self.assertNotIn("hunter2", json.dumps(self.api.rows(SEARCH)))

        (session,) = self.api.rows(SESSIONS, agents=True)
        self.assertEqual(pick([session], "agent", "owner", "holds"), [(True, "agent@" + socket.gethostname(), 3)])
        self.assertEqual(self.api.names(order="AGE", session_number=session["session_number"]),
                         ["grpc", "http", "resp"])
        self.api.open_session(owner="not an agent")
        self.assertEqual(pick(self.api.cli("session", "list", "--agents")["sessions"], "session_fp"),
                         [session["session_fp"]])

    def test_a_waiter_over_each_front_and_its_hand_over(self):
        grant = self.api.acquire("job")
        processes = []
        for front in ("grpc", "http", "resp"):
            processes.append(self.start_over(front, "job"))
            harness.wait_until(lambda: len(self.api.rows(WAITS)) == len(processes), f"the waiter over {front}")
        self.assertEqual([row["waiter"]["process"] for row in self.api.rows(WAITS)], processes)
        self.assertEqual(pick(self.api.cli("waits")["waits"], "process"), processes)
        self.api.post("/v1/locks/release", resource="job", lease_id=grant["lease_id"])
        self.assertEqual(self.holder("job")["process"], processes[0])

    def test_the_filter_by_host_finds_a_second_process_that_wants_the_same_lock(self):
        self.api.acquire("direct")
        self.start_over("http", "job")
        self.holder("job")
        second = self.start_over("resp", "job")
        harness.wait_until(lambda: self.api.rows(WAITS), "the waiter")
        self.api.enqueue("job")
        host = socket.gethostname()
        self.assertEqual(self.api.names(host=host), ["job"])
        self.assertEqual(pick(self.api.cli("search", "--host", host)["locks"], "name"), ["job"])
        self.assertEqual([row["waiter"]["process"] for row in self.api.rows(WAITS, host=host)], [second])
        for path in (SEARCH, WAITS):
            for other in (host[:-1] or "?", host + "x"):
                self.assertEqual(self.api.rows(path, host=other), [])

    def test_the_agent_replaces_what_a_process_says_about_itself(self):
        client = self.start_client("real", over_http("job", metadata={"holdfast.process": "elsewhere 7 7 invented"}))
        holder = self.holder("job")
        self.assertEqual((holder["process"], holder["metadata"]), (self.process_of(client, "real"), {}))

    def test_a_program_name_that_is_not_printable(self):
        self.start_client(os.fsdecode(b"a\x1b\xffb-and-a-long-tail"), over_http("job"))
        self.assertEqual(self.holder("job")["process"]["program"], "a??b-and-a-long")

    def test_full_metadata_leaves_no_room_for_the_process(self):
        for name, metadata in (("entries", {f"k{number}": "v" for number in range(16)}), ("bytes", {"k": "v" * 1023})):
            self.assertIn("granted", self.post("/v1/locks/acquire", resource=name, metadata=metadata))
            self.assertEqual(self.holder(name)["metadata"], metadata)
            self.assertNotIn("process", self.holder(name))

    def test_another_process_may_retry_the_request(self):
        first = self.start_client("first", over_http("job", request_id="r1"))
        first.wait_line(lambda line: "200 OK" in line, "the grant")
        first.close()
        for restart in (False, True):
            if restart:
                self.host.stop()
                self.host.start()
            retry = self.post("/v1/locks/acquire", resource="job", request_id="r1", wait="60s", metadata=METADATA)
            holder = self.holder("job")
            self.assertEqual(retry["granted"]["fencing_token"], holder["fencing_token"])
            self.assertEqual(holder["process"], self.process_of(first, "first"))

    def test_locks_without_a_process(self):
        with contextlib.closing(resp.Resp(self.tcp_address)) as over_tcp:
            self.assertEqual(over_tcp.outcome("HOLDFAST.ACQUIRE", "tcp")["outcome"], "GRANTED")
            self.assertEqual(self.resp(self.host).call("SET", "redis", "v", "NX", "PX", 30_000), "OK")
            self.assertIn("granted", self.post("/v1/locks/acquire", resource="long", ttl=inspection.LONG))
            rows = self.api.rows(SEARCH)
        self.assertCountEqual(pick(rows, "name"), ("tcp", "redis", "long"))
        self.assertEqual([row for row in rows if "process" in row["holder"]], [])

    def test_an_agent_serves_neither_searches_nor_the_console(self):
        for path in (*ROWS, "/v1/whoami", "/v1/activity", "/v1/leader-changes"):
            self.assertEqual(self.post(path)["reason"], "FAILED_PRECONDITION", path)
        for words in (("search",), ("waits",), ("session", "list"), ("whoami",), ("node", "history")):
            self.assertIn("to a Holdfast server", self.host.json(*words, code=64)["error"]["message"])
        with contextlib.closing(agents.Http(self.host.path)) as connection:
            for path in ("/ui", "/ui/console.js", "/ui/login"):
                self.assertEqual(connection.get(path)[0], 404, path)
        self.assertEqual(self.host.json("status")["node_alarms"], [])


if __name__ == "__main__":
    harness.main()
