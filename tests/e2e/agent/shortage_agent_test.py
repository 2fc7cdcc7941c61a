"""Tests `holdfast agent` without descriptors, on a full disk, with slow clients, and when its files are deleted."""

import glob
import os
import stat

from quota import agent_test
from lib import agents
from lib import harness
from lib.resp import Resp
from lib import shortages
from lib.shortages import connect, flood, read_until_closed


class Sessions(agents.TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.service = self.server()

    def hold(self, agent: agents.Agent, name: str) -> Resp:
        """Acquires a lock that is released when the returned connection closes."""
        holder = self.resp(agent)
        self.assertEqual(holder.outcome("HOLDFAST.ACQUIRE", name, "TTL", 29000)["outcome"], "GRANTED")
        return holder

    def assert_held(self, name: str) -> None:
        self.assertEqual(self.service.json("describe", name)["state"], "TAKEN")

    def test_a_flood_is_refused_and_releases_nothing(self) -> None:
        agent = self.agent(self.service.address)
        holder = self.hold(agent, "a")
        shortages.limit_descriptors(agent.process)
        for first_bytes in (b"PING\r\n", b"", shortages.HTTP2_HELLO):
            with flood(self, agent.path, first_bytes):
                if first_bytes == b"PING\r\n":
                    harness.wait_until(lambda: b"128 file descriptors" in shortages.first_reply(
                        self, agent.path, first_bytes), "a refusal in RESP")
                    self.assertGreater(shortages.sample(agent.scrape(), "holdfast_agent_connections_refused_total"), 20)
                self.assertEqual(holder.call("PING"), "PONG")
            harness.wait_until(lambda: agent.run("describe", "a", "--timeout", "2s").code == 0, agent.logged)
        self.assert_held("a")

    def test_a_slow_connection_is_closed_only_if_it_holds_nothing(self) -> None:
        agent = self.agent(self.service.address)
        holder, bound, silent = self.hold(agent, "a"), agents.Http(agent.path), self.resp(agent)
        self.addCleanup(bound.close)
        self.assertIn("granted", bound.post("/v1/locks/acquire", {"resource": "b"}, Holdfast_Linger="0"))
        holder.raw(b"*1\r\n$4\r\nPI")
        bound.sock.sendall(b"GET /healthz HT")
        for connection in [connect(self, agent.path, half) for half in (b"PI", b"*1\r\n", b"GET / HTTP/1.1\r\n")]:
            read_until_closed(connection)
        self.assert_held("a")
        self.assert_held("b")
        holder.raw(b"NG\r\n")
        bound.sock.sendall(b"TP/1.1\r\n\r\n")
        self.assertEqual((holder.reply(), silent.call("PING")), ("PONG", "PONG"))
        self.assertIn(b" 200 ", bound.sock.recv(100))

    def test_a_long_inline_command_is_answered(self) -> None:
        agent = self.agent(self.service.address)
        for command in (b"SET key " + b"x" * 9000 + b"\r\n", b"x" * 9000, b"GET /" + b"x" * 9000 + b"\r\n"):
            self.assertIn(b"too big inline request, the limit is 4 KiB",
                          read_until_closed(connect(self, agent.path, command)))

    def test_it_serves_on_a_full_disk_and_saves_its_sessions_afterwards(self) -> None:
        disk = shortages.small_disk(self)
        agent = self.agent(self.service.address, "--data-dir", disk + "/state")
        lease = agent.json("acquire", "kept", "--ttl", "29s")["lease_id"]
        client = self.resp(agent)
        with shortages.full(disk):
            # A failed write deletes the file, so these records must not fit into the space that this frees.
            for number in range(100):
                self.assertEqual(client.outcome("HOLDFAST.ACQUIRE", f"{number:0200}")["outcome"], "GRANTED")
            harness.wait_until(lambda: agent.metric("holdfast_agent_sessions_saved") == 0, agent.logged)
            self.assertFalse(os.path.exists(disk + "/state/sessions"), "an outdated file must not stay")
            self.assertIn("cannot save the sessions", agent.logged())
            agent.json("renew", "kept", "--lease-id", lease)
        harness.wait_until(lambda: agent.metric("holdfast_agent_sessions_saved") == 1, agent.logged)
        agent.kill()
        with shortages.full(disk):
            agent.start()
            agent.json("renew", "kept", "--lease-id", lease)

    def test_deleted_files_are_created_again(self) -> None:
        agent = self.agent(self.service.address, "--socket-mode", "600")
        holder = self.hold(agent, "a")
        lease = agent.json("acquire", "b", "--ttl", "29s")["lease_id"]
        files = set(glob.glob(agent.path + "*")) - {agent.log}
        for name in files:
            os.remove(name)
        harness.wait_until(lambda: "recreated" in agent.logged() and all(map(os.path.exists, files)), agent.logged)
        self.assertEqual(stat.S_IMODE(os.stat(agent.path).st_mode), 0o600)
        agent.json("acquire", "c")
        self.assertEqual(holder.call("PING"), "PONG")
        self.assertIn("another agent is already serving", harness.run(*agent.words).err)
        agent.kill()
        agent.start()
        agent.json("renew", "b", "--lease-id", lease)

    def test_a_deleted_folder_is_created_again(self) -> None:
        folder = self.path("run")
        os.mkdir(folder)
        os.chmod(folder, 0o750)
        agent = self.agent(self.service.address, name="run/agent")
        os.rename(folder, self.path("gone"))
        agent.log = self.path("gone/agent.sock.log")
        harness.wait_until(lambda: "has been recreated" in agent.logged(), agent.logged)
        self.assertEqual(stat.S_IMODE(os.stat(folder).st_mode), 0o750)
        agent.json("acquire", "a")

    def test_what_has_replaced_the_socket_is_left_alone(self) -> None:
        http = f"127.0.0.1:{harness.free_port()}"
        agent = self.agent(self.service.address, "--http", http)
        checker = agent_test.Peer(http)
        self.addCleanup(checker.close)
        self.write("agent.sock", "somebody else's")
        harness.wait_until(lambda: "cannot be recreated" in agent.logged(), agent.logged)
        self.assertTrue(os.path.isfile(agent.path))
        self.assertEqual(checker.call("GET", "/healthz").status, 503)
        os.remove(agent.path)
        harness.wait_until(lambda: checker.call("GET", "/healthz").status == 200, agent.logged)
        harness.wait_until(lambda: agent.run("acquire", "a", "--timeout", "2s").code == 0, agent.logged)


class Quota(agent_test.AgentTest):
    def start(self, *words: str) -> agent_test.Agent:
        self.pool(1000, 1000)
        self.resp, self.grpc = (f"127.0.0.1:{harness.free_port()}" for _ in range(2))
        agent = self.agent("eu", "--resp", self.resp, "--grpc", self.grpc, *words)
        harness.wait_until(agent.admits, agent.logged)
        return agent

    @staticmethod
    def metric(agent: agent_test.Agent, series: str) -> float:
        return shortages.sample(agent.peer.call("GET", "/metrics").text, "holdfast_agent_connections_" + series)

    def test_healthz_needs_no_service(self) -> None:
        agent = self.start()
        self.service.kill()
        reply = agent.peer.call("GET", "/healthz")
        self.assertEqual((reply.status, reply.text), (200, "ok\n"))

    def test_each_listener_refuses_a_flood_and_recovers(self) -> None:
        agent = self.start()
        shortages.limit_descriptors(agent.process)
        for name, address, request, refusal, served in (
                ("resp", self.resp, b"PING\r\n", rb"^-OVERLOADED too many connections", b"+PONG"),
                ("grpc", self.grpc, shortages.BUSY_HTTP2, rb"^$", b"\0\0"),
                ("http", agent.http, b"GET /healthz HTTP/1.1\r\n\r\n", rb"^HTTP/1.1 503 ", b"HTTP/1.1 200")):
            with flood(self, address, request) as refused:
                self.assertRegex(read_until_closed(refused), refusal)
                self.assertTrue(agent.admits())
                self.assertGreater(self.metric(agent, f'refused_total{{listener="{name}"'), 20)
            harness.wait_until(lambda: shortages.first_reply(self, address, request).startswith(served), agent.logged)

    def test_slow_connections_are_closed_but_not_idle_ones(self) -> None:
        agent = self.start()
        idle = connect(self, self.resp)
        slow = [connect(self, self.resp, b"*1\r\n"), connect(self, self.grpc)]
        shortages.send_without_reading(connect(self, self.resp), b"PING " + b"x" * 1000 + b"\r\n")
        for connection in slow:
            read_until_closed(connection)
        harness.wait_until(lambda: self.metric(agent, 'timed_out_total{listener="resp"}') == 2, "both timeouts")
        idle.sendall(b"PING\r\n")
        self.assertEqual(idle.recv(5), b"+PONG")

    def test_a_full_disk_stops_only_a_new_start(self) -> None:
        disk = shortages.small_disk(self)
        agent = self.start("--data-dir", disk + "/state")
        with shortages.full(disk):
            self.assertTrue(agent.admits())
            self.assertEqual(agent.stop(), 0)
            refused = self.service.run("agent", "--region", "eu", "--http", agent.http, "--data-dir", disk + "/state")
            self.assertEqual(refused.code, 69, refused)
            self.assertIn("No space left", refused.err)


if __name__ == "__main__":
    harness.main()
