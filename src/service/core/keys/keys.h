// Keys are leases of Locks on other terms: their holder is whoever knows the value, it may shorten
// them, and no lock-delay follows. This part decides whether a change is made, and makes it once.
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
  Status Admit(NamespaceId id, const ChangeKeys& command) const;

  KeysView Answer(const Look& look, const ReadKeys& query) const;
  ScriptView Answer(const Look& look, const FindScript& query) const;

  // No policy bounds the ttl of a key, so a recovery goes by what was asked for lately.
  void AddPromises(Promises& promises) const override;
  // Restored keys cannot be extended during the block (Locks::ViewKey), and expire within it. A
  // client whose script is missing gets NOSCRIPT and loads it again.
  void OnRecovery(Context& /*context*/) override {}

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  Outcome Decide(Context& context, NamespaceId id, Slot tenant, const ChangeKeys& command);
  void NoteTtl(Timestamp now, Duration ttl);

  Namespaces& namespaces_;
  Requests& requests_;
  Locks& locks_;
  std::vector<KeepScript> scripts_;    // oldest first
  std::array<Duration, 2> longest_{};  // of the day that began then, and of the one before
  Timestamp day_began_{};
};

}  // namespace holdfast::core
