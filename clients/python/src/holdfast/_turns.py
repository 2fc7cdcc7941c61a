"""Lets the calls of one session take turns at a lock, because the service accepts only one of them at a time (C21)."""

from __future__ import annotations

from ._cancellation import Cancellation
from ._core import Core
from ._names import escape_name

#: The unfinished calls for each escaped name. The first one has its turn. The mutex of the core guards it.
Queues = dict[bytes, list["Turn"]]


class Turn:
    """The place of one call, from its start until it has failed or its lock has been released."""

    def __init__(self, core: Core, queues: Queues, name: str, waits: bool) -> None:
        self._core = core
        self._queues = queues
        self._key = escape_name(name)
        self._wakeup = Cancellation()
        with core.mutex:
            self._queue = queues.setdefault(self._key, [])
            # A call without a wait goes to the service at once, so all others have to wait for its outcome.
            self._queue.insert(len(self._queue) if waits else 0, self)

    @property
    def is_first(self) -> bool:
        return self._queue[0] is self

    async def wait(self, end: float, cancel: Cancellation) -> bool:
        """Returns True when it is this call's turn, or False at `end`."""
        while not self.is_first and self._core.wait_clock() < end:
            self._wakeup = Cancellation()
            if not self.is_first:
                await self._core.sleep_until(end, self._wakeup, cancel)
            cancel._check()
        return self.is_first

    def finish(self) -> None:
        with self._core.mutex:
            if self in self._queue:
                self._queue.remove(self)
                if self._queue:
                    self._queue[0]._wakeup.cancel()
                else:
                    del self._queues[self._key]
