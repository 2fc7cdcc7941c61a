// Applies changes to identities. Each change is made to a copy, so a refusal leaves no trace, and a
// repeated change is recognized by its equal result.
#include "service/core/identities/identities.h"

#include <algorithm>
#include <span>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/core/identities/fields.h"

namespace holdfast::core {
namespace {

IdentityRights WithPatch(const IdentityRights& rights, const RightsPatch& patch) {
  return {patch.role.value_or(rights.role), patch.namespaces.value_or(rights.namespaces),
          patch.allow.value_or(rights.allow), patch.scripts.value_or(rights.scripts),
          patch.any_address.value_or(rights.any_address)};
}

bool HasToken(const IdentityRecord& record, const auth::TokenHash& hash) {
  return std::ranges::count(record.tokens, hash, &IdentityToken::hash) > 0;
}

// Returns the hash that begins with `prefix`, and has the digit `filler` in all other places.
auth::TokenHash CompleteHash(std::string prefix, char filler) {
  auth::TokenHash hash{};
  prefix.resize(2 * hash.size(), filler);
  DecodeHex(prefix, std::span(hash));
  return hash;
}

}  // namespace

IdentityChanged Identities::Run(Context& context, const Origin& /*from*/,
                                const ChangeIdentity& command) {
  if (command.action == IdentityAction::kRecordFileRevocation) {
    return {RecordFileRevocation(command)};
  }
  if (command.action == IdentityAction::kRevokeTokens) {
    return {RevokeByHashes(command)};
  }
  const auto found = by_name_.find(command.name);
  const bool is_known = found != by_name_.end();
  const IdentityRecord before =
      is_known ? found->second.record : IdentityRecord{.name = command.name, .removed = true};
  if (!is_known && !command.MayCreate()) {
    return {IdentityResult::kNoIdentity};
  }
  // A repeated import must not undo what has been changed since.
  if (is_known && command.action == IdentityAction::kImport) {
    return IsZero(before.imported_from) ? IdentityChanged{IdentityResult::kNameInUse}
                                        : IdentityChanged{IdentityResult::kUnchanged, before};
  }
  IdentityRecord after = before;
  if (const IdentityResult result = Edit(command, context.wall, after);
      result != IdentityResult::kChanged) {
    return {result};
  }
  if (after == before) {
    return {IdentityResult::kUnchanged, before};
  }
  if (!before.removed && command.action == IdentityAction::kAdd) {
    return {IdentityResult::kNameInUse};
  }
  if (after.rights.role == auth::Role::kAdmin && !after.rights.allow.empty()) {
    return {IdentityResult::kAdminWithAllow};
  }
  if ((before.removed && count_ >= kIdentitiesMax) ||
      (!is_known && by_name_.size() >= kIdentityNamesMax)) {
    return {IdentityResult::kTooManyIdentities};
  }
  // The time decides between the rights of several clusters, so a new token must not make those of
  // a restored one look like the newest. Until revocations can be listed, it orders the tokens too.
  const bool is_about_tokens =
      command.action == IdentityAction::kAddToken || command.action == IdentityAction::kRevokeToken;
  if (!is_about_tokens || after.rights != before.rights ||
      !StoresCopiedRevocations(context.feature_level)) {
    after.changed_at = context.wall;
  }
  Store(after, ++revision_);
  return {IdentityResult::kChanged, std::move(after)};
}

IdentityResult Identities::RecordFileRevocation(const ChangeIdentity& command) {
  bool is_new = false;
  for (const auth::TokenHash& token : command.tokens) {
    is_new = revoked_in_files_.Add(token) || is_new;
  }
  return is_new ? IdentityResult::kChanged : IdentityResult::kUnchanged;
}

IdentityResult Identities::RevokeByHashes(const ChangeIdentity& command) {
  bool is_new = false;
  for (const auth::TokenHash& token : command.tokens) {
    is_new = revoked_.Add(token) || is_new;
    if (const auto owner = valid_tokens_.find(token); owner != valid_tokens_.end()) {
      IdentityRecord record = *owner->second;
      std::erase_if(record.tokens, [&](const IdentityToken& own) { return own.hash == token; });
      Store(std::move(record), ++revision_);
    }
    HF_CHECK(!valid_tokens_.contains(token), "no identity keeps a revoked token");
  }
  return is_new ? IdentityResult::kChanged : IdentityResult::kUnchanged;
}

IdentityResult Identities::Edit(const ChangeIdentity& command, WallTime now,
                                IdentityRecord& record) const {
  switch (command.action) {
    case IdentityAction::kImport:
      record.imported_from = command.imported_from;
      [[fallthrough]];
    case IdentityAction::kAdd:
    case IdentityAction::kAddOrUpdate:
      record.removed = false;
      record.rights = WithPatch({}, command.rights);
      return AddTokens(command, now, record);
    case IdentityAction::kSet:
    case IdentityAction::kAddToken:
      record.rights = WithPatch(record.rights, command.rights);
      return record.removed ? IdentityResult::kNoIdentity : AddTokens(command, now, record);
    case IdentityAction::kRemove:
      record.removed = true;
      record.rights = {};
      record.tokens.clear();
      return IdentityResult::kChanged;
    case IdentityAction::kRevokeToken:
    case IdentityAction::kRecordFileRevocation:
    case IdentityAction::kRevokeTokens:
      break;
  }
  const std::size_t revoked = std::erase_if(record.tokens, [&](const IdentityToken& token) {
    return auth::TokenIdOf(token.hash) == command.token_id;
  });
  return revoked > 0 || HasRevoked(command.token_id) ? IdentityResult::kChanged
                                                     : IdentityResult::kNoToken;
}

IdentityResult Identities::AddTokens(const ChangeIdentity& command, WallTime now,
                                     IdentityRecord& record) const {
  for (const auth::TokenHash& token : command.tokens) {
    if (HasToken(record, token)) {
      continue;
    }
    if (revoked_.set.contains(token)) {
      return IdentityResult::kTokenRevoked;
    }
    if (valid_tokens_.contains(token)) {
      return IdentityResult::kTokenInUse;
    }
    record.tokens.push_back({token, now});
  }
  return record.tokens.size() > kTokensPerIdentityMax ? IdentityResult::kTooManyTokens
                                                      : IdentityResult::kChanged;
}

bool Identities::HasRevoked(const std::string& token_id) const {
  const auto found = revoked_.set.lower_bound(CompleteHash(token_id, '0'));
  return found != revoked_.set.end() && auth::TokenIdOf(*found) == token_id;
}

void Identities::Store(IdentityRecord record, std::uint64_t revision) {
  HF_CHECK(revision > 0 && !by_revision_.contains(revision), "each change has its own revision");
  Entry& entry = by_name_[record.name];
  for (const IdentityToken& token : entry.record.tokens) {
    if (!HasToken(record, token.hash)) {
      valid_tokens_.erase(token.hash);
      revoked_.Add(token.hash);
    }
  }
  for (const IdentityToken& token : record.tokens) {
    valid_tokens_.emplace(token.hash, &entry.record);
  }
  if (by_revision_.erase(entry.revision) > 0 && !entry.record.removed) {
    --count_;
  }
  count_ += record.removed ? 0U : 1U;
  entry = {std::move(record), revision};
  by_revision_.emplace(revision, &entry.record);
}

bool Identities::RecentTokens::Add(const auth::TokenHash& token) {
  if (!set.insert(token).second) {
    return false;
  }
  order.push_back(token);
  if (order.size() > capacity || Planted(Bug::kRevocationForgotten)) {
    set.erase(order.front());
    order.pop_front();
  }
  return true;
}

void Identities::RecentTokens::Load(ArchiveReader& reader) {
  std::vector<auth::TokenHash> tokens;
  reader(tokens);
  for (const auth::TokenHash& token : tokens) {
    Add(token);
  }
}

IdentitiesView Identities::Answer(const Look& /*look*/, const ListIdentities& query) const {
  IdentitiesView view;
  std::size_t examined = 0;
  for (auto at = by_name_.lower_bound(std::max(query.prefix, query.first));
       at != by_name_.end() && at->first.starts_with(query.prefix); ++at) {
    if (view.identities.size() == query.page_size || ++examined > kEntriesExaminedMax) {
      view.next = at->first;
      break;
    }
    if (query.with_removed || !at->second.record.removed) {
      view.identities.push_back(at->second.record);
    }
  }
  return view;
}

RevokedTokensView Identities::Answer(const Look& /*look*/, const ListRevokedTokens& query) const {
  const auth::TokenHash lowest = CompleteHash(query.prefix, '0');
  const auth::TokenHash highest = CompleteHash(query.prefix, 'f');
  auto at = revoked_.order.begin();
  if (query.first.has_value() && revoked_.set.contains(*query.first)) {
    at = std::ranges::find(revoked_.order, *query.first);
  }
  RevokedTokensView view;
  for (; at != revoked_.order.end(); ++at) {
    if (*at < lowest || *at > highest) {
      continue;
    }
    if (view.tokens.size() == kRevokedTokensPageMax) {
      view.next = *at;
      break;
    }
    view.tokens.push_back(*at);
  }
  return view;
}

std::vector<IdentityRecord> Identities::ChangedSince(std::uint64_t revision) const {
  std::vector<IdentityRecord> changed;
  for (auto at = by_revision_.upper_bound(revision); at != by_revision_.end(); ++at) {
    changed.push_back(*at->second);
  }
  return changed;
}

void Identities::Save(Saver& saver) const {
  saver(static_cast<std::uint64_t>(by_revision_.size()));
  for (const auto& [revision, record] : by_revision_) {
    saver(revision, *record);
  }
  saver(revoked_.InOrder());
}

void Identities::Load(ArchiveReader& reader, Timers& /*timers*/) {
  std::uint64_t count = 0;
  reader(count);
  for (std::uint64_t i = 0; i < count; ++i) {
    std::uint64_t revision = 0;
    IdentityRecord record;
    reader(revision, record);
    if (!reader.ok() || revision <= revision_ || by_name_.contains(record.name)) {
      return reader.Fail();
    }
    revision_ = revision;
    Store(std::move(record), revision);
  }
  revoked_.Load(reader);
}

void Identities::SaveFileRevocations(Saver& saver) const {
  saver(revoked_in_files_.InOrder());
}

void Identities::LoadFileRevocations(ArchiveReader& reader) {
  revoked_in_files_.Load(reader);
}

std::string Identities::FindInconsistency(const Timers& /*timers*/,
                                          const EpochFloors& /*floors*/) const {
  std::size_t identities = 0;
  std::size_t tokens = 0;
  for (const auto& [name, entry] : by_name_) {
    identities += entry.record.removed ? 0U : 1U;
    tokens += entry.record.tokens.size();
    for (const IdentityToken& token : entry.record.tokens) {
      if (entry.record.removed || revoked_.set.contains(token.hash)) {
        return "an identity has a revoked token";
      }
    }
  }
  if (tokens != valid_tokens_.size()) {
    return "a token does not belong to exactly one identity";
  }
  return identities == count_ && by_revision_.size() == by_name_.size()
             ? ""
             : "the identities are miscounted";
}

}  // namespace holdfast::core
