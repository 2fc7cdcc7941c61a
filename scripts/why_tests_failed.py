#!/usr/bin/env python3
"""A few lines for each failed test, for the end of a long log, which is often all that one gets to see.

Usage: why_tests_failed.py FILE, which `ctest --output-junit` has written.
"""

import re
import sys
import xml.etree.ElementTree

LINES_MAX = 12
WIDTH = 200
# Of unittest: the case, its frames in test files, the exception. Of GoogleTest and sanitizers: the place.
TELLING = re.compile(r'^(FAIL|ERROR): |^ +File ".*_test\.py", line|^[\w.]*(Error|Expired)\b|: Failure$|^SUMMARY: ')


def reasons(output: str) -> list[str]:
    """The lines that name a failure, and what it said last; without such, the end of the output."""
    lines = [line for line in output.splitlines() if line.strip("-= ")]
    telling = [line for line in lines if TELLING.search(line)]
    last = [line for line in lines[-4:] if line not in telling]
    return telling[:LINES_MAX - len(last)] + last if telling else lines[-LINES_MAX:]


def main(path: str) -> None:
    for case in xml.etree.ElementTree.parse(path).iter("testcase"):
        if case.get("status") == "fail":
            print(f"-- {case.get('name')}, after {case.get('time')} s")
            for line in reasons(case.findtext("system-out", "")):
                print("  ", line.strip()[:WIDTH])


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
