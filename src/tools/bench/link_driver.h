// Creates the links of one load and delivers their events, on the thread that calls Poll.
#pragma once

#include <cstdint>
#include <memory>

#include "tools/bench/grpc_link.h"
#include "tools/bench/locks_bench.h"
#include "tools/bench/schedule.h"

namespace holdfast::bench {

// What a link carries.
enum class LinkUse : std::uint8_t { kPairs, kHolds, kCancels };

class LinkDriver {
 public:
  virtual ~LinkDriver() = default;

  // The driver owns the link, and `owner` must outlive the driver. For kCancels it returns null if
  // a cancel can travel on the link of its acquire.
  virtual Link* AddLink(LinkUse use, LinkOwner& owner) = 0;
  // Connects and opens all links.
  virtual Status Open(LoadTime deadline) = 0;
  // From now until Stop, Poll also returns when a pair of this open loop is due.
  virtual void Pace(const Schedule& schedule) = 0;
  // Waits for an event until `deadline`, and delivers those that are ready. `now` is the time up to
  // which the caller has started the pairs that were due.
  virtual void Poll(LoadTime now, LoadTime deadline) = 0;
  // Closes all links. No event is delivered afterwards, and further calls do nothing.
  virtual void Stop() = 0;
};

// Returns the driver for the options' mode and `plain_sockets`. The options must outlive it.
std::unique_ptr<LinkDriver> MakeLinkDriver(const LocksBenchOptions& options);

// Returns how many connections a load opens beside those of its workers.
int CountExtraConnections(const LocksBenchOptions& options);

}  // namespace holdfast::bench
