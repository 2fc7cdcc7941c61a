// The part of the core state machine that implements Redis locks. A key is a lease of Locks with
// different rules: whoever knows its value counts as the holder, the holder may shorten it, and no
// lock-delay follows it. This part checks the conditions of a change, and applies it at most once.
#pragma once

#include <array>
#include <vector>

#include "service/core/locks/locks.h"

namespace holdfast::core {

class Keys final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = KeyMessages::kFirstLevel;

  Keys(Namespaces& namespaces, Requests& requests, Locks& locks)
      : namespaces_(namespaces), requests_(requests), locks_(locks) {}

  Outcome Run(Context& context, const Origin& from, const ChangeKeys& command);
  Done Run(Context& context, const Origin& from, const KeepScript& command);
  Outcome Run(Context& context, const Origin& from, const AllotToken& command);
  KeysFlushed Run(Context& context, const Origin& from, const FlushKeys& command);
  // Rejects a change before it is journaled if an expiry exceeds what the namespace allows.
  Status Admit(NamespaceId id, const ChangeKeys& command) const;

  KeysView Answer(const Look& look, const ReadKeys& query) const;
  KeyNamesView Answer(const Look& look, const ScanKeys& query) const;
  ScriptView Answer(const Look& look, const FindScript& query) const;

  // Most keys last far shorter than their policy allows, so a recovery waits for the longest TTL
  // that was requested recently.
  void AddPromises(Promises& promises) const override;
  // Restored keys cannot be extended while grants are blocked (Locks::ViewKey), and expire within
  // that time. A client whose script is missing gets NOSCRIPT and loads it again.
  void OnRecovery(Context& /*context*/) override {}

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  Outcome ApplyChange(Context& context, NamespaceId id, Slot tenant, const ChangeKeys& command);
  void Publish(Context& context, NamespaceId id, const ChangeKeys& command) const;
  void RecordTtl(Timestamp now, Duration ttl);

  Namespaces& namespaces_;
  Requests& requests_;
  Locks& locks_;
  std::vector<KeepScript> scripts_;  // The oldest script comes first.
  // These are the longest TTLs of the period since `period_began_`, and of the period before.
  std::array<Duration, 2> longest_ttls_{};
  Timestamp period_began_{};
};

}  // namespace holdfast::core
