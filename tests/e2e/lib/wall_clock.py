"""A wrong wall clock for the programs of a test."""

import os
import struct
import subprocess

from lib import harness


class WallClockShim:
    """Moves the wall clock of the programs that were started with `env`."""

    def __init__(self, case: harness.TestCase) -> None:
        shim, self.file = case.path("shim.so"), case.path("shift")
        source = os.path.join(harness.REPOSITORY, "tests", "e2e", "locks", "wall_clock_shim.c")
        subprocess.run(["cc", "-shared", "-fPIC", "-O1", "-o", shim, source, "-ldl"], check=True)
        with open(self.file, "wb") as file:
            file.write(struct.pack("q", 0))
        self.env = {"LD_PRELOAD": shim, "WALL_CLOCK_SHIFT_FILE": self.file}

    def shift(self, seconds: int) -> None:
        with open(self.file, "r+b", buffering=0) as file:
            file.write(struct.pack("q", seconds))
