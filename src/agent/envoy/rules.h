// The tree of rules that maps a descriptor of Envoy's rate limit protocol to a pool. Matching works
// as in envoyproxy/ratelimit: below a domain, each entry matches an exact value first, then a value
// with "*", then a key without a value. A rule applies to the descriptors that end at its node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/envoy/pool_name.h"
#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "service/limits/price.h"

namespace holdfast::envoy {

// The values equal those of Envoy's protocol.
enum class Unit { kSecond = 1, kMinute, kHour, kDay, kMonth, kYear, kWeek };

// The `rate_limit` of a rule. For a rule with a pool it is only reported to Envoy and suggested for
// that pool, whose own limit is enforced.
struct Limit {
  std::uint32_t requests = 0;  // Per unit.
  Unit unit = Unit::kSecond;
};

// What Envoy is told if the service does not decide a central rule in time.
enum class OnUnavailable : std::uint8_t {
  kError,  // The call fails, so that Envoy's failure_mode_deny decides.
  kAllow,
  kDeny,
};

// The settings that a rule inherits from its file, and a file from the agent's flags.
struct RuleSettings {
  limits::Mode mode = limits::Mode::kLeased;
  OnUnavailable on_unavailable = OnUnavailable::kError;
  bool allow_refund = false;
  // A rule with a limit of its own counts as envoyproxy/ratelimit does. Only a flag sets this.
  bool counts_refused = false;
};

struct Rule {
  enum class Kind : std::uint8_t {
    kPool,      // An existing pool or a named local limit pays.
    kOnDemand,  // The rule's own limit is enforced, in a pool that is created on demand.
    kUnlimited,
    kForbidden,
  };
  Kind kind = Kind::kPool;
  // For kPool, the mode is the one that the pool is expected to have. The pool's real mode applies.
  RuleSettings settings;
  PoolName pool;
  PoolName key;                                          // It is empty unless the pool is per key.
  std::shared_ptr<const limits::Definition> definition;  // Only for kOnDemand.
  MilliTokens cost = kOneToken;                          // The cost of one hit.
  std::optional<Limit> limit;
  bool shadow = false;  // The pool is charged, but its refusals are ignored.
  bool charge = false;  // Hits are charged after the response, and may leave a debt.
  // The request is refused only if all its quotas are exhausted, and not just this one.
  bool quota_mode = false;
  std::string name;
  // The names of the rules that this one disables within the same request.
  std::vector<std::string> replaces;
  std::string where;  // The file and line that define the rule.

  bool HasPool() const { return kind == Kind::kPool || kind == Kind::kOnDemand; }
  // Whether every hit is added, and a request is refused once the count is above the limit (D3).
  bool CountsRefused() const {
    return kind == Kind::kOnDemand && settings.counts_refused && !charge;
  }
};

// An entry of `limits`, which every front of the agent can use as a pool.
struct LocalLimit {
  core::LimitSpec spec;
  std::string where;
};

class Rules {
 public:
  // Identifies a node, which can hold a rule and have children.
  using NodeId = std::size_t;
  static constexpr NodeId kRoot = 0;

  Rules() : nodes_(1) {}

  // Adds a child node, or returns nothing if it already exists. An empty `value` matches any value,
  // and "*" within it matches any text. Domains are the keys below kRoot.
  std::optional<NodeId> Add(NodeId parent, std::string_view key, std::string_view value);
  void Set(NodeId id, Rule rule) { nodes_[id].rule = std::move(rule); }

  // Returns the rule for a descriptor, or null if nothing limits it.
  const Rule* Find(std::string_view domain, const std::vector<Entry>& entries) const;

  // Returns all rules in the order in which their nodes were added.
  std::vector<const Rule*> All() const;
  // Returns the first rule of each pool, except for the pools that are named local limits.
  std::vector<const Rule*> FirstOfEachPool() const;

  // The settings of each domain's file.
  std::map<std::string, RuleSettings, std::less<>> domains;
  std::map<std::string, LocalLimit> local_limits;
  // One sentence for each key that the files contain in a place where it has no effect.
  std::vector<std::string> warnings;

 private:
  struct Pattern {
    std::string key;
    std::string value;
    NodeId id;
  };
  struct Node {
    std::optional<Rule> rule;
    std::map<std::string, NodeId, std::less<>> children;  // Keyed by NameOf(key, value).
    std::vector<Pattern> patterns;                        // The first match wins.
  };

  static std::string NameOf(std::string_view key, std::string_view value);
  std::optional<NodeId> Next(NodeId from, const Entry& entry) const;

  std::vector<Node> nodes_;
};

}  // namespace holdfast::envoy
