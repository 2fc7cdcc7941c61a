#!/usr/bin/env python3
"""flake8 over the Python files that are new since a commit, and mypy over those that are no tests.

Usage: check_python.py COMMIT. In a clone without that commit, every file is searched for real mistakes.
"""

import subprocess
import sys

import changes


# clients/python/check gives these to mypy, with the oldest Python that the library supports.
CLIENT_LIBRARY = ("clients/", "examples/python/", "bench/clients/")


def is_test(path: str) -> bool:
    return path.startswith("tests/") or path.endswith("_test.py")


def main(commit: str) -> int:
    rules: list[str] = []
    if changes.is_known(commit):
        files = changes.new_files_since(commit, "*.py")
        typed = [path for path in files if not is_test(path) and not path.startswith(CLIENT_LIBRARY)]
    else:
        print(f"python: this clone has no commit {commit}, so nobody knows what is new: "
              "flake8 looks for real mistakes in every file, mypy at none")
        files, typed = changes.git("ls-files", "*.py").split(), []
        rules = ["--select=E9,F"]  # the layout of older files is left alone
    print(f"python: flake8 looks at {len(files)} files, mypy at {len(typed)}", flush=True)
    failed = False
    if files:
        failed |= subprocess.run(["flake8", *rules, *files], check=False).returncode != 0
    if typed:
        failed |= subprocess.run(["mypy", "--strict", *typed], check=False).returncode != 0
    return int(failed)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(sys.argv[1]))
