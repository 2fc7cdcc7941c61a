// What the sidecar wants of its shell.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "agent/sessions/session_lease.h"
#include "common/base/id.h"
#include "service/engine/engine.h"
#include "service/relay/messages.h"

namespace holdfast::sidecar {

using LinkId = std::uint64_t;  // never 0, never reused

struct Dial {
  LinkId link = 0;
  std::string address;
  std::string authorization;  // empty: that of the agent itself
};

// A session to the service has become this.
struct Report {
  std::string principal;
  std::string name_space;
  Id128 session{};
  Standing standing = Standing::kSafe;
};

// To be done in this order: nothing leaves before what it rests on is written.
struct Output {
  std::vector<std::pair<Id128, std::string>> saves;  // records by key; an empty one is erased
  std::vector<Dial> dials;
  std::vector<std::pair<LinkId, std::string>> frames;
  std::vector<LinkId> hangups;                          // what still comes of them is ignored
  std::vector<std::pair<std::string, relay::Fed>> fed;  // for the watchers of that authorization
  engine::EngineOutput answers;
  std::vector<Report> reports;
  std::vector<std::string> warnings;  // for the log
  bool wants_routes = false;          // a link has failed: what is known of the ways may be old
};

}  // namespace holdfast::sidecar
