"""Runs an order service, and checks every response and every accepted request against
docs/reference/orders.openapi.yaml."""

import concurrent.futures
import os
import re
import urllib.parse

from lib import harness
from lib import openapi
from lib import orders

NO_ID = "0" * 48
FILE = openapi.load("docs/reference/orders.openapi.yaml")
SCHEMAS = FILE["components"]["schemas"]
OPERATIONS = openapi.operations_of(FILE)
validate = openapi.validate


def source(name):
    with open(os.path.join(orders.REPOSITORY, name), encoding="utf-8") as file:
        return file.read()


def line(item="rope", quantity=1, unit_price=250, **more):
    return {"item": item, "quantity": quantity, "unit_price": unit_price} | more


def basket(*lines):
    return orders.order("", lines=list(lines))


def at_once(call, count):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        return list(pool.map(lambda _: call(), range(count)))


def find(method, path):
    """Returns the operation and its path parameters. An unknown route may respond only with a problem."""
    for (its_method, template), operation in OPERATIONS.items():
        if its_method == method and (match := re.fullmatch(re.sub(r"{(\w+)}", r"(?P<\1>[^/]+)", template), path)):
            return operation, {name: urllib.parse.unquote(text) for name, text in match.groupdict().items()}
    return {"responses": {"default": FILE["components"]["responses"]["Problem"]}}, {}


class Service(orders.Service):
    def __init__(self, *arguments):
        self.succeeded = set()  # the operationIds that have succeeded
        super().__init__(*arguments)

    def request(self, method, path, body=None, headers=None, tls=None):
        reply = super().request(method, path, body, headers, tls)
        path, _, query = path.partition("?")
        operation, in_path = find(method, path)
        openapi.check_response(operation, reply, ("Location", "Idempotent-Replayed"))
        if reply.status < 300 or "state" in reply.json:
            openapi.check_request(operation, body, query, headers, in_path)
        if reply.status < 300:
            self.succeeded.add(operation["operationId"])
        return reply

    def restart(self, *more):
        self.kill()
        self.start(*more)


class TestCase(orders.TestCase):
    on_dynamodb = False  # Whether serve() uses a new holdfast-dynamodb instead of the embedded store.

    def serve(self, *words):
        store = self.tables()[1] if self.on_dynamodb else ("--data-dir", self.path("home"))
        self.api = self.service("serve", *store, *words, kind=Service)
        return self.api

    def follow(self, *words):
        return self.service("follow", "--data-dir", self.path("mirror"), *words, kind=Service)

    def write(self, name, text):
        """Replaces the file atomically and returns its path."""
        with open(self.path("new"), "w", encoding="utf-8") as file:
            file.write(text)
        os.replace(self.path("new"), self.path(name))
        return self.path(name)

    def assert_has(self, document, **members):
        self.assertEqual(members, {name: document.get(name) for name in members}, document)
        return document

    def assert_reply(self, reply, status=200, **members):
        self.assertEqual(status, reply.status, reply)
        return self.assert_has(reply.json, **members)

    def assert_read(self, path, **members):
        return self.assert_reply(self.api.get(path), **members)

    def pages(self, path, member):
        """Yields the rows of a list, which it reads two at a time. `path` ends with ? or &."""
        page = self.assert_read(path + "limit=2")
        while True:
            self.assertLessEqual(len(page[member]), 2)
            yield from page[member]
            if "next_page" not in page:
                return
            page = self.assert_read(f"{path}limit=2&page={page['next_page']}")

    def commit(self, path, body, **more):
        """Posts an operation that must commit, and returns its id."""
        return self.assert_reply(self.api.post(path, body, **more), 201, state="COMMITTED")["operation"]

    def receive(self, item, quantity, **more):
        return self.commit(f"/v1/items/{urllib.parse.quote(item, safe='')}/receipts", {"quantity": quantity} | more)

    def leave_pending(self, count):
        """Leaves at least `count` orders for one rope pending, in a service that will not continue them.

        Returns their keys and ids. A transaction that appears to be in progress arrives within 2 s, unless the service
        is killed first."""
        begun = {}

        def enough():
            self.api.restart("--faults", "in-progress=100%", "--retry-timeout", "20ms", "--reconcile-after", "30m")
            for key in [next(orders.KEYS) for _ in range(count + 1)]:
                begun[key] = self.api.post("/v1/orders", orders.order("rope"), key).json.get("operation")
            self.api.restart("--reconcile-after", "30m")
            still = {row["id"] for row in self.assert_read("/v1/lists/operations")["rows"]}
            return len(still) >= count and [(key, its) for key, its in begun.items() if its in still]

        return harness.wait_until(enough, "operations are left PENDING")
