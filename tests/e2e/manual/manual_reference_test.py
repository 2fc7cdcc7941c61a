"""Checks that the generated parts of docs/reference/ are current, and that scripts/generate_docs.py notices if not."""

import contextlib
import importlib
import io
import pathlib
import re
import sys
import tempfile
import unittest
from unittest import mock

from lib import harness

CHECKOUT = pathlib.Path(harness.REPOSITORY)
sys.path.insert(0, str(CHECKOUT / "scripts"))
generate_docs = importlib.import_module("generate_docs")
markup = importlib.import_module("reference.markup")
programs = importlib.import_module("reference.programs")
sources = importlib.import_module("reference.sources")


class Pages(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        """Runs the programs only once, because that takes seconds."""
        cls.folder = pathlib.Path(harness.BINARY).parent
        cls.parts = generate_docs.generate_parts(programs.Programs(cls.folder))

    def generate(self, *words: str) -> tuple[int, str]:
        """Returns the exit code and the output of the script."""
        output = io.StringIO()
        with mock.patch.object(generate_docs, "generate_parts", return_value=self.parts), \
                contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
            return generate_docs.main([str(self.folder), *words]), output.getvalue()

    def current_copy(self) -> pathlib.Path:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in self.parts:
            (folder / name).write_bytes((CHECKOUT / "docs/reference" / name).read_bytes())
        self.assertEqual(0, self.generate(f"--pages={folder}")[0])
        return folder

    def test_the_pages_are_current(self) -> None:
        code, output = self.generate("--check")
        self.assertEqual(0, code, f"\n{output}")

    def test_a_stale_page_fails_the_check_until_it_is_generated_again(self) -> None:
        for name, fact in (("cli-flags.md", "`--stop-time TIME`"), ("configuration.md", 'Default: `"200ms"`'),
                           ("metrics.md", "`holdfast_holds` | gauge"),
                           ("methods.md", "`BreakResponse` | admin | `/v1/locks/break` |"),
                           ("methods.md", "`DescribeSessionResponse` | reader"),
                           ("methods.md", "`CheckRunResponse` | user"),
                           ("methods.md", "`HOLDFAST.RENEW name lease_id [NAMESPACE ns]`"),
                           ("routes.md", "`/v1/locks/describe` | GET, POST | reader"),
                           ("routes.md", "`/v1/backup` | POST | admin"),
                           ("error-codes.md", "`RESOURCE_EXHAUSTED` | 429 | `OVERLOADED` | `OVERLOADED` | 69"),
                           ("error-codes.md", "`CORRUPT` | `INTERNAL` | 500 | `INTERNAL` | `INTERNAL` | 65"),
                           ("error-codes.md", "`QUEUE_FULL` | The resource's queue"),
                           ("policies.md", "512 MiB | 64 KiB to 16 GiB"),
                           ("policies.md", "7 days | 100 ms to 365 days"),
                           ("alert-rules.md", "Holdfast at `INSTANCE` is not responding.")):
            with self.subTest(name, fact=fact):
                page = self.current_copy() / name
                current = page.read_text("utf-8") + "Written by hand.\n"
                stale = current.replace(fact, "STALE")
                page.write_text(stale, "utf-8")
                code, output = self.generate("--check", f"--pages={page.parent}")
                self.assertEqual(1, code, output)
                self.assertRegex(output, rf"(?m)^\+.*{re.escape(fact)}")
                self.assertIn("./dev docs", output)
                self.assertEqual(stale, page.read_text("utf-8"))
                self.assertEqual(0, self.generate(f"--pages={page.parent}")[0])
                self.assertEqual(current, page.read_text("utf-8"))

    def test_a_part_that_is_not_marked_is_an_error(self) -> None:
        page = self.current_copy() / "metrics.md"
        page.write_text(page.read_text("utf-8").replace("<!-- generated: guard -->", ""), "utf-8")
        code, output = self.generate("--check", f"--pages={page.parent}")
        self.assertEqual(2, code, output)
        self.assertIn("metrics.md", output)


class Sources(unittest.TestCase):
    """Code that the generator no longer understands must stop it, and must not leave a page incomplete."""

    def assert_fails(self, page: str, old: str, new: str) -> None:
        read = sources.read
        with mock.patch.object(sources, "read", lambda pattern: read(pattern).replace(old, new)), \
                self.assertRaises(programs.GeneratorError):
            generate_docs.PAGES[page](None)

    def test_a_method_without_a_role(self) -> None:
        self.assert_fails("methods.md", '"Break", Access::kAdmin', '"Break", kRole')

    def test_a_route_that_the_openapi_file_lacks(self) -> None:
        self.assert_fails("routes.md", '"/v1/backup"', '"/v1/copy"')

    def test_an_error_code_without_a_status(self) -> None:
        self.assert_fails("error-codes.md", "case ErrorCode::kBusy:", "")

    def test_a_policy_with_an_unknown_constant(self) -> None:
        self.assert_fails("policies.md", "Seconds(3600)", "Hours(1)")


class Markup(unittest.TestCase):
    def test_a_long_cell_moves_below_the_table(self) -> None:
        rest = "It has - many # words. " * 20 + "End."
        text = markup.table(["Name", "Meaning"], [["`a`", f"Short. {rest}"], ["`b`", "x " * 100], ["`c`", "a|b"]])
        grid, _, notes = text.partition("\n\n")
        self.assertEqual(["| `a` | Short. See the note below. |", "| `b` | See the note below. |", r"| `c` | a\|b |"],
                         grid.splitlines()[2:])
        self.assertIn(f"- `a`: {rest}", " ".join(notes.split()))
        for line in notes.splitlines():
            self.assertLessEqual(len(line), markup.LINE_LIMIT)
            self.assertRegex(line, r"^(- `|  \w)")

    def test_plain_text_is_escaped_and_names_are_code(self) -> None:
        self.assertEqual(r"Set `--ttl` or `tls.cert` to \<N> \* 2, as `a <b>` does.",
                         markup.sentence("Set --ttl or tls.cert to <N> * 2, as `a <b>` does"))


if __name__ == "__main__":
    harness.main()
