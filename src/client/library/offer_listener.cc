// Follows the Listen stream, and reopens it after a permanent error.
#include "client/library/offer_listener.h"

#include <condition_variable>
#include <mutex>
#include <string>
#include <utility>

#include "client/library/follow_stream.h"

namespace holdfast::client {
namespace {

// The delay after a permanent error. Regular renewals continue meanwhile.
constexpr Duration kReopenDelay = Seconds(30);

}  // namespace

OfferListener::OfferListener(Runner& runner, std::shared_ptr<QuotaLeases> leases)
    : runner_(runner),
      leases_(std::move(leases)),
      thread_([this](const std::stop_token& stop) { Listen(stop); }) {}

void OfferListener::RenewSoon() {
  runner_.Post([&runner = runner_, leases = leases_] {
    leases->RenewSoon();
    runner.Touch(*leases);
  });
}

void OfferListener::Listen(const std::stop_token& stop) {
  const auto on_message = [this](const std::string& /*message*/) {
    RenewSoon();
    return Result<bool>(true);
  };
  std::mutex mutex;
  std::condition_variable_any never;
  while (!stop.stop_requested()) {
    // The error is ignored, because renewals fail for the same reason and report it.
    static_cast<void>(FollowStream(
        runner_, [this] { return leases_->ListenRequest(); }, on_message, Duration::max(), stop));
    std::unique_lock lock(mutex);
    never.wait_for(lock, stop, kReopenDelay, [] { return false; });
  }
}

}  // namespace holdfast::client
