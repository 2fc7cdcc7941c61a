// What a seed chooses for a mixed run: the features that are in use, and what happens to the
// service while they are.
#pragma once

#include <set>
#include <string>

#include "tools/scheduler/dice.h"

namespace holdfast::sim {

// The namespaces of a mixed run. The first two are local to region a.
inline constexpr const char* kLocalNamespace = "default";
inline constexpr const char* kAliasName = "shared";
inline constexpr const char* kAdvisoryDomainNamespace = "eu.books";
inline constexpr const char* kFencedDomainNamespace = "eu.fenced";
inline constexpr const char* kMixedDomain = "eu";

// No policy of a mixed run allows more than these.
inline constexpr Duration kMixedTtlMax = Seconds(12);
inline constexpr Duration kMixedLockDelayMax = Seconds(1);

struct MixedPlan {
  // Chooses at random. Whatever `without` names stays off, and the other choices do not change.
  MixedPlan(Dice dice, const std::set<std::string>& without);

  bool sessions = false;
  bool agents = false;
  bool quota = false;
  bool reserves = false;  // One of the pools has a reserve.
  bool limits = false;    // Central pools and local limits are in use.
  bool redis_locks = false;
  bool kubernetes_leases = false;
  bool jobs = false;
  bool shared_locks = false;
  bool regions = false;
  bool aliases = false;  // It is chosen only together with regions.

  bool restore = false;
  bool recover = false;
  bool failover = false;  // Nodes fail, and domains move between regions.
  bool upgrade = false;
  bool policy_changes = false;

  // These are the names of all choices that are on.
  std::set<std::string> chosen;
};

}  // namespace holdfast::sim
