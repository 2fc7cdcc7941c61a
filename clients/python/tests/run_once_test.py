"""Tests what the conformance scenarios cannot show of `run_once`: its results, its errors, and wrong jobs."""

import asyncio
import datetime
import functools
import pickle
import signal
import sys
from concurrent.futures import Future, ThreadPoolExecutor

import holdfast
from fake_server import DEADLINE, Reply, TestCase, in_event_loop, problem, refusal, wait_until

DONE = Reply({"done": {"key": "k", "owner": "ann", "fencing_token": "7",
                       "succeeded_at": "2030-01-01T00:00:01.123456789Z"}})


def due(time_left):
    return Reply({"due": {"key": "first", "remember": "120s", "time_left": f"{time_left}s"}})


class Case(TestCase):
    def run_once(self, job=None, **options):
        client = self.client(owner="me", timeout=1000, attempt_timeout=1000)
        return client.run_once("a", job or (lambda *_: self.fail("the job has run")), **{"per": 60, **options})

    def operations(self):
        return [request.operation.removeprefix("locks/") for request in self.server.received]

    def start(self, *arguments, **options):
        threads = ThreadPoolExecutor()
        self.addCleanup(threads.shutdown, wait=False)
        return threads.submit(self.run_once, *arguments, **options)


class RunOnce(Case):
    def test_the_first_response_fixes_the_key_for_the_whole_call(self):
        self.server.script("locks/check-period", due(100))
        self.assertEqual(self.run_once(lambda lock, key: (lock.name, key)),
                         holdfast.Run(True, "first", ("a", "first"), "me", 42, None))
        self.assertEqual(self.operations(), ["check-period", "acquire", "check-run", "record-run", "release"])
        second_check, record = (request.body for request in self.server.received[2:4])
        self.assertEqual(second_check, {"namespace": "default", "resource": "a", "key": "first", "remember": "120s"})
        self.assertEqual((record["key"], record["remember"]), ("first", "120s"))

    def test_a_refused_lock_is_no_error_if_the_job_is_done_by_then(self):
        self.server.script("locks/check-run", DONE)
        self.server.script("locks/acquire", refusal("HELD"))
        time = datetime.datetime(2030, 1, 1, 0, 0, 1, 123456, datetime.timezone.utc)
        self.assertEqual(self.run_once(wait=0), holdfast.Run(False, "k", None, "ann", 7, time))

    def test_an_error_of_the_first_check_ends_the_call(self):
        self.server.script("locks/check-period", problem(409, "FAILED_PRECONDITION"),
                           problem(404, "NOT_FOUND", field="namespace"))
        self.assertRaises(holdfast.Unsupported, self.run_once)
        self.assertRaises(holdfast.NotFound, self.run_once)
        self.assertEqual(self.operations(), ["check-period"] * 2)

    def test_a_failed_check_under_the_lock_releases_it(self):
        self.server.script("locks/check-run", refusal("TENANT_LIMIT"))
        self.assertRaisesRegex(holdfast.Refused, "TENANT_LIMIT", self.run_once)
        self.server.wait_for("locks/release")

    def test_a_missing_record_is_an_error_with_the_cause_and_the_result(self):
        self.server.script("locks/record-run", Reply(drop=True), Reply({"recorded": False, "cause": "BROKEN"}))
        with self.assertRaisesRegex(holdfast.RunNotRecorded, "may run again") as caught:
            self.run_once(lambda *_: 5)
        error = pickle.loads(pickle.dumps(caught.exception))
        self.assertEqual((error.key, error.result, caught.exception.__cause__.cause), ("k", 5, "BROKEN"))

    def test_a_loss_fails_the_job_only_before_it_has_ended(self):
        self.assertRaises(holdfast.LockLost, self.run_once, lambda *_: self.skip_time(29))
        self.assertNotIn("record-run", self.operations())
        self.server.wait_for("locks/release")
        self.server.script("locks/release", Reply({"released": False, "cause": "BROKEN"}))
        self.assertTrue(self.run_once(lambda *_: None).ran)

    def test_a_job_that_has_not_run_when_it_returns_is_not_recorded(self):
        async def coroutine(*_):
            pass

        def generator(*_):
            yield

        failed = Future()
        failed.set_exception(ZeroDivisionError())
        for job in ("job", coroutine, generator, lambda *_: coroutine(), lambda *_: generator(), lambda *_: failed):
            self.assertRaisesRegex(holdfast.InvalidArgument, "job", self.run_once, job)
        self.assertNotIn("record-run", self.operations())

    def test_invalid_options_send_nothing(self):
        for options in ({}, {"key": "k"}, {"remember": 1}, {"per": 1, "key": "k"}, {"per": 1, "remember": 1},
                        {"per": 0}, {"key": 7, "remember": 1}, {"per": "day"}, {"per": "1d", "time_zone": "UTC"},
                        {"per": 1, "time_zone": "UTC"}, {"per": "day", "time_zone": datetime.timezone.utc}):
            self.assertRaises(holdfast.InvalidArgument, self.client().run_once, "a", print, **options)
        self.assertEqual(self.server.received, [])

    @in_event_loop
    async def test_a_success_is_recorded_even_if_the_task_is_cancelled(self):
        async def job(*_):
            pass

        gate = self.server.hold_back("locks/record-run")
        async with holdfast.AsyncClient(self.server.address, attempt_timeout=DEADLINE) as client:
            task = asyncio.create_task(client.run_once("a", job, per=60))
            await asyncio.to_thread(self.server.wait_for, "locks/record-run")
            task.cancel()
            await asyncio.wait([task])
            self.assertEqual((task.cancelled(), self.operations()[-1]), (True, "record-run"))
            gate.set()
            await asyncio.to_thread(self.server.wait_for, "locks/release")


class Periods(Case):
    def test_each_attempt_says_how_long_ago_the_call_began(self):
        gate = self.server.hold_back("locks/check-period", body={"not": "from Holdfast"})
        self.server.script("locks/check-period", DONE)
        call = self.start(per="week", time_zone="Asia/Tokyo")
        self.server.wait_for("locks/check-period")
        self.skip_time(500)
        gate.set()
        self.assertFalse(call.result(DEADLINE).ran)
        first, second = (request.body for request in self.server.received)
        self.assertLess(float(first["elapsed"][:-1]), 500)
        self.assertGreater(float(second["elapsed"][:-1]), 500)
        self.assertEqual((second["calendar"], second["time_zone"]), ("WEEK", "Asia/Tokyo"))

    def test_a_missed_run_is_a_refusal_with_its_key_and_the_last_outage(self):
        self.server.script("locks/check-period", Reply(b"", 404), Reply({"missed": {"key": "old"}}))
        with self.assertRaises(holdfast.Refused) as caught:
            self.run_once()
        error = pickle.loads(pickle.dumps(caught.exception))
        self.assertEqual((type(error), error.code, error.key), (holdfast.RunMissed, "RUN_MISSED", "old"))
        self.assertIn("404", str(caught.exception.__cause__))

    def test_the_deadline_ends_the_wait_for_the_lock_with_one_more_check(self):
        for last_check in Reply(), DONE, problem(503, "UNAVAILABLE"):
            self.server.received.clear()
            self.server.script("locks/check-period", due(100))
            self.server.script("locks/check-run", last_check)
            self.server.hold_back("locks/acquire")
            call = self.start()
            self.server.wait_for("locks/acquire")
            self.skip_time(100)
            error = call.exception(DEADLINE)
            self.assertEqual(error and (error.code, error.key), None if last_check is DONE else ("RUN_MISSED", "first"))
            self.server.wait_for("locks/cancel")
            self.assertEqual(self.operations().count("check-run"), 1)

    def test_the_job_starts_only_before_the_deadline_of_the_response(self):
        for time_left, error in (100, None), (60, "RUN_MISSED"):
            self.server.received.clear()
            self.server.script("locks/check-period", due(time_left))
            gate = self.server.hold_back("locks/check-run")
            call = self.start(lambda *_: None, ttl=600)
            self.server.wait_for("locks/check-run")
            self.skip_time(70)
            gate.set()
            self.assertEqual(getattr(call.exception(DEADLINE), "code", None), error)
            self.server.wait_for("locks/release")

    def test_a_lock_that_ends_during_the_check_under_it_is_acquired_again(self):
        gate = self.server.hold_back("locks/check-run")
        call = self.start(lambda lock, _: lock.held, per=3600, ttl=30)
        self.server.wait_for("locks/check-run")
        self.skip_time(30)
        gate.set()
        self.assertEqual((call.result(DEADLINE).result, self.operations().count("acquire")), (True, 2))

    def test_an_outage_is_a_missed_run_only_if_the_wait_lasts_until_the_deadline(self):
        for wait, kind in (50, holdfast.Unavailable), (70, holdfast.RunMissed):
            self.server.received.clear()
            self.server.script("locks/check-period", Reply(b"", 503))
            self.server.hold_back("locks/check-period")
            call = self.start(wait=wait)
            wait_until(lambda: len(self.server.received) == 2, "the retry")
            self.skip_time(60)
            self.assertIsInstance(call.exception(DEADLINE), kind)


class Endings(Case):
    def assert_recorded(self, count):
        self.server.wait_for("locks/release")
        self.assertEqual(self.operations().count("record-run"), count)
        self.server.received.clear()

    def test_an_exit_goes_on_and_is_recorded_if_its_status_is_0(self):
        for code, records in (0, 1), (None, 1), (1, 0), ("", 0), (0.0, 0):
            with self.assertRaises(SystemExit) as caught:
                self.run_once(lambda *_: sys.exit(code))
            self.assertEqual(caught.exception.code, code)
            self.assert_recorded(records)

    def test_an_exit_that_a_signal_has_caused_is_not_recorded(self):
        def resets_itself(number, frame):
            signal.signal(number, signal.SIG_IGN)
            sys.exit(0)

        def drops_its_arguments(code, number, frame):
            del number, frame
            sys.exit(code)

        def job(*_):
            signal.raise_signal(signal.SIGUSR1)

        def tidy_job(*_):
            try:
                job()
            except BaseException:
                sys.exit(0)

        self.addCleanup(signal.signal, signal.SIGUSR1, signal.getsignal(signal.SIGUSR1))
        handlers = [lambda *_: sys.exit(), resets_itself, functools.partial(drops_its_arguments, 0)]
        for handler, work in [*((each, job) for each in handlers), (resets_itself, tidy_job),
                              (signal.default_int_handler, tidy_job)]:
            signal.signal(signal.SIGUSR1, handler)
            self.assertRaises(SystemExit, self.run_once, work)
            self.assert_recorded(0)

    def test_an_exit_does_not_hide_a_missing_record(self):
        self.server.script("locks/record-run", Reply({"recorded": False}))
        self.assertRaises(holdfast.RunNotRecorded, self.run_once, lambda *_: sys.exit(0))
        self.assertRaises(holdfast.LockLost, self.run_once, lambda *_: sys.exit(self.skip_time(29)))

    def test_a_job_that_returns_after_a_cancellation_or_a_close_is_not_recorded(self):
        cancel, client = holdfast.Cancellation(), self.client()
        self.assertRaises(holdfast.RunNotRecorded, self.run_once, lambda *_: cancel.cancel(), cancel=cancel)
        self.assert_recorded(0)
        self.assertRaises(holdfast.LockLost, client.run_once, "a", lambda *_: client.close(), per=60)
        self.assert_recorded(0)

    @in_event_loop
    async def test_only_a_cancellation_of_the_call_keeps_an_async_job_from_its_record(self):
        async def job(choose_task):
            choose_task().cancel()
            try:
                await asyncio.Event().wait()
            except asyncio.CancelledError:
                return 5

        async with holdfast.AsyncClient(self.server.address) as client:
            call = asyncio.create_task(client.run_once("a", lambda *_: job(lambda: call), per=60))
            with self.assertRaises(holdfast.RunNotRecorded) as caught:
                await call
            self.assertEqual(caught.exception.result, 5)
            self.assert_recorded(0)
            self.assertTrue((await client.run_once("a", lambda *_: job(asyncio.current_task), per=60)).ran)

    @in_event_loop
    async def test_an_async_job_is_recorded_if_it_exits_or_the_cancellation_comes_after_its_end(self):
        async def exits(*_):
            sys.exit(0)

        async def ends(*_):
            asyncio.get_running_loop().call_soon(call.cancel)

        async with holdfast.AsyncClient(self.server.address) as client:
            with self.assertRaises(SystemExit):
                await client.run_once("a", exits, per=60)
            self.assert_recorded(1)
            call = asyncio.create_task(client.run_once("a", ends, per=60))
            await asyncio.wait([call])
            self.assertTrue(call.cancelled())
            self.assert_recorded(1)
