"""Runs `holdfast-orders` for end-to-end tests, in an environment in which it looks for no AWS account."""

import http.client
import itertools
import json
import os
import subprocess

from lib import dynamodb
from lib import harness

REPOSITORY = harness.REPOSITORY
KEYS = (f"key-{number}" for number in itertools.count())


def program():
    return os.path.join(os.path.dirname(harness.BINARY), "holdfast-orders")


def order(item, quantity=1, **more):
    return {"customer": "c-1", "currency": "EUR",
            "lines": [{"item": item, "quantity": quantity, "unit_price": 250}]} | more


class Reply:
    def __init__(self, response):
        self.status = response.status
        self.headers = response.headers
        self.text = response.read().decode()
        self.json = json.loads(self.text) if self.text and "json" in self.headers["Content-Type"] else None

    def __repr__(self):
        return f"{self.status} {self.text}"


class Service(harness.Daemon):
    """A `serve` or `follow` process. It is ready when the constructor returns, and keeps its port across restarts."""

    def __init__(self, words, environment, folder):
        self.words = words
        self.environment = environment
        self.port = harness.free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        super().__init__(os.path.join(folder, f"{self.port}.log"))
        self.start()

    def start(self, *more):
        self.launch([program(), *self.words, "--listen", f"127.0.0.1:{self.port}", *more],
                    "holdfast-orders listening on", self.environment)

    def request(self, method, path, body=None, headers=None, tls=None):
        """Sends a request. `body` is bytes or a JSON value, and `tls` is an SSLContext. None omits a header."""
        where = ("127.0.0.1", self.port)
        connection = (http.client.HTTPSConnection(*where, timeout=harness.DEADLINE, context=tls) if tls
                      else http.client.HTTPConnection(*where, timeout=harness.DEADLINE))
        headers = ({} if body is None else {"Content-Type": "application/json"}) | (headers or {})
        try:
            connection.request(method, path, body if body is None or isinstance(body, bytes) else json.dumps(body),
                               {name: value for name, value in headers.items() if value is not None})
            return Reply(connection.getresponse())
        finally:
            connection.close()

    def get(self, path, **more):
        return self.request("GET", path, **more)

    def post(self, path, body=None, key=None, headers=None, **more):
        """Sends a POST with a new idempotency key, unless `key` is given."""
        return self.request("POST", path, body, {"Idempotency-Key": key or next(KEYS)} | (headers or {}), **more)

    def metric(self, name, **labels):
        """Returns the sum of the series of holdfast_orders_NAME that have these labels."""
        samples = (line.rsplit(" ", 1) for line in self.get("/metrics").text.splitlines())
        return sum(float(value) for series, value in samples
                   if series.split("{")[0] == "holdfast_orders_" + name
                   and all(f'{label}="{wanted}"' in series for label, wanted in labels.items()))


class TestCase(harness.TestCase):
    def environment(self, changes=None):
        """Returns the test environment with `changes` applied. A variable that is None is left out."""
        ours = {name: value for name, value in harness.clean_environment().items() if not name.startswith("AWS_")}
        ours |= dynamodb.client_environment(self.folder) | (changes or {})
        return {name: value for name, value in ours.items() if value is not None}

    def service(self, *words, env=None, kind=Service):
        service = kind(words, self.environment(env), self.folder)
        self.addCleanup(service.kill)
        return service

    def tool(self, *words, code=0, env=None, timeout=harness.DEADLINE):
        """Runs a subcommand with `-o json` and returns its decoded output."""
        done = subprocess.run([program(), *words, "-o", "json"], env=self.environment(env), cwd=self.folder, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=timeout, check=False)
        self.assertEqual(code, done.returncode, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def tables(self):
        """Starts a holdfast-dynamodb and creates the tables. Returns it and the options that select it."""
        store = dynamodb.Server("--memory")
        self.addCleanup(store.kill)
        options = ("--store", "dynamodb", "--endpoint", store.url)
        self.tool("setup", *options)
        return store, options
