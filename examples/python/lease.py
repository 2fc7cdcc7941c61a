"""A lock of Holdfast as a lease: acquire, renew in the background, know when to stop."""

import contextlib
import itertools
import logging
import threading
import time
import uuid
from typing import Any

import grpc
from google.protobuf import duration_pb2
from holdfast.v1 import locks_pb2, locks_pb2_grpc, types_pb2

# Part of the ttl that the clocks of client and service may differ in while they count it.
CLOCK_MARGIN = 0.05
CALL_TIMEOUT = 1.0
RETRY_PAUSE = 0.1
# How often a wait looks whether it should end: Python's signal handlers cannot wake it.
STOP_CHECK = 0.1
# The service may have done what was asked for, or nothing: asking again under the same request id is safe.
RETRIED = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.UNKNOWN, grpc.StatusCode.INTERNAL,
           grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.RESOURCE_EXHAUSTED)
# These refuse a renewal, but leave the lease in place until its promised end.
STILL_HELD = (types_pb2.REVOKING, types_pb2.HOLD_LIMIT)
CHANNEL_OPTIONS = (
    # gRPC's own pauses between two attempts to connect grow to 2 minutes: too late after an outage.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 1000),
    ("grpc.min_reconnect_backoff_ms", 1000),  # despite its name: how long one attempt may take
    # Notices a dead connection while a wait is silent.
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.http2.max_pings_without_data", 0),  # no limit
    ("grpc.enable_http_proxy", 0),
)


class NotAcquired(Exception):
    """The service said no. `refusal` is the holdfast.v1.Refusal that says why."""

    def __init__(self, refusal: locks_pb2.Refusal) -> None:
        holder = f", {refusal.holder.owner} holds it" if refusal.holder.owner else ""
        super().__init__(locks_pb2.RefusalCode.Name(refusal.code) + holder)
        self.refusal = refusal


class Stopped(Exception):
    """Asked to stop before the lock was there: the request is withdrawn."""


class LeaseLost(Exception):
    """The lease is over, or may be: nothing may be done under it any more."""


def connect(endpoint: str) -> grpc.Channel:
    return grpc.insecure_channel(endpoint, options=CHANNEL_OPTIONS)


def boot_time() -> float:
    """Seconds. Goes on while the machine sleeps, which the monotonic clock of Linux does not."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def to_duration(seconds: float) -> duration_pb2.Duration:
    nanoseconds = round(seconds * 1e9)
    return duration_pb2.Duration(seconds=nanoseconds // 10**9, nanos=nanoseconds % 10**9)


def to_seconds(duration: duration_pb2.Duration) -> float:
    return duration.seconds + duration.nanos / 1e9


class Lease:
    """Made by acquire(). `token` goes with every write to what the lock protects.

    `lost` is set when the local deadline has passed, or earlier when the service says that the lease is
    over. A thread renews the lease until then, or until release(). Methods may be called from any thread.
    """

    def __init__(self, stub: locks_pb2_grpc.LocksStub, key: dict[str, str], grant: locks_pb2.Grant, sent: float,
                 stop_time: float, stopping: threading.Event) -> None:
        self.token = grant.fencing_token
        self.lost = threading.Event()
        self._stub = stub
        self._key = {**key, "lease_id": grant.lease_id}
        self._margin = CLOCK_MARGIN * to_seconds(grant.ttl) + stop_time
        self._ttl = to_seconds(grant.ttl)
        self._renewed_at = sent
        self._deadline = sent + to_seconds(grant.remaining) - self._margin
        self._renewable = True
        self._ended = threading.Event()
        if grant.provisional:
            self._confirm(boot_time() + to_seconds(grant.remaining), stopping)
        self._thread = threading.Thread(target=self._keep, daemon=True)
        self._thread.start()

    def held(self) -> bool:
        return not self._ended.is_set() and not self.lost.is_set() and boot_time() < self._deadline

    def ensure_held(self) -> None:
        """Call it before each piece of work. A pause after it is what the fencing token is for."""
        if not self.held():
            raise LeaseLost(f"token {self.token}")

    def release(self, patience: float = 5.0) -> bool:
        """Stops renewing and gives the lock back. False if the lease had ended otherwise."""
        self._ended.set()
        self._thread.join()
        request = locks_pb2.ReleaseRequest(**self._key)
        return call_again(self._stub.Release, request, boot_time() + patience)[0].released

    def _confirm(self, until: float, stopping: threading.Event) -> None:
        """A grant out of the queue counts only once it is renewed: the acquire was sent long ago."""
        while not self._renew(until):
            if stopping.is_set():
                raise Stopped
            if not self._renewable or boot_time() >= until:
                raise LeaseLost("the lease was granted after a wait, but could not be confirmed in time")
            time.sleep(RETRY_PAUSE)

    def _keep(self) -> None:
        next_attempt = self._renewed_at + self._ttl / 3
        while not self._ended.is_set():
            now = boot_time()
            if now >= self._deadline:
                break
            if not self._renewable:
                next_attempt = self._deadline
            if now < next_attempt:
                self._ended.wait(min(next_attempt, self._deadline) - now)
                continue
            if self._renew(self._deadline):
                next_attempt = self._renewed_at + self._ttl / 3
            else:
                next_attempt = boot_time() + RETRY_PAUSE
        if not self._ended.is_set():
            self.lost.set()

    def _renew(self, until: float) -> bool:
        """One attempt. The new deadline counts from the moment of sending: the answer may be late."""
        sent = boot_time()
        timeout = min(CALL_TIMEOUT, until - sent)
        if timeout <= 0:
            return False
        try:
            answer = self._stub.Renew(locks_pb2.RenewRequest(**self._key), timeout=timeout)
        except grpc.RpcError:
            return False
        if answer.HasField("renewed"):
            self._renewed_at = sent
            self._deadline = max(self._deadline, sent + to_seconds(answer.renewed.remaining) - self._margin)
            return True
        self._renewable = False
        if answer.not_renewed.cause not in STILL_HELD:
            self._deadline = sent
        return False


def call_again(method: grpc.UnaryUnaryMultiCallable, request: Any, until: float, timeout: float = CALL_TIMEOUT,
               stopping: threading.Event | None = None) -> tuple[Any, float]:
    """(answer, time of sending) of the first attempt that got an answer; raises when `until` has come."""
    for number in itertools.count():
        sent = boot_time()
        attempt = method.future(request, timeout=max(min(timeout, until - sent), 0.001))
        try:
            while not (stopping and stopping.is_set()):
                with contextlib.suppress(grpc.FutureTimeoutError):
                    return attempt.result(timeout=STOP_CHECK), sent
            attempt.cancel()
            raise Stopped
        except grpc.RpcError as error:
            if error.code() not in RETRIED or boot_time() + RETRY_PAUSE >= until:
                raise
            if number == 0:
                logging.getLogger("holdfast").warning("no response yet: %s", error.details())
        time.sleep(RETRY_PAUSE)


def withdraw(stub: locks_pb2_grpc.LocksStub, key: dict[str, str], request: locks_pb2.AcquireRequest) -> None:
    """Nobody would use the lock. Tries once: without an answer the request or its lease ends by itself."""
    cancel = locks_pb2.CancelRequest(**key, request_id=request.request_id, owner=request.owner)
    with contextlib.suppress(grpc.RpcError):
        if stub.Cancel(cancel, timeout=CALL_TIMEOUT).outcome == locks_pb2.CancelResponse.STILL_GRANTED:
            # It was granted, and the answer was lost: the same request id gives the same lease.
            lease_id = stub.Acquire(request, timeout=CALL_TIMEOUT).granted.lease_id
            stub.Release(locks_pb2.ReleaseRequest(**key, lease_id=lease_id), timeout=CALL_TIMEOUT)


def acquire(channel: grpc.Channel, resource: str, *, namespace: str = "", owner: str = "", ttl: float = 30.0,
            wait: float = 0.0, patience: float = 10.0, stop_time: float = 0.1,
            stopping: threading.Event | None = None) -> Lease:
    """Takes the lock, or waits in its queue for `wait` seconds. All times are in seconds.

    `patience` is how long attempts without an answer are repeated, `stop_time` how long your work takes
    to stop when the lease is lost. A signal handler may set `stopping` to withdraw the request. Raises
    NotAcquired, Stopped, LeaseLost if it was lost at once, or grpc.RpcError without an answer.
    """
    stopping = stopping or threading.Event()
    stub = locks_pb2_grpc.LocksStub(channel)
    key = {"namespace": namespace, "resource": resource}
    request = locks_pb2.AcquireRequest(
        **key, request_id=uuid.uuid4().hex, owner=owner, ttl=to_duration(ttl), wait=to_duration(wait))
    try:
        answer, sent = call_again(stub.Acquire, request, boot_time() + wait + patience, wait + CALL_TIMEOUT, stopping)
        if answer.HasField("refused"):
            raise NotAcquired(answer.refused)
        return Lease(stub, key, answer.granted, sent, stop_time, stopping)
    except (Stopped, LeaseLost, grpc.RpcError):
        withdraw(stub, key, request)
        raise
