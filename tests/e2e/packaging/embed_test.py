"""Tests the client library as part of another project. It uses the CMake lines of docs/guides/cpp-client.md and a git
repository made from this checkout."""

import os
import re
import shutil
import tempfile

from lib import harness
from packaging.library_test import EXAMPLES, REPOSITORY, run

# gRPC's package files look for these packages too.
GRPC_DEPENDENCIES = {"Threads", "absl", "PkgConfig"}

PLAIN = f"""
cmake_minimum_required(VERSION 4.4)
project(app LANGUAGES CXX)
add_executable(app "{EXAMPLES}/cron_once.cc")
@HOLDFAST@
"""

# This project has built Holdfast's dependencies itself.
WITH_LIBRARIES = PLAIN.replace("@HOLDFAST@", """
add_executable(protobuf::protoc IMPORTED)
set_target_properties(protobuf::protoc PROPERTIES IMPORTED_LOCATION /bin/false)
foreach(name IN ITEMS protobuf::libprotobuf gRPC::grpc++ fmt::fmt)
  add_library(${name} INTERFACE IMPORTED)
endforeach()
@HOLDFAST@
""")

# This project has its own build rules, and target names that Holdfast has too. Its settings must not change.
WITH_RULES = f"""
cmake_minimum_required(VERSION 4.4)
project(app LANGUAGES CXX)
include(CTest)
set(CMAKE_CXX_STANDARD 17)
set(CMAKE_CXX_FLAGS "-Wall -Wextra -Weffc++ -Wuseless-cast -Wmissing-declarations")
set(CMAKE_COMPILE_WARNING_AS_ERROR ON)
set(CMAKE_CXX_COMPILER_LAUNCHER "${{CMAKE_SOURCE_DIR}}/launcher")
set(CMAKE_INSTALL_RPATH "$ORIGIN/../lib")
foreach(kind IN ITEMS ARCHIVE LIBRARY RUNTIME)
  set(CMAKE_${{kind}}_OUTPUT_DIRECTORY "${{CMAKE_BINARY_DIR}}/out")
endforeach()
foreach(kind IN ITEMS EXE SHARED)
  set(CMAKE_${{kind}}_LINKER_FLAGS "-Wl,--no-undefined,--as-needed,--fatal-warnings")
endforeach()
include_directories(own)

add_executable(app "{EXAMPLES}/cron_once.cc" own.cc)
set_source_files_properties("{EXAMPLES}/cron_once.cc" PROPERTIES COMPILE_OPTIONS -w)
add_test(NAME own COMMAND app)
install(TARGETS app)
foreach(name IN ITEMS base bucket client fuzzers generated generated_proto proto tests_unit)
  add_custom_target(${{name}})
endforeach()

set(CMAKE_UNITY_BUILD ON)
set(CMAKE_CXX_CLANG_TIDY /bin/false)
get_cmake_property(names VARIABLES)
list(FILTER names INCLUDE REGEX "^(BUILD|CMAKE|CPACK|CTEST)_")
list(FILTER names EXCLUDE REGEX "^CMAKE_MATCH_")
foreach(name IN LISTS names)
  set(was_${{name}} "${{${{name}}}}")
endforeach()
@HOLDFAST@
foreach(name IN LISTS names)
  if(NOT "${{${{name}}}}" STREQUAL "${{was_${{name}}}}")
    message(SEND_ERROR "${{name}} was '${{was_${{name}}}}' and is '${{${{name}}}}'")
  endif()
endforeach()
find_package(Protobuf CONFIG QUIET)
if(NOT Protobuf_FOUND)
  find_package(Protobuf REQUIRED)
endif()
find_package(gRPC CONFIG REQUIRED)
"""
OWN_SOURCE = """
#include <holdfast/client.h>
#include "base/time.h"
#if __has_include("client/transport.h") || __has_include("holdfast/v1/types.pb.h")
#error "this header is not installed"
#endif
int own = kOwn;
"""
LAUNCHER = f"""#!/bin/sh
echo "$*" >>"$(dirname "$0")/launched"
exec {shutil.which("ccache") or ""} "$@"
"""


class EmbedTest(harness.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        """Creates a repository with one commit, which has the current files of this checkout."""
        cls.repository = tempfile.mkdtemp(prefix="holdfast-embed-")
        cls.addClassCleanup(shutil.rmtree, cls.repository)
        run("git", "init", "--quiet", cls.repository)
        git = ("git", "-C", REPOSITORY, f"--git-dir={cls.repository}/.git", f"--work-tree={REPOSITORY}",
               "-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgSign=false")
        run(*git, "add", "--all")
        run(*git, "commit", "--quiet", "--message=now")

    def lines_of_the_page(self) -> str:
        with open(os.path.join(REPOSITORY, "docs/guides/cpp-client.md"), encoding="utf-8") as page:
            lines = re.findall(r"^```cmake\n(.*?)^```", page.read(), re.M | re.S)[0]
        return lines.replace("<this repository>", f"file://{self.repository}").replace("<release or commit>", "HEAD")

    def write(self, name: str, text: str, mode: int = 0o644) -> None:
        path = self.path(name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        os.chmod(path, mode)

    def configure(self, source: str, without: set[str], *options: str) -> str:
        """Runs CMake with the packages in `without` hidden, and returns the build folder."""
        built = tempfile.mkdtemp(dir=self.folder)
        run("cmake", "-S", source, "-B", built, *options,
            *(f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in without))
        return built

    def test_only_what_the_client_needs_is_looked_for(self) -> None:
        with open(os.path.join(REPOSITORY, "cmake", "HoldfastDependencies.cmake"), encoding="utf-8") as file:
            text = file.read().partition("HOLDFAST_CLIENT_ONLY")[2]
        others = set(re.findall(r"(?:find_package|_holdfast_require)\((\w+)", text)) - GRPC_DEPENDENCIES
        self.assertIn("GTest", others)
        self.write("project/CMakeLists.txt", PLAIN.replace("@HOLDFAST@", self.lines_of_the_page()))
        part = self.configure(self.path("project"), others)
        alone = self.configure(REPOSITORY, others, "-DHOLDFAST_CLIENT_ONLY=ON", "-DCMAKE_INSTALL_PREFIX=/usr")
        for built in (part, alone):
            with open(os.path.join(built, "CMakeCache.txt"), encoding="utf-8") as file:
                cache = file.read()
            for module in re.findall(r"pkg_\w+\((\w+)", text):
                self.assertNotIn(module, cache)
        # Distributions allow no rpath to a system folder.
        with open(os.path.join(alone, "holdfast-client.pc"), encoding="utf-8") as file:
            self.assertNotIn("rpath", file.read())

    def test_libraries_of_the_project_are_taken(self) -> None:
        self.write("project/CMakeLists.txt", WITH_LIBRARIES.replace("@HOLDFAST@", self.lines_of_the_page()))
        self.configure(self.path("project"), {"Protobuf", "gRPC", "fmt"})

    def test_a_project_with_rules_of_its_own(self) -> None:
        self.write("project/own/base/time.h", "inline constexpr int kOwn = 1;\n")
        self.write("project/own.cc", OWN_SOURCE)
        self.write("project/launcher", LAUNCHER, mode=0o755)
        fetched = self.lines_of_the_page()
        there = "${CMAKE_BINARY_DIR}/_deps/holdfast"
        added = re.sub(r"(?s)^include.*MakeAvailable\(holdfast\)$",
                       f'add_subdirectory("{there}-src" "{there}-build")', fetched, flags=re.M)
        self.assertNotEqual(added, fetched)
        server = self.server()
        # The second pass links the already compiled objects in another way.
        for shared, lines in (("OFF", fetched), ("ON", added)):
            self.write("project/CMakeLists.txt", WITH_RULES.replace("@HOLDFAST@", lines))
            built, prefix = self.path("built"), self.path(f"installed-{shared}")
            run("cmake", "-S", self.path("project"), "-B", built, f"-DBUILD_SHARED_LIBS={shared}")
            run("cmake", "--build", built, "-j2", env={"CCACHE_BASEDIR": self.folder, "CCACHE_NOHASHDIR": "1"})
            run("cmake", "--install", built, "--prefix", prefix)
            for program in (f"{built}/out/app", f"{prefix}/bin/app"):
                self.assertEqual(run(program, server.address, shared + program).splitlines()[-1], "done")
            if shared == "OFF":
                self.assertEqual(sorted(os.listdir(f"{built}/out")), ["app", *(
                    f"libholdfast_{module}.a" for module in ("base", "bucket", "client", "proto"))])
                self.assertEqual(os.listdir(prefix), ["bin"])
        self.assertFalse(os.path.exists(f"{built}/compile_commands.json"))
        with open(self.path("project/launched"), encoding="utf-8") as file:
            launched = file.read()
        self.assertIn("holdfast_client.dir", launched)
        self.assertNotIn("ccache", launched)
        self.assertIn("Total Tests: 1\n", run("ctest", "--test-dir", built, "-N"))


if __name__ == "__main__":
    harness.main()
