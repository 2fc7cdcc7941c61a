"""Tests the Python library as its users get it: the packages, the README, the examples, real runtimes and databases.

The programs run on Debian's Python, which has the build tools, gevent, pytest and the PostgreSQL drivers.
"""

import http.client
import http.server
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import tarfile
import tempfile
import textwrap
import threading
import unittest

from clients import middleware
from guard import guard_stores
from lib import agents
from lib import certificates
from lib import harness
from lib.large_tokens import FLOOR, raise_floor

PYTHON = "/usr/bin/python3"
ROOT = pathlib.Path(harness.REPOSITORY)
LIBRARY = ROOT / "clients/python"
EXAMPLES = ROOT / "examples/python"
FOLDER = pathlib.Path()
call = guard_stores.call


def code_blocks(page, language):
    return re.findall(rf"```{language}\n(.*?)```", (page / "README.md").read_text("utf-8"), re.S)


def install(source, name):
    call(PYTHON, "-m", "pip", "--isolated", "install", "--no-index", "--no-build-isolation", "--no-cache-dir",
         "--no-compile", "--target", FOLDER / name, source, cwd=FOLDER)
    return FOLDER / name


def setUpModule():
    """Builds the packages from a copy of the working tree. The wheel is built from the sdist, and so tests it too."""
    global FOLDER
    FOLDER = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="holdfast-python-")))
    leftovers = shutil.ignore_patterns("build", "dist", "*.egg-info", "__pycache__", ".mypy_cache")
    source = shutil.copytree(LIBRARY, FOLDER / "repository/clients/python", ignore=leftovers)
    git = ["git", "-C", FOLDER / "repository", "-c", "user.name=Test", "-c", "user.email=test@example.com",
           "-c", "commit.gpgsign=false"]
    for words in (["init"], ["add", "."], ["commit", "-m", "Add the library"]):
        call(*git, *words)
    call(PYTHON, "-m", "build", "--no-isolation", "--outdir", FOLDER / "dist", source, cwd=FOLDER)
    install(FOLDER / "dist/holdfast_client-0.4.0-py3-none-any.whl", "wheel")


class Case(agents.TestCase):
    def setUp(self):
        super().setUp()
        self.service = self.server()
        self.service.json("namespace", "set", "default", "--lock-delay", "0s")
        self.env = {"PYTHONPATH": str(FOLDER / "wheel"), "HOLDFAST_ENDPOINTS": self.service.address}

    def run_program(self, text, *arguments, **env):
        return call(PYTHON, "-c", textwrap.dedent(text), *arguments, env={**self.env, **env}, cwd=self.folder)

    def start_example(self, name, *arguments):
        # A shell's background job inherits an ignored SIGINT, and Python would then never raise KeyboardInterrupt.
        words = ["--default-signal=INT", PYTHON, str(EXAMPLES / name), *arguments]
        example = harness.Background(words, self.env, program="env")
        self.addCleanup(example.close)
        return example

    def start_queue(self, lock, first_line, name, *arguments):
        """Starts three processes of an example, which get the lock in this order."""
        examples = []
        for waiters in range(3):
            examples.append(self.start_example(name, *arguments))
            self.wait_for(examples[0], first_line)
            harness.wait_until(lambda: self.service.json("describe", lock)["queue_length"] == waiters, "a waiter")
        return examples

    def wait_for(self, example, start):
        return example.wait_line(lambda line: line.startswith(start), start)

    def interrupt(self, example, code):
        example.send(signal.SIGINT)
        result = example.wait()
        self.assertEqual((result.code, result.err), (code, ""), result)


class Packages(Case):
    def test_the_first_example_runs_from_the_wheel_and_from_git(self):
        from_git = install(f"git+file://{FOLDER}/repository#subdirectory=clients/python", "git")
        for token, folder in enumerate([FOLDER / "wheel", from_git], 1):
            self.assertEqual(self.run_program(code_blocks(LIBRARY, "python")[0], PYTHONPATH=str(folder)),
                             f"working with token {token}")
            self.assertTrue((folder / "holdfast/py.typed").exists())
        with tarfile.open(*(FOLDER / "dist").glob("*.tar.gz")) as sdist:
            self.assertIn("README.md", [pathlib.Path(name).name for name in sdist.getnames()])

    def test_the_other_examples_of_the_readme_have_correct_types(self):
        program = "import asyncio, typing, urllib.request\nimport holdfast\n"
        for number, block in enumerate(code_blocks(LIBRARY, "python")[1:]):
            program += f"def example_{number}(client: holdfast.Client, connection: typing.Any) -> None:\n"
            program += textwrap.indent(block, "    ")
        self.assertIn("Success", call(PYTHON, "-m", "mypy", "--strict", "--cache-dir=/dev/null", "-c", program,
                                      env=self.env, cwd=self.folder))


class Features(Case):
    FORK = """
        import multiprocessing, os, threading, holdfast

        def child():
            assert not lock.held
            lock.release()
            with client.lock("child") as own:
                print(own.token, flush=True)
            client.close()

        renewed = threading.Event()
        with holdfast.Client(on_attempt=lambda each: each.operation == "locks/renew" and renewed.set()) as client:
            with client.lock("parent", ttl=6) as lock:
                process = multiprocessing.get_context("fork").Process(target=child)
                process.start()
                process.join()
                renewed.clear()
                renewed.wait()
                print(process.exitcode, client.describe("parent").holder.token)
        """

    def start_agent(self, *words):
        agent = agents.Agent(self.path("agent.sock"), self.service.address, *words)
        self.addCleanup(agent.kill)
        return agent

    def test_a_forked_child_leaves_the_lock_of_its_parent_alone(self):
        self.assertEqual(self.run_program(self.FORK).split(), ["2", "0", "1"])
        self.assertEqual(self.run_program(self.FORK, HOLDFAST_ENDPOINTS=self.start_agent().address).split(),
                         ["4", "0", "3"])

    def test_a_campaign_waits_for_longer_than_the_namespace_allows(self):
        self.service.json("namespace", "set", "default", "--wait-max", "200ms")
        output = self.run_program("""
            import holdfast
            results = []

            def release_after_two_timeouts(attempt):
                if attempt.operation == "elections/campaign":
                    results.append(attempt.result)
                    if results.count("OK") == 2:
                        rival.release()

            with holdfast.Client(on_attempt=release_after_two_timeouts) as client:
                rival = client.lock("primary")
                print(client.campaign("primary").token, *results)
            """)
        self.assertEqual(output, "2 INVALID_ARGUMENT OK OK OK")

    def test_certificates_are_verified_and_read_again(self):
        for name in ("server", "client", "stranger"):
            call("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout",
                 f"{name}.key", "-out", f"{name}.pem", "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1",
                 cwd=self.folder)
        secured = self.server("--set", f"tls.cert={self.path('server.pem')}", "--set",
                              f"tls.key={self.path('server.key')}", "--set", f"tls.client_ca={self.path('client.pem')}",
                              name="secured")
        env = {"HOLDFAST_ENDPOINTS": secured.address, "HOLDFAST_CA": "server.pem", "HOLDFAST_CERT": "stranger.pem",
               "HOLDFAST_KEY": "stranger.key"}
        output = self.run_program("""
            import os, threading, holdfast

            def attempt(call):
                try:
                    print(call().name)
                except holdfast.HoldfastError as error:
                    print(error.code)

            attempt(lambda: holdfast.Client(ca="stranger.pem", timeout=0.2).describe("a"))
            with holdfast.Client(timeout=2) as client:
                attempt(lambda: client.describe("a"))
                os.replace("client.pem", "stranger.pem")
                os.replace("client.key", "stranger.key")
                attempt(lambda: client.lock("a"))
                cancel, watch = holdfast.Cancellation(), client.watch("a")
                threading.Thread(target=lambda: next(watch) and cancel.cancel()).start()
                attempt(lambda: client.lock("a", wait=600, cancel=cancel))
            """, **env)
        self.assertEqual(output.split(), ["UNAVAILABLE", "UNAVAILABLE", "a", "CANCELLED"])

    def test_an_intermediate_ca_is_a_trust_anchor(self):
        certificates.create_hierarchy(pathlib.Path(self.folder))
        secured = self.server("--set", f"tls.cert={self.path('member.pem')}", "--set",
                              f"tls.key={self.path('member.key')}", name="secured")
        output = self.run_program("""
            import holdfast
            print(holdfast.Client(ca="issuing.pem").describe("a").name)
            try:
                holdfast.Client(ca="sibling.pem", timeout=0.2).describe("a")
            except holdfast.Unavailable as error:
                print(error.code)
            """, HOLDFAST_ENDPOINTS=secured.address)
        self.assertEqual(output.split(), ["a", "UNAVAILABLE"])

    def test_rate_limits_of_a_namespace_work_at_a_server_and_at_an_agent(self):
        self.service.json("namespace", "create", "shop")
        self.service.json("quota", "create", "api", "--namespace", "shop", "--mode", "central", "--per-key", "--rate",
                          "1/d", "--burst", "3", "--timeout", "10s")
        agent = self.start_agent("--namespace", "shop", "--pools", "api", "--http", f"127.0.0.1:{harness.free_port()}")
        harness.wait_until(lambda: "200" in call("curl", "-so/dev/null", "-w%{http_code}", "--noproxy", "*",
                                                 "--unix-socket", agent.path, "http://localhost/readyz"), "the pool")
        for key, address in (("ann", self.service.address), ("bob", agent.address)):
            output = self.run_program("""
                import sys, holdfast
                with holdfast.Client(namespace="shop") as client:
                    for _ in range(2):
                        decision = client.allow("api", sys.argv[1], cost=2)
                        print(decision.allowed, decision.reason, decision.remaining, decision.retry_after > 0)
                """, key, HOLDFAST_ENDPOINTS=address)
            self.assertEqual(output.splitlines(), ["True  1 False", "False EMPTY 1 True"])

    def test_an_agent_pays_several_pools_and_its_refusal_in_an_outage_follows_the_callers_choice(self):
        for name, *limit in ("plan", "--limit", "100/year"), ("burst", "--rate", "1/d", "--burst", "5"):
            self.service.json("quota", "create", name, "--per-key", "--allow-refund", "--timeout", "2s", *limit)
        agent = self.start_agent("--pools", "plan,burst", "--http", f"127.0.0.1:{harness.free_port()}")
        output = self.run_program("""
            import calendar, time, holdfast
            with holdfast.Client() as client:
                paid = client.allow_all([holdfast.Price("plan", "ann", 30), holdfast.Price("burst", "ann")])
                print(paid.limit, *[each.remaining for each in paid.results])
                last_year = calendar.timegm((time.gmtime(paid.results[0].window).tm_year - 1, 1, 1, 0, 0, 0))
                for window in last_year, paid.results[0].window:
                    print(client.allow("plan", "ann", cost=0.1 + 0.2, action="refund", window=window).used)
            """, HOLDFAST_ENDPOINTS=agent.address)
        self.assertEqual(output.split(), ["100", "70", "4", "30", "29.7"])
        self.service.kill()
        output = self.run_program("""
            import holdfast
            for policy in None, "allow":
                decision = holdfast.Client().allow("plan", "ann", on_unavailable=policy)
                print(decision.allowed, decision.counted, decision.reason)
            """, HOLDFAST_ENDPOINTS=agent.address)
        self.assertEqual(output.splitlines(), ["False False UNAVAILABLE", "True False UNAVAILABLE"])

    def test_the_http_guard_accepts_the_current_fence_and_rejects_an_old_one(self):
        class Upstream(http.server.BaseHTTPRequestHandler):
            def do_DELETE(self):
                self.send_response(204)
                self.end_headers()

            def log_message(self, *_):
                pass

        upstream = self.enterContext(http.server.HTTPServer(("127.0.0.1", harness.free_port()), Upstream))
        threading.Thread(target=upstream.serve_forever, daemon=True).start()
        self.addCleanup(upstream.shutdown)
        guard, address = harness.Daemon(self.path("guard.log")), f"127.0.0.1:{harness.free_port()}"
        guard.launch([harness.BINARY, "guard", "--listen", address, "--data-dir", self.path("guard"), "--upstream",
                      f"http://127.0.0.1:{upstream.server_port}", "--route", "/orders/{id}=orders/{id}"], "ready")
        self.addCleanup(guard.kill)
        output = self.run_program("""
            import http.client, sys, holdfast
            with holdfast.Client() as client:
                with client.lock("orders/Zoë") as lock:
                    old = holdfast.fence_headers(lock)
                with client.lock("orders/Zoë") as lock:
                    for headers in (holdfast.fence_headers(lock), old):
                        connection = http.client.HTTPConnection(sys.argv[1])
                        connection.request("DELETE", "/orders/Zo%C3%AB", headers=headers)
                        print(connection.getresponse().status)
            """, address)
        self.assertEqual(output.split(), ["204", "409"])


class Middleware(Case):
    def test_asgi_under_uvicorn(self):
        middleware.check(self, self.service, lambda port, _: [
            PYTHON, "-B", "-m", "uvicorn", "--app-dir", EXAMPLES, "--port", str(port), "rate_limit_asgi:app"],
            **self.env)

    def test_wsgi_under_uwsgi(self):
        middleware.check(self, self.service, lambda port, _: [
            "uwsgi", "--plugin", "python3", "--enable-threads", "--http-socket", f"127.0.0.1:{port}", "--wsgi-file",
            EXAMPLES / "rate_limit_wsgi.py"], **self.env)


class Runtimes(Case):
    # It returns when each lease has been renewed, and does not yield to gevent until then.
    AWAIT_RENEWALS = """
        def await_renewals(*leases):
            for lease in leases:
                left = lease.time_left
                while lease.held and left >= (left := lease.time_left):
                    ctypes.CDLL(None).poll(None, 0, 10)
            return all(lease.held for lease in leases)
        """
    APPLICATION = AWAIT_RENEWALS + """
        import ctypes, os, unittest.mock, holdfast

        client = holdfast.Client()
        # A worker gets none of the master's threads anyway, and would hang if one had the GIL at the fork.
        with unittest.mock.patch("holdfast._threads._start_thread", return_value=True):
            inherited = client.lock("master", ttl=600)

        def application(environ, start):
            with client.lock("worker", ttl=6) as lock:
                own = client.describe("worker").holder.owner.endswith(f":{os.getpid()}")
                start("200 OK", [])
                return [f"{inherited.held} {own} {await_renewals(lock)}".encode()]
        """
    GEVENT = AWAIT_RENEWALS + """
        from gevent import monkey
        monkey.patch_all()
        import ctypes, logging, os, subprocess, sys, threading, gevent, holdfast

        threads, handler = set(), logging.Handler()
        handler.emit = note_thread = lambda _: threads.add(threading.get_native_id())
        logging.basicConfig(level=logging.DEBUG, handlers=[handler])
        with holdfast.Client(on_attempt=note_thread, on_state_change=note_thread) as client:
            first = client.lock("a")
            gevent.spawn(first.release)  # It runs only if the next call yields.
            lock = client.lock("a", ttl=6, wait=60, on_lost=note_thread)
            with client.session(ttl=6) as session, client.lock("b", session=session) as shared:
                print(await_renewals(lock, shared), flush=True)
            if os.fork() == 0:
                print(lock.held, client.lock("child").held, flush=True)
                os._exit(0)
            os.wait()
            subprocess.run([sys.argv[1], "break", "a", "--now", "--unsafe", "--reason", "test"], capture_output=True)
            print(lock.lost.wait())
        print(threads == {threading.get_native_id()})
        """

    def test_the_workers_of_uwsgi_renew_their_own_locks_and_inherit_none(self):
        pathlib.Path(self.path("app.py")).write_text(textwrap.dedent(self.APPLICATION))
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        with open(self.path("uwsgi.log"), "wb") as log:
            uwsgi = subprocess.Popen(
                ["uwsgi", "--plugin", "python3", "--master", "--processes", "2", "--enable-threads", "--die-on-term",
                 "--worker-reload-mercy", "1", "--http-socket", f"fd://{listener.fileno()}", "--wsgi-file", "app.py"],
                env={**harness.clean_environment(), **self.env}, cwd=self.folder, pass_fds=[listener.fileno()],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.addCleanup(uwsgi.wait)
        self.addCleanup(uwsgi.terminate)
        connection = http.client.HTTPConnection(*listener.getsockname(), timeout=harness.DEADLINE)
        self.addCleanup(connection.close)
        connection.request("GET", "/")
        self.assertEqual(connection.getresponse().read(), b"False True True")

    def test_gevent_renews_during_a_step_that_does_not_yield_and_reports_to_greenlets(self):
        self.assertEqual(self.run_program(self.GEVENT, harness.BINARY).splitlines(),
                         ["True", "False True", "True", "True"])

    def test_a_gevent_process_whose_event_loop_hangs_loses_its_lock(self):
        self.assertEqual(self.run_program("""
            from gevent import monkey
            monkey.patch_all()
            import ctypes, holdfast

            lock = holdfast.Client().lock("a", ttl=1, wait=60)
            while lock.held:
                ctypes.CDLL(None).poll(None, 0, 10)
            print("lost")
            """), "lost")

    def test_a_gevent_process_exits_cleanly_while_its_native_thread_is_busy(self):
        self.assertEqual(self.run_program("""
            from gevent import monkey
            monkey.patch_all()
            import ctypes, functools, gevent, holdfast._gevent

            class SlowEnd:
                def __del__(self, poll=ctypes.CDLL(None).poll):
                    poll(None, 0, 300)

            def stay_busy(steps, poll=ctypes.CDLL(None).poll, sleep=gevent.sleep):
                while True:
                    steps.append(poll(None, 0, 10))
                    sleep()

            steps, end = [], SlowEnd()
            holdfast._gevent.native_thread().call(functools.partial(stay_busy, steps))
            while not steps:
                pass
            print("exiting")
            """), "exiting")

    def test_pytest_gets_a_temporary_server_from_the_installed_plugin(self):
        temporary = pathlib.Path(self.path("temporary"))
        temporary.mkdir()
        pathlib.Path(self.path("test_fixture.py")).write_text(textwrap.dedent("""
            import os, pickle, sys, pytest

            def test_the_plugin_imports_nothing_early():
                assert "holdfast" not in sys.modules

            @pytest.mark.parametrize("name", "ab")
            def test_each_test_has_a_new_server(holdfast_server, name):
                assert holdfast_server.client().lock(name).token == 1
                assert pickle.loads(pickle.dumps(holdfast_server.client())).describe(name).holder

            def test_the_servers_have_stopped():
                pytest.raises(ChildProcessError, os.waitpid, -1, os.WNOHANG)
            """))
        env = {**self.env, "HOLDFAST_BINARY": harness.BINARY, "HOLDFAST_NAMESPACE": "wrong", "HOLDFAST_CA": "wrong",
               "TMPDIR": str(temporary)}
        self.assertIn("4 passed", call(PYTHON, "-m", "pytest", "test_fixture.py", env=env, cwd=self.folder))
        self.assertEqual(list(temporary.iterdir()), [])

    def test_pytest_does_not_warn_if_the_library_was_imported_before_it(self):
        pathlib.Path(self.path("test_other.py")).write_text("def test_other(): pass")
        program = "import holdfast, pytest; pytest.main(['test_other.py'])"
        self.assertIn("1 passed in", call(PYTHON, "-c", program, env=self.env, cwd=self.folder))


class Examples(Case):
    def setUp(self):
        super().setUp()
        raise_floor(self, self.service)

    def test_the_cron_job_succeeds_once_despite_crashes(self):
        options = ["--period", str(366 * 86400)]
        first, second, third = self.start_queue("cron/report", "running", "cron.py", *options, "--work", "600")
        self.interrupt(third, 130)
        self.interrupt(first, 130)
        self.wait_for(second, "running")
        others = [self.start_example("cron.py", *options, "--work", "0") for _ in range(2)]
        second.send(signal.SIGKILL)
        self.assertCountEqual([example.wait().out for example in others], [f"{first.lines[0]}\ndone", "already done"])

    def test_the_leadership_passes_on_after_ctrl_c_and_after_a_crash(self):
        first, second, third = self.start_queue("scheduler", "leading", "leader.py", "host:1")
        self.interrupt(first, 0)
        self.assertEqual(first.lines[-1], "stopped leading")
        self.wait_for(second, f"leading with token {FLOOR + 2}")
        self.assertEqual(third.lines, [])
        second.send(signal.SIGKILL)
        self.wait_for(third, f"leading with token {FLOOR + 3}")
        self.interrupt(third, 0)
        self.assertIsNone(self.service.json("describe", "scheduler").get("holder"))


class PostgreSql(Case):
    # Each driver writes with a current fence, with an old one, and in autocommit mode.
    DRIVERS = """
        import asyncio, contextlib, sys, asyncpg, holdfast, psycopg, psycopg2, sqlalchemy, sqlalchemy.orm
        from sqlalchemy.ext.asyncio import create_async_engine

        URL, NAME, WRITE = *sys.argv[1:], "UPDATE stock SET value = value + 1"

        def blocking(connection, lock, check, write):
            with contextlib.closing(connection):
                holdfast.fence_transaction(connection, lock, check=check)
                write(connection)
                connection.commit()

        async def with_psycopg2(lock, autocommit, check):
            connection = psycopg2.connect(URL)
            connection.autocommit = autocommit
            blocking(connection, lock, check, lambda connection: connection.cursor().execute(WRITE))

        async def with_psycopg(lock, autocommit, check):
            connection = psycopg.connect(URL, autocommit=autocommit, row_factory=psycopg.rows.dict_row)
            blocking(connection, lock, check, lambda connection: connection.execute(WRITE))

        async def with_sqlalchemy(lock, autocommit, check):
            engine = sqlalchemy.create_engine(URL, isolation_level="AUTOCOMMIT" if autocommit else "READ COMMITTED")
            blocking(sqlalchemy.orm.Session(engine), lock, check, lambda orm: orm.execute(sqlalchemy.text(WRITE)))

        async def with_async_psycopg(lock, autocommit, check):
            async with await psycopg.AsyncConnection.connect(URL, autocommit=autocommit) as connection:
                await holdfast.fence_transaction_async(connection, lock, check=check)
                await connection.execute(WRITE)

        async def with_asyncpg(lock, autocommit, check):
            async with asyncpg.create_pool(URL, min_size=1) as pool, pool.acquire() as connection:
                async with contextlib.nullcontext() if autocommit else connection.transaction():
                    await holdfast.fence_transaction_async(connection, lock, check=check)
                    await connection.execute(WRITE)

        async def with_async_sqlalchemy(lock, autocommit, check):
            engine = create_async_engine(URL.replace(":", "+asyncpg:", 1), poolclass=sqlalchemy.pool.NullPool,
                                         isolation_level="AUTOCOMMIT" if autocommit else "READ COMMITTED")
            async with engine.begin() as connection:
                await holdfast.fence_transaction_async(connection, lock, check=check)
                await connection.execute(sqlalchemy.text(WRITE))

        async def outcome(write):
            try:
                await write
            except Exception as error:
                return "STALE" if holdfast.is_stale_fence(error) else getattr(error, "code", repr(error))
            return "OK"

        async def main():
            # A lock of the same name in another namespace stands for a holder that has not noticed its loss.
            async with holdfast.AsyncClient(namespace="other") as other, holdfast.AsyncClient() as client:
                old, released = await other.lock(NAME), await client.lock(NAME)
                await released.release()
                new = await client.lock(NAME)
                cases = [(new, False, False), (new, False, True), (old, False, False), (old, False, True),
                         (new, True, False), (released, False, False)]
                for driver in (with_psycopg2, with_psycopg, with_sqlalchemy, with_async_psycopg, with_asyncpg,
                               with_async_sqlalchemy):
                    print(*[await outcome(driver(*case)) for case in cases])

        asyncio.run(main())
        """

    @classmethod
    def setUpClass(cls):
        cls.database = guard_stores.PostgreSql(cls)
        call("bash", "-ec", code_blocks(EXAMPLES, "sh")[2], cwd=EXAMPLES, env={"DATABASE_URL": cls.database.url})

    def setUp(self):
        super().setUp()
        raise_floor(self, self.service)

    def query(self, statement):
        return call(*self.database.client, "-c", statement)

    def test_each_driver_applies_the_fence(self):
        name = "Stock:" + "在庫" * 100  # The fence of such a long name has a shortened form.
        self.query(f"CREATE TABLE stock AS SELECT 0 AS value; SELECT holdfast.guard('stock', '{name}')")
        self.service.json("namespace", "create", "other")
        self.assertEqual(self.run_program(self.DRIVERS, self.database.url, name).splitlines(),
                         ["OK OK STALE STALE INVALID_ARGUMENT LOST"] * 6)
        self.assertEqual(self.query("TABLE stock"), "12")

    def test_a_fenced_read_needs_an_idle_django_connection(self):
        self.query("CREATE TABLE page AS SELECT 7 AS value; SELECT holdfast.guard('page', 'page/0')")
        output = self.run_program("""
            import sys, django.conf, holdfast, psycopg2
            from django.db import connection, connections, transaction

            options = psycopg2.extensions.parse_dsn(sys.argv[1])
            database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname"), "OPTIONS": options}
            django.conf.settings.configure(DATABASES={"default": database, "manual": {**database, "AUTOCOMMIT": False}})

            def read(own):
                with own.cursor() as cursor:
                    cursor.execute("TABLE page")
                    return cursor.fetchone()[0]

            def overtaken_read(own):
                holdfast.fenced_read(connections["manual"], newer, read, slot=True)

            def attempt(own, lock, read=read):
                try:
                    print(holdfast.fenced_read(own, lock, read))
                except Exception as error:
                    print("STALE" if holdfast.is_stale_fence(error) else getattr(error, "code", repr(error)))

            # The second lock's slot has a newer fence for the name of the first.
            with holdfast.Client() as client, client.lock("page/0") as lock, client.lock("page", limit=1) as newer:
                attempt(connection, lock)
                with transaction.atomic():
                    attempt(connection, lock)
                attempt(connections["manual"], lock)
                read(connections["manual"])
                attempt(connections["manual"], lock)
                connections["manual"].rollback()
                attempt(connection, lock, overtaken_read)
                print(holdfast.fenced_read(connection, newer, read, slot=True))
            """, self.database.url)
        self.assertEqual(output.split(), ["7", "INVALID_ARGUMENT", "7", "INVALID_ARGUMENT", "STALE", "7"])

    def test_one_transaction_writes_under_two_locks(self):
        for table in ("ann", "bob"):
            self.query(f"CREATE TABLE {table} AS SELECT 0 AS value; SELECT holdfast.guard('{table}', '{table}')")
        self.run_program("""
            import sys, holdfast, psycopg2
            with holdfast.Client() as client, client.lock_all(["bob", "ann"]) as locks:
                with psycopg2.connect(sys.argv[1]) as connection:
                    holdfast.fence_transaction(connection, locks, check=True)
                    connection.cursor().execute("UPDATE ann SET value = -5; UPDATE bob SET value = 5")
            """, self.database.url)
        self.assertEqual(self.query("TABLE ann UNION ALL TABLE bob").split(), ["-5", "5"])

    def test_the_workers_lose_no_update_after_ctrl_c_a_pause_and_a_crash(self):
        first, second, third = self.start_queue("counter", "wrote", "worker.py", self.database.url)
        self.interrupt(first, 130)
        self.wait_for(second, "wrote")
        harness.pause(second.process)
        self.wait_for(third, "wrote")
        second.send(signal.SIGCONT)
        self.assertRegex(second.wait().err, "no longer held|a newer holder has written")
        fourth = self.start_example("worker.py", self.database.url)
        third.send(signal.SIGKILL)
        self.wait_for(fourth, "wrote")
        self.interrupt(fourth, 130)
        values = [int(line.split()[1]) for worker in (first, second, third, fourth) for line in worker.lines]
        self.assertEqual(values, sorted(set(values)))
        self.assertGreaterEqual(int(self.query("TABLE counter")), values[-1])


if __name__ == "__main__":
    harness.main()
