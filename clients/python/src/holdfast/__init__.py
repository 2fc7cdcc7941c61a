"""The client library of Holdfast: locks with fencing tokens, leader election and rate limits.

    with holdfast.Client() as client, client.lock("orders/42", wait=10) as lock:
        print(lock.token)

The marker PYTEST_DONT_REWRITE keeps pytest from warning if this package, which has a plugin, was imported before it.
"""

import pkgutil

from ._async_client import AsyncClient
from ._async_locks import AsyncLeadership, AsyncLock, AsyncLockSet, AsyncSession, AsyncStream, Pending
from ._cancellation import Cancellation
from ._client import Client
from ._decorator import current_lock
from ._errors import (Cancelled, ClientClosed, HoldfastError, InvalidArgument, LockLost, NotFound, PermissionDenied,
                      Refused, RunMissed, RunNotRecorded, SessionLost, Unauthenticated, Unavailable, UnknownOutcome,
                      Unsupported)
from ._fencing import (fence_headers, fence_transaction, fence_transaction_async, fenced_read, fenced_read_async,
                       is_stale_fence)
from ._handles import BaseLock
from ._hooks import Attempt, StateChange
from ._locks import Leadership, Lock, LockSet, Session
from ._quota import Price
from ._results import Change, Decision, Description, Gap, Holder, Leader, PoolResult, Run, Share, Sharing, Waiter
from ._sharing import LockRequest
from ._stream import Stream
from ._time import now

# Generated gRPC stubs are the namespace package `holdfast.v1`, which this package would otherwise hide.
__path__ = pkgutil.extend_path(__path__, __name__)

__version__ = "0.4.0"

__all__ = [
    "AsyncClient", "AsyncLeadership", "AsyncLock", "AsyncLockSet", "AsyncSession", "AsyncStream", "Attempt", "BaseLock",
    "Cancellation", "Cancelled", "Change", "Client", "ClientClosed", "Decision", "Description", "Gap", "Holder",
    "HoldfastError", "InvalidArgument", "Leader", "Leadership", "Lock", "LockLost", "LockRequest", "LockSet",
    "NotFound", "Pending", "PermissionDenied", "PoolResult", "Price", "Refused", "Run", "RunMissed", "RunNotRecorded",
    "Session", "SessionLost", "Share", "Sharing", "StateChange", "Stream", "Unauthenticated", "Unavailable",
    "UnknownOutcome", "Unsupported", "Waiter", "current_lock", "fence_headers", "fence_transaction",
    "fence_transaction_async", "fenced_read", "fenced_read_async", "is_stale_fence", "now",
]
