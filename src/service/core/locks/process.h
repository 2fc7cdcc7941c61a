// How an agent records which of its processes asked for a lock.
//
// The agent adds an entry to the metadata of the acquire, and the API shows that entry as a field
// of its own. The state machine treats it like any other metadata, so it needs no feature level.
// Like the owner, it is a claim that the service cannot verify.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "service/core/terms.h"

namespace holdfast::core {

struct Process {
  std::string host;
  std::uint32_t uid = 0;
  std::uint32_t pid = 0;
  std::string program;

  bool operator==(const Process&) const = default;
};

// Adds the entry to sorted metadata, in place of one that the process has written itself. The entry
// is left out if it does not fit, because a lock must never fail for its sake.
void AddProcess(const Process& process, std::vector<MetadataEntry>& metadata);

// Returns nothing unless this is a well-formed entry of AddProcess.
std::optional<Process> ProcessIn(const MetadataEntry& entry);

}  // namespace holdfast::core
