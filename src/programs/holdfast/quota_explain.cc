// Sums up a region's leases and demand, and puts the cause of its last refusal into words.
#include "programs/holdfast/quota_explain.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/cmdline/quota_text.h"

namespace holdfast::cli {
namespace {

using client::PoolSize;
using client::RefusalOfPool;

const char* ReasonName(RefusalOfPool reason) {
  switch (reason) {
    case RefusalOfPool::kNone:
      break;
    case RefusalOfPool::kEmpty:
      return "EMPTY";
    case RefusalOfPool::kNoLease:
      return "NO_LEASE";
    case RefusalOfPool::kAboveBurst:
      return "ABOVE_BURST";
    case RefusalOfPool::kAbovePool:
      return "ABOVE_POOL";
  }
  return "NONE";
}

// One region's leases and demand, and the demand of all regions.
struct RegionSummary {
  PoolSize leased;   // The acknowledged size.
  PoolSize counted;  // The larger of the acknowledged and the offered size.
  std::optional<PoolSize> offered;
  std::uint64_t asked = 0;
  std::uint64_t asked_of_all = 0;
  const client::PoolUsage* refused = nullptr;  // The agent with the latest refusal.
  bool has_agent = false;
};

RegionSummary SummarizeRegion(const client::Pool& pool, const std::string& region) {
  RegionSummary summary;
  for (const client::PoolAgent& agent : pool.leases) {
    if (agent.region != region) {
      continue;
    }
    summary.has_agent = true;
    const PoolSize& size = agent.lease.size;
    const PoolSize next = agent.offered.has_value() ? agent.offered->size : size;
    summary.leased.rate += size.rate;
    summary.leased.burst += size.burst;
    summary.counted.rate += std::max(size.rate, next.rate);
    summary.counted.burst += std::max(size.burst, next.burst);
    if (next != size) {
      summary.offered = next;
    }
  }
  for (const client::PoolUsage& usage : pool.usage) {
    summary.asked_of_all += usage.asked;
    if (usage.region != region) {
      continue;
    }
    summary.has_agent = true;
    summary.asked += usage.asked;
    const bool refused = usage.last_refusal != RefusalOfPool::kNone;
    if (refused &&
        (summary.refused == nullptr || usage.refused_ago < summary.refused->refused_ago)) {
      summary.refused = &usage;
    }
  }
  return summary;
}

std::string ExplainEmptyBucket(const client::Pool& pool, const RegionSummary& now) {
  if (now.asked_of_all > pool.spec.limit.rate) {
    return fmt::format(
        "the tokens were spent: the demand of all regions is {}, and the pool's rate is {}",
        FormatMeasuredRate(now.asked_of_all), ShowRate(pool.spec.limit.rate));
  }
  if (now.asked > now.leased.rate) {
    return fmt::format(
        "the tokens were spent: the region's demand is {} and its leased rate is {}; the pool has "
        "spare quota, so the region gets more within seconds",
        FormatMeasuredRate(now.asked), FormatMeasuredRate(now.leased.rate));
  }
  return fmt::format(
      "the tokens were spent: more requests arrived at once than the burst of {} allows",
      ShowTokens(now.leased.burst));
}

std::string ExplainRefusal(const client::Pool& pool, const RegionSummary& now) {
  if (!now.has_agent) {
    return "no agent in this region has used the pool recently";
  }
  if (now.refused == nullptr) {
    return pool.usage.empty() ? "unknown: run this command against the leader"
                              : "nothing was refused";
  }
  switch (now.refused->last_refusal) {
    case RefusalOfPool::kEmpty:
      return ExplainEmptyBucket(pool, now);
    case RefusalOfPool::kNoLease:
      if (now.leased.burst > 0) {
        return "the agent had no lease at that time: it had not used the pool before, or the "
               "service was unreachable until the lease expired. It has a lease now";
      }
      return now.offered.has_value()
                 ? "the agent has no lease yet, but the service has offered it one"
                 : "the agent has no lease yet: other agents must shrink their leases first";
    case RefusalOfPool::kAboveBurst:
      return "the request costs more than the agent's burst; the agent has requested a larger one";
    case RefusalOfPool::kAbovePool:
      return fmt::format("the request costs more than the burst of the whole pool, which is {}",
                         ShowTokens(pool.spec.limit.burst));
    case RefusalOfPool::kNone:
      break;
  }
  return "the service gave a reason that this release of holdfast does not know";
}

// Describes what will happen next, or returns an empty string if there is nothing to wait for.
std::string DescribeNextStep(const RegionSummary& now) {
  if (now.offered.has_value()) {
    return fmt::format("the agent gets {} and a burst of {} with its next renewal",
                       FormatMeasuredRate(now.offered->rate), ShowTokens(now.offered->burst));
  }
  if (now.refused == nullptr || now.refused->last_refusal != RefusalOfPool::kEmpty ||
      now.leased.rate == 0) {
    return {};
  }
  const std::uint64_t cost = now.refused->refused_cost;
  const std::uint64_t missing = cost - std::min(cost, now.refused->balance);
  return missing == 0 ? fmt::format("the request would be admitted now: the balance is {}",
                                    ShowTokens(now.refused->balance))
                      : fmt::format("the missing tokens are refilled within {}",
                                    ShowDuration(Millis(static_cast<std::int64_t>(
                                        missing * 1000 / now.leased.rate + 1))));
}

Object SizeOf(const PoolSize& size) {
  return {{"rate_milli", size.rate}, {"burst_milli", size.burst}};
}

std::vector<Object> AgentsOf(const client::Pool& pool, const std::string& region) {
  std::vector<Object> rows;
  for (const client::PoolAgent& agent : pool.leases) {
    if (agent.region != region) {
      continue;
    }
    Object row = {{"agent", agent.agent},
                  {"epoch", agent.epoch},
                  {"rate_milli", agent.lease.size.rate},
                  {"burst_milli", agent.lease.size.burst},
                  {"left_ms", ToMillis(agent.left)}};
    for (const client::PoolUsage& usage : pool.usage) {
      if (usage.agent == agent.agent) {
        row.push_back({"balance_milli", usage.balance});
        row.push_back({"asked_rate_milli", usage.asked});
        row.push_back({"refused_rate_milli", usage.refused});
        row.push_back({"heard_ms", ToMillis(usage.ago)});
      }
    }
    rows.push_back(std::move(row));
  }
  return rows;
}

}  // namespace

std::string FormatMeasuredRate(std::uint64_t rate) {
  return fmt::format("{:.4g}/s", static_cast<double>(rate) / 1000);
}

Object ExplainRegion(Format format, const client::Pool& pool, const std::string& region) {
  const RegionSummary now = SummarizeRegion(pool, region);
  Object output = {{"pool", pool.name},
                   {"mode", "leased"},
                   {"region", region},
                   {"why", ExplainRefusal(pool, now)}};
  if (const std::string next = DescribeNextStep(now); !next.empty()) {
    output.push_back({"next", next});
  }
  if (now.refused != nullptr) {
    output.push_back({"reason", ReasonName(now.refused->last_refusal)});
    output.push_back({"refused_ago_ms", ToMillis(now.refused->refused_ago)});
    output.push_back({"cost_milli", now.refused->refused_cost});
    output.push_back({"balance_then_milli", now.refused->balance_then});
  }
  if (format == Format::kJson || now.has_agent) {
    output.push_back({"counted", SizeOf(now.counted)});
    output.push_back({"limit", SizeOf(pool.spec.limit)});
    output.push_back({"free", SizeOf(pool.free)});
    output.push_back({"agents", AgentsOf(pool, region)});
  }
  return output;
}

std::uint64_t RequestedRate(const client::Pool& pool) {
  std::uint64_t asked = 0;
  for (const client::PoolUsage& usage : pool.usage) {
    asked += usage.asked;
  }
  return asked;
}

Object UsageRow(Format format, const client::Pool& pool) {
  std::uint64_t refused = 0;
  for (const client::PoolUsage& usage : pool.usage) {
    refused += usage.refused;
  }
  const std::uint64_t limit = pool.spec.limit.rate;
  const std::uint64_t leased = limit - std::min(limit, pool.free.rate);
  if (format == Format::kJson) {
    return {{"pool", pool.name},
            {"mode", "leased"},
            {"asked_rate_milli", RequestedRate(pool)},
            {"refused_rate_milli", refused},
            {"leased_rate_milli", leased},
            {"rate_milli", limit},
            {"agents", pool.usage.size()}};
  }
  return {{"asked", FormatMeasuredRate(RequestedRate(pool))},
          {"refused", FormatMeasuredRate(refused)},
          {"leased", FormatMeasuredRate(leased)},
          {"limit", ShowRate(limit)},
          {"agents", pool.usage.size()},
          {"mode", "leased"},
          {"pool", pool.name}};
}

}  // namespace holdfast::cli
