"""A small model of the service's locks, sessions and elections. It takes no mutex, and reads no clock."""

from __future__ import annotations

import math
import secrets
from dataclasses import dataclass, field
from typing import Any

from .._names import format_fence, readable_name
from .._results import Share
from .._time import format_duration, parse_duration
from . import _checks

Json = dict[str, Any]
#: A namespace and an escaped name.
Key = tuple[str, str]

# These are the values of the default policy.
DEFAULT_TTL = 30.0
MIN_TTL = 1
MAX_TTL = 600
MAX_WAIT = 3600
MAX_HOLDERS = 10_000

PRINCIPAL = "anonymous"


def key_of(request: Json) -> Key:
    return _checks.check_namespace(request["namespace"]), _checks.escaped(request["resource"])


def _check_claim(request: Json) -> None:
    _checks.check_namespace(request["namespace"])
    _checks.check_text(request["owner"], "owner", _checks.MAX_OWNER_BYTES)
    _checks.check_metadata(request.get("metadata", {}))
    if "ttl" in request:
        _checks.read_duration(request, "ttl", MIN_TTL, MAX_TTL)
    if 0 < parse_duration(request.get("wait")) < math.inf:  # Only the in-memory transport sends an endless wait.
        _checks.read_duration(request, "wait", 0, MAX_WAIT)


@dataclass(eq=False)
class Claim:
    """A session, or a request for a lock from its arrival to the end of its lease."""

    request: Json
    since: float
    #: The lock, or None for a session.
    key: Key | None = None
    session: Claim | None = None
    value: str = ""
    #: This is None for an exclusive claim.
    share: Share | None = None
    id: str = field(default_factory=lambda: secrets.token_hex(16))
    token: int = 0
    #: The token in the fence. Overlapping shared holders have that of the first one.
    generation: int = 0
    slot: int | None = None
    #: When the wait or the lease ends. A lease on a session has no end of its own.
    end: float = math.inf
    #: The response to the request, once it is decided.
    outcome: Json | None = None

    @property
    def ttl(self) -> float:
        return self.session.ttl if self.session else parse_duration(self.request.get("ttl")) or DEFAULT_TTL

    def share_fields(self) -> Json:
        """Returns what a grant, a holder, a waiter and a change say about a shared claim."""
        if self.share is None:
            return {}
        shared = {"limit": self.share.limit or 0, "permits": self.share.permits, "generation": self.generation}
        return {"shared": shared} if self.slot is None else {"shared": shared, "slot": self.slot}


def _sharing(claims: list[Claim]) -> Json:
    shares = [claim.share for claim in claims if claim.share]
    return {"holders": len(shares), "permits_in_use": sum(share.permits for share in shares),
            "limit": min((share.limit for share in shares if share.limit), default=0)}


class Locks:
    """Each public method that takes a request returns the body of its response in the HTTP API."""

    def __init__(self) -> None:
        self.time = 0.0
        #: The change at each position. The first real one is at 2, because a watch cannot resume after 0.
        self.log: list[Json] = [{}, {}]
        #: The sessions, leases and waiters by their IDs, and how those that are over have ended.
        self.claims: dict[str, Claim] = {}
        self.ended: dict[str, str] = {}
        #: The holders of each lock that has any, the oldest first.
        self.holders: dict[Key, list[Claim]] = {}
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
        blocked: set[Key | None] = set()  # Nobody overtakes a waiter that does not fit.
        for claim in list(self.claims.values()) if grant else []:
            if claim.outcome is None and claim.key not in blocked:
                if self._fits(claim):
                    self._grant(claim)
                else:
                    blocked.add(claim.key)

    def extend(self, claim: Claim) -> Json:
        if claim.session is None:
            claim.end = self.time + claim.ttl
        return {"ttl": format_duration(claim.ttl), "remaining": self._time_left(claim)}

    def end(self, claim: Claim, cause: str) -> None:
        if self.claims.pop(claim.id, None) is None:
            return
        self.ended[claim.id] = cause
        if claim.key is not None:
            self.holders[claim.key].remove(claim)
            if not self.holders[claim.key]:
                del self.holders[claim.key]
            self._log("ENDED", claim, cause)
            self.log[-1]["has_next_leader"] = any(each.share is None for each in self._queue(claim.key)[:1])
        for each in [each for each in self.claims.values() if each.session is claim]:
            if each.outcome is None:
                self._refuse(each, "SESSION_ENDED", cause)
            else:
                self.end(each, cause)

    def acquire(self, request: Json, value: str = "", share: Share | None = None) -> Claim:
        """Returns a claim that has no outcome while it waits."""
        _check_claim(request)
        _checks.check_text(value, "value", _checks.MAX_VALUE_BYTES)
        key, wait = key_of(request), parse_duration(request.get("wait"))
        session = self.claims.get(request.get("session_id", ""))
        claim = Claim(request, self.time, key, session, value, share, end=self.time + wait)
        conflicts = [each for each in self.claims.values()
                     if session and each.session is session and each.key == key and not (share and each.share)]
        if "session_id" in request and session is None:
            self._refuse(claim, "SESSION_ENDED")
        elif conflicts:
            self._refuse(claim, "ALREADY_HELD" if conflicts[0].token else "ALREADY_WAITING")
        elif self._fits(claim) and not self._queue(key):
            self._grant(claim)
        elif wait:
            self.claims[claim.id] = claim
            self._log("WAITING", claim)
        else:
            self._refuse(claim, "HELD")
        return claim

    def acquire_shared(self, request: Json) -> Claim:
        return self.acquire(request, share=Share(request.get("limit"), request.get("permits", 1)))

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
        value = _checks.check_text(request["value"], "value", _checks.MAX_VALUE_BYTES)
        if claim := self.claims.get(request["lease_id"]):
            claim.value = value
            self._log("PROCLAIMED", claim)
            return {"proclaimed": True}
        return {"proclaimed": False, "cause": self.ended[request["lease_id"]]}

    def open_session(self, request: Json) -> Json:
        _check_claim(request)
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
        holders = self.holders.get(key)
        queue = [{"owner": each.request["owner"], "principal": PRINCIPAL, "wait_left": self._time_left(each),
                  "waiting_for": format_duration(self.time - each.since), "blocks_queue": place == 0,
                  **each.share_fields()} for place, each in enumerate(self._queue(key))]
        body = {"name": readable_name(key[1]), "state": "FREE", "queue": queue[:100], "queue_length": len(queue),
                "index": self.index}
        if holders is None:
            return body
        views = [{"owner": each.request["owner"], "principal": PRINCIPAL, "fencing_token": each.token,
                  "held_for": format_duration(self.time - each.since), "lease_left": self._time_left(each),
                  "metadata": each.request.get("metadata", {}), **each.share_fields()} for each in holders[:100]]
        body.update(state="TAKEN", value=holders[0].value, holder=views[0])
        return {**body, "sharing": _sharing(holders), "holders": views} if holders[0].share else body

    def leader(self, request: Json) -> Json:
        holders = self.holders.get(key_of(request))
        if holders is None or holders[0].share:
            return {"vacant": True, "index": self.index}
        return {"value": holders[0].value, "fencing_token": holders[0].token, "owner": holders[0].request["owner"],
                "index": self.index}

    def _queue(self, key: Key) -> list[Claim]:
        return [each for each in self.claims.values() if each.key == key and each.outcome is None]

    def _fits(self, claim: Claim) -> bool:
        """Returns whether the claim can hold its lock beside the present holders, within the limits of all of them."""
        assert claim.key is not None
        holders = self.holders.get(claim.key)
        if holders is None:
            return True
        if claim.share is None or holders[0].share is None or len(holders) >= MAX_HOLDERS:
            return False
        together = _sharing([*holders, claim])
        return not together["limit"] or together["permits_in_use"] <= together["limit"]

    def _time_left(self, claim: Claim) -> str:
        return format_duration((claim.session if claim.session and claim.token else claim).end - self.time)

    def _grant(self, claim: Claim) -> None:
        assert claim.key is not None
        self._last_token += 1
        claim.token, claim.since, claim.end = self._last_token, self.time, math.inf
        holders = self.holders.setdefault(claim.key, [])
        claim.generation = holders[0].generation if holders else claim.token
        grant = {"lease_id": claim.id, "fencing_token": claim.token,
                 "fence": format_fence(claim.generation, claim.key[1]), **self.extend(claim)}
        if claim.share and claim.share.limit and claim.share.permits == 1:
            claim.slot = min(set(range(len(holders) + 1)) - {holder.slot for holder in holders})
            grant["slot_fence"] = format_fence(claim.token, f"{claim.key[1]}/{claim.slot}")
        holders.append(claim)
        self.claims[claim.id] = claim
        claim.outcome = {"name": readable_name(claim.key[1]), "granted": {**grant, **claim.share_fields()}}
        self._log("GRANTED", claim)

    def _refuse(self, claim: Claim, code: str, cause: str = "") -> None:
        if self.claims.pop(claim.id, None):
            self._log("WAITER_LEFT", claim, cause)
        lock = self.describe(claim.request)
        claim.outcome = {"refused": {"code": code, "holder": lock.get("holder"), "queue_length": lock["queue_length"],
                                     "sharing": lock.get("sharing"), "cause": "" if code == "WAIT_TIMEOUT" else cause}}

    def _log(self, kind: str, claim: Claim, cause: str = "") -> None:
        assert claim.key is not None
        namespace, name = claim.key
        self.log.append({"index": len(self.log), "kind": kind, "namespace": namespace, "resource": name,
                         "name": readable_name(name), "fencing_token": claim.token, "owner": claim.request["owner"],
                         "cause": cause, "value": claim.value, **claim.share_fields()})
        if claim.share:
            self.log[-1]["holders"] = _sharing(self.holders.get(claim.key, []))["holders"]
