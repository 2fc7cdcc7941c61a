"""What the tests of the inspection API share: an HTTP client, identities, and servers that have them."""

import base64
import contextlib
import http.client
import json
import os
import urllib.parse
import uuid

from lib import agents
from lib import harness
from lib.cluster import Etcd

SEARCH, WAITS, SESSIONS = "/v1/locks/search", "/v1/locks/waits", "/v1/sessions/list"
# The member of each response that has the rows.
ROWS = {SEARCH: "locks", WAITS: "waits", SESSIONS: "sessions"}
ORDERS = ("NAME", "AGE", "QUEUE_LENGTH")
JSON = {"Content-Type": "application/json"}
# No lease or wait of this length ends during a test.
LONG = "300s"


def token_of(identity):
    return f"token-of-{identity}-0123456789abcdef"


def decode_base64(text):
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))


def pick(rows, *fields):
    """Returns one field of each row, or a tuple of several."""
    return [row[fields[0]] if len(fields) == 1 else tuple(row[field] for field in fields) for row in rows]


class Response:
    def __init__(self, response):
        self.status, self.headers, self.body = response.status, response.headers, response.read()

    @property
    def json(self):
        return json.loads(self.body)

    def __repr__(self):
        return f"{self.status} {dict(self.headers)}\n{self.body[:2000]}"


class Client:
    """Calls the HTTP API of one server as one identity. Each request has its own connection."""

    def __init__(self, case, server, identity=None):
        self.case, self.server, self.identity = case, server, identity
        self.headers = {"Authorization": "Bearer " + token_of(identity)} if identity else {}

    def cli(self, *words, code=0):
        """Runs a subcommand as the same identity, and returns its JSON output."""
        credentials = ("--token-file", self.case.path(self.identity + ".token")) if self.identity else ()
        return self.server.json(*words, *credentials, code=code)

    def start_request(self, method, target, body=None, headers=None):
        connection = http.client.HTTPConnection(self.server.address, timeout=harness.DEADLINE)
        with harness.undone_if_it_fails(connection.close):
            connection.request(method, target, body, self.headers | (headers or {}))
        return connection

    def request(self, method, target, body=None, headers=None):
        with contextlib.closing(self.start_request(method, target, body, headers)) as connection:
            return Response(connection.getresponse())

    def get(self, path, status=200, **fields):
        query = {name: value if isinstance(value, str) else json.dumps(value) for name, value in fields.items()}
        response = self.request("GET", f"{path}?{urllib.parse.urlencode(query)}")
        self.case.assertEqual(response.status, status, response)
        return response.json

    def post(self, path, status=200, **fields):
        response = self.request("POST", path, json.dumps(fields), JSON)
        self.case.assertEqual(response.status, status, response)
        return response.json

    def pages(self, path, **fields):
        pages = [self.get(path, **fields)]
        while token := pages[-1]["next_page_token"]:
            self.case.assertLess(len(pages), 1000, "the pages do not end")
            pages.append(self.get(path, **fields, page_token=token))
        return pages

    def rows(self, path, **fields):
        return [row for page in self.pages(path, **fields) for row in page[ROWS[path]]]

    def names(self, path=SEARCH, **fields):
        return pick(self.rows(path, **fields), "name")

    def acquire(self, resource, **fields):
        """Acquires a lock, and returns the grant."""
        ttl = {} if "session_id" in fields else {"ttl": LONG}
        response = self.post("/v1/locks/acquire", resource=resource, **ttl | fields)
        self.case.assertIn("granted", response)
        return response["granted"]

    def enqueue(self, resource, namespace="default", **fields):
        """Joins the queue of a lock until the test ends, and returns the connection of that request."""
        def queue_length():
            return self.get("/v1/locks/describe", namespace=namespace, resource=resource)["queue_length"]
        before = queue_length()
        request = {"namespace": namespace, "resource": resource, "wait": LONG, "request_id": uuid.uuid4().hex} | fields
        connection = self.start_request("POST", "/v1/locks/acquire", json.dumps(request), JSON)
        self.case.addCleanup(connection.close)
        harness.wait_until(lambda: queue_length() > before, f"a waiter for {resource}")
        return connection

    def open_session(self, **fields):
        return self.post("/v1/sessions/open", **{"ttl": LONG} | fields)["opened"]

    def alarms(self):
        return {alarm["code"]: alarm for alarm in self.get("/v1/status")["alarms"]}

    def wait_alarm(self, code):
        return harness.wait_until(lambda: self.alarms().get(code), lambda: f"{code} in {self.alarms()}")

    def wait_no_alarms(self):
        harness.wait_until(lambda: not self.alarms(), lambda: f"the end of {self.alarms()}")


class TestCase(agents.TestCase):
    def identities(self, **rights):
        """Returns the options for a server with these identities. Each value is the rest of its TOML table."""
        tables = [f'[[identity]]\nname = "{name}"\ntoken_file = "{self.write(name + ".token", token_of(name))}"\n'
                  f"{lines}\n" for name, lines in rights.items()]
        return "--config", self.write("server.toml", "".join(tables))

    def etcd(self, name="etcd", size=1):
        os.mkdir(self.path(name))
        etcd = Etcd(self.path(name), size)
        self.addCleanup(etcd.close)
        return etcd

    def node(self, name, etcd, *words):
        """Starts a node with an audit log."""
        return self.server("--etcd", ",".join(etcd.clients), "--node", name, "--node-listen",
                           f"127.0.0.1:{harness.free_port()}", "--audit-log", self.path(name + ".audit"), *words,
                           name=name)

    def audited_reasons(self, server, name):
        """Stops the server, so that its audit log is complete, and returns the lines of the kind `reason`."""
        server.stop()
        return [line for line in harness.audit_lines(self.path(name + ".audit")) if line["kind"] == "reason"]
