// The states of an order. Stock changes and postings are never computed from a request: they are
// the difference between what the order holds and owes before the operation and after it. No
// sequence of operations can therefore refund more than was charged.
#include "orders/core/order_rules.h"

#include <algorithm>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "orders/core/json.h"
#include "orders/core/refund_rules.h"

namespace holdfast::orders {
namespace {

// Keeps only the given parts of a reservation. The rest is released.
std::optional<Failure> KeepParts(const std::vector<LinePart>& parts, Order& order) {
  UnitsByItem units = GetUnits(order);
  std::vector<Line> lines = order.lines;
  if (std::optional<Failure> failure = MarkParts(parts, lines)) {
    return failure;
  }
  order.lines.clear();
  for (const Line& line : lines) {
    if (line.refunded > 0) {
      order.lines.push_back({line.item, line.refunded, line.unit_price});
    }
  }
  AssignUnits(order, std::move(units));
  return std::nullopt;
}

// Returns whether the request leaves the order in its state, so that it could be repeated for ever.
bool IsPartial(const Request& request) {
  return request.kind == Kind::kExtend || request.kind == Kind::kChange ||
         (IsRefund(request) && !RefundsRest(request));
}

// Adds `sign` times the units that `order` holds or has sold to the changes of `entry`. `sold` is
// then the number of sold units less the refunded ones.
void AddHoldings(const Order& order, std::int64_t sign, LedgerEntry& entry) {
  if (order.state == OrderState::kClosed) {
    return;
  }
  const auto counter = order.state == OrderState::kHeld ? &Counts::reserved : &Counts::sold;
  for (const Line& line : order.lines) {
    std::int64_t refunded = line.refunded;
    for (const Allocation& allocation : line.shards) {
      const std::int64_t skipped = std::min(refunded, allocation.quantity);
      refunded -= skipped;
      ChangeOf(entry, line.item, allocation.shard).*counter +=
          sign * (allocation.quantity - skipped);
    }
  }
}

void Post(const char* account, std::int64_t amount, std::vector<Posting>& postings) {
  const auto found = std::find_if(postings.begin(), postings.end(),
                                  [&](const Posting& one) { return one.account == account; });
  if (found == postings.end()) {
    postings.push_back({account, amount});
  } else {
    found->amount += amount;
  }
}

// Adds `sign` times what the customer owes for `order` to `postings`.
void AddDebt(const Order& order, std::int64_t sign, std::vector<Posting>& postings) {
  if (order.state != OrderState::kSold && order.restocking_fee == 0) {
    return;
  }
  Post("receivable", sign * (order.total - order.refunded), postings);
  for (const Line& line : order.lines) {
    Post("sales", -sign * (line.quantity - line.refunded) * line.unit_price, postings);
  }
  for (const Charge& charge : order.charges) {
    Post(NameOf(charge.type), -sign * (charge.amount - charge.refunded), postings);
  }
  if (order.allowance != 0 || order.restocking_fee != 0) {
    Post(kAllowanceAccount, sign * order.allowance, postings);
    Post(kRestockingFeeAccount, -sign * order.restocking_fee, postings);
  }
}

// Only a planted bug uses this.
Order WithoutRefunds(Order order) {
  order.refunded = 0;
  for (Line& line : order.lines) {
    line.refunded = 0;
  }
  for (Charge& charge : order.charges) {
    charge.refunded = 0;
  }
  return order;
}

bool IsWellFormedPart(const Line& line) {
  std::int64_t units = 0;
  for (const Allocation& part : line.shards) {
    if (!IsInRange(part.shard, 0, kShardsMax - 1) || !IsInRange(part.quantity, 1, kQuantityMax)) {
      return false;
    }
    units += part.quantity;
  }
  return IsInRange(line.quantity, 1, kQuantityMax) && units == line.quantity &&
         IsInRange(line.unit_price, 0, kAmountMax / line.quantity) &&
         IsInRange(line.refunded, 0, line.quantity);
}

bool IsWellFormedPart(const Charge& charge) {
  return IsInRange(charge.amount, -kAmountMax, kAmountMax) &&
         IsInRange(charge.refunded, std::min<std::int64_t>(0, charge.amount),
                   std::max<std::int64_t>(0, charge.amount));
}

}  // namespace

bool IsWellFormed(const Order& order) {
  const auto well_formed = [](const auto& part) { return IsWellFormedPart(part); };
  return IsInRange(order.seq, 1, kSeqMax) && order.customer.size() <= kNameBytesMax &&
         IsInRange(order.total, 0, kAmountMax) && IsInRange(order.refunded, 0, order.total) &&
         IsInRange(order.allowance, 0, order.refunded) &&
         IsInRange(order.restocking_fee, 0, order.total - order.refunded) &&
         order.lines.size() <= kLinesMax && order.charges.size() <= kChargesMax &&
         std::all_of(order.lines.begin(), order.lines.end(), well_formed) &&
         std::all_of(order.charges.begin(), order.charges.end(), well_formed);
}

void SetLines(Order& order, const std::vector<Line>& lines) {
  order.lines.clear();
  for (const Line& line : lines) {
    const auto same = std::find_if(order.lines.begin(), order.lines.end(), [&](const Line& other) {
      return other.item == line.item && other.unit_price == line.unit_price;
    });
    if (same == order.lines.end()) {
      order.lines.push_back(line);
    } else {
      same->quantity += line.quantity;
    }
  }
}

void AssignUnits(Order& order, UnitsByItem units) {
  for (Line& line : order.lines) {
    std::int64_t missing = line.quantity;
    for (Allocation& allocation : units[line.item]) {
      if (const std::int64_t taken = std::min(missing, allocation.quantity); taken > 0) {
        if (line.shards.empty() || line.shards.back().shard != allocation.shard) {
          line.shards.push_back({allocation.shard, 0});
        }
        line.shards.back().quantity += taken;
        allocation.quantity -= taken;
        missing -= taken;
      }
    }
    HF_CHECK(missing == 0, "each unit of a line comes from a shard");
  }
}

UnitsByItem GetUnits(const Order& order) {
  UnitsByItem units;
  for (const Line& line : order.lines) {
    std::vector<Allocation>& of_item = units[line.item];
    of_item.insert(of_item.end(), line.shards.begin(), line.shards.end());
  }
  return units;
}

std::optional<Failure> SetTotal(Order& order) {
  order.total = 0;
  for (const Line& line : order.lines) {
    order.total += line.quantity * line.unit_price;
  }
  // Limiting the sum of the magnitudes also limits each posting.
  std::int64_t gross = order.total;
  for (const Charge& charge : order.charges) {
    order.total += charge.amount;
    gross += std::abs(charge.amount);
  }
  if (order.total < 0) {
    return Failure{"INVALID_TOTAL",
                   fmt::format("the discounts exceed the rest of the order by {}", -order.total)};
  }
  if (gross > kAmountMax) {
    return Failure{"INVALID_TOTAL",
                   fmt::format("lines and charges together may be at most {}", kAmountMax)};
  }
  return std::nullopt;
}

const char* GetClosedReason(OrderState state, Kind last) {
  if (state != OrderState::kClosed) {
    return "";
  }
  return last == Kind::kRelease ? "released" : last == Kind::kExpire ? "expired" : "refunded";
}

bool NeedsHold(const Request& request) {
  return request.kind == Kind::kConfirm || request.kind == Kind::kExtend ||
         request.kind == Kind::kChange;
}

std::optional<Failure> CheckState(const LedgerEntry& last, const Request& request, bool late) {
  HF_CHECK(last.order.has_value(), "the last entry of an order contains it");
  const Order& order = *last.order;
  const bool needs_time = NeedsHold(request);
  if (needs_time && last.kind == Kind::kExpire) {
    return Failure{"EXPIRED", "the reservation expired, and was restocked at " + TimeText(last.at)};
  }
  const OrderState needed = IsRefund(request) ? OrderState::kSold : OrderState::kHeld;
  // A fee that was kept can still be paid back after the order has closed.
  if (order.state != needed && (request.kind != Kind::kRefund || order.restocking_fee == 0)) {
    const std::string reason = GetClosedReason(order.state, last.kind);
    return Failure{"WRONG_STATE",
                   fmt::format("the order is {}{}; to {} it, it has to be {}", NameOf(order.state),
                               reason.empty() ? "" : " (" + reason + ')', NameOf(request.kind),
                               NameOf(needed))};
  }
  if (needs_time && late) {
    return Failure{"EXPIRED", "the reservation ended at " + TimeText(order.expires)};
  }
  if (order.seq >= kPartialSeqMax && IsPartial(request)) {
    return Failure{"TOO_MANY_CHANGES",
                   fmt::format("the order has {} entries, and can now only be confirmed, released, "
                               "cancelled or returned as a whole",
                               order.seq)};
  }
  return std::nullopt;
}

std::optional<Failure> ApplyRequest(const Request& request, WallTime now, Order& order) {
  ++order.seq;
  if (IsRefund(request)) {
    return ApplyRefund(request, order);
  }
  order.share_discount = order.share_discount || request.share_discount;
  if (request.kind == Kind::kExtend || request.kind == Kind::kChange) {
    if (request.hold_seconds > 0) {
      order.expires = std::max(order.expires, now + Seconds(request.hold_seconds));
    }
  } else {
    order.state = request.kind == Kind::kConfirm ? OrderState::kSold : OrderState::kClosed;
    order.expires = {};
  }
  if (request.kind == Kind::kChange) {
    order.reference = request.reference.empty() ? order.reference : request.reference;
    order.metadata = request.metadata.value_or(order.metadata);
  }
  if (!request.lines.empty()) {
    SetLines(order, request.lines);
  }
  if (request.charges.has_value()) {
    order.charges = *request.charges;
  }
  if (!request.parts.empty()) {
    if (std::optional<Failure> failure = KeepParts(request.parts, order)) {
      return failure;
    }
  }
  return SetTotal(order);
}

void BookOrder(const Order* before, Order after, bool write_off, LedgerEntry& entry) {
  HF_CHECK(entry.changes.empty() && entry.postings.empty(), "an entry is booked once");
  std::optional<Order> unrefunded;
  if (Planted(Bug::kCancelRefundsAgain) && before != nullptr &&
      after.state == OrderState::kClosed) {
    before = &unrefunded.emplace(WithoutRefunds(*before));
  }
  if (before != nullptr) {
    AddHoldings(*before, -1, entry);
    AddDebt(*before, -1, entry.postings);
  }
  AddHoldings(after, 1, entry);
  AddDebt(after, 1, entry.postings);
  // The first two postings, to receivable and sales, are there even for an order that is free.
  if (entry.postings.size() > 2) {
    entry.postings.erase(std::remove_if(entry.postings.begin() + 2, entry.postings.end(),
                                        [](const Posting& posting) { return posting.amount == 0; }),
                         entry.postings.end());
  }
  std::erase_if(entry.changes, [](const StockChange& change) { return change.by == Counts(); });
  for (StockChange& change : entry.changes) {
    Counts& by = change.by;
    // The counter of sold units only grows. A refund counts as returned instead.
    by.returned = std::max<std::int64_t>(0, -by.sold);
    by.sold += by.returned;
    by.received = write_off ? -by.returned : 0;
    by.available = by.received + by.returned - by.reserved - by.sold;
  }
  entry.order = std::move(after);
}

Counts& ChangeOf(LedgerEntry& entry, const std::string& item, std::int64_t shard) {
  const auto change =
      std::find_if(entry.changes.begin(), entry.changes.end(),
                   [&](const StockChange& one) { return one.shard == shard && one.item == item; });
  return change != entry.changes.end() ? change->by
                                       : entry.changes.emplace_back(StockChange{item, shard}).by;
}

}  // namespace holdfast::orders
