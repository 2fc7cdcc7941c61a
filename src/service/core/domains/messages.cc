// Validates the messages of regions and domains, and names their enum values.
#include "service/core/domains/messages.h"

#include "common/base/status_macros.h"
#include "service/core/checks.h"
#include "service/core/namespaces/messages.h"

namespace holdfast::core {
namespace {

Status CheckCount(std::size_t count, std::size_t max, const char* field) {
  return CheckRange(count, 0, max, field);
}

template <typename Item, typename CheckOne>
Status CheckEach(const std::vector<Item>& items, std::size_t max, const char* field,
                 const CheckOne& check) {
  HF_RETURN_IF_ERROR(CheckCount(items.size(), max, field));
  for (const Item& item : items) {
    HF_RETURN_IF_ERROR(check(item));
  }
  return {};
}

Status CheckRegion(const Region& region) {
  return First({ValidateLabel(region.name, "region"), CheckTokenRange(region.ceiling, "ceiling"),
                CheckCount(region.addresses.size(), kRegionAddressesMax, "addresses"),
                CheckCount(region.client_addresses.size(), kRegionAddressesMax, "addresses")});
}

Status CheckDomain(const Domain& domain) {
  const auto check = [&](const DomainNamespace& entry) -> Status {
    if (DomainOf(entry.name) != domain.name) {
      return InvalidArgument("namespace", "a namespace of this domain",
                             "a namespace belongs to another domain");
    }
    return First({ValidateNamespace(entry.name), ValidatePolicy(entry.policy),
                  CheckRange(entry.promotion_block, Duration{}, kPromotionBlockMax, "promise"),
                  CheckRange(entry.initial_block, Duration{}, kPromotionBlockMax, "block")});
  };
  return First({ValidateLabel(domain.name, "domain"), ValidateLabel(domain.owner, "region"),
                CheckRange(domain.epoch, 1, UINT32_MAX, "epoch"),
                CheckTokenRange(domain.floor, "floor"),
                CheckEach(domain.namespaces, kDomainNamespacesMax, "namespaces", check)});
}

Status CheckRegionName(const std::string& name) {
  return ValidateLabel(name, "region");
}

Status CheckDomainName(const std::string& name) {
  return ValidateLabel(name, "domain");
}

}  // namespace

const char* SteerVerbName(SteerVerb verb) {
  switch (verb) {
    case SteerVerb::kMove:
      return "MOVE";
    case SteerVerb::kPromote:
      return "PROMOTE";
    case SteerVerb::kFreeze:
      return "FREEZE";
    case SteerVerb::kThaw:
      return "THAW";
    case SteerVerb::kRecover:
      return "RECOVER";
    case SteerVerb::kRemove:
      return "REMOVE";
    case SteerVerb::kRaiseFloor:
      break;
  }
  return "RAISE_FLOOR";
}

const char* SteerResultName(SteerResult result) {
  switch (result) {
    case SteerResult::kAsked:
      return "ASKED";
    case SteerResult::kDone:
      return "DONE";
    case SteerResult::kPending:
      return "PENDING";
    case SteerResult::kRefused:
      break;
  }
  return "REFUSED";
}

Status CheckTopology(const Topology& topology) {
  return First({CheckRange(topology.validity, kValidityMin, kValidityMax, "validity"),
                CheckEach(topology.regions, kRegionsMax, "regions", CheckRegion),
                CheckEach(topology.domains, kDomainsMax, "domains", CheckDomain)});
}

Status Check(const LearnTopology& command) {
  return First({CheckRegionName(command.region), CheckTopology(command.topology)});
}

Status Check(const NoPromote& command) {
  return First({CheckRegionName(command.region),
                CheckRange(command.validity, kValidityMin, kValidityMax, "validity"),
                CheckEach(command.domains, kDomainsMax, "domains",
                          [](const DomainEpoch& one) { return CheckDomainName(one.name); })});
}

Status Check(const DrainDomain& command) {
  return First({CheckDomainName(command.domain.name),
                command.successor.empty() ? Status() : CheckRegionName(command.successor)});
}

Status Check(const ReleaseDomain& command) {
  return CheckDomainName(command.domain.name);
}

Status Check(const ImportRuns& command) {
  std::uint64_t previous = command.after;
  const auto check = [&](const CopiedRun& record) -> Status {
    if (DomainOf(record.name_space) != command.domain.name ||
        record.number <= std::exchange(previous, record.number)) {
      return InvalidArgument("runs", "records of this domain, in order",
                             "a record belongs to another domain, or is out of order");
    }
    return CheckCopiedRun(record);
  };
  return First({CheckDomainName(command.domain.name),
                CheckEach(command.runs, kRunsPerPieceMax, "runs", check)});
}

Status Check(const RaiseTokens& command) {
  return First({CheckTokenRange(command.floor, "floor"), CheckBlockTimes(command.block)});
}

Status Check(const NoteLapse& command) {
  return CheckEach(command.domains, kDomainsMax, "domains", CheckDomainName);
}

Status Check(const SetAlias& command) {
  if (Status name = ValidateLabel(command.name, "name"); !name.ok() || command.target.empty()) {
    return name;
  }
  if (const Status target = ValidateNamespace(command.target); !target.ok()) {
    return InvalidArgument("target", target.error().limit, target.error().message);
  }
  if (DomainOf(command.target).empty()) {
    return InvalidArgument("target", "DOMAIN.NAME",
                           "target " + Quoted(command.target) + " is not a namespace of a domain");
  }
  return CheckTokenRange(command.floor, "floor");
}

Status Check(const SteerRegions& command) {
  const SteerVerb verb = command.verb;
  const bool needs_domain = verb != SteerVerb::kRecover && verb != SteerVerb::kRemove;
  const bool needs_region = verb == SteerVerb::kMove || verb == SteerVerb::kRemove;
  return First(
      {needs_domain || !command.domain.empty() ? CheckDomainName(command.domain) : Status(),
       needs_region || !command.region.empty() ? CheckRegionName(command.region) : Status(),
       CheckEach(command.without, kRegionsMax, "without", CheckRegionName),
       CheckTokenRange(command.floor, "floor")});
}

Status Check(const PlanMove& query) {
  return Check(SteerRegions{{}, SteerVerb::kMove, query.domain, query.region, false, {}, 0});
}

Status Check(const DescribeRegions& /*query*/) {
  return {};
}

}  // namespace holdfast::core
