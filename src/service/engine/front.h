// The seam between the fronts and the engine. A front hands over
// everything that one turn of its loop read as one vector of proposals, and gets whole vectors of
// replies back: one wake-up each way, not one per operation.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "holdfast/result.h"
#include "service/core/command.h"
#include "service/core/outcome.h"
#include "service/core/view.h"

namespace holdfast::engine {

using Request = std::variant<core::Command, core::Query>;

using ConnectionId = std::uint64_t;  // never reused within a process

// Who asks an agent, which decides nothing about rights and passes the credential on.
struct Sender {
  std::string authorization;  // as it was presented; empty: none
  ConnectionId connection = 0;
  bool on_socket = false;  // else over TCP
  // For how long what it takes is kept after its connection has closed; nothing: to its own end.
  std::optional<Duration> linger;
  // Whether root or the agent's own account has sent the request, without a proxy.
  bool is_own_account = false;
};

// Decides the rights for a request again after its namespace has turned out to be an alias, and
// audits a denial. It is called by whichever thread drives the engine.
using AliasAuthorizer = std::function<Status(const Request& resolved)>;

// The revision of a request that does not depend on the identities in the log.
inline constexpr std::uint64_t kAnyIdentities = UINT64_MAX;

// One request of a front. Commands must have passed core::Validate.
struct Proposal {
  std::uint64_t tag = 0;  // the front's own; unique among its requests without a reply
  Request request;
  std::shared_ptr<const Sender> sender = nullptr;  // only at an agent
  // Only for an administrative request of an administrator who is limited to some namespaces.
  std::shared_ptr<const AliasAuthorizer> alias_authorizer = nullptr;
  // The revision of the identities against which its caller was last authenticated.
  std::uint64_t identities_revision = kAnyIdentities;
};

// Where a request about a namespace of a domain has gone.
struct Home {
  std::string domain;
  std::string region;
  std::uint64_t epoch = 0;
};

// Exactly one for each proposal that was not abandoned. An acquire that waits is answered when its
// wait is over.
struct Reply {
  std::uint64_t tag = 0;
  std::variant<core::Outcome, core::View, Error> answer;
  std::uint64_t index = 0;  // log position of the state that the answer was taken from
  bool waited = false;      // the request stood in a queue before it was decided
  std::shared_ptr<const Home> home = nullptr;  // null: the namespace is local
};

class Front {
 public:
  virtual ~Front() = default;
  // Called by whichever thread drives the engine at the moment: the front's own, inside Submit, or
  // another one. It must not block and must not call Submit or Abandon from inside; it moves the
  // replies to its own loop, because the engine waits meanwhile.
  virtual void OnReplies(std::vector<Reply>&& replies) = 0;
};

}  // namespace holdfast::engine
