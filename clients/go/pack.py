#!/usr/bin/env python3
"""Usage: pack.py FOLDER. Writes the Go module into FOLDER, in the layout that GOPROXY=file://FOLDER expects."""

import json
import pathlib
import re
import sys
import zipfile

MODULE = "example.com/holdfast"
SOURCE = pathlib.Path(__file__).resolve().parent


def main() -> None:
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    version = "v" + re.findall(r'const Version = "(.+)"', (SOURCE / "doc.go").read_text("utf-8"))[0]
    folder = pathlib.Path(sys.argv[1], MODULE, "@v")
    folder.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(folder / f"{version}.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        for path in [SOURCE / "go.mod", SOURCE / "README.md", *sorted(SOURCE.rglob("*.go"))]:
            archive.write(path, f"{MODULE}@{version}/{path.relative_to(SOURCE).as_posix()}")
    (folder / f"{version}.mod").write_bytes((SOURCE / "go.mod").read_bytes())
    (folder / f"{version}.info").write_text(json.dumps({"Version": version}) + "\n", "utf-8")
    (folder / "list").write_text(version + "\n", "utf-8")


if __name__ == "__main__":
    main()
