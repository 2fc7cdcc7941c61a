"""Tests the parser of HTTP responses, with `http.client` as the oracle for seeded random input."""

import http.client
import io
import random
import unittest
from unittest import mock

from holdfast._http import MAX_BODY_BYTES, MAX_HEAD_BYTES, ResponseParser

OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"


def parse(*pieces):
    """Returns the status, the headers, the body and `will_close`. The connection ends after the pieces."""
    parser = ResponseParser()
    for piece in [*filter(None, pieces), b""]:
        if not parser.is_complete:
            parser.feed(piece)
    assert parser.is_complete
    return parser.head.status, parser.head.headers, bytes(parser.body), parser.head.will_close


def parse_with_oracle(message):
    response = http.client.HTTPResponse(mock.Mock(makefile=lambda mode: io.BytesIO(message)))
    response.begin()
    headers = {name.lower(): ", ".join(value.strip(" \t") for value in response.headers.get_all(name))
               for name in response.headers}
    return response.status, headers, response.read(), response.will_close


def split(generator, message):
    cuts = sorted(generator.choices(range(len(message) + 1), k=generator.choice([0, 1, 5, 100])))
    return [message[start:end] for start, end in zip([0, *cuts], [*cuts, None])]


def random_response(generator):
    end, status = generator.choice([b"\r\n", b"\r\n", b"\n"]), generator.choice([200, 200, 204, 304, 429, 502])
    body = b"".join(generator.choices([b"{}", b"\r\n", b"\n", b"0", b"\xff", b"HTTP/1.1 "], k=generator.randrange(30)))
    headers = generator.choices([b"A: b", b"a:c", b"Empty:", b"Retry-After: \t7 ", b"Text: \xe9: x"], k=3)
    headers += generator.choice([[], [b"Connection: close"], [b"connection: Keep-Alive"], [b"Connection: a, Close"]])
    framing = generator.choice(["length", "chunked", "close"])
    if status in (204, 304):
        body = b""
    elif framing == "length":
        headers.append(b"content-LENGTH: %d" % len(body))
    elif framing == "chunked":
        headers += [b"Transfer-Encoding: Chunked", *generator.choice([[], [b"Content-Length: 1"]])]
        sizes = [b"%x", b"%X", b"00%x", b"%x;name=value"]
        body = b"".join(generator.choice(sizes) % len(chunk) + b"\r\n" + chunk + b"\r\n"
                        for chunk in split(generator, body) if chunk)
        body += b"0\r\n" + generator.choice([b"", b"Trailer: 1\r\n"]) + b"\r\n"
    generator.shuffle(headers)
    first = b"HTTP/1.%d %d%s" % (generator.randrange(2), status, generator.choice([b"", b" ", b" Some Reason"]))
    interim = b"HTTP/1.1 100 Continue\r\nA: interim\r\n\r\n" * generator.choice([0, 0, 2])
    return interim + end.join([first, *headers, b"", body])


class Responses(unittest.TestCase):
    def test_valid_responses_are_read_as_by_the_oracle_wherever_they_are_split(self):
        generator = random.Random(3)
        for _ in range(500):
            message = random_response(generator)
            self.assertEqual(parse(*split(generator, message)), parse_with_oracle(message), message)

    def test_damaged_responses_give_one_result_or_a_value_error_wherever_they_are_split(self):
        def outcome(pieces):
            try:
                return parse(*pieces)
            except ValueError:
                return None

        generator, rejected = random.Random(4), 0
        for _ in range(1000):
            message = bytearray(random_response(generator))
            start = generator.randrange(len(message))
            message[start:start + generator.choice([0, 1, 1000])] = generator.choice(
                [b"", b"\n", b"\r", b" ", b":", b"-", b"f", b"9" * 30, b"\0", b"\xb2"])
            whole = outcome([bytes(message)])
            self.assertEqual(outcome(split(generator, bytes(message))), whole, message)
            rejected += whole is None
        self.assertTrue(200 < rejected < 800, rejected)

    def test_other_interim_responses_and_folded_headers(self):
        self.assertEqual(parse(b"HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n" + OK + b"A: b\r\n\tc\r\n\r\nbody"),
                         (200, {"a": "b c"}, b"body", True))

    def test_an_ambiguous_or_incomplete_body_is_an_error(self):
        for message in (b"", OK, b"SSH-2.0\r\n\r\n", OK + b"Content-Length: 3\r\n\r\nab", CHUNKED + b"1\r\na\r\n",
                        OK + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\nab", OK + b"Content-Length: -1\r\n\r\n",
                        OK + b"Transfer-Encoding: gzip\r\n\r\n", CHUNKED + b"1\r\nab\r\n0\r\n\r\n",
                        CHUNKED + b"0x1\r\na\r\n0\r\n\r\n"):
            with self.assertRaises(ValueError, msg=message):
                parse(message)

    def test_input_past_a_limit_is_refused_before_it_ends(self):
        for message in (OK + b"A: " + b"x" * MAX_HEAD_BYTES, b"HTTP/1.1 100 Continue\r\n\r\n" * 4000,
                        OK + b"Content-Length: %d\r\n\r\n" % (MAX_BODY_BYTES + 1),
                        OK + b"\r\n" + b"x" * (MAX_BODY_BYTES + 1), CHUNKED + b"%x\r\n" % (MAX_BODY_BYTES + 1),
                        CHUNKED + b"1;" + b"x" * MAX_HEAD_BYTES, CHUNKED + b"0\r\n" + b"A: b\r\n" * 20000,
                        CHUNKED + (b"100000\r\n" + b"x" * 0x100000 + b"\r\n") * 5):
            self.assertRaisesRegex(ValueError, "too long|invalid size", ResponseParser().feed, message)

    def test_a_stream_whose_reader_takes_the_body_has_no_limit(self):
        parser, received = ResponseParser(), 0
        parser.feed(CHUNKED)
        for _ in range(5):
            parser.feed(b"100000\r\n" + b"x" * 0x100000 + b"\r\n")
            received += len(parser.body)
            parser.body.clear()
        self.assertEqual((received, parser.is_complete), (5 * 0x100000, False))
