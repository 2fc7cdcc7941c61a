// Coordinates order services through a Holdfast cluster: it elects the reconciler and provides a
// lock for each item queue. While Holdfast shows no leader, each service works as if it were alone.
#pragma once

#include <memory>

#include "orders/core/environment.h"
#include "orders/server/config.h"
#include "orders/server/event_loop.h"

namespace holdfast::orders {

// Connects to the cluster in `config.holdfast` and joins the election.
Result<std::unique_ptr<Peers>> JoinPeers(EventLoop& loop, const Config& config);

}  // namespace holdfast::orders
