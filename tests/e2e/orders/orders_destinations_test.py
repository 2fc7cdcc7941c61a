"""Tests `holdfast-orders` with several destinations of events, and with a webhook that is gone."""

import base64
import json
import os
import pathlib
import shutil

from lib import dynamodb_model
from lib import harness
from lib.orders import order
from orders import orders_events_test as events
from orders import orders_openapi as openapi

FAST = ("--poll-interval", "20ms")
SECRET = "whsec_" + base64.b64encode(bytes(range(32))).decode()


class Case(events.WebhookCase):
    def setUp(self):
        super().setUp()
        self.file = ("--events", self.path("events"))

    def another_hook(self):
        hook = self.enterContext(events.Webhook())
        self.addCleanup(hook.shutdown)
        return hook

    def admin(self, *words, code=0):
        return self.tool(*words, "--server", self.api.url, code=code)

    def until_destinations(self, **wanted):
        """Waits until the store has exactly these destinations, each with this state and number of unsent events."""
        def found():
            rows = self.assert_read("/v1/status").get("destinations", [])
            return {row["name"]: (row["state"], row["unsent"]) for row in rows}

        harness.wait_until(lambda: found() == wanted, lambda: f"{wanted}, not {found()}: {self.api.logged()}")

    def assert_whole(self, hook, order_ids):
        """Asserts that the first acknowledgements of each full order are those of its three events, in sequence."""
        for order_id in order_ids:
            acknowledged = [seq for seq, status in hook.calls_of(order_id) if status == 200]
            self.assertEqual([1, 2, 3], list(dict.fromkeys(acknowledged)))


class Embedded(Case):
    def test_one_that_is_down_delays_nobody_and_loses_nothing(self):
        self.hook.answer = lambda event: 500
        mirror = self.follow()
        words = (*self.file, *self.events, "--events", mirror.url + "/v1/events")
        self.start_stocked()
        self.api.restart(*words)
        order_ids = [self.full_order() for _ in range(4)]
        self.until_destinations(file=("ACTIVE", 0), mirror=("ACTIVE", 0), webhook=("ACTIVE", 13))
        self.assertEqual(13, len(self.events_in("events")))
        self.assert_has(self.tool("compare", self.api.url, mirror.url), equal=True, same=13)
        self.assert_has(self.admin("check"), balanced=True, events=13, unsent=13)
        self.assert_read("/v1/status", unsent=13)
        self.assertEqual([13, 0, 13], [self.api.metric("unsent_events"),
                                       self.api.metric("destination_lag_seconds", destination="file"),
                                       self.api.metric("destination_unsent_events", destination="webhook")])
        listed = self.assert_read("/v1/lists/events", count=13)["rows"]
        self.assertEqual({"webhook"}, {row["destination"] for row in listed})
        self.assertIn(order_ids[0] + "/3", [row["id"] for row in listed])
        self.assert_has(self.admin("list", "events", "--destination", "file"), count=0)
        self.assertIn("destination webhook, ACTIVE<td>13 unsent", self.api.get("/").text)
        self.hook.answer = lambda event: 200
        self.api.restart(*words)
        self.until_sent()
        self.assert_whole(self.hook, order_ids)
        self.assertEqual(13, len(self.events_in("events")))

    def test_a_removed_destination_keeps_its_events_until_it_is_dropped(self):
        self.hook.answer = lambda event: 500
        self.start_stocked()
        self.api.restart(*self.file, *self.events)
        self.assertIn("still configured",
                      self.admin("drop-destination", "webhook", "--reason", "r", code=64)["error"]["message"])
        self.until_destinations(file=("ACTIVE", 0), webhook=("ACTIVE", 1))
        self.api.restart(*self.file)
        self.full_order()
        self.until_destinations(file=("ACTIVE", 0), webhook=("UNCONFIGURED", 4))
        self.assertEqual(0, self.api.metric("destination_active", destination="webhook"))
        self.assertIn("drop-destination` destination=webhook", self.api.logged())
        self.assertIn("are file, webhook",
                      self.admin("drop-destination", "webhok", "--reason", "r", code=64)["error"]["message"])
        self.assertNotIn("decided", self.api.logged())
        self.assert_reply(self.api.post("/v1/destinations/webhook/drop", {"reason": "closed"}), dropped=4)
        self.full_order()
        self.until_destinations(file=("ACTIVE", 0))
        self.assertEqual(7, len({event["id"] for event in self.events_in("events")}))
        self.assert_has(self.admin("check"), balanced=True, events=7, unsent=0)

    def test_a_new_mirror_is_filled_without_the_webhook_noticing(self):
        self.start_stocked()
        self.api.restart(*self.events)
        self.full_order()
        self.until_sent()
        mirror = self.follow()
        self.api.restart(*self.events, "--events", mirror.url + "/v1/events")
        self.assertIn("are mirror, webhook",
                      self.admin("replay", "--destination", "miror", "--reason", "r", code=64)["error"]["message"])
        self.assert_has(self.admin("replay", "--destination", "mirror", "--reason", "new"), replayed=4)
        self.until_sent()
        self.assert_has(self.tool("compare", self.api.url, mirror.url), equal=True, same=4)
        self.assertEqual(4, len(self.hook.calls))
        self.admin("replay", "--reason", "for all")
        self.until_sent()
        self.assertEqual(8, len(self.hook.calls))

    def test_a_refusal_is_reviewed_and_resent_for_its_destination(self):
        self.hook.answer = lambda event: 422 if event["type"] == "confirm" else 200
        self.start_stocked(*self.file, *self.events)
        order_id = self.full_order()
        self.until_sent(refused=2)
        self.assertEqual(4, len(self.events_in("events")))
        self.assertEqual({(f"{order_id}/{seq}", "REFUSED", "webhook") for seq in (2, 3)},
                         {(row["id"], row["state"], row["destination"]) for row in self.admin("list")["rows"]})
        self.hook.answer = lambda event: 200
        for name, resent in (("file", 0), ("webhook", 2)):
            self.assert_has(self.admin("resolve", order_id + "/2", "--resend", "--destination", name, "--reason", "r"),
                            resent=resent)
        self.until_sent()
        self.assert_whole(self.hook, [order_id])

    def test_a_webhook_that_is_gone_gets_nothing_until_it_is_resumed(self):
        self.start_stocked()
        for words, others in ((self.events, {}), ((*self.events, *self.file), {"file": ("ACTIVE", 0)})):
            self.api.restart(*words)
            self.until_sent()
            self.hook.answer = lambda event: 410
            self.receive("rope", 1)
            self.until_destinations(webhook=("STOPPED", 1), **others)
            self.hook.answer = lambda event: 200
            self.api.restart(*words)
            order_id = self.full_order()
            harness.wait_until(lambda: self.api.metric("store_answers_total", cause="seal") > 20, "further polls")
            self.until_destinations(webhook=("STOPPED", 4), **others)
            self.assertEqual(410, self.hook.calls[-1].status)
            self.assert_has(self.assert_read("/v1/lists/attention", count=1)["rows"][0], id="webhook", state="STOPPED")
            self.assertIn("resume-destination` destination=webhook", self.api.logged())
            self.assert_reply(self.api.post("/v1/destinations/webhook/resume", {"reason": "it is back"}))
            self.until_sent()
            self.assert_whole(self.hook, [order_id])


class OnDynamoDb(Embedded):
    on_dynamodb = True


class SharedTables(Case):
    def setUp(self):
        super().setUp()
        self.store, self.tables_flags = self.tables()

    def instance(self, *words):
        return self.service("serve", *self.tables_flags, *FAST, *words, kind=openapi.Service)

    def write_units_of_orders(self):
        self.until_sent()
        before = self.api.metric("capacity_units_total", kind="write")
        for _ in range(5):
            self.commit("/v1/orders", order("rope"))
        self.until_sent()
        return (self.api.metric("capacity_units_total", kind="write") - before) / 5

    def test_an_instance_with_the_old_list_keeps_events_for_the_new_destination(self):
        self.api = self.instance(*self.file)
        self.receive("rope", 100)
        self.until_sent()
        self.instance(*self.file, *self.events).kill()
        order_id = self.full_order()
        self.until_destinations(file=("ACTIVE", 0), webhook=("UNCONFIGURED", 3))
        self.instance(*self.file, *self.events)
        self.until_sent()
        self.assert_whole(self.hook, [order_id])

    def test_the_write_units_follow_the_number_of_destinations(self):
        self.api = self.instance(*self.file)
        self.receive("rope", 100)
        units = [self.write_units_of_orders()]
        for words in (self.events, (*self.events, "--events", self.follow().url + "/v1/events")):
            self.api.restart(*words)
            units.append(self.write_units_of_orders())
        self.api.restart()
        for name in ("webhook", "mirror"):
            self.admin("drop-destination", name, "--reason", "measured")
        self.assertEqual([20, 31, 36, 20], [*units, self.write_units_of_orders()])

    def test_a_repair_finds_the_destinations_that_the_audit_table_has_lost(self):
        self.hook.answer = lambda event: 500
        self.api = self.instance(*self.file, *self.events)
        self.receive("rope", 100)
        self.until_destinations(file=("ACTIVE", 0), webhook=("ACTIVE", 1))
        self.api.kill()
        dynamodb_model.call(self.store, "DeleteItem", TableName="holdfast-audit",
                            Key={"pk": {"S": "store"}, "sk": {"S": "destinations"}})
        self.assert_has(self.tool("repair", *self.tables_flags), balanced=True, unsent=1)
        self.api = self.instance(*self.file)
        self.until_destinations(file=("ACTIVE", 0), webhook=("UNCONFIGURED", 1))


class Recovery(Case):
    def test_a_backup_has_the_position_of_each_destination(self):
        self.hook.answer = lambda event: 500
        self.start_stocked(*self.file, *self.events)
        kept = self.full_order()
        self.until_destinations(file=("ACTIVE", 0), webhook=("ACTIVE", 4))
        self.admin("backup", self.path("backup"))
        rolled = self.full_order()
        self.until_destinations(file=("ACTIVE", 0), webhook=("ACTIVE", 7))
        self.api.kill()
        shutil.rmtree(self.path("home"))
        shutil.copytree(self.path("backup"), self.path("home"))
        self.assert_has(self.tool("recover", "--data-dir", "home", "--from", "events"), balanced=True, unsent=4)
        self.hook.answer = lambda event: 200
        self.api.start()
        self.until_sent()
        self.assert_whole(self.hook, [kept])
        self.admin("replay", "--destination", "webhook", "--reason", "it was behind the file")
        self.until_sent()
        self.assert_whole(self.hook, [rolled])
        self.assertEqual(7, len(self.events_in("events")))

    def test_a_promoted_mirror_demotes_the_home_instead_of_being_stopped(self):
        mirror = self.follow()
        self.start_stocked(*self.file, "--events", mirror.url + "/v1/events")
        self.until_sent()
        mirror.kill()
        self.tool("promote", "--data-dir", "mirror")
        mirror.words = ("serve", *mirror.words[1:])
        mirror.start()
        self.commit("/v1/orders", order("rope"))
        harness.wait_until(lambda: self.assert_read("/v1/status")["role"] == "mirror", "the demotion")
        self.assert_has(self.admin("list", "destinations")["destinations"][1], name="mirror", state="ACTIVE", unsent=1)
        self.assertNotIn("destination_active{", self.api.get("/metrics").text)


class Configuration(Case):
    def config(self, text):
        return "--config", self.write("orders.toml", text)

    def names(self, *words):
        self.serve(*words)
        names = [row["name"] for row in self.admin("list", "destinations")["destinations"]]
        self.api.kill()
        shutil.rmtree(self.path("home"))
        return names

    def test_each_destination_has_its_own_credentials_and_keeps_its_backlog_at_a_new_address(self):
        shop, moved = self.another_hook(), self.another_hook()
        shop.answer = lambda event: 500
        text = (f"events = {json.dumps([self.hook.url, self.path('events')])}\n"
                f"events_token_file = '{self.write('token', 'token-of-the-first')}'\n"
                f"[destination.shop]\nsecret_file = '{self.write('secrets', SECRET)}'\ntimeout = '20s'\naddress = ")
        address = shop.url.replace("//", "//user:hunter2@") + "?key=hunter2"
        self.start_stocked(*self.config(f"{text}'{address}'"))
        self.until_destinations(file=("ACTIVE", 0), shop=("ACTIVE", 1), webhook=("ACTIVE", 0))
        harness.wait_until(lambda: "destination=shop" in self.api.logged(), "a failed delivery")
        shown = [self.api.get(path).text for path in ("/", "/metrics", "/v1/status", "/v1/lists/events")]
        stored = [path.read_text("latin-1") for path in pathlib.Path(self.path("home")).rglob("*") if path.is_file()]
        self.assertNotIn("hunter2", "".join([self.api.logged(), *shown, *stored]))
        self.config(f"{text}'{moved.url}'")
        self.api.restart()
        self.until_sent()
        self.assertEqual([("Bearer token-of-the-first", False), (None, True)],
                         [(call.headers["Authorization"], "webhook-signature" in call.headers)
                          for call in self.hook.calls + moved.calls])

    def test_names_depend_neither_on_the_order_nor_on_passwords(self):
        first, second = self.hook.url, self.hook.url + "/2"
        names = self.names("--events", first, "--events", second, *self.file)
        self.assertRegex(" ".join(names), r"^file webhook-\w{6} webhook-\w{6}$")
        self.assertEqual(names, self.names(*self.file, "--events", second.replace("//", "//a:b@"),
                                           "--events", first + "?key=c", *self.file))

    def test_a_list_that_would_rename_a_destination_is_refused(self):
        self.serve(*self.file, *self.events)
        self.api.kill()
        serve = ("serve", "--data-dir", "home", "--listen", f"127.0.0.1:{harness.free_port()}", *self.file)
        refusal = self.tool(*serve, *self.events, "--events", self.hook.url + "/2", code=64)
        self.assertIn("[destination.webhook]", refusal["error"]["message"])
        config = self.config(f"[destination.webhook]\naddress = '{self.hook.url}'\n"
                             f"[destination.second]\naddress = '{self.hook.url}/2'")
        self.assertEqual(["file", "second", "webhook"], self.names(*self.file, *config))

    def test_flags_replace_the_events_of_the_file_but_not_its_tables(self):
        config = self.config(f"events = '{self.hook.url}'\n[destination.audit]\naddress = '{self.path('audit')}'")
        self.assertEqual(["audit", "webhook"], self.names(*config))
        self.assertEqual(["audit", "file"], self.names(*config, *self.file))
        self.assertEqual(["audit"], self.names(*config, "--events", ""))

    def test_mistakes_stop_the_start(self):
        url, token = self.hook.url, self.write("token", "0123456789abcdef")
        for text, named in ((f"events = ['{url}', '{url}/2']\nevents_token_file = '{token}'", "are for one URL"),
                            (f"events_token_file = '{token}'\n[destination.a]\naddress = '{url}'", "are for one URL"),
                            (f"events = '{url}'\n[destination.webhook]\naddress = '{url}'", "named webhook"),
                            (f"[destination]\naddress = '{url}'", "[destination.NAME]"),
                            (f"[destination.Shop]\naddress = '{url}'", "lower-case"),
                            (f"[destination.a]\nadress = '{url}'", "destination.a.address"),
                            ("[destination.a]", "needs an address"),
                            ("events = ['a', '', 'b']", "empty address"),
                            ("[destination.a]\ntimeout = '20s'", "needs an address"),
                            ("[destination.a]\naddress = 'htp://user:hunter2@127.0.0.1/'", "destination a is not"),
                            ("[destination.a]\naddress = 'user:hunter2@127.0.0.1/'", "must start with http://"),
                            (f"events = {[f'file-{number}' for number in range(17)]}", "at most 16")):
            with self.subTest(text):
                error = self.tool("serve", "--data-dir", "home", "--listen", f"127.0.0.1:{harness.free_port()}",
                                  *self.config(text), code=64)["error"]
                self.assertIn(named, error["message"])
                self.assertNotIn("hunter2", str(error))
        self.assertFalse(os.path.exists(self.path("file-0")))


if __name__ == "__main__":
    harness.main()
