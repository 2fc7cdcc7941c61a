"""What judges the runs of chaos_restores.py. None of it reads a log or a backup of the service."""

import dataclasses
import datetime
import time

from guard import guard_stores
from lib.wall_clock import WallClockShim

TOKEN_EPOCH = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC).timestamp()
ROWS = (1, 2)
STALE_TOKEN = "LF004"


class Calendar:
    """The true time of a run, in which hours pass at once. The programs see it, unless their clock is set wrong."""

    def __init__(self, case):
        self._shim = WallClockShim(case)
        self._ahead = 0
        self.env = self._shim.env

    def now(self):
        return time.time() + self._ahead

    def advance(self, seconds):
        self._ahead += seconds
        self.set_error(0)

    def set_error(self, seconds):
        self._shim.shift(self._ahead + int(seconds))

    def token(self):
        return int((self.now() - TOKEN_EPOCH) * 1e6)


class GuardedTable:
    """A table in PostgreSQL with one lock for each row. It remembers the fencing token of every writer."""

    def __init__(self, case):
        database = guard_stores.PostgreSql(case)
        database.install()
        self._sql = case.enterContext(database.connect())
        self._sql("CREATE TABLE orders (id int PRIMARY KEY, writer bigint)",
                  *(f"INSERT INTO orders VALUES ({row}, 0)" for row in ROWS),
                  "SELECT holdfast.guard('orders', 'orders/{id}')")
        self.writers = {row: [] for row in ROWS}

    def _accepts(self, row, token):
        try:
            self._sql("BEGIN", f"SET LOCAL holdfast.fence = '{token}@orders/{row}'",
                      f"UPDATE orders SET writer = {token} WHERE id = {row}", "COMMIT")
        except guard_stores.Refused as refusal:
            assert refusal.code == STALE_TOKEN, refusal
            self._sql("ROLLBACK")
            return False
        return True

    def write(self, row, token):
        """The new holder writes, and then every old one tries again."""
        assert self._accepts(row, token), f"the guard rejects the new token {token} after {self.writers[row][-3:]}"
        accepted = [old for old in self.writers[row] if self._accepts(row, old)]
        assert not accepted, f"the guard accepts the old tokens {accepted} after {token}"
        assert self._sql(f"SELECT writer FROM orders WHERE id = {row}") == str(token)
        self.writers[row].append(token)


@dataclasses.dataclass
class Change:
    """A change that took effect between two true times. It is `backed_up` once a backup has followed it."""

    begun: int
    ended: float
    backed_up: bool = False

    def is_before(self, known_until):
        return self.ended < known_until or (self.backed_up and self.begun <= known_until)


@dataclasses.dataclass
class Credential:
    identity: str
    token: str
    added: Change | None  # A token of a token file has none.
    revoked: Change | None = None


class Ledger:
    """The test's own list of fencing tokens, credentials and long leases."""

    def __init__(self):
        self.highest_token = 0
        self.grants = 0
        self.credentials = []
        self.leases = []  # Each has the change that allowed it, and its TTL in seconds.

    def record_grant(self, token):
        assert token > self.highest_token, f"token {token} was granted after {self.highest_token}"
        self.highest_token = token
        self.grants += 1

    def valid(self, *, in_file):
        return [each for each in self.credentials if not each.revoked and (each.added is None) == in_file]

    def forget_after(self, known_until):
        """Drops what a restore may have lost. Nothing is then expected of those credentials."""
        def is_known(change):
            return change is None or change.is_before(known_until)
        self.credentials = [each for each in self.credentials if is_known(each.added) and is_known(each.revoked)]
        self.leases = [(change, ttl) for change, ttl in self.leases if is_known(change)]
