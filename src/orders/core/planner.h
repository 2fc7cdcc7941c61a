// Plans what an operation's transaction will write, from the request and from the current records.
// A plan may be stale when it reaches the store; the conditions of its writes then refuse it.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "orders/core/retry_context.h"
#include "orders/core/settings.h"
#include "orders/core/stock.h"
#include "orders/core/writes.h"

namespace holdfast::orders {

// The changes that a transaction will commit.
struct Effect {
  LedgerEntry entry = {};
  PlanBasis basis = {};
};

// An internal operation that moves units of an item into one shard.
struct Gathering {
  std::string key = {};  // Its idempotency key.
  Request request = {};
};

// The units lie in more shards than one transaction can write. These operations must run first.
using GatherFirst = std::vector<Gathering>;

// A Failure means that the operation cannot succeed. An Error means that planning was not possible
// now, which says nothing about the operation.
using Plan = std::variant<Effect, Failure, GatherFirst, Error>;

class Planner {
 public:
  // The arguments must outlive this object.
  Planner(const Settings& settings, const Seal& seal, StockReader& stock, Environment& env);

  // Plans `request`. With `optimistic`, an order does not read the stock but assumes that the
  // shard which its id selects has enough units.
  Task<Plan> MakePlan(RetryContext& retry, const Operation& operation, const Request& request,
                      bool optimistic);

  // Finds the mistakes that can be refused before anything is stored: kInvalidArgument for an
  // unknown item or a wrong currency, and kNotFound for an unknown order. These errors name a
  // field; any other error comes from the store.
  Task<Status> Validate(RetryContext& retry, const Request& request);

 private:
  Task<Plan> PlanNewOrder(RetryContext& retry, LedgerEntry entry, const Request& request,
                          bool optimistic);
  Task<Plan> PlanOrderChange(RetryContext& retry, LedgerEntry entry, const Operation& operation,
                             const Request& request, bool optimistic);
  Task<Plan> PlanLines(RetryContext& retry, Effect effect, const Order* before, Order after,
                       bool optimistic);
  Task<Plan> PlanIntake(RetryContext& retry, LedgerEntry entry, const Request& request);
  Task<Plan> PlanWithdrawal(RetryContext& retry, LedgerEntry entry, const Request& request);
  Task<Plan> PlanCount(RetryContext& retry, LedgerEntry entry, const Request& request);
  Item DefineItem(const Item& found, const Request& request, LedgerEntry& entry);
  Status ValidateStockRequest(const Item& item, const Request& request) const;

  const Settings& settings_;
  const Seal& seal_;
  StockReader& stock_;
  Environment& env_;
};

}  // namespace holdfast::orders
