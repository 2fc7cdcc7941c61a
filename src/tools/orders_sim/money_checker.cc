// The rules about money are stated as inequalities and differences of balances, so that they share
// no arithmetic with orders/core/refund_rules.cc.
#include "tools/orders_sim/money_checker.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/id.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

__extension__ using Wide = __int128;

// Returns the discount that `request` reverses by naming it.
std::int64_t SumNamedDiscounts(const Request& request) {
  std::int64_t sum = 0;
  for (const Charge& charge : request.charges.value_or(std::vector<Charge>())) {
    sum += charge.type == ChargeType::kDiscount ? -charge.amount : 0;
  }
  return sum;
}

// Returns the value of the lines and charges that `entry` refunds, less the reversed discounts.
std::int64_t SumRefundedValue(const LedgerEntry& entry) {
  std::int64_t sum = 0;
  for (const char* account : {"sales", "shipping", "tax", "discount", "fee"}) {
    sum += GetPosting(entry, account);
  }
  return sum;
}

// The reversed part of the discounts must be the returned part of the lines, to half a minor unit.
// `added` is what the service has reversed in `entry` without being told an amount.
bool IsDiscountShared(const Order& order, const LedgerEntry& entry, std::int64_t added) {
  Wide lines = 0;
  Wide returned = 0;
  for (const Line& line : order.lines) {
    lines += Wide{line.quantity} * line.unit_price;
    returned += Wide{line.refunded} * line.unit_price;
  }
  Wide discounts = 0;
  Wide reversed = 0;
  for (const Charge& charge : order.charges) {
    discounts -= charge.type == ChargeType::kDiscount ? charge.amount : 0;
    reversed -= charge.type == ChargeType::kDiscount ? charge.refunded : 0;
  }
  const Wide excess = 2 * (reversed * lines - discounts * returned);
  const std::int64_t sales = GetPosting(entry, "sales");
  // It may be more if the caller has reversed more, or if the order would otherwise owe money.
  if (added > 0 && (excess > lines || added > sales)) {
    return order.refunded + order.restocking_fee - order.allowance == order.total;
  }
  // It may be less only if the returned lines could not bear more.
  return added >= 0 && (excess >= -lines || added == sales || SumRefundedValue(entry) == 0);
}

}  // namespace

void AddBalances(const Order& order, std::map<std::string, std::int64_t>& balances) {
  const auto owe = [&](const char* account, std::int64_t amount) {
    balances[account] -= amount;
    balances["receivable"] += amount;
  };
  owe("allowance", -order.allowance);
  owe("restocking_fee", order.restocking_fee);
  if (order.state != OrderState::kSold) {
    return;
  }
  for (const Line& line : order.lines) {
    owe("sales", (line.quantity - line.refunded) * line.unit_price);
  }
  for (const Charge& charge : order.charges) {
    owe(NameOf(charge.type), charge.amount - charge.refunded);
  }
}

std::int64_t GetPosting(const LedgerEntry& entry, const std::string& account) {
  const auto found = std::find_if(entry.postings.begin(), entry.postings.end(),
                                  [&](const Posting& one) { return one.account == account; });
  return found == entry.postings.end() ? 0 : found->amount;
}

const char* FindBrokenMoneyRule(const Order& before, const Request& request,
                                const LedgerEntry& entry) {
  HF_CHECK(entry.order.has_value(), "an entry that changes an order contains it");
  constexpr const char* kPaysWhatIsDue = "a refund pays what is due";
  const std::int64_t paid = -GetPosting(entry, "receivable");
  if (request.kind == Kind::kRefund) {
    const bool right = paid == request.amount && entry.changes.empty() &&
                       SumRefundedValue(entry) == 0 && entry.order->state == before.state;
    return right ? nullptr : kPaysWhatIsDue;
  }
  if (request.kind != Kind::kCancel && request.kind != Kind::kReturn) {
    return nullptr;
  }
  const std::int64_t fee = -GetPosting(entry, "restocking_fee");
  const std::int64_t refundable = before.total - before.refunded - before.restocking_fee;
  if (paid < 0 || fee != request.restocking_fee ||
      paid + fee != std::min(SumRefundedValue(entry), refundable)) {
    return kPaysWhatIsDue;
  }
  if (entry.order->state == OrderState::kClosed) {
    return paid + fee == refundable ? nullptr : "the refunds add up to the payment";
  }
  const std::int64_t added = -GetPosting(entry, "discount") - SumNamedDiscounts(request);
  if (request.share_discount || before.share_discount) {
    return IsDiscountShared(*entry.order, entry, added) ? nullptr
                                                        : "a discount is shared in proportion";
  }
  return added == 0 ? nullptr : "a discount is shared only on request";
}

void MoneyChecker::OnRequest(const Request& request) {
  if (!request.order.empty()) {
    requests_.emplace(ToHex(Hash128(ToJson(request))), request);
  }
}

const char* MoneyChecker::OnEntry(const LedgerEntry& entry) {
  if (!entry.order.has_value()) {
    return nullptr;
  }
  Order& latest = orders_.try_emplace(entry.order->id, *entry.order).first->second;
  if (latest.seq >= entry.seq()) {
    return nullptr;
  }
  const Order before = std::exchange(latest, *entry.order);
  const auto request = requests_.find(entry.fingerprint);
  return request == requests_.end() ? nullptr : FindBrokenMoneyRule(before, request->second, entry);
}

}  // namespace holdfast::orders
