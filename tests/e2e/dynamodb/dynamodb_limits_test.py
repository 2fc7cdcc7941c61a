"""Sends holdfast-dynamodb the largest requests of many shapes, and checks its response and its peak memory."""

import gzip
import itertools
import json
import pathlib
import string
import unittest

from dynamodb_test import KEY, TABLE, Server, signed_headers
from lib import harness

BODY_BYTES = 16_000_000
EMPTY = '{"S":""}'  # As a member of a list, it counts as one byte.
TOO_LARGE = "Item size has exceeded"
TOO_MANY = "JSON values"
FAULT = {"rule": "throttle table=another"}


def repeat(text, size=BODY_BYTES):
    return ",".join([text] * (size // (len(text) + 1)))


def numbered(pattern, count):
    """Repeats the pattern, and replaces its @ with a different short name each time."""
    letters = string.ascii_letters + string.digits
    names = itertools.chain.from_iterable(itertools.product(letters, repeat=size) for size in range(2, 5))
    return ",".join(pattern.replace("@", "".join(name)) for name in itertools.islice(names, count))


def tiny_list(size=BODY_BYTES, member=EMPTY):
    return '{"L":[' + repeat(member, size) + "]}"


def request(members):
    return '{"TableName":"orders",' + members + "}"


def item(attributes):
    return '"Item":{"p":{"S":"@"},' + attributes + "}"


def keyed(members):
    return request('"Key":{"p":{"S":"@"}},' + members)


def condition(value, uses=1):
    return keyed('"ConditionExpression":"' + " OR ".join(["x <> :v"] * uses) +
                 '","ExpressionAttributeValues":{":v":' + value + "}")


def batch(attributes, count):
    return '{"RequestItems":{"orders":[' + numbered('{"PutRequest":{' + item(attributes) + "}}", count) + "]}}"


def transaction(kind, action, count):
    return '{"ClientRequestToken":"t","TransactItems":[' + numbered('{"%s":%s}' % (kind, action), count) + "]}"


# Each shape has an operation, a function that builds the body, and a part of the expected error.
REFUSED = {
    "tiny lists": ("PutItem", lambda: request(item('"x":' + tiny_list(member='{"L":[]}'))), TOO_LARGE),
    "attributes": ("PutItem", lambda: request(item(numbered('"@":{"N":"1"}', 900_000))), TOO_LARGE),
    "number set": ("PutItem", lambda: request(item('"x":{"NS":[' + repeat('"1"') + "]}")), TOO_LARGE),
    "empty members": ("PutItem", lambda: request(item('"x":{"SS":[' + repeat('""') + "]}")), "duplicates"),
    "unknown member": ("PutItem", lambda: request('"Unknown":[' + repeat("0") + "]"), TOO_MANY),
    "key": ("GetItem", lambda: request('"Key":{"p":' + tiny_list() + "}"), "does not match"),
    "values": ("DeleteItem", lambda: condition(tiny_list()), "exceeds max size"),
    "repeated value": ("DeleteItem", lambda: condition(tiny_list(450_000), 150), "Expression size"),
    "legacy update": ("UpdateItem", lambda: keyed('"AttributeUpdates":{"x":{"Value":' + tiny_list() + "}}"),
                      "Item size to update"),
    "table name": ("DescribeTable", lambda: '{"TableName":"' + "?" * BODY_BYTES + '"}', "validation errors"),
    "empty actions": ("TransactGetItems", lambda: '{"TransactItems":[' + repeat("{}", 780_000) + "]}",
                      "validation errors"),
    "batch": ("BatchWriteItem", lambda: batch('"x":' + tiny_list(BODY_BYTES // 2), 2), TOO_LARGE),
    "transaction": ("TransactWriteItems", lambda: transaction("Put", request(item('"x":' + tiny_list())), 1),
                    TOO_LARGE),
}
SERVED = {
    "unknown type": ("PutItem", lambda: request(item('"x":{"S":"","X":[' + repeat("0") + "]}")), ""),
    "batch of strings": ("BatchWriteItem", lambda: batch('"x":{"S":"' + "x" * 409_500 + '"}', 25), ""),
    "batch of tiny values": ("BatchWriteItem", lambda: batch('"x":' + tiny_list(BODY_BYTES // 25), 25), ""),
    "transaction of strings": ("TransactWriteItems", lambda: transaction(
        "Put", request(item('"x":{"S":"' + "x" * 409_500 + '"}')), 10), ""),
    "transaction of tiny values": ("TransactWriteItems", lambda: transaction(
        "Put", request(item('"x":' + tiny_list(BODY_BYTES // 5))), 5), ""),
}


def measure(operation, body, key=KEY, fault=None, headers=None):
    """Sends one request to a new server. Returns the status, the response and the growth of its peak memory in MB."""
    checks_signatures = ("--access-key", ":".join(KEY)) if key != KEY else ()
    server = Server("--memory", "--listen", "127.0.0.1:0", *checks_signatures)
    try:
        def peak():
            status = pathlib.Path(f"/proc/{server.process.pid}/status").read_text()
            return int(status.partition("VmHWM:")[2].split()[0]) // 1024

        assert server.call("CreateTable", TABLE)[0] == 200
        if fault:
            added = server.admin("faults", fault)
            assert added[0] < 300, added
        before = peak()
        signed = signed_headers(operation, body, server.address, key)
        status, text = server.send("POST", "/", body, {**signed, **(headers or {})})
        return status, text, peak() - before
    finally:
        server.end()


class LimitsTest(unittest.TestCase):
    def check(self, outcome, status, part, megabytes):
        self.assertEqual(outcome[0], status, outcome[1][:300])
        self.assertTrue(part in outcome[1], outcome[1][:300])
        # A sanitizer keeps freed memory for a while.
        if b"__asan_init" not in self.program and b"__tsan_init" not in self.program:
            self.assertLess(outcome[2], megabytes)

    @classmethod
    def setUpClass(cls):
        cls.program = pathlib.Path(harness.BINARY).with_name("holdfast-dynamodb").read_bytes()

    def test_oversized_requests_are_refused_with_little_memory(self):
        for name, (operation, build, error) in REFUSED.items():
            with self.subTest(name):
                self.check(measure(operation, build().encode()), 400, error, 120)

    def test_the_largest_valid_requests_are_served(self):
        for name, (operation, build, _) in SERVED.items():
            with self.subTest(name):
                self.check(measure(operation, build().encode()), 200, "", 160)

    def test_fault_rules_and_wrong_signatures_need_no_more_memory(self):
        body = REFUSED["tiny lists"][1]().encode()
        self.check(measure("PutItem", body, fault=FAULT), 400, TOO_LARGE, 80)
        self.check(measure("PutItem", body, key=(KEY[0], "wrong")), 400, "InvalidSignature", 80)

    def test_a_body_that_unpacks_beyond_the_limit_is_not_retryable(self):
        body = gzip.compress(json.dumps({"TableName": "x" * 20_000_000}).encode())
        self.check(measure("PutItem", body, headers={"content-encoding": "gzip"}), 413, "", 80)


if __name__ == "__main__":
    harness.main()
