// Decides when a node takes a snapshot, and knows the newest one on its disk. It does no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "service/engine/status.h"
#include "service/journal/snapshot_store.h"

namespace holdfast::engine {

class SnapshotSchedule {
 public:
  using Peers = std::map<std::string, PeerState>;

  SnapshotSchedule(std::string node, std::uint64_t snapshot_bytes,
                   const journal::SnapshotHeader& start)
      : node_(std::move(node)), snapshot_bytes_(snapshot_bytes), last_(start) {}

  const journal::SnapshotHeader& last() const { return last_; }
  void CountEntry(std::uint64_t bytes) { bytes_since_ += bytes; }
  void OnRecords(const std::vector<PeerState>& nodes, bool leads, std::uint64_t last_index);
  // Returns true if the caller must now save its state, and then call OnSaved.
  bool BeginIfDue(bool leads, std::uint32_t feature_level, const Peers& peers);
  void OnSaved(const journal::SnapshotHeader& header, bool saved);
  void OnInstalled(const journal::SnapshotHeader& header);

 private:
  std::uint64_t Interval(bool leads, std::uint32_t feature_level, const Peers& peers) const;

  const std::string node_;
  const std::uint64_t snapshot_bytes_;
  journal::SnapshotHeader last_;
  std::uint64_t bytes_since_ = 0;
  std::uint64_t covered_by_others_ = 0;
  bool is_saving_ = false;
  bool has_saved_ = false;
};

}  // namespace holdfast::engine
