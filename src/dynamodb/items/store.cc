#include "dynamodb/items/store.h"

#include <map>
#include <mutex>
#include <utility>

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

Refused OfStorage(const std::string& message) {
  return {.why = Refusal::kStorage, .message = message};
}

Refused RefusedFor(Fault&& fault) {
  return {.why = fault.why, .message = std::move(fault.message), .item = std::move(fault.item)};
}

Transacted Repeated(TokenRecord&& record) {
  Transacted repeated{.consumed = {}, .repeated = true};
  for (auto& [table, units] : record.reads) {
    repeated.consumed.push_back({.table = std::move(table), .writes = false, .of_table = units});
  }
  return repeated;
}

}  // namespace

class Store::State {
 public:
  explicit State(keyspace::Keyspace& storage) : keyspace(storage), turn(storage) {}

  Status Load() {
    chores.Reset();
    const Status loaded = tables.Load(keyspace);
    lost = !loaded.ok();
    Publish();
    return loaded;
  }

  // Before each request: after a failed commit nothing is decided until the disk has been read
  // again.
  bool Ready() { return !lost || (keyspace.Recover().ok() && Load().ok()); }

  void AddSizes() {
    Draft sizes;
    tables.Grow(turn.growth(), sizes);
    turn.Take(std::move(sizes));
  }

  void Publish() {
    auto next = std::make_shared<Catalog>();
    next->tables = tables.all();
    next->held = held_places;
    const std::lock_guard lock(mutex);
    catalog = std::move(next);
  }

  // What a token says of a request that comes: go on, or this is the answer.
  std::optional<Answer<Transacted>> AnswerOfToken(const Transaction& transaction,
                                                  const std::string& key, WallTime now) const {
    const auto running = held_tokens.find(key);
    if (running != held_tokens.end()) {
      return running->second == transaction.fingerprint
                 ? Refused{.why = Refusal::kInProgress,
                           .message = "Transaction from previous request is still in progress"}
                 : TokenReused();
    }
    Result<std::optional<TokenRecord>> record = FindToken(turn, key, now);
    if (!record.ok()) {
      return OfStorage(record.error().message);
    }
    if (!record->has_value()) {
      return std::nullopt;
    }
    if ((*record)->fingerprint != transaction.fingerprint) {
      return TokenReused();
    }
    return Repeated(std::move(**record));
  }

  static Refused TokenReused() {
    return {.why = Refusal::kTokenReused,
            .message = "The token was used for a request with other parameters"};
  }

  struct HeldTransaction {
    Transaction transaction;
    std::vector<std::string> places;
  };

  keyspace::Keyspace& keyspace;
  Tables tables;
  Turn turn;
  Chores chores;
  Draft apart;                  // only for Bug::kTokenApart
  bool lost = false;            // the last commit failed: what is in memory may be wrong
  bool tables_changed = false;  // since the last commit

  std::map<std::uint64_t, HeldTransaction> held;
  Places held_places;
  std::map<std::string, std::string> held_tokens;  // with the fingerprints
  std::uint64_t next_held = 1;

  mutable std::mutex mutex;  // of what readers take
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

Answer<Written> Store::Write(const Action& action) {
  State& state = *state_;
  if (!state.Ready()) {
    return OfStorage("the disk cannot be written");
  }
  const Table* table = state.tables.Find(TableOf(action));
  if (table == nullptr) {
    return Refused{.why = Refusal::kNotFound, .message = "Requested resource not found"};
  }
  Or<std::string> place = PlaceOf(*table, action);
  if (auto* fault = std::get_if<Fault>(&place)) {
    return RefusedFor(std::move(*fault));
  }
  if (state.held_places.count(std::get<std::string>(place)) > 0) {
    return Refused{.why = Refusal::kConflict, .message = "Transaction is ongoing for the item"};
  }
  Or<Decided> decided = Decide(*table, action, std::get<std::string>(place), state.turn);
  if (auto* fault = std::get_if<Fault>(&decided)) {
    return RefusedFor(std::move(*fault));
  }
  auto& done = std::get<Decided>(decided);
  state.turn.Take(std::move(done.draft));
  return std::move(done.written);
}

Answer<Transacted> Store::Run(const Transaction& transaction, WallTime now) {
  State& state = *state_;
  if (!state.Ready()) {
    return OfStorage("the disk cannot be written");
  }
  const std::string token =
      transaction.token.empty() ? std::string() : TokenKey(transaction.account, transaction.token);
  if (!token.empty()) {
    if (std::optional<Answer<Transacted>> known = state.AnswerOfToken(transaction, token, now)) {
      return std::move(*known);
    }
  }
  Answer<Plan> prepared = Prepare(transaction, state.tables, state.turn, state.held_places);
  if (auto* refused = std::get_if<Refused>(&prepared)) {
    return std::move(*refused);
  }
  auto& plan = std::get<Plan>(prepared);
  if (!token.empty()) {
    RememberToken(token, {transaction.fingerprint, now, std::move(plan.reads)},
                  Planted(Bug::kTokenApart) ? state.apart : plan.draft);
  }
  state.turn.Take(std::move(plan.draft));
  return Transacted{.consumed = std::move(plan.consumed)};
}

Answer<std::uint64_t> Store::Hold(const Transaction& transaction, WallTime now) {
  State& state = *state_;
  if (!state.Ready()) {
    return OfStorage("the disk cannot be written");
  }
  const std::string token = TokenKey(transaction.account, transaction.token);
  std::optional<Answer<Transacted>> known;
  if (!transaction.token.empty()) {
    known = state.AnswerOfToken(transaction, token, now);
  }
  std::vector<std::string> places;  // none, if it had run before
  if (known.has_value()) {
    if (auto* refused = std::get_if<Refused>(&*known)) {
      return std::move(*refused);
    }
  } else {
    Answer<Plan> prepared = Prepare(transaction, state.tables, state.turn, state.held_places);
    if (auto* refused = std::get_if<Refused>(&prepared)) {
      return std::move(*refused);
    }
    places = std::move(std::get<Plan>(prepared).places);
  }
  state.held_places.insert(places.begin(), places.end());
  if (!transaction.token.empty()) {
    state.held_tokens[token] = transaction.fingerprint;
  }
  state.held[state.next_held] = {transaction, std::move(places)};
  state.Publish();
  return state.next_held++;
}

Answer<Transacted> Store::Release(std::uint64_t held, WallTime now) {
  State& state = *state_;
  const auto found = state.held.find(held);
  if (found == state.held.end()) {
    return Refused{.why = Refusal::kNotFound,
                   .message = "no transaction is held under this number"};
  }
  const State::HeldTransaction one = std::move(found->second);
  state.held.erase(found);
  for (const std::string& place : one.places) {
    state.held_places.erase(place);
  }
  state.held_tokens.erase(TokenKey(one.transaction.account, one.transaction.token));
  state.Publish();
  return Run(one.transaction, now);
}

Answer<Table> Store::CreateTable(Table table, WallTime now) {
  if (!state_->Ready()) {
    return OfStorage("the disk cannot be written");
  }
  Draft draft;
  Answer<Table> created = state_->tables.Create(std::move(table), now, draft);
  state_->turn.Take(std::move(draft));
  state_->tables_changed = true;
  return created;
}

Answer<Table> Store::DeleteTable(const std::string& name) {
  if (!state_->Ready()) {
    return OfStorage("the disk cannot be written");
  }
  Draft draft;
  Answer<Table> deleted = state_->tables.Delete(name, draft);
  state_->turn.Take(std::move(draft));
  state_->tables_changed = true;
  return deleted;
}

Answer<Table> Store::ChangeTable(const TableChange& change) {
  if (!state_->Ready()) {
    return OfStorage("the disk cannot be written");
  }
  Draft draft;
  Answer<Table> changed = state_->tables.Change(change, draft);
  if (std::holds_alternative<Table>(changed)) {
    state_->turn.Take(std::move(draft));
    state_->tables_changed = true;
  }
  return changed;
}

const Table* Store::FindTable(const std::string& name) const {
  return state_->tables.Find(name);
}

bool Store::has_changes() const {
  return !state_->turn.empty();
}

Status Store::Commit() {
  State& state = *state_;
  if (state.turn.empty()) {
    return {};
  }
  state.AddSizes();
  const Status written = state.turn.Commit();
  if (!written.ok()) {
    state.lost = true;
    return written;
  }
  if (state.tables_changed) {
    state.Publish();
  }
  state.tables_changed = false;
  if (Planted(Bug::kTokenApart)) {
    state.turn.Take(std::exchange(state.apart, {}));
  }
  return {};
}

std::function<Status()> Store::BeginCommit() {
  state_->AddSizes();
  return state_->turn.Seal();
}

void Store::EndCommit(const Status& written) {
  if (!written.ok()) {
    state_->turn.Drop();
    state_->lost = true;
  }
}

bool Store::DoChores(WallTime now, int limit) {
  State& state = *state_;
  if (!state.turn.empty() || !state.Ready()) {
    return false;
  }
  state.turn.Drop();  // what it remembers: chores remove ranges past it
  const bool more =
      state.chores.Do(state.keyspace, state.tables, state.turn, state.held_places, now, limit);
  state.tables_changed = true;
  return more;
}

Reader Store::Read() const {
  const std::lock_guard lock(state_->mutex);
  return {state_->catalog, state_->keyspace.Look()};
}

Status Store::Clear() {
  State& state = *state_;
  if (const Status removed = state.keyspace.Remove({}, std::string(1, '\x7f')); !removed.ok()) {
    return removed;  // then the writes of this turn will fail too, as they should
  }
  state.turn.Drop();
  state.held.clear();
  state.held_places.clear();
  state.held_tokens.clear();
  return state.Load();
}

}  // namespace holdfast::items
