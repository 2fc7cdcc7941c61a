#include "orders/core/errand.h"

#include <span>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/log.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

constexpr int kCopiesMax = 40;
constexpr std::size_t kAttemptsKept = 16;

std::span<const Write> WritesOf(const Question& question) {
  if (const auto* transaction = std::get_if<Transaction>(&question)) {
    return *transaction;
  }
  const auto* write = std::get_if<Write>(&question);
  return {write, write == nullptr ? 0U : 1U};
}

std::string KeyText(const Key& key) {
  return fmt::format("{}/{}", NameOf(key.table), key.id);
}

std::string ConditionText(const Write& write) {
  std::string text;
  for (const Need& need : write.needs) {
    text += (text.empty() ? "" : " and ") + std::string(need.name);
    if (need.is == Need::Is::kAbsent) {
      text += " absent";
    } else {
      const auto* number = need.value.As<values::Decimal>();
      text += need.is == Need::Is::kEqual ? " = " : " >= ";
      text += number != nullptr ? number->ToString() : std::get<std::string>(need.value.data);
    }
  }
  return text;
}

// The record that the answer is about: the first that has a reason, else the guard.
void Locate(const Question& question, const Answer& answer, Attempt& attempt) {
  if (const auto* key = std::get_if<Key>(&question)) {
    attempt.key = KeyText(*key);
  } else if (const auto* select = std::get_if<Select>(&question)) {
    attempt.key = NameOf(select->table);
  } else {
    const std::span<const Write> writes = WritesOf(question);
    std::size_t at = 0;
    while (at < answer.reasons.size() && answer.reasons[at] == Reason::kNone) {
      ++at;
    }
    const Write& write = writes[at < writes.size() ? at : 0];
    attempt.key = KeyText(write.key);
    attempt.condition = ConditionText(write);
  }
}

// A store that is away would fill the log with the same line.
log::Level LevelOf(Conclusion conclusion, int copy) {
  if (conclusion == Conclusion::kRejected) {
    return log::Level::kError;
  }
  const bool now_and_then = (copy & (copy - 1)) == 0;
  return conclusion >= Conclusion::kInProgress && now_and_then ? log::Level::kWarning
                                                               : log::Level::kDebug;
}

}  // namespace

Error Heard::error() const {
  if (conclusion == Conclusion::kRejected) {
    return InternalError("the store rejects the request: " + answer.text);
  }
  return UnavailableError(fmt::format("the store gave no clear answer in time ({}): {}",
                                      NameOf(conclusion), answer.text));
}

void Errand::IsAbout(const std::string& operation, const std::string& traceparent) {
  operation_ = operation;
  traceparent_ = traceparent.empty() ? "-" : traceparent;
}

Task<Heard> Errand::Send(Cause cause, const Question& question) {
  const std::set<std::string> queued = shop_.queues.NeededFor(question);
  Heard heard;
  bool again = true;
  for (int copy = 1; again; ++copy) {
    const Task<Answer> asked =
        queued.empty() ? shop_.store.Ask(question) : AskInTurn(question, queued);
    heard.answer = co_await asked;
    heard.conclusion = Conclude(heard.answer);
    Count(cause, question, heard);
    Note(cause, question, heard, copy);
    again = CallsForAnotherCopy(heard.conclusion);
    if (again) {
      again = co_await BackOff(heard.conclusion, copy);
    }
  }
  co_return heard;
}

Task<Answer> Errand::AskInTurn(const Question& question, const std::set<std::string>& items) {
  for (const std::string& item : items) {
    co_await shop_.queues.Enter(item);
  }
  Answer answer{.verdict = Verdict::kThrottled,
                .text = "not sent: patience ended in the queue of its item"};
  if (shop_.world.Ticks() < deadline_) {
    answer = co_await shop_.store.Ask(question);
  }
  for (const std::string& item : items) {
    shop_.queues.Leave(item);
  }
  co_return answer;
}

Task<bool> Errand::BackOff(Conclusion conclusion, int copies) {
  const Backoff backoff = BackoffAfter(conclusion, copies);
  const Duration pause = backoff.least + shop_.world.DrawUpTo(backoff.jitter);
  if (copies >= kCopiesMax || shop_.world.Ticks() + pause >= deadline_) {
    co_return false;
  }
  co_await shop_.world.Pause(pause);
  co_return true;
}

Task<Result<Record>> Errand::Read(Cause cause, Key key) {
  const Question question = std::move(key);
  Heard heard = co_await Send(cause, question);
  if (!heard.done()) {
    co_return heard.error();
  }
  heard.answer.records.resize(1);
  co_return std::move(heard.answer.records.front());
}

Task<Result<std::vector<Record>>> Errand::ReadAll(Cause cause, const std::vector<Key>& keys) {
  std::vector<Task<Result<Record>>> reads;
  for (const Key& key : keys) {
    reads.push_back(Read(cause, key));
  }
  std::vector<Result<Record>> results = co_await All(reads);
  std::vector<Record> records;
  for (Result<Record>& result : results) {
    if (!result.ok()) {
      co_return result.error();
    }
    records.push_back(std::move(*result));
  }
  co_return records;
}

void Errand::Count(Cause cause, const Question& question, const Heard& heard) {
  Meter& meter = shop_.meter;
  const Answer& answer = heard.answer;
  ++meter.answers[{cause, heard.conclusion}];
  meter.token_replays += answer.verdict == Verdict::kReplayed ? 1 : 0;
  meter.token_mismatches += answer.verdict == Verdict::kTokenMismatch ? 1 : 0;
  for (const Capacity& used : answer.capacity) {
    meter.capacity[{cause, used.table, used.index, used.writes}] += used.units;
  }
  const std::span<const Write> writes = WritesOf(question);
  for (std::size_t i = 0; i < std::min(writes.size(), answer.reasons.size()); ++i) {
    const Reason reason = answer.reasons[i];
    if (reason == Reason::kConflict || reason == Reason::kThrottled) {
      // Only shards are wanted by many; other keys would each be seen once.
      const Key& key = writes[i].key;
      (reason == Reason::kConflict ? meter.conflicts : meter.throttles)
          .Count(key.table == Table::kStock ? KeyText(key) : NameOf(key.table));
    }
  }
}

void Errand::Note(Cause cause, const Question& question, const Heard& heard, int copy) {
  const bool writes = !WritesOf(question).empty();
  // A replay is the trace of a copy that the transport made, and whose answer was lost.
  const bool replayed = heard.answer.verdict == Verdict::kReplayed;
  met_silence_ =
      met_silence_ || replayed || (writes && heard.conclusion >= Conclusion::kInProgress);
  const log::Level level = LevelOf(heard.conclusion, copy);
  if (heard.done() && !replayed && (!writes || (attempts_.empty() && !log::Enabled(level)))) {
    return;
  }
  Attempt attempt{.at = shop_.Now(),
                  .step = cause,
                  .attempt = copy,
                  .answer = heard.conclusion,
                  .text = replayed ? "a replay: the store knew the token" : heard.answer.text,
                  .request_id = heard.answer.request_id};
  Locate(question, heard.answer, attempt);
  if (log::Enabled(level)) {
    log::Write(level, fmt::format("the store answered operation={} step={} attempt={} answer={} "
                                  "key={} condition={} text={} request_id={} traceparent={}",
                                  operation_, NameOf(cause), copy, NameOf(heard.conclusion),
                                  Quoted(attempt.key), Quoted(attempt.condition),
                                  Quoted(attempt.text), Quoted(attempt.request_id), traceparent_));
  }
  if (attempts_.size() == kAttemptsKept) {
    attempts_.erase(attempts_.begin() + kAttemptsKept / 2);
  }
  attempts_.push_back(std::move(attempt));
}

Task<Result<Answer>> ReadPage(Shop& shop, Cause cause, const Select& select) {
  Errand errand(shop);
  const Question question = select;
  Heard heard = co_await errand.Send(cause, question);
  if (!heard.done()) {
    co_return heard.error();
  }
  co_return std::move(heard.answer);
}

}  // namespace holdfast::orders
