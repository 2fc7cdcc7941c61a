"""Sends cancellations and releases in the background, until they have a response (C7, C11)."""

from __future__ import annotations

import sys
from collections.abc import Generator
from typing import Any, Callable

from ._cancellation import Cancellation
from ._core import Core
from ._errors import HoldfastError, InvalidArgument, NotFound
from ._hooks import logger
from ._retry_here import RetryHere
from ._steps import run_blocking
from ._time import now
from ._transport import Request

#: A generator that yields requests and receives the bodies of their responses. Yielding one again retries it.
Requests = Generator[Request, Any, None]


class Cleanup:
    """Sends requests until they end, or until an attempt fails after the time that `give_up_at` returns."""

    def __init__(self, core: Core, name: str, requests: Requests, give_up_at: Callable[[], float]) -> None:
        self._core = core
        self._name = name
        self._requests = requests
        self._give_up_at = give_up_at
        self._request = next(requests)
        self._failures = 0
        self._retry_here = RetryHere(give_up_at)

    def start(self) -> None:
        # A forked child or an ending interpreter can close a suspended call, whose request is not theirs to withdraw.
        if not self._core.inherited and not sys.is_finalizing():
            self._core.begin_task(self._name)
            self._submit()

    def _submit(self) -> None:
        self._core.cleanups.submit(self._attempt)

    def _attempt(self) -> None:
        finished = True
        try:
            request = self._request
            request.retry_here = self._retry_here
            response = run_blocking(self._core.transport.attempt(request, Cancellation()))
            self._retry_here.reset()
            self._request = self._requests.send(response.body)
            if self._request is request:
                finished = not self._retry("the service cannot record it", 0)
            else:
                finished = False
                self._submit()
        except StopIteration:
            pass
        except (InvalidArgument, NotFound) as error:
            logger.debug("%s of %r has nothing to clean up: %s", self._request.operation, self._name, error)
        except HoldfastError as error:
            finished = not self._retry(str(error), error.retry_after or 0)
        finally:
            if finished:
                self._requests.close()
                self._core.end_task(self._name)

    def _retry(self, reason: str, retry_after: float) -> bool:
        """Schedules another attempt, unless it is too late. No thread is occupied during the pause."""
        if now() >= self._give_up_at():
            logger.warning("giving up on %s of %r: %s", self._request.operation, self._name, reason)
            return False
        if self._retry_here.stays:
            pause = self._retry_here.pause()
        else:
            self._failures += 1
            pause = max(self._core.transport.pause_after(self._failures), retry_after)
        self._core.scheduler.call_at(now() + pause, self._submit)
        return True


def send_once(request: Request) -> Requests:
    yield request
