// Reads the members of a request by their types. What is wrong with them is gathered, so that a
// reader goes on, and refuses the request as DynamoDB does: for a member of another type at once,
// else for all that break a constraint together.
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

struct RequestFaults {
  std::string wrong_type;  // of the first one
  Constraints constraints;

  std::optional<Reply> Refusal() const;
};

// One JSON object. A member that is null counts as absent. The JSON and the faults must outlive it.
class Members {
 public:
  // `at`: where the object is, as DynamoDB writes it, such as "keySchema.1.member"; empty for the
  // request itself.
  Members(const JsonObject& object, std::string at, RequestFaults& faults);

  bool Has(std::string_view name) const;
  std::optional<std::string> Text(std::string_view name) const;
  // `type`: "Long" or "Integer", which makes no difference but for the message.
  std::optional<std::int64_t> Integer(std::string_view name, std::string_view type = "Long") const;
  std::optional<bool> Flag(std::string_view name) const;
  std::optional<Members> Object(std::string_view name) const;
  // For each member that is an object; others are noted as faults. In one pass, however many there
  // are.
  void EachObject(const std::function<void(const Members&)>& look) const;
  std::optional<std::vector<Members>> Objects(std::string_view name) const;
  std::optional<std::vector<std::string>> Texts(std::string_view name) const;

  // A fault for each of them that is absent.
  void Need(std::initializer_list<std::string_view> names) const;
  // The text, if it is one of those that are allowed.
  std::optional<std::string> Choice(std::string_view name,
                                    std::initializer_list<std::string_view> allowed) const;
  // 3 to 255 characters of a-z A-Z 0-9 _ - and a point.
  std::string IndexName(std::string_view name = "IndexName") const;
  // Of a table, also from its ARN, whatever region and account that names.
  std::string TableName() const;

  std::string At(std::string_view name) const;
  Constraints& constraints() const { return faults_->constraints; }

  // For what is read elsewhere.
  const JsonObject& json() const { return *object_; }
  // `wanted`: "String", "Long", "Integer", "Boolean", or else an object or a list.
  void WrongType(const Json& value, std::string_view wanted) const;
  void WrongType(std::string text) const;

 private:
  const Json* Find(std::string_view name) const;

  const JsonObject* object_;
  std::string at_;
  RequestFaults* faults_;
};

// Characters, not bytes.
std::size_t CharacterCount(std::string_view utf8);

// The name of a table in its ARN, or in that of what belongs to it; nothing: it is no such ARN.
std::optional<std::string> TableOfArn(std::string_view arn);

}  // namespace holdfast::dynamodb
