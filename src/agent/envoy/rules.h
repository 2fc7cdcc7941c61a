// The tree of rules that maps a descriptor of Envoy's rate limit protocol to a pool. Matching works
// as in envoyproxy/ratelimit: below a domain, each entry matches an exact value first, then a value
// with "*", then a key without a value. A rule applies to the descriptors that end at its node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/envoy/pool_name.h"
#include "common/base/quota_size.h"

namespace holdfast::envoy {

// The values equal those of Envoy's protocol.
enum class Unit { kSecond = 1, kMinute, kHour, kDay, kMonth, kYear, kWeek };

// The limit that is reported to Envoy and suggested for the rule's pool. Only the pool's own limit
// is enforced.
struct Limit {
  std::uint32_t requests = 0;  // Per unit.
  Unit unit = Unit::kSecond;
};

struct Rule {
  enum class Kind : std::uint8_t { kPool, kUnlimited, kForbidden };
  Kind kind = Kind::kPool;
  PoolName pool;
  MilliTokens cost = kOneToken;  // The cost of one hit.
  std::optional<Limit> limit;
  bool shadow = false;  // The pool is charged, but its refusals are ignored.
  std::string name;
  // The names of the rules that this one disables within the same request.
  std::vector<std::string> replaces;
  std::string where;  // The file and line that define the rule.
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
