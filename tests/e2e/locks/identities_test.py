"""Tests `holdfast identity` and its API on a single server, with tokens and with client certificates."""

import contextlib
import http.client
import json
import pathlib
import re
import shutil
import signal

from lib import agents, ageing, harness, resp_tls
from locks import revocation_test
from locks.security_test import Secured, bearer, sha256, token

ROOT = token("root")


class WithAdmin(Secured):
    def start(self, *identities, words=()):
        self.holdfast = self.serve(self.identity("root", "role = 'admin'"), *identities, words=words)
        self.admin_env = self.with_token(ROOT)

    def admin(self, *words, code=0):
        return self.holdfast.json(*words, code=code, env=self.admin_env)

    def refused(self, text, *words):
        self.assertIn(text, self.admin("identity", *words, code=64)["error"]["message"])

    def add(self, name, *words):
        """Returns the token of the new identity."""
        self.admin("identity", "add", name, "--out", self.path(name), *words)
        return self.token_in(name)

    def token_in(self, name):
        return pathlib.Path(self.path(name), "token").read_text().strip()

    def text_of(self, secret, path, body=None):
        with contextlib.closing(http.client.HTTPConnection(self.holdfast.address)) as connection:
            connection.request("POST" if body else "GET", path, body and json.dumps(body), bearer(secret))
            return connection.getresponse().read().decode()


class Commands(WithAdmin):
    def test_the_life_of_an_identity_is_audited(self):
        self.start(words=("--audit-log", self.path("audit")))
        self.admin("namespace", "create", "payments")
        first = self.add("billing", "--namespaces", "payments", "--reason", "ticket 7")
        self.assertEqual(self.add("billing", "--namespaces", "payments"), first)
        self.assertEqual(pathlib.Path(self.path("billing/token")).stat().st_mode & 0o777, 0o600)
        copy = shutil.copytree(self.path("billing"), self.path("else where"))

        def acquire(name, namespace="payments", profile=copy):
            return harness.run("acquire", name, "-n", namespace, "--profile", profile).code
        self.assertEqual([acquire("a"), acquire("a", "default")], [0, 77])
        self.admin("identity", "set", "billing", "--allow", "invoices/")
        self.assertEqual([acquire("invoices/1"), acquire("b"), acquire("invoices/1", "default")], [0, 77, 77])
        rotated = self.admin("identity", "rotate", "billing", "--out", self.path("billing"))
        second = self.token_in("billing")
        self.assertEqual([each["id"] for each in rotated["tokens"]], [sha256(first)[:12], sha256(second)[:12]])
        self.assertEqual(acquire("invoices/2"), 0)
        self.admin("identity", "revoke", "billing", sha256(first))
        self.assertEqual([acquire("invoices/3"), acquire("invoices/3", profile=self.path("billing"))], [77, 0])
        self.refused("other rights", "add", "billing", "--out", self.path("billing"), "--role", "admin")
        self.admin("identity", "remove", "billing")
        lines = harness.wait_audit(self.path("audit"), lambda line: line.get("outcome") == "CHANGED", "changes", 5)
        self.assertEqual([(line["principal"], line["resource"], line["verb"]) for line in lines], [
            ("root", "billing", verb)
            for verb in ("ADD_IDENTITY", "SET_IDENTITY", "ADD_TOKEN", "REVOKE_TOKEN", "REMOVE_IDENTITY")])
        self.assertEqual((lines[0]["reason"], lines[1]["change"]), ("ticket 7", "allow=lock:invoices/"))
        runbook = pathlib.Path(harness.REPOSITORY, "docs/operating/backup.md").read_text()
        to_repeat = re.search(r"`zgrep -hE '(.+)' audit.jsonl\*`", runbook)[1]
        self.assertEqual([json.loads(line) for line in pathlib.Path(self.path("audit")).read_text().splitlines()
                          if re.search(to_repeat, line)], lines)
        self.holdfast.restart()
        self.assertEqual(self.http(second, "/v1/status"), 401)
        self.refused("was revoked", "add", "billing", "--out", self.path("billing"))
        self.assertEqual([(row["name"], row["source"]) for row in self.admin("identity", "list")["identities"]],
                         [("root", "file")])

    def test_automation_repeats_a_declaration_without_harm(self):
        self.start(words=("--audit-log", self.path("audit")))
        declared = {"name": "shop", "token": token("shop"), "namespaces": ["default"], "update": True}
        self.assertEqual([json.loads(self.text_of(ROOT, "/v1/identities/add", declared))["changed"] for _ in "12"],
                         [True, False])
        self.assertEqual(self.http(token("shop"), "/v1/status"), 200)
        self.assertEqual(self.http("sha256:" + sha256(token("shop")), "/v1/status"), 401)
        self.admin("identity", "revoke", "shop", sha256(token("shop"))[:12])
        self.assertEqual(self.http(ROOT, "/v1/identities/add", declared), 409)
        self.assertEqual(self.http(token("shop"), "/v1/status"), 401)
        self.holdfast.stop()
        for path in filter(pathlib.Path.is_file, pathlib.Path(self.folder).rglob("*")):
            self.assertFalse(token("shop").encode() in path.read_bytes(), path)

    def test_an_interrupted_command_is_repeated_with_the_same_token(self):
        self.start()
        self.holdfast.kill()
        self.admin("identity", "add", "app", "--out", self.path("app"), "--timeout", "100ms", code=69)
        pending = pathlib.Path(self.path("app/token.pending")).read_text().strip()
        self.holdfast.start()
        self.assertEqual(self.http(ROOT, "/v1/identities/add", {"name": "app", "token": pending}), 200)
        self.assertEqual(self.add("app"), pending)

    def test_mistakes_give_no_access_and_leave_no_folder(self):
        self.start(self.identity("team", "role = 'admin'", "namespaces = ['default']"))
        out = ("--out", self.path("out"))
        for text, *words in (("namespace", "--namespaces", ""), ("prefix is empty", "--allow", ""),
                             ("--namespaces", "-n", "payments"), ("needs a token", "--no-token"),
                             ("no effect", "--role", "admin", "--allow", "a/"),
                             ("configuration file", "--token-from", self.admin_env["HOLDFAST_TOKEN_FILE"])):
            self.refused(text, "add", "app", *out, *words)
        self.refused("identity import", "add", "team", *out)
        self.refused("not valid", "add", "anonymous", *out)
        self.refused("has not written it", "add", "app", "--out", self.folder)
        self.refused("no identity", "remove", "app")
        self.refused("no identity", "import", "app")
        self.refused("last administrator", "import", "root")
        self.assertEqual(self.http(token("team"), "/v1/identities/add", {"name": "a", "token": token("a")}), 403)
        self.assertEqual(self.http(token("team"), "/v1/identities"), 403)
        self.assertFalse(pathlib.Path(out[1]).exists())

    def test_only_the_configuration_turns_authentication_on(self):
        self.holdfast, self.admin_env = self.server(), {}
        self.refused("turns authentication on", "add", "app", "--out", self.path("app"))

    def test_an_import_keeps_tokens_rights_and_locks(self):
        lines = self.write("lines", f"{token('one')}\nsha256:{sha256(token('two'))}\n")
        self.start(self.identity("app", f"token_file = '{lines}'", "allow = { prefix = 'a b/' }"))
        holder = self.resp(token("one"))
        self.assertEqual(holder.call("SET", "a b/1", "mine", "NX", "PX", 60_000), "OK")
        self.admin("identity", "import", "app")
        self.assertEqual(holder.call("PEXPIRE", "a b/1", 60_000), 1)
        self.assertEqual([self.http(token("two"), "/v1/locks/acquire", {"resource": name}) for name in ("a b/2", "c")],
                         [200, 403])
        self.admin("identity", "revoke", "app", sha256(token("one")))
        self.holdfast.restart()
        self.assertFalse(self.admin("identity", "import", "app")["changed"])
        self.assertEqual(self.http(token("one"), "/v1/status"), 401)
        self.assertFalse(self.admin("status")["node_alarms"])
        self.write("lines", token("three"))
        self.holdfast.process.send_signal(signal.SIGHUP)
        harness.wait_until(lambda: "IDENTITY_IGNORED" in self.text_of(ROOT, "/v1/status"), "the alarm")
        self.assertEqual(self.http(token("three"), "/v1/status"), 401)

    def test_a_restore_says_that_a_revocation_which_no_backup_knows_is_undone(self):
        self.start(words=ageing.SETTINGS)
        secret = self.add("app")
        ageing.age(ageing.Access([self.holdfast.address], self.holdfast.logged, token=ROOT))
        self.admin("backup", self.path("backup"))
        self.admin("identity", "revoke", "app", sha256(secret))
        self.holdfast.stop()
        shutil.rmtree(self.holdfast.data_dir)
        for words in (("restore", self.path("backup")), ("recover",)):
            answer = harness.run(*words, self.holdfast.data_dir, "-o", "json").json
            self.assertIn(f"after {answer['known_until']} may be missing", answer["access"])
            self.assertIn({"name": "app", "role": "user", "token_ids": sha256(secret)[:12]}, answer["identities"])
        self.holdfast.start()
        self.assertEqual(self.http(secret, "/v1/status"), 200)
        self.admin("identity", "revoke", "app", sha256(secret))
        self.assertEqual(self.http(secret, "/v1/status"), 401)

    def test_metrics_show_only_the_pools_that_the_api_shows(self):
        self.start()
        self.admin("quota", "create", "customers/globex", "--per-key", "--limit", "100/month")
        self.admin("quota", "take", "customers/globex", "key")
        for number, (sees, *limit) in enumerate(((True, "--allow-read", "customers/"), (False, "--allow", "other/"),
                                                 (True, "--namespaces", "default"), (False, "--namespaces", "other"))):
            metrics = self.text_of(self.add(f"app{number}", *limit), "/metrics")
            self.assertIn("holdfast_holds", metrics)
            self.assertEqual("globex" in metrics, sees, limit)


class Revocation(WithAdmin, revocation_test.Revocation):
    """Runs the tests of a token file with an identity in the log."""

    def setUp(self):
        Secured.setUp(self)
        self.start(self.identity("other"))
        for path, secret in (("add", revocation_test.OLD), ("add-token", revocation_test.NEW)):
            self.assertEqual(self.http(ROOT, "/v1/identities/" + path, {"name": "app", "token": secret}), 200)

    def revoke(self):
        self.admin("identity", "revoke", "app", sha256(revocation_test.OLD))

    def test_changed_rights_reach_open_connections_and_agents(self):
        secret = revocation_test.NEW
        agent = agents.Agent(self.path("agent.sock"), self.holdfast.address)
        self.addCleanup(agent.kill)
        watches = [self.watch(address, secret) for address in (self.holdfast.address, agent.address)]
        stream, redis = self.stream(secret, "/v1/locks/watch"), self.resp(secret)

        def at_agent():
            return harness.run("lock", "job", "--endpoints", agent.address, "--", "true",
                               env=self.with_token(secret)).code
        self.assertEqual(at_agent(), 0)
        self.admin("identity", "set", "app", "--allow", "mine/")
        self.assertIn(b"its rights have changed", stream.read())
        self.assertEqual([call.wait().code for call in watches], [77, 77])
        self.assertRegex(str(redis.call("SET", "other", "v", "NX", "PX", 1000)), "^NOPERM")
        self.assertEqual(redis.call("SET", "mine/1", "v", "NX", "PX", 1000), "OK")
        self.assertEqual(at_agent(), 77)
        self.admin("identity", "set", "app", "--allow-all")
        self.assertEqual(at_agent(), 0)
        self.watch(agent.address, secret)


class Certificates(WithAdmin, resp_tls.TestCase):
    def start_with_certificates(self, *words):
        for name in ("root", "till"):
            self.certificate(name, "/CN=" + name, "extendedKeyUsage=clientAuth")
        self.start(words=("--resp-tls", *self.tls_settings(), self.client_ca_setting(), *words))
        self.admin_env = self.env_of("root")

    def env_of(self, name):
        return {"HOLDFAST_CA": self.path("ca.pem"), "HOLDFAST_CERT": self.path(name + ".pem"),
                "HOLDFAST_KEY": self.path(name + ".key")}

    def test_a_removed_name_stays_denied(self):
        self.start_with_certificates("--set", "tls.require_identity=false")
        redis = self.connect(self.context("till"))
        self.assertIsNone(redis.call("GET", "a"))
        self.admin("identity", "add", "till", "--no-token", "--allow", "b", "--out", self.path("till"))
        self.assertRegex(str(redis.call("GET", "a")), "^NOPERM")
        self.assertEqual(harness.run("acquire", "b", "--profile", self.path("till"), env=self.env_of("till")).code, 0)
        self.admin("identity", "remove", "till")
        self.assertRegex(str(redis.call("GET", "b")), "^NOAUTH")
        self.holdfast.restart()
        self.assertIn("was removed", self.holdfast.json("status", env=self.env_of("till"), code=77)["error"]["message"])

    def test_an_unknown_name_is_refused_until_it_is_added(self):
        self.start_with_certificates()
        redis = self.connect(self.context("till"))
        self.assertRegex(str(redis.call("GET", "a")), "^NOAUTH")
        self.admin("identity", "add", "till", "--no-token", "--out", self.path("till"))
        self.assertIsNone(redis.call("GET", "a"))


if __name__ == "__main__":
    harness.main()
