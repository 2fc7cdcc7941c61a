"""`holdfast recover` keeps every write that is in the WAL of a real etcd, or says that it cannot."""

import shutil
import struct

from lib import machines

METADATA, CHECKSUM = 1, 4
SECTOR = 512
LAST_WRITE = "acknowledged-just-before-the-power-cut"


def frame_ends(wal):
    end = 0
    while size := int.from_bytes(wal[end:end + 7], "little"):
        end += 8 + size + -size % 8
        yield end


def varint(number):
    return bytes([number]) if number < 0x80 else bytes([number & 0x7f | 0x80]) + varint(number >> 7)


def read_varint(data):
    return data[0] if data[0] < 0x80 else data[0] & 0x7f | read_varint(data[1:]) << 7


def crc32c(data, seed):
    crc = seed ^ 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return crc ^ 0xffffffff


def frame(kind, checksum, data=b""):
    record = bytes([0x08, kind, 0x10]) + varint(checksum) + (b"\x1a" + varint(len(data)) + data if data else b"")
    padding = -len(record) % 8
    return struct.pack("<Q", len(record) | (padding and 0x80 | padding) << 56) + record + bytes(padding)


def next_file(wal):
    """Returns the file that etcd creates after this one, if it has saved no hard state since it started."""
    ends = list(frame_ends(wal))
    checksum = read_varint(wal[ends[-2] + 11:][:5])
    record = wal[ends[0] + 8:][:wal[ends[0]]]
    metadata = record[5 + len(varint(read_varint(record[3:]))):]
    return frame(CHECKSUM, checksum) + frame(METADATA, crc32c(metadata, checksum), metadata)


class Wal(machines.TestCase):
    def setUp(self):
        """Saves the disk of a machine that lost power just after etcd had synced the entry of LAST_WRITE."""
        super().setUp()
        self.machines = self.cluster(names="a")
        self.host, self.saved = self.machines["a"], self.machines.folder / "saved"
        while len(list(self.host.data.glob("etcd/member/wal/*.wal"))) < 2:
            done = self.machines.etcdctl("a.example", "put", "filler", stdin=b"x" * 1_400_000)
            self.assertEqual(done.returncode, 0, done)
        self.host.stop()
        shutil.copytree(self.host.data, self.saved, ignore=shutil.ignore_patterns("*.tmp", "*:0"))
        self.host.start()
        self.machines.wait_healthy()
        self.machines.json("namespace", "create", "padding", "--timeout", "30s")
        self.machines.json("namespace", "create", LAST_WRITE)
        self.host.stop()
        self.newest = max(self.host.data.glob("etcd/member/wal/*.wal"))
        wal = self.newest.read_bytes()
        place = wal.index(LAST_WRITE.encode())
        self.wal = wal[:next(end for end in frame_ends(wal) if end > place)]

    def recover(self, wal, *words, next_wal=None):
        self.host.stop()
        shutil.rmtree(self.host.data)
        shutil.copytree(self.saved, self.host.data)
        self.newest.write_bytes(wal + bytes(0 if next_wal else 1 << 20))
        if next_wal:
            self.newest.with_name(f"{2:016x}-{1 << 32:016x}.wal").write_bytes(next_wal + bytes(1 << 20))
        return self.host.run("recover", "--token-floor", "1000000", "-o", "json", *words)

    def assert_keeps_the_last_write(self, done):
        self.assertEqual(done.code, 0, done)
        self.host.start()
        self.machines.wait_healthy()
        self.assertIn(LAST_WRITE, [row["namespace"] for row in self.machines.json("namespace", "list")["namespaces"]])

    def test_every_state_of_the_tail(self):
        longer = self.wal + frame(2, 0xffffffff, b"x" * 4 * SECTOR)
        torn = longer[:(len(self.wal) // SECTOR + 2) * SECTOR]
        with self.subTest("a torn last record"):
            self.assert_keeps_the_last_write(self.recover(torn))
        with self.subTest("a newest file without entries and without a hard state"):
            self.assert_keeps_the_last_write(self.recover(self.wal, next_wal=next_file(self.wal)))
        with self.subTest("a lost sector, at which etcd would stop without an error"):
            damaged = self.wal + bytes(SECTOR) + longer[len(self.wal):]
            refusal = self.recover(damaged)
            self.assertNotEqual(refusal.code, 0, refusal)
            self.assertIn(f"{self.newest.name} is damaged at byte {len(self.wal)}", refusal.out + refusal.err)
            self.assert_keeps_the_last_write(self.recover(damaged, "--accept-damage"))


if __name__ == "__main__":
    machines.main()
