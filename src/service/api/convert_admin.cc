// Namespaces, the feature level, and the status.
#include <algorithm>
#include <utility>

#include "common/base/build_commit.h"
#include "common/base/clock.h"
#include "holdfast/v1/admin.pb.h"
#include "service/api/alarms.h"
#include "service/api/fields.h"
#include "service/engine/runner.h"
#include "service/engine/time_zones.h"
#include "service/observe/audit.h"
#include "service/observe/telemetry.h"

namespace holdfast::api {
namespace {

constexpr std::uint32_t kHotResourcesDefault = 20;

core::PolicyPatch ReadPolicy(FieldReader& reader, const v1::Policy& policy) {
  core::PolicyPatch patch;
  reader.Require(v1::Guarantee_IsValid(policy.protection()), "protection", "ADVISORY or FENCED",
                 "must be ADVISORY or FENCED");
  if (policy.protection() != v1::GUARANTEE_UNSPECIFIED) {
    patch.protection = static_cast<core::Guarantee>(policy.protection());
  }
#define HOLDFAST_TIME(Type, name, ...)                               \
  if (policy.has_##name()) {                                         \
    reader.ReadDuration(#name, policy.name(), patch.name.emplace()); \
  }
#define HOLDFAST_VALUE(Type, name, ...) \
  if (policy.has_##name()) {            \
    patch.name = policy.name();         \
  }
  HOLDFAST_POLICY_FIELDS(HOLDFAST_TIME, HOLDFAST_VALUE)
#undef HOLDFAST_TIME
#undef HOLDFAST_VALUE
  return patch;
}

void WritePolicy(const core::Policy& policy, v1::Policy& out) {
  out.set_protection(static_cast<v1::Guarantee>(policy.protection));
#define HOLDFAST_TIME(Type, name, ...) WriteDuration(policy.name, *out.mutable_##name());
#define HOLDFAST_VALUE(Type, name, ...) out.set_##name(policy.name);
  HOLDFAST_POLICY_FIELDS(HOLDFAST_TIME, HOLDFAST_VALUE)
#undef HOLDFAST_TIME
#undef HOLDFAST_VALUE
  // The default is omitted, so that the namespace's own administrator can write the policy back.
  if (policy.quota_share_percent == core::Policy{}.quota_share_percent) {
    out.clear_quota_share_percent();
  }
}

// The API calls the name of a namespace `name` where it is the subject.
Result<EngineRequest> Named(Result<EngineRequest>&& read) {
  if (read.ok() || read.error().field != "namespace") {
    return std::move(read);
  }
  Error error = read.error();
  error.field = "name";
  return error;
}

Result<EngineRequest> ReadChange(core::NamespaceVerb verb, const v1::SetNamespaceRequest& request,
                                 const std::string& principal) {
  FieldReader reader;
  core::ChangeNamespace change{.verb = verb, .name = request.name(), .patch = {}};
  change.patch = ReadPolicy(reader, request.policy());
  return Named(reader.Finish(core::Command{principal, "", std::move(change)}));
}

Result<EngineRequest> ReadCreate(v1::SetNamespaceRequest& request, const std::string& principal) {
  return ReadChange(core::NamespaceVerb::kCreate, request, principal);
}

Result<EngineRequest> ReadSet(v1::SetNamespaceRequest& request, const std::string& principal) {
  return ReadChange(core::NamespaceVerb::kSet, request, principal);
}

Result<EngineRequest> ReadDelete(v1::GetNamespaceRequest& request, const std::string& principal) {
  core::ChangeNamespace change{
      .verb = core::NamespaceVerb::kDelete, .name = request.name(), .patch = {}};
  return Named(FieldReader().Finish(core::Command{principal, "", std::move(change)}));
}

template <typename Request>
Status WriteChange(const Request& request, engine::Reply& reply, v1::NamespaceResponse& response) {
  const auto outcome = OutcomeIn(reply, request.name());
  if (!outcome.ok()) {
    return outcome.error();
  }
  const auto* changed = std::get_if<core::NamespaceChanged>(*outcome);
  if (changed == nullptr) {
    return UnexpectedReply("a namespace change");
  }
  WriteNamespace(request.name(), changed->result, changed->policy, response);
  return {};
}

Result<EngineRequest> ReadGet(v1::GetNamespaceRequest& request, const std::string& /*principal*/) {
  return Named(FieldReader().Finish(core::Query(core::GetNamespace{request.name()})));
}

Status WriteGet(const v1::GetNamespaceRequest& request, engine::Reply& reply,
                v1::NamespaceResponse& response) {
  const auto view = ViewIn(reply, request.name());
  if (!view.ok()) {
    return view.error();
  }
  const auto* found = std::get_if<core::NamespaceView>(*view);
  if (found == nullptr) {
    return UnexpectedReply("GetNamespace");
  }
  WriteNamespace(request.name(), found->result, found->policy, response);
  return {};
}

Result<EngineRequest> ReadNamespaces(v1::ListNamespacesRequest& /*request*/,
                                     const std::string& /*principal*/) {
  return EngineRequest(core::Query(core::ListNamespaces{}));
}

Status WriteNamespaces(const v1::ListNamespacesRequest& /*request*/, engine::Reply& reply,
                       v1::ListNamespacesResponse& response) {
  const auto view = ViewIn(reply, "");
  if (!view.ok()) {
    return view.error();
  }
  const auto* list = std::get_if<core::NamespacesView>(*view);
  if (list == nullptr) {
    return UnexpectedReply("ListNamespaces");
  }
  for (const core::NamespaceView& item : list->namespaces) {
    WriteNamespace(item.name, item.result, item.policy, *response.add_namespaces());
  }
  return {};
}

Result<EngineRequest> ReadFeatureLevel(v1::SetFeatureLevelRequest& request,
                                       const std::string& principal) {
  return FieldReader().Finish(core::Command{principal, "", core::SetFeatureLevel{request.level()}});
}

Status WriteFeatureLevel(const v1::SetFeatureLevelRequest& /*request*/, engine::Reply& reply,
                         v1::SetFeatureLevelResponse& response) {
  const auto outcome = OutcomeIn(reply, "");
  if (!outcome.ok()) {
    return outcome.error();
  }
  const auto* level = std::get_if<core::FeatureLevelSet>(*outcome);
  if (level == nullptr) {
    return UnexpectedReply("SetFeatureLevel");
  }
  response.set_level(level->level);
  response.set_accepted(level->accepted);
  return {};
}

Result<EngineRequest> ReadStatus(v1::GetStatusRequest& /*request*/,
                                 const std::string& /*principal*/) {
  return EngineRequest(core::Query(core::GetCounts{}));
}

Result<EngineRequest> ReadStepDown(v1::StepDownRequest& request, const std::string& principal) {
  return FieldReader().Finish(
      core::Query(core::StepDown{request.epoch(), principal, request.reason()}));
}

// What it is about is not the state: Complete does the rest.
Result<EngineRequest> ReadRemoveNode(v1::RemoveNodeRequest& request,
                                     const std::string& /*principal*/) {
  FieldReader reader;
  reader.Require(!request.name().empty(), "name", "the name of a node", "is empty");
  return reader.Finish(core::Query(core::GetCounts{}));
}

Status WriteRemoveNode(const v1::RemoveNodeRequest& /*request*/, engine::Reply& reply,
                       v1::RemoveNodeResponse& /*response*/) {
  const auto view = ViewIn(reply, "");
  return view.ok() ? Status() : Status(view.error());
}

Status WriteStepDown(const v1::StepDownRequest& /*request*/, engine::Reply& reply,
                     v1::StepDownResponse& response) {
  const auto view = ViewOf<core::StepDownView>(reply, "", "StepDown");
  if (!view.ok()) {
    return view.error();
  }
  response.set_stepping_down((*view)->stepping_down);
  return {};
}

Status WriteStatus(const v1::GetStatusRequest& /*request*/, engine::Reply& reply,
                   v1::GetStatusResponse& response) {
  const auto view = ViewIn(reply, "");
  if (!view.ok()) {
    return view.error();
  }
  const auto* counts = std::get_if<core::CountsView>(*view);
  if (counts == nullptr) {
    return UnexpectedReply("GetStatus");
  }
  response.set_version(HOLDFAST_VERSION);
  response.set_role("leader");
  response.set_index(reply.index);
  WriteDuration(counts->time.time_since_epoch(), *response.mutable_state_time());
  response.set_feature_level(counts->feature_level);
  response.set_fencing_token(counts->last_token);
  response.set_resources(counts->resources);
  response.set_holds(counts->holds);
  response.set_waiters(counts->waiters);
  response.set_sessions(counts->sessions);
  response.set_request_ids(counts->request_ids);
  WriteDuration(counts->expiry_lag, *response.mutable_expiry_lag());
  WriteDuration(counts->grants_blocked_for, *response.mutable_grants_blocked_for());
  return {};
}

Result<EngineRequest> ReadHot(v1::ListHotResourcesRequest& request,
                              const std::string& /*principal*/) {
  FieldReader reader;
  reader.Require(request.limit() <= observe::HotResources::kPlacesMax, "limit", "0 .. 1024",
                 "is more than 1024");
  if (request.limit() == 0) {
    request.set_limit(kHotResourcesDefault);
  }
  return request.namespace_().empty()
             ? reader.Finish(core::Query(core::GetCounts{}))
             : reader.Finish(core::Query(core::GetNamespace{request.namespace_()}));
}

// The reply only says whether there is such a namespace.
Status WriteHotReply(const v1::ListHotResourcesRequest& request, engine::Reply& reply,
                     v1::ListHotResourcesResponse& /*response*/) {
  const auto view = ViewIn(reply, request.namespace_());
  if (!view.ok()) {
    return view.error();
  }
  const auto* found = std::get_if<core::NamespaceView>(*view);
  return found != nullptr && found->result != core::NamespaceResult::kOk
             ? Status(NoNamespace(request.namespace_()))
             : Status();
}

}  // namespace

// The policy of a namespace that does not exist means nothing, so it stays out.
void WriteNamespace(const std::string& name, core::NamespaceResult result,
                    const core::Policy& policy, v1::NamespaceResponse& out) {
  out.set_outcome(static_cast<v1::NamespaceResponse::Outcome>(result));
  out.set_name(name);
  if (result == core::NamespaceResult::kOk) {
    WritePolicy(policy, *out.mutable_policy());
  }
}

constinit const Verb<v1::ListHotResourcesRequest, v1::ListHotResourcesResponse> kListHotResources{
    "ListHotResources", Access::kUser, ReadHot, WriteHotReply};

void Complete(const Surroundings& server, const Caller& caller,
              const v1::ListHotResourcesRequest& request, v1::ListHotResourcesResponse& response) {
  const auto may_see = [&](const std::string& name_space, const std::string& resource) {
    const std::string& only = request.namespace_();
    return (only.empty() ? MayUse(caller, name_space) : name_space == only) &&
           CheckResource(caller, resource, /*changes=*/false).ok();
  };
  const observe::HotResourcesView view = server.telemetry.Hot(request.limit(), may_see);
  for (const observe::HotResource& from : view.resources) {
    v1::HotResource& to = *response.add_resources();
    to.set_namespace_(from.name_space);
    to.set_resource(from.resource);
    to.set_operations(from.operations);
    to.set_error(from.error);
    to.set_acquires(from.acquires);
    to.set_waits(from.waits);
  }
  response.set_operations(view.operations);
  response.set_error_max(view.error_max);
  WriteDuration(view.window, *response.mutable_window());
}

constinit const Verb<v1::SetNamespaceRequest, v1::NamespaceResponse> kCreateNamespace{
    "CreateNamespace", Access::kAdmin, ReadCreate, WriteChange<v1::SetNamespaceRequest>};
constinit const Verb<v1::SetNamespaceRequest, v1::NamespaceResponse> kSetNamespace{
    "SetNamespace", Access::kAdmin, ReadSet, WriteChange<v1::SetNamespaceRequest>};
constinit const Verb<v1::GetNamespaceRequest, v1::NamespaceResponse> kDeleteNamespace{
    "DeleteNamespace", Access::kAdmin, ReadDelete, WriteChange<v1::GetNamespaceRequest>};
constinit const Verb<v1::GetNamespaceRequest, v1::NamespaceResponse> kGetNamespace{
    "GetNamespace", Access::kUser, ReadGet, WriteGet};
constinit const Verb<v1::ListNamespacesRequest, v1::ListNamespacesResponse> kListNamespaces{
    "ListNamespaces", Access::kUser, ReadNamespaces, WriteNamespaces};
constinit const Verb<v1::SetFeatureLevelRequest, v1::SetFeatureLevelResponse> kSetFeatureLevel{
    "SetFeatureLevel", Access::kAdmin, ReadFeatureLevel, WriteFeatureLevel};
constinit const Verb<v1::GetStatusRequest, v1::GetStatusResponse> kGetStatus{
    "GetStatus", Access::kUser, ReadStatus, WriteStatus};
constinit const Verb<v1::StepDownRequest, v1::StepDownResponse> kStepDown{
    "StepDown", Access::kAdmin, ReadStepDown, WriteStepDown};
constinit const Verb<v1::RemoveNodeRequest, v1::RemoveNodeResponse> kRemoveNode{
    "RemoveNode", Access::kAdmin, ReadRemoveNode, WriteRemoveNode};

// Leaves only the namespaces that the caller may use.
void Complete(const Surroundings& /*server*/, const Caller& caller,
              const v1::ListNamespacesRequest& /*request*/, v1::ListNamespacesResponse& response) {
  auto& items = *response.mutable_namespaces();
  items.erase(std::remove_if(
                  items.begin(), items.end(),
                  [&](const v1::NamespaceResponse& item) { return !MayUse(caller, item.name()); }),
              items.end());
}

// A step-down is not a command, so it gets its line in the audit log even without a reason.
void Prepare(const Surroundings& server, const Caller& caller, const v1::StepDownRequest& request,
             EngineRequest& /*engine_request*/) {
  server.audit_reason({caller.principal, "STEP_DOWN", {}, {}, request.reason()});
}

void Complete(const Surroundings& server, const Caller& /*caller*/,
              const v1::RemoveNodeRequest& request, v1::RemoveNodeResponse& response) {
  const std::string why_not = server.runner.RemoveNode(request.name());
  response.set_removed(why_not.empty());
  response.set_why_not(why_not);
}

namespace {

// As it is shown: "leader", "standby", ...
std::string RoleOf(engine::Role role) {
  if (role == engine::Role::kLeading) {
    return "leader";
  }
  std::string name = engine::RoleName(role);
  std::transform(name.begin(), name.end(), name.begin(), [](char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  });
  return name;
}

void WriteNode(const engine::MemberStatus& member, v1::GetStatusResponse& response) {
  response.set_role(RoleOf(member.role));
  response.set_problem(member.problem);
  response.set_epoch(member.epoch);
  v1::NodeStatus& node = *response.mutable_node();
  node.set_name(member.name);
  node.set_leader(member.leader);
  node.set_leader_address(member.leader_address);
  node.set_phi(member.phi);
  node.set_etcd_answers(member.etcd_answers);
  node.set_takeovers(member.takeovers);
  node.set_unknown_appends(member.unknown_appends);
  node.set_relists(member.relists);
  node.set_etcd_quota_bytes(member.store_quota_bytes);
  node.set_etcd_full(member.store_full);
  for (const journal::etcd::EndpointHealth& health : member.store) {
    v1::EtcdStatus& row = *node.add_etcd();
    row.set_endpoint(health.endpoint);
    row.set_answers(health.answers);
    row.set_leads(health.leads);
    row.set_version(health.version);
    row.set_db_bytes(health.db_bytes);
    row.set_db_bytes_in_use(health.db_bytes_in_use);
    row.mutable_reports()->Assign(health.reports.begin(), health.reports.end());
    row.set_problem(health.problem);
    row.set_advice(health.advice);
  }
  for (const engine::PeerState& peer : member.peers) {
    v1::PeerStatus& row = *node.add_nodes();
    row.set_name(peer.name);
    row.set_address(peer.record.address);
    row.set_zone(peer.record.zone);
    row.set_alive(peer.alive);
    row.set_index(peer.record.applied);
    row.set_snapshot_index(peer.record.snapshot_index);
    row.set_client_address(peer.record.client_address);
  }
}

}  // namespace

void Complete(const Surroundings& server, const Caller& /*caller*/,
              const v1::GetStatusRequest& /*request*/, v1::GetStatusResponse& response) {
  const engine::RunnerStats stats = server.runner.Stats();
  const BootTime now = server.clock.Now();
  const WallTime wall = server.clock.Wall();
  WriteDuration(server.telemetry.recommended_ttl_min(), *response.mutable_recommended_ttl_min());
  WriteTime(wall, *response.mutable_wall());
  response.set_build(BuildCommit());
  response.set_problem(stats.accepting_writes ? "" : "the log cannot be written");
  if (server.is_agent) {
    response.set_role("agent");
  } else {
    response.set_time_zones_version(engine::ReadTimeZonesVersion());
  }
  response.set_snapshot_index(stats.shadow.snapshot_index);
  if (stats.shadow.snapshot_at != WallTime{}) {
    // A wall clock that was set back must not show a negative age.
    WriteDuration(std::max(Duration::zero(), wall - stats.shadow.snapshot_at),
                  *response.mutable_snapshot_age());
  }
  response.set_journal_first_index(stats.journal_first_index);
  WriteDuration(now - stats.started_at, *response.mutable_uptime());
  response.set_accepting_writes(stats.accepting_writes);
  response.set_syncs(stats.journal.syncs);
  response.set_epoch(stats.engine.epoch);
  response.set_queue_depth(stats.engine.queue_depth);
  response.set_batches(stats.engine.batches);
  response.set_operations(stats.engine.commands + stats.engine.reads);
  // Read at different moments: the shadow may be ahead of what the engine said.
  if (stats.member.has_value()) {
    WriteNode(*stats.member, response);  // it has no shadow
  } else {
    response.set_shadow_lag(stats.engine.index - std::min(stats.engine.index, stats.shadow.index));
  }
  const engine::MemberStatus* member = stats.member.has_value() ? &*stats.member : nullptr;
  AddAlarms(member, wall, response);
  AddIdentityAlarms(member, *server.identities.file_identities(), response);
  if (const auto health = server.telemetry.machine_health()) {
    AddMachineAlarms(response.node().name(), health->alarms, response);
  }
  if (wall < stats.shadow.damage_reported_until) {
    AddDamagedSnapshotAlarm({}, response);
  }
}

}  // namespace holdfast::api
