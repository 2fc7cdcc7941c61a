"""Upgrades a cluster, regions, a single server and their agents from the previous release, under load.

`./dev release --test` runs this with the tarball. It needs that release's program in HOLDFAST_PREVIOUS. The clients
keep that release.
"""

import contextlib
import http.client
import json
import os
import pathlib
import signal
import threading
import time
import urllib.request
from unittest import mock

from lib import ageing, agents, cluster, harness, lock_calls, regions, release, sites
from lib.release import identity_of, output_of

RATE, BURST = 100, 50
PREVIOUS_LEVEL, CURRENT_LEVEL = 7, 8  # The highest feature level of each release.
PREVIOUS = CURRENT = ""


def setUpModule():
    global PREVIOUS, CURRENT
    PREVIOUS, CURRENT = os.environ["HOLDFAST_PREVIOUS"], harness.BINARY
    if "HOLDFAST_RELEASE" in os.environ:
        prefix = release.module_folder()
        output_of("sh", release.files("tarball") / "install.sh", "--prefix", prefix)
        CURRENT = str(prefix / "bin/holdfast")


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


def take_turn_at(locks):
    """Does the same at a node."""
    grant = locks.call("acquire", "shared", ttl="5s", wait="5s").get("granted")
    if grant is None:
        return None
    locks.release("shared", grant)
    return int(grant["fencing_token"])


def status_of(node):
    with urllib.request.urlopen(f"http://{node.address}/v1/status", timeout=harness.DEADLINE) as response:
        return json.load(response)


def is_ready(node):
    with contextlib.closing(http.client.HTTPConnection(node.address, timeout=harness.DEADLINE)) as connection:
        connection.request("GET", "/readyz")
        return connection.getresponse().status == 200


def held_back_by(node):
    """Returns the names of the nodes for which this one has the alarm."""
    return {alarm["subject"] for alarm in status_of(node)["alarms"] if alarm["code"] == "FEATURE_LEVEL_HELD_BACK"}


class UnderLoad(agents.TestCase):
    """Keeps a service of the previous release and two agents busy, while a subclass upgrades the service."""

    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.object(harness, "BINARY", PREVIOUS))
        self.assertNotEqual(identity_of(PREVIOUS), identity_of(CURRENT))
        self.holders, self.turns, self.quota, self.other_loads = [], [], [], []

    def start_load(self, service, endpoints):
        """It needs only feature level 1."""
        self.service = service
        self.facts = ageing.age(service)
        service.json("namespace", "set", "default", "--lock-delay", "0s")
        self.agents = [self.agent(endpoints, "--region", region, "--data-dir", self.path(region),
                                  "--http", f"127.0.0.1:{harness.free_port()}", name=region) for region in ("eu", "us")]
        self.verify = harness.Background(["verify", "--endpoints", endpoints, "--duration", "10m", "--quiet",
                                          "--clients", "4", "--history", self.path("history"), "-o", "json"])
        self.addCleanup(self.verify.close)
        for address in (endpoints, *(agent.address for agent in self.agents)):
            self.hold(address, "default")
        self.turns = [self.repeat(lambda agent=agent: take_turn(agent)) for agent in self.agents]
        self.wait_for_progress()

    def start_quota_load(self):
        self.service.json("quota", "create", "before", "--mode", "central", "--per-key", "--rate", "1/h")
        self.service.json("quota", "create", "api", "--rate", f"{RATE}/s", "--burst", str(BURST), "--regions", "eu,us")
        self.quota = [self.repeat(lambda agent=agent: post(agent, "/v1/allow", pool="api")) for agent in self.agents]
        self.wait_for_progress()
        self.assertTrue(post(self.agents[0], "/v1/allow", pool="before", key="a"))

    def hold(self, address, namespace):
        lock = (f"held/{len(self.holders)}", "-n", namespace)
        holder = harness.Background(["lock", *lock, "--ttl", "15s", "--endpoints", address, "--",
                                     "sh", "-c", "echo $HOLDFAST_FENCING_TOKEN; exec tail -f /dev/null"])
        self.addCleanup(holder.close)
        holder.wait_line(bool, "a grant")
        self.holders.append((lock, holder))

    def repeat(self, attempt):
        load = Load(attempt)
        self.addCleanup(load.stop)
        return load

    def wait_for_progress(self):
        loads = self.turns + self.quota + self.other_loads
        goals = [len(load.successes) + 30 for load in loads]
        harness.wait_until(lambda: all(len(load.successes) >= goal for load, goal in zip(loads, goals)),
                           lambda: f"{goals} in {[len(load.successes) for load in loads]}\n{self.service.logged()}",
                           2 * harness.DEADLINE)

    def replace(self, process, program):
        self.assertEqual(process.stop(), 0)
        with mock.patch.object(harness, "BINARY", program):
            process.start()

    def upgrade_node(self, node):
        """Like a rollout of Kubernetes, it goes on once the node is ready."""
        self.replace(node, CURRENT)
        harness.wait_until(lambda: is_ready(node), self.service.logged)
        status = node.json("status")
        self.assertEqual((status["version"], status["build"]), identity_of(CURRENT))
        self.wait_for_progress()

    def levels(self, nodes):
        return {status_of(node)["feature_level"] for node in nodes}

    def wait_for_level(self, nodes, level):
        harness.wait_until(lambda: self.levels(nodes) == {level},
                           lambda: f"level {level}, and not {self.levels(nodes)}\n{self.service.logged()}")

    def assert_backup_preceded_the_rise(self, folder):
        """The previous release must be able to restore it."""
        backups = list(pathlib.Path(folder).rglob("*.kept"))
        self.assertTrue(backups, self.service.logged())
        self.facts.check_backup(str(backups[0]))

    def upgrade_agents(self):
        for agent in self.agents:
            self.replace(agent, CURRENT)
            self.wait_for_progress()
        with mock.patch.object(harness, "BINARY", CURRENT):
            self.service.json("feature-level", str(CURRENT_LEVEL))
            self.service.json("quota", "create", "users", "--mode", "central", "--per-key", "--rate", "1/h")
        decisions = [bool(post(agent, "/v1/allow", pool="users", key="a")) for agent in self.agents]
        self.assertEqual(decisions, [True, False])
        self.assertEqual([bool(post(self.agents[1], "/v1/allow", pool="before", key=key)) for key in "ab"],
                         [False, True])
        self.wait_for_progress()

    def stop_and_check_load(self):
        for load in self.turns + self.quota + self.other_loads:
            load.stop()
        for lock, holder in self.holders:
            if holder.process.poll() is not None:
                self.fail(f"the holder of {lock} lost its lock: {holder.wait()}\n{self.service.logged()}")
            described = self.service.json("describe", *lock)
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
        admitted = [{"sent": began, "received": ended} for load in loads for began, ended, _ in load.successes]
        self.assertLessEqual(sites.exceeds_bound(admitted, RATE, BURST), 0)
        return len(admitted)


class RollingUpgrade(UnderLoad):
    def start_cluster(self, level):
        """Returns the leader, and then the standbys. From its next start, each node takes backups."""
        nodes = self.enterContext(contextlib.closing(
            cluster.Cluster(*ageing.SETTINGS, "--set", f"initial_feature_level={level}")))
        for number, node in enumerate(nodes.nodes):
            node.words += ("--set", f"backup.dir={self.path('backups')}/n{number}")
        self.start_load(nodes, nodes.endpoints)
        self.assertEqual(self.levels(nodes.nodes), {level})
        leader = nodes.nodes[nodes.wait_leader()]
        return [leader, *(node for node in nodes.nodes if node is not leader)]

    def make_leader(self, node):
        """Nobody can choose a successor, but a node that has just stepped down lets the others go first."""
        def leads():
            leader = self.service.nodes[self.service.wait_leader()]
            if leader is not node:
                leader.run("step-down")
            return leader is node
        harness.wait_until(leads, self.service.logged, 2 * harness.DEADLINE)

    def assert_held_back(self, node, *old_nodes):
        names = {f"n{self.service.nodes.index(each)}" for each in old_nodes}
        harness.wait_until(lambda: held_back_by(node) == names, lambda: f"{names} in {held_back_by(node)}")
        self.assertTrue(is_ready(node), "the alarm must not stop a rollout")
        with mock.patch.object(harness, "BINARY", CURRENT):
            self.assertEqual(node.run("status").code, 0, "this is the health check of the image")
            self.assertNotEqual(node.run("feature-level", str(CURRENT_LEVEL)).code, 0)
        self.assertEqual(list(pathlib.Path(self.folder).glob("backups/*/*.kept")), [])

    def finish(self):
        self.wait_for_level(self.service.nodes, CURRENT_LEVEL)
        self.assertEqual([held_back_by(node) for node in self.service.nodes], [set()] * 3)
        self.assert_backup_preceded_the_rise(self.path("backups"))
        if not self.quota:
            self.start_quota_load()
        self.upgrade_agents()
        self.stop_and_check_load()

    def test_level_1_with_the_leader_last(self):
        leader, *standbys = self.start_cluster(level=1)
        for node in standbys:
            self.upgrade_node(node)
        self.assertEqual(self.levels(self.service.nodes), {1}, "standbys only follow")
        self.assert_held_back(standbys[0], leader)

        # A node that is down still holds the level back, because it may return with its old release.
        self.assertEqual(leader.stop(), 0)
        self.wait_for_level(standbys, PREVIOUS_LEVEL)
        harness.wait_until(lambda: "NODE_DOWN" in str(status_of(standbys[0])["alarms"]), self.service.logged)
        self.assert_held_back(standbys[0], leader)
        self.upgrade_node(leader)
        self.finish()

    def test_level_1_with_an_early_new_leader(self):
        first, second, last = self.start_cluster(level=1)
        self.upgrade_node(first)
        self.make_leader(first)
        self.wait_for_level(self.service.nodes, PREVIOUS_LEVEL)
        self.assert_held_back(first, second, last)
        self.start_quota_load()
        self.make_leader(last)
        self.upgrade_node(second)
        self.assert_held_back(first, last)
        self.upgrade_node(last)
        self.finish()

    def test_level_7_with_the_leader_first_and_a_node_that_is_put_back(self):
        first, second, last = self.start_cluster(level=PREVIOUS_LEVEL)
        self.start_quota_load()
        self.upgrade_node(first)
        self.upgrade_node(second)
        self.make_leader(second)
        self.assert_held_back(second, last)
        self.replace(first, PREVIOUS)
        self.assert_held_back(second, first, last)
        self.upgrade_node(last)
        self.assert_held_back(second, first)
        self.upgrade_node(first)
        self.finish()


class Regions(UnderLoad):
    def test_one_region_after_the_other(self):
        """Only the first is at level 7. Clients in each region use the domains of both."""
        # The long validity prevents a promotion on a busy machine.
        world = self.enterContext(contextlib.closing(regions.World(*ageing.SETTINGS, "--set", "global.validity=20s")))
        first, second = world["a"], world["b"]
        first.json("feature-level", str(PREVIOUS_LEVEL))
        self.start_load(first, first.endpoints)
        self.start_quota_load()
        turns = {}
        for home, namespace in (("a", "eu.jobs"), ("b", "us.jobs")):
            world.create(home, namespace, "--lock-delay", "0s")
            for region in (first, second):
                self.hold(region.endpoints, namespace)
            at_nodes = [lock_calls.at_node(region.nodes[0], namespace) for region in (first, second)]
            turns[namespace] = [self.repeat(lambda locks=locks: take_turn_at(locks)) for locks in at_nodes]
            self.other_loads += turns[namespace]
        old_levels = self.levels(second.nodes)

        for region in (first, second):
            self.assertEqual(self.levels(second.nodes), old_levels, "each region rises by itself")
            for node in region.nodes:
                self.upgrade_node(node)
                # `holdfast cluster status` would wait for the end of a region's alarm.
                first.wait_healthy()
                second.wait_healthy()
            self.wait_for_level(region.nodes, CURRENT_LEVEL)
            self.wait_for_progress()
        self.assertEqual((first.domain("eu")["state"], second.domain("us")["state"]), ("SERVED", "SERVED"))
        self.upgrade_agents()
        self.stop_and_check_load()
        for loads in turns.values():
            self.assert_tokens_rise(loads)


class SingleServer(UnderLoad):
    def test_it_rises_after_a_backup_and_the_previous_release_then_refuses_its_data(self):
        server = self.server(*ageing.SETTINGS, "--set", f"backup.dir={self.path('backups')}")
        self.start_load(server, server.address)
        self.start_quota_load()
        self.assertLess(server.json("status")["feature_level"], PREVIOUS_LEVEL)
        self.upgrade_node(server)
        self.wait_for_level([server], CURRENT_LEVEL)
        self.assert_backup_preceded_the_rise(self.path("backups"))
        self.upgrade_agents()
        self.stop_and_check_load()

        server.kill()
        server.start(ready=False)
        self.assertNotEqual(server.ended(), 0)
        self.assertIn(f"feature level {CURRENT_LEVEL}", server.logged().splitlines()[-1])
        with mock.patch.object(harness, "BINARY", CURRENT):
            server.start()
        self.facts.check(server)


if __name__ == "__main__":
    harness.main()
