// Makes one measurement of the peers bench, with the load generator that fits its system and mode.
#pragma once

#include <string>

#include "holdfast/result.h"
#include "tools/bench/peer_servers.h"
#include "tools/bench/peers_bench.h"
#include "tools/load/recorder.h"

namespace holdfast::bench {

// Its members are those of PeerRow.
struct Contender {
  std::string system;
  std::string mode;

  Transport transport() const {
    return mode == "tls" || mode == "https" ? Transport::kTls : Transport::kPlain;
  }
};

// Uses the warm-up and the duration of `options`. The server must have the contender's transport.
// The system "redis" also works on a Holdfast server, which then gets Redis's commands.
Result<LoadResult> MeasureRow(const PeersBenchOptions& options, const Contender& contender,
                              int concurrency, const Running& running);

}  // namespace holdfast::bench
