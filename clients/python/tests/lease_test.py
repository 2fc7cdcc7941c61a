"""Tests the decisions of a lease, with explicit times."""

import math
import unittest

from holdfast import InvalidArgument
from holdfast._lease import Lease, Promise, check_stop_time, renewal_timeout


def lease(ttl=30, stop_time=0, jitter=0):
    return Lease(Promise(100, ttl), ttl, stop_time, jitter)


def keep_alive(session, sent, revocations, *locks):
    session.record_renewal(Promise(sent, 30), revocations, sent, 0)
    for lock in locks:
        lock.follow_session(sent)


class Deadlines(unittest.TestCase):
    def test_the_deadline_leaves_room_for_drift_and_the_stop_time(self):
        self.assertEqual(lease(stop_time=2).deadline, 100 + 30 - 1.5 - 2)

    def test_a_renewal_counts_from_its_send_and_never_shortens_the_promise(self):
        held = lease()
        held.record_renewal(Promise(110, 30), 0, 125, 0)
        self.assertEqual(held.deadline, 138.5)
        held.record_renewal(Promise(126, 1), 0, 126, 0)
        self.assertEqual(held.deadline, 138.5)

    def test_a_late_response_does_not_undo_the_loss(self):
        held = lease()
        self.assertTrue(held.advance(128.4))
        held.record_renewal(Promise(120, 30), 0, 128.5, 0)
        self.assertEqual((held.lost, held.next_wakeup), ("EXPIRED", math.inf))
        held.lose("BROKEN")
        self.assertEqual(held.lost, "EXPIRED")

    def test_a_release_in_time_is_no_loss_and_a_late_one_is(self):
        for time, lost in ((110, ""), (129, "EXPIRED")):
            held = lease()
            held.release(time)
            self.assertFalse(held.start_renewal(200))
            self.assertEqual(held.lost, lost)

    def test_a_stop_time_must_leave_time_for_work(self):
        check_stop_time(9.4, 10)
        self.assertRaises(InvalidArgument, check_stop_time, 9.5, 10)


class Renewals(unittest.TestCase):
    def test_they_are_due_after_a_third_or_up_to_a_tenth_sooner(self):
        self.assertEqual([lease(jitter=jitter).renew_at for jitter in (0, 1)], [110, 109])

    def test_a_long_stop_time_brings_them_forward(self):
        held = lease(stop_time=26.5)
        self.assertEqual((held.renew_at, held.deadline), (101, 102))

    def test_one_runs_at_a_time_while_the_deadline_is_watched(self):
        held = lease()
        self.assertEqual([held.start_renewal(time) for time in (109, 110, 111)], [False, True, False])
        self.assertEqual(held.next_wakeup, held.deadline)
        held.record_failure(112)
        self.assertTrue(held.start_renewal(112))

    def test_the_timeout_is_a_bounded_sixth(self):
        self.assertEqual([renewal_timeout(ttl) for ttl in (0.1, 6, 60)], [0.02, 1, 3])

    def test_a_lease_that_is_being_ended_lasts_until_its_deadline(self):
        for refusal, cause in (("REVOKING", "BROKEN"), ("HOLD_LIMIT", "HOLD_LIMIT")):
            held = lease()
            held.start_renewal(110)
            held.record_refusal(refusal, Promise(110, 20), 110)
            self.assertFalse(held.start_renewal(128))
            self.assertEqual((held.advance(128), held.advance(128.5), held.lost), (True, False, cause))

    def test_any_other_refusal_is_a_loss(self):
        held = lease()
        held.record_refusal("FROM_A_NEWER_SERVER", Promise(110, 20), 110)
        self.assertEqual(held.lost, "FROM_A_NEWER_SERVER")


class Sessions(unittest.TestCase):
    def setUp(self):
        self.session = lease()
        self.lock = Lease(Promise(101, 28), 30, 0, 0, self.session, 0)

    def test_a_keepalive_extends_a_lock_that_needs_no_timer(self):
        self.assertEqual(self.lock.next_wakeup, math.inf)
        keep_alive(self.session, 110, 0, self.lock)
        self.assertEqual((self.lock.deadline, self.lock.next_wakeup), (138.5, math.inf))

    def test_after_a_revocation_a_lock_is_extended_only_by_its_own_renewal(self):
        keep_alive(self.session, 110, 1, self.lock)
        self.assertEqual(self.lock.deadline, 128.5)
        self.assertTrue(self.lock.start_renewal(110))
        self.lock.record_renewal(Promise(110, 29), 1, 111, 0)
        self.assertEqual((self.lock.deadline, self.lock.next_wakeup), (138.5, math.inf))

    def test_a_revocation_during_that_renewal_needs_another_one(self):
        keep_alive(self.session, 110, 1, self.lock)
        self.lock.start_renewal(110)
        keep_alive(self.session, 120, 2, self.lock)
        self.assertFalse(self.lock.start_renewal(120))
        self.lock.record_renewal(Promise(110, 30), 1, 121, 0)
        self.assertEqual(self.lock.deadline, 138.5)
        self.assertTrue(self.lock.start_renewal(121))

    def test_a_lock_that_was_requested_before_a_revocation_is_renewed_at_once(self):
        keep_alive(self.session, 110, 1)
        self.assertTrue(Lease(Promise(109, 21), 30, 0, 0, self.session, 0).start_renewal(111))

    def test_no_lock_outlasts_its_session(self):
        lock = Lease(Promise(101, 60), 30, 0, 0, self.session, 0)
        self.assertEqual((lock.advance(128), lock.advance(128.5), lock.lost), (True, False, "SESSION_EXPIRED"))

    def test_a_keepalive_does_not_revive_a_lock_with_an_earlier_deadline(self):
        lock = Lease(Promise(101, 29), 30, 10, 0, self.session, 0)
        self.assertEqual(lock.next_wakeup, 118.5)
        keep_alive(self.session, 119, 0, lock)
        self.assertEqual(lock.lost, "EXPIRED")
