// Reads the members of a JSON request by type. Errors are collected, so that the caller can read on
// and check once. As in DynamoDB, the first member of the wrong type takes precedence; otherwise
// all constraint violations are reported together.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dynamodb/protocol/constraints.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/service.h"

namespace holdfast::dynamodb {

struct RequestErrors {
  std::string wrong_type;  // the message for the first member of the wrong type
  Constraints constraints;

  // Returns the error response, or nullopt if no error was recorded.
  std::optional<ApiResponse> Rejection() const;
};

// Reads one JSON object. A null member counts as absent. The accessors return nullopt for a member
// that is absent or has the wrong type, and record the latter. `object` and `errors` must outlive
// the reader.
class MemberReader {
 public:
  // `path` locates the object in DynamoDB's notation, such as "keySchema.1.member". It is empty for
  // the request itself.
  MemberReader(const JsonObject& object, std::string path, RequestErrors& errors);

  bool Has(std::string_view name) const;
  std::optional<std::string> String(std::string_view name) const;
  // `type` is "Long" or "Integer", and only affects the error message.
  std::optional<std::int64_t> Integer(std::string_view name, std::string_view type = "Long") const;
  std::optional<bool> Bool(std::string_view name) const;
  std::optional<MemberReader> Object(std::string_view name) const;
  // Visits each member that is an object, in one pass, and records a type error for the others.
  void ForEachObject(const std::function<void(const MemberReader&)>& visit) const;
  std::optional<std::vector<MemberReader>> Objects(std::string_view name) const;
  std::optional<std::vector<std::string>> Strings(std::string_view name) const;

  // Records a violation for each of these members that is absent.
  void Require(std::initializer_list<std::string_view> names) const;
  // Returns the string, and records a violation if it is not one of `allowed`.
  std::optional<std::string> Enum(std::string_view name,
                                  std::initializer_list<std::string_view> allowed) const;
  // Returns the name, or an empty string if it is absent. It must match kNamePattern and have 3 to
  // 255 characters.
  std::string IndexName(std::string_view name = "IndexName") const;
  // Returns the required TableName. An ARN is accepted too, and its region and account are ignored.
  std::string TableName() const;

  // Returns the path of a member as DynamoDB writes it in messages.
  std::string PathTo(std::string_view name) const;
  Constraints& constraints() const { return errors_->constraints; }

  // Returns the underlying object, for members that other code parses.
  const JsonObject& json() const { return *object_; }
  // Records a type error. `wanted` is "String", "Long", "Integer", "Boolean", or the name of a
  // container type.
  void ReportWrongType(const Json& value, std::string_view wanted) const;
  void ReportWrongType(std::string text) const;
  bool has_wrong_type() const { return !errors_->wrong_type.empty(); }

 private:
  const Json* Find(std::string_view name) const;

  const JsonObject* object_;
  std::string path_;
  RequestErrors* errors_;
};

// Returns the number of Unicode characters.
std::size_t CharacterCount(std::string_view utf8);

// Returns the table name in the ARN of a table or of one of its resources, or nullopt for other
// text.
std::optional<std::string> TableNameFromArn(std::string_view arn);

}  // namespace holdfast::dynamodb
