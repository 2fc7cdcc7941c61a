// Which pool pays for a descriptor of Envoy's rate limit protocol. Descriptors find their rule as
// in envoyproxy/ratelimit: a domain has keys, by one value, by values with a "*" or by any value,
// in this order; each can have further keys below it. A rule is for descriptors that end where it
// is.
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

// As the protocol numbers them.
enum class Unit { kSecond = 1, kMinute, kHour, kDay, kMonth, kYear, kWeek };

// What is told about a rule, and what its pool should be made with. The pool alone decides.
struct Limit {
  std::uint32_t requests = 0;  // for each unit
  Unit unit = Unit::kSecond;
};

struct Rule {
  enum class Kind : std::uint8_t { kPool, kUnlimited, kForbidden };
  Kind kind = Kind::kPool;
  PoolName pool;
  MilliTokens cost = kOneToken;  // of one hit
  std::optional<Limit> limit;
  bool shadow = false;  // asks its pool, and lets through what that refuses
  std::string name;
  std::vector<std::string> replaces;  // names of rules that do not count in the same request
  std::string where;                  // file and line
};

class Rules {
 public:
  // A place for a rule, and for others below it.
  using Place = std::size_t;
  static constexpr Place kTop = 0;

  Rules() : steps_(1) {}

  // `value`: empty for any, or with "*" for any text there. Domains are keys at the top. Nothing if
  // there is one already.
  std::optional<Place> Add(Place above, std::string_view key, std::string_view value);
  void Set(Place place, Rule rule) { steps_[place].rule = std::move(rule); }

  // Null if none is for this descriptor: then nothing limits it.
  const Rule* Find(std::string_view domain, const std::vector<Entry>& entries) const;

  // All, in the order in which their places were added.
  std::vector<const Rule*> All() const;

 private:
  struct Pattern {
    std::string key;
    std::string value;
    Place place;
  };
  struct Step {
    std::optional<Rule> rule;
    std::map<std::string, Place, std::less<>> below;  // see NameOf
    std::vector<Pattern> patterns;                    // the first that fits counts
  };

  static std::string NameOf(std::string_view key, std::string_view value);
  std::optional<Place> Next(Place from, const Entry& entry) const;

  std::vector<Step> steps_;
};

}  // namespace holdfast::envoy
