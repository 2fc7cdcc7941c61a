#!/usr/bin/env python3
"""The conformance driver of the Python library. It uses the blocking API, or the asynchronous one with `--async`."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import ctypes
import json
import os
import signal
import sys
import threading
import traceback
from typing import Any, Callable

import holdfast
import holdfast.testing

Json = dict[str, Any]

OPTIONS = ("ttl", "stop_time", "max_hold", "queue_locally", "shared", "limit", "permits", "owner", "metadata")
RUN_OPTIONS = ("per", "time_zone", "key", "remember", "wait")
ALLOW_OPTIONS = ("key", "cost", "action", "hash_key", "wait", "timeout", "on_unavailable")

_output = threading.Lock()


class JobFailed(Exception):
    """What a job raises when `end_job` says so."""


def emit(message: Json) -> None:
    with _output:
        print(json.dumps(message), flush=True)


def emit_error(command: Json, error: BaseException) -> None:
    if isinstance(error, holdfast.HoldfastError):
        code = error.code
    elif isinstance(error, asyncio.CancelledError):
        code = "CANCELLED"
    elif isinstance(error, JobFailed):
        code = "JOB_FAILED"
    else:
        code = "DRIVER_FAILED"
        traceback.print_exc()
    emit({"id": command["id"], "error": code, "message": str(error), "field": getattr(error, "field", "")})


def format_slot(slot: int | None) -> int:
    return -1 if slot is None else slot


def read_names(command: Json) -> list[holdfast.LockRequest | str]:
    return [item if isinstance(item, str) else holdfast.LockRequest(**item) for item in command["names"]]


def emit_item(command: Json, item: object) -> None:
    event: Json
    if isinstance(item, holdfast.Change):
        event = {"event": "change", "kind": item.kind, "name": item.name, "token": item.token,
                 "shared": item.share is not None, "slot": format_slot(item.slot), "holders": item.holders}
    elif isinstance(item, holdfast.Gap):
        event = {"event": "gap"}
    else:
        event = {"event": "leader", **format_result(command, item)}
    emit({**event, "handle": command["handle"]})


def format_result(command: Json, result: Any) -> Json:
    op = command["op"]
    if op in ("lock", "campaign"):
        return {"token": result.token, "fence": result.fence, "shared": result.shared,
                "slot": format_slot(result.slot), "slot_fence": result.slot_fence or ""}
    if op == "lock_all":
        return {"tokens": [result[item if isinstance(item, str) else item.name].token for item in read_names(command)]}
    if op == "run_once":
        return {"ran": result.ran, "key": result.key}
    if op == "describe":
        sharing = result.sharing or holdfast.Sharing(0, 0, 0, None)
        return {"held": result.holder is not None, "token": result.holder.token if result.holder else 0,
                "queue_length": result.queue_length, "value": result.value, "holders": sharing.holders,
                "permits_in_use": sharing.permits_in_use, "limit": sharing.limit or 0}
    if op in ("leader", "observe"):
        return {"vacant": result is None, "value": result.value if result else "",
                "token": result.token if result else 0}
    return format_decision(result) if op == "allow" else {}


def format_decision(decision: holdfast.Decision) -> Json:
    fields = {**vars(decision), **decision.headers}
    fields["results"] = " ".join(f"{each.pool}:{each.remaining}:{each.reason}" for each in decision.results)
    return {name: value for name, value in fields.items() if value is not None}


def call_allow(client: Any, command: Json, **cancel: Any) -> Any:
    options = {name: command[name] for name in ALLOW_OPTIONS if name in command}
    if "prices" in command:
        return client.allow_all([holdfast.Price(**price) for price in command["prices"]], **options, **cancel)
    return client.allow(command["pool"], **options, **cancel)


def hold_gil(seconds: float) -> None:
    """Unlike CDLL, PyDLL keeps the GIL during the call, so no other Python thread can run."""
    ctypes.PyDLL(None).poll(None, 0, round(seconds * 1000))


class Driver:
    """What both APIs share. Their methods have the same names and options."""

    def __init__(self, is_async: bool) -> None:
        self.is_async = is_async
        self.service = holdfast.testing.MemoryService()
        self.client: Any
        if os.environ.get("CONFORMANCE_MEMORY"):
            make_client = self.service.async_client if is_async else self.service.client
            self.client, self.rival = make_client(), make_client(owner="rival")
        else:
            self.client = holdfast.AsyncClient() if is_async else holdfast.Client()
        #: Whether the job of each handle is to fail, as soon as `end_job` has said so.
        self.jobs: dict[str, concurrent.futures.Future[bool]] = {}
        self.handles: dict[str, Any] = {}
        #: The function that cancels the pending command of each handle.
        self.cancellers: dict[str, Callable[[], object]] = {}

    def run_local(self, command: Json) -> bool:
        """Carries out a command that sends no request. Returns False for any other."""
        op = command["op"]
        result: Json = {}
        if op == "clock":
            result = {"now": holdfast.now()}
        elif op == "cancel":
            self.cancellers.get(command["handle"], lambda: None)()
        elif op == "end_job":
            self.jobs[command["handle"]].set_result(command.get("fail", False))
        elif op == "slot_fences":
            try:
                result = {"fences": self.handles[command["handle"]].slot_fences(command["count"])}
            except holdfast.InvalidArgument as error:
                emit_error(command, error)
                return True
        elif op == "service":
            action = command["action"]
            fields = {"lose": ["name"], "advance": ["seconds"], "set_available": ["available"],
                      "set_pool": ["name", "rate", "per", "burst"]}[action]
            getattr(self.service, action)(*[command[field] for field in fields])
        elif op in ("check", "pause", "block"):
            lock = self.handles[command["handle"]]
            if op == "pause":
                os.kill(os.getpid(), signal.SIGSTOP)
            elif op == "block":
                hold_gil(command["seconds"])
            result = {"held": lock.held}
        else:
            return False
        emit({"id": command["id"], **result})
        return True

    def make_job(self, handle: str, return_on_stop: bool, cancel: holdfast.Cancellation | None = None) -> object:
        ending = self.jobs[handle] = concurrent.futures.Future()

        def report(lock: holdfast.BaseLock, key: str) -> None:
            emit({"event": "running", "handle": handle, "key": key, "token": lock.token})

        def job(lock: holdfast.Lock, key: str) -> None:
            report(lock, key)
            while not concurrent.futures.wait([ending], 0.02).done:
                if not lock.held or (cancel and cancel.cancelled):
                    if return_on_stop:
                        return
                    lock.check()
                    raise holdfast.Cancelled("the job was cancelled")
            if ending.result():
                raise JobFailed

        async def async_job(lock: holdfast.AsyncLock, key: str) -> None:
            report(lock, key)
            with contextlib.suppress(*[asyncio.CancelledError] if return_on_stop else []):
                if await asyncio.shield(asyncio.wrap_future(ending)):
                    raise JobFailed

        return async_job if self.is_async else job

    def call(self, command: Json, **cancel: Any) -> Any:
        """Calls the library. With the asynchronous API, the result must be awaited."""
        op, handle, is_rival = command["op"], command.get("handle", ""), command.get("client") == "rival"
        client = self.rival if is_rival else self.client
        options = {name: command[name] for name in OPTIONS if name in command}
        options.update(cancel)
        if op == "open_session":
            return client.session(**options)
        if op == "run_once":
            options.update({name: command[name] for name in RUN_OPTIONS if name in command})
            job = self.make_job(handle, command.get("return_on_stop", False), **cancel)
            return client.run_once(command["name"], job, **options)
        if op in ("lock", "lock_all", "campaign"):
            options["wait"] = command.get("wait", 0)
            options["session"] = self.handles[command["session"]] if "session" in command else None
            if not is_rival:
                options["on_lost"] = lambda loss: emit({"event": "lost", "handle": handle, "cause": loss.cause})
        calls: dict[str, Callable[[], Any]] = {
            "lock": lambda: client.lock(command["name"], **options),
            "lock_all": lambda: client.lock_all(read_names(command), **options),
            "campaign": lambda: client.campaign(command["name"], command.get("value", ""), **options),
            "release": lambda: self.handles[handle].release(),
            "proclaim": lambda: self.handles[handle].proclaim(command["value"]),
            "close_session": lambda: self.handles[handle].close(),
            "describe": lambda: client.describe(command["name"]),
            "leader": lambda: client.leader(command["name"]),
            "watch": lambda: client.watch(command.get("prefix", ""), **cancel),
            "observe": lambda: client.observe(command["name"], **cancel),
            "allow": lambda: call_allow(client, command, **cancel),
        }
        return calls[op]()

    def finish(self, command: Json, result: Any) -> bool:
        """Responds to a command, and returns whether its result is a stream."""
        is_stream = command["op"] in ("watch", "observe")
        if result is not None and "handle" in command:
            self.handles[command["handle"]] = result
        emit({"id": command["id"], **({} if is_stream else format_result(command, result))})
        return is_stream


def run_blocking() -> None:
    def run(command: Json, cancel: holdfast.Cancellation) -> None:
        try:
            result = driver.call(command, cancel=cancel)
        except Exception as error:
            emit_error(command, error)
            return
        if driver.finish(command, result):
            for item in result:
                emit_item(command, item)

    driver = Driver(is_async=False)
    with driver.service, driver.client:
        emit({"event": "ready"})
        for command in map(json.loads, sys.stdin):
            if not driver.run_local(command):
                cancel = holdfast.Cancellation()
                driver.cancellers[command.get("handle", "")] = cancel.cancel
                threading.Thread(target=run, args=(command, cancel)).start()


async def run_async() -> None:
    async def run(command: Json) -> None:
        try:
            result = await driver.call(command)
        except (Exception, asyncio.CancelledError) as error:
            emit_error(command, error)
            return
        if driver.finish(command, result):
            async for item in result:
                emit_item(command, item)

    tasks = []
    driver = Driver(is_async=True)
    async with driver.client:
        emit({"event": "ready"})
        while line := await asyncio.to_thread(sys.stdin.readline):
            command = json.loads(line)
            if not driver.run_local(command):
                tasks.append(asyncio.create_task(run(command)))
                driver.cancellers[command.get("handle", "")] = tasks[-1].cancel
                await asyncio.sleep(0)  # A task that is cancelled before it has started would not respond.
    driver.service.close()
    await asyncio.gather(*tasks, return_exceptions=True)


if __name__ == "__main__":
    if sys.argv[1:] == ["--async"]:
        asyncio.run(run_async())
    else:
        run_blocking()
