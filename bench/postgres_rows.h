// Writes the benchmark's items as rows to PostgreSQL, a few per transaction. libpq opens the
// sessions. The load then speaks the wire protocol directly, which costs the generator less than
// libpq.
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

// Selects how a transaction is sent. All forms use prepared statements.
enum class RowForm {
  kRoundTrips,   // BEGIN, one INSERT per row and COMMIT, each in its own round trip.
  kPipelined,    // The same statements in one packet.
  kOneStatement  // One INSERT of all rows.
};

Result<LoadResult> RunRowLoad(const RowServer& server, int clients, RowForm form, int rows,
                              Keys& keys, const LoadTimes& times);

}  // namespace holdfast::bench
