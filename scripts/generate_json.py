#!/usr/bin/env python3
"""Generates the C++ code that reads the API's requests from JSON and writes its responses as JSON.

The build runs this script. A request becomes a table of setters for src/service/api/json/read.cc, and a
response becomes a function that calls write.h. A field of a type that those files do not support stops the build.
"""

import argparse
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from proto_reader import Descriptor, all_of, one_of, read_descriptor_set

ROOT = Path(__file__).resolve().parent.parent
PACKAGE = "holdfast.v1"
WELL_KNOWN_TYPES = {"google.protobuf.Duration": "duration", "google.protobuf.Timestamp": "timestamp"}
# protoc appends an underscore to the accessors of a field that is named like a C++ keyword.
KEYWORDS = {"namespace"}
# The reader records the oneofs of a message in one 64-bit word.
ONEOFS_MAX = 64
INTEGERS = {"int32": "std::int32_t", "int64": "std::int64_t", "sint64": "std::int64_t",
            "uint32": "std::uint32_t", "uint64": "std::uint64_t", "bool": "bool"}
# The statement that writes a value of each type.
WRITERS = {
    "bool": "out.Bool({value})",
    "int32": "out.Integer({value})",
    "uint32": "out.Unsigned({value})",
    "int64": "WriteJsonInt64(out, {value})",
    "sint64": "WriteJsonInt64(out, {value})",
    "uint64": "WriteJsonUint64(out, {value})",
    "double": "WriteJsonDouble(out, {value})",
    "string": "WriteJsonString(out, {value})",
    "enum": "WriteJsonEnum(out, {value}, k{type}Values)",
    "duration": "WriteJsonDuration(out, {value})",
    "timestamp": "WriteJsonTimestamp(out, {value})",
    "message": "Write(out, {value})",
}
PUBLIC_DEFINITIONS = """\
template <typename Request>
Status JsonToMessage(std::string_view text, Request& request) { return ReadRequest(text, SchemaOf(request), request); }
template <typename Response>
std::string MessageToJson(const Response& response) {
  json::JsonWriter out = ResponseWriter();
  Write(out, response);
  return out.Take();
}
std::span<const MessageSchema* const> RequestSchemas() { return kRequestSchemas; }
std::span<const ResponsePrinter> ResponsePrinters() { return kResponsePrinters; }"""


@dataclass(frozen=True)
class Field:
    name: str
    camel_case_name: str
    number: int
    # A scalar type of protobuf, "enum", "message", "duration" or "timestamp". A map is a repeated message.
    kind: str
    # The full name of the type, unless it is a scalar one.
    type_name: str
    repeated: bool
    # The position and name of the oneof, if any. protoc gives each `optional` field a oneof of its own.
    oneof: tuple[int, str] | None

    @property
    def accessor(self) -> str:
        return self.name + "_" if self.name in KEYWORDS else self.name


def read_field(field: Descriptor, message: Descriptor) -> Field:
    type_name = one_of(field, "type_name").removeprefix(".")
    kind = WELL_KNOWN_TYPES.get(type_name) or one_of(field, "type").removeprefix("TYPE_").lower()
    index = one_of(field, "oneof_index")
    oneof = (int(index), one_of(all_of(message, "oneof_decl")[int(index)], "name")) if index else None
    return Field(one_of(field, "name"), one_of(field, "json_name"), int(one_of(field, "number")), kind, type_name,
                 one_of(field, "label") == "LABEL_REPEATED", oneof)


class Schema:
    """The types of the package by their full names, and the requests and responses of its methods."""

    def __init__(self, descriptors: Descriptor) -> None:
        self.messages: dict[str, list[Field]] = {}
        self.enums: dict[str, list[tuple[str, str]]] = {}
        # The value field of each type that protoc has created for the entries of a map with string keys.
        self.map_values: dict[str, Field] = {}
        self.headers: list[str] = []
        methods: list[Descriptor] = []
        for file in all_of(descriptors, "file"):
            if one_of(file, "package") == PACKAGE:
                self._read_types(PACKAGE, all_of(file, "message_type"), all_of(file, "enum_type"))
                self.headers.append(one_of(file, "name").removesuffix(".proto") + ".pb.h")
                methods += [method for service in all_of(file, "service") for method in all_of(service, "method")]
        # HTTP has no streams of requests.
        methods = [method for method in methods if one_of(method, "client_streaming") != "true"]
        self.requests = sorted({one_of(method, "input_type").removeprefix(".") for method in methods})
        self.responses = sorted({one_of(method, "output_type").removeprefix(".") for method in methods})
        # HTTP sends a backup as a plain file.
        self.responses.remove(f"{PACKAGE}.BackupChunk")

    def reachable_from(self, names: Iterable[str]) -> list[str]:
        """Returns the named types and all types of the package that they use. Each follows those that it uses."""
        found: dict[str, None] = {}
        for name in names:
            used = (self.map_values.get(field.type_name, field) for field in self.messages.get(name, []))
            inner = self.reachable_from(field.type_name for field in used if field.kind in ("enum", "message"))
            found.update(dict.fromkeys([*inner, name]))
        return list(found)

    def _read_types(self, scope: str, messages: list[Descriptor], enums: list[Descriptor]) -> None:
        for enum in enums:
            self.enums[f"{scope}.{one_of(enum, 'name')}"] = [
                (one_of(value, "name"), one_of(value, "number")) for value in all_of(enum, "value")]
        for message in messages:
            name = f"{scope}.{one_of(message, 'name')}"
            fields = [read_field(field, message) for field in all_of(message, "field")]
            if one_of(one_of(message, "options", []), "map_entry") != "true":
                self.messages[name] = fields
                self._read_types(name, all_of(message, "nested_type"), all_of(message, "enum_type"))
            elif fields[0].kind == "string":
                self.map_values[name] = fields[1]
            else:
                raise ValueError(f"the keys of {name} are not strings")


def class_of(full_name: str) -> str:
    """Turns holdfast.v1.RenewResponse.Renewed into RenewResponse_Renewed."""
    return full_name.removeprefix(PACKAGE + ".").replace(".", "_")


def enum_table(name: str, values: list[tuple[str, str]]) -> Iterator[str]:
    yield f"constexpr EnumValue k{class_of(name)}Values[] = {{"
    yield from (f'    {{"{value}", {number}}},' for value, number in values)
    yield "};"


def field_access(schema: Schema, owner: str, field: Field) -> str:
    """Returns the members of a FieldSchema that store a value."""
    parent = f"static_cast<v1::{class_of(owner)}&>(parent)"
    setter = ".set = [](Message& parent, const FieldValue& value) {{ {}; }}"
    pointer = f"{parent}.{'add' if field.repeated else 'mutable'}_{field.accessor}()"
    store = f"{parent}.{'add' if field.repeated else 'set'}_{field.accessor}"
    opener = f".open = [](Message& parent) -> Message* {{ return {pointer}; }}"
    if field.type_name in schema.map_values:
        if schema.map_values[field.type_name].kind == "string":
            return setter.format(f"(*{parent}.mutable_{field.accessor}())[std::string(value.key)] = value.text")
    elif field.kind == "message":
        return f".message = &k{class_of(field.type_name)}Schema, {opener}"
    elif field.kind == "duration" and not field.repeated:
        return opener
    elif field.kind == "string":
        return setter.format(f"{pointer}->assign(value.text)")
    elif field.kind == "enum":
        enum = class_of(field.type_name)
        return f".values = k{enum}Values, " + setter.format(f"{store}(static_cast<v1::{enum}>(value.number))")
    elif field.kind in INTEGERS:
        return setter.format(f"{store}(static_cast<{INTEGERS[field.kind]}>(value.number))")
    raise ValueError(f"src/service/api/json/read.cc cannot read the type of {owner}.{field.name}")


def field_row(schema: Schema, owner: str, field: Field) -> str:
    kind = "StringMap" if field.type_name in schema.map_values else field.kind.capitalize()
    members = [f'.name = "{field.name}"', f'.camel_case_name = "{field.camel_case_name}"',
               f".type = FieldType::k{kind}"]
    if field.type_name:
        members.append(f'.type_name = "{field.type_name}"')
    if field.repeated:
        members.append(".repeated = true")
    if field.oneof:
        if field.oneof[0] >= ONEOFS_MAX:
            raise ValueError(f"{owner} has more than {ONEOFS_MAX} oneofs and optional fields")
        members.append(f'.oneof = "{field.oneof[1]}", .oneof_index = {field.oneof[0]}')
    return f"    {{{', '.join(members)},\n     {field_access(schema, owner, field)}}},"


def message_table(schema: Schema, name: str) -> Iterator[str]:
    fields = "{}"
    if schema.messages[name]:
        fields = f"k{class_of(name)}Fields"
        yield f"constexpr FieldSchema {fields}[] = {{"
        yield from (field_row(schema, name, field) for field in schema.messages[name])
        yield "};"
    yield f'constexpr MessageSchema k{class_of(name)}Schema = {{"{name}", {fields}}};'


def in_output_order(fields: list[Field]) -> list[Field]:
    """Returns the fields in the order in which released servers write them."""
    def comes_last(field: Field) -> bool:
        is_optional_scalar = field.oneof is not None and field.kind != "message"
        return is_optional_scalar or (field.kind in WELL_KNOWN_TYPES.values() and not field.repeated)

    last = sorted(filter(comes_last, fields), key=lambda field: field.number)
    return [field for field in fields if not comes_last(field)] + last


def write_value(field: Field, value: str) -> str:
    if field.kind not in WRITERS:
        raise ValueError(f"src/service/api/json/write.h cannot write the type of the field {field.name}")
    return WRITERS[field.kind].format(value=value, type=class_of(field.type_name)) + ";"


def write_field(schema: Schema, field: Field) -> str:
    name, value = f'out.EscapedName("{field.name}");', f"message.{field.accessor}()"
    if field.type_name in schema.map_values:
        entry = "WriteJsonKey(out, entry.first); " + write_value(schema.map_values[field.type_name], "entry.second")
        return f"{name} out.BeginObject(); for (const auto& entry : {value}) {{ {entry} }} out.EndObject();"
    if field.repeated:
        item = write_value(field, "item")
        return f"{name} out.BeginArray(); for (const auto& item : {value}) {{ {item} }} out.EndArray();"
    if field.oneof or field.kind in ("message", *WELL_KNOWN_TYPES.values()):
        return f"if (message.has_{field.accessor}()) {{ {name} {write_value(field, value)} }}"
    return f"{name} {write_value(field, value)}"


def write_function(schema: Schema, name: str) -> Iterator[str]:
    yield f"void Write(json::JsonWriter& out, [[maybe_unused]] const v1::{class_of(name)}& message) {{"
    yield "  out.BeginObject();"
    yield from (f"  {write_field(schema, field)}" for field in in_output_order(schema.messages[name]))
    yield "  out.EndObject();"
    yield "}"


def private_definitions(schema: Schema) -> Iterator[str]:
    yield "using google::protobuf::Message;"
    for name in schema.reachable_from(schema.requests + schema.responses):
        if name in schema.enums:
            yield from enum_table(name, schema.enums[name])
    for name in schema.reachable_from(schema.requests):
        if name in schema.messages:
            yield from message_table(schema, name)
    for name in schema.reachable_from(schema.responses):
        if name in schema.messages:
            yield from write_function(schema, name)
    for name in map(class_of, schema.requests):
        yield f"const MessageSchema& SchemaOf(const v1::{name}&) {{ return k{name}Schema; }}"
    yield "template <typename Response>"
    yield "std::string Print(const Message& any) { return MessageToJson(static_cast<const Response&>(any)); }"
    yield "constexpr const MessageSchema* kRequestSchemas[] = {"
    yield from (f"    &k{class_of(name)}Schema," for name in schema.requests)
    yield "};"
    yield "constexpr ResponsePrinter kResponsePrinters[] = {"
    yield from (f'    {{"{name}", Print<v1::{class_of(name)}>}},' for name in schema.responses)
    yield "};"


def source_lines(schema: Schema) -> Iterator[str]:
    yield "// Code generated by scripts/generate_json.py from proto/. DO NOT EDIT."
    yield from (f'#include "{header}"' for header in schema.headers)
    yield from (f'#include "service/api/json/{name}.h"' for name in ("mapping", "read", "schema", "write"))
    yield "namespace holdfast::api {"
    yield "namespace {"
    yield from private_definitions(schema)
    yield "}  // namespace"
    yield PUBLIC_DEFINITIONS
    for name in map(class_of, schema.requests):
        yield f"template Status JsonToMessage(std::string_view, v1::{name}&);"
    for name in map(class_of, schema.responses):
        yield f"template std::string MessageToJson(const v1::{name}&);"
    yield "}  // namespace holdfast::api"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("output", type=Path, help="the C++ file to write")
    output: Path = parser.parse_args().output
    text = "".join(line + "\n" for line in source_lines(Schema(read_descriptor_set(str(ROOT)))))
    output.parent.mkdir(parents=True, exist_ok=True)
    output.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
