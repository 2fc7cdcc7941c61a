// The little that the order service asks of a store, and what it may hear. An answer speaks of one
// copy of a request: others may have arrived, and may still.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "common/base/task.h"
#include "dynamodb/values/value.h"

namespace holdfast::orders {

// Empty: there is none.
using Record = values::Map;

enum class Table { kOperations, kStock, kOrders, kLedger, kEvents, kAudit };
constexpr auto NamesOf(Table /*any*/) {
  return std::array{"operations", "stock", "orders", "ledger", "events", "audit"};
}
inline constexpr std::array<Table, 6> kTables = {Table::kOperations, Table::kStock,  Table::kOrders,
                                                 Table::kLedger,     Table::kEvents, Table::kAudit};

// Indexes hold keys only, and may be behind. kOpen is sparse: operations that are pending, orders
// that are held, events that are not sent.
enum class Index { kNone, kOpen, kByCustomer };
constexpr auto NamesOf(Index /*any*/) {
  return std::array{"", "open", "by_customer"};
}

// The attributes that are keys.
inline constexpr const char* kId = "pk";
inline constexpr const char* kRow = "sk";
inline constexpr const char* kLane = "lane";
inline constexpr const char* kDue = "due";
inline constexpr const char* kCustomer = "customer";
inline constexpr const char* kCreated = "created";
inline constexpr const char* kPurge = "purge";  // the time to live of operations

constexpr const char* PartitionOf(Index index) {
  return std::array{kId, kLane, kCustomer}[static_cast<std::size_t>(index)];
}
constexpr const char* OrderingOf(Index index) {
  return std::array{kRow, kDue, kCreated}[static_cast<std::size_t>(index)];
}

// As a question: a consistent read.
struct Key {
  Table table = Table::kOperations;
  std::string id = {};
  std::string row = {};  // only in the audit table
};

// A page of a partition in its order, or of the whole table in none.
struct Select {
  Table table = Table::kOperations;
  Index index = Index::kNone;
  std::string partition = {};
  std::optional<std::int64_t> until = {};  // of kOpen: due by then
  bool backward = false;
  Record after = {};
  std::size_t limit = 100;
};

struct Need {
  enum class Is { kAbsent, kEqual, kAtLeast };
  const char* name = "";
  Is is = Is::kAbsent;
  values::Value value = {};
};

struct Write {
  Key key = {};
  bool whole = false;   // `set` is all that the record has afterwards
  bool is_new = false;  // if the conditions of its transaction hold; a store need not look
  Record set = {};
  Record add = {};
  std::vector<const char*> remove = {};
  std::vector<Need> needs = {};
};

// All or none. The first write is its guard.
using Transaction = std::vector<Write>;

using Question = std::variant<Key, Select, Write, Transaction>;

enum class Verdict {
  kDone,
  kReplayed,  // the store knew the token
  kRefused,   // the reasons say why
  kThrottled,
  kRejected,  // invalid, credentials, no table
  kInProgress,
  kTokenMismatch,
  kUnknown,
};

enum class Reason { kNone, kCondition, kConflict, kThrottled, kInvalid };

struct Capacity {
  Table table = Table::kOperations;
  Index index = Index::kNone;
  bool writes = false;
  double units = 0;
};

struct Answer {
  Verdict verdict = Verdict::kDone;
  std::vector<Reason> reasons = {};  // one for each write
  // What was read. Of a transaction: the record of its guard, if that has failed.
  std::vector<Record> records = {};
  Record next = {};  // where the next page begins
  std::string text = {};
  std::string request_id = {};
  std::vector<Capacity> capacity = {};
};

class Store {
 public:
  virtual ~Store() = default;
  // Sends it once, and always ends. The same question is the same bytes.
  virtual Task<Answer> Ask(const Question& question) = 0;
};

}  // namespace holdfast::orders
