// Retries store requests with backoff under one deadline, and records the attempts for the audit
// log.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/base/task.h"
#include "holdfast/result.h"
#include "orders/core/store_client.h"

namespace holdfast::orders {

// One attempt at a store request, as it appears in an audit row.
struct Attempt {
  WallTime at{};
  Cause step = Cause::kBegin;
  std::int64_t attempt = 0;  // Counts from 1 for each request.
  StoreOutcome outcome = StoreOutcome::kDone;
  std::string key = {};        // The record that the response is about.
  std::string condition = {};  // The condition on that record.
  std::string text = {};
  std::string request_id = {};
  static void Fields(auto& self, auto& io) {
    io("at", self.at)("step", self.step)("attempt", self.attempt)("answer", self.outcome);
    io.Maybe("key", self.key).Maybe("condition", self.condition).Maybe("text", self.text);
    io.Maybe("request_id", self.request_id);
  }
};

// Covers one piece of work, such as a caller's request. All store requests of that work share the
// deadline, which starts at construction.
class RetryContext {
 public:
  static constexpr int kAttemptsMax = 40;

  explicit RetryContext(StoreClient& store) : RetryContext(store, store.retry_timeout()) {}
  RetryContext(StoreClient& store, Duration timeout)
      : store_(store), env_(store.env()), deadline_(env_.MonotonicNow() + timeout) {}

  StoreClient& store() const { return store_; }
  BootTime deadline() const { return deadline_; }
  // Limits the attempts at each later request.
  void SetAttemptsMax(int attempts) { attempts_max_ = attempts; }
  // Sets the operation id and the trace context that log lines carry.
  void SetLogContext(const std::string& operation, const std::string& traceparent);

  // Sends the identical request until its outcome is not retryable or the retries are used up, and
  // returns the last result.
  Task<StoreResult> Send(Cause cause, const StoreRequest& request);
  // Sends the unconditional writes `first` concurrently, and `request` once they are all done.
  Task<StoreResult> SendAfter(Cause cause, const std::vector<Write>& first,
                              const StoreRequest& request);
  // Reads one record consistently. The record is empty if it does not exist.
  Task<Result<Record>> Read(Cause cause, Key key);
  // Reads the records concurrently, and returns them in the order of `keys`.
  Task<Result<std::vector<Record>>> ReadAll(Cause cause, const std::vector<Key>& keys);
  // Returns the records of the batch that exist, in any order.
  Task<Result<std::vector<Record>>> ReadBatch(Cause cause, BatchRead batch);
  // Pauses before the next attempt. Returns false at once if there were too many attempts or the
  // pause would pass the deadline.
  Task<bool> BackOff(StoreOutcome outcome, int attempts_made);

  // Returns whether the deadline has passed. Send() makes its first attempt regardless, so work of
  // many steps must check this between them.
  bool timed_out() const { return env_.MonotonicNow() >= deadline_; }
  // Returns the attempts from the first one that was not a plain success. The middle of a long list
  // is dropped.
  const std::vector<Attempt>& attempts() const { return attempts_; }
  // Returns whether the outcome of any attempt to write was unknown.
  bool saw_unknown_outcome() const { return saw_unknown_outcome_; }

 private:
  void RecordAttempt(Cause cause, const StoreRequest& request, const StoreResult& result,
                     int number);

  StoreClient& store_;
  Environment& env_;
  const BootTime deadline_;
  int attempts_max_ = kAttemptsMax;
  std::string operation_ = "-";
  std::string traceparent_ = "-";
  std::vector<Attempt> attempts_;
  bool saw_unknown_outcome_ = false;
};

// The following functions give each request a retry context of its own.

// Sends one write. A write whose condition does not hold counts as done.
Task<Status> SendWrite(StoreClient& store, Cause cause, Write write);
// Like SendWrite(), for many independent writes, which are sent concurrently.
Task<Status> SendWrites(StoreClient& store, Cause cause, const std::vector<Write>& writes);
// Looks at one record, and may append writes that are sent before the next page is read.
using RecordVisitor = std::function<void(const Record&, std::vector<Write>&)>;
// Calls `visit` for each record of the table or the partition that `query` selects.
Task<Status> ScanTable(StoreClient& store, Cause cause, PageQuery query,
                       const RecordVisitor& visit);
// Reads one page.
Task<Result<StoreResponse>> ReadPage(StoreClient& store, Cause cause, const PageQuery& query);

}  // namespace holdfast::orders
