// The words of the order service: what is asked for, and what comes of it. They are stored and
// shown as the same JSON (docs/formats/orders.md). Amounts are in minor units.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/time.h"

namespace holdfast::orders {

constexpr std::int64_t kQuantityMax = 1'000'000'000;
constexpr std::int64_t kAmountMax = (std::int64_t{1} << 53) - 1;  // exact in every reader of JSON
constexpr std::size_t kNameBytesMax = 128;
constexpr std::size_t kLinesMax = 64;
constexpr std::int64_t kShardsMax = 64;
// A transaction has 100 actions; operation, order, ledger and event take four.
constexpr std::size_t kChangesMax = 96;
// Reserved, confirmed, cancelled.
constexpr std::int64_t kSeqMax = 3;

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

// kReconciling is how an old kPending is shown, and never stored.
enum class State { kPending, kReconciling, kCommitted, kFailed };
constexpr auto NamesOf(State /*any*/) {
  return std::array{"PENDING", "RECONCILING", "COMMITTED", "FAILED"};
}

enum class OrderState { kHeld, kSold, kBack };
constexpr auto NamesOf(OrderState /*any*/) {
  return std::array{"HELD", "SOLD", "BACK"};
}

// Units of one shard.
struct Part {
  std::int64_t shard = 0;
  std::int64_t quantity = 0;
  static void Fields(auto& self, auto& io) { io("shard", self.shard)("quantity", self.quantity); }
};

struct Line {
  std::string item = {};
  std::int64_t quantity = 0;
  std::int64_t unit_price = 0;
  std::vector<Part> shards = {};  // where its units came from; none in a request
  static void Fields(auto& self, auto& io) {
    io("item", self.item)("quantity", self.quantity)("unit_price", self.unit_price);
    io.Maybe("shards", self.shards);
  }
};

// Holds no default of the service, so that it is the same wherever and whenever it is repeated.
struct Request {
  Kind kind = Kind::kBuy;
  // Of a new order.
  std::string customer = {};
  std::string currency = {};  // also of a new item
  std::vector<Line> lines = {};
  std::int64_t hold_seconds = 0;
  // Of an order that changes.
  std::string order = {};
  // Of stock.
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

struct Order {
  std::string id = {};  // that of the operation that made it
  OrderState state = OrderState::kHeld;
  std::int64_t seq = 1;
  std::string customer = {};
  std::string currency = {};
  std::int64_t total = 0;
  std::vector<Line> lines = {};
  WallTime created{};
  WallTime expires{};  // while it is held
  static void Fields(auto& self, auto& io) {
    io("id", self.id)("state", self.state)("seq", self.seq)("customer", self.customer);
    io("currency", self.currency)("total", self.total)("lines", self.lines);
    io("created", self.created).Maybe("expires", self.expires);
  }
};

// Units of a shard or an item, or how they change.
struct Counts {
  std::int64_t received = 0;
  std::int64_t available = 0;
  std::int64_t reserved = 0;
  std::int64_t sold = 0;
  std::int64_t returned = 0;

  static constexpr auto Members() {
    return std::array{std::pair("received", &Counts::received),
                      std::pair("available", &Counts::available),
                      std::pair("reserved", &Counts::reserved), std::pair("sold", &Counts::sold),
                      std::pair("returned", &Counts::returned)};
  }
  // Zero, at every moment (I12).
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

struct Change {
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

// In the currency of the order.
struct Posting {
  std::string account = {};
  std::int64_t amount = 0;
  static void Fields(auto& self, auto& io) { io("account", self.account)("amount", self.amount); }
};

struct Item {
  std::string name = {};
  std::int64_t shards = 0;    // only grows; 0: there is no such item
  std::string currency = {};  // the only one that it is sold in, for ever; empty: any
  static void Fields(auto& self, auto& io) {
    io("name", self.name)("shards", self.shards).Maybe("currency", self.currency);
  }
};

// All that an operation did. Its record, the ledger, the event and the order hold the same text, so
// that any of them can complete the others (O13).
struct Entry {
  std::string operation = {};
  Kind kind = Kind::kBuy;
  WallTime at{};
  std::string principal = {};
  std::string fingerprint = {};  // of the request
  std::string note = {};
  std::optional<Order> order = {};  // as it is afterwards
  std::optional<Item> item = {};    // if it is new, or has more shards
  std::vector<Posting> postings = {};
  std::vector<Change> changes = {};  // each shard once

  // What its event is numbered in: an operation on stock is an order with one event (O10).
  const std::string& aggregate() const { return order.has_value() ? order->id : operation; }
  std::int64_t seq() const { return order.has_value() ? order->seq : 1; }

  static void Fields(auto& self, auto& io) {
    io("operation", self.operation)("kind", self.kind)("at", self.at);
    io("principal", self.principal)("fingerprint", self.fingerprint).Maybe("note", self.note);
    io.Maybe("order", self.order).Maybe("item", self.item);
    io("postings", self.postings)("changes", self.changes);
  }
};

struct Failure {
  std::string reason = {};  // such as OUT_OF_STOCK
  std::string detail = {};
  std::string item = {};
  static void Fields(auto& self, auto& io) {
    io("reason", self.reason)("detail", self.detail).Maybe("item", self.item);
  }
};

// The one record that decides.
struct Operation {
  std::string id = {};
  Kind kind = Kind::kBuy;
  State state = State::kPending;
  std::string principal = {};  // empty: the service began it itself
  std::string key = {};
  std::string fingerprint = {};
  std::string request = {};  // JSON; gives way to the entry
  std::string traceparent = {};
  WallTime begun{};
  WallTime ended{};
  std::string ended_by = {};
  std::string entry = {};      // JSON, when it is committed
  std::string failure = {};    // JSON, when it has failed
  std::string attention = {};  // why it is on the list for people

  bool has_ended() const { return state != State::kPending; }
  bool is_of_a_caller() const { return !principal.empty(); }
};

}  // namespace holdfast::orders
