"""Injects random faults into two regions and a witness of real processes, and checks everything that they granted.

usage: chaos_regions.py HOLDFAST [--seconds N] [--seed S] [--only CLASS,...] [--json FILE]

The region that owns the domain is cut off (both ways or one way), frozen or killed, and an operator promotes the
other one. Other faults pause the global tier or move the domain as planned. Meanwhile, clients at every node lock in
a fenced and in an advisory namespace of the domain. Each fault class occurs at least once. The run fails if

- a grant's token is not higher than that of a grant which was returned before it was requested (I2, I13),
- two clients were promised a lock of the advisory namespace at the same time (I1),
- a fault did not have its intended effect, a process exited by itself, or some node grants nothing in the end.
"""

import argparse
import collections
import contextlib
import json
import math
import os
import random
import signal
import socket
import sys
import threading
import time

from lib import harness
from cluster.chaos import Deck, choose
from lib.prober import Prober
from lib.regions import REGIONS, World, other

FENCED, ADVISORY = "eu.fenced", "eu.advisory"
TTL = 3.0  # seconds
RESOURCES = 3
Grant = collections.namedtuple("Grant", "namespace resource token asked answered until node")


class Client:
    """Takes locks at one node. It lets half of them expire, so that leases are live when a region falls silent."""

    def __init__(self, node, namespace, seed, grants):
        self.node, self.namespace, self.rng, self.grants = node, namespace, random.Random(seed), grants
        self.stop = threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _run(self):
        host, _, port = self.node.resp.rpartition(":")
        while not self.stop.wait(0.05):
            # The timeout is long, because late responses are the ones that could be wrong.
            with contextlib.suppress(OSError, ValueError), socket.create_connection((host, int(port)), 20) as link:
                while not self.stop.wait(0.05):
                    self._lock(link)

    def _lock(self, link):
        resource = b"r%d" % self.rng.randrange(RESOURCES if self.namespace == ADVISORY else 1 << 30)
        where = (b"NAMESPACE", self.namespace.encode())
        asked = time.monotonic()
        response = Prober.ask(link, b"HOLDFAST.ACQUIRE", resource, b"TTL", b"%d" % (TTL * 1000), *where)
        if response[b"outcome"] != b"GRANTED":
            return
        answered = time.monotonic()
        releases = self.rng.random() < 0.5
        until = answered if releases else asked + int(response[b"remaining_ms"]) / 1000
        self.grants.append(Grant(self.namespace, resource.decode(), int(response[b"fencing_token"]), asked, answered,
                                 until, self.node.address))
        if releases:
            Prober.ask(link, b"HOLDFAST.RELEASE", resource, response[b"lease_id"], *where)


def violations(grants):
    found = []
    by_token = sorted(grants, key=lambda grant: grant.token)
    found += [f"I2: two grants have token {one.token}" for one, two in zip(by_token, by_token[1:])
              if one.token == two.token]
    latest_asked, promised = None, {}
    for grant in by_token:
        if latest_asked is not None and grant.answered < latest_asked.asked:
            found.append(f"I13: {latest_asked} was asked for after {grant}")
        if latest_asked is None or grant.asked > latest_asked.asked:
            latest_asked = grant
        if grant.namespace == ADVISORY:
            if grant.answered < promised.get(grant.resource, -math.inf):
                found.append(f"I1: {grant} came while the lock was promised to another")
            promised[grant.resource] = max(grant.until, promised.get(grant.resource, -math.inf))
    return found


class Run:
    """One chaos run. Each fault is a method whose argument is the region that owns the domain."""

    CLASSES = ("cut_off", "cut_off_deaf", "cut_off_mute", "frozen", "killed", "tier_stands_still", "moved")

    def __init__(self, world):
        self.world, self.grants, self.begun = world, [], time.monotonic()

    def say(self, text):
        print(f"{time.monotonic() - self.begun:8.2f} s  {text}", flush=True)

    def wait_grants(self, nodes, what):
        since = time.monotonic()

        def granted():
            seen = {(grant.node, grant.namespace) for grant in self.grants if grant.asked > since}
            return all((node.address, FENCED) in seen for node in nodes) and any(ADVISORY in pair for pair in seen)
        harness.wait_until(granted, lambda: what + "".join(self.world[name].logged() for name in REGIONS), 90)

    def promote_other(self, home):
        successor = self.world[other(home)]
        answers = []

        def promoted():
            answers.append(successor.run("region", "promote", "eu", "--wait", "10s"))
            return answers[-1].code == 0
        harness.wait_until(promoted, lambda: f"the promotion\n{answers[-1]}\n{successor.logged()}", 90)
        self.wait_grants(successor.nodes, "grants after the promotion")

    def cut_off(self, home, **one_way):
        lost = self.world.lost_bytes()
        self.world.cut_off(home, **one_way)
        self.promote_other(home)
        self.world.heal()
        if self.world.lost_bytes() == lost:
            raise AssertionError("the links have lost nothing")

    def cut_off_deaf(self, home):
        self.cut_off(home, sends=True)

    def cut_off_mute(self, home):
        self.cut_off(home, hears=True)

    def frozen(self, home):
        self.world.freeze(home)
        self.promote_other(home)
        self.world.freeze(home, False)

    def killed(self, home):
        self.world.kill(home)
        self.promote_other(home)
        self.world.revive(home)

    def tier_stands_still(self, home):
        for voter in self.world.tier.processes:
            voter.send_signal(signal.SIGSTOP)
        self.world[home].wait_state("eu", "FAILSAFE")
        self.wait_grants(self.world[home].nodes, "grants in the failsafe")
        for voter in self.world.tier.processes:
            voter.send_signal(signal.SIGCONT)

    def moved(self, home):
        self.world[home].json("region", "move", "eu", "--to", other(home))

    def settle(self):
        """Waits until every node grants again, and returns the region that owns the domain."""
        for name in REGIONS:
            self.world[name].wait_healthy()
            if any(process.poll() is not None for process in self.world.processes_at(name)):
                raise AssertionError(f"a process of region {name} has ended by itself")
        self.wait_grants([node for name in REGIONS for node in self.world[name].nodes], "grants at every node")
        return self.world["a"].wait(lambda: self.world["a"].domain("eu").get("region"), "the domain's region")

    def go(self, deck, seconds, seed):
        self.world.create("a", FENCED, "--protection", "fenced", "--lock-delay", "0s")
        self.world.create("a", ADVISORY, "--ttl-default", f"{TTL:g}s", "--ttl-max", f"{TTL:g}s", "--lock-delay", "0s")
        clients = [Client(node, namespace, f"{seed}/{node.log[-11:]}/{namespace}", self.grants)
                   for name in REGIONS for node in self.world[name].nodes for namespace in (FENCED, ADVISORY)]
        try:
            home = self.settle()
            while deck.owed or time.monotonic() < self.begun + seconds:
                name = deck.draw()
                self.say(f"{name}: region {home} has the domain, {len(self.grants)} grants so far")
                getattr(self, name)(home)
                deck.note(name, True)
                home = self.settle()
        finally:
            for client in clients:
                client.stop.set()


def run(seconds, seed, only=()):
    """Performs a run and returns its report. The run passed if the report has no `violations`."""
    deck = Deck(choose(Run.CLASSES, (), only), seed)
    with contextlib.closing(World(delay=0.025)) as world:
        this, stuck = Run(world), []
        try:
            this.go(deck, seconds, seed)
        except AssertionError as error:
            stuck.append(str(error))
        return {"seed": seed, "grants": len(this.grants), "faults": deck.fired,
                "violations": stuck + violations(list(this.grants))}


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("holdfast")
    parser.add_argument("--seconds", type=float, default=120)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 31))
    parser.add_argument("--only", default="")
    parser.add_argument("--json")
    options = parser.parse_args()
    harness.BINARY = os.path.abspath(options.holdfast)
    print(f"seed {options.seed}", flush=True)
    try:
        result = run(options.seconds, options.seed, [word for word in options.only.split(",") if word])
    except ValueError as error:
        parser.error(str(error))
    print(json.dumps(result, indent=2))
    if options.json:
        with open(options.json, "w", encoding="utf-8") as file:
            json.dump(result, file, indent=2)
    return 1 if result["violations"] else 0


if __name__ == "__main__":
    sys.exit(main())
