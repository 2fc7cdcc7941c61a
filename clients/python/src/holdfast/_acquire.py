"""Obtains locks, leaderships and sessions, and leaves nothing behind when that fails (C5 to C8)."""

from __future__ import annotations

import math
import os
import re
from collections.abc import Iterable, Mapping
from typing import Any, Callable, NamedTuple

from . import _wire
from ._cancellation import Cancellation
from ._cleanup import Cleanup, Requests, send_once
from ._core import Core, Operation
from ._errors import Cancelled, HoldfastError, InvalidArgument, Refused, UnknownOutcome
from ._hold import LockHold, Renewal, SessionHold, read_keepalive, read_renewal, release_all, release_all_later
from ._hooks import logger
from ._lease import Lease, Promise, check_stop_time, local_deadline, renewal_timeout
from ._names import escape_name
from ._responses import read_refusal
from ._results import Share
from ._sharing import LockRequest, check_combined, read_share_options, strongest
from ._steps import sleep
from ._time import backoff, format_duration, now, parse_duration
from ._transport import RETRYABLE, Request, Response
from ._turns import Turn
from ._wait import Alarm, Wait

# A provisional grant lasts at most this long.
CONFIRMATION_TIME = 5.0
# Without a session, an abandoned acquire is withdrawn for its TTL, and at least for this long.
WITHDRAWAL_TIME = 30.0
# The service refuses a session's second request for one lock with these codes, unless both are shared.
_SESSION_CONFLICTS = {"ALREADY_HELD", "ALREADY_WAITING"}
# An endless wait ends at these refusals, because trying again cannot help.
_PERMANENT_REFUSALS = {"FENCING_REQUIRED", "SESSION_ENDED", *_SESSION_CONFLICTS}
# These causes show that somebody has ended a request or its lease on purpose.
_DELIBERATE_CAUSES = {"CANCELLED", "BROKEN", "REVOKING"}
# The pause before a waiter queues again. It limits the rate if every request loses its place at once.
REQUEUE_PAUSE = 0.05
# A wait that is used up is sent as this one, so that its refusal is still `WAIT_TIMEOUT`.
SHORTEST_WAIT = 0.001


class _Overdue(Cancelled):
    """The caller's wait has ended, but that of a request may go on, because an outage has delayed its arrival."""


class LockOptions(NamedTuple):
    """The validated options of an acquire."""

    ttl: float | None
    wait: float
    stop_time: float
    max_hold: float
    owner: str
    metadata: Mapping[str, str]
    session: SessionHold | None
    #: The value of a campaign, or None for a lock.
    value: str | None = None
    #: This is None for an exclusive lock.
    share: Share | None = None


async def acquire(core: Core, name: str, options: LockOptions, caller: object, cancel: Cancellation | None,
                  wait: Wait | None = None) -> LockHold:
    """`caller` is the thread or task that will hold the lock. `wait` is that of a call that has begun earlier."""
    return await _Acquisition(core, name, options, wait or Wait(core, options.wait), caller).run(cancel)


async def acquire_all(core: Core, names: Iterable[str | LockRequest], options: LockOptions, caller: object,
                      cancel: Cancellation | None) -> dict[str, LockHold]:
    """Returns the lock of each name. Different spellings of a name share one lock."""
    keys, shares = _combine(names)
    ordered = sorted(keys, key=keys.__getitem__)
    wait = Wait(core, options.wait)
    unlimited = options._replace(max_hold=math.inf)  # The maximum hold begins when the caller has all of the locks.
    holds: dict[bytes, LockHold] = {}
    try:
        for name in ordered:
            if keys[name] not in holds:
                own = unlimited._replace(share=shares[keys[name]], wait=wait.left)
                holds[keys[name]] = await acquire(core, name, own, caller, cancel, wait)
        for hold in holds.values():
            if loss := hold.loss():  # It was lost while a later lock was being awaited.
                raise loss
            hold.limit(options.max_hold)
    except BaseException as error:
        if holds and isinstance(error, Refused):
            await release_all(list(holds.values()))
        else:
            release_all_later(list(holds.values()))
        raise
    return {name: holds[keys[name]] for name in ordered}


def _combine(items: Iterable[str | LockRequest]) -> tuple[dict[str, bytes], dict[bytes, Share | None]]:
    """Returns the escaped form of each name, and the strongest mode in which each lock is listed."""
    keys: dict[str, bytes] = {}
    shares: dict[bytes, Share | None] = {}
    for item in () if isinstance(items, (str, LockRequest)) else items:
        request = item if isinstance(item, LockRequest) else LockRequest(item)
        key = keys[request.name] = escape_name(check_name(request.name))
        share = read_share_options(request.shared, request.limit, request.permits)
        shares[key] = strongest(shares.get(key, share), share)
    if not keys:
        raise InvalidArgument("names must be a list with at least one name", field="names", limit="a list of names")
    for name, key in keys.items():
        check_combined(name, shares[key])
    return keys, shares


async def open_session(core: Core, ttl: float | None, stop_time: float, owner: str, queue_locally: bool,
                       cancel: Cancellation | None) -> SessionHold:
    with Operation(core, cancel) as operation:
        core.runtime.prepare()
        context = core.watermark.begin()
        request: _wire.OpenSessionRequest = {"namespace": core.config.namespace, "request_id": os.urandom(16).hex(),
                                             "owner": owner, "client": context}
        if ttl is not None:
            request["ttl"] = format_duration(ttl)
        try:
            # If this fails, the server may have a session without locks, which nobody keeps alive.
            deadline = now() + core.config.timeout
            response = await core.transport.call(Request("sessions/open", request), operation, deadline)
        finally:
            core.watermark.finish(context)
        body: _wire.OpenSessionResponse = response.body
        if "opened" not in body:
            refusal = body.get("refused", {})
            code, limit = str(refusal.get("reason", "")).removeprefix("OPEN_"), refusal.get("limit", "")
            raise Refused(f"the session was refused: {code} {limit}".strip(), code=code, limit=limit)
        opened = body["opened"]
        name, ttl = opened.get("session_fp", ""), parse_duration(opened["ttl"])
        identity = {"namespace": core.config.namespace, "session_id": opened["session_id"]}
        renewal = Renewal(Promise(response.sent, parse_duration(opened["remaining"])), "")
        try:
            check_stop_time(stop_time, ttl)
            if now() >= local_deadline(renewal.promise.end, ttl, stop_time):
                renewal = await _confirm(core, Request("sessions/keep-alive", identity), read_keepalive, ttl, stop_time,
                                         operation)
            operation._check()
            lease = Lease(renewal.promise, ttl, stop_time, core.jitter())
            session = SessionHold(core, name, lease, identity, queue_locally)
            session.start()
            return session
        except BaseException:
            Cleanup(core, name, send_once(Request("sessions/close", identity)), lambda: renewal.promise.end).start()
            raise


def check_name(name: str) -> str:
    if not isinstance(name, str) or (not name.isascii() and re.search(r"[\ud800-\udfff]", name)):
        raise InvalidArgument(f"the name {name!r} is not valid text", field="name", limit="a string of UTF-8")
    return name


class _Acquisition:
    """One call for one lock, which may take several requests. It has its place on a session until `run` fails."""

    def __init__(self, core: Core, name: str, options: LockOptions, wait: Wait, caller: object) -> None:
        self._core = core
        self._name = check_name(name)
        self._options = options
        self._wait = wait
        self._caller = caller
        shared = options.share is not None
        if options.wait and core.is_held_by(name, caller):
            logger.warning("waiting for the lock %r, which this thread or task holds itself; locks are not reentrant%s",
                           name, ": a second request queues behind a waiting writer" if shared else "")
        self._turn = options.session.queue(name, waits=options.wait > 0, shared=shared) if options.session else None
        #: A shared request may fit beside what this client is cleaning up, so it waits for that only after a refusal.
        self._awaits_cleanup = not shared

    async def run(self, cancel: Cancellation | None) -> LockHold:
        core, options, session = self._core, self._options, self._options.session
        try:
            with Operation(core, cancel, session.ended if session else None) as operation:
                core.runtime.prepare()
                if session and options.stop_time:
                    session.allow_stop_time(options.stop_time)
                if not self._awaits_cleanup and core.is_cleaning_up(self._name):
                    try:
                        return await self._acquire(operation)
                    except Refused as error:
                        if error.code not in ("HELD", *_SESSION_CONFLICTS):
                            raise
                    self._awaits_cleanup = True
                return await self._acquire(operation)
        except BaseException:
            if self._turn is not None:
                self._turn.finish()
            raise

    @property
    def _is_behind_cleanup(self) -> bool:
        return self._awaits_cleanup and self._core.is_cleaning_up(self._name)

    async def _acquire(self, cancel: Cancellation) -> LockHold:
        core, wait = self._core, self._options.wait
        if self._is_behind_cleanup:
            await core.wait_for_cleanup(self._name, core.wait_clock() + core.config.attempt_timeout, cancel)
            wait = wait and max(self._wait.left, SHORTEST_WAIT)
        if wait == math.inf:
            return await self._acquire_eventually(cancel)
        return await self._acquire_within(wait, cancel)

    async def _acquire_within(self, wait: float, cancel: Cancellation) -> LockHold:
        """Queues again under a new request ID for as long as the waiter loses its place and has time left (C19)."""
        core, clock = self._core, self._core.wait_clock
        end = clock() + wait
        while True:
            if wait and await self._wait_for_session(end, cancel):
                wait = max(end - clock(), SHORTEST_WAIT)
            request = _Acquire(core, self._name, self._options, wait, self._turn)
            try:
                return await request.run(self._caller, self._wait, cancel)
            except _Overdue:
                # A last request finds out whether the lock is held or the service is still away.
                await core.wait_for_cleanup(self._name, end + core.config.timeout, cancel)
                cancel._check()
                if core.is_cleaning_up(self._name):
                    raise UnknownOutcome(f"an attempt got no response; last error: {self._wait.outage}") from None
            except (Refused, *RETRYABLE) as error:
                # A call without a wait can overtake the one whose turn it is.
                overtaken = wait and self._turn is not None and error.code in _SESSION_CONFLICTS
                if not overtaken and (clock() + REQUEUE_PAUSE >= end or not request.has_lost_its_place(error)):
                    raise
                if clock() >= end:
                    raise self._timeout() from error
                logger.info("queueing again for %r: %s", self._name, error)
            await sleep(REQUEUE_PAUSE, cancel)
            wait = max(end - clock(), SHORTEST_WAIT)

    async def _wait_for_session(self, end: float, cancel: Cancellation) -> bool:
        """Waits while the session has an earlier request or lease for the lock, and returns whether it has had to."""
        core, turn = self._core, self._turn
        if not self._options.session or not (self._is_behind_cleanup or (turn and not turn.is_due)):
            return False
        if turn and not await turn.wait(end, cancel):
            raise self._timeout()
        if self._is_behind_cleanup:
            await core.wait_for_cleanup(self._name, end, cancel)
        return True

    def _timeout(self) -> Refused:
        return Refused(f"the lock {self._name!r} was refused: WAIT_TIMEOUT, in use by another call of the same session",
                       code="WAIT_TIMEOUT")

    async def _acquire_eventually(self, cancel: Cancellation) -> LockHold:
        """Waits without a limit, across the namespace's `wait_max` and across outages."""
        wait, failures = self._core.transport.longest_wait, 0
        while True:
            await self._wait_for_session(math.inf, cancel)
            started = now()
            try:
                return await self._acquire_within(wait, cancel)
            except InvalidArgument as error:
                if error.field != "wait" or wait == 0:
                    raise
                wait = _shorten_wait(wait, error.limit)
            except (Refused, *RETRYABLE) as error:
                was_cancelled = isinstance(error, Refused) and error.cause == "CANCELLED"
                if error.code in _PERMANENT_REFUSALS or (was_cancelled and self._options.value is None):
                    raise
                logger.info("still waiting for %r: %s", self._name, error)
                if error.code != "WAIT_TIMEOUT" or now() - started < 0.1:
                    failures += 1
                    await sleep(backoff(failures), cancel)
                else:
                    failures = 0


def _shorten_wait(wait: float, limit: str) -> float:
    """Returns the longest wait that a limit such as `0s to 3600s` allows, or else a guess."""
    match = re.search(r" to (\d+)(m?)s$", limit)
    longest = int(match[1]) / (1000 if match[2] else 1) if match else wait
    return longest if longest < wait else float(int(wait / 2))


async def _confirm(core: Core, request: Request, read: Callable[[Response], Renewal], ttl: float, stop_time: float,
                   cancel: Cancellation) -> Renewal:
    """Renews a new lease until a response leaves time to use it (C6)."""
    deadline = now() + max(min(ttl, CONFIRMATION_TIME), 2 * renewal_timeout(ttl))
    cause = ""
    while not cause and now() < deadline:
        renewal = read(await core.transport.call(request, cancel, deadline, renewal_timeout(ttl)))
        cause = renewal.refusal
        if not cause:
            if now() < local_deadline(renewal.promise.end, ttl, stop_time):
                return renewal
            await sleep(renewal_timeout(ttl) / 10, cancel)
    error = Refused(f"the lease ended before it could be used: {cause or 'UNCONFIRMED'}", code="ENDED")
    error.cause = cause or "UNCONFIRMED"
    raise error


class _Acquire:
    """One acquire or campaign, with one request ID."""

    def __init__(self, core: Core, name: str, options: LockOptions, wait: float, turn: Turn | None) -> None:
        self._core = core
        self._name = name
        self._options = options
        self._turn = turn
        self._session = options.session
        self._revocations = self._session.lease.revocations if self._session else 0
        self._fields: _wire.AcquireSharedRequest = {"namespace": core.config.namespace, "resource": name,
                                                    "request_id": os.urandom(16).hex(), "owner": options.owner}
        if wait:
            self._fields["wait"] = format_duration(wait)
        if options.ttl is not None:
            self._fields["ttl"] = format_duration(options.ttl)
        if self._session:
            self._fields["session_id"] = self._session.identity["session_id"]
        if options.metadata:
            self._fields["metadata"] = dict(options.metadata)
        if options.share is not None:
            if options.share.limit is not None:
                self._fields["limit"], self._fields["permits"] = options.share.limit, options.share.permits
            self._request = Request("locks/acquire-shared", self._fields, wait)
        elif options.value is None:
            self._request = Request("locks/acquire", self._fields, wait)
        else:
            self._request = Request("elections/campaign", {"acquire": self._fields, "value": options.value}, wait)
        self._grant: _wire.Grant | None = None
        self._hold: LockHold | None = None

    async def run(self, caller: object, wait: Wait, cancel: Cancellation) -> LockHold:
        context = self._fields["client"] = self._core.watermark.begin()
        try:
            response = await (self._send_waiting(wait, cancel) if self._request.wait else self._send(cancel))
            self._hold = await self._make_hold(response, cancel)
            self._hold.assign_to(caller)
            cancel._check()
            self._hold.start()
            self._core.watermark.finish(context)
            return self._hold
        except BaseException:  # This includes KeyboardInterrupt.
            self._abandon()
            raise

    def has_lost_its_place(self, error: Exception) -> bool:
        """Returns whether `run` has failed only because the client was out of touch with the service."""
        if not isinstance(error, Refused):
            return self._grant is not None  # The grant could not be confirmed.
        # A session that the request did not name is that of an agent.
        return error.cause not in _DELIBERATE_CAUSES and (
            error.code in ("CANCELLED", "ENDED") or (error.code == "SESSION_ENDED" and not self._session))

    async def _send_waiting(self, wait: Wait, cancel: Cancellation) -> Response:
        """All attempts name the same wait (C5), so after an outage it is up to the client to end it in time."""
        with self._core.follow(cancel) as stop, Alarm(self._core, stop, _Overdue) as alarm:
            def on_outage(error: HoldfastError) -> float:
                if left := wait.record_outage(error):
                    alarm.set(wait.end)
                return left

            self._request.on_outage = on_outage
            return await self._send(stop)

    async def _send(self, cancel: Cancellation) -> Response:
        deadline = now() + self._request.wait + self._core.config.timeout
        while True:
            response = await self._core.transport.call(self._request, cancel, deadline)
            body: _wire.AcquireResponse = response.body
            if "granted" in body:
                self._grant = body["granted"]
                return response
            # A delayed earlier attempt can take this one's place in the queue. The next attempt takes it back.
            if body["refused"].get("code") != "SUPERSEDED":
                self._request.may_have_arrived = False
                raise read_refusal(self._name, body["refused"])

    async def _make_hold(self, response: Response, cancel: Cancellation) -> LockHold:
        body: _wire.AcquireResponse = response.body
        grant, session = body["granted"], self._session
        ttl = session.lease.ttl if session else parse_duration(grant["ttl"])
        stop_time = max(self._options.stop_time, session.lease.stop_time if session else 0)
        check_stop_time(stop_time, ttl)
        identity = self._identify(grant)
        promise = Promise(response.sent, parse_duration(grant["remaining"]))
        if grant.get("provisional") or now() >= local_deadline(promise.end, ttl, stop_time):
            self._revocations = session.lease.revocations if session else 0
            renewal = await _confirm(self._core, Request("locks/renew", identity), read_renewal, ttl, stop_time, cancel)
            promise = renewal.promise
        with self._core.mutex:
            lease = Lease(promise, ttl, stop_time, self._core.jitter(), session.lease if session else None,
                          self._revocations)
        lease.hold_until = now() + self._options.max_hold
        return LockHold(self._core, "lock" if self._options.value is None else "leadership", body["name"], lease,
                        identity, token=int(grant["fencing_token"]), fence=grant["fence"], shared="shared" in grant,
                        slot=grant.get("slot"), slot_fence=grant.get("slot_fence"), session=session, turn=self._turn)

    def _identify(self, grant: _wire.Grant) -> dict[str, Any]:
        return {"namespace": self._core.config.namespace, "resource": self._name, "lease_id": grant["lease_id"]}

    def _abandon(self) -> None:
        if self._hold is not None and self._hold in self._core.holds:
            self._hold.release_later()
        elif self._request.may_have_arrived:
            limit = now() + max(self._options.ttl or 0, WITHDRAWAL_TIME)
            give_up_at = self._session.cleanup_limit if self._session else lambda: limit
            Cleanup(self._core, self._name, self._withdraw(), give_up_at).start()
            return
        self._core.watermark.finish(self._fields["client"])

    def _withdraw(self) -> Requests:
        fields, grant = self._fields, self._grant
        try:
            if grant is None:
                cancel: _wire.CancelRequest = {"namespace": fields["namespace"], "resource": self._name,
                                               "request_id": fields["request_id"], "owner": fields["owner"],
                                               "client": fields["client"]}
                request = Request("locks/cancel", cancel)
                while (outcome := (yield request).get("outcome")) == "MEMORY_FULL":
                    pass
                if outcome == "STILL_GRANTED":
                    grant = (yield Request(self._request.operation, self._request.body)).get("granted")
            if grant is not None and "lease_id" in grant:
                yield Request("locks/release", self._identify(grant))
        finally:
            self._core.watermark.finish(fields["client"])
