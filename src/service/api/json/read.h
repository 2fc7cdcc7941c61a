// Reads JSON into a request through the setters that its schema lists.
#pragma once

#include <string_view>

#include "holdfast/result.h"
#include "service/api/json/schema.h"

namespace holdfast::api {

// Implements JsonToMessage. `request` must have the type that `schema` describes.
Status ReadRequest(std::string_view text, const MessageSchema& schema,
                   google::protobuf::Message& request);

}  // namespace holdfast::api
