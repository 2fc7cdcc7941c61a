"""Connects network bridges as a wide-area network does: with a delay, a bandwidth and cuts.

The kernel's netem is not available everywhere, so a child process carries the Ethernet frames between TAP devices. TCP
and TLS handshakes therefore take their real round trips, and a cut loses packets without ending a connection.
"""

import collections
import contextlib
import fcntl
import heapq
import itertools
import json
import os
import select
import struct
import subprocess
import sys
import time

TUNSETIFF, IFF_TAP_WITHOUT_HEADER = 0x400454CA, 0x1002
QUEUE_SECONDS = 0.25  # A link drops what would wait longer, as a router's buffer does.


class Relay:
    """Runs in the child. Each line of its input changes its settings, and is confirmed with an empty line."""

    def __init__(self) -> None:
        self.taps: dict[str, int] = {}
        self.delay, self.bytes_per_second = 0.0, float("inf")
        self.cuts: set[tuple[str, str]] = set()
        self._sites_by_address: dict[bytes, str] = {}
        self._busy_until: dict[tuple[str, str], float] = collections.defaultdict(float)
        self._in_flight: list[tuple[float, int, str, bytes]] = []
        self._order = itertools.count()

    def configure(self, line: bytes) -> None:
        settings = json.loads(line)
        for site in set(settings["sites"]) - set(self.taps):
            self.taps[site] = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
            fcntl.ioctl(self.taps[site], TUNSETIFF, struct.pack("16sH", f"{site}-wan".encode(), IFF_TAP_WITHOUT_HEADER))
        self.delay, self.bytes_per_second = settings["round_trip"] / 2, settings["bits_per_second"] / 8
        self.cuts = {(source, target) for source, target in settings["cuts"]}
        os.write(1, b"\n")

    def accept(self, source: str, frame: bytes, now: float) -> None:
        self._sites_by_address[frame[6:12]] = source
        known = self._sites_by_address.get(frame[:6])
        for target in [known] if known else self.taps:
            sent = max(now, self._busy_until[source, target]) + len(frame) / self.bytes_per_second
            if target != source and (source, target) not in self.cuts and sent - now < QUEUE_SECONDS:
                self._busy_until[source, target] = sent
                heapq.heappush(self._in_flight, (sent + self.delay, next(self._order), target, frame))

    def run(self) -> None:
        while True:
            wait = max(0.0, self._in_flight[0][0] - time.monotonic()) if self._in_flight else None
            ready = select.select([0, *self.taps.values()], [], [], wait)[0]
            now = time.monotonic()
            for site, tap in self.taps.items():
                if tap in ready:
                    self.accept(site, os.read(tap, 1 << 16), now)
            while self._in_flight and self._in_flight[0][0] <= now:
                _, _, target, frame = heapq.heappop(self._in_flight)
                with contextlib.suppress(OSError):  # The device of a new site is not up yet.
                    os.write(self.taps[target], frame)
            if 0 in ready:
                if not (line := os.read(0, 1 << 16)):
                    return
                self.configure(line)


class Wan:
    """Each site is a bridge of that name. The first one exists already."""

    def __init__(self, first_site: str, round_trip: float) -> None:
        self.sites: list[str] = []
        self._cuts: list[tuple[str, str]] = []
        self._settings = {"round_trip": round_trip, "bits_per_second": 1e9}
        self._relay = subprocess.Popen([sys.executable, __file__], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._connect(first_site)

    def set(self, **settings: float) -> None:
        """Changes round_trip, in seconds, or the bits_per_second between two sites."""
        self._settings.update(settings)
        assert self._relay.stdin is not None and self._relay.stdout is not None
        self._relay.stdin.write(json.dumps({**self._settings, "sites": self.sites, "cuts": self._cuts}).encode())
        self._relay.stdin.flush()
        assert self._relay.stdout.readline(), "the relay has ended; it needs /dev/net/tun"

    def _connect(self, site: str) -> None:
        self.sites.append(site)
        self.set()
        subprocess.run(["ip", "link", "set", f"{site}-wan", "master", site, "up"], check=True)

    def add(self, site: str) -> None:
        if site not in self.sites:
            subprocess.run(["ip", "link", "add", site, "up", "type", "bridge"], check=True)
            self._connect(site)

    def cut(self, site: str, inbound: bool = True, outbound: bool = True) -> None:
        for other in self.sites:
            self._cuts += [(other, site)] * inbound + [(site, other)] * outbound
        self.set()

    def heal(self) -> None:
        self._cuts.clear()
        self.set()

    def close(self) -> None:
        self._relay.communicate()
        for site in self.sites[1:]:
            subprocess.run(["ip", "link", "delete", site], check=True)


if __name__ == "__main__":
    Relay().run()
