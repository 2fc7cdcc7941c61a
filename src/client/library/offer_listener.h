// Renews leases when the service has an offer for them, instead of finding it with the next
// renewal: a thread that waits for the service to say so.
#pragma once

#include <memory>
#include <stop_token>
#include <thread>

#include "client/library/quota_leases.h"
#include "client/library/runner.h"

namespace holdfast::client {

class OfferListener {
 public:
  // `runner` must outlive it, and has the leases.
  OfferListener(Runner& runner, std::shared_ptr<Leases> leases);

  // Any thread: renews soon.
  void Nudge();

 private:
  void Listen(const std::stop_token& stop);

  Runner& runner_;
  const std::shared_ptr<Leases> leases_;
  std::jthread thread_;  // last: it uses the others
};

}  // namespace holdfast::client
