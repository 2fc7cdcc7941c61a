"""Clients that work on a few locks, what they were told, and whether that can be true."""

import base64
import contextlib
import json
import random
import socket
import threading
import time

from lib import harness
from lib.resp import command, parse

RESOURCES = 12
TTL_MS = 3000
REQUEST_MEMORY_NS = 600_000_000_000  # that of the namespace
ASKED_AT_END = 100


class Store:
    """The protected resource: takes no token below one that it has seen."""

    def __init__(self):
        self.lock = threading.Lock()
        self.highest = {}
        self.decisions = {}
        self.refused = 0

    def write(self, resource, token):
        return self.decide(resource, token)[0]

    def decide(self, resource, token):
        """Whether it took the token, and the how manieth of its decisions this was."""
        with self.lock:
            position = self.decisions[resource] = self.decisions.get(resource, 0) + 1
            if token < self.highest.get(resource, 0):
                self.refused += 1
                return False, position
            self.highest[resource] = token
            return True, position


class History:
    """What clients asked and were told, in the form of docs/reference/verify.md, for `holdfast verify --check`."""

    def __init__(self):
        self.lock = threading.Lock()
        self.grants = []  # the first answer of each
        self.operations = []
        self.violations = []
        self.unknown = 0

    def add(self, **operation):
        with self.lock:
            self.operations.append(operation)

    def grant(self, row):
        with self.lock:
            self.grants.append(row)

    def asked_again(self):
        with self.lock:
            self.unknown += 1

    def violated(self, text):
        with self.lock:
            self.violations.append(text)

    def write(self, path):
        with open(path, "w", encoding="utf-8") as file:
            for line in ({"holdfast_history": 1, "request_memory_ns": REQUEST_MEMORY_NS}, *self.operations):
                file.write(json.dumps(line) + "\n")


class Client:
    """Works on random resources at one node until it is stopped."""

    def __init__(self, node, name, seed, history, store):
        self.node, self.name = node, name
        self.random = random.Random(seed)
        self.history, self.store = history, store
        self.stop = threading.Event()
        self.link = None
        self.sequence = 0
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def close(self):
        self.stop.set()
        self.thread.join()
        if self.link is not None:
            self.link.close()

    def _ask(self, *words, patience=1.0):
        """The answer's fields, or its error; None if it is not known what became of it."""
        try:
            if self.link is None:
                host, _, port = self.node.resp.rpartition(":")
                self.link = socket.create_connection((host, int(port)), patience)
            self.link.settimeout(patience)
            self.link.sendall(command(*(str(word).encode() for word in words)))
            data = b""
            while True:
                if not (more := self.link.recv(65536)):
                    raise OSError("closed")
                data += more
                with contextlib.suppress(IndexError):
                    items, _ = parse(data)
                    return {items[i].decode(): items[i + 1] for i in range(0, len(items), 2)}
        except ValueError as error:  # an error reply: the connection is still good
            return {"error": str(error)}
        except OSError:
            if self.link is not None:
                self.link.close()
                self.link = None
            return None

    def _record(self, kind, resource, answer, invoked, **more):
        """What an attempt got: `answer` is that of _ask."""
        operation = {"kind": kind, "client": self.name, "namespace": "default", "resource": resource,
                     "invoked_ns": invoked, "answer": "none", **more}
        if answer is not None and "error" not in answer:
            outcome = answer["outcome"].decode()
            yes = outcome in ("GRANTED", "RENEWED", "RELEASED")
            operation |= {"answer": "yes" if yes else "no", "answered_ns": time.monotonic_ns()}
            if kind == "acquire" and not yes:
                operation["refusal"] = outcome
            if not yes and "cause" in answer:
                operation["cause"] = answer["cause"].decode()
            if "remaining_ms" in answer:
                operation["remaining_ns"] = int(answer["remaining_ms"]) * 1_000_000
            if outcome == "GRANTED":
                operation |= {"lease": answer["lease_id"].decode(), "token": answer["fencing_token"].decode()}
        self.history.add(**operation)

    def _until_known(self, kind, resource, words, **more):
        """Asks the same again until there is an answer: when the last was sent, and the answer or None."""
        while not self.stop.is_set():
            sent = time.monotonic_ns()
            answer = self._ask(*words)
            self._record(kind, resource, answer, sent, **more)
            if answer is not None and "error" not in answer:
                return sent, answer
            self.history.asked_again()
            self.stop.wait(0.05)
        return None, None

    def _run(self):
        while not self.stop.is_set():
            self._work()
            self.stop.wait(self.random.random() * 0.05)

    def _work(self):
        self.sequence += 1
        resource = f"chaos/{self.random.randrange(RESOURCES)}"
        request = f"{self.name}-{self.sequence}"
        words = ("HOLDFAST.ACQUIRE", resource, "TTL", TTL_MS, "OWNER", self.name, "REQUEST", request)
        sent, answer = self._until_known("acquire", resource, words, request_id=request,
                                         ttl_ns=TTL_MS * 1_000_000)
        if answer is None or answer["outcome"] != b"GRANTED":
            return
        row = {"resource": resource, "request": request, "owner": self.name,
               "token": int(answer["fencing_token"]), "lease": answer["lease_id"].decode(),
               "until": sent + int(answer["remaining_ms"]) * 1_000_000, "node": self.node}
        self.history.grant(row)
        self._hold(row)

    def _write(self, row, may=None):
        """Writes if `may()`, a look at the lease, says yes; without one in any case."""
        invoked = time.monotonic_ns()
        if may is not None and not may():
            return False
        accepted, position = self.store.decide(row["resource"], row["token"])
        self.history.add(kind="write", client=self.name, namespace="default", resource=row["resource"],
                         invoked_ns=invoked, answered_ns=time.monotonic_ns(), lease=row["lease"],
                         answer="yes" if accepted else "no", token=str(row["token"]),
                         checked=may is not None, position=position)
        return True

    def _hold(self, row):
        """Writes while the lease is safe; renews it sometimes; releases it, or forgets to."""
        end = time.monotonic() + self.random.random() * 1.5
        while time.monotonic() < end and not self.stop.is_set():
            if not self._write(row, may=lambda: time.monotonic_ns() < row["until"]):
                break
            self.stop.wait(0.02)
            if self.random.random() < 0.05:
                sent = time.monotonic_ns()
                answer = self._ask("HOLDFAST.RENEW", row["resource"], row["lease"])
                self._record("renew", row["resource"], answer, sent, lease=row["lease"])
                if answer is not None and answer.get("outcome") == b"RENEWED":
                    row["until"] = sent + int(answer["remaining_ms"]) * 1_000_000
        if self.random.random() < 0.1:
            # A paused client: it writes after its lease is over, and the store has to decide.
            self.stop.wait(TTL_MS / 1000 + 0.5)
            self._write(row)
            return
        self._until_known("release", row["resource"], ("HOLDFAST.RELEASE", row["resource"], row["lease"]),
                          lease=row["lease"])


def check(history, path):
    """Judges what the clients saw; adds what cannot be to history.violations. Writes it to `path`."""
    history.write(path)
    answer = harness.run("verify", "--check", path, "-o", "json", timeout=300)
    if answer.code not in (0, 1):
        history.violated(f"the history cannot be judged: {answer}")
        return
    verdict = answer.json
    for violation in verdict["violations"]:
        history.violated(f"{violation['rule']}: {violation['resource']}: {violation['text']}, "
                         f"lines {violation['lines']} of the history")
    for row in verdict["undecided"]:
        history.violated(f"linearizable: {row['resource']}: undecided after {row['steps']} steps")


def check_log(history, entries):
    """Each slot of the log was written once, and none is missing between the first and the last."""
    names = [base64.b64decode(entry["key"]).decode().rpartition("/")[2] for entry in entries]
    indexes = [int(name, 16) for name in names]
    if not indexes or indexes != list(range(indexes[0], indexes[0] + len(indexes))):
        history.violated(f"the log has holes: {names}")
    for entry, name in zip(entries, names):
        if entry["version"] != "1":
            history.violated(f"slot {name} was written {entry['version']} times")


def check_end(cluster, history):
    """What was acknowledged is there: each request id still gives its lease, or says that it ended."""
    for row in history.grants[-ASKED_AT_END:]:
        answer = cluster.run("acquire", row["resource"], "--owner", row["owner"], "--request-id",
                             row["request"], "--ttl", f"{TTL_MS}ms", "-o", "json").json
        if answer.get("outcome") == "GRANTED" and answer["lease_id"] != row["lease"]:
            history.violated(f"request {row['request']} got a second lease")
        elif answer.get("outcome") not in ("GRANTED", "ENDED"):
            history.violated(f"request {row['request']} is forgotten: {answer}")
