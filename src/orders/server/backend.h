// The store that the configuration names, opened.
#pragma once

#include <memory>
#include <string>

#include "orders/server/config.h"
#include "orders/server/event_loop.h"
#include "orders/store/dynamo_store.h"

namespace holdfast::orders {

class Backend {
 public:
  virtual ~Backend() = default;
  virtual Store& store() = 0;
  virtual Wire& wire() = 0;
};

// `make`: a data directory that is not there. Fills in the region of the shop.
Result<std::unique_ptr<Backend>> OpenBackend(Loop& loop, Config& config, bool make);

}  // namespace holdfast::orders
