"""Tests that a list can be paged to its end over every front, even past many names that nobody holds."""

import json
import urllib.parse
import urllib.request
from collections.abc import Callable

from lib import harness
from lib.resp import Resp

IDLE = 11_000  # a page looks at no more than 10,000 names
PIPELINED = 500


class LongList(harness.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.ports = [harness.free_port() for _ in range(2)]

    def setUp(self) -> None:
        super().setUp()
        resp, http = (f"127.0.0.1:{port}" for port in self.ports)
        self.holdfast = self.server("--resp", resp, "--http", http)
        self.http = http
        self.resp = harness.wait_until(lambda: self.connected(resp), "the RESP listener")
        self.addCleanup(self.resp.close)
        self.leave_idle_names()
        self.resp.outcome("HOLDFAST.ACQUIRE", "held/first", "TTL", "600000")
        self.resp.outcome("HOLDFAST.ACQUIRE", "z/last", "TTL", "600000")

    def connected(self, address: str) -> Resp | None:
        try:
            return Resp(address)
        except OSError:
            return None

    def leave_idle_names(self) -> None:
        """Acquires and releases many locks. Their names and histories stay for a while."""
        for start in range(0, IDLE, PIPELINED):
            names = [f"idle/{number:05}" for number in range(start, start + PIPELINED)]
            for name in names:
                self.resp.send("HOLDFAST.ACQUIRE", name)
            replies = [self.resp.reply() for _ in names]
            for name, reply in zip(names, replies):
                answer = dict(zip(reply[::2], reply[1::2]))
                self.resp.send("HOLDFAST.RELEASE", name, answer["lease_id"])
            for _ in names:
                self.resp.reply()

    def follow(self, page_after: Callable[[str], tuple[list[str], str]]) -> list[str]:
        names: list[str] = []
        after = ""
        for _ in range(100):
            page, after = page_after(after)
            names += page
            if not after:
                return names
        raise AssertionError(f"no end after {after}")

    def over_http(self, after: str) -> tuple[list[str], str]:
        query = urllib.parse.urlencode({"page_size": 10, "page_token": after})
        with urllib.request.urlopen(f"http://{self.http}/v1/locks/list?{query}", timeout=harness.DEADLINE) as reply:
            page = json.load(reply)
        return [item["resource"] for item in page["items"]], page["next_page_token"]

    def over_resp(self, after: str) -> tuple[list[str], str]:
        page = self.resp.outcome("HOLDFAST.LIST", "LIMIT", 10, *(["AFTER", after] if after else []))
        items = [item if isinstance(item, dict) else dict(zip(item[::2], item[1::2])) for item in page["items"]]
        return [item["name"] for item in items], page.get("next", "")

    def test_every_front_reaches_the_end(self) -> None:
        expected = ["held/first", "z/last"]
        self.assertEqual(self.follow(self.over_http), expected)
        self.assertEqual(self.follow(self.over_resp), expected)
        for limit in ([], ["--limit", "0"], ["--limit", "2"]):
            with self.subTest(limit=limit):
                answer = self.holdfast.json("list", *limit)
                self.assertEqual([item["resource"] for item in answer["resources"]], expected)


if __name__ == "__main__":
    harness.main()
