"""Checks that every file that repeats the version of CMakeLists.txt has the same one."""

import pathlib
import re

# Each pattern must match at least once in its files, and its group is the version.
PLACES = {
    "CHANGELOG.md": r"\A[^\0]*?^## (\d\S*)",
    "deploy/debian/changelog": r"\Aholdfast \((\S+)\)",
    "deploy/helm/holdfast/Chart.yaml": r'^(?:version|appVersion): "?([^"\s]+)',
    "deploy/kubernetes/kustomization.yaml": r"name: holdfast\n +newTag: (\S+)",
    "deploy/agent/*.yaml": r"image: holdfast:?(\S*)",
    "deploy/docker/*.yaml": r"image: holdfast(?!-):?(\S*)",
    "Dockerfile": r"--tag holdfast:(\S+)",
    "clients/go/doc.go": r'^const Version = "(\S+)"',
    "clients/python/pyproject.toml": r'^version = "(\S+)"',
    "clients/python/src/holdfast/__init__.py": r'^__version__ = "(\S+)"',
    "clients/typescript/package*.json": r'"name": "holdfast-client",\s+"version": "(\S+)"',
}
# Pages need not name an artifact, but those that do must name the current one.
PAGES = ("README.md", "docs/**/*.md", "clients/*/README.md", "examples/*/README.md")
ARTIFACT = r"holdfast(?:[-_][a-z]+)?(?:[-_:]|@v)(\d+\.\d+\.\d+)"


def find_mismatches(checkout: pathlib.Path, version: str) -> list[str]:
    """Returns one line for each file that has another version, or has none although it should."""
    problems = []
    for files, pattern in {**PLACES, **dict.fromkeys(PAGES, ARTIFACT)}.items():
        for path in sorted(checkout.glob(files)) or [checkout / files]:
            found = set(re.findall(pattern, path.read_text("utf-8"), re.M)) if path.exists() else set()
            if found - {version} or (files in PLACES and not found):
                problems.append(f"{path.relative_to(checkout)} has {sorted(found) or 'no version'}, and not {version}")
    return problems
