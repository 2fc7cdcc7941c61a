// Fuzz target: whatever a client sends, there is an answer, and it is JSON. An input is a line for
// each request, all on the same table; its first byte chooses the operation, the others are the
// body.
#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "dynamodb/keyspace/memory_keyspace.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/service.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::array<const char*, 10> kOperations = {
    "PutItem", "GetItem",      "UpdateItem",     "DeleteItem",         "Query",
    "Scan",    "BatchGetItem", "BatchWriteItem", "TransactWriteItems", "TransactGetItems"};
constexpr WallTime kNow{Seconds(1'800'000'000)};

void Expect(bool holds) {
  if (!holds) {
    std::abort();
  }
}

void AnswerLines(std::string_view input) {
  const auto keyspace = keyspace::MakeMemoryKeyspace();
  const auto store = items::Store::Open(*keyspace);
  Expect(store.ok());
  items::Table table;
  table.name = "t01";
  table.key = {{"p", values::Type::kString}, items::KeyPart{"n", values::Type::kNumber}};
  Expect(std::holds_alternative<items::Table>((*store)->CreateTable(table, kNow)));
  Service service(**store, {});
  while (!input.empty()) {
    const std::string_view line = input.substr(0, input.find('\n'));
    input.remove_prefix(std::min(input.size(), line.size() + 1));
    if (line.empty()) {
      continue;
    }
    Call call;
    call.operation = kOperations[static_cast<unsigned char>(line[0]) % kOperations.size()];
    call.body = line.substr(1);
    Expect((*store)->Commit().ok());
    const Reply reply = service.Answer(call, kNow);
    Expect(reply.status == 200 || reply.status == 400);
    Expect(ParseJson(reply.body).ok());
    AboutOf(call);
  }
}

}  // namespace
}  // namespace holdfast::dynamodb

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  holdfast::dynamodb::AnswerLines({reinterpret_cast<const char*>(data), size});
  return 0;
}
