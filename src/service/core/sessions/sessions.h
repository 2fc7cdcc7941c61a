// Sessions: one lease for many holds. A session that is over is marked in O(1); what hangs on it is
// ended piece by piece by Locks::Drain, and is treated as over from the moment of the mark.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "common/base/id.h"
#include "service/core/context.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/part.h"
#include "service/core/recovery/recovery.h"
#include "service/core/requests/requests.h"

namespace holdfast::core {

struct Session {
  Id128 id{};
  std::uint64_t number = 0;  // of the log, rising
  Slot tenant = kNoSlot;
  std::string owner;
  Duration ttl{};
  Timestamp renewed_at{};
  Timestamp deadline{};
  Timestamp timer_at{};        // of its timer, which may be earlier than the deadline
  Cause ended = Cause::kNone;  // kNone: alive, unless its deadline has passed
  Timestamp ended_at{};
  // Holds that were frozen, or ended otherwise than by a release or with the session.
  std::uint64_t revocations = 0;
  SlotList holds;  // Lease::on_session
  SlotList waits;  // Waiter::on_session
};

class Sessions final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = SessionMessages::kFirstLevel;

  Sessions(Namespaces& namespaces, Requests& requests, Recovery& recovery)
      : namespaces_(namespaces), requests_(requests), recovery_(recovery) {}

  Outcome Run(Context& context, const Origin& from, const OpenSession& command);
  // Valid if the deadline had not passed at the previous batch.
  SessionKept Run(Context& context, const Origin& from, const KeepAlive& command);
  SessionClosed Run(Context& context, const Origin& from, const CloseSession& command);
  Status Admit(NamespaceId id, const OpenSession& command) const;
  SessionView Answer(const Look& look, const DescribeSession& query) const;
  Duration TimeLeft(const Look& look, const KeepAlive& command) const;

  // kNoSlot if there is none of that id in the namespace (or it ended too long ago).
  Slot Find(NamespaceId id, const Id128& session_id) const;
  Session& At(Slot slot) { return sessions_[slot]; }
  const Session& At(Slot slot) const { return sessions_[slot]; }
  static Timestamp End(const EpochFloors& floors, const Session& session) {
    return session.ended != Cause::kNone
               ? session.ended_at
               : floors.Effective(session.deadline, session.renewed_at, session.ttl);
  }
  static bool IsOver(const EpochFloors& floors, const Session& session, Timestamp at) {
    return session.ended != Cause::kNone || End(floors, session) < at;
  }
  // Whether its client is told that it is over. A recovery ends a session for its client at once,
  // but its holds stay until its last promise has run out.
  bool IsOverForClient(const EpochFloors& floors, const Session& session, Timestamp at) const {
    return IsOver(floors, session, at) || recovery_.HasEndedSession(session.number);
  }
  static Cause EndCause(const Session& session) {
    return session.ended != Cause::kNone ? session.ended : Cause::kSessionExpired;
  }

  bool OnTimer(Context& context, const Timer& timer) override;
  // The oldest session that is over and still has holds or waits; kNoSlot if there is none.
  Slot FirstToDrain();
  bool HasToDrain() const override { return !draining_.empty(); }

  std::size_t size() const { return live_; }

  void AddPromises(Promises& promises) const override;
  // Ends every session. A keepalive stands for all holds that its client believes to have, and the
  // recovered state may lack some, or the session may have expired and lost them to others.
  void OnRecovery(Context& context) override;

  // For the part Domains. EndAll goes on at the session number `next` as far as the batch may, and
  // says whether it is through.
  bool EndAll(Context& context, NamespaceId id, std::uint64_t& next);
  Duration LongestTtlIn(NamespaceId id) const;

  // Session numbers are how other sections refer to sessions.
  Slot ByNumber(std::uint64_t number) const;
  const absl::btree_map<std::uint64_t, Slot>& by_number() const { return by_number_; }
  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  SessionOpened Begin(Context& context, NamespaceId id, Slot tenant, const OpenSession& command);
  void Finish(Context& context, Slot slot, Cause cause, Timestamp at);
  void Bury(Slot slot);
  bool LivesIn(const Session& session, NamespaceId id) const {
    return session.ended == Cause::kNone && namespaces_.TenantAt(session.tenant).name_space == id;
  }
  Outcome Repeat(const Context& context, const Record& record, std::uint64_t fingerprint) const;

  Namespaces& namespaces_;
  Requests& requests_;
  Recovery& recovery_;
  Slab<Session> sessions_;
  absl::flat_hash_map<Id128, Slot> by_id_;
  absl::btree_map<std::uint64_t, Slot> by_number_;
  std::uint64_t last_number_ = 0;
  std::size_t live_ = 0;
  std::deque<Slot> draining_;  // over, not yet drained
  std::deque<Slot> ended_;     // over and drained, kept to say how they ended
};

}  // namespace holdfast::core
