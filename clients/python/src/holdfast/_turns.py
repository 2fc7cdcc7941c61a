"""Lets the calls of one session take turns at a lock, since the service takes an exclusive one only alone (C21)."""

from __future__ import annotations

import itertools

from ._cancellation import Cancellation
from ._core import Core
from ._errors import Refused
from ._names import escape_name

#: The unfinished calls for each escaped name. The mutex of the core guards it.
Queues = dict[bytes, list["Turn"]]


class Turn:
    """The place of one call, from its start until it has failed or its lock has been released."""

    def __init__(self, core: Core, queues: Queues, name: str, waits: bool, shared: bool) -> None:
        self._core = core
        self._queues = queues
        self._key = escape_name(name)
        self._shared = shared
        self._wakeup = Cancellation()
        #: Whether this is an exclusive call with a wait that does not have its lock yet.
        self.is_waiting_writer = waits and not shared
        with core.mutex:
            self._queue = queues.setdefault(self._key, [])
            # The service may not know of the writer, and would let readers overtake it forever.
            if shared and not waits and any(turn.is_waiting_writer for turn in self._queue):
                raise Refused(f"the lock {name!r} was refused: ALREADY_WAITING, an exclusive call of the same session "
                              "waits for it", code="ALREADY_WAITING")
            # A call without a wait goes to the service at once, so all others have to wait for its outcome.
            self._queue.insert(len(self._queue) if waits else 0, self)

    @property
    def is_due(self) -> bool:
        with self._core.mutex:
            return self in self._due_turns()

    async def wait(self, end: float, cancel: Cancellation) -> bool:
        """Returns True when it is this call's turn, or False at `end`."""
        while not self.is_due and self._core.wait_clock() < end:
            self._wakeup = Cancellation()
            if not self.is_due:
                await self._core.sleep_until(end, self._wakeup, cancel)
            cancel._check()
        return self.is_due

    def finish(self) -> None:
        with self._core.mutex:
            if self in self._queue:
                self._queue.remove(self)
                if not self._queue:
                    del self._queues[self._key]
                # The end of a shared call changes nothing for other shared ones.
                elif not (self._shared and self._queue[0]._shared):
                    for turn in self._due_turns():
                        turn._wakeup.cancel()

    def _due_turns(self) -> list[Turn]:
        """Returns the first call, and if that is shared, all up to the first exclusive one."""
        return list(itertools.takewhile(lambda turn: turn._shared, self._queue)) or self._queue[:1]
