// Compares the generated JSON mapping with protobuf's. The first line of an input names a type
// without its package. The rest is JSON for a request, or the binary encoding of a response.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include <google/protobuf/message.h>

#include "common/base/check.h"
#include "common/base/protobuf_versions.h"
#include "service/api/json/oracle.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace api = holdfast::api;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::size_t line_end = input.find('\n');
  const std::string type = "holdfast.v1." + std::string(input.substr(0, line_end));
  const std::string rest(input.substr(line_end + 1));
  std::string difference;
  for (const api::MessageSchema* schema : api::RequestSchemas()) {
    if (schema->full_name == type) {
      difference = api::CompareReading(*schema, rest).difference;
    }
  }
  const holdfast::ProtobufLogSilencer silencer;
  for (const api::ResponsePrinter& printer : api::ResponsePrinters()) {
    if (printer.full_name == type) {
      const auto response = api::NewMessage(type);
      if (response->ParseFromString(rest)) {
        // The server builds its responses, so they have no unknown fields.
        response->DiscardUnknownFields();
        difference = api::ComparePrinting(printer, *response);
      }
    }
  }
  HF_CHECK(difference.empty(), difference.c_str());
  return 0;
}
