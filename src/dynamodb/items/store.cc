// Implements Store: writes, held transactions, commits and recovery after a failed commit.
#include "dynamodb/items/store.h"

#include <map>
#include <mutex>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "dynamodb/items/catalog.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/items/maintenance.h"
#include "dynamodb/items/tokens.h"
#include "dynamodb/items/transaction.h"
#include "dynamodb/items/write.h"
#include "dynamodb/items/write_buffer.h"

namespace holdfast::items {
namespace {

Failure ToFailure(ActionError&& error) {
  return {.code = error.code, .message = std::move(error.message), .item = std::move(error.item)};
}

TransactionResult ToReplayedResult(TokenRecord&& record) {
  TransactionResult replayed{.consumed = {}, .replayed = true};
  for (auto& [table, units] : record.replay_units) {
    replayed.consumed.push_back({.table = std::move(table), .writes = false, .table_units = units});
  }
  return replayed;
}

}  // namespace

class Store::State {
 public:
  explicit State(keyspace::Keyspace& storage) : keyspace(storage), buffer(storage) {}

  Status Load() {
    HF_CHECK(buffer.empty(), "no buffered write depends on the tables that are replaced");
    maintenance.Reset();
    const Status loaded = tables.Load(keyspace);
    needs_recovery = !loaded.ok();
    PublishCatalog();
    return loaded;
  }

  // Called before each request. After a failed commit, no request runs until the tables have been
  // reloaded from disk. Returns false if that is not possible yet.
  bool RecoverIfNeeded() { return !needs_recovery || (keyspace.Recover().ok() && Load().ok()); }

  // The function that BeginCommit returned may be using the keyspace and the sealed changes.
  void CheckNoCommitInFlight() const {
    HF_CHECK(!commit_in_flight, "only Write, Transact and reads may precede EndCommit");
  }

  // Buffers the changes of a request that has succeeded, together with its stream records.
  void Accept(WriteSet&& write_set, WallTime now) {
    if (!write_set.records.empty()) {
      tables.streams().Append(std::exchange(write_set.records, {}), now,
                              Planted(Bug::kRecordStoredSeparately) ? late_writes : write_set);
    }
    buffer.Add(std::move(write_set));
  }

  // Runs `change`, which changes tables or streams, and buffers its write set if it succeeds.
  template <typename Change>
  auto ChangeDefinitions(const Change& change) -> decltype(change(std::declval<WriteSet&>())) {
    CheckNoCommitInFlight();
    if (!RecoverIfNeeded()) {
      return StorageFailure("the disk cannot be written");
    }
    WriteSet write_set;
    auto outcome = change(write_set);
    if (!std::holds_alternative<Failure>(outcome)) {
      buffer.Add(std::move(write_set));
      tables_changed = true;
    }
    return outcome;
  }

  void FlushSizeDeltas() {
    WriteSet sizes;
    tables.ApplySizeDeltas(buffer.size_deltas(), sizes);
    buffer.Add(std::move(sizes));
  }

  // Shows the current definitions to readers. They must have been committed.
  void PublishCatalog() {
    Publish({.tables = tables.all(),
             .streams = tables.streams().all(),
             .clock = tables.streams().clock(),
             .held = held_keys});
  }

  // Shows readers the state that is not stored, but not the definitions, which may be uncommitted.
  void PublishVolatileState() {
    Catalog next = *catalog;
    next.clock = tables.streams().clock();
    next.held = held_keys;
    Publish(std::move(next));
  }

  void Publish(Catalog&& next) {
    auto shared = std::make_shared<const Catalog>(std::move(next));
    const std::lock_guard lock(mutex);
    catalog = std::move(shared);
  }

  // Returns the outcome if the token is already known, or nullopt if the transaction should run.
  std::optional<Outcome<TransactionResult>> CheckToken(const Transaction& transaction,
                                                       const std::string& key, WallTime now) const {
    const auto running = held_tokens.find(key);
    if (running != held_tokens.end()) {
      return running->second == transaction.fingerprint
                 ? Failure{.code = FailureCode::kInProgress,
                           .message = "Transaction from previous request is still in progress"}
                 : TokenReused();
    }
    Result<std::optional<TokenRecord>> record = FindToken(buffer, key, now);
    if (!record.ok()) {
      return StorageFailure(record.error().message);
    }
    if (!record->has_value()) {
      return std::nullopt;
    }
    if ((*record)->fingerprint != transaction.fingerprint) {
      return TokenReused();
    }
    return ToReplayedResult(std::move(**record));
  }

  static Failure TokenReused() {
    return {.code = FailureCode::kTokenReused,
            .message = "The token was used for a request with other parameters"};
  }

  struct HeldTransaction {
    Transaction transaction;
    std::vector<std::string> storage_keys;
  };

  keyspace::Keyspace& keyspace;
  Tables tables;
  WriteBuffer buffer;
  Maintenance maintenance;
  WriteSet late_writes;           // what planted bugs postpone until the next commit
  bool needs_recovery = false;    // The last commit failed, so `tables` may differ from the disk.
  bool commit_in_flight = false;  // between BeginCommit and EndCommit
  bool tables_changed = false;    // The published catalog may be out of date.

  std::map<std::uint64_t, HeldTransaction> held;
  StorageKeySet held_keys;
  std::map<std::string, std::string> held_tokens;  // token key to fingerprint
  std::uint64_t next_held = 1;

  mutable std::mutex mutex;  // guards `catalog`, which readers copy
  std::shared_ptr<const Catalog> catalog;
};

Store::Store(std::unique_ptr<State> state) : state_(std::move(state)) {}
Store::~Store() = default;

Result<std::unique_ptr<Store>> Store::Open(keyspace::Keyspace& keyspace) {
  auto state = std::make_unique<State>(keyspace);
  if (const Status loaded = state->Load(); !loaded.ok()) {
    return loaded.error();
  }
  return std::unique_ptr<Store>(new Store(std::move(state)));
}

Outcome<WriteResult> Store::Write(const Action& action, WallTime now) {
  HF_CHECK(!std::holds_alternative<ConditionCheck>(action),
           "a condition check is part of a transaction");
  State& state = *state_;
  if (!state.RecoverIfNeeded()) {
    return StorageFailure("the disk cannot be written");
  }
  const Table* table = state.tables.Find(TableNameOf(action));
  if (table == nullptr) {
    return Failure{.code = FailureCode::kNotFound, .message = "Requested resource not found"};
  }
  ActionResult<std::string> storage_key = StorageKeyForAction(*table, action);
  if (auto* error = std::get_if<ActionError>(&storage_key)) {
    return ToFailure(std::move(*error));
  }
  if (state.held_keys.count(std::get<std::string>(storage_key)) > 0) {
    return Failure{.code = FailureCode::kConflict,
                   .message = "Transaction is ongoing for the item"};
  }
  WriteSet write_set;
  ActionResult<PreparedWrite> prepared =
      PrepareWrite(*table, action, std::get<std::string>(storage_key), state.buffer, write_set);
  if (auto* error = std::get_if<ActionError>(&prepared)) {
    return ToFailure(std::move(*error));
  }
  auto& write = std::get<PreparedWrite>(prepared);
  state.Accept(std::move(write_set), now);
  if (const auto* put = std::get_if<Put>(&action)) {
    write.written.after = put->item;
  }
  return std::move(write.written);
}

Outcome<TransactionResult> Store::Transact(const Transaction& transaction, WallTime now) {
  State& state = *state_;
  if (!state.RecoverIfNeeded()) {
    return StorageFailure("the disk cannot be written");
  }
  const std::string token =
      transaction.token.empty() ? std::string() : TokenKey(transaction.account, transaction.token);
  if (!token.empty()) {
    if (std::optional<Outcome<TransactionResult>> known =
            state.CheckToken(transaction, token, now)) {
      return std::move(*known);
    }
  }
  Outcome<PreparedTransaction> prepared =
      PrepareTransaction(transaction, state.tables, state.buffer, state.held_keys);
  if (auto* failure = std::get_if<Failure>(&prepared)) {
    return std::move(*failure);
  }
  auto& plan = std::get<PreparedTransaction>(prepared);
  if (!token.empty()) {
    StoreToken(token, {transaction.fingerprint, now, std::move(plan.replay_units)},
               Planted(Bug::kTokenStoredSeparately) ? state.late_writes : plan.write_set);
  }
  state.Accept(std::move(plan.write_set), now);
  return TransactionResult{.consumed = std::move(plan.consumed)};
}

Outcome<std::uint64_t> Store::Hold(const Transaction& transaction, WallTime now) {
  state_->CheckNoCommitInFlight();
  State& state = *state_;
  if (!state.RecoverIfNeeded()) {
    return StorageFailure("the disk cannot be written");
  }
  const std::string token = TokenKey(transaction.account, transaction.token);
  std::optional<Outcome<TransactionResult>> known;
  if (!transaction.token.empty()) {
    known = state.CheckToken(transaction, token, now);
  }
  std::vector<std::string> storage_keys;  // stays empty for a replayed transaction
  if (known.has_value()) {
    if (auto* failure = std::get_if<Failure>(&*known)) {
      return std::move(*failure);
    }
  } else {
    Outcome<PreparedTransaction> prepared =
        PrepareTransaction(transaction, state.tables, state.buffer, state.held_keys);
    if (auto* failure = std::get_if<Failure>(&prepared)) {
      return std::move(*failure);
    }
    storage_keys = std::move(std::get<PreparedTransaction>(prepared).storage_keys);
  }
  for (const std::string& storage_key : storage_keys) {
    const bool inserted = state.held_keys.insert(storage_key).second;
    HF_CHECK(inserted, "at most one transaction holds an item");
  }
  if (!transaction.token.empty()) {
    const bool inserted = state.held_tokens.emplace(token, transaction.fingerprint).second;
    HF_CHECK(inserted, "at most one held transaction has a token");
  }
  state.held[state.next_held] = {transaction, std::move(storage_keys)};
  state.PublishVolatileState();
  return state.next_held++;
}

Outcome<TransactionResult> Store::Release(std::uint64_t held, WallTime now) {
  state_->CheckNoCommitInFlight();
  State& state = *state_;
  const auto found = state.held.find(held);
  if (found == state.held.end()) {
    return Failure{.code = FailureCode::kNotFound,
                   .message = "no transaction is held under this number"};
  }
  const State::HeldTransaction released = std::move(found->second);
  state.held.erase(found);
  for (const std::string& storage_key : released.storage_keys) {
    const std::size_t erased = state.held_keys.erase(storage_key);
    HF_CHECK(erased == 1, "a held transaction keeps its items until it is released");
  }
  state.held_tokens.erase(TokenKey(released.transaction.account, released.transaction.token));
  HF_CHECK(!state.held.empty() || (state.held_keys.empty() && state.held_tokens.empty()),
           "only held transactions lock items and tokens");
  state.PublishVolatileState();
  return Transact(released.transaction, now);
}

Outcome<Table> Store::CreateTable(Table table, WallTime now) {
  return state_->ChangeDefinitions(
      [&](WriteSet& write_set) { return state_->tables.Create(std::move(table), now, write_set); });
}

Outcome<Table> Store::DeleteTable(const std::string& name, WallTime now) {
  return state_->ChangeDefinitions(
      [&](WriteSet& write_set) { return state_->tables.Delete(name, now, write_set); });
}

Outcome<Table> Store::ChangeTable(const TableChange& change, WallTime now) {
  return state_->ChangeDefinitions(
      [&](WriteSet& write_set) { return state_->tables.Change(change, now, write_set); });
}

Outcome<ShardChanges> Store::InjectStreamFault(const StreamFault& fault, WallTime now) {
  return state_->ChangeDefinitions([&](WriteSet& write_set) {
    return state_->tables.streams().Inject(fault, *state_->keyspace.NewView(), now, write_set);
  });
}

void Store::AdvanceClock(WallTime now, Duration by) {
  state_->tables.streams().clock().Add(now, by);
  state_->maintenance.TrimSoon();
  state_->PublishVolatileState();
}

const Table* Store::FindTable(const std::string& name) const {
  return state_->tables.Find(name);
}

bool Store::has_changes() const {
  return !state_->buffer.empty();
}

Status Store::Commit() {
  state_->CheckNoCommitInFlight();
  State& state = *state_;
  if (state.buffer.empty()) {
    return {};
  }
  state.FlushSizeDeltas();
  const Status written = state.buffer.Commit();
  if (!written.ok()) {
    state.needs_recovery = true;
    return written;
  }
  if (state.tables_changed) {
    state.PublishCatalog();
  }
  state.tables_changed = false;
  if (Planted(Bug::kTokenStoredSeparately) || Planted(Bug::kRecordStoredSeparately)) {
    state.buffer.Add(std::exchange(state.late_writes, {}));
  }
  return {};
}

std::function<Status()> Store::BeginCommit() {
  state_->CheckNoCommitInFlight();
  state_->commit_in_flight = true;
  state_->FlushSizeDeltas();
  return state_->buffer.Seal();
}

void Store::EndCommit(const Status& written) {
  HF_CHECK(state_->commit_in_flight, "EndCommit follows BeginCommit");
  state_->commit_in_flight = false;
  if (!written.ok()) {
    state_->buffer.Clear();
    state_->needs_recovery = true;
  }
}

bool Store::RunMaintenance(WallTime now, int limit) {
  HF_CHECK(limit > 0, "maintenance must be able to make progress");
  state_->CheckNoCommitInFlight();
  State& state = *state_;
  if (!state.buffer.empty() || !state.RecoverIfNeeded()) {
    return false;
  }
  // This drops cached batches, since maintenance removes ranges without going through the buffer.
  state.buffer.Clear();
  const bool more = state.maintenance.Run(state.keyspace, state.tables, state.buffer,
                                          state.held_keys, now, limit);
  state.tables_changed = state.tables_changed || state.maintenance.changed_definitions();
  return more;
}

Reader Store::Read() const {
  const std::lock_guard lock(state_->mutex);
  return {state_->catalog, state_->keyspace.NewView()};
}

Status Store::Clear() {
  state_->CheckNoCommitInFlight();
  State& state = *state_;
  if (const Status removed = state.keyspace.RemoveRange({}, std::string(1, '\x7f'));
      !removed.ok()) {
    return removed;  // The buffered writes will then fail too, as they should.
  }
  state.buffer.Clear();
  state.held.clear();
  state.held_keys.clear();
  state.held_tokens.clear();
  return state.Load();
}

}  // namespace holdfast::items
