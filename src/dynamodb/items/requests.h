// The requests that the item store executes, and their results and failures.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "dynamodb/expression/condition.h"
#include "dynamodb/expression/path.h"
#include "dynamodb/expression/update.h"
#include "dynamodb/items/capacity.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/values/value.h"

namespace holdfast::items {

// ---- Writes. The caller has validated items, keys and expressions on their own. The store checks
// them against the table.

struct Put {
  std::string table = {};
  values::Map item = {};
  std::optional<expression::Condition> condition = {};
  // Set this only if the item certainly does not exist. It saves a read, but if it is wrong,
  // indexes and table sizes become inconsistent.
  bool is_new = false;
};
struct Update {
  std::string table = {};
  values::Map key = {};
  expression::Update update = {};  // An empty update creates the item if it is missing.
  std::optional<expression::Condition> condition = {};
};
struct Delete {
  std::string table = {};
  values::Map key = {};
  std::optional<expression::Condition> condition = {};
};
// An action of a transaction that only tests a condition.
struct ConditionCheck {
  std::string table = {};
  values::Map key = {};
  std::optional<expression::Condition> condition = {};
};
using Action = std::variant<Put, Update, Delete, ConditionCheck>;

// The limit for the payload of a write transaction, and for the items of a read transaction.
constexpr std::size_t kTransactionBytesMax = std::size_t{4} << 20U;
constexpr std::string_view kTransactionTooLarge = "Transaction payload size cannot exceed 4 MB";

struct Transaction {
  std::vector<Action> actions = {};
  // `token` is the client's idempotency token, or empty. Tokens are scoped to `account`.
  std::string account = {};
  std::string token = {};
  std::string fingerprint = {};  // equal for equivalent requests
};

// ---- Reads.

struct Get {
  std::string table = {};
  values::Map key = {};
  bool consistent = false;
  std::optional<std::vector<expression::Path>> projection = {};  // nullopt for all attributes
};

struct Query {
  std::string table = {};
  std::string index = {};  // empty to read the table itself
  expression::Condition key_condition = {};
  std::optional<expression::Condition> filter = {};
  std::optional<values::Map> start_after = {};
  std::optional<std::uint32_t> limit = {};
  bool backward = false;
  bool consistent = false;
  // The attributes to return; nullopt means all that the index or table stores. A local index
  // fetches attributes that it lacks from the table. For a global index, asking for them is an
  // error.
  std::optional<std::vector<expression::Path>> projection = {};
  bool all_attributes = false;  // Select=ALL_ATTRIBUTES
  // If true, `filter` comes from the parameter QueryFilter, which errors must then name.
  bool has_legacy_filter = false;
};

struct Scan {
  std::string table = {};
  std::string index = {};
  std::optional<expression::Condition> filter = {};
  std::optional<values::Map> start_after = {};
  std::optional<std::uint32_t> limit = {};
  // A parallel scan reads one of `segments` parts. `segment` must be less than `segments`.
  std::uint32_t segment = 0;
  std::uint32_t segments = 1;
  bool consistent = false;
  std::optional<std::vector<expression::Path>> projection = {};
  bool all_attributes = false;
};

// ---- Results.

// The item before and after a write; nullopt means that it does not exist.
struct WriteResult {
  std::optional<values::Map> before = {};
  std::optional<values::Map> after = {};
  ConsumedCapacity consumed;
};

struct TransactionResult {
  std::vector<ConsumedCapacity> consumed = {};  // one entry per table
  bool replayed = false;  // The transaction had already run with the same token.
};

struct GetResult {
  std::optional<values::Map> item = {};  // projected
  std::size_t bytes = 0;                 // the size of the item before the projection
  ConsumedCapacity consumed;
};

struct Page {
  std::vector<values::Map> items = {};  // filtered and projected
  // The number of items read, before filtering.
  std::uint64_t scanned = 0;
  // The key after which the next page starts, or nullopt if this is the last page.
  std::optional<values::Map> last = {};
  ConsumedCapacity consumed;
};

// ---- Failures.

enum class FailureCode {
  kValidation,
  kNotFound,         // The table or index does not exist.
  kInUse,            // A table with this name already exists.
  kConditionFailed,  // The condition of a single write is false.
  kConflict,         // A held transaction has locked the item.
  kCanceled,         // A transaction failed; see Failure::reasons.
  kInProgress,       // A transaction with the same token is held.
  kTokenReused,      // The token was used for a different request.
  kLimitExceeded,
  kIteratorExpired,
  kTrimmed,  // Stream records that the reader has not seen are gone.
  kStorage,  // The storage failed, and the outcome is unknown.
};

// Why an action canceled its transaction. kNone marks the actions that did not.
enum class ReasonCode {
  kNone,
  kConditionFailed,
  kConflict,
  kValidation,
};

struct CancellationReason {
  ReasonCode code = ReasonCode::kNone;
  std::string message = {};
  std::optional<values::Map> item = {};  // the current item, if its condition failed
};

struct Failure {
  FailureCode code = FailureCode::kValidation;
  std::string message = {};                      // DynamoDB's message
  std::optional<values::Map> item = {};          // the current item, for kConditionFailed
  std::vector<CancellationReason> reasons = {};  // one per action, for kCanceled
};

inline Failure ValidationFailure(std::string message) {
  return {.code = FailureCode::kValidation, .message = std::move(message)};
}
inline Failure StorageFailure(std::string message) {
  return {.code = FailureCode::kStorage, .message = std::move(message)};
}

template <typename T>
using Outcome = std::variant<T, Failure>;

}  // namespace holdfast::items
