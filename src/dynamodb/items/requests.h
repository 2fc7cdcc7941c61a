// What can be asked of the items, and what is answered.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "dynamodb/expression/condition.h"
#include "dynamodb/expression/path.h"
#include "dynamodb/expression/update.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/values/value.h"

namespace holdfast::items {

// ---- Writes. Items, keys and expressions are valid by themselves; whether they fit the table is
// checked here.

struct Put {
  std::string table = {};
  values::Map item = {};
  std::optional<expression::Condition> condition = {};
  // The caller knows that there is no such item, which saves the look. If it is wrong, indexes and
  // sizes are.
  bool is_new = false;
};
struct Update {
  std::string table = {};
  values::Map key = {};
  expression::Update update = {};  // empty: makes the item, if there is none
  std::optional<expression::Condition> condition = {};
};
struct Delete {
  std::string table = {};
  values::Map key = {};
  std::optional<expression::Condition> condition = {};
};
// Only in transactions.
struct Check {
  std::string table = {};
  values::Map key = {};
  std::optional<expression::Condition> condition = {};
};
using Action = std::variant<Put, Update, Delete, Check>;

struct Transaction {
  std::vector<Action> actions = {};
  // Of the client, and empty if it sent none. Tokens are of an account.
  std::string account = {};
  std::string token = {};
  std::string fingerprint = {};  // equal for requests that mean the same
};

// ---- Reads.

struct Get {
  std::string table = {};
  values::Map key = {};
  bool consistent = false;
};

struct Query {
  std::string table = {};
  std::string index = {};  // empty: the table itself
  expression::Condition key_condition = {};
  std::optional<expression::Condition> filter = {};
  std::optional<values::Map> start_after = {};
  std::optional<std::uint32_t> limit = {};
  bool backward = false;
  bool consistent = false;
  // Attributes that an index does not hold: a local one fetches them from the table, for a global
  // one it is an error. Nothing: all that the index (or table) holds.
  std::optional<std::vector<expression::Path>> projection = {};
  bool all_attributes = false;  // Select=ALL_ATTRIBUTES
};

struct Scan {
  std::string table = {};
  std::string index = {};
  std::optional<expression::Condition> filter = {};
  std::optional<values::Map> start_after = {};
  std::optional<std::uint32_t> limit = {};
  std::uint32_t segment = 0;
  std::uint32_t segments = 1;
  bool consistent = false;
  std::optional<std::vector<expression::Path>> projection = {};
  bool all_attributes = false;
};

// ---- Answers.

// Capacity units in halves, since a read may cost half a unit.
using HalfUnits = std::int64_t;

struct Consumed {
  std::string table = {};
  bool writes = false;  // else reads
  HalfUnits of_table = 0;
  std::map<std::string, HalfUnits> of_global = {};  // by index
  std::map<std::string, HalfUnits> of_local = {};

  HalfUnits total() const;
  void Add(const Consumed& other);  // of the same table and kind
};

struct Written {
  std::optional<values::Map> before = {};
  std::optional<values::Map> after = {};
  Consumed consumed;
  // Of the items with the same partition key, for tables with local indexes.
  std::optional<std::int64_t> collection_bytes = {};
};

struct Transacted {
  std::vector<Consumed> consumed = {};  // one for each table
  bool repeated = false;                // it had run before, with the same token
};

struct Found {
  std::optional<values::Map> item = {};
  Consumed consumed;
};

struct Page {
  std::vector<values::Map> items = {};  // that pass the filter, projected
  std::uint64_t scanned = 0;
  std::optional<values::Map> last =
      {};  // where the next page begins; nothing: this was the last one
  Consumed consumed;
};

// ---- Refusals.

enum class Refusal {
  kValidation,
  kNotFound,         // no such table or index, or not active
  kInUse,            // a table that exists, or that is being changed
  kConditionFailed,  // of a single write
  kConflict,         // a running transaction holds the item
  kCanceled,         // a transaction; the reasons say why
  kInProgress,       // the same token is running
  kTokenReused,      // for another request
  kCollectionTooLarge,
  kLimitExceeded,
  kStorage,  // the disk: nothing is known of the outcome
};

enum class ReasonCode {
  kNone,
  kConditionFailed,
  kCollectionTooLarge,
  kConflict,
  kThroughputExceeded,
  kThrottled,
  kValidation,
};

struct Reason {
  ReasonCode code = ReasonCode::kNone;
  std::string message = {};
  std::optional<values::Map> item = {};  // as it is, if its condition failed
};

struct Refused {
  Refusal why = Refusal::kValidation;
  std::string message = {};              // as DynamoDB words it
  std::optional<values::Map> item = {};  // for kConditionFailed
  std::vector<Reason> reasons = {};      // for kCanceled, one for each action
};

template <typename T>
using Answer = std::variant<T, Refused>;

}  // namespace holdfast::items
