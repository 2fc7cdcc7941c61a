// The interface between the order service and its store, a small subset of DynamoDB.
//
// A response describes one delivery attempt only. Other copies of the same request, from a retry or
// a proxy, may have arrived earlier or may still arrive.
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

// The attributes of a stored record. An empty map means that the record does not exist.
using Record = values::Map;

// kMovements is an index of the ledger by item. It is a table because an entry can have many items.
enum class Table { kOperations, kStock, kOrders, kLedger, kEvents, kAudit, kMovements };
constexpr auto NamesOf(Table /*any*/) {
  return std::array{"operations", "stock", "orders", "ledger", "events", "audit", "movements"};
}
inline constexpr std::array<Table, 7> kTables = {Table::kOperations, Table::kStock,  Table::kOrders,
                                                 Table::kLedger,     Table::kEvents, Table::kAudit,
                                                 Table::kMovements};

// The secondary indexes, which hold only keys and may lag behind their tables. kOpen lists only
// unfinished work: pending operations, held orders and unsent events. Its partitions are called
// lanes, and each lane is sorted by due time. kByTime lists the ledger.
enum class Index { kNone, kOpen, kByCustomer, kByTime };
constexpr auto NamesOf(Index /*any*/) {
  return std::array{"", "open", "by_customer", "by_time"};
}

// The names of the key attributes of tables and indexes.
inline constexpr const char* kId = "pk";
inline constexpr const char* kRow = "sk";
inline constexpr const char* kLane = "lane";
inline constexpr const char* kDue = "due";
inline constexpr const char* kCustomer = "customer";
inline constexpr const char* kCreated = "created";
inline constexpr const char* kList = "list";
inline constexpr const char* kPosition = "position";
inline constexpr const char* kPurge = "purge";  // The time-to-live attribute of operations.

// These return the names of an index's partition key and sort key.
constexpr const char* PartitionKeyName(Index index) {
  return std::array{kId, kLane, kCustomer, kList}[static_cast<std::size_t>(index)];
}
constexpr const char* SortKeyName(Index index) {
  return std::array{kRow, kDue, kCreated, kPosition}[static_cast<std::size_t>(index)];
}

// The primary key of a record. As a request it asks for a consistent read of that record.
struct Key {
  Table table = Table::kOperations;
  std::string id = {};
  std::string row = {};  // The sort key, which only audit rows and movements have.
};

// Requests consistent reads of up to 100 records of one table. The response has those that exist,
// in any order.
struct BatchRead {
  Table table = Table::kStock;
  std::vector<std::string> ids = {};
};

// Requests one page of a partition in sort order. Without a partition it scans the whole table in
// no particular order.
struct PageQuery {
  Table table = Table::kOperations;
  Index index = Index::kNone;
  std::string partition = {};
  // The lowest and the highest sort key to include. If `from` is set, `until` must be set too.
  std::optional<values::Value> from = {};
  std::optional<values::Value> until = {};
  bool backward = false;
  Record after = {};  // The `next` of the previous page.
  std::size_t limit = 100;
};

// A condition on one attribute of the record that is written.
struct Condition {
  // kZero holds if the attribute is 0 or absent.
  enum class Op { kAbsent, kEqual, kAtLeast, kZero };
  const char* name = "";
  Op op = Op::kAbsent;
  values::Value value = {};
};

// Writes one record if all conditions hold.
struct Write {
  Key key = {};
  // If true, the record has exactly the attributes in `set` afterwards.
  bool replace = false;
  // A hint that the record cannot exist if the transaction's conditions hold, which saves the store
  // a lookup.
  bool is_new = false;
  bool erase = false;  // If true, the record is deleted.
  Record set = {};
  Record add = {};
  std::vector<const char*> remove = {};
  std::vector<Condition> conditions = {};
};

// Writes that take effect together or not at all. The first write is called the guard: its
// condition is what keeps the transaction from being applied twice.
using Transaction = std::vector<Write>;

using StoreRequest = std::variant<Key, BatchRead, PageQuery, Write, Transaction>;

// What the store reported about a request.
enum class StoreStatus {
  kDone,
  kReplayed,  // The store recognized the transaction's idempotency token.
  kRefused,   // Nothing was written; `reasons` says why.
  kThrottled,
  kRejected,  // The request is invalid, the credentials are bad, or a table is missing.
  kInProgress,
  kTokenMismatch,
  kUnknown,
};

// Why one write of a request was refused.
enum class CancelReason { kNone, kCondition, kConflict, kThrottled, kInvalid };

// The capacity units that a request consumed in one table or index.
struct Capacity {
  Table table = Table::kOperations;
  Index index = Index::kNone;
  bool writes = false;
  double units = 0;
};

struct StoreResponse {
  StoreStatus status = StoreStatus::kDone;
  std::vector<CancelReason> reasons = {};  // One for each write.
  // The records that were read. For a transaction whose guard failed, this is the guard's current
  // record.
  std::vector<Record> records = {};
  Record next = {};  // Where the next page starts. Empty after the last page.
  std::string text = {};
  std::string request_id = {};
  std::vector<Capacity> capacity = {};
  // The ids that a BatchRead has left out although it is done. They must be requested again.
  std::vector<std::string> unread = {};
};

class Store {
 public:
  virtual ~Store() = default;
  // Sends the request once, without retries. The task always finishes. Equal requests are sent as
  // equal bytes.
  virtual Task<StoreResponse> Send(const StoreRequest& request) = 0;
};

}  // namespace holdfast::orders
