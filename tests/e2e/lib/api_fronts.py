"""Calls any method of the API over any front. The methods come from the server's own tables, which the program
`api_table` prints, and from the .proto files. A call returns the decision: OK, REFUSED or the code of an error."""

import contextlib
import dataclasses
import functools
import http.client
import json
import os
import re
import subprocess
import urllib.parse

from lib import rpc_classes  # first, because it may start another interpreter
import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

from lib import agents
from lib import harness
from lib import resp

RESP_CODES = {"NOAUTH": "UNAUTHENTICATED", "WRONGPASS": "UNAUTHENTICATED", "NOPERM": "PERMISSION_DENIED",
              "INVALIDARG": "INVALID_ARGUMENT", "NOTFOUND": "NOT_FOUND", "UNSUPPORTED": "FAILED_PRECONDITION"}
RESP_OPTIONS = {"namespace": "NAMESPACE", "owner": "OWNER", "prefix": "PREFIX", "request_id": "REQUEST", "ttl": "TTL",
                "key": "KEY", "remember": "REMEMBER", "period": "PERIOD"}
RESP_PLACEHOLDERS = {"name": "resource", "text": "reason", "v": "value", "remember_ms": "remember"}
# RESP has commands for these two streams, although they are in no table.
RESP_FEEDS = {"Watch": ("HOLDFAST.WATCH", ""), "Observe": ("HOLDFAST.OBSERVE", "name")}


@dataclasses.dataclass
class Method:
    descriptor: object
    admin: bool = False
    path: str = ""   # the HTTP route; empty if there is none
    resp: str = ""   # the RESP command; empty if there is none
    usage: str = ""

    @property
    def name(self):
        return f"{self.descriptor.containing_service.name}.{self.descriptor.name}"

    @functools.cached_property
    def streams(self):
        proto = descriptor_pb2.MethodDescriptorProto()
        self.descriptor.CopyToProto(proto)
        return proto.server_streaming

    @property
    def can_refuse(self):
        return "refused" in self.descriptor.output_type.fields_by_name


class Api:
    def __init__(self):
        tables = json.loads(subprocess.check_output([os.path.join(os.path.dirname(harness.BINARY), "api_table")]))
        root = os.path.join(rpc_classes.REPOSITORY, "proto")
        files = ["holdfast/v1/" + name for name in os.listdir(os.path.join(root, "holdfast/v1"))]
        described = subprocess.check_output(
            ["protoc", "--proto_path", root, "--include_imports", "--descriptor_set_out=/dev/stdout", *files])
        self.pool = descriptor_pool.DescriptorPool()
        for file in descriptor_pb2.FileDescriptorSet.FromString(described).file:
            self.pool.Add(file)
        self.factory = message_factory.MessageFactory(self.pool)
        self.redis_commands = tables["redis"]
        self.methods = [Method(self.pool.FindMethodByName(row.pop("rpc")), **row) for row in tables["methods"]]
        for service in dict.fromkeys(method.descriptor.containing_service for method in self.methods):
            for method in map(Method, service.methods):
                if method.streams:
                    method.admin = service.name == "Admin"
                    method.path = tables["feeds"].get(method.descriptor.name, "")
                    method.resp, method.usage = RESP_FEEDS.get(method.descriptor.name, ("", ""))
                    self.methods.append(method)

    def message(self, descriptor):
        return self.factory.GetPrototype(descriptor)


@dataclasses.dataclass
class Endpoint:
    """The addresses of a node, or the socket of an agent."""
    grpc: str
    http: str = ""
    resp: str = ""

    def __post_init__(self):
        self.channel = grpc.insecure_channel(self.grpc, [("grpc.enable_http_proxy", 0)])
        self.socket = self.grpc.removeprefix("unix:") if self.grpc.startswith("unix:") else None

    def connect_http(self):
        return agents.Http(self.socket) if self.socket else http.client.HTTPConnection(self.http,
                                                                                       timeout=harness.DEADLINE)

    def connect_resp(self):
        return resp.Resp("unix:" + self.socket if self.socket else self.resp)


class Unary:
    """A gRPC client that makes one call per request."""

    def __init__(self, api, endpoint, token):
        self.api, self.channel = api, endpoint.channel
        self.options = {"timeout": harness.DEADLINE, "metadata": [("authorization", "Bearer " + token)]}

    def has(self, method):
        return True

    def call(self, method, request):
        rpc = method.descriptor
        kind = self.channel.unary_stream if method.streams else self.channel.unary_unary
        stub = kind(f"/{rpc.containing_service.full_name}/{rpc.name}",
                    response_deserializer=self.api.message(rpc.output_type).FromString)
        message = json_format.ParseDict(request, self.api.message(rpc.input_type)())
        try:
            response = stub(message.SerializeToString(), **self.options)
            if method.streams:
                next(response)
                response.cancel()
        except grpc.RpcError as error:
            return error.code().name
        return self.decision_in(method, response)

    @staticmethod
    def decision_in(method, response):
        return "REFUSED" if method.can_refuse and response.HasField("refused") else "OK"

    def close(self):
        """Does nothing, because the channel belongs to the endpoint."""


class Stream(Unary):
    """A client that sends requests as operations of the bidirectional gRPC stream."""

    def field_of(self, method):
        """Returns the operation's field, or None. It is named like the method, and may end with `session`."""
        names = (method.descriptor.name.lower(), method.descriptor.name.lower() + "session")
        operation = self.api.pool.FindMessageTypeByName("holdfast.v1.Operation")
        return next((field.name for field in operation.fields
                     if field.message_type == method.descriptor.input_type and field.name.replace("_", "") in names),
                    None)

    def has(self, method):
        return self.field_of(method) is not None

    def call(self, method, request):
        rpc = self.api.pool.FindMethodByName("holdfast.v1.Operations.Stream")
        frame = json_format.ParseDict({"operations": [{"tag": 1, self.field_of(method): request}]},
                                      self.api.message(rpc.input_type)())
        stub = self.channel.stream_stream("/holdfast.v1.Operations/Stream",
                                          response_deserializer=self.api.message(rpc.output_type).FromString)
        try:
            result = list(stub(iter([frame.SerializeToString()]), **self.options))[0].results[0]
        except grpc.RpcError as error:
            return error.code().name
        if result.HasField("problem"):
            return json_format.MessageToDict(result.problem)["code"]
        return self.decision_in(method, result.ListFields()[-1][1])


class Http:
    def __init__(self, api, endpoint, token):
        self.connection = endpoint.connect_http()
        self.headers = {"Authorization": "Bearer " + token, "Content-Type": "application/json"}

    def has(self, method):
        return bool(method.path)

    def call(self, method, request):
        if method.streams:
            self.connection.request("GET", f"{method.path}?{urllib.parse.urlencode(request)}", headers=self.headers)
        else:
            self.connection.request("POST", method.path, json.dumps(request), self.headers)
        with contextlib.closing(self.connection.getresponse()) as response:
            body = {} if method.streams and response.status == 200 else json.load(response)
        if method.streams:
            self.connection.close()  # the next request connects again
        if response.status != 200:
            return body["type"].split(":")[-1].upper().replace("-", "_")
        return "REFUSED" if "refused" in body else "OK"

    def close(self):
        self.connection.close()


class Resp:
    def __init__(self, api, endpoint, token):
        self.connection = endpoint.connect_resp()
        self.connection.call("HELLO", "3", "AUTH", "default", token)

    def has(self, method):
        return bool(method.resp)

    def call(self, method, request):
        """The usage text of the command names the arguments that it needs."""
        fields = {**request.get("acquire", {}), **request}
        for duration in fields.keys() & {"ttl", "remember", "period"}:
            fields[duration] = int(fields[duration].removesuffix("s")) * 1000
        words = [word if word.isupper() else fields.pop(RESP_PLACEHOLDERS.get(word, word))
                 for word in re.split(r"[\[,]", method.usage)[0].split()]
        for field in fields.keys() & RESP_OPTIONS.keys():
            words += [RESP_OPTIONS[field], fields[field]]
        reply = self.connection.call(method.resp, *words)
        if isinstance(reply, Exception):
            return self.code_of(reply)
        if not method.can_refuse or reply.get("outcome") in ("DUE", "NOT_RECORDED"):
            return "OK"
        return "OK" if reply.keys() & {"fencing_token", "session_id"} else "REFUSED"

    @staticmethod
    def code_of(error):
        prefix = str(error).split()[0]
        return RESP_CODES.get(prefix, prefix)

    def close(self):
        self.connection.close()


FRONTS = {"grpc": Unary, "stream": Stream, "http": Http, "resp": Resp}
