// The item store: DynamoDB's tables on top of a keyspace. Write requests run one at a time, each
// seeing the effects of the previous ones, and become durable together at the next Commit (group
// commit). The store has no thread, socket or clock; callers pass the time.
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
  // Loads the tables from `keyspace`, which must outlive the store. Fails with kUnsupported if a
  // newer release wrote the data.
  static Result<std::unique_ptr<Store>> Open(keyspace::Keyspace& keyspace);
  ~Store();
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  // ---- Writes. Only one thread may call these at a time. Later writes see their effects
  // immediately, but a result must not be reported to a client until Commit has succeeded.

  // Executes a put, update or delete.
  Outcome<WriteResult> Write(const Action& action, WallTime now);
  // Executes all actions or none. A transaction whose token is known is not executed again.
  Outcome<TransactionResult> Transact(const Transaction& transaction, WallTime now);

  // These return the resulting table. The caller must have validated keys and indexes. A new table
  // gets a stream if `table.stream` is set. A deleted table's stream is disabled.
  Outcome<Table> CreateTable(Table table, WallTime now);
  Outcome<Table> DeleteTable(const std::string& name, WallTime now);
  Outcome<Table> ChangeTable(const TableChange& change, WallTime now);
  // Returns the table including uncommitted changes, without sizes, or null if it does not exist.
  // The pointer is valid until a table changes.
  const Table* FindTable(const std::string& name) const;

  // Makes all writes since the last commit durable with one sync. After an error their outcome is
  // unknown, and the store continues from what is on disk.
  Status Commit();
  // Returns whether there are uncommitted writes.
  bool has_changes() const;
  // A commit in two steps, so that Write and Transact can continue while another thread waits for
  // the disk. That thread calls the returned function, and its result goes to EndCommit. In
  // between, only Write, Transact and reads are allowed. Changes to tables must use Commit. After
  // an error, the writes made in between are dropped too.
  std::function<Status()> BeginCommit();
  void EndCommit(const Status& written);

  // Does background work on about `limit` items: it backfills new indexes, and deletes expired
  // items, expired tokens, old stream records and the data of dropped tables. Returns true if more
  // work is due. The caller must commit before and after; with uncommitted writes it does nothing.
  bool RunMaintenance(WallTime now, int limit);

  // ---- Held transactions, for testing clients. A held transaction is validated but not applied.
  // Other writes to its items fail with kConflict, and its token gets kInProgress.

  // Holds the transaction and returns an id for Release. Fails immediately if the transaction would
  // fail. No commit is needed.
  Outcome<std::uint64_t> Hold(const Transaction& transaction, WallTime now);
  // Runs a held transaction, with the same effect and result as if it had not been held.
  Outcome<TransactionResult> Release(std::uint64_t held, WallTime now);

  // ---- Streams, for testing consumers.

  // The fault is committed like a change to a table.
  Outcome<ShardChanges> InjectStreamFault(const StreamFault& fault, WallTime now);
  // Announces that the times which the caller passes will be ahead of the real time by a further
  // `by`. `now` is the time before that advance.
  void AdvanceClock(WallTime now, Duration by);

  // ---- Reads of committed data. Any thread may call Read.

  Reader Read() const;

  // Deletes all tables, items, tokens and streams. It is meant for test suites.
  Status Clear();

 private:
  class State;
  explicit Store(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

}  // namespace holdfast::items
