"""Runs the commands that make a release, and reports their failures."""

import pathlib
import shlex
import subprocess


class ReleaseError(Exception):
    """The release cannot be made. The message says why."""


def run(*words: str | pathlib.Path, cwd: pathlib.Path | None = None) -> str:
    """Returns the standard output of a command that must succeed."""
    done = subprocess.run(words, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        command = shlex.join(map(str, words))
        raise ReleaseError(f"`{command}` exited with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout
