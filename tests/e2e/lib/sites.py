"""Regions from `holdfast cluster init --region`, on the hosts of lib/machines.py, with a WAN between their sites.

The workstation is a site of its own, so the administrator's commands cross the WAN too.
"""

import contextlib
import json
import pathlib
import ssl
import subprocess
import sys
import urllib.request
from collections.abc import Sequence
from typing import Any

from lib import ageing, harness, machines, site_clients
from lib.wan import Wan

DEADLINE = 180.0
FENCED = ("--protection", "fenced", "--lock-delay", "0s")
VALIDITY = 7.5  # With a round trip of 150 ms.
Record = dict[str, Any]


def hosts_of(letters: str) -> str:
    return ",".join(f"{letter}.example" for letter in letters)


class Client(harness.Background):
    """A program of lib/site_clients.py on one host."""

    def __init__(self, host: machines.Host, *words: object) -> None:
        super().__init__([*host.enter[1:], sys.executable, site_clients.__file__, *map(str, words)],
                         program=host.enter[0])

    def records(self, since: float = 0, until: float = float("inf")) -> list[Record]:
        assert self.process.poll() is None, self.wait()
        return [record for record in map(json.loads, list(self.lines)) if since <= record["received"] < until]

    def wait_record(self, since: float, what: str, **fields: Any) -> Record:
        """Returns the first record with these fields whose request was sent at that time or later."""
        def matches(line: str) -> bool:
            record = json.loads(line)
            return record.get("sent", record["received"]) >= since and fields.items() <= record.items()
        return dict(json.loads(self.wait_line(matches, what, DEADLINE)))


class Deployment(machines.Cluster):
    """`layout` maps each site to the first letters of its hosts. No folder is written before init()."""

    def __init__(self, folder: str, layout: dict[str, str], round_trip: float) -> None:
        self.folder, self.words, self.layout = pathlib.Path(folder), (), layout
        self.admin = self.folder / "workstation/admin"
        self.hosts = {}
        self.wan, self.round_trip = Wan("lan", round_trip), round_trip
        self._stack = contextlib.ExitStack()

    def __getitem__(self, name: str) -> machines.Host:
        name = f"{name[0]}.example"
        if name not in self.hosts:
            site = next(site for site, letters in self.layout.items() if name[0] in letters)
            self.wan.add(site)
            self.hosts[name] = machines.Host(name, self, bridge=site)
        return self.hosts[name]

    def init(self, *words: str) -> Any:
        done = harness.run("cluster", "init", str(self.admin.parent), *words, "-o", "json")
        assert done.code == 0, done
        return done.json

    def set_up(self, regions: Sequence[str], witness: str = "", round_trip: str = "150ms") -> None:
        """Follows the manual."""
        self.init("--round-trip", round_trip, *(f"--region={name}={hosts_of(self.layout[name])}" for name in regions),
                  *([f"--witness={hosts_of(witness)}"] if witness else []))
        self.deploy("".join(self.layout[name] for name in regions) + witness)
        assert self.json("cluster", "found") == {"founded": True, "exists": True, "healthy": True}

    def deploy(self, names: str) -> None:
        """Each role gets a short log, so that lib/ageing.py can age it."""
        for host in (self[name] for name in names):
            host.copy_folder()
            configs = sorted(host.folder.glob("**/holdfast.toml"), key=lambda path: len(path.parts))
            for config in configs:
                if "snapshot_bytes" not in config.read_text():
                    config.write_text('snapshot_bytes = "1MiB"\n' + config.read_text())
            host.config = str(configs[0])
            host.start()

    def profile(self, region: str, identity: str = "") -> pathlib.Path:
        return (self.admin / "clients" / identity if identity else self.admin) / "regions" / region

    def run(self, *words: str) -> harness.Answer:
        profile = () if "--profile" in words else ("--profile", str(self.admin))
        return harness.run(*harness.with_options(words, *profile), timeout=DEADLINE)

    def json_in(self, region: str, *words: str, code: int = 0, identity: str = "") -> Any:
        return self.json(*harness.with_options(words, "--profile", str(self.profile(region, identity))), code=code)

    def status(self) -> Any:
        return json.loads(self.run("cluster", "status", "-o", "json").out)

    def voters(self) -> list[str]:
        return sorted(row["name"][0] for row in self.status()["machines"] if row["cluster"] == "global")

    def list_revoked(self, cluster: str) -> str:
        """Returns the response in which the cluster lists the hashes of its revoked tokens."""
        address = (self.profile(cluster) / "endpoints").read_text().strip().split(",")[0]
        request = urllib.request.Request(f"https://{address}/v1/identities/revoked-tokens", headers={
            "Authorization": "Bearer " + (self.admin / "token").read_text().strip()})
        handler = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.admin / "ca.pem"))
        with urllib.request.build_opener(handler, urllib.request.ProxyHandler({})).open(request) as response:
            return str(response.read().decode())

    def agent(self, host: str, profile: pathlib.Path, *words: str) -> harness.Daemon:
        agent = harness.Daemon(str(self.folder / f"agent-{host}.log"))
        agent.launch([*self[host].enter, harness.BINARY, "agent", "--profile", str(profile), "--data-dir",
                      str(self.folder / f"agent-{host}"), *words], "agent is ready")
        self._stack.callback(agent.kill)
        return agent

    def client(self, host: str, *words: object) -> Client:
        return self._stack.enter_context(contextlib.closing(Client(self[host], *words)))

    def access_to(self, cluster: str) -> ageing.Access:
        """Returns what lib/ageing.py needs for a region, or for `global`."""
        addresses = (self.profile(cluster) / "endpoints").read_text().strip().split(",")
        host, _, port = addresses[0].partition(":")
        files = self[host].folder / ("global/credentials" if cluster == "global" else "credentials")
        return ageing.Access(addresses, self.logged, ca=str(self.admin / "ca.pem"),
                             token=(self.admin / "token").read_text().strip(),
                             etcdctl_flags=(f"--endpoints=https://{host}:{int(port) + 12}", f"--key={files}/node.key",
                                            f"--cacert={files}/node-ca.pem", f"--cert={files}/node.pem"))

    def lead_global_from(self, name: str) -> None:
        """Makes a machine lead both the global cluster and its etcd, so that its loss is the worst case."""
        access = self.access_to("global")

        def leads() -> bool:
            status = self.json_in("global", "cluster", "status", "--wait", "90s")
            rows = {row["name"]: row for row in status["machines"]}
            member = next((other for other, row in rows.items() if row["member"] == "leader"), name)
            if member != name:
                subprocess.run(["etcdctl", *access.etcdctl_flags[1:], f"--endpoints=https://{member}:7462",
                                "move-leader", rows[name]["member_id"]], capture_output=True, check=False)
            node = self.json_in("global", "status")["node"]["leader"]
            if node not in (name, ""):
                self.run("step-down", "--endpoints", f"{node}:7450")
            return rows[name]["member"] == "leader" and node == name

        harness.wait_until(leads, f"{name} leads the global cluster", DEADLINE)

    def close(self) -> None:
        self._stack.close()
        super().close()
        self.wan.close()


def exceeds_bound(admitted: Sequence[Record], rate: float, burst: float) -> float:
    """Returns by how many requests the busiest interval exceeds rate × t + burst, which should be at most 0.

    The interval of a group of requests runs from the first send to the last response."""
    worst, lowest, latest = -burst, float("inf"), 0.0
    for count, record in enumerate(sorted(admitted, key=lambda each: each["sent"])):
        lowest, latest = min(lowest, count - rate * record["sent"]), max(latest, record["received"])
        worst = max(worst, count + 1 - rate * latest - lowest - burst)
    return worst


def find_second_owner(grants: Sequence[Record]) -> tuple[Record, Record] | None:
    """Returns two grants of a domain if the later one has no higher token, which shows two owners at a time."""
    by_token = sorted(grants, key=lambda grant: grant["token"])
    latest = by_token[0]
    for earlier, grant in zip(by_token, by_token[1:]):
        if grant["received"] < latest["sent"] or grant["token"] == earlier["token"]:
            return latest, grant
        latest = max(latest, grant, key=lambda each: each["sent"])
    return None


class TestCase(machines.TestCase):
    def deployment(self, layout: dict[str, str], round_trip: float = 0.15) -> Deployment:
        deployment = Deployment(self.folder, layout, round_trip)
        self.addCleanup(deployment.close)
        return deployment
