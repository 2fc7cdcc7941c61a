// The destinations of events: a webhook, which gets a POST for each event, or a file, which gets a
// line.
#pragma once

#include <memory>

#include "orders/core/sink.h"
#include "orders/server/config.h"
#include "orders/server/event_loop.h"

namespace holdfast::orders {

// Opens a webhook if the address is a URL, and otherwise a file.
Result<std::unique_ptr<Sink>> OpenSink(EventLoop& loop, const DestinationConfig& destination);

}  // namespace holdfast::orders
