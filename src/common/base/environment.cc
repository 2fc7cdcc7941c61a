// Selects gRPC's resolver, and keeps that choice from the commands that a program runs.
#include "common/base/environment.h"

#include <algorithm>
#include <cstdlib>

#include <unistd.h>

#include "common/base/check.h"

namespace holdfast {
namespace {

// putenv stores this very array, so its address tells it from an entry of the user.
char* SystemResolverEntry() {
  static char entry[] = "GRPC_DNS_RESOLVER=native";
  return &entry[0];
}

}  // namespace

void UseSystemResolver() {
  const char* chosen = std::getenv("GRPC_DNS_RESOLVER");  // NOLINT(concurrency-mt-unsafe)
  if (chosen == nullptr || *chosen == '\0') {
    const int failed = putenv(SystemResolverEntry());  // NOLINT(concurrency-mt-unsafe)
    HF_CHECK(failed == 0, "there is memory for one more variable");
  }
}

std::vector<std::string> InheritedEnvironment() {
  std::vector<std::string> entries;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    if (*entry != SystemResolverEntry()) {
      entries.emplace_back(*entry);
    }
  }
  return entries;
}

std::string TakeVariable(std::vector<std::string>& entries, const std::string& name) {
  const auto matches = [&](const std::string& entry) { return entry.starts_with(name + "="); };
  const auto found = std::ranges::find_if(entries, matches);
  std::string value = found == entries.end() ? "" : found->substr(name.size() + 1);
  std::erase_if(entries, matches);
  return value;
}

std::vector<char*> ToExecArray(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  pointers.reserve(texts.size() + 1);
  for (std::string& text : texts) {
    pointers.push_back(text.data());
  }
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace holdfast
