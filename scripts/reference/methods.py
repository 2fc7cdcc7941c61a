"""Generates the parts of methods.md from the .proto files and the tables of src/service/api."""

import dataclasses
import re

from proto_reader import Descriptor, one_of
from reference import markup, sources
from reference.programs import GeneratorError
from wire import api_text
from wire.model import flat_name

API = "src/service/api/*.cc"
# A row of a table names its method, its path, its HTTP methods and its RESP command. InspectionRow omits the last two.
ROW = r'"holdfast\.v1\.(\w+\.\w+)",\s*"(/[^"]+)"(?:,\s*Http::(\w+)[,)]\s*(?:&(\w+))?)?'
VERB = r'Verb<v1::(\w+),[^>]*>\s+\w+\{\s*"(\w+)",\s*Access::(\w+),\s*(\w+)'
IDENTITY_VERB = r'IdentityVerb<[^,]+, v1::(\w+)>\("(\w+)"\)'


@dataclasses.dataclass
class Method:
    service: str
    name: str
    file: str
    request: str
    response: str
    comment: str
    role: str = ""
    path: str = ""
    http_methods: str = ""
    resp_call: str = ""  # The name of its RespCall in the C++ source.

    @property
    def description(self) -> str:
        """Returns the summary in the OpenAPI file, or the comment in the .proto file for a method that it lacks."""
        summaries = (route.summary for route in api_text.ROUTES if route.rpc == f"{self.service}.{self.name}")
        return sources.sentence(next(summaries, self.comment))


def message_of(method: Descriptor, side: str, streaming: str) -> str:
    return ("stream " if one_of(method, streaming) == "true" else "") + f"`{flat_name(one_of(method, side))}`"


def read_roles() -> dict[tuple[str, str], str]:
    """Returns the lowest role for each request message and method name. A reader may send queries, but no commands."""
    queries = {name for name, body in sources.find_all(r"^Result<EngineRequest> (\w+)\((.*?)^\}", API)
               if "core::Query" in body}
    roles = {(f"`{request}`", name): "admin" if access == "kAdmin" else "reader" if reader in queries else "user"
             for request, name, access, reader in sources.find_all(VERB, API)}
    return roles | {(f"`{request}`", name): "admin" for request, name in sources.find_all(IDENTITY_VERB, API)}


def read_methods() -> list[Method]:
    """Returns all methods, in the order of the .proto files."""
    methods = {f"{service}.{one_of(method, 'name')}": Method(
        service, one_of(method, "name"), one_of(file, "name"), message_of(method, "input_type", "client_streaming"),
        message_of(method, "output_type", "server_streaming"), comment)
        for file in sources.proto_files()
        for service, method, comment in sources.proto_members(file, "service", "method")}
    roles = read_roles()
    for name, path, http_methods, resp_call in sources.find_all(ROW, API):
        method = methods[name]
        method.path, method.resp_call = path, resp_call
        role = roles.get((method.request, method.name), "")
        is_post = http_methods == "kPost" or (not http_methods and role == "admin")
        method.http_methods = "POST" if is_post else "GET, POST"
        # Only methods that read accept GET.
        method.role = role if is_post or role == "admin" else "reader"
        if not method.role:
            raise GeneratorError(f"cannot find the Verb of {name} in {API}")
    feeds = {name: path for path, name in
             sources.find_all(r'FeedRoute\("([^"]+)", "(\w+)"', "src/service/front/http/http_routes.cc")}
    for method in methods.values():
        if method.response.startswith("stream") and not method.request.startswith("stream"):
            method.role = "admin" if method.service == "Admin" else "reader"
            if method.name in feeds:
                method.path, method.http_methods = feeds[method.name], "GET"
    return list(methods.values())


def describe_service(methods: list[Method]) -> str:
    rows = [[f"`{method.name}`", method.request, method.response, method.role, method.path and f"`{method.path}`",
             method.description] for method in methods]
    return "\n\n".join([f"## {methods[0].service}",
                        f"Defined in [`{methods[0].file}`](../../proto/{methods[0].file}).",
                        markup.table(["Method", "Request", "Response", "Role", "HTTP path", "Description"], rows)])


def describe_resp_commands(methods: list[Method]) -> str:
    usages = dict(sources.find_all(rf"const char\* (k\w+Usage) =\s*({sources.STRING})", API))
    calls = {call: (command, sources.string_value(usages.get(usage, usage))) for call, command, usage in
             sources.find_all(rf'RespCall (\w+)\{{\s*"([\w.]+)",\s*({sources.STRING}|\w+)', API)}
    return "\n".join(f"- {markup.link(f'{method.service}.{method.name}', method.service)}:\n" +
                     markup.paragraph(re.sub(r"^([^,]*)", r"`\1`", " ".join(calls[method.resp_call])), "  ", "  ")
                     for method in methods if method.resp_call)


def generate() -> dict[str, str]:
    methods = read_methods()
    services: dict[str, list[Method]] = {}
    for method in methods:
        services.setdefault(method.service, []).append(method)
    return {"services": "\n\n".join(describe_service(services[name]) for name in sorted(services)),
            "resp": describe_resp_commands(methods)}
