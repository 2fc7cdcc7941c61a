"""Provides a proxy that checks all traffic against botocore's service model of DynamoDB and its request signing."""

import base64
import dataclasses
import functools
import http.client
import http.server
import json
import re
import subprocess
import sys
import threading
import traceback
import zlib

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from lib import dynamodb
from lib import harness

CONTENT_TYPE = "application/x-amz-json-1.0"
TARGET = "DynamoDB_20120810."
AUTHORIZATION = re.compile(r"AWS4-HMAC-SHA256 Credential=(?P<key>[^/]+)/(?P<day>\d{8})/(?P<region>[^/]+)/dynamodb/"
                           r"aws4_request, ?SignedHeaders=(?P<signed>[^,]+), ?Signature=(?P<signature>[0-9a-f]{64})")
TYPES = {"structure": (dict,), "map": (dict,), "list": (list,), "string": (str,), "blob": (str,), "boolean": (bool,),
         "integer": (int,), "long": (int,), "double": (int, float), "timestamp": (int, float)}
# These errors are common to all AWS services, and no model lists them.
COMMON_ERRORS = {"InvalidSignatureException", "UnrecognizedClientException"}
# DynamoDB added these response members after the release of Debian 12's botocore (1.29).
NEWER = {"TableDescription": {"DeletionProtectionEnabled", "WarmThroughput"},
         "GlobalSecondaryIndexDescription": {"WarmThroughput"}}


@functools.cache
def model():
    """Returns the service model of Debian's botocore, whichever Python runs the test."""
    dump = ("import json, botocore.loaders as l;"
            "print(json.dumps(l.Loader().load_service_model('dynamodb', 'service-2')))")
    loaded = json.loads(subprocess.check_output(["/usr/bin/python3", "-I", "-c", dump]))
    # The model requires at least 1, but the responses in the examples of the AWS CLI have 0.
    throughput = loaded["shapes"]["ProvisionedThroughputDescription"]
    throughput["members"]["NumberOfDecreasesToday"]["shape"] = "NonNegativeLongObject"
    # This member has the shape of the request, but its documentation says that it is empty if all keys were read.
    loaded["shapes"]["UnprocessedKeys"] = loaded["shapes"]["BatchGetRequestMap"] | {"min": 0}
    loaded["shapes"]["BatchGetItemOutput"]["members"]["UnprocessedKeys"]["shape"] = "UnprocessedKeys"
    return loaded


def shape_faults(name, value, where):
    shape = model()["shapes"][name]
    kind = shape["type"]
    if type(value) not in TYPES[kind]:
        yield f"{where}: {value!r} is no {kind}"
        return
    size = len(value) if isinstance(value, (str, list, dict)) else value
    if not shape.get("min", size) <= size <= shape.get("max", size):
        yield f"{where}: {size} is out of range"
    if value not in shape.get("enum", [value]):
        yield f"{where}: {value!r} is not in the enum"
    if "pattern" in shape and not re.fullmatch(shape["pattern"], value):
        yield f"{where}: {value!r} does not fit the pattern"
    if name == "AttributeValue" and len(value) != 1:
        yield f"{where}: not exactly one type"
    if kind == "structure":
        yield from (f"{where}: {member} is required" for member in shape.get("required", ()) if member not in value)
        for member, inner in value.items():
            if member in shape["members"]:
                yield from shape_faults(shape["members"][member]["shape"], inner, f"{where}.{member}")
            elif member not in NEWER.get(name, ()):
                yield f"{where}: unknown member {member}"
    elif kind == "map":
        for key, inner in value.items():
            yield from shape_faults(shape["key"]["shape"], key, where)
            yield from shape_faults(shape["value"]["shape"], inner, f"{where}.{key}")
    elif kind == "list":
        for inner in value:
            yield from shape_faults(shape["member"]["shape"], inner, where + "[]")
    elif kind == "blob":
        try:
            base64.b64decode(value, validate=True)
        except ValueError:
            yield f"{where}: not base64"


def request_faults(operation, request):
    if operation not in model()["operations"]:
        return [f"unknown operation {operation}"]
    return list(shape_faults(model()["operations"][operation]["input"]["shape"], request, operation))


def response_faults(operation, status, response_body):
    described = model()["operations"][operation]
    if status == 200:
        return list(shape_faults(described["output"]["shape"], response_body, f"answer to {operation}"))
    members = dict(response_body)
    error = members.pop("__type", "").rpartition("#")[2]
    if status != (500 if error == "InternalServerError" else 400):
        return [f"{error} with the status {status}"]
    if error in COMMON_ERRORS:
        return [] if list(members) == ["message"] else [f"{error} with {list(members)}"]
    if error not in (one["shape"] for one in described["errors"]):
        return [f"{error!r} is no error of {operation}"]
    return list(shape_faults(error, members, error))


def signature_faults(headers, body, secret_of, target="/"):
    """Returns what is wrong with a request's signature. The names in `headers` must be in lower case."""
    parsed = AUTHORIZATION.fullmatch(headers.get("authorization", ""))
    if not parsed:
        return ["no signature of version 4"]
    signed = parsed["signed"].split(";")
    faults = [f"{name} is not signed" for name in headers
              if (name == "host" or name.startswith("x-amz-")) and name not in signed]
    request = AWSRequest("POST", f"http://{headers['host']}{target}", {name: headers[name] for name in signed}, body)
    request.context["timestamp"] = headers["x-amz-date"]
    signer = SigV4Auth(Credentials(parsed["key"], secret_of(parsed["key"])), "dynamodb", parsed["region"])
    expected = signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)
    right = (parsed["signature"], parsed["day"]) == (expected, headers["x-amz-date"][:8])
    return faults + ([] if right else [f"wrong signature of {parsed['key']}"])


def call(server, operation, **request):
    """Calls a store that has no access keys and returns the response, for tests that read or change records."""
    connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=harness.DEADLINE)
    try:
        body = json.dumps(request).encode()
        connection.request("POST", "/", body, signed_headers(server.port, operation, body))
        response = connection.getresponse()
        response_body = json.load(response)
    finally:
        connection.close()
    if response.status != 200:
        raise AssertionError(f"{operation}: {response_body}")
    return response_body


def signed_headers(port, operation, body):
    host = f"127.0.0.1:{port}"
    request = AWSRequest("POST", f"http://{host}/",
                         {"Host": host, "Content-Type": CONTENT_TYPE, "X-Amz-Target": TARGET + operation}, body)
    SigV4Auth(Credentials("any", "any"), "dynamodb", dynamodb.REGION).add_auth(request)
    return {name.lower(): value for name, value in request.headers.items()}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def reply(self, status, body, headers=None):
        self.send_response_only(status)
        for name, value in ((headers or {}) | {"content-length": len(body)}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Listener(http.server.ThreadingHTTPServer):
    """Serves on loopback until it is closed. Exceptions of its handler are collected in `faults`."""

    request_queue_size = 256

    def __init__(self, handler):
        self.faults = []
        self.port = harness.free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        super().__init__(("127.0.0.1", self.port), handler)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def handle_error(self, *_):
        if not isinstance(sys.exc_info()[1], ConnectionError):
            self.faults.append(traceback.format_exc())

    def close(self):
        self.shutdown()
        self.server_close()


@dataclasses.dataclass
class Exchange:
    operation: str
    headers: dict
    body: bytes
    status: int = 0  # 0 until there is a response
    response_headers: dict = None
    response_body: bytes = b""

    @property
    def request(self):
        return json.loads(self.body)

    @property
    def signer(self):
        """Returns the access key, session token and region of the request."""
        parsed = AUTHORIZATION.fullmatch(self.headers["authorization"])
        return parsed["key"], self.headers.get("x-amz-security-token"), parsed["region"]


class Relay(Handler):
    def handle(self):
        self.store = http.client.HTTPConnection("127.0.0.1", self.server.store.port, timeout=harness.DEADLINE)
        try:
            super().handle()
        finally:
            self.store.close()

    def do_POST(self):
        proxy = self.server
        headers = {name.lower(): ",".join(self.headers.get_all(name)) for name in self.headers}
        body = self.rfile.read(int(headers["content-length"]))
        if len(body) < int(headers["content-length"]):
            raise ConnectionResetError  # its sender was killed
        exchange = Exchange(headers["x-amz-target"].removeprefix(TARGET), headers, body)
        if (self.path, headers["content-type"], headers["x-amz-target"]) != (
                "/", CONTENT_TYPE, TARGET + exchange.operation):
            proxy.faults.append(f"not DynamoDB's protocol: {self.path} {headers}")
        proxy.faults += request_faults(exchange.operation, exchange.request)
        proxy.faults += signature_faults(headers, body, proxy.secret_of)
        proxy.exchanges.append(exchange)
        self.store.request("POST", "/", body, headers)
        response = self.store.getresponse()  # if the store drops the connection, so does the proxy
        exchange.response_body, exchange.status = response.read(), response.status
        exchange.response_headers = {name.lower(): value for name, value in response.getheaders()}
        proxy.faults += response_faults(exchange.operation, exchange.status, json.loads(exchange.response_body))
        if exchange.response_headers["x-amz-crc32"] != str(zlib.crc32(exchange.response_body)):
            proxy.faults.append(f"wrong x-amz-crc32 of {exchange.response_body}")
        if tamper := proxy.once.pop(exchange.operation, None):
            tamper(exchange)
        self.reply(exchange.status, exchange.response_body, exchange.response_headers)


class Proxy(Listener):
    """The checking proxy. `once[operation]` is called with the next such exchange, after its response is checked. It
    may change the response, or drop it by raising a ConnectionError."""

    def __init__(self, store, secret_of=lambda key: "any"):
        model()
        self.store = store
        self.secret_of = secret_of
        self.exchanges = []
        self.once = {}
        super().__init__(Relay)

    def seen(self, operation):
        return [exchange for exchange in self.exchanges if exchange.operation == operation]


def checked_store(case, *words, **more):
    """Starts a store behind a proxy and returns the proxy. The test fails at its end if the proxy found a fault."""
    store = dynamodb.Server("--memory", *words)
    case.addCleanup(store.kill)
    proxy = Proxy(store, **more)
    case.addCleanup(lambda: case.assertEqual([], sorted(set(proxy.faults))))
    case.addCleanup(proxy.close)
    return proxy
