// Validates a transaction and computes its combined write set.
#include "dynamodb/items/transaction.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "dynamodb/items/index_updates.h"
#include "dynamodb/items/write.h"

namespace holdfast::items {
namespace {

CancellationReason ToReason(ActionError&& error) {
  const ReasonCode code = error.code == FailureCode::kConditionFailed ? ReasonCode::kConditionFailed
                                                                      : ReasonCode::kValidation;
  return {code, std::move(error.message), std::move(error.item)};
}

Failure CanceledAt(std::size_t actions, std::size_t at, ActionError&& error) {
  std::vector<CancellationReason> reasons(actions);
  reasons[at] = ToReason(std::move(error));
  return CanceledFailure(std::move(reasons));
}

struct Target {
  const Table* table = nullptr;
  std::string storage_key;
};

// Finds the table and storage key of each action, and performs all checks that do not read items.
Outcome<std::vector<Target>> ResolveTargets(const std::vector<Action>& actions,
                                            const Tables& tables) {
  std::vector<Target> targets;
  targets.reserve(actions.size());
  for (const Action& action : actions) {
    const Table* table = tables.Find(TableNameOf(action));
    if (table == nullptr) {
      return Failure{.code = FailureCode::kNotFound, .message = "Requested resource not found"};
    }
    targets.push_back({table, {}});
  }
  std::optional<Failure> schema_failure;
  std::set<std::string_view> seen;
  for (std::size_t i = 0; i < actions.size(); ++i) {
    ActionResult<std::string> storage_key = StorageKeyForAction(*targets[i].table, actions[i]);
    if (auto* error = std::get_if<ActionError>(&storage_key)) {
      if (error->rejects_transaction) {
        return Failure{.message = std::move(error->message)};
      }
      if (!schema_failure.has_value()) {
        schema_failure = CanceledAt(actions.size(), i, std::move(*error));
      }
      continue;
    }
    targets[i].storage_key = std::get<std::string>(std::move(storage_key));
    if (!seen.insert(targets[i].storage_key).second) {
      return Failure{.message =
                         "Transaction request cannot include multiple operations on one item"};
    }
  }
  if (schema_failure.has_value()) {
    return std::move(*schema_failure);
  }
  return targets;
}

void AddConsumed(PreparedWrite& prepared, PreparedTransaction& plan) {
  ConsumedCapacity consumed = std::move(prepared.written.consumed);
  // The table is charged for prepare and commit. Indexes are charged once.
  consumed.table_units *= 2;
  const auto same =
      std::find_if(plan.consumed.begin(), plan.consumed.end(),
                   [&](const ConsumedCapacity& one) { return one.table == consumed.table; });
  const HalfUnits replay_units = 2 * ReadUnits(prepared.bytes, true);
  if (same == plan.consumed.end()) {
    plan.replay_units.emplace_back(consumed.table, replay_units);
    plan.consumed.push_back(std::move(consumed));
  } else {
    plan.replay_units[static_cast<std::size_t>(same - plan.consumed.begin())].second +=
        replay_units;
    same->Add(consumed);
  }
}

}  // namespace

const char* ReasonName(ReasonCode code) {
  switch (code) {
    case ReasonCode::kNone:
      return "None";
    case ReasonCode::kConditionFailed:
      return "ConditionalCheckFailed";
    case ReasonCode::kConflict:
      return "TransactionConflict";
    case ReasonCode::kValidation:
      break;
  }
  return "ValidationError";
}

CancellationReason ConflictReason() {
  return {ReasonCode::kConflict, "Transaction is ongoing for the item.", std::nullopt};
}

Failure CanceledFailure(std::vector<CancellationReason>&& reasons) {
  HF_CHECK(std::any_of(
               reasons.begin(), reasons.end(),
               [](const CancellationReason& reason) { return reason.code != ReasonCode::kNone; }),
           "a canceled transaction has a reason");
  std::string codes;
  for (const CancellationReason& reason : reasons) {
    codes += (codes.empty() ? "" : ", ") + std::string(ReasonName(reason.code));
  }
  return {.code = FailureCode::kCanceled,
          .message =
              "Transaction cancelled, please refer cancellation reasons for specific reasons "
              "[" +
              codes + "]",
          .item = std::nullopt,
          .reasons = std::move(reasons)};
}

Outcome<PreparedTransaction> PrepareTransaction(const Transaction& transaction,
                                                const Tables& tables, const WriteBuffer& buffer,
                                                const StorageKeySet& held) {
  Outcome<std::vector<Target>> checked = ResolveTargets(transaction.actions, tables);
  if (auto* failure = std::get_if<Failure>(&checked)) {
    return std::move(*failure);
  }
  auto& targets = std::get<0>(checked);
  PreparedTransaction plan;
  plan.write_set.changes.reserve(2 * targets.size() + 2);
  plan.storage_keys.reserve(targets.size());
  plan.consumed.reserve(std::min(targets.size(), tables.all().size()));
  plan.replay_units.reserve(plan.consumed.capacity());
  std::vector<CancellationReason> reasons(targets.size());
  bool failed = false;
  for (std::size_t i = 0; i < targets.size(); ++i) {
    Target& target = targets[i];
    if (held.count(target.storage_key) > 0) {
      reasons[i] = ConflictReason();
      failed = true;
      continue;
    }
    ActionResult<PreparedWrite> prepared = PrepareWrite(*target.table, transaction.actions[i],
                                                        target.storage_key, buffer, plan.write_set);
    if (auto* error = std::get_if<ActionError>(&prepared)) {
      if (error->code == FailureCode::kStorage) {
        return StorageFailure(std::move(error->message));
      }
      const bool last = error->code == FailureCode::kValidation;
      reasons[i] = ToReason(std::move(*error));
      failed = true;
      if (last) {
        break;  // DynamoDB reports no reasons for the actions after a validation error.
      }
      continue;
    }
    AddConsumed(std::get<PreparedWrite>(prepared), plan);
    plan.storage_keys.push_back(std::move(target.storage_key));
  }
  if (failed && !Planted(Bug::kHalfTransaction)) {
    return CanceledFailure(std::move(reasons));
  }
  HF_CHECK(failed || plan.storage_keys.size() == transaction.actions.size(),
           "each action of a successful transaction is prepared");
  HF_CHECK(plan.replay_units.size() == plan.consumed.size(), "both lists have one entry per table");
  return plan;
}

}  // namespace holdfast::items
