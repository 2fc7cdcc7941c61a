// Sets up the tables in memory, and reports each write to the watcher.
#include "tools/orders_sim/memory_store.h"

#include "dynamodb/keyspace/memory_keyspace.h"
#include "orders/store/tables.h"

namespace holdfast::orders {
namespace {

constexpr const char* kTablePrefix = "sim";

}  // namespace

MemoryStore::MemoryStore(VirtualEnvironment& env, bool use_dynamo_protocol)
    : clock_(env),
      keyspace_(keyspace::MakeMemoryKeyspace()),
      items_(items::Store::Open(*keyspace_).value()),
      embedded_(*items_, clock_, kTablePrefix),
      dynamo_(embedded_, kTablePrefix),
      used_(use_dynamo_protocol ? static_cast<Store&>(dynamo_) : embedded_) {
  Tables tables(embedded_, env, kTablePrefix);
  HF_CHECK(env.Run(tables.Create()).ok(), "tables in memory");
}

Task<StoreResponse> MemoryStore::Send(const StoreRequest& request) {
  Task<StoreResponse> sent = used_.Send(request);
  embedded_.EndTurn();
  StoreResponse response = sent.Take();
  std::vector<Key> keys;
  if (const auto* transaction = std::get_if<Transaction>(&request)) {
    for (const Write& write : *transaction) {
      keys.push_back(write.key);
    }
  } else if (const auto* write = std::get_if<Write>(&request)) {
    keys.push_back(write->key);
  }
  if (watcher_ && response.status == StoreStatus::kDone && !keys.empty()) {
    watcher_(keys);
  }
  co_return response;
}

Record MemoryStore::Peek(const Key& key) {
  StoreResponse response = embedded_.Send(key).Take();
  return response.records.empty() ? Record() : std::move(response.records.front());
}

void MemoryStore::Poke(const Key& key, const Record& record) {
  JsonOut body;
  body("TableName", TableName(kTablePrefix, key.table))(record.empty() ? "Key" : "Item",
                                                        EncodeRecord(WithKey(key, record)));
  HF_CHECK(
      embedded_.Call({record.empty() ? "DeleteItem" : "PutItem", body.Take()}).Take().status == 200,
      "a record that fits its table");
}

}  // namespace holdfast::orders
