#include "service/replication/log_replay.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "service/engine/recovery.h"
#include "service/replication/etcd_append.h"

namespace holdfast::engine {

namespace etcd = journal::etcd;

Result<std::vector<etcd::KeyValue>> ListSlots(const EtcdCall& call, const etcd::Layout& layout,
                                              std::uint64_t from) {
  etcd::Txn txn;
  // With the trim record, the client can tell that a member has lost an entry.
  txn.then = {etcd::Get{layout.Trim(), {}},
              etcd::Get{layout.Slot(from), etcd::PrefixEnd(layout.Slots()), kSlotsPerList}};
  etcd::Answer answer = call(txn);
  if (const auto* failure = std::get_if<etcd::Failure>(&answer); failure != nullptr) {
    return failure->error;
  }
  return std::move(std::get<etcd::TxnResult>(answer).gets[1]);
}

Result<LogReplay> ReplayLog(const EtcdCall& call, const etcd::Layout& layout,
                            core::Machine& machine, const journal::ChainEnd& end,
                            std::uint64_t until) {
  LogReplay replay{end, 0};
  etcd::Follower follower(layout, end);
  Replayer replayer(machine);
  journal::Entry entry;
  while (follower.last().index < until) {
    const Result<std::vector<etcd::KeyValue>> slots =
        ListSlots(call, layout, follower.last().index + 1);
    if (!slots.ok()) {
      return slots.error();
    }
    for (const etcd::KeyValue& slot : *slots) {
      if (follower.last().index == until) {
        return replay;
      }
      if (follower.Take(slot, entry) != etcd::Follower::Verdict::kNext ||
          !replayer.Feed(entry).ok()) {
        replay.is_cut_short = true;
        return replay;
      }
      replay.epoch_seen = std::max(replay.epoch_seen, entry.epoch);
      if (replayer.completed()) {
        replay.end = {follower.last(), entry.time};
      }
    }
    if (std::ssize(*slots) < kSlotsPerList) {
      break;
    }
  }
  return replay;
}

}  // namespace holdfast::engine
