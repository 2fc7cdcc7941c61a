// Keeps a copy of the region's aliases in the global tier, for the case that the log is lost.
#include "service/region/alias_recorder.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "common/base/check.h"

namespace holdfast::region {

bool AliasRecorder::TierHasRecord() const {
  const RegionRecord* own = tier_.FindRegion(local_.domains().region());
  return own != nullptr && own->aliases_recorded;
}

// Returns how long a local lock under this name can last. A namespace that does not exist may be
// created at any time, so it counts with the default policy.
Duration AliasRecorder::LocalLockTimeOf(const std::string& name) const {
  const core::Machine& machine = local_.machine();
  const core::Policy policy =
      std::get<core::NamespaceView>(machine.Answer(core::GetNamespace{name}, machine.now())).policy;
  return std::max(policy.ttl_max + policy.lock_delay,
                  local_.domains().LongestLockTime(name, machine.now()));
}

// Returns how long a lock that was taken through an alias for `target` can last. The log blocks the
// name for the same time when it removes the alias.
Duration AliasRecorder::DomainLockTimeOf(const std::string& target) const {
  const core::DomainNamespace* entry = local_.topology().FindNamespace(target);
  return entry == nullptr || entry->promotion_block == Duration{}
             ? Duration{}
             : core::AddClockDrift(local_.topology().validity) + entry->promotion_block;
}

void AliasRecorder::Plan(TierTxn& txn, BootTime now) {
  if (change_.has_value() && change_->decided_at.has_value() && !IsBusy()) {
    change_.reset();
  }
  std::map<std::string, AliasEntry> wanted;
  std::map<std::string, BootTime> removed_at;
  for (const AliasEntry& entry : tier_.aliases.record.entries) {
    if (local_.domains().aliases().contains(entry.name)) {
      continue;
    }
    const Duration lock_time = std::max(entry.domain_lock_time, DomainLockTimeOf(entry.target));
    const auto seen = removed_at_.find(entry.name);
    const BootTime since = seen == removed_at_.end() || !entry.target.empty() ? now : seen->second;
    removed_at[entry.name] = since;
    if (now - since < core::AddClockDrift(lock_time)) {
      wanted[entry.name] = {.name = entry.name, .domain_lock_time = lock_time};
    }
  }
  removed_at_ = std::move(removed_at);
  for (const auto& [name, target] : local_.domains().aliases()) {
    wanted[name] = {.name = name, .target = target};
  }
  if (change_.has_value()) {
    wanted[change_->entry.name] = change_->entry;
  }
  AliasRecord record;
  for (auto& [name, entry] : wanted) {
    record.entries.push_back(std::move(entry));
  }
  if (!TierHasRecord() || record.entries != tier_.aliases.record.entries) {
    txn.RecordAliases(std::move(record));
  }
}

bool AliasRecorder::IsBusy() const {
  return change_.has_value() && change_->decided_at.value_or(0) > local_.machine().index();
}

// A renewal that was sent after the announcement makes the guards of all earlier writes fail, so
// none of them can take the announcement back.
bool AliasRecorder::Announce(const core::SetAlias& change, BootTime renewed_at, BootTime now) {
  HF_CHECK(!IsBusy(), "aliases change one at a time");
  const AliasEntry* recorded = core::FindByName(tier_.aliases.record.entries, change.name);
  if (!change_.has_value() || change_->decided_at.has_value()) {
    const auto present = local_.domains().aliases().find(change.name);
    change_ = Change{
        {change.name, present == local_.domains().aliases().end() ? change.target : present->second,
         LocalLockTimeOf(change.name),
         recorded == nullptr ? Duration{} : recorded->domain_lock_time},
        now};
  }
  HF_CHECK(change_->entry.name == change.name, "a change is logged or cancelled before the next");
  return renewed_at >= change_->announced_at && TierHasRecord() && recorded != nullptr &&
         recorded->target == change_->entry.target &&
         recorded->local_lock_time == change_->entry.local_lock_time;
}

void AliasRecorder::Propose(core::Command command, InternalClient::Callback callback) {
  HF_CHECK(!IsBusy(), "aliases change one at a time");
  if (!change_.has_value() || change_->decided_at.has_value()) {
    return client_.Propose(std::move(command), std::move(callback));
  }
  change_->decided_at = std::numeric_limits<std::uint64_t>::max();
  client_.Propose(std::move(command),
                  [this, callback = std::move(callback)](engine::Reply& reply, BootTime now) {
                    HF_CHECK(change_.has_value(), "a change is kept until the log has decided it");
                    // After an error, the batch in flight may still contain the command.
                    const bool failed = std::holds_alternative<Error>(reply.answer);
                    change_->decided_at = local_.machine().index() + (failed ? 1 : 0);
                    callback(reply, now);
                  });
}

void AliasRecorder::Cancel() {
  if (!IsBusy()) {
    change_.reset();
  }
}

bool AliasRecorder::IsRecorded(const std::string& name) const {
  const AliasEntry* entry = core::FindByName(tier_.aliases.record.entries, name);
  const auto alias = local_.domains().aliases().find(name);
  if (!TierHasRecord()) {
    return false;
  }
  if (alias == local_.domains().aliases().end()) {
    return entry == nullptr || entry->target.empty();
  }
  return entry != nullptr && *entry == AliasEntry{.name = name, .target = alias->second};
}

}  // namespace holdfast::region
