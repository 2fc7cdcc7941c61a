#include "dynamodb/items/transaction.h"

#include <algorithm>
#include <utility>

#include "common/base/planted.h"
#include "dynamodb/items/index_updates.h"
#include "dynamodb/items/write.h"

namespace holdfast::items {
namespace {

Reason ReasonOf(Fault&& fault) {
  const ReasonCode code = fault.why == Refusal::kConditionFailed ? ReasonCode::kConditionFailed
                                                                 : ReasonCode::kValidation;
  return {code, std::move(fault.message), std::move(fault.item)};
}

Refused CanceledAt(std::size_t actions, std::size_t at, Fault&& fault) {
  std::vector<Reason> reasons(actions);
  reasons[at] = ReasonOf(std::move(fault));
  return Canceled(std::move(reasons));
}

struct Target {
  const Table* table = nullptr;
  std::string place;
};

// Everything that can be said without a look at the items.
Answer<std::vector<Target>> TargetsOf(const std::vector<Action>& actions, const Tables& tables) {
  std::vector<Target> targets;
  targets.reserve(actions.size());
  for (const Action& action : actions) {
    const Table* table = tables.Find(TableOf(action));
    if (table == nullptr) {
      return Refused{.why = Refusal::kNotFound, .message = "Requested resource not found"};
    }
    targets.push_back({table, {}});
  }
  std::optional<Refused> misfit;
  std::set<std::string_view> seen;
  for (std::size_t i = 0; i < actions.size(); ++i) {
    Or<std::string> place = PlaceOf(*targets[i].table, actions[i]);
    if (auto* fault = std::get_if<Fault>(&place)) {
      if (fault->whole) {
        return Refused{.message = std::move(fault->message)};
      }
      if (!misfit.has_value()) {
        misfit = CanceledAt(actions.size(), i, std::move(*fault));
      }
      continue;
    }
    targets[i].place = std::get<std::string>(std::move(place));
    if (!seen.insert(targets[i].place).second) {
      return Refused{.message =
                         "Transaction request cannot include multiple operations on one item"};
    }
  }
  if (misfit.has_value()) {
    return std::move(*misfit);
  }
  return targets;
}

void AddConsumed(Decided& decided, Plan& plan) {
  Consumed consumed = std::move(decided.written.consumed);
  consumed.of_table *= 2;  // one to prepare, one to commit; indexes are charged once
  const auto same = std::find_if(plan.consumed.begin(), plan.consumed.end(),
                                 [&](const Consumed& one) { return one.table == consumed.table; });
  const HalfUnits reads = 2 * ReadUnits(decided.bytes, true);
  if (same == plan.consumed.end()) {
    plan.reads.emplace_back(consumed.table, reads);
    plan.consumed.push_back(std::move(consumed));
  } else {
    plan.reads[static_cast<std::size_t>(same - plan.consumed.begin())].second += reads;
    same->Add(consumed);
  }
}

void Append(Draft&& from, Draft& to) {
  std::move(from.changes.begin(), from.changes.end(), std::back_inserter(to.changes));
  to.growth.merge(from.growth);  // leaves the tables that both have
  for (const auto& [table, sizes] : from.growth) {
    for (const auto& [index, size] : sizes) {
      to.Grow(table, index, size.count, size.bytes);
    }
  }
}

}  // namespace

const char* ReasonName(ReasonCode code) {
  switch (code) {
    case ReasonCode::kNone:
      return "None";
    case ReasonCode::kConditionFailed:
      return "ConditionalCheckFailed";
    case ReasonCode::kCollectionTooLarge:
      return "ItemCollectionSizeLimitExceeded";
    case ReasonCode::kConflict:
      return "TransactionConflict";
    case ReasonCode::kThroughputExceeded:
      return "ProvisionedThroughputExceeded";
    case ReasonCode::kThrottled:
      return "ThrottlingError";
    case ReasonCode::kValidation:
      break;
  }
  return "ValidationError";
}

Reason Conflicted() {
  return {ReasonCode::kConflict, "Transaction is ongoing for the item.", std::nullopt};
}

Refused Canceled(std::vector<Reason>&& reasons) {
  std::string codes;
  for (const Reason& reason : reasons) {
    codes += (codes.empty() ? "" : ", ") + std::string(ReasonName(reason.code));
  }
  return {.why = Refusal::kCanceled,
          .message =
              "Transaction cancelled, please refer cancellation reasons for specific reasons "
              "[" +
              codes + "]",
          .item = std::nullopt,
          .reasons = std::move(reasons)};
}

Answer<Plan> Prepare(const Transaction& transaction, const Tables& tables, const Turn& turn,
                     const Places& held) {
  Answer<std::vector<Target>> checked = TargetsOf(transaction.actions, tables);
  if (auto* refused = std::get_if<Refused>(&checked)) {
    return std::move(*refused);
  }
  auto& targets = std::get<0>(checked);
  Plan plan;
  plan.draft.changes.reserve(2 * targets.size() + 2);
  plan.places.reserve(targets.size());
  plan.consumed.reserve(std::min(targets.size(), tables.all().size()));
  plan.reads.reserve(plan.consumed.capacity());
  std::vector<Reason> reasons(targets.size());
  bool failed = false;
  for (std::size_t i = 0; i < targets.size(); ++i) {
    Target& target = targets[i];
    if (held.count(target.place) > 0) {
      reasons[i] = Conflicted();
      failed = true;
      continue;
    }
    Or<Decided> decided = Decide(*target.table, transaction.actions[i], target.place, turn);
    if (auto* fault = std::get_if<Fault>(&decided)) {
      if (fault->why == Refusal::kStorage) {
        return Refused{.why = Refusal::kStorage, .message = std::move(fault->message)};
      }
      const bool last = fault->why == Refusal::kValidation;
      reasons[i] = ReasonOf(std::move(*fault));
      failed = true;
      if (last) {
        break;  // DynamoDB says nothing of the actions behind it
      }
      continue;
    }
    AddConsumed(std::get<Decided>(decided), plan);
    Append(std::move(std::get<Decided>(decided).draft), plan.draft);
    plan.places.push_back(std::move(target.place));
  }
  if (failed && !Planted(Bug::kHalfTransaction)) {
    return Canceled(std::move(reasons));
  }
  return plan;
}

}  // namespace holdfast::items
