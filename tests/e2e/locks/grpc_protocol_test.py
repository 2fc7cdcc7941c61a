"""Tests gRPC's protocol frame by frame. If HOLDFAST_PREVIOUS names the program of the previous release, every case also
runs there, and must end alike."""

import base64
import functools
import gzip
import os
import pathlib
import signal
import ssl
import subprocess
import urllib.parse
import zlib
from unittest import mock

from lib import harness, http2, rpc_classes
from lib.http2 import GRPC, HEALTH, prefixed
from locks import security_test

V1 = {name.removeprefix("holdfast.v1."): kind
      for name, kind in rpc_classes.messages_of("proto", "holdfast/v1/stream.proto").items()}
REFLECTION = rpc_classes.messages_of("src/service/front/grpc/proto", "grpc/reflection/v1alpha/reflection.proto")
ACQUIRE, DESCRIBE, WATCH = (f"/holdfast.v1.Locks/{name}" for name in ("Acquire", "Describe", "Watch"))
STREAM = "/holdfast.v1.Operations/Stream"
JOB = V1["DescribeRequest"](resource="job").SerializeToString()
WAITER = V1["AcquireRequest"](resource="job", wait={"seconds": 600})
LIMIT = 4 << 20


def padded(size):
    """Returns a valid request of this size, most of which is an unknown field."""
    length = size - len(JOB) - 6
    return JOB + b"\xfa\x7f" + bytes((length >> 7 * i) & 127 | 128 * (i < 3) for i in range(4)) + bytes(length)


def outcome(stream):
    if "grpc-status" in stream.fields:
        return next(code.name for code in rpc_classes.grpc.StatusCode if code.value[0] == stream.code)
    return f"HTTP {stream.status}" if stream.blocks else f"reset {stream.reset}"


GZIP = {"grpc-encoding": "gzip"}
# Each has the fields and the body of a call of Describe, and its outcome.
CALLS = {
    "plain": ({}, prefixed(JOB), "OK"),
    "a subtype": ({"content-type": "application/grpc+proto"}, prefixed(JOB), "OK"),
    "unknown metadata": ({"x-note": ["a", " b "], "x-trace-bin": ["AAE", "AAE="]}, prefixed(JOB), "OK"),
    "a path as the authority": ({":authority": "/run/holdfast/agent.sock"}, prefixed(JOB), "OK"),
    "7 KiB of metadata": ({"x-note": "a" * 7000}, prefixed(JOB), "OK"),
    "too much metadata": ({"x-note": "a" * 20000}, prefixed(JOB), "RESOURCE_EXHAUSTED"),
    "an unknown method": ({":path": "/holdfast.v1.Locks/OfALaterRelease"}, prefixed(JOB), "UNIMPLEMENTED"),
    "an unknown service": ({":path": "/other.v1.Locks/Describe"}, prefixed(JOB), "UNIMPLEMENTED"),
    "the longest timeout": ({"grpc-timeout": "99999999H"}, prefixed(JOB), "OK"),
    "a malformed timeout": ({"grpc-timeout": "soon"}, prefixed(JOB), "OK"),
    "gzip": (GZIP, prefixed(gzip.compress(JOB), 1), "OK"),
    "deflate": ({"grpc-encoding": "deflate"}, prefixed(zlib.compress(JOB), 1), "OK"),
    "an encoding that is not used": (GZIP, prefixed(JOB), "OK"),
    "an unknown encoding": ({"grpc-encoding": "snappy"}, prefixed(b"\xff", 1), "UNIMPLEMENTED"),
    "damaged gzip": (GZIP, prefixed(JOB, 1), "INTERNAL"),
    "compression without an encoding": ({}, prefixed(gzip.compress(JOB), 1), "INTERNAL"),
    "an invalid flag": ({}, prefixed(JOB, 2), "INTERNAL"),
    "the largest message": ({}, prefixed(padded(LIMIT)), "OK"),
    "one byte more": ({}, prefixed(padded(LIMIT + 1)), "RESOURCE_EXHAUSTED"),
    "one byte more after gzip": (GZIP, prefixed(gzip.compress(padded(LIMIT + 1)), 1), "RESOURCE_EXHAUSTED"),
    "an empty message": ({}, prefixed(b""), "INVALID_ARGUMENT"),
    "no message": ({}, b"", "INTERNAL"),
    "two messages": ({}, prefixed(JOB) * 2, "OK"),
    "half a message": ({}, prefixed(JOB)[:-1], "INTERNAL"),
    "no protobuf": ({}, prefixed(b"\xff"), "INTERNAL"),
    "no protobuf in a stream": ({":path": STREAM}, prefixed(b"\xff"), "INTERNAL"),
    "an empty stream": ({":path": STREAM}, b"", "OK"),
    "no TE": ({"te": None}, prefixed(JOB), "OK"),
    "another content type": ({"content-type": "application/json"}, prefixed(JOB), "HTTP 415"),
}


def differential(test):
    """Runs a test against each program, and compares what it returns."""
    @functools.wraps(test)
    def run(self):
        self.release = "current"
        current = test(self)
        if previous := os.environ.get("HOLDFAST_PREVIOUS"):
            self.release = "previous"
            with mock.patch.object(harness, "BINARY", previous), self.subTest(self.release):
                self.assertEqual(test(self), current)
    return run


class Protocol(security_test.WithCertificates):
    def start(self, *words, **options):
        self.holdfast = self.server(*words, name=self.release)
        return http2.Connection(self, self.holdfast.address, **options)

    def wait_for_waiters(self, count):
        harness.wait_until(lambda: self.holdfast.json("status")["waiters"] == count, f"{count} waiters")

    def hold(self):
        self.holdfast.json("namespace", "set", "default", "--detach-grace", "100ms")
        self.holdfast.json("acquire", "job", "--ttl", "10m")

    @differential
    def test_outcomes(self):
        self.start()
        for name, (headers, body, expected) in CALLS.items():
            with self.subTest(name, release=self.release):
                client = http2.Connection(self, self.holdfast.address)
                stream = client.finish(client.write(client.open("POST", DESCRIBE, GRPC | headers), body, end=True))
                self.assertEqual(outcome(stream), expected)
                self.assertEqual(outcome(client.call(HEALTH)), "OK")

    @differential
    def test_a_message_may_arrive_byte_by_byte(self):
        client = self.start()
        stream = client.open("POST", HEALTH, GRPC)
        for byte in prefixed(b"\x0a\x11holdfast.v1.Locks"):
            client.call(HEALTH)
            client.write(stream, bytes([byte]))
        client.until(lambda: stream.reset is not None)
        self.assertEqual((stream.messages, stream.code, stream.reset), ([b"\x08\x01"], 0, http2.NO_ERROR))
        return stream.blocks

    @differential
    def test_an_error_has_its_message_and_details(self):
        stream = self.start().call(HEALTH, b"\x0a\x08" + "5% \n€x".encode())
        self.assertEqual(urllib.parse.unquote(stream.fields["grpc-message"]), "unknown service 5% \n€x")
        status = V1["RpcStatus"].FromString(base64.b64decode(stream.fields["grpc-status-details-bin"] + "=="))
        self.assertEqual((status.code, V1["Problem"].FromString(status.details[0].value).field), (5, "service"))
        return len(stream.blocks), [stream.fields[name] for name in ("grpc-message", "grpc-status-details-bin")]

    @differential
    def test_a_deadline_ends_a_wait_and_a_watch(self):
        client = self.start()
        self.hold()
        for stream in [client.begin_call(ACQUIRE, WAITER, {"grpc-timeout": "300m"}),
                       client.begin_call(WATCH, b"", {"grpc-timeout": "300000u"})]:
            self.assertEqual(outcome(client.finish(stream)), "DEADLINE_EXCEEDED")
        self.wait_for_waiters(0)

    @differential
    def test_a_watch_resumes_without_a_new_event(self):
        client = self.start()
        self.hold()
        stream = client.begin_call(WATCH, V1["WatchRequest"](after_index=1))
        self.assertTrue(client.until(lambda: b"job" in stream.body))

    @differential
    def test_any_reset_cancels_only_its_own_call(self):
        client = self.start()
        self.hold()
        streams = [client.begin_call(ACQUIRE, WAITER) for _ in range(3)]
        self.wait_for_waiters(3)
        client.cancel(streams[0])
        client.cancel(streams[1], http2.NO_ERROR)
        self.wait_for_waiters(1)
        self.assertEqual(outcome(client.call(DESCRIBE, JOB)), "OK")
        client.close()
        self.wait_for_waiters(0)

    @differential
    def test_thousands_of_calls_may_be_cancelled_at_once(self):
        client = self.start()
        streams = [client.begin_call(WATCH) for _ in range(3000)]
        for stream in streams:
            client.until(lambda: stream.messages)
        for stream in streams:
            client.cancel(stream)
        self.assertEqual((outcome(client.call(DESCRIBE, JOB)), client.goaways), ("OK", []))

    @differential
    def test_a_stream_that_is_not_read_delays_no_other_and_loses_nothing(self):
        client = self.start(window=100)
        stream = client.open("POST", STREAM, GRPC)
        for first in range(0, 20000, 1000):
            client.write(stream, prefixed(V1["OperationFrame"](operations=[
                {"tag": first + i, "describe": {"resource": "job"}} for i in range(1000)])), end=first == 19000)
        client.until(lambda: len(stream.body) >= 100)
        self.assertEqual((outcome(client.call(DESCRIBE, JOB)), len(stream.body)), ("OK", 100))
        client.grant(stream.id, http2.LARGE_WINDOW)
        self.assertEqual(outcome(client.finish(stream)), "OK")
        tags = [result.tag for each in stream.messages for result in V1["ResultFrame"].FromString(each).results]
        self.assertEqual(sorted(tags), list(range(20000)))

    @differential
    def test_an_idle_connection_stays_as_long_as_it_answers_pings(self):
        client = self.start("--set=keepalive.time=1s", "--set=keepalive.timeout=2s", "--set=http.idle_timeout=1s")
        self.assertTrue(client.until(lambda: client.pings == 3))
        client.answers_pings = False
        client.until()
        self.assertEqual(client.pings, 4)

    @differential
    def test_too_many_pings_end_the_connection(self):
        client = self.start()
        for _ in range(50):
            client.ping()
        client.until()
        self.assertEqual(client.goaways, [(0, http2.ENHANCE_YOUR_CALM, "too_many_pings")])

    @differential
    def test_a_stop_answers_open_calls_and_names_the_last_one(self):
        client = self.start("--set", "max_streams=77")
        self.assertEqual(client.settings[http2.MAX_CONCURRENT_STREAMS], 77)
        self.hold()
        streams = [client.begin_call(WATCH), client.begin_call("/grpc.health.v1.Health/Watch"),
                   client.begin_call(STREAM, end=False), client.begin_call(ACQUIRE, WAITER)]
        self.wait_for_waiters(1)
        self.holdfast.process.send_signal(signal.SIGTERM)
        client.until()
        self.assertEqual([outcome(stream) for stream in streams], ["UNAVAILABLE"] * 4)
        self.assertEqual(client.goaways[-1][:2], (streams[-1].id, http2.NO_ERROR))
        self.assertEqual(self.holdfast.process.wait(harness.DEADLINE), 0)

    @differential
    def test_reflection(self):
        client = self.start()
        package = "grpc.reflection.v1alpha."

        def ask(**fields):
            stream = client.call(f"/{package}ServerReflection/ServerReflectionInfo",
                                 REFLECTION[package + "ServerReflectionRequest"](**fields))
            return REFLECTION[package + "ServerReflectionResponse"].FromString(stream.messages[0])

        def files(**fields):
            return [rpc_classes.descriptor_pb2.FileDescriptorProto.FromString(each).name
                    for each in ask(**fields).file_descriptor_response.file_descriptor_proto]
        names = {each.name for each in ask(list_services="").list_services_response.service}
        self.assertTrue(all(files(file_containing_symbol=name) for name in names), names)
        locks = files(file_containing_symbol="holdfast.v1.Locks.Acquire")
        self.assertIn("google/protobuf/duration.proto", locks)
        self.assertEqual(files(file_by_filename="holdfast/v1/locks.proto"), locks)
        self.assertEqual(ask(file_containing_symbol="holdfast.v1.Missing").error_response.error_code, 5)
        return names - {"holdfast.v1.Identities"}, locks, ask(all_extension_numbers_of_type="holdfast.v1.Problem")

    @differential
    def test_mutual_tls(self):
        # Some CAs write names in UTF-16.
        config = self.write("openssl.cnf", "[req]\nstring_mask = MASK:0x800\ndistinguished_name = name\n[name]\n")
        worker = self.path("worker.pem"), self.path("worker.key")
        subprocess.run(["openssl", "req", "-x509", "-config", config, "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=worker", "-out", worker[0], "-keyout",
                        worker[1]], check=True, capture_output=True)
        ca = self.certificate("tls")[0]
        contexts = [ssl.create_default_context(cafile=ca) for _ in range(3)]
        contexts[0].load_cert_chain(*worker)
        contexts[1].load_cert_chain(*self.certificate("stranger"))
        client = self.start(*self.tls(), "--set", f"tls.client_ca={worker[0]}", tls=contexts[0])
        self.assertEqual(outcome(client.call(ACQUIRE, JOB)), "OK")
        self.assertEqual(V1["DescribeResponse"].FromString(client.call(DESCRIBE, JOB).messages[0]).holder.principal,
                         "worker")
        self.assertEqual(outcome(client.call(DESCRIBE, JOB, {"authorization": "Bearer wrong"})), "UNAUTHENTICATED")
        for context in contexts[1:]:
            self.assertTrue(http2.Connection(self, self.holdfast.address, context).is_closed)
        shown = subprocess.run(["openssl", "s_client", "-alpn", "h2", "-connect", self.holdfast.address], input=b"",
                               capture_output=True, timeout=harness.DEADLINE, check=False).stdout
        self.assertRegex(shown, rb"Acceptable client certificate CA names\nCN ?= ?worker")

    def test_the_program_names_no_private_symbol_of_the_library(self):
        program = pathlib.Path(harness.BINARY).read_bytes()
        self.assertEqual([name for name in (b"grpc_chttp2_", b"_ZN9grpc_core6Server") if name in program], [])


if __name__ == "__main__":
    harness.main()
