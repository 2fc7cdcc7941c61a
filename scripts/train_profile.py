#!/usr/bin/env python3
"""Runs typical requests through a server, so that the compiler learns which code is hot (cmake/HoldfastPgo.cmake).

usage: scripts/train_profile.py BUILD_DIRECTORY

The programs there must have been built with HOLDFAST_PGO=record. They write their counters beside their object files
when they exit. One server is plain, and the other has TLS, a token and the audit log. A kind of request that is missing
here is not slower than without a profile, unless it shares a function with one that is here.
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
import time
from collections.abc import Iterator

START_TIMEOUT = 60.0
LOADS = (("--mode", "http", "--concurrency", "64", "--duration", "3s"),
         ("--mode", "http", "--concurrency", "1"),
         ("--mode", "http", "--concurrency", "16", "--request-ids", "remembered"),
         ("--mode", "stream", "--concurrency", "16", "--renewals", "1", "--resources", "10000", "--choice", "random"),
         ("--mode", "shared", "--concurrency", "16", "--wait", "5s", "--resources", "4", "--choice", "random"))
# The settings of the person who builds must not reach the servers or their clients.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST_")}


def run(*words: object) -> None:
    subprocess.run([str(word) for word in words], env=ENVIRONMENT, stdout=subprocess.DEVNULL, check=True)


@contextlib.contextmanager
def serve(holdfast: pathlib.Path, folder: pathlib.Path, settings: str) -> Iterator[tuple[str, str]]:
    """Yields the main address and that of RESP."""
    folder.mkdir()
    config, log = folder / "holdfast.toml", folder / "log"
    config.write_text('data_dir = "data"\nlisten = "127.0.0.1:0"\nresp_listen = "127.0.0.1:0"\n' + settings, "utf-8")
    with log.open("wb") as output, subprocess.Popen([holdfast, "server", "--config", config], cwd=folder,
                                                    env=ENVIRONMENT, stderr=output) as server:
        try:
            deadline = time.monotonic() + START_TIMEOUT
            while not (ready := re.search(r"front=resp listen=(\S+).*is ready listen=(\S+)", log.read_text(), re.S)):
                if server.poll() is not None or time.monotonic() > deadline:
                    sys.exit(f"the server for the training does not start:\n{log.read_text()}")
                time.sleep(0.05)
            yield ready[2], ready[1]
        finally:
            server.terminate()
    if server.returncode != 0:
        sys.exit(f"the server for the training has failed:\n{log.read_text()}")


def send_locks(holdfast: pathlib.Path, address: str, *options: object) -> None:
    for load in LOADS:
        duration = () if "--duration" in load else ("--duration", "1s")
        run(holdfast, "bench", "locks", "--endpoints", address, "--warm-up", "0s", "--quiet", *load, *duration,
            *options)


def send_limits(address: str) -> None:
    with contextlib.closing(http.client.HTTPConnection(address)) as connection:
        for number in range(5000):
            connection.request("POST", "/v1/allow", json.dumps({"pool": "api", "key": f"user{number % 500}"}),
                               {"Content-Type": "application/json"})
            response = connection.getresponse()
            if (body := response.read()) and response.status not in (200, 429):
                sys.exit(f"a rate limit request of the training has failed: {body!r}")


def exchange_resp(connection: socket.socket, commands: list[str]) -> bytes:
    """Pipelines the commands, and returns all of their replies."""
    end = "end-of-round"
    connection.sendall("".join(f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
                               for words in map(str.split, [*commands, f"ECHO {end}"])).encode())
    replies = b""
    while not replies.endswith(f"{end}\r\n".encode()):
        replies += connection.recv(1 << 16) or sys.exit("the server has closed a connection of the training")
    if failure := re.search(rb"(?:^|\n)(-[A-Z].*)", replies):
        sys.exit(f"a RESP command of the training has failed: {failure[1]!r}")
    return replies


def send_resp(address: str) -> None:
    host, _, port = address.rpartition(":")
    with socket.create_connection((host, int(port))) as connection:
        for turn in range(1, 1000):
            names = [f"resp/{number}" for number in range(32)]
            granted = exchange_resp(connection, [
                f"HOLDFAST.ACQUIRE {name} TTL 30000 OWNER training REQUEST {turn:016x}{number:016x} "
                f"CLIENT {number + 1:032x} {turn} {turn}" for number, name in enumerate(names)])
            leases = re.findall(r"lease_id\r\n\$32\r\n(\w+)", granted.decode())
            exchange_resp(connection, [f"HOLDFAST.RELEASE {name} {lease}"
                                       for name, lease in zip(names, leases, strict=True)])
            exchange_resp(connection, [command for name in names[:8] for command in (
                f"SET key/{name} {turn} NX PX 30000", f"DEL key/{name}", f"CL.THROTTLE {name} 100 1000 1")])


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    build = pathlib.Path(sys.argv[1]).resolve()
    holdfast = build / "holdfast"
    # The data is in the build directory, because a server refuses a folder in memory.
    with tempfile.TemporaryDirectory(dir=build) as scratch:
        folder = pathlib.Path(scratch)
        run(holdfast, "cluster", "init", folder / "cluster", "--nodes", "127.0.0.1")
        for counters in build.rglob("*.gcda"):
            counters.unlink()
        with serve(holdfast, folder / "plain", "") as (address, resp):
            send_locks(holdfast, address)
            run(holdfast, "bench", "locks", "--endpoints", address, "--mode", "unary", "--warm-up", "0s", "--duration",
                "1s", "--quiet")
            run(holdfast, "quota", "create", "api", "--mode", "central", "--per-key", "--limit", "1000/s",
                "--endpoints", address)
            send_limits(address)
            send_resp(resp)
        keys = folder / "cluster/127.0.0.1/credentials"
        secure = (f'audit_log = "audit.jsonl"\n[tls]\ncert = "{keys}/api.pem"\nkey = "{keys}/api.key"\n'
                  f'[[identity]]\nname = "admin"\nrole = "admin"\ntoken_file = "{keys}/admin.token"\n')
        with serve(holdfast, folder / "secure", secure) as (address, _):
            send_locks(holdfast, address, "--profile", folder / "cluster/admin")


if __name__ == "__main__":
    main()
