#!/usr/bin/env python3
"""Tests of check_structure.py: each rule on a small tree that breaks it and one that keeps it."""

import os
import tempfile
import unittest

from check_structure import Checker


def findings(files):
    with tempfile.TemporaryDirectory() as root:
        for path, text in files.items():
            full = os.path.join(root, path)
            os.makedirs(os.path.dirname(full), exist_ok=True)
            with open(full, "wb") as file:
                file.write(text if isinstance(text, bytes) else text.encode())
        return [f"{f.path}:{f.line}: {f.message}" + (" (warning)" if f.warning else "")
                for f in Checker(root, files).run()]


def messages(path, text, **more):
    """Findings of one source file that CMake knows, without those about other files."""
    files = {path: text, os.path.dirname(path) + "/CMakeLists.txt": os.path.basename(path)}
    files.update({name.replace("__", "/") + ".h": body for name, body in more.items()})
    return [f.split(": ", 1)[0].rsplit(":", 1)[1] + ": " + f.split(": ", 1)[1]
            for f in findings(files) if f.startswith(path + ":")]


class Arrows(unittest.TestCase):
    def test_lower_layers_may_be_used(self):
        code = '#include "service/core/x.h"\n#include "common/base/y.h"\n'
        self.assertEqual(messages("src/service/codec/a.cc", code), [])

    def test_higher_layer_is_refused(self):
        self.assertEqual(messages("src/service/core/a.cc", '\n#include "service/engine/x.h"\n'),
                         ["2: <service/engine/x.h> in the core",
                          "2: service/core must not use service/engine (service/engine/x.h)"])
        self.assertEqual(messages("src/service/journal/a.cc", '#include "service/core/x.h"\n'),
                         ["1: service/journal must not use service/core (service/core/x.h)"])

    def test_generated_code_counts_as_proto(self):
        include = "#include <holdfast/v1/locks.pb.h>\n"
        self.assertEqual(messages("src/client/library/a.cc", include), [])
        self.assertEqual(messages("src/service/engine/a.cc", include),
                         ["1: service/engine must not use proto (holdfast/v1/locks.pb.h)"])

    def test_tests_folder_may_include_everything(self):
        self.assertEqual(messages("tests/model/a.cc", '#include "service/server/x.h"\n'), [])

    def test_unknown_module(self):
        self.assertEqual(messages("src/misc/a.cc", ""),
                         ["1: misc has no row in scripts/structure_rules.py"])
        self.assertEqual(messages("src/tools/misc/a.cc", ""),
                         ["1: tools/misc has no row in scripts/structure_rules.py"])

    def test_top_directories(self):
        include = '#include "dynamodb/items/x.h"\n'
        self.assertEqual(messages("src/orders/store/a.cc", include), [])
        self.assertEqual(messages("src/service/server/a.cc", include),
                         ["1: service/server must not use dynamodb/items (dynamodb/items/x.h)"])

    def test_doubles_are_for_tests_and_simulators(self):
        include = '#include "common/storage/testing/x.h"\n'
        self.assertEqual(messages("src/service/journal/a_test.cc", include), [])
        self.assertEqual(messages("src/tools/sim/a.cc", include), [])
        self.assertIn("must not use", "".join(messages("src/service/journal/a.cc", include)))

    def test_cycle_within_a_top_directory(self):
        files = {"src/common/net/a.h": '#include "common/http/b.h"\n',
                 "src/common/http/b.h": '#include "common/net/a.h"\n'}
        self.assertEqual(findings(files), ["src/common/http/CMakeLists.txt:1: a cycle: "
                                           "common/http -> common/net -> common/http"])

    def test_folders_are_on_the_map(self):
        files = {"docs/internals/repository.md": "# Map\n", "src/common/net/a.cc": "",
                 "src/common/net/CMakeLists.txt": "holdfast_module(a a.cc)\nholdfast_module(b)\n"}
        self.assertEqual(findings(files),
                         ["docs/internals/repository.md:1: no link to src/common/README.md",
                          "src/common/net/CMakeLists.txt:1: more than one library: give each a folder"])
        files |= {"docs/internals/repository.md": "# Map\n[common](../../src/common/README.md)\n",
                  "src/common/README.md": "# Common\n", "src/common/net/CMakeLists.txt": "a.cc"}
        self.assertEqual(findings(files), ["src/common/README.md:1: does not mention `net`"])

    def test_include_without_module(self):
        files = {"src/common/base/a.h": "", "src/common/base/a.cc": '#include "a.h"\n#include "common/base/a.h"\n',
                 "src/common/base/CMakeLists.txt": "a.cc"}
        self.assertEqual(findings(files),
                         ['src/common/base/a.cc:1: write "common/base/a.h": includes start at src/'])

    def test_heavy_header_in_a_header(self):
        files = {"src/programs/holdfast/a.h": "#include <CLI/CLI.hpp>\n", "src/programs/holdfast/a.cc": '#include "programs/holdfast/a.h"\n',
                 "src/programs/holdfast/CMakeLists.txt": "a.cc"}
        self.assertEqual(findings(files),
                         ["src/programs/holdfast/a.h:1: CLI/CLI.hpp is heavy: include it in a .cc only"])


class FeatureLevels(unittest.TestCase):
    def test_the_core_may_not_compare_one(self):
        for condition in ["context.feature_level >= kPlansLevel", "7 > *feature_level_", "level != 8",
                          "LevelOf(command) >\n      7"]:
            code = "void Pools::Run() {\n  if (%s) {\n  }\n}\n" % condition
            self.assertEqual(messages("src/service/core/central/a.cc", code),
                             ["2: a comparison of feature levels: add a rule to service/core/old_rules.h"], code)

    def test_encodings_and_the_gate_may(self):
        for path, function in [("central/a.cc", "void Pool::Save("), ("machine.cc", "Status Machine::Admit("),
                               ("machine_snapshot.cc", "void Machine::Write(")]:
            self.assertEqual(messages("src/service/core/" + path, function + ") {\n  return level >= 7;\n}\n"), [])

    def test_a_front_or_a_program_may_not_compare_one(self):
        for code in ["bool old = status->feature_level < 7;", "bool has = known >= core::RunMessages::kFirstLevel;"]:
            for path in ["src/service/front/a.cc", "src/agent/limiter/a.cc"]:
                self.assertEqual(len(messages(path, code + "\n")), 1, code)
            self.assertEqual(messages("src/service/engine/a.cc", code + "\n"), [])


class Core(unittest.TestCase):
    def test_banned_code(self):
        for code in ["std::chrono::steady_clock c;", "auto t = Clock::now();", "double ratio;",
                     "std::unordered_map<int, int> m;", "std::hash<int> h;", 'getenv("X");',
                     "std::mutex m;", "#include <thread>", "#include <fmt/core.h>",
                     '#include "common/base/log.h"', "int r = rand();"]:
            self.assertNotEqual(messages("src/service/core/a.cc", code + "\n"), [], code)
            self.assertEqual(messages("src/service/engine/a.cc", code + "\n"), [], code)

    def test_words_in_comments_and_strings_are_fine(self):
        self.assertEqual(messages("src/service/core/a.cc", '// no double here\nauto s = "float";\n'), [])

    def test_allowed_headers(self):
        code = ('#include <map>\n#include <absl/container/flat_hash_map.h>\n'
                '#include "absl/container/btree_map.h"\n#include "common/base/time.h"\n')
        self.assertEqual(messages("src/service/core/a.cc", code), [])

    def test_iteration_over_a_hashed_container(self):
        declare = "absl::flat_hash_map<int, std::pair<int, int>> table_;\n"
        what = "iteration over a hashed container in the core: its order differs between replicas"
        self.assertEqual(messages("src/service/core/a.cc", declare + "for (auto& [k, v] : table_) {}\n"),
                         [f"2: {what}"])
        self.assertEqual(messages("src/service/core/a.cc", declare + "auto i = x.table_.begin();\n"),
                         [f"2: {what}"])
        use = '#include "service/core/a.h"\nfor (auto& e : s.table_) {}\n'
        self.assertEqual(messages("src/service/core/a.cc", use, src__service__core__a=declare), [f"2: {what}"])
        alias = "using Table = absl::node_hash_set<int>;\nTable ids_;\n"
        self.assertEqual(messages("src/service/core/a.cc", alias + "for (int id : ids_) {}\n"),
                         [f"3: {what}"])

    def test_lookup_is_fine(self):
        declare = "absl::flat_hash_map<int, int> table_;\nstd::vector<int> list_;\n"
        code = "for (int x : list_) {}\nif (table_.find(1) != table_.end()) {}\n"
        self.assertEqual(messages("src/service/core/a.cc", declare + code), [])


class Sizes(unittest.TestCase):
    def test_files(self):
        self.assertEqual(messages("src/common/base/a.cc", "\n" * 600), [])
        self.assertEqual(messages("src/common/base/a.cc", "\n" * 601),
                         ["601: 601 lines, more than 600 (warning)"])
        self.assertEqual(messages("src/common/base/a.cc", "\n" * 701),
                         ["701: 701 lines, the limit is 700: this is two things"])
        self.assertEqual(messages("src/common/base/a_test.cc", "\n" * 900), [])
        self.assertNotEqual(messages("src/common/base/a_test.cc", "\n" * 901), [])

    def test_functions(self):
        def function(lines, head="int F(int a)"):
            return "namespace x {\nclass C {\n" + head + " {" + "\n" * (lines - 1) + "}\n};\n}\n"
        self.assertEqual(messages("src/common/base/a.cc", function(70)), [])
        self.assertEqual(messages("src/common/base/a.cc", function(71)),
                         ["3: a function of 71 lines, the limit is 70 (warning)"])
        self.assertEqual(messages("src/common/base/a.cc", function(91)),
                         ["3: a function of 91 lines, the limit is 70"])
        self.assertEqual(messages("src/common/base/a_test.cc", function(110)),
                         ["3: a function of 110 lines, the limit is 70 (warning)"])
        self.assertEqual(messages("src/common/base/a_test.cc", function(111)),
                         ["3: a function of 111 lines, the limit is 70"])
        constructor = function(91, "C(int a) : a_{a}, b_{}")
        self.assertEqual(messages("src/common/base/a.cc", constructor),
                         ["3: a function of 91 lines, the limit is 70"])
        self.assertEqual(messages("src/common/base/a.cc", "int F() { return 1; }\n" * 99), [])


class Habits(unittest.TestCase):
    def test_unfinished_work_and_tabs_and_paths(self):
        self.assertEqual(messages("src/common/base/a.cc", "// TO" "DO: later\n"),
                         ["1: unfinished work: finish it or file an issue"])
        self.assertEqual(messages("src/common/base/a.cc", "\n\tint a;\n"), ["2: a tab"])
        self.assertEqual(messages("src/common/base/a.cc", "// see /wo" "rk/x\n"),
                         ["1: a path of one machine"])
        self.assertEqual(messages("src/common/base/a.cc", "// see docs/work/x\n"), [])

    def test_fuzz_inputs_may_contain_anything(self):
        files = {"tests/fuzz/csv_fuzz/tabs": "a\tb\n", "tests/fuzz/README.md": "a\tb\n"}
        self.assertEqual(findings(files), ["tests/fuzz/README.md:1: a tab"])

    def test_sleeps_in_tests(self):
        for code in ["std::this_thread::sle" "ep_for(x);", "usle" "ep(1);"]:
            self.assertNotEqual(messages("src/common/base/a_test.cc", code + "\n"), [], code)
            self.assertNotEqual(messages("tests/e2e/a.cc", code + "\n"), [], code)
            self.assertEqual(messages("src/common/base/a.cc", code + "\n"), [], code)
        self.assertEqual(messages("tests/support/a.cc", "usle" "ep(1);\n"), [])

    def test_awaits(self):
        for code in ["auto a = co_await Ask({1});", "if (co_await Ask(b)) f();"]:
            self.assertIn("co_await", "".join(messages("src/common/base/a.cc", code + "\n")), code)
        self.assertEqual(messages("src/common/base/a.cc", "auto a = co_await Ask(b);\n"), [])

    def test_dead_files(self):
        files = {"src/common/base/CMakeLists.txt": "holdfast_module(base SOURCES a.cc)",
                 "proto/CMakeLists.txt": "holdfast/v1/a.proto",
                 "proto/holdfast/v1/a.proto": "", "proto/holdfast/v1/b.proto": "",
                 "src/common/base/a.cc": '#include "common/base/a.h"\n', "src/common/base/a.h": "",
                 "src/common/base/b.cc": "", "src/common/base/b.h": "", "data.bin": b"\xff\x00\t"}
        self.assertEqual(findings(files),
                         ["proto/holdfast/v1/b.proto:1: in no CMakeLists.txt: dead file",
                          "src/common/base/b.cc:1: in no CMakeLists.txt: dead file",
                          "src/common/base/b.h:1: included by nobody: dead file"])

    def test_benchmarks(self):
        files = {"bench/run": "#!/bin/bash\nbenchmark a text a\nbenchmark c text holdfast\n",
                 "bench/CMakeLists.txt": "holdfast_program(a)\nholdfast_program(b)\n",
                 "bench/c.py": "#!/bin/python3\n", "bench/d.py": "#!/bin/python3\n",
                 "bench/library.py": "", "bench/clients/load.py": "#!/bin/python3\n"}
        self.assertEqual(findings(files), ["bench/run:1: does not list the benchmark b",
                                           "bench/run:1: does not list the benchmark d"])

    def test_packages(self):
        files = {"scripts/packages.txt": "# list\ng++\nlld\n",
                 "docs/internals/dependencies.md": "# D\n| `lld` | links |\n"}
        self.assertEqual(findings(files), ["scripts/packages.txt:1: docs/internals/dependencies.md gives no "
                                           "reason for g++"])


if __name__ == "__main__":
    unittest.main()
