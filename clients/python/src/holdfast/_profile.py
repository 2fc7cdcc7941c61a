"""Reads a profile, which is a folder with the endpoints of a service and the credentials of one identity."""

from __future__ import annotations

import os
from typing import NamedTuple

from ._credentials import Path
from ._endpoints import parse_endpoints
from ._errors import InvalidArgument


class Profile(NamedTuple):
    """The paths are absolute, or empty if the file is absent."""

    endpoints: str
    token_file: str
    ca: str
    tls: bool


def read_profile(folder: Path) -> Profile:
    folder = os.path.abspath(folder)
    endpoints = _read_endpoints(os.path.join(folder, "endpoints"))
    ca = _find_file(folder, "ca.pem")
    return Profile(endpoints, _find_file(folder, "token"), ca, tls=bool(ca) or _read_tls(folder))


def _read_endpoints(path: str) -> str:
    text = _read_text(path)
    try:
        parse_endpoints(text)
    except InvalidArgument as error:
        raise _invalid_profile(f"{path}: {error}") from None
    return text


def _read_tls(folder: str) -> bool:
    """Returns whether a profile without `ca.pem` uses TLS."""
    path = _find_file(folder, "tls")
    if not path:
        raise _invalid_profile(f'{folder} needs ca.pem, or a file tls that says "off" or "system"')
    mode = _read_text(path)
    if mode not in ("off", "system"):
        raise _invalid_profile(f'{path} must say "off" or "system"')
    return mode == "system"


def _read_text(path: str) -> str:
    try:
        with open(path, encoding="utf-8-sig", errors="surrogateescape") as file:
            text = file.read()
    except OSError as error:
        raise _invalid_profile(f"cannot read the profile's file {path}: {error.strerror}") from None
    if "\0" in text:
        raise _invalid_profile(f"{path} is not UTF-8 text")
    return text.strip()


def _find_file(folder: str, name: str) -> str:
    """A broken link counts as present, so that it causes an error instead of a connection with less protection."""
    path = os.path.join(folder, name)
    return path if os.path.lexists(path) else ""


def _invalid_profile(message: str) -> InvalidArgument:
    return InvalidArgument(message, field="profile", limit="a folder with the files endpoints, and ca.pem or tls")
