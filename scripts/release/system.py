"""The Debian system whose libraries a build uses: this machine, or the root of scripts/install_arm64_system.sh."""

import dataclasses
import pathlib
import re

from release.commands import ReleaseError, run

# Debian and container images use the first names. The names of our files have the second ones, as `uname -m` does.
MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
ROOT = pathlib.Path("/")


@dataclasses.dataclass(frozen=True)
class System:
    architecture: str
    root: pathlib.Path = ROOT

    @classmethod
    def native(cls) -> "System":
        architecture = run("dpkg", "--print-architecture").strip()
        if architecture not in MACHINES:
            raise ReleaseError(f"releases are for {' and '.join(MACHINES)}, but this machine is {architecture}")
        return cls(architecture)

    @property
    def is_emulated(self) -> bool:
        return self.root != ROOT

    @property
    def machine(self) -> str:
        return MACHINES[self.architecture]

    @property
    def strip(self) -> str:
        return f"{self.machine}-linux-gnu-strip" if self.is_emulated else "strip"

    @property
    def dpkg_settings(self) -> tuple[str, ...]:
        """The environment variables with which dpkg's tools describe this system."""
        return f"DPKG_ADMINDIR={self.path('/var/lib/dpkg')}", f"DEB_HOST_ARCH={self.architecture}"

    def path(self, absolute: str) -> pathlib.Path:
        """Returns where a file of the system is on this machine."""
        return self.root / absolute.lstrip("/")

    def query(self, *words: str) -> str:
        return run("env", *self.dpkg_settings, "dpkg-query", *words)

    def run(self, *words: str | pathlib.Path, setting: str = "") -> str:
        """Returns the output of a program for this system, which gets one more environment variable."""
        prefix: list[str | pathlib.Path] = ["env", "-u", "LD_LIBRARY_PATH", "-u", "LD_PRELOAD"]
        if self.is_emulated:
            prefix += [self.root.parent / f"qemu/qemu-{self.machine}", "-L", self.root, *(["-E"] if setting else [])]
        return run(*prefix, *([setting] if setting else []), *words)

    def find_libraries(self, programs: list[pathlib.Path]) -> set[pathlib.Path]:
        """Returns every shared library that the programs load, including the C library and the dynamic loader."""
        # A static program, such as the etcd that its authors publish, would ignore the variable and start.
        dynamic = [path for path in programs if "dynamically linked" in run("file", "--brief", path)]
        listing = "".join(self.run(path, setting="LD_TRACE_LOADED_OBJECTS=1") for path in dynamic)
        if "not found" in listing:
            raise ReleaseError(f"a library is missing:\n{listing}")
        return {self.path(path) for path in re.findall(r"\s(/\S+) \(0x", listing)}
