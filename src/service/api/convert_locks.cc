// Locks: acquire to watch.
#include <algorithm>
#include <utility>

#include "common/base/lock_name.h"
#include "holdfast/v1/elections.pb.h"
#include "holdfast/v1/locks.pb.h"
#include "service/api/fields.h"
#include "service/core/validate.h"

namespace holdfast::api {
namespace {

// `acquire` has what only this kind of request says.
template <typename Request>
Result<EngineRequest> ReadAcquireAs(Request& request, const std::string& principal,
                                    core::Acquire&& acquire) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  SetRequestId(request);
  FieldReader reader;
  acquire.resource = request.resource();
  acquire.request_id = request.request_id();
  acquire.owner = request.owner();
  if (request.has_ttl()) {
    reader.ReadPositiveDuration("ttl", request.ttl(), acquire.ttl);
    reader.Require(request.session_id().empty(), "ttl", "absent where session_id is given",
                   "and session_id cannot be used together");
  }
  if (!request.session_id().empty()) {
    reader.ReadId("session_id", request.session_id(), acquire.session);
  }
  reader.ReadDuration("wait", request.wait(), acquire.wait);
  acquire.metadata.reserve(request.metadata().size());
  for (const auto& entry : request.metadata()) {
    acquire.metadata.push_back({entry.first, entry.second});
  }
  std::sort(acquire.metadata.begin(), acquire.metadata.end(),
            [](const auto& a, const auto& b) { return a.key < b.key; });
  acquire.client = ReadClient(request.client());
  return reader.Finish(core::Command{principal, request.namespace_(), std::move(acquire)});
}

Result<EngineRequest> ReadAcquire(v1::AcquireRequest& request, const std::string& principal) {
  return ReadAcquireAs(request, principal, {});
}

Result<EngineRequest> ReadAcquireShared(v1::AcquireSharedRequest& request,
                                        const std::string& principal) {
  const Result<core::Share> share =
      core::MakeShare(request.has_limit() ? std::optional(request.limit()) : std::nullopt,
                      request.has_permits() ? std::optional(request.permits()) : std::nullopt);
  if (!share.ok()) {
    return share.error();
  }
  core::Acquire acquire;
  acquire.share = *share;
  return ReadAcquireAs(request, principal, std::move(acquire));
}

Result<EngineRequest> ReadCampaign(v1::CampaignRequest& request, const std::string& principal) {
  core::Acquire acquire;
  acquire.campaign = true;
  acquire.value = request.value();
  return ReadAcquireAs(*request.mutable_acquire(), principal, std::move(acquire));
}

void WriteGrant(const core::Granted& granted, const std::string& resource, v1::Grant& out) {
  out.set_lease_id(ToHex(granted.lease_id));
  out.set_lease_fp(Fingerprint(out.lease_id()));
  out.set_fencing_token(granted.token);
  WriteDuration(granted.ttl, *out.mutable_ttl());
  WriteDuration(granted.remaining, *out.mutable_remaining());
  out.set_provisional(granted.provisional);
  out.set_guarantee(static_cast<v1::Guarantee>(granted.guarantee));
  WriteTime(granted.expires_at, *out.mutable_expires_at());
  WriteSharedHold(granted.shared, out);
  out.set_fence(FenceOfLock(granted.shared ? granted.shared->generation : granted.token, resource));
  if (out.has_slot()) {
    out.set_slot_fence(FenceOfSlot(granted.token, resource, out.slot()));
  }
}

template <typename Request>
Status WriteAcquire(const Request& request, engine::Reply& reply, v1::AcquireResponse& response) {
  const auto outcome = OutcomeIn(reply, request.namespace_());
  if (!outcome.ok()) {
    return outcome.error();
  }
  response.set_resource(request.resource());
  response.set_name(ReadableLockName(request.resource()));
  response.set_request_id(request.request_id());
  if (const auto* granted = std::get_if<core::Granted>(*outcome)) {
    WriteGrant(*granted, request.resource(), *response.mutable_granted());
  } else if (const auto* refused = std::get_if<core::Refused>(*outcome)) {
    WriteRefusal(*refused, *response.mutable_refused());
    WriteHome(reply, *response.mutable_refused());
  } else {
    return UnexpectedReply("Acquire");
  }
  return {};
}

Status WriteCampaign(const v1::CampaignRequest& request, engine::Reply& reply,
                     v1::AcquireResponse& response) {
  return WriteAcquire(request.acquire(), reply, response);
}

Result<EngineRequest> ReadRenew(v1::RenewRequest& request, const std::string& principal) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  FieldReader reader;
  core::Renew renew{.resource = request.resource()};
  reader.ReadId("lease_id", request.lease_id(), renew.lease_id);
  return reader.Finish(core::Command{principal, request.namespace_(), std::move(renew)});
}

Status WriteRenew(const v1::RenewRequest& request, engine::Reply& reply,
                  v1::RenewResponse& response) {
  const auto outcome = OutcomeIn(reply, request.namespace_());
  if (!outcome.ok()) {
    return outcome.error();
  }
  response.set_resource(request.resource());
  if (const auto* renewed = std::get_if<core::Renewed>(*outcome)) {
    WriteDuration(renewed->ttl, *response.mutable_renewed()->mutable_ttl());
    WriteDuration(renewed->remaining, *response.mutable_renewed()->mutable_remaining());
  } else if (auto* refused = std::get_if<core::NotRenewed>(*outcome)) {
    v1::RenewResponse::NotRenewed& out = *response.mutable_not_renewed();
    out.set_cause(static_cast<v1::Cause>(refused->cause));
    WriteDuration(refused->remaining, *out.mutable_remaining());
    out.set_reason(std::move(refused->reason));
    WriteHome(reply, out);
  } else {
    return UnexpectedReply("Renew");
  }
  return {};
}

Result<EngineRequest> ReadRelease(v1::ReleaseRequest& request, const std::string& principal) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  FieldReader reader;
  core::Release release{.resource = request.resource()};
  reader.ReadId("lease_id", request.lease_id(), release.lease_id);
  return reader.Finish(core::Command{principal, request.namespace_(), std::move(release)});
}

Status WriteRelease(const v1::ReleaseRequest& request, engine::Reply& reply,
                    v1::ReleaseResponse& response) {
  const auto outcome = OutcomeIn(reply, request.namespace_());
  if (!outcome.ok()) {
    return outcome.error();
  }
  const auto* released = std::get_if<core::Released>(*outcome);
  if (released == nullptr) {
    return UnexpectedReply("Release");
  }
  response.set_released(released->released);
  response.set_cause(static_cast<v1::Cause>(released->cause));
  response.set_resource(request.resource());
  return {};
}

Result<EngineRequest> ReadCancel(v1::CancelRequest& request, const std::string& principal) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  FieldReader reader;
  core::Cancel cancel{.resource = request.resource(),
                      .request_id = request.request_id(),
                      .owner = request.owner(),
                      .client = ReadClient(request.client())};
  return reader.Finish(core::Command{principal, request.namespace_(), std::move(cancel)});
}

Status WriteCancel(const v1::CancelRequest& request, engine::Reply& reply,
                   v1::CancelResponse& response) {
  const auto outcome = OutcomeIn(reply, request.namespace_());
  if (!outcome.ok()) {
    return outcome.error();
  }
  const auto* cancelled = std::get_if<core::Cancelled>(*outcome);
  if (cancelled == nullptr) {
    return UnexpectedReply("Cancel");
  }
  response.set_outcome(static_cast<v1::CancelResponse::Outcome>(cancelled->result));
  response.set_resource(request.resource());
  return {};
}

template <typename Request>
Result<EngineRequest> ReadBreak(Request& request, const std::string& principal) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  FieldReader reader;
  core::Break command{.resource = request.resource(),
                      .reason = request.reason(),
                      .dry_run = request.dry_run(),
                      .now = request.now(),
                      .unsafe = request.unsafe()};
  if constexpr (requires { request.fencing_token(); }) {
    command.token = request.fencing_token();
    reader.Require(command.token != 0, "fencing_token", "the token of a holder", "is required");
  }
  return reader.Finish(core::Command{principal, request.namespace_(), std::move(command)});
}

template <typename Request>
Status WriteBreak(const Request& request, engine::Reply& reply, v1::BreakResponse& response) {
  const auto outcome = OutcomeIn(reply, request.namespace_());
  if (!outcome.ok()) {
    return outcome.error();
  }
  auto* broken = std::get_if<core::Broken>(*outcome);
  if (broken == nullptr) {
    return UnexpectedReply("Break");
  }
  response.set_outcome(static_cast<v1::BreakResponse::Outcome>(broken->result));
  if (broken->holder != nullptr) {
    WriteHolder(*broken->holder, *response.mutable_holder());
  }
  WriteSharing(broken->sharing, response);
  for (const core::HolderView& holder : broken->holders) {
    WriteHolder(holder, *response.add_holders());
  }
  response.set_next_owner(std::move(broken->next_owner));
  response.set_resource(request.resource());
  return {};
}

Result<EngineRequest> ReadAllotToken(v1::AllotTokenRequest& request, const std::string& principal) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  return FieldReader().Finish(
      core::Command{principal, request.namespace_(), core::AllotToken{request.resource()}});
}

Status WriteAllotToken(const v1::AllotTokenRequest& request, engine::Reply& reply,
                       v1::AllotTokenResponse& response) {
  const auto outcome = OutcomeIn(reply, request.namespace_());
  if (!outcome.ok()) {
    return outcome.error();
  }
  if (const auto* allotted = std::get_if<core::TokenAllotted>(*outcome)) {
    response.set_fencing_token(allotted->token);
  } else if (const auto* refused = std::get_if<core::Refused>(*outcome)) {
    WriteRefusal(*refused, *response.mutable_refused());
    WriteHome(reply, *response.mutable_refused());
  } else {
    return UnexpectedReply("AllotToken");
  }
  return {};
}

}  // namespace

void WriteRefusal(const core::Refused& refused, v1::Refusal& out) {
  out.set_code(static_cast<v1::RefusalCode>(refused.code));
  if (refused.holder != nullptr) {
    WriteHolder(*refused.holder, *out.mutable_holder());
  }
  out.set_queue_length(refused.queue_length);
  if (refused.retry_after.has_value()) {
    WriteDuration(*refused.retry_after, *out.mutable_retry_after());
  }
  out.set_cause(static_cast<v1::Cause>(refused.cause));
  out.set_limit(refused.limit);
  WriteSharing(refused.sharing, out);
}

constinit const Verb<v1::AllotTokenRequest, v1::AllotTokenResponse> kAllotToken{
    "AllotToken", Access::kUser, ReadAllotToken, WriteAllotToken};
constinit const Verb<v1::AcquireRequest, v1::AcquireResponse> kAcquire{"Acquire", Access::kUser,
                                                                       ReadAcquire, WriteAcquire};
constinit const Verb<v1::CampaignRequest, v1::AcquireResponse> kCampaign{
    "Campaign", Access::kUser, ReadCampaign, WriteCampaign};
constinit const Verb<v1::RenewRequest, v1::RenewResponse> kRenew{"Renew", Access::kUser, ReadRenew,
                                                                 WriteRenew};
constinit const Verb<v1::ReleaseRequest, v1::ReleaseResponse> kRelease{"Release", Access::kUser,
                                                                       ReadRelease, WriteRelease};
constinit const Verb<v1::ReleaseRequest, v1::ReleaseResponse> kResign{"Resign", Access::kUser,
                                                                      ReadRelease, WriteRelease};
constinit const Verb<v1::CancelRequest, v1::CancelResponse> kCancel{"Cancel", Access::kUser,
                                                                    ReadCancel, WriteCancel};
constinit const Verb<v1::BreakRequest, v1::BreakResponse> kBreak{"Break", Access::kAdmin, ReadBreak,
                                                                 WriteBreak};
constinit const Verb<v1::AcquireSharedRequest, v1::AcquireResponse> kAcquireShared{
    "AcquireShared", Access::kUser, ReadAcquireShared, WriteAcquire};
constinit const Verb<v1::BreakHolderRequest, v1::BreakResponse> kBreakHolder{
    "BreakHolder", Access::kAdmin, ReadBreak, WriteBreak};

bool MayWait(const v1::AcquireSharedRequest& request) {
  return request.wait().seconds() > 0 || request.wait().nanos() > 0;
}
bool MayWait(const v1::AcquireRequest& request) {
  return request.wait().seconds() > 0 || request.wait().nanos() > 0;
}
bool MayWait(const v1::CampaignRequest& request) {
  return MayWait(request.acquire());
}

}  // namespace holdfast::api
