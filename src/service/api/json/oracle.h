// Compares the generated JSON mapping with protobuf's reflective converter, which released servers
// used. Only the seeded test and the fuzz target link this.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include <google/protobuf/stubs/common.h>

#include "service/api/json/schema.h"

namespace holdfast::api {

// Protobuf 22 has a new converter, which refuses other texts, has other messages, and merges
// repeated names differently. With it, only the values of the remaining texts are compared.
inline constexpr bool kOracleIsExact = GOOGLE_PROTOBUF_VERSION < 4022000;

std::unique_ptr<google::protobuf::Message> NewMessage(std::string_view full_name);

struct ReadComparison {
  bool accepted = false;   // by the generated code
  std::string exception;   // The stated exception that explains a difference, if any.
  std::string difference;  // It describes both results, unless they agree or there is an exception.
};

ReadComparison CompareReading(const MessageSchema& schema, const std::string& text);

// Returns both outputs if they differ, and otherwise an empty string. The comparison is skipped for
// two kinds of message that the server never builds. With a string that is not UTF-8, protobuf
// drops some valid bytes too. With an invalid duration or timestamp, it fails or prints nonsense.
std::string ComparePrinting(const ResponsePrinter& printer,
                            const google::protobuf::Message& response);

}  // namespace holdfast::api
