"""Writes the OpenAPI file of the lock, session, election and quota API."""

import json
import re
import textwrap
from typing import Any

from . import api_text
from .api_text import Route
from .model import NOTICE, Api, Enum, Field, Message

Node = dict[str, Any]

COLUMNS = 120
STRING: Node = {"type": "string"}
SCALARS: dict[str, Node] = {
    "string": STRING,
    "bool": {"type": "boolean"},
    "int32": {"type": "integer", "format": "int32"},
    "uint32": {"type": "integer", "format": "int64", "minimum": 0, "maximum": 2**32 - 1},
    "integer": {"type": "integer", "format": "int64"},
    "double": {"type": "number", "format": "double"},
    "timestamp": {"type": "string", "format": "date-time"},
}
# These scalar types get a schema of their own.
NAMED_SCALARS = {"uint64": "Uint64", "sint64": "Int64", "duration": "Duration"}
SCALAR_SCHEMAS = {
    "Uint64": {"description": "An unsigned 64-bit integer.", **STRING, "pattern": "^[0-9]+$", "examples": ["42"]},
    "Int64": {"description": "A signed 64-bit integer.", **STRING, "pattern": "^-?[0-9]+$", "examples": ["-42"]},
    "Duration": {"description": "A number of seconds.", **STRING, "pattern": r"^-?[0-9]+(\.[0-9]{1,9})?s$",
                 "examples": ["1.5s"]},
}
STREAM_EVENTS = {"Locks.Watch": ("started", "change", "gap"), "Elections.Observe": ("leader",)}

HEADERS = {
    "Holdfast-Leader": "The leader's address, if a standby forwarded a request other than a renewal. Calling the "
                       "leader saves a hop.",
    "Holdfast-Retry-Here": "The number of milliseconds after which to retry on the same connection. A node sends it if "
                           "the other nodes would give the same error.",
    "Holdfast-Home": "`DOMAIN@REGION`, which names the region that served a namespace of a domain.",
    "RateLimit-Policy": 'The limit, if it is known. `"rate";q=6;w=60, "burst";q=5;w=50` is a bucket that gains 6 '
                        "tokens in 60 seconds and holds 5. With several prices, each pool has one item of its name.",
    "RateLimit": 'The balance, if it is known. `"rate";r=0;t=10` means that no token remains, and that more arrive in '
                 "10 seconds.",
    "Holdfast-Uncounted": "The reason, such as `UNAVAILABLE`, if the request was admitted without being counted.",
    "Retry-After": "The number of seconds to wait before another attempt.",
    "WWW-Authenticate": "The authentication scheme, which is `Bearer`.",
    "Allow": "The methods of the path, if the status is 405.",
}
RETRY_HEADERS = ("Retry-After", "Holdfast-Retry-Here")
RATE_LIMIT_HEADERS = ("RateLimit-Policy", "RateLimit")
ADMISSION_HEADERS = (*RATE_LIMIT_HEADERS, "Holdfast-Uncounted")
POOL_OPTIONS = "`NAME;hash_key` gets a hash of the key, and `NAME;no_key` gets no key."
REFUSE = "The status of a refusal, by default 429. With `,503`, an outage or an unknown pool gets 503 instead."
# Each error has a status, a name, a description and its headers.
ERRORS = (
    ("400", "InvalidArgument", "The request is invalid. `field` and `limit` say how to correct it.", ()),
    ("401", "Unauthenticated", "The token is missing or invalid.", ("WWW-Authenticate",)),
    ("403", "PermissionDenied", "The identity lacks the right.", ()),
    ("404", "NotFound", "The namespace or the pool does not exist.", ()),
    ("409", "FailedPrecondition", "The service lacks a feature, for example during an upgrade.", ()),
    ("429", "Overloaded", "The server is overloaded. Nothing was changed, so retry later.", RETRY_HEADERS),
    ("500", "UnknownOutcome", "The request may have taken effect, as after a broken connection.",
     ("Holdfast-Retry-Here",)),
    ("503", "Unavailable", "Nothing was changed. Retry later, or at another endpoint.", RETRY_HEADERS),
    ("default", "OtherError", "Another error. docs/reference/http.md lists the statuses.", ("Allow",)),
)


def reference(kind: str, name: str) -> Node:
    return {"$ref": f"#/components/{kind}/{name}"}


def content(schema: str, media_type: str = "application/json") -> Node:
    return {media_type: {"schema": reference("schemas", schema)}}


PROBLEM = content("Problem", "application/problem+json")
ERROR_RESPONSES = {status: reference("responses", name) for status, name, _, _ in ERRORS}


def described(description: str) -> Node:
    return {"description": description} if description else {}


def response(description: str, body: Node, *headers: str) -> Node:
    listed = {"headers": {name: reference("headers", name) for name in headers}} if headers else {}
    return {"description": description, **listed, "content": body}


def parameter(name: str, place: str, description: str, schema: Node = STRING) -> Node:
    return {"name": name, "in": place, **described(description), "schema": schema}


def field_description(message: Message, field: Field) -> str:
    return api_text.DESCRIPTIONS.get(f"{message.name}.{field.name}", api_text.DESCRIPTIONS.get(field.name, ""))


def field_schema(field: Field) -> Node:
    value = SCALARS.get(field.type) or reference("schemas", NAMED_SCALARS.get(field.type, field.type))
    if field.shape == "list":
        return {"type": "array", "items": value}
    return {"type": "object", "additionalProperties": value} if field.shape == "map" else value


def must_be_sent(message: Message, field: Field) -> bool:
    full_name = f"{message.name}.{field.name}"
    return bool({field.name, full_name} & api_text.REQUIRED) and full_name not in api_text.NOT_REQUIRED


def is_always_returned(api: Api, message: Message, field: Field) -> bool:
    """The server prints default values, but omits messages and optional fields that are not set."""
    is_message = field.type in ("duration", "timestamp") or isinstance(api.types.get(field.type), Message)
    can_be_unset = field.has_presence or (is_message and field.shape == "single")
    return not can_be_unset and f"{message.name}.{field.name}" not in api_text.OMITTED


def type_schema(api: Api, definition: Message | Enum, in_requests: bool) -> Node:
    description = api_text.DESCRIPTIONS.get(definition.name, "")
    if isinstance(definition, Enum):
        return {**described(description), **STRING, "enum": list(definition.values)}
    for oneof in sorted({field.oneof for field in definition.fields} - {""}):
        *others, last = (f"`{field.name}`" for field in definition.fields if field.oneof == oneof)
        description += f" Exactly one of {', '.join(others)} and {last} is present."
    required = [field.name for field in definition.fields
                if (must_be_sent(definition, field) if in_requests else is_always_returned(api, definition, field))]
    return {**described(description.strip()), "type": "object", **({"required": required} if required else {}),
            "properties": {field.name: field_schema(field) | described(field_description(definition, field))
                           for field in definition.fields}}


def schemas(api: Api) -> Node:
    methods = [api.methods[route.rpc] for route in api_text.ROUTES]
    # The request of a stream appears only as query parameters.
    requests = api.reachable_from([method.request for method in methods if not method.streams] + ["AllowRequest"])
    responses = api.reachable_from([method.response for method in methods] + ["AllowResponse", "Problem"])
    found = {definition.name: type_schema(api, definition, definition in requests)
             for definition in requests + responses}
    for name in ("AllowRequest", "AllowPrice"):
        found[name]["properties"]["key"]["type"] = ["string", "integer"]
    decision = {name: schema for name, schema in found["AllowResponse"]["properties"].items()
                if name not in ("allowed", "wait_ms", "counted", "reason")}
    found["AllowRefusal"] = found["Problem"] | {"description": "A `Problem`. A refusal also describes its buckets.",
                                                "properties": found["Problem"]["properties"] | decision}
    return dict(sorted((found | SCALAR_SCHEMAS).items()))


def query_parameters(request: Message) -> list[Node]:
    return [parameter(field.name, "query", field_description(request, field), field_schema(field))
            | ({"required": True} if must_be_sent(request, field) else {}) for field in request.fields]


def event_schema(events: tuple[str, ...], message: str) -> Node:
    data = {**STRING, "contentMediaType": "application/json", "contentSchema": reference("schemas", message)}
    return {"type": "object", "required": ["event", "data"], "properties": {
        "event": {**STRING, "enum": list(events)}, "data": data, "id": reference("schemas", "Uint64")}}


def stream_response(events: tuple[str, ...], message: str) -> Node:
    items = {"oneOf": [event_schema(events, message), event_schema(("problem",), "Problem")]}
    return response("A stream of server-sent events, which the schema describes as an array. The data of an event is a "
                    f"`{message}` in JSON. A `problem` event has a `Problem` instead, and ends the stream.",
                    {"text/event-stream": {"schema": {"type": "array", "items": items}}})


def operation(api: Api, route: Route, http_method: str) -> Node:
    method = api.methods[route.rpc]
    tag = route.path.split("/")[2]
    suffix = "ByPost" if http_method == "post" and "get" in route.http_methods else ""
    result: Node = {"operationId": route.operation + suffix, "tags": [tag], "summary": route.summary,
                    **described(route.description)}
    parameters = query_parameters(api.message(method.request)) if http_method == "get" else []
    if route.rpc == "Locks.Watch":
        parameters.append(parameter("Last-Event-ID", "header", "Resumes after this event. It overrides `after_index`.",
                                    reference("schemas", "Uint64")))
    if tag != "quota":
        parameters.append(reference("parameters", "Holdfast-Linger"))
    if parameters:
        result["parameters"] = parameters
    if http_method == "post":
        result["requestBody"] = {"required": True, "content": content(method.request)}
    success = (stream_response(STREAM_EVENTS[route.rpc], method.response) if method.streams else
               response("The service has decided the request.", content(method.response),
                        "Holdfast-Leader", "Holdfast-Home"))
    return result | {"responses": {"200": success} | ERROR_RESPONSES}


def allow_operation() -> Node:
    headers, refusal = ("Retry-After", *RATE_LIMIT_HEADERS), content("AllowRefusal", "application/problem+json")
    return {
        "operationId": "allow", "tags": ["quota"], "summary": "Decide whether a request is within its rate limit",
        "description": f"A server decides central pools, and an agent decides pools of any mode. {api_text.NO_RETRY}",
        "requestBody": {"required": True, "content": content("AllowRequest")},
        "responses": {"200": response("The request is admitted.", content("AllowResponse"), *ADMISSION_HEADERS)}
        | ERROR_RESPONSES | {
            "429": response("The request is refused with the `reason` `EMPTY`, `ABOVE_BURST`, `KEY_LIMIT` or "
                            "`OVERLOADED`.", refusal, *headers),
            "503": response("The request was not decided. The `reason` is `NO_LEASE` or `UNAVAILABLE`.",
                            refusal, *headers)}}


def check_operation() -> Node:
    empty = {"text/plain": {"schema": {**STRING, "maxLength": 0}}}
    refusal = ("A refusal has no body, and the status that `refuse` selects. An unknown pool and an unavailable "
               "service are refusals too, unless `refuse` asks for 503. An error with this status has a body.")
    headers = ("Retry-After", *RATE_LIMIT_HEADERS)
    return {
        "operationId": "check", "tags": ["quota"], "summary": "Decide a rate limit for a reverse proxy",
        "description": "This takes tokens as `/v1/allow` does. Use at most one of `key`, `key_header` and `key_from`. "
                       f"Never paste a client's text into the query. {api_text.NO_RETRY}",
        "parameters": [
            parameter("namespace", "query", api_text.DESCRIPTIONS["namespace"]),
            parameter("pool", "query", f"Up to 8 pools with commas between them, which pay together. {POOL_OPTIONS} "
                                       "Without this parameter, the X-Holdfast headers describe the request, and all "
                                       "parameters other than `refuse` are ignored."),
            parameter("cost", "query", api_text.DESCRIPTIONS["AllowRequest.cost"], {"type": "number", "minimum": 0}),
            parameter("action", "query", "The default is `take`.", {**STRING, "enum": ["take", "check", "charge"]}),
            parameter("key", "query", api_text.DESCRIPTIONS["key"]),
            parameter("key_header", "query", "The name of the request header whose value is the key."),
            parameter("key_from", "query", "Makes the client's address the key.", {**STRING, "enum": ["address"]}),
            parameter("proxies", "query", "With `key_from`, the number of your proxies that the request has passed. "
                                          "The default is 1.", {"type": "integer", "minimum": 0, "maximum": 9}),
            parameter("refuse", "query", REFUSE,
                      {"type": ["integer", "string"], "enum": [401, 403, 429, "401,503", "403,503", "429,503"]}),
            parameter("X-Forwarded-For", "header", "The addresses from which `key_from` selects the client's."),
            *(parameter(f"X-Holdfast-{name}", "header", f"The {name.lower()}, if the query has no `pool`.")
              for name in ("Pool", "Key", "Cost"))],
        "responses": {
            "200": response("The request is admitted.", empty, *ADMISSION_HEADERS),
            "400": ERROR_RESPONSES["400"],
            "401": response(refusal, empty | PROBLEM, *headers, "WWW-Authenticate"),
            "403": response(refusal, empty | PROBLEM, *headers),
            "429": response(refusal, empty | PROBLEM, *headers),
            "503": response("The request was not decided. If `refuse` has selected this status, there is no body.",
                            empty | PROBLEM, *headers),
            "default": ERROR_RESPONSES["default"]}}


def check_headers_operation() -> Node:
    return check_operation() | {
        "operationId": "checkHeaders", "summary": "Decide a rate limit that a reverse proxy describes in headers",
        "description": f"This is `/v1/check`, but it never reads the query. {api_text.NO_RETRY}",
        "parameters": [
            parameter("X-Holdfast-Pool", "header", f"Up to 8 pools with spaces between them. {POOL_OPTIONS}"),
            *(parameter(f"X-Holdfast-{name}", "header", f"The {name.lower()}.") for name in ("Key", "Cost")),
            parameter("X-Holdfast-Refuse", "header", REFUSE)]}


def check_field_names(api: Api) -> None:
    """Fails if a hand-written table names a type or a field that proto/ lacks."""
    known = set(api.types)
    for name, definition in api.types.items():
        for field in definition.fields if isinstance(definition, Message) else ():
            known |= {field.name, f"{name}.{field.name}"}
    if unknown := {*api_text.DESCRIPTIONS, *api_text.REQUIRED, *api_text.NOT_REQUIRED, *api_text.OMITTED} - known:
        raise ValueError(f"api_text.py names unknown types or fields: {', '.join(sorted(unknown))}")


def document(api: Api) -> Node:
    check_field_names(api)
    paths = {route.path: {method: operation(api, route, method) for method in route.http_methods.split()}
             for route in api_text.ROUTES}
    return {
        "openapi": "3.1.0",
        "info": {"title": "Holdfast", "version": "1", "description": api_text.INTRODUCTION},
        "servers": [{"url": "http://127.0.0.1:7420"}],
        "security": [{"token": []}, {"certificate": []}, {}],
        "tags": [{"name": name, "description": text} for name, text in api_text.TAGS.items()],
        "paths": paths | {"/v1/allow": {"post": allow_operation()}, "/v1/check": {"get": check_operation()},
                          "/v1/check/headers": {"get": check_headers_operation()}},
        "components": {
            "securitySchemes": {
                "token": {"type": "http", "scheme": "bearer", "description": "The token of an identity. A server "
                                                                             "without identities needs none."},
                "certificate": {"type": "mutualTLS", "description": "The client certificate of an identity."}},
            "parameters": {"Holdfast-Linger": parameter(
                "Holdfast-Linger", "header",
                "How long an agent keeps your locks and sessions after this connection closes: `0`, a time of up to "
                "24 hours such as `5s`, or `forever`. With the default, `forever`, they end by their TTL. A client "
                "with a connection pool must keep the default. A server ignores this header.")},
            "headers": {name: {"description": text, "schema": {"type": "integer"} if name == "Retry-After" else STRING}
                        for name, text in HEADERS.items()},
            "responses": {name: response(text, PROBLEM, *headers) for _, name, text, headers in ERRORS},
            "schemas": schemas(api)}}


def inline_yaml(node: Any) -> str:
    """Formats a value on one line. A string is quoted unless YAML surely reads it as a string."""
    if isinstance(node, dict):
        return "{" + ", ".join(f"{inline_yaml(key)}: {inline_yaml(value)}" for key, value in node.items()) + "}"
    if isinstance(node, list):
        return "[" + ", ".join(map(inline_yaml, node)) + "]"
    is_plain = (isinstance(node, str) and re.fullmatch(r"[A-Za-z/$][\w/+. '-]*(?<! )", node)
                and node.lower() not in ("y", "n", "yes", "no", "on", "off", "true", "false", "null"))
    return str(node) if is_plain else json.dumps(node)


def yaml_lines(label: str, node: Any, indent: str) -> list[str]:
    """Formats a member of a mapping or a list. `label` is its key with the colon, or a dash."""
    line, inner = f"{indent}{label} {inline_yaml(node)}", indent + "  "
    if len(line) <= COLUMNS:
        return [line]
    if isinstance(node, str):
        # In a folded block, two blank lines separate paragraphs.
        paragraphs = (textwrap.fill(paragraph, COLUMNS, initial_indent=inner, subsequent_indent=inner,
                                    break_long_words=False, break_on_hyphens=False) for paragraph in node.split("\n\n"))
        return [f"{indent}{label} >-", *"\n\n\n".join(paragraphs).splitlines()]
    members = ([(inline_yaml(key) + ":", value) for key, value in node.items()] if isinstance(node, dict)
               else [("-", value) for value in node])
    lines = [line for key, value in members for line in yaml_lines(key, value, inner)]
    return [f"{indent}- {lines[0].lstrip()}", *lines[1:]] if label == "-" else [indent + label, *lines]


def openapi_source(api: Api) -> str:
    lines = [line for key, value in document(api).items() for line in yaml_lines(key + ":", value, "")]
    return "\n".join([f"# {NOTICE}", *lines, ""])
