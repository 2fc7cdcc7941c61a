"""Builds the container image from the contents of the tarball, as an archive in the OCI image layout.

The image has one layer and no base image. Tools that build without a daemon drop the health check from an OCI image,
so this module writes the three small JSON documents itself.
"""

import hashlib
import json
import pathlib
import shutil

from release import tarball, third_party
from release.build import CHECKOUT, Build, compress
from release.etcd import Etcd
from release.system import System

USER = 7420
SECOND = 10**9
# `holdfast lock` and credential_process need a shell, and the agent's DaemonSet needs chown.
BUSYBOX = "/bin/busybox"
MOZILLA_ROOTS = pathlib.Path("/usr/share/ca-certificates/mozilla")
ZONES = pathlib.Path("/usr/share/zoneinfo")
INDEX = "application/vnd.oci.image.index.v1+json"
STATE_FOLDERS = ("var/lib/holdfast", "var/log/holdfast", "run/holdfast")
# The Dockerfile repeats these settings, and a test compares the two.
CONFIG = {
    "User": f"{USER}:{USER}",
    # With the last one, a server also takes backups if its configuration replaces the image's.
    "Env": ["PATH=/usr/bin:/bin", "HOME=/var/lib/holdfast", "HOLDFAST_BACKUP_DIR=/var/lib/holdfast/backups"],
    "Entrypoint": ["holdfast", "server"],
    "Cmd": ["--config", "/etc/holdfast/holdfast.toml"],
    "WorkingDir": "/",
    "Volumes": {"/var/lib/holdfast": {}},
    "ExposedPorts": {f"{port}/tcp": {} for port in (7420, 7421, 7422)},
    "StopSignal": "SIGTERM",
    "Healthcheck": {"Test": ["CMD", "holdfast", "status", "--timeout", "2s"], "Interval": 5 * SECOND,
                    "Timeout": 3 * SECOND, "StartPeriod": 30 * SECOND},
}


def assemble(system: System, unpacked: pathlib.Path, root: pathlib.Path) -> set[third_party.Package]:
    """Creates the root file system in `root`, and returns the packages that it adds to those of the tarball."""
    omitted = shutil.ignore_patterns("docs", "examples", "clients", "man", "systemd", "bash-completion", "zsh", "fish")
    shutil.copytree(unpacked, root / "usr", symlinks=True, ignore=omitted)
    # The launchers are identical, and an archive stores a hard link only once.
    first, *others = tarball.find_programs(root / "usr")
    for path in others:
        path.unlink()
        path.hardlink_to(first)
    for folder in ("bin", "dev", "etc/holdfast", "etc/ssl/certs", "proc", "sys", "tmp", *STATE_FOLDERS):
        (root / folder).mkdir(parents=True)
    (root / "tmp").chmod(0o1777)

    # Only the first of these depends on the architecture.
    packages = {third_party.debian_package(system, "busybox-static"),
                *(third_party.debian_package(System.native(), name) for name in ("ca-certificates", "tzdata"))}
    third_party.add_licences(root / "usr" / tarball.LICENCES, packages)
    shutil.copy(system.path(BUSYBOX), root / "bin")
    for applet in set(system.run(system.path(BUSYBOX), "--list").split()) - {"busybox"}:
        (root / "bin" / applet).symlink_to("busybox")
    # The machine's own bundle would also contain the CAs that its administrator has added.
    roots = b"".join(path.read_bytes() for path in sorted(MOZILLA_ROOTS.glob("*.crt")))
    (root / "etc/ssl/certs/ca-certificates.crt").write_bytes(roots)
    # For calendar periods. The entries in lower case are other views of the same zones.
    shutil.copytree(ZONES, root / ZONES.relative_to("/"), symlinks=True, ignore=shutil.ignore_patterns("[a-z]*"))
    shutil.copy(ZONES / "tzdata.zi", root / ZONES.relative_to("/"))  # It has their version and their former names.
    (root / "etc/passwd").write_text(f"root:x:0:0::/:/bin/sh\nholdfast:x:{USER}:{USER}::/var/lib/holdfast:/bin/sh\n")
    (root / "etc/group").write_text(f"root:x:0:\nholdfast:x:{USER}:\n")
    (root / "etc/nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files dns\n")
    shutil.copy(CHECKOUT / "deploy/holdfast.toml", root / "etc/holdfast")
    return packages


def digest_of(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def add_blob(layout: pathlib.Path, media_type: str, content: bytes) -> dict[str, object]:
    """Stores the content in the image layout, and returns its descriptor."""
    digest = digest_of(content)
    (layout / path_of(digest)).write_bytes(content)
    return {"mediaType": f"application/vnd.oci.image.{media_type}", "digest": digest, "size": len(content)}


def path_of(digest: object) -> str:
    return "blobs/" + str(digest).replace(":", "/")


def make_layer(build: Build, root: pathlib.Path) -> bytes:
    return build.make_tar(root, "", dict.fromkeys(STATE_FOLDERS, USER))


def write_index(build: Build, layout: pathlib.Path, descriptor: dict[str, object]) -> None:
    """Completes a layout with the one image that its blobs belong to."""
    # containerd and Podman take the image's name from the first annotation, and other tools its tag from the second.
    names = {"io.containerd.image.name": f"docker.io/library/holdfast:{build.version}",
             "org.opencontainers.image.ref.name": build.version}
    (layout / "oci-layout").write_text(json.dumps({"imageLayoutVersion": "1.0.0"}), "utf-8")
    (layout / "index.json").write_text(json.dumps({
        "schemaVersion": 2, "mediaType": INDEX, "manifests": [descriptor | {"annotations": names}]}), "utf-8")


def write_layout(build: Build, root: pathlib.Path, layout: pathlib.Path) -> None:
    (layout / "blobs/sha256").mkdir(parents=True)
    platform = {"architecture": build.system.architecture, "os": "linux"}
    labels = {f"org.opencontainers.image.{key}": value for key, value in (
        ("title", "holdfast"), ("version", build.version), ("revision", build.commit), ("created", build.timestamp))}
    files = make_layer(build, root)
    layer = add_blob(layout, "layer.v1.tar+gzip", compress(files))
    config = add_blob(layout, "config.v1+json", json.dumps({
        **platform, "created": build.timestamp, "config": {**CONFIG, "Labels": labels},
        "rootfs": {"type": "layers", "diff_ids": [digest_of(files)]},
        "history": [{"created": build.timestamp, "created_by": "./dev release"}]}).encode())
    manifest = add_blob(layout, "manifest.v1+json", json.dumps({
        "schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": config,
        "layers": [layer], "annotations": labels}).encode())
    write_index(build, layout, manifest | {"platform": platform})
    # `docker load` reads this file instead, unless Docker stores its images in containerd.
    (layout / "manifest.json").write_text(json.dumps([{
        "Config": path_of(config["digest"]), "RepoTags": [f"holdfast:{build.version}"],
        "Layers": [path_of(layer["digest"])]}]), "utf-8")


def write(build: Build, etcd: Etcd | None, root: pathlib.Path, packages: set[third_party.Package],
          layout: pathlib.Path, output: pathlib.Path) -> None:
    """Writes the image of an assembled `root` and its SBOM, and leaves its files in `layout`."""
    write_layout(build, root, layout)
    (output / f"{build.name}.oci.tar").write_bytes(build.make_tar(layout, ""))
    sbom = third_party.make_sbom(build, "container", packages, etcd)
    (output / f"{build.name}.oci.cdx.json").write_text(sbom, "utf-8")


def write_combined(build: Build, layouts: list[pathlib.Path], combined: pathlib.Path, output: pathlib.Path) -> None:
    """Writes one image for the architectures of all `layouts`. From a registry, each machine then pulls its own."""
    manifests = []
    for layout in layouts:
        shutil.copytree(layout / "blobs", combined / "blobs", dirs_exist_ok=True)
        manifest, = json.loads((layout / "index.json").read_text("utf-8"))["manifests"]
        del manifest["annotations"]
        manifests.append(manifest)
    index = json.dumps({"schemaVersion": 2, "mediaType": INDEX, "manifests": manifests})
    write_index(build, combined, add_blob(combined, "index.v1+json", index.encode()))
    (output / f"holdfast-{build.version}-linux.oci.tar").write_bytes(build.make_tar(combined, ""))
