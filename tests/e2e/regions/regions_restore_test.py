"""A region loses its log after its fencing tokens have jumped above the clock, and no token repeats."""

import pathlib
import shutil

from lib import harness, machines, sites
from lib.first_tokens import assert_from_clock, token_of_clock
from lib.regions import World

USAGE = 64


class LostLog(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.world = World("--set", "first_token=clock", nodes=1)
        self.addCleanup(self.world.close)
        self.a, self.b = self.world["a"], self.world["b"]
        self.node, = self.a.nodes
        self.world.create("a", "eu.fenced", "--protection", "fenced")
        self.backup = self.path("a.hfb")
        self.a.json("backup", "--to", self.backup)

        for _ in range(3):  # The removal of an alias lifts the local tokens to the highest ceiling.
            self.a.json("namespace", "alias", "old", "eu.fenced")
            self.a.json("namespace", "delete", "old")
        self.token = self.next_token()
        self.assertGreater(self.token, token_of_clock(seconds_ahead=2400))
        self.b.wait(lambda: any(int(row["token_ceiling"]) > self.token
                                for row in self.b.json("region", "status")["regions"]), "the new ceiling is known")

        self.node.kill()
        shutil.rmtree(self.node.data_dir)
        self.a.etcd.replace()

    def next_token(self):
        return int(self.a.wait(lambda: self.a.try_json("acquire", "x"), "a grant")["fencing_token"])

    def restore(self, *words):
        flags = dict(zip(self.node.words[::2], self.node.words[1::2]))
        config = pathlib.Path(self.path("holdfast.toml"))
        config.write_text(f'etcd.endpoints = "{flags["--etcd"]}"\nglobal.etcd = "{flags["--global"]}"\n'
                          'global.region = "a"\n')
        return harness.run("restore", self.backup, self.node.data_dir, "--config", str(config), *words, "-o", "json")

    def assert_floor_is_safe(self, answer):
        self.assertEqual(answer.code, 0, answer)
        self.assertGreaterEqual(int(answer.json["token_floor"]), self.token)

    def test_a_restore_asks_the_other_region_or_the_tier_and_needs_a_floor_without_both(self):
        voters = range(len(self.world.voters))
        for voter in voters:
            self.world.tier.kill(voter)
        self.assert_floor_is_safe(self.restore("--dry-run"))

        self.b.nodes[0].kill()
        error = self.assert_error(self.restore(), USAGE, field="token_floor")
        self.assertRegex(error["message"], "region b: .*the global tier: ")
        self.assert_floor_is_safe(self.restore("--dry-run", "--token-floor", str(self.token)))

        for voter in voters:
            self.world.tier.start(voter)
        self.b.wait(lambda: self.restore("--dry-run").code == 0, "the tier has a leader")
        self.assert_floor_is_safe(self.restore())
        self.node.start()
        self.a.wait(lambda: self.a.try_json("namespace", "unblock", "--all", "--reason", "a test"), "a leader")
        self.assertGreater(self.next_token(), self.token)

    def test_a_new_log_continues_above_the_ceilings(self):
        self.node.start()
        self.a.wait(lambda: "GRANTS_BLOCKED" in self.a.run("acquire", "x").out, "the block for earlier leases")
        self.a.json("namespace", "unblock", "--all", "--reason", "a test")
        self.assertGreater(self.next_token(), self.token)
        self.a.json("region", "recover")
        self.a.wait_healthy()
        self.assertNotIn("TOKENS_ABOVE_CLOCK", self.a.run("doctor").out)


class GeneratedRegions(sites.TestCase):
    def test_a_machine_asks_with_its_certificates(self):
        world = self.deployment({"eu": "a", "us": "b", "witness": "c"}, round_trip=0.02)
        world.set_up(["eu", "us"], witness="c", round_trip="50ms")
        host, data = world["a"], world["a"].folder / "data"
        token = int(world.json_in("eu", "acquire", "first", "--timeout", "60s")["fencing_token"])
        assert_from_clock(self, token)
        backup = self.path("eu.hfb")
        world.json_in("eu", "backup", "--to", backup, "--timeout", "60s")

        host.stop()
        shutil.rmtree(host.folder / "backups")

        def assert_floor_is_a_ceiling(*words):
            """The loss of a voter starts an election, so the first attempts may get no response."""
            shutil.rmtree(data)
            answers = []

            def succeeds():
                answers.append(host.run(*words, "-o", "json"))
                return answers[-1].code == 0

            harness.wait_until(succeeds, lambda: answers[-1], 2 * harness.DEADLINE)
            self.assertGreater(int(answers[-1].json["token_floor"]), token + 2**29)

        assert_floor_is_a_ceiling("recover")  # Without a state, only the tier knows the other region.
        world["c"].stop()
        assert_floor_is_a_ceiling("restore", backup, str(data))


if __name__ == "__main__":
    machines.main()
