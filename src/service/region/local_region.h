// Read-only access to this node's own region: its settings and the state of its replicated log. The
// parts of the region controller depend on this interface, so tests need no cluster.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/check.h"
#include "service/core/domains/domains.h"
#include "service/core/machine.h"
#include "service/engine/status.h"
#include "service/region/options.h"

namespace holdfast::region {

class LocalRegion {
 public:
  virtual ~LocalRegion() = default;

  virtual const Options& options() const = 0;
  // The state after the last committed batch. The object is replaced when the node changes its
  // role, so callers must not keep the reference.
  virtual const core::Machine& machine() const = 0;
  // Identifies the log. A region that has lost its log, or was restored, has a new id.
  virtual const Id128& log_id() const = 0;
  // The epoch of the log's leader, which rises with each change of leaders.
  virtual std::uint64_t leader_epoch() const = 0;
  // Returns the records of all nodes of the region.
  virtual std::vector<journal::etcd::NodeRecord> ListNodes() const = 0;

  // The configured name of the region.
  const std::string& name() const { return options().name; }
  const core::Domains& domains() const { return machine().domains(); }
  // The regions and domains as the log last recorded them from the global tier.
  const core::Topology& topology() const { return domains().topology(); }
  // Returns the log's state of a domain, which must be in topology().
  const core::LocalDomainState& StateOf(std::string_view domain) const {
    const core::LocalDomainState* state = domains().Find(domain);
    HF_CHECK(state != nullptr, "the log has a state for each domain of its topology");
    return *state;
  }
};

// Remembers when the local log last committed a batch. A working log commits several times per
// second even when it is idle, so a long pause means that this node's state may be stale.
class CommitMonitor {
 public:
  explicit CommitMonitor(BootTime now) : committed_at_(now) {}

  // Takes the index of the last committed batch.
  void Observe(std::uint64_t index, BootTime now) {
    if (index != index_) {
      index_ = index;
      committed_at_ = now;
    }
  }
  BootTime committed_at() const { return committed_at_; }

 private:
  std::uint64_t index_ = 0;
  BootTime committed_at_;
};

}  // namespace holdfast::region
