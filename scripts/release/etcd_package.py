"""Builds the Debian package holdfast-etcd. CPack builds the others, but it would strip the program.

The package has no maintainer scripts, so an upgrade restarts nothing. Otherwise an unattended upgrade could restart
all members of a cluster at once.
"""

import email.utils
import gzip
import hashlib
import pathlib
import shutil
import textwrap

from release import third_party
from release.build import Build
from release.commands import run
from release.etcd import NAME, Etcd
from release.system import System

PACKAGE = "holdfast-etcd"
MAINTAINER = "The Holdfast maintainers <maintainers@holdfast.invalid>"
DESCRIPTION = """etcd server for the nodes of a Holdfast cluster
 Each node of a Holdfast cluster runs one member of etcd. This package has the
 unmodified etcd {version} for that purpose. It has no service, and can be
 installed beside etcd-server. A node uses a new version after its next restart.
"""
LINTIAN_OVERRIDES = f"""# The program is etcd's own build, which only holdfast runs.
{PACKAGE}: hardening-no-pie [usr/libexec/{NAME}]
{PACKAGE}: no-manual-page [usr/libexec/{NAME}]
"""


def make_control(system: System, etcd: Etcd, version: str, kibibytes: int) -> str:
    libraries = system.find_libraries([etcd.program])
    packages = sorted(third_party.owners_of(system, libraries)) if libraries else []
    sources = [tuple(etcd.source.split("=")), *etcd.modules] if etcd.package_version else []
    fields = {
        "Package": PACKAGE,
        "Version": version,
        "Architecture": system.architecture,
        "Maintainer": MAINTAINER,
        "Installed-Size": str(kibibytes),
        "Depends": ", ".join(f"{one.name} (>= {one.version.partition('-')[0]})" for one in packages),
        "Enhances": "holdfast",
        "Built-Using": ", ".join(f"{name} (= {number})" for name, number in sources),
        "Section": "net",
        "Priority": "optional",
    }
    lines = [f"{name}: {value}\n" for name, value in fields.items() if value]
    return "".join(lines) + "Description: " + DESCRIPTION.format(version=etcd.version)


def make_changelog(build: Build, etcd: Etcd, version: str) -> str:
    entry = f"This is etcd {etcd.full_version} for Holdfast {build.version}. Its SHA-256 is {etcd.sha256}."
    return (f"{PACKAGE} ({version}) unstable; urgency=medium\n\n"
            + textwrap.fill(entry, 79, initial_indent="  * ", subsequent_indent="    ")
            + f"\n\n -- {MAINTAINER}  {email.utils.formatdate(build.seconds).replace('-0000', '+0000')}\n")


def write(build: Build, etcd: Etcd, root: pathlib.Path, output: pathlib.Path) -> None:
    # With etcd's version in it, a release that is built again with a newer etcd is an upgrade.
    version = f"{build.version}+{etcd.full_version.rpartition(':')[2].replace('-', '.')}"
    program, documents = root / "usr/libexec" / NAME, root / "usr/share/doc" / PACKAGE
    overrides = root / "usr/share/lintian/overrides" / PACKAGE
    for folder in (program.parent, documents, overrides.parent, root / "DEBIAN"):
        folder.mkdir(parents=True)
    shutil.copyfile(etcd.program, program)
    overrides.write_text(LINTIAN_OVERRIDES, "utf-8")
    (documents / "copyright").write_text(third_party.etcd_licence(etcd), "utf-8")
    (documents / "changelog.gz").write_bytes(gzip.compress(make_changelog(build, etcd, version).encode(), mtime=0))
    files = sorted(path for path in root.rglob("*") if path.is_file())
    (root / "DEBIAN/md5sums").write_text("".join(
        f"{hashlib.md5(path.read_bytes(), usedforsecurity=False).hexdigest()}  {path.relative_to(root)}\n"
        for path in files), "utf-8")
    kibibytes = sum(path.stat().st_size // 1024 + 1 for path in files)
    (root / "DEBIAN/control").write_text(make_control(build.system, etcd, version, kibibytes), "utf-8")
    for path in (root, *root.rglob("*")):
        path.chmod(0o755 if path.is_dir() or path == program else 0o644)
    run("env", f"SOURCE_DATE_EPOCH={build.seconds}", "dpkg-deb", "--root-owner-group", "-Zgzip", "-z6", "--build", root,
        output)
