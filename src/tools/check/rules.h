// The interface of a checker for one part of the state machine.
//
// A checker sees only what clients and watchers could know, and never looks into the state. So the
// same checker serves a single state machine, the simulator and a recorded log. Its memory grows
// with the history. Not thread-safe.
#pragma once

#include <functional>
#include <string>

#include "service/core/command.h"
#include "service/core/event.h"
#include "service/core/view.h"

namespace holdfast::check {

// Answers a query at the state and the time of the last batch.
using AnswerQuery = std::function<core::View(const core::Query&)>;

class Rules {
 public:
  Rules() = default;
  virtual ~Rules() = default;
  Rules(const Rules&) = delete;
  Rules& operator=(const Rules&) = delete;

  // Returns the first rule that the history breaks up to this batch, or an empty text. `applied` is
  // the result of applying the batch. `backlog` says that due work is left over, so that a lease
  // may outlive its deadline. Every batch must be passed once, in order.
  virtual std::string Observe(const core::Batch& batch, const core::Applied& applied,
                              bool backlog) = 0;
  // Makes queries as a client could, and returns the first rule that an answer breaks, or an empty
  // text. It may be called after any batch.
  virtual std::string JudgeAnswers(const AnswerQuery& /*answer*/) const { return {}; }
};

}  // namespace holdfast::check
