// Builds events from ledger entries.
#include "orders/core/event.h"

#include <algorithm>
#include <utility>

#include "orders/core/records.h"

namespace holdfast::orders {
namespace {

bool FitsVersion1(const Order& order) {
  const auto refunded = [](const Line& line) { return line.refunded != 0; };
  return order.seq <= 3 && !order.customer.empty() && order.charges.empty() &&
         order.reference.empty() && order.metadata.empty() &&
         std::none_of(order.lines.begin(), order.lines.end(), refunded);
}

bool FitsVersion1(const LedgerEntry& entry) {
  return entry.kind < Kind::kCount && entry.epoch == 0 && entry.reference.empty() &&
         entry.metadata.empty() && (!entry.item.has_value() || entry.item->revision == 0) &&
         (!entry.order.has_value() || FitsVersion1(*entry.order));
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
  if (entry.epoch != 0) {
    event.id += '@' + std::to_string(entry.epoch);
  }
  event.payload = std::move(entry);
  return event;
}

}  // namespace holdfast::orders
