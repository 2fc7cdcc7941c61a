#include "orders/core/operation_runner.h"

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/log.h"
#include "common/base/planted.h"
#include "orders/core/audit_log.h"
#include "orders/core/json.h"
#include "orders/core/planner.h"

namespace holdfast::orders {
namespace {

Operation NewOperation(Shop& shop, const Wish& wish) {
  std::string request = ToJson(wish.request);
  std::string fingerprint = ToHex(Hash128(request));
  return {.id = fmt::format("{}{:016x}", HashOfKey(wish.principal, wish.key), shop.world.Draw()),
          .kind = wish.request.kind,
          .principal = wish.principal,
          .key = wish.key,
          .fingerprint = std::move(fingerprint),
          .request = std::move(request),
          .traceparent = wish.traceparent,
          .begun = shop.Now()};
}

// O2. The record that the key has afterwards: this one, or one that was there.
Task<Result<Operation>> BeginOperation(Errand& errand, const Operation& fresh) {
  const Question put = BeginWrite(fresh);
  const Heard heard = co_await errand.Send(Cause::kBegin, put);
  if (heard.done()) {
    co_return fresh;
  }
  if (heard.conclusion != Conclusion::kGuardFailed) {
    co_return heard.error();
  }
  const Key key = OperationKey(fresh.id);
  co_return co_await ReadOperation(errand, Cause::kBegin, key.id);
}

// O3.
Transaction CommitOf(const Operation& committed, const Effect& effect) {
  Transaction writes;
  writes.reserve(effect.entry.changes.size() + 4);
  writes.push_back(EndWrite(committed));
  AddStockWrites(effect.entry, effect.shards_as_read, Role::kHome, writes);
  if (effect.entry.order.has_value()) {
    writes.emplace_back(OrderWrite(effect.entry, committed.entry, Role::kHome)).is_new =
        effect.entry.seq() == 1;
  }
  writes.emplace_back(LedgerWrite(effect.entry, committed.entry)).is_new = true;
  writes.emplace_back(EventWrite(effect.entry, committed.entry, Role::kHome)).is_new = true;
  return writes;
}

// Only for Bug::kStockBackAfterTimeout.
Transaction UndoOfStock(Entry entry) {
  for (Change& change : entry.changes) {
    change.by.Add(Counts(change.by), -2);
  }
  Transaction writes;
  AddStockWrites(entry, kShardsMax, Role::kHome, writes);
  return writes;
}

Task<> FileReport(Shop& shop, const std::string& id, AuditRow row) {
  // What goes wrong with it is in the log, as is what it would have said.
  [[maybe_unused]] const Status written = co_await WriteAudit(shop, id, std::move(row));
  co_return Done();
}

// Somebody's try to bring a pending operation to its end. The operation changes here only when the
// store has said that its record did.
class Work {
 public:
  Work(Errand& errand, Operation operation, const std::string& by)
      : errand_(errand), shop_(errand.shop()), operation_(std::move(operation)), by_(by) {}

  Task<> Pursue(const Request& request);
  Task<> Fail(const Failure& failure);
  Task<> Stumble(const Error& error);
  // `taken_over`: from somebody who did not finish.
  Operation Finish(bool taken_over);

 private:
  // True: another plan is called for.
  Task<bool> Commit(const Effect& effect);
  Task<bool> Gather(const Gathering& gather);
  Task<> Learn(const Heard& heard, Operation&& if_done);
  Operation EndedAs(State state) const;

  Errand& errand_;
  Shop& shop_;
  Operation operation_;
  const std::string& by_;
  std::string obstacle_;
  bool ended_here_ = false;
};

Task<> Work::Pursue(const Request& request) {
  bool again = true;
  for (int plans = 0; again; ++plans) {
    const Plan plan = co_await MakePlan(errand_, operation_, request, plans == 0);
    again = false;
    if (const auto* effect = std::get_if<Effect>(&plan)) {
      again = co_await Commit(*effect);
    } else if (const auto* first = std::get_if<GatherFirst>(&plan)) {
      again = true;
      for (auto next = first->begin(); again && next != first->end(); ++next) {
        again = co_await Gather(*next);
      }
    } else if (const auto* failure = std::get_if<Failure>(&plan)) {
      co_await Fail(*failure);
    } else {
      co_await Stumble(std::get<Error>(plan));
    }
    if (again && plans > 0) {  // only a wrong guess is mended at once
      again = co_await errand_.BackOff(Conclusion::kConflict, plans);
    }
  }
  co_return Done();
}

Task<bool> Work::Commit(const Effect& effect) {
  Operation committed = EndedAs(State::kCommitted);
  committed.entry = ToJson(effect.entry);
  const Question transaction = CommitOf(committed, effect);
  const Heard heard = co_await errand_.Send(Cause::kCommit, transaction);
  if (Planted(Bug::kStockBackAfterTimeout) && heard.conclusion == Conclusion::kUnknown) {
    const Question undo = UndoOfStock(effect.entry);
    co_await errand_.Send(Cause::kCommit, undo);
  }
  if (heard.conclusion == Conclusion::kDataFailed) {
    if (Planted(Bug::kRefusedCopyFails)) {
      operation_.state = State::kFailed;
    }
    co_return !operation_.has_ended();
  }
  shop_.meter.guard_replays += heard.conclusion == Conclusion::kGuardFailed ? 1 : 0;
  co_await Learn(heard, std::move(committed));
  co_return false;
}

// O6.
Task<> Work::Fail(const Failure& failure) {
  Operation failed = EndedAs(State::kFailed);
  failed.failure = ToJson(failure);
  const Question write = EndWrite(failed);
  const Heard heard = co_await errand_.Send(Cause::kFail, write);
  co_return co_await Learn(heard, std::move(failed));
}

// O5, of a write that would end the operation.
Task<> Work::Learn(const Heard& heard, Operation&& if_done) {
  if (heard.done()) {
    operation_ = std::move(if_done);
    ended_here_ = true;
    co_return Done();
  }
  Result<Operation> stored = heard.error();
  if (heard.conclusion == Conclusion::kGuardFailed) {
    if (!heard.answer.records.empty()) {
      stored = OperationOf(heard.answer.records.front());
    }
    if (!stored.ok() || stored->id != operation_.id) {
      stored = co_await ReadOperation(errand_, Cause::kLookup, operation_.id);
    }
  }
  if (!stored.ok()) {
    co_return co_await Stumble(stored.error());
  }
  ended_here_ = stored->ended == if_done.ended && stored->ended_by == by_;  // by an earlier copy
  operation_ = std::move(*stored);
  co_return Done();
}

Task<bool> Work::Gather(const Gathering& gather) {
  const Operation fresh = NewOperation(
      shop_, {.key = gather.key, .request = gather.request, .traceparent = operation_.traceparent});
  Result<Operation> begun = co_await BeginOperation(errand_, fresh);
  if (!begun.ok()) {
    co_await Stumble(begun.error());
    co_return false;
  }
  if (begun->has_ended()) {
    co_return true;
  }
  Work work(errand_, std::move(*begun), by_);
  co_await work.Pursue(gather.request);
  co_return work.Finish(false).has_ended();
}

// It stays PENDING. What time will not mend goes to the list for people.
Task<> Work::Stumble(const Error& error) {
  obstacle_ = error.message;
  const bool ours = error.code == ErrorCode::kInternal || error.code == ErrorCode::kCorrupt;
  if (ours && operation_.attention.empty()) {
    log::Error("an operation needs people operation={} why={} traceparent={}", operation_.id,
               Quoted(obstacle_), operation_.traceparent);
    const Question write = LaneWrite(OperationKey(operation_.id), kAside, obstacle_);
    const Heard heard = co_await errand_.Send(Cause::kAudit, write);
    operation_.attention = heard.done() ? obstacle_ : "";
  }
  co_return Done();
}

Operation Work::EndedAs(State state) const {
  Operation ended = operation_;
  ended.state = state;
  ended.ended = std::max(shop_.Now(), ended.begun);
  ended.ended_by = by_;
  ended.attention.clear();
  return ended;
}

Operation Work::Finish(bool taken_over) {
  const bool troubled = taken_over || errand_.met_silence();
  if (ended_here_) {
    ++shop_.meter.ended[{operation_.kind, operation_.state}];
    if (troubled) {
      shop_.meter.recovery.Record(std::max(shop_.Now() - operation_.begun, Duration(0)));
    }
  }
  if (troubled || !operation_.has_ended()) {
    shop_.tasks.Add(FileReport(shop_, operation_.id,
                               {.by = by_,
                                .why = obstacle_,
                                .state = ShownState(shop_, operation_),
                                .attempts = errand_.attempts()}));
  }
  return std::move(operation_);
}

// The record to go on with. kInvalidArgument or kNotFound with a field: the request is wrong.
Task<Result<Operation>> Admit(Errand& errand, const Operation& fresh, const Request& request) {
  const Status checked = co_await CheckAgainstStore(errand, request);
  if (checked.ok()) {
    co_return co_await BeginOperation(errand, fresh);
  }
  // What was taken once has the same answer for ever, whatever became of its items.
  const Key key = OperationKey(fresh.id);
  Result<Operation> earlier = co_await ReadOperation(errand, Cause::kBegin, key.id);
  if (!earlier.ok() && earlier.error().code == ErrorCode::kNotFound) {
    co_return checked.error();
  }
  co_return earlier;
}

// O1, O7. Nothing: the record that another request has put is to be taken over.
std::optional<Outcome> AnswerToRepeat(Shop& shop, const Operation& fresh, const Operation& stored) {
  if (stored.fingerprint != fresh.fingerprint) {
    ++shop.meter.key_mismatches;
    return Outcome{Outcome::Is::kMismatch, stored};
  }
  if (stored.has_ended()) {
    ++shop.meter.record_replays;
    return Outcome{Outcome::Is::kEnded, stored, true};
  }
  if (ShownState(shop, stored) == State::kPending) {
    return Outcome{Outcome::Is::kRunning, stored};
  }
  return std::nullopt;
}

}  // namespace

Task<Outcome> Submit(Shop& shop, const Wish& wish, const std::string& by) {
  const Operation fresh = NewOperation(shop, wish);
  Errand errand(shop);
  errand.IsAbout(fresh.id, wish.traceparent);
  Result<Operation> stored = co_await Admit(errand, fresh, wish.request);
  if (!stored.ok()) {
    const bool invalid = !stored.error().field.empty();
    co_return Outcome{.is = invalid ? Outcome::Is::kInvalid : Outcome::Is::kUnsure,
                      .error = stored.error()};
  }
  const bool repeated = stored->id != fresh.id;
  if (repeated) {
    if (std::optional<Outcome> outcome = AnswerToRepeat(shop, fresh, *stored)) {
      co_return std::move(*outcome);
    }
    errand.IsAbout(stored->id, wish.traceparent);
  }
  Work work(errand, std::move(*stored), by);
  co_await work.Pursue(wish.request);
  Operation operation = work.Finish(repeated);
  if (Planted(Bug::kNewKeyAtRetry) && !operation.has_ended()) {
    Wish anew = wish;
    anew.key += "+";
    co_return co_await Submit(shop, anew, by);
  }
  const Outcome::Is is = operation.has_ended() ? Outcome::Is::kEnded : Outcome::Is::kOpen;
  co_return Outcome{is, std::move(operation)};
}

Task<Operation> GoOn(Shop& shop, const Operation& operation, const std::string& by) {
  Errand errand(shop);
  errand.IsAbout(operation.id, operation.traceparent);
  Work work(errand, operation, by);
  const Result<Request> request = FromJson<Request>(operation.request);
  if (request.ok() && ToHex(Hash128(operation.request)) == operation.fingerprint) {
    co_await work.Pursue(*request);
  } else {
    const Error damage{
        ErrorCode::kCorrupt, "the stored request is not the one that was put", {}, {}};
    co_await work.Stumble(damage);
  }
  co_return work.Finish(true);
}

Task<Operation> GiveUp(Shop& shop, const Operation& operation, const Failure& failure,
                       const std::string& by) {
  Errand errand(shop);
  errand.IsAbout(operation.id, operation.traceparent);
  Work work(errand, operation, by);
  co_await work.Fail(failure);
  co_return work.Finish(true);
}

Task<Result<Operation>> ReadOperation(Errand& errand, Cause cause, const std::string& id_or_hash) {
  const Result<Record> record = co_await errand.Read(cause, OperationKey(id_or_hash));
  if (!record.ok()) {
    co_return record.error();
  }
  if (record->empty() || (IsId(id_or_hash) && TextOf(*record, "id") != id_or_hash)) {
    co_return NotFoundError("there is no such operation");
  }
  co_return OperationOf(*record);
}

State ShownState(const Shop& shop, const Operation& operation) {
  const bool old = shop.Now() - operation.begun >= shop.settings.reconcile_after;
  return !operation.has_ended() && old ? State::kReconciling : operation.state;
}

}  // namespace holdfast::orders
