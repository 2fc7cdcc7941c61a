"""Tests what the conformance scenarios cannot show of `run_once`: its results, its errors, and wrong jobs."""

import asyncio
import datetime
import pickle
from concurrent.futures import Future

import holdfast
from fake_server import DEADLINE, Reply, TestCase, in_event_loop, problem, refusal

DONE = Reply({"done": {"key": "k", "owner": "ann", "fencing_token": "7",
                       "succeeded_at": "2030-01-01T00:00:01.123456789Z"}})


class RunOnce(TestCase):
    def run_once(self, job=None, **options):
        return self.client(owner="me").run_once("a", job or (lambda *_: self.fail("the job has run")), per=60,
                                                **options)

    def operations(self):
        return [request.operation.removeprefix("locks/") for request in self.server.received]

    def test_the_key_of_the_check_under_the_lock_is_recorded_before_the_release(self):
        self.server.script("locks/check-run", Reply({"due": {"key": "earlier", "remember": "1s"}}))
        self.assertEqual(self.run_once(lambda lock, key: (lock.name, key)),
                         holdfast.Run(True, "k", ("a", "k"), "me", 42, None))
        self.assertEqual(self.operations(), ["check-run", "acquire", "check-run", "record-run", "release"])
        second_check, record = (request.body for request in self.server.received[2:4])
        self.assertEqual((second_check["key"], record["key"], record["remember"]), ("earlier", "k", "60s"))

    def test_a_refused_lock_is_no_error_if_the_job_is_done_by_then(self):
        self.server.script("locks/check-run", Reply(), DONE)
        self.server.script("locks/acquire", refusal("HELD"))
        time = datetime.datetime(2030, 1, 1, 0, 0, 1, 123456, datetime.timezone.utc)
        self.assertEqual(self.run_once(wait=0), holdfast.Run(False, "k", None, "ann", 7, time))

    def test_an_old_service_is_unsupported_but_a_missing_namespace_is_not(self):
        self.server.script("locks/check-run", problem(404, "NOT_FOUND", field="path"),
                           problem(409, "FAILED_PRECONDITION"), problem(404, "NOT_FOUND", field="namespace"))
        for _ in range(2):
            self.assertRaisesRegex(holdfast.Unsupported, "feature level 6.*0.2.0", self.run_once)
        self.assertRaises(holdfast.NotFound, self.run_once)

    def test_a_failed_check_under_the_lock_releases_it(self):
        self.server.script("locks/check-run", Reply(), refusal("TENANT_LIMIT"))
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
                        {"per": 0}, {"key": 7, "remember": 1}):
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
