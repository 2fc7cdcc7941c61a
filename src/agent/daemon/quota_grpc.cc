// Builds the agent's gRPC quota methods from Envoy rules, and prints the pools that they need.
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

namespace holdfast::agent_daemon {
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

// Converts the limit of a rule to the size of a pool. The burst is all requests of one unit, which
// a fixed window also admits at once. The rate is rounded down, and 0 means too low for any pool.
QuotaSize SizeFor(const envoy::Rule& rule) {
  const std::uint64_t tokens = std::min(rule.limit->requests * rule.cost, kMilliTokensMax);
  return {.rate = tokens / SecondsOf(rule.limit->unit), .burst = std::max(tokens, kOneToken)};
}

std::string CommandFor(const envoy::Rule& rule, const std::string& region,
                       const std::string& service) {
  const std::string pool = rule.pool.ToString();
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
                     rule.pool.IsFixed() ? "" : "# for each value: ", create,
                     cli::ShowRate(size.rate), cli::ShowTokens(size.burst), region, service);
}

// Returns the first rule of each pool.
std::vector<const envoy::Rule*> RulesWithPools(const envoy::Rules& rules) {
  std::set<std::string> seen;
  std::vector<const envoy::Rule*> found;
  for (const envoy::Rule* rule : rules.All()) {
    if (rule->kind == envoy::Rule::Kind::kPool && seen.insert(rule->pool.ToString()).second) {
      found.push_back(rule);
    }
  }
  return found;
}

}  // namespace

void AddGrpcOptions(cli::Verb& verb, GrpcOptions& options) {
  verb.Text("--grpc", options.listen,
            "HOST:PORT of the gRPC listener for local processes and Envoy (off; with --rules "
            "127.0.0.1:8081)")
      .Path("--rules", options.rules,
            "Rules that map Envoy's descriptors to pools: a configuration file of "
            "envoyproxy/ratelimit, or a directory of such files")
      .Flag("--check-rules", options.check_rules,
            "Validate the rules, print the commands that create their pools, and exit");
}

Result<std::optional<envoy::Rules>> LoadRules(const GrpcOptions& options) {
  if (options.rules.empty()) {
    if (options.check_rules) {
      return InvalidArgument("check-rules", "together with --rules", "--check-rules needs --rules");
    }
    return std::optional<envoy::Rules>();
  }
  Result<envoy::Rules> rules = envoy::ReadRules(options.rules);
  if (!rules.ok()) {
    return rules.error();
  }
  return std::optional(std::move(*rules));
}

int PrintPools(const cli::Invocation& invocation, const std::optional<envoy::Rules>& rules,
               const std::string& region) {
  const std::string service = cli::SameService(invocation.connection);
  std::vector<cli::Object> pools;
  std::string lines;
  for (const envoy::Rule* rule : RulesWithPools(*rules)) {
    const std::string command = CommandFor(*rule, region, service);
    lines += command + "\n";
    cli::Object pool{{"pool", rule->pool.ToString()}, {"rule", rule->where}, {"command", command}};
    if (rule->limit) {
      pool.push_back({"rate_milli", SizeFor(*rule).rate});
      pool.push_back({"burst_milli", SizeFor(*rule).burst});
    }
    pools.push_back(std::move(pool));
  }
  if (invocation.format == cli::Format::kJson) {
    cli::Print(invocation.format, {{"pools", std::move(pools)}});
  } else {
    cli::PrintRaw(lines);
  }
  return cli::kDone;
}

std::string GrpcAddressOf(const GrpcOptions& options) {
  return options.listen.empty() && !options.rules.empty() ? kDefaultListen : options.listen;
}

std::size_t CountPools(const std::optional<envoy::Rules>& rules) {
  return rules.has_value() ? RulesWithPools(*rules).size() : 0;
}

Result<agent::GrpcFront::Methods> MakeQuotaMethods(std::optional<envoy::Rules> rules,
                                                   agent::Agent& agent) {
  const agent::TakeFunction take = [&agent](const auto& prices) { return agent.Take(prices); };
  if (rules) {
    // These takes get no tokens yet, but they make the agent request a lease for each pool. The
    // lease is then there when the first real request comes.
    for (const envoy::Rule* rule : RulesWithPools(*rules)) {
      if (rule->pool.IsFixed()) {
        if (const auto taken = take({{rule->pool.Expand({}), rule->cost}}); !taken.ok()) {
          return taken.error();
        }
      }
    }
  }
  return agent::GrpcFront::Methods{
      {agent::kAllow, agent::Allow(take)},
      {envoy::kShouldRateLimit, envoy::ShouldRateLimit(std::move(rules), take)}};
}

}  // namespace holdfast::agent_daemon
