// The store of holdfast-dynamodb within the process. Writes are decided as they come and answered
// together, after one sync. Nothing makes copies here, so transactions have no tokens.
//
// It speaks the protocol, too, so that its tables are made as those on AWS are.
#pragma once

#include <array>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "dynamodb/service.h"
#include "items/store.h"
#include "orders/world.h"
#include "orders_store/dynamo_store.h"

namespace holdfast::orders {

class EmbeddedStore final : public Store, public Wire {
 public:
  EmbeddedStore(items::Store& items, World& world, const std::string& prefix);

  Task<Answer> Ask(const Question& question) override;
  // Answers at once, with a sync of its own.
  Task<WireReply> Call(WireRequest request) override;

  // Makes durable what was asked, and answers. That may bring new questions.
  void EndTurn();
  bool is_asked() const { return !writes_.empty() || !selects_.empty(); }

 private:
  const std::string& NameOfTable(Table table) const {
    return tables_[static_cast<std::size_t>(table)];
  }
  items::Action ActionOf(const Write& write);
  Answer Decide(const Question& question);
  Answer Find(const Key& key) const;
  Answer Find(const Select& select);
  items::Answer<items::Page> FindPage(const Select& select);
  Status Commit();
  void DoChores();

  items::Store& items_;
  World& world_;
  dynamodb::Service protocol_;
  std::array<std::string, kTables.size()> tables_;
  std::vector<std::pair<Promise<Answer>, Answer>> writes_;
  std::vector<std::pair<Promise<Answer>, Select>> selects_;
  // Of each lane: nothing in it is due earlier. A lane is a queue, and a search from its beginning
  // would step over all that has left it and is not compacted yet.
  std::map<std::pair<Table, std::string>, std::int64_t> floors_;
  bool shaken_ = false;  // a commit has failed, and what it wrote may yet turn up: floors stay
  BootTime chores_at_{};
};

}  // namespace holdfast::orders
