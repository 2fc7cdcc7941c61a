// Is there one order of everything that happened to a lock which explains all answers, and in which
// what was answered comes before what was asked for later? A search in the manner of Wing and Gong
// with Lowe's memory of visited states, over this model: the lock is free, or held by one lease;
// grants come in the order of their tokens and only when it is free; a lease ends by a release or
// by itself, not before a given moment. An answer is a fact that has to hold at one moment between
// question and answer.
//
// Three properties of this model keep the search small. Facts change nothing, so each is taken as
// soon as it is true. How a lease ended follows from the answers about it. Grants whose answer is
// lost matter only as an explanation of "held", and of those that are possible the one that can end
// first is as good as any. So the only choice is, when the lock is free and somebody was told that
// it is not: the next known grant, or a lost one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "common/base/time.h"
#include "service/core/outcome.h"

namespace holdfast::check {

inline constexpr std::size_t kNoLease = static_cast<std::size_t>(-1);

struct LockGrant {
  core::Token token = 0;
  BootTime invoked{};
  BootTime answered{};
  BootTime ends_from{};   // it can have ended from here on; BootTime::max(): it cannot
  bool released = false;  // answers say that it was a release which ended it
  std::size_t op = 0;     // for whoever reads the result
};

// A grant of which nobody had an answer: it may have happened at any time from `invoked` on.
struct LostGrant {
  BootTime invoked{};
  BootTime ends_from{};
  std::size_t op = 0;
};

struct LockFact {
  enum class Kind : std::uint8_t {
    kHeld,        // by whomever
    kFree,        // by nobody
    kCurrent,     // `lease` holds
    kNotCurrent,  // `lease` does not hold
    kReleased,    // `lease` was ended by a release
    kEnded,       // `lease` ended otherwise
  };
  Kind kind = Kind::kHeld;
  std::size_t lease = kNoLease;  // its place in `grants`
  BootTime invoked{};
  BootTime answered{};
  std::size_t op = 0;
};

struct LockHistory {
  std::vector<LockGrant> grants;
  std::vector<LostGrant> lost;
  std::vector<LockFact> facts;
};

struct SearchBounds {
  std::uint64_t steps_max = 5'000'000;
  std::size_t states_max = 200'000;
};

struct Linearization {
  enum class Verdict : std::uint8_t {
    kExplained,
    kImpossible,
    kUndecided,  // a bound was reached
  };
  Verdict verdict = Verdict::kExplained;
  std::uint64_t steps = 0;
  // kImpossible: the operation at which the best attempt got stuck, and which lease held then.
  std::size_t stuck_op = 0;
  BootTime stuck_at{};
  std::size_t stuck_lease = kNoLease;  // place in `grants`; kNoLease: free, or a lost grant
  // kExplained: lost grants that happened in the order that was found.
  std::vector<std::size_t> used_ops;
};

Linearization Linearize(const LockHistory& history, const SearchBounds& bounds);

}  // namespace holdfast::check
