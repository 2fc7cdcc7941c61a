"""Tests `holdfast-dynamodb` with the unmodified AWS SDK for JavaScript, ElectroDB and Dynamoose."""

import os
import subprocess

from lib import dynamodb
from lib import harness
from lib import node

HERE = os.path.dirname(os.path.abspath(__file__))


class JavaScript(harness.TestCase):
    def assert_passes(self, program, *words):
        folder = node.install(os.path.join(HERE, "dynamodb_js"))
        server = dynamodb.Server("--memory")
        self.addCleanup(server.kill)
        done = subprocess.run(
            ["node", os.path.join(folder, program), server.url, *words], text=True,
            env={**os.environ, **dynamodb.client_environment(self.folder)}, stdin=subprocess.DEVNULL,
            capture_output=True, timeout=120, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, "all as expected\n"), done.stderr)

    def test_client(self):
        self.assert_passes("client.mjs")

    def test_every_operation_is_implemented_or_listed_as_unsupported(self):
        self.assert_passes("operations.mjs", os.path.join(harness.REPOSITORY, "docs/reference/dynamodb.md"))

    def test_streams(self):
        self.assert_passes("streams.mjs")

    def test_streams_from_a_timestamp(self):
        self.assert_passes("streams_timestamp.mjs")

    def test_multi_attribute_keys(self):
        self.assert_passes("multi_attribute_keys.mjs")

    def test_electrodb(self):
        self.assert_passes("electrodb.mjs")

    def test_dynamoose(self):
        self.assert_passes("dynamoose.mjs")


if __name__ == "__main__":
    harness.main()
