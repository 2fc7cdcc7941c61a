// The pools that an agent looks up and leases before any request names them, and that never become
// idle (Q13 and Q15). It has no I/O and no clock, and is not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "agent/limiter/limit_request.h"

namespace holdfast::agent {

class KeptPools {
 public:
  // A pool that the agent cannot use is looked up again after this time.
  static constexpr Duration kRetryUnusableAfter = Seconds(5);

  struct Output {
    std::vector<std::string> lookups;
    std::vector<std::string> leases;  // Report their ends to OnLeaseSettled().
    // The pools that have just been found to be unusable, with the reason.
    std::vector<std::pair<std::string, limits::Reason>> unusable;
  };
  // Returns what the agent knows about a name. See PoolRouter::Keep().
  using Resolve = std::function<PriceRoute(const std::string&)>;

  // The agent is not ready before the `required` pools are.
  explicit KeptPools(const std::vector<std::string>& required);

  // Replaces the pools that are kept without affecting readiness. Returns those that are no longer
  // kept.
  std::vector<std::string> SetOptional(const std::vector<std::string>& pools);

  // Takes the next step for every pool. Call it periodically.
  void Review(const Resolve& resolve, BootTime now, Output& output);
  // Takes the next step for one pool, after a lookup. Names that are not kept are ignored.
  void OnLookup(const std::string& name, const Resolve& resolve, BootTime now, Output& output);
  // `is_answered` is false if the request has ended without a response of the service.
  void OnLeaseSettled(const std::string& name, bool is_answered);

  // Returns a required pool that has not been looked up yet, or that awaits its first lease.
  std::optional<std::string> FindUnready() const;

 private:
  enum class State : std::uint8_t { kUnknown, kLeasing, kUsable, kUnusable };
  struct Pool {
    bool is_required = false;
    bool was_ready = false;  // Readiness is never withdrawn.
    State state = State::kUnknown;
    BootTime next_lookup_at{};
  };

  void SetState(Pool& pool, State state);
  void Step(const std::string& name, Pool& pool, const PriceRoute& route, BootTime now,
            Output& output);

  std::map<std::string, Pool> pools_;
  std::size_t unready_ = 0;
};

}  // namespace holdfast::agent
