"""Which files are new since a commit. One that only moved is not."""

import subprocess

# Half of a file may change while it moves.
RENAMES = "--find-renames=50%"


def git(*words: str) -> str:
    return subprocess.run(["git", *words], check=True, capture_output=True, text=True).stdout


def is_known(commit: str) -> bool:
    """Whether this clone has the commit: a shallow one may not."""
    answer = subprocess.run(["git", "cat-file", "-e", commit + "^{commit}"], check=False,
                            capture_output=True)
    return answer.returncode == 0


def later_paths_of(commit: str) -> set[str]:
    """Every path that a file of the commit has had since. It follows the moves commit by commit, so a file
    stays known however much it changes between them."""
    paths = set(git("ls-tree", "-r", "--name-only", commit).splitlines())
    moves = git("log", "--reverse", "--topo-order", "--format=", "--name-status", "--diff-filter=R",
                RENAMES, f"{commit}..HEAD")
    for line in filter(None, moves.splitlines()):
        _, old, new = line.split("\t")
        if old in paths:
            paths.add(new)
    return paths


def new_files_since(commit: str, *patterns: str) -> list[str]:
    """The tracked files that match a pattern, and that the commit had under no name."""
    # Without a pattern, so that Git sees what moved from where.
    added = git("diff", "-z", "--name-only", RENAMES, "--diff-filter=A", commit).split("\0")
    tracked = git("ls-files", "-z", *patterns).split("\0")
    return sorted((set(added) & set(tracked)) - later_paths_of(commit) - {""})
