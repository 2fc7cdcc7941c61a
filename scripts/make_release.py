#!/usr/bin/env python3
"""Makes the files of a release from a finished build. `./dev release` builds the programs and then runs this."""

import argparse
import pathlib
import shutil
import sys
import tempfile

from release import etcd_package, image, tarball, updates, versions
from release.build import CHECKOUT, Build, compress, sha256_of
from release.commands import ReleaseError, run
from release.etcd import choose as choose_etcd

PARTS = ("tarball", "image", "debian", "etcd", "chart", "clients")
# This part is the image's root file system as an archive, for the Dockerfile. It does not belong to a release.
ROOTFS = "rootfs"
ETCD_KEYWORDS = (None, "recorded", "newest")
# Debian's Python has the packages that build the wheel.
DEBIAN_PYTHON = "/usr/bin/python3"


def write_debian_packages(build: Build, scratch: pathlib.Path, output: pathlib.Path) -> None:
    run("env", f"SOURCE_DATE_EPOCH={build.seconds}", *build.system.dpkg_settings,
        "cpack", "--config", build.folder / "CPackConfig.cmake", "-B", scratch)
    for package in scratch.glob("*.deb"):
        shutil.copy(package, output)


def write_chart(build: Build, output: pathlib.Path) -> None:
    """A packaged chart is an archive of its folder, so this needs no Helm."""
    archive = build.make_tar(CHECKOUT / "deploy/helm/holdfast", "holdfast")
    (output / f"holdfast-{build.version}.tgz").write_bytes(compress(archive))


def write_clients(build: Build, scratch: pathlib.Path, output: pathlib.Path) -> None:
    """Packs copies of the libraries, so that no leftover of an earlier build gets in."""
    leftovers = shutil.ignore_patterns("node_modules", "build", "dist", "*.tgz", "*.egg-info", "__pycache__")
    for language in ("python", "typescript"):
        shutil.copytree(CHECKOUT / "clients" / language, scratch / language, ignore=leftovers)
    run("env", f"SOURCE_DATE_EPOCH={build.seconds}", DEBIAN_PYTHON, "-m", "build", "--no-isolation", "--outdir", output,
        scratch / "python")
    run("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", cwd=scratch / "typescript")
    run("npm", "pack", "--pack-destination", output, cwd=scratch / "typescript")
    run(CHECKOUT / "clients/go/pack.py", scratch / "go")
    name = f"holdfast-go-{build.version}"
    (output / f"{name}.tar.gz").write_bytes(compress(build.make_tar(scratch / "go", name)))


def write_programs(build: Build, parts: list[str], etcd_choice: str | None, scratch: pathlib.Path,
                   output: pathlib.Path, *, allow_outdated: bool) -> list[str]:
    """Writes the files of one architecture, and returns the notices about their etcd."""
    scratch.mkdir()
    needs_etcd = {"tarball", "image", ROOTFS, "etcd"} & set(parts)
    etcd, notices = choose_etcd(build.system, etcd_choice, scratch / "etcd") if needs_etcd else (None, [])
    if {"tarball", "image", ROOTFS} & set(parts):
        unpacked, root = scratch / "tarball", scratch / "root"
        packages = tarball.assemble(build, etcd, unpacked)
        if "tarball" in parts:
            tarball.write(build, etcd, unpacked, packages, output)
        if "image" in parts or ROOTFS in parts:
            packages |= image.assemble(build.system, unpacked, root)
        if not allow_outdated and not build.system.is_emulated:
            updates.check_up_to_date(packages)
        if "image" in parts:
            image.write(build, etcd, root, packages, scratch / "layout", output)
        if ROOTFS in parts:
            (output / "rootfs.tar").write_bytes(image.make_layer(build, root))
    if "debian" in parts:
        write_debian_packages(build, scratch / "debian", output)
    if "etcd" in parts and etcd:
        etcd_package.write(build, etcd, scratch / "etcd-package", output)
    return notices


def make_release(builds: dict[Build, str | None], parts: list[str], scratch: pathlib.Path,
                 output: pathlib.Path, *, allow_outdated: bool) -> list[str]:
    """Writes the files into `output`, and returns the notices about their etcd. Each build has its choice of etcd."""
    build = next(iter(builds))
    if problems := versions.find_mismatches(CHECKOUT, build.version):
        raise ReleaseError("the versions differ:\n" + "\n".join(problems))
    if len({one.commit for one in builds}) != 1:
        raise ReleaseError(f"the builds are of different commits: {sorted(one.commit for one in builds)}")
    notices = [notice for one, etcd_choice in builds.items()
               for notice in write_programs(one, parts, etcd_choice, scratch / one.system.architecture, output,
                                            allow_outdated=allow_outdated)]
    if "image" in parts and len(builds) > 1:
        layouts = [scratch / one.system.architecture / "layout" for one in builds]
        image.write_combined(build, layouts, scratch / "combined", output)
    if "chart" in parts:
        write_chart(build, output)
    if "clients" in parts:
        write_clients(build, scratch / "clients", output)
    lines = [f"{sha256_of(path)}  {path.name}\n" for path in sorted(output.iterdir())]
    (output / "SHA256SUMS").write_text("".join(lines), "utf-8")
    return list(dict.fromkeys(notices))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="the folder with the built programs")
    parser.add_argument("output", type=pathlib.Path, help="the folder for the release, which must not exist yet")
    parser.add_argument("--only", nargs="+", choices=(*PARTS, ROOTFS), default=PARTS, help="make only these parts")
    parser.add_argument("--etcd", metavar="recorded|newest|FILE", help=(
        "insist on the etcd of scripts/release/etcd.toml, or accept the newest one in Debian's suites, or that of a "
        "package, tarball or program (default: the recorded one while the suites have it, and then the newest)"))
    parser.add_argument("--arm64", type=pathlib.Path, metavar="BUILD", help="add the files of this cross-build")
    parser.add_argument("--arm64-etcd", metavar="FILE", help="its etcd, if --etcd names a file")
    parser.add_argument("--allow-outdated", action="store_true",
                        help="for tests: bundle libraries and time zones even if Debian has updates for them")
    arguments = parser.parse_args()
    if arguments.arm64 and arguments.etcd not in ETCD_KEYWORDS and not arguments.arm64_etcd:
        parser.error("--etcd names a file for this machine, so name one for arm64 with --arm64-etcd")
    try:
        if arguments.output.exists():
            raise ReleaseError(f"{arguments.output} already exists")
        build = Build.read(arguments.build)
        builds = {build: arguments.etcd}
        if arguments.arm64:
            builds[Build.read(arguments.arm64)] = arguments.arm64_etcd or arguments.etcd
        # The output appears only when it is complete.
        with tempfile.TemporaryDirectory(prefix="release-", dir=arguments.output.resolve().parent) as folder:
            staged = pathlib.Path(folder, "output")
            staged.mkdir()
            notices = make_release(builds, arguments.only, pathlib.Path(folder), staged,
                                   allow_outdated=arguments.allow_outdated)
            staged.rename(arguments.output)
    except (ReleaseError, OSError) as error:
        print(f"make_release.py: {error}", file=sys.stderr)
        return 1
    print(f"Holdfast {build.version} (commit {build.commit}) is in {arguments.output}:")
    for path in sorted(arguments.output.iterdir()):
        print(f"{path.stat().st_size / 1e6:8.2f} MB  {path.name}")
    for notice in notices:
        print(notice)
    if build.commit.endswith(("-dirty", "unknown")):
        print("Do not publish these files, because they were not built from a clean commit.")
    if arguments.allow_outdated:
        print("Do not publish these files, because they may lack Debian's updates.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
