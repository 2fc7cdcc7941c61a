// Nodes and agents as they know each other by gossip. Locks need none of this.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "holdfast/export.h"
#include "holdfast/time.h"

namespace holdfast::client {

enum class MemberState { kUnspecified, kAlive, kSuspect, kDead, kLeft };
// From the one that was asked to a member, without a detour.
enum class MemberWay { kUntried, kOpen, kDoubtful, kClosed };
HOLDFAST_API const char* Name(MemberState state);  // "ALIVE"
HOLDFAST_API const char* Name(MemberWay way);

struct Member {
  std::string name;
  bool is_node = false;  // else an agent
  std::string region;
  std::string address;         // of its gossip
  std::string client_address;  // of a node
  std::string cluster;         // of a node: the same for all that share a log
  MemberState state = MemberState::kUnspecified;
  std::uint64_t incarnation = 0;
  MemberWay way = MemberWay::kUntried;
  std::optional<Duration> round_trip;
};

struct Members {
  std::string self;  // the one that was asked; empty: it does not gossip
  std::vector<Member> members;
};

}  // namespace holdfast::client
