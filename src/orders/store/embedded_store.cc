#include "orders/store/embedded_store.h"

#include <limits>

#include "common/base/log.h"
#include "common/base/log_throttle.h"
#include "orders/core/records.h"

namespace holdfast::orders {
namespace {

constexpr std::int64_t kNeverDue = std::numeric_limits<std::int64_t>::max();
constexpr int kChoresAtOnce = 100;
// Within a turn, so that disk and loop do not wait for each other in turns.
constexpr std::size_t kWritesWorthASync = 24;
// At its end. For fewer, waking a thread takes longer than it saves.
constexpr std::size_t kWritesWorthAThread = 4;

expression::Path PathTo(std::string name) {
  return {std::move(name), {}};
}

expression::Condition TermOf(const Need& need) {
  if (need.is == Need::Is::kAbsent) {
    return {expression::Exists{PathTo(need.name), false}};
  }
  const auto how = need.is == Need::Is::kEqual ? expression::Comparison::kEqual
                                               : expression::Comparison::kGreaterOrEqual;
  return {expression::Compare{how, {PathTo(need.name)}, {need.value}}};
}

std::optional<expression::Condition> AllOf(const std::vector<Need>& needs) {
  if (needs.empty()) {
    return std::nullopt;
  }
  expression::And all;
  all.children.reserve(needs.size());
  for (const Need& need : needs) {
    all.children.push_back(TermOf(need));
  }
  return expression::Condition{std::move(all)};
}

void Charge(const items::ConsumedCapacity& consumed, Answer& answer) {
  const Table table =
      *Named<Table>(std::string_view(consumed.table).substr(consumed.table.rfind('-') + 1));
  const auto add = [&](Index index, items::HalfUnits halves) {
    if (halves > 0) {
      answer.capacity.push_back({table, index, consumed.writes, static_cast<double>(halves) / 2});
    }
  };
  add(Index::kNone, consumed.table_units);
  for (const auto& [index, halves] : consumed.global_index_units) {
    add(Named<Index>(index).value_or(Index::kNone), halves);
  }
}

Answer OfRefusal(items::Failure&& refused) {
  Answer answer{.verdict = Verdict::kRefused, .text = std::move(refused.message)};
  if (refused.code == items::FailureCode::kConditionFailed) {
    answer.reasons = {Reason::kCondition};
  } else if (refused.code == items::FailureCode::kCanceled) {
    for (const items::CancellationReason& reason : refused.reasons) {
      answer.reasons.push_back(reason.code == items::ReasonCode::kNone ? Reason::kNone
                               : reason.code == items::ReasonCode::kConditionFailed
                                   ? Reason::kCondition
                                   : Reason::kInvalid);
      answer.text = answer.reasons.back() == Reason::kInvalid ? reason.message : answer.text;
    }
    if (auto& guard = refused.reasons.front().item) {
      answer.records.push_back(std::move(*guard));
    }
  } else {
    answer.verdict =
        refused.code == items::FailureCode::kStorage ? Verdict::kUnknown : Verdict::kRejected;
  }
  return answer;
}

template <typename T, typename Fill>
Answer Translated(items::Outcome<T>&& given, const Fill& fill) {
  if (auto* refused = std::get_if<items::Failure>(&given)) {
    return OfRefusal(std::move(*refused));
  }
  Answer answer;
  fill(std::get<T>(given), answer);
  return answer;
}

}  // namespace

EmbeddedStore::EmbeddedStore(items::Store& items, World& world, const std::string& prefix,
                             Elsewhere elsewhere)
    : items_(items), world_(world), protocol_(items, {}), elsewhere_(std::move(elsewhere)) {
  for (std::size_t i = 0; i < kTables.size(); ++i) {
    tables_[i] = TableName(prefix, kTables[i]);
  }
}

Task<Answer> EmbeddedStore::Ask(const Question& question) {
  const Promise<Answer> answer;
  if (const auto* key = std::get_if<Key>(&question)) {
    answer.Keep(Find(*key));
  } else if (const auto* select = std::get_if<Select>(&question)) {
    selects_.emplace_back(answer, *select);  // a page for each turn, so that a scan stops nobody
  } else {
    decided_.answers.emplace_back(answer, Decide(question));
    KeepDiskBusy(kWritesWorthASync);
  }
  return answer.Wait();
}

Task<WireReply> EmbeddedStore::Call(WireRequest request) {
  AwaitWriting();
  dynamodb::ApiRequest call;
  call.operation = std::move(request.operation);
  call.body = std::move(request.body);
  dynamodb::ApiResponse reply = protocol_.Handle(call, world_.Now());
  floors_.clear();
  if (const Status committed = Commit(); !committed.ok()) {
    co_return WireReply{WireReply::kSilence, committed.error().message};
  }
  co_return WireReply{reply.status, std::move(reply.body)};
}

void EmbeddedStore::EndTurn() {
  KeepDiskBusy(kWritesWorthAThread);
  const bool chores = world_.Ticks() >= chores_at_;
  if (chores) {
    AwaitWriting();
  }
  if (!writing_.valid() && Commit().ok() && chores) {
    DoChores();
  }
  Answers answers = std::exchange(answered_, {});
  for (const auto& [promise, select] : std::exchange(selects_, {})) {
    answers.emplace_back(promise, Find(select));
  }
  for (auto& [promise, answer] : answers) {
    promise.Keep(std::move(answer));
  }
}

void EmbeddedStore::KeepDiskBusy(std::size_t writes_min) {
  if (writing_.valid() && writing_.wait_for(Duration(0)) != std::future_status::timeout) {
    AwaitWriting();
  }
  if (elsewhere_ && !writing_.valid() && decided_.answers.size() >= writes_min &&
      items_.has_changes()) {
    std::swap(sealed_, decided_);
    writing_ = elsewhere_(items_.BeginCommit());
  }
}

void EmbeddedStore::AwaitWriting() {
  if (writing_.valid()) {
    const Status written = writing_.get();
    items_.EndCommit(written);
    shaken_ = !written.ok();
    Settle(sealed_, written);
    if (!written.ok()) {
      Settle(decided_, written);
    }
  }
}

Status EmbeddedStore::Commit() {
  const bool changes = items_.has_changes();
  Status committed = items_.Commit();
  shaken_ = changes ? !committed.ok() : shaken_;
  Settle(decided_, committed);
  return committed;
}

// Refusals wait and fail with the others: they have seen the writes before them.
void EmbeddedStore::Settle(Batch& batch, const Status& committed) {
  static log::Throttle failure_log;
  if (!committed.ok() && failure_log.Allow()) {
    log::Error("writes may be lost count={} error={}", batch.answers.size(),
               Quoted(committed.error().message));
  }
  for (auto& [promise, answer] : batch.answers) {
    answered_.emplace_back(
        std::move(promise),
        committed.ok() ? std::move(answer)
                       : Answer{.verdict = Verdict::kUnknown, .text = committed.error().message});
  }
  batch.answers.clear();
  batch.due_min = kNeverDue;
}

void EmbeddedStore::DoChores() {
  const bool more = items_.RunMaintenance(world_.Now(), kChoresAtOnce);
  chores_at_ = world_.Ticks() + (Commit().ok() && more ? Millis(50) : Seconds(10));
}

items::Action EmbeddedStore::ActionOf(const Write& write) {
  if (const std::string& lane = TextOf(write.set, kLane); !lane.empty()) {
    std::int64_t& floor = floors_[{write.key.table, lane}];
    const std::int64_t due = NumberOf(write.set, kDue);  // 0, if it keeps the time that it has
    floor = std::min(floor, due);
    decided_.due_min = std::min(decided_.due_min, due);
  }
  const std::string& table = NameOfTable(write.key.table);
  if (write.whole) {
    return items::Put{table, WithKey(write.key, write.set), AllOf(write.needs), write.is_new};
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
  return items::Update{table, WithKey(write.key), std::move(update), AllOf(write.needs)};
}

Answer EmbeddedStore::Decide(const Question& question) {
  if (const auto* write = std::get_if<Write>(&question)) {
    return Translated(items_.Write(ActionOf(*write)),
                      [](const items::WriteResult& written, Answer& answer) {
                        Charge(written.consumed, answer);
                      });
  }
  const auto& writes = std::get<Transaction>(question);
  items::Transaction transaction;
  transaction.actions.reserve(writes.size());
  for (const Write& write : writes) {
    transaction.actions.push_back(ActionOf(write));
  }
  return Translated(items_.Transact(transaction, world_.Now()),
                    [](const items::TransactionResult& done, Answer& answer) {
                      answer.capacity.reserve(2 * done.consumed.size());
                      for (const items::ConsumedCapacity& consumed : done.consumed) {
                        Charge(consumed, answer);
                      }
                    });
}

Answer EmbeddedStore::Find(const Key& key) const {
  return Translated(items_.Read().Find(items::Get{NameOfTable(key.table), WithKey(key), true}),
                    [](items::GetResult& found, Answer& answer) {
                      Charge(found.consumed, answer);
                      if (found.item.has_value()) {
                        answer.records.push_back(std::move(*found.item));
                      }
                    });
}

Answer EmbeddedStore::Find(const Select& select) {
  return Translated(FindPage(select), [](items::Page& page, Answer& answer) {
    Charge(page.consumed, answer);
    answer.records = std::move(page.items);
    answer.next = std::move(page.last).value_or(Record());
  });
}

items::Outcome<items::Page> EmbeddedStore::FindPage(const Select& select) {
  const std::string& table = NameOfTable(select.table);
  const auto after = select.after.empty() ? std::nullopt : std::optional(select.after);
  const auto limit = static_cast<std::uint32_t>(select.limit);
  if (select.partition.empty()) {
    return items_.Read().Find(
        items::Scan{.table = table, .start_after = after, .limit = limit, .consistent = true});
  }
  expression::And range{
      {TermOf({PartitionOf(select.index), Need::Is::kEqual, values::String(select.partition)})}};
  const std::int64_t until = select.until.value_or(kNeverDue);
  std::int64_t* floor = nullptr;
  if (select.index == Index::kOpen) {
    floor = after.has_value() || shaken_ ? nullptr : &floors_[{select.table, select.partition}];
    const std::int64_t from = std::min(floor == nullptr ? 0 : *floor, until);
    range.children.push_back(
        {expression::Between{{PathTo(kDue)}, {values::Number(from)}, {values::Number(until)}}});
  }
  auto found = items_.Read().Find(items::Query{.table = table,
                                               .index = NameOf(select.index),
                                               .key_condition = {std::move(range)},
                                               .start_after = after,
                                               .limit = limit,
                                               .backward = select.backward,
                                               .consistent = select.index == Index::kNone});
  if (const auto* page = std::get_if<items::Page>(&found); page != nullptr && floor != nullptr) {
    const std::int64_t first = page->items.empty() ? until : NumberOf(page->items.front(), kDue);
    *floor = std::max(*floor, std::min({first, decided_.due_min, sealed_.due_min}));
  }
  return found;
}

}  // namespace holdfast::orders
