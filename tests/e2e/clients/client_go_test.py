"""Installs the Go library as a user would, and runs its README, its examples and its fence helpers."""

import http.server
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import urllib.parse

from clients import middleware
from guard import guard_stores
from lib import certificates
from lib import harness
from lib.large_tokens import FLOOR, raise_floor

ROOT = pathlib.Path(harness.REPOSITORY)
DEBIAN_SOURCES = pathlib.Path("/usr/share/gocode")
SOURCES = ("clone", "git", "package")  # In the order of the README.
# The first build after a change of the compiler takes long on a busy machine.
BUILD_DEADLINE = 20 * harness.DEADLINE

# This is the context in which the README's fragments are compiled.
FRAGMENTS = """package main

import ("context"; "database/sql"; "errors"; "log"; "net/http"; "time"; "example.com/holdfast")

var (
    ctx context.Context; err error; client *holdfast.Client; lock *holdfast.Lock; db *sql.DB; request *http.Request
    work func(context.Context, *holdfast.Lock) error
)

func main() {}
"""

# The program keeps a lock that an administrator has broken, as a paused holder would. It prints the result of each
# write by the old and the new holder.
STALE_WRITER = """package main

import (
    "context"; "database/sql"; "fmt"; "net/http"; "os"; "os/exec"

    "example.com/holdfast"
    "github.com/jackc/pgconn"
    "github.com/jackc/pgx/v4"
    _ "github.com/lib/pq"
)

func must[T any](value T, err error) T {
    if err != nil { panic(err) }
    return value
}

func verdict(err error) string {
    if err == nil { return "ok" }
    if holdfast.IsStaleFence(err) { return "stale" }
    panic(err)
}

func main() {
    ctx, program, database, url, name := context.Background(), os.Args[1], os.Args[2], os.Args[3], os.Args[4]
    client := must(holdfast.New(holdfast.Config{}))
    defer client.Close()
    db, conn := must(sql.Open("postgres", database)), must(pgx.Connect(ctx, database))
    write := func(lock *holdfast.Lock) {
        tx := must(db.Begin())
        must(0, lock.FenceTx(ctx, tx))
        _, err := tx.Exec("UPDATE stock SET amount = amount + 1")
        tx.Commit()
        fmt.Print(verdict(err), " ")

        tx = must(db.Begin())
        fmt.Print(verdict(lock.FenceTx(ctx, tx, holdfast.CheckFence())), " ")
        tx.Rollback()

        pgxTx := must(conn.Begin(ctx))
        fmt.Print(verdict(holdfast.FencePgxTx[pgconn.CommandTag](ctx, lock, pgxTx, holdfast.CheckFence())), " ")
        pgxTx.Exec(ctx, "UPDATE stock SET amount = amount + 10")
        pgxTx.Commit(ctx)

        set := must(client.LockAll(ctx, []string{"orders", "accounts"}))
        defer set.Release(ctx)
        tx = must(db.Begin())
        must(0, set.FenceTx(ctx, tx, holdfast.AlsoFence(lock)))
        _, err = tx.Exec("UPDATE orders SET amount = 1; UPDATE stock SET amount = amount + 100")
        tx.Commit()
        fmt.Print(verdict(err), " ")

        pgxTx = must(conn.Begin(ctx))
        err = holdfast.FenceSetPgxTx[pgconn.CommandTag](ctx, set, pgxTx,
            holdfast.AlsoFence(lock), holdfast.CheckFence())
        fmt.Print(verdict(err), " ")
        pgxTx.Rollback(ctx)

        read := func(context.Context) (int, error) { return 0, nil }
        _, err = holdfast.ReadFenced(ctx, lock, db, read)
        fmt.Print(verdict(err), " ")
        _, err = holdfast.ReadFencedPgx[pgconn.CommandTag](ctx, lock, conn, read)
        fmt.Print(verdict(err), " ")

        request := must(http.NewRequest("PUT", url, nil))
        must(0, lock.FenceRequest(request))
        fmt.Println(must(http.DefaultClient.Do(request)).StatusCode)
    }
    old := must(client.Lock(ctx, name, holdfast.TTL(600e9)))
    write(old)
    must(exec.Command(program, "break", name, "--now", "--unsafe", "--reason", "test").Output())
    write(must(client.Lock(ctx, name)))
    write(old)
}
"""

# A user's test, in an environment whose settings would break its client.
SERVER_TEST = """package main

import (
    "context"; "fmt"; "testing"; "time"

    "example.com/holdfast"
    "example.com/holdfast/holdfasttest"
)

func TestJob(t *testing.T) {
    server := holdfasttest.StartServer(t)
    fmt.Println(server.Endpoint)
    for _, want := range []bool{true, false} {
        run, err := server.Client(holdfast.Config{}).RunOnce(context.Background(), "job",
            holdfast.OnceFor("v1", time.Hour), func(context.Context, *holdfast.Lock, string) error { return nil })
        if err != nil || run.Ran != want { t.Fatal(run, err) }
    }
}
"""


def code_blocks(page, language):
    return re.findall(rf"^```{language}\n(.*?)^```", (ROOT / page).read_text("utf-8"), re.S | re.M)


class Upstream(http.server.BaseHTTPRequestHandler):
    def do_PUT(self):
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


class GoTestCase(harness.TestCase):
    """Has a copy of the working tree's Go files in `holdfast`, and runs Go without a network."""

    @classmethod
    def setUpClass(cls):
        cls.home = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="holdfast-go-")))
        cls.clone = cls.home / "holdfast"
        for folder in ("clients/go", "examples/go", "guards"):
            shutil.copytree(ROOT / folder, cls.clone / folder)
        (cls.home / "gitconfig").write_text(
            f'[url "file://{cls.clone}"]\ninsteadOf = https://git.example.com/holdfast\n'
            '[protocol]\nallow = never\n[protocol "file"]\nallow = always\n'
            "[user]\nname = Test\nemail = test@example.com\n")
        # With -trimpath, the build cache does not depend on the temporary folder.
        cls.env = {"GOPROXY": "off", "GOSUMDB": "off", "GOPRIVATE": "", "GONOPROXY": "", "GOTOOLCHAIN": "local",
                   "GOWORK": "off", "GOFLAGS": "-trimpath -modcacherw -buildvcs=false",
                   "GOMODCACHE": str(cls.home / "modules"),
                   "GIT_CONFIG_GLOBAL": str(cls.home / "gitconfig"), "GIT_CONFIG_NOSYSTEM": "1"}

    @classmethod
    def shell(cls, script, folder, **env):
        # Git sets variables for its hooks that would point the commands at the checkout.
        inherited = {key: value for key, value in harness.clean_environment().items() if not key.startswith("GIT_")}
        done = subprocess.run(["bash", "-euc", script], cwd=folder, env=inherited | cls.env | env, encoding="utf-8",
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=BUILD_DEADLINE, check=False)
        assert done.returncode == 0, f"{script}\nexit {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def start(self, program, server, *words, **env):
        process = harness.Background(words, {"HOLDFAST_ENDPOINTS": server.address, **env}, program=str(program))
        self.addCleanup(process.close)
        return process


class Readme(GoTestCase):
    PAGE = "clients/go/README.md"

    def install(self, name, source, program):
        """Makes a module with this program, and adds the library with the README's commands."""
        folder = self.home / name
        folder.mkdir()
        (folder / "main.go").write_text(program, "utf-8")
        commands = dict(zip(SOURCES, code_blocks(self.PAGE, "sh"), strict=True))[source]
        self.shell(f"go mod init app\n{commands}go build -o app .", folder)
        return folder

    def test_first_example_runs_with_each_source(self):
        self.shell("git init -q -b main && git add . && git commit -q -m Copy", self.clone)
        for source in SOURCES:
            with self.subTest(source):
                folder = self.install(source, source, code_blocks(self.PAGE, "go")[0])
                library = self.shell("go list -f '{{.Dir}}' example.com/holdfast", folder)
                self.assertEqual(library.startswith(self.env["GOMODCACHE"]), source != "clone", library)
                answer = self.start(folder / "app", self.server(name=source)).wait()
                self.assertEqual((answer.code, answer.out + "\n"), (0, code_blocks(self.PAGE, "text")[0]), answer)

    def test_packed_module_starts_a_temporary_server(self):
        folder = self.install("tests", "package", code_blocks(self.PAGE, "go")[0])
        (folder / "main_test.go").write_text(SERVER_TEST, "utf-8")
        self.shell("go test -vet=off -c -o test . && mkdir tmp", folder)

        def run(binary):
            env = {"HOLDFAST_BINARY": binary, "HOLDFAST_TOKEN_FILE": "absent", "HOLDFAST_NAMESPACE": "absent",
                   "PATH": str(folder / "tmp"), "TMPDIR": str(folder / "tmp")}
            return subprocess.run([folder / "test"], env=env, encoding="utf-8", capture_output=True,
                                  timeout=BUILD_DEADLINE, check=False)

        done = run(harness.BINARY)
        self.assertRegex(done.stdout, r"^127\.0\.0\.1:\d+\nPASS\n$")
        self.assertEqual(list((folder / "tmp").iterdir()), [])
        self.assertIn("put holdfast into PATH, or set HOLDFAST_BINARY", run("").stdout)
        self.assertIn("/bin/false ended", run("/bin/false").stdout)

    def test_other_blocks_compile(self):
        fragments = code_blocks(self.PAGE, "go")[1:]
        self.assertGreater(len(fragments), 10)
        functions = "".join(f"\nfunc _() error {{\n{fragment}return err\n}}\n" for fragment in fragments)
        self.install("fragments", "clone", FRAGMENTS + functions)


class Examples(GoTestCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.examples = cls.clone / "examples/go"
        cls.shell(f"go mod edit -replace github.com/lib/pq={DEBIAN_SOURCES}/src/github.com/lib/pq\n"
                  "go build -o bin/ ./...", cls.examples)

    def setUp(self):
        super().setUp()
        self.service = self.server()
        raise_floor(self, self.service)
        self.service.json("namespace", "set", "default", "--ttl-default", "4s", "--lock-delay", "0s")

    def example(self, name, *words, **env):
        return self.start(self.examples / "bin" / name, self.service, *words, **env)

    def wait_for(self, process, text):
        process.wait_line(lambda line: line == text, text)

    def wait_for_queue(self, name):
        harness.wait_until(lambda: self.service.json("describe", name)["queue_length"] == 1, "a waiter")

    def causes(self, name):
        return [each["cause"] for each in self.service.json("describe", name)["transitions"]]

    def test_cron_job_runs_once(self):
        answers = [job.wait() for job in [self.example("cron") for _ in range(3)]]
        self.assertEqual([answer.code for answer in answers], [0, 0, 0], answers)
        # If the day ends during the test, the job runs a second time for another period.
        runs = [answer.out for answer in answers if answer.out != "already done"]
        self.assertEqual(len(runs), len(set(runs)), answers)
        self.assertRegex(runs[0], r"^working on \d{4}-\d\d-\d\d$")

    def test_an_intermediate_ca_is_a_trust_anchor(self):
        certificates.create_hierarchy(pathlib.Path(self.folder))
        secured = self.server("--set", f"tls.cert={self.path('member.pem')}", "--set",
                              f"tls.key={self.path('member.key')}", name="secured")
        answer = self.start(self.examples / "bin/cron", secured, HOLDFAST_CA=self.path("issuing.pem")).wait()
        self.assertEqual(answer.code, 0, answer)

    def test_cron_job_is_repeated_after_an_interrupt_and_a_kill(self):
        for number in (signal.SIGINT, signal.SIGKILL):
            job = self.example("cron")
            job.wait_line(lambda line: line.startswith("working"), "the start of the job")
            job.send(number)
            self.assertNotEqual(job.wait().code, 0)
        answer = self.example("cron").wait()
        self.assertEqual((answer.code, answer.out.split()[0]), (0, "working"), answer)
        self.assertEqual(self.causes("examples/cron").count("EXPIRED"), 1)

    def test_rate_limit_middleware(self):
        middleware.check(self, self.service, lambda port, policy: [
            self.examples / "bin/ratelimit", "-listen", f"127.0.0.1:{port}", "-on-unavailable", policy, "-timeout",
            f"{middleware.DECISION_SECONDS}s"])

    def test_leadership_passes_on(self):
        first = self.example("leader", "first")
        self.wait_for(first, f"leading with token {FLOOR + 1}")
        second = self.example("leader", "second")
        self.wait_for_queue("examples/leader")
        first.send(signal.SIGINT)
        answer = first.wait()
        self.assertEqual((answer.code, answer.out), (0, f"leading with token {FLOOR + 1}\nstopped leading"), answer)
        self.wait_for(second, f"leading with token {FLOOR + 2}")
        self.assertIn("RELEASED", self.causes("examples/leader"))

        third = self.example("leader", "third")
        second.send(signal.SIGKILL)
        self.wait_for(third, f"leading with token {FLOOR + 3}")
        self.assertEqual(self.service.json("leader", "examples/leader")["value"], "third")

        self.service.json("break", "examples/leader", "--now", "--unsafe", "--reason", "test")
        self.wait_for(third, f"leading with token {FLOOR + 4}")
        self.assertEqual(third.lines[1], "stopped leading")

    def test_worker_hands_the_table_over(self):
        database = guard_stores.PostgreSql(type(self))
        url = database.url + "?sslmode=disable"
        self.shell(code_blocks("examples/go/README.md", "sh")[2], self.examples, DATABASE_URL=url)

        def start_worker(token):
            worker = self.example("worker", DATABASE_URL=url)
            harness.wait_until(
                lambda: guard_stores.call(*database.client, "-c", "SELECT token FROM holdfast.fences") == str(token),
                f"a write with token {token}")
            return worker

        interrupted = start_worker(FLOOR + 1)
        interrupted.send(signal.SIGINT)
        self.assertEqual(interrupted.wait().code, 0)
        self.assertEqual(self.causes("examples/counter")[0], "RELEASED")
        start_worker(FLOOR + 2).send(signal.SIGKILL)
        start_worker(FLOOR + 3)
        self.assertGreaterEqual(int(guard_stores.call(*database.client, "-c", "SELECT value FROM counter")), 3)


class InMemoryService(GoTestCase):
    def test_server_refuses_the_same_calls(self) -> None:
        server = self.server()
        server.json("quota", "create", "api", "--mode", "central", "--per-key", "--rate", "1000/s", "--burst", "1000")
        output = self.shell("go test -vet=off -count=1 -v -run TestInvalidAndBorderlineCalls ./holdfasttest",
                            self.clone / "clients/go", SERVER_TO_COMPARE=server.address)
        self.assertIn("--- PASS: TestInvalidAndBorderlineCalls", output)


class Fences(GoTestCase):
    def build_writer(self):
        """Uses Debian's source packages, which work only without modules."""
        shutil.copytree(self.clone / "clients/go", self.home / "src/example.com/holdfast")
        (self.home / "src/writer").mkdir()
        (self.home / "src/writer/main.go").write_text(STALE_WRITER, "utf-8")
        self.shell("go build -o writer writer", self.home, GO111MODULE="off", GOFLAGS="-trimpath",
                   GOPATH=f"{self.home}:{DEBIAN_SOURCES}")
        return self.home / "writer"

    def start_guard(self, route):
        upstream = http.server.ThreadingHTTPServer(("127.0.0.1", harness.free_port()), Upstream)
        threading.Thread(target=upstream.serve_forever, daemon=True).start()
        self.addCleanup(upstream.server_close)
        self.addCleanup(upstream.shutdown)
        guard, address = harness.Daemon(self.path("guard.log")), f"127.0.0.1:{harness.free_port()}"
        guard.launch([harness.BINARY, "guard", "--listen", address, "--data-dir", self.path("guard"), "--route", route,
                      "--upstream", f"http://127.0.0.1:{upstream.server_port}"], "is ready")
        self.addCleanup(guard.stop)
        return f"http://{address}"

    def test_guards_reject_the_old_holder(self):
        name = "Stock/Zoë@例え"
        database = guard_stores.PostgreSql(type(self))
        database.install()
        for table, lock in (("stock", name), ("orders", "orders")):
            guard_stores.call(*database.client, "-c", f"CREATE TABLE {table} AS SELECT 0 AS amount",
                              "-c", f"SELECT holdfast.guard('{table}', '{lock}')")
        url = self.start_guard("/stock/{id}=Stock/{id}") + urllib.parse.quote("/stock/Zoë@例え")
        answer = self.start(self.build_writer(), self.server(), harness.BINARY, database.url + "?sslmode=disable", url,
                            name).wait()
        self.assertEqual((answer.code, answer.out), (0, 2 * (7 * "ok " + "204\n") + 7 * "stale " + "409"), answer)
        self.assertEqual(guard_stores.call(*database.client, "-c", "SELECT amount FROM stock"), "222")


if __name__ == "__main__":
    harness.main()
