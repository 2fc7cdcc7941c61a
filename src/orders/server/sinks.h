// Where events go: a webhook, which gets a POST for each, or a file, which gets a line.
#pragma once

#include <memory>

#include "orders/core/outbox.h"
#include "orders/server/config.h"
#include "orders/server/event_loop.h"

namespace holdfast::orders {

Result<std::unique_ptr<Sink>> OpenSink(Loop& loop, const Remote& where);

}  // namespace holdfast::orders
