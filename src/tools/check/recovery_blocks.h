// The blocks after a recovery, as the commands of a history set and lift them.
#pragma once

#include <map>
#include <string>

#include "service/core/command.h"
#include "service/core/event.h"

namespace holdfast::check {

// Events do not say where in their batch they happened. So a lift counts for its whole batch, and a
// recovery only from the next batch on.
class RecoveryBlocks {
 public:
  void BeginBatch(const core::Batch& batch, const core::Applied& applied);
  void EndBatch(const core::Batch& batch);
  // Returns the least time that must be left of the namespace's block.
  core::BlockTimes Left(const std::string& name_space, Timestamp now) const;

 private:
  Timestamp begun_{};
  std::map<std::string, core::BlockTimes> namespaces_;
  core::BlockTimes others_;
};

}  // namespace holdfast::check
