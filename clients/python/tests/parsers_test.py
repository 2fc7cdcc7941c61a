"""Tests the parsers of endpoints, events, durations and token files, also with seeded random input."""

import datetime
import math
import pathlib
import random
import tempfile
import unittest

from holdfast import InvalidArgument
from holdfast._credentials import read_token_file
from holdfast._endpoints import Failover, parse_endpoints
from holdfast._sse import MAX_EVENT_BYTES, Event, EventParser
from holdfast._time import format_duration, to_seconds


def addresses(source):
    return [str(endpoint) for endpoint in parse_endpoints(source)[0]]


class Endpoints(unittest.TestCase):
    def test_the_forms_of_the_command_line(self):
        self.assertEqual(addresses(" a, b:1;http://c/\tgrpc://d:2\n[::1] [::1]:3,dns:///e:4 unix:/x unix:///y a"),
                         ["a:7420", "b:1", "c:7420", "d:2", "[::1]:7420", "[::1]:3", "e:4", "unix:/x", "unix:/y"])
        self.assertEqual(addresses(["a,b", "unix:/a b"]), ["a:7420", "b:7420", "unix:/a b"])
        self.assertEqual([parse_endpoints(text)[1] for text in ("a", "a,https://b")], [False, True])

    def test_an_error_names_the_endpoint(self):
        for text in ("a:0", "a:65536", "a:", ":1", "[::1", "::1", "a/b", "u@a", "ftp://a", "unix:", "a:١"):
            with self.assertRaises(InvalidArgument, msg=text) as caught:
                parse_endpoints(text)
            self.assertIn(text, str(caught.exception))
        self.assertRaisesRegex(InvalidArgument, "empty", parse_endpoints, " ,")

    def test_random_text_is_rejected_or_survives_a_round_trip(self):
        generator, accepted = random.Random(1), 0
        pieces = ["a", "1", "7420", ":", "[", "]", "::1", "/", ",", " ", "\r\n", "http://", "unix:", "é", "\0", "@"]
        for _ in range(5000):
            try:
                parsed = addresses("".join(generator.choices(pieces, k=generator.randint(1, 6))))
            except InvalidArgument:
                continue
            accepted += 1
            self.assertEqual(addresses(parsed), parsed)
            self.assertNotRegex("".join(parsed), r"[\s\0]")
        self.assertGreater(accepted, 200)

    def test_failover_moves_one_step_and_avoids_a_failed_leader(self):
        a, b, c = endpoints = parse_endpoints("a b c")[0]
        failover = Failover(endpoints, "listed")
        failover.record_failure(a, 0)
        failover.record_failure(a, 0)
        self.assertEqual(failover.current, b)
        for leader, time, expected in (("a:7420", 29, b), ("other:1", 29, b), ("c:7420", 29, c), ("a:7420", 30, a)):
            for _ in range(16):
                failover.record_response(b, leader, time)
            self.assertEqual(failover.current, expected)


class Events(unittest.TestCase):
    def test_fields_comments_and_an_incomplete_event(self):
        self.assertEqual(EventParser().feed(b":\n\nevent: a\ndata: 1\ndata:2\nid: 7\nx: y\n\ndata: 3\n\ndata: 4\n"),
                         [Event("a", "1\n2", "7"), Event("message", "3", "")])

    def test_an_endless_event_is_an_error(self):
        for piece in (b"x" * (MAX_EVENT_BYTES + 1), (b"data: " + b"x" * 1024 + b"\n") * 1024):
            self.assertRaises(ValueError, EventParser().feed, piece)

    def test_random_input_gives_the_same_events_wherever_it_is_split(self):
        generator, found = random.Random(2), 0
        pieces = [b"data", b"data: ", b"id:", b"event: ", b":", b"\n", b"\n\n", b"\r", b"\r\n", "é".encode(), b"\xff"]
        for _ in range(2000):
            stream = b"".join(generator.choices(pieces, k=30))
            cuts = sorted(generator.choices(range(len(stream)), k=10))
            parser = EventParser()
            split = [event for a, b in zip([0, *cuts], [*cuts, None]) for event in parser.feed(stream[a:b])]
            self.assertEqual(split, EventParser().feed(stream), stream)
            found += len(split)
        self.assertGreater(found, 200)


class Durations(unittest.TestCase):
    def test_formats(self):
        self.assertEqual([format_duration(value) for value in (0, 30, 1.5, 1e-5)], ["0s", "30s", "1.5s", "0.00001s"])
        self.assertEqual(to_seconds(datetime.timedelta(minutes=1), "ttl"), 60)

    def test_invalid_values(self):
        for value in (-1, 0, math.nan, math.inf, "10", True, None):
            self.assertRaisesRegex(InvalidArgument, "ttl must be", to_seconds, value, "ttl", allow_zero=False)


class TokenFiles(unittest.TestCase):
    def test_the_first_token_is_read_as_by_the_command_line(self):
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder, "token")
            self.assertRaisesRegex(InvalidArgument, "cannot read", read_token_file, path)
            path.write_bytes(b"\xef\xbb\xbf# comment\r\n\r\n####\r\n \t#old\r\n fir#st\t # ops\r\nsecond\r\n")
            self.assertEqual(read_token_file(path), "fir#st")
            path.write_bytes(b"# comment\n")
            self.assertRaisesRegex(InvalidArgument, "no token", read_token_file, path)
