"""What the objects that stand for locks and sessions have in common in the blocking and the asynchronous API."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import Callable

from ._errors import InvalidArgument, LockLost
from ._hold import Hold, LockHold
from ._hooks import logger
from ._names import format_fence
from ._sharing import MAX_LIMIT, check_count
from ._time import now

OnLost = Callable[[LockLost], object]

NOT_A_DECORATOR = "this call is no decorator; to take a lock for each call of a function, write @client.locked(name)"


class Handle:
    """One or several leases, which count as held while all of them are."""

    def __init__(self, holds: Iterable[Hold]) -> None:
        self._holds = list(dict.fromkeys(holds))
        self._core = self._holds[0].core

    @property
    def held(self) -> bool:
        """Whether it is safe to go on working. This reads the clock, and sends no request."""
        return self._loss() is None and not any(hold.lease.released for hold in self._holds)

    @property
    def time_left(self) -> float:
        """The seconds until the loss if no renewal succeeds, without the stop time. It is 0 if `held` is false."""
        return max(min(hold.lease.deadline for hold in self._holds) - now(), 0.0) if self.held else 0.0

    def check(self) -> None:
        """Raises `LockLost` unless `held` is true. Call it before each step of the work."""
        if loss := self._loss():
            raise loss
        for hold in self._holds:
            if hold.lease.released:
                raise hold.error("RELEASED")

    def _loss(self) -> LockLost | None:
        for hold in self._holds:
            if loss := hold.loss():
                return loss
        return None

    def _on_first_loss(self, listener: OnLost) -> None:
        """Calls `listener` once, on whichever thread notices the loss."""
        pending = {"listener": listener}

        def listen(hold: Hold) -> None:
            def report() -> None:
                if first := pending.pop("listener", None):
                    first(hold.error(hold.lease.lost))

            hold.on_loss(report)

        for hold in self._holds:
            listen(hold)

    def _enter(self, caller: object) -> None:
        if not self._core.inherited:
            with self._core.mutex:
                for hold in self._holds:
                    if hold.in_block:
                        raise RuntimeError("another `with` statement is already using this object")
                for hold in self._holds:
                    hold.in_block = not hold.lease.released
                    hold.assign_to(caller)
        self.check()

    def _raise_loss(self, error: BaseException | None) -> None:
        """Fails a block whose lease was lost (C12), unless it has reported a loss or the program is ending."""
        if error is None or (isinstance(error, Exception) and not isinstance(error, LockLost)):
            if loss := self._loss():
                raise loss from error


class SingleHandle(Handle):
    """The application's only way to release one lease or session."""

    # The default keeps the function, because the module's names may be gone when the interpreter ends.
    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        if not is_finalizing():
            self._holds[0].warn_if_kept()


class BaseLock(SingleHandle):
    """A lock or a leadership of either API."""

    def __init__(self, hold: LockHold) -> None:
        super().__init__([hold])
        self._hold = hold

    @property
    def name(self) -> str:
        """The name of the lock."""
        return self._hold.name

    @property
    def token(self) -> int:
        """The fencing token, which is higher than that of every earlier holder."""
        return self._hold.token

    @property
    def fence(self) -> str:
        """The token and the name in the form that guards accept, such as `42@orders/17`.

        For a shared lock it has the generation instead of `token`, so that overlapping holders pass the same guard.
        """
        return self._hold.fence

    @property
    def shared(self) -> bool:
        """Whether others can hold the lock at the same time."""
        return self._hold.shared

    @property
    def slot(self) -> int | None:
        """A number from 0 and below `limit` that no other holder has. It needs a limit and a single permit."""
        return self._hold.slot

    @property
    def slot_fence(self) -> str | None:
        """The fence for the thing that `slot` stands for, such as `42@gpus/3`, or None without a slot."""
        return self._hold.slot_fence

    def slot_fences(self, count: int) -> list[str]:
        """Returns the fences `TOKEN@NAME/0` to `TOKEN@NAME/(count - 1)` of an exclusive lock.

        To pause a semaphore whose resources are guarded by slot, present each one to its guard before you work.
        """
        check_count(count, "count", MAX_LIMIT)
        if self.shared:
            raise InvalidArgument("only an exclusive holder has the fences of all slots", field="shared",
                                  limit="an exclusive lock")
        return [format_fence(self.token, f"{self.name}/{slot}") for slot in range(count)]

    def _end_term(self, loss: LockLost) -> None:
        """Lets the loop of a leader go on, unless its work has lost some other lock or has forked."""
        if self._loss() is None or self._core.inherited:
            raise loss
        if isinstance(loss.__cause__, Exception):
            logger.warning("the work of the leader has failed after the loss of %r", self.name, exc_info=loss.__cause__)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name!r} token={self.token} held={self.held}>"
