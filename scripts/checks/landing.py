"""Reads and writes .ci/landing, from which CI knows where a change begins and whose turn it is in the rotation."""

import pathlib
import subprocess
from typing import NamedTuple

from changes import git

RECORD = pathlib.Path(".ci/landing")
HEAD = """\
# The number of the landing that is being prepared, and the last commit of the one before it.
# Before the first commit of a change, run: ./dev landed
"""


class Landing(NamedTuple):
    number: int
    base: str


def read() -> Landing:
    words = [word for line in RECORD.read_text("utf-8-sig").splitlines() for word in line.partition("#")[0].split()]
    if len(words) != 2 or not words[0].isdecimal():
        raise ValueError(f"{RECORD} must have one line with a number and a commit")
    return Landing(int(words[0]), words[1])


def is_ancestor(earlier: str, later: str) -> bool:
    return subprocess.run(["git", "merge-base", "--is-ancestor", earlier, later], check=False,
                          capture_output=True).returncode == 0


def record(landed: str) -> Landing:
    """Begins the landing that follows the commit `landed`. Repeating it changes nothing."""
    if not is_ancestor(landed, "HEAD"):
        raise ValueError(f"{landed} is not a commit of this branch")
    landing, base = read(), git("rev-parse", landed + "^{commit}").strip()
    if base != landing.base:
        landing = Landing(landing.number + 1, base)
        RECORD.write_text(f"{HEAD}{landing.number} {landing.base}\n", "utf-8")
    return landing


def changed_files(landing: Landing) -> list[str]:
    """Includes uncommitted changes, and both paths of a file that moved. Without the base, every file counts."""
    words = ["diff", "--name-only", "--no-renames", landing.base] if is_ancestor(landing.base, "HEAD") else ["ls-files"]
    return [path for path in git(*words, "-z").split("\0") if path and path != str(RECORD)]


def describe(landing: Landing) -> str:
    if not is_ancestor(landing.base, "HEAD"):
        return f"Landing {landing.number}: {landing.base} is not in this history, so every file counts as changed."
    commits = git("rev-list", "--count", f"{landing.base}..HEAD").strip()
    base = git("log", "-1", "--format=%h of %cs", landing.base).strip()
    return f"Landing {landing.number} has {commits} commits since {base}."


def reminder(landing: Landing) -> str:
    """Returns a warning if this clone has commits of its own, and began at a later commit than the record names."""
    visited = git("reflog", "--format=%H", "HEAD").split()
    if not visited or visited[-1] == git("rev-parse", "HEAD").strip() or is_ancestor(visited[-1], landing.base):
        return ""
    return (f"Warning: this clone began at {visited[-1][:8]}, but {RECORD} names the older {landing.base[:8]}. "
            f"If the former has landed, run `./dev landed {visited[-1][:8]}` and commit the file.\n")
