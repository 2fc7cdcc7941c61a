"""Tests `holdfast quota` with central pools, on a real server."""

import datetime

from lib import harness

DEFAULTS = {"allow_refund": False, "shadow": False, "on_unavailable": "deny", "decision_timeout_ms": 500}


class CentralPools(harness.TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.holdfast = self.server()

    def quota(self, *words: str, code: int = 0) -> dict:
        return self.holdfast.json("quota", *words, code=code)

    def text(self, *words: str) -> str:
        return self.holdfast.run("quota", *words).out

    def assert_rejected(self, line: str, field: str, contains: str = "") -> None:
        with self.subTest(line):
            answer = self.holdfast.run("quota", *line.split(), "-o", "json")
            self.assert_error(answer, 64, field=field, contains=contains)

    def test_a_monthly_limit_per_key(self) -> None:
        self.assertEqual(self.quota("create", "api", "--mode", "central", "--per-key", "--limit", "1000/month"), {
            "outcome": "OK", "pool": "api", "mode": "central", "per_key": True, "window": "month",
            "tokens_milli": 1_000_000, "window_offset_ms": 0, "max_keys": 2_000_000, "max_debt_milli": 1_000_000,
            **DEFAULTS})
        self.assertRegex(self.text("get", "api"), r"(?m)^admits +up to 1,000 per key in each calendar month \(UTC\)$")
        self.assertEqual(self.quota("create", "api", "--limit", "1/h", code=64)["outcome"], "POOL_EXISTS")

        # The window is shifted so that it cannot end while the test runs.
        offset = "14d" if not 13 <= datetime.datetime.now(datetime.timezone.utc).day <= 16 else "0"
        self.quota("create", "plan", "--per-key", "--limit", "1000/month", "--window-offset", offset)
        self.assertEqual(self.quota("take", "plan", "ann", "--cost", "999")["remaining_milli"], 1000)
        refused = self.quota("take", "plan", "--key", "ann", "--cost", "2", code=75)
        self.assertEqual((refused["outcome"], refused["reason"]), ("REFUSED", "EMPTY"))
        self.assertEqual(refused["retry_after_ms"], refused["reset_after_ms"])
        self.assertEqual(self.quota("take", "plan", "ann", "--check")["remaining_milli"], 1000)
        self.assertEqual(self.quota("take", "plan", "ann")["remaining_milli"], 0)
        self.assertEqual(self.quota("get", "plan", "--key", "bob")["remaining_milli"], 1_000_000)
        explained = self.quota("explain", "plan", "--key", "ann")
        self.assertEqual(explained["why"], "the tokens of this window were spent")
        self.assertIn("the next window begins in", explained["next"])
        self.quota("set", "plan", "--limit", "1500/month")
        self.assertEqual(self.quota("get", "plan", "ann")["remaining_milli"], 500_000)

    def test_charge_refund_and_reset(self) -> None:
        self.quota("create", "llm", "--mode", "central", "--rate", "1/year", "--burst", "100", "--max-debt", "50")
        charged = self.quota("charge", "llm", "--cost", "170")
        self.assertEqual((charged["debt_milli"], charged["capped_milli"]), (50_000, 20_000))
        self.quota("take", "llm", code=75)
        self.assertIn("a debt of 50", self.quota("explain", "llm")["why"])
        self.assert_rejected("refund llm --cost 60", "action", "does not allow refunds")
        self.assertEqual(self.quota("set", "llm", "--allow-refund")["max_debt_milli"], 50_000)
        self.assertEqual(self.quota("refund", "llm", "--cost", "60")["remaining_milli"], 10_000)
        self.assertEqual(self.quota("reset", "llm")["remaining_milli"], 100_000)

    def test_the_key_limit_and_shadow_mode(self) -> None:
        self.quota("create", "logins", "--per-key", "--rate", "1/d", "--max-keys", "1")
        self.quota("take", "logins", "ann")
        self.assertEqual(self.quota("take", "logins", "bob", code=75)["reason"], "KEY_LIMIT")
        self.assertIn("--max-keys", self.quota("explain", "logins")["why"])
        changed = self.quota("set", "logins", "--shadow", "--on-unavailable", "allow", "--decision-timeout", "80ms")
        self.assertEqual((changed["on_unavailable"], changed["decision_timeout_ms"]), ("allow", 80))
        self.assertEqual(self.quota("take", "logins", "ann")["reason"], "EMPTY")

    def test_no_ordinary_rate_is_refused(self) -> None:
        for rate, mode, note in (("100/min", "leased", "rounded down by 0.04 %"), ("1000/h", "leased", "997.2/h"),
                                 ("10/h", "central", "ignores --regions"), ("1/d", "central", "is central"),
                                 ("1000/month", "central", "is central")):
            created = self.quota("create", f"p/{rate}", "--rate", rate, "--burst", "10", "--regions", "eu")
            self.assertEqual(created["mode"], mode, rate)
            self.assertIn(note, created["note"])
        small = self.text("create", "small", "--rate", "50/s", "--burst", "2", "--regions", "a,b,c")
        self.assertRegex(small, r"(?m)^warning +the burst is too small.*--mode central")

    def test_both_modes_are_listed_and_deleted(self) -> None:
        self.quota("create", "b", "--rate", "5/s", "--burst", "50", "--regions", "eu")
        self.assertEqual([pool["pool"] for pool in self.quota("list")["pools"]], ["b"])
        for command in ("get", "set", "delete", "explain", "take"):
            self.assertEqual(self.quota(command, "a", code=64), {"outcome": "POOL_NOT_FOUND", "pool": "a"})
        for name in "ac":
            self.quota("create", name, "--limit", "5/15min")
        self.assertEqual([(pool["pool"], pool["mode"]) for pool in self.quota("list")["pools"]],
                         [("a", "central"), ("b", "leased"), ("c", "central")])
        self.assertRegex(self.text("list"), r"(?m)^  a +central +5/15min ")
        self.assertEqual(self.quota("create", "b", "--limit", "1/h", code=64)["outcome"], "POOL_EXISTS")
        self.assertEqual(self.quota("delete", "a"), {"outcome": "OK", "pool": "a"})
        self.assertEqual(self.quota("take", "a", code=64)["outcome"], "POOL_NOT_FOUND")

    def test_top_shows_pools_and_escapes_keys(self) -> None:
        key = "\x1b[2Jann\n"
        self.quota("create", "api", "--per-key", "--rate", "1000/s")

        def busiest() -> list:
            self.quota("take", "api", key)
            return self.quota("top", "api", "--keys", "--once")["keys"]

        self.assertEqual(harness.wait_until(busiest, "a busy key")[0]["key"], key)
        self.assertEqual([row["mode"] for row in self.quota("top", "--once")["pools"]], ["central"])
        for words in (("top", "api", "--keys", "--once"), ("take", "api", key), ("get", "api", key)):
            self.assertIn(r"\x1b[2Jann\x0a", self.text(*words))

    def test_a_wrong_definition_names_its_field_and_changes_nothing(self) -> None:
        for options, field, contains in (
                ("--mode global --rate 1/s", "mode", "leased or central"),
                ("--mode local --rate 1/s", "mode", "rules file"),
                ("--per-key", "rate", "--limit"),
                ("--rate 1/s --limit 1/h", "limit", "either"),
                ("--limit 5/h --burst 2", "burst", "window"),
                ("--limit 0.5/h", "limit", "one whole token"),
                ("--limit 9999G/h", "limit", "too high"),
                ("--limit 5/3months", "limit", "several calendar months"),
                ("--limit 5/month --window-offset 31d", "window_offset", "too large"),
                ("--limit 5/h --regions eu", "regions", "for leased pools"),
                ("--limit 5/h --max-keys 9", "max_keys", "not per key"),
                ("--limit 5/h --per-key --max-keys 0", "max_keys", ""),
                ("--limit 5/h --decision-timeout 1h", "decision_timeout", ""),
                ("--per-key --rate 5/h --window-offset 1h", "window_offset", "token bucket"),
                ("--mode leased --per-key --rate 5/s", "per_key", "for central pools"),
                ("--mode leased --rate 1/d --burst 1 --regions eu", "rate", "--mode central"),
                ("--rate 5/s --burst 5 --regions eu --allow-refund", "allow_refund", "for central pools"),
                ("--rate 5/s", "burst", "--mode central")):
            self.assert_rejected(f"create api {options}", field, contains)
        self.assertEqual(self.quota("list")["pools"], [])

    def test_a_command_that_does_not_fit_the_pool_names_its_field(self) -> None:
        self.quota("create", "leased", "--rate", "5/s", "--burst", "50", "--regions", "eu")
        self.quota("create", "plain", "--limit", "5/h")
        self.quota("create", "keyed", "--per-key", "--rate", "5/h")
        for line, field in (("set plain --mode leased", "mode"), ("set leased --mode central", "mode"),
                            ("set plain --per-key", "per_key"), ("set plain --limit 5/d", "window"),
                            ("set keyed --limit 5/h", "window"), ("set keyed --lease 5s", "lease"),
                            ("set leased --max-debt 1", "max_debt"), ("take keyed", "key"), ("take plain ann", "key"),
                            ("take plain --cost 6", "cost"), ("take plain --cost 9999G", "cost"),
                            ("take leased", "pool"), ("get leased ann", "key"), ("get plain --key ann", "key"),
                            ("explain leased", "region"), ("explain plain --region eu", "region"),
                            ("top plain --keys --once", "pool")):
            self.assert_rejected(line, field)

    def test_an_agent_decides_both_modes(self) -> None:
        self.quota("create", "leased", "--rate", "500/s", "--burst", "500", "--regions", "eu")
        self.quota("create", "keyed", "--per-key", "--rate", "1/d", "--decision-timeout", "20s")
        address = f"127.0.0.1:{harness.free_port()}"
        agent = harness.Daemon(self.path("agent.log"))
        self.addCleanup(agent.kill)
        agent.launch([harness.BINARY, "agent", "--region", "eu", "--endpoints", self.holdfast.address,
                      "--grpc", address, "--http", f"127.0.0.1:{harness.free_port()}", "--pools", "leased,keyed"],
                     "agent is ready")

        def take(*words: str) -> harness.Answer:
            return harness.run("quota", "take", *words, "--agent", "--endpoints", address, "-o", "json")

        harness.wait_until(lambda: take("leased").code == 0, "a lease")
        self.assertEqual(take("leased").json["mode"], "leased")
        self.assertEqual([take("keyed", "ann").code for _ in range(2)], [0, 75])
        self.assertEqual(self.quota("get", "keyed", "ann")["remaining_milli"], 0)
        self.assert_error(take("keyed"), 64, field="key")
        self.assert_error(take("none"), 64, field="pool")

    def test_an_agent_has_no_balance_to_show_in_an_outage(self) -> None:
        address = f"127.0.0.1:{harness.free_port()}"
        agent = harness.Daemon(self.path("agent.log"))
        self.addCleanup(agent.kill)
        agent.launch([harness.BINARY, "agent", "--endpoints", self.holdfast.address, "--grpc", address,
                      "--http", f"127.0.0.1:{harness.free_port()}", "--pools", "allow,deny"], "agent is ready")

        def take(*words: str) -> harness.Answer:
            return harness.run("quota", "take", *words, "--agent", "--endpoints", address)

        for policy in ("allow", "deny"):
            self.quota("create", policy, "--per-key", "--limit", "100/year", "--on-unavailable", policy)
            harness.wait_until(lambda: "used" in take(policy, "ann").out, "a decision of the service")
        self.holdfast.kill()
        self.assertRegex(take("allow", "ann").out, r"key +ann\nreason +UNAVAILABLE\ncounted +no\n$")
        self.assertRegex(take("deny", "ann").out, r"key +ann\nreason +UNAVAILABLE\nretry_after .*\n$")
        fields = take("allow", "ann", "--json").json
        self.assertEqual((fields["counted"], fields["remaining_milli"], fields["reset_after_ms"]), (False, 0, 0))


if __name__ == "__main__":
    harness.main()
