"""The programs that use the cluster through the balancer while its leader fails. All have their default settings."""

import contextlib
import http.client
import json
import signal
import threading
import time

from clients import drivers
from console import browser
from deployed import fixture
from lib import agents
from lib import harness
from lib import kubernetes
from lib import secure

POOL = "api"
TTL = 30  # The default of a namespace, in seconds.
WAIT_SECONDS = 600


def build_python_async(folder, bug):
    return drivers.build_python(folder, bug, "--async")


LIBRARIES = {**fixture.LIBRARIES, "python-async": build_python_async}


def prepare_programs():
    """Installs and builds what the callers need. In a new checkout that takes longer than a browser would wait."""
    kubernetes.program("kube-controller-manager")
    for build in LIBRARIES.values():
        drivers.correct_program(build)


class Library:
    """A process with a client library. Like Command, it holds the locks in `tokens`, and waits for `wanted`."""

    def __init__(self, site, name, language):
        self.name, self.wanted, self.tokens = name, f"wanted/{name}", {}
        program = drivers.correct_program(LIBRARIES[language])
        self.driver = drivers.Driver(program.words, {**program.env, **site.env}, site.case.path(name + ".log"))
        site.case.addCleanup(self.driver.kill)
        self.driver.take_event(None)
        self.processes = [self.driver.process]
        self.waiter = self.driver.process

    def _call(self, op, **fields):
        response = self.driver.response(self.driver.send({"op": op, **fields}))
        assert "error" not in response, f"{self.name}: {op}: {response}"
        return response

    def hold(self):
        """Takes one of each kind of lease."""
        self._call("open_session", handle="session", ttl=TTL)  # The C++ driver needs one.
        for kind, op, fields in (("lock", "lock", {}), ("on-session", "lock", {"session": "session"}),
                                 ("leadership", "campaign", {"value": self.name, "wait": WAIT_SECONDS})):
            name = f"held/{self.name}/{kind}"
            self.tokens[name] = self._call(op, handle=name, name=name, **fields)["token"]

    def wait(self):
        self.request = self.driver.send({"op": "lock", "handle": "wait", "name": self.wanted, "wait": WAIT_SECONDS})

    def loss(self):
        """Returns what the caller was told about a loss, or nothing."""
        return ", ".join(f"{event['handle']}: {event.get('cause')}" for event in self.driver.events_left())

    def check_holds(self):
        for name in self.tokens:
            assert self._call("check", handle=name)["held"], f"{name} is no longer held"

    def end_of_wait(self):
        """Returns the token of `wanted`, a text if the wait has failed, and None while it goes on."""
        response = self.driver.response_so_far(self.request)
        return response and response.get("token", str(response))


class Command:
    """Two calls of `holdfast lock`, of which one holds and one waits."""

    def __init__(self, site, name, env=None):
        self.name, self.wanted, self.tokens = name, f"wanted/{name}", {}
        self.site, self.env, self.processes = site, env or site.env, []

    def _start(self, role, *words):
        call = harness.Daemon(self.site.case.path(f"{self.name}-{role}.log"))
        call.launch([harness.BINARY, "lock", *words], None, {**harness.clean_environment(), **self.env})
        self.site.case.addCleanup(call.kill)
        self.processes.append(call.process)
        return call

    @staticmethod
    def _token(call):
        return next((int(line.split()[1]) for line in call.logged().splitlines() if line.startswith("token ")), None)

    def hold(self):
        name = f"held/{self.name}"
        self.holding = self._start("holder", name, "--", "sh", "-c",
                                   'echo "token $HOLDFAST_FENCING_TOKEN"; exec tail -f /dev/null')
        self.tokens[name] = harness.wait_until(lambda: self._token(self.holding), self.holding.logged)

    def wait(self):
        self.waiting = self._start("waiter", self.wanted, "--wait", f"{WAIT_SECONDS}s", "--", "sh", "-c",
                                   'echo "token $HOLDFAST_FENCING_TOKEN"')
        self.waiter = self.waiting.process

    def loss(self):
        if not self.tokens or self.holding.process.poll() is None:
            return ""
        return f"exit {self.holding.process.returncode}: {self.holding.logged().splitlines()[-1]}"

    def check_holds(self):
        assert not self.loss(), self.loss()

    def end_of_wait(self):
        if self.waiter.poll() is None:
            return None
        return self._token(self.waiting) or f"exit {self.waiter.returncode}: {self.waiting.logged()[-300:].strip()}"


class Agent(Command):
    """An agent with sessions and leased quota, and two calls of `holdfast lock` on its socket."""

    def __init__(self, site, name, region):
        self.http = f"127.0.0.1:{harness.free_port()}"
        self.agent = agents.Agent(site.case.path(name + ".sock"), site.balancer.address, "--region", region,
                                  "--pools", POOL, "--http", self.http, *site.agent_options)
        site.case.addCleanup(self.agent.kill)
        super().__init__(site, name, {"HOLDFAST_ENDPOINTS": self.agent.address})
        self.processes.append(self.agent.process)

    def admits(self):
        with contextlib.closing(http.client.HTTPConnection(self.http, timeout=harness.DEADLINE)) as connection:
            connection.request("POST", "/v1/allow", json.dumps({"pool": POOL}), {"Content-Type": "application/json"})
            return connection.getresponse().status == 200


class Electors:
    """Two kube-controller-managers, for the sake of client-go's elector. The first one leads at the start."""

    LEASE = "kube-controller-manager"
    LEASE_SECONDS = 15

    def __init__(self, site):
        kubeconfig = site.case.path("kubeconfig")
        written = harness.run("kubeconfig", "https://" + site.balancer.address, "--file", kubeconfig, env=site.env)
        assert written.code == 0, written
        self.managers = []
        for name in ("elector-first", "elector-second"):
            self.managers.append(kubernetes.ControllerManager(site.case.path(name + ".log"), kubeconfig, "default"))
            site.case.addCleanup(self.managers[-1].kill)
            harness.wait_until(self.managers[0].leads, self.managers[0].logged)

    def leaders(self):
        """Returns the numbers of those that act as the leader. A manager exits when it stops leading."""
        # The second is read first, so that a handover between the two readings does not look like two leaders.
        return [number for number in (1, 0)
                if self.managers[number].leads() and self.managers[number].process.poll() is None]


def browse(site, address, page, **controls):
    """Runs console/test/browser/deployed.test.mjs, which prints its own results, and returns its exit code."""
    settings = {"url": "https://" + address, "page": page, "tokens": {"admin": site.admin_token},
                "staysOpen": bool(controls)}
    return browser.run_program("test/browser/deployed.test.mjs", settings, **controls)


class Console:
    """A browser that keeps the overview open during the fault."""

    def __init__(self, site):
        self.is_open, self._may_go_on = threading.Event(), threading.Event()
        self._site, self._exit_code, self._had_fault = site, None, False
        self._thread = threading.Thread(target=self._run)
        self._thread.start()
        site.case.addCleanup(self.finish)

    def _run(self):
        cluster = self._site.cluster
        self._exit_code = browse(self._site, self._site.balancer.address, "/ui", wait_for_fault=self._wait,
                                 leader=lambda: cluster.nodes[cluster.wait_leader()].name)
        self.is_open.set()

    def _wait(self):
        self.is_open.set()
        self._may_go_on.wait()
        return self._had_fault

    def expect_new_leader(self):
        self._had_fault = True
        self._may_go_on.set()

    def finish(self):
        self._may_go_on.set()
        self._thread.join()
        return self._exit_code


class Writer:
    """Keeps acquiring new locks through the balancer, each on a new connection, and releases every second one.

    Its successes show when the balancer reaches a serving node, and are the writes that must not be lost."""

    INTERVAL_SECONDS = 0.2
    TIMEOUT_SECONDS = 2

    def __init__(self, site):
        self._site, self._token = site, site.cluster.token("app")
        self.grants = []  # Each is the time of the response, the name and the token.
        self.kept, self.released = {}, set()
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run)
        self._thread.start()
        site.case.addCleanup(self.stop)

    def _post(self, verb, **fields):
        return secure.request(self._site.balancer.address, self._site.balancer.ca, self._token, f"/v1/locks/{verb}",
                              fields, self.TIMEOUT_SECONDS) or {}

    def _run(self):
        number = 0
        while not self._stop.wait(self.INTERVAL_SECONDS):
            number += 1
            name = f"written/{number}"
            if grant := self._post("acquire", resource=name, ttl="600s").get("granted"):
                self.grants.append((time.monotonic(), name, int(grant["fencing_token"])))
                if number % 2 == 1:
                    self.kept[name] = int(grant["fencing_token"])
                elif "released" in self._post("release", resource=name, lease_id=grant["lease_id"]):
                    self.released.add(name)

    def stop(self):
        self._stop.set()
        self._thread.join()

    def gaps(self, longer_than):
        """Returns the beginning and the end of each such time without a grant. The last one may not have ended yet."""
        times = [each[0] for each in list(self.grants)] + ([] if self._stop.is_set() else [time.monotonic()])
        return [(begin, end) for begin, end in zip(times, times[1:]) if end - begin > longer_than]


def pause(caller):
    harness.pause(caller.waiter)


def resume(caller):
    caller.waiter.send_signal(signal.SIGCONT)
