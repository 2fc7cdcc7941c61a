// The JSON mapping of proto3 for the requests and responses of the API. scripts/generate_json.py
// instantiates these templates at build time, so a type that no method uses fails to link.
//
// Released servers used the converter of protobuf 3.21. What it accepted, its errors and its output
// are therefore part of the API. oracle.cc compares the two, and lists the exceptions.
#pragma once

#include <string>
#include <string_view>

#include "holdfast/result.h"

namespace holdfast::api {

// Fills the empty message `request`. A failure is kInvalidArgument, and names the field of the last
// error in the text, or "body". The message is then partly filled.
template <typename Request>
Status JsonToMessage(std::string_view text, Request& request);

// Uses the field names of the .proto files. It also writes default values, because
// `"released": false` is a result and must not look like the absence of one.
template <typename Response>
std::string MessageToJson(const Response& response);

}  // namespace holdfast::api
