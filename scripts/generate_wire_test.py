#!/usr/bin/env python3
"""Tests that generate_wire.py follows changes of proto/, and that --check reports stale files."""

import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from generate_wire import ROOT


class GenerateWire(unittest.TestCase):
    def setUp(self):
        self.root = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        shutil.copytree(ROOT / "proto", self.root / "proto")

    def generate(self, *options, code=0):
        done = subprocess.run([sys.executable, ROOT / "scripts/generate_wire.py", *options, self.root],
                              capture_output=True, text=True, check=False)
        self.assertEqual(code, done.returncode, done)
        return done.stdout + done.stderr

    def edit_locks_proto(self, old, new):
        path = self.root / "proto/holdfast/v1/locks.proto"
        text = path.read_text(encoding="utf-8")
        self.assertIn(old, text)
        path.write_text(text.replace(old, new), encoding="utf-8")

    def test_a_new_field_reaches_every_file(self):
        self.generate()
        self.generate("--check")
        self.edit_locks_proto("message Grant {", "message Grant { optional uint64 shard_id = 99;")
        self.assertEqual(4, self.generate("--check", code=1).count("is out of date"))
        self.assertEqual(4, self.generate().count("wrote"))
        for name, text in (("clients/python/src/holdfast/_wire.py", "shard_id: str"),
                           ("clients/typescript/src/wire.ts", "shard_id?: string;"),
                           ("clients/go/internal/wire/wire.go", 'ShardID *uint64 `json:"shard_id,omitempty,string"`'),
                           ("docs/reference/holdfast.openapi.yaml", 'shard_id: {$ref: "#/components/schemas/Uint64"}')):
            self.assertIn(text, " ".join((self.root / name).read_text(encoding="utf-8").split()))

    def test_a_description_of_a_missing_field_is_an_error(self):
        self.edit_locks_proto("bool dry_run", "bool preview")
        self.assertIn("BreakRequest.dry_run", self.generate(code=1))


if __name__ == "__main__":
    unittest.main()
