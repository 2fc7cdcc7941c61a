// Clients that have a connection each, and order one unit after the other: from the service, or as
// the same operation in SQL.
#pragma once

#include <string>
#include <vector>

#include "tools/demo/orders/orders_fixture.h"
#include "tools/load/recorder.h"

namespace holdfast::orders {

struct Load {
  int clients = 64;
  int items = 1;  // item-0 and so on
  Duration time{};
};

// Orders count as acquires, other answers as refusals. Clients are spread over the services.
Result<bench::LoadResult> OrderFrom(const std::vector<Process*>& services, const Load& load);

// BEGIN, five statements and COMMIT, each after the answer to the one before; or all in one.
enum class SqlForm { kRoundTrips, kOneStatement };
// On a new server as it is shipped. `programs`: the folder of initdb.
Result<bench::LoadResult> OrderFromPostgres(const std::string& programs,
                                            const std::string& work_dir, SqlForm form,
                                            const Load& load);

// The median of an append with its fdatasync.
Result<Duration> TimeOfSync(const std::string& path);

}  // namespace holdfast::orders
