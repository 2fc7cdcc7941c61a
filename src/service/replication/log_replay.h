// Applies the log that is in etcd to a state, as a standby would, for whoever can wait for the
// answers: a recovery, and the snapshots of a leader without standbys.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "service/core/machine.h"
#include "service/journal/chain.h"
#include "service/replication/etcd_layout.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::engine {

// Does a transaction and waits for its answer, for some seconds at most.
using EtcdCall = std::function<journal::etcd::Answer(const journal::etcd::Txn&)>;

inline constexpr std::int64_t kSlotsPerList = 64;
// The entries in etcd from `from` on, as they are there: kSlotsPerList of them, or fewer at the end
// of the log. An error is the call's.
Result<std::vector<journal::etcd::KeyValue>> ListSlots(const EtcdCall& call,
                                                       const journal::etcd::Layout& layout,
                                                       std::uint64_t from);

struct LogReplay {
  journal::ChainEnd end;         // of the last whole batch that was applied
  std::uint64_t epoch_seen = 0;  // the highest of any entry, also of a batch that is not whole
  bool is_cut_short =
      false;  // The next entry is damaged or missing, or does not continue the state.
};

// From `end`, where `machine` is, to the entry `until` at most, in whole batches; less far where
// the log ends, or does not continue `end`. An error is a call's.
Result<LogReplay> ReplayLog(const EtcdCall& call, const journal::etcd::Layout& layout,
                            core::Machine& machine, const journal::ChainEnd& end,
                            std::uint64_t until);

}  // namespace holdfast::engine
