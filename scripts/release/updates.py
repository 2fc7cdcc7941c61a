"""Refuses to bundle a Debian package of which apt knows a newer version."""

import datetime
import email.utils
import pathlib
import re

from release.commands import ReleaseError, run
from release.third_party import Package

REMEDY = "Install them with `scripts/install_deps.sh --updates`, as root or with sudo. `./dev release` does that too."


def check_security_list() -> None:
    """Without a current list of Debian's security updates, every package would seem to be up to date."""
    indexes = run("apt-get", "indextargets", "--format", "$(FILENAME)", "Label: Debian-Security", "Component: main")
    for index in indexes.splitlines():
        release = pathlib.Path(index.rpartition("_main_")[0] + "_InRelease")
        expiry = re.search(r"^Valid-Until: (.+)$", release.read_text("utf-8"), re.M) if release.exists() else None
        if expiry and email.utils.parsedate_to_datetime(expiry[1]) > datetime.datetime.now(datetime.UTC):
            return
    raise ReleaseError("apt has no current list of Debian's security updates. Add the security suite to its sources, "
                       "and run `apt-get update`.")


def check_up_to_date(packages: set[Package]) -> None:
    """Takes packages of this machine. scripts/install_arm64_system.sh keeps those of a cross-build up to date."""
    check_security_list()
    names = sorted(package.name for package in packages if package.purl.startswith("pkg:deb/"))
    policy = run("env", "LC_ALL=C", "apt-cache", "policy", *names)
    versions = re.findall(r"^(\S+):\n +Installed: (\S+)\n +Candidate: (\S+)$", policy, re.M)
    if len(versions) != len(names):
        raise ReleaseError(f"apt does not list the versions of all of {names}:\n{policy}")
    if outdated := [f"  {name} {old} (now {new})\n" for name, old, new in versions if old != new]:
        raise ReleaseError(f"these packages would be bundled without Debian's updates:\n{''.join(outdated)}{REMEDY}")
