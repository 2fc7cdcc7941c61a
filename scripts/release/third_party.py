"""Finds out whose code an artifact contains, and writes their licences and the software bill of materials (SBOM)."""

import dataclasses
import json
import pathlib
import re
import shutil
import urllib.parse
import uuid
from collections.abc import Iterable

from release.build import CHECKOUT, Build, read_cache
from release.commands import ReleaseError
from release.etcd import NAME, Etcd
from release.system import System

# esbuild is a dependency of the console too, but none of its code is in the bundle.
CONSOLE_LIBRARIES = ("@noble/hashes", "preact", "uplot")
NOTICE = """This folder has the copyright notices and licences of the third-party code in this release of Holdfast.
The notices of Debian's packages refer to /usr/share/common-licenses, of which common-licenses/ is a copy.

The libraries in lib/holdfast/ can be replaced. libstdc++ and libgcc_s are GCC's, and the others are Debian 12's,
unchanged. The launchers in bin/ and libexec/ are linked statically with glibc and libstdc++. `apt-get source
NAME=VERSION` or https://snapshot.debian.org provides the sources of Debian's packages, https://gcc.gnu.org those of
GCC, and the npm registry those of the others.

"""
ETCD_NOTICE = """Copyright 2013-2026 The etcd Authors

etcd is licensed under the Apache License, Version 2.0, which is in
/usr/share/common-licenses/Apache-2.0.
"""
MODULES_NOTICE = """libexec/{name} starts the unmodified etcd {version}, whose licence is in etcd.txt.
It was built from the following {kind}. Their own notices are not
included here, and are part of their sources.

"""


@dataclasses.dataclass(frozen=True, order=True)
class Package:
    name: str
    version: str
    purl: str  # The package URL, by which scanners look up vulnerabilities.
    source: str  # The name and version of the source package, as NAME=VERSION.
    licence: pathlib.Path


def debian_package(system: System, name: str) -> Package:
    fields = "${Package} ${Version} ${Architecture} ${source:Package} ${source:Version}"
    name, version, architecture, source, source_version = system.query("-W", "-f", fields, name).split()
    quote = urllib.parse.quote
    purl = (f"pkg:deb/debian/{quote(name)}@{quote(version)}?arch={architecture}&distro=debian-12"
            f"&upstream={quote(f'{source}@{source_version}')}")
    return Package(name, version, purl, f"{source}={source_version}", system.path(f"/usr/share/doc/{name}/copyright"))


def gcc_runtime(build: Build) -> Package:
    """Returns the compiler's libstdc++ and libgcc_s. Debian's older version of them has the same licence."""
    version = read_cache(build.folder, "HOLDFAST_GCC_VERSION")
    licence = debian_package(build.system, "libstdc++6").licence
    return Package("gcc", version, f"pkg:generic/gcc@{version}", f"gcc={version}", licence)


def owners_of(system: System, libraries: Iterable[pathlib.Path]) -> set[Package]:
    """Returns the Debian packages that installed these shared libraries."""
    # /lib is a link to /usr/lib, and dpkg knows each file by only one of its two paths.
    rows = (line.partition(": ") for line in system.query("--search", "*.so.*").splitlines())
    owners = {path.removeprefix("/usr"): package for package, _, path in rows}
    paths = {str(path.resolve()).removeprefix("/usr") for path in libraries}
    if unknown := paths - owners.keys():
        raise ReleaseError(f"no Debian package has installed {sorted(unknown)}")
    return {debian_package(system, name) for name in {owners[path] for path in paths}}


def compiled_in(build: Build, bundled: set[Package]) -> set[Package]:
    """Returns the libraries that are part of the programs themselves, and not among the bundled shared libraries."""
    groups = re.findall(r"^# (?:server|stores):.*\n((?:.+\n)+)", (CHECKOUT / "scripts/packages.txt").read_text(), re.M)
    sources = {package.source for package in bundled}
    # Of the alternatives in a line, only one is installed.
    installed = build.system.query("-W", "-f", "${db:Status-Status} ${Package}\n").splitlines()
    names = [next((name for name in choices if f"installed {name}" in installed), choices[0])
             for choices in (line.split(" | ") for line in "".join(groups).splitlines())]
    headers = [debian_package(build.system, name) for name in names if name.endswith("-dev")]
    packages = {package for package in headers if package.source not in sources}
    for name in CONSOLE_LIBRARIES:
        folder = build.folder / "console/node_modules" / name
        version = json.loads((folder / "package.json").read_text("utf-8"))["version"]
        purl = f"pkg:npm/{urllib.parse.quote(name)}@{version}"
        packages.add(Package(name, version, purl, f"{name}={version}", folder / "LICENSE"))
    return packages


def add_licences(folder: pathlib.Path, packages: set[Package]) -> None:
    """Copies the licences into `folder`, and adds the packages to the list in its README."""
    if not folder.exists():
        shutil.copytree("/usr/share/common-licenses", folder / "common-licenses", symlinks=True)
        (folder / "README").write_text(NOTICE, "utf-8")
    with (folder / "README").open("a", encoding="utf-8") as notice:
        for source, licence in sorted({package.source: package.licence for package in sorted(packages)}.items()):
            shutil.copyfile(licence, folder / (source.partition("=")[0].lstrip("@").replace("/", "-") + ".txt"))
            notice.write(source + "\n")


def etcd_licence(etcd: Etcd) -> str:
    return etcd.licence.read_text("utf-8") if etcd.licence else ETCD_NOTICE


def add_etcd_licence(folder: pathlib.Path, etcd: Etcd) -> None:
    """Adds etcd to a folder of add_licences(). Debian's package names etcd's Go modules, but lacks their licences."""
    (folder / "etcd.txt").write_text(etcd_licence(etcd), "utf-8")
    kind = "source packages of Debian" if etcd.package_version else "Go modules"
    lines = [MODULES_NOTICE.format(name=NAME, version=etcd.full_version, kind=kind),
             *(f"{name}={version}\n" for name, version in etcd.modules)]
    (folder / "etcd-modules.txt").write_text("".join(lines), "utf-8")
    with (folder / "README").open("a", encoding="utf-8") as notice:
        notice.write(etcd.source + "\n")


def make_component(name: str, version: str, purl: str) -> dict[str, object]:
    return {"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl}


def etcd_components(etcd: Etcd, architecture: str) -> list[dict[str, object]]:
    """Returns the SBOM's entry for etcd, followed by those for what was compiled into it."""
    quote = urllib.parse.quote
    if etcd.package_version:
        purl = (f"pkg:deb/debian/etcd-server@{quote(etcd.package_version)}?arch={architecture}"
                f"&upstream={quote(etcd.source.replace('=', '@'))}")
        module_purl = "pkg:deb/debian/{}@{}?arch=source"
    else:
        purl, module_purl = f"pkg:golang/go.etcd.io/etcd/server/v3@v{etcd.version}", "pkg:golang/{}@{}"
    program = make_component("etcd", etcd.full_version, purl) | {
        "type": "application", "cpe": f"cpe:2.3:a:etcd:etcd:{etcd.version}:*:*:*:*:*:*:*",
        "hashes": [{"alg": "SHA-256", "content": etcd.sha256}], "licenses": [{"license": {"id": "Apache-2.0"}}],
        "properties": [{"name": "holdfast:source", "value": etcd.source}]}
    return [program, *(make_component(name, version, module_purl.format(quote(name), quote(version)))
                       for name, version in etcd.modules)]


def make_sbom(build: Build, kind: str, packages: set[Package], etcd: Etcd | None) -> str:
    """Returns a CycloneDX 1.5 document. `kind` is "application" or "container"."""
    components = [make_component(package.name, package.version, package.purl) for package in sorted(packages)]
    depends_on: dict[object, list[object]] = {"holdfast": [one["purl"] for one in components]}
    if etcd:
        program, *modules = etcd_components(etcd, build.system.architecture)
        components += [program, *modules]
        depends_on["holdfast"].append(program["purl"])
        depends_on[program["purl"]] = [one["purl"] for one in modules]
    identity = json.dumps([build.name, build.commit, kind, components])
    return json.dumps({
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "serialNumber": uuid.uuid5(uuid.NAMESPACE_URL, identity).urn,
        "version": 1,
        "metadata": {"timestamp": build.timestamp, "component": {
            "type": kind, "bom-ref": "holdfast", "name": "holdfast", "version": build.version,
            "properties": [{"name": "holdfast:commit", "value": build.commit}]}},
        "components": [{"type": "operating-system", "name": "debian", "version": "12"}, *components],
        "dependencies": [{"ref": user, "dependsOn": used} for user, used in depends_on.items()],
    }, indent=2) + "\n"
