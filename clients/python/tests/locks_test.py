"""Tests the locks, sessions and elections of the blocking API."""

import math
import queue
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import holdfast
from fake_server import DEADLINE, Reply, TestCase, problem, refusal, wait_until

BROKEN = Reply({"not_renewed": {"cause": "BROKEN"}})


class Acquiring(TestCase):
    def test_a_lock_has_a_token_and_a_fence_until_it_is_released(self):
        states = []
        with self.client(on_state_change=states.append).lock("a", ttl=20, stop_time=2) as lock:
            self.assertEqual((lock.name, lock.token, lock.fence, lock.held), ("a", 42, "42@a", True))
            self.assertTrue(0 < lock.time_left <= 17)
        lock.release()
        self.assertEqual((lock.held, lock.time_left, lock.lost.is_set()), (False, 0, False))
        self.assertRaisesRegex(holdfast.LockLost, "RELEASED", lock.check)
        self.assertEqual([change.state for change in states], ["held", "released"])
        self.assertEqual(len(self.server.requests("locks/release")), 1)

    def test_a_refusal_names_the_holder(self):
        self.server.script("locks/acquire", refusal("HELD"))
        with self.assertRaises(holdfast.Refused) as caught:
            self.client().lock("a")
        error = caught.exception
        self.assertEqual((error.code, error.holder.owner, error.retry_after), ("HELD", "rival", 2))

    def test_all_attempts_are_the_same_request(self):
        self.server.script("locks/acquire", Reply(drop=True), refusal("SUPERSEDED"), problem(503, "UNAVAILABLE"))
        self.client().lock("a", wait=5)
        self.assertEqual([request.body for request in self.server.received], [self.server.received[0].body] * 4)

    def test_a_provisional_grant_is_confirmed_or_released(self):
        self.server.provisional = True
        client = self.client()
        client.lock("a")
        self.assertEqual(self.server.received[-1].operation, "locks/renew")
        self.server.script("locks/renew", BROKEN)
        self.assertRaisesRegex(holdfast.Refused, "BROKEN", client.lock, "b")
        self.assertEqual(self.server.wait_for("locks/release")[0].body["resource"], "b")

    def test_a_grant_that_arrives_after_its_deadline_is_confirmed(self):
        gate = self.server.hold_back("locks/acquire")
        with ThreadPoolExecutor() as threads:
            waiter = threads.submit(self.client().lock, "a", wait=100)
            self.server.wait_for("locks/acquire")
            self.skip_time(29)
            gate.set()
            self.assertTrue(waiter.result().held)
        self.assertEqual(len(self.server.requests("locks/renew")), 1)

    def test_a_stop_time_that_exceeds_the_default_ttl_releases_the_grant(self):
        self.assertRaises(holdfast.InvalidArgument, self.client().lock, "a", stop_time=29)
        self.server.wait_for("locks/release")

    def test_a_keyboard_interrupt_withdraws_a_request_that_was_granted_meanwhile(self):
        self.server.hold_back("locks/acquire")
        self.server.script("locks/cancel", Reply(drop=True), Reply({"outcome": "MEMORY_FULL"}),
                           Reply({"outcome": "STILL_GRANTED"}))
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))

        def interrupt():
            self.server.wait_for("locks/acquire")
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)

        threading.Thread(target=interrupt).start()
        self.assertRaises(KeyboardInterrupt, self.client().lock, "a", wait=60)
        self.server.wait_for("locks/release")
        self.assertEqual([request.operation.split("/")[1] for request in self.server.received],
                         ["acquire", "cancel", "cancel", "cancel", "acquire", "release"])
        self.assertEqual(len({request.body["request_id"] for request in self.server.received[:-1]}), 1)

    def test_a_keyboard_interrupt_leaves_no_mutex_of_the_background_threads_locked(self):
        def interrupt(frame, event, argument):
            # The interpreter delivers signals when a Python function begins.
            if frame.f_code is threading.Condition.__exit__.__code__ and "_threads.py" in str(frame.f_back):
                raise KeyboardInterrupt

        client = self.client()
        lock = client.lock("a", ttl=300)
        self.addCleanup(sys.settrace, sys.gettrace())
        sys.settrace(interrupt)
        try:
            client.lock("b")
        except KeyboardInterrupt:
            pass
        self.skip_time(300)
        self.assertTrue(lock.lost.wait(DEADLINE))

    def test_a_lock_whose_deadline_no_thread_can_watch_is_not_granted(self):
        client = self.client(timeout=0.1)
        with mock.patch("holdfast._threads._start_thread", return_value=False):
            self.assertRaisesRegex(holdfast.HoldfastError, "thread", client.lock, "a")

    def test_an_acquire_waits_for_the_release_of_the_same_name_in_any_spelling(self):
        grant = {"lease_id": "secret", "fencing_token": "1", "fence": "1@%41", "ttl": "30s", "remaining": "30s"}
        self.server.script("locks/acquire", Reply({"resource": "%41", "name": "A", "granted": grant}))
        self.server.script("locks/release", problem(503, "UNAVAILABLE", retry_after="60s"))
        gate, client = self.server.hold_back("locks/release"), self.client()
        client.lock("%41").release()
        self.assertEqual([client._core.is_cleaning_up(name) for name in ("%41", "A", "a")], [True, True, False])
        gate.set()

    def test_several_locks_are_taken_in_the_order_of_their_escaped_forms(self):
        with self.client().lock_all(["é", "%62", "a", "b", "Z"]) as locks:
            self.assertEqual(locks["b"].name, "%62")
        self.assertEqual([request.body["resource"] for request in self.server.received],
                         ["Z", "é", "a", "%62", "%62", "a", "é", "Z"])

    def test_a_refusal_releases_the_other_locks(self):
        self.server.script("locks/acquire", Reply(), refusal("HELD"))
        self.assertRaises(holdfast.Refused, self.client().lock_all, ["a", "b"])
        self.assertEqual(self.server.received[-1].operation, "locks/release")

    def test_invalid_input_sends_nothing(self):
        client = self.client()
        for call in (lambda: client.lock_all("ab"), lambda: client.lock_all([]), lambda: client.lock("\ud800"),
                     lambda: client.lock(7), lambda: client.lock("a", ttl=1, stop_time=1),
                     lambda: client.lock("a", session="s"), lambda: client.allow("a", cost=math.nan),
                     lambda: client.lock("a", cancel=threading.Event())):
            self.assertRaises(holdfast.InvalidArgument, call)
        self.assertEqual(self.server.received, [])

    def test_messages_name_the_cause_and_no_password(self):
        self.server.script("locks/acquire", problem(400, "INVALID_ARGUMENT", field="ttl", limit="1s to 60s"))
        self.assertRaisesRegex(holdfast.InvalidArgument, "1s to 60s", self.client().lock, "a", ttl=15000)
        self.assertRaisesRegex(holdfast.InvalidArgument, "//ann:...@host", self.client, "https://ann:secret@host")


class Holding(TestCase):
    def test_renewals_continue_after_any_error(self):
        self.server.script("locks/renew", problem(403, "PERMISSION_DENIED"), Reply({"garbage": 1}), Reply(drop=True))
        lock = self.client().lock("a", ttl=300)
        self.skip_time(100)
        wait_until(lambda: lock.time_left > 200, "a renewal")
        self.assertEqual(len(self.server.requests("locks/renew")), 4)

    def test_a_loss_is_reported_once_and_released_only_after_the_block(self):
        losses = queue.Queue()
        self.server.hold_back("locks/renew", 10)
        with self.assertRaises(holdfast.LockLost) as caught, self.client().lock("a", on_lost=losses.put) as lock:
            self.skip_time(10)
            self.server.wait_for("locks/renew")
            self.skip_time(19)
            self.assertTrue(lock.lost.wait(DEADLINE))
            self.assertEqual(losses.get(timeout=DEADLINE).cause, "EXPIRED")
            self.assertEqual(self.server.requests("locks/release"), [])
            raise OSError("a consequence of the loss")
        self.assertIsInstance(caught.exception.__cause__, OSError)
        self.server.wait_for("locks/release")
        self.assertTrue(losses.empty())

    def test_the_first_check_after_a_suspension_fails(self):
        lock = self.client().lock("a")
        self.skip_time(29)
        self.assertRaises(holdfast.LockLost, lock.check)
        self.assertRaises(holdfast.LockLost, holdfast.fence_headers, lock)

    def test_a_loss_that_only_the_release_reveals_fails_the_block(self):
        self.server.script("locks/release", Reply({"released": False, "cause": "BROKEN"}))
        with self.assertRaisesRegex(holdfast.LockLost, "BROKEN"), self.client().lock("a"):
            pass

    def test_a_failed_release_is_no_error_and_continues_in_the_background(self):
        self.server.script("locks/release", problem(503, "UNAVAILABLE", retry_after="60s"))
        with self.client().lock("a"):
            pass
        self.server.wait_for("locks/release", 2)

    def test_a_thousand_leases_are_renewed_by_a_few_threads(self):
        client, before = self.client(), set(threading.enumerate())
        locks = [client.lock(f"a{number}", ttl=3000) for number in range(1000)]
        self.skip_time(1000)
        wait_until(lambda: all(lock.time_left > 2000 for lock in locks), "all renewals")
        self.assertLessEqual(sum("holdfast" in thread.name for thread in set(threading.enumerate()) - before), 33)

    def test_closing_ends_waiters_and_releases_locks_after_their_callbacks(self):
        client, releases_at_loss = self.client(), []
        client.lock("a", on_lost=lambda _: releases_at_loss.append(self.server.requests("locks/release")))
        self.server.hold_back("locks/acquire")
        with ThreadPoolExecutor() as threads:
            waiter = threads.submit(client.lock, "b", wait=60)
            self.server.wait_for("locks/acquire", 2)
            client.close()
            self.assertRaises(holdfast.ClientClosed, waiter.result)
        self.assertEqual(releases_at_loss, [[]])
        self.assertCountEqual([request.operation for request in self.server.received[2:]],
                              ["locks/cancel", "locks/release"])
        self.assertRaises(holdfast.ClientClosed, client.describe, "a")

    def test_closing_gives_the_work_of_a_lost_lock_its_stop_time(self):
        client = self.client()
        session = client.session(ttl=300)
        client.lock("a", session=session, stop_time=60)
        session._holds[0].lose("CLIENT_CLOSED")  # A close may reach the session before its locks.
        with mock.patch.object(client._core, "wait_until") as wait:
            client._core.begin_close()()
        self.assertGreater(wait.call_args_list[0].args[1], 30)

    def test_close_releases_a_lock_only_after_its_callback_has_returned(self):
        client = holdfast.Client(self.server.address, timeout=600, attempt_timeout=600)
        close_waits, released, wait = threading.Event(), [], client._core.wait_until

        def report_wait(condition, timeout):
            if timeout > 0:
                close_waits.set()
            wait(condition, timeout)

        def on_lost(_):
            close_waits.wait(DEADLINE)
            released.append(hold.lease.released)

        client.lock("a", on_lost=on_lost)
        (hold,) = client._core.holds
        with mock.patch.object(client._core, "wait_until", report_wait):
            client.close()
        self.assertEqual(released, [False])
        self.server.wait_for("locks/release")

    def test_a_callback_that_closes_the_client_does_not_wait_for_itself(self):
        client, closed = holdfast.Client(self.server.address, timeout=600, attempt_timeout=600), threading.Event()
        lock = client.lock("a", on_lost=lambda _: (client.close(), closed.set()))
        self.skip_time(29)
        self.assertTrue(closed.wait(DEADLINE))
        self.assertFalse(lock.held)
        self.assertEqual(len(self.server.requests("locks/release")), 1)

    def test_a_signal_handler_that_closes_the_client_does_not_wait_for_the_interrupted_call(self):
        client = self.client(timeout=2 * DEADLINE, attempt_timeout=2 * DEADLINE)
        self.server.hold_back("locks/acquire")
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, lambda *_: client.close()))

        def interrupt():
            self.server.wait_for("locks/acquire")
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

        threading.Thread(target=interrupt).start()
        started = time.monotonic()
        self.assertRaises(holdfast.ClientClosed, client.lock, "a", wait=60)
        self.assertLess(time.monotonic() - started, DEADLINE)
        self.server.wait_for("locks/cancel")

    def test_a_second_block_cannot_release_the_lock_of_the_first(self):
        with self.client().lock("a") as lock:
            with self.assertRaises(RuntimeError), lock:
                pass
            self.assertTrue(lock.held)

    def test_the_header_encodes_what_is_not_printable_ascii(self):
        self.assertEqual(holdfast.fence_headers(self.client().lock("a%41+@é ")),
                         {"Holdfast-Fence": "42@a%41+@%C3%A9%20"})


class Fences(TestCase):
    def statements(self, locks):
        cursor = mock.Mock()
        holdfast.fence_transaction(cursor, locks, check=True)
        return [call.args[1][0] for call in cursor.execute.call_args_list]

    def test_a_transaction_carries_several_fences_and_checks_them_in_order(self):
        client = self.client()
        locks, single = client.lock_all(["c", "a"]), client.lock("b")
        self.assertEqual(self.statements(single), ["42@b", "42@b", "b"])
        self.assertEqual(self.statements([locks, single, single]), ["42@a\n42@b\n42@c"] * 2 + ["a", "b", "c"])
        locks["c"].release()
        self.assertRaises(holdfast.LockLost, self.statements, locks)
        for wrong in ([], "a", None):
            self.assertRaises(holdfast.InvalidArgument, self.statements, wrong)


class Sessions(TestCase):
    def test_one_keepalive_serves_all_locks_until_one_is_revoked(self):
        client = self.client()
        with client.session(ttl=300) as session:
            locks = [client.lock(name, session=session) for name in "abc"]
            self.skip_time(100)
            wait_until(lambda: all(lock.time_left > 200 for lock in locks), "a keepalive")
            self.assertEqual(self.server.requests("locks/renew"), [])
            self.server.revocations = 1
            self.server.script("locks/renew", BROKEN)
            self.skip_time(100)
            wait_until(lambda: sum(lock.time_left > 200 for lock in locks) == 2, "the renewals")
            wait_until(lambda: sum(lock.lost.is_set() for lock in locks) == 1, "the loss")
        self.assertEqual([lock.held for lock in locks], [False] * 3)
        self.assertEqual(self.server.received[-1].operation, "sessions/close")

    def test_keepalives_come_before_the_deadline_of_a_lock_with_a_long_stop_time(self):
        client = self.client()
        with client.session(ttl=300) as session, client.lock("a", session=session, stop_time=225) as lock:
            for _ in range(3):
                self.skip_time(35)
                wait_until(lambda: lock.time_left > 40, "a keepalive")

    def test_its_loss_ends_locks_and_waiters(self):
        client = self.client()
        session = client.session()
        lock = client.lock("a", session=session)
        self.server.hold_back("locks/acquire")
        with ThreadPoolExecutor() as threads:
            waiter = threads.submit(client.lock, "b", session=session, wait=math.inf)
            self.server.wait_for("locks/acquire", 2)
            self.skip_time(29)
            self.assertEqual(waiter.exception().code, "SESSION_ENDED")
        self.assertTrue(lock.lost.wait(DEADLINE))
        self.assertRaises(holdfast.SessionLost, session.check)

    def test_it_is_not_closed_under_a_running_block(self):
        client = self.client()
        session = client.session()
        with self.assertRaisesRegex(holdfast.LockLost, "SESSION_CLOSED"), client.lock("a", session=session):
            session.close()
            self.assertEqual(self.server.requests("sessions/close"), [])
        self.server.wait_for("sessions/close")


class Elections(TestCase):
    def test_a_campaign_outlasts_the_longest_wait_and_outages(self):
        self.server.script("elections/campaign", problem(400, "INVALID_ARGUMENT", field="wait", limit="0s to 1500ms"),
                           refusal("WAIT_TIMEOUT"), problem(503, "UNAVAILABLE", retry_after="60s"))
        self.assertTrue(self.client().campaign("a", "me").held)
        self.assertEqual([request.body["acquire"]["wait"] for request in self.server.received],
                         ["86400s", "1.5s", "1.5s", "1.5s"])

    def test_a_refused_proclamation_is_a_loss(self):
        term = self.client().campaign("a")
        self.server.script("elections/proclaim", Reply({"proclaimed": False, "cause": "BROKEN"}))
        self.assertRaises(holdfast.LockLost, term.proclaim, "new")
        self.assertTrue(term.lost.is_set())

    def test_lead_serves_terms_until_it_is_cancelled_and_resigns_after_each(self):
        cancel, resigned = holdfast.Cancellation(), []

        def work(term):
            cancel.cancel() if resigned else self.skip_time(29)
            self.assertTrue(term.lost.wait(DEADLINE))
            resigned.append(len(self.server.requests("elections/resign")))

        self.client().lead("a", work, cancel=cancel)
        self.assertEqual(resigned, [0, 1])
        self.server.wait_for("elections/resign", 2)

    def test_lead_ends_with_an_error_of_the_work(self):
        self.assertRaises(ZeroDivisionError, self.client().lead, "a", lambda term: 1 / 0)
        self.assertEqual(self.server.received[-1].operation, "elections/resign")
