"""Generates the table of policies.md from the table of policy fields in the C++ source."""

import math
import re

from reference import markup, sources
from reference.programs import GeneratorError

FIELDS = "src/common/base/policy_fields.h"
# A row has the type, the name, the default, the lowest and the highest value, the feature level and the help text.
ROW = rf"^  (?:TIME|VALUE)\(([\w:]+), (\w+), ([^,]+), ([^,]+), ([^,]+), \d+,((?:[\s\\]*{sources.STRING})+)\)"
# The units in which values are shown, the largest first. Durations count in milliseconds.
TIME_UNITS = {"day": 86_400_000, "h": 3_600_000, "min": 60_000, "s": 1000, "ms": 1}
BYTE_UNITS = {"GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10, "bytes": 1}


def evaluate(expression: str) -> int:
    """Returns the value of a constant of the table, such as `30 * kPolicyDay` or `512ULL << 20U`."""
    if " * " in expression:
        return math.prod(map(evaluate, expression.split(" * ")))
    if shift := re.fullmatch(r"(.+) << (.+)", expression):
        return evaluate(shift[1]) << evaluate(shift[2])
    if duration := re.fullmatch(r"(Seconds|Millis)\((.+)\)", expression):
        return evaluate(duration[2]) * (1000 if duration[1] == "Seconds" else 1)
    if number := re.fullmatch(r"([\d']+)U?L*", expression):
        return int(number[1].replace("'", ""))
    if re.fullmatch(r"k\w+", expression):
        return evaluate(sources.find_all(rf" {expression} = ([^;]+);", FIELDS)[0])
    raise GeneratorError(f"cannot evaluate `{expression}` in {FIELDS}")


def show(kind: str, name: str, expression: str) -> str:
    if kind == "bool":
        return f"`{expression}`"
    value = evaluate(expression)
    units = TIME_UNITS if kind == "Duration" else BYTE_UNITS if "bytes" in name else {}
    for unit, size in units.items():
        if value >= size and value % size == 0:
            return f"{value // size} {unit}{'s' if unit == 'day' and value > size else ''}"
    return f"{value:,}"


def describe_protection() -> list[str]:
    """The protection is the only policy that is not in the table."""
    default = sources.find_all(r"protection = Guarantee::k(\w+);", "src/service/core/namespaces/policy.h")[0]
    values = sources.proto_enum("Guarantee")
    return ["`protection`", f"`{default.upper()}`", ", ".join(f"`{value}`" for value in values),
            " ".join(f"`{value}`: {sources.sentence(comment)}" for value, comment in values.items())]


def generate() -> dict[str, str]:
    fields = sources.find_all(ROW, FIELDS)
    if len(fields) != len(sources.find_all(r"^  (?:TIME|VALUE)\(", FIELDS)):
        raise GeneratorError(f"cannot parse a row of {FIELDS}")
    rows = [describe_protection()]
    for kind, name, *values, help_text in fields:
        default, low, high = (show(kind, name, value) for value in values)
        rows.append([f"`{name}`", default, f"{low}, {high}" if kind == "bool" else f"{low} to {high}",
                     sources.sentence(sources.string_value(help_text))])
    return {"policies": markup.table(["Policy", "Default", "Range", "Description"], rows)}
