// Implements --check-rules: prints the limits that rules enforce by themselves, and the commands
// that create the pools which the other rules need.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "agent/daemon/quota_grpc.h"
#include "agent/envoy/on_demand.h"
#include "client/connect/service.h"
#include "common/cmdline/output.h"
#include "common/cmdline/quota_text.h"

namespace holdfast::agent_daemon {
namespace {

// One pool or limit, in both output formats.
struct CheckedPool {
  std::string line;
  cli::Object fields;
};

// Returns the tokens of all requests of one unit. The rule must have a limit.
MilliTokens TokensPerUnit(const envoy::Rule& rule) {
  return rule.limit->requests > kMilliTokensMax / rule.cost ? kMilliTokensMax
                                                            : rule.limit->requests * rule.cost;
}

// Converts the limit of a rule to the size of a pool. The burst is all requests of one unit, which
// a fixed window also admits at once. The rate is rounded down, and 0 means too low for any pool.
QuotaSize LeasedSizeFor(const envoy::Rule& rule) {
  const MilliTokens tokens = TokensPerUnit(rule);
  return {.rate = tokens / envoy::LengthOf(rule.limit->unit).seconds,
          .burst = std::max(tokens, kOneToken)};
}

std::string LeasedCommandFor(const envoy::Rule& rule, const std::string& region,
                             const std::string& service) {
  const std::string pool = rule.pool.ToString();
  const std::string create = "holdfast quota create " + pool;
  if (!rule.limit) {
    return fmt::format("# {} --rate RATE --burst TOKENS --regions {}{}  # {} has no rate_limit",
                       create, region, service, rule.where);
  }
  const QuotaSize size = LeasedSizeFor(rule);
  if (size.rate == 0) {
    return fmt::format(
        "# {}: the limit of {} is below 3.6/h, the lowest rate of a leased pool; use mode: central",
        pool, rule.where);
  }
  return fmt::format("{}{} --rate {} --burst {} --regions {}{}",
                     rule.pool.IsFixed() ? "" : "# for each value: ", create,
                     cli::ShowRate(size.rate), cli::ShowTokens(size.burst), region, service);
}

CheckedPool CheckLeasedPool(const envoy::Rule& rule, const std::string& region,
                            const std::string& service) {
  const std::string command = LeasedCommandFor(rule, region, service);
  CheckedPool pool{command,
                   {{"pool", rule.pool.ToString()}, {"rule", rule.where}, {"command", command}}};
  if (rule.limit) {
    pool.fields.push_back({"rate_milli", LeasedSizeFor(rule).rate});
    pool.fields.push_back({"burst_milli", LeasedSizeFor(rule).burst});
  }
  return pool;
}

// Describes a rule that names a pool which is not leased.
CheckedPool CheckNamedPool(const envoy::Rule& rule, const std::string& service) {
  const std::string pool = rule.pool.ToString();
  const bool per_key = !rule.key.ToString().empty();
  const std::string create =
      fmt::format("holdfast quota create {} --mode central{}", pool, per_key ? " --per-key" : "");
  std::string command;
  if (rule.settings.mode == limits::Mode::kLocal) {
    command = fmt::format("# {}: {} needs an entry of limits for each value", pool, rule.where);
  } else if (rule.limit) {
    const cli::ExactRate limit{TokensPerUnit(rule), envoy::LengthOf(rule.limit->unit).seconds};
    command =
        fmt::format("{}{} --limit {}{}", rule.pool.IsFixed() ? "" : "# for each value: ", create,
                    cli::ShowExactRate(limit), service);
  } else {
    command =
        fmt::format("# {} --limit LIMIT{}  # {} has no rate_limit", create, service, rule.where);
  }
  return {command,
          {{"pool", pool},
           {"rule", rule.where},
           {"command", command},
           {"mode", limits::ModeName(rule.settings.mode)},
           {"per_key", per_key}}};
}

// Describes a limit that the files define completely.
CheckedPool CheckDefinedLimit(const std::string& pool, const limits::Definition& definition,
                              const std::string& where) {
  const core::LimitSpec& spec = definition.spec;
  const bool is_window = spec.window != core::WindowKind::kNone;
  const std::string size = spec.period != 0
                               ? cli::ShowExactRate({spec.tokens, spec.period})
                               : cli::ShowTokens(spec.tokens) +
                                     (spec.window == core::WindowKind::kMonth ? "/month" : "/year");
  CheckedPool checked{
      fmt::format("# {}: {}, {}{}{} ({})", pool, limits::ModeName(definition.mode),
                  is_window ? "a window of " + size
                            : size + " with a burst of " + cli::ShowTokens(spec.burst),
                  spec.per_key ? ", per key" : "", spec.shadow ? ", in shadow mode" : "", where),
      {{"pool", pool},
       {"rule", where},
       {"mode", limits::ModeName(definition.mode)},
       {is_window ? "limit" : "rate", size},
       {"per_key", spec.per_key}}};
  if (!is_window) {
    checked.fields.push_back({"burst_milli", spec.burst});
  }
  return checked;
}

}  // namespace

int PrintPools(const cli::Invocation& invocation, const std::optional<LoadedRules>& rules,
               const std::string& region) {
  const std::string service = cli::SameService(invocation.connection);
  std::string lines;
  // `pools` lists what an administrator must create, and `limits` what needs nothing more.
  std::vector<cli::Object> pools;
  std::vector<cli::Object> defined;
  const auto add = [&lines](CheckedPool pool, std::vector<cli::Object>& list) {
    lines += pool.line + "\n";
    list.push_back(std::move(pool.fields));
  };
  for (const envoy::Rule* const rule : rules->rules->FirstOfEachPool()) {
    if (rule->kind == envoy::Rule::Kind::kOnDemand) {
      add(CheckDefinedLimit(rule->pool.ToString(), *rule->definition, rule->where), defined);
    } else if (rule->settings.mode == limits::Mode::kLeased) {
      add(CheckLeasedPool(*rule, region, service), pools);
    } else {
      add(CheckNamedPool(*rule, service), pools);
    }
  }
  for (const auto& [name, limit] : rules->rules->local_limits) {
    add(CheckDefinedLimit(name, {limits::Mode::kLocal, limit.spec}, limit.where), defined);
  }
  for (const std::string& warning : rules->rules->warnings) {
    cli::PrintNotice(invocation.format, warning, {{"warning", warning}});
  }
  if (invocation.format != cli::Format::kJson) {
    cli::PrintRaw(lines);
    return cli::kDone;
  }
  cli::Object answer{{"pools", std::move(pools)}};
  if (!defined.empty()) {
    answer.push_back({"limits", std::move(defined)});
  }
  cli::Print(invocation.format, answer);
  return cli::kDone;
}

}  // namespace holdfast::agent_daemon
