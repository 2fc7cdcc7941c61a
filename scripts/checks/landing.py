"""Reads and writes .ci/landing, from which CI knows where a change begins and whose turn it is in the rotation."""

import pathlib
import subprocess
from typing import NamedTuple

from changes import git, is_known

RECORD = pathlib.Path(".ci/landing")
HEAD = """\
# The number of the landing that is being prepared, and the last commit of the one before it.
# Every change updates it once, with: ./dev landed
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


def last_landed() -> str:
    """Returns the commit at which this branch left origin/main or, without that, at which this clone began."""
    if is_known("origin/main"):
        return git("merge-base", "HEAD", "origin/main").strip()
    return (git("reflog", "--format=%H", "HEAD").split() or [git("rev-parse", "HEAD").strip()])[-1]


def record(landed: str) -> Landing:
    """Begins the landing that follows the commit `landed`, unless the record is already at or after it."""
    if not is_ancestor(landed, "HEAD"):
        raise ValueError(f"{landed} is not a commit of this branch")
    landing = read()
    if not is_ancestor(landed, landing.base):
        landing = Landing(landing.number + 1, git("rev-parse", landed + "^{commit}").strip())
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
    return f"Landing {landing.number} follows {base} (commits: {commits})."


def reminder(landing: Landing) -> str:
    """Returns a warning if this clone has commits of its own, and they begin later than the record says."""
    landed = last_landed()
    if is_ancestor("HEAD", landed) or is_ancestor(landed, landing.base):
        return ""
    return (f"Warning: your commits follow {landed[:8]}, but {RECORD} names the older {landing.base[:8]}. "
            "Run `./dev landed`, and commit that file.\n")
