// Validates the commands and queries of central pools before they are journaled or answered.
#include "service/core/central/messages.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "service/core/checks.h"
#include "service/core/limits.h"
#include "service/core/namespaces/policy.h"

namespace holdfast::core {
namespace {

Status CheckCentralPoolName(const std::string& pool) {
  if (const Status valid = ValidateResource(pool); !valid.ok()) {
    return InvalidArgument("pool", valid.error().limit,
                           "the pool name " + Quoted(pool) + " is not valid");
  }
  return {};
}

Status CheckLineOptions(const TakeLine& line) {
  if (line.wait != Duration{} && line.action != TakeAction::kTake) {
    return InvalidArgument("wait", "only with the action take", "only a take can wait for a turn");
  }
  if (line.window.has_value() && line.action != TakeAction::kRefund) {
    return InvalidArgument("window", "only with the action refund",
                           "only a refund can name a window");
  }
  if (line.is_override &&
      (!line.definition.has_value() || line.definition->window == WindowKind::kNone)) {
    return InvalidArgument("is_override", "only with a definition that has windows",
                           "an override needs a definition with windows");
  }
  return CheckRange(line.wait, Duration{}, kTurnWaitMax, "wait");
}

}  // namespace

const char* KeyPlansSetName(KeyPlansSet::Result result) {
  constexpr std::array kNames{"SET",         "PLAN_LIMIT",     "NO_POOL",
                              "NOT_PER_KEY", "POOL_ON_DEMAND", "PLAN_DOES_NOT_FIT",
                              "OVER_SHARE"};
  return kNames.at(static_cast<std::size_t>(result));
}

const char* CentralPoolSetName(CentralPoolSet::Result result) {
  constexpr std::array kNames{"SET",       "POOL_LIMIT", "POOL_IS_LEASED",
                              "IMMUTABLE", "NOT_LOCAL",  "OVER_SHARE"};
  return kNames.at(static_cast<std::size_t>(result));
}

bool TokensTaken::Succeeded() const {
  return std::all_of(results.begin(), results.end(),
                     [](const TakeResult& result) { return result.admitted; });
}

std::uint32_t TakeTokens::AddedFieldsLevel() const {
  // Every take passes here several times, and this form is inlined without unrolling.
  const auto is_new = [](const TakeLine& line) { return line.NeedsPlansLevel(); };
  return std::ranges::any_of(lines, is_new) ? kPlansLevel : 0;
}

std::optional<KeyPlan> PlanChange::AppliedTo(const std::optional<KeyPlan>& present) const {
  if (!keep_start_day || !present.has_value() || present->start_day == 0) {
    return plan;
  }
  KeyPlan kept = plan.value_or(KeyPlan{});
  kept.start_day = present->start_day;
  return kept;
}

std::uint32_t SetKeyPlans::AddedFieldsLevel() const {
  return std::ranges::any_of(changes, &PlanChange::keep_start_day) ? kPeriodsLevel : 0;
}

std::uint32_t TokensTaken::AddedFieldsLevel() const {
  const auto is_new = [](const TakeResult& result) {
    return result.used > 0 || !result.window.empty() || result.pool_spec.has_value() ||
           result.turn_after != Duration{};
  };
  if (std::ranges::any_of(results, [](const TakeResult& result) { return result.is_over_share; })) {
    return kQuotaShareLevel;
  }
  return std::any_of(results.begin(), results.end(), is_new) ? kPlansLevel : 0;
}

std::uint32_t KeyUsageView::AddedFieldsLevel(std::uint32_t reader_level) const {
  if (reader_level >= kBilledMarkLevel &&
      std::ranges::any_of(keys, [](const KeyUsage& usage) { return usage.maybe_billed > 0; })) {
    return kBilledMarkLevel;
  }
  return has_periods ? kPeriodsLevel : 0;
}

std::uint32_t CentralPoolView::AddedFieldsLevel(std::uint32_t reader_level) const {
  if (reader_level >= kBilledMarkLevel && usage.has_value() && usage->maybe_billed > 0) {
    return kBilledMarkLevel;
  }
  static_assert(kQuotaShareLevel == kPeriodsLevel);
  if (has_periods || (bucket.has_value() && bucket->is_over_share)) {
    return kPeriodsLevel;
  }
  return usage.has_value() || plans > 0 || store_keys ? kPlansLevel : 0;
}

std::uint32_t CentralPoolsView::AddedFieldsLevel(std::uint32_t reader_level) const {
  std::uint32_t level = 0;
  for (const CentralPoolView& pool : pools) {
    level = std::max(level, pool.AddedFieldsLevel(reader_level));
  }
  return level;
}

Status Check(const SetKeyPlans& command) {
  if (Status valid = First({CheckCentralPoolName(command.pool),
                            CheckRange(command.changes.size(), 1, kPlanChangesMax, "changes")});
      !valid.ok()) {
    return valid;
  }
  absl::flat_hash_set<std::string_view> keys;
  for (const PlanChange& change : command.changes) {
    Status valid = First({CheckLength(change.key, kLimitKeyBytesMax, "key"),
                          change.plan.has_value() ? Check(*change.plan) : Status()});
    const std::size_t number = keys.size() + 1;
    if (change.key.empty()) {
      valid = InvalidArgument("key", "at least one byte", "a plan needs a key");
    } else if (!keys.insert(change.key).second) {
      valid = InvalidArgument("key", "each key once", "the key occurs twice");
    } else if (change.keep_start_day && change.plan.value_or(KeyPlan{}).start_day != 0) {
      valid = InvalidArgument("start_day", "none together with keep_start_day",
                              "the start day cannot be both set and kept");
    }
    if (!valid.ok()) {
      return command.changes.size() == 1
                 ? valid
                 : valid.error().WithContext("change " + std::to_string(number));
    }
  }
  return {};
}

Status Check(const SetCentralPool& command) {
  return First({CheckCentralPoolName(command.pool), Check(command.spec)});
}

Status Check(const DropCentralPool& command) {
  return CheckCentralPoolName(command.pool);
}

Status Check(const TakeLine& line) {
  if (Status valid = line.NeedsPlansLevel() ? CheckLineOptions(line) : Status(); !valid.ok()) {
    return valid;
  }
  if (Status valid =
          First({CheckCentralPoolName(line.pool), CheckLength(line.key, kLimitKeyBytesMax, "key"),
                 CheckRange(line.cost, 0, kMilliTokensMax, "cost")});
      !valid.ok() || !line.definition.has_value()) {
    return valid;
  }
  if (!line.pool.starts_with(kOnDemandPrefix)) {
    return InvalidArgument("definition", "only for a pool whose name begins with auto/",
                           "the pool " + line.pool + " cannot be created on demand");
  }
  return Check(*line.definition);
}

Status Check(const TakeTokens& command) {
  if (Status valid = CheckRange(command.lines.size(), 1, kTakeLinesMax, "prices"); !valid.ok()) {
    return valid;
  }
  std::uint32_t group = 0;
  std::size_t in_group = 0;
  Duration wait{};
  for (const TakeLine& line : command.lines) {
    if (line.group < group) {
      return InvalidArgument("group", "numbers that never fall", "the groups are out of order");
    }
    in_group = std::exchange(group, line.group) == line.group ? in_group + 1 : 1;
    if (in_group > kTakeGroupLinesMax) {
      return InvalidArgument("prices",
                             "at most " + std::to_string(kTakeGroupLinesMax) + " in one group",
                             "a group has too many prices");
    }
    if (std::exchange(wait, line.wait) != line.wait && in_group > 1) {
      return InvalidArgument("wait", "the same value for all prices of a group",
                             "the prices of a group have different waits");
    }
    if (Status valid = Check(line); !valid.ok()) {
      return valid;
    }
  }
  return {};
}

Status Check(const DescribeCentralPool& query) {
  return First(
      {CheckCentralPoolName(query.pool), CheckLength(query.key, kLimitKeyBytesMax, "key")});
}

Status Check(const ListKeyUsage& query) {
  return First({CheckCentralPoolName(query.pool),
                CheckRange(query.page_size, 0, kListPageMax, "page_size")});
}

Status Check(const ListCentralPools& query) {
  return First({CheckText(query.prefix, kResourceBytesMax, "prefix"),
                CheckRange(query.page_size, 0, kListPageMax, "page_size"),
                CheckText(query.after, kResourceBytesMax, "page_token")});
}

}  // namespace holdfast::core
