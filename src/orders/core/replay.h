// Sends the events of a range of time again, to fill a new mirror or a consumer that lost them.
#pragma once

#include <cstdint>
#include <string>

#include "orders/core/ledger_list.h"

namespace holdfast::orders {

struct ReplayedPage {
  std::int64_t events = 0;
  std::string next = {};  // The `after` of the next page. Empty after the last one.
};

// Makes the events of one page of the ledger unsent again, even if retention has removed them. They
// keep their ids. `query` must list the oldest entry first. `destination` is a registered one, or
// empty for all.
Task<Result<ReplayedPage>> ReplayEvents(StoreClient& store, const ListQuery& query,
                                        std::string destination = {});

}  // namespace holdfast::orders
