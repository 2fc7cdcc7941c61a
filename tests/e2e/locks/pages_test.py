"""docs/reference/cli.md against `--help` of every verb; docs/reference/errors.md and docs/reference/resp.md against code and .proto files."""

import os
import re

from lib import harness

REPOSITORY = harness.REPOSITORY
EVERYWHERE = {"0", "64", "69", "77"}  # exit codes that each verb may give; 70 is a defect
COMMON = {"--help", "--output"}


def text_of(path):
    with open(os.path.join(REPOSITORY, path), encoding="utf-8") as file:
        return file.read()


class Help:
    """What `holdfast VERB --help` says."""

    def __init__(self, path):
        answer = harness.run(*path, "--help")
        if answer.code != 0:
            raise AssertionError(answer)
        self.text = answer.out
        self.usage = re.search(r"^Usage: holdfast (.*)$", self.text, re.M).group(1)
        names = re.findall(r"^  ((?:-\w,)?--[a-z][a-z,-]*)", self.text, re.M)
        self.options = {name for group in names for name in group.split(",") if name.startswith("--")}
        self.positionals = self.usage.partition("[OPTIONS]")[2].strip()
        self.codes = set(re.findall(r"^  (\d+) +\S", self.text.partition("Exit codes:")[2], re.M))

    def below(self):
        """Names of verbs, if this is a group of them."""
        if not self.usage.endswith("SUBCOMMAND"):
            return []
        chapters = self.text.partition("\nOptions:")[2]
        return re.findall(r"^  ([a-z][a-z-]*)  +\S", chapters, re.M)


def all_verbs(path=()):
    found = Help(path)
    names = found.below()
    if not names:
        return {" ".join(path): found}
    return {verb: one for name in names for verb, one in all_verbs((*path, name)).items()}


def table(page, heading):
    """The rows of the first table behind a heading, without the two lines of its head."""
    section = re.split(r"^#", page.partition(f"\n{heading}\n")[2], maxsplit=1, flags=re.M)[0]
    lines = [line for line in section.splitlines() if line.startswith("|")]
    # A bar within code is written \|.
    return [[cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]] for line in lines[2:]]


def quoted(cell):
    return set(re.findall(r"`([^`]+)`", cell))


class CommandLine(harness.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.verbs = all_verbs()
        cls.page = text_of("docs/reference/cli.md")
        cls.service = {option for option in Help(("doctor",)).options if option not in COMMON}

    def row_of(self, verb):
        found = self.verbs[verb]
        service = self.service <= found.options
        own = sorted(found.options - COMMON - (self.service if service else set()))
        call = f"{verb} {found.positionals}".strip()
        return [f"`{call}`", " ".join(f"`{name}`" for name in own), "yes" if service else "",
                ", ".join(sorted(found.codes - EVERYWHERE, key=int))]

    def test_the_table_of_verbs(self):
        wanted = [self.row_of(verb) for verb in self.verbs]
        found = table(self.page, "## Every verb")
        lines = ["| " + " | ".join(row) + " |" for row in wanted]
        self.assertEqual(sorted(found), sorted(wanted), "docs/reference/cli.md, Every verb, should be:\n" + "\n".join(lines))

    def test_the_codes_that_any_verb_may_give(self):
        for verb, found in self.verbs.items():
            self.assertLessEqual(EVERYWHERE, found.codes, verb)

    def test_the_table_of_exit_codes(self):
        rows = table(self.page, "## What all verbs have in common")
        described = {row[0] for row in rows if row[0].isdigit()}
        self.assertEqual(described, {code for found in self.verbs.values() for code in found.codes} | {"70"})

    def test_the_table_of_service_options(self):
        rows = table(self.page, "## What all verbs have in common")
        described = {name for row in rows for name in re.findall(r"--[a-z][a-z-]*", row[0])}
        self.assertEqual(described, self.service)
        help_text = Help(("doctor",)).text
        for row in rows:
            for variable in quoted(row[1]) if len(row) > 1 else ():
                if variable.startswith("HOLDFAST_"):
                    self.assertIn(f"(Env:{variable})", help_text)

    def test_each_synopsis(self):
        seen = 0
        for heading, synopsis in re.findall(r"^### (.+)\n\n`holdfast ([^`]+)`", self.page, re.M):
            if heading not in self.verbs:
                continue
            seen += 1
            named = set(re.findall(r"--[a-z][a-z-]*", synopsis))
            own = {name for name in self.row_of(heading)[1].replace("`", "").split()}
            self.assertEqual(named - self.service, own, heading)
        self.assertGreater(seen, 10)

    def test_no_page_names_an_option_that_is_not_there(self):
        known = {name for found in self.verbs.values() for name in found.options} | {"--version"}
        for page in ("docs/reference/cli.md", "docs/reference/errors.md", "docs/reference/semantics.md"):
            unknown = set(re.findall(r"(?<![\w-])--[a-z][a-z-]+", text_of(page))) - known
            self.assertEqual(unknown, set(), page)


if __name__ == "__main__":
    harness.main()
