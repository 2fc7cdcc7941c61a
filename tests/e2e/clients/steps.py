"""Carries out the steps of one conformance scenario. clients/conformance/README.md describes them."""

import concurrent.futures
import os
import signal
import time
import uuid

from lib import harness

# How long a client may take to clean up in the background. Scenarios about that use much longer TTLs.
CLEANUP_SECONDS = 15
# The runtimes of Go and gRPC start a few threads by themselves.
THREADS_MAX = 40


class Rival:
    """Another client that competes for locks. It never renews them."""

    def __init__(self, deployment):
        self.deployment = deployment
        self.threads = concurrent.futures.ThreadPoolExecutor()
        self.grants = {}  # Futures by the name of the lock.

    def _acquire(self, name):
        def attempt():
            response = self.deployment.post("/v1/locks/acquire", resource=name, owner="rival", wait="30s",
                                            request_id=uuid.uuid4().hex)
            assert "granted" in response or response["refused"]["code"] == "GRANTS_BLOCKED", response
            return response.get("granted")
        grant = {**harness.wait_until(attempt, f"the rival is granted {name}"), "received": time.monotonic()}
        if grant["provisional"]:
            self.deployment.post("/v1/locks/renew", resource=name, lease_id=grant["lease_id"])
        return grant

    def wait(self, name):
        self.grants[name] = self.threads.submit(self._acquire, name)

    def granted(self, name):
        return self.grants[name].result(harness.DEADLINE)

    def acquire(self, name):
        self.wait(name)
        self.granted(name)

    def release(self, name):
        self.deployment.post("/v1/locks/release", resource=name, lease_id=self.granted(name)["lease_id"])
        del self.grants[name]


def check_fields(actual, expected):
    """A list in `expected` allows any of its values. A missing field counts as false, so an error must be expected."""
    for field, wanted in {"error": False, **expected}.items():
        allowed = wanted if isinstance(wanted, list) else [wanted]
        assert actual.get(field, False) in allowed, f"expected {field} = {wanted!r} in {actual}"


class Steps:
    """A step is a table. Its first key selects the method `step_KEY`, which gets that key's value and the others."""

    def __init__(self, deployment, driver):
        self.deployment, self.driver, self.rival = deployment, driver, Rival(deployment)
        self.pending = {}  # The IDs of started commands, by handle.
        self.counts = {}

    def run(self, step):
        (kind, value), *others = step.items()
        getattr(self, "step_" + kind)(value, **dict(others))

    def step_call(self, op, expect=None, **fields):
        check_fields(self.driver.response(self.driver.send({"op": op, **fields})), expect or {})

    def step_start(self, op, **fields):
        self.pending[fields.get("handle", op)] = self.driver.send({"op": op, **fields})

    def step_finish(self, handle, expect=None, or_release=False):
        response = self.driver.response(self.pending.pop(handle))
        if or_release and "error" not in response:
            self.step_call("release", handle=handle)
        else:
            check_fields(response, expect or {})

    def step_event(self, event, handle, skip_others=False, **fields):
        expected = {"event": event, **fields}
        actual = self.driver.take_event(handle)
        while skip_others and any(actual.get(field) != value for field, value in expected.items()):
            actual = self.driver.take_event(handle)
        check_fields(actual, expected)

    def step_lost(self, handle, before_grant_of, **fields):
        granted = self.rival.granted(before_grant_of)["received"]
        loss = self.driver.take_event(handle)
        check_fields(loss, {"event": "lost", **fields})
        assert loss["received"] < granted, f"the loss was reported {loss['received'] - granted:.3f} s after the grant"
        self.step_call("check", handle=handle, expect={"held": False})

    def step_follows(self, handle, name):
        def delivered():
            self.rival.acquire(name)
            self.rival.release(name)
            return any(event["handle"] == handle and event.get("name") == name for event in self.driver.events_left())
        harness.wait_until(delivered, f"the watch {handle} delivers a change of {name}")

    def step_rival(self, action, name):
        getattr(self.rival, action)(name)

    def step_fault(self, fault, **arguments):
        getattr(self.deployment, "fault_" + fault)(**arguments)

    def step_cli(self, words):
        self.deployment.cli(*words)

    def step_until(self, name, **expected):
        def state():
            lock = self.deployment.post("/v1/locks/describe", resource=name)
            holder = lock.get("holder", {})
            actual = {"held": lock["state"] == "TAKEN", "queue_length": lock["queue_length"], "value": lock["value"],
                      "token": int(holder.get("fencing_token", 0)), "provisional": holder.get("provisional")}
            return {field: actual[field] for field in expected}
        harness.wait_until(lambda: state() == expected, lambda: f"{name} is {expected}, not {state()}", CLEANUP_SECONDS)

    def step_mark(self, verb):
        self.counts[verb] = self.deployment.count(verb)

    def step_count(self, verb, at_least=0, at_most=None):
        def since_mark():
            return self.deployment.count(verb) - self.counts.get(verb, 0)
        harness.wait_until(lambda: since_mark() >= at_least, f"{at_least} requests of the kind {verb}")
        assert at_most is None or since_mark() <= at_most, f"the server got {since_mark()} requests of the kind {verb}"

    def step_driver(self, action):
        process = self.driver.process
        if action == "resume":
            os.waitid(os.P_PID, process.pid, os.WSTOPPED)
            process.send_signal(signal.SIGCONT)
        else:
            assert action == "kill", action
            process.kill()
            process.wait()

    def step_lock_many(self, count, session):
        for number in range(count):
            self.step_call("lock", handle=f"many{number}", name=f"many/{number}", session=session)
        assert self.driver.thread_count() <= THREADS_MAX, f"the driver has {self.driver.thread_count()} threads"

    def step_clock(self, _counts):
        before = time.clock_gettime(time.CLOCK_BOOTTIME)
        now = self.driver.response(self.driver.send({"op": "clock"}))["now"] - self.deployment.SUSPENDED_SECONDS
        assert before - 2 < now < time.clock_gettime(time.CLOCK_BOOTTIME) + 2, "the clock does not count suspended time"

    def check_end(self):
        """What must be true after every scenario. The driver still runs, so closing its client cannot hide a lock."""
        assert not self.pending, f"the scenario did not finish {self.pending}"
        for name in list(self.rival.grants):
            self.rival.release(name)

        def locks():
            return self.deployment.post("/v1/locks/list", page_size=5)["items"]
        harness.wait_until(lambda: not locks(), lambda: f"no lock is left behind: {locks()}", CLEANUP_SECONDS)
        losses = [event for event in self.driver.events_left() if event["event"] == "lost"]
        assert not losses, f"a loss was reported twice, or without a reason: {losses}"
        if self.driver.process.poll() != -signal.SIGKILL:
            assert self.driver.finish() == 0, "the driver did not exit with 0"
