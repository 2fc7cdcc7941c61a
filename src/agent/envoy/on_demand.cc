// Names and defines the pools that rules create on demand.
#include "agent/envoy/on_demand.h"

#include <algorithm>
#include <memory>
#include <string>

#include "common/base/check.h"
#include "common/base/id.h"
#include "common/base/names.h"

namespace holdfast::envoy {
namespace {

// Appends the unit, because the window of a pool cannot change. The number of requests is not part
// of the name, so changing it keeps the counts.
std::string OnDemandName(std::string path, const Rule& rule) {
  std::string suffix = "/" + std::string(LengthOf(rule.limit->unit).name);
  if (rule.settings.mode == limits::Mode::kLocal) {
    suffix += ".local";
  }
  if (path.size() + suffix.size() > names::kResourceBytesMax) {
    // No escaped text contains ":h", so this cannot equal the name of a shorter rule.
    suffix = ":h" + ToHex(Hash128(path)) + suffix;
    path.resize(names::kResourceBytesMax - suffix.size());
  }
  return path + suffix;
}

// Returns a rule whose key is the whole descriptor. The name of its pool has the one segment
// "override" where a rule of the file has at least two.
Rule MakeDescriptorRule(std::string_view domain, const std::vector<Entry>& entries, Limit limit,
                        const RuleSettings& settings) {
  Rule rule;
  rule.settings = settings;
  rule.limit = limit;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    // The value of a single entry has no length prefix, so it could imitate several entries. The
    // leading comma tells the two apart.
    rule.key.AddText(entries.size() == 1 ? "" : ",");
    rule.key.AddEscaped(entries[i].key);
    rule.key.AddText("=");
    rule.key.AddValue(i, entries[i].key);
  }
  PoolName path = OnDemandPrefix(domain);
  path.AddText("/override");
  DefineOnDemand(path, rule);
  return rule;
}

// An override is enforced even if its rule is in shadow mode, so it cannot use such a pool.
bool SharesCountWith(const Rule& matched, Limit limit) {
  return matched.kind == Rule::Kind::kOnDemand && !matched.shadow &&
         matched.limit->unit == limit.unit;
}

}  // namespace

const UnitLength& LengthOf(Unit unit) {
  const auto* const found = std::ranges::find(kUnitLengths, unit, &UnitLength::unit);
  HF_CHECK(found != kUnitLengths.end(), "the unit is unknown");
  return *found;
}

PoolName OnDemandPrefix(std::string_view domain) {
  PoolName prefix;
  prefix.AddText(core::kOnDemandPrefix);
  prefix.AddText("envoy/");
  prefix.AddEscaped(domain);
  return prefix;
}

void DefineOnDemand(const PoolName& path, Rule& rule) {
  HF_CHECK(rule.limit.has_value() && rule.limit->requests > 0, "the rule has no limit to enforce");
  HF_CHECK(rule.settings.mode != limits::Mode::kLeased, "a leased pool is not created on demand");
  HF_CHECK(path.IsFixed(), "the values of a request belong in the key");
  core::LimitSpec spec{.tokens = MilliTokens{rule.limit->requests} * kOneToken,
                       .period = LengthOf(rule.limit->unit).seconds,
                       .per_key = !rule.key.IsFixed(),
                       .allow_refund = rule.settings.allow_refund,
                       .shadow = rule.shadow};
  const bool is_central = rule.settings.mode == limits::Mode::kCentral;
  spec.allow_when_unavailable = is_central && rule.settings.on_unavailable == OnUnavailable::kAllow;
  // A token bucket that counted refused hits would admit nothing for as long as an overload lasts.
  if (is_central || rule.settings.counts_refused) {
    spec.window = core::WindowKind::kFixed;
  } else {
    spec.burst = spec.tokens;
  }
  if (rule.settings.counts_refused) {
    spec.max_debt = kMilliTokensMax;
  }
  rule.kind = Rule::Kind::kOnDemand;
  rule.cost = kOneToken;
  rule.definition =
      std::make_shared<const limits::Definition>(limits::Definition{rule.settings.mode, spec});
  rule.pool = {};
  rule.pool.AddText(OnDemandName(path.ToString(), rule));
}

Rule MakeOverrideRule(std::string_view domain, const std::vector<Entry>& entries, Limit limit,
                      const Rule* matched, const RuleSettings& settings) {
  Rule rule;
  rule.settings = settings;
  rule.limit = limit;
  if (limit.requests == 0) {
    rule.kind = Rule::Kind::kForbidden;
  } else if (matched != nullptr && SharesCountWith(*matched, limit)) {
    rule.key = matched->key;
    DefineOnDemand(PoolName(), rule);
    rule.pool = matched->pool;
  } else {
    rule = MakeDescriptorRule(domain, entries, limit, settings);
  }
  if (matched != nullptr) {
    rule.charge = matched->charge;
    rule.where = matched->where;
  }
  return rule;
}

}  // namespace holdfast::envoy
