"""Drives a released server, and turns its data directory into a recording. See README.md."""

import contextlib
import gzip
import http.client
import json
import shutil
import socket
import struct
import subprocess
import sys
import urllib.parse
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "e2e" / "lib"))

from harness import free_port, wait_until  # noqa: E402

__all__ = ["Json", "Recorder", "expect", "wait_until"]

Json = dict[str, Any]

# This is the lowest value of `snapshot_bytes` that the releases accept.
SNAPSHOT_BYTES = 1 << 20
SECTOR_BYTES = 512
# A variable such as HOLDFAST_INITIAL_FEATURE_LEVEL would change what is recorded.
ENVIRONMENT: dict[str, str] = {}


def expect(condition: object, response: object) -> None:
    if not condition:
        raise RuntimeError(f"unexpected response: {response}")


class Recorder:
    """One single server on a new data directory. It collects the facts that the server reports."""

    def __init__(self, program: Path, scratch: Path) -> None:
        self.facts: list[str] = []
        self._program = program
        self._scratch = scratch
        self._data = scratch / "data"
        self._grpc_port, self._http_port, self._resp_port = free_port(), free_port(), free_port()
        self._server: subprocess.Popen[bytes] | None = None

    def start(self, *options: str) -> None:
        command = [str(self._program), "server", "--data-dir", str(self._data), "--log-level", "error",
                   "--listen", f"127.0.0.1:{self._grpc_port}", "--http", f"127.0.0.1:{self._http_port}",
                   "--resp", f"127.0.0.1:{self._resp_port}", "--set", "tick=500ms",
                   "--set", f"snapshot_bytes={SNAPSHOT_BYTES}", *options]
        self._server = subprocess.Popen(command, env=ENVIRONMENT)
        wait_until(self._is_ready, "the server")

    def stop(self) -> None:
        if self._server is not None:
            self._server.kill()
            self._server.wait()
            self._server = None

    @contextlib.contextmanager
    def as_region(self) -> Iterator[None]:
        """Replaces the server by the only node of a region, whose log a single server then continues. This needs
        `etcd` in the PATH."""
        self.stop()
        shutil.rmtree(self._data)
        address, backup = f"127.0.0.1:{free_port()}", str(self._scratch / "region.hfb")
        command = ["etcd", "--data-dir", str(self._scratch / "etcd"), "--listen-client-urls", f"http://{address}",
                   "--advertise-client-urls", f"http://{address}", "--listen-peer-urls",
                   f"http://127.0.0.1:{free_port()}"]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL) as etcd:
            try:
                self.start("--etcd", address, "--node", "a", "--node-listen", f"127.0.0.1:{free_port()}",
                           "--region", "a", "--global", address)
                yield
                self.stop()
                self.run_on_directory("backup", backup, "--etcd", address)
            finally:
                etcd.kill()
        shutil.rmtree(self._data)
        subprocess.run([str(self._program), "restore", backup, str(self._data), "--token-floor", str(1 << 40)],
                       check=True, env=ENVIRONMENT, stdout=subprocess.DEVNULL)
        self.start()

    def run_on_directory(self, command: str, *arguments: str) -> None:
        subprocess.run([str(self._program), command, str(self._data), *arguments], check=True, env=ENVIRONMENT,
                       stdout=subprocess.DEVNULL)

    def send(self, route: str, **fields: object) -> http.client.HTTPConnection:
        """Sends a request and does not wait for the response. The caller closes the connection."""
        connection = self._connect()
        connection.request("POST", f"/v1/{route}", json.dumps(fields), {"Content-Type": "application/json"})
        return connection

    def post(self, route: str, **fields: object) -> Json:
        return self._read_response(self.send(route, **fields))

    def get(self, route: str, **fields: object) -> Json:
        connection = self._connect()
        connection.request("GET", f"/v1/{route}?{urllib.parse.urlencode(fields)}")
        return self._read_response(connection)

    def add_fact(self, *words: object) -> None:
        self.facts.append(" ".join(map(str, words)))

    def save(self, folder: Path) -> None:
        """Makes the server write a snapshot, stops it, and replaces the recording in `folder`."""
        self._pad_log()
        wait_until(lambda: list(self._data.glob("snapshot-*.hfs")), "a snapshot")
        self.stop()
        [snapshot] = self._data.glob("snapshot-*.hfs")
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        (folder / snapshot.name).write_bytes(snapshot.read_bytes())
        # Without a snapshot in the directory, the backup has the log from its first entry on.
        snapshot.unlink()
        self._cut_log_after(int(snapshot.stem.removeprefix("snapshot-")))
        backup = self._scratch / "log.hfb"
        self.run_on_directory("backup", str(backup))
        (folder / "log.hfb.gz").write_bytes(gzip.compress(backup.read_bytes(), mtime=0))
        (folder / "facts.txt").write_text("".join(f"{fact}\n" for fact in self.facts), encoding="utf-8")

    def _connect(self) -> http.client.HTTPConnection:
        return http.client.HTTPConnection("127.0.0.1", self._http_port, timeout=30)

    @staticmethod
    def _read_response(connection: http.client.HTTPConnection) -> Json:
        try:
            response: Json = json.load(connection.getresponse())
            return response
        finally:
            connection.close()

    def _is_ready(self) -> bool:
        try:
            return "index" in self.get("status")
        except ConnectionError:
            return False

    def _pad_log(self) -> None:
        """Fills the log until a snapshot is due. The commands name no lease that exists, so they leave nothing in the
        state. They are equal and arrive together, so they compress well."""
        words = (b"HOLDFAST.PROCLAIM", b"padding", b"1" * 32, b"x" * 1024)
        command = b"*4\r\n" + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
        count = SNAPSHOT_BYTES // 1024
        with socket.create_connection(("127.0.0.1", self._resp_port), timeout=30) as connection:
            connection.sendall(command * count)
            replies = b""
            while replies.count(b"NOT_PROCLAIMED") < count:
                received = connection.recv(1 << 16)
                expect(received and not received.startswith(b"-"), received)
                replies += received

    def _cut_log_after(self, index: int) -> None:
        """Zeroes the later groups, as if they had never been written (docs/internals/formats/journal.md)."""
        [segment] = (path for path in self._data.iterdir() if path.read_bytes().startswith(b"HOLDFAST"))
        content = segment.read_bytes()
        for offset in range(SECTOR_BYTES, len(content), SECTOR_BYTES):
            begins_group = content[offset + SECTOR_BYTES - 1] in b"of"
            if begins_group and struct.unpack_from("<Q", content, offset + 8)[0] > index:
                with segment.open("r+b") as file:
                    file.seek(offset)
                    file.write(bytes(len(content) - offset))
                return
