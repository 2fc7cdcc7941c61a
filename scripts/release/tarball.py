"""Assembles the portable tarball. src/programs/launcher/main.cc explains its layout."""

import pathlib
import re
import shutil

from release import third_party
from release.build import CHECKOUT, PROGRAMS, Build, compress
from release.commands import run
from release.etcd import NAME as ETCD_NAME, Etcd

COMPONENTS = ("server", "dynamodb", "orders", "proto", "manual")
SERVICE_FILES = ("holdfast.service", "holdfast.toml", "agent/holdfast-agent.service", "agent/holdfast-agent.socket",
                 "agent/holdfast-agent.default", "orders/*", "dynamodb/*")
LICENCES = "share/doc/holdfast/licenses"


def find_programs(root: pathlib.Path) -> list[pathlib.Path]:
    return [*(root / "bin" / name for name in PROGRAMS), *root.glob("libexec/*")]


def bundle_programs(build: Build, root: pathlib.Path) -> set[pathlib.Path]:
    """Replaces the programs with launchers, and bundles their libraries. Returns those that are Debian's."""
    bundle = root / "lib/holdfast"
    libraries = build.system.find_libraries(find_programs(root))
    loader, = (path for path in libraries if path.name.startswith("ld-linux"))
    for folder in ("programs", "loaders"):
        (bundle / folder).mkdir(parents=True)
    for path in find_programs(root):
        path.rename(bundle / "programs" / path.name)
        (bundle / "loaders" / path.name).symlink_to(f"../{loader.name}")
        run(build.system.strip, "-o", path, build.folder / "holdfast-launcher")
    runtime = {path.name: path for path in (build.folder / "runtime").iterdir()}
    libraries = {path for path in libraries if path.name not in runtime}
    for path in (*libraries, *runtime.values()):
        shutil.copy(path, bundle / path.name)
    # iconv loads these modules for the encodings of `holdfast-orders import`. Their cache has absolute paths.
    modules = build.system.path(f"/usr/lib/{build.system.machine}-linux-gnu/gconv")
    shutil.copytree(modules, bundle / "gconv", ignore=shutil.ignore_patterns("*.cache"))
    return libraries


def add_service_files(folder: pathlib.Path) -> None:
    """Copies the systemd units and their configuration. systemd finds a bare program name in /usr/local/bin too."""
    folder.mkdir()
    for pattern in SERVICE_FILES:
        for path in (CHECKOUT / "deploy").glob(pattern):
            text = path.read_text("utf-8").replace("=/usr/bin/holdfast", "=holdfast")
            text = re.sub(r"/usr/share/doc/holdfast[a-z-]*/", "/usr/local/share/doc/holdfast/", text)
            (folder / path.name).write_text(text, "utf-8")


def assemble(build: Build, etcd: Etcd | None, root: pathlib.Path) -> set[third_party.Package]:
    """Creates the contents of the tarball in `root`, and returns its third-party packages other than etcd."""
    for component in COMPONENTS:
        run("cmake", "--install", build.folder, "--prefix", root, "--strip", "--component", component)
    add_service_files(root / "share/holdfast/systemd")
    if etcd:
        (root / "libexec").mkdir()
        shutil.copy(etcd.program, root / "libexec" / ETCD_NAME)
    packages = third_party.owners_of(build.system, bundle_programs(build, root))
    packages |= {third_party.gcc_runtime(build), *third_party.compiled_in(build, packages)}
    third_party.add_licences(root / LICENCES, packages)
    if etcd:
        # It must also run with the bundled libraries. The emulator could not follow the launcher to the loader.
        bundle = root / "lib/holdfast"
        build.system.run(bundle / "loaders" / ETCD_NAME, "--library-path", bundle, bundle / "programs" / ETCD_NAME,
                         "--version")
        third_party.add_etcd_licence(root / LICENCES, etcd)
    shutil.copy(CHECKOUT / "deploy/debian/copyright", root / "share/doc/holdfast")
    return packages


def write(build: Build, etcd: Etcd | None, root: pathlib.Path, packages: set[third_party.Package],
          output: pathlib.Path) -> None:
    """Writes the tarball of an assembled `root`, its SBOM and the install script."""
    (output / f"{build.name}.tar.gz").write_bytes(compress(build.make_tar(root, build.name)))
    sbom = third_party.make_sbom(build, "application", packages, etcd)
    (output / f"{build.name}.cdx.json").write_text(sbom, "utf-8")
    script = (CHECKOUT / "deploy/install.sh").read_text("utf-8")
    (output / "install.sh").write_text(script.replace("@VERSION@", build.version), "utf-8")
    (output / "install.sh").chmod(0o755)
