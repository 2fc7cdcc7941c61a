"""Tests what the conformance scenarios do not show of `holdfast.testing`."""

import asyncio
import os
import pathlib
import pickle
import tempfile
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import holdfast
from fake_server import DEADLINE, TestCase, in_event_loop, wait_until
from holdfast.testing import TemporaryServer


class Memory(TestCase):
    def setUp(self):
        super().setUp()
        os.environ.update(HOLDFAST_NAMESPACE="other", HOLDFAST_TOKEN_FILE="missing", HOLDFAST_CA="missing")
        self.service = self.memory_service()
        self.ann, self.bob = self.service.client(owner="ann"), self.service.client(owner="bob")
        self.threads = ThreadPoolExecutor()
        self.addCleanup(self.threads.shutdown, wait=False)

    def queue(self, **options):
        length = self.ann.describe("a").queue_length
        waiter = self.threads.submit(self.bob.lock, "a", **options)
        wait_until(lambda: self.ann.describe("a").queue_length > length, "the waiter")
        return waiter

    def test_the_holder_is_told_before_the_waiter_gets_the_lock(self):
        seen = []
        lock = self.ann.lock("a", on_lost=lambda loss: seen.append((loss.cause, self.ann.describe("a").holder.owner)))
        waiter = self.queue(wait=600)
        with mock.patch("holdfast.testing._memory.CALLBACK_TIME", DEADLINE):
            self.service.lose("a")
        self.assertEqual((seen, lock.lost.is_set(), waiter.result(DEADLINE).token), ([("BROKEN", "ann")], True, 2))
        self.assertRaisesRegex(holdfast.NotFound, "nobody holds", self.service.lose, "b")

    @in_event_loop
    async def test_an_async_holder_sees_the_loss_at_once(self):
        lock = await self.service.async_client().lock("a")
        self.service.lose("a")
        self.assertTrue(lock.lost.is_set())

    @in_event_loop
    async def test_advancing_ends_the_stop_time_of_a_cancelled_block(self):
        async def work():
            async with self.service.async_client().lock("a", ttl=600, stop_time=300):
                raise asyncio.CancelledError

        await asyncio.wait([asyncio.create_task(work())])
        self.service.advance(200)
        self.assertRaisesRegex(holdfast.Refused, "HELD", self.bob.lock, "a")
        self.service.advance(100)
        self.assertTrue(self.bob.lock("a", wait=DEADLINE).held)

    def test_events_within_one_advance_happen_in_order(self):
        lock = self.ann.lock("a", ttl=100, max_hold=1000)
        short, endless, last = self.queue(wait=1050), self.queue(wait=float("inf")), self.queue(wait=float("inf"))
        self.service.advance(30 * 86400)
        self.assertRaisesRegex(holdfast.LockLost, "HOLD_LIMIT", lock.check)
        self.assertEqual(short.exception(DEADLINE).code, "WAIT_TIMEOUT")
        self.assertEqual((endless.result(DEADLINE).held, last.done()), (True, False))

    def test_a_lock_survives_short_outages_only(self):
        lock = self.ann.lock("a", ttl=600)
        for seconds, held in ((400, True), (400, True), (600, False)):
            self.service.set_available(False)
            self.service.advance(seconds)
            self.assertRaises(holdfast.Unavailable, self.ann.watch)
            self.service.set_available(True)
            self.assertEqual((lock.held, self.bob.describe("a").holder is not None), (held, held))

    def test_names_are_spelled_as_at_a_server(self):
        with self.ann.watch("Team/") as changes:
            self.assertEqual(self.ann.lock("Team/%25é").fence, "1@%54eam/%25%c3%a9")
            self.assertEqual(next(changes).name, "Team/%25é")
        self.assertEqual(self.ann.lock("A" * 100).fence, "2@" + "A" * 100)
        self.assertRegex(self.ann.lock("A" * 300).fence, "^3@sha256:[0-9a-f]{64}$")

    def test_what_is_not_modelled_or_not_valid_is_an_error(self):
        self.service.set_pool("api", 2, per=3600)
        self.assertEqual(self.ann.allow("api", "ann"), holdfast.Decision(True, "", 0, 1))
        self.assertEqual(self.ann.allow("api", "ann", action="refund").remaining, 2)
        self.assertRaises(holdfast.Unsupported, pickle.dumps, self.ann)
        self.assertRaises(holdfast.NotFound, self.ann.allow, "other")
        for call in (lambda: self.ann.allow("api", "ann", cost=3), lambda: self.service.set_pool("api", 0),
                     lambda: self.service.advance(-1), lambda: self.ann.lock("a" * 1025)):
            self.assertRaises(holdfast.InvalidArgument, call)

    def test_what_a_server_refuses_is_refused_with_the_same_field_and_limit(self):
        self.service.set_pool("api", 2)
        cases = [(lambda: self.ann.lock("a", ttl=0.01), "ttl", "1s to 600s"),
                 (lambda: self.ann.campaign("a", ttl=1e6), "ttl", "1s to 600s"),
                 (lambda: self.ann.session(ttl=0.01), "ttl", "1s to 600s"),
                 (lambda: self.ann.session(ttl=1e6), "ttl", "1s to 600s"),
                 (lambda: self.ann.lock("a", wait=1e6), "wait", "0s to 3600s"),
                 (lambda: self.ann.run_once("a", print, per=1.5), "period", "whole seconds"),
                 (lambda: self.ann.allow("api"), "key", "at least one byte")]
        for call, field, limit in cases:
            with self.assertRaises(holdfast.InvalidArgument) as caught:
                call()
            self.assertEqual((caught.exception.field, caught.exception.limit), (field, limit))


class Server(TestCase):
    def test_a_program_that_is_missing_or_fails_is_named_and_leaves_nothing_behind(self):
        os.environ["PATH"] = self.folder
        self.assertRaisesRegex(FileNotFoundError, "not on PATH", TemporaryServer)
        program = pathlib.Path(self.folder, "server")
        os.environ["HOLDFAST_BINARY"] = str(program)
        self.assertRaisesRegex(FileNotFoundError, "HOLDFAST_BINARY is", TemporaryServer)
        program.write_text('#!/bin/sh\necho "no disk$HOLDFAST_BINARY."; exit 3\n')
        program.chmod(0o700)
        with mock.patch.object(tempfile, "tempdir", self.folder):
            self.assertRaisesRegex(RuntimeError, r"exited with 3:\nno disk\.", TemporaryServer)
        self.assertEqual(os.listdir(self.folder), ["server"])
