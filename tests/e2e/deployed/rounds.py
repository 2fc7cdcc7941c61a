"""Kills, freezes or cuts off the leader while every kind of caller uses the cluster through the balancer.

A holder that uses our libraries, command or agent must keep its lock if the balancer reaches a serving node within a
third of the TTL. A round measures that premise, and is repeated if it did not hold.

A caller's name says where it is connected when the fault comes: NAME-at-leader or NAME-at-standby. NAME-paused waits at
the leader, and is stopped until it has lost its place in the queue.
"""

import concurrent.futures
import contextlib
import functools
import math
import pathlib
import threading
import time

from clients import conformance
from deployed import callers
from deployed import fixture
from lib import agents
from lib import harness
from lib.links import Links

FAULTS = ("kill", "freeze", "cut_off")
ATTEMPTS = 3
AGENT_SESSION_TTL = 45  # The default, in seconds. No lease of a caller is longer.
OUTAGE_MAX = callers.TTL / 3
# The worst moment for a fault is just before the first renewal, which is sent after 9 to 10 s.
FAULT_AFTER = 8.5
# A shorter time without a grant is the writer's own pace, and no outage.
GAP_MIN = 1.5
QUOTA_SECONDS = 10
QUOTA_SHARE_MIN = 0.8
# Starting a browser and thirty processes takes the whole machine, so the rounds of a test take turns at it.
SETTING_UP = threading.Lock()
MACHINE_SHARES = threading.Semaphore(len(FAULTS))
TAKING_SHARES = threading.Lock()


@contextlib.contextmanager
def use_machine(alone):
    """On a slow machine, concurrent rounds make each other's health checks time out, so a repeat runs alone."""
    count = len(FAULTS) if alone else 1
    with TAKING_SHARES:
        for _ in range(count):
            MACHINE_SHARES.acquire()
    try:
        yield
    finally:
        MACHINE_SHARES.release(count)


class PremiseBroken(Exception):
    """The round says nothing about the callers."""


class Round:
    """`results` maps the name of each check to None if it has passed, and otherwise to the reason."""

    def __init__(self, case, mode, fault):
        self.case, self.mode, self.fault = case, mode, fault
        self.events, self.results = [], {}
        self.site = self.writer = self.fault_time = None
        self.holders, self.waiters, self.agents, self.paused = [], [], [], []
        self.rival_grants = {}  # Of the locks that the waiters want.
        self.outage = math.nan  # For how many seconds the balancer reached no serving node.
        self.noted = {}

    def note(self, text, at=None):
        self.events.append((at or time.monotonic(), text))

    def note_change(self, subject, value):
        if self.noted.get(subject) != value and (value or subject in self.noted):
            self.noted[subject] = value
            self.note(f"{subject}: {value}")

    def timeline(self):
        zero = self.fault_time or self.events[0][0]
        wall_clock = time.time() - time.monotonic()
        gaps = [(begin, f"the writer gets no grant through the balancer for {end - begin:.1f} s")
                for begin, end in (self.writer.gaps(GAP_MIN) if self.writer else ())]
        return "\n".join(f"{time.strftime('%H:%M:%S', time.gmtime(at + wall_clock))} {at - zero:+6.1f} s  {text}"
                         for at, text in sorted(self.events + gaps))

    @contextlib.contextmanager
    def check(self, name):
        """A failure in the block is recorded, and the round goes on."""
        self.results.setdefault(name, None)
        try:
            yield
        except (AssertionError, OSError) as error:
            self.results[name] = self.results[name] or str(error) or repr(error)

    def run(self):
        with SETTING_UP:
            callers.prepare_programs()
            self.note("the set-up begins")
            self.start_cluster()
            self.start_callers_at_standby()
            self.start_callers_at_leader()
            self.start_holding()
        self.inject_fault()
        self.observe()
        self.console.expect_new_leader()
        self.check_holders()
        self.check_electors()
        self.check_waiters()
        self.check_premise()
        with self.check("the console shows the new leader"):
            assert self.console.finish() == 0, "the browser test has failed, as printed above"
        self.check_writes()
        self.check_backup()

    def leader_name(self):
        return self.cluster.nodes[self.cluster.wait_leader()].name

    def describe(self, name):
        return self.site.post("/v1/locks/describe", resource=name)

    def locks(self, prefix):
        page = self.site.post("/v1/locks/list", prefix=prefix, page_size=1000)
        assert not page.get("next_page_token")
        return {item["resource"]: item for item in page["items"]}

    def tokens(self, prefix):
        return {name: int(lock["holder"]["fencing_token"]) for name, lock in self.locks(prefix).items()
                if lock["state"] == "TAKEN"}

    def queued(self):
        return {name for name, lock in self.locks("wanted/").items() if lock["queue_length"] > 0}

    def start_cluster(self):
        self.site = fixture.AgedFixture(self.case, self.mode, Links())
        self.cluster, self.balancer = self.site.cluster, self.site.balancer
        self.site.cli("quota", "create", callers.POOL, "--rate", "100/s", "--burst", "1200", "--regions", "eu,us")
        self.victim = self.cluster.wait_leader()
        self.victim_name = self.cluster.nodes[self.victim].name
        self.standby_name = self.cluster.nodes[self.victim - 1].name
        self.note(f"{self.victim_name} leads, and the callers at a standby use {self.standby_name}")

    def start_waiting(self, group):
        for caller in group:
            response = self.site.post("/v1/locks/acquire", resource=caller.wanted, ttl="600s", owner="rival",
                                      request_id=caller.name)
            self.rival_grants[caller.wanted] = response["granted"]
            caller.wait()
        self.waiters += group
        wanted = {caller.wanted for caller in group}
        harness.wait_until(lambda: wanted <= self.queued(), lambda: f"somebody waits for {wanted - self.queued()}")

    def start_agent(self, name, region):
        agent = callers.Agent(self.site, name, region)
        self.agents.append(agent)
        return agent

    def start_callers_at_standby(self):
        self.balancer.send_only_to(self.standby_name)
        self.at_standby = [callers.Library(self.site, "python-at-standby", "python"),
                           callers.Command(self.site, "command-at-standby"), self.start_agent("agent-at-standby", "us")]
        self.start_waiting(self.at_standby)
        for caller in self.at_standby:
            caller.hold()
        self.holders += self.at_standby

    def start_callers_at_leader(self):
        def start_all(place):
            return [*(callers.Library(self.site, f"{language}-{place}", language) for language in callers.LIBRARIES),
                    callers.Command(self.site, f"command-{place}")]
        self.balancer.send_only_to(self.victim_name)
        self.console = callers.Console(self.site)
        self.electors = callers.Electors(self.site)
        assert self.console.is_open.wait(4 * harness.DEADLINE), "the browser has not opened the console"
        self.at_leader = [*start_all("at-leader"), self.start_agent("agent-at-leader", "eu")]
        self.paused = start_all("paused")
        self.start_waiting(self.at_leader + self.paused)

    def start_holding(self):
        self.writer = callers.Writer(self.site)
        self.holding_since = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(len(self.at_leader)) as threads:
            list(threads.map(lambda caller: caller.hold(), self.at_leader))
        self.holders += self.at_leader
        self.note("all callers hold their locks")

    def make_victim_lead(self):
        """A busy machine may have deposed it during the set-up."""
        def leads():
            leader = self.cluster.wait_leader()
            if leader != self.victim:
                self.note(f"{self.cluster.nodes[leader].name} leads, and is told to step down")
                self.cluster.nodes[leader].run("step-down")
            return leader == self.victim
        harness.wait_until(leads, f"{self.victim_name} leads again")

    def check_connections(self):
        """At the proxy, only waiters stay at a node. The next request of a holder goes to the victim too."""
        at_victim = {caller.name: caller.processes for caller in self.at_leader + self.paused}
        if self.mode == "tcp":
            at_victim["elector-first"] = [self.electors.managers[0].process]
        # These may also have reached the victim, because every new connection has gone there for a while.
        others = {caller.name: caller.processes for caller in self.at_standby}
        actual = {}

        def all_at_victim():
            nodes = self.balancer.nodes_by_process()
            for name, processes in {**at_victim, **others}.items():
                actual[name] = ", ".join(sorted(set().union(*(nodes[process.pid] for process in processes))))
            return all(actual[name] == self.victim_name for name in at_victim)
        try:
            harness.wait_until(all_at_victim, f"these are connected to {self.victim_name}: {list(at_victim)}", 5)
        except AssertionError as error:
            raise PremiseBroken(str(error)) from None
        finally:
            for nodes in sorted(set(actual.values())):
                self.note(f"connected to {nodes or 'no node'}: {', '.join(n for n in actual if actual[n] == nodes)}")

    def inject_fault(self):
        self.make_victim_lead()
        self.check_connections()
        self.elector_token = self.tokens(self.electors.LEASE).get(self.electors.LEASE)
        harness.wait_until(lambda: time.monotonic() > self.holding_since + FAULT_AFTER, "a renewal is nearly due")
        if self.cluster.wait_leader() != self.victim or self.electors.leaders() != [0] or not self.writer.grants:
            raise PremiseBroken("the leader or the elector has changed before the fault")
        for caller in self.paused:
            callers.pause(caller)
        self.fault_time = time.monotonic()
        getattr(self.cluster, self.fault)(self.victim)
        self.note(f"FAULT: {self.fault} {self.victim_name}", self.fault_time)

    def observe(self):
        """Goes on until every lease from before the fault would have run out."""
        self.victim_removed = None
        self.decisions = {agent.name: [] for agent in self.agents}
        self.had_two_electors = False
        with concurrent.futures.ThreadPoolExecutor() as threads:
            # These two may block, and the balancer must get its standbys back at once.
            self.backup, resumed = threads.submit(self.take_backup), threads.submit(self.resume_paused_waiters)
            while time.monotonic() < self.fault_time + AGENT_SESSION_TTL:
                self.sample()
                threading.Event().wait(0.2)
                if self.victim_removed is None and time.monotonic() > self.fault_time + OUTAGE_MAX:
                    self.balancer.send_only_to(*self.balancer.names)
        self.check_premise()
        with self.check("the paused waiters lose their places"):
            resumed.result()

    def sample(self):
        ready = self.balancer.ready_nodes()
        self.note_change("ready at the balancer", ", ".join(ready))
        if self.victim_removed is None and self.victim_name not in ready:
            # Until now, every new connection went to the victim, which is the worst that a balancer can do.
            self.balancer.send_only_to(*self.balancer.names)
            self.victim_removed = time.monotonic()
        for caller in self.holders:
            self.note_change(f"{caller.name} has lost", caller.loss())
        for caller in self.waiters:
            self.note_change(f"the wait of {caller.name} has ended", caller.end_of_wait())
        for agent in self.agents:
            admits = agent.admits()
            self.decisions[agent.name].append((time.monotonic(), admits))
            self.note_change(agent.name, "admits" if admits else "refuses")
        leaders = self.electors.leaders()
        self.had_two_electors |= len(leaders) > 1
        self.note_change("leading electors", str(leaders))

    def take_backup(self):
        """Returns the locks that the backup must have."""
        kept = dict(self.writer.kept)
        self.site.fault_backup()
        self.note("the backup has ended")
        return kept

    def resume_paused_waiters(self):
        wanted = {caller.wanted for caller in self.paused}
        try:
            self.note(f"{self.leader_name()} leads")
            while wanted & self.queued():
                assert time.monotonic() < self.fault_time + AGENT_SESSION_TTL, "they are still in their queues"
                threading.Event().wait(0.5)
            self.note("the paused waiters have lost their places, and go on")
        finally:
            for caller in self.paused:
                callers.resume(caller)

    def check_premise(self):
        """All times without service count together, because a client that backs off can miss a short time with it."""
        gaps = self.writer.gaps(GAP_MIN)
        if self.victim_removed is None:
            raise PremiseBroken(f"{self.victim_name} still passes the balancer's health check")
        self.outage = max(sum(end - begin for begin, end in gaps), self.victim_removed - self.fault_time)
        if self.outage > OUTAGE_MAX:
            raise PremiseBroken(f"the balancer reached no serving node for {self.outage:.1f} s")

    def check_holders(self):
        actual = self.tokens("held/")
        for caller in self.holders:
            with self.check(f"{caller.name} keeps its locks"):
                assert not caller.loss(), caller.loss()
                caller.check_holds()
                assert caller.tokens.items() <= actual.items(), f"it has {caller.tokens}, the cluster {actual}"
        for name, decisions in self.decisions.items():
            with self.check(f"{name} has leased quota"):
                last = [admits for at, admits in decisions if at > decisions[-1][0] - QUOTA_SECONDS]
                assert sum(last) >= QUOTA_SHARE_MIN * len(last), f"it admitted {sum(last)} of the last {len(last)}"

    def check_electors(self):
        """client-go is not ours, and may wait for a node that does not respond until it has to give up."""
        with self.check("one Kubernetes elector leads"):
            assert not self.had_two_electors, "both electors led at the same time"
            leaders = harness.wait_until(self.electors.leaders, "an elector leads", 5)
            token = self.tokens(self.electors.LEASE).get(self.electors.LEASE, 0)
            assert token == self.elector_token if leaders == [0] else token > self.elector_token, (
                f"the electors {leaders} lead with the token {token}, and the first had {self.elector_token}")
            if self.fault == "kill" and self.outage <= self.electors.LEASE_SECONDS / 3:
                assert leaders == [0], "the first elector has stopped leading"

    def check_waiters(self):
        self.note(f"the rival releases its locks. Nobody waits for {sorted(self.rival_grants.keys() - self.queued())}")
        newest_token = self.writer.grants[-1][2]
        ended_early = {caller.name for caller in self.waiters if caller.end_of_wait() is not None}
        for name, grant in self.rival_grants.items():
            self.site.post("/v1/locks/release", resource=name, lease_id=grant["lease_id"])
        with contextlib.suppress(AssertionError):  # Each waiter that is still waiting is reported below.
            harness.wait_until(lambda: all(caller.end_of_wait() for caller in self.waiters), "every wait ends")
        for caller in self.waiters:
            with self.check(f"{caller.name} gets the lock that it waits for"):
                token = caller.end_of_wait()
                assert token is not None, f"it still waits, and the lock is {self.describe(caller.wanted)['state']}"
                assert caller.name not in ended_early and isinstance(token, int), f"the wait has ended with {token}"
                assert token > newest_token, f"its token {token} is not above {newest_token}"

    def check_writes(self):
        with self.check("the node comes back"):
            self.cluster.heal()
            harness.wait_until(lambda: self.victim_name in self.balancer.ready_nodes(), f"{self.victim_name} is ready")
            self.note(f"{self.victim_name} is ready again")
        self.writer.stop()
        with self.check("tokens rise"):
            for (_, _, earlier), (_, name, later) in zip(self.writer.grants, self.writer.grants[1:]):
                assert earlier < later, f"{name} got the token {later} after {earlier}"
        with self.check("nothing that was acknowledged is lost"):
            actual = self.tokens("written/")
            assert self.writer.kept and self.writer.released, "the writer has not written"
            assert not (lost := self.writer.kept.items() - actual.items()), f"these grants are gone: {lost}"
            assert not (undone := self.writer.released & actual.keys()), f"these releases are undone: {undone}"

    def check_backup(self):
        with self.check("the backup restores what was acknowledged before it"):
            kept = self.backup.result()
            self.site.fault_restore()
            assert kept, "the writer had not written"
            assert not (lost := kept.items() - self.tokens("written/").items()), f"these grants are gone: {lost}"


class Case(agents.TestCase):
    def shortDescription(self):
        return None  # It would be the docstring of functools.partial.

    def run_round(self, mode, fault):
        for attempt in range(1, ATTEMPTS + 1):
            current = Round(self, mode, fault)
            try:
                with use_machine(alone=attempt > 1), current.check("the round runs to its end"):
                    current.run()
                self.report(current)
                return
            except PremiseBroken as broken:
                print(f"{mode}, {fault}, attempt {attempt} does not count: {broken}\n{current.timeline()}", flush=True)
                reason = f"{broken}. The logs are in {self.keep_logs(current)}."
            self.doCleanups()
            self.setUp()
        self.fail(f"None of {ATTEMPTS} attempts counts. Unless the machine is far too slow, this is a fault: {reason}")

    def keep_logs(self, current):
        pathlib.Path(self.path("timeline.log")).write_text(current.timeline() + "\n")
        folders = [current.site.cluster.folder] if current.site else []
        return fixture.keep_logs(f"{current.mode}-{current.fault}", self.folder, *folders)

    def report(self, current):
        failures = {name: reason for name, reason in current.results.items() if reason is not None}
        lines = [f"{current.mode}, {current.fault}: {len(failures)} of {len(current.results)} checks have failed, "
                 f"after an outage of {current.outage:.1f} s",
                 *(f"  {'FAILED' if name in failures else 'ok':6} {name}" for name in current.results)]
        if failures:
            lines += [current.timeline(), f"The logs are in {self.keep_logs(current)}."]
        print("\n".join(lines), flush=True)
        if failures:
            self.fail("\n".join([lines[0], *(f"  NOT: {name}: {reason}" for name, reason in failures.items())]))


def make_case(mode):
    return type("Leader", (Case,), {f"test_{fault}": functools.partialmethod(Case.run_round, mode, fault)
                                    for fault in FAULTS})


def load_tests(_loader, suites, _pattern):
    """A round spends most of its time waiting for leases."""
    return conformance.ConcurrentSuite(suites, len(FAULTS))
