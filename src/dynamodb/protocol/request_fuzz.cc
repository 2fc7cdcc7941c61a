// Fuzz target: every request gets a JSON response with status 200 or 400. Each line of the input is
// one request on the same table. Its first byte selects the operation, and the rest is the body.
#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "common/json/reader/scanner.h"
#include "dynamodb/keyspace/memory_keyspace.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/service.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::array<const char*, 16> kOperations = {
    "PutItem",     "GetItem",      "UpdateItem",     "DeleteItem",         "Query",
    "Scan",        "BatchGetItem", "BatchWriteItem", "TransactWriteItems", "TransactGetItems",
    "CreateTable", "UpdateTable",  "ListStreams",    "DescribeStream",     "GetShardIterator",
    "GetRecords"};
constexpr std::size_t kFirstStreamOperation = 12;
constexpr WallTime kNow{Seconds(1'800'000'000)};

void Expect(bool holds) {
  if (!holds) {
    std::abort();
  }
}

void HandleLines(std::string_view input) {
  const auto keyspace = keyspace::MakeMemoryKeyspace();
  const auto store = items::Store::Open(*keyspace);
  Expect(store.ok());
  items::Table table;
  table.name = "t01";
  table.key = {{{"p", values::Type::kString}}, {{"n", values::Type::kNumber}}};
  table.stream = {.view = items::StreamView::kNewAndOldImages};
  Expect(std::holds_alternative<items::Table>((*store)->CreateTable(table, kNow)));
  Service service(**store, {});
  while (!input.empty()) {
    const std::string_view line = input.substr(0, input.find('\n'));
    input.remove_prefix(std::min(input.size(), line.size() + 1));
    if (line.empty()) {
      continue;
    }
    ApiRequest api_request;
    const std::size_t operation = static_cast<unsigned char>(line[0]) % kOperations.size();
    api_request.operation = kOperations[operation];
    api_request.is_streams_api = operation >= kFirstStreamOperation;
    api_request.body = line.substr(1);
    Expect((*store)->Commit().ok());
    const ApiResponse response = service.Handle(api_request, kNow);
    Expect(response.status == 200 || response.status == 400);
    Expect(ParseJson(response.body).ok());
    // Only large requests use the scanner, so it is compared with the parser here.
    Expect(json::CheckJson(api_request.body).ok() == ParseJson(api_request.body).ok());
    FindTargets(api_request);
  }
}

}  // namespace
}  // namespace holdfast::dynamodb

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  holdfast::dynamodb::HandleLines({reinterpret_cast<const char*>(data), size});
  return 0;
}
