"""A request gets the same decision and the same audit lines on every path and over every front.

Every method of the API and every Redis command is sent by each kind of identity, and under each kind of policy: to
the leader, to a standby, to an agent and to another region. The results are compared with those of gRPC at the leader.
"""

import collections
import contextlib
import itertools
import json
import os
import re
import tempfile
import unittest

from lib import api_fronts
from lib import agents
from lib import harness
from lib.cluster import Etcd

# A search covers only the domains of the region that is asked.
SEARCHES = {"Inspection.SearchLocks", "Inspection.ListWaits", "Inspection.ListSessions"}
OF_IDENTITIES = {"Identities." + name for name in (
    "AddIdentity", "SetIdentity", "RemoveIdentity", "ImportIdentity", "AddToken", "RevokeToken", "ListIdentities",
    "RevokeTokens", "ListRevokedTokens")}
# These are the methods that a path does not carry, and the error that it returns instead. The test fails if a listed
# method is carried, or if an unlisted one is not.
NOT_CARRIED = {
    "agent": ("FAILED_PRECONDITION", {
        "Admin.StepDown", "Admin.RemoveNode", "Admin.ListHotResources", "Quota.SetPool", "Quota.DropPool",
        "Quota.DescribePool", "Quota.ListPools", "Quota.Renew", "Quota.Leave", "Quota.Listen",
        "CentralQuota.SetCentralPool", "CentralQuota.DropCentralPool", "CentralQuota.DescribeCentralPool",
        "CentralQuota.ListCentralPools", "CentralQuota.SetKeyPlans", "CentralQuota.ListKeyUsage", "CentralQuota.Take",
        "Regions.DescribeRegions", "Regions.SteerRegions", "Regions.PlanMove", "Regions.AliasNamespace",
        "Inspection.WhoAmI", "Inspection.ListLeaderChanges", "Inspection.GetActivity", "Admin.Backup", *SEARCHES,
        *OF_IDENTITIES}),
    "region": ("UNAVAILABLE", {"Locks.Watch", "Elections.Observe"}),
}
# An agent keeps the sessions of its processes itself, so one that it opens leaves no line at the service.
KEPT_BY_AGENT = {"Sessions.Open"}
# These send the same request as another method, and a denial is logged under that one.
AUDITED_AS = {"Elections.Resign": "Release", "Elections.Observe": "Leader"}

# Requests are filled in by the names of their fields (`Batch.request`). These methods need other values.
SAMPLES = {
    "Locks.CheckPeriod": {"period": "60s"},
    "Admin.SetFeatureLevel": {"level": 1},
    "Admin.LiftBlock": {"name": "default"},  # a namespace of a domain has no such block
    "Admin.RemoveNode": {"name": "nobody"},
    "Identities.AddIdentity": {"name": "looker", "token_sha256": "0" * 64},
    "Identities.AddToken": {"token_sha256": "0" * 64},
    "Identities.RevokeToken": {"token_id": "0" * 12},
    "Identities.ListRevokedTokens": {"prefix": "1"},
    "Quota.SetPool": {"spec": {"limit": {"rate": 1000, "burst": 1000}, "regions": [{"name": "a"}]}},
    "CentralQuota.SetCentralPool": {"spec": {"tokens": 1000, "period_seconds": 1, "burst": 1000}},
    "CentralQuota.SetKeyPlans": {"changes": [{"key": "k"}]},
    "CentralQuota.Take": {"prices": [{"pool": "app/missing"}]},
    "Quota.Renew": {"first": True},
    "Regions.SteerRegions": {"verb": "THAW", "region": ""},
    "Regions.PlanMove": {"domain": "eu", "region": "b"},
    "Regions.AliasNamespace": {"name": "other", "target": "eu.missing"},
}
# Sent in this order. K stands for a key and S for a script, both unique to the batch.
REDIS_SAMPLES = [line.split() for line in (
    "SET K v NX PX 20000", "GET K", "MGET K", "GETRANGE K 0 0", "EXISTS K", "PEXPIRE K 20000", "EXPIRE K 20",
    "PERSIST K", "DELEX K IFEQ v", "SETNX K v", "DEL K", "MSETNX K v", "UNLINK K", "MSET K v", "PTTL K", "TTL K",
    "TYPE K", "GETDEL K", "PEXPIREAT K 1", "EXPIREAT K 1", "INCR K", "PUBLISH K m", "KEYS K",
    "EVAL S 1 K", "SCRIPT LOAD S", f"SCRIPT EXISTS {'0' * 40}", f"EVALSHA {'0' * 40} 0", "WATCH K", "MULTI",
    "EVAL S 1 K", "EXEC")]

IDENTITIES = {
    "root": 'role = "admin"',
    "team-admin": 'role = "admin"\nnamespaces = ["default", "eu.default", "redis-1", "alias"]',
    "other-admin": 'role = "admin"\nnamespaces = ["other"]',
    "user": "",
    "reader": 'role = "reader"',
    "locker": 'allow = [{ prefix = "app/", verbs = "lock" }]\nscripts = false',
    "looker": 'allow = [{ prefix = "app/", verbs = "look" }]',
    "other-locker": 'allow = [{ prefix = "other/", verbs = "lock" }]',
}
# Each is the namespace eu.NAME. The Redis databases from 1 on are their aliases, in this order.
POLICIES = {
    "default": (),
    "strict": ("--strict", "true"),
    "short": ("--protection", "fenced", "--ttl-default", "2s", "--ttl-max", "5s", "--hold-max", "5s"),
    "no-sessions": ("--sessions-per-tenant", "0"),
}
COMPARED = ("kind", "principal", "namespace", "resource", "verb", "outcome", "cause", "owner", "reason")


def token_of(name):
    return name.ljust(24, "x")


class Deployment:
    """Region a owns the domain `eu`, and has a leader, a standby and an agent. Region b has one node. One etcd
    stores both logs and the global tier."""

    def __init__(self, cleanups):
        self.cleanups = cleanups
        self.folder = cleanups.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-rights-"))
        self.api = api_fronts.Api()
        self.write_identities({**IDENTITIES, "host": "", "marker": 'namespaces = ["none"]'})
        self.etcd = Etcd(self.folder, 1)
        cleanups.callback(self.etcd.close)
        self.nodes, self.endpoints = {}, {}
        self.start_node("direct", "a")
        self.wait("direct", ("status",), lambda status: status["role"] == "leader")
        self.start_node("standby", "a")
        self.start_node("region", "b")
        for path in self.nodes:
            self.wait(path, ("region", "status"), lambda status: status["renewed"] and len(status["regions"]) == 2)
        self.create_namespaces()
        agent = agents.Agent(f"{self.folder}/agent.sock", self.nodes["direct"].address, "--token-file",
                             f"{self.folder}/host.token")
        cleanups.callback(agent.kill)
        self.endpoints["agent"] = api_fronts.Endpoint(agent.address)
        self.markers = {path: api_fronts.Http(self.api, self.endpoints[path], token_of("marker"))
                        for path in self.nodes}
        for closable in (*self.markers.values(), *(endpoint.channel for endpoint in self.endpoints.values())):
            cleanups.callback(closable.close)
        self.numbers, self.agent_sessions = itertools.count(1), set()
        self.audits = {path: cleanups.enter_context(open(f"{self.folder}/{path}.audit", "rb")) for path in self.nodes}
        self.mark()

    def write_identities(self, identities):
        with open(f"{self.folder}/server.toml", "w", encoding="utf-8") as config:
            for name, rights in identities.items():
                with open(f"{self.folder}/{name}.token", "w", encoding="utf-8") as file:
                    file.write(token_of(name))
                config.write(f'[[identity]]\nname = "{name}"\ntoken_file = "{file.name}"\n{rights}\n')

    def start_node(self, path, region):
        http, resp, peers = (f"127.0.0.1:{harness.free_port()}" for _ in range(3))
        node = self.nodes[path] = harness.Server(
            f"{self.folder}/{path}", "--config", f"{self.folder}/server.toml", "--http", http, "--resp", resp,
            "--audit-log", f"{self.folder}/{path}.audit", "--etcd", self.etcd.clients[0], "--set",
            f"etcd.prefix=/log-{region}", "--node", path, "--node-listen", peers, "--region", region, "--global",
            self.etcd.clients[0], "--set", "global.prefix=/tier", log=f"{self.folder}/{path}.log")
        self.cleanups.callback(node.kill)
        self.endpoints[path] = api_fronts.Endpoint(node.address, http, resp)

    def wait(self, path, words, condition=lambda answer: True):
        """Repeats a command as the administrator until it succeeds and its output meets the condition."""
        last = None

        def met():
            nonlocal last
            last = self.nodes[path].run(*words, "-o", "json", "--token-file", f"{self.folder}/root.token")
            assert last.code != os.EX_USAGE, last
            return last.code == 0 and condition(last.json)
        harness.wait_until(met, lambda: f"{words} at {path}: {last}", 2 * harness.DEADLINE)

    def create_namespaces(self):
        for name, options in POLICIES.items():
            self.wait("direct", ("namespace", "create", f"eu.{name}", *options))
        for database, name in enumerate(POLICIES, 1):
            for path in ("direct", "region"):
                self.wait(path, ("namespace", "alias", f"redis-{database}", f"eu.{name}"))
        for path in ("direct", "region"):
            for name in ("team-admin", "user", "looker", "host"):  # The others stay in the file.
                self.wait(path, ("identity", "import", name))
        # While this lock is held, DeleteNamespace leaves the namespace alone.
        self.wait("direct", ("acquire", "anchor", "--namespace", "eu.default", "--ttl", "10m"))

    def method(self, name):
        return next(method for method in self.api.methods if method.name == name)

    def mark(self, paths=None):
        """Writes a numbered line into the audit logs, by a request that is denied. Returns the number."""
        number = next(self.numbers)
        for path in paths or self.nodes:
            self.markers[path].call(self.method("Admin.GetNamespace"), {"name": f"mark-{number}"})
        return number

    def audit_by_mark(self):
        """Returns the lines that all nodes wrote since the last call, keyed by the next mark in their file.

        The agent opens and closes its own sessions at any time, so those lines are left out."""
        last = self.mark()
        lines = collections.defaultdict(list)
        for path, file in self.audits.items():
            number, pending = 0, []
            while number != last:
                line = self.next_line(file)
                if line.get("principal") == "marker":
                    number = int(line["namespace"].removeprefix("mark-"))
                    lines[number] += pending
                    pending = []
                elif line.get("verb") == "OPEN_SESSION" and line.get("owner", "").startswith("agent@"):
                    self.agent_sessions.add(line.get("session_fp"))
                elif line.get("verb") == "CLOSE_SESSION" and line.get("session_fp") in self.agent_sessions - {None}:
                    continue
                elif path != "standby" or line["kind"] in ("denied", "reason"):  # a standby repeats the rest
                    pending.append(line)
        return lines

    @staticmethod
    def next_line(file):
        text = bytearray()

        def complete():
            text.extend(file.readline())
            return text.endswith(b"\n")
        harness.wait_until(complete, f"the next line of {file.name}")
        return json.loads(text)


class Batch:
    """The requests of one identity over one front of one path. Each batch uses its own names, so all batches see the
    same state."""

    def __init__(self, deployment, identity, namespace, path, front):
        self.deployment, self.namespace, self.path, self.front = deployment, namespace, path, front
        self.client = api_fronts.FRONTS[front](deployment.api, deployment.endpoints[path], token_of(identity))
        self.tag = f"batch{next(deployment.numbers)}x"
        self.decisions, self.marks = {}, {}

    def request(self, message, name):
        unique = f"{self.tag}-{name.lower().replace('.', '-')}"
        values = {"namespace": self.namespace, "name": self.namespace, "resource": f"app/{unique}",
                  "pool": f"app/{unique}", "prefix": f"app/{unique}", "request_id": unique, "agent": unique,
                  "domain": self.tag, "lease_id": "1" * 32, "fencing_token": 1, "ttl": "20s", "owner": "owner",
                  "reason": "reason", "value": "value", "region": "a", "start": 1, "key": "key", "remember": "60s"}
        if name.startswith(("Quota.", "CentralQuota.")):
            values["namespace"] = "default"  # a namespace of a domain has no pools
        if "ttl" not in message.fields_by_name:  # an acquire has either a ttl or a session
            values["session_id"] = "2" * 32
        if "acquire" in message.fields_by_name:
            values["acquire"] = self.request(message.fields_by_name["acquire"].message_type, name)
        return {field: value for field, value in values.items() if field in message.fields_by_name}

    def call(self, method):
        request = self.request(method.descriptor.input_type, method.name)
        return self.client.call(method, {**request, **SAMPLES.get(method.name, {})})

    def send(self, methods, mark_each=False):
        for method in filter(self.client.has, methods):
            self.decisions[method.name] = self.call(method)
            if mark_each:
                self.marks[method.name] = self.deployment.mark([self.path])
        return self.finish()

    def send_redis(self, database):
        self.client.connection.call("SELECT", database)
        values = {"K": f"app/{self.tag}", "S": f"return redis.call('exists', KEYS[1]) -- {self.tag}"}
        for number, words in enumerate(REDIS_SAMPLES):
            reply = self.client.connection.call(*(values.get(word, word) for word in words))
            self.decisions[f"{number} {words[0]}"] = (
                self.client.code_of(reply) if isinstance(reply, Exception)
                else "OK" if "LOAD" in words or "INCR" in words else reply)
        return self.finish()

    def finish(self):
        self.marks[None] = self.deployment.mark()
        self.client.close()
        return self

    def lines(self, audit, method=None):
        """Returns the batch's audit lines in a comparable form. Leases and sessions of earlier batches end meanwhile,
        so their lines are left out."""
        lines = []
        for line in audit[self.marks[method]]:
            is_foreign = self.tag not in line.get("resource", self.tag)
            is_timer = line["kind"] == "event" and line["verb"] != "GRANTED" and line.get("cause") != "RELEASED"
            if line["kind"] == "denied" or (line.get("principal") and not is_foreign and not is_timer):
                text = " ".join(f"{field}={line[field]}" for field in COMPARED if field in line)
                lines.append(re.sub(r"redis@\S*", "redis@HOST", text.replace(self.tag, "BATCH")))
        return lines


class Case(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cleanups = contextlib.ExitStack()
        cls.addClassCleanup(cleanups.close)
        cls.deployment = Deployment(cleanups)
        cls.methods = cls.deployment.api.methods
        cls.paths_and_fronts = list(itertools.product(cls.deployment.endpoints, api_fronts.FRONTS))

    def batch(self, identity, namespace, path, front):
        return Batch(self.deployment, identity, namespace, path, front)


class Paths(Case):
    def compare_methods(self, identity, namespace):
        """Returns the decisions at the leader."""
        # A permitted StepDown would change the paths, so it is left to the last test.
        methods = [method for method in self.methods if (identity, method.name) != ("root", "Admin.StepDown")]
        reference = self.batch(identity, namespace, "direct", "grpc").send(methods, mark_each=True)
        batches = [self.batch(identity, namespace, *pair).send(methods) for pair in self.paths_and_fronts[1:]]
        audit = self.deployment.audit_by_mark()
        for name, decision in reference.decisions.items():
            verbs = re.findall(r"^kind=denied .*?verb=(\S+)", "\n".join(reference.lines(audit, name)), re.M)
            if decision == "PERMISSION_DENIED":
                self.assertEqual(verbs, [AUDITED_AS.get(name, name.split(".")[1])], f"{identity}: {name}")
        for batch in batches:
            with self.subTest(identity=identity, namespace=namespace, path=batch.path, front=batch.front):
                decisions, lines = self.expected_for(batch, reference, audit)
                self.assertEqual(batch.decisions, decisions)
                self.assertCountEqual(batch.lines(audit), lines)
        return reference.decisions

    @staticmethod
    def expected_for(batch, reference, audit):
        error, not_carried = NOT_CARRIED.get(batch.path, (None, ()))
        decisions, lines = {}, []
        for name, actual in batch.decisions.items():
            decision = reference.decisions[name]
            # A method that is not carried may still be denied first.
            if name in not_carried and not actual == decision == "PERMISSION_DENIED":
                decisions[name] = error
                continue
            is_elsewhere = batch.path == "region" and name in SEARCHES and decision == "OK"
            decisions[name] = "NOT_FOUND" if is_elsewhere else decision
            if not (batch.path == "agent" and name in KEPT_BY_AGENT and decision == "OK"):
                lines += reference.lines(audit, name)
        return decisions, lines

    def compare_redis(self, identity, database):
        reference, *batches = (self.batch(identity, None, path, "resp").send_redis(database)
                               for path in self.deployment.endpoints)
        audit = self.deployment.audit_by_mark()
        denials = [line for line in reference.lines(audit) if re.match("kind=denied .*verb=REDIS", line)]
        self.assertEqual(len(denials), list(reference.decisions.values()).count("PERMISSION_DENIED"), identity)
        for batch in batches:
            with self.subTest(identity=identity, database=database, path=batch.path):
                self.assertEqual(batch.decisions, reference.decisions)
                self.assertCountEqual(batch.lines(audit), reference.lines(audit))

    def test_the_lists_match_the_tables(self):
        listed = {*SAMPLES, *KEPT_BY_AGENT, *AUDITED_AS}.union(*(names for _, names in NOT_CARRIED.values()))
        self.assertEqual(listed - {method.name for method in self.methods}, set())
        self.assertEqual(set(self.deployment.api.redis_commands) - {words[0] for words in REDIS_SAMPLES}, set())
        stream = api_fronts.Stream(self.deployment.api, self.deployment.endpoints["direct"], "")
        operation = self.deployment.api.pool.FindMessageTypeByName("holdfast.v1.Operation")
        self.assertCountEqual(filter(None, map(stream.field_of, self.methods)),
                              [field.name for field in operation.oneofs_by_name["request"].fields])

    def test_methods_for_each_identity(self):
        decisions = {identity: self.compare_methods(identity, "eu.default") for identity in IDENTITIES}
        for method in self.methods:
            self.assertNotIn(decisions["root"].get(method.name), ("INVALID_ARGUMENT", "PERMISSION_DENIED"),
                             f"{method.name} needs an entry in SAMPLES")
            self.assertEqual(decisions["user"][method.name] == "PERMISSION_DENIED", method.admin, method.name)

    def test_methods_under_each_policy(self):
        for namespace, acquire, session in (("eu.strict", "REFUSED", "OK"), ("eu.no-sessions", "OK", "REFUSED"),
                                            ("eu.short", "INVALID_ARGUMENT", "INVALID_ARGUMENT"),
                                            ("redis-1", "OK", "OK")):
            decisions = self.compare_methods("user", namespace)
            self.assertEqual((decisions["Locks.Acquire"], decisions["Sessions.Open"]), (acquire, session), namespace)

    def test_redis_commands_for_each_identity_and_policy(self):
        for identity in IDENTITIES:
            self.compare_redis(identity, 1)
        for database in range(2, len(POLICIES) + 1):
            self.compare_redis("user", database)

    def test_a_change_of_a_namespace_names_its_administrator(self):
        batches = [self.batch("team-admin", "eu.default", path, "grpc").send(
            [self.deployment.method("Admin.SetNamespace")]) for path in self.deployment.endpoints]
        audit = self.deployment.audit_by_mark()
        for batch in batches:
            self.assertRegex("\n".join(batch.lines(audit)),
                             "principal=team-admin namespace=eu.default verb=SET_NAMESPACE", batch.path)

    def test_only_an_unlimited_administrator_removes_an_alias(self):
        for path in ("direct", "region"):
            self.deployment.wait(path, ("namespace", "alias", "alias", "eu.default"))
        self.deployment.mark()
        batches = [self.batch("team-admin", "alias", path, "grpc").send(
            [self.deployment.method("Admin.DeleteNamespace")]) for path in self.deployment.endpoints]
        audit = self.deployment.audit_by_mark()
        for batch in batches:
            self.assertEqual(batch.decisions, {"Admin.DeleteNamespace": "PERMISSION_DENIED"}, batch.path)
            self.assertRegex("\n".join(batch.lines(audit)), "^kind=denied principal=team-admin", batch.path)
            self.assertEqual(batch.lines(audit), batches[0].lines(audit), batch.path)

    # The next two tests run last because of their names. An agent goes on trying a wrong token for some seconds,
    # which would add lines to the batches of other tests.

    def test_with_a_wrong_token_nothing_is_done(self):
        for path, front in self.paths_and_fronts:
            not_carried = NOT_CARRIED["agent"][1] if path == "agent" else ()
            methods = [method for method in self.methods if method.name not in not_carried]
            batch = self.batch("nobody", "eu.default", path, front).send(methods)
            self.assertEqual(set(batch.decisions.values()), {"UNAUTHENTICATED"}, (path, front, batch.decisions))
        for path in self.deployment.endpoints:
            batch = self.batch("nobody", None, path, "resp").send_redis(1)
            for command, decision in batch.decisions.items():
                if command.split()[1] in self.deployment.api.redis_commands:
                    self.assertEqual(decision, "UNAUTHENTICATED", (path, command))
        # A connection that presents its token once is refused before it names a method.
        expected = {"Stream", "Relay", "AUTH", *(method.descriptor.name for method in self.methods)}
        lines = itertools.chain(*self.deployment.audit_by_mark().values())
        self.assertEqual({line["verb"] for line in lines if line.get("outcome") == "UNAUTHENTICATED"}, expected)

    def test_with_the_right_to_step_down(self):
        step_down = self.deployment.method("Admin.StepDown")
        for path, front in itertools.product(("agent", "standby", "region", "direct"), ("grpc", "http")):
            batch = self.batch("root", None, path, front)
            decision = harness.wait_until(
                lambda batch=batch: {batch.call(step_down)} - {"UNAVAILABLE"}, "a leader after a step-down")
            batch.client.close()
            self.assertEqual(decision, {NOT_CARRIED[path][0] if path == "agent" else "OK"}, (path, front))


if __name__ == "__main__":
    harness.main()
