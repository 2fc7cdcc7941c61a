// Makes the JSON types, which nearly every function of the protocol uses, available without their
// namespace.
#pragma once

#include "common/json/reader/reader.h"
#include "common/json/writer.h"

namespace holdfast::dynamodb {

using json::Json;
using json::JsonArray;
using json::JsonMember;
using json::JsonNumber;
using json::JsonObject;
using json::JsonWriter;
using json::ParseJson;

}  // namespace holdfast::dynamodb
