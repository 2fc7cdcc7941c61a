"""The exceptions of the library. Each has a stable `code`, which programs should compare instead of the message."""

from __future__ import annotations

from typing import Any

from ._results import Holder, Sharing


class HoldfastError(Exception):
    """The base class of the library's exceptions."""

    code = "INTERNAL"
    # Whether a rate limit call ran out of time for a reason that says nothing about the endpoint's health.
    _is_inconclusive = False

    def __init__(self, message: str, *, code: str = "", field: str = "", limit: str = "",
                 retry_after: float | None = None) -> None:
        super().__init__(message)
        #: The reason as a stable identifier, such as `HELD` or `UNAVAILABLE`.
        self.code = code or self.code
        #: The input that caused the error, if any.
        self.field = field
        #: The values that `field` accepts, or the limit that was reached.
        self.limit = limit
        #: The number of seconds after which the service suggests trying again, if it does.
        self.retry_after = retry_after


class Refused(HoldfastError):
    """The service declined a lock or a session. `code` says why, for example `HELD` or `WAIT_TIMEOUT`."""

    code = "REFUSED"
    #: The current holder of the lock, or the oldest of several, if the service named one.
    holder: Holder | None = None
    #: The holders and permits of a shared lock.
    sharing: Sharing | None = None
    #: The number of waiters for the lock.
    queue_length = 0
    #: For the code `ENDED`, why the lease ended before it could be used.
    cause = ""


class RunMissed(Refused):
    """The job of `run_once` could not start in time for its period. `__cause__` is the last outage, if any."""

    code = "RUN_MISSED"
    #: The key of that period. It is empty if the service has never responded.
    key = ""


class LockLost(HoldfastError):
    """A lock or leadership is no longer held, so the work that it protects must stop."""

    code = "LOST"

    def __init__(self, message: str, *, name: str = "", cause: str = "") -> None:
        super().__init__(message)
        #: The name of the lock.
        self.name = name
        #: Why it ended, for example `EXPIRED`, `BROKEN` or `SESSION_EXPIRED`.
        self.cause = cause


class SessionLost(LockLost):
    """A session has ended, and with it all of its locks."""


class RunNotRecorded(HoldfastError):
    """The job of `run_once` has returned, but may run again because that is not recorded. `__cause__` says why."""

    code = "NOT_RECORDED"
    #: The key for which the job has run, and what it has returned.
    key = ""
    result: Any = None


class Unavailable(HoldfastError):
    """The service could not be reached or was overloaded. The request had no effect."""

    code = "UNAVAILABLE"


class UnknownOutcome(HoldfastError):
    """The request got no response, and may have taken effect."""

    code = "UNKNOWN_OUTCOME"


class InvalidArgument(HoldfastError, ValueError):
    """An input is invalid. `field` names it, and `limit` says what it accepts."""

    code = "INVALID_ARGUMENT"


class Unauthenticated(HoldfastError):
    """The token or the client certificate is missing or invalid."""

    code = "UNAUTHENTICATED"


class PermissionDenied(HoldfastError):
    """The client's identity lacks the right for this request."""

    code = "PERMISSION_DENIED"


class NotFound(HoldfastError):
    """The namespace or the pool does not exist."""

    code = "NOT_FOUND"


class Unsupported(HoldfastError):
    """The endpoint does not offer the request."""

    code = "UNSUPPORTED"


class Cancelled(HoldfastError):
    """The call was ended by its `Cancellation`."""

    code = "CANCELLED"


class ClientClosed(Cancelled):
    """The client was closed before or during the call."""

    code = "CLIENT_CLOSED"
