"""Runs the scenarios of clients/conformance through the balancer, each on a new cluster.

The fault proxy of a scenario sits between the client and the balancer."""

import contextlib
import functools
import threading
import time

from clients import conformance
from clients import deployments
from clients import drivers
from deployed import fixture
from lib import harness

SCENARIOS_AT_ONCE = 5
ATTEMPTS = 3
COUNT_INTERVAL_SECONDS = 0.2
# These deployments need their own server, several regions, or traffic without TLS.
UNSUPPORTED_DEPLOYMENTS = ("profile", "regions", "foreign-responses", "standby", "dated", "error-pages")


class Balanced(fixture.BehindBalancer):
    """Replaces the server of a deployments.OneServer."""

    # The scenarios expect exact tokens.
    settings = 'failover_grace = "0s"\nfirst_token = "1"\n'

    def __init__(self, case):
        self.connections = {}  # By thread and address.
        case.addCleanup(lambda: [each.close() for each in list(self.connections.values())])
        super().__init__(case)
        # A client that needs a new connection must still get its request through while responses are dropped.
        self.link.spares_handshakes = True
        self.first_epoch = self.epoch()
        self.planned_failovers = 0
        self.last_count = 0.0

    @contextlib.contextmanager
    def connection_to(self, server):
        """Steps poll, and a TLS handshake for each of their requests would take most of the machine."""
        key = (threading.get_ident(), server.address, server.process.pid)
        connection = self.connections.pop(key, None) or self.connect(server.address)
        with harness.undone_if_it_fails(connection.close):
            yield connection
        self.connections[key] = connection

    def count(self, verb):
        """A step polls this, and it scrapes three nodes."""
        threading.Event().wait(self.last_count + COUNT_INTERVAL_SECONDS - time.monotonic())
        self.last_count = time.monotonic()
        return super().count(verb)

    def epoch(self):
        return int(self.cluster.leader_status()["epoch"])

    def had_unplanned_failover(self):
        return self.epoch() > self.first_epoch + self.planned_failovers

    def fault_restart_server(self):
        self.planned_failovers += 1
        for node in self.cluster.nodes:
            node.kill()
        for node in self.cluster.nodes:
            node.start()

    def fault_restore(self):
        self.planned_failovers += 2  # The restore begins an epoch, and so does its first leader.
        super().fault_restore()


class AtTheLeader(Balanced, deployments.OneServer):
    """The client's connections go to the leader until it is killed."""

    def __init__(self, case):
        super().__init__(case)
        self.balancer.send_only_to(self.cluster.nodes[self.cluster.wait_leader()].name)

    def fault_kill_leader(self):
        self.planned_failovers += 1
        self.cluster.kill(self.cluster.wait_leader())
        self.balancer.send_only_to(*self.balancer.names)


class LimitedIdentity(Balanced, deployments.OneServer):
    """The client may use only the locks below `jobs/`, and the namespace `team`."""

    def __init__(self, case):
        token_file = case.write("worker", "the-first-token-of-the-worker\n")
        self.identities = f"""
            [[identity]]
            name = "worker"
            token_file = "{token_file}"
            allow = [{{ prefix = "jobs/", verbs = "lock" }}]
            """
        super().__init__(case)
        self.namespace = "team"
        self.cli("namespace", "create", self.namespace, "--lock-delay", "0s")
        self.env.update(HOLDFAST_TOKEN_FILE=token_file, HOLDFAST_NAMESPACE=self.namespace)

    def fault_replace_token(self):
        self.case.write("worker", "the-second-token-of-the-worker\n")
        self.fault_restart_server()


def deployment_class(name, mode):
    own = {"cluster": AtTheLeader, "secured": LimitedIdentity}
    return type(name, (own[name],) if name in own else (Balanced, deployments.BY_NAME[name]), {"mode": mode})


class Case(conformance.Case):
    def run_behind_balancer(self, mode, language, scenario):
        """A scenario counts requests and has short TTLs, so it is repeated if a slow machine has deposed the leader."""
        program = drivers.correct_program(fixture.LIBRARIES[language])
        name = f"{mode}-{language}-{scenario['name']}"
        for attempt in range(1, ATTEMPTS + 1):
            deployment = deployment_class(scenario.get("deployment", "server"), mode)(self)
            try:
                self.run_scenario(scenario, program, deployment)
                return
            except conformance.StepFailed as failure:
                if attempt == ATTEMPTS or not deployment.had_unplanned_failover():
                    logs = fixture.keep_logs(name, self.folder, deployment.cluster.folder)
                    raise AssertionError(f"{failure}\nThis was attempt {attempt}. The logs are in {logs}.") from None
            print(f"{name} is repeated, because the leader changed by itself", flush=True)
            self.doCleanups()
            self.setUp()


def make_case(mode, language):
    """Returns a class with a test for each scenario that can run on this cluster."""
    tests = {f"test_{name}".replace("-", "_"): functools.partialmethod(Case.run_behind_balancer, mode, language, each)
             for name, each in conformance.read_scenarios(language).items()
             if each.get("deployment") not in UNSUPPORTED_DEPLOYMENTS}
    return type(mode.title(), (Case,), tests)


def load_tests(_loader, suites, _pattern):
    return conformance.ConcurrentSuite(suites, SCENARIOS_AT_ONCE)
