// The subcommands `quota top` and `quota explain`, which show the busiest pools and why requests
// are refused.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "programs/holdfast/quota_explain.h"
#include "programs/holdfast/refresh.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

constexpr std::uint64_t kPoolsShown = 20;

struct PoolTopOptions {
  std::string prefix;
  std::optional<std::uint64_t> limit;
  RefreshOptions refresh;
};

Result<Object> Busiest(const Invocation& invocation, client::Client& client,
                       const PoolTopOptions& options) {
  std::vector<client::Pool> busy;
  std::string page;
  do {
    auto result = client.ListPools(options.prefix, page);
    if (!result.ok()) {
      return result.error();
    }
    for (client::Pool& pool : result->pools) {
      if (RequestedRate(pool) > 0) {
        busy.push_back(std::move(pool));
      }
    }
    page = result->next_page_token;
  } while (!page.empty());
  std::stable_sort(busy.begin(), busy.end(), [](const client::Pool& a, const client::Pool& b) {
    return RequestedRate(a) > RequestedRate(b);
  });
  const std::uint64_t limit = options.limit.value_or(kPoolsShown);
  if (limit != 0 && busy.size() > limit) {
    busy.resize(limit);
  }
  std::vector<Object> rows;
  for (const client::Pool& pool : busy) {
    rows.push_back(UsageRow(invocation.format, pool));
  }
  return Object{{"pools", std::move(rows)}};
}

int Explain(const Invocation& invocation, const std::string& name, const std::string& region) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto pool = client.DescribePool(name);
    if (!pool.ok()) {
      return Fail(invocation, pool.error());
    }
    if (!pool->exists) {
      Print(invocation.format, {{"outcome", "POOL_NOT_FOUND"}, {"pool", name}});
      return static_cast<int>(kUsage);
    }
    std::string regions;
    bool known = false;
    for (const client::PoolRegion& one : pool->spec.regions) {
      known = known || one.name == region;
      regions += (regions.empty() ? "" : ", ") + one.name;
    }
    if (!known) {
      return Fail(
          invocation,
          InvalidArgument(
              "region", regions,
              fmt::format(
                  "the pool has no region \"{}\", so agents in that region get no quota from it",
                  region)));
    }
    Object output = ExplainRegion(invocation.format, *pool, region);
    output.insert(output.begin(), {"outcome", "OK"});
    Print(invocation.format, output);
    return static_cast<int>(kDone);
  });
}

}  // namespace

void AddQuotaInspectCommands(CommandLine& line) {
  auto top = std::make_shared<PoolTopOptions>();
  Verb verb = line.OnService(
      "quota top", "",
      "Show the pools with the highest demand. Demand is per second over all regions, as the "
      "agents last reported it. On a terminal the output refreshes until interrupted.");
  AddRefreshOptions(verb, top->refresh);
  verb.Text("PREFIX", top->prefix, "Show only pools whose name starts with this prefix")
      .Number("--limit", top->limit, "Maximum number of pools to show; 0 shows all (20)")
      .Example("holdfast quota top --once")
      .Exits({})
      .Run([top](const Invocation& invocation) {
        return ShowAndRefresh(invocation, top->refresh, [&](client::Client& client) {
          return Busiest(invocation, client, *top);
        });
      });

  auto name = std::make_shared<std::string>();
  auto region = std::make_shared<std::string>();
  line.OnService("quota explain", "",
                 "Explain a region's last rejected request and what happens next.")
      .Text("POOL", *name, "Name of the pool")
      .Required()
      .Text("--region", *region, "Region that rejected the request")
      .Required()
      .Example("holdfast quota explain api --region eu")
      .Exits({})
      .Run([name, region](const Invocation& invocation) {
        return Explain(invocation, *name, *region);
      });
}

}  // namespace holdfast::cli
