#include "client/library/offer_listener.h"

#include <condition_variable>
#include <mutex>
#include <string>
#include <utility>

#include "client/library/follow_stream.h"

namespace holdfast::client {
namespace {

// After a refusal for good. The leases are renewed all the same.
constexpr Duration kAgainAfter = Seconds(30);

}  // namespace

OfferListener::OfferListener(Runner& runner, std::shared_ptr<Leases> leases)
    : runner_(runner),
      leases_(std::move(leases)),
      thread_([this](const std::stop_token& stop) { Listen(stop); }) {}

void OfferListener::Nudge() {
  runner_.Post([&runner = runner_, leases = leases_] {
    leases->Nudge();
    runner.Touch(*leases);
  });
}

void OfferListener::Listen(const std::stop_token& stop) {
  const auto nudge = [this](const std::string& /*message*/) {
    Nudge();
    return Result<bool>(true);
  };
  std::mutex mutex;
  std::condition_variable_any never;
  while (!stop.stop_requested()) {
    // Who wants to know why it ended hears it of the renewals, which fail for the same reason.
    static_cast<void>(FollowStream(
        runner_, [this] { return leases_->ListenRequest(); }, nudge, Duration::max(), stop));
    std::unique_lock lock(mutex);
    never.wait_for(lock, stop, kAgainAfter, [] { return false; });
  }
}

}  // namespace holdfast::client
