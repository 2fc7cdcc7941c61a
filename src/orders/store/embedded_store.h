// Runs the storage engine of holdfast-dynamodb inside this process. Each write is applied when it
// arrives, but its response is held back until a group commit has made it durable. No request is
// ever duplicated here, so transactions need no idempotency tokens.
//
// The store also implements DynamoDB's protocol, so the same code creates its tables and those on
// AWS.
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
#include "orders/core/environment.h"
#include "orders/store/dynamo_store.h"

namespace holdfast::orders {

class EmbeddedStore final : public Store, public DynamoTransport {
 public:
  // Runs a commit on another thread, and makes sure that EndTurn() is called afterwards.
  using CommitExecutor = std::function<std::future<Status>(std::function<Status()>)>;
  // With an `executor`, large commits run in the background while the next writes are applied.
  EmbeddedStore(items::Store& items, Environment& env, const std::string& prefix,
                CommitExecutor executor = {});

  Task<StoreResponse> Send(const StoreRequest& request) override;
  // Responds immediately, after a commit of its own.
  Task<DynamoResponse> Call(DynamoRequest request) override;

  // Must be called after each turn of the event loop. It commits the pending writes and responds to
  // those that are durable, which may cause new requests.
  void EndTurn();
  // Returns whether EndTurn() has work, so that the event loop must not block.
  bool has_work() const {
    return !completed_.empty() || !queries_.empty() ||
           (!open_batch_.responses.empty() && !commit_.valid());
  }

 private:
  using Responses = std::vector<std::pair<Promise<StoreResponse>, StoreResponse>>;
  // The writes of one commit.
  struct Batch {
    Responses responses;
    std::int64_t due_min = INT64_MAX;  // The earliest due time that they put into a lane.
  };

  const std::string& GetTableName(Table table) const {
    return tables_[static_cast<std::size_t>(table)];
  }
  items::Action ToAction(const Write& write);
  StoreResponse ApplyWrites(const StoreRequest& request);
  StoreResponse Find(const Key& key) const;
  StoreResponse Find(const PageQuery& query);
  items::Outcome<items::Page> FindPage(const PageQuery& query);
  void MaybeStartCommit(std::size_t writes_min);
  void WaitForCommit();
  Status Commit();
  void CompleteBatch(Batch& batch, const Status& committed);
  void RunMaintenance();

  items::Store& items_;
  Environment& env_;
  dynamodb::Service protocol_;
  std::array<std::string, kTables.size()> tables_;
  const CommitExecutor executor_;
  Batch open_batch_;            // Applied, but not yet being committed.
  Batch committing_batch_;      // Being committed in the background.
  std::future<Status> commit_;  // The commit of `committing_batch_`.
  Responses completed_;         // To be delivered by EndTurn().
  std::vector<std::pair<Promise<StoreResponse>, PageQuery>> queries_;
  // For each lane, a time before which nothing in it is due. A lane is a queue, and a search from
  // its start would have to skip all deleted entries that are not compacted yet.
  std::map<std::pair<Table, std::string>, std::int64_t> floors_;
  // After a failed commit its writes may still appear, so the floors must not rise.
  bool commit_failed_ = false;
  BootTime maintenance_at_{};
};

}  // namespace holdfast::orders
