"""Bearer tokens and TLS certificates, which are read again while the client runs (C18)."""

from __future__ import annotations

import math
import os
import re
import ssl
from typing import Callable, Union

from ._errors import InvalidArgument, Unauthenticated
from ._hooks import logger
from ._time import now

Path = Union[str, "os.PathLike[str]"]

TOKEN_MAX_AGE = 10.0
TOKEN_FILE_MAX_BYTES = 1 << 20
# The length stays below the server's limit for headers, beyond which it closes the connection.
_TOKEN = re.compile(r"[^\x00-\x1f\x7f\ud800-\udfff]{1,12000}")
_COMMENT = re.compile(rb"(?:^|[ \t])#.*")
# This makes an intermediate CA a trust anchor too. Python 3.9 has no name for the flag.
_VERIFY_X509_PARTIAL_CHAIN = 0x80000


def read_token_file(path: Path) -> str:
    """Returns the first token. A comment begins with a # at the start of a line or after a blank."""
    try:
        with open(path, "rb") as file:
            lines = file.read(TOKEN_FILE_MAX_BYTES).removeprefix(b"\xef\xbb\xbf").splitlines()
    except OSError as error:
        raise InvalidArgument(f"cannot read the token file {path}: {error.strerror}", field="token_file",
                              limit="a readable file") from None
    for line in lines:
        if token := _COMMENT.sub(b"", line).strip(b" \t"):
            return check_token(token.decode(errors="surrogateescape"), "token_file")
    raise InvalidArgument(f"{path} contains no token (a line that begins with # is a comment)", field="token_file",
                          limit="a file with a token")


def check_token(token: str, field: str = "token") -> str:
    if not isinstance(token, str) or not _TOKEN.fullmatch(token) or len(token.encode()) > 12000:
        limit = "1 to 12,000 bytes of UTF-8 without control characters"
        raise InvalidArgument(f"the token must be {limit}", field=field, limit=limit)
    return token


class TokenSource:
    """Caches the result of a function that returns the token."""

    def __init__(self, read: Callable[[], str]) -> None:
        self._read = read
        self._token = ""
        self._read_at = -math.inf

    def __reduce__(self) -> tuple[object, ...]:
        return TokenSource, (self._read,)  # A token from a file or a function stays out of the pickle.

    @property
    def fresh(self) -> str:
        """The token if it need not be read again, and otherwise nothing. Unlike `get`, this never blocks."""
        return self._token if now() - self._read_at < TOKEN_MAX_AGE else ""

    def get(self) -> str:
        if not self.fresh:
            self.refresh()
        return self._token

    def refresh(self) -> None:
        """Reads the token again. If that fails, the old one stays, because its file may just be being replaced."""
        self._read_at = now()
        try:
            self._token = check_token(self._read())
        except Exception as error:
            # The message of a foreign exception could contain the token.
            reason = str(error) if isinstance(error, InvalidArgument) else type(error).__name__
            if not self._token:
                raise Unauthenticated(f"cannot get a token: {reason}") from error
            logger.warning("cannot get a new token, and keep the old one: %s", reason)


class TlsSource:
    """Provides the TLS context for new connections, and loads it again when one of its files has changed."""

    def __init__(self, ca: Path | None, cert: Path | None, key: Path | None) -> None:
        if key and not cert:
            raise InvalidArgument("a key needs a client certificate", field="cert", limit="a PEM file")
        self._ca, self._cert, self._key = ca, cert, key
        self._version = self._read_version()
        self._context = self._load()

    def __reduce__(self) -> tuple[object, ...]:
        return TlsSource, (self._ca, self._cert, self._key)

    def get(self) -> ssl.SSLContext:
        version = self._read_version()
        if version != self._version:
            try:
                self._context = self._load()
                self._version = version
            except InvalidArgument as error:
                logger.warning("keeping the old certificates: %s", error)
        return self._context

    def _read_version(self) -> object:
        try:
            files = [os.stat(path) for path in (self._ca, self._cert, self._key) if path]
        except OSError:
            return None
        return [(file.st_ino, file.st_size, file.st_mtime_ns, file.st_ctime_ns) for file in files]

    def _load(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        context.verify_flags |= _VERIFY_X509_PARTIAL_CHAIN
        context.set_alpn_protocols(["http/1.1"])
        try:
            if self._ca:
                context.load_verify_locations(self._ca)
            else:
                context.load_default_certs()
        except OSError as error:
            raise InvalidArgument(f"cannot load the CA file {self._ca}: {error}", field="ca",
                                  limit="a PEM file") from None
        try:
            if self._cert:
                # Without a password, OpenSSL would prompt for that of an encrypted key.
                context.load_cert_chain(self._cert, self._key, password="")
        except OSError as error:
            raise InvalidArgument(f"cannot load the certificate {self._cert} with the key {self._key or self._cert}: "
                                  f"{error}", field="cert", limit="PEM files with an unencrypted key") from None
        return context
