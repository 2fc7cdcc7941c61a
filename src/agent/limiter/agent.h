// The quota part of `holdfast agent`. It decides requests for local limits and leased pools from
// memory, and sends those for central pools to the service. See
// docs/internals/protocols/quota-modes.md.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/library/machine.h"
#include "common/storage/file_system.h"
#include "holdfast/client.h"
#include "holdfast/result.h"
#include "service/limits/price.h"

namespace holdfast::agent {

struct AgentOptions {
  client::ClientOptions service;
  // If this is empty, the agent has no leases.
  std::string region{};
  // If this is not empty, leased pools are at these addresses, which are tried in their order.
  std::vector<std::string> global_endpoints{};
  std::string state_directory{};  // If this is empty, each process is a new agent.
  // The agent's id. If this is empty, the stored id or a random one is used.
  std::string name{};
  std::function<std::string()> token_source{};  // See Client::SetTokenSource().
  // Called once, on one of the agent's threads, if the agent cannot continue.
  std::function<void(const Error&)> on_fatal{};
  // How long a request may wait, in total, for the mode of a new pool and for its first lease.
  Duration first_lease_wait = Millis(250);
  std::vector<std::string> pools{};          // These are kept as by KeepPools().
  std::uint64_t local_keys_max = 1'000'000;  // The keys that all local limits may hold together.
  // Whether the agent fetches the definitions of central pools from its start. Otherwise it may
  // have no service at all, and does so only after its first take.
  bool expects_service = false;
  // Whether a pool that the agent does not know admits requests while the service is away.
  bool admits_unknown_pools = false;
};

// All methods are thread-safe.
class Agent final : public limits::Limiter {
 public:
  // `files` must outlive the agent.
  static Result<std::unique_ptr<Agent>> Start(storage::FileSystem& files, AgentOptions options);
  // Call Leave() first. Otherwise the leases are freed only when they expire.
  ~Agent() override;
  Agent(const Agent&) = delete;
  Agent& operator=(const Agent&) = delete;

  const std::string& id() const;

  void Decide(std::vector<limits::Price> prices, BootTime deadline, Callback done) override;
  // The same for a caller that does not wait for each decision. Requests with the same `pipeline`,
  // which is not 0, reach a central bucket in the order of these calls.
  void DecideInOrder(std::uint64_t pipeline, std::vector<limits::Price> prices, BootTime deadline,
                     Callback done);

  // Replaces the named local limits, whose definitions must pass core::Check(). A limit keeps its
  // buckets unless an immutable field differs. It takes precedence over a pool of the same name.
  void SetLocalLimits(const std::map<std::string, core::LimitSpec>& limits);

  // Looks these pools up now, and leases those that are leased. They never become idle. The names
  // replace those of the previous call, but not AgentOptions::pools. A pool that is no longer named
  // keeps its lease until it is idle.
  void KeepPools(std::vector<std::string> pools);
  // Fails while a pool of AgentOptions::pools has not been looked up, or awaits its first lease.
  Status CheckReady() const;
  // Tells the agent that a leased pool exists, for example because it has just been created. The
  // next request then waits for a lease, even if the pool was missing a moment ago.
  void OnLeasedPoolCreated(const std::string& pool);

  // Returns the agent's metrics in the Prometheus text format.
  std::string Metrics() const;

  // Sends a request about leased pools to the cluster that has them. It may be sent more than once.
  // `done` is called once, on one of the agent's threads, unless the agent is destroyed first.
  using ResponseCallback = std::function<void(const Result<std::string>&)>;
  void CallService(client::RawRequest request, Duration timeout, ResponseCallback done);

  // Completes every waiting request before it returns, and every later one at once, as if the
  // service were unavailable. It must not be called from a callback of the agent.
  void StopWaiting();

  // Stops admitting requests for leased pools and releases the leases. Waits up to two seconds for
  // the service.
  Status Leave();

 private:
  struct Parts;
  explicit Agent(std::unique_ptr<Parts> parts);

  const std::unique_ptr<Parts> parts_;
};

}  // namespace holdfast::agent
