"""Tests `holdfast guard`: the upstream service never handles writes of two tokens at the same time. The tests play both
the client and the service, step by step."""

import contextlib
import http.client
import itertools
import json
import pathlib
import resource
import select
import shutil
import socket
import struct
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from lib import harness
from lib.large_tokens import BOUNDARIES
from lib import shortages
from guard.guard_contract import digest, escaped

NGINX_CONF = pathlib.Path(__file__).resolve().parents[3] / "guards" / "nginx.conf"
LIMIT = 0.6
SHORT = f"{LIMIT * 1000:.0f}ms"
CHUNKED = "Transfer-Encoding: chunked"
MIB = bytes(range(256)) * 4096


def chunk(piece):
    return b"%x\r\n%s\r\n" % (len(piece), piece)


class Wire:
    """Either end of a connection. `line` and `fields` hold the start line and headers that were received last."""

    def __init__(self, connection):
        connection.settimeout(harness.DEADLINE)
        self.socket, self.file, self.send = connection, connection.makefile("rb"), connection.sendall
        self.line = self.fields = None

    def send_head(self, *lines, body=b""):
        self.send("\r\n".join((*lines, "", "")).encode() + body)
        return self

    def respond(self, status=200, body=b""):
        self.send_head(f"HTTP/1.1 {status} So", f"Content-Length: {len(body)}", "Connection: close", body=body)

    def head(self):
        self.line = self.file.readline().decode().strip()
        if not self.line:
            raise ConnectionError("closed without a word")
        self.fields = http.client.parse_headers(self.file)
        return self

    def status(self):
        return int(self.head().line.split()[1])

    def verdict(self):
        return self.status(), self.fields["Holdfast-Refusal"]

    def body(self):
        if self.fields["Transfer-Encoding"] != "chunked":
            return self.file.read(int(self.fields.get("Content-Length", -1)))
        return b"".join(iter(lambda: self.file.read(int(self.file.readline(), 16) + 2)[:-2], b""))

    def close(self):
        self.file.close()
        self.socket.close()

    def reset(self):
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close()


class GuardTest(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.threads = self.enterContext(ThreadPoolExecutor(32))
        self.service = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.service.settimeout(harness.DEADLINE)
        self.upstream = f"127.0.0.1:{self.service.getsockname()[1]}"
        self.file = pathlib.Path(self.path("guard/fences"))
        self.log = pathlib.Path(self.path("log"))

    def words(self, **options):
        options = {"upstream": "http://" + self.upstream, "listen": "127.0.0.1:0", "data_dir": self.file.parent,
                   **options}
        return ["guard", *(f"--{key.replace('_', '-')}={value}" for key, value in options.items() if value)]

    def start(self, *words, limit="1h", restore_signals=True, **options):
        """Starts the guard. With the default limit of an hour, a write that passes has not waited for the limit."""
        with self.log.open("wb") as log:
            self.guard = subprocess.Popen(
                [harness.BINARY, *self.words(upstream_limit=limit, control="127.0.0.1:0", **options), *words],
                env=harness.clean_environment(), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                restore_signals=restore_signals)
        self.addCleanup(self.guard.wait)
        self.addCleanup(self.guard.kill)
        ready = harness.wait_until(lambda: self.log.read_text().partition("guard is ready")[2], self.log.read_text)
        self.port, self.control = (word.rpartition(":")[2] for word in ready.split()[:2])

    def kill(self):
        self.assertIsNone(self.guard.poll(), self.log.read_text())
        self.guard.kill()
        self.guard.wait()

    def stop(self):
        self.guard.terminate()
        self.assertEqual(self.guard.wait(harness.DEADLINE), 0, self.log.read_text())

    def dial(self, port=None):
        return contextlib.closing(Wire(socket.create_connection(("127.0.0.1", port or self.port))))

    def request(self, *lines, body=b"", port=None):
        return self.enterContext(self.dial(port)).send_head(*lines, body=body)

    def put(self, fence, *fields, path="/a", body=b""):
        return self.request(f"PUT {path} HTTP/1.1", "Host: shop", f"Holdfast-Fence: {fence}", *fields, body=body)

    def accept(self, fence=None):
        """Accepts the next connection to the service. Its request must carry this fence."""
        wire = self.enterContext(contextlib.closing(Wire(self.service.accept()[0]))).head()
        self.assertEqual(wire.fields["Holdfast-Fence"], fence)
        return wire

    def passes(self, fence, path="/a"):
        """Sends a write that must pass. Returns the time at which it reached the service."""
        client, work, at = self.put(fence, path=path), self.accept(fence), time.monotonic()
        work.respond()
        self.assertEqual(client.status(), 200)
        return at

    def assert_stale(self, client):
        self.assertEqual(client.verdict(), (409, "FENCE_STALE"))

    def assert_nothing_arrived(self):
        self.assertFalse(select.select([self.service], [], [], 0)[0])

    def metrics(self):
        with self.dial(self.control) as wire:
            lines = wire.send_head("GET /metrics HTTP/1.1").head().body().decode().splitlines()
        return {name.split('"')[1] if '"' in name else name.removeprefix("holdfast_guard_"): float(value)
                for name, value in (line.split() for line in lines if line.startswith("holdfast"))}

    def wait_metrics(self, **wanted):
        harness.wait_until(lambda: wanted.items() <= self.metrics().items(), lambda: f"{wanted} in {self.metrics()}")


class Verdicts(GuardTest):
    def test_the_contract(self):
        self.start()
        for fence in ("41@a", "41@a", "42@a"):
            self.passes(fence)
        self.passes("1@orders/17", "//orders/%317/?x=1")
        self.assert_stale(late := self.put("41@a"))
        self.assertEqual(late.fields["Content-Type"], "application/problem+json")
        self.assertEqual(json.loads(late.body()), {
            "type": "about:blank", "title": "Conflict", "status": 409, "code": "FENCE_STALE", "lock": "a",
            "reason": "FENCE_STALE", "detail": "token 41 of a is below 42", "fencing_token": "41",
            "highest_token": "42"})
        for method in ("POST", "DELETE", "PATCH", "MOVE"):
            self.assertEqual(self.request(f"{method} /a HTTP/1.1").verdict(), (428, "FENCE_MISSING"))
        for fence in ("43", "0@a", "043@a", "-1@a", f"{2**53}@a", "43@" + "a" * 256, "43@a\r\nHoldfast-Fence: 44@a"):
            self.assertEqual(self.put(fence).verdict(), (400, "FENCE_MALFORMED"), fence)
        self.assertEqual(self.put("43@b").verdict(), (403, "FENCE_OTHER_LOCK"))
        for method in ("GET", "HEAD", "OPTIONS"):
            self.request(f"{method} /a HTTP/1.1")
            self.accept().respond()
        self.wait_metrics(ACCEPTED=4, FENCE_STALE=1, FENCE_MISSING=4, FENCE_MALFORMED=7, FENCE_OTHER_LOCK=1, locks=2)
        for path, status in (("/healthz", 200), ("/a", 404)):
            self.assertEqual(self.request(f"GET {path} HTTP/1.1", port=self.control).status(), status)

    def test_reads_of_webdav_need_no_fence(self):
        self.start("--route", "/docs/{id}=docs/{id}")
        self.passes("42@docs/1", "/docs/1")
        query = b'<propfind xmlns="DAV:"><allprop/></propfind>'
        for method in ("PROPFIND", "REPORT", "SEARCH"):
            for path in ("/docs/1", "/docs"):
                client = self.request(f"{method} {path} HTTP/1.1", "Depth: 1", f"Content-Length: {len(query)}",
                                      body=query)
                work = self.accept()
                self.assertEqual((work.line, work.body()), (f"{method} {path} HTTP/1.1", query))
                work.respond(207)
                self.assertEqual(client.status(), 207)
            overridden = self.request(f"{method} /docs/1 HTTP/1.1", "X-HTTP-Method-Override: PUT")
            self.assertEqual(overridden.verdict(), (428, "FENCE_MISSING"))
        for method in ("PROPPATCH", "MKCOL", "LOCK", "UNLOCK"):
            self.assertEqual(self.request(f"{method} /docs/1 HTTP/1.1").verdict(), (428, "FENCE_MISSING"))
        self.assert_nothing_arrived()

    def test_routes(self):
        self.start("--route", "/v1/all=all", "--route", "/v1/{id}=orders/{id}", "--route", "/login=")
        self.passes("42@orders/17", "/v1/17/state")
        self.passes("1@all", "/v1/all")
        self.passes("anything", "/login")
        self.assert_stale(self.put("41@orders/17", path="/v1/17"))
        for path in ("/", "/v1", "/logins"):
            self.assertEqual(self.put("1@a", path=path).verdict(), (403, "NO_ROUTE"), path)
        for path in ("/login/../v1/17", "/login/%2e%2E/v1/17", "/v1/./17", "/v1/17%2fstate"):
            self.assertEqual(self.put("1@a", path=path).verdict(), (400, "BAD_REQUEST"), path)
        self.assert_nothing_arrived()

    def test_a_second_target_needs_its_fence(self):
        self.start("--route", "/docs/{id}=docs/{id}", "--route", "/=")
        self.passes("42@docs/1", "/docs/1")
        onto = f"Destination: http://127.0.0.1:{self.port}/docs/1"
        for line, fence, field, verdict in (
                ("MOVE /spool/a", "41@docs/1", onto, (409, "FENCE_STALE")),
                ("COPY /spool/a", "", onto, (428, "FENCE_MISSING")),
                ("COPY /docs/2", "3@docs/2", onto, (403, "FENCE_OTHER_LOCK")),
                ("MOVE /docs/2", "42@docs/1", onto, (403, "MULTIPLE_LOCKS")),
                ("DELETE /docs/", "", "Depth: infinity", (403, "MULTIPLE_LOCKS")),
                ("GET /docs/1", "41@docs/1", "X-HTTP-Method-Override: PUT", (409, "FENCE_STALE")),
                ("PUT /spool/a", "41@docs/1", "X-Rewrite-URL: /docs/1", (409, "FENCE_STALE")),
                ("PUT http://shop/docs/1", "42@docs/1", "Host: shop", (400, "BAD_REQUEST"))):
            self.assertEqual(self.request(f"{line} HTTP/1.1", f"Holdfast-Fence: {fence}", field).verdict(),
                             verdict, line)
        self.assert_nothing_arrived()
        self.request("MOVE /spool/a HTTP/1.1", "Holdfast-Fence: 43@docs/1", onto)
        self.accept("43@docs/1")
        self.assert_stale(self.put("42@docs/1", path="/docs/1"))

    def test_another_header(self):
        self.start(header="X-Fence")
        self.assertIn(b"X-Fence", self.put("1@a").head().body())
        self.request("PUT /a HTTP/1.1", "x-fence: 1@a")
        self.accept()

    def test_malformed_requests(self):
        self.start()
        for fields in (["X: " + "x" * 33000], ["X: x"] * 6000, ["no colon"], ["Content-Length: -1"],
                       ["Content-Length: 1", "Content-Length: 2"], ["Content-Length: 1", CHUNKED],
                       [CHUNKED, "Content-Length: 1"], ["Transfer-Encoding: gzip"], [CHUNKED]):
            self.assertEqual(self.put("1@a", *fields, body=b"zz\r\n").verdict(), (400, "BAD_REQUEST"), fields[:2])
        self.assertEqual(self.request("hello").verdict(), (400, "BAD_REQUEST"))
        self.assert_nothing_arrived()

    def test_max_locks(self):
        self.start(max_locks=1)
        self.passes("1@a")
        self.assertEqual(self.put("2@b", path="/b").verdict(), (503, "UNAVAILABLE"))
        self.passes("3@a")

    def test_max_connections(self):
        self.start(max_connections=4)
        clients = [self.put("").head() for _ in range(4)]
        self.assertEqual(self.put("").verdict(), (503, "UNAVAILABLE"))
        self.wait_metrics(turned_away_total=1)
        clients[0].socket.shutdown(socket.SHUT_WR)
        clients[0].file.read()
        self.passes("1@a")

    def test_a_waiter_that_disconnects_frees_its_connection(self):
        self.start()
        _, _, waiter = self.put("1@a"), self.accept("1@a"), self.put("2@a")
        self.wait_metrics(waiting=1)
        waiter.reset()
        harness.wait_until(lambda: self.metrics()["waiting"] == 0, "it is forgotten", deadline=5)
        self.assert_stale(self.put("1@a"))

    def test_bad_options(self):
        for option, *values in (
                ("upstream", None, f"https://{self.upstream}", f"http://{self.upstream}/v1", "http://",
                 "http://127.0.0.1:99999", "http://127.0.0.1:x"),
                ("upstream_limit", "99ms", "2h"), ("route", "a=b", "/a", "/a/*=b", "/a{id}=b"), ("header", "a b"),
                ("max_locks", "0"), ("max_connections", "0"), ("listen", "127.0.0.1"), ("control", "127.0.0.1")):
            for value in values:
                with self.subTest(option=option, value=value):
                    self.assert_error(harness.run(*self.words(**{option: value}), "-o", "json"), 64)

    def test_nginx(self):
        if shutil.which("nginx") is None:
            self.skipTest("there is no nginx")
        self.start(upstream=None)
        self.port = harness.free_port()
        ports = {"7461": self.control, "8000": self.port, "8080": self.service.getsockname()[1]}
        text = NGINX_CONF.read_text()
        for old, new in ports.items():
            text = text.replace(f":{old};", f":{new};")
        pathlib.Path(self.path("nginx.conf")).write_text(text)
        nginx = harness.Background(["-e", "stderr", "-p", self.folder, "-c", "nginx.conf", "-g", "master_process off;"],
                                   program="nginx")
        self.addCleanup(nginx.close)
        harness.wait_until(pathlib.Path(self.path("nginx.pid")).exists, lambda: nginx.wait(1))
        self.put("41@a", "Content-Length: 4", body=b"paid")
        self.assertEqual(self.accept("41@a").body(), b"paid")
        self.passes("42@a")  # 41 is still in progress. The docs name this gap.
        for fence, code in (("41@a", "FENCE_STALE"), ("", "FENCE_MISSING"), ("43@b", "FENCE_OTHER_LOCK")):
            self.assertEqual(self.put(fence, "X-Original-Method: GET", "X-Original-URI: /b").verdict(), (403, code))
        for line, field in (("COPY /b", "Destination: http://shop/a"), ("GET /a", "X-HTTP-Method-Override: PUT")):
            late = self.request(f"{line} HTTP/1.1", "Host: shop", "Holdfast-Fence: 41@a", field)
            self.assertEqual(late.verdict(), (403, "FENCE_STALE"), line)
        self.passes("42@%41-1", "/A-1")
        for fence in ("41@A-1", "41@%41-1", "41@" + digest("A-1")):
            self.assertEqual(self.put(fence, path="/%41-1").verdict(), (403, "FENCE_STALE"), fence)
        self.passes("43@" + digest("я" * 512), "/" + escaped("я" * 512))
        for token in BOUNDARIES:
            self.passes(f"{token}@large", "/large")
            self.assertEqual(self.put(f"{token - 1}@large", path="/large").verdict(), (403, "FENCE_STALE"))
        self.request("GET /a HTTP/1.1", "Host: shop")
        self.accept().respond()
        self.kill()
        self.assertEqual(self.put("42@a").status(), 500)
        self.assert_nothing_arrived()


class Succession(GuardTest):
    def test_a_newer_token_waits_for_all_older_writes(self):
        self.start()
        gone, first, _, second = self.put("41@a"), self.accept("41@a"), self.put("41@a"), self.accept("41@a")
        gone.reset()
        overtaken = self.put("42@a")
        self.wait_metrics(running=2, waiting=1)
        self.assert_stale(self.put("41@a"))
        self.put("43@a")
        self.assert_stale(overtaken)
        second.respond(500)
        first.send_head("HTTP/1.1 200 OK", CHUNKED, body=chunk(MIB))
        self.passes("1@b", "/b")
        self.wait_metrics(running=1, waiting=1)
        self.assert_nothing_arrived()
        first.send(chunk(b""))
        self.accept("43@a")
        self.assertIn("\t43@a", self.file.read_text())

    def test_an_unanswered_write_keeps_out_newer_tokens_only(self):
        self.start()
        for lock, (end, verdict) in enumerate((
                (Wire.close, (502, "OUTCOME_UNKNOWN")), (Wire.reset, (502, "OUTCOME_UNKNOWN")),
                (lambda work: work.send_head("hello there"), (502, "OUTCOME_UNKNOWN")),
                (lambda work: work.respond(502), (502, None)), (lambda work: work.respond(504), (504, None))), 1):
            client = self.put(f"1@{lock}", path=f"/{lock}")
            end(self.accept(f"1@{lock}"))
            self.assertEqual(client.verdict(), verdict)
            self.put(f"1@{lock}", path=f"/{lock}")
            self.accept(f"1@{lock}").respond()
            self.put(f"2@{lock}", path=f"/{lock}")
            self.wait_metrics(unanswered_total=lock, waiting=lock, running=0)
        self.passes("1@a")

    def test_silence_counts_for_the_limit(self):
        self.start(limit=SHORT)
        sent, client, _ = time.monotonic(), self.put("1@a"), self.accept("1@a")
        self.assert_successor_waits(sent + LIMIT)
        self.assertEqual(client.verdict(), (504, "OUTCOME_UNKNOWN"))

    def assert_successor_waits(self, until):
        self.put("2@a")
        self.accept("2@a")
        self.assertGreaterEqual(time.monotonic(), until)

    def test_nothing_sent_is_no_reason_to_wait(self):
        self.start()
        self.service.shutdown(socket.SHUT_RDWR)
        for fence in ("1@a", "2@a"):
            self.assertEqual(self.put(fence).verdict(), (502, "UPSTREAM_UNREACHABLE"))

    def test_a_body_cut_short_never_looks_whole(self):
        self.start()
        client, work = self.put("1@a", CHUNKED, body=chunk(b"half")), self.accept("1@a")
        client.close()
        self.assertRaises(ConnectionError, work.body)
        client, work = self.put("1@a"), self.accept("1@a")
        work.send_head("HTTP/1.1 200 OK", CHUNKED, body=chunk(b"half")).close()
        self.assertRaises(ConnectionError, lambda: client.head().body())
        self.wait_metrics(unanswered_total=2, running=0)

    def test_a_slow_sender_is_cut_off(self):
        self.start(limit=SHORT)
        sent, client, work = time.monotonic(), self.put("1@a", CHUNKED), self.accept("1@a")
        self.threads.submit(harness.wait_until, lambda: client.send(chunk(b"x")), "cut off")
        self.assert_successor_waits(sent + 2 * LIMIT)
        self.assertRaises(ConnectionError, work.body)

    def test_a_slow_reader_is_cut_off(self):
        """The service is blocked in the middle of its response, and can finish its work only after the cut-off."""
        self.start(limit=SHORT)
        sent, _, work = time.monotonic(), self.put("1@a"), self.accept("1@a")
        work.send_head("HTTP/1.1 200 OK")
        responding = self.threads.submit(list, map(work.send, [MIB] * 999))
        self.assert_successor_waits(sent + 2 * LIMIT)
        self.assertRaises(ConnectionError, responding.result)

    def test_kills_and_a_shorter_limit_do_not_shorten_the_wait(self):
        self.start(limit="1s")
        sent = time.monotonic()
        self.put("1@a")
        self.accept("1@a")
        for end in (self.kill, self.kill, self.stop):
            end()
            self.start(limit="100ms")
        self.assert_successor_waits(sent + 1)

    def test_after_a_kill_only_newer_tokens_of_known_locks_wait(self):
        self.start()
        self.passes("42@a")
        self.kill()
        self.start()
        self.assert_stale(self.put("41@a"))
        self.passes("42@a")
        self.put("43@a")
        self.passes("1@b", "/b")
        self.passes("2@b", "/b")
        self.wait_metrics(waiting=1)

    def test_a_stop_lets_writes_end_and_leaves_no_wait(self):
        self.start(max_locks=2)
        client, work = self.put("1@a"), self.accept("1@a")
        self.passes("1@b", "/b")
        self.guard.terminate()
        harness.wait_until(lambda: b"stopping" in self.put("1@c", path="/c").head().body(), "it is stopping")
        work.respond()
        self.assertEqual((client.status(), self.guard.wait(harness.DEADLINE)), (200, 0))
        self.start()
        self.passes("2@a")

    def test_a_stop_remembers_the_unanswered_and_tells_who_waits(self):
        self.start()
        self.put("1@a")
        self.accept("1@a").close()
        self.stop()
        self.start()
        waiter = self.put("2@a")
        self.passes("1@b", "/b")
        self.wait_metrics(waiting=1)
        self.stop()
        self.assertEqual(waiter.verdict(), (503, "UNAVAILABLE"))

    def test_a_storm_of_rising_tokens_with_kills(self):
        turns, writes, over = itertools.count(8), [], threading.Event()
        self.addCleanup(over.set)

        def write():
            while not over.wait(0.002):
                with contextlib.suppress(OSError), self.dial() as wire:
                    wire.send_head(f"PUT /a?{time.monotonic()} HTTP/1.1",
                                   f"Holdfast-Fence: {next(turns) // 8}@a").head()

        def work(connection):
            with contextlib.suppress(OSError), contextlib.closing(Wire(connection)) as wire:
                token, begun = int(wire.head().fields["Holdfast-Fence"][:-2]), time.monotonic()
                sent = float(wire.line.split()[1].partition("?")[2])
                over.wait(0.2 if len(writes) % 80 == 40 else token % 5 / 1000)  # some outlast a restart
                # Work beyond the limit breaks the service's promise, not the guard's.
                writes.append((token, begun, min(time.monotonic(), sent + LIMIT)))
                wire.respond()

        def serve():
            while not over.is_set():
                self.threads.submit(work, self.service.accept()[0])

        self.start(limit=SHORT)
        self.addCleanup(self.service.shutdown, socket.SHUT_RDWR)
        for task in [serve] + [write] * 6:
            self.threads.submit(task)
        for count in (41, 121, 201):
            harness.wait_until(lambda: len(writes) >= count, f"{count} writes")
            if count < 201:
                self.kill()
                self.start(limit=SHORT)
        over.set()
        self.assertGreater(len({token for token, _, _ in writes}), 10)
        for lower, higher in itertools.combinations(sorted(writes), 2):
            self.assertTrue(lower[0] == higher[0] or lower[2] <= higher[1], (lower, higher))


class Streams(GuardTest):
    def setUp(self):
        super().setUp()
        self.start()

    def peak_kib(self):
        return int(pathlib.Path(f"/proc/{self.guard.pid}/status").read_text().partition("VmHWM:")[2].split()[0])

    def test_large_bodies_take_little_memory(self):
        self.passes("1@a")
        before, body = self.peak_kib(), MIB * 32
        sized, chunked = (f"Content-Length: {len(body)}", body), (CHUNKED, chunk(body) + chunk(b""))
        for up, down in ((sized, chunked), (chunked, sized), (sized, ("Connection: close", body))):
            client, work = self.put("1@a", up[0]), self.accept("1@a")
            self.threads.submit(client.send, up[1])
            self.assertTrue(work.body() == body, up[0])
            work.send_head("HTTP/1.1 200 OK", down[0])
            self.assertEqual(client.status(), 200)
            reading = self.threads.submit(client.body)
            work.send(down[1])
            work.close()
            self.assertTrue(reading.result() == body, down[0])
        self.passes("2@a")
        with open(harness.BINARY, "rb") as binary:
            if b"san_init" in binary.read(8 << 20):
                self.skipTest("a sanitizer keeps freed memory, so the bound on memory cannot be checked")
        self.assertLess(self.peak_kib() - before, 16 << 10)

    def test_pipelined_requests_and_answers_without_a_body(self):
        client = self.request("HEAD /a HTTP/1.1\r\n\r\nGET /a HTTP/1.1\r\n\r\nPUT /a HTTP/1.1", "Holdfast-Fence: 2@a",
                              body=b"PUT /a HTTP/1.1\r\nHoldfast-Fence: 1@a\r\nContent-Length: 1\r\n\r\nx" * 500)
        for fence, status, length in ((None, 200, "7"), (None, 304, "7"), ("2@a", 204, None)):
            self.accept(fence).send_head(f"HTTP/1.1 {status} So", "Connection: close",
                                         *([f"Content-Length: {length}"] if length else []))
            self.assertEqual((client.status(), client.fields["Content-Length"]), (status, length))
        for _ in range(500):
            self.assert_stale(client)
            client.body()
        self.passes("3@a")

    def test_fields_of_one_hop_and_trailers_are_dropped(self):
        self.put("1@a", "Connection: X-Hop", "X-Hop: 1", "Upgrade: h2c", "X-Kept: 1", CHUNKED, path="/a?b=%20",
                 body=b"2;x=y\r\nhi\r\n0\r\nX-Late: 1\r\n\r\n")
        work = self.accept("1@a")
        self.assertEqual((work.line, work.body()), ("PUT /a?b=%20 HTTP/1.1", b"hi"))
        self.assertEqual(dict(work.fields), {"Host": "shop", "Holdfast-Fence": "1@a", "X-Kept": "1",
                                             "X-Forwarded-For": "127.0.0.1", "Transfer-Encoding": "chunked"})

    def test_a_connection_that_the_service_has_closed_is_not_used_again(self):
        client = self.put("1@a")
        self.accept("1@a").send_head("HTTP/1.1 204 So").close()
        client.head().send_head("PUT /a HTTP/1.1", "Holdfast-Fence: 2@a")
        self.accept("2@a")

    def test_after_a_whole_answer_the_service_sees_no_reset(self):
        self.put("1@a", "Connection: close")
        self.assertEqual(self.accept("1@a").send_head("HTTP/1.1 204 So").file.read(), b"")

    def test_expect(self):
        fields = ("Expect: 100-continue", "Content-Length: 4")
        client, work = self.put("2@a", *fields), self.accept("2@a")
        self.assertEqual(client.status(), 100)
        client.send(b"paid")
        self.assertEqual(work.body(), b"paid")
        work.send_head("HTTP/1.1 103 Early Hints").respond(201)
        self.assertEqual(client.status(), 201)
        self.assert_stale(self.put("1@a", *fields))

    def test_answers_before_the_end_of_the_body(self):
        client, work = self.put("2@a", f"Content-Length: {1 << 30}"), self.accept("2@a")
        self.threads.submit(client.send, MIB * 16)
        work.file.read(len(MIB))
        work.respond(413, b"too large")
        self.assertEqual((client.status(), client.fields["Connection"], client.body()), (413, "close", b"too large"))
        self.assert_stale(self.put("1@a", f"Content-Length: {len(MIB)}", body=MIB))
        self.passes("3@a")

    def test_http_1_0(self):
        client, work = self.request(
            "PUT /a HTTP/1.0", "Holdfast-Fence: 1@a", "Connection: keep-alive"), self.accept("1@a")
        client.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(work.fields["Host"], self.upstream)
        work.send_head("HTTP/1.1 200 OK", CHUNKED, body=chunk(b"hello") + chunk(b""))
        self.assertEqual(client.head().file.read(), b"hello")


class Files(GuardTest):
    def setUp(self):
        super().setUp()
        self.start(restore_signals=False)  # SIGXFSZ stays ignored, so a write beyond the size limit just fails.
        self.passes("42@a")

    def test_a_torn_line_is_dropped_and_other_damage_refused(self):
        self.stop()
        good = self.file.read_bytes()
        for damaged in (b"", good[:20], good.replace(b"42@", b"40@"), good.replace(b"fences 1", b"fences 2"),
                        good + b"00000000\t99@a\n"):
            self.file.write_bytes(damaged)
            self.assert_error(harness.run(*self.words(), "-o", "json"), 65, contains=str(self.file))
            self.assertEqual(self.file.read_bytes(), damaged)
        for torn in (b"00000000\t99@a", b"\0\0\0\0\t99@a\n"):
            self.file.write_bytes(good + torn)
            self.start()
            self.assertRegex(self.file.read_text(), r"^holdfast fences 1\n\w{8}\t42@a\n\w{8}\tunanswered_ms=3600000\n$")
            self.assert_stale(self.put("41@a"))
            self.passes("43@a")
            self.kill()

    def test_a_start_that_fails_does_no_harm(self):
        second = harness.run(*self.words())
        self.assertTrue(second.code > 0 and str(self.file.parent) in second.err, second)
        self.stop()
        self.assertGreater(harness.run(*self.words(control=self.upstream, upstream_limit="1h")).code, 0)
        self.start()
        self.passes("43@a")

    def test_a_partly_stored_token_is_dropped(self):
        self.put("1@b", f"Content-Length: {len(MIB)}", path="/b", body=MIB)
        unread = self.accept("1@b")
        self.passes("42@a")
        resource.prlimit(self.guard.pid, resource.RLIMIT_FSIZE, (self.file.stat().st_size + 5,) * 2)
        self.assertEqual(self.put("43@a").verdict(), (503, "UNAVAILABLE"))
        self.kill()
        self.assert_nothing_arrived()
        self.start()
        self.passes("42@a")
        with self.assertRaises(ConnectionError, msg="the kernel goes on sending for a guard that has ended"):
            unread.body()


class Shortages(GuardTest):
    def test_a_full_disk_refuses_only_new_tokens_and_only_for_a_time(self):
        disk = shortages.small_disk(self)
        self.start(data_dir=disk + "/guard")
        self.passes("42@a")
        name = "x" * 250

        def is_refused(fence, path):
            """Sends a write. Returns True if it is refused, and False if it passes."""
            client = self.put(fence, path=path)
            if client.socket in select.select([client.socket, self.service], [], [], harness.DEADLINE)[0]:
                self.assertEqual(client.verdict(), (503, "UNAVAILABLE"))
                self.assertIn(b"No space left", client.body())
                return True
            self.accept(fence).respond()
            self.assertEqual(client.status(), 200)
            return False

        with shortages.full(disk):
            token = next(token for token in range(1, 1000) if is_refused(f"{token}@{name}", "/" + name))
            self.assertTrue(is_refused("43@a", "/a"))
            self.passes("42@a")
            self.assert_stale(self.put("41@a"))
            self.assertGreater(self.metrics()["store_failures_total"], 0)
        harness.wait_until(lambda: not is_refused("43@a", "/a"), self.log.read_text)
        self.stop()
        self.start(data_dir=disk + "/guard")
        self.assert_stale(self.put("42@a"))
        self.assert_stale(self.put(f"{token - 1}@{name}", path="/" + name))

    def test_every_client_that_gets_in_has_a_descriptor_for_the_upstream(self):
        self.start()
        shortages.limit_descriptors(self.guard)
        clients = [self.put("").head() for _ in range(shortages.LIMIT)]
        self.assertIn(" 503 ", clients[-1].line)
        admitted = clients[:len(clients) - int(self.metrics()["turned_away_total"])]
        for client in admitted:
            client.body()
        self.assertGreater(len(admitted), 10)
        for client in admitted:
            client.send_head("PUT /a HTTP/1.1", "Holdfast-Fence: 1@a")
        for work in [self.accept("1@a") for _ in admitted]:
            work.respond()
        self.assertEqual({client.status() for client in admitted}, {200})
        for client in clients:
            client.close()
        harness.wait_until(lambda: b" 428 " in shortages.first_reply(
            self, f"127.0.0.1:{self.port}", b"PUT /a HTTP/1.1\r\n\r\n"), "a new connection")


if __name__ == "__main__":
    harness.main()
