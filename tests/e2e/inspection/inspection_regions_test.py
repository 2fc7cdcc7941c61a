"""Tests what operators inspect in regions: dry runs of moves, reasons, voters, and searches through aliases."""

import json

from lib import harness
from lib import inspection
from lib.inspection import ORDERS, ROWS, SEARCH, SESSIONS, WAITS, pick

PLAN = "/v1/regions/plan-move"


class Regions(inspection.TestCase):
    """Regions a and b have one node each, and a owns the domain eu."""

    def start(self, voters=1, validity="20s"):
        self.tier = self.etcd("tier", voters)
        store = self.etcd("store")
        identities = self.identities(root='role = "admin"', team='role = "admin"\nnamespaces = ["old", "eu.plain"]',
                                     reader='role = "reader"')
        self.a, self.b = (inspection.Client(self, self.node(
            name, store, *identities, "--set", f"etcd.prefix=/{name}", "--region", name, "--global",
            ",".join(self.tier.clients), "--set", f"global.validity={validity}"), "root") for name in "ab")
        self.wait_regions(lambda status: status["renewed"] and len(status["regions"]) == 2)
        self.a.cli("namespace", "create", "eu.books", "--protection", "fenced")
        self.wait_regions(lambda status: status["domains"])

    def wait_regions(self, condition):
        for region in (self.a, self.b):
            def met(at=region):
                response = at.request("GET", "/v1/regions/describe")
                return response.status == 200 and condition(response.json)
            harness.wait_until(met, region.server.logged)

    def fill(self):
        self.a.cli("namespace", "create", "eu.plain")
        session = self.a.open_session(namespace="eu.books")["session_id"]
        self.a.acquire("one", namespace="eu.books", session_id=session)
        self.a.acquire("two", namespace="eu.books")
        self.a.enqueue("two", "eu.books")
        self.a.acquire("three", namespace="eu.plain")
        self.a.acquire("local")

    def test_a_dry_run_of_a_move_is_the_same_in_each_region(self):
        self.start()
        self.fill()
        fields = ("locks", "waiters", "sessions", "drains")
        expected = [("eu.books", "2", "1", "1", False), ("eu.plain", "1", "0", "0", True)]
        for region in (self.a, self.b):
            plan = region.post(PLAN, domain="eu", region="b")
            self.assertEqual((plan["from_region"], plan["refusal"]), ("a", ""))
            self.assertEqual(pick(plan["namespaces"], "name", *fields), expected)
            shown = region.cli("region", "move", "eu", "--to", "b", "--dry-run")
            self.assertEqual((shown["outcome"], shown["message"]), ("WOULD_MOVE", "the move from a to b ends 3 locks"))
            self.assertEqual(pick(shown["namespaces"], "namespace", "locks"), [("eu.books", 2), ("eu.plain", 1)])

            self.assertEqual(region.post(PLAN, domain="eu", region="a"),
                             {"from_region": "a", "refusal": "", "namespaces": []})
            refused = region.cli("region", "move", "eu", "--to", "c", "--dry-run", code=75)
            self.assertEqual((refused["outcome"], refused["message"]), ("REFUSED", "there is no region c"))
            self.assertIn("not known", region.post(PLAN, 404, domain="asia", region="b")["detail"])
            self.assertEqual(region.post(PLAN, 400, domain="eu")["field"], "region")
            self.assertEqual(region.post(PLAN, 400, region="b")["field"], "domain")
            for identity in ("team", "reader"):
                inspection.Client(self, region.server, identity).post(PLAN, 403, domain="eu", region="b")
        self.assertEqual(pick(self.a.cli("region", "status")["domains"], "state"), ["SERVED"])
        self.assertEqual(len(self.a.names()), 4)

    def test_a_dry_run_refuses_a_region_that_is_down(self):
        self.start(validity="6s")
        self.b.server.kill()
        refusal = harness.wait_until(lambda: self.a.post(PLAN, domain="eu", region="b")["refusal"], "the refusal")
        self.assertEqual(self.a.cli("region", "move", "eu", "--to", "b", code=75)["message"], refusal)

    def test_searches_follow_a_move_whose_reason_is_audited_once(self):
        self.start()
        self.a.acquire("before", namespace="eu.books")
        self.assertEqual((self.a.names(), self.b.names()), (["before"], []))
        for path in ROWS:
            self.assertIn("only the domains that the region owns",
                          self.b.get(path, 404, namespace="eu.books")["detail"])
        move = ("region", "move", "eu", "--to", "b", "--reason")
        self.assertEqual(self.b.cli(*move, "x" * 257, code=64)["error"]["field"], "reason")
        self.a.cli(*move, "a plan", "--dry-run")
        self.b.cli(*move, "maintenance")
        self.b.acquire("after", namespace="eu.books")
        for order in ORDERS[:2]:
            self.assertEqual((self.a.names(order=order), self.b.names(order=order)), ([], ["after"]))
        self.a.cli("region", "freeze", "eu", "--reason", "incident")

        for name, region, reason in (("a", self.a, "incident"), ("b", self.b, "maintenance")):
            self.assertEqual(pick(self.audited_reasons(region.server, name), "verb", "principal", "resource", "reason"),
                             [("STEER_REGIONS", "root", "eu", reason)])

    def test_the_user_of_an_alias_sees_its_locks_under_that_name(self):
        self.start()
        self.fill()
        self.a.cli("namespace", "alias", "old", "eu.books")
        team = inspection.Client(self, self.a.server, "team")
        for order in ORDERS[:2]:
            self.assertCountEqual(pick(team.rows(SEARCH, order=order, page_size=1), "namespace", "name"),
                                  [("old", "one"), ("old", "two"), ("eu.plain", "three")])
        for path in (WAITS, SESSIONS):
            self.assertEqual(pick(team.rows(path), "namespace"), ["old"])
        self.assertEqual(team.names(namespace="old"), ["one", "two"])
        team.get(SEARCH, 403, namespace="eu.books")
        pages = team.pages(SEARCH, page_size=1)
        tokens = b"".join(inspection.decode_base64(page["next_page_token"]) for page in pages)
        self.assertNotIn(b"books", json.dumps(pages).encode() + tokens)
        self.assertEqual(pick(self.a.rows(SEARCH, prefix="one"), "namespace"), ["eu.books"])

    def test_voters_and_the_next_step_of_an_alarm(self):
        self.start(voters=3)
        self.wait_regions(lambda status: pick(status["voters"], "answers") == [True] * 3)
        voters = self.b.get("/v1/regions/describe")["voters"]
        self.assertEqual(pick(voters, "endpoint"), self.tier.clients)
        self.assertEqual(sorted(pick(voters, "leads")), [False, False, True])
        self.assertRegex(voters[0]["version"], r"^3\.")

        follower = (self.tier.leader() + 1) % 3
        self.tier.kill(follower)
        self.wait_regions(lambda status: "VOTER_UNREACHABLE" in pick(status["alarm_details"], "code"))
        for region in (self.a, self.b):
            alarm = next(alarm for alarm in region.get("/v1/regions/describe")["alarm_details"]
                         if alarm["code"] == "VOTER_UNREACHABLE")
            self.assertIn("start that voter", alarm["next_step"])
            status = region.cli("region", "status")
            self.assertEqual([voter["voter"] for voter in status["voters"] if not voter["answers"]],
                             [self.tier.clients[follower]])
            self.assertIn(alarm["next_step"], pick(status["alarms"], "next"))
        self.assertIn(("alarm VOTER_UNREACHABLE", alarm["next_step"]),
                      pick(self.a.cli("doctor", code=69)["checks"], "check", "next"))


if __name__ == "__main__":
    harness.main()
