// One agent of the global quota: it keeps the leases of its region (leases.h) and decides for the
// processes around it without asking anybody. It begins without leases and never waits for them.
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
  std::string state_directory;  // empty: another agent with each start
  std::string name;
  std::function<std::string()> token_source;  // as Client::SetTokenSource
  // Called once, on a thread of the agent, if it cannot go on.
  std::function<void(const Error&)> on_fatal;
};

// What a request costs of one pool.
struct Price {
  std::string pool;  // a name of core::ValidateResource
  MilliTokens cost = kOneToken;
};

struct Taken {
  // Where another pool did not pay, this one was only looked at: admitted, and nothing taken.
  bucket::Decision decision;
  QuotaSize lease;  // what the agent has of the pool; all 0: nothing
  client::InVain in_vain = client::InVain::kNo;
};

class Agent {
 public:
  static Result<std::unique_ptr<Agent>> Start(storage::FileSystem& files, AgentOptions options);
  // End should have come first: the leases are free a while later otherwise.
  ~Agent();
  Agent(const Agent&) = delete;
  Agent& operator=(const Agent&) = delete;

  const std::string& id() const { return identity_.id(); }

  // Any thread, until the destructor. All pools pay, or none does: one that cannot is asked first.
  // An answer for each; kOverloaded if the agent has too many pools.
  Result<std::vector<Taken>> Take(const std::vector<Price>& prices);

  // In the text format of Prometheus. Any thread, until the destructor.
  std::string Metrics() const;

  // Any thread. Somebody waits for the first lease of a pool: it is asked for now, and not with the
  // next renewal.
  void Hurry();

  // Any thread. Asks the service for something else than leases. `done` is called once, on a thread
  // of the agent, unless the agent ends before.
  using Answered = std::function<void(const Result<std::string>&)>;
  void Ask(client::RawRequest request, Duration timeout, Answered done);

  // Admits nothing more, and gives the leases back. Waits for the service, but not for long.
  Status End();

 private:
  Agent(Identity identity, client::Connection connection, AgentOptions options);

  Identity identity_;
  const std::unique_ptr<client::LeaseListener> listener_;
  client::Runner runner_;
  std::shared_ptr<client::Leases> leases_;
  client::OfferListener offers_;  // last: it uses all of the above
};

}  // namespace holdfast::agent
