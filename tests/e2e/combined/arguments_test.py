"""Tests how the programs treat their arguments and print user text: the order of options, paths that are not UTF-8,
empty owners, and characters that would mislead a terminal."""

import json
import os
import re
import subprocess
import urllib.request

from lib import agents
from lib import dynamodb
from lib import harness
from lib import orders
from locks import pages_test
from locks import redlock_test
from locks import security_test

LATIN_1 = os.fsdecode(b"gr\xfc\xdfe")
TOKEN = security_test.token("admin")
# Matches an option in the help: its names, the type of its value if it has one, and its description.
OPTION = re.compile(r"^  (?:-\w,)?(--[a-z-]+)[a-z,-]*(?: (\S+))?.*?(?:  +|\n +)(\S.*(?:\n {32}.*)*)", re.M)


def balanced_orders(items: list) -> list[list]:
    """Each item is in each position once, and directly follows each other item once (a Williams square)."""
    items = items + [()] * (len(items) % 2)
    size = len(items)
    first = [(step + 1) // 2 if step % 2 else -step // 2 for step in range(size)]
    return [[items[(index + shift) % size] for index in first] for shift in range(size)]


class Case(security_test.WithCertificates):
    def secure_server(self, folder: str = "") -> harness.Server:
        """Starts a server with TLS and an identity. Its files are in `folder`; `self.access` gets the client
        options."""
        os.makedirs(self.path(folder), exist_ok=True)
        self.certificate("tls")
        cert, key = (self.write(os.path.join(folder, name), self.read(name)) for name in ("tls.pem", "tls.key"))
        config = self.write(os.path.join(folder, "holdfast.toml"), self.identity("admin", "role = 'admin'"))
        self.access = {"--ca": cert, "--cert": cert, "--key": key,
                       "--token-file": self.write(os.path.join(folder, "token"), TOKEN)}
        return self.server("--config", config, "--set", "tls.cert=" + cert, "--set", "tls.key=" + key, "--audit-log",
                           self.path(os.path.join(folder, "audit")), name=os.path.join(folder, "data"))


class OptionOrder(Case):
    def test_every_option_in_every_position(self) -> None:
        """The subcommands and their options come from --help. A new option with a value needs a sample here."""
        holdfast = self.secure_server()
        self.write("endpoints", holdfast.address)
        samples = self.access | {
            "--profile": self.folder,
            "--endpoints": holdfast.address, "--namespace": "default", "--output": "json", "--timeout": "20s",
            "--ttl": "3s", "--longest-ttl": "3s", "--wait": "20s", "--stop-time": "100ms", "--owner": "me",
            "--value": "v", "--conflict-exit-code": "9", "--metadata": "a=b", "--fence": "1@job",
            "--redis": redlock_test.Master(self.addCleanup).url, "--redis-timeout": "1s", "--max-hold": "1m",
            "--once-per": "month", "--time-zone": "UTC", "--once": "key", "--remember": "1m", "--limit": "3",
            "--permits": "2"}
        periodic = {"--once-per", "--time-zone"}
        sharing = {"--shared", "--limit", "--permits"}
        helps = {subcommand: one for subcommand, one in pages_test.all_verbs().items() if "COMMAND [" in one.usage}
        self.assertLessEqual({"lock", "elect", "redlock", "fence check"}, set(helps))
        for subcommand, one in sorted(helps.items()):
            options = {name: kind for name, kind, _ in OPTION.findall(one.text)}
            self.assertEqual(one.options, set(options))
            items = [(name, samples[name]) if kind else (name,) for name, kind in options.items() if name != "--help"]
            # --once-per, --once and sharing exclude each other, and a job that is done would not run again.
            variants = [(["--"], periodic | sharing), ([], {"--once", "--remember"} | sharing)]
            if sharing & set(options):
                variants.append(([], periodic | {"--once", "--remember"}))
            for number, order in enumerate(balanced_orders([("NAME",), *items])):
                name = self.path("file") if subcommand == "fence check" else f"{subcommand}/{number}"
                for dashes, omitted in variants:
                    given = [name if word == "NAME" else word for item in order if not omitted & set(item)
                             for word in item]
                    words = [*subcommand.split(), *given, *dashes]
                    answer = harness.run(*words, "echo", "ran", "--tls", "--ca")
                    self.assertEqual((0, "ran --tls --ca\n"), (answer.code, answer.out), f"{words}\n{answer}")


class Paths(Case):
    def run_program(self, program: str, *words: str) -> str:
        """Runs a program from the folder of `holdfast` and returns its output. The program must succeed."""
        done = subprocess.run([os.path.join(os.path.dirname(harness.BINARY), program), *words], capture_output=True,
                              env=harness.clean_environment(), timeout=harness.DEADLINE, check=False)
        self.assertEqual(0, done.returncode, done)
        return done.stdout.decode()

    def test_every_option_that_the_help_describes_as_a_path(self) -> None:
        """Values are validated before --help is handled, so no subcommand runs."""
        helps = {("holdfast", *subcommand.split()): one.text for subcommand, one in pages_test.all_verbs().items()}
        for subcommand in re.findall(r"^  ([a-z]+)  +\S", self.run_program("holdfast-orders", "--help"), re.M):
            helps["holdfast-orders", subcommand] = self.run_program("holdfast-orders", subcommand, "--help")
        self.assertIn(("holdfast-orders", "serve"), helps)
        looks_like_path = re.compile(r"-(dir|file)$|\b(file|folder|PEM|SVG|Program)\b", re.I)
        checked = 0
        for command, text in helps.items():
            self.assertNotRegex(text, r"\n  (FILE|DIR)\S* TEXT", command)
            names = [name for name, kind, purpose in OPTION.findall(text)
                     if kind and (kind == "PATH" or looks_like_path.search(name) or looks_like_path.search(purpose))]
            if set(names) - {"--token-file", "--ca", "--cert", "--key"}:
                self.run_program(*command, *(f"{name}={LATIN_1}" for name in names), "--help")
                checked += len(names)
        self.assertGreater(checked, 60)

    def test_text_is_still_refused(self) -> None:
        for words in (("acquire", "a", "--owner", LATIN_1, "--help"),
                      ("server", "--set", "node.zone=" + LATIN_1, "--print-config")):
            self.assert_error(harness.run(*words, "-o", "json"), 64, contains="UTF-8")

    def test_a_server_its_clients_and_its_tools(self) -> None:
        holdfast = self.secure_server(LATIN_1)
        access = [word for pair in self.access.items() for word in pair]
        file = {name: self.path(f"{LATIN_1}/{name}") for name in ("policies", "backup", "restored", "audit", "report")}
        holdfast.json("acquire", "a", *access)
        for subcommand in ("export", "import"):
            holdfast.json("namespace", subcommand, file["policies"], *access)
        self.assertEqual(0, holdfast.stop())
        for words in (("backup", holdfast.data_dir, file["backup"]), ("restore", file["backup"], file["restored"]),
                      ("journal", "verify", holdfast.data_dir), ("audit", "merge", file["audit"]),
                      ("fence", "check", file["report"], "--fence", "1@a")):
            self.run_program("holdfast", *words, "-o", "json")
        self.assertTrue(os.path.exists(file["report"] + ".token"))

    def test_the_socket_of_an_agent_and_the_report_of_a_bench(self) -> None:
        holdfast = self.server()
        agent = agents.Agent(self.path(LATIN_1 + ".sock"), holdfast.address, "--data-dir", self.path(LATIN_1))
        self.addCleanup(agent.kill)
        self.assertEqual("GRANTED", agent.json("acquire", "a")["outcome"])
        holdfast.load("--json", self.path(LATIN_1 + ".json"), duration="100ms")
        self.assertTrue(json.loads(self.read(LATIN_1 + ".json")))

    def test_the_stores(self) -> None:
        folder = self.path(LATIN_1)
        service = orders.Service(("serve", "--data-dir", folder + ".orders", "--events", folder + ".events"),
                                 harness.clean_environment(), self.folder)
        self.addCleanup(service.kill)
        self.assertEqual(201, service.post("/v1/items/rope/receipts", {"quantity": 1}).status)
        harness.wait_until(lambda: "rope" in self.read(LATIN_1 + ".events"), service.logged)
        store = dynamodb.Server("--data-dir", folder + ".items")
        self.addCleanup(store.kill)
        self.assertTrue(os.listdir(folder + ".items"))


class UserText(harness.TestCase):
    UNSAFE = "\u2028\u2029\u202e\u2066"
    ESCAPED = r"\u2028\u2029\u202e\u2066"

    def assert_escaped(self, text: str) -> None:
        self.assertIn(self.ESCAPED, text)
        self.assertFalse(set(text) & set(self.UNSAFE), ascii(text))

    def test_an_empty_owner_is_not_the_default_owner(self) -> None:
        port = harness.free_port()
        holdfast = self.server("--http", f"127.0.0.1:{port}")
        urllib.request.urlopen(urllib.request.Request(
            f"http://127.0.0.1:{port}/v1/locks/acquire", b'{"resource": "a", "request_id": "a"}',
            {"Content-Type": "application/json"}), timeout=harness.DEADLINE).close()
        holdfast.json("acquire", "b", "--request-id", "b", "--owner", "")
        self.assertEqual("", holdfast.json("describe", "b")["holder"]["owner"])
        for name in "ab":
            cancelled = holdfast.json("cancel", name, "--request-id", name, "--owner", "", code=75)
            self.assertEqual("STILL_GRANTED", cancelled["outcome"])

    def test_unsafe_characters_are_escaped_in_all_output(self) -> None:
        holdfast = self.server()
        holdfast.json("acquire", "a", "--owner", self.UNSAFE, "--metadata", "k=" + self.UNSAFE)
        for output in ("text", "json"):
            for words in (("describe", "a"), ("list",), ("acquire", "a"), ("lock", "a", "--", "true"),
                          ("acquire", "b", "--ttl", self.UNSAFE)):
                with self.subTest(words=words, output=output):
                    answer = holdfast.run(*harness.with_options(words, "-o", output))
                    self.assert_escaped(answer.out + answer.err)
            self.assert_escaped(harness.run("journal", "inspect", holdfast.data_dir, "-o", output).out)
        self.assertEqual(self.UNSAFE, holdfast.json("describe", "a")["holder"]["owner"])

    def test_unsafe_characters_are_escaped_in_the_log(self) -> None:
        # The server refuses C1 controls in an owner, but a path may have them.
        self.assertIn(self.ESCAPED + r"\u009b\x0a", self.server(name=self.UNSAFE + "\u009b\n").logged())


class Refusals(harness.TestCase):
    def test_fence_check_leaves_standard_output_to_its_command(self) -> None:
        def check(file: str, fence: str, command: str) -> harness.Answer:
            return harness.run("fence", "check", self.path(file), "--fence", fence, "-o", "json", "--", command)
        self.assertEqual(0, check("file", "2@a", "true").code)
        for code, key, words in ((76, "verdict", ("file", "1@a", "true")),
                                 (127, "error", ("file", "2@a", self.path("absent"))),
                                 (69, "error", ("absent/file", "2@a", "true"))):
            answer = check(*words)
            self.assertEqual((code, ""), (answer.code, answer.out), answer)
            self.assertIn(key, json.loads(answer.err))

    def test_a_wrong_folder_is_a_wrong_configuration(self) -> None:
        for field, path in (("audit_log", self.path("absent/audit")), ("audit_log", self.folder),
                            ("data_dir", harness.BINARY)):
            answer = harness.run("server", "--data-dir", self.path("data"), "--set", f"{field}={path}",
                                 "--check-config", "-o", "json")
            self.assert_error(answer, 64, field)


if __name__ == "__main__":
    harness.main()
