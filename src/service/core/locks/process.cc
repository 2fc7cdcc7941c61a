#include "service/core/locks/process.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "common/base/text.h"
#include "service/core/locks/messages.h"

namespace holdfast::core {
namespace {

// The value is "HOST UID PID PROGRAM". Only the program's name may contain spaces.
constexpr std::string_view kProcessKey = "holdfast.process";

bool ParseProcessNumber(std::string_view text, std::uint32_t& number) {
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  return error == std::errc() && end == text.end();
}

}  // namespace

void AddProcess(const Process& process, std::vector<MetadataEntry>& metadata) {
  std::erase_if(metadata, [](const MetadataEntry& entry) { return entry.key == kProcessKey; });
  const auto place = std::find_if(metadata.begin(), metadata.end(), [](const MetadataEntry& entry) {
    return entry.key >= kProcessKey;
  });
  const auto added = metadata.insert(
      place, {std::string(kProcessKey), process.host + " " + std::to_string(process.uid) + " " +
                                            std::to_string(process.pid) + " " + process.program});
  if (!CheckMetadata(metadata).ok()) {
    metadata.erase(added);
  }
}

std::optional<Process> ProcessIn(const MetadataEntry& entry) {
  if (entry.key != kProcessKey) {
    return std::nullopt;
  }
  std::string_view rest = entry.value;
  Process process;
  process.host = CutAt(rest, ' ');
  if (!ParseProcessNumber(CutAt(rest, ' '), process.uid) ||
      !ParseProcessNumber(CutAt(rest, ' '), process.pid)) {
    return std::nullopt;
  }
  process.program = rest;
  return process;
}

}  // namespace holdfast::core
