// Decodes the responses to the pool administration calls into the public types of holdfast/pools.h.
#include "client/library/decode_parts.h"
#include "client/library/wire.h"
#include "holdfast/v1/quota.pb.h"

namespace holdfast::client {
namespace {

PoolSize SizeOf(const v1::QuotaSize& from) {
  return PoolSize{.rate = from.rate(), .burst = from.burst()};
}

PoolSpec SpecOf(const v1::PoolSpec& from) {
  PoolSpec to{.limit = SizeOf(from.limit()),
              .regions = {},
              .lease = DurationOf(from.lease()),
              .reserve = from.reserve(),
              .unfunded = from.unfunded(),
              .shadow = from.shadow()};
  for (const v1::PoolRegion& region : from.regions()) {
    to.regions.push_back(
        {.name = region.name(), .weight = region.weight(), .floor = SizeOf(region.floor())});
  }
  return to;
}

PoolLease LeaseOf(const v1::QuotaLease& from) {
  return PoolLease{.size = SizeOf(from.size()), .reserve = from.reserve(), .shadow = from.shadow()};
}

PoolUsage UsageOf(const v1::PoolDescription::Usage& from) {
  const v1::QuotaDemand& demand = from.demand();
  PoolUsage to{.agent = from.agent(),
               .region = from.region(),
               .ago = DurationOf(from.ago()),
               .asked = demand.rate(),
               .refused = demand.refused(),
               .balance = demand.balance(),
               .largest_cost = demand.largest_cost()};
  if (demand.has_last_refusal()) {
    const v1::QuotaRefusal& refusal = demand.last_refusal();
    to.last_refusal = static_cast<RefusalOfPool>(refusal.reason());
    to.refused_cost = refusal.cost();
    to.balance_then = refusal.balance();
    to.refused_ago = DurationOf(refusal.ago());
  }
  return to;
}

Pool PoolOf(const v1::PoolDescription& from) {
  Pool to{.name = from.pool(),
          .exists = from.exists(),
          .spec = SpecOf(from.spec()),
          .in_force = SizeOf(from.in_force()),
          .free = SizeOf(from.free()),
          .pot = from.pot(),
          .leases = {},
          .usage = {}};
  for (const v1::PoolDescription::Usage& usage : from.usage()) {
    to.usage.push_back(UsageOf(usage));
  }
  for (const v1::PoolDescription::Lease& lease : from.leases()) {
    PoolAgent& agent = to.leases.emplace_back();
    agent.agent = lease.agent();
    agent.region = lease.region();
    agent.epoch = lease.epoch();
    agent.lease = LeaseOf(lease.lease());
    if (lease.has_offered()) {
      agent.offered = LeaseOf(lease.offered());
    }
    agent.left = DurationOf(lease.left());
  }
  return to;
}

}  // namespace

Result<SetPoolResult> DecodeSetPool(std::string_view body) {
  v1::SetPoolResponse from;
  if (!Parse(body, from)) {
    return Unreadable("quota set");
  }
  return SetPoolResult{
      .accepted = from.accepted(), .limit = from.limit(), .in_force = SizeOf(from.in_force())};
}

Result<bool> DecodeDropPool(std::string_view body) {
  v1::DropPoolResponse from;
  if (!Parse(body, from)) {
    return Unreadable("quota delete");
  }
  return from.existed();
}

Result<Pool> DecodeDescribePool(std::string_view body) {
  v1::PoolDescription from;
  if (!Parse(body, from)) {
    return Unreadable("quota get");
  }
  return PoolOf(from);
}

Result<PoolPage> DecodeListPools(std::string_view body) {
  v1::ListPoolsResponse from;
  if (!Parse(body, from)) {
    return Unreadable("quota list");
  }
  PoolPage to{.pools = {}, .next_page_token = from.next_page_token()};
  for (const v1::PoolDescription& pool : from.pools()) {
    to.pools.push_back(PoolOf(pool));
  }
  return to;
}

}  // namespace holdfast::client
