// Compares the home's tables and events with what has happened in the shop.
#include "tools/orders_sim/shop_checker.h"

#include <algorithm>

#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

constexpr const char* kNoPhantomUnits = "every unit on sale is on the shelf";

bool IsSaleFromShelf(const LedgerEntry& entry) {
  return (entry.kind == Kind::kBuy || entry.kind == Kind::kConfirm) &&
         entry.order->lines.front().item == ShopChecker::kItem;
}

}  // namespace

std::int64_t ShopChecker::GetUnsoldUnits() const {
  std::int64_t units = shelf_;
  for (const auto& [name, buyer] : buyers_) {
    units -= buyer.has_parcel ? 0 : buyer.sold;
  }
  return units;
}

std::int64_t ShopChecker::GetBookedUnits() const {
  std::int64_t units = 0;
  const std::int64_t shards = ParseItem(kItem, home_->Peek(ShardKey(kItem, 0))).shards;
  for (std::int64_t shard = 0; shard < shards; ++shard) {
    const Counts counts = ParseShard(home_->Peek(ShardKey(kItem, shard))).counts;
    units += counts.available + counts.reserved;
  }
  return units;
}

void ShopChecker::PutOnShelf(const std::string& request, std::int64_t units) {
  shelf_ += units;
  for (auto& [key, count] : counts_) {
    count.later_unbooked[request] = units;
  }
}

std::int64_t ShopChecker::CountShelf(const std::string& request) {
  const std::int64_t units = GetUnsoldUnits();
  counts_[request] = {.sales_before = sales_, .tolerance = std::max<std::int64_t>(0, -units)};
  return std::max<std::int64_t>(0, units);
}

void ShopChecker::OnCartChange(const std::string& buyer, const std::string& request,
                               std::int64_t units) {
  buyers_[buyer].cart_changes.emplace_back(request, units);
}

// The warehouse follows "Order and duplicates" in docs/reference/orders-api.md. It does not look at
// the customer, which only the check uses.
void ShopChecker::OnEvent(const Event& event) {
  const std::string& order = event.key_hash;
  const std::pair position(event.epoch, event.seq);
  if (position <= applied_[order]) {
    return;
  }
  applied_[order] = position;
  if (!IsSaleFromShelf(event.payload) || !shipped_.insert(order).second) {
    return;
  }
  const Order& sold = *event.payload.order;
  shelf_ -= sold.lines.front().quantity;
  returnable_.push_back(sold.id);
  checker_.Expect(!std::exchange(buyers_[sold.customer].has_parcel, true),
                  "the warehouse ships an order once", event.id);
}

std::optional<std::string> ShopChecker::TakeShippedOrder() {
  if (returnable_.empty()) {
    return std::nullopt;
  }
  std::string order = std::move(returnable_.back());
  returnable_.pop_back();
  return order;
}

void ShopChecker::OnWrite(const std::vector<Key>& keys) {
  // The first write of a commit is that of its operation, and any other transaction has none.
  if (keys.front().table != Table::kOperations) {
    return;
  }
  const std::string& request = keys.front().id;
  const Record operation = home_->Peek(keys.front());
  OnOperation(request, operation);
  if (keys.size() == 1) {
    return;
  }
  const LedgerEntry entry = *ParseEntry(home_->Peek(LedgerKey(GetText(operation, "id"))));
  if (IsSaleFromShelf(entry)) {
    OnSale(*entry.order);
  }
  for (auto& [key, count] : counts_) {
    count.later_unbooked.erase(request);
  }
  if (const auto count = counts_.find(request); count != counts_.end()) {
    OnCount(count->second, entry.operation);
  }
  if (tolerance_.has_value() && !entry.changes.empty() && entry.changes.front().item == kItem) {
    checker_.Expect(GetBookedUnits() <= GetUnsoldUnits() + *tolerance_, kNoPhantomUnits,
                    entry.operation);
  }
}

void ShopChecker::OnOperation(const std::string& request, const Record& record) {
  if (const auto count = counts_.find(request);
      count != counts_.end() && !std::exchange(count->second.is_stored, true)) {
    count->second.tolerance += sales_ - count->second.sales_before;
  }
  if (!payments_.contains(request)) {
    return;
  }
  const Operation confirmation = *ParseOperation(record);
  if (confirmation.state == State::kFailed) {
    checker_.Expect(!timely_payments_.contains(request) ||
                        FromJson<Failure>(confirmation.failure)->reason != "EXPIRED",
                    "a buyer who has paid in time gets the units", confirmation.id);
  } else if (!confirmation.has_ended() &&
             !ParseSeal(home_->Peek(SealKey())).IsRestored(confirmation)) {
    const Key key = OrderKey(FromJson<Request>(confirmation.request)->order);
    const Order order = *ParseOrder(home_->Peek(key));
    if (order.state == OrderState::kHeld && confirmation.begun <= order.expires) {
      timely_payments_.insert(request);
    }
  }
}

void ShopChecker::OnSale(const Order& order) {
  Buyer& buyer = buyers_[order.customer];
  const std::int64_t units = order.lines.front().quantity;
  buyer.sold = std::max(buyer.sold, units);
  sales_ += units;
  std::int64_t wanted = units;
  for (const auto& [request, changed_to] : buyer.cart_changes) {
    const bool failed = GetText(home_->Peek(OperationKey(request)), "state") == "FAILED";
    wanted = failed ? wanted : changed_to;
  }
  checker_.Expect(was_restored_ || units == wanted, "a buyer gets the last cart", order.id);
}

void ShopChecker::OnCount(const Stocktake& count, const std::string& operation) {
  const std::int64_t booked = GetBookedUnits();
  const std::int64_t unsold = GetUnsoldUnits();
  checker_.Expect(booked <= std::max<std::int64_t>(0, unsold + count.tolerance), kNoPhantomUnits,
                  operation);
  std::int64_t unbooked = 0;
  for (const auto& [request, units] : count.later_unbooked) {
    unbooked += units;
  }
  // A sale that is repeated after a restore takes units from the books, but not from the shelf.
  checker_.Expect(was_restored_ || booked + unbooked >= unsold, "a count loses no delivery",
                  operation);
  tolerance_ = std::max<std::int64_t>(0, booked - unsold);
}

void ShopChecker::MoveTo(MemoryStore& home) {
  home_ = &home;
  was_restored_ = true;
  tolerance_.reset();
  counts_.clear();
  timely_payments_.clear();
}

}  // namespace holdfast::orders
