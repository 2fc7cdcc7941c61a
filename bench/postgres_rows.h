// The same items as rows in PostgreSQL, a few in each transaction. libpq opens the sessions; the
// load speaks the protocol by hand, which costs the generator less than libpq does.
#pragma once

#include <string>

#include <sys/types.h>

#include "exchange_load.h"
#include "holdfast/result.h"
#include "tools/load/recorder.h"

namespace holdfast::bench {

struct RowServer {
  int port = 0;
  std::string password;
  pid_t pid = 0;
};

Status CreateRowTable(const RowServer& server);

// All statements are prepared.
enum class RowForm {
  kRoundTrips,   // BEGIN, INSERTs of a row and COMMIT, each sent after the answer to the one before
  kPipelined,    // the same in one packet
  kOneStatement  // an INSERT of all rows
};

Result<LoadResult> RunRowLoad(const RowServer& server, int clients, RowForm form, int rows,
                              Keys& keys, const LoadTimes& times);

}  // namespace holdfast::bench
