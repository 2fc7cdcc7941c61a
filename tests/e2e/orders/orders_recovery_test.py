"""Tests backups, restores and promotions of `holdfast-orders`.

The usual path through each is in docs/operating/orders-recovery.md, whose commands are run as a test too.
"""

import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import threading

from lib import dynamodb
from lib import dynamodb_model
from lib import harness
from lib import orders
from lib.orders import order

BACKED_UP_TABLES = ("operations", "stock", "orders", "ledger", "events", "audit")
FAST = ("--poll-interval", "50ms")
SLOW = ("--poll-interval", "10m")  # Nothing expires unless the test runs `reconcile`.
REASON = ("--reason", "a test")


def status(service):
    return service.get("/v1/status").json


def listed(service, path):
    """Returns the ids of the operations on all pages of a list of ledger entries."""
    page = service.get(path).json
    ids = [entry["operation"] for entry in page["entries"]]
    while page.get("next_page"):
        page = service.get(f"{path}&page={page['next_page']}").json
        ids += [entry["operation"] for entry in page["entries"]]
    return ids


def ledger(service):
    return listed(service, "/v1/ledger?limit=100")


def wait_until_sent(service):
    harness.wait_until(lambda: service.metric("unsent_events") == 0, "all events are sent")


class Case(orders.TestCase):
    def commit(self, service, path="/v1/orders", body=None, **more):
        """Commits an operation, by default an order for one rope, and returns its id."""
        reply = service.post(path, order("rope") if body is None else body, **more)
        self.assertIn(reply.status, (200, 201), reply)
        return reply.json["operation"]

    def stock(self, service, units=1_000_000):
        return self.commit(service, "/v1/items/rope/receipts", {"quantity": units})

    def serve(self, name, *words):
        return self.service("serve", "--data-dir", self.path(name), *FAST, *words)

    def copy(self, source, target):
        shutil.copytree(self.path(source), self.path(target), dirs_exist_ok=True)

    def events(self, name):
        return harness.audit_lines(self.path(name))

    @contextlib.contextmanager
    def load(self, service):
        """Places orders from three threads during the block. Yields the growing list of their ids."""
        committed, done = [], threading.Event()

        def buy(thread):
            for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
                committed.append(self.commit(service, key=f"load-{thread}-{number}"))

        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            buyers = [pool.submit(buy, thread) for thread in range(3)]
            try:
                harness.wait_until(lambda: len(committed) >= 20 or any(one.done() for one in buyers), "the load runs")
                yield committed
            finally:
                done.set()
            for buyer in buyers:
                buyer.result()

    def refuse(self, service, *keys):
        """Orders lamps while they are sold out, then receives ten, and returns the ids of the refused orders."""
        self.commit(service, "/v1/items/lamp/counts", {"quantity": 0})
        replies = [service.post("/v1/orders", order("lamp"), key=key).json for key in keys]
        self.assertEqual(["OUT_OF_STOCK"] * len(keys), [reply["reason"] for reply in replies])
        self.commit(service, "/v1/items/lamp/receipts", {"quantity": 10})
        return [reply["operation"] for reply in replies]

    def make_pending(self, store, ids):
        """Turns failed operations into what a backup has of them if it is taken just before they fail."""
        for one in ids:
            dynamodb_model.call(
                store, "UpdateItem", TableName="holdfast-operations", Key={"pk": {"S": one[:32]}},
                UpdateExpression="SET #s = :pending, lane = :lane, due = begun REMOVE failure, ended, #b, #p",
                ExpressionAttributeNames={"#s": "state", "#b": "by", "#p": "purge"},
                ExpressionAttributeValues={":pending": {"S": "PENDING"}, ":lane": {"S": "0"}})

    def restored_keys(self, service, name="restored"):
        return [row["idempotency_key"] for row in self.tool("list", name, "--server", service.url)["rows"]]

    def assert_balanced(self, service):
        report = self.tool("check", "--server", service.url)
        self.assertEqual((True, []), (report["balanced"], report["flaws"]))

    def assert_restored(self, service):
        found = status(service)
        self.assertEqual(("home", True, 3), (found["role"], found["expiry_paused"], found["format"]))
        self.assertGreater(found["epoch"], 0)


class Backups(Case):
    def setUp(self):
        super().setUp()
        self.home = self.serve("home")
        self.stock(self.home)

    def back_up(self, name="backup"):
        self.tool("backup", self.path(name), "--server", self.home.url)

    def test_a_backup_under_load_is_consistent(self):
        before = {}
        with self.load(self.home) as committed:
            for name in ("first", "second", "third"):
                before[name] = set(committed)
                self.back_up(name)
        for name, ids in before.items():
            restored = self.serve(name)
            self.assert_balanced(restored)
            self.assertLessEqual(ids, set(ledger(restored)))

    def test_a_backup_does_not_overwrite_a_folder(self):
        self.back_up()
        refusal = self.tool("backup", self.path("backup"), "--server", self.home.url, code=64)
        self.assertIn(self.path("backup"), refusal["error"]["message"])

    def test_two_restores_of_one_backup_give_different_event_ids(self):
        held = self.commit(self.home, "/v1/reservations")
        self.back_up()
        self.home.stop()
        ids = []
        for name in ("home", "first", "second"):
            if name != "home":
                self.copy("backup", name)
            service = self.serve(name, "--events", self.path(name + ".jsonl"))
            self.commit(service, f"/v1/reservations/{held}/confirm", {})
            wait_until_sent(service)
            ids.append({event["id"] for event in self.events(name + ".jsonl") if event["type"] == "confirm"})
            epoch = status(service)["epoch"]
            self.assertEqual({f"{held}/2" if name == "home" else f"{held}/2@{epoch}"}, ids[-1])
        self.assertEqual(3, len(set().union(*ids)))

    def test_an_overdue_reservation_waits_for_the_operator(self):
        self.home.stop()
        self.home = self.service("serve", "--data-dir", self.path("home"), *SLOW)
        paid, unpaid = (self.commit(self.home, "/v1/reservations", order("rope", hold_seconds=1)) for _ in range(2))
        self.back_up()
        harness.wait_until(lambda: self.tool("reconcile", "--server", self.home.url) and
                           self.home.get("/v1/items/rope").json["reserved"] == 0, "both expire in the original")
        restored = self.serve("backup")
        self.tool("reconcile", "--server", restored.url)
        self.assertEqual((1, 2), (restored.metric("expiry_paused"), restored.get("/v1/items/rope").json["reserved"]))
        self.commit(restored, f"/v1/reservations/{paid}/confirm", {})
        self.tool("resume-expiry", "--server", restored.url, *REASON)
        harness.wait_until(lambda: restored.get(f"/v1/orders/{unpaid}").json["state"] == "BACK", "the expiry")
        self.assertEqual((0, 1), (restored.metric("expiry_paused"), restored.get("/v1/items/rope").json["sold"]))

    def test_a_new_reservation_expires_in_a_copy_of_a_stopped_store(self):
        self.home.stop()
        self.copy("home", "moved")
        moved = self.serve("moved")
        cart = self.commit(moved, "/v1/reservations", order("rope", hold_seconds=1))
        harness.wait_until(lambda: moved.get(f"/v1/orders/{cart}").json["state"] == "BACK", "the expiry")
        self.assert_restored(moved)

    def test_pending_operations_wait_for_their_callers_or_an_operator(self):
        ids = self.refuse(self.home, "repeated", "resumed", "failed", "failed too")
        self.back_up()
        backup = dynamodb.Server("--data-dir", self.path("backup"))
        self.addCleanup(backup.kill)
        self.make_pending(backup, ids)
        backup.stop()
        restored = self.serve("backup", "--reconcile-after", "1ms", "--retry-timeout", "1s")
        server = ("--server", restored.url)
        self.tool("resume-expiry", *server, *REASON)
        self.assertEqual(0, self.tool("reconcile", *server)["count"])
        for name in ("restored", "attention"):
            self.assertCountEqual(["repeated", "resumed", "failed", "failed too"], self.restored_keys(restored, name))
        self.assertEqual((4, 4), (status(restored)["restored"], restored.metric("attention")))
        self.assertEqual(ids[0], self.commit(restored, body=order("lamp"), key="repeated"))
        self.assertEqual("COMMITTED", self.tool("resolve", ids[1], "--resume", *server, *REASON)["state"])
        self.tool("resolve", "restored", "--resume", *server, *REASON, code=64)
        self.assertEqual({"failed": 2, "committed": 0}, self.tool("resolve", "restored", "--fail", *server, *REASON))
        self.assertEqual("GIVEN_UP", restored.post("/v1/orders", order("lamp"), key="failed").json["reason"])
        self.assertEqual(([], 2), (self.restored_keys(restored), restored.get("/v1/items/lamp").json["sold"]))

    def lose_an_order_and_restore_in_place(self, restart):
        """Copies a backup over the files of the live folder, as `cp -r backup/. home` does."""
        self.back_up()
        self.copy("backup", "elsewhere")  # The backup itself shares hard links with the live folder.
        if restart:
            self.home.stop()
            self.home.start()
        lost = self.commit(self.home)
        self.back_up("later")  # This moves the order out of RocksDB's log, from where it would be read again.
        self.home.stop()
        self.copy("elsewhere", "home")
        self.home.start()
        self.assertNotIn(lost, ledger(self.home))
        self.assert_restored(self.home)

    def test_a_backup_of_an_earlier_run_copied_over_the_live_folder_is_a_restore(self):
        self.lose_an_order_and_restore_in_place(restart=True)

    def test_a_backup_of_the_last_run_copied_over_the_live_folder_is_a_restore(self):
        self.lose_an_order_and_restore_in_place(restart=False)

    def test_a_restart_or_a_move_is_no_restore(self):
        sold = self.commit(self.home)
        self.back_up()
        self.home.kill()
        self.home.start()
        self.home.stop()
        os.rename(self.path("home"), self.path("moved"))
        moved = self.serve("moved")
        self.assertEqual((0, False), (status(moved)["epoch"], status(moved)["expiry_paused"]))
        self.assertIn(sold, ledger(moved))


class RollForward(Case):
    def setUp(self):
        super().setUp()
        self.home = self.serve("home", "--events", self.path("events"))
        self.stock(self.home)
        held = self.commit(self.home, "/v1/reservations")
        self.tool("backup", self.path("backup"), "--server", self.home.url)
        self.commit(self.home, f"/v1/reservations/{held}/confirm", {})
        self.commit(self.home, f"/v1/orders/{held}/cancel", {})
        wait_until_sent(self.home)
        self.last = self.commit(self.home, key="last")
        wait_until_sent(self.home)
        self.entries = ledger(self.home)
        self.lines = pathlib.Path(self.path("events")).read_bytes().splitlines(keepends=True)

    def recover(self, source, code=0):
        return self.tool("recover", "--data-dir", self.path("backup"), "--from", source, code=code)["rolled_forward"]

    def assert_complete(self):
        restored = self.serve("backup")
        self.assert_restored(restored)
        self.assertCountEqual(self.entries, ledger(restored))
        self.assertEqual(self.last, self.commit(restored, key="last"))
        self.assert_balanced(restored)

    def test_from_the_url_of_a_mirror(self):
        self.tool("follow", "--data-dir", self.path("mirror"), "--from", self.home.url)
        mirror = self.service("follow", "--data-dir", self.path("mirror"))
        self.assertEqual(3, self.recover(mirror.url)["applied"])
        self.assert_complete()

    def test_from_the_directory_of_a_mirror(self):
        self.tool("follow", "--data-dir", self.path("mirror"), "--from", self.path("events"))
        self.assertEqual(3, self.recover(self.path("mirror"))["applied"])
        self.assert_complete()

    def test_a_removed_item_stays_removed_and_raises_the_format(self):
        self.commit(self.home, "/v1/items/a%2Fb/receipts", {"quantity": 3})
        self.assertEqual(3, self.tool("remove", "a/b", "--server", self.home.url)["written_off"])
        for item, code, cause in (("rope", 1, "has been ordered"), ("a/b", 64, "there is no item")):
            self.assertIn(cause, self.tool("remove", item, "--server", self.home.url, code=code)["error"]["message"])
        wait_until_sent(self.home)
        self.recover(self.path("events"))
        restored = self.serve("backup")
        self.assertEqual(["rope"], [item["item"] for item in restored.get("/v1/items").json["items"]])
        self.assertEqual((404, 3), (restored.get("/v1/items/a%2Fb").status, status(restored)["format"]))
        self.assert_balanced(restored)

    def test_a_torn_last_line_is_reported_and_another_source_completes_it(self):
        pathlib.Path(self.path("torn")).write_bytes(b"".join(self.lines)[:-40])
        counts = self.recover(self.path("torn"), code=75)
        self.assertEqual((2, True), (counts["applied"], counts["last_line_unfinished"]))
        self.assertEqual(1, self.recover(self.path("events"))["applied"])
        self.assert_complete()

    def test_a_missing_event_is_reported(self):
        lines = (line for line in self.lines if json.loads(line)["type"] != "confirm")
        pathlib.Path(self.path("gap")).write_bytes(b"".join(lines))
        counts = self.recover(self.path("gap"), code=75)
        self.assertEqual((1, 1), (counts["applied"], counts["too_early"]))
        self.assert_balanced(self.serve("backup"))

    def kill_a_recovery_after(self, lines):
        words = [orders.program(), "recover", "--data-dir", self.path("backup"), "--from", "-"]
        with subprocess.Popen(words, stdin=subprocess.PIPE, env=self.environment()) as recovery:
            # A pipe holds far fewer empty lines than these, so the write returns after the events are applied.
            recovery.stdin.write(b"".join(lines) + b"\n" * 200_000)
            recovery.stdin.flush()
            recovery.kill()

    def test_a_recovery_that_was_killed_can_be_repeated(self):
        self.kill_a_recovery_after(self.lines[:-1])
        self.assertEqual(1, self.recover(self.path("events"))["applied"])
        self.assert_complete()

    def test_a_store_whose_recovery_was_killed_does_not_serve(self):
        self.kill_a_recovery_after(self.lines)
        listen = f"127.0.0.1:{harness.free_port()}"
        refusal = self.tool("serve", "--data-dir", self.path("backup"), "--listen", listen, code=65)
        self.assertIn("recovery has not finished", refusal["error"]["message"])
        self.tool("repair", "--data-dir", self.path("backup"))
        self.assert_complete()


class Promotion(Case):
    def setUp(self):
        super().setUp()
        self.mirror = self.service("follow", "--data-dir", self.path("mirror"))
        self.home = self.serve("home", "--events", self.mirror.url + "/v1/events")
        self.stock(self.home)
        wait_until_sent(self.home)

    def promote(self):
        """Promotes the mirror, and serves it at the same address."""
        self.mirror.stop()
        self.tool("promote", "--data-dir", self.path("mirror"))
        self.mirror.words = ("serve", "--data-dir", self.path("mirror"), *FAST)
        self.mirror.start()
        return self.mirror

    def test_the_old_home_demotes_itself(self):
        sold = self.commit(self.home, key="before")
        wait_until_sent(self.home)
        promoted = self.promote()
        self.assert_restored(promoted)
        self.assertEqual(sold, self.commit(promoted, key="before"))
        lost = self.commit(self.home)
        harness.wait_until(lambda: status(self.home)["role"] == "mirror", "the old home is demoted")
        refusal = self.home.post("/v1/orders", order("rope"))
        self.assertEqual(403, refusal.status, refusal)
        self.assertIn("demoted", refusal.text)
        differences = self.tool("compare", promoted.url, self.home.url, code=1)["differences"]
        self.assertEqual([("home", "missing", f"ledger/{lost}")],
                         [(one["in"], one["is"], one["key"]) for one in differences])
        self.home.stop()
        refusal = self.tool(*self.home.words, "--listen", f"127.0.0.1:{self.home.port}", code=64)
        self.assertIn("demoted", refusal["error"]["message"])

    def test_a_mirrored_reservation_expires_on_the_new_home(self):
        self.home.stop()
        self.home = self.service("serve", "--data-dir", self.path("home"), *SLOW)
        held = self.commit(self.home, "/v1/reservations", order("rope", hold_seconds=1))
        self.tool("follow", "--data-dir", self.path("late"), "--from", self.home.url)
        self.tool("promote", "--data-dir", self.path("late"))
        promoted = self.serve("late")
        self.assertEqual("HELD", promoted.get(f"/v1/orders/{held}").json["state"])
        self.tool("resume-expiry", "--server", promoted.url, *REASON)
        harness.wait_until(lambda: promoted.get(f"/v1/orders/{held}").json["state"] == "BACK", "the expiry")

    def test_the_new_home_wins_if_both_have_changed_an_order(self):
        held = self.commit(self.home, "/v1/reservations")
        wait_until_sent(self.home)
        self.mirror.stop()
        self.commit(self.home, f"/v1/reservations/{held}/release", {})
        self.home.kill()
        promoted = self.promote()
        self.commit(promoted, f"/v1/reservations/{held}/confirm", {})
        promoted.stop()
        counts = self.tool("recover", "--data-dir", self.path("mirror"), "--from", self.path("home"))["rolled_forward"]
        self.assertEqual((0, 1), (counts["applied"], counts["superseded"]))
        promoted.start()
        self.assertEqual("SOLD", promoted.get(f"/v1/orders/{held}").json["state"])

    def test_a_home_cannot_be_promoted(self):
        self.home.stop()
        refusal = self.tool("promote", "--data-dir", self.path("home"), code=64)
        self.assertIn("already a home", refusal["error"]["message"])


class Rights(Case):
    def test_only_an_administrator_may_change_the_store(self):
        tables = []
        for role in ("admin", "user", "reader"):
            pathlib.Path(self.path(role)).write_text(f"the-token-of-the-{role}-0123456789abcdef", "utf-8")
            tables.append(f"[[identity]]\nname = '{role}'\nrole = '{role}'\ntoken_file = '{self.path(role)}'\n")
        pathlib.Path(self.path("orders.toml")).write_text("".join(tables), "utf-8")
        home = self.serve("home", "--config", self.path("orders.toml"))
        user, reader = ({"Authorization": f"Bearer the-token-of-the-{role}-0123456789abcdef"}
                        for role in ("user", "reader"))
        for item in ("rope", "rpoe"):
            self.commit(home, f"/v1/items/{item}/receipts", {"quantity": 1}, headers=user)
        sold = self.commit(home, headers=user)
        for path, body in ((f"/v1/orders/{sold}/refunds", {"amount": 1}), ("/v1/items/rpoe/remove", {})):
            self.assertEqual([403, 200], [home.post(path, body, headers=who).status for who in (reader, user)])
        self.assertEqual([403, 200], [home.get("/v1/lists/restored", headers=who).status for who in (user, reader)])
        commands = (("backup", self.path("backup")), ("replay", *REASON), ("resume-expiry", *REASON),
                    ("demote", *REASON))
        for command, role in itertools.product(commands, ("user", "reader")):
            refusal = self.tool(*command, "--server", home.url, "--token-file", self.path(role), code=77)
            self.assertIn(f"{role} is not an administrator", refusal["error"]["message"])
        self.assertFalse(os.path.exists(self.path("backup")))
        for command in commands:
            answer = self.tool(*command, "--server", home.url, "--token-file", self.path("admin"))
        self.assertEqual("mirror", answer["role"])


class OnDynamoDb(Case):
    def setUp(self):
        super().setUp()
        self.store, self.options = self.tables()

    def instance(self, *words):
        return self.service("serve", *self.options, *FAST, *words)

    def call(self, operation, **request):
        return dynamodb_model.call(self.store, operation, **request)

    def snapshot(self):
        return {table: self.call("Scan", TableName=f"holdfast-{table}")["Items"] for table in BACKED_UP_TABLES}

    def restore(self, snapshot):
        """Restores the tables but `movements` under a new prefix, and returns the options that select them."""
        self.tool("setup", *self.options, "--tables", "restored")
        self.call("DeleteTable", TableName="restored-movements")
        for table, items in snapshot.items():
            for item in items:
                self.call("PutItem", TableName=f"restored-{table}", Item=item)
        self.tool("setup", *self.options, "--tables", "restored")
        return "--tables", "restored"

    def test_demote_stops_every_instance(self):
        instances = [self.instance(), self.instance()]
        self.stock(instances[1])
        self.tool("demote", "--server", instances[0].url, *REASON)
        self.assertEqual(403, instances[0].post("/v1/orders", order("rope")).status)
        harness.wait_until(lambda: status(instances[1])["role"] == "mirror", "the other instance knows")
        self.assertEqual(403, instances[1].post("/v1/orders", order("rope")).status)
        self.assertEqual(0, instances[1].get("/v1/items/rope").json["sold"])

    def test_a_refund_or_a_removal_that_is_retried_at_another_instance_takes_effect_once(self):
        first, second = self.instance(), self.instance()
        self.stock(first)
        self.commit(second, "/v1/items/rpoe/receipts", {"quantity": 1})
        sold = self.commit(second)
        for path, body in ((f"/v1/orders/{sold}/refunds", {"amount": 100}), ("/v1/items/rpoe/remove", {})):
            self.assertEqual(self.commit(first, path, body, key=path), self.commit(second, path, body, key=path))
        self.assertEqual(100, second.get(f"/v1/orders/{sold}").json["refunded"])
        self.assertEqual(404, second.get("/v1/items/rpoe").status)
        self.assert_balanced(second)

    def test_restored_tables_are_completed_and_rolled_forward(self):
        home = self.instance("--events", self.path("events"))
        entries = [self.stock(home)]
        wait_until_sent(home)
        snapshot = self.snapshot()
        entries.append(self.commit(home, key="torn"))
        snapshot["ledger"] = self.snapshot()["ledger"]
        entries.append(self.commit(home, key="lost"))
        wait_until_sent(home)
        home.stop()
        tables = self.restore(snapshot)
        refusal = self.tool("serve", *self.options, *tables, "--listen", f"127.0.0.1:{home.port}", code=65)
        self.assertIn("restored", refusal["error"]["message"])
        report = self.tool("recover", *self.options, *tables, "--from", self.path("events"))
        self.assertEqual(1, report["rolled_forward"]["applied"])
        restored = self.instance(*tables)
        self.assert_restored(restored)
        self.assertEqual(entries[1:], [self.commit(restored, key=key) for key in ("torn", "lost")])
        self.assertCountEqual(entries, listed(restored, "/v1/ledger?item=rope&since=2020-01-01"))
        self.assert_balanced(restored)

    def test_a_pending_operation_takes_effect_only_if_its_event_says_so(self):
        home = self.instance("--events", self.path("events"))
        sold, refused = self.refuse(home, "sold", "refused")
        home.stop()
        self.make_pending(self.store, (sold, refused))
        snapshot = self.snapshot()
        self.tool("resolve", refused, "--fail", *self.options, *REASON)
        self.tool("resolve", sold, "--resume", *self.options, *REASON)
        home.start()
        wait_until_sent(home)
        home.stop()
        tables = self.restore(snapshot)
        report = self.tool("recover", *self.options, *tables, "--from", self.path("events"))
        self.assertEqual(1, report["restored_operations"])
        restored = self.instance(*tables)
        self.assertEqual(["refused"], self.restored_keys(restored))
        self.assertIn(sold, ledger(restored))
        self.assert_balanced(restored)

    def test_repair_begins_an_epoch_only_in_restored_tables(self):
        home = self.instance()
        self.stock(home)
        home.stop()
        self.assertNotIn("epoch", self.tool("repair", *self.options))
        tables = self.restore(self.snapshot())
        self.tool("repair", *self.options, *tables)
        self.assert_restored(self.instance(*tables))

    def test_lanes_grow_while_a_service_runs(self):
        home = self.instance()
        entries = [self.stock(home), self.commit(home)]
        self.assertEqual(64, self.tool("setup", *self.options, "--lanes", "64")["lanes"])
        harness.wait_until(lambda: status(home)["lanes"] == 64, "the service uses the new lanes")
        entries += [self.commit(home) for _ in range(12)]
        self.assertGreaterEqual(max(int(event["lane"]["S"]) for event in self.snapshot()["events"]), 8)
        self.assertCountEqual(entries, listed(home, "/v1/ledger?since=2020-01-01&limit=5"))
        wait_until_sent(self.instance("--events", self.path("events")))
        self.assertEqual(set(entries), {event["payload"]["operation"] for event in self.events("events")})
        for lanes, cause in (("16", "only grows"), ("7", "8 to 256"), ("257", "8 to 256")):
            self.assertIn(cause, self.tool("setup", *self.options, "--lanes", lanes, code=64)["error"]["message"])


if __name__ == "__main__":
    harness.main()
