// The retry loop for store requests, and the log lines and audit entries that it produces.
#include "orders/core/retry_context.h"

#include <span>

#include <fmt/core.h>

#include "common/base/log.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kAttemptsKept = 16;

std::string FormatCondition(const Write& write) {
  std::string text;
  for (const Condition& condition : write.conditions) {
    text += (text.empty() ? "" : " and ") + std::string(condition.name);
    if (condition.op == Condition::Op::kAbsent) {
      text += " absent";
    } else if (condition.op == Condition::Op::kZero) {
      text += " = 0";
    } else {
      // A repair compares with whatever a damaged record holds, which may be of any type.
      const auto* number = condition.value.As<values::Decimal>();
      const auto* string = condition.value.As<std::string>();
      text += condition.op == Condition::Op::kEqual ? " = " : " >= ";
      text += number != nullptr   ? number->ToString()
              : string != nullptr ? *string
                                  : "(another type)";
    }
  }
  return text;
}

// Sets the key and the condition in `attempt` to those of the record that the response is about:
// the first write that was refused, or else the guard.
void DescribeTarget(const StoreRequest& request, const StoreResponse& response, Attempt& attempt) {
  if (const auto* key = std::get_if<Key>(&request)) {
    attempt.key = FormatKey(*key);
  } else if (const auto* batch = std::get_if<BatchRead>(&request)) {
    attempt.key = NameOf(batch->table);
  } else if (const auto* query = std::get_if<PageQuery>(&request)) {
    attempt.key = NameOf(query->table);
  } else {
    const std::span<const Write> writes = GetWrites(request);
    std::size_t at = 0;
    while (at < response.reasons.size() && response.reasons[at] == CancelReason::kNone) {
      ++at;
    }
    const Write& write = writes[at < writes.size() ? at : 0];
    attempt.key = FormatKey(write.key);
    attempt.condition = FormatCondition(write);
  }
}

// Unknown outcomes are warnings only at attempts 1, 2, 4, 8 and so on. Otherwise an unreachable
// store would flood the log.
log::Level ChooseLogLevel(StoreOutcome outcome, int number) {
  if (outcome == StoreOutcome::kRejected) {
    return log::Level::kError;
  }
  const bool power_of_two = (number & (number - 1)) == 0;
  return outcome >= StoreOutcome::kInProgress && power_of_two ? log::Level::kWarning
                                                              : log::Level::kDebug;
}

}  // namespace

void RetryContext::SetLogContext(const std::string& operation, const std::string& traceparent) {
  operation_ = operation;
  traceparent_ = traceparent.empty() ? "-" : traceparent;
}

Task<StoreResult> RetryContext::Send(Cause cause, const StoreRequest& request) {
  StoreResult result;
  bool again = true;
  for (int number = 1; again; ++number) {
    result.response = co_await store_.SendOnce(request, deadline_);
    result.outcome = ClassifyResponse(result.response);
    store_.CountAttempt(cause, request, result);
    RecordAttempt(cause, request, result, number);
    again = IsRetryable(result.outcome);
    if (again) {
      again = co_await BackOff(result.outcome, number);
    }
  }
  co_return result;
}

Task<StoreResult> RetryContext::SendAfter(Cause cause, const std::vector<Write>& first,
                                          const StoreRequest& request) {
  const std::vector<StoreRequest> writes(first.begin(), first.end());
  std::vector<Task<StoreResult>> sent;
  for (const StoreRequest& write : writes) {
    sent.push_back(Send(cause, write));
  }
  for (const Task<StoreResult>& write : sent) {
    StoreResult result = co_await write;
    if (!result.done()) {
      co_return result;
    }
  }
  co_return co_await Send(cause, request);
}

Task<bool> RetryContext::BackOff(StoreOutcome outcome, int attempts_made) {
  const Backoff backoff = BackoffAfter(outcome, attempts_made);
  const Duration pause = backoff.min + env_.RandomDuration(backoff.jitter);
  if (attempts_made >= attempts_max_ || env_.MonotonicNow() + pause >= deadline_) {
    co_return false;
  }
  co_await env_.Pause(pause);
  co_return true;
}

Task<Result<Record>> RetryContext::Read(Cause cause, Key key) {
  const StoreRequest request = std::move(key);
  StoreResult result = co_await Send(cause, request);
  if (!result.done()) {
    co_return result.error();
  }
  result.response.records.resize(1);
  co_return std::move(result.response.records.front());
}

Task<Result<std::vector<Record>>> RetryContext::ReadAll(Cause cause, const std::vector<Key>& keys) {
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

Task<Result<std::vector<Record>>> RetryContext::ReadBatch(Cause cause, BatchRead batch) {
  std::vector<Record> records;
  for (int number = 1;; ++number) {
    const StoreRequest request =
        batch.ids.size() == 1 ? StoreRequest(Key{batch.table, batch.ids.front()}) : batch;
    StoreResult result = co_await Send(cause, request);
    if (!result.done()) {
      co_return result.error();
    }
    std::move(result.response.records.begin(), result.response.records.end(),
              std::back_inserter(records));
    batch.ids = std::move(result.response.unread);
    if (batch.ids.empty()) {
      co_return records;
    }
    result.outcome = StoreOutcome::kThrottled;
    RecordAttempt(cause, request, result, number);
    const bool again = co_await BackOff(result.outcome, number);
    if (!again) {
      co_return UnavailableError("the store has throttled a part of the reads until the timeout");
    }
  }
}

void RetryContext::RecordAttempt(Cause cause, const StoreRequest& request,
                                 const StoreResult& result, int number) {
  const bool writes = !GetWrites(request).empty();
  // A replay shows that the transport sent an earlier copy whose response was lost.
  const bool replayed = result.response.status == StoreStatus::kReplayed;
  saw_unknown_outcome_ =
      saw_unknown_outcome_ || replayed || (writes && result.outcome >= StoreOutcome::kInProgress);
  const log::Level level = ChooseLogLevel(result.outcome, number);
  if (result.done() && !replayed && (!writes || (attempts_.empty() && !log::Enabled(level)))) {
    return;
  }
  Attempt attempt{.at = env_.NowMillis(),
                  .step = cause,
                  .attempt = number,
                  .outcome = result.outcome,
                  .text = replayed ? "a replay: the store knew the token" : result.response.text,
                  .request_id = result.response.request_id};
  DescribeTarget(request, result.response, attempt);
  if (log::Enabled(level)) {
    log::Write(level, fmt::format("the store responded operation={} step={} attempt={} answer={} "
                                  "key={} condition={} text={} request_id={} traceparent={}",
                                  operation_, NameOf(cause), number, NameOf(result.outcome),
                                  Quoted(attempt.key), Quoted(attempt.condition),
                                  Quoted(attempt.text), Quoted(attempt.request_id), traceparent_));
  }
  if (attempts_.size() == kAttemptsKept) {
    attempts_.erase(attempts_.begin() + kAttemptsKept / 2);
  }
  attempts_.push_back(std::move(attempt));
}

Task<Status> SendWrite(StoreClient& store, Cause cause, Write write) {
  RetryContext retry(store);
  const StoreRequest request = std::move(write);
  const StoreResult result = co_await retry.Send(cause, request);
  co_return result.done() || result.outcome == StoreOutcome::kGuardFailed ? Status()
                                                                          : result.error();
}

Task<Status> SendWrites(StoreClient& store, Cause cause, const std::vector<Write>& writes) {
  constexpr std::size_t kWritesAtOnce = 128;
  for (auto next = writes.begin(); next != writes.end();) {
    std::vector<Task<Status>> sent;
    for (; next != writes.end() && sent.size() < kWritesAtOnce; ++next) {
      sent.push_back(SendWrite(store, cause, *next));
    }
    const std::vector<Status> results = co_await All(sent);
    for (const Status& result : results) {
      if (!result.ok()) {
        co_return result;
      }
    }
  }
  co_return Status();
}

Task<Status> ScanTable(StoreClient& store, Cause cause, PageQuery query,
                       const RecordVisitor& visit) {
  query.limit = 250;
  std::vector<Write> writes;
  do {
    Result<StoreResponse> page = co_await ReadPage(store, cause, query);
    if (!page.ok()) {
      co_return page.error();
    }
    writes.clear();
    for (const Record& record : page->records) {
      visit(record, writes);
    }
    const Status written = co_await SendWrites(store, cause, writes);
    if (!written.ok()) {
      co_return written;
    }
    query.after = std::move(page->next);
  } while (!query.after.empty());
  co_return Status();
}

Task<Result<StoreResponse>> ReadPage(StoreClient& store, Cause cause, const PageQuery& query) {
  RetryContext retry(store);
  const StoreRequest request = query;
  StoreResult result = co_await retry.Send(cause, request);
  if (!result.done()) {
    co_return result.error();
  }
  co_return std::move(result.response);
}

}  // namespace holdfast::orders
