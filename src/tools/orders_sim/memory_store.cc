#include "tools/orders_sim/memory_store.h"

#include "dynamodb/keyspace/memory_keyspace.h"
#include "orders/store/tables.h"

namespace holdfast::orders {
namespace {

constexpr const char* kSitePrefix = "sim";

}  // namespace

Site::Site(VirtualWorld& world, bool over_the_wire)
    : clock_(world),
      keyspace_(keyspace::MakeMemoryKeyspace()),
      items_(items::Store::Open(*keyspace_).value()),
      embedded_(*items_, clock_, kSitePrefix),
      dynamo_(embedded_, kSitePrefix),
      used_(over_the_wire ? static_cast<Store&>(dynamo_) : embedded_) {
  Tables tables(embedded_, world, kSitePrefix);
  HF_CHECK(world.Run(tables.Create()).ok(), "tables in memory");
}

Task<Answer> Site::Ask(const Question& question) {
  Task<Answer> asked = used_.Ask(question);
  embedded_.EndTurn();
  Answer answer = asked.Take();
  std::vector<Key> keys;
  if (const auto* transaction = std::get_if<Transaction>(&question)) {
    for (const Write& write : *transaction) {
      keys.push_back(write.key);
    }
  } else if (const auto* write = std::get_if<Write>(&question)) {
    keys.push_back(write->key);
  }
  if (watcher_ && answer.verdict == Verdict::kDone && !keys.empty()) {
    watcher_(keys);
  }
  co_return answer;
}

Record Site::Peek(const Key& key) {
  Answer answer = embedded_.Ask(key).Take();
  return answer.records.empty() ? Record() : std::move(answer.records.front());
}

void Site::Poke(const Key& key, const Record& record) {
  JsonOut body;
  body("TableName", TableName(kSitePrefix, key.table))(record.empty() ? "Key" : "Item",
                                                       RecordJson(WithKey(key, record)));
  HF_CHECK(
      embedded_.Call({record.empty() ? "DeleteItem" : "PutItem", body.Take()}).Take().status == 200,
      "a record that fits its table");
}

}  // namespace holdfast::orders
