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
  RevokedTokensView Answer(const Look& look, const ListRevokedTokens& query) const;

  // The number of changes so far.
  std::uint64_t revision() const { return revision_; }
  // Returns the identities that have changed after this revision, including removed ones.
  std::vector<IdentityRecord> ChangedSince(std::uint64_t revision) const;

  // These return the oldest first.
  std::vector<auth::TokenHash> revoked_tokens() const { return revoked_.InOrder(); }
  std::vector<auth::TokenHash> revoked_file_tokens() const { return revoked_in_files_.InOrder(); }
  bool HasRevokedToken(const auth::TokenHash& token) const { return revoked_.set.contains(token); }
  bool HasRevokedFileToken(const auth::TokenHash& token) const {
    return revoked_in_files_.set.contains(token);
  }
  // Each changes whenever a token is added to its list, and is zero before the first.
  auth::TokenHash last_revoked_token() const { return revoked_.Newest(); }
  auth::TokenHash last_revoked_file_token() const { return revoked_in_files_.Newest(); }

  // The identities of a backup are kept, or else a restore would lock every application out. The
  // restore then repeats the changes that newer backups have (recovery/state_facts.h).
  void AddPromises(Promises& /*promises*/) const override {}
  void OnRecovery(Context& /*context*/) override {}

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  // The section of the snapshot that exists from kRevokedFileTokensLevel on.
  void SaveFileRevocations(Saver& saver) const;
  void LoadFileRevocations(ArchiveReader& reader);
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  struct Entry {
    IdentityRecord record;
    std::uint64_t revision = 0;  // That of its last change.
  };

  // A set of tokens that forgets the oldest beyond its capacity.
  struct RecentTokens {
    std::size_t capacity = 0;
    std::set<auth::TokenHash> set = {};
    std::deque<auth::TokenHash> order = {};

    // Returns false if the set has the token already.
    bool Add(const auth::TokenHash& token);
    std::vector<auth::TokenHash> InOrder() const { return {order.begin(), order.end()}; }
    auth::TokenHash Newest() const { return order.empty() ? auth::TokenHash{} : order.back(); }
    void Load(ArchiveReader& reader);
  };

  IdentityResult RecordFileRevocation(const ChangeIdentity& command);
  IdentityResult RevokeByHashes(const ChangeIdentity& command);
  // These edit a copy of a record. They return kChanged unless the command is refused.
  IdentityResult Edit(const ChangeIdentity& command, WallTime now, IdentityRecord& record) const;
  IdentityResult AddTokens(const ChangeIdentity& command, WallTime now,
                           IdentityRecord& record) const;
  bool HasRevoked(const std::string& token_id) const;
  // Replaces the record of that name, and revokes the tokens that it no longer has.
  void Store(IdentityRecord record, std::uint64_t revision);

  std::map<std::string, Entry> by_name_;
  std::map<std::uint64_t, const IdentityRecord*> by_revision_;
  std::map<auth::TokenHash, const IdentityRecord*> valid_tokens_;  // Each with its identity.
  RecentTokens revoked_{kRevokedTokensKept};
  // Only a restore reads these. An identity in the log may have one, if it was imported from a
  // file.
  RecentTokens revoked_in_files_{kRevokedFileTokensKept};
  std::size_t count_ = 0;  // The identities that are not removed.
  std::uint64_t revision_ = 0;
};

}  // namespace holdfast::core
