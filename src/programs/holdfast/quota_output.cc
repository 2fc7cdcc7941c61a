// Builds the output objects for pools, regions and leases.
#include "programs/holdfast/quota_output.h"

#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/cmdline/quota_text.h"

namespace holdfast::cli {
namespace {

Object SizeFields(const client::PoolSize& size) {
  return {{"rate_milli", size.rate}, {"burst_milli", size.burst}};
}

// Returns the most that all regions may admit in any one minute: the burst plus a minute of the
// rate.
std::uint64_t MaxPerMinute(const client::PoolSize& size) {
  return size.burst + 60 * size.rate;
}

// Returns the limit that applies once no more than the configured size is leased.
client::PoolSize EventualLimit(const client::PoolSpec& spec) {
  client::PoolSize size = spec.limit;
  size.burst += spec.unfunded ? spec.reserve * spec.regions.size() : 0;
  return size;
}

std::string MinuteInWords(const client::Pool& pool) {
  const std::string now = ShowTokens(MaxPerMinute(pool.in_force));
  const std::string eventually = ShowTokens(MaxPerMinute(EventualLimit(pool.spec)));
  const std::string limit = fmt::format("up to {} in any one minute", now);
  if (pool.spec.shadow) {
    return "everything, because the pool is in shadow mode; otherwise " + limit;
  }
  return now == eventually
             ? limit
             : fmt::format("{}; {} once the agents have applied the new size", limit, eventually);
}

Object RegionRow(const client::PoolRegion& region) {
  Object row = {{"region", region.name}, {"weight", region.weight}};
  if (region.floor != client::PoolSize{}) {
    row.push_back({"floor_rate_milli", region.floor.rate});
    row.push_back({"floor_burst_milli", region.floor.burst});
  }
  return row;
}

Object LeaseFields(const client::PoolLease& lease) {
  Object fields = SizeFields(lease.size);
  fields.push_back({"reserve_milli", lease.reserve});
  fields.push_back({"shadow", lease.shadow});
  return fields;
}

Object AgentRow(const client::PoolAgent& agent) {
  Object row = {{"agent", agent.agent}, {"region", agent.region}};
  for (Field& field : LeaseFields(agent.lease)) {
    row.push_back(std::move(field));
  }
  row.push_back({"left_ms", ToMillis(agent.left)});
  row.push_back({"epoch", agent.epoch});
  if (agent.offered.has_value()) {
    row.push_back({"offered", LeaseFields(*agent.offered)});
  }
  return row;
}

}  // namespace

Object PoolRow(const client::Pool& pool) {
  const client::PoolSpec& spec = pool.spec;
  std::vector<Object> regions;
  for (const client::PoolRegion& region : spec.regions) {
    regions.push_back(RegionRow(region));
  }
  Object row = {{"pool", pool.name}, {"mode", "leased"}};
  if (spec.limit.rate == 0) {
    row.push_back({"deleted", true});
  }
  for (Field& field : SizeFields(spec.limit)) {
    row.push_back(std::move(field));
  }
  row.push_back({"any_minute_milli", MaxPerMinute(pool.in_force)});
  row.push_back({"lease_ms", ToMillis(spec.lease)});
  row.push_back({"reserve_milli", spec.reserve});
  row.push_back({"unfunded", spec.unfunded});
  row.push_back({"shadow", spec.shadow});
  row.push_back({"regions", std::move(regions)});
  return row;
}

Object PoolSummary(Format format, const client::Pool& pool) {
  Object output = PoolRow(pool);
  if (format == Format::kText) {
    for (Field& field : output) {
      if (field.key == "any_minute_milli") {
        field = {"admits", MinuteInWords(pool)};
      }
    }
  }
  output.push_back({"in_force", SizeFields(pool.in_force)});
  return output;
}

Object PoolWithLeases(Format format, const client::Pool& pool) {
  Object output = PoolSummary(format, pool);
  std::vector<Object> leases;
  for (const client::PoolAgent& agent : pool.leases) {
    leases.push_back(AgentRow(agent));
  }
  output.push_back({"free", SizeFields(pool.free)});
  output.push_back({"pot_milli", pool.pot});
  output.push_back({"leases", std::move(leases)});
  return output;
}

}  // namespace holdfast::cli
