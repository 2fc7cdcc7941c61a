"""Tests forks, limits and the exit of a process, garbage collection, and the imports of the package."""

import ast
import graphlib
import os
import pathlib
import subprocess
import sys
import textwrap
from unittest import mock

import holdfast
from fake_server import DEADLINE, Reply, TestCase, wait_until


class Processes(TestCase):
    def run_program(self, text):
        library = pathlib.Path(holdfast.__file__).parents[1]
        environment = {**os.environ, "HOLDFAST_ENDPOINTS": self.server.address, "PYTHONPATH": str(library)}
        done = subprocess.run([sys.executable, "-W", "error::ResourceWarning", "-W", "ignore::DeprecationWarning", "-c",
                               textwrap.dedent(text)], env=environment, cwd=self.folder, text=True,
                              capture_output=True, timeout=DEADLINE)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout.split()

    def test_a_child_has_its_own_identity_and_leaves_the_locks_of_its_parent_alone(self):
        output = self.run_program("""
            import os, sys, threading, holdfast

            def hold_mutex():
                with client._core.mutex:
                    locked.set()
                    forked.wait()

            locked, forked = threading.Event(), threading.Event()
            with holdfast.Client() as client, client.session() as session, client.lock("parent") as lock:
                threading.Thread(target=hold_mutex).start()
                locked.wait()
                if os.fork() == 0:
                    print(lock.held, lock.lost.is_set(), session.held)
                    try:
                        client.lock("child", session=session)
                    except holdfast.Refused as refusal:
                        print(refusal.code)
                    client.lock("child").release()
                    sys.exit()
                forked.set()
                print(os.wait()[1], lock.held)
            """)
        self.assertEqual(output, ["False", "True", "False", "SESSION_ENDED", "0", "True"])
        self.assertEqual([(request.operation, request.connection) for request in self.server.received], [
            ("sessions/open", 0), ("locks/acquire", 0), ("locks/acquire", 1), ("locks/release", 1),
            ("locks/release", 0), ("sessions/close", 0)])
        parent, child = (request.body for request in self.server.requests("locks/acquire"))
        self.assertNotEqual(parent["client"]["client_id"], child["client"]["client_id"])
        self.assertNotEqual(parent["owner"], child["owner"])

    def test_a_fork_that_runs_no_hooks_is_noticed(self):
        output = self.run_program("""
            import os
            os.register_at_fork = lambda **hooks: None
            import holdfast

            client = holdfast.Client()
            with client.lock("parent") as lock:
                if os.fork() == 0:
                    print(lock.held, client.lock("child").held, flush=True)
                    lock.release()
                    os._exit(0)
                print(os.wait()[1], lock.held)
            """)
        self.assertEqual(output, ["False", "True", "0", "True"])
        self.assertEqual([(request.operation, request.connection) for request in self.server.received],
                         [("locks/acquire", 0), ("locks/acquire", 1), ("locks/release", 0)])

    def test_renewals_and_releases_connect_although_the_application_has_all_descriptors(self):
        self.server.script("locks/renew", *[Reply(drop=True), Reply()] * 5)
        output = self.run_program("""
            import contextlib, os, queue, resource, holdfast, holdfast._time

            def take_all_descriptors(*_):
                with contextlib.suppress(OSError):
                    while True:
                        os.dup(0)

            def record(attempt):
                take_all_descriptors()
                results.put(attempt.result)

            results, clock, skipped = queue.Queue(), holdfast._time._read_clock, 0
            holdfast._time._read_clock = lambda: clock() + skipped
            resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
            with holdfast.Client(on_attempt=record).lock("a", ttl=300) as lock:
                for _ in range(5):
                    while results.get() != "OK":
                        pass
                    while lock.time_left < 200:
                        pass
                    skipped += 100
            print(lock.lost.is_set())
            """)
        self.assertEqual(output, ["False"])
        self.assertEqual(len(self.server.requests("locks/release")), 1)

    def test_a_rate_limit_gets_a_spare_descriptor_and_the_last_close_frees_them_all(self):
        self.server.script("locks/describe", Reply(drop=True))
        output = self.run_program("""
            import contextlib, os, resource, holdfast

            def take_all_descriptors(*_):
                with contextlib.suppress(OSError):
                    while True:
                        taken.append(os.dup(0))

            def count_free_descriptors():
                take_all_descriptors()
                return len([os.close(taken.pop()) for _ in list(taken)])

            resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
            taken = []
            free = count_free_descriptors()
            with holdfast.Client(on_attempt=take_all_descriptors) as client:
                client.describe("a")
                holdfast.Client().close()
                print(client.allow("api").allowed)
            print(free - count_free_descriptors())
            """)
        self.assertEqual(output, ["True", "0"])

    def test_a_thread_that_wakes_up_during_the_exit_needs_no_descriptor(self):
        output = self.run_program("""
            import contextlib, os, resource, threading, time, holdfast

            class LastObject:
                # The wait has an end, because newer interpreters suspend the thread instead of ending it.
                def __del__(self, access=os.access, clock=time.monotonic, write=os.write):
                    end = clock() + 3
                    while access(self.thread, 0) and clock() < end:
                        pass
                    write(1, b"finished")

            lock, last = holdfast.Client().lock("a"), LastObject()
            scheduler, = (thread for thread in threading.enumerate() if thread.name == "holdfast-scheduler")
            last.thread = f"/proc/self/task/{scheduler.native_id}"
            resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
            with contextlib.suppress(OSError):
                while True:
                    os.dup(0)
            """)
        self.assertEqual(output, ["finished"])

    def test_a_renewal_needs_no_new_thread(self):
        lock = self.client().lock("a", ttl=300)
        with mock.patch("holdfast._threads._start_thread", return_value=False):
            self.skip_time(100)
            wait_until(lambda: lock.time_left > 200, "a renewal")
        self.assertEqual(len(self.server.requests("locks/renew")), 1)

    def test_an_open_client_neither_delays_the_exit_nor_releases_its_locks(self):
        self.assertEqual(self.run_program("import holdfast; print(holdfast.Client().lock('a').token)"), ["42"])
        self.assertEqual(self.server.requests("locks/release"), [])

    def test_the_exit_waits_for_the_withdrawal_of_a_cancelled_task(self):
        self.server = self.start_server(f"{self.folder}/agent.sock")
        self.server.hold_back("locks/acquire")
        self.run_program("""
            import asyncio, threading, holdfast
            from holdfast._connection import Connection

            client, sent, receive = holdfast.AsyncClient(), threading.Event(), Connection.receive
            Connection.receive = lambda *arguments: sent.set() or receive(*arguments)

            async def main():
                waiter = asyncio.create_task(client.lock("a", wait=60))
                await asyncio.to_thread(sent.wait)

            asyncio.run(main())
            """)
        self.assertEqual(len(self.server.requests("locks/cancel")), 1)

    def test_a_call_that_is_still_suspended_does_not_disturb_the_exit(self):
        self.server.hold_back("locks/acquire")
        self.assertEqual(self.run_program("""
            import asyncio, logging, warnings, holdfast
            from holdfast._connection import Connection

            logging.disable()  # asyncio itself complains about the task and the loop.
            warnings.simplefilter("ignore")
            loop, receive = asyncio.new_event_loop(), Connection.receive
            Connection.receive = lambda *arguments: loop.stop() or receive(*arguments)
            waiter = loop.create_task(holdfast.AsyncClient().lock("a", wait=60))
            loop.run_forever()
            print(waiter.done())
            """), ["False"])

    def test_a_dropped_client_closes_its_connections(self):
        holdfast.Client(self.server.address).describe("a")
        wait_until(lambda: self.server.ended, "the end of the connection")

    def test_the_modules_do_not_import_each_other_in_a_cycle(self):
        package = pathlib.Path(holdfast.__file__).parent
        imports = {path: set() for path in package.rglob("*.py")}
        for path, used in imports.items():
            for node in ast.walk(ast.parse(path.read_text("utf-8"))):  # This includes late and conditional imports.
                if isinstance(node, (ast.Import, ast.ImportFrom)) and not getattr(node, "level", 0):
                    self.assertNotRegex(ast.unparse(node), r"^(from|import) holdfast", "imports must be relative")
                elif isinstance(node, ast.ImportFrom):
                    source = path.parents[node.level - 1].joinpath(*(node.module or "").split("."))
                    for name in node.names:
                        files = [source / f"{name.name}.py", source.with_suffix(".py"), source / "__init__.py"]
                        used.add(next(file for file in files if file in imports))
        self.assertEqual(len(list(graphlib.TopologicalSorter(imports).static_order())), len(imports))

    def test_generated_stubs_stay_importable(self):
        stubs = pathlib.Path(self.folder, "holdfast", "v1")
        stubs.mkdir(parents=True)
        (stubs / "locks_pb2.py").write_text("NAME = 'stub'")
        self.assertEqual(self.run_program("import holdfast.v1.locks_pb2 as m, holdfast; print(m.NAME, holdfast.Client"
                                          ".__name__)"), ["stub", "Client"])
