"""Tests `holdfast agent --sessions` with real processes: every front, processes that exit or are paused, restarts,
identities, quota on the same listeners, and the socket."""

import contextlib
import os
import select
import shutil
import signal
import socket
import socketserver
import stat
import subprocess
import sys
import threading
import unittest
from typing import Any

from locks import access_test
from quota import agent_test
from lib import agents
from lib import harness
from lib.resp import Resp

# This limit is far below the TTL of 30 s, and far above what a busy machine needs.
AT_ONCE = 10.0


class Case(agents.TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.service = self.server()
        self.host = self.agent(self.service.address)

    def describe(self, name: str) -> dict[str, Any]:
        return dict(self.service.json("describe", name))

    def wait_state(self, name: str, state: str) -> None:
        harness.wait_until(lambda: self.describe(name)["state"] == state, f"{name} is {state}", AT_ONCE)

    def wait_queue(self, name: str, length: int) -> None:
        harness.wait_until(lambda: self.describe(name)["queue_length"] == length, f"{length} wait", AT_ONCE)

    def hang_up(self, connection: Any) -> None:
        """Closes the connection and waits until the agent notices. The scrape itself counts as a process."""
        before = self.host.metric("holdfast_agent_processes")
        connection.close()
        harness.wait_until(lambda: self.host.metric("holdfast_agent_processes") < before, "its close")


class SlowHandshake(agents.TestCase):
    def test_a_connection_that_outlasts_its_link_is_used_by_a_later_one(self) -> None:
        host, port = self.server().address.split(":")
        ended = threading.Event()

        class BusyNode(socketserver.BaseRequestHandler):
            """Serves each connection only after the agent's timeout of 3 s has passed."""

            def handle(self) -> None:
                if ended.wait(4):
                    return
                with socket.create_connection((host, int(port))) as node, contextlib.suppress(ConnectionError):
                    while not ended.is_set():
                        for source in select.select([self.request, node], [], [], 0.1)[0]:
                            if not (data := source.recv(65536)):
                                return
                            (self.request if source is node else node).sendall(data)

        listener = socketserver.ThreadingTCPServer(("127.0.0.1", harness.free_port()), BusyNode)
        threading.Thread(target=listener.serve_forever).start()
        for cleanup in (listener.server_close, listener.shutdown, ended.set):
            self.addCleanup(cleanup)
        agent = self.agent(f"127.0.0.1:{listener.server_address[1]}")
        harness.wait_until(lambda: agent.metric("holdfast_agent_links") == 1, "a link", 30)


class Fronts(Case):
    def test_locks_and_sessions_of_a_script_outlive_its_processes(self) -> None:
        lease = self.host.json("acquire", "a")["lease_id"]
        session = self.host.json("session", "open")["session_id"]
        self.host.json("acquire", "b", "--session", session)
        self.host.json("renew", "a", "--lease-id", lease)
        self.host.json("session", "keepalive", session)
        a, b = self.describe("a")["holder"], self.host.json("describe", "b")["holder"]
        self.assertEqual(a["session_fp"], b["session_fp"])
        self.assertEqual(self.service.json("status")["sessions"], 1)
        self.assertEqual(self.host.json("acquire", "a", code=75)["outcome"], "HELD")
        self.host.json("release", "a", "--lease-id", lease)
        self.host.json("session", "close", session)
        self.assertEqual(self.host.json("list")["resources"], [])
        self.assertEqual(self.host.metric("holdfast_agent_log_entries_saved_total"), 4)

    def test_errors_of_the_service_are_passed_on_unchanged(self) -> None:
        for words in (("acquire", "a", "--ttl", "1ms"), ("acquire", "a", "--ttl", "1h"), ("acquire", "a", "-n", "none"),
                      ("session", "open", "--ttl", "1h"), ("acquire", "a", "--wait", "2h")):
            self.assertEqual(self.host.json(*words, code=64)["error"], self.service.json(*words, code=64)["error"])

    def test_what_only_a_node_knows_is_not_guessed(self) -> None:
        self.assertEqual(self.host.json("status")["role"], "agent")
        for words in (("top",), ("quota", "list")):
            self.assertIn("to a Holdfast server", self.host.json(*words, code=64)["error"]["message"])

    def test_http_is_bound_to_its_connection_only_if_it_says_so(self) -> None:
        plain, bound = agents.Http(self.host.path), agents.Http(self.host.path)
        self.assertIn("granted", plain.post("/v1/locks/acquire", {"resource": "plain"}))
        self.assertIn("granted", bound.post("/v1/locks/acquire", {"resource": "bound"}, Holdfast_Linger="0"))
        self.assertEqual(bound.post("/v1/locks/acquire", {"resource": "x"}, Holdfast_Linger="soon")["field"], "linger")
        self.assertEqual(bound.get("/readyz")[0], 200)
        self.hang_up(plain)
        self.hang_up(bound)
        self.wait_state("bound", "FREE")
        self.assertEqual(self.describe("plain")["state"], "TAKEN")

    def test_redis_libraries(self) -> None:
        redis = self.resp(self.host)
        redis.call("SELECT", 2)
        self.assertEqual(redis.call("SET", "k", "mine", "NX", "PX", 30000), "OK")
        self.assertIsNone(redis.call("SET", "k", "other", "NX", "PX", 30000))
        self.assertEqual(self.service.json("describe", "k", "-n", "redis-2")["holder"]["owner"],
                         "redis@" + socket.gethostname())
        self.assertEqual(redis.call("DEL", "k"), 1)

    def test_verify_finds_nothing(self) -> None:
        answer = self.host.run("verify", "--duration", "6s", "--quiet", "--shared", "-o", "json")
        self.assertEqual(answer.code, 0, answer)
        self.assertGreater(answer.json["shared_grants"], 0)

    def test_doctor(self) -> None:
        self.assertTrue(self.host.json("doctor")["sound"])

    def test_watches_and_observers(self) -> None:
        watcher = self.resp(self.host, 3)
        watcher.call("HOLDFAST.WATCH", "PREFIX", "jobs/")
        observer = self.behind(self.host, "leader", "jobs/boss", "--follow", "-o", "json")
        observer.wait_line(lambda line: "vacant" in line, "the first answer")
        self.service.json("acquire", "other")
        self.background(self.service, "elect", "jobs/boss", "--value", "me")
        self.assertEqual(watcher.push()[2]["name"], "jobs/boss")
        observer.wait_line(lambda line: '"me"' in line, "the leader")


class Processes(Case):
    def test_a_closed_connection_releases_and_withdraws(self) -> None:
        holder, first, second = (self.resp(self.host) for _ in range(3))
        holder.outcome("HOLDFAST.ACQUIRE", "a")
        for length, waiter in enumerate((first, second), 1):
            waiter.send("HOLDFAST.ACQUIRE", "a", "WAIT", 60000)
            self.wait_queue("a", length)
        first.close()
        self.wait_queue("a", 1)
        holder.close()
        self.assertEqual(second.reply()[:2], ["outcome", "GRANTED"])

    def test_resp_can_ask_to_linger(self) -> None:
        holder = self.resp(self.host)
        self.assertIn("forever", str(holder.call("HOLDFAST.LINGER", "soon")))
        self.assertEqual(holder.call("holdfast.linger", "Forever"), "OK")
        lease = holder.outcome("HOLDFAST.ACQUIRE", "a")["lease_id"]
        self.hang_up(holder)
        self.assertEqual(self.resp(self.host).outcome("HOLDFAST.RENEW", "a", lease)["outcome"], "RENEWED")

    def test_a_killed_leader_is_succeeded_at_once(self) -> None:
        first = self.behind(self.host, "elect", "boss", "--value", "first")
        self.wait_state("boss", "TAKEN")
        self.behind(self.host, "elect", "boss", "--value", "second")
        self.wait_queue("boss", 1)
        first.send(signal.SIGKILL)
        harness.wait_until(lambda: self.describe("boss")["value"] == "second", "the next leader", AT_ONCE)

    def test_the_command_of_a_killed_wrapper_ends_before_its_lock(self) -> None:
        wrapper = self.behind(self.host, "lock", "a", "--stop-time", "1s", "--",
                              "sh", "-c", "trap '' TERM; echo $$; while :; do sleep 1; done")
        command = int(wrapper.wait_line(str.isdigit, "the pid of the command"))
        wrapper.send(signal.SIGKILL)
        self.service.json("acquire", "a", "--wait", f"{AT_ONCE}s")
        self.assertFalse(os.path.exists(f"/proc/{command}"))

    def test_the_lock_of_a_killed_wrapper_ends_with_its_command(self) -> None:
        wrapper = self.behind(self.host, "lock", "a", "--stop-time", "12s", "--", "sh", "-c", "echo runs; sleep 600")
        wrapper.wait_line(lambda line: line == "runs", "the command")
        wrapper.send(signal.SIGKILL)
        self.wait_state("a", "FREE")

    def test_a_stopped_process_does_not_hold_on(self) -> None:
        self.service.json("namespace", "create", "quick", "--lock-delay", "0s")
        leader = self.behind(self.host, "elect", "boss", "--value", "v", "--ttl", "2s", "-n", "quick")
        harness.wait_until(lambda: self.service.json("describe", "boss", "-n", "quick")["state"] == "TAKEN", "a leader")
        leader.send(signal.SIGSTOP)
        self.service.json("acquire", "boss", "-n", "quick", "--wait", f"{AT_ONCE}s")
        leader.send(signal.SIGCONT)
        self.assertEqual(leader.wait().code, 76)


class Restarts(Case):
    def test_a_script_keeps_its_lock_over_restarts_of_agent_and_service(self) -> None:
        done = self.path("done")
        script = self.behind(self.host, "lock", "a", "--ttl", "9s", "--stop-time", "200ms", "--", "sh", "-c",
                             f"echo $HOLDFAST_FENCING_TOKEN; until [ -e {done} ]; do sleep 0.1; done")
        token = script.wait_line(str.isdigit, "the token")
        rival = self.behind(self.host, "lock", "a", "--wait", "2m", "--", "sh", "-c", f"test -e {done}")
        self.wait_queue("a", 1)

        def renewed_again() -> None:
            before = self.host.metric("holdfast_agent_log_entries_saved_total")
            harness.wait_until(lambda: self.host.metric("holdfast_agent_log_entries_saved_total") > before, "a renewal")
            self.assertEqual(self.describe("a")["holder"]["fencing_token"], token)

        self.host.kill()
        self.host.start()
        renewed_again()
        self.service.restart()
        renewed_again()
        self.assertEqual(self.host.stop(), 0)
        self.service.kill()
        self.host.start()
        self.service.start()
        renewed_again()
        self.write("done", "")
        self.assertEqual((script.wait().code, rival.wait().code), (0, 0))
        self.assertEqual(self.service.json("status")["sessions"], 1)

    def test_jeopardy_and_expiry_are_logged_in_order(self) -> None:
        host = self.agent(self.service.address, "--session-ttl", "2s", "--grace", "1s", name="hasty")
        holder = self.resp(host)
        lease = holder.outcome("HOLDFAST.ACQUIRE", "a", "TTL", 1000)["lease_id"]
        self.service.kill()
        harness.wait_until(lambda: "session is expired" in host.logged(), host.logged)
        self.assertEqual([line.split()[4] for line in host.logged().splitlines() if " session is " in line],
                         ["safe", "jeopardy", "expired"])
        self.assertEqual(host.metric("holdfast_agent_jeopardies_total"), 1)
        self.assertEqual(holder.outcome("HOLDFAST.RENEW", "a", lease)["outcome"], "NOT_RENEWED")
        self.assertRegex(str(holder.call("HOLDFAST.ACQUIRE", "b")), "^UNAVAILABLE the service at")

    def test_a_damaged_file_is_not_used(self) -> None:
        lease = self.host.json("acquire", "a")["lease_id"]
        self.host.kill()
        with open(self.host.path + ".sessions", "r+b") as file:
            file.seek(-3, os.SEEK_END)
            file.write(b"\xff")
        self.host.start()
        self.assertIn("it is damaged", self.host.logged())
        self.host.json("renew", "a", "--lease-id", lease, code=76)
        self.assertEqual(self.describe("a")["state"], "TAKEN")


class Identities(agents.TestCase):
    openssl, certificate = access_test.Access.openssl, access_test.Access.certificate

    def test_processes_get_the_identity_of_the_agents_certificate(self) -> None:
        self.certificate("ca", "/CN=test ca")
        self.certificate("server", "/CN=server", "subjectAltName=IP:127.0.0.1")
        self.certificate("host", "/CN=host-7", "extendedKeyUsage=clientAuth")
        service = self.server("--set", "tls.cert=" + self.path("server.pem"), "--set",
                              "tls.key=" + self.path("server.key"), "--set", "tls.client_ca=" + self.path("ca.pem"))
        trust = ("--ca", self.path("ca.pem"))
        agent = self.agent(service.address, *trust, "--cert", self.path("host.pem"), "--key", self.path("host.key"))
        agent.json("acquire", "a")
        self.assertEqual(agent.json("describe", "a")["holder"]["principal"], "host-7")
        for stranger in (self.agent(service.address, name="plain"), self.agent(service.address, *trust, name="bare")):
            # For its first 2 s a request waits for the service.
            harness.wait_until(lambda: stranger.run("acquire", "b", "--timeout", "1s").code == 69, stranger.logged)
        self.assertEqual(agent.json("describe", "b")["state"], "FREE")

    def test_each_has_its_own_rights_and_session(self) -> None:
        files = {name: self.write(name, f"the-token-of-{name}-0123456789\n") for name in ("host", "web", "nobody")}
        config = self.write("holdfast.toml", f"""
            [[identity]]
            name = "host"
            token_file = "{files['host']}"
            [[identity]]
            name = "web"
            token_file = "{files['web']}"
            allow = [{{ prefix = "web/", verbs = "lock" }}]""")
        service = self.server("--config", config)
        address = f"127.0.0.1:{harness.free_port()}"
        agent = self.agent(service.address, "--token-file", files["host"], "--resp", address)
        agent.json("acquire", "a")
        agent.json("acquire", "web/a", "--token-file", files["web"])
        self.assertEqual([agent.json("describe", name)["holder"]["principal"] for name in ("a", "web/a")],
                         ["host", "web"])
        self.assertEqual(agent.metric('holdfast_agent_sessions{state="safe"}'), 2)
        for words, code in ((("acquire", "b", "--token-file", files["web"]), "PERMISSION_DENIED"),
                            (("watch", "--token-file", files["web"]), "PERMISSION_DENIED"),
                            (("break", "a", "--reason", "why"), "PERMISSION_DENIED"),
                            (("acquire", "b", "--token-file", files["nobody"]), "UNAUTHENTICATED")):
            self.assertEqual(agent.json(*words, code=77)["error"]["code"], code)
        over_tcp = Resp(address)
        self.addCleanup(over_tcp.close)
        self.assertRegex(str(over_tcp.call("HOLDFAST.ACQUIRE", "web/b")), "^NOAUTH .*only over its Unix socket")
        over_tcp.call("AUTH", "the-token-of-web-0123456789")
        self.assertEqual(over_tcp.outcome("HOLDFAST.ACQUIRE", "web/b")["outcome"], "GRANTED")
        with open(agent.path + ".sessions", "rb") as file:
            self.assertNotIn(b"the-token-of", file.read())

        # Both tokens are revoked. The agent reads its own new token from the file.
        self.write("host", "the-next-token-of-host-0123456789")
        self.write("web", "the-next-token-of-web-0123456789")
        service.process.send_signal(signal.SIGHUP)
        harness.wait_until(lambda: str(over_tcp.call("HOLDFAST.DESCRIBE", "web/b")).startswith("NOAUTH"), agent.logged)
        harness.wait_until(lambda: agent.run("describe", "a").code == 0 and "unknown token" in agent.logged(),
                           agent.logged)


class WithQuota(agents.TestCase):
    def test_both_parts_answer_on_the_same_listeners(self) -> None:
        service = self.server()
        service.json("quota", "create", "api", "--rate", "100/s", "--burst", "100", "--regions", "eu")
        http, resp, grpc = (f"127.0.0.1:{harness.free_port()}" for _ in range(3))
        agent = self.agent(service.address, "--region", "eu", "--create-pools", "eu", "--http", http, "--resp", resp,
                           "--grpc", grpc, "--data-dir", self.path("state"))
        peer = agent_test.Peer(http)
        self.addCleanup(peer.close)
        harness.wait_until(lambda: peer.post("/v1/allow", {"pool": "api"}).status == 200, "a lease")
        self.assertEqual(peer.call("GET", "/v1/check", headers={"X-Holdfast-Pool": "api", "Host": "shop"}).status, 200)
        self.assertIn("granted", peer.post("/v1/locks/acquire", {"resource": "a"}).json)
        self.assertEqual(peer.call("GET", "/v1/locks/list", headers={"Host": "shop"}).status, 421)
        self.assertEqual(harness.run("acquire", "b", "--endpoints", grpc).code, 0)
        over_tcp = Resp(resp)
        self.addCleanup(over_tcp.close)
        for number, connection in enumerate((over_tcp, self.resp(agent))):
            connection.send("CL.THROTTLE", f"user{number}", 10, 100, 1)  # waits for its pool
            connection.send("HOLDFAST.ACQUIRE", f"c{number}")
            connection.send("HOLDFAST.ALLOW", "api", "NAMESPACE", "default")
            self.assertEqual([connection.reply()[0] for _ in range(3)], [0, "outcome", "allowed"])
        self.assertIn("holdfast_agent_requests_total", agent.scrape())
        self.assertEqual(agent.metric("holdfast_agent_holds"), 4)
        self.assertEqual(agent.stop(), 0)


class Socket(Case):
    def refused(self, code: int, *words: str) -> str:
        answer = harness.run("agent", "--endpoints", self.service.address, *words)
        self.assertEqual(answer.code, code, answer)
        return str(answer.err)

    def test_two_agents_on_one_socket(self) -> None:
        self.assertIn("another agent is already serving", self.refused(69, "--sessions", "--socket", self.host.path))
        self.host.json("acquire", "a")

    def test_a_file_at_the_socket_path_is_not_replaced(self) -> None:
        self.assertIn("is not a socket", self.refused(64, "--sessions", "--socket", self.write("file", "mine")))
        with socket.socket(socket.AF_UNIX) as other:
            other.bind(self.path("other"))
            other.listen()
            self.assertIn("program is listening", self.refused(69, "--sessions", "--socket", self.path("other")))

    def test_options_that_do_not_fit(self) -> None:
        path = self.path("new.sock")
        for words, message in (((), "set --region"), (("--sessions",), "needs --socket"),
                               (("--region", "eu", "--socket", path), "needs --sessions"),
                               (("--sessions", "--socket", "x" * 108), "too long"),
                               (("--sessions", "--socket", path, "--socket-mode", "rw"), "octal"),
                               (("--sessions", "--socket", path, "--session-ttl", "1h"), "session-ttl"),
                               (("--sessions", "--socket", path, "--resp", "0.0.0.0:0"), "local processes")):
            self.assertIn(message, self.refused(64, *words))
        itself = harness.run("agent", "--sessions", "--socket", path, env={"HOLDFAST_ENDPOINTS": "unix:" + path})
        self.assertIn("this agent's own socket", itself.err)
        self.assertIn("the socket does not exist",
                      harness.run("list", "--endpoints", f"unix:{path}2", "--timeout", "1s").err)

    @unittest.skipUnless(os.geteuid() == 0, "needs another user")
    def test_a_socket_without_rights(self) -> None:
        self.assertEqual(stat.S_IMODE(os.stat(self.host.path).st_mode), 0o660)
        os.chmod(self.folder, 0o755)
        program = shutil.copy(harness.BINARY, self.folder)

        def as_nobody(*words: str) -> subprocess.CompletedProcess[str]:
            return subprocess.run([program, *words], user=65534, group=65534, extra_groups=[], capture_output=True,
                                  text=True, env=harness.clean_environment(), timeout=harness.DEADLINE, check=False)

        client = as_nobody("list", "--endpoints", self.host.address, "--timeout", "1s")
        self.assertIn("permission denied for this user", client.stderr)
        agent = as_nobody("agent", "--sessions", "--socket", self.path("new.sock"), "--endpoints", self.service.address)
        self.assertEqual(agent.returncode, 77, agent.stderr)
        self.assertIn("Permission denied", agent.stderr)

    def test_socket_activation(self) -> None:
        """Starts the agent as systemd does: the socket is descriptor 3, and the environment has the agent's pid."""
        activate = ("import os, sys; os.dup2(0, 3); os.environ.update(LISTEN_PID=str(os.getpid()), LISTEN_FDS='1'); "
                    "os.execv(sys.argv[1], sys.argv[1:])")
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(self.path("activated.sock"))
            listener.listen()
            early = Resp("unix:" + self.path("activated.sock"))
            self.addCleanup(early.close)
            early.send("HOLDFAST.ACQUIRE", "a")
            agent = subprocess.Popen(
                [sys.executable, "-c", activate, harness.BINARY, "agent", "--sessions", "--endpoints",
                 self.service.address], stdin=listener.fileno(), stderr=subprocess.DEVNULL,
                env=harness.clean_environment())
        self.addCleanup(agent.wait)
        self.addCleanup(agent.kill)
        self.assertEqual(early.reply()[:2], ["outcome", "GRANTED"])


if __name__ == "__main__":
    harness.main()
