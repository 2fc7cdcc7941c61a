// The effects of the session proxy. The proxy does no I/O itself: it collects what has to be done
// in an Output, and the daemon or the simulator carries that out.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "agent/sessions/session_lease.h"
#include "common/base/id.h"
#include "service/engine/engine.h"
#include "service/relay/messages.h"

namespace holdfast::sessions {

// Identifies one stream to a node. It is never 0 and never reused.
using LinkId = std::uint64_t;

// An instruction to open a link to a node.
struct Dial {
  LinkId link = 0;
  std::string address;
  std::string authorization;  // If this is empty, the link uses the agent's own credential.
  // Whether there are other addresses. If not, this one may be that of a load balancer.
  bool has_alternatives = false;
};

// Reports that a session to the service has entered a new state.
struct StateChange {
  std::string principal;
  std::string name_space;
  Id128 session{};
  SessionState state = SessionState::kSafe;
};

// The caller must act on the fields in this order, so that no message leaves the agent before the
// records that it depends on are written.
struct Output {
  // Records to write to the sessions file, by key. An empty record erases its key.
  std::vector<std::pair<Id128, std::string>> saves;
  std::vector<Dial> dials;
  std::vector<std::pair<LinkId, std::string>> frames;
  // Links to close. The proxy ignores whatever still arrives on them.
  std::vector<LinkId> hangups;
  // Events to publish, each with the authorization whose watchers may see them.
  std::vector<std::pair<std::string, relay::EventBatch>> events;
  // Replies to the requests of processes.
  engine::EngineOutput responses;
  std::vector<StateChange> state_changes;
  // Lines for the log.
  std::vector<std::string> warnings;
  // A link has failed, so gossip should measure the routes to the nodes again.
  bool refresh_routes = false;
};

}  // namespace holdfast::sessions
