"""Answers the requests of the HTTP API from the models, for any number of threads and tasks."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterator
from typing import Callable

from .._cancellation import Cancellation
from .._errors import Unavailable, Unsupported
from .._sse import Event
from .._steps import Sleep, Step
from .._time import now
from .._transport import Response
from ._buckets import Pool, allow
from ._checks import check_namespace, escaped, escaped_prefix, invalid
from ._locks import Claim, Json, Locks, key_of
from ._runs import Runs

# A waiting call looks at the clock this often.
POLL_INTERVAL = 0.02


class Model:
    def __init__(self) -> None:
        #: This guards all of the state. Its holder never takes the mutex of a client.
        self.mutex = threading.RLock()
        self.locks = locks = Locks()
        self.pools: dict[str, Pool] = {}
        self.available = True
        #: By how much tests have advanced the time.
        self.skipped = 0.0
        self._start = now()
        #: This is cancelled and replaced at each change.
        self._changed = Cancellation()
        runs = Runs(locks)
        self._routes: dict[str, Callable[[Json], Json | Claim]] = {
            "locks/acquire": locks.acquire, "locks/acquire-shared": locks.acquire_shared, "locks/cancel": locks.cancel,
            "locks/renew": locks.renew, "locks/release": locks.release, "locks/describe": locks.describe,
            "locks/check-period": runs.check_period, "locks/check-run": runs.check, "locks/record-run": runs.record,
            "elections/campaign": lambda request: locks.acquire(request["acquire"], request["value"]),
            "elections/proclaim": locks.proclaim, "elections/resign": locks.release, "elections/leader": locks.leader,
            "sessions/open": locks.open_session, "sessions/keep-alive": locks.keep_alive,
            "sessions/close": locks.close_session}

    @property
    def time(self) -> float:
        return now() - self._start + self.skipped

    def settle(self) -> None:
        """Applies the time that has passed, hands free locks over, and wakes the calls that wait."""
        self.locks.pass_time(self.time, grant=self.available)
        changed, self._changed = self._changed, Cancellation()
        changed.cancel()

    async def respond(self, operation: str, request: Json, cancel: Cancellation) -> Json:
        with self.mutex:
            self._admit()
            if operation not in self._routes:
                raise Unsupported(f"the in-memory service does not offer {operation}")
            result = self._routes[operation](request)
            self.settle()
        if not isinstance(result, Claim):
            return result
        claim = result
        for step in self._wait_until(lambda: claim.outcome is not None, cancel):
            await step
        assert claim.outcome is not None
        return claim.outcome

    def allow(self, request: Json) -> Response:
        with self.mutex:
            self._admit()
            return allow(self.pools, request, self.time)

    def watch(self, query: Json, cancel: Cancellation) -> Iterator[Event | Step]:
        with self.mutex:
            self._admit()
            position = query.get("after_index", str(self.locks.index))
        if not position.isdecimal():
            raise invalid("after_index", "a position in the log", position)
        index = int(position)
        prefix, exact = query["prefix"], "exact" in query
        check_namespace(query["namespace"])
        name = escaped(prefix, "prefix") if exact else escaped_prefix(prefix)
        yield Event("started", json.dumps({"started_at": index}), str(index))
        for change in self._follow(query["namespace"], index, cancel):
            if isinstance(change, Step):
                yield change
            elif change["resource"] == name or (not exact and change["resource"].startswith(name)):
                yield Event("change", json.dumps({"event": change}), str(change["index"]))

    def observe(self, query: Json, cancel: Cancellation) -> Iterator[Event | Step]:
        with self.mutex:
            self._admit()
            leader, name = self.locks.leader(query), key_of(query)[1]
        yield Event("leader", json.dumps(leader), "")
        for change in self._follow(query["namespace"], leader["index"], cancel):
            if isinstance(change, Step):
                yield change
                continue
            # A leadership that passes straight to an exclusive waiter is never vacant. Shared holders never lead.
            vacant = change["kind"] == "ENDED" and not change["has_next_leader"]
            is_of_leader = change["resource"] == name and "shared" not in change
            if is_of_leader and (vacant or change["kind"] in ("GRANTED", "PROCLAIMED")):
                yield Event("leader", json.dumps({**change, "vacant": vacant}), "")

    def _follow(self, namespace: str, index: int, cancel: Cancellation) -> Iterator[Json | Step]:
        """Yields the changes in a namespace after a log position, and the steps to await between them."""
        while True:
            yield from self._wait_until(lambda: self.locks.index > index, cancel)
            with self.mutex:
                index += 1
                change = self.locks.log[index]
            if change.get("namespace") == namespace:
                yield change

    def _admit(self) -> None:
        if not self.available:
            raise Unavailable("the in-memory service has been made unavailable")
        self.locks.pass_time(self.time, grant=True)

    def _wait_until(self, condition: Callable[[], bool], cancel: Cancellation) -> Iterator[Step]:
        while True:
            with self.mutex:
                self.locks.pass_time(self.time, grant=self.available)
                if condition():
                    return
                step = Sleep(now() + POLL_INTERVAL, self._changed, cancel)
            yield step
            cancel._check()
