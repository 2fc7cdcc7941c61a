// Stores identities with their rights and the hashes of their tokens. The core authenticates
// nobody. Each node copies the changes to its fronts (service/rights/log_identities.h). Not
// thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "service/core/identities/messages.h"
#include "service/core/part.h"

namespace holdfast::core {

class Identities final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = IdentityMessages::kFirstLevel;

  IdentityChanged Run(Context& context, const Origin& from, const ChangeIdentity& command);
  IdentitiesView Answer(const Look& look, const ListIdentities& query) const;

  // The number of changes so far.
  std::uint64_t revision() const { return revision_; }
  // Returns the identities that have changed after this revision, including removed ones.
  std::vector<IdentityRecord> ChangedSince(std::uint64_t revision) const;

  // The identities of a backup are kept, or else a restore would lock every application out. The
  // commands that restore and recover list them, because later revocations are lost.
  void AddPromises(Promises& /*promises*/) const override {}
  void OnRecovery(Context& /*context*/) override {}

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  struct Entry {
    IdentityRecord record;
    std::uint64_t revision = 0;  // That of its last change.
  };

  // These edit a copy of a record. They return kChanged unless the command is refused.
  IdentityResult Edit(const ChangeIdentity& command, WallTime now, IdentityRecord& record) const;
  IdentityResult AddTokens(const ChangeIdentity& command, WallTime now,
                           IdentityRecord& record) const;
  bool HasRevoked(const std::string& token_id) const;
  // Replaces the record of that name, and revokes the tokens that it no longer has.
  void Store(IdentityRecord record, std::uint64_t revision);
  void RememberRevoked(const auth::TokenHash& token);

  std::map<std::string, Entry> by_name_;
  std::map<std::uint64_t, const IdentityRecord*> by_revision_;
  std::set<auth::TokenHash> valid_tokens_;
  std::set<auth::TokenHash> revoked_tokens_;
  std::deque<auth::TokenHash> revocation_order_;
  std::size_t count_ = 0;  // The identities that are not removed.
  std::uint64_t revision_ = 0;
};

}  // namespace holdfast::core
