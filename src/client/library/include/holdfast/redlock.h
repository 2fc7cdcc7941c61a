// Locks on a majority of independent Redis masters, each with a fencing token from Holdfast
// (docs/guides/redis-clients.md). Made by Client::UseRedlock. Thread-safe.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "holdfast/export.h"
#include "holdfast/hold.h"

namespace holdfast::client {

struct RedlockOptions {
  std::vector<std::string> masters;  // 1 to 15 of redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]
  // The longest ttl of anybody who takes these locks. A master that has started may have forgotten
  // them, and has no vote for so long.
  Duration longest_ttl = Seconds(60);
  Duration master_timeout = Seconds(1);  // for the votes; a third of the ttl at most
};

class HOLDFAST_API Redlock {
 public:
  struct Impl;
  explicit Redlock(std::unique_ptr<Impl> impl);
  // Before the client is gone. Holds that are left can be renewed no more.
  ~Redlock();
  Redlock(const Redlock&) = delete;
  Redlock& operator=(const Redlock&) = delete;

  // As Client::Lock. Of the goal count: the resource, which is the key in Redis; its namespace; ttl
  // (30 s, or `longest_ttl` if that is less); wait, during which it tries again; and stop_time.
  // The lease id of the grant is the value in Redis. Without a token it is kNotAcquired.
  std::unique_ptr<Hold> Lock(const LockGoal& goal, LockCallback on_update = {});

 private:
  std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::client
