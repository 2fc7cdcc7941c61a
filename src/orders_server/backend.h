// The store that the configuration names, opened.
#pragma once

#include <memory>
#include <string>

#include "orders_server/config.h"
#include "orders_server/loop.h"
#include "orders_store/dynamo_store.h"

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
