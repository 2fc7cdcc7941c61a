#include "service/core/recovery/state_facts.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <set>
#include <utility>

#include "service/core/identities/identities.h"
#include "service/core/keys/messages.h"
#include "service/core/limits.h"
#include "service/core/machine.h"
#include "service/core/recovery/promises.h"

namespace holdfast::core {
namespace {

// Without this limit, a backup that is kept for years would block for endless locks that are long
// gone.
constexpr Duration kOlderStateRelevance = 7 * Seconds(86'400);

using TokenHashes = std::vector<auth::TokenHash>;
using RecordsByName = std::map<std::string, IdentityRecord>;

RecordsByName IndexByName(const std::vector<IdentityRecord>& records) {
  RecordsByName by_name;
  for (const IdentityRecord& record : records) {
    by_name.emplace(record.name, record);
  }
  return by_name;
}

// Returns the rest of the blocks of an earlier recovery, within the range that a command allows.
BeginRecovery RemainingBlocks(const Machine& machine) {
  const auto bounded = [](const BlockTimes& left) {
    return BlockTimes{
        std::min(left.locks, IsEndless(left.locks) ? kKeyTtlEndless : kGrantsBlockedMax),
        left.quota};
  };
  const auto view = std::get<BlocksView>(machine.Answer(ListBlocks{}, machine.now()));
  BeginRecovery blocks{.token_floor = 0, .namespaces = {}, .others = bounded(view.others)};
  for (const NamespaceBlock& block : view.namespaces) {
    if (DomainOf(block.name).empty()) {
      blocks.namespaces.push_back({block.name, bounded(block.times)});
    }
  }
  return blocks;
}

BeginRecovery ShortenBlocks(BeginRecovery blocks, Duration passed) {
  const auto shorten = [passed](BlockTimes& times) {
    times = {std::max(times.locks - passed, Duration{}),
             std::max(times.quota - passed, Duration{})};
  };
  shorten(blocks.others);
  for (NamespaceBlock& block : blocks.namespaces) {
    shorten(block.times);
  }
  return blocks;
}

// Returns the state that has the last word at the end.
std::vector<StateFacts> SortByAuthority(const std::vector<StateFacts>& states, WallTime now) {
  std::vector<StateFacts> sorted = states;
  std::ranges::stable_sort(sorted, &StateFacts::IsOlderThan);
  std::ranges::stable_partition(sorted, [&](const StateFacts& state) {
    return std::ranges::any_of(
        states, [&](const StateFacts& other) { return state.IsOutlivedBy(other, now); });
  });
  return sorted;
}

void AppendMissing(TokenHashes& tokens, const TokenHashes& more) {
  std::set<auth::TokenHash> present(tokens.begin(), tokens.end());
  for (const auth::TokenHash& token : more) {
    if (present.insert(token).second) {
      tokens.push_back(token);
    }
  }
}

// An identity that only the older state has is left out, since nobody has seen it since a restore.
void ContinueIdentities(RecordsByName& records, const std::vector<IdentityRecord>& newer) {
  RecordsByName next = IndexByName(newer);
  for (auto& [name, record] : records) {
    const auto later = next.find(name);
    if (record.removed && (later == next.end() || later->second.changed_at <= record.changed_at)) {
      next[name] = std::move(record);
    }
  }
  records = std::move(next);
}

constexpr const char* kRestoreReason = "a restore has found this in another backup";

ChangeIdentity CommandFor(IdentityAction action, const std::string& name) {
  return {.action = action, .name = name, .reason = kRestoreReason};
}

// `before` is null if the restored state does not have the name.
void AddChanges(const IdentityRecord* before, const IdentityRecord& after,
                std::vector<ChangeIdentity>& changes) {
  const std::vector<IdentityToken> no_tokens;
  for (const IdentityToken& token : before == nullptr ? no_tokens : before->tokens) {
    if (!after.removed && !std::ranges::contains(after.tokens, token.hash, &IdentityToken::hash)) {
      changes.emplace_back(CommandFor(IdentityAction::kRevokeToken, after.name)).token_id =
          auth::TokenIdOf(token.hash);
    }
  }
  // Even a removed name must get into the log, where it keeps out a certificate or a file's table.
  if (before == nullptr || !after.removed) {
    const bool imports = before == nullptr && !IsZero(after.imported_from);
    ChangeIdentity& add = changes.emplace_back(
        CommandFor(imports ? IdentityAction::kImport : IdentityAction::kAddOrUpdate, after.name));
    const IdentityRights& rights = after.rights;
    add.rights = {rights.role, rights.namespaces, rights.allow, rights.scripts, rights.any_address};
    add.imported_from = imports ? after.imported_from : Id128{};
    for (const IdentityToken& token : after.tokens) {
      add.tokens.push_back(token.hash);
    }
  }
  if (after.removed) {
    changes.push_back(CommandFor(IdentityAction::kRemove, after.name));
  }
}

// The times differ after an earlier restore has repeated a change.
bool GrantsSameAccess(const IdentityRecord& a, const IdentityRecord& b) {
  return a.removed == b.removed && a.rights == b.rights &&
         std::ranges::is_permutation(a.tokens, b.tokens, {}, &IdentityToken::hash,
                                     &IdentityToken::hash);
}

// Without a new token or other rights, only the time shows that an identity may have been removed
// and added again. A restore repeats both, or the next one would find the removal to be newer.
bool MayHaveReturned(const IdentityRecord& before, const IdentityRecord& after) {
  return !before.removed && !after.removed && after.tokens.empty() &&
         before.rights == after.rights && before.changed_at < after.changed_at;
}

// Returns the revoked tokens of `known` that the machine neither remembers nor is about to take
// away from one of its identities. Those that a full list would forget at once are left out.
TokenHashes FindUnrecordedTokens(const Machine& machine, const StateFacts& known,
                                 const RecordsByName& present) {
  std::set<auth::TokenHash> owned;
  for (const auto& [name, record] : present) {
    owned.insert_range(record.tokens | std::views::transform(&IdentityToken::hash));
  }
  const std::size_t kept = std::min(known.revoked_tokens.size(), kRevokedTokensKept);
  TokenHashes tokens(known.revoked_tokens.end() - static_cast<std::ptrdiff_t>(kept),
                     known.revoked_tokens.end());
  std::erase_if(tokens, [&](const auth::TokenHash& token) {
    return owned.contains(token) || machine.identities().HasRevokedToken(token);
  });
  return tokens;
}

}  // namespace

StateFacts StateFacts::Of(const Machine& machine) {
  const Identities& identities = machine.identities();
  StateFacts facts{.last = {machine.last_token(), machine.last_wall()},
                   .index = machine.index(),
                   .blocks = LongerBlocks(machine.PlanRecovery({}), RemainingBlocks(machine)),
                   .identities = identities.ChangedSince(0),
                   .revoked_tokens = identities.revoked_tokens(),
                   .revoked_file_tokens = identities.revoked_file_tokens()};
  std::ranges::sort(facts.identities, {}, &IdentityRecord::name);
  return facts;
}

// A clock that was ahead does not count, and neither does one that was behind: this state's token
// shows when its recovery took place at the earliest.
bool StateFacts::IsOutlivedBy(const StateFacts& other, WallTime now) const {
  return other.IsOlderThan(*this) && other.last.time > last.time && other.last.time <= now &&
         TokenOfClock(other.last.time) > last.token + kClockTokenTolerance;
}

StateFacts MergeFacts(StateFacts own, std::vector<StateFacts> others, WallTime now) {
  StateFacts merged;
  merged.blocks = own.blocks;
  for (const StateFacts& other : others) {
    // The restore after an older state may not have known it, but its leases have been running out.
    const Duration age =
        other.IsOlderThan(own) ? std::max(now - other.last.time, Duration{}) : Duration{};
    if (age < kOlderStateRelevance) {
      merged.blocks = LongerBlocks(merged.blocks, ShortenBlocks(other.blocks, age));
    }
  }
  RecordsByName own_records = IndexByName(own.identities);
  others.insert(others.begin(), std::move(own));
  others = SortByAuthority(others, now);
  RecordsByName records;
  for (const StateFacts& state : others) {
    ContinueIdentities(records, state.identities);
    merged.last = {std::max(merged.last.token, state.last.token), state.last.time};
    AppendMissing(merged.revoked_tokens, state.revoked_tokens);
    AppendMissing(merged.revoked_file_tokens, state.revoked_file_tokens);
  }
  // A log that was recovered without any state may lack names that the restored one has.
  records.merge(own_records);
  const std::set<auth::TokenHash> revoked(merged.revoked_tokens.begin(),
                                          merged.revoked_tokens.end());
  for (auto& [name, record] : records) {
    std::erase_if(record.tokens,
                  [&](const IdentityToken& token) { return revoked.contains(token.hash); });
    merged.identities.push_back(std::move(record));
  }
  merged.index = others.back().index;
  return merged;
}

std::vector<Command> PlanIdentityChanges(const Machine& machine, const StateFacts& known) {
  const RecordsByName present = IndexByName(machine.identities().ChangedSince(0));
  std::vector<ChangeIdentity> changes;
  // Removals come first, because they make room under the limit on identities.
  for (const bool removed : {true, false}) {
    for (const IdentityRecord& record : known.identities) {
      const auto found = present.find(record.name);
      const IdentityRecord* before = found == present.end() ? nullptr : &found->second;
      if (record.removed != removed) {
        continue;
      }
      const bool returns = before != nullptr && MayHaveReturned(*before, record);
      if (returns) {
        changes.push_back(CommandFor(IdentityAction::kRemove, record.name));
      }
      if (returns || before == nullptr || !GrantsSameAccess(*before, record)) {
        AddChanges(before, record, changes);
      }
    }
  }
  // A state from before the upgrade cannot take these. The machines report them afterwards.
  if (StoresFileRevocations(machine.feature_level())) {
    TokenHashes unrecorded = known.revoked_file_tokens;
    std::erase_if(unrecorded,
                  std::bind_front(&Identities::HasRevokedFileToken, &machine.identities()));
    changes.append_range(RecordFileRevocations(unrecorded));
  }
  // No record shows a token that came and went after this state, or was only copied into the log.
  if (StoresCopiedRevocations(machine.feature_level())) {
    changes.append_range(
        RevokeTokens(FindUnrecordedTokens(machine, known, present), kRestoreReason));
  }
  std::vector<Command> commands;
  commands.reserve(changes.size());
  for (ChangeIdentity& change : changes) {
    commands.push_back({{}, {}, std::move(change)});
  }
  return commands;
}

}  // namespace holdfast::core
