"""Provides what the Redis lock tests share: a client that preserves bytes and types, and servers for a whole class."""

import json
import os
import re
import signal
import subprocess
import tempfile
import urllib.request

from lib import harness
from lib import node
from lib.resp import Resp, command, read_frame

LONG = 1_000_000  # ms. Expiries are multiples of it, so that a slow machine cannot blur them.
NULL_ARRAY = "null array"
LIBRARIES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "redis_libraries")


class Error(str):
    """An error reply. Other simple strings are str, bulk strings are bytes, pushes are tuples."""


class Client(Resp):
    """Keeps bytes and types, so that replies can be compared with those of Redis."""

    def __call__(self, *words):
        return self.pipeline(words if len(words) > 1 else words[0])[0]

    def send(self, *commands):
        """Sends the commands in one write. Each is a sequence of words, or a string to be split into words."""
        self.raw(b"".join(command(*(words.split() if isinstance(words, str) else words)) for words in commands))

    def pipeline(self, *commands):
        self.send(*commands)
        return [self.read() for _ in commands]

    def read(self):
        return self.value_of(*read_frame(self.file))

    def value_of(self, kind, content):
        if content is None:
            return NULL_ARRAY if kind == "*" else None
        if kind in "+-:":
            return {"+": str, "-": Error, ":": int}[kind](content.decode(errors="replace"))
        if kind in "$=":
            return content
        items = [self.value_of(*item) for item in content]
        return tuple(items) if kind == ">" else items

    def fields(self, *words):
        items = [item.decode() if isinstance(item, bytes) else item for item in self(*words)]
        return dict(zip(items[::2], items[1::2]))

    def lock(self, key, value="v", ttl=LONG):
        return self("SET", key, value, "NX", "PX", ttl)

    def state(self, *keys):
        """Returns the value and the expiry, in units of LONG, of each key."""
        return [(self("GET", key), round(self("PTTL", key) / LONG)) for key in keys]


def comparable(answer):
    """Normalizes a reply: an error is reduced to its code, and a time is rounded to units of LONG."""
    if isinstance(answer, list):
        return [comparable(item) for item in answer]
    if isinstance(answer, Error):
        return "error", answer.split()[0]
    if isinstance(answer, int) and answer > 500:
        return round(answer, -6 if answer > LONG / 2 else -3)
    return answer


def scrape(http):
    with urllib.request.urlopen(f"http://{http}/metrics", timeout=harness.DEADLINE) as page:
        return page.read().decode()


def refusals(metrics):
    """Returns the counts of refusals by reason, from the metrics of a server or an agent."""
    return {reason: int(count) for reason, count in re.findall(r'redis_refusals_total{reason="(\w+)"} (\d+)', metrics)}


class Mutex(harness.Background):
    """A process that takes one lock with simple-redis-mutex, and never polls."""

    def __init__(self, url, name, mode="hold"):
        super().__init__([os.path.join(node.install(LIBRARIES), "mutex.mjs"), mode, url, name], program="node")

    def first_line(self):
        return self.wait_line(bool, "the first attempt")

    def token(self):
        return int(self.wait_line(lambda line: line.startswith("HELD"), "the mutex").split()[1])

    def release(self):
        self.token()
        self.send(signal.SIGUSR2)
        ended = self.wait()
        assert ended.code == 0, ended


class Case(harness.TestCase):
    def output(self, *words):
        done = subprocess.run(words, text=True, capture_output=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def mutex(self, url, name, mode="hold"):
        mutex = Mutex(url, name, mode)
        self.addCleanup(mutex.close)
        return mutex

    def hand_over(self, name, *urls, meanwhile=lambda: None):
        """Passes a mutex from the first URL to each of the others in turn. Returns the last token."""
        holder = self.mutex(urls[0], name)
        for url in urls[1:]:
            token, waiter = holder.token(), self.mutex(url, name)
            self.assertEqual(waiter.first_line(), "WAITING")
            meanwhile()
            holder.release()
            self.assertGreater(waiter.token(), token, url)
            holder = waiter
        holder.release()
        return holder.token()

    def symfony(self, url, name, token, *methods):
        return json.loads(self.output("php", os.path.join(LIBRARIES, "symfony.php"), url, name, token, *methods))

    def connect(self, address=None, **options):
        client = Client(address or self.resp, **options)
        self.addCleanup(client.close)
        return client

    def refused(self, answer, pattern):
        self.assertIsInstance(answer, Error)
        self.assertRegex(answer, pattern)


class ServerCase(Case):
    """The tests of a class share the server `holdfast` and use distinct keys. Each gets a new client, `call`."""

    CONFIG = ""

    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory(prefix="holdfast-e2e-")
        cls.addClassCleanup(folder.cleanup)
        data, log, config, cls.audit = (os.path.join(folder.name, name) for name in ("data", "log", "toml", "audit"))
        with open(config, "w", encoding="ascii") as file:
            file.write(cls.CONFIG)
        cls.resp, cls.http = (f"127.0.0.1:{harness.free_port()}" for _ in range(2))
        cls.holdfast = harness.Server(data, "--resp", cls.resp, "--http", cls.http, "--audit-log", cls.audit,
                                      "--config", config, log=log)
        cls.addClassCleanup(cls.holdfast.kill)

    def setUp(self):
        super().setUp()
        self.call = self.connect()

    def real_redis(self):
        """Starts a real Redis and returns its address."""
        port = harness.free_port()
        redis = harness.Background(["--bind", "127.0.0.1", "--port", str(port), "--save", "", "--dir", self.folder],
                                   program="redis-server")
        self.addCleanup(redis.close)
        redis.wait_line(lambda line: "Ready to accept" in line, "Redis")
        return f"127.0.0.1:{port}"
