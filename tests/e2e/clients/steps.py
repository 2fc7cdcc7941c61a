"""Carries out the steps of one conformance scenario. clients/conformance/README.md describes them."""

import os
import signal
import time
from typing import Any

from lib import harness

# How long a client may take to clean up in the background. Scenarios about that use much longer TTLs.
CLEANUP_SECONDS = 15
# The runtimes of Go and gRPC start a few threads by themselves.
THREADS_MAX = 40


def expand(value: Any) -> Any:
    """Replaces each table with the keys `repeat` and `times` by the text that it stands for."""
    if not isinstance(value, dict):
        return value
    if value.keys() == {"repeat", "times"}:
        return value["repeat"] * value["times"]
    return {key: expand(each) for key, each in value.items()}


def matches(value, wanted):
    """A list allows any of its values. A table has the `start` of a text, or the `min` and `max` of a number."""
    if not isinstance(wanted, dict):
        return value in (wanted if isinstance(wanted, list) else [wanted])
    return str(value).startswith(wanted["start"]) if "start" in wanted else wanted["min"] <= value <= wanted["max"]


def check_fields(actual, expected):
    """A missing field counts as false, so an error must be expected. Of a `message`, only a part is expected."""
    expected = {"error": False, **expected}
    part = expected.pop("message", "")
    assert part in actual.get("message", ""), f"expected {part!r} in the message of {actual}"
    for field, wanted in expected.items():
        assert matches(actual.get(field, False), wanted), f"expected {field} = {wanted!r} in {actual}"


class Steps:
    """A step is a table. Its first key selects the method `step_KEY`, which gets that key's value and the others."""

    def __init__(self, deployment, driver):
        self.deployment, self.driver, self.rival = deployment, driver, deployment.attach(driver)
        self.pending = {}  # The IDs of started commands, by handle.
        self.counts = {}
        self.names = set()  # Of all locks that the steps have mentioned.

    def run(self, step):
        step = expand(step)
        (kind, value), *others = step.items()
        items = step.get("names", [step] if "name" in step else [])
        self.names.update(item if isinstance(item, str) else item["name"] for item in items)
        getattr(self, "step_" + kind)(value, **dict(others))

    def step_call(self, op, expect=None, within=None, **fields):
        sent = time.monotonic()
        response = self.driver.response(self.driver.send({"op": op, **fields}))
        check_fields(response, expect or {})
        assert response["received"] - sent >= response.get("waited", 0), f"the call ended before its turn: {response}"
        assert within is None or response["received"] - sent < within, f"the call took more than {within} s: {response}"

    def step_poll(self, op, expect, **fields):
        def is_expected():
            response = self.driver.response(self.driver.send({"op": op, **fields}))
            return all(matches(response.get(field, False), wanted) for field, wanted in expect.items())
        harness.wait_until(is_expected, f"a response with {expect}")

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
        self.step_call("check", handle=handle, expect={"held": False})
        loss = self.driver.take_event(handle)
        check_fields(loss, {"event": "lost", **fields})
        late = loss["received"] - granted
        assert late < 0 or not self.deployment.has_ordered_output, f"the loss was reported {late:.3f} s after the grant"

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

    def step_pool(self, name, per_day, burst):
        self.deployment.create_pool(name, per_day, burst)

    def step_advance(self, seconds):
        self.deployment.advance(seconds)

    def step_until(self, name, **expected):
        def state():
            actual = self.deployment.describe(name)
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

    def step_start_many(self, count, **fields):
        for number in range(count):
            self.step_start("lock", handle=f"many{number}", **fields)

    def step_finish_many(self, count):
        handles = {self.pending.pop(f"many{number}"): f"many{number}" for number in range(count)}
        while handles:
            response = self.driver.response(*handles)
            check_fields(response, {})
            self.step_call("release", handle=handles.pop(response["id"]))

    def step_compare_slots(self, count: int, name: str) -> None:
        def call(op: str, **fields: Any) -> dict[str, Any]:
            return self.driver.result(self.driver.send({"op": op, **fields}))
        holds = [call("lock", handle=f"slot{slot}", name=name, ttl=60, limit=count) for slot in range(count)]
        for slot in range(count):
            call("release", handle=f"slot{slot}")
        token = call("lock", handle="all slots", name=name, ttl=60, wait=30)["token"]
        fences = [f"{token}@{hold['slot_fence'].partition('@')[2]}" for hold in holds]
        self.step_call("slot_fences", handle="all slots", count=count, expect={"fences": [fences]})
        call("release", handle="all slots")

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
            return self.deployment.locks_in_use(self.names)
        harness.wait_until(lambda: not locks(), lambda: f"no lock is left behind: {locks()}", CLEANUP_SECONDS)
        losses = [event for event in self.driver.events_left() if event["event"] == "lost"]
        assert not losses, f"a loss was reported twice, or without a reason: {losses}"
        if self.driver.process.poll() != -signal.SIGKILL:
            assert self.driver.finish() == 0, "the driver did not exit with 0"
