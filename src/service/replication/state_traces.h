// The traces of the newest states of this node, and whether other nodes had the same ones: the same
// log gives the same state everywhere (I10). Nodes publish the trace of a state in their records.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace holdfast::engine {

struct StateTrace {
  std::uint64_t index = 0;  // of the entry that completed the state
  std::uint64_t trace = 0;
};

// Not thread-safe.
class StateTraces {
 public:
  // After each batch; the index rises.
  void Note(const StateTrace& state) { newest_[next_++ % kKept] = state; }

  // Whether this node is the one whose state is wrong, as far as the others tell: more of them had
  // another one than had the same. If it stands one against one, it is not the leader, whose
  // answers clients have had. `leader`: none if this node leads. What another one says of an older
  // state counts only together with the leader's word.
  bool Outvoted(const std::optional<StateTrace>& leader,
                const std::vector<StateTrace>& others) const {
    int against = leader.has_value() ? Against(*leader) : -1;
    if (against == 0) {
      return false;
    }
    for (const StateTrace& other : others) {
      against += Against(other);
    }
    return against > 0;
  }

  bool Differs(const StateTrace& other) const { return Against(other) > 0; }

 private:
  // 1: this node had another state there, -1: the same, 0: it does not know.
  int Against(const StateTrace& other) const {
    for (const StateTrace& state : newest_) {
      if (state.index == other.index && state.index != 0) {
        return state.trace == other.trace ? -1 : 1;
      }
    }
    return 0;
  }

  // Several seconds of batches: records are written every two.
  static constexpr std::size_t kKept = 4096;

  std::array<StateTrace, kKept> newest_{};
  std::size_t next_ = 0;
};

}  // namespace holdfast::engine
