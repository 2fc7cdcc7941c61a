#include "service/region/alias_recorder.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "common/base/check.h"

namespace holdfast::region {

bool AliasRecorder::TierHasRecord() const {
  const RegionRecord* own = tier_.FindRegion(log().region());
  return own != nullptr && own->aliases_recorded;
}

// A namespace that does not exist may be created at any time, so it counts with the default policy.
Duration AliasRecorder::LocalPromiseOf(const std::string& name) const {
  const core::Machine& machine = member_.machine();
  const core::Policy policy =
      std::get<core::NamespaceView>(machine.Answer(core::GetNamespace{name}, machine.now())).policy;
  return std::max(policy.ttl_max + policy.lock_delay, log().LongestRunning(name, machine.now()));
}

// The same time for which the log blocks the name when it removes the alias.
Duration AliasRecorder::DomainPromiseOf(const std::string& target) const {
  const core::Domain* domain = core::FindNamed(log().world().domains, core::DomainOf(target));
  const core::DomainNamespace* entry =
      domain == nullptr ? nullptr : core::FindNamed(domain->namespaces, target);
  return entry == nullptr || entry->promise == Duration{}
             ? Duration{}
             : core::Stretched(log().world().validity) + entry->promise;
}

void AliasRecorder::Plan(Draft& draft, BootTime now) {
  if (change_.has_value() && change_->decided_at.has_value() && !IsBusy()) {
    change_.reset();
  }
  std::map<std::string, AliasEntry> wanted;
  std::map<std::string, BootTime> removed_at;
  for (const AliasEntry& entry : tier_.aliases.record.entries) {
    if (log().aliases().contains(entry.name)) {
      continue;
    }
    const Duration promise = std::max(entry.domain_promise, DomainPromiseOf(entry.target));
    const auto seen = removed_at_.find(entry.name);
    const BootTime since = seen == removed_at_.end() || !entry.target.empty() ? now : seen->second;
    removed_at[entry.name] = since;
    if (now - since < core::Stretched(promise)) {
      wanted[entry.name] = {.name = entry.name, .domain_promise = promise};
    }
  }
  removed_at_ = std::move(removed_at);
  for (const auto& [name, target] : log().aliases()) {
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
    draft.RecordAliases(std::move(record));
  }
}

bool AliasRecorder::IsBusy() const {
  return change_.has_value() && change_->decided_at.value_or(0) > member_.machine().index();
}

// A renewal that was sent after the announcement makes the guards of all earlier writes fail, so
// none of them can take the announcement back.
bool AliasRecorder::Announce(const core::SetAlias& change, BootTime renewed_at, BootTime now) {
  HF_CHECK(!IsBusy(), "aliases change one at a time");
  const AliasEntry* recorded = core::FindNamed(tier_.aliases.record.entries, change.name);
  if (!change_.has_value() || change_->decided_at.has_value()) {
    const auto present = log().aliases().find(change.name);
    change_ = Change{
        {change.name, present == log().aliases().end() ? change.target : present->second,
         LocalPromiseOf(change.name), recorded == nullptr ? Duration{} : recorded->domain_promise},
        now};
  }
  HF_CHECK(change_->entry.name == change.name, "a change is logged or cancelled before the next");
  return renewed_at >= change_->announced_at && TierHasRecord() && recorded != nullptr &&
         recorded->target == change_->entry.target &&
         recorded->local_promise == change_->entry.local_promise;
}

void AliasRecorder::Log(core::Command command, Courier::Then then) {
  HF_CHECK(!IsBusy(), "aliases change one at a time");
  if (!change_.has_value() || change_->decided_at.has_value()) {
    return courier_.Log(std::move(command), std::move(then));
  }
  change_->decided_at = std::numeric_limits<std::uint64_t>::max();
  courier_.Log(std::move(command),
               [this, then = std::move(then)](engine::Reply& reply, BootTime now) {
                 HF_CHECK(change_.has_value(), "a change is kept until the log has decided it");
                 // After an error, the batch that is on its way may still have the command.
                 const bool failed = std::holds_alternative<Error>(reply.answer);
                 change_->decided_at = member_.machine().index() + (failed ? 1 : 0);
                 then(reply, now);
               });
}

void AliasRecorder::Cancel() {
  if (!IsBusy()) {
    change_.reset();
  }
}

bool AliasRecorder::IsRecorded(const std::string& name) const {
  const AliasEntry* entry = core::FindNamed(tier_.aliases.record.entries, name);
  const auto alias = log().aliases().find(name);
  if (!TierHasRecord()) {
    return false;
  }
  if (alias == log().aliases().end()) {
    return entry == nullptr || entry->target.empty();
  }
  return entry != nullptr && *entry == AliasEntry{.name = name, .target = alias->second};
}

}  // namespace holdfast::region
