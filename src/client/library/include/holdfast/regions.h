// Regions, and the domains that they own. Locks need none of this: any node answers for any domain.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "holdfast/export.h"
#include "holdfast/time.h"
#include "holdfast/types.h"

namespace holdfast::client {

// Where an answer about a namespace of a domain came from.
struct Home {
  std::string domain;
  std::string region;
};

struct RegionStatus {
  std::string name;
  std::vector<std::string> client_addresses;
  std::uint64_t token_ceiling = 0;
  bool answers = false;  // the region that was asked
  Duration round_trip{};
  Duration renewed_ago{};
};

// As regions.proto explains them.
enum class DomainState {
  kUnspecified,
  kElsewhere,
  kServed,
  kFailsafe,
  kDraining,
  kReleased,
  kQuiet,
  kLapsed,
};
HOLDFAST_API const char* Name(DomainState state);

struct DomainNamespaceStatus {
  std::string name;
  Guarantee protection = Guarantee::kUnspecified;
  Duration promotion_blocks{};  // for so long nothing is granted after a promotion
};

struct DomainStatus {
  std::string name;
  std::string region;
  std::uint64_t epoch = 0;
  DomainState state = DomainState::kUnspecified;
  bool frozen = false;
  std::string successor;
  Duration valid_for{};
  Duration blocked_for{};
  std::vector<DomainNamespaceStatus> namespaces;
};

struct RegionsStatus {
  std::string region;    // that has answered
  bool renewed = false;  // lately, and in a sound global tier
  Duration validity{};
  std::vector<std::string> alarms;
  std::vector<RegionStatus> regions;
  std::vector<DomainStatus> domains;
  std::map<std::string, std::string> aliases;
};

struct RegionAlarm {
  std::string code;     // stable, such as "TIER_UNREACHABLE"
  std::string subject;  // the region, voter or alias that it is about; may be empty
  std::string message;
  WallTime since{};
  std::string next_step = {};
};

// A member of the global tier, as the region's leader last saw it.
struct Voter {
  std::string endpoint;
  bool answers = false;
  bool leads = false;
  std::string version;
  std::string problem;
};

// The beginning of one epoch of a domain.
struct DomainMove {
  std::string domain;
  std::uint64_t epoch = 0;
  std::string cause;  // "CREATED", "PLANNED_MOVE", "PROMOTION" or "RECOVERY"
  std::string from;
  std::string to;
  WallTime at{};
};

struct DetailedRegionsStatus {
  RegionsStatus status;
  std::vector<RegionAlarm> alarms;  // one for each of status.alarms
  std::vector<DomainMove> moves;    // the latest of each domain, oldest first
  std::vector<Voter> voters = {};
  // The endpoints of the global cluster's API. There are none if the tier is an external etcd.
  std::vector<std::string> global_endpoints = {};
};

// What a move of a domain would end.
struct MovePlan {
  struct Namespace {
    std::string name;
    std::uint64_t locks = 0;
    std::uint64_t waiters = 0;
    std::uint64_t sessions = 0;
    bool drains = false;     // The move revokes these locks and waits until they have ended.
    std::uint64_t runs = 0;  // The records of runs, which move along.
  };
  std::string from;
  std::string refusal;  // Why the move would be refused now, or empty.
  std::vector<Namespace> namespaces;
};

enum class SteerVerb { kUnspecified, kMove, kPromote, kFreeze, kThaw, kRecover, kRemove };

struct SteerRequest {
  SteerVerb verb = SteerVerb::kUnspecified;
  std::string domain = {};
  std::string region = {};  // where the domain is to go, or that is to be removed
  // kPromote: without waiting for the end of the owner's validity. kRecover: confirms that the
  // region's aliases are right where the global tier cannot restore them.
  bool force = false;
  std::vector<std::string> without = {};  // kRecover: regions that are known to be gone
};

enum class SteerOutcome { kUnspecified, kDone, kPending, kRefused };
HOLDFAST_API const char* Name(SteerOutcome outcome);

struct SteerResult {
  SteerOutcome outcome = SteerOutcome::kUnspecified;
  std::string message;
};

}  // namespace holdfast::client
