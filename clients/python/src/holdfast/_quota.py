"""Rate limit requests, which have no ID and are therefore never repeated if they may have taken effect (C15)."""

from __future__ import annotations

import dataclasses
import functools
import math
from collections.abc import Iterable

from . import _wire
from ._cancellation import Cancellation
from ._core import Core, Operation
from ._decisions import OnUnavailable, decide_without_service, read_decision
from ._errors import InvalidArgument, Unavailable
from ._results import Decision
from ._steps import run_blocking, sleep
from ._time import Seconds, backoff, format_duration, now, to_seconds
from ._transport import RETRYABLE, OutOfDescriptors, Request, Response

Action = _wire.AllowRequestAction

# The service reserves no turn that is further away.
LONGEST_WAIT = 24 * 3600.0
# A caller is waiting, so the pauses between retries stay short.
LONGEST_PAUSE = 0.25


@dataclasses.dataclass(frozen=True)
class Price:
    """What a request costs in one pool. The fields are the arguments of `Client.allow`."""

    pool: str
    key: str | int | None = None
    cost: float = 1
    action: Action = "take"
    window: int | None = None
    hash_key: bool = False


def round_cost(cost: float) -> float:
    """Rounds to thousandths, but never down to 0. The in-memory service relies on this."""
    if not isinstance(cost, float) or not 0 < cost < 1e12:
        return cost
    return max(math.floor(cost * 1000 + 0.5), 1) / 1000


def format_price(price: Price) -> _wire.AllowPrice:
    if not isinstance(price, Price):
        raise InvalidArgument(f"a price has the type {type(price).__name__}", field="prices", limit="holdfast.Price")
    fields: _wire.AllowPrice = {"pool": price.pool, "cost": round_cost(price.cost), "action": price.action}
    if price.key is not None:
        fields["key"] = str(price.key)
    if price.window is not None:
        fields["window"] = price.window
    if price.hash_key:
        fields["hash_key"] = True
    return fields


class LimitCall:
    """One call of `allow` or `allow_all`. Only `decide` needs a connection, and `await_turn` follows it."""

    def __init__(self, core: Core, prices: Price | Iterable[Price], wait: Seconds, timeout: Seconds | None,
                 on_unavailable: OnUnavailable | None) -> None:
        if on_unavailable not in (None, "allow", "deny", "retry"):
            raise InvalidArgument(f"on_unavailable must be 'allow', 'deny' or 'retry', but is {on_unavailable!r}",
                                  field="on_unavailable", limit="allow, deny or retry")
        self._core = core
        self._prices = [format_price(price) for price in ([prices] if isinstance(prices, Price) else prices)]
        if not self._prices:
            raise InvalidArgument("the list of prices is empty", field="prices", limit="at least one price")
        self._fields: dict[str, object] = {**self._prices[0]} if isinstance(prices, Price) else {"prices": self._prices}
        if longest := to_seconds(wait, "wait", allow_infinite=True):
            self._fields["wait"] = format_duration(LONGEST_WAIT if longest == math.inf else longest)
        self._on_unavailable = on_unavailable
        self._timeout = core.config.timeout if timeout is None else to_seconds(timeout, "timeout", allow_zero=False)
        #: When the caller's own timeout ends. The client's timeout begins only with `decide`, as for other calls.
        self.deadline = math.inf if timeout is None else now() + self._timeout

    async def decide(self, cancel: Cancellation | None) -> Decision:
        core = self._core
        policy = None if self._on_unavailable == "retry" else self._on_unavailable
        with Operation(core, cancel) as operation:
            try:
                core.transport.warmer.begin_call(self, self._timeout)
                decision = await self._send_with_retries(operation)
            except RETRYABLE as error:
                if policy is None:
                    raise
                decision = self._apply(policy, "OVERLOADED" if error.code == "OVERLOADED" else "UNAVAILABLE")
                # Only the text of a network error is logged, because that of a response might quote the key.
                self._count_if_unchecked(decision, str(error) if isinstance(error.__cause__, OSError) else "")
                return decision
            finally:
                core.transport.warmer.end_call(self)
            if decision.counted:
                core.unchecked.report()
                return decision
            if policy is not None and decision.allowed != (policy == "allow"):
                decision = self._apply(policy, decision.reason)
            self._count_if_unchecked(decision)
            return decision

    async def await_turn(self, decision: Decision, cancel: Cancellation | None) -> None:
        core = self._core
        end = core.wait_clock() + decision.waited
        with Operation(core, cancel) as operation:
            while core.wait_clock() < end:
                await core.sleep_until(end, operation)
                operation._check()

    def _apply(self, policy: OnUnavailable, reason: str) -> Decision:
        """A flood must not switch the limit off, and a refund that has not arrived must not look like a success."""
        returns_tokens = any(price["action"] in ("refund", "reset") for price in self._prices)
        return decide_without_service(policy == "allow" and reason != "OVERLOADED" and not returns_tokens, reason)

    def _count_if_unchecked(self, decision: Decision, detail: str = "") -> None:
        if decision.allowed or any(price["action"] in ("charge", "refund") for price in self._prices):
            pools = ", ".join(dict.fromkeys(str(price["pool"]) for price in self._prices))
            reason = decision.reason or "UNAVAILABLE"
            self._core.unchecked.record(pools, f"{reason} ({detail})" if detail else reason)

    async def _send_with_retries(self, cancel: Cancellation) -> Decision:
        """Repeats a request only after `Unavailable`, which says that it has had no effect."""
        core = self._core
        deadline = min(self.deadline, now() + self._timeout)
        started, failures = deadline - self._timeout, 0
        clock_offset = core.wait_clock() - now()
        while True:
            try:
                return await self._send_unless_silent(cancel, started, deadline)
            except Unavailable as error:
                failures += 1
                pause = self._plan_retry(error, failures)
                if core.wait_clock() - clock_offset + pause >= deadline:
                    raise
                await sleep(pause, cancel)
                cancel._check()
                if (started := now()) >= deadline:
                    raise

    def _plan_retry(self, error: Unavailable, failures: int) -> float:
        """Returns the pause before the next attempt, which is infinite if there must be none."""
        if self._on_unavailable in ("allow", "deny") or error._is_inconclusive:
            return math.inf
        pause, advised = backoff(failures, longest=LONGEST_PAUSE), error.retry_after or 0
        if self._on_unavailable == "retry":
            return max(pause, advised)
        left = self._core.transport.restart_ends - now()
        if error.code == "OVERLOADED" or left <= advised:
            return math.inf
        return min(max(pause, advised), left)

    async def _send_unless_silent(self, cancel: Cancellation, started: float, deadline: float) -> Decision:
        core = self._core
        tolerance = min(self._timeout, core.config.attempt_timeout)
        core.outages.check(self._timeout, tolerance)
        try:
            decision = await _send(core, self._fields, cancel, deadline, len(core.config.endpoints))
        except RETRYABLE as error:
            if error._is_inconclusive:
                raise
            if outage := core.outages.record_failure(started, tolerance):
                core.finishers.submit(functools.partial(core.outages.probe, outage, self._probe, core.closing))
            raise
        core.outages.record_decision()
        return decision

    def _probe(self, timeout: float) -> None:
        """Reads the first bucket. That takes the path of a real request, but spends nothing."""
        fields = {**self._prices[0], "action": "check", "cost": 0}
        fields.pop("window", None)
        with Operation(self._core) as operation:
            run_blocking(_send(self._core, fields, operation, now() + timeout, 1))


async def _send(core: Core, fields: dict[str, object], cancel: Cancellation, deadline: float,
                attempts: int) -> Decision:
    """Tries one endpoint after another without a pause, until the request has been written."""
    transport, namespace = core.transport, core.config.namespace
    if namespace != "default":
        fields = {**fields, "namespace": namespace}
    shortages = 0
    responded = False

    def read(response: Response) -> Decision:
        nonlocal responded
        responded = True
        return read_decision(response)

    while (left := deadline - now()) > 0:
        responded = False
        try:
            request = Request("allow", fields, left)
            return await transport.send(request, transport.failover.current, read, cancel, deadline)
        except OutOfDescriptors:
            shortages += 1
            pause = transport.pause_after(shortages)
            if now() + pause >= deadline:
                raise
            await sleep(pause, cancel)
        except Unavailable as error:
            attempts -= 1
            if responded or error._is_inconclusive or not attempts or now() >= deadline:
                raise
    raise Unavailable("the call has timed out before its request was sent")
