"""The fencing tokens with which a production set-up starts."""

import datetime
import time
import unittest

EPOCH = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC).timestamp()


def token_of_clock(seconds_ahead: float = 0) -> int:
    return int((time.time() + seconds_ahead - EPOCH) * 10**6)


def assert_from_clock(case: unittest.TestCase, token: int | str) -> None:
    """Checks a token of a log that the running test has begun."""
    case.assertTrue(token_of_clock(-3600) < int(token) < token_of_clock(60), f"token {token} is not from the clock")
