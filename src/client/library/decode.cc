#include <algorithm>
#include <limits>

#include "client/library/decode_parts.h"
#include "client/library/wire.h"
#include "common/base/policy_fields.h"
#include "holdfast/v1/admin.pb.h"
#include "holdfast/v1/elections.pb.h"
#include "holdfast/v1/locks.pb.h"
#include "holdfast/v1/sessions.pb.h"

namespace holdfast::client {
namespace {

Duration From(const google::protobuf::Duration& from) {
  return DurationOf(from);
}

WallTime From(const google::protobuf::Timestamp& from) {
  google::protobuf::Duration since_epoch;
  since_epoch.set_seconds(from.seconds());
  since_epoch.set_nanos(from.nanos());
  return WallTime(From(since_epoch));
}

Cause From(v1::Cause cause) {
  return EnumOrUnspecified(cause, Cause::kRevoking);
}
Guarantee From(v1::Guarantee guarantee) {
  return EnumOrUnspecified(guarantee, Guarantee::kFenced);
}

Grant From(const v1::Grant& from) {
  return Grant{.lease_id = from.lease_id(),
               .fencing_token = from.fencing_token(),
               .ttl = From(from.ttl()),
               .remaining = From(from.remaining()),
               .provisional = from.provisional(),
               .guarantee = From(from.guarantee()),
               .expires_at = From(from.expires_at()),
               .lease_fp = from.lease_fp(),
               .shared = ShareIn(from),
               .slot = SlotIn(from)};
}

Refusal From(const v1::Refusal& from) {
  Refusal to{.code = EnumOrUnspecified(from.code(), RefusalCode::kStateFull),
             .holder = HolderIn(from),
             .queue_length = from.queue_length(),
             .retry_after = {},
             .cause = From(from.cause()),
             .limit = from.limit(),
             .sharing = SharingIn(from)};
  if (from.has_retry_after()) {
    to.retry_after = From(from.retry_after());
  }
  return to;
}

WatchEvent From(const v1::WatchEvent& from) {
  return WatchEvent{.index = from.index(),
                    .kind = EnumOrUnspecified(from.kind(), WatchKind::kConfirmed),
                    .resource = from.resource(),
                    .fencing_token = from.fencing_token(),
                    .owner = from.owner(),
                    .cause = From(from.cause()),
                    .value = from.value(),
                    .reason = from.reason(),
                    .at = From(from.at()),
                    .mode = EnumOrUnspecified(from.mode(), LockMode::kShared),
                    .shared = ShareIn(from),
                    .slot = SlotIn(from),
                    .holders = HolderCountIn(from)};
}

NamespaceResult From(const v1::NamespaceResponse& from) {
  const v1::Policy& policy = from.policy();
  NamespaceResult result;
  result.outcome = EnumOrUnspecified(from.outcome(), NamespaceOutcome::kLimit);
  result.name = from.name();
  result.policy.protection = From(policy.protection());
  // A server may leave out a field that was added later, such as a share that is off.
#define HOLDFAST_TIME(Type, name, default_value, low, high, level, help) \
  if ((level) == 0 || policy.has_##name()) {                             \
    result.policy.name = From(policy.name());                            \
  }
#define HOLDFAST_VALUE(Type, name, default_value, low, high, level, help) \
  if ((level) == 0 || policy.has_##name()) {                              \
    result.policy.name = policy.name();                                   \
  }
  HOLDFAST_POLICY_FIELDS(HOLDFAST_TIME, HOLDFAST_VALUE)
#undef HOLDFAST_TIME
#undef HOLDFAST_VALUE
  return result;
}

}  // namespace

Refusal RefusalOf(const v1::Refusal& from) {
  return From(from);
}

WallTime TimeOf(const google::protobuf::Timestamp& from) {
  return From(from);
}

Duration DurationOf(const google::protobuf::Duration& from) {
  constexpr std::int64_t kSecondsMax = std::numeric_limits<std::int64_t>::max() / 4'000'000'000;
  const std::int64_t seconds = std::clamp(from.seconds(), -kSecondsMax, kSecondsMax);
  return std::chrono::seconds(seconds) + std::chrono::nanoseconds(from.nanos());
}

Error Unreadable(const char* what) {
  return MakeError(ErrorCode::kInternal,
                   std::string("cannot parse the service's response to ") + what +
                       "; the server may run a newer release than this client");
}

Result<AcquireResult> DecodeAcquire(std::string_view body) {
  v1::AcquireResponse from;
  if (!Parse(body, from)) {
    return Unreadable("acquire");
  }
  AcquireResult to{.resource = from.resource(), .request_id = from.request_id(), .outcome = {}};
  switch (from.outcome_case()) {
    case v1::AcquireResponse::kGranted:
      to.outcome = From(from.granted());
      return to;
    case v1::AcquireResponse::kRefused:
      to.outcome = From(from.refused());
      return to;
    case v1::AcquireResponse::OUTCOME_NOT_SET:
      break;
  }
  return Unreadable("acquire");
}

Result<RenewResult> DecodeRenew(std::string_view body) {
  v1::RenewResponse from;
  if (!Parse(body, from)) {
    return Unreadable("renew");
  }
  RenewResult to{.resource = from.resource(), .outcome = {}};
  switch (from.outcome_case()) {
    case v1::RenewResponse::kRenewed:
      to.outcome =
          Renewed{.ttl = From(from.renewed().ttl()), .remaining = From(from.renewed().remaining())};
      return to;
    case v1::RenewResponse::kNotRenewed:
      to.outcome = NotRenewed{.cause = From(from.not_renewed().cause()),
                              .remaining = From(from.not_renewed().remaining()),
                              .reason = from.not_renewed().reason()};
      return to;
    case v1::RenewResponse::OUTCOME_NOT_SET:
      break;
  }
  return Unreadable("renew");
}

Result<ReleaseResult> DecodeRelease(std::string_view body) {
  v1::ReleaseResponse from;
  if (!Parse(body, from)) {
    return Unreadable("release");
  }
  return ReleaseResult{
      .resource = from.resource(), .released = from.released(), .cause = From(from.cause())};
}

Result<CancelResult> DecodeCancel(std::string_view body) {
  v1::CancelResponse from;
  if (!Parse(body, from)) {
    return Unreadable("cancel");
  }
  return CancelResult{.resource = from.resource(),
                      .outcome = EnumOrUnspecified(from.outcome(), CancelOutcome::kMemoryFull)};
}

Result<DescribeResult> DecodeDescribe(std::string_view body) {
  v1::DescribeResponse from;
  if (!Parse(body, from)) {
    return Unreadable("describe");
  }
  DescribeResult to;
  to.resource = from.resource();
  to.namespace_name = from.namespace_();
  to.state = EnumOrUnspecified(from.state(), ResourceState::kInDelay);
  to.holder = HolderIn(from);
  to.mode = EnumOrUnspecified(from.mode(), LockMode::kShared);
  to.sharing = SharingIn(from);
  to.holders = HoldersIn(from);
  to.delay_left = From(from.delay_left());
  for (const v1::Waiter& waiter : from.queue()) {
    to.queue.push_back(WaiterOf(waiter));
  }
  to.queue_length = from.queue_length();
  for (const v1::Transition& transition : from.transitions()) {
    to.transitions.push_back(Transition{.index = transition.index(),
                                        .at = From(transition.at()),
                                        .cause = From(transition.cause()),
                                        .fencing_token = transition.fencing_token(),
                                        .owner = transition.owner(),
                                        .reason = transition.reason(),
                                        .holders = HolderCountIn(transition)});
  }
  to.guarantee = From(from.guarantee());
  to.value = from.value();
  to.index = from.index();
  return to;
}

Result<ListResult> DecodeList(std::string_view body) {
  v1::ListResponse from;
  if (!Parse(body, from)) {
    return Unreadable("list");
  }
  ListResult to;
  for (const v1::ListResponse::Item& item : from.items()) {
    ListItem& added = to.items.emplace_back();
    added.resource = item.resource();
    added.state = EnumOrUnspecified(item.state(), ResourceState::kInDelay);
    added.queue_length = item.queue_length();
    added.holder = HolderIn(item);
    added.sharing = SharingIn(item);
  }
  to.next_page_token = from.next_page_token();
  return to;
}

Result<CheckTokenResult> DecodeCheckToken(std::string_view body) {
  v1::CheckTokenResponse from;
  if (!Parse(body, from)) {
    return Unreadable("check-token");
  }
  return CheckTokenResult{.verdict = EnumOrUnspecified(from.verdict(), TokenVerdict::kNeverIssued),
                          .current = from.current(),
                          .index = from.index()};
}

Result<AllotResult> DecodeAllotToken(std::string_view body) {
  v1::AllotTokenResponse from;
  if (!Parse(body, from) || (!from.has_refused() && from.fencing_token() == 0)) {
    return Unreadable("allot-token");
  }
  return AllotResult{from.fencing_token(),
                     from.has_refused() ? std::optional(From(from.refused())) : std::nullopt};
}

Result<BreakResult> DecodeBreak(std::string_view body) {
  v1::BreakResponse from;
  if (!Parse(body, from)) {
    return Unreadable("break");
  }
  return BreakResult{.resource = from.resource(),
                     .outcome = EnumOrUnspecified(from.outcome(), BreakOutcome::kUnsafeRefused),
                     .holder = HolderIn(from),
                     .next_owner = from.next_owner(),
                     .sharing = SharingIn(from),
                     .holders = HoldersIn(from)};
}

Result<WatchItem> DecodeWatch(std::string_view body) {
  v1::WatchResponse from;
  if (!Parse(body, from)) {
    return Unreadable("watch");
  }
  WatchItem to;
  switch (from.item_case()) {
    case v1::WatchResponse::kEvent:
      to = From(from.event());
      return to;
    case v1::WatchResponse::kGap:
      to = WatchGap{from.gap().index()};
      return to;
    case v1::WatchResponse::kStartedAt:
      to = WatchStarted{from.started_at()};
      return to;
    case v1::WatchResponse::ITEM_NOT_SET:
      break;
  }
  return Unreadable("watch");
}

Result<OpenSessionResult> DecodeOpenSession(std::string_view body) {
  v1::OpenSessionResponse from;
  if (!Parse(body, from)) {
    return Unreadable("session open");
  }
  OpenSessionResult to{.request_id = from.request_id(), .outcome = {}};
  switch (from.outcome_case()) {
    case v1::OpenSessionResponse::kOpened:
      to.outcome = SessionOpened{.session_id = from.opened().session_id(),
                                 .session_fp = from.opened().session_fp(),
                                 .ttl = From(from.opened().ttl()),
                                 .remaining = From(from.opened().remaining())};
      return to;
    case v1::OpenSessionResponse::kRefused:
      to.outcome = SessionRefused{
          .reason = EnumOrUnspecified(from.refused().reason(), SessionRefusal::kGrantsBlocked),
          .limit = from.refused().limit()};
      return to;
    case v1::OpenSessionResponse::OUTCOME_NOT_SET:
      break;
  }
  return Unreadable("session open");
}

Result<KeepAliveResult> DecodeKeepAlive(std::string_view body) {
  v1::KeepAliveResponse from;
  if (!Parse(body, from)) {
    return Unreadable("session keepalive");
  }
  return KeepAliveResult{.alive = from.alive(),
                         .remaining = From(from.remaining()),
                         .cause = From(from.cause()),
                         .revocations = from.revocations()};
}

Result<CloseSessionResult> DecodeCloseSession(std::string_view body) {
  v1::CloseSessionResponse from;
  if (!Parse(body, from)) {
    return Unreadable("session close");
  }
  return CloseSessionResult{.closed = from.closed(), .cause = From(from.cause())};
}

Result<SessionDescription> DecodeDescribeSession(std::string_view body) {
  v1::DescribeSessionResponse from;
  if (!Parse(body, from)) {
    return Unreadable("session describe");
  }
  return SessionDescription{.alive = from.alive(),
                            .owner = from.owner(),
                            .ttl = From(from.ttl()),
                            .remaining = From(from.remaining()),
                            .holds = from.holds(),
                            .waits = from.waits(),
                            .cause = From(from.cause())};
}

Result<ProclaimResult> DecodeProclaim(std::string_view body) {
  v1::ProclaimResponse from;
  if (!Parse(body, from)) {
    return Unreadable("proclaim");
  }
  return ProclaimResult{.proclaimed = from.proclaimed(), .cause = From(from.cause())};
}

Result<LeaderInfo> DecodeLeader(std::string_view body) {
  v1::LeaderResponse from;
  if (!Parse(body, from)) {
    return Unreadable("leader");
  }
  return LeaderInfo{.vacant = from.vacant(),
                    .value = from.value(),
                    .fencing_token = from.fencing_token(),
                    .owner = from.owner(),
                    .since = From(from.since()),
                    .lease_left = From(from.lease_left()),
                    .index = from.index()};
}

Result<NamespaceResult> DecodeNamespace(std::string_view body) {
  v1::NamespaceResponse from;
  if (!Parse(body, from)) {
    return Unreadable("namespace");
  }
  return From(from);
}

Result<std::vector<NamespaceResult>> DecodeNamespaces(std::string_view body) {
  v1::ListNamespacesResponse from;
  if (!Parse(body, from)) {
    return Unreadable("namespace list");
  }
  std::vector<NamespaceResult> to;
  for (const v1::NamespaceResponse& item : from.namespaces()) {
    to.push_back(From(item));
  }
  return to;
}

Result<FeatureLevelResult> DecodeFeatureLevel(std::string_view body) {
  v1::SetFeatureLevelResponse from;
  if (!Parse(body, from)) {
    return Unreadable("feature level");
  }
  return FeatureLevelResult{.level = from.level(), .accepted = from.accepted()};
}

Result<bool> DecodeStepDown(std::string_view body) {
  v1::StepDownResponse from;
  if (!Parse(body, from)) {
    return Unreadable("step-down");
  }
  return from.stepping_down();
}

namespace {

std::optional<NodeStatus> NodeOf(const v1::GetStatusResponse& from) {
  if (!from.has_node()) {
    return std::nullopt;
  }
  const v1::NodeStatus& node = from.node();
  NodeStatus to{.name = node.name(),
                .leader = node.leader(),
                .leader_address = node.leader_address(),
                .phi = node.phi(),
                .etcd_answers = node.etcd_answers(),
                .takeovers = node.takeovers(),
                .unknown_appends = node.unknown_appends(),
                .relists = node.relists(),
                .nodes = {},
                .etcd = {},
                .etcd_quota_bytes = node.etcd_quota_bytes(),
                .etcd_full = node.etcd_full()};
  for (const v1::PeerStatus& peer : node.nodes()) {
    to.nodes.push_back({peer.name(), peer.address(), peer.zone(), peer.alive(), peer.index(),
                        peer.snapshot_index()});
  }
  for (const v1::EtcdStatus& etcd : node.etcd()) {
    to.etcd.push_back({etcd.endpoint(),
                       etcd.answers(),
                       etcd.leads(),
                       etcd.version(),
                       etcd.db_bytes(),
                       etcd.db_bytes_in_use(),
                       {etcd.reports().begin(), etcd.reports().end()},
                       etcd.problem()});
  }
  return to;
}

}  // namespace

Result<ServiceStatus> DecodeStatus(std::string_view body) {
  v1::GetStatusResponse from;
  if (!Parse(body, from)) {
    return Unreadable("status");
  }
  return ServiceStatus{.version = from.version(),
                       .role = from.role(),
                       .index = from.index(),
                       .epoch = from.epoch(),
                       .state_time = From(from.state_time()),
                       .feature_level = from.feature_level(),
                       .fencing_token = from.fencing_token(),
                       .resources = from.resources(),
                       .holds = from.holds(),
                       .waiters = from.waiters(),
                       .sessions = from.sessions(),
                       .request_ids = from.request_ids(),
                       .snapshot_index = from.snapshot_index(),
                       .snapshot_age = From(from.snapshot_age()),
                       .journal_first_index = from.journal_first_index(),
                       .queue_depth = from.queue_depth(),
                       .uptime = From(from.uptime()),
                       .expiry_lag = From(from.expiry_lag()),
                       .grants_blocked_for = From(from.grants_blocked_for()),
                       .batches = from.batches(),
                       .operations = from.operations(),
                       .syncs = from.syncs(),
                       .accepting_writes = from.accepting_writes(),
                       .shadow_lag = from.shadow_lag(),
                       .recommended_ttl_min = From(from.recommended_ttl_min()),
                       .node = NodeOf(from)};
}

Result<DetailedStatus> DecodeDetailedStatus(std::string_view body) {
  v1::GetStatusResponse from;
  Result<ServiceStatus> status = DecodeStatus(body);
  if (!status.ok() || !Parse(body, from)) {
    return status.ok() ? Unreadable("status") : status.error();
  }
  DetailedStatus to{.status = std::move(*status),
                    .build = from.build(),
                    .problem = from.problem(),
                    .wall = From(from.wall()),
                    .client_addresses = {},
                    .etcd_advice = {},
                    .time_zones_version = from.time_zones_version()};
  for (const v1::PeerStatus& peer : from.node().nodes()) {
    to.client_addresses.push_back(peer.client_address());
  }
  for (const v1::EtcdStatus& etcd : from.node().etcd()) {
    to.etcd_advice.push_back(etcd.advice());
  }
  return to;
}

Result<std::string> DecodeRemoveNode(std::string_view body) {
  v1::RemoveNodeResponse from;
  if (!Parse(body, from)) {
    return Unreadable("node remove");
  }
  return from.removed() ? std::string() : from.why_not();
}

Result<HotResources> DecodeHotResources(std::string_view body) {
  v1::ListHotResourcesResponse from;
  if (!Parse(body, from)) {
    return Unreadable("hot resources");
  }
  HotResources to{.resources = {},
                  .operations = from.operations(),
                  .error_max = from.error_max(),
                  .window = From(from.window())};
  for (const v1::HotResource& resource : from.resources()) {
    to.resources.push_back({.namespace_name = resource.namespace_(),
                            .resource = resource.resource(),
                            .operations = resource.operations(),
                            .error = resource.error(),
                            .acquires = resource.acquires(),
                            .waits = resource.waits()});
  }
  return to;
}

namespace {

template <typename T>
Result<Reply> Wrap(Result<T> result) {
  if (!result.ok()) {
    return result.error();
  }
  return Reply(std::move(*result));
}

struct Decoder {
  std::string& body;

  Result<Reply> operator()(const AcquireRequest&) const { return Wrap(DecodeAcquire(body)); }
  Result<Reply> operator()(const CampaignRequest&) const { return Wrap(DecodeAcquire(body)); }
  Result<Reply> operator()(const RenewRequest&) const { return Wrap(DecodeRenew(body)); }
  Result<Reply> operator()(const ReleaseRequest&) const { return Wrap(DecodeRelease(body)); }
  Result<Reply> operator()(const CancelRequest&) const { return Wrap(DecodeCancel(body)); }
  Result<Reply> operator()(const OpenSessionRequest&) const {
    return Wrap(DecodeOpenSession(body));
  }
  Result<Reply> operator()(const KeepAliveRequest&) const { return Wrap(DecodeKeepAlive(body)); }
  Result<Reply> operator()(const CloseSessionRequest&) const {
    return Wrap(DecodeCloseSession(body));
  }
  Result<Reply> operator()(const RawRequest&) const { return Reply(RawReply{std::move(body)}); }
};

}  // namespace

Result<Reply> DecodeReply(const Request& request, std::string body) {
  return std::visit(Decoder{body}, request);
}

}  // namespace holdfast::client
