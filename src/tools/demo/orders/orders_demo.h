// The scenes of `holdfast-orders demo`. Callers use an order service while its store loses requests
// and responses, and while the service and its mirror are killed. Then fault injection stops, and
// the demo asserts that the callers, the service and the mirror agree on every unit and cent. With
// many operations it is the soak test.
#pragma once

#include <cstdint>
#include <stop_token>

#include "orders/core/consistency.h"
#include "tools/demo/demo_report.h"
#include "tools/demo/orders/orders_plot.h"

namespace holdfast::orders {

struct OrdersDemoOptions {
  // A run with more operations than this has no pauses between requests.
  static constexpr std::int64_t kDefaultOperations = 3000;

  std::int64_t operations = kDefaultOperations;  // The demo runs at least this many.
  std::uint64_t seed = 1;                        // It decides what the callers request.
  bool use_dynamodb = false;  // If it is false, the service uses its embedded store.
};

struct OrdersDemoResult {
  ConsistencyReport books;  // The service's own consistency check at the end.
  DemoSamples measured;
};

// Records the assertions in `report`. Returns an error if the demo could not run to its end.
Result<OrdersDemoResult> RunOrdersScenes(const OrdersDemoOptions& options, demo::DemoReport& report,
                                         const std::stop_token& stop);

}  // namespace holdfast::orders
