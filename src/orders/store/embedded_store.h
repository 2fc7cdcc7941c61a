// The store of holdfast-dynamodb within the process. Writes are decided as they come and answered
// together, after one sync. Nothing makes copies here, so transactions have no tokens.
//
// It speaks the protocol, too, so that its tables are made as those on AWS are.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "dynamodb/items/store.h"
#include "dynamodb/protocol/service.h"
#include "orders/core/world.h"
#include "orders/store/dynamo_store.h"

namespace holdfast::orders {

class EmbeddedStore final : public Store, public Wire {
 public:
  // Runs a commit on another thread, and sees to it that a turn ends afterwards.
  using Elsewhere = std::function<std::future<Status>(std::function<Status()>)>;
  // With `elsewhere`, the next writes are decided while many go to the disk.
  EmbeddedStore(items::Store& items, World& world, const std::string& prefix,
                Elsewhere elsewhere = {});

  Task<Answer> Ask(const Question& question) override;
  // Answers at once, with a sync of its own.
  Task<WireReply> Call(WireRequest request) override;

  // Commits what was asked, and answers what is durable. That may bring new questions.
  void EndTurn();
  bool wants_a_turn() const {
    return !answered_.empty() || !selects_.empty() ||
           (!decided_.answers.empty() && !writing_.valid());
  }

 private:
  using Answers = std::vector<std::pair<Promise<Answer>, Answer>>;
  // The writes of one commit.
  struct Batch {
    Answers answers;
    std::int64_t due_min = INT64_MAX;  // of what they put into lanes
  };

  const std::string& NameOfTable(Table table) const {
    return tables_[static_cast<std::size_t>(table)];
  }
  items::Action ActionOf(const Write& write);
  Answer Decide(const Question& question);
  Answer Find(const Key& key) const;
  Answer Find(const Select& select);
  items::Outcome<items::Page> FindPage(const Select& select);
  void KeepDiskBusy(std::size_t writes_min);
  void AwaitWriting();
  Status Commit();
  void Settle(Batch& batch, const Status& committed);
  void DoChores();

  items::Store& items_;
  World& world_;
  dynamodb::Service protocol_;
  std::array<std::string, kTables.size()> tables_;
  const Elsewhere elsewhere_;
  Batch decided_;
  Batch sealed_;
  std::future<Status> writing_;  // of that one
  Answers answered_;
  std::vector<std::pair<Promise<Answer>, Select>> selects_;
  // Of each lane: nothing in it is due earlier. A lane is a queue, and a search from its beginning
  // would step over all that has left it and is not compacted yet.
  std::map<std::pair<Table, std::string>, std::int64_t> floors_;
  bool shaken_ = false;  // a commit has failed, and what it wrote may yet turn up: floors stay
  BootTime chores_at_{};
};

}  // namespace holdfast::orders
