#!/usr/bin/env python3
"""What why_tests_failed.py makes of a real run of ctest."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).with_name("why_tests_failed.py")
NOISY = """import unittest
class Start(unittest.TestCase):
    def test_it_listens(self):
        self.fail("the server ended:" + 500 * "\\ninfo \\x1b all is well" + "\\ncannot listen")
unittest.main()
"""
TESTS = f"""add_test(good "{sys.executable}" -c "print('Error: none')")
add_test(noisy "{sys.executable}" noisy_test.py)
add_test(terse "{sys.executable}" -c "exit('seed 7 has two holders')")
"""


class WhyTestsFailed(unittest.TestCase):
    def test_each_failure_has_its_case_its_line_and_its_last_words(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "noisy_test.py").write_text(NOISY)
        (folder / "CTestTestfile.cmake").write_text(TESTS)
        subprocess.run(["ctest", "--output-junit", "1.xml"], cwd=folder, check=False, capture_output=True)
        said = subprocess.run([sys.executable, SCRIPT, folder / "1.xml"], check=True, capture_output=True,
                              text=True).stdout
        for words in ("-- noisy", "FAIL: test_it_listens", 'noisy_test.py", line 4', "the server ended",
                      "cannot listen", "-- terse", "seed 7 has two holders"):
            self.assertIn(words, said)
        self.assertNotIn("good", said)
        self.assertLess(len(said.splitlines()), 16)


if __name__ == "__main__":
    unittest.main()
