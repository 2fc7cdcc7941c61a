"""Tests what `recover --from` makes of rotated, compressed and missing event files, and what receivers see after a
restore."""

import gzip
import itertools
import json
import os
import pathlib
import subprocess

from lib import harness
from lib import orders
from orders import orders_recovery_test as recovery


class Case(recovery.Case):
    copies = itertools.count()

    def recover(self, *files, code=0, fresh=True):
        """Rolls a copy of the backup forward. Returns the report and the warnings."""
        if fresh:
            self.target = f"restored-{next(self.copies)}"
            self.copy("backup", self.target)
        done = subprocess.run([orders.program(), "recover", "--data-dir", self.target, "-o", "json", "--from", *files],
                              cwd=self.folder, env=self.environment(), capture_output=True, text=True,
                              timeout=harness.DEADLINE, check=False)
        self.assertEqual(code, done.returncode, done.stdout + done.stderr)
        report = json.loads(done.stdout)
        return report.get("rolled_forward", report), done.stderr


class RotatedFiles(Case):
    """The backup has a receipt and a reservation. Each of three files has two later operations."""

    def setUp(self):
        super().setUp()
        self.home = self.serve("home", "--events", self.path("events"))
        self.stock(self.home)
        held = self.commit(self.home, "/v1/reservations")
        self.tool("backup", self.path("backup"), "--server", self.home.url)
        for name, path in (("events.2", f"/v1/reservations/{held}/confirm"), ("events.1", "/v1/items/rope/counts"),
                           ("events", f"/v1/orders/{held}/cancel")):
            self.commit(self.home)
            self.commit(self.home, path, {"quantity": 100} if "counts" in path else {})
            recovery.wait_until_sent(self.home)
            os.rename(self.path("events"), self.path(name))

    def compress(self, name):
        plain = pathlib.Path(self.path(name))
        plain.with_name(name + ".gz").write_bytes(gzip.compress(plain.read_bytes()))
        return name + ".gz"

    def test_all_files_in_any_order_bring_back_everything(self):
        report, warnings = self.recover("events", "events.1", self.compress("events.2"))
        self.assertEqual((6, 0, ""), (report["applied"], report["too_early"], warnings))
        restored = self.serve(self.target)
        self.assertCountEqual(recovery.ledger(self.home), recovery.ledger(restored))
        self.assert_balanced(restored)

    def test_a_missing_file_is_reported_until_it_is_passed(self):
        for files in (("events.1",), ("events.2", "events")):
            for fresh in (True, False):
                report, warnings = self.recover(*files, code=75, fresh=fresh)
                self.assertEqual(1, report["gaps"])
                self.assertIn("pass every rotated file", warnings)
        self.assertEqual(2, self.recover("events", "--from", "events.1", "events.2", fresh=False)[0]["applied"])

    def test_a_compressed_file_that_is_cut_off_is_reported(self):
        packed = pathlib.Path(self.path(self.compress("events")))
        packed.write_bytes(packed.read_bytes()[:-20])
        self.assertTrue(self.recover("events.2", "events.1", packed.name, code=75)[0]["last_line_unfinished"])

    def test_a_line_with_several_events_is_refused(self):
        lines = pathlib.Path(self.path("events.2")).read_bytes().splitlines()
        for separator, cause in ((b"\r", "one event per line"), (b"", "not JSON")):
            pathlib.Path(self.path("joined")).write_bytes(separator.join(lines) + b"\n")
            self.assertIn(cause, self.recover("joined", code=64)[0]["error"]["message"])

    def test_an_empty_file_shows_nothing_and_a_mistyped_name_changes_nothing(self):
        pathlib.Path(self.path("empty")).touch()
        self.assertTrue(self.recover("empty", code=75)[0]["unconnected"])
        self.assertIn("evnets", self.recover("events.2", "evnets", code=64)[0]["error"]["message"])
        self.assertEqual(2, self.recover("events.2", fresh=False)[0]["applied"])

    def test_files_of_an_older_release_must_reach_back_to_the_backup(self):
        for name in ("events.2", "events.1"):
            events = [{member: value for member, value in event.items() if member not in ("follows", "key_hash")}
                      for event in self.events(name)]
            pathlib.Path(self.path(name)).write_text("".join(json.dumps(event) + "\n" for event in events), "utf-8")
        for fresh in (True, False):
            self.assertTrue(self.recover("events.1", code=75, fresh=fresh)[0]["unconnected"])
        report, warnings = self.recover("events.1", "events.2")
        self.assertEqual(4, report["unverified"])
        self.assertIn("a missing file would not show", warnings)


class SeveralInstances(recovery.Case):
    def test_each_instance_has_a_part_of_the_events(self):
        _, options = self.tables()
        self.tool("setup", *options, "--tables", "restored")
        # The instances take turns, so that each file is sure to get events.
        for name in ("a", "b", "a"):
            instance = self.service("serve", *options, *recovery.FAST, "--events", self.path(name))
            self.assertIn("the event file of each has only some", instance.logged())
            self.stock(instance)
            self.commit(instance)
            recovery.wait_until_sent(instance)
            instance.stop()
        recover = ("recover", *options, "--tables", "restored", "--from")
        for name in "ab":
            self.tool("setup", *options, "--tables", "only-" + name)
            report = self.tool("recover", *options, "--tables", "only-" + name, "--from", name, code=75)
            self.assertEqual(1, report["rolled_forward"]["gaps"])
        self.assertEqual(3, self.tool(*recover, "a", "b")["orders"])


class Receivers(recovery.Case):
    def test_an_order_and_a_refund_that_are_repeated_after_a_restore_are_recognized(self):
        home = self.serve("home", "--events", self.path("events"))
        self.stock(home)
        earlier = self.commit(home)
        self.tool("backup", self.path("backup"), "--server", home.url)

        def work(service):
            self.commit(service, key="checkout-7")
            self.commit(service, f"/v1/orders/{earlier}/refunds", {"amount": 100}, key="refund-3")
            recovery.wait_until_sent(service)
            service.stop()

        work(home)
        self.tool("recover", "--data-dir", self.path("backup"))
        work(self.serve("backup", "--events", self.path("events")))
        sales = [event for event in self.events("events") if event["type"] == "buy"]
        self.assertEqual([3, 2], [len({event[name] for event in sales}) for name in ("aggregateid", "key_hash")])
        refunds = [event["payload"]["operation"] for event in self.events("events") if event["type"] == "refund"]
        self.assertEqual((2, 1), (len(set(refunds)), len({operation[:32] for operation in refunds})))


if __name__ == "__main__":
    harness.main()
