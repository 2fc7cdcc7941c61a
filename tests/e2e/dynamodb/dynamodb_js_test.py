"""Tests `holdfast-dynamodb` with the unmodified AWS SDK for JavaScript."""

import os
import subprocess

from lib import dynamodb
from lib import harness
from lib import node

HERE = os.path.dirname(os.path.abspath(__file__))


class JavaScript(harness.TestCase):
    def test_client(self):
        folder = node.install(os.path.join(HERE, "dynamodb_js"))
        server = dynamodb.Server("--memory")
        self.addCleanup(server.kill)
        done = subprocess.run(
            ["node", os.path.join(folder, "client.mjs"), server.url], text=True,
            env={**os.environ, **dynamodb.client_environment(self.folder)}, stdin=subprocess.DEVNULL,
            capture_output=True, timeout=120, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, "all as expected\n"), done.stderr)


if __name__ == "__main__":
    harness.main()
