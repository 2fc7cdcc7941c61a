"""Tests the workers of examples/redis with their real libraries."""

import os
import subprocess

from lib import harness
from lib import large_tokens
from lib import node
from guard.guard_stores import ROOT, PostgreSql, Redis, call

EXAMPLES = ROOT / "examples/redis"
PROMPT = "locked; enter the new state:\n"


class Workers(harness.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.redis, cls.database = Redis(cls), PostgreSql(cls)
        cls.database.install()
        cls.sql = cls.enterClassContext(cls.database.connect())

    def setUp(self):
        super().setUp()
        self.port = harness.free_port()
        self.holdfast = self.server("--resp", f"127.0.0.1:{self.port}")
        large_tokens.raise_floor(self, self.holdfast)
        self.sql("DROP TABLE IF EXISTS orders", "DELETE FROM holdfast.fences",
                 "CREATE TABLE orders (id int PRIMARY KEY, state text)", "INSERT INTO orders VALUES (17, 'new')")

    def urls(self, port):
        return {"REDIS_URL": f"redis://127.0.0.1:{port}", "DATABASE_URL": self.database.url}

    def assert_writes(self, worker, port, state):
        self.assertEqual(call(*worker, stdin=state + "\n", env=self.urls(port)), PROMPT + "written")
        self.assertEqual(self.sql("SELECT state FROM orders"), state)

    def assert_workers(self, program, folder, suffix, lock="orders/17"):
        plain, guarded = ([program, os.path.join(folder, name + suffix)] for name in ("worker", "guarded"))
        self.assert_writes(plain, self.redis.port, "under Redis")
        self.assert_writes(plain, self.port, "under Holdfast")

        self.sql("SELECT holdfast.guard('orders', 'orders/{id}')")
        late = self.enterContext(subprocess.Popen(guarded, env=os.environ | self.urls(self.port), text=True,
                                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                  stderr=subprocess.STDOUT))
        self.addCleanup(late.kill)
        self.assertEqual(late.stdout.readline(), PROMPT)
        self.holdfast.run("break", lock, "--now", "--unsafe", "--reason", "paused")  # It may have expired already.
        self.assert_writes(guarded, self.port, "paid")
        output, _ = late.communicate("late\n", timeout=harness.DEADLINE)
        highest = self.sql("SELECT token FROM holdfast.fences")
        self.assertGreater(int(highest), large_tokens.FLOOR)
        self.assertRegex(output, rf"FENCE_STALE: token \d+ of orders/17 is below {highest}\b")
        self.assertNotEqual(late.returncode, 0)
        self.assertEqual(self.sql("SELECT state FROM orders"), "paid")

    def test_python(self):
        self.assert_workers("/usr/bin/python3", EXAMPLES, ".py")

    def test_node(self):
        self.assert_workers("node", node.install(EXAMPLES), ".mjs")

    def test_laravel(self):
        self.assert_workers("php", EXAMPLES, ".php", lock="shop_database_shop_cache:orders/17")


if __name__ == "__main__":
    harness.main()
