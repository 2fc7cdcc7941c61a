// Parses the members that item operations share: response options, items, keys and expressions.
// They are validated in DynamoDB's order and with its messages.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dynamodb/expression/condition.h"
#include "dynamodb/expression/path.h"
#include "dynamodb/expression/substitutions.h"
#include "dynamodb/expression/update.h"
#include "dynamodb/protocol/member_reader.h"
#include "dynamodb/protocol/service.h"
#include "dynamodb/protocol/value_json.h"
#include "dynamodb/values/value.h"

namespace holdfast::dynamodb {

// ---- Members that are checked before all others.

// Returns TableName, which may be an ARN. It records at most one violation.
std::string ReadTableName(const MemberReader& members);

// The values of ReturnConsumedCapacity.
enum class CapacityDetail { kNone, kTotal, kIndexes };
CapacityDetail ReadCapacityDetail(const MemberReader& members);
// Returns whether ReturnItemCollectionMetrics is SIZE.
bool WantsCollectionMetrics(const MemberReader& members);
// Returns whether ReturnValuesOnConditionCheckFailure is ALL_OLD.
bool WantsItemOnFailure(const MemberReader& members);
void CheckConditionalOperator(const MemberReader& members);

// ---- Items, keys and expressions.

// DynamoDB words the same error differently in these groups of operations.
enum class OperationKind {
  kWrite,        // Single writes prefix errors with "1 validation error detected: ".
  kRead,         // GetItem, BatchGetItem, Query
  kBulk,         // BatchWriteItem, Scan
  kTransaction,  // Transactions allow placeholders without an expression.
};

// Records a type error if an item, key, expression or legacy parameter has the wrong JSON type.
void CheckItemParameterTypes(const MemberReader& members);

// Parses one request, or one action of a batch or transaction. CheckItemParameterTypes must have
// accepted it. After the first error, all methods return empty results, so the caller only needs to
// check Rejection at the end.
class ItemRequestParser {
 public:
  // `json` must outlive the parser.
  ItemRequestParser(const JsonObject& json, OperationKind kind);

  // These parse an expression or, if it is absent, the corresponding legacy parameter. They return
  // nullopt or an empty update if both are absent. Call them before parsing keys and items.
  std::optional<expression::Condition> ParseCondition(std::string_view parameter);
  expression::Update ParseUpdate();
  std::optional<std::vector<expression::Path>> ParseProjection();
  // Call this after the last expression. It fails if a placeholder was not used.
  void CheckAllPlaceholdersUsed();

  values::Map ParseKey(std::string_view parameter = "Key");
  std::vector<values::Map> ParseKeys();  // for BatchGetItem
  // Parses the `Item` of a put and checks its size.
  values::Map ParseItem();

  // Records a validation error, unless there already is one.
  void Fail(std::string_view message);
  // Returns the response for the first error, or nullopt if there is none.
  std::optional<ApiResponse> Rejection() const;

  // Returns the total size of the parsed items, keys and values, as DynamoDB counts it.
  std::size_t bytes() const { return bytes_; }
  // Returns the memory that the expressions occupy because they use placeholders more than once.
  std::size_t repeated_memory() const { return substitutions_.repeated_memory(); }

 private:
  void CheckLegacyNotMixed(const std::vector<std::string_view>& expressions);
  void CheckPlaceholders(const std::vector<std::string_view>& expressions);
  void ReadPlaceholders();
  values::Map ParseKeyAttributes(const Json* json);
  // Returns the value, or records the error and returns an empty value.
  template <typename T>
  T ValueOrFail(Result<T>&& result);

  const JsonObject& json_;
  OperationKind kind_;
  expression::Substitutions substitutions_;
  std::size_t bytes_ = 0;
  std::string error_;
};

}  // namespace holdfast::dynamodb
