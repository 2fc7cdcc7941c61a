// The quota part of `holdfast agent`. It keeps its region's leases renewed in the background
// (client/library/quota_leases.h), and admits or refuses the requests of local processes from
// memory. It starts without leases and never waits for one.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/quota/identity.h"
#include "client/bucket/bucket.h"
#include "client/library/connect.h"
#include "client/library/offer_listener.h"
#include "client/library/quota_leases.h"
#include "client/library/runner.h"
#include "common/base/quota_size.h"
#include "common/storage/file_system.h"
#include "holdfast/client.h"
#include "holdfast/result.h"

namespace holdfast::agent {

struct AgentOptions {
  client::ClientOptions service;
  std::string region;
  std::string state_directory;  // If this is empty, each process is a new agent.
  // The agent's id. If this is empty, the stored id or a random one is used.
  std::string name;
  std::function<std::string()> token_source;  // See Client::SetTokenSource().
  // Called once, on one of the agent's threads, if the agent cannot continue.
  std::function<void(const Error&)> on_fatal;
};

// What a request costs in one pool.
struct Price {
  std::string pool;  // Must pass core::ValidateResource().
  MilliTokens cost = kOneToken;
};

// One pool's result for a request.
struct TakeResult {
  // If another pool refused the request, this one was only inspected: it reports "admitted" but
  // took nothing.
  bucket::Decision decision;
  QuotaSize lease;  // The leased size, or 0 without a lease.
  client::PoolAvailability availability = client::PoolAvailability::kAvailable;
};

class Agent {
 public:
  static Result<std::unique_ptr<Agent>> Start(storage::FileSystem& files, AgentOptions options);
  // Call Leave() first. Otherwise the leases are freed only when they expire.
  ~Agent();
  Agent(const Agent&) = delete;
  Agent& operator=(const Agent&) = delete;

  const std::string& id() const { return identity_.id(); }

  // The remaining methods are thread-safe.
  //
  // Charges all pools or none, and returns one result per price. Fails with kOverloaded if the
  // agent has too many pools.
  Result<std::vector<TakeResult>> Take(const std::vector<Price>& prices);

  // Returns the agent's metrics in the Prometheus text format.
  std::string Metrics() const;

  // Renews early, because a caller is waiting for the first lease of a pool.
  void RenewSoon();

  // Sends any other request to the service. `done` is called once, on one of the agent's threads,
  // unless the agent is destroyed first.
  using ResponseCallback = std::function<void(const Result<std::string>&)>;
  void CallService(client::RawRequest request, Duration timeout, ResponseCallback done);

  // Stops admitting requests and releases the leases. Waits up to two seconds for the service.
  Status Leave();

 private:
  Agent(Identity identity, client::Connection connection, AgentOptions options);

  Identity identity_;
  const std::unique_ptr<client::QuotaLeaseListener> listener_;
  client::Runner runner_;
  std::shared_ptr<client::QuotaLeases> leases_;
  client::OfferListener offers_;  // Declared last, because it uses the other members.
};

}  // namespace holdfast::agent
