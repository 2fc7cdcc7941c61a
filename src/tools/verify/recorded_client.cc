#include "tools/verify/recorded_client.h"

#include <algorithm>
#include <charconv>

namespace holdfast::verify {

using check::ClientAnswer;
using check::ClientOp;
using check::ClientOpKind;

namespace {

// Returns the TOKEN of TOKEN@LOCK as a guard would read it, or 0 if there is none.
core::Token TokenOfFence(const std::string& fence) {
  core::Token token = 0;
  std::from_chars(fence.data(), fence.data() + fence.size(), token);
  return token;
}

}  // namespace

std::optional<core::Share> ShareOf(const client::AcquireRequest& request) {
  if (!request.is_shared()) {
    return std::nullopt;
  }
  return core::Share{.limit = request.limit.value_or(0), .permits = request.permits.value_or(1)};
}

HeldNow RecordGrant(const client::Grant& grant, ClientOp& acquire) {
  client::AcquireResult fences;
  fences.resource = acquire.resource;
  fences.outcome = grant;
  HeldNow lease;
  lease.resource = acquire.resource;
  lease.lease_id = grant.lease_id;
  lease.token = TokenOfFence(fences.fence());
  acquire.lease = grant.lease_id;
  acquire.token = grant.fencing_token;
  if (grant.shared.has_value()) {
    acquire.hold = {.share = {.limit = grant.shared->limit, .permits = grant.shared->permits},
                    .generation = lease.token,
                    .slot = grant.slot};
  }
  if (grant.slot.has_value()) {
    lease.slot = grant.slot;
    lease.slot_token = TokenOfFence(fences.slot_fence());
    acquire.slot_token = lease.slot_token;
  }
  return lease;
}

void Scene::NoteFatal(const Error& error) {
  const std::lock_guard lock(mutex_);
  if (!fatal_.has_value()) {
    fatal_ = error;
  }
}

std::optional<Error> Scene::fatal() const {
  const std::lock_guard lock(mutex_);
  return fatal_;
}

ClientOp RecordedClient::Begin(ClientOpKind kind, const std::string& resource) {
  ClientOp op;
  op.kind = kind;
  op.client = name_;
  op.name_space = scene_.name_space;
  op.resource = resource;
  op.invoked = Now();
  return op;
}

void RecordedClient::Close(ClientOp& op, ClientAnswer answer) {
  op.answered = Now();
  op.answer = answer;
}

void RecordedClient::Fail(ClientOp& op, const Error& error) {
  switch (error.code) {
    case ErrorCode::kUnknownOutcome:
    case ErrorCode::kDeadlineExceeded:
      op.answer = ClientAnswer::kNone;
      return;
    case ErrorCode::kUnavailable:
    case ErrorCode::kOverloaded:
    case ErrorCode::kBusy:
    case ErrorCode::kDiskFull:
      Close(op, ClientAnswer::kNotDone);
      return;
    case ErrorCode::kInvalidArgument:
    case ErrorCode::kNotFound:
    case ErrorCode::kAlreadyExists:
    case ErrorCode::kUnauthenticated:
    case ErrorCode::kPermissionDenied:
    case ErrorCode::kCorrupt:
    case ErrorCode::kIo:
    case ErrorCode::kUnsupported:
    case ErrorCode::kInternal:
      Close(op, ClientAnswer::kNotDone);
      scene_.NoteFatal(error);
      return;
  }
}

RecordedClient::Asked RecordedClient::Answered(ClientOp op, const client::AcquireRequest& request,
                                               const Result<client::AcquireResult>& result) {
  op.request_id = request.request_id;
  op.session = request.session_id;
  op.ttl = request.ttl.value_or(Duration{});
  op.wait = request.wait;
  op.share = ShareOf(request);
  Asked asked;
  if (!result.ok()) {
    Fail(op, result.error());
  } else if (const client::Grant* grant = result->granted()) {
    Close(op, ClientAnswer::kYes);
    op.sent = result->sent_at;
    op.remaining = grant->remaining;
    op.provisional = grant->provisional;
    const client::ReplyTiming timing{op.invoked, result->sent_at, *op.answered};
    HeldNow& lease = asked.lease.emplace(RecordGrant(*grant, op));
    lease.promise = client::PromiseOf(timing, grant->remaining, grant->ttl);
    lease.provisional = grant->provisional;
  } else {
    const client::Refusal& refusal = *result->refused();
    Close(op, ClientAnswer::kNo);
    op.refusal = static_cast<core::RefusalCode>(refusal.code);
    op.cause = CauseOf(refusal.cause);
    asked.refusal = refusal.code;
  }
  asked.answer = op.answer;
  Add(std::move(op));
  return asked;
}

RecordedClient::Asked RecordedClient::Acquire(const client::AcquireRequest& request,
                                              Manner manner) {
  ClientOp op = Begin(ClientOpKind::kAcquire, request.resource);
  const auto result = For(manner).Acquire(request);
  return Answered(std::move(op), request, result);
}

RecordedClient::Asked RecordedClient::Campaign(const client::CampaignRequest& request) {
  ClientOp op = Begin(ClientOpKind::kAcquire, request.acquire.resource);
  const auto result = patient_.Campaign(request);
  return Answered(std::move(op), request.acquire, result);
}

bool RecordedClient::Renew(HeldNow& lease) {
  ClientOp op = Begin(ClientOpKind::kRenew, lease.resource);
  op.lease = lease.lease_id;
  const auto result = patient_.Renew(
      {.namespace_name = {}, .resource = lease.resource, .lease_id = lease.lease_id});
  if (!result.ok()) {
    Fail(op, result.error());
  } else if (const client::Renewed* renewed = result->renewed()) {
    Close(op, ClientAnswer::kYes);
    op.sent = result->sent_at;
    op.remaining = renewed->remaining;
    const client::ReplyTiming timing{op.invoked, result->sent_at, *op.answered};
    lease.promise =
        client::Later(lease.promise, client::PromiseOf(timing, renewed->remaining, renewed->ttl));
    lease.provisional = false;
  } else {
    Close(op, ClientAnswer::kNo);
    op.sent = result->sent_at;
    op.cause = CauseOf(result->not_renewed()->cause);
    op.remaining = result->not_renewed()->remaining;
  }
  const bool renewed = op.answer == ClientAnswer::kYes;
  Add(std::move(op));
  return renewed;
}

ClientAnswer RecordedClient::Release(const HeldNow& lease, Manner manner) {
  ClientOp op = Begin(ClientOpKind::kRelease, lease.resource);
  op.lease = lease.lease_id;
  const auto result = For(manner).Release(
      {.namespace_name = {}, .resource = lease.resource, .lease_id = lease.lease_id});
  if (!result.ok()) {
    Fail(op, result.error());
  } else {
    Close(op, result->released ? ClientAnswer::kYes : ClientAnswer::kNo);
    op.cause = result->released ? core::Cause::kNone : CauseOf(result->cause);
  }
  const ClientAnswer answer = op.answer;
  Add(std::move(op));
  return answer;
}

ClientAnswer RecordedClient::Cancel(const client::AcquireRequest& request) {
  ClientOp op = Begin(ClientOpKind::kCancel, request.resource);
  op.request_id = request.request_id;
  const auto result = patient_.Cancel({.namespace_name = {},
                                       .resource = request.resource,
                                       .request_id = request.request_id,
                                       .owner = request.owner,
                                       .context = {}});
  if (!result.ok()) {
    Fail(op, result.error());
  } else {
    Close(op, ClientAnswer::kYes);
    if (result->outcome != client::CancelOutcome::kUnspecified) {
      op.cancel = static_cast<core::CancelResult>(result->outcome);
    }
  }
  const ClientAnswer answer = op.answer;
  Add(std::move(op));
  return answer;
}

void RecordedClient::Leader(const std::string& resource) {
  ClientOp op = Begin(ClientOpKind::kLeader, resource);
  const auto result = patient_.Leader(resource);
  if (!result.ok()) {
    Fail(op, result.error());
  } else {
    Close(op, ClientAnswer::kYes);
    op.token = result->vacant ? 0 : result->fencing_token;
  }
  Add(std::move(op));
}

bool RecordedClient::SeeWaiting(const client::AcquireRequest& request) {
  ClientOp op = Begin(ClientOpKind::kSeenWaiting, request.resource);
  const auto result = patient_.Describe(request.resource);
  const auto is_attached = [&](const client::Waiter& waiter) {
    return waiter.owner == request.owner && !waiter.detached;
  };
  if (!result.ok() || std::none_of(result->queue.begin(), result->queue.end(), is_attached)) {
    return false;
  }
  Close(op, ClientAnswer::kYes);
  op.request_id = request.request_id;
  Add(std::move(op));
  return true;
}

std::optional<std::string> RecordedClient::OpenSession(const client::OpenSessionRequest& request,
                                                       Manner manner) {
  ClientOp op = Begin(ClientOpKind::kOpenSession, {});
  op.request_id = request.request_id;
  const auto result = For(manner).OpenSession(request);
  std::optional<std::string> session;
  if (!result.ok()) {
    Fail(op, result.error());
  } else if (const client::SessionOpened* opened = result->opened()) {
    Close(op, ClientAnswer::kYes);
    op.sent = result->sent_at;
    op.session = opened->session_id;
    op.remaining = opened->remaining;
    session = opened->session_id;
  } else {
    Close(op, ClientAnswer::kNo);
  }
  Add(std::move(op));
  return session;
}

void RecordedClient::KeepAlive(const std::string& session_id) {
  ClientOp op = Begin(ClientOpKind::kKeepAlive, {});
  op.session = session_id;
  const auto result = patient_.KeepAlive({.namespace_name = {}, .session_id = session_id});
  if (!result.ok()) {
    Fail(op, result.error());
  } else {
    Close(op, result->alive ? ClientAnswer::kYes : ClientAnswer::kNo);
    op.sent = result->sent_at;
    op.remaining = result->remaining;
    op.revocations = result->revocations;
    op.cause = CauseOf(result->cause);
  }
  Add(std::move(op));
}

void RecordedClient::CloseSession(const std::string& session_id) {
  ClientOp op = Begin(ClientOpKind::kCloseSession, {});
  op.session = session_id;
  const auto result = patient_.CloseSession({.namespace_name = {}, .session_id = session_id});
  if (!result.ok()) {
    Fail(op, result.error());
  } else {
    Close(op, result->closed ? ClientAnswer::kYes : ClientAnswer::kNo);
    op.cause = CauseOf(result->cause);
  }
  Add(std::move(op));
}

bool RecordedClient::WriteIf(const HeldNow& lease, const std::function<bool()>& may, bool checked) {
  const ClientOp begun = Begin(ClientOpKind::kWrite, lease.resource);
  if (!may()) {
    return false;
  }
  const auto present = [&](std::optional<std::uint32_t> slot, core::Token token) {
    const auto decision = scene_.resources->Write(lease.resource, slot, token);
    ClientOp op = begun;
    Close(op, decision.accepted ? ClientAnswer::kYes : ClientAnswer::kNo);
    op.lease = lease.lease_id;
    op.token = token;
    op.guard_slot = slot;
    op.checked = checked;
    op.position = decision.position;
    Add(std::move(op));
  };
  present(std::nullopt, lease.token);
  if (lease.slot.has_value()) {
    present(lease.slot, lease.slot_token);
  }
  return true;
}

bool RecordedClient::Write(const HeldNow& lease) {
  return WriteIf(
      lease, [&] { return Now() < client::LocalDeadline(lease.promise, Duration{}); }, true);
}

void RecordedClient::WriteLate(const HeldNow& lease) {
  WriteIf(
      lease, [] { return true; }, false);
}

}  // namespace holdfast::verify
