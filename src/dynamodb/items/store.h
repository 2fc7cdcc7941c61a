// Tables of items over a keyspace: the state machine of everything that writes. Requests are
// decided one after the other, each on top of those before it, and become durable together with
// Commit. No thread, socket or clock: the time comes with each call.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "common/base/time.h"
#include "dynamodb/items/reader.h"
#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/items/tables.h"
#include "dynamodb/keyspace/keyspace.h"

namespace holdfast::items {

class Store {
 public:
  // Reads what the keyspace holds, which must outlive the store. kUnsupported: of a newer build.
  static Result<std::unique_ptr<Store>> Open(keyspace::Keyspace& keyspace);
  ~Store();
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  // ---- A turn. From one thread at a time. Answers hold once Commit has succeeded; the requests
  // behind them see their effects at once.

  Answer<Written> Write(const Action& action);
  Answer<Transacted> Run(const Transaction& transaction, WallTime now);

  Answer<Table> CreateTable(Table table, WallTime now);
  Answer<Table> DeleteTable(const std::string& name);
  Answer<Table> ChangeTable(const TableChange& change);
  // Without sizes. Null: there is none. Valid until a table changes.
  const Table* FindTable(const std::string& name) const;

  // Makes everything since the last Commit durable, at the price of one sync. After an error it is
  // unknown whether it is; the store goes on from what the disk says.
  Status Commit();
  bool has_changes() const;
  // A Commit in steps, so that Write and Run can go on while another thread waits for the disk:
  // that one calls the function, and EndCommit gets its result. Nothing else may be called between,
  // and no table may have changed. After an error, what was decided meanwhile is dropped, too.
  std::function<Status()> BeginCommit();
  void EndCommit(const Status& written);

  // Work that waits for no request: fills new indexes, removes items whose time is over and what is
  // left of deleted tables, forgets old tokens. At most about `limit` items; true: there is more.
  // Between two turns: the caller commits before and after.
  bool DoChores(WallTime now, int limit);

  // ---- A transaction that stays between its decision and its commit, for tests of clients. Others
  // that want its items are refused with kConflict, and the same token with kInProgress.

  // Refused at once, if it would not succeed. Without a Commit.
  Answer<std::uint64_t> Hold(const Transaction& transaction, WallTime now);
  // Runs it now. It has the effect and the answer that it would have had without the wait.
  Answer<Transacted> Release(std::uint64_t held, WallTime now);

  // ---- Reads of what is committed. From any thread.

  Reader Read() const;

  // Everything is gone, as in a new directory. For tests.
  Status Clear();

 private:
  class State;
  explicit Store(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

}  // namespace holdfast::items
