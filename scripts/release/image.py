"""Builds the container image from the contents of the tarball, as an archive in the OCI image layout.

The image has one layer and no base image. Tools that build without a daemon drop the health check from an OCI image,
so this module writes the three small JSON documents itself.
"""

import hashlib
import json
import pathlib
import shutil

from release import tarball, third_party
from release.build import CHECKOUT, Build, compress, run
from release.etcd import Etcd

USER = 7420
SECOND = 10**9
# `holdfast lock` and credential_process need a shell, and the agent's DaemonSet needs chown.
BUSYBOX = pathlib.Path("/bin/busybox")
MOZILLA_ROOTS = pathlib.Path("/usr/share/ca-certificates/mozilla")
ZONES = pathlib.Path("/usr/share/zoneinfo")
STATE_FOLDERS = ("var/lib/holdfast", "var/log/holdfast", "run/holdfast")
CONFIG = {
    "User": f"{USER}:{USER}",
    "Env": ["PATH=/usr/bin:/bin", "HOME=/var/lib/holdfast"],
    "Entrypoint": ["holdfast", "server"],
    "Cmd": ["--config", "/etc/holdfast/holdfast.toml"],
    "WorkingDir": "/",
    "Volumes": {"/var/lib/holdfast": {}},
    "ExposedPorts": {f"{port}/tcp": {} for port in (7420, 7421, 7422)},
    "StopSignal": "SIGTERM",
    "Healthcheck": {"Test": ["CMD", "holdfast", "status", "--timeout", "2s"], "Interval": 5 * SECOND,
                    "Timeout": 3 * SECOND, "StartPeriod": 30 * SECOND},
}


def assemble(unpacked: pathlib.Path, root: pathlib.Path) -> set[third_party.Package]:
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

    packages = {third_party.debian_package(name) for name in ("busybox-static", "ca-certificates", "tzdata")}
    third_party.add_licences(root / "usr" / tarball.LICENCES, packages)
    shutil.copy(BUSYBOX, root / "bin")
    for applet in set(run(BUSYBOX, "--list").split()) - {"busybox"}:
        (root / "bin" / applet).symlink_to("busybox")
    # The machine's own bundle would also contain the CAs that its administrator has added.
    roots = b"".join(path.read_bytes() for path in sorted(MOZILLA_ROOTS.glob("*.crt")))
    (root / "etc/ssl/certs/ca-certificates.crt").write_bytes(roots)
    # For calendar periods. The entries in lower case are other views of the same zones.
    shutil.copytree(ZONES, root / ZONES.relative_to("/"), symlinks=True, ignore=shutil.ignore_patterns("[a-z]*"))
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


def write_layout(build: Build, root: pathlib.Path, layout: pathlib.Path) -> None:
    (layout / "blobs/sha256").mkdir(parents=True)
    platform = {"architecture": run("dpkg", "--print-architecture").strip(), "os": "linux"}
    labels = {f"org.opencontainers.image.{key}": value for key, value in (
        ("title", "holdfast"), ("version", build.version), ("revision", build.commit), ("created", build.timestamp))}
    files = build.make_tar(root, "", dict.fromkeys(STATE_FOLDERS, USER))
    layer = add_blob(layout, "layer.v1.tar+gzip", compress(files))
    config = add_blob(layout, "config.v1+json", json.dumps({
        **platform, "created": build.timestamp, "config": {**CONFIG, "Labels": labels},
        "rootfs": {"type": "layers", "diff_ids": [digest_of(files)]},
        "history": [{"created": build.timestamp, "created_by": "./dev release"}]}).encode())
    manifest = add_blob(layout, "manifest.v1+json", json.dumps({
        "schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": config,
        "layers": [layer], "annotations": labels}).encode())
    # containerd and Podman take the image's name from the first annotation, and other tools its tag from the second.
    names = {"io.containerd.image.name": f"docker.io/library/holdfast:{build.version}",
             "org.opencontainers.image.ref.name": build.version}
    documents = {
        "oci-layout": {"imageLayoutVersion": "1.0.0"},
        "index.json": {"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json",
                       "manifests": [manifest | {"platform": platform, "annotations": names}]},
        # `docker load` reads this file instead, unless Docker stores its images in containerd.
        "manifest.json": [{"Config": path_of(config["digest"]), "RepoTags": [f"holdfast:{build.version}"],
                           "Layers": [path_of(layer["digest"])]}],
    }
    for name, document in documents.items():
        (layout / name).write_text(json.dumps(document), "utf-8")


def write(build: Build, etcd: Etcd | None, unpacked: pathlib.Path, packages: set[third_party.Package],
          scratch: pathlib.Path, output: pathlib.Path) -> None:
    """Writes the image and its SBOM. `unpacked` has the contents of the tarball, with these `packages`."""
    packages = packages | assemble(unpacked, scratch / "root")
    write_layout(build, scratch / "root", scratch / "layout")
    (output / f"{build.name}.oci.tar").write_bytes(build.make_tar(scratch / "layout", ""))
    sbom = third_party.make_sbom(build, "container", packages, etcd)
    (output / f"{build.name}.oci.cdx.json").write_text(sbom, "utf-8")
