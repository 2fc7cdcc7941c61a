"""Runs an order service on the embedded store, and checks every response and every accepted request against
docs/reference/orders.openapi.yaml. It needs jsonschema and yaml: those of Debian 12, or newer ones earlier on the
path."""

import json
import os
import re
import urllib.parse

import jsonschema
import yaml

from lib import harness
from lib import orders

FORMATS = jsonschema.FormatChecker(())
NO_ID = "0" * 48


@FORMATS.checks("date-time")
def is_time(text):
    return re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z", str(text))


def source(name):
    with open(os.path.join(orders.REPOSITORY, name), encoding="utf-8") as file:
        return file.read()


def strict_schema(node, root):
    """Returns the node with its references inlined, and with additional properties forbidden in its objects."""
    if isinstance(node, list):
        return [strict_schema(one, root) for one in node]
    if not isinstance(node, dict):
        return node
    if "$ref" in node:
        _, section, kind, name = node["$ref"].split("/")
        return strict_schema(root[section][kind][name], root)
    members = {name: strict_schema(value, root) for name, value in node.items()}
    return {"additionalProperties": False} | members if "properties" in node else members


WRITTEN = yaml.safe_load(source("docs/reference/orders.openapi.yaml"))
FILE = strict_schema(WRITTEN, WRITTEN)
SCHEMAS = FILE["components"]["schemas"]
OPERATIONS = {(method.upper(), path): one | {"parameters": item.get("parameters", []) + one.get("parameters", [])}
              for path, item in FILE["paths"].items() for method, one in item.items() if method != "parameters"}


def require(holds, what):
    if not holds:
        raise AssertionError(f"against the OpenAPI file: {what}")


def validate(value, schema):
    faults = [f"{list(error.path)}: {error.message}"
              for error in jsonschema.Draft202012Validator(schema, format_checker=FORMATS).iter_errors(value)]
    require(not faults, faults)
    return value


def check_text(name, text, rule):
    """Checks the text of a header or a parameter against its rule."""
    if text is None:
        require(not rule.get("required"), f"{name} is missing")
    else:
        validate(text if rule["schema"]["type"] == "string" else json.loads(text), rule["schema"])


def find(method, path):
    """Returns the operation and its path parameters. An unknown route may respond only with a problem."""
    for (its_method, template), operation in OPERATIONS.items():
        if its_method == method and (match := re.fullmatch(re.sub(r"{(\w+)}", r"(?P<\1>[^/]+)", template), path)):
            return operation, {name: urllib.parse.unquote(text) for name, text in match.groupdict().items()}
    return {"responses": {"default": FILE["components"]["responses"]["Problem"]}}, {}


def check_response(operation, reply):
    rule = operation["responses"].get(str(reply.status), operation["responses"]["default"])
    media = reply.headers.get_content_type()
    require(media in rule["content"], f"{media} in {reply}")
    validate(reply.json, rule["content"][media].get("schema", {}))
    if media == "application/problem+json":
        require(reply.json["status"] == reply.status >= 400, f"the status of {reply}")
    for name, header in rule.get("headers", {}).items():
        check_text(name, reply.headers[name], header)
    for name in ("Location", "Idempotent-Replayed"):
        require(name not in reply.headers or name in rule.get("headers", {}), f"{name} in {reply}")


def check_request(operation, given, body):
    for rule in operation["parameters"]:
        check_text(rule["name"], given[rule["in"]].pop(rule["name"], None), rule)
    require(not given["query"], f"{given['query']} was taken")
    rule = operation.get("requestBody", {})
    if body is None:
        require(not rule.get("required"), "the body is missing")
    else:
        validate(json.loads(body) if isinstance(body, bytes) else body, rule["content"]["application/json"]["schema"])


class Service(orders.Service):
    def __init__(self, *arguments):
        self.succeeded = set()  # the operationIds that have succeeded
        super().__init__(*arguments)

    def request(self, method, path, body=None, headers=None, tls=None):
        reply = super().request(method, path, body, headers, tls)
        path, _, query = path.partition("?")
        operation, in_path = find(method, path)
        check_response(operation, reply)
        if reply.status < 300 or "state" in reply.json:
            given = {"path": in_path, "query": dict(urllib.parse.parse_qsl(query, True)), "header": dict(headers or {})}
            check_request(operation, given, body)
        if reply.status < 300:
            self.succeeded.add(operation["operationId"])
        return reply

    def restart(self, *more):
        self.kill()
        self.start(*more)


class TestCase(orders.TestCase):
    def serve(self, *words):
        self.api = self.service("serve", "--data-dir", self.path("home"), *words, kind=Service)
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
            self.api.restart("--faults", "in-progress=100%", "--patience", "20ms", "--reconcile-after", "30m")
            for key in [next(orders.KEYS) for _ in range(count + 1)]:
                begun[key] = self.api.post("/v1/orders", orders.order("rope"), key).json.get("operation")
            self.api.restart("--reconcile-after", "30m")
            still = {row["id"] for row in self.assert_read("/v1/lists/operations")["rows"]}
            return len(still) >= count and [(key, its) for key, its in begun.items() if its in still]

        return harness.wait_until(enough, "operations are left PENDING")
