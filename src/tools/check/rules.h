// The rules of one part, judged by what applying batches answered.
//
// They know only what clients and watchers could know, and never look into the state: the same
// rules serve one state machine, the simulator and a recorded log. Memory grows with the history.
// Not thread-safe.
#pragma once

#include <string>

#include "service/core/command.h"
#include "service/core/event.h"

namespace holdfast::check {

class Rules {
 public:
  Rules() = default;
  virtual ~Rules() = default;
  Rules(const Rules&) = delete;
  Rules& operator=(const Rules&) = delete;

  // The first rule that the history breaks up to this batch, or empty. `applied` is what applying
  // the batch gave; `backlog` tells that due work is left over, so that a lease may outlive its
  // deadline. Every batch comes once, in order.
  virtual std::string Observe(const core::Batch& batch, const core::Applied& applied,
                              bool backlog) = 0;
};

}  // namespace holdfast::check
