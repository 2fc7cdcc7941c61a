#include "agent/daemon/quota_grpc.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "agent/envoy/rules_file.h"
#include "agent/envoy/should_rate_limit.h"
#include "agent/quota/allow.h"
#include "client/connect/service.h"
#include "common/cmdline/output.h"
#include "common/cmdline/quota_text.h"

namespace holdfast::cli {
namespace {

constexpr const char* kDefaultListen = "127.0.0.1:8081";

std::uint64_t SecondsOf(envoy::Unit unit) {
  constexpr std::uint64_t kDay = 86'400;
  switch (unit) {
    case envoy::Unit::kSecond:
      return 1;
    case envoy::Unit::kMinute:
      return 60;
    case envoy::Unit::kHour:
      return 3600;
    case envoy::Unit::kDay:
      return kDay;
    case envoy::Unit::kWeek:
      return 7 * kDay;
    case envoy::Unit::kMonth:
      return 30 * kDay;
    case envoy::Unit::kYear:
      return 365 * kDay;
  }
  return 1;
}

// The rate of the limit, and all requests of one unit at once, as a window that has just begun lets
// them through. Rounded down; a rate of 0 is too low for any pool.
QuotaSize SizeFor(const envoy::Rule& rule) {
  const std::uint64_t tokens = std::min(rule.limit->requests * rule.cost, kMilliTokensMax);
  return {.rate = tokens / SecondsOf(rule.limit->unit), .burst = std::max(tokens, kOneToken)};
}

std::string CommandFor(const envoy::Rule& rule, const std::string& region,
                       const std::string& service) {
  const std::string pool = rule.pool.Shown();
  const std::string create = "holdfast quota create " + pool;
  if (!rule.limit) {
    return fmt::format("# {} --rate RATE --burst TOKENS --regions {}{}  # {} has no rate_limit",
                       create, region, service, rule.where);
  }
  const QuotaSize size = SizeFor(rule);
  if (size.rate == 0) {
    return fmt::format("# {}: the limit of {} is below 3.6/h, the lowest rate of a pool", pool,
                       rule.where);
  }
  return fmt::format("{}{} --rate {} --burst {} --regions {}{}",
                     rule.pool.IsFixed() ? "" : "# for each value: ", create, ShowRate(size.rate),
                     ShowTokens(size.burst), region, service);
}

// Once for each pool, whatever number of rules it has.
std::vector<const envoy::Rule*> RulesWithPools(const envoy::Rules& rules) {
  std::set<std::string> seen;
  std::vector<const envoy::Rule*> found;
  for (const envoy::Rule* rule : rules.All()) {
    if (rule->kind == envoy::Rule::Kind::kPool && seen.insert(rule->pool.Shown()).second) {
      found.push_back(rule);
    }
  }
  return found;
}

}  // namespace

void AddGrpcOptions(Verb& verb, GrpcOptions& options) {
  verb.Text("--grpc", options.listen,
            "HOST:PORT of the gRPC listener, for the same processes and for Envoy (off; with "
            "--rules 127.0.0.1:8081)")
      .Path("--rules", options.rules,
            "Which pools Envoy's descriptors spend: a configuration file of envoyproxy/ratelimit, "
            "or a folder of them")
      .Flag("--check-rules", options.check_rules,
            "Read the rules, print the commands that make their pools, and end");
}

Result<std::optional<envoy::Rules>> RulesOf(const GrpcOptions& options) {
  if (options.rules.empty()) {
    if (options.check_rules) {
      return InvalidArgument("check-rules", "together with --rules", "there are no rules to check");
    }
    return std::optional<envoy::Rules>();
  }
  Result<envoy::Rules> rules = envoy::ReadRules(options.rules);
  if (!rules.ok()) {
    return rules.error();
  }
  return std::optional(std::move(*rules));
}

int PrintPoolsOf(const Invocation& invocation, const std::optional<envoy::Rules>& rules,
                 const std::string& region) {
  const std::string service = SameService(invocation.connection);
  std::vector<Object> pools;
  std::string lines;
  for (const envoy::Rule* rule : RulesWithPools(*rules)) {
    const std::string command = CommandFor(*rule, region, service);
    lines += command + "\n";
    Object pool{{"pool", rule->pool.Shown()}, {"rule", rule->where}, {"command", command}};
    if (rule->limit) {
      pool.push_back({"rate_milli", SizeFor(*rule).rate});
      pool.push_back({"burst_milli", SizeFor(*rule).burst});
    }
    pools.push_back(std::move(pool));
  }
  if (invocation.format == Format::kJson) {
    Print(invocation.format, {{"pools", std::move(pools)}});
  } else {
    PrintRaw(lines);
  }
  return kDone;
}

std::string ListenOf(const GrpcOptions& options) {
  return options.listen.empty() && !options.rules.empty() ? kDefaultListen : options.listen;
}

std::size_t PoolsOf(const std::optional<envoy::Rules>& rules) {
  return rules.has_value() ? RulesWithPools(*rules).size() : 0;
}

Result<agent::GrpcFront::Methods> MethodsOf(std::optional<envoy::Rules> rules,
                                            agent::Agent& agent) {
  const agent::Take take = [&agent](const auto& prices) { return agent.Take(prices); };
  if (rules) {
    // Nobody has a token yet, but the agent asks for a lease of what somebody wanted to spend: it
    // is there when the first request comes.
    for (const envoy::Rule* rule : RulesWithPools(*rules)) {
      if (rule->pool.IsFixed()) {
        if (const auto taken = take({{rule->pool.For({}), rule->cost}}); !taken.ok()) {
          return taken.error();
        }
      }
    }
  }
  return agent::GrpcFront::Methods{
      {agent::kAllow, agent::Allow(take)},
      {envoy::kShouldRateLimit, envoy::ShouldRateLimit(std::move(rules), take)}};
}

}  // namespace holdfast::cli
