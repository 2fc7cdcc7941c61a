"""Generates the parts of configuration.md from the settings tables of the server and the order service."""

import dataclasses
import json
import pathlib
import re
import tempfile

from reference import help_text, markup
from reference.programs import GeneratorError, Programs

# Each flag of the server gets a value of its own, and the printed configuration shows which setting received it.
SERVER_FLAGS = {
    "--data-dir": "data", "--listen": "127.0.0.1:1", "--resp": "127.0.0.1:2", "--http": "127.0.0.1:3",
    "--etcd": "127.0.0.1:4", "--node": "node", "--node-listen": "127.0.0.1:5", "--zone": "zone", "--region": "region",
    "--global": "127.0.0.1:6", "--audit-log": "audit", "--log-level": "debug",
}
# These flags can only turn a setting on, so each is tried by itself. One of them needs a certificate.
SERVER_SWITCHES = {"--insecure", "--resp-tls"}
CERTIFICATE = ("--set=tls.cert=cert", "--set=tls.key=key")
NOT_SETTINGS = {"--help", "--output", "--config", "--set", "--print-config", "--check-config"}
PRINTED = re.compile(r"^\[(?P<table>\w+)\]$|(?P<comment>(?:^# .*\n)+)(?P<key>\w+) = (?P<value>.*)$", re.M)
USAGE_ERROR = 64


@dataclasses.dataclass
class Setting:
    key: str
    help: str
    allowed: str  # The range as the program words it, or empty if any text is allowed.
    default: str  # Markdown, or empty.
    flag: str = ""


def describe_type(allowed: str) -> str:
    if allowed == "true or false":
        return "boolean"
    if bounds := re.fullmatch(r"(\w+) \.\. (\w+)", allowed):
        kind = "integer" if bounds[2].isdigit() else "size" if bounds[2].endswith("B") else "duration"
        return f"{kind} from {bounds[1]} to {bounds[2]}"
    return f"string ({allowed})" if allowed else "string"


def describe(setting: Setting) -> str:
    facts = [f"Type: {describe_type(setting.allowed)}.", f"Default: {setting.default or 'none'}."]
    if setting.flag:
        facts.append(f"Flag: `{setting.flag}`.")
    return (markup.bullets([f"**`{setting.key}`**: {markup.sentence(setting.help)}"]) + "\n" +
            markup.paragraph(" ".join(facts), "  - ", "    "))


def printed_settings(programs: Programs, *flags: str) -> list[Setting]:
    """Returns the settings that `--print-config` shows. Their `default` is the printed value."""
    settings, prefix = [], ""
    for found in PRINTED.finditer(programs.run("holdfast", "server", "--print-config", *flags)):
        if found["table"]:
            prefix = found["table"] + "."
            continue
        comment = " ".join(line.removeprefix("# ") for line in found["comment"].splitlines())
        meaning, _, allowed = comment.partition(" Allowed values: ")
        value = "" if found["value"] == '""' else f"`{found['value']}`"
        settings.append(Setting(prefix + found["key"], meaning, allowed.removesuffix("."), value))
    return settings


def server_settings(programs: Programs) -> list[Setting]:
    flags = {option.name for option in help_text.read(programs, "holdfast server").options} - NOT_SETTINGS
    if differing := flags ^ (SERVER_FLAGS.keys() | SERVER_SWITCHES):
        raise GeneratorError(f"SERVER_FLAGS with SERVER_SWITCHES and `holdfast server --help` differ in {differing}")
    flag_of = {value: flag for flag, value in SERVER_FLAGS.items()}
    settings = printed_settings(programs)
    changed = printed_settings(programs, *(f"{flag}={value}" for flag, value in SERVER_FLAGS.items()))
    for setting, other in zip(settings, changed, strict=True):
        if setting.default != other.default:
            setting.flag = flag_of[other.default.strip('`"')]
    for switch in SERVER_SWITCHES:
        for setting, other in zip(settings, printed_settings(programs, switch, *CERTIFICATE), strict=True):
            if (setting.default, other.default) == ("`false`", "`true`"):
                setting.flag = switch
    return [setting for setting in settings if not setting.help.startswith(help_text.RETIRED)]


def allowed_order_values(programs: Programs, key: str, file: pathlib.Path) -> str:
    """Reads the range from the error about a wrong value. An unknown key, which is read last, prevents a start."""
    file.write_text(f'{key} = "?"\nzzz = 0\n', "utf-8")
    output = programs.run("holdfast-orders", "serve", "--config", str(file), "-o", "json", exit_code=USAGE_ERROR)
    error = json.loads(output)["error"]
    return "" if error["field"] == "zzz" else str(error["limit"])


def split_default(text: str) -> tuple[str, str]:
    """Splits the help of a flag into its meaning and its default, which is in parentheses at the end."""
    found = re.fullmatch(r"(.*) \((?:default: )?([^()]*)\)", text)
    return (found[1], found[2]) if found else (text, "")


def order_settings(programs: Programs) -> list[Setting]:
    """The order service cannot print its configuration, but `serve` has a flag for each setting."""
    settings = []
    with tempfile.TemporaryDirectory(prefix="holdfast-docs-") as folder:
        for option in help_text.read(programs, "holdfast-orders serve").options:
            if option.name in NOT_SETTINGS:
                continue
            key = option.name.removeprefix("--").replace("-", "_")
            meaning, default = split_default(option.help)
            default = default if option.value else "false"
            default = f"`{default}`" if default and " " not in default else default
            allowed = allowed_order_values(programs, key, pathlib.Path(folder, "probe.toml"))
            settings.append(Setting(key, meaning, allowed, default, option.name))
    return settings


def generate(programs: Programs) -> dict[str, str]:
    parts = {"orders": order_settings(programs)}
    for setting in server_settings(programs):
        table = setting.key.rpartition(".")[0]
        parts.setdefault(f"server [{table}]" if table else "server", []).append(setting)
    return {name: "\n".join(map(describe, settings)) for name, settings in parts.items()}
