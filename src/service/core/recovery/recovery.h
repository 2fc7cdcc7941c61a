// What a restore or recovery leaves behind until the old promises are over: a block for each
// namespace, and which sessions and quota agents are from the recovered state. The parts consult
// it.
//
// It is not a Part, because a snapshot has its section only while a recovery is in progress.
// A snapshot contains it only while it matters (docs/internals/formats/state.md).
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "service/core/context.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/recovery/messages.h"
#include "service/core/saver.h"

namespace holdfast::core {

class Recovery {
 public:
  explicit Recovery(Namespaces& namespaces) : namespaces_(namespaces) {}

  // Starts the blocks. A block of an earlier recovery that lasts longer stays.
  void Begin(Timestamp now, const BeginRecovery& command);
  Outcome Run(Context& context, const Origin& from, const LiftBlock& command);
  // A lift is journaled only while a block runs.
  Status Admit(const Look& look, const std::string& principal, const LiftBlock& command) const;
  // An alias would pass a name's requests to a domain, which knows nothing of the name's block.
  Status Admit(const Look& look, const std::string& principal, const SetAlias& command) const;
  BlocksView Answer(const Look& look, const ListBlocks& query) const;

  bool IsBlocking(Timestamp now) const { return now < last_end_; }
  // What is left of the block of this name, whether or not a namespace has it.
  BlockTimes Left(const std::string& name, Timestamp now) const {
    return IsBlocking(now) ? Find(name).Left(now) : BlockTimes{};
  }
  // The longest block that holds anything up now.
  Duration LongestLeft(Timestamp now) const;

  // The sessions up to this number, of which `live` have not ended, are never kept alive again.
  void EndSessions(std::uint64_t last_number, std::uint64_t live);
  bool HasEndedSession(std::uint64_t number) const { return number <= last_session_; }
  // A session's last promise has run out, or its client has closed it.
  void OnSessionGone(std::uint64_t number);

  // This quota agent's leases are never renewed again.
  void VoidAgent(std::uint64_t number) { voided_agents_.insert(number); }
  bool HasVoidedAgent(std::uint64_t number) const { return voided_agents_.contains(number); }
  // The agent has started again, or is forgotten.
  void OnAgentGone(std::uint64_t number) { voided_agents_.erase(number); }

  // If this is false, the state behaves as if there had been no recovery, and is not saved.
  bool IsInProgress(Timestamp now) const {
    return IsBlocking(now) || live_sessions_ > 0 || !voided_agents_.empty();
  }
  void Save(Saver& saver) const;
  void Load(ArchiveReader& reader);

 private:
  struct Ends {
    Timestamp locks = Timestamp::min();
    Timestamp quota = Timestamp::min();

    BlockTimes Left(Timestamp now) const;
    Ends AtLeast(Timestamp now, const BlockTimes& times) const;
  };

  Ends Find(const std::string& name) const;
  // What is left of the block after a promotion, or after the removal of an alias of this name.
  Duration RegionBlockLeft(const std::string& name, Timestamp now) const;
  void FindLastEnd();

  Namespaces& namespaces_;
  // By name, so that deleting a namespace and creating it again does not end its block.
  absl::btree_map<std::string, Ends, std::less<>> blocks_;
  Ends others_;
  Timestamp last_end_ = Timestamp::min();  // Of all blocks. Every grant compares with it.
  std::uint64_t last_session_ = 0;
  std::uint64_t live_sessions_ = 0;
  absl::btree_set<std::uint64_t> voided_agents_;
};

}  // namespace holdfast::core
