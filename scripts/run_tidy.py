#!/usr/bin/env python3
"""Runs clang-tidy on the files that are new since a release, unless they have passed as they are.

Sources that the build folder compiles together (HOLDFAST_UNITY) are looked at together as well, which
takes a third of the time: most of it goes into the headers that they share.

A file that passed leaves a stamp in build/tidy-cache. Its name is a hash of the file, of
everything of ours that it includes, of .clang-tidy and of the compile command.
"""

import argparse
import concurrent.futures
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
import time
from typing import NamedTuple

import changes

CACHE = os.path.join("build", "tidy-cache")
# The static analyzer and the bugprone checks walk all of a big header too, and cost 10 s to minutes
# for each file that includes one. Logic lives in files that do not; these get the quick checks.
HEAVY = re.compile(rb'^\s*#\s*include\s*[<"](grpc|boost/|CLI/|toml|nlohmann|spdlog|benchmark/|'
                   rb'[^">]*\.pb\.h)', re.M)
NOT_IN_HEAVY_FILES = "-clang-analyzer-*,-bugprone-*,bugprone-use-after-move"
NOT_IN_TESTS = NOT_IN_HEAVY_FILES + ",-cppcoreguidelines-*,-performance-*"
INCLUDE = re.compile(rb'^\s*#\s*include\s*[<"]([^">]+)[">]', re.M)


class Source(NamedTuple):
    path: str
    members: set[str]  # with all that it includes of ours
    stamp: str


class Group(NamedTuple):
    """Sources that one clang-tidy looks at."""
    command: str  # that compiles them
    checks: str
    sources: list[Source]


def read(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()


def closure(path: str, seen: set[str]) -> set[str]:
    """The file and all files of the repository that it includes, directly or not."""
    if path in seen or not os.path.isfile(path):
        return seen
    seen.add(path)
    for target in INCLUDE.findall(read(path)):
        for root in ("src", "."):
            closure(os.path.normpath(os.path.join(root, target.decode())), seen)
    return seen


def stamp_of(path: str, members: set[str], command: str) -> str:
    digest = hashlib.sha256(read(".clang-tidy") + path.encode() + command.encode())
    for member in sorted(members):
        digest.update(member.encode() + b"\0" + hashlib.sha256(read(member)).digest())
    return os.path.join(CACHE, digest.hexdigest()[:32])


def checks_for(path: str, members: set[str]) -> str:
    if path.startswith("tests/") or path.endswith("_test.cc"):
        return NOT_IN_TESTS
    if any(HEAVY.search(read(member)) for member in members):
        return NOT_IN_HEAVY_FILES
    return "-bugprone-suspicious-include"  # of the file that includes the group


def flags_of(command: str) -> list[str]:
    """What a compiler is told, without its own name, what it reads and what it writes."""
    words = shlex.split(command)
    first = next(at for at, word in enumerate(words) if re.search(r"(^|/)(c|g|clang)\+\+[\d.-]*$", word))
    words = words[first + 1:]
    del words[words.index("-o"):words.index("-o") + 2]
    del words[words.index("-c"):words.index("-c") + 2]
    return words


def groups_in(build: str) -> tuple[list[Group], dict[str, set[str]]]:
    """All tracked sources that the build folder compiles, and what each includes."""
    groups: dict[tuple[str, str], Group] = {}
    known: dict[str, set[str]] = {}
    tracked = set(changes.git("ls-files", "*.cc").split())
    for entry in json.loads(read(os.path.join(build, "compile_commands.json"))):
        together = "/Unity/" in entry["file"]
        files = ([name.decode() for name in INCLUDE.findall(read(entry["file"]))] if together
                 else [os.path.join(entry["directory"], entry["file"])])
        for path in map(os.path.relpath, files):
            if path in tracked and path not in known:
                known[path] = closure(path, set())
                checks = checks_for(path, known[path])
                flags = shlex.join(flags_of(entry["command"]))
                stamp = stamp_of(path, known[path], flags.replace(os.getcwd(), ""))
                group = groups.setdefault((entry["file"], checks), Group(flags, checks, []))
                group.sources.append(Source(path, known[path], stamp))
    return list(groups.values()), known


def files_to_lint(released: str, newest: int | None) -> list[str]:
    """The C++ files that are new since a release, or only those of them that changed last."""
    if not changes.is_known(released):
        print(f"clang-tidy: this clone has no commit {released}, so every file counts as new")
        return changes.git("ls-files", "*.cc", "*.h").split()[:newest]
    new = set(changes.new_files_since(released, "*.cc", "*.h"))
    latest_first = (changes.git("diff", "--name-only", "HEAD")
                    + changes.git("log", "--name-only", "--format=", f"{released}..HEAD")).split()
    return [path for path in dict.fromkeys(latest_first + sorted(new)) if path in new][:newest]


def sources_for(files: list[str], known: dict[str, set[str]]) -> set[str]:
    """The sources among the files, and for each header that none of them includes one that does."""
    wanted = {path for path in files if path in known}
    seen = set().union(*(known[path] for path in wanted))
    for header in sorted(files):
        users = [path for path in sorted(known) if header in known[path]]
        if users and header not in seen:
            wanted.add(users[0])
            seen |= known[users[0]]
    return wanted


def check(group: Group) -> tuple[bool, str, float]:
    begin = time.monotonic()
    name = hashlib.sha256("".join(source.stamp for source in group.sources).encode()).hexdigest()[:16]
    # The static analyzer looks into included sources only below a file of such a name.
    path = os.path.join(CACHE, name, "UnifiedSource.cc")
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as file:
        file.writelines(f'#include "{os.path.abspath(source.path)}"\n' for source in group.sources)
    command = ["clang-tidy-22", "--quiet", "--checks=" + group.checks, path, "--",
               *shlex.split(group.command)]
    result = subprocess.run(command, check=False, capture_output=True, text=True)
    findings = result.stdout if result.stdout.strip() else result.stderr
    return result.returncode == 0, findings, time.monotonic() - begin


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--build", default="build/lint", help="folder of compile_commands.json")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--since", metavar="COMMIT", required=True, help="files that existed then are left out")
    parser.add_argument("--newest", type=int, metavar="N", help="only the N files that changed last")
    parser.add_argument("--part", type=int, nargs=2, metavar=("I", "N"), help="only the I-th of N parts")
    parser.add_argument("files", nargs="*", help="only these (default: every new file)")
    options = parser.parse_args()

    groups, known = groups_in(options.build)
    wanted = sources_for(options.files or files_to_lint(options.since, options.newest), known)
    if options.part:
        groups = groups[options.part[0] - 1::options.part[1]]
    work = []
    for group in groups:
        sources = [source for source in group.sources
                   if source.path in wanted and not os.path.exists(source.stamp)]
        if sources:
            work.append(group._replace(sources=sources))
    count = sum(len(group.sources) for group in work)
    print(f"clang-tidy: {count} of {len(wanted)} files to check, in {len(work)} groups", flush=True)

    failed = 0
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        running = {pool.submit(check, group): group for group in work}
        for done, future in enumerate(concurrent.futures.as_completed(running), 1):
            sources = running[future].sources
            passed, findings, seconds = future.result()
            paths = " ".join(source.path for source in sources)
            print(f"[{done}/{len(work)}] {seconds:.1f} s {paths}", flush=True)
            if passed:
                for source in sources:
                    open(source.stamp, "w", encoding="utf-8").close()
            else:
                failed += 1
                print(findings, flush=True)
    if failed:
        print(f"clang-tidy: {failed} groups failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
