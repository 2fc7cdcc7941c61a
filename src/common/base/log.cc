#include "common/base/log.h"

#include <cstdlib>
#include <string>

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include "common/base/escape.h"

namespace holdfast::log {
namespace {

spdlog::level::level_enum Translate(Level level) {
  switch (level) {
    case Level::kDebug:
      return spdlog::level::debug;
    case Level::kInfo:
      return spdlog::level::info;
    case Level::kWarning:
      return spdlog::level::warn;
    case Level::kError:
      return spdlog::level::err;
    case Level::kNone:
      return spdlog::level::off;
  }
  return spdlog::level::err;
}

// The logger is never destroyed, because a thread of gRPC may log while the process exits.
spdlog::logger& Logger() {
  static const auto* const logger = [] {
    auto made = spdlog::stderr_logger_mt("holdfast");
    const char* label = std::getenv(kLabelVariable);  // NOLINT(concurrency-mt-unsafe): it is fixed
    made->set_pattern(
        "%Y-%m-%dT%H:%M:%S.%eZ %l " + (label == nullptr ? "" : std::string(label) + ": ") + "%v",
        spdlog::pattern_time_type::utc);
    return new std::shared_ptr<spdlog::logger>(made);
  }();
  return **logger;
}

}  // namespace

std::optional<Level> ParseLevel(std::string_view name) {
  return name == "debug"     ? std::optional(Level::kDebug)
         : name == "info"    ? std::optional(Level::kInfo)
         : name == "warning" ? std::optional(Level::kWarning)
         : name == "error"   ? std::optional(Level::kError)
                             : std::nullopt;
}

void SetLevel(Level level) {
  Logger().set_level(Translate(level));
}

bool Enabled(Level level) {
  return Logger().should_log(Translate(level));
}

void Write(Level level, std::string_view line) {
  Logger().log(Translate(level), EscapeLine(line));
}

}  // namespace holdfast::log
