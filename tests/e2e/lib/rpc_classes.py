"""Makes gRPC calls with classes that protoc generates from the .proto files at run time, as a client in another
language would. grpcio is a Debian package, so a test that imports this module continues in Debian's interpreter."""

import importlib.util
import os
import subprocess
import sys
from typing import Any

from lib.harness import REPOSITORY

DEBIAN = "/usr/bin/python3"

if importlib.util.find_spec("grpc") is None and os.path.realpath(sys.executable) != os.path.realpath(DEBIAN):
    os.execv(DEBIAN, [DEBIAN, *sys.argv])

import grpc  # noqa: E402
from google.protobuf import descriptor_pb2, message_factory  # noqa: E402


def messages_of(root: str, file: str) -> dict[str, Any]:
    """Returns the message classes of a file and its imports, by full name. `file` is relative to `root`, which is a
    folder of the repository."""
    described = subprocess.run(["protoc", "--proto_path", os.path.join(REPOSITORY, root), "--include_imports",
                                "--descriptor_set_out=/dev/stdout", file], check=True, stdout=subprocess.PIPE)
    return message_factory.GetMessages(descriptor_pb2.FileDescriptorSet.FromString(described.stdout).file)


class Caller:
    """One gRPC connection. `timeout` applies to each call."""

    def __init__(self, address: str, timeout: float = 10) -> None:
        self.channel = grpc.insecure_channel(address)
        self.timeout = timeout

    def call(self, method: str, request: Any, response_type: Any) -> Any:
        """`request` is a message, or its bytes."""
        call = self.channel.unary_unary(
            method, request_serializer=lambda it: it if isinstance(it, bytes) else it.SerializeToString(),
            response_deserializer=response_type.FromString)
        return call(request, timeout=self.timeout, wait_for_ready=True)

    def code(self, method: str, request: Any, response_type: Any) -> tuple[str, str]:
        """Makes a call that is expected to fail. Returns the name of the status code and the message."""
        try:
            return "OK", str(self.call(method, request, response_type))
        except grpc.RpcError as error:
            return error.code().name, error.details()

    def close(self) -> None:
        self.channel.close()
