"""The deployments on which conformance scenarios run. Each method that starts with `fault_` is a fault that a scenario
can name. The suite itself reaches the service directly, and never through the fault proxy."""

import contextlib
import datetime
import http.client
import json
import pathlib
import re
import signal
import socket
import ssl
import subprocess
import threading
import time

from clients import rivals
from lib import agents
from lib import harness
from lib.cluster import Cluster
from lib.links import Links
from lib.regions import World
from lib.wall_clock import WallClockShim

ADMIN_TOKEN = "the-token-of-the-administrator"
SECOND_TOKEN = "the-second-token-of-the-worker"


class Deployment:
    """`env` has the variables of the driver, and `prefix` the words before its command."""

    namespace = "default"
    admin_options = ()
    admin_token = ADMIN_TOKEN
    agent_options = ()
    has_ordered_output = True

    def __init__(self, case):
        self.case, self.env, self.prefix = case, {}, []

    def live_servers(self):
        raise NotImplementedError

    def attach(self, _driver):
        """Is called when the driver has started, and returns its rival."""
        return rivals.OverHttp(self)

    def connect(self, address):
        return http.client.HTTPConnection(address, timeout=2 * harness.DEADLINE)

    def connection_to(self, server):
        return contextlib.closing(self.connect(server.address))

    def fetch(self, server, method, path, body=None):
        with self.connection_to(server) as connection:
            connection.request(method, path, body, {"Content-Type": "application/json",
                                                    "Authorization": "Bearer " + self.admin_token})
            response = connection.getresponse()
            return response.status, response.read().decode()

    def post(self, path, **fields):
        """Repeats the request until a server has decided it."""
        body = json.dumps({"namespace": self.namespace, **fields})

        def decided():
            for server in self.live_servers():
                with contextlib.suppress(OSError, http.client.HTTPException):
                    status, text = self.fetch(server, "POST", path, body)
                    assert status == 200 or status >= 500, text
                    if status == 200:
                        return [json.loads(text)]
            return None
        return harness.wait_until(decided, f"a response to {path} {body}")[0]

    def describe(self, name):
        lock = self.post("/v1/locks/describe", resource=name)
        holder = lock.get("holder", {})
        return {"held": lock["state"] == "TAKEN", "queue_length": lock["queue_length"], "value": lock["value"],
                "token": int(holder.get("fencing_token", 0)), "provisional": holder.get("provisional"),
                "holders": lock.get("sharing", {}).get("holders", 0)}

    def locks_in_use(self, _names):
        return self.post("/v1/locks/list", page_size=5)["items"]

    def count(self, verb):
        """Returns how many requests of this kind the live servers have responded to."""
        return sum(int(float(line.split()[-1])) for server in self.live_servers()
                   for line in self.fetch(server, "GET", "/metrics")[1].splitlines()
                   if line.startswith(f'holdfast_requests_total{{verb="{verb}"'))

    def cli(self, *words):
        answer = self.live_servers()[0].run(*words, *self.admin_options)
        assert answer.code == 0, answer

    def remove_lock_delay(self):
        """A lock-delay would hide a client that reports a loss too late."""
        self.cli("namespace", "set", self.namespace, "--lock-delay", "0s")

    def create_pool(self, name, per_day, burst):
        self.cli("quota", "create", name, "--mode", "central", "--per-key", "--rate", f"{per_day}/d", "--burst",
                 str(burst), "--decision-timeout", "5s")

    def advance(self, seconds):
        """The time of a real server cannot be moved, so it has to pass."""
        threading.Event().wait(seconds)

    def fault_break_lock(self, name):
        self.cli("break", name, "--reason", "test")


class OneServer(Deployment):
    """One server, which the client reaches through the fault proxy."""

    def __init__(self, case, *words, env=None):
        super().__init__(case)
        self.address = self.start_service(*words, env=env)
        self.links = Links()
        case.addCleanup(self.links.close)
        self.listener = self.links.add(self.address)
        self.link = self.listener.links[None]
        self.link.slow_ways = {"in"}
        self.env["HOLDFAST_ENDPOINTS"] = self.listener.address
        self.remove_lock_delay()

    def start_service(self, *words, env):
        """Returns the address of the service. tests/e2e/deployed puts a cluster in the place of the server."""
        self.server = self.case.server("--set", "failover_grace=0s", *words, env=env)
        return self.server.address

    def live_servers(self):
        return [self.server]

    def fault_drop_responses(self):
        self.links.deafen(self.link, "in")

    def fault_drop_requests(self):
        self.links.deafen(self.link, "out")

    def fault_delay_responses(self, seconds):
        self.links.slow(self.link, seconds)

    def fault_cut(self):
        self.links.cut(self.link)

    def fault_heal(self):
        """Connections that have lost bytes are closed."""
        if "in" in self.link.deaf:
            # A scenario sees the effect of a request before the proxy has read the response. If the connection
            # stayed open, that response could still get through.
            self.links.cut(self.link)
        self.links.heal(self.link)

    def fault_set_available(self, available):
        (self.fault_heal if available else self.fault_cut)()

    def fault_close_port(self) -> None:
        """The pause lets the client see its connections end, so that it writes no request to one of them."""
        self.links.close_port(self.listener)
        self.advance(0.3)

    def fault_open_port(self) -> None:
        self.links.open_port(self.listener)

    def fault_restart_server(self):
        self.server.restart()

    def fault_backup(self):
        answer = harness.run("backup", self.server.data_dir, self.case.path("backup"))
        assert answer.code == 0, answer

    def fault_restore(self):
        self.server.kill()
        self.server.data_dir = self.case.path("restored")
        answer = harness.run("restore", self.case.path("backup"), self.server.data_dir)
        assert answer.code == 0, answer
        self.server.start()


class DeadEndpoints(OneServer):
    """Nothing listens at the first endpoint, and the second one accepts connections but never responds."""

    def __init__(self, case):
        super().__init__(case)
        silent = self.links.add(self.address)
        self.links.silence(silent.links[None], new_ones=True)
        self.env["HOLDFAST_ENDPOINTS"] = f"127.0.0.1:{harness.free_port()}, {silent.address}, {self.address}"


class ForeignResponses(OneServer):
    """The proxy makes responses look like those to other requests. It keeps their length, so it suits gRPC too."""

    def fault_forge_responses(self, field, name, count):
        """Changes the `request_id` or the `resource` in the next responses about a lock. It also changes their fence,
        which shows whether the client has used one."""
        name = re.escape(name.encode())
        before = {"request_id": rb'"request_id":"|%s\x12.' % name, "resource": rb"(?=%s)" % name}[field]
        pattern = re.compile(rb"(%s|@(?=%s))." % (before, name), re.DOTALL)

        def forge(data):
            nonlocal count
            if count == 0 or not re.search(name, data):
                return data
            count -= 1
            return pattern.sub(rb"\1z", data)
        self.links.rewrite_responses(self.link, forge)


class ErrorPages(OneServer):
    """HAProxy can take the place of the server, and send one page for every request, over HTTP/1.1 and HTTP/2. The verb
    `page` counts the calls of the API that got a page."""

    CONFIGURATION = """
        global
          maxconn 100
          nbthread 1
          log stdout format raw daemon
        frontend pages
          mode http
          bind 127.0.0.1:{port}
          timeout client 1m
          log global
          log-format %HPO
          http-request return status {status} content-type {content_type} string '{body}'
        """

    def __init__(self, case: harness.TestCase) -> None:
        super().__init__(case)
        self.server_target = self.listener.target
        self.proxies: list[harness.Background] = []

    def count(self, verb: str) -> int:
        if verb != "page":
            return super().count(verb)
        return sum(path.startswith(("/v1/", "/holdfast.")) for proxy in self.proxies for path in proxy.lines)

    def send_to(self, target: tuple[str, int]) -> None:
        self.listener.target = target
        self.fault_cut()
        super().fault_heal()

    def fault_serve_page(self, status: int, content_type: str = "text/plain", body: str = "A page of a proxy") -> None:
        port = harness.free_port()
        text = self.CONFIGURATION.format(port=port, status=status, content_type=content_type, body=body)
        proxy = harness.Background(["-db", "-f", self.case.write(f"haproxy-{port}.cfg", text.rstrip() + "\n")],
                                   program="haproxy")
        self.case.addCleanup(proxy.close)
        self.proxies.append(proxy)

        def listens() -> bool:
            assert proxy.process.poll() is None, proxy.wait()
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0
        harness.wait_until(listens, "HAProxy listens")
        self.send_to(("127.0.0.1", port))

    def fault_heal(self) -> None:
        self.send_to(self.server_target)


class FewDescriptors(OneServer):
    """The driver can have only 64 open files, and cannot raise that limit."""

    def __init__(self, case):
        super().__init__(case)
        self.prefix = ["prlimit", "--nofile=64:64"]


class ShiftedWallClock(OneServer):
    """The wall clock of the server and of the driver can jump. Go reads its clocks without the C library, so for Go
    only that of the server jumps."""

    shifts_driver = True

    def __init__(self, case):
        self.clock = WallClockShim(case)
        super().__init__(case, env=self.clock.env)
        if self.shifts_driver:
            self.env.update(self.clock.env)

    def fault_shift_wall_clock(self, seconds):
        self.clock.shift(seconds)


class Dated(ShiftedWallClock):
    """A scenario can set the server's date, while the driver keeps the real one."""

    shifts_driver = False

    def fault_set_clock(self, to: datetime.datetime) -> None:
        self.fault_shift_wall_clock(round(to.timestamp() - time.time()))


class AfterSuspend(OneServer):
    """The driver's boot clock is ahead of its monotonic clock, as on a machine that was suspended."""

    SUSPENDED_SECONDS = 1_000_000

    def __init__(self, case):
        super().__init__(case)
        self.prefix = ["unshare", "--time", "--boottime", str(self.SUSPENDED_SECONDS), "--fork", "--kill-child"]
        if subprocess.run([*self.prefix, "true"], capture_output=True, check=False).returncode != 0:
            case.skipTest("cannot create a time namespace")


class Secured(OneServer):
    """A server with TLS. The client may use only the locks below `jobs/`, and the namespace `team`."""

    def __init__(self, case):
        self.certificate, key = case.path("server.pem"), case.path("server.key")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-keyout", key, "-out", self.certificate, "-subj", "/CN=server", "-days", "2", "-addext",
                        "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
        self.admin_options = ("--ca", self.certificate, "--token-file", case.write("admin", ADMIN_TOKEN))
        self.token_file = case.write("worker", "the-first-token-of-the-worker\n")
        config = case.write("holdfast.toml", f"""
            tls = {{ cert = '{self.certificate}', key = '{key}' }}
            identity = [
              {{ name = 'admin', role = 'admin', token_file = '{case.path("admin")}' }},
              {{ name = 'worker', token_file = '{self.token_file}', allow = [{{ prefix = 'jobs/', verbs = 'lock' }}] }},
            ]""")
        super().__init__(case, "--config", config)
        self.namespace = "team"
        self.cli("namespace", "create", self.namespace, "--lock-delay", "0s")
        self.env.update(HOLDFAST_CA=self.certificate, HOLDFAST_TOKEN_FILE=self.token_file, HOLDFAST_NAMESPACE="team")

    def connect(self, address):
        return http.client.HTTPSConnection(address, timeout=2 * harness.DEADLINE,
                                           context=ssl.create_default_context(cafile=self.certificate))

    def fault_replace_token(self):
        self.case.write("worker", SECOND_TOKEN + "\n")
        self.server.restart()


class FromProfile(Secured):
    """The client knows the secured server only from a profile, whose files were saved on Windows."""

    def __init__(self, case: harness.TestCase) -> None:
        super().__init__(case)
        self.profile = pathlib.Path(case.path("profile"))
        self.profile.mkdir()
        self.save("endpoints", self.env.pop("HOLDFAST_ENDPOINTS") + "\n")
        self.save("ca.pem", pathlib.Path(self.env.pop("HOLDFAST_CA")).read_text("utf-8"))
        self.save("token", pathlib.Path(self.env.pop("HOLDFAST_TOKEN_FILE")).read_text("utf-8"))
        self.env["HOLDFAST_PROFILE"] = str(self.profile)

    def save(self, name: str, text: str) -> None:
        (self.profile / name).write_text(text, "utf-8-sig", newline="\r\n")

    def fault_replace_token(self) -> None:
        self.save("token", SECOND_TOKEN + "\n")
        super().fault_replace_token()


class BehindAgent(OneServer):
    """The client uses the Unix socket of an agent."""

    def __init__(self, case):
        super().__init__(case)
        self.agent = agents.Agent(case.path("agent.sock"), self.address, "--region", "here", "--http",
                                  f"127.0.0.1:{harness.free_port()}", *self.agent_options)
        case.addCleanup(self.agent.kill)
        self.env = {"HOLDFAST_ENDPOINTS": self.agent.address}

    def fault_restart_agent(self):
        self.agent.kill()
        self.agent.start()

    def fault_pause_agent(self):
        harness.pause(self.agent.process)

    def fault_resume_agent(self):
        self.agent.process.send_signal(signal.SIGCONT)


class OverEtcd(Deployment):
    """Three nodes over etcd. The leader is the client's first endpoint."""

    def __init__(self, case):
        super().__init__(case)
        self.cluster = Cluster()
        case.addCleanup(self.cluster.close)
        leader = self.cluster.nodes[self.cluster.wait_leader()]
        nodes = sorted(self.cluster.nodes, key=lambda node: node is not leader)
        self.env["HOLDFAST_ENDPOINTS"] = ",".join(node.address for node in nodes)
        self.remove_lock_delay()

    def live_servers(self):
        return [node for node in self.cluster.nodes if node.process.poll() is None]

    def fault_kill_leader(self):
        self.cluster.nodes[self.cluster.wait_leader()].kill()


class CountingLinks(Links):
    """Counts the connections that it accepts."""

    count = 0

    def _start(self, listener, reader, writer):
        self.count += 1
        super()._start(listener, reader, writer)


class AtAStandby(OverEtcd):
    """The leader is the client's last endpoint. The verb `connection` counts the client's connections to all nodes."""

    def __init__(self, case):
        super().__init__(case)
        self.links = CountingLinks()
        case.addCleanup(self.links.close)
        addresses = reversed(self.env["HOLDFAST_ENDPOINTS"].split(","))
        self.env["HOLDFAST_ENDPOINTS"] = ",".join(self.links.add(address).address for address in addresses)

    def count(self, verb):
        return self.links.count if verb == "connection" else super().count(verb)


class TwoRegions(Deployment):
    """Region a serves the namespace `eu.jobs`, and the client knows only the endpoints of region b."""

    namespace = "eu.jobs"

    def __init__(self, case):
        super().__init__(case)
        self.world = World(voters=("w",), nodes=1)
        case.addCleanup(self.world.close)
        self.world.create("a", self.namespace, "--lock-delay", "0s", "--ttl-max", "10s", "--ttl-default", "10s")
        self.env.update(HOLDFAST_ENDPOINTS=self.world["b"].endpoints, HOLDFAST_NAMESPACE=self.namespace)

    def live_servers(self):
        return self.world["a"].nodes

    def fault_move_domain(self):
        self.world["a"].json("region", "move", "eu", "--to", "b")


BY_NAME = {"server": OneServer, "dead-endpoints": DeadEndpoints, "shifted-wall-clock": ShiftedWallClock,
           "after-suspend": AfterSuspend, "secured": Secured, "agent": BehindAgent, "cluster": OverEtcd,
           "regions": TwoRegions, "foreign-responses": ForeignResponses, "few-descriptors": FewDescriptors,
           "profile": FromProfile, "standby": AtAStandby, "dated": Dated, "error-pages": ErrorPages}
