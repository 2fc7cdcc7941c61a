// The arithmetic of refunds. Every function keeps this equation of an order true:
//
//   total - refunded = what is left of its lines and charges - allowance + restocking_fee
//
// The allowance never exceeds what is left, so `refunded` never exceeds `total`.
#include "orders/core/refund_rules.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

Failure ExceedsOrder(std::string detail, std::string item = {}) {
  return {"EXCEEDS_ORDER", std::move(detail), std::move(item)};
}

std::optional<Failure> MarkCharges(const std::vector<Charge>& parts, std::vector<Charge>& charges) {
  for (const Charge& part : parts) {
    const auto matches = [&](const Charge& charge) {
      return charge.type == part.type && charge.name == part.name;
    };
    auto charge = std::find_if(charges.begin(), charges.end(), matches);
    // The name may be left out if the order has only one charge of the type.
    const auto same_type = [&](const Charge& other) { return other.type == part.type; };
    const auto of_type = std::count_if(charges.begin(), charges.end(), same_type);
    if (part.name.empty() && of_type == 1) {
      charge = std::find_if(charges.begin(), charges.end(), same_type);
    }
    if (charge == charges.end() && part.name.empty() && of_type > 1) {
      return Failure{
          "AMBIGUOUS_LINE",
          fmt::format("the order has several charges of the type {}: give the name of one",
                      NameOf(part.type))};
    }
    if (charge == charges.end()) {
      return ExceedsOrder(fmt::format(
          "the order has no {}{} to reverse{}", NameOf(part.type),
          part.name.empty() ? "" : " with the name " + Quoted(part.name),
          part.type == ChargeType::kFee ? "; to keep a fee from a refund, use restocking_fee"
                                        : ""));
    }
    const std::int64_t left = std::abs(charge->amount - charge->refunded);
    if (std::abs(part.amount) > left) {
      return ExceedsOrder(fmt::format("{} of {} wanted, but the order has {} left",
                                      std::abs(part.amount), NameOf(part.type), left));
    }
    charge->refunded += part.amount;
  }
  return std::nullopt;
}

// The sums over the lines and charges of an order. Discounts count as positive.
struct OrderSums {
  std::int64_t lines = 0;
  std::int64_t lines_refunded = 0;
  std::int64_t discounts = 0;
  std::int64_t discounts_reversed = 0;
  // What is left of all lines and charges, less what is left of the discounts.
  std::int64_t left = 0;
};

OrderSums SumOrder(const Order& order) {
  OrderSums sums;
  for (const Line& line : order.lines) {
    sums.lines += line.quantity * line.unit_price;
    sums.lines_refunded += line.refunded * line.unit_price;
  }
  sums.left = sums.lines - sums.lines_refunded;
  for (const Charge& charge : order.charges) {
    sums.left += charge.amount - charge.refunded;
    if (charge.amount < 0) {
      sums.discounts -= charge.amount;
      sums.discounts_reversed -= charge.refunded;
    }
  }
  return sums;
}

// Returns `amount` * `part` / `whole`, rounded half up. The product needs more than 64 bits.
std::int64_t Prorate(std::int64_t amount, std::int64_t part, std::int64_t whole) {
  HF_CHECK(amount >= 0 && part >= 0 && part <= whole, "a share is a part of a whole");
  __extension__ using Wide = __int128;
  return whole == 0 ? 0 : static_cast<std::int64_t>((Wide{amount} * part + whole / 2) / whole);
}

// Returns how much of the discounts to reverse for a request that leads from `before` to `after`.
std::int64_t GetDiscountShare(const OrderSums& before, const OrderSums& after) {
  const std::int64_t returned = after.lines_refunded - before.lines_refunded;
  // The running total is rounded, and not each return, so rounding errors cannot add up.
  const std::int64_t due =
      Planted(Bug::kDiscountRoundedPerReturn)
          ? Prorate(after.discounts, returned, after.lines)
          : Prorate(after.discounts, after.lines_refunded, after.lines) - after.discounts_reversed;
  // A return never costs the customer money. What its lines cannot bear stays for later requests,
  // which reverse at least enough that the rest of the order is not worth less than nothing.
  const std::int64_t share = std::min({due, returned, before.left - after.left});
  return std::clamp<std::int64_t>(std::max(share, -after.left), 0,
                                  after.discounts - after.discounts_reversed);
}

// Reverses the share of the discounts that is due, in proportion to what is left of each.
void ShareDiscounts(const OrderSums& before, Order& order) {
  const OrderSums after = SumOrder(order);
  std::int64_t share = GetDiscountShare(before, after);
  std::int64_t left_of_all = after.discounts - after.discounts_reversed;
  for (Charge& charge : order.charges) {
    if (const std::int64_t left = charge.refunded - charge.amount; left > 0) {
      const std::int64_t part = Prorate(share, left, left_of_all);
      charge.refunded -= part;
      share -= part;
      left_of_all -= left;
    }
  }
  HF_CHECK(share == 0, "the discounts have room for their share");
}

// Marks the lines and charges that `request` names as refunded.
std::optional<Failure> MarkNamed(const Request& request, const OrderSums& before, Order& order) {
  std::optional<Failure> failure = MarkParts(request.parts, order.lines);
  if (!failure.has_value() && request.charges.has_value()) {
    failure = MarkCharges(*request.charges, order.charges);
  }
  if (!failure.has_value() && (request.share_discount || order.share_discount)) {
    ShareDiscounts(before, order);
  }
  return failure;
}

void MarkRest(Order& order) {
  for (Line& line : order.lines) {
    line.refunded = line.quantity;
  }
  for (Charge& charge : order.charges) {
    charge.refunded = charge.amount;
  }
}

bool HasRefunds(const Order& order) {
  const auto touched = [](const auto& part) { return part.refunded != 0; };
  return order.refunded != 0 || std::any_of(order.lines.begin(), order.lines.end(), touched) ||
         std::any_of(order.charges.begin(), order.charges.end(), touched);
}

bool IsAllMarked(const Order& order) {
  return std::all_of(order.lines.begin(), order.lines.end(),
                     [](const Line& line) { return line.refunded == line.quantity; }) &&
         std::all_of(order.charges.begin(), order.charges.end(),
                     [](const Charge& charge) { return charge.refunded == charge.amount; });
}

// Returns what the customer has paid and not got back, apart from the fees that were kept.
std::int64_t GetRefundable(const Order& order) {
  return order.total - order.refunded - order.restocking_fee;
}

// Pays back `value`, which is that of the lines and charges that were just marked, less `fee`.
std::optional<Failure> PayBack(std::int64_t value, std::int64_t fee, Order& order) {
  const std::int64_t refundable = GetRefundable(order);
  if (value < 0 || value > refundable + order.allowance) {
    return ExceedsOrder(fmt::format(
        "the refund would be {}, and must be from 0 to {}: reverse the share of the discount that "
        "belongs to the refunded lines, or set share_discount",
        value, refundable + order.allowance));
  }
  // The customer already has the rest of the value, from refunds of amounts.
  const std::int64_t due =
      Planted(Bug::kRefundExceedsPayment) ? value : std::min(value, refundable);
  if (fee > due) {
    return ExceedsOrder(fmt::format("the restocking fee of {} exceeds the refund of {}", fee, due));
  }
  order.allowance -= value - due;
  order.restocking_fee += fee;
  order.refunded += due - fee;
  return std::nullopt;
}

// Pays back an amount without goods. Fees that were kept are paid back last.
std::optional<Failure> RefundAmount(std::int64_t amount, Order& order) {
  HF_CHECK(amount > 0, "a refund has an amount");
  if (amount > order.total - order.refunded) {
    return ExceedsOrder(fmt::format("a refund of {} wanted, but the order has {} left", amount,
                                    order.total - order.refunded));
  }
  const std::int64_t allowance = std::min(amount, GetRefundable(order));
  order.allowance += allowance;
  order.restocking_fee -= amount - allowance;
  order.refunded += amount;
  return std::nullopt;
}

}  // namespace

bool IsRefund(const Request& request) {
  return request.kind == Kind::kCancel || request.kind == Kind::kReturn ||
         request.kind == Kind::kRefund;
}

bool RefundsRest(const Request& request) {
  return (request.kind == Kind::kCancel || request.kind == Kind::kReturn) &&
         request.parts.empty() && !request.charges.has_value();
}

std::optional<Failure> ApplyRefund(const Request& request, Order& order) {
  HF_CHECK(IsRefund(request) && order.state != OrderState::kHeld, "only a sale is refunded");
  if (request.kind == Kind::kRefund) {
    return RefundAmount(request.amount, order);
  }
  // This is the form that release 98848d7 gave an order that is refunded in one step.
  if (RefundsRest(request) && request.restocking_fee == 0 && !HasRefunds(order)) {
    order.state = OrderState::kClosed;
    return std::nullopt;
  }
  const OrderSums before = SumOrder(order);
  if (RefundsRest(request)) {
    MarkRest(order);
  } else if (std::optional<Failure> failure = MarkNamed(request, before, order)) {
    return failure;
  }
  if (IsAllMarked(order)) {
    order.state = OrderState::kClosed;
  }
  return PayBack(before.left - SumOrder(order).left, request.restocking_fee, order);
}

void ShowFullRefund(Kind last, Order& order) {
  if (order.state == OrderState::kClosed && (last == Kind::kCancel || last == Kind::kReturn) &&
      order.restocking_fee == 0 && !HasRefunds(order)) {
    MarkRest(order);
    order.refunded = order.total;
  }
}

std::optional<Failure> MarkParts(const std::vector<LinePart>& parts, std::vector<Line>& lines) {
  for (const LinePart& part : parts) {
    const auto matches = [&](const Line& line) {
      return line.item == part.item && part.unit_price.value_or(line.unit_price) == line.unit_price;
    };
    if (std::count_if(lines.begin(), lines.end(), matches) > 1) {
      return Failure{
          "AMBIGUOUS_LINE",
          fmt::format("the order has {} at several prices: give its unit_price", Quoted(part.item)),
          part.item};
    }
    const auto line = std::find_if(lines.begin(), lines.end(), matches);
    const std::int64_t left = line == lines.end() ? 0 : line->quantity - line->refunded;
    if (part.quantity > left) {
      return ExceedsOrder(
          fmt::format("{} of {} wanted, but the order has {} left{}", part.quantity,
                      Quoted(part.item), left, part.unit_price.has_value() ? " at that price" : ""),
          part.item);
    }
    line->refunded += part.quantity;
  }
  return std::nullopt;
}

}  // namespace holdfast::orders
