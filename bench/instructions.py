#!/usr/bin/env python3
"""Counts the instructions that a server executes per lock operation, per order and per DynamoDB put.

usage: bench/instructions.py BUILD_DIRECTORY [locks|orders|puts ...]

Each server runs under callgrind (Debian's valgrind), which counts all of its threads, but not the kernel.
Counting starts after a warm-up. Timer-driven work is counted too, so compare two builds on a
machine that is equally busy.
"""

import contextlib
import http.client
import json
import os
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))

from lib import harness  # type: ignore[import]  # noqa: E402

ROUNDS = 1000
WARM_UP = 100
PIPELINE = 64  # locks per round

# A round sends its requests and returns the number of operations.
Round = Callable[[int], int]


def resp_array(command: str) -> str:
    words = command.split()
    return f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)


@contextlib.contextmanager
def locks(port: int) -> Iterator[Round]:
    with socket.create_connection(("127.0.0.1", port)) as connection, connection.makefile("rb") as replies:
        def call(commands: list[str]) -> bytes:
            connection.sendall("".join(map(resp_array, [*commands, "PING"])).encode())
            return b"".join(iter(replies.readline, b"+PONG\r\n"))

        def one_round(number: int) -> int:
            names = [f"lock/{number}/{i}" for i in range(PIPELINE)]
            granted = call([f"HOLDFAST.ACQUIRE {name} TTL 60000 OWNER me" for name in names])
            leases = re.findall(rb"lease_id\r\n\$\d+\r\n(\S+)", granted)
            call([f"HOLDFAST.RELEASE {name} {lease.decode()}" for name, lease in zip(names, leases, strict=True)])
            return 2 * PIPELINE
        yield one_round


def post(connection: http.client.HTTPConnection, path: str, body: object, headers: dict[str, str]) -> int:
    connection.request("POST", path, json.dumps(body).encode(), headers)
    response = connection.getresponse()
    text = response.read()
    if response.status >= 300:
        sys.exit(f"POST {path}: {response.status} {text!r}")
    return 1


@contextlib.contextmanager
def orders(port: int) -> Iterator[Round]:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        def call(path: str, key: str, body: object) -> int:
            return post(connection, path, body, {"Content-Type": "application/json", "Idempotency-Key": key})

        call("/v1/items/rope/receipts", "stock", {"quantity": 1_000_000})
        order = {"customer": "c-1", "currency": "EUR", "lines": [{"item": "rope", "quantity": 1, "unit_price": 250}]}
        yield lambda number: call("/v1/orders", f"cart-{number}", order)


@contextlib.contextmanager
def puts(port: int) -> Iterator[Round]:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        def call(operation: str, body: dict[str, object]) -> int:
            return post(connection, "/", dict(body, TableName="items"), {
                "Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": f"DynamoDB_20120810.{operation}",
                "X-Amz-Date": "20260101T000000Z",
                "Authorization": "AWS4-HMAC-SHA256 Credential=any/20260101/eu-west-1/dynamodb/aws4_request, "
                                 "SignedHeaders=host, Signature=0"})

        call("CreateTable", {"BillingMode": "PAY_PER_REQUEST", "KeySchema": [{"AttributeName": "p", "KeyType": "HASH"}],
                             "AttributeDefinitions": [{"AttributeName": "p", "AttributeType": "S"}]})
        yield lambda number: call("PutItem", {"Item": {"p": {"S": f"key-{number}"}, "v": {"S": "x" * 200}}})


# Each load has a server command line, whose last option takes the listen address.
LOADS = {
    "locks": (locks, ["holdfast", "server", "--log-level", "warning", "--listen", f"127.0.0.1:{harness.free_port()}",
                      "--resp"]),
    "orders": (orders, ["holdfast-orders", "serve", "--listen"]),
    "puts": (puts, ["holdfast-dynamodb", "--listen"]),
}


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def instructions_per_operation(build: str, name: str, scratch: str) -> int:
    load, (program, *words) = LOADS[name]
    port = harness.free_port()
    counts = pathlib.Path(scratch, "counts")
    with subprocess.Popen(["valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no",
                           f"--callgrind-out-file={counts}", os.path.join(build, program), *words, f"127.0.0.1:{port}",
                           "--data-dir", os.path.join(scratch, "data")], stdout=subprocess.DEVNULL) as server:
        def count(state: str) -> None:
            subprocess.run(["callgrind_control", f"--instr={state}", str(server.pid)], check=True, capture_output=True)

        try:
            harness.wait_until(lambda: listens(port), f"{program} listens", 120)
            with load(port) as one_round:
                for number in range(WARM_UP):
                    one_round(number)
                count("on")
                operations = sum(map(one_round, range(WARM_UP, WARM_UP + ROUNDS)))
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
