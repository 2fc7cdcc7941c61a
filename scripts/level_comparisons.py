"""Finds comparisons of feature levels that would give the program a second behaviour.

scripts/check_structure.py reports them. The effect of a command may depend on the level only through
src/service/core/old_rules.h, so that each such dependency has a name and a recorded log.
"""

import re
from collections.abc import Iterator

OPERATOR = r" (?:[<>]=?|[=!]=)\s+"
OPERAND = r"[\w:.*>()-]*"
# In the core, everything that is called a level is a feature level.
ANY_LEVEL = r"\w*[lL]evel\w*(?:\([^()]*\))?"
# Elsewhere it is the level of a log or a peer, or the constant of a level that an earlier release introduced.
FEATURE_LEVEL = r"(?:\bfeature_level\b(?:\(\))?|\bcore::(?:\w+::)?k\w+Level\b)"

CORE = "src/service/core/"
# These files of the core have the old rules, or only encode and validate messages and snapshots.
CORE_FILES = re.compile(r"(?:^|/)(?:old_rules\.h|fields\.h|\w*snapshot\.cc|messages\.(?:h|cc)|policy\.(?:h|cc))$")
# So do these functions. The others are the gate, the rise itself, and the list of the parts that a state has.
CORE_FUNCTIONS = re.compile(
    r"\b(?:Save|Load|Stores\w+|Machine::Admit|static_assert)\(|^FeatureLevelSet Machine::Run\(|^struct Parts\b")
# These folders encode logs and snapshots, raise the level, or report on that.
OTHER_FILES = re.compile(
    r"^src/(?:service/(?:codec|engine|replication)/|service/api/alarms\.cc|service/server/backup_schedule\.cc|tools/)")

IN_CORE = "a comparison of feature levels: add a rule to service/core/old_rules.h"
ELSEWHERE = "a comparison of feature levels: only the core's gate and its old rules may depend on one"


def comparisons(level: str, code: str) -> Iterator[int]:
    return (match.start() for match in re.finditer(rf"{level}{OPERATOR}|{OPERATOR}{OPERAND}{level}", code))


def is_in_allowed_function(code: str, offset: int) -> bool:
    """Looks at the declaration that begins in the first column, and at the line itself for a method of a class."""
    lines = code[:offset].split("\n")
    declaration = next((line for line in reversed(lines) if re.match(r"\w", line)), "")
    return bool(CORE_FUNCTIONS.search(declaration) or re.match(r"\s*bool Stores\w+\(", lines[-1]))


def find(path: str, code: str) -> list[tuple[int, str]]:
    """Returns the offset and the message of each finding. `code` has no comments or strings, and is no test."""
    if path.startswith(CORE):
        if CORE_FILES.search(path):
            return []
        return [(at, IN_CORE) for at in comparisons(ANY_LEVEL, code) if not is_in_allowed_function(code, at)]
    if path.startswith("src/") and not OTHER_FILES.match(path):
        return [(at, ELSEWHERE) for at in comparisons(FEATURE_LEVEL, code)]
    return []
