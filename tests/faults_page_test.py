#!/usr/bin/env python3
"""Every test that docs/reference/faults.md names exists, and the page names every test of the faults files."""

import ast
import glob
import os
import re
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
PAGE = os.path.join(ROOT, "docs/reference/faults.md")
E2E = os.path.join(ROOT, "tests", "e2e")
NAME = re.compile(r"(?:(\w+) )?(\w+)\.(\w+)|scenario ([\w-]+)")
TEST_LIST = re.compile(r"<summary>Tests</summary>\n\n```text\n(.*?)```", re.S)
NAMES_MIN = 50


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def tests_of(file):
    """CLASS.test of a file of end-to-end tests."""
    return {f"{group.name}.{member.name}"
            for group in ast.parse(read(os.path.join(E2E, file))).body if isinstance(group, ast.ClassDef)
            for member in group.body
            if isinstance(member, ast.FunctionDef) and member.name.startswith("test_")}


def cpp_tests():
    found = set()
    for top in ("src", "tests"):
        for folder, _, files in os.walk(os.path.join(ROOT, top)):
            for name in files:
                if name.endswith("_test.cc"):
                    found.update(re.findall(r"^TEST(?:_F|_P)?\(\s*(\w+),\s*(\w+)\)",
                                            read(os.path.join(folder, name)), re.M))
    return {f"{suite}.{test}" for suite, test in found}


def faults_of(page):
    """Yields the title of each fault, and the lines of its list of tests."""
    for section in page.split("\n### ")[1:]:
        yield section.partition("\n")[0], "".join(TEST_LIST.findall(section)).splitlines()


def main():
    errors, named, known_cpp = [], set(), cpp_tests()
    for title, names in faults_of(read(PAGE)):
        found = [NAME.fullmatch(name) for name in names]
        if not found or not all(found):
            errors.append(f"no valid list of tests in the section: {title}")
        for match in filter(None, found):
            file, group, test, scenario = match.groups()
            named.add(match.group(0))
            if scenario:
                exists = os.path.isfile(os.path.join(ROOT, "tests", "scenario", scenario + ".txt"))
            elif file:
                paths = glob.glob(os.path.join(E2E, "*", f"{file}_test.py"))
                exists = any(f"{group}.{test}" in tests_of(path) for path in paths)
            else:
                exists = f"{group}.{test}" in known_cpp
            if not exists:
                errors.append(f"there is no test {match.group(0)}")
    for file in ("faults", "faults_restart", "clock", "cluster_trim", "cluster_faults_etcd",
                 "cluster_faults_links", "cluster_faults_locks", "cluster_faults_nodes"):
        (path,) = glob.glob(os.path.join(E2E, "*", f"{file}_test.py"))
        for test in sorted(tests_of(path)):
            if f"{file} {test}" not in named:
                errors.append(f"`{file} {test}` is not on the page")
    if len(named) < NAMES_MIN:
        errors.append(f"only {len(named)} tests are named")
    for error in errors:
        print(f"docs/reference/faults.md: {error}")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
