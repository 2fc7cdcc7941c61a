// Validates quota commands and queries before they are journaled or answered.
#include "service/core/quota/messages.h"

#include <algorithm>

#include "service/core/checks.h"
#include "service/core/quota/agent_report.h"
#include "service/core/quota/limits.h"

namespace holdfast::core {
namespace {

Status CheckSize(const QuotaSize& size, const char* rate, const char* burst) {
  return First({CheckRange(size.rate, 0, kMilliTokensMax, rate),
                CheckRange(size.burst, 0, kMilliTokensMax, burst)});
}

// Region and agent names follow the rules for local namespaces, because they appear in
// configuration files.
Status CheckName(std::string_view name, const char* field) {
  if (const Status valid = ValidateLabel(name, field); !valid.ok()) {
    return InvalidArgument(field, valid.error().limit,
                           std::string(field) + " " + Quoted(name) + " is not allowed");
  }
  return {};
}

Status CheckRegions(const PoolSpec& spec) {
  QuotaSize floors;
  for (const PoolRegion& region : spec.regions) {
    if (Status valid =
            First({CheckName(region.name, "regions"), CheckRange(region.weight, 1, 1000, "weight"),
                   CheckSize(region.floor, "floor_rate", "floor_burst")});
        !valid.ok()) {
      return valid;
    }
    floors.rate += region.floor.rate;
    floors.burst += region.floor.burst;
  }
  const auto not_rising = [](const PoolRegion& a, const PoolRegion& b) { return a.name >= b.name; };
  if (std::adjacent_find(spec.regions.begin(), spec.regions.end(), not_rising) !=
      spec.regions.end()) {
    return InvalidArgument("regions", "each region once", "a region is listed twice");
  }
  if (floors.rate > spec.limit.rate || floors.burst > spec.limit.burst) {
    return InvalidArgument("floor_rate", "floors that add up to at most the pool's limit",
                           "the floors of all regions add up to more than the pool's limit");
  }
  return CheckRange(spec.regions.size(), 1, kPoolRegionsMax, "regions");
}

}  // namespace

const char* QuotaRefusalName(QuotaRefusal refusal) {
  switch (refusal) {
    case QuotaRefusal::kOver:
      return "OVER";
    case QuotaRefusal::kOlderStart:
      return "OLDER_START";
    case QuotaRefusal::kOverShare:
      return "OVER_SHARE";
    case QuotaRefusal::kTooMany:
      break;
  }
  return "AGENT_LIMIT";
}

Status Check(const SetPool& command) {
  const PoolSpec& spec = command.spec;
  if (Status valid = First(
          {ValidateResource(command.pool), CheckRange(spec.limit.rate, 1, kMilliTokensMax, "rate"),
           CheckRange(spec.limit.burst, kOneToken, kMilliTokensMax, "burst"),
           CheckRange(spec.lease, Seconds(1), kQuotaLeaseMax, "lease"),
           CheckRange(spec.reserve, 0, kMilliTokensMax, "reserve"), CheckRegions(spec)});
      !valid.ok()) {
    return valid;
  }
  // Divide instead of multiplying, since the product could overflow.
  if (spec.funded && spec.reserve > spec.limit.burst / spec.regions.size()) {
    return InvalidArgument(
        "reserve", "at most the burst divided by the number of regions",
        "the reserves of all regions add up to more than the burst that funds them");
  }
  return {};
}

Status Check(const DropPool& command) {
  return ValidateResource(command.pool);
}

Status Check(const OfferQuota& command) {
  if (Status valid = First({ValidateResource(command.pool),
                            CheckRange(command.targets.size(), 0, kLeasesPerPoolMax, "wishes")});
      !valid.ok()) {
    return valid;
  }
  for (const QuotaTarget& target : command.targets) {
    if (Status valid =
            First({CheckName(target.agent, "agent"), CheckSize(target.size, "rate", "burst"),
                   CheckRange(target.reserve, 0, kMilliTokensMax, "reserve")});
        !valid.ok()) {
      return valid;
    }
  }
  return {};
}

Status Check(const RenewQuota& command) {
  if (Status valid = First({CheckName(command.agent, "agent"), CheckName(command.region, "region"),
                            CheckRange(command.start, 1, ~std::uint64_t{0} >> 1U, "start"),
                            CheckRange(command.receipts.size(), 0, kReceiptsMax, "receipts")});
      !valid.ok()) {
    return valid;
  }
  for (const QuotaReceipt& receipt : command.receipts) {
    if (Status valid = First(
            {ValidateResource(receipt.pool), CheckRange(receipt.cut, 0, kMilliTokensMax, "cut")});
        !valid.ok()) {
      return valid;
    }
  }
  return {};
}

Status Check(const AgentReport& report) {
  for (const DemandReport& demand : report.demand) {
    const MilliTokens largest =
        std::max({demand.rate, demand.peak, demand.largest_cost, demand.balance, demand.refused});
    if (Status valid = First(
            {ValidateResource(demand.pool), CheckRange(largest, 0, kMilliTokensMax, "demand")});
        !valid.ok()) {
      return valid;
    }
  }
  return First({CheckName(report.agent, "agent"), CheckName(report.region, "region")});
}

Status Check(const LeaveQuota& command) {
  if (Status valid = First({CheckName(command.agent, "agent"),
                            CheckRange(command.balances.size(), 0, kReceiptsMax, "balances")});
      !valid.ok()) {
    return valid;
  }
  for (const QuotaBalance& balance : command.balances) {
    if (Status valid = First({ValidateResource(balance.pool),
                              CheckRange(balance.tokens, 0, kMilliTokensMax, "tokens")});
        !valid.ok()) {
      return valid;
    }
  }
  return {};
}

Status Check(const DescribePool& query) {
  return ValidateResource(query.pool);
}

Status Check(const ReadPoolUsage& query) {
  return query.describe.has_value() ? Check(*query.describe) : Check(query.list);
}

Status Check(const ListPools& query) {
  return First({CheckText(query.prefix, 255, "prefix"),
                CheckRange(query.page_size, 0, 1000, "page_size"),
                CheckText(query.after, 255, "page_token")});
}

}  // namespace holdfast::core
