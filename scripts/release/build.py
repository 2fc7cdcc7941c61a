"""The build that a release is made of, and the helpers that all of its artifacts share."""

import dataclasses
import gzip
import hashlib
import io
import os
import pathlib
import platform
import re
import shlex
import subprocess
import tarfile
import time

CHECKOUT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = ("holdfast", "holdfast-bench", "holdfast-dynamodb", "holdfast-orders")


class ReleaseError(Exception):
    """The release cannot be made. The message says why."""


def run(*words: str | pathlib.Path, cwd: pathlib.Path | None = None) -> str:
    """Returns the standard output of a command that must succeed."""
    done = subprocess.run(words, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        command = shlex.join(map(str, words))
        raise ReleaseError(f"`{command}` exited with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def sha256_of(path: pathlib.Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


@dataclasses.dataclass(frozen=True)
class Build:
    folder: pathlib.Path
    version: str
    commit: str
    seconds: int  # The time of the commit. Archives use it instead of the current time, so that they are repeatable.

    @classmethod
    def read(cls, folder: pathlib.Path) -> "Build":
        found = {run(folder / program, "--version").partition(" ")[2].strip() for program in PROGRAMS}
        if len(found) != 1:
            raise ReleaseError(f"the programs in {folder} are of different builds: {sorted(found)}")
        version, commit = re.findall(r"(\S+) \(commit (\S+)\)", found.pop())[0]
        seconds = os.environ.get("SOURCE_DATE_EPOCH") or (
            run("git", "log", "-1", "--format=%ct", cwd=CHECKOUT) if (CHECKOUT / ".git").exists()
            else (CHECKOUT / "CMakeLists.txt").stat().st_mtime)
        return cls(folder.resolve(), version, commit, int(seconds))

    @property
    def name(self) -> str:
        """The name of the tarball's top folder, with which the names of the artifacts for this platform begin."""
        return f"holdfast-{self.version}-linux-{platform.machine()}"

    @property
    def timestamp(self) -> str:
        return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self.seconds))

    def make_tar(self, folder: pathlib.Path, top: str, owners: dict[str, int] | None = None) -> bytes:
        """Returns an archive of the folder's contents below `top`, which may be empty.

        Root owns everything but the paths in `owners`. Modes do not depend on the umask.
        """
        content = io.BytesIO()
        with tarfile.open(fileobj=content, mode="w") as archive:
            def normalize(member: tarfile.TarInfo) -> tarfile.TarInfo:
                member.uid = member.gid = (owners or {}).get(member.name, 0)
                member.uname = member.gname = ""
                member.mtime = self.seconds
                member.mode = 0o1777 if member.mode & 0o1000 else 0o755 if member.mode & 0o100 else 0o644
                return member
            for path in [folder] if top else sorted(folder.iterdir()):
                archive.add(path, top or path.name, filter=normalize)
        return content.getvalue()


def compress(content: bytes) -> bytes:
    return gzip.compress(content, compresslevel=6, mtime=0)
