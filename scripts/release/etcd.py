"""Chooses the etcd that a release contains, and checks it against etcd.toml and the server's table of known bugs."""

import dataclasses
import gzip
import io
import pathlib
import re
import shutil
import tarfile
import tomllib
import zlib

from release.build import CHECKOUT, sha256_of
from release.commands import ReleaseError, run
from release.system import System

MINOR = 5
OLDEST_PATCH = 20
# The server looks for this name in ../libexec. It has the minor version, so that a later release can contain two.
NAME = f"holdfast-etcd-3.{MINOR}"
RECORD = "scripts/release/etcd.toml"
FAULTS = "src/service/replication/etcd/versions.cc"
CONDITIONS = {
    "kAlways": "This can affect every cluster.",
    "kSingleMember": "This can affect only a cluster of one machine.",
    "kWithAuthentication": "This cannot affect the members that Holdfast runs, because etcd's authentication is off.",
    "kNever": "This endangers no lock, and raises no alarm.",
}


class UnsupportedEtcd(ReleaseError):
    """The server would refuse to run this version."""


@dataclasses.dataclass(frozen=True)
class Etcd:
    program: pathlib.Path
    version: str  # The version that the program prints.
    sha256: str
    licence: pathlib.Path | None  # The copyright file of Debian's package.
    package_version: str  # The version of Debian's package. It is empty for a program that came without one.
    source: str  # The name and version of the source, as NAME=VERSION.
    modules: tuple[tuple[str, str], ...]  # The names and versions of Debian's source packages, or else of Go modules.

    @property
    def full_version(self) -> str:
        return self.package_version or self.version


def read_record(architecture: str) -> tuple[str, str]:
    """Returns the recorded version, and the SHA-256 of its build for the architecture, which may be empty."""
    try:
        record = tomllib.loads((CHECKOUT / RECORD).read_text("utf-8"))
        return record["version"], record["sha256"].get(architecture, "")
    except (tomllib.TOMLDecodeError, KeyError, AttributeError) as error:
        raise ReleaseError(f"{RECORD} needs a version and a sha256 for each architecture: {error}") from error


def find_faults(version: str) -> list[tuple[bool, str]]:
    """Returns the known bugs of a 3.MINOR version, each with whether the server refuses it and with a description."""
    table = (CHECKOUT / FAULTS).read_text("utf-8")
    rows = re.findall(r'\bFault\{(\d+),\s*(\d+),\s*(\d+),\s*(true|false),\s*When::(\w+),((?:\s*"[^"]*")+)\}', table)
    if not rows or len(rows) != table.count(" Fault{") or not {row[4] for row in rows} <= CONDITIONS.keys():
        raise ReleaseError(f"scripts/release/etcd.py does not understand the table in {FAULTS}")
    patch = int(version.split(".")[2])
    return [(refused == "true" and when == "kAlways", "".join(text.split('"')[1::2]) + ". " + CONDITIONS[when])
            for minor, first, fixed, refused, when, text in rows
            if int(minor) == MINOR and int(first) <= patch < int(fixed)]


def read_supported_version(system: System, program: pathlib.Path, origin: pathlib.Path) -> str:
    try:
        printed = re.match(r"etcd Version: (\S+)", system.run(program, "--version"))
    except (ReleaseError, OSError) as error:
        raise ReleaseError(f"{origin} is not an etcd that runs on {system.architecture}: {error}") from error
    if not printed:
        raise ReleaseError(f"{origin} is not etcd, because its --version does not print \"etcd Version\"")
    patch = re.fullmatch(rf"3\.{MINOR}\.(\d+)", printed[1])
    if not patch or int(patch[1]) < OLDEST_PATCH:
        raise UnsupportedEtcd(f"{origin} is etcd {printed[1]}, but a release needs 3.{MINOR}.{OLDEST_PATCH} or a "
                              f"later 3.{MINOR}")
    if reasons := [text for refused, text in find_faults(printed[1]) if refused]:
        raise UnsupportedEtcd(f"{origin} is etcd {printed[1]}, which the server refuses: {' '.join(reasons)}")
    return printed[1]


def read_package(system: System, package: pathlib.Path, scratch: pathlib.Path) -> Etcd:
    def field(name: str) -> str:
        return run("dpkg-deb", "--field", package, name).strip()

    if field("Package") != "etcd-server":
        raise ReleaseError(f"{package} is the package {field('Package')}, and not etcd-server")
    run("dpkg-deb", "--extract", package, scratch)
    program = scratch / "usr/bin/etcd"
    sha256, version = sha256_of(program), field("Version")
    recorded_version, recorded_sha256 = read_record(field("Architecture"))
    if version == recorded_version and recorded_sha256 not in ("", sha256):
        raise ReleaseError(f"the etcd {version} in {package} has the SHA-256 {sha256}, but {RECORD} has "
                           f"{recorded_sha256}. Debian never changes a published package, so one of them is damaged.")
    # A package that Debian has only rebuilt names the version of its source in brackets.
    source, _, source_version = (field("Source") or "etcd-server").partition(" ")
    modules = re.findall(r"([^\s,]+) \(= (\S+)\)", field("Static-Built-Using") + " " + field("Built-Using"))
    return Etcd(program, read_supported_version(system, program, package), sha256,
                scratch / "usr/share/doc/etcd-server/copyright", version,
                f"{source}={source_version.strip('()') or version}", tuple(sorted(set(modules))))


def unpack_program(path: pathlib.Path, program: pathlib.Path) -> None:
    """Takes only the server from a tarball of etcd's authors, such as etcd-v3.5.37-linux-amd64.tar.gz."""
    try:
        # tarfile alone stops before gzip's checksum, and so would not notice a damaged program.
        with tarfile.open(fileobj=io.BytesIO(gzip.decompress(path.read_bytes()))) as archive:
            found = [one for one in archive if one.isfile() and re.fullmatch(r"(\./)?etcd-v[^/]+/etcd", one.name)]
            if len(found) != 1 or not (content := archive.extractfile(found[0])):
                raise ReleaseError(f"{path} must contain exactly one program etcd-vVERSION-linux-ARCHITECTURE/etcd, "
                                   f"but has {len(found)}")
            program.write_bytes(content.read())
    except (tarfile.TarError, gzip.BadGzipFile, zlib.error, EOFError) as error:
        raise ReleaseError(f"{path} is damaged, or is not a tarball: {error}") from error


def read_program(system: System, path: pathlib.Path, scratch: pathlib.Path, is_tarball: bool) -> Etcd:
    """The authors' tarball has no licence file, so it gets the same notice as a program that came alone."""
    program = scratch / "etcd"
    if is_tarball:
        unpack_program(path, program)
    else:
        shutil.copyfile(path, program)
    program.chmod(0o755)
    version = read_supported_version(system, program, path)
    # Go stores the text that `go version -m` prints in the program.
    modules = re.findall(rb"\ndep\t([!-~]+)\t(v[!-~]+)", program.read_bytes())
    return Etcd(program, version, sha256_of(program), None, "", f"etcd={version}",
                tuple(sorted({(name.decode(), number.decode()) for name, number in modules})))


def how_to_record(system: System, etcd: Etcd) -> str:
    return (f"To record it, put these lines into {RECORD}, run the tests, and commit:\n"
            f'  version = "{etcd.full_version}"\n  sha256.{system.architecture} = "{etcd.sha256}"')


def download(system: System, choice: str | None) -> pathlib.Path:
    """Returns the package from which the tests take their etcd too, so that a release contains what they have used."""
    subfolder = system.architecture if system.is_emulated else ""
    run(CHECKOUT / "scripts/install_etcd.sh", *(f"--{option}" for option in (subfolder, choice) if option))
    return CHECKOUT / "build/etcd" / subfolder / f"3.{MINOR}/etcd-server.deb"


def choose(system: System, choice: str | None, scratch: pathlib.Path) -> tuple[Etcd | None, list[str]]:
    """Returns the etcd for the option --etcd, and the notices for whoever makes the release.

    Debian removes a build from sid and forky when it has a newer one. Without the option, that must not stop anybody
    who builds for themselves. They get another verified build, or no etcd if none is left, and a notice.
    """
    scratch.mkdir()
    recorded, recorded_sha256 = read_record(system.architecture)
    get_recorded = (f"Pass the package etcd-server {recorded} with --etcd FILE. Debian keeps its older packages at "
                    "https://snapshot.debian.org.")
    if choice in (None, "recorded", "newest"):
        package = download(system, choice)
        try:
            etcd = read_package(system, package, scratch)
        except UnsupportedEtcd as error:
            if choice:
                raise ReleaseError(f"{error}. {get_recorded}") from error
            return None, [f"Do not publish these files, because they contain no etcd: {error}. "
                          "With --etcd recorded, the suites are searched again."]
    else:
        path = pathlib.Path(str(choice))
        with path.open("rb") as file:
            magic = file.read(8)
        etcd = (read_package(system, path, scratch) if magic == b"!<arch>\n" else
                read_program(system, path, scratch, is_tarball=magic.startswith(b"\x1f\x8b")))

    notices = [f"etcd {etcd.version} has a known bug: {text}" for _, text in find_faults(etcd.version)]
    if etcd.sha256 == recorded_sha256:
        return etcd, [f"The files contain the recorded etcd {recorded}.", *notices]
    if choice == "recorded":
        raise ReleaseError(f"Debian's suites have etcd {etcd.full_version}, but not the recorded build of {recorded}. "
                           f"{get_recorded} Or accept the other one with --etcd newest.")
    difference = (f"etcd {etcd.full_version}, which is not the recorded build of {recorded}. "
                  + how_to_record(system, etcd))
    return etcd, [*notices, f"As you asked, the files contain {difference}" if choice else
                  f"Do not publish these files, because they contain {difference}"]
