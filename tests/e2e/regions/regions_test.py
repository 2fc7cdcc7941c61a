"""Tests healthy regions of real processes through every front, and tests invalid settings."""

import json
import socket
import urllib.request

from lib import agents
from lib import harness
from locks import metrics_test
from lib.resp import command, parse
from lib.regions import World


def over_resp(node, *words):
    host, _, port = node.resp.rpartition(":")
    with socket.create_connection((host, int(port)), harness.DEADLINE) as link:
        link.sendall(command(*(word.encode() for word in words)))
        data = b""
        while more := link.recv(65536):
            data += more
            try:
                return parse(data)[0]
            except IndexError:
                continue
    raise AssertionError(f"no answer: {data}")


def over_http(node, path, body=None):
    request = urllib.request.Request(f"http://{node.http}{path}", body and json.dumps(body).encode(),
                                     {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=harness.DEADLINE) as answer:
        return answer.read().decode()


class TwoRegions(agents.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.world = World("--set", "global.validity=20s")  # This prevents a promotion on a busy machine.
        cls.addClassCleanup(cls.world.close)
        cls.a, cls.b = cls.world["a"], cls.world["b"]
        cls.world.create("a", "eu.equities", "--protection", "fenced")

    def follow(self, region, *words):
        call = harness.Background([*words, "--endpoints", region.endpoints, "-o", "json"])
        self.addCleanup(call.close)
        return call

    def campaign(self, value):
        answer = over_http(self.a.nodes[0], "/v1/elections/campaign",
                           {"acquire": {"namespace": "asia.bonds", "resource": "desk", "ttl": "300s"}, "value": value})
        return int(json.loads(answer)["granted"]["fencing_token"])

    def test_status_and_list_say_where_a_domain_is(self):
        self.assertEqual((self.a.domain("eu")["state"], self.b.domain("eu")["state"]), ("SERVED", "ELSEWHERE"))
        status = self.b.json("region", "status")
        self.assertEqual((status["region"], status["validity_ms"]), ("b", 20_000))
        self.assertEqual(set(status["regions"][0]["endpoints"].split(",")), set(self.a.endpoints.split(",")))
        self.assertIn({"namespace": "eu.equities", "region": "a", "protection": "FENCED", "promotion_blocks_ms": 0},
                      self.b.json("region", "list")["namespaces"])
        self.assertIn("eu", self.b.run("region", "status").out)
        self.assertEqual(json.loads(over_http(self.b.nodes[0], "/v1/regions/describe"))["region"], "b")

    def test_every_node_answers_for_a_domain_and_names_it_and_its_region(self):
        held = self.b.json("acquire", "sap", "-n", "eu.equities", "--ttl", "5m")
        home = {"domain": "eu", "region": "a"}
        for node in self.a.nodes + self.b.nodes:
            answers = [node.json("acquire", "sap", "-n", "eu.equities", code=75),
                       node.json("describe", "sap", "-n", "eu.equities"),
                       json.loads(over_http(node, "/v1/locks/acquire",
                                            {"namespace": "eu.equities", "resource": "sap"}))["refused"]]
            items = over_resp(node, "HOLDFAST.ACQUIRE", "sap", "NAMESPACE", "eu.equities")
            answers.append({key.decode(): value.decode() for key, value in zip(items[::2], items[1::2])})
            for answer in answers:
                self.assertEqual({key: answer.get(key) for key in home}, home, answer)
        self.a.json("release", "sap", "-n", "eu.equities", "--lease-id", held["lease_id"])

    def test_a_name_without_a_dot_is_local(self):
        for region in (self.a, self.b):
            region.json("namespace", "create", "here")
            region.json("acquire", "x", "-n", "here")
            self.assertNotIn("domain", region.json("describe", "x", "-n", "here"))

    def test_a_command_runs_under_a_lock_of_another_region(self):
        answer = self.b.run("lock", "job", "-n", "eu.equities", "--", "sh", "-c", "echo $HOLDFAST_FENCING_TOKEN")
        self.assertEqual(answer.code, 0, answer)
        self.assertGreater(int(answer.out), 0)

    def test_a_process_behind_an_agent_locks_in_another_region(self):
        holder = self.resp(self.agent(self.b.endpoints))
        granted = holder.outcome("HOLDFAST.ACQUIRE", "behind", "NAMESPACE", "eu.equities")
        at_home = self.a.json("describe", "behind", "-n", "eu.equities")
        self.assertEqual(int(at_home["holder"]["fencing_token"]), granted["fencing_token"])
        holder.close()
        after = self.a.json("acquire", "behind", "-n", "eu.equities", "--wait", "10s")  # far below the ttl
        self.assertGreater(int(after["fencing_token"]), granted["fencing_token"])

    def test_a_watch_and_an_observer_follow_a_move_and_tokens_rise(self):
        self.world.create("a", "asia.bonds", "--protection", "fenced")
        watch = self.follow(self.b, "watch", "-n", "asia.bonds")
        observer = self.follow(self.b, "leader", "desk", "--follow", "-n", "asia.bonds")
        watch.wait_line(lambda line: True, "the watch has begun")
        before = self.campaign("first")
        observer.wait_line(lambda line: "first" in line, "the first leader")
        self.assertEqual(self.b.json("region", "move", "asia", "--to", "b")["outcome"], "DONE")
        self.a.wait_state("asia", "ELSEWHERE")
        self.assertGreater(self.campaign("second"), before)
        observer.wait_line(lambda line: "second" in line, "the second leader")
        watch.wait_line(lambda line: "GAP" in line, "a gap")
        self.a.json("acquire", "later", "-n", "asia.bonds")
        watch.wait_line(lambda line: "later" in line, "an event of the new region")

    def test_old_clients_keep_their_name_by_an_alias(self):
        self.b.json("namespace", "create", "equities")
        local = self.b.json("acquire", "x", "-n", "equities")
        self.assertNotEqual(self.b.run("namespace", "alias", "equities", "eu.equities").code, 0)
        self.b.json("release", "x", "-n", "equities", "--lease-id", local["lease_id"])
        self.b.json("namespace", "alias", "equities", "eu.equities")
        shared = self.b.json("acquire", "by-alias", "-n", "equities", "--ttl", "5m")
        self.assertGreater(int(shared["fencing_token"]), int(local["fencing_token"]))
        self.assertEqual(self.a.json("acquire", "by-alias", "-n", "eu.equities", code=75)["outcome"], "HELD")
        self.assertEqual(self.b.json("region", "list")["aliases"], [{"alias": "equities", "namespace": "eu.equities"}])
        self.b.json("namespace", "delete", "equities")
        self.assertEqual(self.b.json("region", "list")["aliases"], [])

    def test_what_cannot_be_done_is_refused_with_its_reason(self):
        for words, reason in ((("promote", "eu"), "region a is alive"), (("move", "eu", "--to", "z"), "no region z"),
                              (("freeze", "mars"), "no domain mars"), (("remove", "a"), "owns domain")):
            self.assertIn(reason, self.b.json("region", *words, code=75)["message"])
        self.assertIn("domain mars is not known", self.b.run("acquire", "x", "-n", "mars.rocks").err)
        for name in ("eu.", ".x", "eu.a.b"):
            self.assert_error(self.a.run("namespace", "create", name, "-o", "json"), 64)

    def test_freeze_is_seen_everywhere_and_undone(self):
        for words, frozen in (((), True), (("--off",), False)):
            self.b.json("region", "freeze", "eu", *words)
            self.a.wait(lambda wanted=frozen: self.a.domain("eu").get("frozen") == wanted, "word of it")

    def test_regions_are_steered_over_http_too(self):
        node = self.a.nodes[1]
        steered = over_http(node, "/v1/regions/steer", {"verb": "MOVE", "domain": "eu", "region": "z"})
        self.assertEqual(json.loads(steered), {"outcome": "REFUSED", "message": "there is no region z"})
        over_http(node, "/v1/namespaces/alias", {"name": "shares", "target": "eu.equities"})
        self.assertEqual(json.loads(over_http(node, "/v1/regions/describe"))["aliases"], {"shares": "eu.equities"})

    def test_nodes_have_the_metrics_of_the_page_and_only_the_leader_serves(self):
        def scrapes():
            return [metrics_test.Scrape(over_http(node, "/metrics")) for node in self.a.nodes]
        self.a.wait(lambda: sorted(one.value("holdfast_region_domains_served") > 0 for one in scrapes()) ==
                    [False, True], "one node serves")
        page = {name: kind for name, (kind, _) in metrics_test.documented().items() if "_region_" in name}
        self.assertEqual(page, {name: kind for name, kind in scrapes()[0].types.items() if "_region_" in name})


class Settings(harness.TestCase):
    def test_wrong_or_missing_settings_stop_the_server_and_name_the_setting(self):
        nowhere = f"127.0.0.1:{harness.free_port()}"
        cluster = ("--etcd", nowhere, "--node", "n", "--node-listen", f"127.0.0.1:{harness.free_port()}")
        regional = (*cluster, "--global", nowhere, "--region", "a")
        for words, setting in (((*cluster, "--region", "a"), "global.etcd"),
                               ((*cluster, "--global", nowhere), "global.region"),
                               (("--global", nowhere, "--region", "a"), "etcd"),
                               ((*cluster, "--global", nowhere, "--region", "eu.west"), "global.region"),
                               ((*regional, "--set", "global.validity=1s"), "global.validity"),
                               ((*regional, "--set", "global.prefix=x/"), "global.prefix"),
                               ((*regional, "--set", "global.cert=some.pem"), "global.cert")):
            with self.subTest(words=words):
                answer = harness.run("server", "--data-dir", self.path("data"),
                                     "--listen", f"127.0.0.1:{harness.free_port()}", *words)
                self.assertEqual(answer.code, 64, answer)
                self.assertIn(setting, answer.err)

    def test_the_voters_are_a_list_or_a_text_in_the_file(self):
        for voters in ('["127.0.0.1:1", "127.0.0.1:2"]', '"127.0.0.1:1,127.0.0.1:2"'):
            with open(self.path("holdfast.toml"), "w", encoding="utf-8") as file:
                file.write(f'[global]\nregion = "a"\netcd = {voters}\n')
            answer = harness.run("server", "--config", file.name, "--data-dir", self.path("data"), "--etcd",
                                 "127.0.0.1:3", "--node", "n", "--node-listen", "127.0.0.1:4", "--print-config")
            self.assertIn('etcd = "127.0.0.1:1,127.0.0.1:2"', answer.out, answer)

    def test_an_administrator_of_some_namespaces_steers_nothing(self):
        with open(self.path("token"), "w", encoding="utf-8") as token:
            token.write("0123456789abcdef0123")
        with open(self.path("holdfast.toml"), "w", encoding="utf-8") as file:
            file.write(f'[[identity]]\nname = "x"\nrole = "admin"\ntoken_file = "{token.name}"\n'
                       'namespaces = ["x", "eu.x"]\n')
        server = self.server("--config", file.name)
        for words in (("region", "freeze", "eu"), ("namespace", "alias", "x", "eu.x")):
            answer = server.run(*words, "--token-file", token.name)
            self.assertEqual(answer.code, 77, answer)

    def test_a_server_without_a_global_tier_says_so(self):
        server = self.server()
        for words in (("region", "status"), ("region", "move", "eu", "--to", "b"), ("namespace", "create", "eu.x"),
                      ("namespace", "alias", "x", "eu.x"), ("acquire", "x", "-n", "eu.x")):
            with self.subTest(words=words):
                answer = server.run(*words)
                self.assertEqual(answer.code, 64, answer)
                self.assertIn("global", answer.err)


if __name__ == "__main__":
    harness.main()
