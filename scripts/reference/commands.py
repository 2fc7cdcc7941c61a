"""Generates the parts of cli-flags.md from `--help` of every command."""

from collections.abc import Iterator

from reference import help_text, markup
from reference.help_text import Command, Option
from reference.programs import GeneratorError, Programs

# holdfast-bench is reached as `holdfast bench`.
PROGRAMS = ("holdfast", "holdfast-orders", "holdfast-dynamodb")
# Groups of options that many commands share: the heading on the page, and the command, first option and last option
# that define the group. A command that has a whole group links to it instead of repeating it.
SHARED = {
    "Output options": ("holdfast doctor", "--output", "--output"),
    "Connection options": ("holdfast doctor", "--endpoints", "--timeout"),
    "Order client options": ("holdfast-orders list", "--server", "--key"),
    "Order store options": ("holdfast-orders list", "--config", "--store-timeout"),
    "Reconciler options": ("holdfast-orders list", "--reconcile-after", "--shards"),
}


def options_between(command: Command, first: str, last: str) -> list[Option]:
    names = [option.name for option in command.options]
    if first not in names or last not in names:
        raise GeneratorError(f"`{command.name}` must have {first} and {last}, or SHARED must change")
    return command.options[names.index(first):names.index(last) + 1]


def describe_option(option: Option) -> str:
    spelling = ", ".join(option.names)
    if option.value and option.name.startswith("-"):
        spelling += f" {option.value}"
    text = f"`{spelling}`{' (required)' if option.required else ''}: {markup.sentence(option.help)}"
    if option.repeats and option.name.startswith("-") and "repeat" not in option.help:
        text += " Can be repeated."
    return text + (f" Environment variable: `{option.variable}`." if option.variable else "")


def describe_command(command: Command, shared: dict[str, list[Option]]) -> Iterator[str]:
    """Yields the paragraphs about one command."""
    yield markup.paragraph(markup.sentence(command.purpose))
    yield f"```text\n{command.usage}\n```"
    groups = [title for title, options in shared.items() if set(options) <= set(command.options)]
    own = [option for option in command.options
           if option.name != "--help" and not any(option in shared[title] for title in groups)]
    if own:
        yield markup.bullets(map(describe_option, own))
    if groups:
        yield markup.paragraph(f"Common options: {', '.join(markup.link(title.lower(), title) for title in groups)}.")
    chapters = [f"{heading}: " + ", ".join(markup.link(f"`{name.split()[-1]}`", name) for name in names)
                for heading, names in command.chapters.items()]
    if chapters:
        yield markup.paragraph(chapters[0]) if len(chapters) == 1 else "Commands:\n\n" + markup.bullets(chapters)
    if command.examples:
        yield "Example:\n\n```text\n" + "\n".join(command.examples) + "\n```"
    if command.exit_codes:
        heading = f"Exit codes of {command.name.split()[0]}"
        yield f"{markup.link('Exit codes', heading)}: {', '.join(map(str, command.exit_codes))}."
    if command.notes:
        yield markup.paragraph(markup.sentence(" ".join(command.notes)))


def describe_program(commands: list[Command], shared: dict[str, list[Option]]) -> Iterator[str]:
    program, *subcommands = commands
    yield from describe_command(program, shared)
    meanings = sorted({pair for command in commands for pair in command.exit_codes.items()})
    yield f"### Exit codes of {program.name}"
    yield markup.table(["Code", "Meaning"],
                       ([str(code), markup.sentence(text[0].upper() + text[1:])] for code, text in meanings))
    for command in subcommands:
        yield f"### {command.name}"
        yield from describe_command(command, shared)


def generate(programs: Programs) -> dict[str, str]:
    trees = {name: list(help_text.walk(programs, name)) for name in PROGRAMS}
    by_name = {command.name: command for commands in trees.values() for command in commands}
    shared = {title: options_between(by_name[name], first, last) for title, (name, first, last) in SHARED.items()}
    parts = {title.lower(): markup.bullets(map(describe_option, options)) for title, options in shared.items()}
    return parts | {name: "\n\n".join(describe_program(commands, shared)) for name, commands in trees.items()}
