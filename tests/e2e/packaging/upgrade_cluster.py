"""Upgrades a cluster, a single server and their agents from the previous release to the tarball, under load.

`./dev release --test` runs this. It needs that release's program in HOLDFAST_PREVIOUS. The clients keep that release.
"""

import contextlib
import http.client
import json
import os
import signal
import threading
import time
from unittest import mock

from lib import ageing, agents, cluster, harness, release
from lib.kubernetes import Leases, holder_of, lease
from lib.release import identity_of, output_of

RATE, BURST = 100, 50
EXIT_UNSUPPORTED = 64
PREVIOUS = CURRENT = ""


def setUpModule():
    global PREVIOUS, CURRENT
    prefix = release.module_folder()
    output_of("sh", release.files("tarball") / "install.sh", "--prefix", prefix)
    PREVIOUS, CURRENT = os.environ["HOLDFAST_PREVIOUS"], str(prefix / "bin/holdfast")


class Load(threading.Thread):
    """Repeats an attempt, and records when each successful one began and ended, and its result."""

    def __init__(self, attempt):
        super().__init__()
        self.attempt, self.successes, self.stopped = attempt, [], threading.Event()
        self.start()

    def run(self):
        while not self.stopped.wait(0.002):
            began = time.monotonic()
            # An agent that restarts closes its connections, and its socket is gone for a moment.
            with contextlib.suppress(OSError, http.client.HTTPException):
                if result := self.attempt():
                    self.successes.append((began, time.monotonic(), result))

    def stop(self):
        self.stopped.set()
        self.join()


def post(agent, target, **body):
    with contextlib.closing(agents.Http(agent.path)) as connection:
        connection.request("POST", target, json.dumps(body), {"Content-Type": "application/json"})
        response = connection.getresponse()
        return json.load(response) if response.status == 200 else {}


def take_turn(agent):
    """Acquires and releases the lock for which both agents compete, and returns its fencing token."""
    grant = post(agent, "/v1/locks/acquire", resource="shared", ttl="5s", wait="5s").get("granted")
    if grant is None:
        return None
    post(agent, "/v1/locks/release", resource="shared", lease_id=grant["lease_id"])
    return int(grant["fencing_token"])


def highest_level(service):
    """Returns the highest feature level that the program of the leader supports, which its refusal names."""
    refusal = service.json("feature-level", "1000", code=EXIT_UNSUPPORTED)["error"]
    return int(refusal["limit"].removeprefix("1 to "))


class UnderLoad(agents.TestCase):
    """Keeps a service of the previous release and two agents busy, while a subclass upgrades the service."""

    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.object(harness, "BINARY", PREVIOUS))
        self.assertNotEqual(identity_of(PREVIOUS), identity_of(CURRENT))

    def start_load(self, service, endpoints):
        self.service = service
        self.previous_level = highest_level(service)
        service.json("feature-level", str(self.previous_level))
        self.facts = ageing.age(service)
        service.json("quota", "create", "before", "--mode", "central", "--per-key", "--rate", "1/h")
        service.json("namespace", "set", "default", "--lock-delay", "0s")
        service.json("quota", "create", "api", "--rate", f"{RATE}/s", "--burst", str(BURST), "--regions", "eu,us")
        self.agents = [self.agent(endpoints, "--region", region, "--state-dir", self.path(region),
                                  "--http", f"127.0.0.1:{harness.free_port()}", name=region) for region in ("eu", "us")]
        self.verify = harness.Background(["verify", "--endpoints", endpoints, "--duration", "10m", "--quiet",
                                          "--clients", "4", "--history", self.path("history"), "-o", "json"])
        self.addCleanup(self.verify.close)
        self.holders = []
        for number, address in enumerate((endpoints, *(agent.address for agent in self.agents))):
            holder = harness.Background(["lock", f"held/{number}", "--ttl", "15s", "--endpoints", address, "--",
                                         "sh", "-c", "echo $HOLDFAST_FENCING_TOKEN; exec tail -f /dev/null"])
            self.addCleanup(holder.close)
            holder.wait_line(bool, "a grant")
            self.holders.append(holder)
        self.turns = [self.repeat(lambda agent=agent: take_turn(agent)) for agent in self.agents]
        self.quota = [self.repeat(lambda agent=agent: post(agent, "/v1/allow", pool="api")) for agent in self.agents]
        self.wait_for_progress()
        self.assertTrue(post(self.agents[0], "/v1/allow", pool="before", key="a"))

    def repeat(self, attempt):
        load = Load(attempt)
        self.addCleanup(load.stop)
        return load

    def wait_for_progress(self):
        loads = self.turns + self.quota
        goals = [len(load.successes) + 100 for load in loads]
        harness.wait_until(lambda: all(len(load.successes) >= goal for load, goal in zip(loads, goals)),
                           lambda: f"{goals} in {[len(load.successes) for load in loads]}\n{self.service.logged()}")

    def replace(self, process, program):
        self.assertEqual(process.stop(), 0)
        with mock.patch.object(harness, "BINARY", program):
            process.start()

    def upgrade_agents_and_level(self):
        for agent in self.agents:
            self.replace(agent, CURRENT)
            self.wait_for_progress()
        with mock.patch.object(harness, "BINARY", CURRENT):
            self.service.json("feature-level", str(highest_level(self.service)))
            self.service.json("quota", "create", "users", "--mode", "central", "--per-key", "--rate", "1/h")
        decisions = [bool(post(agent, "/v1/allow", pool="users", key="a")) for agent in self.agents]
        self.assertEqual(decisions, [True, False])
        self.assertEqual([bool(post(self.agents[1], "/v1/allow", pool="before", key=key)) for key in "ab"],
                         [False, True])
        self.wait_for_progress()

    def stop_and_check_load(self):
        for load in self.turns + self.quota:
            load.stop()
        for number, holder in enumerate(self.holders):
            self.assertIsNone(holder.process.poll(), f"holder {number} lost its lock")
            described = self.service.json("describe", f"held/{number}")
            self.assertEqual(described["holder"]["fencing_token"], holder.lines[0])
            holder.send(signal.SIGTERM)
            holder.wait()
        self.facts.check(self.service)
        self.verify.send(signal.SIGINT)
        self.verify.wait()
        report = self.service.json("verify", "--check", self.path("history"))
        self.assertEqual(report["verdict"], "SOUND", report)
        grants = self.assert_tokens_rise(self.turns)
        admitted = self.assert_within_the_limit(self.quota)
        print(f"\n{report['operations']} operations verified, {grants} grants through agents, and {admitted} requests "
              "admitted within the limit")

    def assert_tokens_rise(self, loads):
        """A turn that began after another had ended must have a higher token."""
        turns = sorted((success for load in loads for success in load.successes), key=lambda turn: turn[2])
        self.assertEqual(len({token for _, _, token in turns}), len(turns))
        latest_begin = 0
        for began, ended, token in turns:
            self.assertGreater(ended, latest_begin, f"token {token} was granted before a lower one")
            latest_begin = max(latest_begin, began)
        return len(turns)

    def assert_within_the_limit(self, loads):
        """Checks the bound of a leased pool in every interval that begins and ends with an admitted request."""
        admitted = sorted((success[:2] for load in loads for success in load.successes), key=lambda times: times[1])
        for start, _ in admitted:
            count = 0
            for began, ended in admitted:
                count += began >= start
                if count > BURST + RATE * max(0, ended - start):
                    self.fail(f"{count} requests were admitted in {ended - start:.3f} s")
        return len(admitted)


class RollingUpgrade(UnderLoad):
    def test_the_leader_first(self):
        self.upgrade_nodes_then_agents_then_the_feature_level(leader_first=True)

    def test_the_leader_last(self):
        self.upgrade_nodes_then_agents_then_the_feature_level(leader_first=False)

    def upgrade_nodes_then_agents_then_the_feature_level(self, leader_first):
        nodes = self.enterContext(contextlib.closing(cluster.Cluster(*ageing.SHORT_LOG)))
        self.start_load(nodes, nodes.endpoints)
        leader = nodes.wait_leader()
        for number in sorted(range(3), key=lambda number: number == leader, reverse=leader_first):
            with mock.patch.object(harness, "BINARY", CURRENT):
                self.assertNotEqual(nodes.run("feature-level", str(self.previous_level + 1)).code, 0,
                                    "an old node is still running")
            # The new manifests set this, and it must not change an existing log.
            nodes.nodes[number].env = {"HOLDFAST_INITIAL_FEATURE_LEVEL": "latest"}
            self.replace(nodes.nodes[number], CURRENT)
            harness.wait_until(lambda: (status := nodes.status(number))
                               and (status["version"], status["build"]) == identity_of(CURRENT)
                               and status["role"] in ("standby", "leader"), nodes.logged)
            self.wait_for_progress()
        self.assertEqual(nodes.leader_status()["feature_level"], self.previous_level, "going back is possible")
        self.upgrade_agents_and_level()
        self.stop_and_check_load()


class SingleServerUnderLoad(UnderLoad):
    def test_an_upgrade_a_downgrade_and_an_upgrade_with_its_agents_and_the_feature_level(self):
        server = self.server(*ageing.SHORT_LOG)
        self.start_load(server, server.address)
        for program in (CURRENT, PREVIOUS, CURRENT):
            self.replace(server, program)
            status = server.json("status")
            self.assertEqual((status["version"], status["build"], status["feature_level"]),
                             (*identity_of(program), self.previous_level))
            self.wait_for_progress()
        self.upgrade_agents_and_level()
        self.stop_and_check_load()


class SingleServer(harness.TestCase):
    def test_the_previous_release_can_be_put_back_until_an_administrator_raises_the_level(self):
        with mock.patch.object(harness, "BINARY", PREVIOUS):
            server = self.server(*ageing.SHORT_LOG)
            previous_level = highest_level(server)
        with mock.patch.object(harness, "BINARY", CURRENT):
            created = server.json("quota", "create", "api", "--rate", "1/s", "--burst", "1", "--regions", "eu")
            self.assertEqual(created["feature_level_raised_to"], 2)
            server.restart()
            Leases(server.address).create(lease("db", "a"))
            facts = ageing.age(server)
        with mock.patch.object(harness, "BINARY", PREVIOUS):
            server.restart()
            self.assertEqual(holder_of(Leases(server.address).get("db")), "a")
            facts.check(server)
        with mock.patch.object(harness, "BINARY", CURRENT):
            server.words = ("--set", "tick=500ms")  # The entry that sets the level is then likely to be the last.
            server.restart()
            level = highest_level(server)
            server.json("feature-level", str(level))
            server.kill()
        with mock.patch.object(harness, "BINARY", PREVIOUS):
            if level > previous_level:
                server.start(ready=False)
                self.assertNotEqual(server.ended(), 0)
                self.assertIn(f"feature level {level}", server.logged())
            else:
                # No level has been added since the previous release, so it must open even this data.
                server.start()
                self.assertEqual(server.json("status")["feature_level"], level)
                self.assertEqual(holder_of(Leases(server.address).get("db")), "a")


if __name__ == "__main__":
    harness.main()
