"""Tests that removing a token ends what it has opened, in every protocol and through an agent, but no lock."""

import http.client
import json
import signal

from lib import agents, harness
from lib.resp import Resp
from locks.security_test import Secured, bearer, token

LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
OLD, NEW = token("old"), token("new")


class Revocation(Secured):
    def setUp(self):
        super().setUp()
        tokens = self.write("app.tokens", f"{OLD}\n{NEW}\n")
        self.holdfast = self.serve(self.identity("app", f"token_file = '{tokens}'"), self.identity("other"))

    def revoke(self):
        self.write("app.tokens", NEW + "\n")
        self.holdfast.process.send_signal(signal.SIGHUP)
        self.until_unknown(self.holdfast, OLD)

    def request(self, secret, path, body=None):
        connection = http.client.HTTPConnection(self.holdfast.address, timeout=harness.DEADLINE)
        self.addCleanup(connection.close)
        connection.request("GET" if body is None else "POST", path, body and json.dumps(body), bearer(secret))
        return connection

    def stream(self, secret, path):
        response = self.enterContext(self.request(secret, path).getresponse())
        self.assertEqual(response.status, 200, path)
        return response

    def wait_for_waiters(self, count):
        harness.wait_until(lambda: f"holdfast_waiters {count}\n".encode() in self.stream(NEW, "/metrics").read(),
                           f"{count} waiters")

    def watch(self, address, secret):
        """Starts `holdfast watch`, and returns when it has printed an event."""
        call = harness.Background(["watch", "--endpoints", address], env=self.with_token(secret))
        self.addCleanup(call.close)
        names = (f"probe-{id(call)}-{number}" for number in range(10_000))
        harness.wait_until(lambda: self.http(NEW, "/v1/locks/acquire", {"resource": next(names)}) and any(
            "probe" in line for line in call.lines), "the watch has begun")
        return call

    def test_http_streams_and_waits_end(self):
        lease = {"metadata": {"name": "lease"}, "spec": {}}
        self.assertEqual(self.request(NEW, LEASES, lease).getresponse().status, 201)
        self.assertEqual(self.http(NEW, "/v1/locks/acquire", {"resource": "job", "ttl": "60s"}), 200)
        streams = [self.stream(OLD, path) for path in (
            "/v1/locks/watch", "/v1/elections/observe?resource=leader", LEASES + "?watch=true")]
        kept = self.stream(NEW, "/v1/locks/watch?prefix=later")
        waiting = self.request(OLD, "/v1/locks/acquire", {"resource": "job", "wait": "60s"})
        self.wait_for_waiters(1)
        self.revoke()
        for response in (*streams, waiting.getresponse()):
            self.assertIn(b"the token of this call was revoked", response.read())
        self.assertEqual(self.http(NEW, "/v1/locks/acquire", {"resource": "later"}), 200)
        self.assertTrue(any(b"later" in line for line in kept), "the watch of the other token goes on")

    def test_grpc_watches_and_waits_end_also_at_an_agent(self):
        agent = agents.Agent(self.path("agent.sock"), self.holdfast.address, "--token-file",
                             self.with_token(NEW)["HOLDFAST_TOKEN_FILE"])
        self.addCleanup(agent.kill)
        self.assertEqual(self.http(NEW, "/v1/locks/acquire", {"resource": "job", "ttl": "60s"}), 200)
        calls = [self.watch(self.holdfast.address, OLD), self.watch(agent.address, OLD),
                 self.background(self.holdfast, "acquire", "job", "--wait", "60s", env=self.with_token(OLD))]
        self.wait_for_waiters(1)
        self.revoke()
        # The outcome of the acquire is unknown, because it may have been granted meanwhile.
        self.assertEqual([call.wait().code for call in calls], [77, 77, 74])

    def test_a_client_that_has_the_new_token_keeps_its_place(self):
        holder = self.resp(NEW)
        lease = holder.outcome("HOLDFAST.ACQUIRE", "job", "TTL", 60_000)["lease_id"]
        waiter = self.background(self.holdfast, "acquire", "job", "--wait", "60s",
                                 env={"HOLDFAST_TOKEN_FILE": self.write("client", OLD)})
        self.wait_for_waiters(1)
        self.write("client", NEW)
        self.revoke()
        holder.call("HOLDFAST.RELEASE", "job", lease)
        self.assertEqual(waiter.wait().code, 0)

    def test_resp_needs_a_new_auth_and_keeps_its_locks(self):
        holder, waiter, watcher, subscriber, other = (self.resp(secret, 3) for secret in (OLD, OLD, OLD, OLD, NEW))
        lease = holder.outcome("HOLDFAST.ACQUIRE", "job", "TTL", 60_000)["lease_id"]
        waiter.call("HOLDFAST.ACQUIRE", "job", "WAIT", 60_000, "ASYNC")
        waiter.send("HOLDFAST.ACQUIRE", "job", "WAIT", 60_000)
        self.wait_for_waiters(2)
        self.assertIn("watch", watcher.call("HOLDFAST.WATCH", "PREFIX", "quiet"))
        subscriber.send("SUBSCRIBE", "channel")
        subscriber.push()
        self.revoke()
        self.assertRegex(str(waiter.reply()), "^NOAUTH .*revoked")
        self.assertRegex(str(waiter.push()[2]), "^NOAUTH .*revoked")
        self.assertRaises(EOFError, watcher.push)
        self.assertRaises(EOFError, subscriber.push)
        for words in (("HOLDFAST.ACQUIRE", "more"), ("SET", "key", "value", "NX", "PX", 1000)):
            self.assertRegex(str(holder.call(*words)), "^NOAUTH")
        self.assertEqual(other.call("PING"), "PONG")
        self.assertEqual(holder.call("AUTH", NEW), "OK")
        self.assertEqual(holder.outcome("HOLDFAST.RENEW", "job", lease)["outcome"], "RENEWED")

    def test_resp_watches_and_waits_end_although_the_client_has_become_another_identity(self):
        watcher, waiter, rotated = (self.resp(OLD, 3) for _ in range(3))
        self.assertEqual(self.http(NEW, "/v1/locks/acquire", {"resource": "job", "ttl": "60s"}), 200)
        waiter.call("HOLDFAST.ACQUIRE", "job", "WAIT", 60_000, "ASYNC")
        self.wait_for_waiters(1)
        for client in (watcher, rotated):
            self.assertIn("watch", client.call("HOLDFAST.WATCH", "PREFIX", "later"))
        for client, secret in ((watcher, token("other")), (waiter, token("other")), (rotated, NEW)):
            self.assertEqual(client.call("AUTH", secret), "OK")
        self.revoke()
        self.assertEqual(self.http(NEW, "/v1/locks/acquire", {"resource": "later"}), 200)
        self.assertIn("later", str(rotated.push()))
        self.assertRaises(EOFError, watcher.push)
        self.assertIn("revoked", str(waiter.push()[2]))

    def test_a_resp_watch_at_an_agent_ends(self):
        agent = agents.Agent(self.path("agent.sock"), self.holdfast.address)
        self.addCleanup(agent.kill)
        watcher = Resp(agent.address, 3)
        self.addCleanup(watcher.close)
        watcher.call("AUTH", OLD)
        self.assertIn("watch", watcher.call("HOLDFAST.WATCH", "PREFIX", "quiet"))
        self.revoke()
        with self.assertRaises(EOFError):
            while True:
                self.assertIn("gap", str(watcher.push()).lower())


if __name__ == "__main__":
    harness.main()
