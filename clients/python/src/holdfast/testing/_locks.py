"""A small model of the service's locks, sessions and elections. It takes no mutex, and reads no clock."""

from __future__ import annotations

import math
import secrets
from dataclasses import dataclass, field
from typing import Any

from .._time import format_duration, parse_duration
from . import _names

Json = dict[str, Any]
#: A namespace and an escaped name.
Key = tuple[str, str]

# These are the values of the default policy.
DEFAULT_TTL = 30.0
MIN_TTL = 1
MAX_TTL = 600
MAX_WAIT = 3600

PRINCIPAL = "anonymous"


def key_of(request: Json) -> Key:
    return request["namespace"], _names.escaped(request["resource"])


def _check_policy(request: Json) -> None:
    if "ttl" in request:
        _names.read_duration(request, "ttl", MIN_TTL, MAX_TTL)
    if 0 < parse_duration(request.get("wait")) < math.inf:  # Only the in-memory transport sends an endless wait.
        _names.read_duration(request, "wait", 0, MAX_WAIT)


@dataclass(eq=False)
class Claim:
    """A session, or a request for a lock from its arrival to the end of its lease."""

    request: Json
    since: float
    #: The lock, or None for a session.
    key: Key | None = None
    session: Claim | None = None
    value: str = ""
    id: str = field(default_factory=lambda: secrets.token_hex(16))
    token: int = 0
    #: When the wait or the lease ends. A lease on a session has no end of its own.
    end: float = math.inf
    #: The response to the request, once it is decided.
    outcome: Json | None = None

    @property
    def ttl(self) -> float:
        return self.session.ttl if self.session else parse_duration(self.request.get("ttl")) or DEFAULT_TTL


class Locks:
    """Each public method that takes a request returns the body of its response in the HTTP API."""

    def __init__(self) -> None:
        self.time = 0.0
        #: The change at each position. The first real one is at 2, because a watch cannot resume after 0.
        self.log: list[Json] = [{}, {}]
        #: The sessions, leases and waiters by their IDs, and how those that are over have ended.
        self.claims: dict[str, Claim] = {}
        self.ended: dict[str, str] = {}
        self.holders: dict[Key, Claim] = {}
        self._last_token = 0

    @property
    def index(self) -> int:
        return len(self.log) - 1

    def pass_time(self, time: float, grant: bool) -> None:
        """Ends the waits and leases whose time is up. Waiters get the free locks only if `grant` is true."""
        self.time = time
        for claim in sorted((claim for claim in self.claims.values() if claim.end <= time), key=lambda each: each.end):
            if claim.outcome is None:
                self._refuse(claim, "WAIT_TIMEOUT", "WAIT_TIMED_OUT")
            else:
                self.end(claim, "EXPIRED" if claim.key else "SESSION_EXPIRED")
        for claim in list(self.claims.values()) if grant else []:
            if claim.outcome is None and claim.key not in self.holders:
                self._grant(claim)

    def extend(self, claim: Claim) -> Json:
        if claim.session is None:
            claim.end = self.time + claim.ttl
        return {"ttl": format_duration(claim.ttl), "remaining": self._time_left(claim)}

    def end(self, claim: Claim, cause: str) -> None:
        if self.claims.pop(claim.id, None) is None:
            return
        self.ended[claim.id] = cause
        if claim.key is not None:
            del self.holders[claim.key]
            self._log("ENDED", claim, cause)
            self.log[-1]["handed_over"] = any(each.key == claim.key for each in self.claims.values())
        for each in [each for each in self.claims.values() if each.session is claim]:
            if each.outcome is None:
                self._refuse(each, "SESSION_ENDED", cause)
            else:
                self.end(each, cause)

    def acquire(self, request: Json, value: str = "") -> Claim:
        """Returns a claim that has no outcome while it waits."""
        _check_policy(request)
        key, wait = key_of(request), parse_duration(request.get("wait"))
        session = self.claims.get(request.get("session_id", ""))
        claim = Claim(request, self.time, key, session, value, end=self.time + wait)
        same = [each for each in self.claims.values() if session and each.session is session and each.key == key]
        if "session_id" in request and session is None:
            self._refuse(claim, "SESSION_ENDED")
        elif same:
            self._refuse(claim, "ALREADY_HELD" if same[0].token else "ALREADY_WAITING")
        elif key not in self.holders:
            self._grant(claim)
        elif wait:
            self.claims[claim.id] = claim
            self._log("WAITING", claim)
        else:
            self._refuse(claim, "HELD")
        return claim

    def cancel(self, request: Json) -> Json:
        for claim in self.claims.values():
            if claim.request["request_id"] == request["request_id"]:
                if claim.token:
                    self.end(claim, "CANCELLED")
                    return {"outcome": "PROVISIONAL_RELEASED"}
                self._refuse(claim, "ACQUIRE_CANCELLED", "CANCELLED")
                return {"outcome": "WAITER_REMOVED"}
        return {"outcome": "ALREADY_OVER"}

    def renew(self, request: Json) -> Json:
        if claim := self.claims.get(request["lease_id"]):
            return {"renewed": self.extend(claim)}
        return {"not_renewed": {"cause": self.ended[request["lease_id"]]}}

    def release(self, request: Json) -> Json:
        if claim := self.claims.get(request["lease_id"]):
            self.end(claim, "RELEASED")
        cause = self.ended[request["lease_id"]]
        return {"released": cause == "RELEASED", "cause": cause}

    def proclaim(self, request: Json) -> Json:
        if claim := self.claims.get(request["lease_id"]):
            claim.value = request["value"]
            self._log("PROCLAIMED", claim)
            return {"proclaimed": True}
        return {"proclaimed": False, "cause": self.ended[request["lease_id"]]}

    def open_session(self, request: Json) -> Json:
        _check_policy(request)
        session = Claim(request, self.time, outcome={})
        self.claims[session.id] = session
        return {"opened": {"session_id": session.id, "session_fp": secrets.token_hex(6), **self.extend(session)}}

    def keep_alive(self, request: Json) -> Json:
        if session := self.claims.get(request["session_id"]):
            return {"alive": True, **self.extend(session)}
        return {"alive": False, "cause": self.ended[request["session_id"]]}

    def close_session(self, request: Json) -> Json:
        if session := self.claims.get(request["session_id"]):
            self.end(session, "SESSION_CLOSED")
        return {"closed": session is not None}

    def describe(self, request: Json) -> Json:
        key = key_of(request)
        holder = self.holders.get(key)
        queue = [{"owner": each.request["owner"], "principal": PRINCIPAL, "wait_left": self._time_left(each),
                  "waiting_for": format_duration(self.time - each.since)}
                 for each in self.claims.values() if each.key == key and each.outcome is None]
        body = {"name": _names.readable(key[1]), "state": "FREE", "queue": queue[:100], "queue_length": len(queue),
                "index": self.index}
        if holder is None:
            return body
        return {**body, "state": "TAKEN", "value": holder.value, "holder": {
            "owner": holder.request["owner"], "principal": PRINCIPAL, "fencing_token": holder.token,
            "held_for": format_duration(self.time - holder.since), "lease_left": self._time_left(holder),
            "metadata": holder.request.get("metadata", {})}}

    def leader(self, request: Json) -> Json:
        if holder := self.holders.get(key_of(request)):
            return {"value": holder.value, "fencing_token": holder.token, "owner": holder.request["owner"],
                    "index": self.index}
        return {"vacant": True, "index": self.index}

    def _time_left(self, claim: Claim) -> str:
        return format_duration((claim.session if claim.session and claim.token else claim).end - self.time)

    def _grant(self, claim: Claim) -> None:
        assert claim.key is not None
        self._last_token += 1
        claim.token, claim.since, claim.end = self._last_token, self.time, math.inf
        self.claims[claim.id] = self.holders[claim.key] = claim
        claim.outcome = {"name": _names.readable(claim.key[1]), "granted": {
            "lease_id": claim.id, "fencing_token": claim.token,
            "fence": f"{claim.token}@{_names.in_fence(claim.key[1])}", **self.extend(claim)}}
        self._log("GRANTED", claim)

    def _refuse(self, claim: Claim, code: str, cause: str = "") -> None:
        if self.claims.pop(claim.id, None):
            self._log("WAITER_LEFT", claim, cause)
        lock = self.describe(claim.request)
        claim.outcome = {"refused": {"code": code, "holder": lock.get("holder"), "queue_length": lock["queue_length"],
                                     "cause": "" if code == "WAIT_TIMEOUT" else cause}}

    def _log(self, kind: str, claim: Claim, cause: str = "") -> None:
        assert claim.key is not None
        namespace, name = claim.key
        self.log.append({"index": len(self.log), "kind": kind, "namespace": namespace, "resource": name,
                         "name": _names.readable(name), "fencing_token": claim.token, "owner": claim.request["owner"],
                         "cause": cause, "value": claim.value})
