// Converts the protobuf requests about regions, domains and aliases to the core's messages, and the
// results to protobuf responses.
#include <algorithm>
#include <utility>

#include "holdfast/v1/regions.pb.h"
#include "service/api/alarms.h"
#include "service/api/fields.h"
#include "service/api/regions.h"
#include "service/observe/audit.h"

namespace holdfast::api {
namespace {

Result<EngineRequest> ReadRegions(v1::DescribeRegionsRequest& /*request*/,
                                  const std::string& /*principal*/) {
  return EngineRequest(core::Query(core::DescribeRegions{{}, false, /*detailed=*/true}));
}

// `active` is null unless the domain is active in the log of the region that responds.
v1::DomainStatus::State StateOf(const core::Domain& domain, const core::RegionsView& view,
                                const core::ActiveDomainView* active) {
  using State = v1::DomainStatus;
  if (active == nullptr) {
    return domain.released || domain.owner == view.region ? State::RELEASED : State::ELSEWHERE;
  }
  return active->valid_for == Duration{}  ? State::LAPSED
         : active->quiet_for > Duration{} ? State::QUIET
         : active->by_promises            ? State::FAILSAFE
         : !active->successor.empty()     ? State::DRAINING
                                          : State::SERVED;
}

void WriteDomain(const core::Domain& domain, const core::RegionsView& view, v1::DomainStatus& out) {
  const core::ActiveDomainView* active = core::FindByName(view.active_domains, domain.name);
  out.set_name(domain.name);
  out.set_region(domain.owner);
  out.set_epoch(domain.epoch);
  out.set_state(StateOf(domain, view, active));
  out.set_frozen(domain.frozen);
  out.set_successor(active != nullptr ? active->successor : domain.successor);
  if (active != nullptr) {
    WriteDuration(active->valid_for, *out.mutable_valid_for());
    WriteDuration(active->blocked_for, *out.mutable_blocked_for());
  }
  for (const core::DomainNamespace& entry : domain.namespaces) {
    v1::DomainNamespaceStatus& row = *out.add_namespaces();
    row.set_name(entry.name);
    row.set_protection(static_cast<v1::Guarantee>(entry.policy.protection));
    WriteDuration(entry.promotion_block, *row.mutable_promotion_blocks());
  }
}

void WriteRegionsDetails(const core::RegionsDetails& details, v1::DescribeRegionsResponse& out) {
  for (const core::AlarmView& alarm : details.alarms) {
    v1::RegionAlarm& row = *out.add_alarm_details();
    row.set_code(alarm.code);
    row.set_subject(alarm.subject);
    row.set_message(alarm.message);
    WriteTime(alarm.since, *row.mutable_since());
    row.set_next_step(NextStepForRegionAlarm(alarm.code));
  }
  for (const core::VoterView& voter : details.voters) {
    v1::Voter& row = *out.add_voters();
    row.set_endpoint(voter.endpoint);
    row.set_answers(voter.reachable);
    row.set_leads(voter.leads);
    row.set_version(voter.version);
    row.set_problem(voter.problem);
  }
  for (const core::DomainMove& move : details.moves) {
    v1::DomainMove& row = *out.add_moves();
    row.set_domain(move.domain);
    row.set_epoch(move.epoch);
    row.set_cause(move.cause);
    row.set_from_region(move.from);
    row.set_to_region(move.to);
    WriteTime(move.at, *row.mutable_at());
  }
}

Status WriteRegions(const v1::DescribeRegionsRequest& /*request*/, engine::Reply& reply,
                    v1::DescribeRegionsResponse& response) {
  const auto found = ViewOf<core::RegionsView>(reply, "", "DescribeRegions");
  if (!found.ok()) {
    return found.error();
  }
  const core::RegionsView& view = **found;
  response.set_region(view.region);
  response.set_renewed(view.controller.renewed);
  WriteDuration(view.topology.validity, *response.mutable_validity());
  response.mutable_alarms()->Assign(view.controller.alarms.begin(), view.controller.alarms.end());
  for (const core::Region& region : view.topology.regions) {
    v1::RegionStatus& row = *response.add_regions();
    row.set_name(region.name);
    row.mutable_client_addresses()->Assign(region.client_addresses.begin(),
                                           region.client_addresses.end());
    row.set_token_ceiling(region.ceiling);
    row.set_answers(region.name == view.region);
    if (const auto* peer = core::FindByName(view.controller.peers, region.name)) {
      row.set_answers(peer->reachable);
      WriteDuration(peer->round_trip, *row.mutable_round_trip());
      WriteDuration(peer->renewed_ago, *row.mutable_renewed_ago());
    }
  }
  for (const core::Domain& domain : view.topology.domains) {
    WriteDomain(domain, view, *response.add_domains());
  }
  for (const core::AliasView& alias : view.aliases) {
    (*response.mutable_aliases())[alias.name] = alias.target;
  }
  if (view.details.has_value()) {
    WriteRegionsDetails(*view.details, response);
  }
  return {};
}

Result<EngineRequest> ReadSteer(v1::SteerRegionsRequest& request, const std::string& principal) {
  FieldReader reader;
  const bool known = request.verb() != v1::SteerRegionsRequest::VERB_UNSPECIFIED &&
                     v1::SteerRegionsRequest::Verb_IsValid(request.verb());
  reader.Require(known, "verb", "MOVE, PROMOTE, FREEZE, THAW, RECOVER or REMOVE",
                 "is not a known operation");
  reader.CheckReason(request.reason());
  core::SteerRegions steer;
  steer.verb = known ? static_cast<core::SteerVerb>(request.verb()) : steer.verb;
  steer.domain = request.domain();
  steer.region = request.region();
  steer.force = request.force();
  steer.without.assign(request.without().begin(), request.without().end());
  return reader.Finish(core::Command{principal, "", std::move(steer)});
}

Status WriteSteer(const v1::SteerRegionsRequest& /*request*/, engine::Reply& reply,
                  v1::SteerRegionsResponse& response) {
  const auto steered = OutcomeOf<core::Steered>(reply, "", "SteerRegions");
  if (!steered.ok()) {
    return steered.error();
  }
  using Response = v1::SteerRegionsResponse;
  const core::SteerResult result = (*steered)->result;
  response.set_outcome(result == core::SteerResult::kDone      ? Response::DONE
                       : result == core::SteerResult::kRefused ? Response::REFUSED
                                                               : Response::PENDING);
  response.set_message(std::move((*steered)->message));
  return {};
}

Result<EngineRequest> ReadPlanMove(v1::PlanMoveRequest& request, const std::string& /*principal*/) {
  return FieldReader().Finish(core::Query(core::PlanMove{{}, request.domain(), request.region()}));
}

Status WritePlanMove(const v1::PlanMoveRequest& /*request*/, engine::Reply& reply,
                     v1::PlanMoveResponse& response) {
  const auto plan = ViewOf<core::MovePlanView>(reply, "", "PlanMove");
  if (!plan.ok()) {
    return plan.error();
  }
  response.set_from_region((*plan)->from);
  response.set_refusal((*plan)->refusal);
  for (const core::NamespaceUsageView& usage : (*plan)->namespaces) {
    v1::PlanMoveResponse::Namespace& row = *response.add_namespaces();
    row.set_name(usage.name);
    row.set_locks(usage.holds);
    row.set_waiters(usage.waiters);
    row.set_sessions(usage.sessions);
    row.set_drains(usage.drains);
    row.set_runs(usage.runs);
  }
  return {};
}

Result<EngineRequest> ReadAlias(v1::AliasNamespaceRequest& request, const std::string& principal) {
  FieldReader reader;
  reader.Require(!request.target().empty(), "target", "DOMAIN.NAME", "is empty");
  return reader.Finish(
      core::Command{principal, "", core::SetAlias{{}, request.name(), request.target(), 0}});
}

Status WriteAlias(const v1::AliasNamespaceRequest& request, engine::Reply& reply,
                  v1::NamespaceResponse& response) {
  const auto changed = OutcomeOf<core::NamespaceChanged>(reply, request.name(), "AliasNamespace");
  if (!changed.ok()) {
    return changed.error();
  }
  const bool no_target = (*changed)->result == core::NamespaceResult::kNotFound;
  WriteNamespace(no_target ? request.target() : request.name(), (*changed)->result,
                 (*changed)->policy, response);
  return {};
}

}  // namespace

void Prepare(const Surroundings& server, const Caller& caller,
             const v1::SteerRegionsRequest& request, EngineRequest& /*engine_request*/) {
  if (!request.reason().empty()) {
    const std::string& subject = request.domain().empty() ? request.region() : request.domain();
    server.audit_reason({caller.principal, "STEER_REGIONS", {}, subject, request.reason()});
  }
}

void Complete(const Surroundings& server, const Caller& caller,
              const v1::DescribeRegionsRequest& /*request*/,
              v1::DescribeRegionsResponse& response) {
  if (server.global_endpoints) {
    const std::vector<std::string> endpoints = server.global_endpoints();
    response.mutable_global_endpoints()->Assign(endpoints.begin(), endpoints.end());
  }
  for (v1::DomainStatus& domain : *response.mutable_domains()) {
    auto& rows = *domain.mutable_namespaces();
    rows.erase(std::remove_if(rows.begin(), rows.end(),
                              [&](const auto& row) { return !MayUse(caller, row.name()); }),
               rows.end());
  }
  auto& aliases = *response.mutable_aliases();
  for (auto alias = aliases.begin(); alias != aliases.end();) {
    alias = MayUse(caller, alias->first) ? std::next(alias) : aliases.erase(alias);
  }
}

constinit const Verb<v1::DescribeRegionsRequest, v1::DescribeRegionsResponse> kDescribeRegions{
    "DescribeRegions", Access::kUser, ReadRegions, WriteRegions};
constinit const Verb<v1::SteerRegionsRequest, v1::SteerRegionsResponse> kSteerRegions{
    "SteerRegions", Access::kAdmin, ReadSteer, WriteSteer};
constinit const Verb<v1::PlanMoveRequest, v1::PlanMoveResponse> kPlanMove{
    "PlanMove", Access::kAdmin, ReadPlanMove, WritePlanMove};
constinit const Verb<v1::AliasNamespaceRequest, v1::NamespaceResponse> kAliasNamespace{
    "AliasNamespace", Access::kAdmin, ReadAlias, WriteAlias};

}  // namespace holdfast::api
