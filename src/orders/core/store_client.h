// Sends single requests to the store and counts the responses. RetryContext adds the retries.
#pragma once

#include <set>
#include <span>
#include <string>

#include "holdfast/result.h"
#include "orders/core/item_queues.h"
#include "orders/core/metrics.h"
#include "orders/core/seal.h"
#include "orders/core/store_outcome.h"

namespace holdfast::orders {

// A response of the store together with its classification.
struct StoreResult {
  StoreOutcome outcome = StoreOutcome::kUnknown;
  StoreResponse response = {};

  bool done() const { return outcome == StoreOutcome::kDone; }
  // Describes a result that is not done(): kInternal if the store rejected the request, and
  // otherwise kUnavailable.
  Error error() const;
};

class StoreClient {
 public:
  StoreClient(Duration retry_timeout, Seal seal, Store& store, ItemQueues& queues, Environment& env,
              Metrics& metrics);

  // Sends `request` once. A transaction on a queued item first waits for its turn, and counts as
  // throttled without being sent if `deadline` has passed by then.
  Task<StoreResponse> SendOnce(const StoreRequest& request, BootTime deadline);
  // Adds one attempt to the metrics.
  void CountAttempt(Cause cause, const StoreRequest& request, const StoreResult& result);

  // Returns the seal as it was last read. The reference stays valid, but its content may change
  // whenever a task waits.
  const Seal& seal() const { return seal_; }
  void SetSeal(Seal seal) { seal_ = std::move(seal); }
  // Returns the default timeout of a RetryContext.
  Duration retry_timeout() const { return retry_timeout_; }
  // Returns the environment whose clock measures deadlines.
  Environment& env() const { return env_; }
  Metrics& metrics() const { return metrics_; }

 private:
  Task<StoreResponse> SendQueued(const StoreRequest& request, std::set<std::string> items,
                                 BootTime deadline);

  const Duration retry_timeout_;
  Seal seal_;
  Store& store_;
  ItemQueues& queues_;
  Environment& env_;
  Metrics& metrics_;
};

// Returns the writes in `request`. A read has none.
std::span<const Write> GetWrites(const StoreRequest& request);
// Formats a key as TABLE/ID.
std::string FormatKey(const Key& key);

}  // namespace holdfast::orders
