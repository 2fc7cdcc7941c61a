// What agents and the service tell each other where no network lies between them.
#pragma once

#include "client/bucket/messages.h"
#include "service/core/quota/messages.h"
#include "service/quota/coordinator.h"

namespace holdfast::rehearsal {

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
          .rate = demand.asked,
          .peak = demand.asked,
          .largest_cost = demand.largest,
          .balance = balance,
          .denied = demand.refused > 0};
}

}  // namespace holdfast::rehearsal
