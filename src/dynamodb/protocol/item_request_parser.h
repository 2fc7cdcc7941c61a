// What the requests about items have in common: what they want to be told, and the items, keys and
// expressions in them, checked in DynamoDB's order and with its words.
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

// TableName, also from an ARN. Only the first fault of it counts.
std::string TableOf(const Members& members);

enum class Capacity { kNone, kTotal, kIndexes };
Capacity CapacityOf(const Members& members);
// ReturnItemCollectionMetrics=SIZE.
bool WantsCollection(const Members& members);
// ReturnValuesOnConditionCheckFailure=ALL_OLD.
bool WantsItemOfFailure(const Members& members);
void CheckConditionalOperator(const Members& members);

// ---- Items, keys and expressions.

// Which words an operation has for what is wrong with them.
enum class Layer {
  kWrite,        // of one item: in the envelope "1 validation error detected: "
  kRead,         // GetItem, BatchGetItem, Query
  kBulk,         // BatchWriteItem, Scan
  kTransaction,  // names and values may be there without an expression
};

// Notes, with the faults of the members, which of these parts have a wrong JSON type.
void NotePartTypes(const Members& members);

// Of one request, or of one action, whose types are right. The first fault sticks: whatever is read
// after it is empty, so that only Refusal has to be looked at.
class Parts {
 public:
  // The JSON must outlive it.
  Parts(const JsonObject& json, Layer layer);

  // Expressions come first, or what the parameters from before expressions say instead. Nothing:
  // there is none.
  std::optional<expression::Condition> Condition(std::string_view parameter);
  expression::Update Update();
  std::optional<std::vector<expression::Path>> Projection();
  // Behind them: whether all names and values were used.
  void EndExpressions();

  values::Map Key(std::string_view parameter = "Key");
  std::vector<values::Map> Keys();  // of BatchGetItem
  // The `Item` that is to be put.
  values::Map NewItem();

  void Fail(std::string_view message);
  std::optional<Reply> Refusal() const;

  // Of all items, keys and values that were read, as DynamoDB counts them.
  std::size_t bytes() const { return bytes_; }

 private:
  void CheckMixture(const std::vector<std::string_view>& expressions);
  void CheckPlaceholders(const std::vector<std::string_view>& expressions);
  void ReadPlaceholders();
  values::Map Attributes(const Json* json);
  // The value, or what is wrong is noted and there is an empty one.
  template <typename T>
  T Taken(Result<T>&& result);

  const JsonObject& json_;
  Layer layer_;
  expression::Substitutions substitutions_;
  std::size_t bytes_ = 0;
  std::string fault_;
};

}  // namespace holdfast::dynamodb
