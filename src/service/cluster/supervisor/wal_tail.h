// etcd syncs each entry, but records that it is committed only with the next one, and
// --force-new-cluster drops what is not recorded as committed. After a power cut, a recovery would
// thus lose the last acknowledged write, although the survivor's disk has it.
#pragma once

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "holdfast/result.h"

namespace holdfast::cluster {

struct WalAppend {
  std::size_t offset = 0;
  std::string bytes;
};

// Takes the newest WAL file of etcd 3.5, and returns the record that marks all its entries as
// committed. The outcome of the others was unknown to their clients, so a recovery may keep them.
// Returns nothing if that is not needed, or if the file is damaged, which etcd must judge.
std::optional<WalAppend> PlanCommitOfTail(std::string_view wal);

// `folder` is the WAL directory in a private copy of the member's data.
Status CommitWalTail(const std::filesystem::path& folder, bool accept_damage);

}  // namespace holdfast::cluster
