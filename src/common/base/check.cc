#include "common/base/check.h"

#include <cstdio>
#include <cstdlib>

#include <fmt/core.h>

#include "common/base/check_handler.h"

namespace holdfast {
namespace {

thread_local CheckHandler handler_in_thread = nullptr;

}  // namespace

void SetCheckHandler(CheckHandler handler) {
  handler_in_thread = handler;
}

void CheckFailed(const char* file, int line, const char* condition, const char* text) {
  const std::string what = fmt::format("{} ({}) at {}:{}", text, condition, file, line);
  if (handler_in_thread != nullptr) {
    handler_in_thread(what);
  }
  std::fprintf(stderr, "fatal: %s\n", what.c_str());
  std::fflush(stderr);
  std::abort();
}

}  // namespace holdfast
