// Translates store requests into calls of the storage engine, and batches writes into group
// commits.
#include "orders/store/embedded_store.h"

#include <limits>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/log_throttle.h"
#include "orders/core/records.h"

namespace holdfast::orders {
namespace {

constexpr std::int64_t kNeverDue = std::numeric_limits<std::int64_t>::max();
constexpr int kMaintenanceSteps = 100;
// During a turn, this many writes start a background commit, so that the disk and the event loop
// work at the same time.
constexpr std::size_t kEarlyCommitWrites = 24;
// At the end of a turn, this many writes are committed in the background. For fewer, waking a
// thread costs more than it saves.
constexpr std::size_t kBackgroundCommitWrites = 4;

expression::Path PathTo(std::string name) {
  return {std::move(name), {}};
}

expression::Condition ToExpression(const Condition& condition) {
  if (condition.op == Condition::Op::kAbsent) {
    return {expression::Exists{PathTo(condition.name), false}};
  }
  if (condition.op == Condition::Op::kZero) {
    return {
        expression::Or{{ToExpression({condition.name}),
                        ToExpression({condition.name, Condition::Op::kEqual, condition.value})}}};
  }
  const auto how = condition.op == Condition::Op::kEqual ? expression::Comparison::kEqual
                                                         : expression::Comparison::kGreaterOrEqual;
  return {expression::Compare{how, {PathTo(condition.name)}, {condition.value}}};
}

std::optional<expression::Condition> CombineConditions(const std::vector<Condition>& conditions) {
  if (conditions.empty()) {
    return std::nullopt;
  }
  expression::And all;
  all.children.reserve(conditions.size());
  for (const Condition& condition : conditions) {
    all.children.push_back(ToExpression(condition));
  }
  return expression::Condition{std::move(all)};
}

void AddCapacity(const items::ConsumedCapacity& consumed, StoreResponse& response) {
  const Table table =
      *Named<Table>(std::string_view(consumed.table).substr(consumed.table.rfind('-') + 1));
  const auto add = [&](Index index, items::HalfUnits halves) {
    if (halves > 0) {
      response.capacity.push_back({table, index, consumed.writes, static_cast<double>(halves) / 2});
    }
  };
  add(Index::kNone, consumed.table_units);
  for (const auto& [index, halves] : consumed.global_index_units) {
    add(Named<Index>(index).value_or(Index::kNone), halves);
  }
}

StoreResponse TranslateRefusal(items::Failure&& refused) {
  StoreResponse response{.status = StoreStatus::kRefused, .text = std::move(refused.message)};
  if (refused.code == items::FailureCode::kConditionFailed) {
    response.reasons = {CancelReason::kCondition};
  } else if (refused.code == items::FailureCode::kCanceled) {
    for (const items::CancellationReason& reason : refused.reasons) {
      response.reasons.push_back(reason.code == items::ReasonCode::kNone ? CancelReason::kNone
                                 : reason.code == items::ReasonCode::kConditionFailed
                                     ? CancelReason::kCondition
                                     : CancelReason::kInvalid);
      response.text =
          response.reasons.back() == CancelReason::kInvalid ? reason.message : response.text;
    }
    if (auto& guard = refused.reasons.front().item) {
      response.records.push_back(std::move(*guard));
    }
  } else {
    response.status = refused.code == items::FailureCode::kStorage ? StoreStatus::kUnknown
                                                                   : StoreStatus::kRejected;
  }
  return response;
}

template <typename T, typename Fill>
StoreResponse Translate(items::Outcome<T>&& given, const Fill& fill) {
  if (auto* refused = std::get_if<items::Failure>(&given)) {
    return TranslateRefusal(std::move(*refused));
  }
  StoreResponse response;
  fill(std::get<T>(given), response);
  return response;
}

}  // namespace

EmbeddedStore::EmbeddedStore(items::Store& items, Environment& env, const std::string& prefix,
                             CommitExecutor executor)
    : items_(items), env_(env), protocol_(items, {}), executor_(std::move(executor)) {
  for (std::size_t i = 0; i < kTables.size(); ++i) {
    tables_[i] = TableName(prefix, kTables[i]);
  }
}

Task<StoreResponse> EmbeddedStore::Send(const StoreRequest& request) {
  const Promise<StoreResponse> response;
  if (const auto* key = std::get_if<Key>(&request)) {
    response.Keep(Find(*key));
  } else if (const auto* batch = std::get_if<BatchRead>(&request)) {
    std::vector<StoreResponse> reads;
    for (const std::string& id : batch->ids) {
      reads.push_back(Find(Key{batch->table, id}));
    }
    response.Keep(MergeReads(*batch, std::move(reads)));
  } else if (const auto* query = std::get_if<PageQuery>(&request)) {
    // Pages are read at the end of the turn, so that a scan does not block other requests.
    queries_.emplace_back(response, *query);
  } else {
    open_batch_.responses.emplace_back(response, ApplyWrites(request));
    MaybeStartCommit(kEarlyCommitWrites);
  }
  return response.Wait();
}

Task<DynamoResponse> EmbeddedStore::Call(DynamoRequest request) {
  WaitForCommit();
  dynamodb::ApiRequest call;
  call.operation = std::move(request.operation);
  call.body = std::move(request.body);
  dynamodb::ApiResponse reply = protocol_.Handle(call, env_.Now());
  floors_.clear();
  Status committed = Commit();
  // A new index is filled at once, because no service runs while the tables are set up.
  for (bool more = call.operation == "UpdateTable"; more && committed.ok(); committed = Commit()) {
    more = items_.RunMaintenance(env_.Now(), 100 * kMaintenanceSteps);
  }
  if (!committed.ok()) {
    co_return DynamoResponse{DynamoResponse::kNoResponse, committed.error().message};
  }
  co_return DynamoResponse{reply.status, std::move(reply.body)};
}

void EmbeddedStore::EndTurn() {
  MaybeStartCommit(kBackgroundCommitWrites);
  const bool maintenance_due = env_.MonotonicNow() >= maintenance_at_;
  if (maintenance_due) {
    WaitForCommit();
  }
  if (!commit_.valid() && Commit().ok() && maintenance_due) {
    RunMaintenance();
  }
  Responses responses = std::exchange(completed_, {});
  for (const auto& [promise, query] : std::exchange(queries_, {})) {
    responses.emplace_back(promise, Find(query));
  }
  for (auto& [promise, response] : responses) {
    promise.Keep(std::move(response));
  }
}

void EmbeddedStore::MaybeStartCommit(std::size_t writes_min) {
  if (commit_.valid() && commit_.wait_for(Duration(0)) != std::future_status::timeout) {
    WaitForCommit();
  }
  if (executor_ && !commit_.valid() && open_batch_.responses.size() >= writes_min &&
      items_.has_changes()) {
    HF_CHECK(committing_batch_.responses.empty(),
             "the previous background commit has been completed");
    std::swap(committing_batch_, open_batch_);
    commit_ = executor_(items_.BeginCommit());
  }
}

void EmbeddedStore::WaitForCommit() {
  if (commit_.valid()) {
    const Status written = commit_.get();
    items_.EndCommit(written);
    commit_failed_ = !written.ok();
    CompleteBatch(committing_batch_, written);
    if (!written.ok()) {
      CompleteBatch(open_batch_, written);
    }
  }
}

Status EmbeddedStore::Commit() {
  HF_CHECK(!commit_.valid(), "only one commit runs at a time");
  const bool changes = items_.has_changes();
  Status committed = items_.Commit();
  commit_failed_ = changes ? !committed.ok() : commit_failed_;
  CompleteBatch(open_batch_, committed);
  return committed;
}

// Queues the responses of a finished commit. Refused writes wait and fail with the others, because
// their conditions saw the uncommitted writes before them.
void EmbeddedStore::CompleteBatch(Batch& batch, const Status& committed) {
  static log::Throttle failure_log;
  if (!committed.ok() && failure_log.Allow()) {
    log::Error("writes may be lost count={} error={}", batch.responses.size(),
               Quoted(committed.error().message));
  }
  for (auto& [promise, response] : batch.responses) {
    completed_.emplace_back(std::move(promise),
                            committed.ok() ? std::move(response)
                                           : StoreResponse{.status = StoreStatus::kUnknown,
                                                           .text = committed.error().message});
  }
  batch.responses.clear();
  batch.due_min = kNeverDue;
}

void EmbeddedStore::RunMaintenance() {
  const bool more = items_.RunMaintenance(env_.Now(), kMaintenanceSteps);
  maintenance_at_ = env_.MonotonicNow() + (Commit().ok() && more ? Millis(50) : Seconds(10));
}

items::Action EmbeddedStore::ToAction(const Write& write) {
  if (const std::string& lane = GetText(write.set, kLane); !lane.empty()) {
    std::int64_t& floor = floors_[{write.key.table, lane}];
    // This is 0 if the write keeps the record's due time.
    const std::int64_t due = GetNumber(write.set, kDue);
    floor = std::min(floor, due);
    open_batch_.due_min = std::min(open_batch_.due_min, due);
  }
  const std::string& table = GetTableName(write.key.table);
  if (write.erase) {
    return items::Delete{table, WithKey(write.key), CombineConditions(write.conditions)};
  }
  if (write.replace) {
    return items::Put{table, WithKey(write.key, write.set), CombineConditions(write.conditions),
                      write.is_new};
  }
  expression::Update update;
  update.set.reserve(write.set.size());
  update.add.reserve(write.add.size());
  update.remove.reserve(write.remove.size());
  for (const auto& [name, value] : write.set) {
    update.set.push_back({PathTo(name), {value}});
  }
  for (const auto& [name, value] : write.add) {
    update.add.push_back({PathTo(name), value});
  }
  for (const char* name : write.remove) {
    update.remove.push_back(PathTo(name));
  }
  return items::Update{table, WithKey(write.key), std::move(update),
                       CombineConditions(write.conditions)};
}

StoreResponse EmbeddedStore::ApplyWrites(const StoreRequest& request) {
  if (const auto* write = std::get_if<Write>(&request)) {
    return Translate(items_.Write(ToAction(*write), env_.Now()),
                     [](const items::WriteResult& written, StoreResponse& response) {
                       AddCapacity(written.consumed, response);
                     });
  }
  const auto& writes = std::get<Transaction>(request);
  items::Transaction transaction;
  transaction.actions.reserve(writes.size());
  for (const Write& write : writes) {
    transaction.actions.push_back(ToAction(write));
  }
  return Translate(items_.Transact(transaction, env_.Now()),
                   [](const items::TransactionResult& done, StoreResponse& response) {
                     response.capacity.reserve(2 * done.consumed.size());
                     for (const items::ConsumedCapacity& consumed : done.consumed) {
                       AddCapacity(consumed, response);
                     }
                   });
}

StoreResponse EmbeddedStore::Find(const Key& key) const {
  return Translate(items_.Read().Find(items::Get{GetTableName(key.table), WithKey(key), true}),
                   [](items::GetResult& found, StoreResponse& response) {
                     AddCapacity(found.consumed, response);
                     if (found.item.has_value()) {
                       response.records.push_back(std::move(*found.item));
                     }
                   });
}

StoreResponse EmbeddedStore::Find(const PageQuery& query) {
  return Translate(FindPage(query), [](items::Page& page, StoreResponse& response) {
    AddCapacity(page.consumed, response);
    response.records = std::move(page.items);
    response.next = std::move(page.last).value_or(Record());
  });
}

items::Outcome<items::Page> EmbeddedStore::FindPage(const PageQuery& query) {
  const std::string& table = GetTableName(query.table);
  const auto after = query.after.empty() ? std::nullopt : std::optional(query.after);
  const auto limit = static_cast<std::uint32_t>(query.limit);
  if (query.partition.empty()) {
    return items_.Read().Find(
        items::Scan{.table = table, .start_after = after, .limit = limit, .consistent = true});
  }
  expression::And range{{ToExpression(
      {PartitionKeyName(query.index), Condition::Op::kEqual, values::String(query.partition)})}};
  std::int64_t until = kNeverDue;
  std::int64_t* floor = nullptr;
  if (query.from.has_value()) {
    HF_CHECK(query.until.has_value() && query.index != Index::kOpen, "a range has both ends");
    range.children.push_back(
        {expression::Between{{PathTo(SortKeyName(query.index))}, {*query.from}, {*query.until}}});
  } else if (query.index == Index::kOpen) {
    const auto* latest = query.until.has_value() ? query.until->As<values::Decimal>() : nullptr;
    const bool valid = latest == nullptr || latest->ToInteger(until);
    HF_CHECK(valid, "a due time is an integer");
    floor =
        after.has_value() || commit_failed_ ? nullptr : &floors_[{query.table, query.partition}];
    const std::int64_t from = std::min(floor == nullptr ? 0 : *floor, until);
    range.children.push_back(
        {expression::Between{{PathTo(kDue)}, {values::Number(from)}, {values::Number(until)}}});
  }
  auto found = items_.Read().Find(items::Query{.table = table,
                                               .index = NameOf(query.index),
                                               .key_condition = {std::move(range)},
                                               .start_after = after,
                                               .limit = limit,
                                               .backward = query.backward,
                                               .consistent = query.index == Index::kNone});
  if (const auto* page = std::get_if<items::Page>(&found); page != nullptr && floor != nullptr) {
    const std::int64_t first = page->items.empty() ? until : GetNumber(page->items.front(), kDue);
    *floor = std::max(*floor, std::min({first, open_batch_.due_min, committing_batch_.due_min}));
  }
  return found;
}

}  // namespace holdfast::orders
