"""Tests what operators see of regions, with real processes: rights and audit lines for aliases and domains, `doctor`
and `status`, lists of namespaces, and a dry run of an import."""

import json
import os

from lib import agents
from lib import harness
from lib.cluster import Etcd

TOKENS = {"root": "root-0123456789abcdef", "team": "team-0123456789abcdef"}


class RegionCase(agents.TestCase):
    """A test case for regions of one node each, whose logs share one etcd."""

    def etcd(self, name):
        os.mkdir(self.path(name))
        etcd = Etcd(self.path(name), 1)
        self.addCleanup(etcd.close)
        return etcd

    def region(self, name, store, tier, *words):
        node = harness.Server(
            self.path("data-" + name), "--etcd", store.clients[0], "--set", f"etcd.prefix=/{name}", "--node", name,
            "--node-listen", f"127.0.0.1:{harness.free_port()}", "--region", name, "--global", tier.clients[0],
            *words, log=self.path(name + ".log"))
        self.addCleanup(node.kill)
        return node

    def until_done(self, node, *words):
        harness.wait_until(lambda: node.run(*words).code == 0, lambda: f"{words}\n{node.logged()}")


class RightsAndAudit(RegionCase):
    def setUp(self):
        super().setUp()
        with open(self.path("server.toml"), "w", encoding="utf-8") as config:
            for name, limit in (("root", ""), ("team", 'namespaces = ["old", "ours", "eu.ours"]')):
                with open(self.path(name), "w", encoding="utf-8") as token:
                    token.write(TOKENS[name])
                config.write(f'[[identity]]\nname = "{name}"\nrole = "admin"\ntoken_file = "{token.name}"\n{limit}\n')
        store = self.etcd("store")
        self.node = self.region("a", store, store, "--config", config.name, "--audit-log", self.path("audit"))
        self.root, self.team = (("--token-file", self.path(name)) for name in TOKENS)
        self.until_done(self.node, "namespace", "create", "eu.books", *self.root)

    def audited(self, **wanted):
        """Returns the verb and outcome of the matching audit lines. It stops the node first, to flush them all."""
        self.node.process.terminate()
        self.node.process.wait()
        with open(self.path("audit"), encoding="utf-8") as audit:
            lines = [json.loads(line) for line in audit]
        return [(line["verb"], line.get("outcome")) for line in lines if wanted.items() <= line.items()]

    def test_an_alias_gives_a_limited_administrator_no_rights_over_it_or_its_target(self):
        self.node.json("namespace", "create", "eu.ours", *self.root)
        self.node.json("namespace", "alias", "old", "eu.books", *self.root)
        self.node.json("namespace", "alias", "ours", "eu.ours", *self.root)
        self.node.json("acquire", "x", "-n", "old", *self.team)
        for words in (("namespace", "delete", "old"), ("namespace", "set", "old", "--protection", "fenced"),
                      ("break", "x", "-n", "old", "--reason", "test"), ("namespace", "delete", "ours")):
            self.assertEqual(self.node.run(*words, *self.team).code, 77, words)
        self.node.json("namespace", "create", "old", *self.team, code=64)
        self.node.json("namespace", "set", "ours", "--protection", "fenced", *self.team)
        self.assertEqual(self.node.json("namespace", "get", "eu.books", *self.root)["policy"]["protection"], "ADVISORY")
        self.assertEqual(len(self.node.json("region", "list", *self.root)["aliases"]), 2)
        self.assertEqual(self.audited(kind="denied", principal="team", namespace="old"),
                         [(verb, "PERMISSION_DENIED") for verb in ("DeleteNamespace", "SetNamespace", "Break")])

    def test_a_namespace_of_a_domain_gets_the_audit_lines_of_a_local_one(self):
        for name in ("ours", "eu.ours"):
            for verb in ("set", "create", "create", "set", "delete", "delete"):
                self.node.run("namespace", verb, name, *(("--ttl-max", "1m") if verb == "set" else ()), *self.team)
        local = self.audited(principal="team", namespace="ours")
        self.assertEqual(len(local), 6)
        self.assertEqual(self.audited(principal="team", namespace="eu.ours"), local)


class Diagnosis(RegionCase):
    def test_doctor_fails_and_status_warns_when_the_global_tier_is_dead(self):
        tier = self.etcd("tier")
        node = self.region("a", self.etcd("store"), tier, "--set", "global.validity=4s")
        self.until_done(node, "namespace", "create", "eu.books")
        self.until_done(node, "doctor")
        self.assertEqual(node.json("status")["region"], "a")
        tier.processes[0].kill()
        alarm = harness.wait_until(lambda: [one for one in node.json("status").get("alarms", [])
                                            if one["code"] == "TIER_UNREACHABLE"], "the alarm")[0]
        self.assertEqual((alarm["code"], alarm["alarm"]), ("TIER_UNREACHABLE", "the global tier does not respond"))
        self.assertEqual(node.json("region", "status")["alarms"][0]["since"], alarm["since"])
        failed = [check["check"] for check in node.json("doctor", code=69)["checks"] if not check["sound"]]
        self.assertIn("alarm TIER_UNREACHABLE", failed)

    def test_doctor_at_an_agent_blames_the_service_that_is_down(self):
        agent = self.agent(f"127.0.0.1:{harness.free_port()}")
        answer = harness.run("doctor", "--endpoints", agent.address, "--timeout", "1s", "-o", "json")
        self.assertEqual(answer.code, 69)
        self.assertEqual(answer.json["checks"][-1]["check"], "service")
        self.assertIn("cannot reach its service", answer.json["checks"][-1]["found"])


class Namespaces(RegionCase):
    def test_list_and_export_name_what_they_omit_and_the_history_has_a_move(self):
        store = self.etcd("store")
        a, b = (self.region(name, store, store) for name in "ab")
        self.until_done(a, "namespace", "create", "eu.books", "--protection", "fenced")
        self.until_done(a, "namespace", "alias", "old", "eu.books")
        self.until_done(a, "region", "move", "eu", "--to", "b")
        omitted = [{"namespace": "eu.books", "reason": "its domain is in region b"},
                   {"namespace": "old", "reason": "it is an alias of eu.books"}]
        self.assertEqual(a.json("namespace", "list")["omitted"], omitted)
        self.assertEqual(a.json("namespace", "export", self.path("a.json"))["omitted"], omitted)
        a.json("namespace", "import", self.path("a.json"))
        self.assertNotIn("omitted", b.json("namespace", "list"))
        self.assertEqual([(move["cause"], move["from"], move["to"]) for move in b.json("region", "history")["moves"]],
                         [("CREATED", "", "a"), ("PLANNED_MOVE", "a", "b")])

    def test_a_dry_run_shows_what_an_import_would_change(self):
        server = self.server()
        server.json("namespace", "create", "same", "--ttl-max", "1m")
        with open(self.path("in.json"), "w", encoding="utf-8") as file:
            json.dump({"namespaces": [{"namespace": "default", "protection": "FENCED"},
                                      {"namespace": "same", "ttl_max_ms": 60000},
                                      {"namespace": "new", "strict": True}]}, file)
        before = server.json("namespace", "list")
        answer = server.json("namespace", "import", file.name, "--dry-run")
        self.assertEqual([row["would"] for row in answer["namespaces"]], ["CHANGE", "KEEP", "CREATE"])
        self.assertEqual([tuple(change.values()) for change in answer["changes"]],
                         [("default", "lock_delay_ms", "10000", "0"), ("default", "protection", "ADVISORY", "FENCED"),
                          ("new", "strict", "", "true")])
        self.assertEqual(server.json("namespace", "list"), before)
        server.kill()
        offline = server.json("namespace", "import", file.name, "--dry-run", "--timeout", "200ms")
        self.assertEqual({row["would"] for row in offline["namespaces"]}, {"UNKNOWN"})


if __name__ == "__main__":
    harness.main()
