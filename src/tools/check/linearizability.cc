#include "tools/check/linearizability.h"

#include <algorithm>
#include <numeric>
#include <set>
#include <utility>

namespace holdfast::check {
namespace {

using Key = std::pair<std::uint64_t, std::uint64_t>;

// Well mixed bits for the number of an operation, so that the combination of many stands for the
// set of them.
std::uint64_t Mix(std::uint64_t number) {
  number += 0x9e3779b97f4a7c15;
  number = (number ^ (number >> 30)) * 0xbf58476d1ce4e5b9;
  number = (number ^ (number >> 27)) * 0x94d049bb133111eb;
  return number ^ (number >> 31);
}

// Places 0 .. size-1 in a given order, from which any can be taken, and put back in reverse order,
// at no cost.
class LinkedOrder {
 public:
  explicit LinkedOrder(const std::vector<std::size_t>& order)
      : end_(order.size()), next_(order.size() + 1), previous_(order.size() + 1) {
    std::size_t last = end_;
    for (const std::size_t place : order) {
      next_[last] = place;
      previous_[place] = last;
      last = place;
    }
    next_[last] = end_;
    previous_[end_] = last;
  }
  std::size_t first() const { return next_[end_]; }
  std::size_t after(std::size_t place) const { return next_[place]; }
  std::size_t end() const { return end_; }
  void Take(std::size_t place) {
    next_[previous_[place]] = next_[place];
    previous_[next_[place]] = previous_[place];
  }
  void PutBack(std::size_t place) {
    next_[previous_[place]] = place;
    previous_[next_[place]] = place;
  }

 private:
  std::size_t end_;
  std::vector<std::size_t> next_;
  std::vector<std::size_t> previous_;
};

template <typename Less>
std::vector<std::size_t> Sorted(std::size_t size, Less less) {
  std::vector<std::size_t> order(size);
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::stable_sort(order.begin(), order.end(), less);
  return order;
}

class Search {
 public:
  Search(const LockHistory& history, const SearchBounds& bounds)
      : history_(history),
        bounds_(bounds),
        by_token_(Sorted(history.grants.size(),
                         [&](std::size_t a, std::size_t b) {
                           const LockGrant& x = history.grants[a];
                           const LockGrant& y = history.grants[b];
                           return std::pair(x.token, x.answered) < std::pair(y.token, y.answered);
                         })),
        place_(history.grants.size()),
        first_answer_from_(history.grants.size() + 1, history.grants.size()),
        lost_by_end_(Sorted(history.lost.size(),
                            [&](std::size_t a, std::size_t b) {
                              return history.lost[a].ends_from < history.lost[b].ends_from;
                            })),
        lost_used_(history.lost.size(), false),
        by_invoked_(Sorted(history.facts.size(),
                           [&](std::size_t a, std::size_t b) {
                             return history.facts[a].invoked < history.facts[b].invoked;
                           })),
        by_answered_(Sorted(history.facts.size(), [&](std::size_t a, std::size_t b) {
          return history.facts[a].answered < history.facts[b].answered;
        })) {
    for (std::size_t i = 0; i < by_token_.size(); ++i) {
      place_[by_token_[i]] = i;
    }
    for (std::size_t i = by_token_.size(); i-- > 0;) {
      const std::size_t later = first_answer_from_[i + 1];
      first_answer_from_[i] =
          later < by_token_.size() && GrantAt(later).answered < GrantAt(i).answered ? later : i;
    }
  }

  Linearization Run() {
    while (true) {
      if (result_.steps > bounds_.steps_max || visited_.size() > bounds_.states_max) {
        result_.verdict = Linearization::Verdict::kUndecided;
        return std::move(result_);
      }
      TakeFacts();
      if (by_answered_.first() == by_answered_.end() && next_ == by_token_.size()) {
        Explain();
        return std::move(result_);
      }
      if (!Move() && !Backtrack()) {
        result_.verdict = Linearization::Verdict::kImpossible;
        return std::move(result_);
      }
    }
  }

 private:
  // A state in which the lock was free, the next known grant was chosen, and a lost one is still to
  // be tried.
  struct Choice {
    std::size_t taken = 0;  // facts
    std::size_t used = 0;   // lost grants
    std::size_t next = 0;
  };

  const LockGrant& GrantAt(std::size_t place) const { return history_.grants[by_token_[place]]; }

  // Nothing that was asked for after this moment may come before what is still open. Never falls
  // on the way down.
  BootTime Horizon() const {
    BootTime horizon = BootTime::max();
    if (const std::size_t fact = by_answered_.first(); fact != by_answered_.end()) {
      horizon = history_.facts[fact].answered;
    }
    if (next_ < by_token_.size()) {
      horizon = std::min(horizon, GrantAt(first_answer_from_[next_]).answered);
    }
    return horizon;
  }

  bool IsTrue(const LockFact& fact) const {
    using Kind = LockFact::Kind;
    if (fact.kind == Kind::kHeld) {
      return holder_ != Holder::kNobody;
    }
    if (fact.kind == Kind::kFree) {
      return holder_ == Holder::kNobody;
    }
    const std::size_t place = place_[fact.lease];
    const bool current = holder_ == Holder::kKnown && place + 1 == next_;
    const bool over = place < next_ && !current;
    const bool released = history_.grants[fact.lease].released;
    switch (fact.kind) {
      case Kind::kCurrent:
        return current;
      case Kind::kNotCurrent:
        return !current;
      case Kind::kReleased:
        return over && released;
      case Kind::kEnded:
        return over && !released;
      case Kind::kHeld:
      case Kind::kFree:
        break;
    }
    return false;
  }

  // Everything that is true now and may come now.
  void TakeFacts() {
    held_wanted_ = false;
    bool again = true;
    while (again) {
      again = false;
      const BootTime horizon = Horizon();
      for (std::size_t fact = by_invoked_.first();
           fact != by_invoked_.end() && history_.facts[fact].invoked <= horizon;
           fact = by_invoked_.after(fact)) {
        ++result_.steps;
        if (IsTrue(history_.facts[fact])) {
          by_invoked_.Take(fact);
          by_answered_.Take(fact);
          taken_.push_back(fact);
          Mark(fact);
          again = true;
        } else if (history_.facts[fact].kind == LockFact::Kind::kHeld) {
          held_wanted_ = true;
        }
      }
    }
  }

  // One change of the lock; false: there is none.
  bool Move() {
    ++result_.steps;
    const BootTime horizon = Horizon();
    NoteProgress();
    if (holder_ == Holder::kKnown && GrantAt(next_ - 1).ends_from <= horizon) {
      holder_ = Holder::kNobody;
      return true;
    }
    if (holder_ == Holder::kLost && history_.lost[used_.back()].ends_from <= horizon) {
      holder_ = Holder::kNobody;
      return true;
    }
    if (holder_ != Holder::kNobody) {
      return false;
    }
    const bool choice = held_wanted_ && used_.size() < history_.lost.size();
    if (choice && !visited_.insert(StateKey()).second) {
      return false;
    }
    if (next_ < by_token_.size() && GrantAt(next_).invoked <= horizon) {
      if (choice) {
        choices_.push_back({taken_.size(), used_.size(), next_});
      }
      ++next_;
      holder_ = Holder::kKnown;
      return true;
    }
    return choice && TakeLost(horizon);
  }

  bool TakeLost(BootTime horizon) {
    for (const std::size_t lost : lost_by_end_) {
      ++result_.steps;
      if (!lost_used_[lost] && history_.lost[lost].invoked <= horizon) {
        lost_used_[lost] = true;
        used_.push_back(lost);
        Mark(history_.facts.size() + lost);
        holder_ = Holder::kLost;
        return true;
      }
    }
    return false;
  }

  bool Backtrack() {
    while (!choices_.empty()) {
      const Choice choice = choices_.back();
      choices_.pop_back();
      while (taken_.size() > choice.taken) {
        ++result_.steps;
        by_answered_.PutBack(taken_.back());
        by_invoked_.PutBack(taken_.back());
        Mark(taken_.back());
        taken_.pop_back();
      }
      while (used_.size() > choice.used) {
        lost_used_[used_.back()] = false;
        Mark(history_.facts.size() + used_.back());
        used_.pop_back();
      }
      next_ = choice.next;
      holder_ = Holder::kNobody;
      if (TakeLost(Horizon())) {
        return true;
      }
    }
    return false;
  }

  // The second time takes it back.
  void Mark(std::size_t number) {
    marks_.first ^= Mix(2 * number);
    marks_.second ^= Mix(2 * number + 1);
  }
  Key StateKey() const { return {marks_.first ^ Mix(~next_), marks_.second + next_}; }

  void NoteProgress() {
    const std::size_t progress = taken_.size() + next_;
    if (progress < best_) {
      return;
    }
    best_ = progress;
    const std::size_t fact = by_answered_.first();
    result_.stuck_at = Horizon();
    if (fact != by_answered_.end() && history_.facts[fact].answered == result_.stuck_at) {
      result_.stuck_op = history_.facts[fact].op;
    } else if (next_ < by_token_.size()) {
      result_.stuck_op = GrantAt(first_answer_from_[next_]).op;
    }
    result_.stuck_lease = holder_ == Holder::kKnown ? by_token_[next_ - 1] : kNoLease;
  }

  void Explain() {
    result_.verdict = Linearization::Verdict::kExplained;
    for (const std::size_t lost : used_) {
      result_.used_ops.push_back(history_.lost[lost].op);
    }
  }

  enum class Holder : std::uint8_t { kNobody, kKnown, kLost };

  const LockHistory& history_;
  const SearchBounds& bounds_;
  const std::vector<std::size_t> by_token_;  // grants
  std::vector<std::size_t> place_;           // of each grant in by_token_
  // Which grant from this place on was answered first.
  std::vector<std::size_t> first_answer_from_;
  const std::vector<std::size_t> lost_by_end_;
  std::vector<bool> lost_used_;
  LinkedOrder by_invoked_;  // facts that are still open
  LinkedOrder by_answered_;

  std::size_t next_ = 0;  // place of the next known grant
  Holder holder_ = Holder::kNobody;
  std::vector<std::size_t> taken_;  // facts, in order
  std::vector<std::size_t> used_;   // lost grants, in order
  bool held_wanted_ = false;
  Key marks_;
  std::vector<Choice> choices_;
  std::set<Key> visited_;
  std::size_t best_ = 0;
  Linearization result_;
};

}  // namespace

Linearization Linearize(const LockHistory& history, const SearchBounds& bounds) {
  return Search(history, bounds).Run();
}

}  // namespace holdfast::check
