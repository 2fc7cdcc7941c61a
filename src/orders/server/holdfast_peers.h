// Services that know of each other through Holdfast: an election, and a lock for each queue. While
// Holdfast shows no leader, each works as if it were alone.
#pragma once

#include <memory>

#include "orders/core/environment.h"
#include "orders/server/config.h"
#include "orders/server/event_loop.h"

namespace holdfast::orders {

Result<std::unique_ptr<Peers>> JoinPeers(Loop& loop, const Config& config);

}  // namespace holdfast::orders
