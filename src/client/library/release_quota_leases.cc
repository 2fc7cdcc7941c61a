// Sends the leave request from the client's background thread.
#include "client/library/release_quota_leases.h"

#include "client/library/single_call.h"

namespace holdfast::client {
namespace {

// An unreachable service must not delay a shutdown for long.
constexpr Duration kLeaveTimeout = Seconds(2);

}  // namespace

std::future<Status> ReleaseQuotaLeases(Runner& runner, const std::shared_ptr<QuotaLeases>& leases) {
  const auto promise = std::make_shared<std::promise<Status>>();
  runner.Post([&runner, leases, promise] {
    const BootTime now = runner.Now();
    const RawRequest request = leases->Leave(now);
    runner.Touch(*leases);
    const CallOptions call{.attempt_timeout = kLeaveTimeout, .deadline = now + kLeaveTimeout};
    runner.Add(std::make_shared<SingleCall>(
        runner.shared(), request, call,
        [promise](const Result<SingleCall::Answer>& answer) {
          promise->set_value(answer.ok() ? Status() : Status(answer.error()));
        },
        now));
  });
  return promise->get_future();
}

}  // namespace holdfast::client
