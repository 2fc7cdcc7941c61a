// What each operation makes of an order, and what that does to stock and accounts (rule O15 in
// docs/internals/protocols/orders.md). These functions read nothing.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "orders/core/model.h"

namespace holdfast::orders {

// Units by item, and the shards that they lie in.
using UnitsByItem = std::map<std::string, std::vector<Allocation>>;

constexpr bool IsInRange(std::int64_t number, std::int64_t min, std::int64_t max) {
  return number >= min && number <= max;
}

// Returns whether `order` is within the limits that the other functions rely on. An order from a
// record or an event must pass this first.
bool IsWellFormed(const Order& order);

// Replaces the lines of `order`, and merges those with the same item and price. AssignUnits() must
// follow.
void SetLines(Order& order, const std::vector<Line>& lines);
// Records in each line the shards that its units come from. `units` must suffice.
void AssignUnits(Order& order, UnitsByItem units);
// Returns the units that are assigned to the lines of `order`.
UnitsByItem GetUnits(const Order& order);
// Computes the total of `order`. Fails if it is negative or too large.
std::optional<Failure> SetTotal(Order& order);

// Returns why an order is closed, which is "released", "expired" or "refunded", or an empty string
// if it is not closed. `last` is the kind of the entry that left it in `state`.
const char* GetClosedReason(OrderState state, Kind last);

// Returns whether `request` must arrive before the hold of its reservation ends.
bool NeedsHold(const Request& request);
// Returns why `request` cannot change the order whose last entry is `last`, if it cannot. `late`
// means that the request came after the end of the reservation.
std::optional<Failure> CheckState(const LedgerEntry& last, const Request& request, bool late);
// Applies `request` at the time `now` to an order that has passed CheckState(). If the request
// replaces the lines, AssignUnits() must follow.
std::optional<Failure> ApplyRequest(const Request& request, WallTime now, Order& order);

// Completes `entry` with the order `after`, and with the stock changes and postings that lead to it
// from `before`, which is null for a new order. With `write_off`, refunded units are not restocked.
void BookOrder(const Order* before, Order after, bool write_off, LedgerEntry& entry);
// Returns the change of a shard in `entry`, which is added if there is none.
Counts& ChangeOf(LedgerEntry& entry, const std::string& item, std::int64_t shard);

}  // namespace holdfast::orders
