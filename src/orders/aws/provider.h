// Loads the credentials that sign requests to AWS, and refreshes them before they expire.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "common/base/time.h"
#include "orders/aws/credentials.h"
#include "orders/aws/source.h"

namespace holdfast::aws {

// Loads the first credentials, and blocks meanwhile. It logs their source. An error names the
// source that has failed, and is kUnavailable if a later call may succeed.
Result<Credentials> FindCredentials(const SearchOptions& search);

// When the next refresh is due, counted from the end of the last one.
struct RefreshSchedule {
  // This is the delay even if an early refresh is requested.
  Duration earliest;
  Duration latest;
};
// `lifetime` is the time until the credentials expire, if they do. `failures` is the number of
// refreshes that have failed in a row.
RefreshSchedule ScheduleRefresh(std::optional<Duration> lifetime, int failures);

// Keeps credentials current. It refreshes them on its own thread, so that no request has to wait,
// and only from the source of the first ones. The class is thread-safe.
class CredentialsProvider {
 public:
  CredentialsProvider(SearchOptions search, Credentials first);

  // Returns the current credentials, or kUnauthenticated if they have expired and no new ones were
  // found yet.
  Result<Credentials> Get() const;
  // Triggers an early refresh. Call it when AWS rejects the credentials, because they may have been
  // replaced.
  void RequestRefresh();

 private:
  void Run(const std::stop_token& stop);
  Result<Credentials> Reload(const std::stop_token& stop) const;

  const SearchOptions search_;
  const std::string source_;
  mutable std::mutex mutex_;
  std::condition_variable_any wake_;
  Credentials current_;
  // Why the last refresh failed. It is empty after a success.
  std::string failure_;
  bool refresh_requested_ = false;
  std::jthread thread_;
};

}  // namespace holdfast::aws
