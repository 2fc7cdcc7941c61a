// The data model of the order service: requests, orders, stock, ledger entries and operations. The
// API shows the same JSON that is stored (docs/internals/formats/orders.md), and fingerprints hash
// it, so the names and the order in each Fields() must not change. Amounts are in minor units, such
// as cents.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/time.h"

namespace holdfast::orders {

constexpr std::int64_t kQuantityMax = 1'000'000'000;
// This is the largest integer that every JSON parser reads exactly.
constexpr std::int64_t kAmountMax = (std::int64_t{1} << 53) - 1;
constexpr std::size_t kNameBytesMax = 128;
constexpr std::size_t kLinesMax = 64;
constexpr std::size_t kChargesMax = 16;
constexpr std::int64_t kShardsMax = 64;
// The most actions that a DynamoDB transaction can have.
constexpr std::size_t kActionsMax = 100;
// The operation, the order, the ledger entry and the event take four actions. The rest is for
// shards.
constexpr std::size_t kChangesMax = kActionsMax - 4;
// From this sequence number on, an order can only be confirmed, released or cancelled as a whole.
constexpr std::int64_t kPartialSeqMax = 200;
constexpr std::int64_t kSeqMax = kPartialSeqMax + 2;

// A time after all entries, in the year 2260.
constexpr WallTime kEndOfTime{std::chrono::days(291 * 365)};

// The caller's own keys and values, which the service stores and returns.
using Metadata = std::map<std::string, std::string>;

// A home service takes orders and sends events. A mirror in another region only applies them.
enum class Role { kHome, kMirror };
constexpr auto NamesOf(Role /*any*/) {
  return std::array{"home", "mirror"};
}

// What an operation does. The service itself starts kExpire, which ends a reservation, and kGather,
// which moves units of an item into one shard.
enum class Kind {
  kBuy,
  kReserve,
  kConfirm,
  kRelease,
  kExpire,
  kCancel,
  kReceive,
  kAdjust,
  kGather,
  // The events of the kinds from here on have at least version 2.
  kCount,
  kExtend,
  kChange,
  kReturn,
  // Those of the kinds from here on have version 3.
  kRemove,
  kRefund
};
constexpr auto NamesOf(Kind /*any*/) {
  return std::array{"buy",    "reserve", "confirm", "release", "expire",
                    "cancel", "receive", "adjust",  "gather",  "count",
                    "extend", "change",  "return",  "remove",  "refund"};
}

// The state of an operation. kReconciling is never stored: it is how callers see an operation that
// has been pending for so long that any service may take it over.
enum class State { kPending, kReconciling, kCommitted, kFailed };
constexpr auto NamesOf(State /*any*/) {
  return std::array{"PENDING", "RECONCILING", "COMMITTED", "FAILED"};
}

// The state of an order. kClosed means that it was released, has expired, or was refunded in full.
enum class OrderState { kHeld, kSold, kClosed };
constexpr auto NamesOf(OrderState /*any*/) {
  return std::array{"HELD", "SOLD", "BACK"};
}

// A number of units in one shard of an item's stock.
struct Allocation {
  std::int64_t shard = 0;
  std::int64_t quantity = 0;
  static void Fields(auto& self, auto& io) { io("shard", self.shard)("quantity", self.quantity); }
};

// One line of an order.
struct Line {
  std::string item = {};
  std::int64_t quantity = 0;
  std::int64_t unit_price = 0;
  std::vector<Allocation> shards = {};  // The source of the units. Empty in a request.
  // The units that were cancelled or returned. They are the first ones of `shards`.
  std::int64_t refunded = 0;
  static void Fields(auto& self, auto& io) {
    io("item", self.item)("quantity", self.quantity)("unit_price", self.unit_price);
    io.Maybe("shards", self.shards).Maybe("refunded", self.refunded);
  }
};

// Some of the units of an existing line. The price is needed only if several lines have the item.
struct LinePart {
  std::string item = {};
  std::int64_t quantity = 0;
  std::optional<std::int64_t> unit_price = {};
  static void Fields(auto& self, auto& io) {
    io("item", self.item)("quantity", self.quantity).Maybe("unit_price", self.unit_price);
  }
};

// The name of each type is also the name of its ledger account.
enum class ChargeType { kShipping, kTax, kDiscount, kFee };
constexpr auto NamesOf(ChargeType /*any*/) {
  return std::array{"shipping", "tax", "discount", "fee"};
}

// A line without stock. Type and name identify it within its order.
struct Charge {
  ChargeType type = ChargeType::kShipping;
  std::string name = {};
  std::int64_t amount = 0;    // It is negative for a discount, and only then.
  std::int64_t refunded = 0;  // The part of `amount` that was reversed, with the same sign.
  static void Fields(auto& self, auto& io) {
    io("type", self.type).Maybe("name", self.name)("amount", self.amount);
    io.Maybe("refunded", self.refunded);
  }
};

// What a caller asks for. It contains no defaults of the service, so a retry has the same
// fingerprint on any service and at any time.
struct Request {
  Kind kind = Kind::kBuy;
  // These fields describe a new order. A change uses the last two.
  std::string customer = {};
  std::string currency = {};  // Also used for an item.
  std::vector<Line> lines = {};
  std::int64_t hold_seconds = 0;
  // This is the id of the existing order that the operation changes.
  std::string order = {};
  // These fields describe a receipt, an adjustment, a count or a gathering.
  std::string item = {};
  std::int64_t quantity = 0;
  std::int64_t shards = 0;

  std::string note = {};

  // The units to confirm, cancel or take back.
  std::vector<LinePart> parts = {};
  // The order's charges from now on, or for a cancellation or a return the amounts to reverse.
  std::optional<std::vector<Charge>> charges = {};
  bool write_off = false;  // The units of a return do not become available again.
  std::string reference = {};
  std::optional<Metadata> metadata = {};

  std::int64_t amount = 0;          // What a refund without goods pays back.
  std::int64_t restocking_fee = 0;  // What a cancellation or a return keeps from its refund.
  // A cancellation or a return asks this for itself, and any other kind for the order.
  bool share_discount = false;

  bool creates_order() const { return kind == Kind::kBuy || kind == Kind::kReserve; }

  static void Fields(auto& self, auto& io) {
    io("kind", self.kind).Maybe("customer", self.customer).Maybe("currency", self.currency);
    io.Maybe("lines", self.lines).Maybe("hold_seconds", self.hold_seconds);
    io.Maybe("order", self.order).Maybe("item", self.item).Maybe("quantity", self.quantity);
    io.Maybe("shards", self.shards).Maybe("note", self.note).Maybe("parts", self.parts);
    io.Maybe("charges", self.charges).Maybe("write_off", self.write_off);
    io.Maybe("reference", self.reference).Maybe("metadata", self.metadata);
    io.Maybe("amount", self.amount).Maybe("restocking_fee", self.restocking_fee);
    io.Maybe("share_discount", self.share_discount);
  }
};

// An order or a reservation.
struct Order {
  std::string id = {};  // The id of the operation that created it.
  OrderState state = OrderState::kHeld;
  std::int64_t seq = 1;       // Increases with each change.
  std::string customer = {};  // Empty for a guest.
  std::string currency = {};
  std::int64_t total = 0;  // The sum of lines and charges. Refunds do not reduce it.
  std::vector<Line> lines = {};
  WallTime created{};
  WallTime expires{};  // Set only while the order is held.
  std::vector<Charge> charges = {};
  // The sum of the refunds. A stored order may lack it, which ShowFullRefund() corrects.
  std::int64_t refunded = 0;
  std::string reference = {};
  Metadata metadata = {};
  // Each refund of lines also reverses their share of the discounts.
  bool share_discount = false;
  // The part of `refunded` that was paid without goods, and that no return has used up yet.
  std::int64_t allowance = 0;
  // The sum of the fees that were kept from refunds, and have not been paid back since.
  std::int64_t restocking_fee = 0;
  static void Fields(auto& self, auto& io) {
    io("id", self.id)("state", self.state)("seq", self.seq)("customer", self.customer);
    io("currency", self.currency)("total", self.total)("lines", self.lines);
    io("created", self.created).Maybe("expires", self.expires).Maybe("charges", self.charges);
    io.Maybe("refunded", self.refunded).Maybe("reference", self.reference);
    io.Maybe("metadata", self.metadata).Maybe("share_discount", self.share_discount);
    io.Maybe("allowance", self.allowance).Maybe("restocking_fee", self.restocking_fee);
  }
};

// The stock counters of a shard or an item, or a change to them.
struct Counts {
  std::int64_t received = 0;
  std::int64_t available = 0;
  std::int64_t reserved = 0;
  std::int64_t sold = 0;
  std::int64_t returned = 0;

  // Returns the name and the member pointer of each counter.
  static constexpr auto Members() {
    return std::array{std::pair("received", &Counts::received),
                      std::pair("available", &Counts::available),
                      std::pair("reserved", &Counts::reserved), std::pair("sold", &Counts::sold),
                      std::pair("returned", &Counts::returned)};
  }
  // Returns how many received units are unaccounted for. This is always zero (invariant I12).
  std::int64_t imbalance() const { return received - (available + reserved + sold - returned); }
  void Add(const Counts& other, std::int64_t times = 1) {
    for (const auto& [name, member] : Members()) {
      this->*member += times * other.*member;
    }
  }
  friend bool operator==(const Counts&, const Counts&) = default;
  static void Fields(auto& self, auto& io) {
    for (const auto& [name, member] : Members()) {
      io(name, self.*member);
    }
  }
};

// What one operation does to the counters of one shard.
struct StockChange {
  std::string item = {};
  std::int64_t shard = 0;
  Counts by = {};
  static void Fields(auto& self, auto& io) {
    io("item", self.item)("shard", self.shard);
    for (const auto& [name, member] : Counts::Members()) {
      io.Maybe(name, self.by.*member);
    }
  }
};

// The accounts of an order's `allowance` and `restocking_fee`.
constexpr const char* kAllowanceAccount = "allowance";
constexpr const char* kRestockingFeeAccount = "restocking_fee";

// One side of a double-entry booking, in the currency of the order.
struct Posting {
  std::string account = {};
  std::int64_t amount = 0;
  static void Fields(auto& self, auto& io) { io("account", self.account)("amount", self.amount); }
};

// The definition of a product. Its stock is divided into shards to reduce write conflicts.
struct Item {
  std::string name = {};
  // The number of shards only grows. Zero means that the item has never existed.
  std::int64_t shards = 0;
  // The item is sold only in this currency. Empty allows any.
  std::string currency = {};
  // The number of times that the currency was replaced, or the item was removed or created again.
  std::int64_t revision = 0;
  // A removed item keeps its shards, because its ledger entries refer to them.
  bool removed = false;

  bool exists() const { return shards > 0 && !removed; }
  // Returns a number that grows with each change of the definition.
  std::int64_t version() const { return shards + revision; }
  static void Fields(auto& self, auto& io) {
    io("name", self.name)("shards", self.shards).Maybe("currency", self.currency);
    io.Maybe("revision", self.revision).Maybe("removed", self.removed);
  }
};

// Everything that a committed operation did. All other records can be rebuilt from the entries.
struct LedgerEntry {
  std::string operation = {};
  Kind kind = Kind::kBuy;
  WallTime at{};
  std::string principal = {};
  std::string fingerprint = {};  // The hash of the request.
  std::string note = {};
  std::optional<Order> order = {};  // The order after the operation.
  std::optional<Item> item = {};    // Set if the item is new or its definition changed.
  std::vector<Posting> postings = {};
  std::vector<StockChange> changes = {};  // At most one for each shard.
  // The caller's data about this operation. That of a new or changed order is in `order` instead.
  std::string reference = {};
  Metadata metadata = {};
  // The store's restore epoch at the commit, and that of the order's previous entry (rule O17).
  std::int64_t epoch = 0;
  std::int64_t previous_epoch = 0;
  std::optional<std::int64_t> counted = {};  // The units on hand that a count has reported.

  // Events are numbered per aggregate. The aggregate is the order; a stock operation is an
  // aggregate of its own, with a single event.
  const std::string& aggregate() const { return order.has_value() ? order->id : operation; }
  std::int64_t seq() const { return order.has_value() ? order->seq : 1; }

  static void Fields(auto& self, auto& io) {
    io("operation", self.operation)("kind", self.kind)("at", self.at);
    io("principal", self.principal)("fingerprint", self.fingerprint).Maybe("note", self.note);
    io.Maybe("order", self.order).Maybe("item", self.item);
    io("postings", self.postings)("changes", self.changes).Maybe("reference", self.reference);
    io.Maybe("metadata", self.metadata).Maybe("epoch", self.epoch);
    io.Maybe("previous_epoch", self.previous_epoch).Maybe("counted", self.counted);
  }
};

// Why an operation failed.
struct Failure {
  std::string reason = {};  // For example OUT_OF_STOCK.
  std::string detail = {};
  std::string item = {};
  static void Fields(auto& self, auto& io) {
    io("reason", self.reason)("detail", self.detail).Maybe("item", self.item);
  }
};

// What a request found when it arrived, as far as its meaning depends on that (rule O24).
struct Arrival {
  std::int64_t claims = 0;  // The number of claims on its reservation.
  // These are sums over the shards that it depends on.
  std::int64_t resets = 0;
  std::int64_t corrections = 0;
  std::int64_t received = 0;
  std::int64_t sold = 0;
  std::int64_t returned = 0;
  bool stale = false;  // The store has shown these sums only after a delay.
  // This is not stored, so only the request that began the operation has it.
  std::optional<BootTime> at = {};
  static void Fields(auto& self, auto& io) {
    io.Maybe("claims", self.claims).Maybe("resets", self.resets);
    io.Maybe("corrections", self.corrections).Maybe("received", self.received);
    io.Maybe("sold", self.sold).Maybe("returned", self.returned).Maybe("stale", self.stale);
  }
};

// The stored record of one request. It alone decides whether the request has taken effect.
struct Operation {
  std::string id = {};
  Kind kind = Kind::kBuy;
  State state = State::kPending;
  std::string principal = {};  // Empty if the service started the operation itself.
  std::string key = {};        // The idempotency key.
  std::string fingerprint = {};
  std::string request = {};  // JSON. It is removed when the operation commits.
  std::string traceparent = {};
  WallTime begun{};
  WallTime ended{};
  std::string ended_by = {};
  std::string entry = {};      // The JSON of its ledger entry, once it has committed.
  std::string failure = {};    // JSON. It is set when the operation fails.
  std::string attention = {};  // Why the operation needs manual review, if it does.
  bool restored = false;       // A recovery has found it pending, and has put it on its list.
  std::optional<Arrival> arrival = {};  // A new order has none. It is removed at the end.

  bool has_ended() const { return state != State::kPending; }
  bool is_from_caller() const { return !principal.empty(); }
};

}  // namespace holdfast::orders
