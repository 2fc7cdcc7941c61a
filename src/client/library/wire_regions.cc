// Encodes the client's requests and decodes the responses of regions.proto.
#include <array>

#include "client/library/decode_parts.h"
#include "client/library/wire.h"
#include "holdfast/v1/regions.pb.h"

namespace holdfast::client {
namespace {

DomainStatus DomainFrom(const v1::DomainStatus& from) {
  DomainStatus to{.name = from.name(),
                  .region = from.region(),
                  .epoch = from.epoch(),
                  .state = EnumOrUnspecified(from.state(), DomainState::kLapsed),
                  .frozen = from.frozen(),
                  .successor = from.successor(),
                  .valid_for = DurationOf(from.valid_for()),
                  .blocked_for = DurationOf(from.blocked_for()),
                  .namespaces = {}};
  for (const v1::DomainNamespaceStatus& entry : from.namespaces()) {
    to.namespaces.push_back({entry.name(),
                             EnumOrUnspecified(entry.protection(), Guarantee::kFenced),
                             DurationOf(entry.promotion_blocks())});
  }
  return to;
}

RegionsStatus RegionsFrom(const v1::DescribeRegionsResponse& from) {
  RegionsStatus to{.region = from.region(),
                   .renewed = from.renewed(),
                   .validity = DurationOf(from.validity()),
                   .alarms = {from.alarms().begin(), from.alarms().end()},
                   .regions = {},
                   .domains = {},
                   .aliases = {from.aliases().begin(), from.aliases().end()}};
  for (const v1::RegionStatus& region : from.regions()) {
    to.regions.push_back({region.name(),
                          {region.client_addresses().begin(), region.client_addresses().end()},
                          region.token_ceiling(),
                          region.answers(),
                          DurationOf(region.round_trip()),
                          DurationOf(region.renewed_ago())});
  }
  for (const v1::DomainStatus& domain : from.domains()) {
    to.domains.push_back(DomainFrom(domain));
  }
  return to;
}

}  // namespace

const char* Name(DomainState state) {
  constexpr std::array kNames{"UNSPECIFIED", "ELSEWHERE", "SERVED", "FAILSAFE",
                              "DRAINING",    "RELEASED",  "QUIET",  "LAPSED"};
  return kNames[static_cast<std::size_t>(
      EnumOrUnspecified(static_cast<int>(state), DomainState::kLapsed))];
}

const char* Name(SteerOutcome outcome) {
  constexpr std::array kNames{"UNSPECIFIED", "DONE", "PENDING", "REFUSED"};
  return kNames[static_cast<std::size_t>(
      EnumOrUnspecified(static_cast<int>(outcome), SteerOutcome::kRefused))];
}

RawRequest EncodeDescribeRegions() {
  return Raw("/holdfast.v1.Regions/DescribeRegions", v1::DescribeRegionsRequest());
}

RawRequest EncodeSteerRegions(const SteerRequest& request, const std::string& reason) {
  v1::SteerRegionsRequest to;
  to.set_reason(reason);
  to.set_verb(static_cast<v1::SteerRegionsRequest::Verb>(request.verb));
  to.set_domain(request.domain);
  to.set_region(request.region);
  to.set_force(request.force);
  to.mutable_without()->Assign(request.without.begin(), request.without.end());
  return Raw("/holdfast.v1.Regions/SteerRegions", to);
}

RawRequest EncodePlanMove(const std::string& domain, const std::string& region) {
  v1::PlanMoveRequest to;
  to.set_domain(domain);
  to.set_region(region);
  return Raw("/holdfast.v1.Regions/PlanMove", to);
}

RawRequest EncodeAliasNamespace(const std::string& name, const std::string& target) {
  v1::AliasNamespaceRequest to;
  to.set_name(name);
  to.set_target(target);
  return Raw("/holdfast.v1.Regions/AliasNamespace", to);
}

Result<RegionsStatus> DecodeRegions(std::string_view body) {
  v1::DescribeRegionsResponse from;
  if (!Parse(body, from)) {
    return Unreadable("DescribeRegions");
  }
  return RegionsFrom(from);
}

Result<DetailedRegionsStatus> DecodeDetailedRegions(std::string_view body) {
  v1::DescribeRegionsResponse from;
  if (!Parse(body, from)) {
    return Unreadable("DescribeRegions");
  }
  DetailedRegionsStatus to{RegionsFrom(from), {}, {}};
  for (const v1::RegionAlarm& alarm : from.alarm_details()) {
    to.alarms.push_back(
        {alarm.code(), alarm.subject(), alarm.message(), TimeOf(alarm.since()), alarm.next_step()});
  }
  for (const v1::Voter& voter : from.voters()) {
    to.voters.push_back(
        {voter.endpoint(), voter.answers(), voter.leads(), voter.version(), voter.problem()});
  }
  to.global_endpoints.assign(from.global_endpoints().begin(), from.global_endpoints().end());
  for (const v1::DomainMove& move : from.moves()) {
    to.moves.push_back({move.domain(), move.epoch(), move.cause(), move.from_region(),
                        move.to_region(), TimeOf(move.at())});
  }
  return to;
}

Result<MovePlan> DecodeMovePlan(std::string_view body) {
  v1::PlanMoveResponse from;
  if (!Parse(body, from)) {
    return Unreadable("PlanMove");
  }
  MovePlan plan{from.from_region(), from.refusal(), {}};
  for (const v1::PlanMoveResponse::Namespace& entry : from.namespaces()) {
    plan.namespaces.push_back({entry.name(), entry.locks(), entry.waiters(), entry.sessions(),
                               entry.drains(), entry.runs()});
  }
  return plan;
}

Result<SteerResult> DecodeSteerRegions(std::string_view body) {
  v1::SteerRegionsResponse from;
  if (!Parse(body, from) ||
      EnumOrUnspecified(from.outcome(), SteerOutcome::kRefused) == SteerOutcome::kUnspecified) {
    return Unreadable("SteerRegions");
  }
  return SteerResult{EnumOrUnspecified(from.outcome(), SteerOutcome::kRefused), from.message()};
}

}  // namespace holdfast::client
