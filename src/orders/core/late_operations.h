// Keeps the meaning of an operation that finishes late (rules O24 to O26 in
// docs/internals/protocols/orders.md). An operation stores what it found on arrival, and each plan
// compares that with what has happened since.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "orders/core/plan.h"
#include "orders/core/stock.h"

namespace holdfast::orders {

// Requests that arrive within this time of each other may take effect in either order, as long as
// neither has been left to another instance.
inline constexpr Duration kSimultaneous = Seconds(1);

// Reads what a request that creates no order must remember. `order` is the record of the order that
// it changes, if any, and `arrived` is when the service began to handle it.
Task<Result<Arrival>> ReadArrival(RetryContext& retry, StockReader& reader, const Request& request,
                                  const Record& order, BootTime arrived);

// ---- Reservations (rule O25).

// Returns whether `request` must claim the order before it is stored as pending.
bool NeedsClaim(const Request& request, const Record& order);
Write ClaimWrite(const std::string& order, const std::string& key_hash);
// Returns the pending operation that must end before `operation` may change the reservation whose
// record is `order`. If there is none, this adds to `basis` what keeps that true until the commit.
Task<Result<std::optional<Operation>>> FindEarlierClaim(RetryContext& retry,
                                                        const Operation& operation,
                                                        const Record& order, PlanBasis& basis);

// ---- Stock (rule O26).

// Returns whether the request books units that have come onto the shelf or have left it, so that a
// count may already reflect them.
bool MovesUnits(const Request& request);
// Takes the plan of such a request. Returns a failure if one of its items was counted or removed
// since it arrived, and otherwise the plan with that as a condition.
Task<Plan> RequireNotCounted(RetryContext& retry, const Operation& operation,
                             const Request& request, Task<Plan> planning);
// Returns the failure of a count or a removal whose item was corrected since it arrived.
std::optional<Failure> CheckNotCorrected(const Operation& operation, const Stock& stock,
                                         BootTime now);
// Returns the units that a count leaves on hand: those counted, less those sold since it arrived.
std::int64_t GetUnitsLeft(const Operation& count, std::int64_t counted, const Stock& stock);

}  // namespace holdfast::orders
