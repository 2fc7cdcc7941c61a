"""Parses the `--help` output that src/common/cmdline/command_line.cc formats."""

import dataclasses
import re
import textwrap
from collections.abc import Iterator

from reference.programs import GeneratorError, Programs

# A heading with its indented rows, or else a line of a note.
BLOCK = re.compile(r"^(?P<heading>\S.*):\n(?P<rows>(?:  .*\n)+)|^(?P<note>\S.*)$", re.M)
# A name, and a help text that may begin on the next line and continue on further ones.
ROW = re.compile(r"^  (\S+(?: \S+)*)((?:  .*)?(?:\n   .*)*)", re.M)
OPTION = re.compile(r"(?P<names>\S+)(?: (?!REQUIRED)(?P<value>[^ (.]\S*))?(?P<repeats> \.\.\.)?"
                    r"(?P<required> REQUIRED)?(?: \(Env:(?P<variable>\w+)\))?")
# An option or a setting with this description is accepted only for existing scripts, and is not documented.
RETIRED = "Has no effect"


@dataclasses.dataclass(frozen=True)
class Option:
    """An option, or a positional argument if its name has no dash."""

    names: tuple[str, ...]
    value: str  # The placeholder of its value, such as TIME. It is empty for a switch.
    help: str
    repeats: bool
    required: bool
    variable: str  # The environment variable that sets it, or empty.

    @property
    def name(self) -> str:
        return next((name for name in self.names if name.startswith("--")), self.names[0])


@dataclasses.dataclass
class Command:
    name: str  # With the program, as in "holdfast session open".
    purpose: str
    usage: str
    options: list[Option] = dataclasses.field(default_factory=list)
    chapters: dict[str, list[str]] = dataclasses.field(default_factory=dict)  # Its subcommands, by heading.
    examples: list[str] = dataclasses.field(default_factory=list)
    exit_codes: dict[int, str] = dataclasses.field(default_factory=dict)
    notes: list[str] = dataclasses.field(default_factory=list)


def parse_option(left: str, help_text: str) -> Option:
    found = OPTION.fullmatch(left)
    if found is None:
        raise GeneratorError(f"cannot parse the option `{left}`")
    return Option(tuple(found["names"].split(",")), found["value"] or "", help_text, bool(found["repeats"]),
                  bool(found["required"]), found["variable"] or "")


def parse(name: str, text: str) -> Command:
    purpose, found, rest = text.partition("\nUsage: ")
    if not found:
        raise GeneratorError(f"`{name} --help` has no usage line")
    usage, _, body = rest.partition("\n")
    command = Command(name, " ".join(purpose.split()), usage)
    for block in BLOCK.finditer(body + "\n"):
        if block["note"]:
            command.notes.append(block["note"])
            continue
        rows = [(left, " ".join(right.split())) for left, right in ROW.findall(block["rows"])]
        if block["heading"] == "Exit codes":
            command.exit_codes = {int(code): meaning for code, meaning in
                                  (f"{left} {right}".strip().split(" ", 1) for left, right in rows)}
        elif block["heading"] == "Positionals" or rows[0][0].startswith("-"):
            command.options += [parse_option(left, right) for left, right in rows if right != RETIRED]
        elif usage.endswith("SUBCOMMAND") and all(" " not in left for left, _ in rows):
            command.chapters[block["heading"]] = [f"{name} {left}" for left, _ in rows]
        else:
            command.examples.append(textwrap.dedent(block["rows"]).rstrip())
    return command


def read(programs: Programs, name: str) -> Command:
    return parse(name, programs.run(*name.split(), "--help"))


def walk(programs: Programs, name: str) -> Iterator[Command]:
    """Yields a command and all commands below it, in the order of the help."""
    command = read(programs, name)
    yield command
    for names in command.chapters.values():
        for below in names:
            yield from walk(programs, below)
