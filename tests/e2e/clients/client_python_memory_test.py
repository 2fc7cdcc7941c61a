"""Compares the Python library's in-memory service with a server, for calls at and beyond the limits."""

import pathlib
import sys

from lib import harness

sys.path.insert(0, str(pathlib.Path(harness.REPOSITORY, "clients/python/src")))
import holdfast.testing  # noqa: E402

NOT_STRINGS = [42, 1.5, True, None, ["a"], [], {"a": "b"}, b"a"]
ODD_TEXTS = ["", " ", "a\n", "a\x7f", "a\x85", "a\xa0", "a\ud800", "%", "%00"]
POOL = {"pool": "api", "key": "ann"}


def texts(longest):
    return [*NOT_STRINGS, *ODD_TEXTS, "x" * longest, "x" * (longest + 1), "é" * (longest // 2 + 1)]


def fence_of(lock):
    with lock:
        return lock.fence.partition("@")[2]


def proclaim(client, value):
    with client.campaign("a") as term:
        term.proclaim(value)


def run_once(client, **options):
    return client.run_once("job", lambda *_: None, **options).ran


#: Each call gets a client and one value of its list.
CALLS = {
    "name": (lambda client, name: fence_of(client.lock(name)), [*texts(1024), "%41" * 1024, "A" * 90 + "%c2%85 "]),
    "described name": (lambda client, name: client.describe(name).name, [*texts(1024), "%c2%85%ff"]),
    "election": (lambda client, name: client.leader(name), texts(1024)),
    "observed name": (lambda client, name: client.observe(name).close(), texts(1024)),
    "prefix": (lambda client, prefix: client.watch(prefix).close(), texts(1024)),
    "exact prefix": (lambda client, prefix: client.watch(prefix, exact=True).close(), texts(1024)),
    "position": (lambda client, index: client.watch(after_index=index).close(), [1, -1, 1.5, "a"]),
    "owner": (lambda client, owner: client.lock("a", owner=owner).release(), texts(128)),
    "session's owner": (lambda client, owner: client.session(owner=owner).close(), texts(128)),
    "metadata": (lambda client, metadata: client.lock("a", metadata=metadata).release(), [
        *({"k": value} for value in texts(1023)), *({key: ""} for key in [*ODD_TEXTS, 42, "x" * 1024, "x" * 1025]),
        *(dict.fromkeys(map(str, range(count)), "") for count in (16, 17)), {"a": "x" * 512, "b": "x" * 511}]),
    "value": (lambda client, value: client.campaign("a", value).release(), texts(1024)),
    "campaign's owner": (lambda client, owner: client.campaign("a", owner=owner).release(), texts(128)),
    "proclaimed value": (proclaim, texts(1024)),
    "ttl": (lambda client, ttl: client.lock("a", ttl=ttl).release(), [0.999, 600, 600.001, 1e12]),
    "session's ttl": (lambda client, ttl: client.session(ttl=ttl).close(), [0.999, 600, 600.001]),
    "wait": (lambda client, wait: client.lock("a", wait=wait).release(), [1e-7, 3600, 3600.001, 1e12]),
    "run's key": (lambda client, key: run_once(client, key=key, remember=600), texts(256)),
    "remember": (lambda client, time: run_once(client, key=str(time), remember=time), [0.9, 1, 315360000, 315360001]),
    "period": (lambda client, per: run_once(client, per=per), [0.001, 1.5, 31622400, 31622401]),
    "time zone": (lambda client, zone: run_once(client, per="month", time_zone=zone),
                  ["UTC", "utc", "Europe", "Europe/Atlantis", "localtime", "posix/UTC", "/UTC", "A\0", "A" * 300]),
    "pool": (lambda client, pool: client.allow(pool, "ann").allowed, [*texts(255), "API", "a//b", "other"]),
    "bucket's key": (lambda client, key: client.allow("api", key).allowed, texts(255)),
    "cost": (lambda client, cost: client.allow(**POOL, cost=cost).allowed, [*NOT_STRINGS, "1", -1, 0, 1001, 1e13]),
    "charge": (lambda client, cost: client.allow("api", "bob", cost=cost, action="charge").allowed, [1001, 1e12, 1e13]),
    "action": (lambda client, action: client.allow(**POOL, action=action).allowed, [*NOT_STRINGS, "", "TAKE"]),
    "waiting action": (lambda client, action: client.allow(**POOL, action=action, wait=1).allowed,
                       ["take", "check", "charge", "refund", "reset"]),
    "window's action": (lambda client, action: client.allow(**POOL, action=action, window=60).allowed,
                        ["take", "refund"]),
    "window": (lambda client, window: client.allow(**POOL, action="refund", window=window).allowed,
               [*NOT_STRINGS, "60", -1]),
    "turn": (lambda client, wait: client.allow(**POOL, wait=wait).allowed, [86400, 86401]),
    "prices": (lambda client, count: client.allow_all([holdfast.Price(**POOL)] * count).allowed, [256, 257]),
}


def outcome(call, *arguments):
    try:
        return call(*arguments)
    except holdfast.HoldfastError as error:
        return error.code, error.field


class Limits(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.service = self.server()
        self.memory = self.enterContext(holdfast.testing.MemoryService())

    def compare(self, label, call, value, **options):
        with holdfast.Client(self.service.address, **options) as real, self.memory.client(**options) as model:
            with self.subTest(f"{label}: {value!r:.50}"):
                self.assertEqual(outcome(call, model, value), outcome(call, real, value))

    def test_calls_have_the_same_outcome(self):
        self.service.json("quota", "create", "api", "--mode", "central", "--per-key", "--allow-refund", "--rate",
                          "1000/s", "--burst", "1000", "--timeout", "10s")
        self.memory.set_pool("api", 1000)
        for label, (call, values) in CALLS.items():
            for value in values:
                self.compare(label, call, value)

    def test_invalid_namespaces_are_refused(self):
        for namespace in "Shop", "-a", "a_b", "a.b.c", "a" * 64:
            for label, value in ("name", "a"), ("session's owner", "a"), ("prefix", "a"), ("pool", "api"):
                self.compare(f"{label} in {namespace}", CALLS[label][0], value, namespace=namespace)


if __name__ == "__main__":
    harness.main()
