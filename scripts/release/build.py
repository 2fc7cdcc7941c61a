"""The build that a release is made of, and the helpers that all of its artifacts share."""

import dataclasses
import gzip
import hashlib
import io
import os
import pathlib
import re
import tarfile
import time

from release.commands import ReleaseError, run
from release.system import System

CHECKOUT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = ("holdfast", "holdfast-bench", "holdfast-dynamodb", "holdfast-orders")


def sha256_of(path: pathlib.Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def read_cache(folder: pathlib.Path, name: str) -> str:
    """Returns a variable of the CMake cache in a build folder, or an empty string."""
    found = re.search(rf"^{name}:\w+=(.*)$", (folder / "CMakeCache.txt").read_text("utf-8"), re.M)
    return found[1] if found else ""


@dataclasses.dataclass(frozen=True)
class Build:
    folder: pathlib.Path
    system: System
    version: str
    commit: str
    seconds: int  # The time of the commit. Archives use it instead of the current time, so that they are repeatable.

    @classmethod
    def read(cls, folder: pathlib.Path) -> "Build":
        if read_cache(folder, "HOLDFAST_ENVIRONMENT"):
            raise ReleaseError(f"{folder} was built in a conda environment, but a release bundles Debian's libraries")
        root = read_cache(folder, "HOLDFAST_SYSROOT")
        system = System("arm64", pathlib.Path(root)) if root else System.native()
        found = {system.run(folder / program, "--version").partition(" ")[2].strip() for program in PROGRAMS}
        if len(found) != 1:
            raise ReleaseError(f"the programs in {folder} are of different builds: {sorted(found)}")
        version, commit = re.findall(r"(\S+) \(commit (\S+)\)", found.pop())[0]
        # A container that has a copy of a worktree has the file .git, but not the repository that it points to.
        has_history = (CHECKOUT / ".git").exists() and commit != "unknown"
        seconds = os.environ.get("SOURCE_DATE_EPOCH") or (
            run("git", "log", "-1", "--format=%ct", cwd=CHECKOUT) if has_history
            else (CHECKOUT / "CMakeLists.txt").stat().st_mtime)
        return cls(folder.resolve(), system, version, commit, int(seconds))

    @property
    def name(self) -> str:
        """The name of the tarball's top folder, with which the names of the artifacts for this platform begin."""
        return f"holdfast-{self.version}-linux-{self.system.machine}"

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
