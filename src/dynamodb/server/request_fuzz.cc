// Fuzz target: HTTP parsing, signature checks, decompression and the parsing of fault rules
// terminate without crashing on any input.
#include <cstdint>
#include <cstdlib>
#include <string_view>
#include <variant>

#include "dynamodb/server/faults.h"
#include "dynamodb/server/protocol.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace holdfast::dynamodb_server;  // NOLINT(google-build-using-namespace)
  std::string_view input(reinterpret_cast<const char*>(data), size);
  FaultInjector faults;
  if (faults.Add(input.substr(0, input.find('\n'))).ok()) {
    faults.Evaluate({.operation = "PutItem", .targets = {{"t", R"(p="a",s=1)"}}, .token = {}});
  }
  SignatureVerifier anybody({});
  SignatureVerifier somebody({{"AKIDEXAMPLE", "secret"}});
  holdfast::http::RequestReader reader;
  while (!input.empty()) {
    const std::size_t used = reader.Read(input);
    if (used > input.size()) {
      std::abort();
    }
    input.remove_prefix(used);
    if (reader.state() == holdfast::http::RequestReader::State::kDone) {
      holdfast::http::HttpRequest request = reader.Take();
      somebody.Check(request, {});
      if (auto decoded = DecodeRequest(request, anybody, {});
          auto* rejection = std::get_if<holdfast::dynamodb::ApiResponse>(&decoded)) {
        ToHttpResponse(request, *rejection);
      }
    } else if (used == 0 || reader.state() > holdfast::http::RequestReader::State::kDone) {
      break;
    }
  }
  return 0;
}
