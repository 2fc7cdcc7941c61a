#!/usr/bin/env python3
"""Generates the wire types of the client libraries and the OpenAPI file from proto/."""

import argparse
import sys
from pathlib import Path

from wire import languages, openapi
from wire.model import HTTP_TYPES, Api

ROOT = Path(__file__).resolve().parent.parent
CLIENT_SERVICES = ("Locks.", "Sessions.", "Elections.")
METHODS_WITHOUT_CLIENT = ("Locks.Break", "Locks.AllotToken", "Locks.ListRuns", "Locks.ForgetRun")


def generate(api: Api) -> dict[str, str]:
    """Returns the text of each generated file by its path."""
    roots = [message for name, method in api.methods.items()
             if name.startswith(CLIENT_SERVICES) and name not in METHODS_WITHOUT_CLIENT
             for message in (method.request, method.response)]
    types = api.reachable_from(roots + [definition.name for definition in HTTP_TYPES])
    return {
        "clients/python/src/holdfast/_wire.py": languages.python_source(types),
        "clients/typescript/src/wire.ts": languages.typescript_source(types),
        "clients/go/internal/wire/wire.go": languages.go_source(types),
        "docs/reference/holdfast.openapi.yaml": openapi.openapi_source(api),
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if a file is out of date")
    parser.add_argument("root", nargs="?", type=Path, default=ROOT, help="the repository (default: this one)")
    arguments = parser.parse_args()
    files = generate(Api(str(arguments.root)))
    failed = False
    for name, text in files.items():
        path = arguments.root / name
        if path.exists() and path.read_text(encoding="utf-8") == text:
            continue
        if arguments.check:
            print(f"{name} is out of date; run scripts/generate_wire.py")
            failed = True
        else:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
            print(f"wrote {name}")
    if not failed:
        print(f"wire: {len(files)} generated files are up to date")
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
