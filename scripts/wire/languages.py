"""Writes the wire types as Python, TypeScript and Go source code."""

from typing import NamedTuple

from .model import NOTICE, Enum, Field, Message


class Scalar(NamedTuple):
    python: str
    typescript: str
    go: str


SCALARS = {
    "string": Scalar("str", "string", "string"),
    "bool": Scalar("bool", "boolean", "bool"),
    "int32": Scalar("int", "number", "int32"),
    "uint32": Scalar("int", "number", "uint32"),
    "uint64": Scalar("str", "string", "uint64"),
    "integer": Scalar("int", "number", "int64"),
    "double": Scalar("float", "number", "float64"),
    "duration": Scalar("str", "string", "Duration"),
    "timestamp": Scalar("str", "string", "time.Time"),
}
GO_INITIALISMS = {"id", "ttl", "fp"}
SUMMARY = "The JSON bodies of the HTTP API. 64-bit integers, durations and timestamps are strings."


def spellings(field: Field) -> Scalar:
    """Returns the type of one value of the field in each language."""
    return Scalar(field.type, field.type, field.type) if field.type[0].isupper() else SCALARS[field.type]


def python_type(field: Field) -> str:
    return {"single": "{}", "list": "list[{}]", "map": "dict[str, {}]"}[field.shape].format(spellings(field).python)


def python_definition(definition: Message | Enum) -> str:
    name = definition.name
    if isinstance(definition, Enum):
        return f"{name} = Literal[\n" + "".join(f'    "{value}",\n' for value in definition.values) + "]\n"
    if all(field.name.isidentifier() for field in definition.fields):
        members = "".join(f"    {field.name}: {python_type(field)}\n" for field in definition.fields)
        return f"class {name}(TypedDict, total=False):\n" + (members or "    pass\n")
    members = "".join(f'    "{field.name}": {python_type(field)},\n' for field in definition.fields)
    return f'{name} = TypedDict("{name}", {{\n{members}}}, total=False)\n'


def python_source(types: list[Message | Enum]) -> str:
    header = f'# {NOTICE}\n"""{SUMMARY}"""\n\nfrom typing import Literal, TypedDict\n'
    return "\n\n".join([header, *map(python_definition, types)])


def typescript_member(field: Field) -> str:
    name = field.name if field.name.isidentifier() else f'"{field.name}"'
    shape = {"single": "{}", "list": "{}[]", "map": "Record<string, {}>"}[field.shape]
    return f"  {name}?: {shape.format(spellings(field).typescript)};\n"


def typescript_definition(definition: Message | Enum) -> str:
    if isinstance(definition, Enum):
        return f"export type {definition.name} =" + "".join(f'\n  | "{value}"' for value in definition.values) + ";\n"
    return f"export interface {definition.name} {{\n" + "".join(map(typescript_member, definition.fields)) + "}\n"


def typescript_source(types: list[Message | Enum]) -> str:
    return "\n".join([f"// {NOTICE}\n// {SUMMARY}\n", *map(typescript_definition, types)])


def go_name(name: str) -> str:
    words = name.lower().replace("-", "_").split("_")
    return "".join(word.upper() if word in GO_INITIALISMS else word.capitalize() for word in words)


def go_block(rows: list[tuple[str, str, str]]) -> str:
    """Aligns three columns as gofmt does."""
    first, second = (max((len(row[column]) for row in rows), default=0) for column in (0, 1))
    return "".join(f"\t{row[0]:{first}} {row[1]:{second}} {row[2]}\n" for row in rows)


def go_member(field: Field, messages: set[str]) -> tuple[str, str, str]:
    kind = spellings(field).go
    if field.type in messages or field.type == "timestamp" or field.has_presence:
        kind = "*" + kind
    if field.type == "uint64" and field.shape != "single":
        raise ValueError(f"encoding/json cannot read the 64-bit integers of the {field.shape} {field.name}")
    options = ",omitempty,string" if field.type == "uint64" else ",omitempty"
    prefix = {"single": "", "list": "[]", "map": "map[string]"}[field.shape]
    return go_name(field.name), prefix + kind, f'`json:"{field.name}{options}"`'


def go_definition(definition: Message | Enum, messages: set[str]) -> str:
    name = definition.name
    if isinstance(definition, Message):
        return f"type {name} struct {{\n{go_block([go_member(field, messages) for field in definition.fields])}}}\n"
    rows = [(name + ("Unspecified" if value.endswith("_UNSPECIFIED") else go_name(value)), name, f'= "{value}"')
            for value in definition.values]
    return f"type {name} string\n\nconst (\n{go_block(rows)})\n"


def go_source(types: list[Message | Enum]) -> str:
    messages = {definition.name for definition in types if isinstance(definition, Message)}
    header = f'// {NOTICE}\n\n// Package wire defines the JSON bodies of the HTTP API.\npackage wire\n\nimport "time"\n'
    return "\n".join([header, *(go_definition(definition, messages) for definition in types)])
