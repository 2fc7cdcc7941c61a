// How much a cancellation, a return or a refund of an amount pays back (rules O15 and O22 in
// docs/internals/protocols/orders.md). These functions read nothing.
#pragma once

#include <optional>
#include <vector>

#include "orders/core/model.h"

namespace holdfast::orders {

// Returns whether `request` pays money back, with or without goods.
bool IsRefund(const Request& request);
// Returns whether `request` is a cancellation or a return of all that is left of its order.
bool RefundsRest(const Request& request);

// Applies a refund to an order that has passed CheckState(). After a failure, `order` must be
// discarded.
std::optional<Failure> ApplyRefund(const Request& request, Order& order);
// Fills in what an order has paid back if it was refunded in one step, for which ApplyRefund() and
// earlier releases only close it. `last` is the kind of its last entry.
void ShowFullRefund(Kind last, Order& order);

// Adds the quantity of each part to the `refunded` of its line.
std::optional<Failure> MarkParts(const std::vector<LinePart>& parts, std::vector<Line>& lines);

}  // namespace holdfast::orders
