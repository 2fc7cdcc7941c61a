// A thread that listens for the service's offer notifications and triggers an early renewal for
// each. Without it, an agent would see an offer only at its next regular renewal.
#pragma once

#include <memory>
#include <stop_token>
#include <thread>

#include "client/library/quota_leases.h"
#include "client/library/runner.h"

namespace holdfast::client {

class OfferListener {
 public:
  // `runner` runs `leases` and must outlive this object.
  OfferListener(Runner& runner, std::shared_ptr<QuotaLeases> leases);

  // Schedules an early renewal. Any thread may call it.
  void RenewSoon();

 private:
  void Listen(const std::stop_token& stop);

  Runner& runner_;
  const std::shared_ptr<QuotaLeases> leases_;
  std::jthread thread_;  // Declared last, because it uses the other members.
};

}  // namespace holdfast::client
