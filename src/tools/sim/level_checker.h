// Checks when the feature level of a log rises:
//
// - A leader's first batch brings the log to kFeatureLevelMin, and no client's command is sealed
//   below that level or together with a rise.
// - A log rises further only to a level that all registered nodes have supported at once. That may
//   have been a moment ago, because a node can register while the rise is on its way to etcd.
#pragma once

#include <cstdint>
#include <string>

#include "service/core/command.h"
#include "service/core/limits.h"
#include "service/replication/etcd_layout.h"
#include "service/replication/testing/fake_etcd.h"

namespace holdfast::sim {

// Judges a batch that this program has sealed by the first rule, and returns the violation or an
// empty text. `level` is that of the log after the batch.
std::string CheckSealedLevel(const core::Batch& batch, std::uint32_t level);

// Judges one log of a cluster by the second rule.
class RiseChecker {
 public:
  // Call this whenever the records of the nodes have changed.
  void ObserveNodes(const journal::etcd::FakeEtcd& store, const journal::etcd::Layout& layout);
  // Returns the violation, or an empty text.
  std::string CheckBatch(const core::Batch& batch) const;

 private:
  // The highest level that all registered nodes have supported at once.
  std::uint32_t supported_ = core::kFeatureLevelMin;
  // The node that supported the least at the last look. It is empty while none has registered.
  std::string oldest_node_;
};

}  // namespace holdfast::sim
