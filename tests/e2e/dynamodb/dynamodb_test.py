"""Uses holdfast-dynamodb as a test suite would: starts it, reads its first line, signs requests and stops it."""

import datetime
import hashlib
import hmac
import http.client
import json
import os
import signal
import subprocess
import tempfile
import unittest

from lib import harness

KEY = ("tester", "a secret")


def signed_headers(operation, body, host, key=KEY):
    """Returns headers signed with Signature Version 4, implemented from its specification."""
    date = datetime.datetime.now(datetime.timezone.utc).strftime("%Y%m%dT%H%M%SZ")
    headers = {"content-type": "application/x-amz-json-1.0", "host": host, "x-amz-date": date,
               "x-amz-target": "DynamoDB_20120810." + operation}
    names = ";".join(headers)
    request = "\n".join(["POST", "/", "", *(f"{name}:{value}" for name, value in headers.items()), "",
                         names, hashlib.sha256(body).hexdigest()])
    scope = [date[:8], "eu-west-1", "dynamodb", "aws4_request"]
    signer = ("AWS4" + key[1]).encode()
    for part in scope:
        signer = hmac.new(signer, part.encode(), hashlib.sha256).digest()
    text = "\n".join(["AWS4-HMAC-SHA256", date, "/".join(scope),
                      hashlib.sha256(request.encode()).hexdigest()])
    signature = hmac.new(signer, text.encode(), hashlib.sha256).hexdigest()
    headers["authorization"] = (f"AWS4-HMAC-SHA256 Credential={key[0]}/{'/'.join(scope)}, "
                                f"SignedHeaders={names}, Signature={signature}")
    return headers


class Server:
    def __init__(self, *options):
        program = os.path.join(os.path.dirname(harness.BINARY), "holdfast-dynamodb")
        self.process = subprocess.Popen([program, *options], stdout=subprocess.PIPE,
                                        stderr=subprocess.PIPE, text=True)
        self.line = self.process.stdout.readline()
        self.address = self.line.strip().rpartition("//")[2]

    def send(self, method, path, body=b"", headers=None):
        connection = http.client.HTTPConnection(self.address, timeout=harness.DEADLINE)
        try:
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def call(self, operation, request, key=KEY):
        body = json.dumps(request).encode()
        status, text = self.send("POST", "/", body, signed_headers(operation, body, self.address, key))
        return status, json.loads(text)

    def admin(self, path, body):
        return self.send("POST", "/admin/" + path, json.dumps(body),
                         {"Content-Type": "application/json"})

    def end(self):
        """Stops the server. Returns its exit code and its standard error."""
        self.process.send_signal(signal.SIGTERM)
        _, err = self.process.communicate(timeout=harness.DEADLINE)
        return self.process.returncode, err


TABLE = {"TableName": "orders", "BillingMode": "PAY_PER_REQUEST",
         "KeySchema": [{"AttributeName": "p", "KeyType": "HASH"}],
         "AttributeDefinitions": [{"AttributeName": "p", "AttributeType": "S"}]}
ITEM = {"p": {"S": "a"}, "n": {"N": "1"}}


class DynamoDbTest(unittest.TestCase):
    def start(self, *options):
        server = Server(*options)
        self.addCleanup(server.process.stderr.close)
        self.addCleanup(server.process.stdout.close)
        self.addCleanup(server.process.wait)
        self.addCleanup(server.process.kill)
        return server

    def put_and_get(self, server):
        self.assertEqual(server.call("CreateTable", TABLE)[0], 200)
        self.assertEqual(server.call("PutItem", {"TableName": "orders", "Item": ITEM})[0], 200)
        self.assert_item(server)

    def assert_item(self, server):
        key = {"TableName": "orders", "Key": {"p": {"S": "a"}}}
        self.assertEqual(server.call("GetItem", key), (200, {"Item": ITEM}))

    def test_in_memory_with_a_log(self):
        server = self.start("--memory", "--log", "requests")
        self.assertRegex(server.line, r"^holdfast-dynamodb listening on http://127\.0\.0\.1:\d+\n$")
        self.put_and_get(server)
        self.assertEqual(server.send("POST", "/admin/reset")[0], 200)
        self.assertEqual(server.call("ListTables", {}), (200, {"TableNames": []}))
        code, err = server.end()
        self.assertEqual(code, 0)
        self.assertRegex(err, r'Z PutItem orders p="a" ok 1 \d+\.\d\d ms\n')

    def test_only_the_owner_reads_the_data_and_its_backups(self):
        self.addCleanup(os.umask, os.umask(0o022))
        with tempfile.TemporaryDirectory() as folder:
            server = self.start("--listen", "127.0.0.1:0", "--data-dir", os.path.join(folder, "data"))
            self.put_and_get(server)
            self.assertEqual(server.admin("backup", {"folder": os.path.join(folder, "copy")})[0], 200)
            self.assertEqual(server.end()[0], 0)
            self.assertEqual(subprocess.check_output(["find", folder, "-perm", "/077"], text=True), "")

    def test_items_and_backups_outlive_it(self):
        with tempfile.TemporaryDirectory() as folder:
            data, copy = os.path.join(folder, "data"), os.path.join(folder, "copy")
            options = ("--listen", "127.0.0.1:0", "--data-dir")
            server = self.start(*options, data)
            self.put_and_get(server)
            self.assertEqual(server.admin("backup", {"folder": copy})[0], 200)
            self.assertEqual(server.admin("backup", {"folder": copy})[0], 409)
            second = self.start(*options, data)
            self.assertEqual((second.line, second.process.wait()), ("", 69))
            self.assertEqual(server.end()[0], 0)
            for place in data, copy:
                server = self.start(*options, place)
                self.assert_item(server)
                self.assertEqual(server.end()[0], 0)

    def test_signatures_count_with_a_key(self):
        server = self.start("--memory", "--access-key", ":".join(KEY))
        self.assertEqual(server.call("ListTables", {})[0], 200)
        for key, error in ((KEY[0], "wrong"), "InvalidSignature"), (("who", "x"), "UnrecognizedClient"):
            status, response = server.call("ListTables", {}, key)
            self.assertEqual(status, 400)
            self.assertIn(error, response["__type"])

    def test_wrong_options_are_named(self):
        server = self.start("--memry")
        _, err = server.process.communicate(timeout=harness.DEADLINE)
        self.assertEqual(server.process.returncode, 64)
        self.assertIn("did you mean --memory?", err)


if __name__ == "__main__":
    harness.main()
