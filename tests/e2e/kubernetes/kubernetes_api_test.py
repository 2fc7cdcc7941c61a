"""The Kubernetes Lease API of a single server, and how it meets Holdfast's other features."""

import json
import os
import urllib.request

from lib import ageing
from lib import agents
from lib import harness
from lib import inspection
from lib import kubernetes
from lib.kubernetes import Leases, holder_of, lease, token_of, with_holder
from lib.resp import Resp


def names(listed):
    return [item["metadata"]["name"] for item in listed["items"]]


def summary(event):
    kind, current = event
    return kind, current["metadata"]["name"], holder_of(current)


class Case(inspection.TestCase):
    def serve(self, *words):
        self.service = self.server("--set", "failover_grace=0s", "--audit-log", self.path("audit"), *words)
        self.leases = Leases(self.service.address)

    def wait_free(self, name):
        return harness.wait_until(lambda: not holder_of(now := self.leases.get(name)) and now, f"{name} is free")


class Election(Case):
    def test_only_the_holder_writes_until_it_releases(self):
        self.serve()
        first = self.leases.create(lease("db", "a"))
        refused = self.leases.update(with_holder(first, "b"), 409)
        self.assertIn('held by "a"', refused["message"])
        renewed = self.leases.update(first)
        self.assertEqual(token_of(renewed), token_of(first))
        self.assertEqual(self.leases.update(first, 409)["reason"], "Conflict")
        released = self.leases.update(with_holder(renewed, "", leaseDurationSeconds=1))
        self.assertEqual(self.service.json("describe", "db")["state"], "FREE")
        second = self.leases.update(with_holder(released, "b", leaseDurationSeconds=300))
        self.assertGreater(token_of(second), token_of(first))
        self.service.json("check-token", "db", str(token_of(second)))

    def test_the_server_ends_a_lease_whatever_its_times_say_and_no_lock_delay_follows(self):
        self.serve()
        self.service.json("namespace", "set", "default", "--lock-delay", "10m")
        first = self.leases.create(with_holder(lease("db", "a", 1), "a", leaseTransitions=4,
                                               renewTime="2999-01-01T00:00:00.000000Z"))
        free = self.wait_free("db")
        self.assertEqual(free["spec"]["leaseTransitions"], 4)
        self.assertGreater(token_of(self.leases.update(with_holder(free, "b"))), token_of(first))

    def test_a_former_leader_cannot_release_the_lease_of_its_successor(self):
        self.serve()
        self.leases.create(lease("db", "a", 4))
        second = self.leases.update(with_holder(self.wait_free("db"), "b", leaseDurationSeconds=300))
        for restart in (False, True):
            if restart:
                self.service.restart()
            # This is what client-go sends: it reads the Lease again, but does not look at its holder.
            release = with_holder(self.leases.get("db"), "", leaseDurationSeconds=1)
            self.assertIn("former leader", self.leases.update(release, 422)["message"])
            self.leases.patch("db", {"spec": {"holderIdentity": None}}, 422)
            self.assertIsNone(self.leases.lead("db", "c"))
        self.assertEqual(token_of(self.leases.update(second)), token_of(second))

    def test_every_official_elector_takes_a_lease_that_has_run_out_at_once(self):
        self.serve()
        times = {"acquireTime": "2026-01-01T00:00:00.000000Z", "renewTime": "2999-01-01T00:00:00.000000Z"}
        for name in ("update", "create", "patch"):
            self.leases.create(with_holder(lease(name, "dead", 1), "dead", **times))
        # Java and Python take a Lease at once only if the holder is absent. Go does so too, also with an update.
        self.assertNotIn("holderIdentity", self.wait_free("update")["spec"])
        self.leases.update(with_holder(self.leases.get("update"), "java"))
        # C# creates a Lease whose holder is absent.
        before = self.wait_free("create")
        self.leases.create(lease("create"), 409)
        self.assertGreater(token_of(self.leases.create(lease("create", "c#"), 200)), token_of(before))
        self.assertEqual(self.leases.create(lease("create", "other"), 409)["reason"], "AlreadyExists")
        # fabric8 sends a whole Lease with the version that it has read, as a merge patch.
        version = self.wait_free("patch")["metadata"]["resourceVersion"]
        taken = self.leases.patch("patch", lease("patch", "fabric8", resourceVersion=version))
        self.leases.patch("patch", lease("patch", "fabric8", resourceVersion=version), 409)
        self.leases.patch("patch", lease("patch", "other"), 409)
        renewed = self.leases.patch("patch", lease("patch", "fabric8",
                                                   resourceVersion=taken["metadata"]["resourceVersion"]))
        self.assertEqual((holder_of(renewed), token_of(renewed)), ("fabric8", token_of(taken)))

    def test_a_lease_survives_a_crash(self):
        self.serve()
        identity = "pod-\N{SNOWMAN}" * 40
        first = self.leases.create(lease("db", identity, labels={"app": "x"}, annotations={"note": "<b>"}))
        self.service.restart()
        self.assertEqual(self.leases.get("db"), first)
        self.assertEqual(token_of(self.leases.update(first)), token_of(first))

    def test_a_client_cannot_choose_the_token(self):
        self.serve()
        self.assertEqual(token_of(self.leases.create(lease("db", "a", annotations={kubernetes.TOKEN: "999"}))), 1)

    def test_the_policy_of_the_namespace_binds(self):
        self.serve()
        self.assertIn("ttl_max", self.leases.create(lease("db", "a", 601), 422)["message"])
        self.service.json("namespace", "create", "strict", "--strict", "true")
        self.assertIn("strict", Leases(self.service.address, "strict").create(lease("db", "a"), 403)["message"])
        self.service.json("namespace", "set", "default", "--ttl-default", "1s", "--ttl-max", "2s", "--hold-max", "2s")
        first = self.leases.create(lease("db", "a", 2))
        harness.wait_until(lambda: (now := self.leases.lead("db", "a", 2)) and token_of(now) > token_of(first),
                           "the holder loses its token although it keeps renewing")

    def test_a_broken_lease_cannot_be_renewed(self):
        self.serve()
        first = self.leases.create(lease("db", "a"))
        self.service.json("break", "db", "--reason", "maintenance")
        self.assertIn("being broken", self.leases.update(first, 409)["message"])


class OtherClients(Case):
    def test_a_native_lock_appears_held_and_cannot_be_changed(self):
        self.serve()
        granted = self.service.json("acquire", "db", "--owner", "cron", "--ttl", "5m")
        self.assertIn("native", self.leases.delete("db", 409)["message"])
        seen = self.leases.get("db")
        self.assertEqual((holder_of(seen), token_of(seen)), ("holdfast:cron", int(granted["fencing_token"])))
        self.leases.create(lease("db", "a"), 409)
        for holder in ("a", "", "holdfast:cron"):
            self.leases.update(with_holder(seen, holder), 409)
        self.assertEqual(names(self.leases.list(fieldSelector="metadata.name=db")), ["db"])
        self.service.json("check-token", "db", granted["fencing_token"])

    def test_a_lease_excludes_native_and_redis_clients_and_passes_to_a_waiter(self):
        resp = f"127.0.0.1:{harness.free_port()}"
        self.serve("--resp", resp)
        held = self.leases.create(lease("db", "a"))
        redis = Resp(resp)
        self.addCleanup(redis.close)
        self.assertIsNone(redis.call("SET", "db", "x", "NX", "PX", "1000"))
        self.assertEqual(redis.call("DEL", "db"), 0)
        self.background(self.service, "acquire", "db", "--owner", "job", "--wait", "5m", "--ttl", "5m")
        harness.wait_until(lambda: int(self.service.json("describe", "db")["queue_length"]) == 1, "a waiter")
        self.leases.update(with_holder(held, ""))
        taken = self.leases.get("db")
        self.assertEqual(holder_of(taken), "holdfast:job")
        self.assertGreater(token_of(taken), token_of(held))

    def test_a_lease_appears_in_describe_the_console_metrics_and_audit(self):
        self.serve()
        self.leases.update(self.leases.create(lease("db", "pod-1")))
        holder = self.service.json("describe", "db")["holder"]
        self.assertEqual((holder["owner"], holder["metadata"]), ("pod-1", {"kind": "Kubernetes Lease"}))
        self.assertEqual(self.service.json("leader", "db")["value"], "pod-1")
        self.assertEqual(inspection.Client(self, self.service).names(elections=True), ["db"])
        self.leases.delete("db")
        with urllib.request.urlopen(f"http://{self.service.address}/metrics") as response:
            metrics = response.read().decode()
        for result in ("ACQUIRED", "RENEWED", "DELETED"):
            self.assertIn(f'holdfast_kubernetes_lease_writes_total{{result="{result}"}} 1\n', metrics)
        self.service.stop()
        lines = [line for line in harness.audit_lines(self.path("audit")) if line.get("resource") == "db"]
        self.assertEqual([(line["verb"], line.get("outcome"), line["token"]) for line in lines],
                         [("WRITE_LEASE", "ACQUIRED", "1"), ("GRANTED", None, "1"), ("DELETE_LEASE", "DELETED", "1"),
                          ("ENDED", None, "1")])

    def test_an_agent_refers_to_a_server_but_respects_the_lease(self):
        self.serve()
        self.leases.create(lease("db", "a"))
        agent = self.agent(self.service.address)
        connection = agents.Http(agent.path)
        self.addCleanup(connection.close)
        status, body = connection.get(self.leases.path + "/db")
        self.assertEqual((status, json.loads(body)["kind"]), (400, "Status"))
        self.assertIn("send the request to a Holdfast server", body)
        agent.json("acquire", "db", code=75)


class ListsAndWatches(Case):
    def test_pages_selectors_and_all_namespaces(self):
        self.serve()
        self.service.json("namespace", "create", "team")
        for number in range(5):
            self.leases.create(lease(f"l{number}", labels={"parity": str(number % 2)}))
        Leases(self.service.address, "team").create(lease("a"))
        self.assertEqual(names(self.leases.list(labelSelector="parity=1")), ["l1", "l3"])
        everywhere = Leases(self.service.address, "")
        for query, expected in (({}, ["l0 l1", "l2 l3", "l4 a"]), ({"labelSelector": "parity!=1"}, ["l0 l2", "l4 a"])):
            pages = [everywhere.list(limit=2, **query)]
            while token := pages[-1]["metadata"].get("continue"):
                pages.append(everywhere.list(limit=2, **query, **{"continue": token}))
            self.assertEqual([" ".join(names(page)) for page in pages], expected)
        self.service.json("namespace", "delete", "team")
        self.assertEqual(len(everywhere.list()["items"]), 5)

    def test_a_list_and_a_watch_span_several_queries(self):
        self.serve()
        version = self.leases.list()["metadata"]["resourceVersion"]
        expected = [self.leases.create(lease(f"l{number:03}"))["metadata"]["name"] for number in range(230)]
        self.assertEqual(names(self.leases.list()), expected)
        self.assertEqual(names(self.leases.list(limit=150)), expected[:150])
        for start in ({}, {"resourceVersion": version}):
            with self.leases.watch(**start) as events:
                self.assertEqual([summary(next(events))[1] for _ in expected], expected)

    def test_a_watch_gets_every_change_in_order_and_resumes_from_a_list(self):
        self.serve()
        self.leases.create(lease("old"))
        version = self.leases.list()["metadata"]["resourceVersion"]
        changes = [("ADDED", "db", "a"), ("MODIFIED", "db", "a"), ("MODIFIED", "db", ""), ("DELETED", "db", "")]
        with self.leases.watch() as events:
            self.assertEqual(summary(next(events)), ("ADDED", "old", ""))
            self.leases.update(with_holder(self.leases.create(lease("db", "a")), "a", leaseDurationSeconds=1))
            self.wait_free("db")
            self.leases.delete("db")
            self.assertEqual([summary(next(events)) for _ in changes], changes)
        with self.leases.watch(resourceVersion=version, timeoutSeconds=1) as events:
            self.assertEqual([summary(event) for event in events], changes)

    def test_a_watch_of_one_name_sees_a_native_lock(self):
        self.serve()
        with self.leases.watch(fieldSelector="metadata.name=db") as events:
            self.leases.create(lease("other"))
            granted = self.service.json("acquire", "db", "--owner", "cron", "--ttl", "5m")
            self.assertEqual(summary(next(events)), ("ADDED", "db", "holdfast:cron"))
            version = self.leases.list(fieldSelector="metadata.name=db")["metadata"]["resourceVersion"]
            self.service.json("release", "db", "--lease-id", granted["lease_id"])
            self.assertEqual(next(events)[0], "DELETED")
        with self.leases.watch(fieldSelector="metadata.name=db", resourceVersion=version) as events:
            self.assertEqual(next(events)[0], "DELETED")

    def test_a_watch_ends_with_a_status(self):
        self.serve()
        with self.leases.watch(resourceVersion=10**9) as events:
            self.assertEqual([(kind, status["code"], status["reason"]) for kind, status in events],
                             [("ERROR", 410, "Expired")])
        with self.leases.watch() as events:
            self.assertEqual(self.service.stop(), 0)
            self.assertEqual([(kind, status["code"]) for kind, status in events], [("ERROR", 503)])


class BadInput(Case):
    def test_a_missing_target_or_a_long_duration_is_refused(self):
        self.serve()
        Leases(self.service.address, "typo").create(lease("db", "a"), 404)
        self.leases.create(lease("db", "a", 601), 422)
        self.leases.delete("db", 404)
        self.leases.patch("db", lease("db", "a"), 404)

    def test_it_gets_a_status_and_changes_nothing(self):
        self.serve()
        stale = self.leases.create(lease("db", "a"))
        self.leases.update(stale)
        before = self.leases.list()["items"]
        for code, reason, method, rest, body, content_type in (
                (415, "UnsupportedMediaType", "PUT", "/db", stale, "text/plain"),
                (409, "Conflict", "PUT", "/db", with_holder(stale, ""), "application/json"),
                (409, "Conflict", "PUT", "/db", lease("db", "", resourceVersion="opaque"), "application/json"),
                (422, "Invalid", "PUT", "/db", lease("db", ""), "application/json"),
                (400, "BadRequest", "POST", "", kubernetes.PROTOBUF_LEASE[:-3], kubernetes.PROTOBUF),
                (400, "BadRequest", "POST", "", b'{"metadata":{"name":"\xff"}}', "application/json"),
                (400, "BadRequest", "POST", "", b'{"a":' * 10000 + b"1" + b"}" * 10000, "application/json"),
                (413, "RequestEntityTooLarge", "POST", "", b" " * 70000, "application/json"),
                (405, "MethodNotAllowed", "PATCH", "", {}, kubernetes.MERGE_PATCH),
                (422, "Invalid", "PATCH", "/db", b'[{"op":"add","path":"/kind/a","value":1}]', kubernetes.JSON_PATCH),
                (409, "Conflict", "DELETE", "/db", {"preconditions": {"resourceVersion": "0"}}, "application/json"),
                (400, "BadRequest", "DELETE", "/db?dryRun=All", None, "application/json")):
            with self.subTest(code=code, body=str(body)[:60]):
                status, failure = self.leases.call(method, rest, body, Content_Type=content_type)
                self.assertEqual((status, failure["kind"], failure["code"], failure["reason"]),
                                 (code, "Status", code, reason))
        self.assertEqual(self.leases.list()["items"], before)


class Rights(Case):
    def test_identities_are_limited_as_on_other_fronts(self):
        self.serve(*self.identities(root='role = "admin"', east="", west="", reader='role = "reader"',
                                    team='namespaces = ["team"]', app='allow = [{ prefix = "app-", verbs = "lock" }]'))

        def of(identity, namespace="default"):
            return Leases(self.service.address, namespace, inspection.token_of(identity))
        self.assertEqual(self.leases.get("db", 401)["reason"], "Unauthorized")
        self.assertEqual(self.leases.call("GET", "/apis")[0], 401)
        of("reader").create(lease("db", "pod-0"), 403)
        held = of("east").create(lease("db", "pod-0"))
        self.assertEqual(of("reader").get("db"), held)
        for limited in (of("team"), of("team", ""), of("app"), of("app", "")):
            limited.list(403)
            limited.list(403, watch="true")
        self.assertEqual(of("app").get("db", 403)["reason"], "Forbidden")
        of("app").create(lease("app-1", "a"))
        self.assertEqual(names(of("app").list(fieldSelector="metadata.name=app-1")), ["app-1"])
        # A pod of the same name in another cluster is not the holder.
        self.assertIn("another Holdfast identity", of("west").update(held, 409)["message"])
        of("west").update(with_holder(held, ""), 409)
        of("west").patch("db", held, 409)
        of("reader").patch("db", held, 403)
        of("app").patch("db", {}, 403)
        of("west").delete("db", 403)
        of("root").delete("db")
        harness.wait_audit(self.path("audit"), lambda line: (line["kind"], line.get("principal"), line.get("verb"))
                           == ("denied", "west", "DeleteLease"), "the denial")


class Restore(Case):
    def test_a_restored_holder_cannot_renew_and_nobody_leads_during_the_block(self):
        self.serve(*ageing.SETTINGS)
        first = self.leases.create(lease("db", "a"))
        facts = ageing.age(self.service)
        self.assertEqual(harness.run("backup", self.service.data_dir, self.path("backup")).code, 0)
        second = self.leases.update(with_holder(self.leases.update(with_holder(first, "")), "b"))
        self.service.stop()
        self.service.data_dir = self.path("restored")
        restored = harness.run("restore", self.path("backup"), self.service.data_dir)
        self.assertEqual(restored.code, 0, restored)
        self.service.start()
        facts.check(self.service, recovered=True)
        self.assertEqual(self.leases.get("db"), first)
        self.assertIn("restored from a backup", self.leases.update(first, 409)["message"])
        self.leases.update(second, 409)
        with self.leases.watch(resourceVersion=second["metadata"]["resourceVersion"]) as events:
            self.assertEqual(next(events)[1]["code"], 410)
        self.leases.update(with_holder(first, ""))
        self.assertIn("blocked", self.leases.update(with_holder(self.leases.get("db"), "c"), 503)["message"])
        self.service.json("namespace", "unblock", "default", "--reason", "all electors have stopped")
        self.assertGreater(token_of(self.leases.lead("db", "c")), token_of(second))


class Kubeconfig(agents.TestCase):
    def test_it_refuses_what_would_not_work(self):
        token = self.write("token", "a-token-of-sufficient-length\n")
        for words, cause in ((("--token-file", token), "without TLS"),
                             (("http://127.0.0.1:7420", "--token-file", token), "without TLS"),
                             (("127.0.0.1:7420",), "not the URL"),
                             (("--namespace", "Team"), "capital letter"),
                             (("https://127.0.0.1:7420", "--ca", self.path("missing")), "missing"),
                             (("https://127.0.0.1:7420", "--ca", token), "PEM"),
                             (("--endpoints", "unix:/run/agent.sock"), "not the URL"),
                             (("--file", token), "already exists")):
            with self.subTest(words=words):
                self.assert_error(harness.run("kubeconfig", *words, "-o", "json"), 64, contains=cause)

    def test_only_its_owner_can_read_the_file(self):
        self.assertEqual(harness.run("kubeconfig", "--file", self.path("kubeconfig")).code, 0)
        self.assertEqual(os.stat(self.path("kubeconfig")).st_mode & 0o777, 0o600)


if __name__ == "__main__":
    harness.main()
