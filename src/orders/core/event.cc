// Builds events from ledger entries.
#include "orders/core/event.h"

#include <algorithm>
#include <utility>

#include "common/base/planted.h"
#include "orders/core/records.h"

namespace holdfast::orders {
namespace {

// A cancellation of the whole order means the same without its `refunded` members.
bool RefundsInOneStep(const LedgerEntry& entry) {
  const auto is_total = [&](const Posting& posting) {
    return posting.account == "receivable" && posting.amount == -entry.order->total;
  };
  return entry.order->state == OrderState::kClosed &&
         std::any_of(entry.postings.begin(), entry.postings.end(), is_total);
}

bool OrderFitsVersion1(const LedgerEntry& entry) {
  const Order& order = *entry.order;
  const auto refunded = [](const Line& line) { return line.refunded != 0; };
  return order.seq <= 3 && !order.customer.empty() && order.charges.empty() &&
         order.reference.empty() && order.metadata.empty() &&
         (std::none_of(order.lines.begin(), order.lines.end(), refunded) ||
          RefundsInOneStep(entry));
}

bool FitsVersion1(const LedgerEntry& entry) {
  return entry.kind < Kind::kCount && entry.epoch == 0 && entry.reference.empty() &&
         entry.metadata.empty() && (!entry.item.has_value() || entry.item->revision == 0) &&
         (!entry.order.has_value() || OrderFitsVersion1(entry));
}

// A return can use up an allowance, which then shows only in its postings.
bool HasRefundFieldsOfVersion3(const LedgerEntry& entry) {
  const auto is_allowance = [](const Posting& posting) {
    return posting.account == kAllowanceAccount;
  };
  return entry.order.has_value() &&
         (entry.order->share_discount || entry.order->allowance != 0 ||
          entry.order->restocking_fee != 0 ||
          std::any_of(entry.postings.begin(), entry.postings.end(), is_allowance));
}

}  // namespace

std::int64_t GetEventVersion(const LedgerEntry& entry) {
  if (entry.kind >= Kind::kRemove || HasRefundFieldsOfVersion3(entry)) {
    return 3;
  }
  return FitsVersion1(entry) ? 1 : 2;
}

Event MakeEvent(LedgerEntry entry, const std::string& region) {
  Event event{.id = EventKey(entry.aggregate(), entry.seq()).id,
              .aggregatetype = entry.order.has_value() ? "order" : "stock",
              .aggregateid = entry.aggregate(),
              .type = entry.kind,
              .seq = entry.seq(),
              .region = region,
              .schema_version = GetEventVersion(entry),
              .epoch = entry.epoch};
  event.key_hash =
      Planted(Bug::kEventLacksKeyHash) ? entry.aggregate() : OperationKey(entry.aggregate()).id;
  if (entry.epoch != 0) {
    event.id += '@' + std::to_string(entry.epoch);
  }
  event.payload = std::move(entry);
  return event;
}

}  // namespace holdfast::orders
