"""Gives the server of a test the large fencing tokens that a production server has."""

import time

from lib import harness
from lib.wall_clock import WallClockShim

LARGEST = 2**53 - 1
# Each of these is the first number that some representation gets wrong: a signed and an unsigned 32-bit integer, and
# "%.14g", which also sorts before its predecessor as text. The last one needs every bit of a double.
BOUNDARIES = (2**31, 2**32, 10**14, LARGEST)
# The tokens above this have 16 digits, and there are enough of them for any test.
FLOOR = LARGEST - 10**9
# This is in 2020, before the clock adds anything to a floor.
EARLY_TIME = 1_600_000_000


def raise_floor(case: harness.TestCase, server: harness.Server, floor: int = FLOOR, *options: str) -> None:
    """Restarts the server, whose next token is then `floor` + 1. `options` are those of an admin."""
    server.stop()
    env: dict[str, str] = {}
    if floor < FLOOR:
        # The floor is never below the clock, or the time of the log's last entry, so both are set back.
        clock, own_env = WallClockShim(case), server.env
        clock.shift(EARLY_TIME - int(time.time()))
        server.env = env = {**(own_env or {}), **clock.env}
        server.start()
        server.stop()
        server.env = own_env
    done = harness.run("recover", server.data_dir, "--token-floor", str(floor), "-o", "json", env=env)
    assert done.code == 0 and done.json["token_floor"] == str(floor), done
    server.start()
    server.json("namespace", "unblock", "--all", "--reason", "the test has no old holders", *options)
