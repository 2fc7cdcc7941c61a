"""Tests watches and observers across broken connections."""

import itertools
from concurrent.futures import ThreadPoolExecutor

import holdfast
from fake_server import TestCase, events, problem, wait_until


def started(index):
    return "started", {"started_at": str(index)}, index


def change(name, index, is_last=True):
    return "change", {"event": {"index": str(index), "kind": "GRANTED", "name": name}}, index if is_last else 0


def leader(index, token=0, value=""):
    return "leader", {"index": str(index), "vacant": not token, "fencing_token": str(token), "value": value}, index


class Streams(TestCase):
    def test_a_watch_resumes_inside_a_position_without_repeating_a_change(self):
        self.server.script("locks/watch", events(started(5), change("a", 6), change("b", 7, False)),
                           events(started(6), change("b", 7, False), change("c", 7)),
                           events(started(7), ("gap", {"gap": {"index": "20"}}, 20)),
                           events(started(20), change("d", 21)))
        with self.client().watch("a+b é") as watch:
            items = [getattr(item, "name", item) for item in itertools.islice(watch, 5)]
        self.assertEqual(items, ["a", "b", "c", holdfast.Gap(20), "d"])
        self.assertEqual([(each.body["prefix"], each.body.get("after_index")) for each in self.server.received],
                         [("a+b é", index) for index in (None, "6", "7", "20")])
        self.assertEqual(list(watch), [])

    def test_an_observer_drops_repeated_and_older_leaders(self):
        self.server.script("elections/observe", events(leader(1), leader(2, 5, "a")),
                           events(leader(1), leader(1, 4, "old"), leader(3, 5, "a"), leader(4, 5, "b"), leader(5)),
                           events(leader(4, 5, "b"), leader(6), leader(7, 6, "c")))
        with self.client().observe("a") as observer:
            self.assertEqual([each and each.value for each in itertools.islice(observer, 5)],
                             [None, "a", "b", None, "c"])

    def test_a_stream_moves_to_the_region_that_an_error_names(self):
        home = self.start_server()
        moved = problem(503, "UNAVAILABLE", field="endpoints", limit=home.address)
        self.server.script("locks/watch", events(started(5), ("problem", moved.body, 0)))
        home.script("locks/watch", events(started(5), change("a", 6)))
        with self.client().watch() as watch:
            self.assertEqual(next(watch).name, "a")

    def test_a_stream_does_not_take_its_token_to_another_machine_without_tls(self):
        home = self.start_server()
        moved = problem(503, "UNAVAILABLE", field="endpoints", limit=home.address.replace("127.0.0.1", "0.0.0.0"))
        self.server.script("locks/watch", events(started(5), ("problem", moved.body, 0)))
        with self.client(token="t").watch() as watch:
            self.assertRaisesRegex(holdfast.InvalidArgument, "without TLS", next, watch)
        self.assertEqual(home.received, [])

    def test_errors_that_a_retry_cannot_fix_are_raised(self):
        self.server.script("locks/watch", problem(404, "NOT_FOUND"))
        self.assertRaises(holdfast.NotFound, self.client().watch)
        self.assertRaises(holdfast.Unavailable, self.client(self.dead_address(), timeout=0.05).watch)

    def test_a_silent_stream_reconnects_and_a_closed_one_ends(self):
        silent = events(started(5))
        silent.headers["Content-Length"] = "9999"  # The client waits for the rest.
        self.server.script("locks/watch", silent, silent)
        watch = self.client().watch()
        with ThreadPoolExecutor() as threads:
            reader = threads.submit(list, watch)
            wait_until(lambda: self.skip_time(46) or len(self.server.received) >= 2, "a new connection")
            watch.close()
            self.assertEqual(reader.result(), [])
