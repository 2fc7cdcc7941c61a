// Fuzz target: whatever bytes a client sends, reading them ends, and so does the judgement of its
// signature, of its packed body and of a rule for faults.
#include <cstdint>
#include <cstdlib>
#include <string_view>
#include <variant>

#include "dynamodb/server/faults.h"
#include "dynamodb/server/protocol.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace holdfast::dynamodb_server;  // NOLINT(google-build-using-namespace)
  std::string_view input(reinterpret_cast<const char*>(data), size);
  Faults faults;
  if (faults.Add(input.substr(0, input.find('\n'))).ok()) {
    faults.Meet({.operation = "PutItem", .targets = {{"t", R"(p="a",s=1)"}}, .token = {}});
  }
  Signatures anybody({});
  Signatures somebody({{"AKIDEXAMPLE", "secret"}});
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
      if (auto received = Receive(request, anybody, {});
          auto* refusal = std::get_if<holdfast::dynamodb::Reply>(&received)) {
        AnswerOf(request, *refusal);
      }
    } else if (used == 0 || reader.state() > holdfast::http::RequestReader::State::kDone) {
      break;
    }
  }
  return 0;
}
