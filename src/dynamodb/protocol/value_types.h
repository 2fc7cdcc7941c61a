// Whether the JSON of values has the types that DynamoDB expects: a wrong one anywhere in a request
// is a SerializationException, and comes before every other fault.
#pragma once

#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/member_reader.h"

namespace holdfast::dynamodb {

// What is wrong is noted with the other faults of the members.
void NoteValueTypes(const Json& value, const Members& members);
void NoteValueListTypes(const Json& values, const Members& members);
// Of an item, a key, or anything else that has values by name.
void NoteItemTypes(const Json& item, const Members& members);

}  // namespace holdfast::dynamodb
