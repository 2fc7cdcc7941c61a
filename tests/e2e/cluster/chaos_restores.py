"""Destroys a service again and again, and brings it back with `holdfast restore` and `holdfast recover`.

Each round grants locks, changes identities and raises `ttl_max`, and ends with SIGKILL and a disaster from a shuffled
deck. A seed reproduces these choices, but not the timing. There is no audit log to help. The run fails unless

- every fencing token is higher than all earlier ones, and above the clock only as far as the run has lifted it,
- a guard in PostgreSQL accepts each new holder, and then rejects all old ones,
- a backup follows each change soon, and a restore beside that backup reports that it knows the change,
- no credential works that was revoked before the time which a restore reports, and the others do,
- the block covers the longest lease, and
- a clock that is behind the backup, or years ahead, is refused with a message that names --token-floor.

The run keeps to the assumptions of models/token_floor.pml. If it has lifted the tokens above the clock, it lets the
clock catch up before it destroys the backups that know about that.
"""

import argparse
import datetime
import hashlib
import os
import pathlib
import random
import shutil
import sys
import time
import unittest
from unittest import mock

from cluster.chaos import Deck, choose
from cluster.restores_judges import ROWS, TOKEN_EPOCH, Calendar, Change, Credential, GuardedTable, Ledger
from cluster.restores_services import USAGE, GeneratedCluster, PackagedServer
from lib import harness, machines

SERVICES = {"server": PackagedServer, "cluster": GeneratedCluster}
DISASTERS = ("crash", "restore_folder", "restore_newest", "restore_old", "restore_alone", "restore_twice", "recover",
             "recover_empty", "refused_clock", "fast_clock", "low_floor", "high_floor", "total_loss")
NOT_ACQUIRED, NOT_PERMITTED = 75, 77
MINUTE, HOUR, DAY = 60, 3600, 86_400
# A cluster reserves the tokens of 10 s in etcd, and each recovery may continue above those.
RESERVED_SECONDS = 10
# This is well below the minute that a backup waits once its burst is used up.
BACKUP_DEADLINE = 40.0


def parse_time(text):
    return datetime.datetime.fromisoformat(text).timestamp()


class Run:
    def __init__(self, case, service, seed):
        self.case, self.seed = case, seed
        self.dice = random.Random(seed)
        self.begun = time.monotonic()
        self.table, self.ledger, self.calendar = GuardedTable(case), Ledger(), Calendar(case)
        case.enterContext(mock.patch.dict(os.environ, self.calendar.env))
        self.service = SERVICES[service](case)
        self.turn = 0
        self.ttl_max = 10 * MINUTE
        self.lead = 0  # How many seconds the tokens may be above the clock.
        self.copies = []  # The backups that were downloaded to other places, with the oldest first.
        self.last_backed_up = 0  # When the last change began that a backup has followed.

    def say(self, text):
        print(f"{time.monotonic() - self.begun:8.2f} s  {text}", flush=True)

    def json(self, *words, code=0):
        answer = self.service.run(*words, "--timeout", "60s", "-o", "json")
        assert answer.code == code, f"{words}: {answer}"
        return answer.json

    def begin(self):
        self.calendar.advance(DAY)  # A clock that is set back must not precede the certificates.
        self.ledger.credentials = [Credential("shop", token, None) for token in self.service.file_tokens]
        self.copies = []
        self._await_backups_since(self._change(self.service.found).begun)
        self.grant()

    def round(self, disaster):
        self.turn += 1
        self.dice = random.Random(f"{self.seed}/{self.turn}/{disaster}")
        self.say(f"round {self.turn}: {disaster}")
        self.add_identity()
        self.download_backup()
        # The downloaded backup knows nothing of what follows.
        self.calendar.advance(self.dice.randrange(10 * MINUTE, 3 * HOUR))
        self.grant()
        self.take_long_lease()
        self.revoke(self.dice.choice((self.replace_token, self.remove_identity)))
        if self.ledger.valid(in_file=True):
            self.revoke(self.delete_file_token)
        self.grant()
        if self.ledger.valid(in_file=False) and self.dice.random() < 0.3:
            self.remove_identity()  # Its backup races with the kill.
        self.service.kill()
        self.calendar.advance(self.dice.randrange(MINUTE, HOUR))
        self.service.choose_machine(self.dice)
        getattr(self, disaster)()

    # What clients and administrators do.

    def _acquire(self, name, ttl):
        grant = self.json("acquire", name, "--ttl", f"{ttl}s", "--wait", "60s")
        token = int(grant["fencing_token"])
        return token, grant["lease_id"]

    def grant(self):
        for row in ROWS:
            token, lease_id = self._acquire(f"orders/{row}", 5)
            self.table.write(row, token)
            self.ledger.record_grant(token)
            self.service.run("release", f"orders/{row}", "--lease-id", lease_id)
        above = (self.ledger.highest_token - self.calendar.token()) / 1e6
        assert above <= self.lead, f"the tokens are {above} s above the clock, but were lifted by {self.lead} s"

    def _change(self, action):
        self.calendar.advance(2)  # Times are reported in seconds, and each change needs its own.
        begun = int(self.calendar.now())
        action()
        return Change(begun, self.calendar.now())

    def _token_file(self, token):
        path = pathlib.Path(self.case.path(token))
        path.write_text(token)
        return path

    def _issue_token(self, command, name):
        token = f"token-of-{name}-{self.dice.getrandbits(64):x}"
        words = ("identity", command, name, "--token-from", self._token_file(token), "--out", self.case.path(name))
        credential = Credential(name, token, self._change(lambda: self.json(*words)))
        self.ledger.credentials.append(credential)
        self.await_backup(credential.added)

    def add_identity(self):
        self._issue_token("add", f"app-{self.dice.getrandbits(32):x}")

    def take_long_lease(self):
        self.ttl_max += self.dice.randrange(MINUTE, 2 * MINUTE)
        change = self._change(lambda: self.json("namespace", "set", "default", "--ttl-max", f"{self.ttl_max}s"))
        self.await_backup(change)
        token, _ = self._acquire(f"long/{self.turn}", self.ttl_max)
        self.ledger.record_grant(token)
        self.ledger.leases.append((change, self.ttl_max))

    def revoke(self, how):
        self.await_backup(how())

    def replace_token(self):
        old = self.dice.choice(self.ledger.valid(in_file=False))
        self.say(f"  a token of {old.identity} is replaced")
        self._issue_token("rotate", old.identity)
        digest = hashlib.sha256(old.token.encode()).hexdigest()
        old.revoked = self._change(lambda: self.json("identity", "revoke", old.identity, digest))
        return old.revoked

    def remove_identity(self):
        valid = self.ledger.valid(in_file=False)
        name = self.dice.choice(valid).identity
        self.say(f"  {name} is removed")
        change = self._change(lambda: self.json("identity", "remove", name))
        for credential in valid:
            if credential.identity == name:
                credential.revoked = change
        return change

    def delete_file_token(self):
        credential = self.dice.choice(self.ledger.valid(in_file=True))
        self.say(f"  {credential.token} is deleted")

        def delete():
            self.service.delete_file_token(credential.token)
            harness.wait_until(lambda: not self._works(credential), "the deleted token is refused")
        credential.revoked = self._change(delete)
        return credential.revoked

    def _works(self, credential):
        answer = self.service.run("whoami", "--timeout", "60s", token_file=self._token_file(credential.token))
        assert answer.code in (0, NOT_PERMITTED), answer
        return answer.code == 0

    # Backups.

    def download_backup(self):
        path = pathlib.Path(self.case.path(f"elsewhere/{self.turn}/copy.hfb"))
        path.parent.mkdir(parents=True)
        self.json("backup", path)
        self.copies.append(path)

    def _preview(self, folder):
        answer = harness.run("restore", folder, self.case.path("dry/data"), "--dry-run", "-o", "json")
        assert answer.code == 0 and not os.path.exists(self.case.path("dry")), answer
        return answer.json

    def _await_backups(self, matches):
        """Waits for a backup whose preview matches on each machine. Returns the time that all of them know."""
        times = []
        for folder in self.service.backup_folders():
            seen = set()

            def find_backup(folder=folder, seen=seen):
                new = set(folder.glob("*.hfb")) - seen
                seen |= new
                return new and matches(found := self._preview(folder)) and found
            found = harness.wait_until(find_backup, f"a backup in {folder} knows the last change", BACKUP_DEADLINE)
            times.append(parse_time(found["known_until"]))
        return min(times)

    def _await_backups_since(self, begun):
        self._await_backups(lambda found: parse_time(found["known_until"]) >= begun)
        self.last_backed_up = begun

    def await_backup(self, change):
        self._await_backups_since(change.begun)
        change.backed_up = True

    # Disasters. Each begins when all processes have been killed, and ends with a service that grants locks.

    def _resume(self, answer, knows_newest=True):
        """Judges the answer of a restore or recovery, and the service that starts from it."""
        assert answer.code == 0, answer
        report = answer.json
        self.say(f"  the floor is {report['token_floor']}, and changes are known until {report['known_until']}")
        known_until = parse_time(report["known_until"])
        assert known_until <= self.calendar.now(), report
        assert known_until >= self.last_backed_up or not knows_newest, f"a newer backup was not read: {report}"
        self.ledger.forget_after(known_until)
        self.lead += RESERVED_SECONDS
        started = time.monotonic()
        self._change(self.service.start)
        # A node's first backup may end with the recovery's own entry, which is older than the start.
        self.last_backed_up = self._await_backups(
            lambda found: int(found["contents"]["last_token"]) >= int(report["token_floor"]))

        self._check_credentials()
        assert self.json("acquire", "blocked", code=NOT_ACQUIRED)["outcome"] == "GRANTS_BLOCKED"
        blocks = {block["namespace"]: int(block["locks_ms"]) for block in self.json("namespace", "blocks")["blocks"]}
        blocked = blocks["default"] / 1000 + time.monotonic() - started
        longest = max((ttl for _, ttl in self.ledger.leases), default=0)
        assert blocked >= longest, f"a block of {blocked} s does not cover a lease of {longest} s"
        self.json("namespace", "unblock", "--all", "--reason", "the guard rejects the old holders")
        self.ledger.leases = []
        self.grant()

    def _check_credentials(self):
        for credential in self.ledger.credentials:
            works = self._works(credential)
            assert works == (not credential.revoked), f"{credential} {'works again' if works else 'is refused'}"

    def _restore(self, source, *flags):
        self.service.lose_data()
        return self.service.restore(source, *flags, "-o", "json")

    def _any_source(self):
        return self.dice.choice((self.service.backups, self.dice.choice(self.copies)))

    def _lose_backups(self):
        self.calendar.advance(self.lead)
        for folder in self.service.backup_folders():
            shutil.rmtree(folder)

    def crash(self):
        self.service.start()
        self._check_credentials()
        self.grant()

    def restore_folder(self):
        self._resume(self._restore(self.service.backups))

    def restore_newest(self):
        self._resume(self._restore(max(self.service.backups.glob("*.hfb"), key=os.path.getmtime)))

    def restore_old(self, *flags):
        self._resume(self._restore(self.dice.choice(self.copies), *flags))

    def restore_alone(self):
        self._lose_backups()
        self._resume(self._restore(self.dice.choice(self.copies)), knows_newest=False)

    def restore_twice(self):
        """The second restore follows at once, and has nothing that tells it about the first."""
        self.restore_old()
        self.service.kill()
        self._lose_backups()
        self._resume(self._restore(self.copies[0]), knows_newest=False)

    def recover(self):
        self.service.lose_others()
        self._resume(self.service.recover("-o", "json"))

    def recover_empty(self):
        self.service.lose_data()
        self._resume(self.service.recover("-o", "json"))

    def refused_clock(self):
        source, now = self._any_source(), self.calendar.now()
        behind = self.last_backed_up - MINUTE - now
        self.calendar.set_error(TOKEN_EPOCH - DAY - now)
        self.case.assert_error(self._restore(source), **self.service.refusal_of_ancient_clock)
        for error in (6 * 365 * DAY, behind):
            self.calendar.set_error(error)
            self.case.assert_error(self._restore(source), USAGE, contains="--token-floor")
        if self.dice.random() < 0.5:
            self.say("  the clock stays behind, and the operator knows the highest token")
            answer = self._restore(source, "--token-floor", str(self.ledger.highest_token + 10**7))
            self.lead += RESERVED_SECONDS
            self.calendar.set_error(0)
        else:
            self.calendar.set_error(0)
            answer = self._restore(source)
        self._resume(answer)

    def fast_clock(self):
        """Nothing can tell that the clock is a day ahead."""
        self.calendar.set_error(DAY)
        answer = self._restore(self._any_source())
        self.calendar.set_error(0)
        self.lead += DAY
        self._resume(answer)

    def low_floor(self):
        self.restore_old("--token-floor", "1000000")

    def high_floor(self):
        self.lead += DAY
        floor = self.calendar.token() + DAY * 10**6
        self.restore_old("--token-floor", str(floor))
        assert self.ledger.highest_token > floor, f"token {self.ledger.highest_token} is not above the floor {floor}"

    def total_loss(self):
        self._lose_backups()
        self.service.lose_data()
        self.lead = 0
        self.ledger.leases = []
        self.begin()


class Case(machines.TestCase):
    def survive(self, service, seed, names=DISASTERS, count=None):
        """Takes `count` rounds, or one with each of the disasters `names`."""
        if pathlib.Path("/proc/self/uid_map").read_text().split()[2] == "1":
            self.skipTest("PostgreSQL needs an account other than root, which a user's own namespace lacks")
        print(f"{service}, seed {seed}", flush=True)
        run, deck = Run(self, service, seed), Deck(names, seed)
        try:
            run.begin()
            for _ in range(count or len(names)):
                run.round(deck.draw())
        except AssertionError:
            print(run.service.logged())
            raise
        run.say(f"{run.ledger.grants} grants had rising tokens through {run.turn} disasters")


def main():
    def words(text):
        return text.split(",")

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("holdfast", type=os.path.abspath)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 31))
    parser.add_argument("--service", choices=SERVICES, help="the set-up (each in turn)")
    parser.add_argument("--rounds", type=int, help="the number of rounds (each disaster once)")
    parser.add_argument("--only", type=words, default=[], help="names or their beginnings: " + ", ".join(DISASTERS))
    parser.add_argument("--without", type=words, default=[], help="the disasters to leave out")
    options = parser.parse_args()
    try:
        names = choose(DISASTERS, options.without, options.only)
    except ValueError as error:
        parser.error(str(error))
    machines.enter_private_network()
    harness.BINARY = options.holdfast

    class Seeded(Case):
        def __init__(self, service):
            super().__init__()
            self.service = service

        def runTest(self):
            self.survive(self.service, options.seed, names, options.rounds)

    suite = unittest.TestSuite(map(Seeded, [options.service] if options.service else SERVICES))
    result = unittest.TextTestRunner(verbosity=2).run(suite)
    sys.exit(0 if result.wasSuccessful() and not result.skipped else 1)


if __name__ == "__main__":
    main()
