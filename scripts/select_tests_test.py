#!/usr/bin/env python3
"""Tests that ./dev builds only what is asked for. Usage: select_tests_test.py CONFIGURED_BUILD_FOLDER"""

import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

from checks import catalog, ctest

CHECKOUT = pathlib.Path(__file__).resolve().parent.parent
SOURCES = {
    "core": "\nTEST(Locks, Grant) {}\nTEST_F(Locks,\n       Expire) {}\n",
    "quota_sim": "\nTEST(DemandFile, HasBounds) {}\n",  # It is in tests/long_cases.txt.
    "items": "\nTEST_P(Store, Reads) {}\nINSTANTIATE_TEST_SUITE_P(\n    Engines, Store, Values(1));\n",
    "integration_etcd": "\nTEST(Server, Starts) {}\n",
}


class Selection(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" with space")))
        self.build = self.root / "build" / "quick"
        self.build.mkdir(parents=True)
        (self.root / "build" / "dev").symlink_to("quick")
        lines = [f'include("{CHECKOUT}/cmake/HoldfastTestProperties.cmake")', "add_test(sim.seeds_201 true)",
                 f'holdfast_describe_tests(sim "{self.build}/core" sim.seeds_201)']
        for name, text in SOURCES.items():
            path = self.build / name
            path.with_suffix(".cc").write_text(text)
            lines.append(f'holdfast_add_cases({name} "{path}" "{path}_include.cmake" "{path}.cc" unit)')
        (self.build / "CTestTestfile.cmake").write_text("\n".join(lines))

    def select(self, *options, preset="quick", code=0):
        done = subprocess.run([sys.executable, CHECKOUT / "scripts/select_tests.py", preset, *options], cwd=self.root,
                              check=False, capture_output=True, text=True)
        self.assertEqual(done.returncode, code, done)
        return done.stderr if code else done.stdout.splitlines()

    def test_names_and_labels_select_programs_that_are_not_built(self):
        self.assertEqual(self.select("-R", "core."), ["", "core", "0 optimized"])
        self.assertEqual(self.select("-R", "Locks.Expire|^items.Engines/Store.Reads", "-V"),
                         ["", "core items", "0 optimized"])
        self.assertEqual(self.select("-L", "fast", "-E", "Locks"), ["", "items", "0 optimized"])

    def test_a_program_that_is_out_of_date_is_selected_by_its_old_and_its_new_cases(self):
        (self.build / "core").touch()
        (self.build / "core_include.cmake").write_text('message(FATAL_ERROR "the old program crashes")')
        (self.build / "core_tests.cmake").write_text("add_test(core.A.Old/value true)\nset(cases core.A.Old/value)")
        for pattern in ("value", "Grant"):
            self.assertEqual(self.select("-R", pattern), ["", "core", "0 optimized"])

    def discover_core(self, meanwhile):
        """Runs ctest with a script that, like CMake's, writes its list in two pieces unless the list exists.
        The Python statement `meanwhile` runs between the pieces."""
        listed = self.build / "core_tests.cmake"
        (self.build / "core").touch()
        (self.build / "core_include.cmake").write_text(f"""
            if(NOT EXISTS "{listed}")
              file(WRITE "{listed}" "add_test(core.Locks.Grant true)\n")
              execute_process(COMMAND "{sys.executable}" -c [[{meanwhile}]])
              file(APPEND "{listed}" "add_test(core.Locks.Expire true)\n")
            endif()
            include("{listed}")""")
        return subprocess.run(["ctest", "--show-only"], cwd=self.build, check=False, capture_output=True, text=True)

    def test_no_other_run_can_read_a_list_while_it_is_written(self):
        lock = str(self.build / "core_tests.cmake.lock")
        done = self.discover_core(f"import fcntl; fcntl.lockf(open({lock!r}, 'a'), fcntl.LOCK_EX | fcntl.LOCK_NB)")
        self.assertIn("BlockingIOError", done.stderr)
        self.assertIn("core.Locks.Expire", done.stdout)

    def test_an_interrupted_run_loses_no_cases(self):
        self.assertEqual(self.discover_core("import os; os.kill(os.getppid(), 9)").returncode, -9)
        self.assertIn("core.Locks.Expire", self.discover_core("pass").stdout)

    def test_only_a_slow_test_needs_further_packages(self):
        self.assertIn("--slow", self.select("-R", "Starts")[0])

    def test_what_needs_optimization_is_counted_or_refused(self):
        self.assertEqual(self.select("-R", "seeds|Reads"), ["", "items", "1 optimized"])
        self.assertIn("--optimized", self.select("-R", "seeds", code=64))
        self.assertEqual(self.select("-R", "seeds", preset="dev"), ["", "core", "0 optimized"])

    def test_a_long_case_runs_only_if_no_shorter_one_is_selected(self):
        self.assertEqual(self.select("-R", "HasBounds|Reads"), ["", "items", "1 long"])
        self.assertEqual(self.select("-R", "HasBounds|seeds"), ["", "quota_sim", "1 optimized"])

    def test_a_name_that_matches_nothing_is_refused(self):
        self.assertIn("no test matches", self.select("-R", "Grnat", code=64))


class Build(unittest.TestCase):
    def test_each_build_in_the_rotation_of_ci_has_tests(self):
        for check in catalog.OTHER_SLOW_CHECKS:
            options = {catalog.OPTIMIZED: ["-R"], catalog.SANITIZED: ["-L", "sanitized"]}.get(check.command[:3])
            if options is not None:
                self.assertTrue(ctest.list_tests(str(BUILD), [*options, *check.command[3:]]), check.name)

    def test_no_edit_of_a_source_runs_cmake_again(self):
        rule, = (line for line in (BUILD / "build.ninja").read_text().splitlines() if ": RERUN_CMAKE" in line)
        self.assertIn("CMakeLists.txt", rule)
        self.assertEqual([path for path in rule.split() if path.endswith((".cc", ".h", ".proto"))], [])

    def test_without_a_registry_the_console_is_left_out_only_on_request(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "npm").write_text("#!/bin/sh\necho no registry >&2\nexit 1\n")
        (folder / "npm").chmod(0o755)
        for options, code in (([], 69), (["--optional"], 0)):
            done = subprocess.run([CHECKOUT / "console/build", folder, *options], check=False, capture_output=True,
                                  env=os.environ | {"PATH": f"{folder}:{os.environ['PATH']}"})
            self.assertEqual((done.returncode, (folder / "left-out").exists()), (code, code == 0), done)
        self.assertEqual((folder / "left-out").read_text(), "no registry\n")


if __name__ == "__main__":
    BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
    unittest.main()
