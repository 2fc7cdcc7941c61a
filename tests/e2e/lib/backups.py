"""Looks at backups, and at the folders that a restore must leave alone."""

import hashlib
import pathlib
import tempfile
from collections.abc import Callable
from typing import Any

from lib import harness


def preview(source: pathlib.Path | str) -> Any:
    """Returns what `holdfast restore --dry-run` says about a file or a folder, or None if it has no intact backup."""
    with tempfile.TemporaryDirectory(prefix="holdfast-preview-") as folder:
        answer = harness.run("restore", str(source), folder + "/data", "--dry-run", "-o", "json")
    return answer.json if answer.code == 0 else None


def wait_for_backup(folder: pathlib.Path, matches: Callable[[Any], Any] = bool) -> Any:
    """Waits until the preview of the newest backup matches, and returns it."""
    return harness.wait_until(lambda: (found := preview(folder)) and matches(found) and found,
                              lambda: f"another backup than {preview(folder)}", 3 * harness.DEADLINE)


def identities_in(answer: Any) -> list[str]:
    """Takes the output of `restore` or `recover`."""
    return [row["name"] for row in answer["identities"]]


def read_tree(folder: pathlib.Path | str) -> dict[str, str]:
    """Returns all entries below a folder, with a hash of each file. LOCK has only the ID of its last user."""
    return {str(path): hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() and path.name != "LOCK" else ""
            for path in pathlib.Path(folder).rglob("*")}
