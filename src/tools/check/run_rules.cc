#include "tools/check/run_rules.h"

#include <algorithm>
#include <variant>

#include "common/base/time_text.h"

namespace holdfast::check {

std::string RunRules::Observe(const core::Batch& batch, const core::Applied& applied,
                              bool backlog) {
  for (const core::Event& event : applied.events) {
    if (event.kind == core::EventKind::kGranted && !event.shared.has_value()) {
      leases_.emplace(event.name_space, event.resource, event.capability);
    }
  }
  std::string broken;
  for (std::size_t i = 0; i < batch.commands.size() && broken.empty(); ++i) {
    broken = Judge(batch, batch.commands[i], applied.outcomes[i], backlog);
  }
  for (const core::Event& event : applied.events) {
    if (event.kind == core::EventKind::kEnded) {
      leases_.erase({event.name_space, event.resource, event.capability});
    }
  }
  return broken.empty() ? broken
                        : "I14: " + broken + " (batch " + std::to_string(batch.index) + ")";
}

std::string RunRules::Judge(const core::Batch& batch, const core::Command& command,
                            const core::Outcome& outcome, bool backlog) {
  const auto* change = std::get_if<core::ChangeNamespace>(&command.body);
  const auto* alias = std::get_if<core::SetAlias>(&command.body);
  if (change != nullptr && change->verb == core::NamespaceVerb::kDelete &&
      core::Succeeded(outcome)) {
    successes_.erase({change->name, 0});
  } else if (alias != nullptr && !alias->target.empty() && core::Succeeded(outcome)) {
    successes_.erase({alias->name, 0});
  }
  if (const auto* piece = std::get_if<core::ImportRuns>(&command.body)) {
    for (const core::CopiedRun& copied : piece->runs) {
      successes_[{copied.name_space, piece->domain.epoch}][{copied.resource, copied.run.key}] = {
          copied.lease_id, batch.time + copied.remaining};
    }
  }
  const auto successes = [&]() -> Successes& {
    return successes_[{command.name_space, command.domain_epoch}];
  };
  if (const auto* due = std::get_if<core::RunDue>(&outcome)) {
    return JudgeDue(successes(), std::get<core::CheckRun>(command.body), *due, batch.time);
  }
  if (const auto* done = std::get_if<core::RunDone>(&outcome)) {
    const Key key{*core::SubjectOf(command), done->key};
    return HasRecord(command.name_space, key, backlog ? Timestamp::min() : batch.time)
               ? ""
               : done->key + " is done without a record";
  }
  if (const auto* forget = std::get_if<core::ForgetRun>(&command.body)) {
    successes().erase({forget->resource, forget->key});
  }
  const auto* record = std::get_if<core::RecordRun>(&command.body);
  if (record == nullptr || !core::Succeeded(outcome)) {
    return {};
  }
  Success& success = successes()[{record->resource, record->key}];
  if (success.lease_id == record->lease_id && batch.time <= success.until) {
    return {};  // It is a retry.
  }
  success = {record->lease_id, batch.time + record->remember};
  return leases_.contains({command.name_space, record->resource, record->lease_id})
             ? ""
             : record->key + " is recorded with a lease that is shared or not current";
}

bool RunRules::HasRecord(const std::string& name_space, const Key& key, Timestamp now) const {
  return std::any_of(successes_.lower_bound({name_space, 0}),
                     successes_.upper_bound({name_space, UINT64_MAX}), [&](const auto& epoch) {
                       const auto found = epoch.second.find(key);
                       return found != epoch.second.end() && now <= found->second.until;
                     });
}

std::string RunRules::JudgeDue(const Successes& successes, const core::CheckRun& check,
                               const core::RunDue& due, Timestamp now) {
  for (const std::string& key : {check.key, due.key}) {
    const auto found = successes.find({check.resource, key});
    if (found != successes.end() && now <= found->second.until) {
      return key + " is due again while it should be remembered";
    }
  }
  if (check.period == Duration{}) {
    return {};
  }
  // A caller that comes shortly before a period belongs to it.
  WallTime start(check.stamp.time_since_epoch() / check.period * check.period);
  if (start + check.period - check.stamp <= std::min<Duration>(Seconds(30), check.period / 2)) {
    start += check.period;
  }
  return due.key.starts_with(FormatRfc3339Seconds(start)) ? "" : due.key + " is the wrong period";
}

}  // namespace holdfast::check
