// Plans what an operation's transaction will write, from the request and from the current records.
// A plan may be stale when it reaches the store; the conditions of its writes then refuse it.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "orders/core/retry_context.h"
#include "orders/core/stock.h"

namespace holdfast::orders {

// The changes that a transaction will commit.
struct Effect {
  LedgerEntry entry = {};
  std::int64_t shards_as_read = 0;  // For a receipt: the item's number of shards when it was read.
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
  // The fields mean the same as those of Settings.
  struct Options {
    Duration default_hold{};
    std::int64_t default_shards = 1;
    std::size_t changes_max = kChangesMax;
  };
  Planner(const Options& options, StockReader& stock, Environment& env);

  // Plans `request`. With `optimistic`, a new order does not read the stock but assumes that the
  // shard which the operation's id selects has enough units.
  Task<Plan> MakePlan(RetryContext& retry, const Operation& operation, const Request& request,
                      bool optimistic);

  // Finds the mistakes that can be refused before anything is stored: kInvalidArgument for an
  // unknown item or a wrong currency, and kNotFound for an unknown order. These errors name a
  // field; any other error comes from the store.
  Task<Status> Validate(RetryContext& retry, const Request& request);

 private:
  Task<Plan> PlanNewOrder(RetryContext& retry, LedgerEntry entry, const Request& request,
                          bool optimistic);
  Task<Plan> PlanIntake(RetryContext& retry, LedgerEntry entry, const Request& request);
  Task<Plan> PlanRemoval(RetryContext& retry, LedgerEntry entry, const Request& request);

  const Options options_;
  StockReader& stock_;
  Environment& env_;
};

}  // namespace holdfast::orders
