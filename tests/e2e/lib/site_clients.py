"""Clients that run in the network namespace of a site's machine. Each prints a line of JSON for every result.

usage: site_clients.py takes PORT POOL RATE | locks PROFILE NAMESPACE RATE [TIMEOUT] | flood PROFILE POOL CONNECTIONS

The times are those of the monotonic clock, which all network namespaces share.
"""

import http.client
import itertools
import json
import os
import pathlib
import ssl
import sys
import threading
import time
from collections.abc import Iterator
from typing import Any


class Api:
    """The first endpoint of a profile."""

    def __init__(self, profile: str) -> None:
        folder = pathlib.Path(profile)
        self._headers = {"Content-Type": "application/json",
                         "Authorization": "Bearer " + (folder / "token").read_text().strip()}
        self._connection = http.client.HTTPSConnection((folder / "endpoints").read_text().strip().split(",")[0],
                                                       context=ssl.create_default_context(cafile=folder / "ca.pem"))

    def post(self, route: str, timeout: float, **fields: Any) -> Any:
        """Returns an empty object if there is no response in time."""
        self._connection.timeout = timeout
        try:
            self._connection.request("POST", "/v1/" + route, json.dumps(fields), self._headers)
            return json.loads(self._connection.getresponse().read())
        except (OSError, http.client.HTTPException):
            self._connection.close()
            return {}


def report(**fields: Any) -> None:
    os.write(1, json.dumps(fields).encode() + b"\n")


def paced(rate: float) -> Iterator[float]:
    """Yields the time at this rate. Turns that are more than a second late are left out."""
    due = time.monotonic()
    while True:
        due = max(due + 1 / rate, time.monotonic() - 1)
        threading.Event().wait(due - time.monotonic())
        yield time.monotonic()


def takes(port: str, pool: str, rate: str) -> None:
    connection = http.client.HTTPConnection("127.0.0.1", int(port))
    for sent in paced(float(rate)):
        connection.request("POST", "/v1/allow", json.dumps({"pool": pool}), {"Content-Type": "application/json"})
        response = connection.getresponse()
        response.read()
        report(sent=sent, received=time.monotonic(), admitted=response.status == 200)


def locks(profile: str, namespace: str, rate: str, timeout: str = "1") -> None:
    api = Api(profile)
    for sent in paced(float(rate)):
        response = api.post("locks/acquire", float(timeout), namespace=namespace, resource=os.urandom(8).hex(),
                            ttl="1s", request_id=os.urandom(8).hex())
        if "granted" in response:
            report(sent=sent, received=time.monotonic(), token=int(response["granted"]["fencing_token"]))


def flood(profile: str, pool: str, connections: str) -> None:
    """Sends the largest requests for a central pool, with keys that cannot be compressed."""
    def send() -> None:
        api = Api(profile)
        keys = itertools.cycle([os.urandom(64).hex() for _ in range(2048)])
        while True:
            prices = [{"pool": pool, "key": next(keys)} for _ in range(256)]
            if "results" in api.post("quota/take", 30, prices=prices):
                report(received=time.monotonic(), prices=len(prices))

    for _ in range(int(connections)):
        threading.Thread(target=send).start()


if __name__ == "__main__":
    {"takes": takes, "locks": locks, "flood": flood}[sys.argv[1]](*sys.argv[2:])  # type: ignore[operator]
