// Checks that attribute values have the JSON types that DynamoDB expects. A wrong type anywhere in
// a request is a SerializationException, which takes precedence over all other errors.
#pragma once

#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/member_reader.h"

namespace holdfast::dynamodb {

// These functions record errors in the RequestErrors of `members`.
void CheckValueTypes(const Json& value, const MemberReader& members);
void CheckValueListTypes(const Json& values, const MemberReader& members);
// Checks an item, a key, or any other map from names to attribute values.
void CheckItemTypes(const Json& item, const MemberReader& members);

}  // namespace holdfast::dynamodb
