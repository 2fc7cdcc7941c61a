// The subcommands `quota top` and `quota explain`, which show the busiest pools and why requests
// are refused.
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "programs/holdfast/central_output.h"
#include "programs/holdfast/pool_lookup.h"
#include "programs/holdfast/quota_explain.h"
#include "programs/holdfast/refresh.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

constexpr std::uint64_t kPoolsShown = 20;

struct PoolTopOptions {
  std::string prefix;
  std::optional<std::uint64_t> limit;
  bool keys = false;
  RefreshOptions refresh;
};

struct ExplainOptions {
  BucketArguments bucket;
  std::optional<std::string> region;
};

Result<Object> Busiest(const Invocation& invocation, client::Client& client,
                       const PoolTopOptions& options) {
  const auto all = ListAllPools(client, invocation.connection, options.prefix);
  if (!all.ok()) {
    return all.error();
  }
  std::multimap<std::uint64_t, Object, std::greater<>> by_demand;
  for (const client::Pool& pool : all->leased) {
    if (const std::uint64_t rate = RequestedRate(pool); rate > 0) {
      by_demand.emplace(rate, UsageRow(invocation.format, pool));
    }
  }
  for (const client::CentralPool& pool : all->central) {
    if (const std::uint64_t rate = ToMilliRate(pool.rates.requests); rate > 0) {
      by_demand.emplace(rate, CentralUsageRow(invocation.format, pool));
    }
  }
  const std::uint64_t limit = options.limit.value_or(kPoolsShown);
  std::vector<Object> rows;
  for (auto& [rate, row] : by_demand) {
    if (limit == 0 || rows.size() < limit) {
      rows.push_back(std::move(row));
    }
  }
  return Object{{"pools", std::move(rows)}};
}

Result<Object> FetchBusiestKeys(const Invocation& invocation, client::Client& client,
                                const PoolTopOptions& options) {
  if (options.prefix.empty()) {
    return InvalidArgument("pool", "a per-key pool", "--keys needs the name of a pool");
  }
  const auto pool = FindPool(client, options.prefix);
  if (!pool.ok()) {
    return pool.error();
  }
  if (!pool->central.spec.per_key) {
    return InvalidArgument("pool", "a per-key pool", "there is no per-key pool " + options.prefix);
  }
  return BusiestKeys(invocation.format, pool->central, options.limit.value_or(0));
}

Result<Object> ExplainLeased(Format format, const client::Pool& pool,
                             const std::optional<std::string>& region) {
  std::string regions;
  for (const client::PoolRegion& one : pool.spec.regions) {
    if (one.name == region) {
      return ExplainRegion(format, pool, one.name);
    }
    regions += (regions.empty() ? "" : ", ") + one.name;
  }
  return InvalidArgument(
      "region", regions,
      region.has_value()
          ? fmt::format("the pool has no region \"{}\", so agents in that region get no quota from "
                        "it",
                        *region)
          : "the pool is leased, so --region must name the region that rejected the request");
}

int Explain(const Invocation& invocation, const ExplainOptions& options) {
  return WithPoolClient(invocation, options.bucket.pool, [&](client::Client& client) {
    const auto pool = FindPool(client, options.bucket.pool, options.bucket.key);
    if (!pool.ok()) {
      return Fail(invocation, pool.error());
    }
    if (!pool->leased.exists && !pool->central.exists) {
      return RefusePool(invocation, "POOL_NOT_FOUND", options.bucket.pool);
    }
    if (pool->central.exists && options.region.has_value()) {
      return Fail(invocation, InvalidArgument("region", "only for a leased pool",
                                              "the pool is central, so all regions share its "
                                              "buckets: omit --region"));
    }
    Result<Object> output =
        pool->central.exists ? ExplainCentral(invocation.format, pool->central, options.bucket.key)
                             : ExplainLeased(invocation.format, pool->leased, options.region);
    if (!output.ok()) {
      return Fail(invocation, output.error());
    }
    output->insert(output->begin(), {"outcome", "OK"});
    Print(invocation.format, *output);
    return static_cast<int>(kDone);
  });
}

}  // namespace

void AddQuotaInspectCommands(CommandLine& line) {
  auto top = std::make_shared<PoolTopOptions>();
  Verb verb = line.OnService(
      "quota top", "",
      "Show the pools or the keys with the highest demand. Demand is per second over all regions. "
      "On a terminal the output refreshes until interrupted.");
  AddRefreshOptions(verb, top->refresh);
  verb.Text("PREFIX", top->prefix, "Show only pools whose name starts with this prefix")
      .Number("--limit", top->limit, "Maximum number of rows to show; 0 shows all (20)")
      .Flag("--keys", top->keys, "Show the busiest keys of the per-key pool that PREFIX names")
      .Example("holdfast quota top --once\n  holdfast quota top plan --keys --once")
      .Exits({})
      .Run([top](const Invocation& invocation) {
        return ShowAndRefresh(invocation, top->refresh, [&](client::Client& client) {
          return top->keys ? FetchBusiestKeys(invocation, client, *top)
                           : Busiest(invocation, client, *top);
        });
      });

  auto options = std::make_shared<ExplainOptions>();
  Verb explain = line.OnService(
      "quota explain", "",
      "Explain why requests are rejected and what happens next. For a leased pool this concerns a "
      "region's last rejected request, and for a central pool the next request.");
  options->bucket.AddTo(explain);
  explain.Text("--region", options->region, "Region that rejected the request, for a leased pool")
      .Example("holdfast quota explain api --region eu\n  holdfast quota explain plan alice")
      .Exits({})
      .Run([options](const Invocation& invocation) {
        const Invocation adopted = options->bucket.AdoptKeyOption(invocation);
        return Explain(adopted, *options);
      });
}

}  // namespace holdfast::cli
