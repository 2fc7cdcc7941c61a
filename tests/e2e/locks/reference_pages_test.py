"""Compares the reference pages on errors, gRPC and RESP with the code and the .proto files."""

import glob
import os
import re
import unittest

from lib import harness
from locks import resp_test
from locks.pages_test import REPOSITORY, quoted, table, text_of
from manual import run_page


class Errors(unittest.TestCase):
    page = text_of("docs/reference/errors.md")
    locks = text_of("proto/holdfast/v1/locks.proto")
    types = text_of("proto/holdfast/v1/types.proto")

    def names_of(self, heading):
        return {name for row in table(self.page, heading) for name in quoted(row[0])}

    @staticmethod
    def enum(text, name):
        body = re.search(rf"enum {name} \{{(.*?)\}}", text, re.S).group(1)
        return {value for value in re.findall(r"^\s*(\w+) = \d+;", body, re.M) if "UNSPECIFIED" not in value}

    def test_error_codes(self):
        rows = {next(iter(quoted(row[0]))): row for row in table(self.page, "## Error codes")}
        names = set(re.findall(r'return "(\w+)";', text_of("src/common/base/result.cc")))
        self.assertEqual(set(rows), names)
        on_the_wire = self.enum(self.types, "Code")
        self.assertLessEqual(on_the_wire - {"FAILED_PRECONDITION"}, names)

    def test_refusals(self):
        wanted = {name.removeprefix("ACQUIRE_") for name in self.enum(self.locks, "RefusalCode")}
        self.assertEqual(self.names_of("## Refusals of acquire and campaign"), wanted)

    def test_causes(self):
        self.assertEqual(self.names_of("## Causes"), self.enum(self.types, "Cause"))

    def test_exit_codes_of_errors(self):
        """An error of each kind that a command line can bring about has the exit code of the table."""
        rows = {next(iter(quoted(row[0]))): row[2] for row in table(self.page, "## Error codes")}
        for words, code in ((("acquire", "a", "--ttl", "30"), "INVALID_ARGUMENT"),
                            (("status", "--endpoints", "127.0.0.1:1", "--timeout", "500ms"), "UNAVAILABLE"),
                            (("journal", "verify", "/nowhere/at/all"), "NOT_FOUND")):
            answer = harness.run(*words, "-o", "json")
            self.assertEqual(answer.json["error"]["code"], code, answer)
            self.assertEqual(rows[code], str(answer.code), answer)


class GrpcPage(unittest.TestCase):
    page = text_of("docs/reference/grpc.md")

    @staticmethod
    def services():
        """Returns the (method, request, response) of each service in the .proto files."""
        services = {}
        for path in glob.glob("proto/holdfast/v1/*.proto", root_dir=REPOSITORY):
            text = re.sub(r"//.*", "", text_of(path))
            for name, body in re.findall(r"^service (\w+) \{(.*?)^\}", text, re.M | re.S):
                services[name] = re.findall(r"rpc (\w+)\((.*?)\)\s+returns\s+\((.*?)\)", body)
                assert len(services[name]) == body.count("rpc "), f"cannot parse a method of {name}"
        return services

    def test_every_method_is_listed_with_its_messages(self):
        section = self.page.partition("\n## Services\n")[2].partition("\n## ")[0]
        listed = {name: [tuple(cell.replace("`", "") for cell in row[:3]) for row in table(section, f"### {name}")]
                  for name in re.findall(r"^### (.*)", section, re.M)}
        self.assertIn("Locks", listed)
        self.assertEqual(listed, self.services())

    def test_every_problem_code_is_listed(self):
        listed = {code for row in table(self.page, "## Errors and refusals") for code in quoted(row[1])}
        self.assertEqual(listed, Errors.enum(Errors.types, "Code"))

    def test_the_example_runs(self):
        run_page.follow(self.page)


class RespPage(resp_test.RespTest):
    """docs/reference/resp.md against what the front says about itself."""

    page = text_of("docs/reference/resp.md")

    def described(self):
        """Returns the arguments of each command."""
        return {name.strip("`"): arguments for name, arguments in table(self.page, "## Commands")}

    def test_verbs(self):
        self.resp_server()
        one = self.connect()
        pushing = {"HOLDFAST.WATCH", "HOLDFAST.OBSERVE", "HOLDFAST.UNWATCH"}
        verbs = {entry[0].upper() for entry in one.call("COMMAND")}
        of_redis = {verb for verb in verbs if not verb.startswith("HOLDFAST.")}
        self.assertLessEqual(of_redis, set(re.findall(r"`([A-Z.]+)", text_of("docs/reference/redis.md"))))
        verbs -= of_redis
        described = self.described()
        self.assertEqual(set(described), verbs | pushing)
        compared = 0
        for verb in verbs:
            usage = re.search(rf"usage: {re.escape(verb)} (.*?) \(field", str(one.call(verb)))
            if usage:
                compared += 1
                words = {word for word in re.findall(r"\b[A-Z]{3,}\b", usage.group(1))}
                self.assertEqual(set(re.findall(r"\b[A-Z]{3,}\b", described[verb])), words - {"NAMESPACE"}, verb)
        self.assertGreater(compared, 10)

    def test_error_codes(self):
        described = {name for row in table(self.page, "## Errors") for name in quoted(row[0]) if name.isupper()}
        replies = text_of("src/service/front/resp/resp_replies.cc").partition("PrefixOf(ErrorCode code)")[2]
        codes = set(re.findall(r'return "([A-Z]+)";', replies.partition("\n}\n")[0]))
        for name in os.listdir(os.path.join(REPOSITORY, "src/service/front/resp")):
            codes |= set(re.findall(r'Error\("([A-Z]+)"', text_of("src/service/front/resp/" + name)))
        self.assertEqual(described, codes)


if __name__ == "__main__":
    harness.main()
