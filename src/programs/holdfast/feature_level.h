// The feature level of the service. A single server raises it when a request needs that, and the
// command line reports the rise, because an older release cannot read the data afterwards.
#pragma once

#include <atomic>
#include <cstdint>

#include "common/cmdline/command_line.h"
#include "holdfast/client.h"

namespace holdfast::cli {

// Returns the feature level that a request needs because of its mode or its name.
std::uint32_t LevelOfLock(const client::AcquireRequest& request);

// Tells the user that a request has raised the feature level. Create it before the request.
class LevelNotice {
 public:
  // Reads the level of the service, unless `needed` is 1. If that fails, nothing is reported.
  LevelNotice(const Invocation& invocation, client::Client& client, std::uint32_t needed);

  // Returns the level to which a request that the service accepts has raised it, or 0.
  std::uint32_t raised_to() const { return raised_to_; }
  // Call this when the service has accepted the request. It prints at most one notice.
  void Print();
  // Returns a callback that calls Print() for a grant, and then `next`. It refers to this object.
  client::LockCallback PrintOnGrant(client::LockCallback next);

 private:
  const Format format_;
  std::atomic<std::uint32_t> raised_to_{0};
};

// Whether the service refused because its feature level is too low.
bool NeedsLevel(const Error& error);

// Call this after such a refusal. It raises the level of a single server of release 0.2.0 or
// earlier, which does not do that by itself. For a cluster, the error says which command to run.
Status RaiseLevel(const Invocation& invocation, client::Client& client, std::uint32_t level,
                  const Error& refusal);

// Sends a request that needs `level`, and sends it again if RaiseLevel() had to raise that.
template <typename Send>
auto SendAtLevel(const Invocation& invocation, client::Client& client, std::uint32_t level,
                 const Send& send) -> decltype(send()) {
  auto result = send();
  if (result.ok() || !NeedsLevel(result.error())) {
    return result;
  }
  if (const Status raised = RaiseLevel(invocation, client, level, result.error()); !raised.ok()) {
    return raised.error();
  }
  return send();
}

// Does the same as RaiseLevel() after a lock was refused because of its mode or its long name.
Status RaiseLevelForLock(const Invocation& invocation, client::Client& client,
                         const client::AcquireRequest& request, const Error& refusal);

}  // namespace holdfast::cli
