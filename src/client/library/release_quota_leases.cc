#include "client/library/release_quota_leases.h"

#include "client/library/single_call.h"

namespace holdfast::client {
namespace {

// Without a service nobody wants to wait for the end of an agent.
constexpr Duration kFarewellTime = Seconds(2);

}  // namespace

std::future<Status> EndLeases(Runner& runner, const std::shared_ptr<Leases>& leases) {
  const auto promise = std::make_shared<std::promise<Status>>();
  runner.Post([&runner, leases, promise] {
    const BootTime now = runner.Now();
    const RawRequest farewell = leases->End(now);
    runner.Touch(*leases);
    const CallOptions call{.attempt_timeout = kFarewellTime, .deadline = now + kFarewellTime};
    runner.Add(std::make_shared<SingleCall>(
        runner.shared(), farewell, call,
        [promise](const Result<SingleCall::Answer>& answer) {
          promise->set_value(answer.ok() ? Status() : Status(answer.error()));
        },
        now));
  });
  return promise->get_future();
}

}  // namespace holdfast::client
