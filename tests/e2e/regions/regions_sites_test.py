"""Three regions from one `holdfast cluster init`, with TLS and round trips of 150 ms."""

import json
import statistics
import subprocess
import time

from lib import harness, machines, sites

LAYOUT = {"eu": "a", "us": "b", "ap": "c"}
FAILED, NOT_PERMITTED, UNKNOWN = 1, 77, 74


def problems(status):
    return "\n".join(row["problem"] for row in status["problems"])


class Sites(sites.TestCase):
    def test_three_regions(self):
        """The set-up takes half a minute, so all steps share it."""
        world = self.deployment(LAYOUT)
        world.set_up(list(LAYOUT))
        self.assertEqual(world.voters(), ["a", "b", "c"])
        world.json_in("eu", "namespace", "create", "eu.orders", *sites.FENCED)
        world.json("identity", "add", "shop", "--namespaces", "eu.orders,pay")
        for step in (self.one_identity_works_everywhere, self.no_voter_enters_a_region, self.a_flood_costs_no_validity,
                     self.a_site_is_lost, self.doctor_measures_the_round_trip):
            step(world)

    def one_identity_works_everywhere(self, world):
        watch = harness.Background(["watch", "watched", "-n", "eu.orders", "--profile",
                                    str(world.profile("us", "shop"))])
        self.addCleanup(watch.close)
        watch.wait_line(lambda line: "STARTED" in line, "the watch")
        world.json_in("ap", "acquire", "watched", "-n", "eu.orders", identity="shop")
        watch.wait_line(lambda line: "watched" in line, "the lock in another region")

        # An administrator without the folder finds the other clusters through its own region.
        world.json("identity", "add", "ann", "--role", "admin")
        world.json_in("us", "identity", "add", "batch", "--out", self.path("batch"), identity="ann")
        world.wait_healthy()
        world.json("acquire", "x", "--profile", self.path("batch"), "--endpoints", "c.example")

    def no_voter_enters_a_region(self, world):
        def read(files, port):
            return subprocess.run(["etcdctl", f"--endpoints=https://a.example:{port}", "--insecure-skip-tls-verify",
                                   f"--cert={files}/node.pem", f"--key={files}/node.key", "get", "x"],
                                  capture_output=True, check=False).returncode

        voter, node = world["b"].folder / "global/credentials", world["a"].folder / "credentials"
        self.assertEqual([read(voter, 7462), read(node, 7432)], [0, 0])
        self.assertNotEqual(read(voter, 7432), 0)

    def a_flood_costs_no_validity(self, world):
        world.json_in("global", "quota", "create", "flood", "--per-key", "--limit", "1000000000/day")
        world.wan.set(bits_per_second=20e6)
        locks = world.client("a", "locks", world.profile("eu", "shop"), "eu.orders", 20)
        floods = [world.client(host, "flood", world.profile("global"), "flood", 24) for host in "bc"]
        until = floods[0].wait_record(0, "the flood")["received"] + 2 * sites.VALIDITY
        while time.monotonic() < until:
            domain, = world.json_in("eu", "region", "status")["domains"]
            self.assertEqual((domain["state"], domain["epoch"]), ("SERVED", 1))
        self.assertGreater(sum(len(flood.records()) for flood in floods), 24)
        for client in (locks, *floods):
            client.close()
        world.wan.set(bits_per_second=1e9)

    def a_site_is_lost(self, world):
        for region in ("eu", "us"):
            world.json_in(region, "namespace", "create", "pay")
        pool = world.json(*"quota create api -n pay --rate 60/s --burst 120 --regions eu,us".split())
        self.assertEqual(pool["lease_ms"], 3 * sites.VALIDITY * 1000)
        world.json_in("us", "quota", "create", "local", "-n", "pay", "--mode", "central", "--limit", "100000/day")
        self.assertEqual([[row["pool"] for row in world.json_in(name, "quota", "list", "-n", "pay")["pools"]]
                          for name in ("eu", "us", "global")], [["api"], ["api", "local"], ["api"]])
        for region in ("eu", "us"):
            world.agent(LAYOUT[region], world.profile(region, "shop"), "-n", "pay", "--pools", "api", "--sessions",
                        "--socket", self.path(f"{region}.sock"))
        greedy, modest = world.client("a", "takes", 7440, "api", 200), world.client("b", "takes", 7440, "api", 10)
        central = world.client("b", "takes", 7440, "local", 10)
        holder = harness.Background(["lock", "held", "-n", "pay", "--endpoints", "unix:" + self.path("us.sock"), "--",
                                     "sh", "-c", "echo held && exec tail -f /dev/null"])
        self.addCleanup(holder.close)
        holder.wait_line(lambda line: line == "held", "the lock")
        lockers = {region: world.client(host, "locks", world.profile(region, "shop"), "eu.orders", 20)
                   for region, host in LAYOUT.items()}
        world.json("identity", "add", "leaked")
        world.wait_healthy()
        world.lead_global_from("a.example")

        modest.wait_record(time.monotonic(), "a lease", admitted=True)
        world.wan.cut("eu")
        began = time.monotonic()
        revocation = ("identity", "remove", "leaked", "--timeout", "15s")
        self.assertIn("by eu (", world.json(*revocation, code=UNKNOWN)["error"]["message"])
        world.json_in("us", "acquire", "x", identity="leaked", code=NOT_PERMITTED)
        self.assertIn("eu: a.example is unreachable", problems(world.json("cluster", "status", code=FAILED)))
        promoted = lockers["us"].wait_record(began, "a grant in a new epoch")
        self.assertGreater(promoted["token"], 2**29)
        # By then, the lease from before the cut has ended. bench/site_figures.py has the exact shares.
        ended = modest.wait_record(began + 3 * sites.VALIDITY + 2, "a later request", admitted=True)["received"]
        for client in (modest, central):
            self.assertGreater(statistics.mean(take["admitted"] for take in client.records(began, ended)), 0.8)
        self.assertIsNone(holder.process.poll())

        world.wan.heal()
        difference = "the identity leaked differs between (ap, "
        world.wait_status(lambda status: problems(status).startswith(difference), difference)
        world.json(*revocation)
        world.wait_healthy()
        lockers["eu"].wait_record(ended, "a grant through the region that has returned")
        greedy.wait_record(ended, "a lease in the region that has returned", admitted=True)
        self.assertIsNone(sites.find_second_owner([grant for each in lockers.values() for grant in each.records()]))
        admitted = [take for client in (greedy, modest) for take in client.records() if take["admitted"]]
        self.assertLessEqual(sites.exceeds_bound(admitted, 60, 120), 0)
        self.assertGreater(sites.exceeds_bound(admitted, 30, 60), 0)

    def doctor_measures_the_round_trip(self, world):
        def warns():
            checks = json.loads(world.run("doctor", "-o", "json").out)["checks"]
            return any(row["check"] == "warning ROUND_TRIP_TOO_LONG" for row in checks)

        harness.wait_until(lambda: not warns(), "no warning", sites.DEADLINE)
        world.wan.set(round_trip=0.22)
        harness.wait_until(warns, "a warning", sites.DEADLINE)


if __name__ == "__main__":
    machines.main()
