// Outcomes: the answers to commands, as data. None of them is an error; see
// docs/reference/semantics.md for when each is given.
#pragma once

#include "service/core/messages.h"
#include "service/core/one_of.h"

namespace holdfast::core {

struct OutcomeList : Messages::Outcomes {
  static constexpr bool kCopyable = false;
};
using Outcome = OneOf<OutcomeList>;

// Whether it did what was asked.
bool Succeeded(const Outcome& outcome);

}  // namespace holdfast::core
