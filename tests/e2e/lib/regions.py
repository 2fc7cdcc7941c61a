"""Runs two regions and a witness on loopback. Each region has an etcd and some nodes, and the global tier has voters at
all three sites. All traffic between two sites passes a link that can drop it."""

import contextlib
import os
import shutil
import signal
import tempfile

from lib import harness
from lib.cluster import ELECTION_PATIENCE, Etcd, access_to
from lib.links import Links

REGIONS = ("a", "b")
WITNESS = "w"
THREE_VOTERS = ("a", "b", WITNESS)
FIVE_VOTERS = ("a", "a", "b", "b", WITNESS)
WAN_ELECTIONS = ("--heartbeat-interval", "150", "--election-timeout", "1500", "--pre-vote")


def other(region):
    return REGIONS[1 - REGIONS.index(region)]


class Region:
    def __init__(self, name, etcd):
        self.name, self.etcd, self.nodes = name, etcd, []

    @property
    def endpoints(self):
        return ",".join(node.address for node in self.nodes)

    def access(self):
        return access_to(self.nodes, self.etcd, self.logged)

    def run(self, *words, **options):
        return harness.run(*harness.with_options(words, "--endpoints", self.endpoints), **options)

    def try_json(self, *words, timeout="2s"):
        """Returns the JSON output of a subcommand, or None if it fails."""
        answer = self.run(*words, "-o", "json", "--timeout", timeout)
        return answer.json if answer.code == 0 else None

    def json(self, *words, code=0):
        answer = self.run(*words, "-o", "json", "--timeout", "25s", timeout=4 * harness.DEADLINE)
        if answer.code != code:
            raise AssertionError(f"{words} in {self.name}: exit {answer.code}, not {code}\n{answer}\n{self.logged()}")
        return answer.json

    def domain(self, name):
        """Returns the domain's row in `region status`, or an empty dictionary if there is none."""
        status = self.try_json("region", "status") or {"domains": []}
        return next((row for row in status["domains"] if row["domain"] == name), {})

    def wait(self, condition, what, deadline=2 * harness.DEADLINE):
        return harness.wait_until(condition, lambda: f"{what} in {self.name}\n{self.logged()}", deadline)

    def wait_state(self, domain, state):
        self.wait(lambda: self.domain(domain).get("state") == state, f"{domain} is {state}")

    def wait_alarm(self, words):
        self.wait(lambda: words in str((self.try_json("region", "status") or {}).get("alarms")), f"the alarm '{words}'")

    def wait_healthy(self):
        def healthy():
            status = self.try_json("region", "status")
            return status and status["renewed"] and not status["alarms"] and len(status["regions"]) == len(REGIONS)
        self.wait(healthy, "renewals and no alarm", ELECTION_PATIENCE)

    def logged(self):
        return "\n".join(f"--- {node.log}\n{node.logged()[-2500:]}" for node in self.nodes)


class World:
    """The whole deployment. Both regions have joined when the constructor returns, and `world["a"]` is a region."""

    def __init__(self, *words, voters=THREE_VOTERS, nodes=2, members=1, delay=0.0):
        """`words` are options for every node. `members` is the size of each region's own etcd. `delay` is the one-way
        delay between sites."""
        self.folder = tempfile.mkdtemp(prefix="holdfast-regions-")
        self.links, self.voters, self.delay = Links(), voters, delay
        self.site_links = []  # (from, to, link)
        self.tier, self.regions = None, {}
        with harness.undone_if_it_fails(self.close):
            self.tier = Etcd(self.subfolder("tier"), len(voters), self.links, WAN_ELECTIONS)
            for caller, links in zip(voters, self.tier.peer_links):
                for called, link in zip(voters, links):
                    self._register_link(caller, called, link)
            for name in REGIONS:
                self._start(name, nodes, members, words)
            for region in self.regions.values():
                region.wait_healthy()

    def __getitem__(self, name):
        return self.regions[name]

    def subfolder(self, name):
        os.mkdir(path := os.path.join(self.folder, name))
        return path

    def _register_link(self, caller, called, link):
        if caller != called:
            self.site_links.append((caller, called, link))
            self.links.slow(link, self.delay)

    def _address_from(self, caller, called, address):
        if caller == called:
            return address
        listener = self.links.add(address, f"{caller}->{called}")
        self._register_link(caller, called, listener.links[None])
        return listener.address

    def _start(self, name, nodes, members, words):
        folder = self.subfolder(name)
        region = self.regions[name] = Region(name, Etcd(folder, members))
        tier = [self._address_from(name, site, address) for site, address in zip(self.voters, self.tier.clients)]
        listens = [f"127.0.0.1:{harness.free_port()}" for _ in range(nodes)]
        remote_addresses = [self._address_from(other(name), name, listen) for listen in listens]
        for number, listen in enumerate(listens):
            resp, http = (f"127.0.0.1:{harness.free_port()}" for _ in range(2))
            node = harness.Server(
                os.path.join(folder, f"node{number}"), "--etcd", ",".join(region.etcd.clients),
                "--node", f"{name}{number}", "--zone", f"zone{number}", "--node-listen", listen, "--resp", resp,
                "--http", http, "--region", name, "--global", ",".join(tier),
                "--set", f"global.addresses={','.join(remote_addresses)}", *words,
                log=os.path.join(folder, f"node{number}.log"))
            node.resp, node.http = resp, http
            region.nodes.append(node)

    def create(self, region, namespace, *words):
        """Creates a namespace and waits until both regions know it."""
        self[region].json("namespace", "create", namespace, *words)
        for each in self.regions.values():
            each.wait(lambda at=each: f"'{namespace}'" in str(at.try_json("region", "list")), f"{namespace} is known")

    def lose(self, *pairs):
        """Drops all traffic from the first site of each pair to the second, until heal()."""
        for caller, called, link in self.site_links:
            directions = ["out"] * ((caller, called) in pairs) + ["in"] * ((called, caller) in pairs)
            if directions:
                self.links.deafen(link, *directions)

    def cut_off(self, site, sends=False, hears=False):
        rest = [each for each in (*REGIONS, WITNESS) if each != site]
        self.lose(*[(site, each) for each in rest if not sends], *[(each, site) for each in rest if not hears])

    def lost_bytes(self):
        return sum(link.lost for _, _, link in self.site_links)

    def heal(self):
        for _, _, link in self.site_links:
            self.links.heal(link)
            self.links.slow(link, self.delay)

    def voters_at(self, *sites):
        return [number for number, site in enumerate(self.voters) if site in sites]

    def processes_at(self, name):
        region = self[name]
        return [*(node.process for node in region.nodes), *region.etcd.processes,
                *(self.tier.processes[number] for number in self.voters_at(name))]

    def freeze(self, name, frozen=True):
        for process in self.processes_at(name):
            process.send_signal(signal.SIGSTOP if frozen else signal.SIGCONT)

    def kill(self, name):
        for process in self.processes_at(name):
            process.kill()
        for process in self.processes_at(name):
            process.wait()

    def revive(self, name):
        region = self[name]
        for number in self.voters_at(name):
            self.tier.start(number)
        for number in range(len(region.etcd.processes)):
            region.etcd.start(number)
        for node in region.nodes:
            node.start()

    def close(self):
        for region in self.regions.values():
            for node in region.nodes:
                node.kill()
            region.etcd.close()
        with contextlib.suppress(AttributeError):
            self.tier.close()
        self.links.close()
        shutil.rmtree(self.folder, ignore_errors=True)
