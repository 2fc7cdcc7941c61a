// Converts between the agent's and the service's message types. Simulators use this in place of the
// wire format.
#pragma once

#include "client/bucket/messages.h"
#include "service/core/quota/messages.h"
#include "service/quota/coordinator.h"

namespace holdfast::quota_sim {

inline bucket::Offer OfferOf(const core::QuotaOffer& offer) {
  return {.pool = offer.pool,
          .epoch = offer.epoch,
          .size = offer.lease.size,
          .reserve = offer.lease.reserve,
          .credit = offer.credit,
          .pool_burst = offer.pool_burst,
          .shadow = offer.lease.shadow};
}

inline quota::DemandReport ReportOf(const bucket::Demand& demand, MilliTokens balance) {
  return {.pool = demand.pool,
          .rate = demand.requested,
          .peak = demand.requested,
          .largest_cost = demand.largest,
          .balance = balance,
          .denied = demand.refused > 0,
          .refused = demand.refused};
}

}  // namespace holdfast::quota_sim
