"""Tests the fences of shared locks and semaphores with the Python library and the real PostgreSQL guard.

The programs run on Debian's Python, which has the PostgreSQL drivers.
"""

import os
import signal
import textwrap

from guard import guard_stores
from lib import harness

PYTHON = "/usr/bin/python3"
PRELUDE = """
import os, signal, sys, holdfast, psycopg
URL, client = sys.argv[1], holdfast.Client()

def outcome(action):
    try:
        return action()
    except psycopg.Error as error:
        assert holdfast.is_stale_fence(error), error
        return "STALE"

def write(lock, statement, before_writing=lambda: None, **options):
    with psycopg.connect(URL) as connection:
        holdfast.fence_transaction(connection, lock, **options)
        before_writing()
        connection.execute(statement)
    return "written"

def read(lock, after_reading=lambda: None):
    def query(connection):
        value = connection.execute("TABLE doc").fetchone()[0]
        after_reading()
        return value
    with psycopg.connect(URL) as connection:
        return holdfast.fenced_read(connection, lock, query)

def use_gpu(job, ttl, **options):
    lock = client.lock("gpus", limit=2, ttl=ttl, wait=30)
    update = f"UPDATE gpu SET job = '{job}' WHERE id = {lock.slot}"
    print(lock.fence, lock.slot_fence, outcome(lambda: write(lock, update, slot=True, **options)))

def pause():
    os.kill(os.getpid(), signal.SIGSTOP)
"""

# Each driver reads with a lock of its own. No read ends before all have begun, and the later tokens check first.
OVERLAPPING_READERS = """
    import asyncio, concurrent.futures, threading, asyncpg, psycopg2, sqlalchemy, sqlalchemy.orm
    from sqlalchemy.ext.asyncio import create_async_engine

    def between(value):
        has_begun.release()
        together.wait()
        return value

    def with_psycopg2(lock):
        def query(connection):
            cursor = connection.cursor()
            cursor.execute("TABLE doc")
            return between(cursor.fetchone()[0])
        connection = psycopg2.connect(URL)
        connection.set_session(isolation_level="SERIALIZABLE", readonly=True)
        return holdfast.fenced_read(connection, lock, query)

    def with_psycopg(lock):
        connection = psycopg.connect(URL, autocommit=True)
        return holdfast.fenced_read(connection, lock, lambda own: between(own.execute("TABLE doc").fetchone()[0]))

    def with_sqlalchemy(lock):
        session = sqlalchemy.orm.Session(sqlalchemy.create_engine(URL, isolation_level="REPEATABLE READ"))
        return holdfast.fenced_read(session, lock, lambda own: between(own.scalar(sqlalchemy.text("TABLE doc"))))

    async def with_async_psycopg(lock):
        async def query(connection):
            return between((await (await connection.execute("TABLE doc")).fetchone())[0])
        async with await psycopg.AsyncConnection.connect(URL) as connection:
            return await holdfast.fenced_read_async(connection, lock, query)

    async def with_asyncpg(lock):
        async def query(connection):
            return between(await connection.fetchval("TABLE doc"))
        async with asyncpg.create_pool(URL, min_size=1) as pool, pool.acquire() as connection:
            return await holdfast.fenced_read_async(connection, lock, query)

    async def with_async_sqlalchemy(lock):
        async def query(connection):
            return between(await connection.scalar(sqlalchemy.text("TABLE doc")))
        engine = create_async_engine(URL.replace(":", "+asyncpg:", 1), poolclass=sqlalchemy.pool.NullPool)
        async with engine.connect() as connection:
            return await holdfast.fenced_read_async(connection, lock, query)

    def run(driver, lock):
        with lock:
            return asyncio.run(driver(lock)) if asyncio.iscoroutinefunction(driver) else driver(lock)

    drivers = [with_psycopg2, with_psycopg, with_sqlalchemy, with_async_psycopg, with_asyncpg, with_async_sqlalchemy]
    locks = [client.lock("doc", shared=True) for _ in drivers]
    together, has_begun, reads = threading.Barrier(len(drivers), timeout=60), threading.Semaphore(0), []
    with concurrent.futures.ThreadPoolExecutor(len(drivers)) as threads:
        for driver, lock in zip(drivers, reversed(locks)):
            reads.append(threads.submit(run, driver, lock))
            assert has_begun.acquire(timeout=30), reads[-1].result(0)
    print(*[f"{lock.token}:{each.result()}" for lock, each in zip(locks, reads)])
    """


class SharedLocks(harness.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.database = guard_stores.PostgreSql(cls)
        cls.database.install()

    def setUp(self):
        super().setUp()
        self.service = self.server()
        self.service.json("namespace", "set", "default", "--lock-delay", "0s")
        self.env = {"PYTHONPATH": str(guard_stores.ROOT / "clients/python/src"), "PYTHONDONTWRITEBYTECODE": "1",
                    "HOLDFAST_ENDPOINTS": self.service.address}
        self.query("""DROP TABLE IF EXISTS doc, gpu; TRUNCATE holdfast.fences;
            CREATE TABLE doc AS SELECT 'first' AS text; SELECT holdfast.guard('doc', 'doc');
            CREATE TABLE gpu AS SELECT generate_series(0, 1) AS id, 'idle' AS job;
            SELECT holdfast.guard('gpu', 'gpus/{id}')""")

    def query(self, statement):
        return guard_stores.call(*self.database.client, "-c", statement)

    def words(self, program):
        return ["-c", PRELUDE + textwrap.dedent(program), self.database.url]

    def run_program(self, program):
        return guard_stores.call(PYTHON, *self.words(program), env=self.env)

    def start_until_paused(self, program):
        """Returns a function that resumes the program, and returns its output."""
        paused = harness.Background(self.words(program), self.env, program=PYTHON)
        self.addCleanup(paused.close)
        state = os.waitid(os.P_PID, paused.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        if state.si_code != os.CLD_STOPPED:
            self.fail(paused.wait())

        def resume():
            paused.send(signal.SIGCONT)
            result = paused.wait()
            self.assertEqual(result.code, 0, result)
            return paused.lines
        return resume

    def test_readers_overlap_and_all_pass(self):
        self.assertEqual(self.run_program(OVERLAPPING_READERS).split(), [f"{token}:first" for token in range(1, 7)])
        self.assertEqual(self.query("SELECT lock, token FROM holdfast.fences"), "doc|1")

    def test_a_reader_is_rejected_by_its_second_check_after_a_later_writer(self):
        # The reader's next renewal is minutes away, so only the guard can tell it that its lock was broken.
        resume = self.start_until_paused("""
            lock = client.lock("doc", shared=True, ttl=600)
            print(outcome(lambda: read(lock, after_reading=pause)), lock.held)""")
        self.service.json("break", "doc", "--now", "--unsafe", "--reason", "test")
        self.run_program("""write(client.lock("doc"), "UPDATE doc SET text = 'second'")""")
        self.assertEqual(resume(), ["STALE True"])

    def test_a_paused_writer_is_rejected_after_a_reader_has_checked(self):
        resume = self.start_until_paused("""
            lock = client.lock("doc", ttl=3)
            print(outcome(lambda: write(lock, "UPDATE doc SET text = 'late'", before_writing=pause)))""")
        self.assertEqual(self.run_program("""print(read(client.lock("doc", shared=True, wait=30)))"""), "first")
        self.assertEqual(resume(), ["STALE"])
        self.assertEqual(self.query("TABLE doc"), "first")

    def test_the_former_holder_of_a_slot_is_rejected(self):
        # The neighbor keeps the generation alive, so only the fence of the slot tells its two holders apart.
        resume_neighbor = self.start_until_paused('use_gpu("neighbor", ttl=600, before_writing=pause)')
        resume_former = self.start_until_paused('use_gpu("former", ttl=3, before_writing=pause)')
        self.assertEqual(self.run_program('use_gpu("next", ttl=600)'), "1@gpus 3@gpus/1 written")
        self.assertEqual(resume_former() + resume_neighbor(), ["1@gpus 2@gpus/1 STALE", "1@gpus 1@gpus/0 written"])
        self.assertEqual(self.query("SELECT job FROM gpu ORDER BY id").split(), ["neighbor", "next"])


if __name__ == "__main__":
    harness.main()
