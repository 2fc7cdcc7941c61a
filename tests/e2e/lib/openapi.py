"""Checks requests and responses strictly against an OpenAPI file. It needs jsonschema and yaml: those of Debian 12, or
newer ones earlier on the path."""

import json
import os
import re
import urllib.parse

import jsonschema
import yaml

from lib import harness

FORMATS = jsonschema.FormatChecker(())


@FORMATS.checks("date-time")
def is_time(text):
    return re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z", str(text))


def strict_schema(node, root):
    """Returns the node with its references inlined, and with additional properties forbidden in its objects."""
    if isinstance(node, list):
        return [strict_schema(one, root) for one in node]
    if not isinstance(node, dict):
        return node
    if "$ref" in node:
        _, section, kind, name = node["$ref"].split("/")
        return strict_schema(root[section][kind][name], root)
    members = {name: strict_schema(value, root) for name, value in node.items()}
    return {"additionalProperties": False} | members if "properties" in node else members


def load(name):
    """Returns the strict form of an OpenAPI file in the repository."""
    with open(os.path.join(harness.REPOSITORY, name), encoding="utf-8") as file:
        written = yaml.safe_load(file)
    return strict_schema(written, written)


def operations_of(file):
    """Returns the operations by their method and path, each with all parameters that apply to it."""
    return {(method.upper(), path): one | {"parameters": item.get("parameters", []) + one.get("parameters", [])}
            for path, item in file["paths"].items() for method, one in item.items() if method != "parameters"}


def require(holds, what):
    if not holds:
        raise AssertionError(f"against the OpenAPI file: {what}")


def validate(value, schema):
    faults = [f"{list(error.path)}: {error.message}"
              for error in jsonschema.Draft202012Validator(schema, format_checker=FORMATS).iter_errors(value)]
    require(not faults, faults)
    return value


def check_text(name, text, rule):
    """Checks the text of a header or a parameter against its rule."""
    if text is None:
        require(not rule.get("required"), f"{name} is missing")
    else:
        validate(text if rule["schema"]["type"] == "string" else json.loads(text), rule["schema"])


def check_response(operation, reply, significant_headers):
    """Checks a response. If it has one of `significant_headers`, the file must list that header."""
    rule = operation["responses"].get(str(reply.status), operation["responses"]["default"])
    media = reply.headers.get_content_type()
    require(media in rule["content"], f"{media} in {reply}")
    validate(reply.json if "json" in media else reply.text, rule["content"][media].get("schema", {}))
    if media == "application/problem+json":
        require(reply.json["status"] == reply.status >= 400, f"the status of {reply}")
    for name, header in rule.get("headers", {}).items():
        check_text(name, reply.headers[name], header)
    for name in significant_headers:
        require(name not in reply.headers or name in rule.get("headers", {}), f"{name} in {reply}")


def check_request(operation, body, query="", headers=None, in_path=None):
    """Checks a request that the server has accepted. `body` is None, bytes or a JSON value."""
    given = {"path": dict(in_path or {}), "query": dict(urllib.parse.parse_qsl(query, True)),
             "header": dict(headers or {})}
    for rule in operation["parameters"]:
        check_text(rule["name"], given[rule["in"]].pop(rule["name"], None), rule)
    require(not given["query"], f"{given['query']} was taken")
    rule = operation.get("requestBody", {})
    if body is None:
        require(not rule.get("required"), "the body is missing")
    else:
        validate(json.loads(body) if isinstance(body, bytes) else body, rule["content"]["application/json"]["schema"])
