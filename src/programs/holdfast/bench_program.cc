#include "programs/holdfast/bench_program.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <sstream>
#include <string>
#include <system_error>
#include <vector>

#include <fmt/format.h>
#include <unistd.h>

#include "common/base/errors.h"
#include "common/cmdline/words.h"
#include "common/process/program_path.h"

namespace holdfast::cli {
namespace {

constexpr const char* kProgram = "holdfast-bench";
constexpr const char* kVerb = "bench";

// Returns the subcommand of the line `holdfast COMMAND ...` that a shell wants to complete.
std::string VerbToComplete() {
  const char* line = std::getenv("COMP_LINE");  // NOLINT(concurrency-mt-unsafe): one thread so far
  std::istringstream words(line == nullptr ? "" : line);
  std::string program;
  std::string verb;
  words >> program >> verb;
  return verb;
}

// Returns the arguments for holdfast-bench, or nothing if the call is not for that program.
std::optional<std::vector<std::string>> WordsForBench(std::vector<std::string> words) {
  if (words.empty()) {
    return std::nullopt;
  }
  if (words.front() == "__complete") {
    return VerbToComplete() == kVerb ? std::optional(words) : std::nullopt;
  }
  if (words.front() == "help" || words.front() == "--help" || words.front() == "-h") {
    words.erase(words.begin());
    words.emplace_back("--help");
  }
  if (words.front() != kVerb) {
    return std::nullopt;
  }
  words.erase(words.begin());
  return words;
}

// Returns only if it fails.
Error Execute(std::vector<std::string> words) {
  std::string name = kProgram;
  std::vector<char*> arguments = {name.data()};
  for (std::string& word : words) {
    arguments.push_back(word.data());
  }
  arguments.push_back(nullptr);
  setenv(kBenchCaller, ProgramPath().c_str(), 1);  // NOLINT(concurrency-mt-unsafe)
  const std::string beside = PathBeside(kProgram);
  execv(beside.c_str(), arguments.data());
  if (errno == ENOENT) {
    execvp(kProgram, arguments.data());
  }
  if (errno == ENOENT) {
    return UnavailableError(
        fmt::format("{} is not installed: it was not found at {} or in PATH. Install the Debian "
                    "package, or in a checkout run `./dev build release {}`",
                    kProgram, beside, kProgram));
  }
  return UnavailableError(
      fmt::format("cannot run {}: {}", kProgram, std::generic_category().message(errno)));
}

}  // namespace

std::optional<int> BecomeBench(int argc, const char* const* argv) {
  const auto words = WordsForBench({argv + std::min(argc, 1), argv + argc});
  if (!words.has_value()) {
    return std::nullopt;
  }
  const Error error = Execute(*words);
  if (*words == std::vector<std::string>{"__complete"}) {
    return kDone;  // A message would disturb a user who is typing.
  }
  PrintError(WantsJson(*words) ? Format::kJson : Format::kText, error);
  return ExitCodeOf(error);
}

}  // namespace holdfast::cli
