// Tests the reading of rule files and the matching of descriptors.
#include "agent/envoy/rules_file.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/names.h"

namespace holdfast::envoy {
namespace {

using Entries = std::vector<Entry>;

using limits::Mode;

Rules Parsed(const std::string& text, Mode mode = Mode::kLeased) {
  auto rules = ParseRules({{"r.yaml", text}}, {.defaults = {.mode = mode}});
  EXPECT_TRUE(rules.ok()) << rules.error().message;
  return rules.ok() ? *rules : Rules();
}

std::string Problem(const std::string& text) {
  const auto rules = ParseRules({{"r.yaml", text}});
  return rules.ok() ? "" : rules.error().message + " | " + rules.error().limit;
}

// Returns the pool that pays for a descriptor, or "-" if nothing limits it.
std::string PoolOf(const Rules& rules, const Entries& entries) {
  const Rule* const rule = rules.Find("shop", entries);
  return rule == nullptr                        ? "-"
         : rule->kind == Rule::Kind::kUnlimited ? "unlimited"
         : rule->kind == Rule::Kind::kForbidden ? "forbidden"
                                                : rule->pool.Expand(entries);
}

// Returns the pool and the key that pay for a descriptor.
std::string BucketOf(const Rules& rules, const Entries& entries) {
  return PoolOf(rules, entries) + " " + rules.Find("shop", entries)->key.ExpandKey(entries);
}

constexpr const char* kShop = R"(---
domain: shop
descriptors:
  - key: cluster
    value: proxy
    descriptors:
      - key: user_id
        rate_limit: {unit: Minute, requests_per_unit: 30, name: user}
  - key: tenant
    pool: tenants/{tenant}
    cost: 2.5
  - key: tenant
    value: trial
    rate_limit:
      unit: minute
      requests_per_unit: 0
  - key: path
    value: /files/*/raw
    share_threshold: true
    rate_limit: {unit: hour, requests_per_unit: 10}
    shadow_mode: true
  - key: path
    value: /api/*
    rate_limit:
      unit: second
      requests_per_unit: 5
      replaces: [{name: user}]
    detailed_metric: true
  - key: ldap
    rate_limit: {unlimited: true}
  - key: known
)";

TEST(RulesFile, FindsTheMostSpecificRuleOfTheSameDepth) {
  const Rules rules = Parsed(kShop);
  EXPECT_EQ(PoolOf(rules, {{"cluster", "proxy"}, {"user_id", "42"}}),
            "envoy/shop/cluster/proxy/user_id/42");
  EXPECT_EQ(PoolOf(rules, {{"cluster", "proxy"}}), "-");
  EXPECT_EQ(PoolOf(rules, {{"cluster", "other"}, {"user_id", "42"}}), "-");
  EXPECT_EQ(PoolOf(rules, {{"tenant", "acme"}}), "tenants/acme");
  EXPECT_EQ(PoolOf(rules, {{"tenant", "acme"}, {"user_id", "42"}}), "-");
  EXPECT_EQ(PoolOf(rules, {{"tenant", "trial"}}), "forbidden");
  EXPECT_EQ(PoolOf(rules, {{"ldap", "x"}}), "unlimited");
  EXPECT_EQ(PoolOf(rules, {{"known", "x"}}), "-");
  EXPECT_EQ(PoolOf(rules, {}), "-");
  EXPECT_EQ(rules.Find("other", {{"tenant", "acme"}}), nullptr);
}

TEST(RulesFile, TakesAStarForAnyText) {
  const Rules rules = Parsed(kShop);
  const std::string shared = "envoy/shop/path/:2ffiles:2f:2a:2fraw";
  EXPECT_EQ(PoolOf(rules, {{"path", "/files/a/raw"}}), shared);
  EXPECT_EQ(PoolOf(rules, {{"path", "/files/a/raw/b/raw"}}), shared);
  EXPECT_EQ(PoolOf(rules, {{"path", "/files/a/rawer"}}), "-");
  EXPECT_EQ(PoolOf(rules, {{"path", "/api/"}}), "envoy/shop/path/:2fapi:2f");
  EXPECT_EQ(PoolOf(rules, {{"path", "/api/v1"}}), "envoy/shop/path/:2fapi:2fv1");
}

TEST(RulesFile, KeepsLimitsCostsAndFlags) {
  const Rules rules = Parsed(kShop);
  const Rule* const user = rules.Find("shop", {{"cluster", "proxy"}, {"user_id", "42"}});
  ASSERT_NE(user, nullptr);
  EXPECT_EQ(user->limit->requests, 30U);
  EXPECT_EQ(user->limit->unit, Unit::kMinute);
  EXPECT_EQ(user->name, "user");
  EXPECT_EQ(user->where, "r.yaml:7");
  EXPECT_EQ(rules.Find("shop", {{"tenant", "acme"}})->cost, 2500U);
  EXPECT_TRUE(rules.Find("shop", {{"path", "/files/a/raw"}})->shadow);
  EXPECT_EQ(rules.Find("shop", {{"path", "/api/x"}})->replaces, std::vector<std::string>{"user"});
  EXPECT_EQ(rules.All().size(), 6U);
}

TEST(RulesFile, DifferentValuesHaveDifferentPools) {
  const Rules rules = Parsed("domain: shop\ndescriptors: [{key: t, pool: 't/{t}'}]");
  std::vector<std::string> names;
  for (const char* value : {"", ".", "..", ":", ":2e", "a/b", "A", "a", ":41", "\xc3\xa9", " "}) {
    names.push_back(PoolOf(rules, {{"t", value}}));
    EXPECT_EQ(std::count(names.begin(), names.end(), names.back()), 1) << names.back();
  }
  EXPECT_EQ(names[6], "t/:41");
  EXPECT_EQ(PoolOf(rules, {{"t", std::string(254, 'a')}}), "") << "longer than any pool's name";
}

TEST(RulesFile, AcceptsByteOrderMarksAndWindowsLineEndings) {
  std::string text = kShop;
  for (std::size_t at = 0; (at = text.find('\n', at)) != std::string::npos; at += 2) {
    text.insert(at, "\r");
  }
  const Rules rules = Parsed("\xef\xbb\xbf" + text);
  EXPECT_EQ(PoolOf(rules, {{"tenant", "acme"}}), "tenants/acme");
  EXPECT_EQ(rules.All().size(), 6U);
  std::erase(text, '\n');
  EXPECT_EQ(Parsed(text).All().size(), 6U) << "a carriage return alone ends a line";
  EXPECT_NE(Problem("domain:\xc2\xa0x\ndescriptors: []").find("no-break space"), std::string::npos);
  EXPECT_EQ(Problem(""), "r.yaml is empty | domain: NAME");
  EXPECT_EQ(Problem("# later\n"), "r.yaml is empty | domain: NAME");
  EXPECT_EQ(Problem("domain: a\ndescriptors:\n\t- key: b\n"),
            "r.yaml:3: the line is indented with a tab | indentation with spaces");
  EXPECT_TRUE(Problem("domain: [a\n").starts_with("r.yaml:2: invalid YAML: "))
      << Problem("domain: [a");
}

TEST(RulesFile, NamesLineAndKeyOfAMistake) {
  const std::string head = "domain: a\ndescriptors:\n- key: b\n  ";
  for (const auto& [text, message] : std::vector<std::pair<std::string, std::string>>{
           {"descriptors: []", "r.yaml:1: the domain is missing"},
           {"domain: a\nlimit: 1", "r.yaml:2: the file has an unknown key \"limit\""},
           {"domain: a\ndescriptors: b", "r.yaml:2: descriptors is not a list"},
           {"domain: a\ndescriptors: [{value: b}]", "r.yaml:2: a descriptor has no key"},
           {"- a", "r.yaml:1: the file must be a YAML mapping"},
           {head + "quota: true", "r.yaml:4: a descriptor has an unknown key \"quota\""},
           {"limits: []\ndescriptors: []", "r.yaml:1: the domain is missing"},
           {"domain: a\nmode: global", "r.yaml:2: mode: \"global\" is not a mode"},
           {head + "pool: p\n  on_unavailable: open", "r.yaml:5: on_unavailable: \"open\" is"},
           {head + "pool: p\n  on_unavailable: allow", "r.yaml:5: on_unavailable: only the pool's"},
           {head + "pool: p\n  allow_refund: true", "r.yaml:5: allow_refund: the pool's own"},
           {head + "pool: p\n  pool_key: '{c}'", "r.yaml:5: pool_key: \"c\" is not a key"},
           {head + "pool: p\n  pool_key: k\n  mode: leased", "r.yaml:6: mode: a leased pool"},
           {head + "pool: p\n  mode: local", "r.yaml:5: mode: no entry of limits"},
           {head + "pool: p\nlimits: [{name: p, rate: 1/s, per_key: true}]",
            "r.yaml:4: pool_key: the local limit p is per key"},
           {head + "rate_limit: {unlimited: true}\n  pool_key: k",
            "r.yaml:5: pool_key needs a pool"},
           {head + "charge: true", "r.yaml:3: charge needs a pool or a rate_limit"},
           {head + "rate_limit: {unit: day, requests_per_unit: 4294967296}",
            "r.yaml:4: requests_per_unit is \"4294967296\", which is too large"},
           {head + "rate_limit: &r {<<: *r}", "r.yaml:4: rate_limit merges too many mappings"},
           {head + "shadow_mode: maybe", "r.yaml:4: shadow_mode must be true or false"},
           {head + "value: c\n  value: d", "r.yaml:5: a descriptor has the key value twice"},
           {head + "share_threshold: true", "r.yaml:3: share_threshold applies only to values"},
           {head + "cost: 1", "r.yaml:3: cost needs a pool"},
           {head + "pool: '{b}'", "r.yaml:4: a pool name cannot begin with a placeholder"},
           {head + "pool: p/{c}",
            "r.yaml:4: \"c\" is not a key of this descriptor or of its parents"},
           {head + "pool: p/{b", "r.yaml:4: \"b\" is not a key"},
           {head + "pool: My Pool", "r.yaml:4: \"My Pool\" is not a valid pool name"},
           {head + "pool: p\n  cost: 0", "r.yaml:5: cost must be a number"},
           {head + "rate_limit: {unit: fortnight, requests_per_unit: 1}",
            "r.yaml:4: \"fortnight\" is not a valid unit"},
           {head + "rate_limit: {unit: day}", "r.yaml:4: requests_per_unit is \"\""},
           {head + "rate_limit: {unit: day, requests_per_unit: -1}", "r.yaml:4: requests_per_unit"},
           {head + "rate_limit: {unit: day, unlimited: true}",
            "r.yaml:4: rate_limit cannot have both"},
           {head + "\n- key: b", "r.yaml:5: the descriptor b  is defined twice"},
           {"domain: a\n---\ndomain: a",
            "r.yaml:3: rules for the domain \"a\" are already defined"},
           {"domain: a\ndescriptors: &d\n- key: b\n  descriptors: *d",
            "r.yaml:3: there are too"}}) {
    EXPECT_TRUE(Problem(text).starts_with(message)) << text << "\n  " << Problem(text);
  }
}

TEST(RulesFile, CentralRulesKeepTheValuesOfARequestInTheKey) {
  const Rules rules = Parsed(kShop, Mode::kCentral);
  EXPECT_EQ(BucketOf(rules, {{"cluster", "proxy"}, {"user_id", "Ann"}}),
            "auto/envoy/shop/cluster/proxy/user_id/:any/minute Ann");
  EXPECT_EQ(BucketOf(rules, {{"path", "/files/a/raw"}}),
            "auto/envoy/shop/path/:2ffiles:2f:2a:2fraw/hour ");
  EXPECT_EQ(BucketOf(rules, {{"path", "/api/v1"}}),
            "auto/envoy/shop/path/:2fapi:2f:2a:any/second /api/v1");
  EXPECT_EQ(BucketOf(rules, {{"tenant", "acme"}}), "tenants/acme ");
  EXPECT_EQ(PoolOf(rules, {{"tenant", "trial"}}), "forbidden");
  const Rules nested = Parsed(
      "domain: shop\nmode: local\ndescriptors: [{key: a, descriptors: [{key: b, rate_limit: "
      "{unit: day, requests_per_unit: 1}}]}]");
  EXPECT_EQ(BucketOf(nested, {{"a", "x,1:y"}, {"b", ""}}),
            "auto/envoy/shop/a/:any/b/:any/day.local 5:x,1:y,0:");
}

TEST(RulesFile, UnitsHaveTheLengthsOfEnvoyproxyRatelimit) {
  for (const auto& [unit, days] : {std::pair("day", 1U), std::pair("WEEK", 7U),
                                   std::pair("month", 30U), std::pair("year", 365U)}) {
    const std::string text =
        std::string("domain: shop\ndescriptors: [{key: k, value: v, rate_limit: {unit: ") + unit +
        ", requests_per_unit: 1_000}}]";
    const auto spec = [&](Mode mode) {
      return Parsed(text, mode).Find("shop", {{"k", "v"}})->definition->spec;
    };
    core::LimitSpec expected{
        .tokens = 1'000'000, .period = days * 86'400UL, .window = core::WindowKind::kFixed};
    EXPECT_EQ(spec(Mode::kCentral), expected) << unit;
    expected.window = core::WindowKind::kNone;
    expected.burst = expected.tokens;
    EXPECT_EQ(spec(Mode::kLocal), expected) << unit;
  }
}

TEST(RulesFile, HashesLongNames) {
  const std::string start(400, 'A');
  const std::string limit = ", rate_limit: {unit: hour, requests_per_unit: 1}}\n";
  const Rules rules = Parsed("domain: shop\ndescriptors:\n- {key: k, value: " + start + "1" +
                                 limit + "- {key: k, value: " + start + "2" + limit,
                             Mode::kCentral);
  const std::string first = PoolOf(rules, {{"k", start + "1"}});
  EXPECT_TRUE(names::ValidateResource(first).ok()) << first;
  EXPECT_TRUE(first.starts_with("auto/envoy/shop/k/") && first.ends_with("/hour")) << first;
  EXPECT_NE(first, PoolOf(rules, {{"k", start + "2"}}));
}

TEST(RulesFile, AcceptsWhatEnvoyproxyRatelimitAccepts) {
  const Rules rules = Parsed(R"(
domain: shop
descriptors:
  - key: a
    quota_mode: true
    metadata: {team: {name: search}, tags: [1, 2]}
    rate_limit: &usual {unit: hour, requests_per_unit: 5}
  - key: b
    rate_limit: {<<: [*usual, {unit: day}], requests_per_unit: 7, shadow_mode: true}
)");
  EXPECT_TRUE(rules.Find("shop", {{"a", "x"}})->quota_mode);
  const Rule& merged = *rules.Find("shop", {{"b", "x"}});
  EXPECT_EQ(merged.limit->requests, 7U);
  EXPECT_EQ(merged.limit->unit, Unit::kHour);
  EXPECT_FALSE(merged.shadow);
  EXPECT_EQ(rules.warnings,
            std::vector<std::string>{"r.yaml:9: the key shadow_mode has no effect in rate_limit"});
}

TEST(RulesFile, OnlyLeasedRulesNeedARegion) {
  const auto parse = [](const std::string& rule) {
    return ParseRules({{"a.yaml", "domain: shop\ndescriptors: [{key: k, " + rule + "}]"},
                       {"b.yaml", "limits: [{name: near, rate: 1/s}]"}},
                      {.has_region = false});
  };
  const std::string limit = "rate_limit: {unit: day, requests_per_unit: 1}";
  for (const std::string& rule :
       std::vector<std::string>{"pool: near", "pool: p, mode: central", "pool: p, pool_key: '{k}'",
                                limit + ", mode: local", "rate_limit: {unlimited: true}"}) {
    EXPECT_TRUE(parse(rule).ok()) << rule;
  }
  EXPECT_FALSE(parse(limit).ok());
  EXPECT_FALSE(parse("pool: p").ok());
}

TEST(RulesFile, ReadsNamedLocalLimits) {
  const Rules rules = Parsed(R"(
limits:
  - {name: per-address, rate: 100/min, burst: 20, per_key: true, shadow: true}
  - {name: logins, rate: 5/15min, allow_refund: true, max_debt: 0}
  - {name: daily, limit: 1000/day, window_offset: -5h}
  - {name: monthly, limit: 2k/month}
)");
  EXPECT_TRUE(rules.domains.empty());
  using Spec = core::LimitSpec;
  const auto spec = [&](const char* name) { return rules.local_limits.at(name).spec; };
  EXPECT_EQ(
      spec("per-address"),
      (Spec{.tokens = 100'000, .period = 60, .burst = 20'000, .per_key = true, .shadow = true}));
  EXPECT_EQ(
      spec("logins"),
      (Spec{.tokens = 5000, .period = 900, .burst = 5000, .max_debt = 0, .allow_refund = true}));
  EXPECT_EQ(spec("daily"), (Spec{.tokens = 1'000'000,
                                 .period = 86'400,
                                 .window = core::WindowKind::kFixed,
                                 .window_offset = -18'000}));
  EXPECT_EQ(spec("monthly"), (Spec{.tokens = 2'000'000, .window = core::WindowKind::kMonth}));
}

TEST(RulesFile, NamesLineAndFieldOfABadLocalLimit) {
  const std::string head = "limits:\n- name: a\n  ";
  for (const auto& [text, message] : std::vector<std::pair<std::string, std::string>>{
           {"limits: 1", "r.yaml:1: limits is not a list"},
           {"limits: [{rate: 1/s}]", "r.yaml:1: a local limit has no name"},
           {"limits: [{name: A b, rate: 1/s}]", "r.yaml:1: name: \"A b\" is not a valid"},
           {"limits: [{name: auto/a, rate: 1/s}]", "r.yaml:1: name: names that begin with auto/"},
           {head + "burst: 5", "r.yaml:2: a local limit needs either rate or limit"},
           {head + "rate: 1/s\n  limit: 1/s", "r.yaml:2: a local limit needs either"},
           {head + "limit: 9/day\n  burst: 5", "r.yaml:4: burst: a window admits"},
           {head + "limit: 0.5/day", "r.yaml:3: limit: "},
           {head + "rate: 100", "r.yaml:3: rate: "},
           {head + "rate: 99999999999999999999/s", "r.yaml:3: rate: "},
           {head + "rate: 1/s\n  burst: 0", "r.yaml:4: burst: "},
           {head + "rate: 1/s\n  window_offset: 1h", "r.yaml:4: window_offset: a token bucket"},
           {head + "rate: 1/s\n  mode: central", "r.yaml:4: a local limit has an unknown key"},
           {head + "rate: 1/s\n- {name: a, rate: 2/s}",
            "r.yaml:4: name: the local limit a is already defined at r.yaml:2"}}) {
    EXPECT_TRUE(Problem(text).starts_with(message)) << text << "\n  " << Problem(text);
  }
}

TEST(RulesFile, SaysWhatCannotBeRead) {
  const auto rules = ReadRulesFiles("/nowhere/rules.yaml");
  ASSERT_FALSE(rules.ok());
  EXPECT_EQ(rules.error().message, "cannot read /nowhere/rules.yaml: No such file or directory");
}

}  // namespace
}  // namespace holdfast::envoy
