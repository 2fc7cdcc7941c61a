"""Tests that a tenant cannot use up the pools, plans and quota agents that other namespaces need."""

import json
from typing import Any

from lib import harness
from quota.agent_test import JSON, Peer

IDENTITIES = {
    "root": 'role = "admin"',
    "busy": 'namespaces = ["busy"]',
    "quiet": 'namespaces = ["quiet"]',
    "busy-admin": 'role = "admin"\nnamespaces = ["busy"]',
}
DAILY = {"tokens": 100_000, "window": "FIXED", "period_seconds": 86_400}
PRICES_PER_CALL = 500


def token_of(identity: str) -> str:
    return f"{identity}-0123456789abcdef"


class Shares(harness.TestCase):
    def start(self) -> None:
        """Starts a new server with the namespaces `busy` and `quiet`."""
        with open(self.path("config.toml"), "w", encoding="utf-8") as config:
            for name, rights in IDENTITIES.items():
                with open(self.path(name), "w", encoding="utf-8") as token:
                    token.write(token_of(name))
                config.write(f'[[identity]]\nname = "{name}"\ntoken_file = "{token.name}"\n{rights}\n')
        self.holdfast = self.server("--config", config.name)
        for name in ("busy", "quiet"):
            self.command("root", "namespace", "create", name)

    def command(self, identity: str, *words: str, code: int = 0) -> Any:
        return self.holdfast.json(*words, code=code, env={"HOLDFAST_TOKEN_FILE": self.path(identity)})

    def post(self, identity: str, target: str, body: dict[str, Any]) -> Any:
        peer = Peer(self.holdfast.address)
        self.addCleanup(peer.close)
        reply = peer.call("POST", target, body, {**JSON, "Authorization": f"Bearer {token_of(identity)}"})
        self.assertEqual(reply.status, 200, reply)
        return reply.json

    def take(self, tenant: str, customers: range) -> Any:
        """Gives each customer a daily limit on demand, and returns the last result."""
        for first in range(0, len(customers), PRICES_PER_CALL):
            prices = [{"pool": f"auto/customer/{number}", "group": number, "definition": DAILY}
                      for number in customers[first:first + PRICES_PER_CALL]]
            taken = self.post(tenant, "/v1/quota/take", {"namespace": tenant, "prices": prices})
        return taken["results"][-1]

    def set_share(self, percent: int) -> None:
        self.command("root", "namespace", "set", "busy", "--quota-share-percent", str(percent))

    def test_a_new_namespace_gets_a_quarter_of_the_pools_on_demand(self) -> None:
        self.start()
        self.assertTrue(self.take("busy", range(25_000))["admitted"])
        refused = self.take("busy", range(25_000, 25_001))
        self.assertEqual(refused["verdict"], "NO_POOL")
        self.assertIn("share of on-demand pools (policy quota_share_percent)", refused["cause"])
        self.assertTrue(self.take("quiet", range(1))["admitted"])

    def test_a_share_applies_to_the_pools_that_exist_and_survives_a_restart(self) -> None:
        self.start()
        self.set_share(100)
        self.assertTrue(self.take("busy", range(1_001))["admitted"])
        self.assertNotIn("quota_share_percent", self.command("root", "namespace", "get", "busy")["policy"])
        self.set_share(1)
        self.assertEqual(self.command("root", "namespace", "get", "busy")["policy"]["quota_share_percent"], 1)
        self.holdfast.restart()
        self.assertTrue(self.take("busy", range(1_000, 1_001))["admitted"])
        self.assertIn("quota_share_percent", self.take("busy", range(1_001, 1_002))["cause"])

    def test_the_administrator_of_a_namespace_is_refused_plans_beyond_its_share(self) -> None:
        self.start()
        self.set_share(1)
        self.command("busy-admin", "quota", "create", "plan", "--per-key", "--limit", "5/month", "--namespace", "busy")
        for first in range(0, 10_000, 500):
            changes = [{"key": str(key), "plan": {"tokens": 9_000}} for key in range(first, first + 500)]
            body = {"namespace": "busy", "pool": "plan", "changes": changes}
            self.assertTrue(self.post("busy-admin", "/v1/quota/central/set-plans", body)["accepted"])
        refused = self.command("busy-admin", "quota", "set", "plan", "more", "--limit", "9", "--namespace", "busy",
                               code=75)
        self.assertEqual(refused["outcome"], "PLAN_LIMIT")
        self.assertIn("share of plans or keys (policy quota_share_percent)", refused["limit"])

    def test_the_administrator_of_a_namespace_can_import_its_share_but_not_change_it(self) -> None:
        self.start()
        for percent, code in ((25, 0), (50, 77)):
            with open(self.path("import.json"), "w", encoding="utf-8") as file:
                json.dump({"namespaces": [{"namespace": "busy", "quota_share_percent": percent}]}, file)
            answer = self.holdfast.run("namespace", "import", file.name,
                                       env={"HOLDFAST_TOKEN_FILE": self.path("busy-admin")})
            self.assertEqual(answer.code, code, answer)

    def import_a_copy_and_a_new_namespace(self) -> list[int | None]:
        """Imports the export of `busy` under another name, and a namespace without fields. Returns their shares."""
        self.command("root", "namespace", "export", self.path("all.json"))
        with open(self.path("all.json"), encoding="utf-8") as exported:
            busy = next(each for each in json.load(exported)["namespaces"] if each["namespace"] == "busy")
        with open(self.path("import.json"), "w", encoding="utf-8") as file:
            json.dump({"namespaces": [{**busy, "namespace": "copy"}, {"namespace": "by-hand"}]}, file)
        self.command("root", "namespace", "import", file.name)
        return [self.command("root", "namespace", "get", name)["policy"].get("quota_share_percent")
                for name in ("copy", "by-hand")]

    def test_an_exported_namespace_without_a_share_does_not_get_one_from_its_import(self) -> None:
        self.start()
        self.set_share(100)
        self.assertEqual(self.import_a_copy_and_a_new_namespace(), [None, 25])

    def test_quota_agents_are_refused_beyond_the_share(self) -> None:
        def start_agent(tenant: str, number: int) -> Any:
            return self.post(tenant, "/v1/quota/renew", {"namespace": tenant, "agent": f"agent-{number}",
                                                         "region": "eu", "start": 1, "first": True})

        self.start()
        self.set_share(1)
        for number in range(40):
            self.assertIn("renewed", start_agent("busy", number))
        refused = start_agent("busy", 40)
        self.assertEqual(refused["refused"], "AGENT_LIMIT")
        self.assertIn("share of quota agents (policy quota_share_percent)", refused["cause"])
        self.assertIn("renewed", start_agent("quiet", 40))


if __name__ == "__main__":
    harness.main()
