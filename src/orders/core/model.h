// The data model of the order service: requests, orders, stock, ledger entries and operations. The
// API shows the same JSON that is stored (docs/internals/formats/orders.md), and fingerprints hash
// it, so the names and the order in each Fields() must not change. Amounts are in minor units, such
// as cents.
#pragma once

#include <array>
#include <cstdint>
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
constexpr std::int64_t kShardsMax = 64;
// A DynamoDB transaction has at most 100 actions. The operation, the order, the ledger entry and
// the event take four, which leaves 96 for shards.
constexpr std::size_t kChangesMax = 96;
// An order changes at most three times: it is reserved, confirmed and cancelled.
constexpr std::int64_t kSeqMax = 3;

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
  kGather
};
constexpr auto NamesOf(Kind /*any*/) {
  return std::array{"buy",    "reserve", "confirm", "release", "expire",
                    "cancel", "receive", "adjust",  "gather"};
}

// The state of an operation. kReconciling is never stored: it is how callers see an operation that
// has been pending for so long that any service may take it over.
enum class State { kPending, kReconciling, kCommitted, kFailed };
constexpr auto NamesOf(State /*any*/) {
  return std::array{"PENDING", "RECONCILING", "COMMITTED", "FAILED"};
}

// The state of an order. kRestocked means that it was cancelled, released or has expired.
enum class OrderState { kHeld, kSold, kRestocked };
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
  static void Fields(auto& self, auto& io) {
    io("item", self.item)("quantity", self.quantity)("unit_price", self.unit_price);
    io.Maybe("shards", self.shards);
  }
};

// What a caller asks for. It contains no defaults of the service, so a retry has the same
// fingerprint on any service and at any time.
struct Request {
  Kind kind = Kind::kBuy;
  // These fields describe a new order.
  std::string customer = {};
  std::string currency = {};  // Also used for a new item.
  std::vector<Line> lines = {};
  std::int64_t hold_seconds = 0;
  // This is the id of the order to confirm, release, expire or cancel.
  std::string order = {};
  // These fields describe a receipt, an adjustment or a gathering.
  std::string item = {};
  std::int64_t quantity = 0;
  std::int64_t shards = 0;

  std::string note = {};

  static void Fields(auto& self, auto& io) {
    io("kind", self.kind).Maybe("customer", self.customer).Maybe("currency", self.currency);
    io.Maybe("lines", self.lines).Maybe("hold_seconds", self.hold_seconds);
    io.Maybe("order", self.order).Maybe("item", self.item).Maybe("quantity", self.quantity);
    io.Maybe("shards", self.shards).Maybe("note", self.note);
  }
};

// An order or a reservation.
struct Order {
  std::string id = {};  // The id of the operation that created it.
  OrderState state = OrderState::kHeld;
  std::int64_t seq = 1;  // Increases with each change.
  std::string customer = {};
  std::string currency = {};
  std::int64_t total = 0;
  std::vector<Line> lines = {};
  WallTime created{};
  WallTime expires{};  // Set only while the order is held.
  static void Fields(auto& self, auto& io) {
    io("id", self.id)("state", self.state)("seq", self.seq)("customer", self.customer);
    io("currency", self.currency)("total", self.total)("lines", self.lines);
    io("created", self.created).Maybe("expires", self.expires);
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

// One side of a double-entry booking, in the currency of the order.
struct Posting {
  std::string account = {};
  std::int64_t amount = 0;
  static void Fields(auto& self, auto& io) { io("account", self.account)("amount", self.amount); }
};

// The definition of a product. Its stock is divided into shards to reduce write conflicts.
struct Item {
  std::string name = {};
  // The number of shards only grows. Zero means that the item does not exist.
  std::int64_t shards = 0;
  // The item is only ever sold in this currency. Empty allows any.
  std::string currency = {};
  static void Fields(auto& self, auto& io) {
    io("name", self.name)("shards", self.shards).Maybe("currency", self.currency);
  }
};

// Everything that a committed operation did. The operation's record, the ledger, the event and the
// order all store the same JSON, so after a restore any of them can rebuild the others.
struct LedgerEntry {
  std::string operation = {};
  Kind kind = Kind::kBuy;
  WallTime at{};
  std::string principal = {};
  std::string fingerprint = {};  // The hash of the request.
  std::string note = {};
  std::optional<Order> order = {};  // The order after the operation.
  std::optional<Item> item = {};    // Set if the item is new or got more shards.
  std::vector<Posting> postings = {};
  std::vector<StockChange> changes = {};  // At most one for each shard.

  // Events are numbered per aggregate. The aggregate is the order; a stock operation is an
  // aggregate of its own, with a single event.
  const std::string& aggregate() const { return order.has_value() ? order->id : operation; }
  std::int64_t seq() const { return order.has_value() ? order->seq : 1; }

  static void Fields(auto& self, auto& io) {
    io("operation", self.operation)("kind", self.kind)("at", self.at);
    io("principal", self.principal)("fingerprint", self.fingerprint).Maybe("note", self.note);
    io.Maybe("order", self.order).Maybe("item", self.item);
    io("postings", self.postings)("changes", self.changes);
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
  std::string entry = {};      // JSON. It is set when the operation commits.
  std::string failure = {};    // JSON. It is set when the operation fails.
  std::string attention = {};  // Why the operation needs manual review, if it does.

  bool has_ended() const { return state != State::kPending; }
  bool is_from_caller() const { return !principal.empty(); }
};

}  // namespace holdfast::orders
