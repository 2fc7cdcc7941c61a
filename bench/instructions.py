#!/usr/bin/env python3
"""Counts the instructions that a server executes per lock operation, rate limit decision, order and DynamoDB put.

usage: bench/instructions.py BUILD_DIRECTORY
           [locks|reused|shared|semaphore|http|https|file-token|log-token|allow|allow-tls|allow-month|allow-resp|take|
            orders|puts ...]

`locks` pipelines 64 locks over RESP, each under a new name. `shared` instead takes shared locks of one name that has
10,000 other holders, and `semaphore` adds a limit, so that each hold has a slot. Compare those two with `reused`, which
takes exclusive locks of the same 64 names in each round.

`http` and `https` send one request for a lock on each of 64 connections before they read the responses, and `allow` and
`allow-tls` do the same with /v1/allow. `allow-month` has a monthly window instead of a token bucket, and counts its
usage. `allow-resp` pipelines 64 decisions over RESP, and `take` has 64 in one request to /v1/quota/take.

`file-token` is `http` with the token of the only identity in the configuration file, and `log-token` with that of one
of 10,000 identities in the log.

Each server runs under callgrind (Debian's valgrind), which counts all of its threads, but not the kernel.
Counting starts after a warm-up. Timer-driven work is counted too, so compare two builds on a
machine that is equally busy.
"""

import contextlib
import functools
import hashlib
import http.client
import json
import os
import pathlib
import re
import secrets
import socket
import ssl
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))

from lib import harness  # type: ignore[import]  # noqa: E402
from lib.kubernetes import make_certificate  # type: ignore[import]  # noqa: E402

PIPELINE = 64  # locks or decisions per round
OTHER_HOLDERS = 10_000
IDENTITIES = 10_000
TOKEN_BUCKET = "--rate 1/15min --burst 100000"
# The loads over RESP have a second listener here, for the command line.
API_ADDRESS = f"127.0.0.1:{harness.free_port()}"

# A round sends its requests and returns the number of operations.
Round = Callable[[int], int]


class Server(NamedTuple):
    program: str
    port: int
    #: The file that clients trust, or "" without TLS.
    ca: str
    token: str


def resp_array(command: str) -> str:
    words = command.split()
    return f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)


@contextlib.contextmanager
def locks(server: Server, pattern: str = "lock/{round}/{i}", verb: str = "ACQUIRE", options: str = "",
          other_holders: int = 0) -> Iterator[Round]:
    with socket.create_connection(("127.0.0.1", server.port)) as connection, connection.makefile("rb") as replies:
        def call(commands: list[str]) -> bytes:
            connection.sendall("".join(map(resp_array, [*commands, "PING"])).encode())
            return b"".join(iter(replies.readline, b"+PONG\r\n"))

        def acquire(names: list[str], ttl_ms: int) -> list[bytes]:
            granted = call([f"HOLDFAST.{verb} {name} {options} TTL {ttl_ms} OWNER me" for name in names])
            leases = re.findall(rb"lease_id\r\n\$\d+\r\n(\S+)", granted)
            if len(leases) != len(names):
                sys.exit(f"a lock was not granted: {granted[-500:]!r}")
            return leases

        def one_round(number: int) -> int:
            names = [pattern.format(round=number, i=i) for i in range(PIPELINE)]
            leases = acquire(names, 60_000)
            call([f"HOLDFAST.RELEASE {name} {lease.decode()}" for name, lease in zip(names, leases, strict=True)])
            return 2 * PIPELINE

        for held in range(0, other_holders, PIPELINE):
            acquire([pattern] * min(PIPELINE, other_holders - held), 3_600_000)
        yield one_round


def shared_locks(server: Server, options: str = "") -> contextlib.AbstractContextManager[Round]:
    # The other holders do not renew, so their leases must outlast the slowest run.
    subprocess.run([server.program, "namespace", "set", "default", "--holders-per-resource", str(2 * OTHER_HOLDERS),
                    "--ttl-max", "1h", "--endpoints", API_ADDRESS, "--timeout", "60s"],
                   check=True, stdout=subprocess.DEVNULL)
    return locks(server, "lock/shared", "ACQUIRESHARED", options, OTHER_HOLDERS)


@contextlib.contextmanager
def http_clients(server: Server) -> Iterator[Callable[[str, list[dict[str, Any]]], list[Any]]]:
    """Yields a function that posts one body on each connection, as the libraries do, and returns the responses."""
    login = f"Authorization: Bearer {server.token}\r\n" if server.token else ""
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(socket.create_connection(("127.0.0.1", server.port)))
                       for _ in range(PIPELINE)]
        if server.ca:
            tls = ssl.create_default_context(cafile=server.ca)
            connections = [stack.enter_context(tls.wrap_socket(plain, server_hostname="127.0.0.1"))
                           for plain in connections]

        def receive(connection: socket.socket) -> Any:
            with http.client.HTTPResponse(connection) as response:
                response.begin()
                text = response.read()
            if response.status != 200:
                sys.exit(f"unexpected response: {response.status} {text!r}")
            return json.loads(text)

        def post_all(path: str, bodies: list[dict[str, Any]]) -> list[Any]:
            for connection, body in zip(connections, bodies, strict=True):
                text = json.dumps(body, separators=(",", ":"))
                connection.sendall(f"POST {path} HTTP/1.1\r\nHost: 127.0.0.1:{server.port}\r\nContent-Type: "
                                   f"application/json\r\n{login}Content-Length: {len(text)}\r\n\r\n{text}".encode())
            return [receive(connection) for connection in connections]
        yield post_all


@contextlib.contextmanager
def http_locks(server: Server) -> Iterator[Round]:
    clients = [secrets.token_hex(16) for _ in range(PIPELINE)]
    with http_clients(server) as post_all:
        def one_round(number: int) -> int:
            names = [{"namespace": "", "resource": f"lock/{number}/{i}"} for i in range(PIPELINE)]
            sequence = str(number + 1)
            grants = post_all("/v1/locks/acquire", [
                {**name, "request_id": secrets.token_hex(16), "owner": "me", "ttl": "60s",
                 "client": {"client_id": client, "sequence": sequence, "answered_below": sequence}}
                for name, client in zip(names, clients)])
            releases = post_all("/v1/locks/release", [{**name, "lease_id": grant["granted"]["lease_id"]}
                                                      for name, grant in zip(names, grants)])
            if not all(release["released"] for release in releases):
                sys.exit(f"a lock was not released: {releases}")
            return 2 * PIPELINE
        yield one_round


def http_locks_of_logged_identity(server: Server) -> contextlib.AbstractContextManager[Round]:
    identities = [{"name": f"a{number:04}", "token": secrets.token_hex(32)} for number in range(IDENTITIES)]
    with http_clients(server) as post_all:
        for first in range(0, IDENTITIES, PIPELINE):
            post_all("/v1/identities/add", [identities[(first + i) % IDENTITIES] for i in range(PIPELINE)])
    return http_locks(server._replace(token=identities[IDENTITIES // 2]["token"]))


def create_pool(server: Server, address: str, limit: str = TOKEN_BUCKET) -> None:
    subprocess.run([server.program, "quota", "create", "users", "--mode", "central", "--per-key", *limit.split(),
                    "--endpoints", address, "--timeout", "60s", *(["--ca", server.ca] if server.ca else [])],
                   check=True, capture_output=True)


@contextlib.contextmanager
def allow(server: Server, limit: str = TOKEN_BUCKET) -> Iterator[Round]:
    create_pool(server, f"127.0.0.1:{server.port}", limit)
    bodies = [{"pool": "users", "key": f"user-{i}"} for i in range(PIPELINE)]
    with http_clients(server) as post_all:
        yield lambda _: len(post_all("/v1/allow", bodies))


@contextlib.contextmanager
def allow_over_resp(server: Server) -> Iterator[Round]:
    create_pool(server, API_ADDRESS)
    commands = [*(f"HOLDFAST.ALLOW users KEY user-{i}" for i in range(PIPELINE)), "PING"]
    with socket.create_connection(("127.0.0.1", server.port)) as connection, connection.makefile("rb") as replies:
        def one_round(_: int) -> int:
            connection.sendall("".join(map(resp_array, commands)).encode())
            return b"".join(iter(replies.readline, b"+PONG\r\n")).count(b"allowed")

        yield one_round


@contextlib.contextmanager
def take(server: Server) -> Iterator[Round]:
    create_pool(server, f"127.0.0.1:{server.port}")
    body = {"prices": [{"pool": "users", "key": f"user-{i}", "group": i} for i in range(PIPELINE)]}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port)) as connection:
        yield lambda _: PIPELINE * post(connection, "/v1/quota/take", body, {"Content-Type": "application/json"})


def post(connection: http.client.HTTPConnection, path: str, body: object, headers: dict[str, str]) -> int:
    connection.request("POST", path, json.dumps(body).encode(), headers)
    response = connection.getresponse()
    text = response.read()
    if response.status >= 300:
        sys.exit(f"POST {path}: {response.status} {text!r}")
    return 1


@contextlib.contextmanager
def orders(server: Server) -> Iterator[Round]:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port)) as connection:
        def call(path: str, key: str, body: object) -> int:
            return post(connection, path, body, {"Content-Type": "application/json", "Idempotency-Key": key})

        call("/v1/items/rope/receipts", "stock", {"quantity": 1_000_000})
        order = {"customer": "c-1", "currency": "EUR", "lines": [{"item": "rope", "quantity": 1, "unit_price": 250}]}
        yield lambda number: call("/v1/orders", f"cart-{number}", order)


@contextlib.contextmanager
def puts(server: Server) -> Iterator[Round]:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port)) as connection:
        def call(operation: str, body: dict[str, object]) -> int:
            return post(connection, "/", dict(body, TableName="items"), {
                "Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": f"DynamoDB_20120810.{operation}",
                "X-Amz-Date": "20260101T000000Z",
                "Authorization": "AWS4-HMAC-SHA256 Credential=any/20260101/eu-west-1/dynamodb/aws4_request, "
                                 "SignedHeaders=host, Signature=0"})

        call("CreateTable", {"BillingMode": "PAY_PER_REQUEST", "KeySchema": [{"AttributeName": "p", "KeyType": "HASH"}],
                             "AttributeDefinitions": [{"AttributeName": "p", "AttributeType": "S"}]})
        yield lambda number: call("PutItem", {"Item": {"p": {"S": f"key-{number}"}, "v": {"S": "x" * 200}}})


class Load(NamedTuple):
    connect: Callable[[Server], contextlib.AbstractContextManager[Round]]
    #: The server's command line, whose last option takes the listen address.
    command: list[str]
    #: The rounds that are counted. A tenth as many come before them.
    rounds: int = 1000
    tls: bool = False
    has_admin: bool = False


HOLDFAST = ["holdfast", "server", "--log-level", "error", "--listen"]
WITH_RESP = [*HOLDFAST, API_ADDRESS, "--resp"]
LOADS = {
    "locks": Load(locks, WITH_RESP),
    "reused": Load(functools.partial(locks, pattern="lock/reuse{i}"), WITH_RESP),
    "shared": Load(shared_locks, WITH_RESP),
    "semaphore": Load(functools.partial(shared_locks, options=f"LIMIT {2 * OTHER_HOLDERS}"), WITH_RESP),
    "http": Load(http_locks, HOLDFAST, rounds=50),
    "https": Load(http_locks, HOLDFAST, rounds=50, tls=True),
    "file-token": Load(http_locks, HOLDFAST, rounds=200, has_admin=True),
    "log-token": Load(http_locks_of_logged_identity, HOLDFAST, rounds=200, has_admin=True),
    "allow": Load(allow, HOLDFAST, rounds=100),
    "allow-tls": Load(allow, HOLDFAST, rounds=100, tls=True),
    "allow-month": Load(functools.partial(allow, limit="--limit 100000/month"), HOLDFAST, rounds=100),
    "allow-resp": Load(allow_over_resp, WITH_RESP, rounds=500),
    "take": Load(take, HOLDFAST, rounds=500),
    "orders": Load(orders, ["holdfast-orders", "serve", "--listen"]),
    "puts": Load(puts, ["holdfast-dynamodb", "--listen"]),
}


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def instructions_per_operation(build: str, name: str, scratch: str) -> int:
    load, port = LOADS[name], harness.free_port()
    program = os.path.join(build, load.command[0])
    words = [*load.command[1:], f"127.0.0.1:{port}", "--data-dir", os.path.join(scratch, "data")]
    certificate = ""
    if load.tls:
        certificate, key = make_certificate(scratch, "server")
        words += ["--set", f"tls.cert={certificate}", "--set", f"tls.key={key}"]
    token = secrets.token_hex(32) if load.has_admin else ""
    if token:
        config, digest = pathlib.Path(scratch, "holdfast.toml"), hashlib.sha256(token.encode()).hexdigest()
        config.write_text(f"[[identity]]\nname = 'admin'\nrole = 'admin'\ntoken_sha256 = '{digest}'\n", "utf-8")
        words += ["--config", str(config)]
    counts = pathlib.Path(scratch, "counts")
    with subprocess.Popen(["valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no",
                           f"--callgrind-out-file={counts}", program, *words], stdout=subprocess.DEVNULL) as server:
        def count(state: str) -> None:
            subprocess.run(["callgrind_control", f"--instr={state}", str(server.pid)], check=True, capture_output=True)

        try:
            harness.wait_until(lambda: listens(port), f"{program} listens", 120)
            with load.connect(Server(program, port, certificate, token)) as one_round:
                warm_up = load.rounds // 10
                for number in range(warm_up):
                    one_round(number)
                count("on")
                operations = sum(map(one_round, range(warm_up, warm_up + load.rounds)))
                count("off")
        finally:
            server.terminate()
    return int(re.findall(r"^totals: (\d+)", counts.read_text(encoding="utf-8"), re.M)[0]) // operations


def main(build: str, *names: str) -> None:
    for name in names or LOADS:
        with tempfile.TemporaryDirectory() as scratch:
            print(f"{name}: {instructions_per_operation(build, name, scratch)} instructions per operation", flush=True)


if __name__ == "__main__":
    if len(sys.argv) < 2 or not os.path.isdir(sys.argv[1]) or not set(sys.argv[2:]) <= set(LOADS):
        sys.exit(__doc__)
    main(*sys.argv[1:])
