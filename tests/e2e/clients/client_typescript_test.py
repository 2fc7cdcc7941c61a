"""Installs the TypeScript library as its README says, and runs the README's code and the examples with it."""

import json
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest

from clients import middleware
from guard import guard_stores
from lib import agents
from lib import certificates
from lib import harness
from lib import node
from lib.large_tokens import FLOOR, raise_floor

LIBRARY = pathlib.Path(harness.REPOSITORY, "clients", "typescript")
EXAMPLES = pathlib.Path(harness.REPOSITORY, "examples", "node")
README = (LIBRARY / "README.md").read_text("utf-8")
NPM_SETTINGS = {"npm_config_audit": "false", "npm_config_fund": "false", "npm_config_prefer_offline": "true"}
# The README's TypeScript blocks assume these names.
DECLARATIONS = """
import { applyFence, Client, fenceHeaders, isStaleFence, readFenced, RefusedError, slotFences } from "holdfast-client";
import { MemoryService } from "holdfast-client/testing";
const client: Client = new MemoryService().client();
declare const signal: AbortSignal;
declare const db: { query(text: string, values?: unknown[]): Promise<{ rows: unknown[] }> };
declare function ship(signal: AbortSignal): Promise<void>;
declare function schedule(signal: AbortSignal): Promise<void>;
"""
PRELUDE = """
import assert from "node:assert/strict";
import { once } from "node:events";
import { applyFence, Client, fenceHeaders, isStaleFence, readFenced, slotFences } from "holdfast-client";
const client = new Client();
"""
# This program mixes `import` and `require`, which must not give it two copies of the library.
MIXED_PROGRAM = """
import assert from "node:assert/strict";
import holdfast, { Client } from "holdfast-client";
import { MemoryService } from "holdfast-client/testing";
import required from "./required.cjs";
assert.deepEqual([required.Client, holdfast.Client, required.MemoryService], [Client, Client, MemoryService]);
for (const client of [new Client(), new MemoryService().client()]) {
  assert.ok(client instanceof Client);
  client.withLock("a", () => assert.rejects(client.acquire("a"), required.RefusedError)).then(() => console.log("ok"));
}
"""
# Programs for the releases 0.2.0 and 0.3.0. Their test doubles lack all later members, so never add one here.
RELEASED_PROGRAMS = """
import type * as hf from "holdfast-client";
import type { PoolOptions, TestServer } from "holdfast-client/testing";
const releasable: hf.Releasable = { async release() { return true; }, async [Symbol.asyncDispose]() {} };
const held: hf.Held = { signal, isHeld: () => true, check() {}, remainingMs: () => 1 };
const lock: hf.Lock = { ...held, name: "a", token: 1, fence: "1@a" };
const leadership: hf.Leadership = { ...lock, async proclaim() {} };
const lockSet: hf.LockSet = { ...held, locks: [lock] };
const holder: hf.Holder = {
  owner: "", principal: "", token: 1, heldForMs: 1, leaseLeftMs: 1, provisional: false, revoking: false, metadata: {},
};
const waiter: hf.Waiter = { owner: "", principal: "", waitingForMs: 1, detached: false };
const transition: hf.Transition = { at: new Date(), cause: "", token: 1, owner: "", reason: "" };
const description: hf.LockDescription = {
  name: "a", holder, delayLeftMs: 0, queueLength: 1, queue: [waiter], transitions: [transition], index: "1",
};
const change: hf.LockChange = { ...transition, type: "change", kind: "", name: "a", value: "", index: "1" };
const decision: hf.Decision = { allowed: true, reason: undefined, retryAfterMs: undefined, remaining: 1 };
const attempt: hf.AttemptEvent = { operation: "", endpoint: "", result: "OK", durationMs: 1 };
const state: hf.StateEvent = { kind: "lock", name: "a", token: 1, state: "held", reason: undefined };
const refusal = new RefusedError("HELD", "", { holder });
export const double020: Pick<Client, "acquire" | "campaign" | "allow" | "describe" | "leader" | "watch"> = {
  acquire: async () => ({ ...lock, ...releasable }),
  campaign: async () => ({ ...leadership, ...releasable }),
  allow: async () => ({ allowed: true, reason: undefined, retryAfterMs: undefined, remaining: 1 }),
  describe: async () => description,
  leader: async () => ({ value: "", token: 1, owner: "" }),
  async *watch() { yield change; },
};

const share: hf.Share = { limit: undefined, permits: 1 };
const sharing: hf.Sharing = { holders: 1, delayedHolds: 0, permitsInUse: 1, limit: undefined };
const sharedLock: hf.Lock = { ...lock, shared: true, slot: undefined, slotFence: undefined };
const bucket: hf.BucketState = {
  reason: undefined, retryAfterMs: undefined, remaining: 1, limit: 1, used: 0, resetAfterMs: 0, window: undefined,
};
const price: hf.Price = { pool: "a" };
const pool: PoolOptions = { rate: 1, perMs: 1, burst: 1 };
const testServer: TestServer = {
  endpoint: "", client: () => client, async stop() {}, async [Symbol.asyncDispose]() {} };
export const double030: Pick<Client, "allowAll" | "runOnce"> = {
  allowAll: async () => (
    { ...bucket, allowed: true, waitedMs: 0, counted: true, results: [{ ...bucket, pool: "a" }], headers: {} }),
  runOnce: async (_name, _options, job) => (
    { ran: true, result: await job(sharedLock, "k"), key: "k", owner: "", token: 1, succeededAt: undefined }),
};
export function read030(decision: hf.Decision, lock: hf.Lock, { holders, queue }: hf.LockDescription) {
  const flags: boolean[] = [decision.counted, lock.shared, ...queue.map((each) => each.blocksQueue)];
  const numbers: number[] = [decision.waitedMs, decision.limit ?? 0, ...holders.map((each) => each.slot ?? 0)];
  const names: string[] = [...Object.values(decision.headers), ...decision.results.map((each) => each.pool)];
  // @ts-expect-error The members keep their types.
  const wrong: string = decision.waitedMs;
}
"""
# The conformance suite has the common mistakes. These are JavaScript's own, and those of calls that a driver lacks.
BORDERLINE_CALLS = r"""
const { MemoryService } = await import("holdfast-client/testing");
const service = new MemoryService();
service.setPool("api", { rate: 1000, perMs: 1000, burst: 1000 });
const each = (values, call) => values.map((value) => [`${call} with ${JSON.stringify(value)}`, call, value]);
const calls = [
  ...each([null, "", 1, true, ["a"], {}, "\u0085", "\ud800", "😀".repeat(32), "😀".repeat(33)].flatMap((text) => [
    { owner: text }, { metadata: { a: "", b: text } },
  ]), (client, options) => client.withLock("a", options, () => 0)),
  ...each([{ owner: 1 }, { metadata: { a: 1 } }, { metadata: null }, { value: "\udc00" }, { waitMs: 3_600_001 }],
    async (client, options) => (await client.campaign("a", options)).release()),
  ...each([{ owner: 1 }, { owner: "a\n" }, { ttlMs: 999 }, { ttlMs: 600_000 }, { ttlMs: 600_001 }],
    async (client, options) => (await client.openSession(options)).close()),
  ...each(["%e0%80%80", "%ed%a0%80", "%f4%90%80%80", "%c2%85", "a\ud800", "%41".repeat(1024), "%41".repeat(1025)],
    (client, name) => client.withLock(name, ({ name, fence }) => [name, fence.split("@")[1]])),
  ...each([["a\n", {}], ["a".repeat(1025), {}], ["", { exact: true }], ["", { afterIndex: "x" }]],
    async (client, words) => { for await (const { type } of client.watch(...words)) return type; }),
  ...each(["", "a\n"], (client, name) => client.observe(name).next()),
  ...each(["", "Jobs", "-a", "a".repeat(64), "a.b.c", 1], (_, namespace, create) => create({ namespace }).leader("a")),
  ...each(["UTC", "utc", "Europe/LONDON", "Asia/Kolkata", "BST", "+01:00", "Etc/GMT+5", "America/Port-au-Prince"],
    async (client, timeZone) => (await client.runOnce(timeZone, { per: "month", timeZone }, () => 0)).ran),
  ...each([
    { key: 1 }, { key: 1.5 }, { key: null }, { key: "k".repeat(999) }, { cost: 2e12 }, { action: "TAKE" },
    { action: "" }, { action: 1 }, { action: "check", waitMs: 1 }, { window: 60 }, { action: "refund", window: 0.5 },
    { waitMs: 86_400_001 }, { pool: "API" }, { pool: "" }, { pool: "a//b" },
  ], async (client, { pool = "api", ...options }) => (await client.allow(pool, { key: "k", ...options })).allowed),
  ...each([256, 257], async (client, count) => (
    await client.allowAll(Array(count).fill({ pool: "api", key: "many" }))).allowed),
];
for (const [label, call, value] of calls) {
  const outcomes = [];
  for (const create of [(options) => new Client(options), (options) => service.client(options)]) {
    outcomes.push(JSON.stringify(await call(create(), value, create).catch(({ code, field }) => [code, field])));
  }
  if (outcomes[0] !== outcomes[1]) console.log(label, ...outcomes);
}
"""


def blocks(language):
    return re.findall(rf"```{language}\n(.*?)```", README, re.S)


def run(*words, cwd, **env):
    """Returns the output of a program, which must succeed."""
    done = subprocess.run(words, cwd=cwd, env={**harness.clean_environment(), **NPM_SETTINGS, **env}, text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=600, check=False)
    assert done.returncode == 0, f"{words}: exit {done.returncode}\n{done.stdout}\n{done.stderr}"
    return done.stdout


class Workspace:
    """A Git repository with the library's current files, and projects that install it from there."""

    def __init__(self, folder):
        self.folder = pathlib.Path(folder)
        self.checkout = self.folder / "checkout"
        shutil.copytree(LIBRARY, self.checkout / "clients" / "typescript",
                        ignore=shutil.ignore_patterns("node_modules", "dist", "*.tgz"))
        self.tools = pathlib.Path(node.install(str(LIBRARY)), "node_modules")
        for words in ["init", "-q"], ["add", "."], ["commit", "-qm", "Add the library"]:
            run("git", "-c", "user.name=Test", "-c", "user.email=test@example.com", *words, cwd=self.checkout)
        self.project = self.install("project", blocks("sh")[0])
        packages = pathlib.Path(node.install(str(EXAMPLES)), "node_modules")
        for name in "pg", "express":
            (self.project / "node_modules" / name).symlink_to(packages / name)
        for example in EXAMPLES.glob("*.mjs"):
            shutil.copy(example, self.project)

    def install(self, name, commands):
        project = self.folder / name
        project.mkdir()
        (project / "package.json").write_text("{}")
        run("bash", "-euc", commands, cwd=project, HOLDFAST_CHECKOUT=str(self.checkout))
        return project


workspace = None


def setUpModule():
    global workspace
    workspace = Workspace(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="holdfast-node-")))


class TestCase(agents.TestCase):
    def setUp(self):
        super().setUp()
        self.service = self.server()
        self.service.json("namespace", "set", "default", "--lock-delay", "0s")

    def script(self, text, **env):
        """Runs a program that never closes its client, and must still exit by itself."""
        return run("node", "--input-type=module", "--eval", PRELUDE + text, cwd=workspace.project,
                   **{"HOLDFAST_ENDPOINTS": self.service.address, **env})

    def start(self, example, *words):
        program = harness.Background([str(workspace.project / example), *words], program="node",
                                     env={"HOLDFAST_ENDPOINTS": self.service.address})
        self.addCleanup(program.close)
        return program

    def start_waiter(self, lock, example, *words):
        program = self.start(example, *words)
        harness.wait_until(lambda: self.describe(lock)["queue_length"] == 1, f"a waiter for {lock}")
        return program

    def describe(self, lock):
        return json.loads(self.service.run("describe", lock, "-o", "json").out)

    def printed(self, program, pattern):
        return re.search(pattern, program.wait_line(lambda line: re.search(pattern, line), pattern))

    def interrupt(self, program, code):
        program.send(signal.SIGINT)
        answer = program.wait()
        self.assertEqual(answer.code, code, answer)
        return answer


class Package(TestCase):
    def run_first_example(self, project):
        (project / "first.mjs").write_text(blocks("js")[0])
        output = run("node", "first.mjs", cwd=project, HOLDFAST_ENDPOINTS=self.service.address)
        self.assertEqual(output, "working with token 1\n")

    def test_the_first_example_runs_from_the_tarball(self):
        self.run_first_example(workspace.project)

    def test_the_first_example_runs_from_git(self):
        self.run_first_example(workspace.install("from-git", blocks("sh")[1]))

    def test_the_readme_and_released_programs_have_correct_types_as_esm_and_as_commonjs(self):
        self.assertGreater(len(blocks("ts")), 5)
        functions = [f"export async function block{n}() {{\n{text}}}\n" for n, text in enumerate(blocks("ts"))]
        for name in "readme.mts", "readme.cts":
            (workspace.project / name).write_text(DECLARATIONS + RELEASED_PROGRAMS + "".join(functions))
        run(workspace.tools / ".bin" / "tsc", "--noEmit", "--strict", "--module", "node16", "--target", "es2022",
            "--lib", "es2022", "--typeRoots", workspace.tools / "@types", "--types", "node", "readme.mts", "readme.cts",
            cwd=workspace.project)

    def test_import_and_require_give_the_same_classes_also_in_bundles(self):
        (workspace.project / "mixed.mjs").write_text(MIXED_PROGRAM)
        (workspace.project / "required.cjs").write_text(
            'module.exports = { ...require("holdfast-client"), ...require("holdfast-client/testing") };')
        bundles = {"esm": self.path("bundle.mjs"), "cjs": self.path("bundle.cjs")}
        for kind, path in bundles.items():
            run("esbuild", "mixed.mjs", "--bundle", "--platform=node", f"--format={kind}", f"--outfile={path}",
                cwd=workspace.project)
        for program in "mixed.mjs", *bundles.values():
            output = run("node", program, cwd=workspace.project, HOLDFAST_ENDPOINTS=self.service.address)
            self.assertEqual(output, "ok\nok\n", program)

    def test_temporary_servers_ignore_the_environment_and_leave_nothing_behind(self):
        temporary = pathlib.Path(self.path("temporary"))
        temporary.mkdir()
        output = self.script("""
            const { startServer } = await import("holdfast-client/testing");
            const [stopped, forgotten] = await Promise.all([startServer(), startServer()]);
            for (const server of [stopped, forgotten]) assert.equal((await server.client().acquire("a")).token, 1);
            await stopped.stop();
            for (const [program, message] of [["/missing", /HOLDFAST_BINARY.*ENOENT/], ["false", /ended with 1/]]) {
              process.env.HOLDFAST_BINARY = program;
              await assert.rejects(startServer(), message);
            }
            console.log(forgotten.endpoint);""",
                             HOLDFAST_BINARY=harness.BINARY, HOLDFAST_NAMESPACE="missing", TMPDIR=str(temporary))
        self.assertEqual(list(temporary.iterdir()), [])

        def is_stopped():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", int(output.split(":")[1]))) != 0
        harness.wait_until(is_stopped, "the end of the forgotten server")

    def test_the_in_memory_service_refuses_what_the_server_refuses(self):
        self.service.json("quota", "create", "api", "--mode", "central", "--per-key", "--rate", "1000/s",
                          "--burst", "1000")
        self.assertEqual(self.script(BORDERLINE_CALLS), "")

    def test_work_that_waits_only_for_its_signal_keeps_the_process_alive(self):
        output = self.script("""
            const stop = new AbortController();
            await client.withLock("a", { signal: stop.signal }, async ({ signal }) => {
              setTimeout(() => stop.abort("enough"), 100).unref();
              await once(signal, "abort");
              console.log(signal.reason);
            });""")
        self.assertEqual(output, "enough\n")

    def test_a_campaign_outlasts_the_longest_wait_of_its_namespace(self):
        self.service.json("namespace", "create", "brief", "--wait-max", "100ms")
        self.script("""
            const first = await client.campaign("e");
            const events = client.watch("e");
            await events.next();
            const second = client.campaign("e", { value: "second" });
            for await (const { kind } of events) if (kind === "WAITER_LEFT") break;
            await first.release();
            await second;
            assert.equal((await client.leader("e")).value, "second");""", HOLDFAST_NAMESPACE="brief")

    def test_rate_limits_work_in_a_namespace_at_a_server_and_an_agent(self):
        self.service.json("namespace", "create", "jobs")
        self.service.json("quota", "create", "api", "--namespace", "jobs", "--mode", "central", "--per-key",
                          "--rate", "1/h", "--burst", "3", "--decision-timeout", "5s")
        agent = self.agent(self.service.address, "--namespace", "jobs", "--pools", "api",
                           "--http", f"127.0.0.1:{harness.free_port()}")
        for endpoint in self.service.address, agent.address:
            self.script("""
                const take = () => client.allow("api", { key: process.env.HOLDFAST_ENDPOINTS, cost: 2 });
                const first = await take();
                assert.deepEqual([first.allowed, first.reason, first.limit, first.remaining], [true, undefined, 3, 1]);
                const { allowed, reason, retryAfterMs } = await take();
                assert.deepEqual([allowed, reason, retryAfterMs > 3e6], [false, "EMPTY", true]);""",
                        HOLDFAST_ENDPOINTS=endpoint, HOLDFAST_NAMESPACE="jobs")

    def test_an_intermediate_ca_is_a_trust_anchor(self):
        certificates.create_hierarchy(pathlib.Path(self.folder))
        server = self.server("--set", f"tls.cert={self.path('member.pem')}", "--set",
                             f"tls.key={self.path('member.key')}", name="secure")
        self.script("""
            const suspicious = new Client({ tls: { caFile: process.env.SIBLING } });
            await assert.rejects(suspicious.allow("api"), { code: "UNAVAILABLE", message: /certificate/ });
            assert.equal(await client.withLock("a", ({ token }) => token), 1);""",
                    HOLDFAST_ENDPOINTS=server.address, HOLDFAST_CA=self.path("issuing.pem"),
                    SIBLING=self.path("sibling.pem"))

    def test_a_replaced_client_certificate_is_used_for_the_next_connection(self):
        for name in "trusted", "other":
            run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days",
                "2", "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", f"{name}.key",
                "-out", f"{name}.pem", cwd=self.folder)
        trusted, other = self.path("trusted"), self.path("other")
        server = self.server("--set", f"tls.cert={trusted}.pem", "--set", f"tls.key={trusted}.key",
                             "--set", f"tls.client_ca={trusted}.pem", name="secure")
        self.script("""
            const { copyFileSync } = await import("node:fs");
            const { HOLDFAST_CA, HOLDFAST_CERT, HOLDFAST_KEY, TRUSTED_KEY } = process.env;
            const suspicious = new Client({ tls: { caFile: HOLDFAST_CERT } });
            await assert.rejects(suspicious.allow("api"), { code: "UNAVAILABLE", message: /certificate/ });
            await assert.rejects(client.allow("api"), ({ code }) => /UNAVAILABLE|UNKNOWN_OUTCOME/.test(code));
            copyFileSync(HOLDFAST_CA, HOLDFAST_CERT);
            copyFileSync(TRUSTED_KEY, HOLDFAST_KEY);
            assert.equal(await client.withLock("a", ({ token }) => token), 1);""",
                    HOLDFAST_ENDPOINTS=server.address, HOLDFAST_CA=f"{trusted}.pem", HOLDFAST_CERT=f"{other}.pem",
                    HOLDFAST_KEY=f"{other}.key", TRUSTED_KEY=f"{trusted}.key")


class Examples(TestCase):
    def setUp(self):
        super().setUp()
        raise_floor(self, self.service)

    def test_the_cron_job_completes_once_although_two_holders_die(self):
        lock, job = "jobs/daily-report", ("cron.mjs",)
        for number, code in (signal.SIGINT, 1), (signal.SIGKILL, -signal.SIGKILL):
            holder = self.start(*job)
            self.printed(holder, "writing")
            holder.send(number)
            self.assertEqual(holder.wait().code, code)
        answers = [program.wait() for program in [self.start(*job) for _ in range(3)]]
        self.assertEqual([answer.code for answer in answers], [0, 0, 0], answers)
        # A day may end meanwhile, and the job then runs once for each of the two.
        written = [line for answer in answers for line in answer.out.splitlines() if line.startswith("writing")]
        self.assertIn(len(written), (1, 2), answers)
        self.assertEqual(len(written), len(set(written)), answers)
        self.assertEqual(sum("already done" in answer.out for answer in answers), 3 - len(written), answers)
        self.assertEqual(self.describe(lock)["state"], "FREE")

    def test_the_rate_limit_middleware_runs_in_express(self):
        middleware.check(self, self.service, lambda port, _: [
            "node", workspace.project / "rate-limit-demo.mjs", str(port)])

    def test_the_middleware_rejects_a_function_that_returns_api_keys(self):
        self.script("""
            const { rateLimit } = await import("./rate-limit.mjs");
            assert.throws(() => rateLimit(client, { pools: ["rate"], key: () => "" }), /customer.*API key/);""")

    def test_the_leadership_passes_on_after_ctrl_c_and_after_a_kill(self):
        ann = self.start("leader.mjs", "ann")
        self.printed(ann, f"ann leads with token {FLOOR + 1}")
        bob = self.start_waiter("scheduler", "leader.mjs", "bob")
        self.assertEqual(bob.lines, [])
        self.assertIn("ann no longer leads", self.interrupt(ann, 0).out)
        self.printed(bob, f"bob leads with token {FLOOR + 2}")
        self.interrupt(self.start_waiter("scheduler", "leader.mjs", "impatient"), 0)
        self.assertEqual(self.describe("scheduler")["queue_length"], 0)
        eve = self.start_waiter("scheduler", "leader.mjs", "eve")
        bob.send(signal.SIGKILL)
        self.printed(eve, f"eve leads with token {FLOOR + 3}")


class Fencing(TestCase):
    @classmethod
    def setUpClass(cls):
        cls.database = guard_stores.PostgreSql(cls)
        cls.database.install()

    def setUp(self):
        super().setUp()
        raise_floor(self, self.service)
        self.sql("-c", "DROP TABLE IF EXISTS counters; TRUNCATE holdfast.fences", "-f", EXAMPLES / "counters.sql")

    def sql(self, *words):
        return guard_stores.call(*self.database.client, "-v", "ON_ERROR_STOP=1", *words)

    def test_workers_take_over_without_losing_an_increment(self):
        worker = ("worker.mjs", self.database.url)
        first = self.start(*worker)
        self.printed(first, f"wrote 1 with token {FLOOR + 1}")
        second = self.start_waiter("counters/1", *worker)
        first.send(signal.SIGKILL)
        self.printed(second, f"with token {FLOOR + 2}")
        third = self.start_waiter("counters/1", *worker)
        self.interrupt(second, 0)
        self.printed(third, f"with token {FLOOR + 3}")
        self.sql("-c", f"UPDATE holdfast.fences SET token = {FLOOR + 99}")  # A newer holder has written.
        answer = third.wait()
        self.assertEqual(answer.code, 1, answer)
        self.assertIn("lost the lock: FENCE_STALE", answer.err)
        written = [int(line.split()[1]) for program in (first, second, third) for line in program.lines]
        self.assertEqual(written, sorted(set(written)))
        self.assertEqual(self.sql("-c", "SELECT value FROM counters"), str(written[-1]))

    def test_postgresql_rejects_an_old_holder_and_the_helper_rejects_autocommit(self):
        self.script("""
            const { default: pg } = await import("pg");
            const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
            const db = await pool.connect();
            const write = async (lock, options) => {
              await db.query("BEGIN");
              try {
                await applyFence(db, lock, options);
                if (options === undefined) await db.query("UPDATE counters SET value = value + 1");
              } finally {
                await db.query("COMMIT");
              }
            };
            const old = await client.acquire("counters/1");
            await write(old);
            await old.release();
            const current = await client.acquire("counters/1");
            await write(current, { beforeRead: true });
            await assert.rejects(write(old), { code: "LOST" });
            await assert.rejects(write({ fence: old.fence, check() {} }), isStaleFence);
            await assert.rejects(applyFence(db, current), /no transaction is open/);
            await assert.rejects(applyFence(pool, current), /no transaction is open/);
            await write([await client.acquireAll(["b", "a"]), current], { beforeRead: true });
            await write([await client.acquire("c"), current]);
            db.release();
            await pool.end();""", DATABASE_URL=self.database.url)
        self.assertEqual(self.sql("-c", "SELECT value FROM counters"), "2")

    def test_readers_overlap_and_the_former_holder_of_a_slot_is_rejected(self):
        self.script("""
            const { default: pg } = await import("pg");
            // At this level, simultaneous checks fail to serialize and must be repeated.
            const options = "-c default_transaction_isolation=serializable";
            const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, options });
            const acquire = (options) => client.acquire("counters/1", options);
            const readers = await Promise.all([1, 2, 3, 4, 5, 6].map(() => acquire({ shared: true })));
            let reading = 0, finish;
            const allRead = new Promise((resolve) => (finish = resolve));
            const read = () => (++reading === readers.length && finish(reading), allRead);
            assert.deepEqual(await Promise.all(readers.map((lock) => readFenced(pool, lock, read))), Array(6).fill(6));
            await assert.rejects(readFenced(pool, { fence: readers[0].fence, check() {} }, async () => {
              await Promise.all(readers.map((lock) => lock.release()));
              await readFenced(pool, await acquire(), () => 0);
            }), isStaleFence);

            const takeSlot = () => client.acquire("gpus", { limit: 2 });
            const useSlot = (lock) => readFenced(pool, { ...lock, check() {} }, () => 0, { slot: true });
            const [former, other] = [await takeSlot(), await takeSlot()];
            await former.release();
            const current = await takeSlot();
            await useSlot(current);
            await useSlot(other);
            await assert.rejects(useSlot(former), isStaleFence);

            await Promise.all([other.release(), current.release()]);
            const pause = await client.acquire("gpus");
            await readFenced(pool, slotFences(pause, 2).map((fence) => ({ fence, check: pause.check })), () => 0);
            for (const stale of [other, current]) await assert.rejects(useSlot(stale), isStaleFence);
            await pool.end();""", DATABASE_URL=self.database.url)

    def test_the_http_guard_rejects_an_old_holder(self):
        upstream, address = harness.free_port(), f"127.0.0.1:{harness.free_port()}"
        guard = harness.Daemon(self.path("guard.log"))
        guard.launch([harness.BINARY, "guard", "--listen", address, "--upstream", f"http://127.0.0.1:{upstream}",
                      "--data-dir", self.path("guard")], "guard is ready")
        self.addCleanup(guard.kill)
        self.script("""
            const { createServer, request } = await import("node:http");
            const service = createServer((_, response) => response.end()).unref();
            await once(service.listen(process.env.UPSTREAM, "127.0.0.1"), "listening");
            service.on("connection", (socket) => socket.unref());
            for (const name of ["orders/17", "Заказы/A b+c", "長".repeat(100)]) {
              const url = new URL(name, process.env.GUARD);
              const old = await client.withLock(name, fenceHeaders);
              await client.withLock(name, async (lock) => {
                assert.equal((await fetch(url, { method: "PUT", headers: fenceHeaders(lock) })).status, 200);
              });
              const [response] = await once(request(url, { method: "PUT", headers: old }).end(), "response");
              assert.equal(response.resume().statusCode, 409);
            }""", UPSTREAM=str(upstream), GUARD=f"http://{address}/")


if __name__ == "__main__":
    harness.main()
