// Tests the reading of rule files and the matching of descriptors.
#include "agent/envoy/rules_file.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace holdfast::envoy {
namespace {

using Entries = std::vector<Entry>;

Rules Parsed(const std::string& text) {
  auto rules = ParseRules({{"r.yaml", text}});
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
           {"domain: a\nlimits: 1", "r.yaml:2: the file has an unknown key \"limits\""},
           {"domain: a\ndescriptors: b", "r.yaml:2: descriptors is not a list"},
           {"domain: a\ndescriptors: [{value: b}]", "r.yaml:2: a descriptor has no key"},
           {"- a", "r.yaml:1: the file must be a YAML mapping"},
           {head + "quota_mode: true", "r.yaml:4: a descriptor has an unknown key \"quota_mode\""},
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

TEST(RulesFile, SaysWhatCannotBeRead) {
  const auto rules = ReadRules("/nowhere/rules.yaml");
  ASSERT_FALSE(rules.ok());
  EXPECT_EQ(rules.error().message, "cannot read /nowhere/rules.yaml");
}

}  // namespace
}  // namespace holdfast::envoy
