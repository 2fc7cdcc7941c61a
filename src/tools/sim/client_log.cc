#include "tools/sim/client_log.h"

#include "common/base/overloaded.h"
#include "tools/sim/translate.h"

namespace holdfast::sim {
namespace {

using check::ClientAnswer;
using check::ClientOp;
using check::ClientOpKind;

// Clocks of clients and of nodes run up to 1 % wrong here, in opposite directions at worst.
constexpr std::int64_t kRateErrorPpm = 25'000;

core::Cause CauseOf(client::Cause cause) {
  return static_cast<core::Cause>(cause);  // the numbers are those of the API in both
}

ClientAnswer YesIf(bool yes) {
  return yes ? ClientAnswer::kYes : ClientAnswer::kNo;
}

void Write(const client::AcquireResult& result, ClientOp& op) {
  op.answer = YesIf(result.granted() != nullptr);
  if (const client::Grant* grant = result.granted()) {
    op.lease = grant->lease_id;
    op.token = grant->fencing_token;
    op.remaining = grant->remaining;
    op.provisional = grant->provisional;
    op.hold = SharedHoldOf(*grant);
  } else {
    op.refusal = static_cast<core::RefusalCode>(result.refused()->code);
    op.cause = CauseOf(result.refused()->cause);
  }
}

void Write(const client::RenewResult& result, ClientOp& op) {
  op.answer = YesIf(result.renewed() != nullptr);
  if (const client::Renewed* renewed = result.renewed()) {
    op.remaining = renewed->remaining;
  } else {
    op.remaining = result.not_renewed()->remaining;
    op.cause = CauseOf(result.not_renewed()->cause);
  }
}

void Write(const client::ReleaseResult& result, ClientOp& op) {
  op.answer = YesIf(result.released);
  op.cause = result.released ? core::Cause::kNone : CauseOf(result.cause);
}

void Write(const client::CancelResult& result, ClientOp& op) {
  op.answer = ClientAnswer::kYes;
  op.cancel = static_cast<core::CancelResult>(result.outcome);
}

void Write(const client::OpenSessionResult& result, ClientOp& op) {
  op.answer = YesIf(result.opened() != nullptr);
  if (const client::SessionOpened* opened = result.opened()) {
    op.session = opened->session_id;
    op.remaining = opened->remaining;
  }
}

void Write(const client::KeepAliveResult& result, ClientOp& op) {
  op.answer = YesIf(result.alive);
  op.remaining = result.remaining;
  op.revocations = result.revocations;
  op.cause = CauseOf(result.cause);
}

void Write(const client::CloseSessionResult& result, ClientOp& op) {
  op.answer = YesIf(result.closed);
  op.cause = CauseOf(result.cause);
}

void Write(const client::RawReply& /*reply*/, ClientOp& /*op*/) {}

void DescribeAcquire(const client::AcquireRequest& request, ClientOp& op) {
  op.kind = ClientOpKind::kAcquire;
  op.resource = request.resource;
  op.request_id = request.request_id;
  op.session = request.session_id;
  op.ttl = request.ttl.value_or(Duration{});
  op.wait = request.wait;
  op.share = ShareOf(request);
}

void Describe(const client::Request& request, ClientOp& op) {
  std::visit(Overloaded{
                 [&](const client::AcquireRequest& r) { DescribeAcquire(r, op); },
                 [&](const client::CampaignRequest& r) { DescribeAcquire(r.acquire, op); },
                 [&](const client::RenewRequest& r) {
                   op.kind = ClientOpKind::kRenew;
                   op.resource = r.resource;
                   op.lease = r.lease_id;
                 },
                 [&](const client::ReleaseRequest& r) {
                   op.kind = ClientOpKind::kRelease;
                   op.resource = r.resource;
                   op.lease = r.lease_id;
                 },
                 [&](const client::CancelRequest& r) {
                   op.kind = ClientOpKind::kCancel;
                   op.resource = r.resource;
                   op.request_id = r.request_id;
                 },
                 [&](const client::OpenSessionRequest& r) {
                   op.kind = ClientOpKind::kOpenSession;
                   op.request_id = r.request_id;
                 },
                 [&](const client::KeepAliveRequest& r) {
                   op.kind = ClientOpKind::kKeepAlive;
                   op.session = r.session_id;
                 },
                 [&](const client::CloseSessionRequest& r) {
                   op.kind = ClientOpKind::kCloseSession;
                   op.session = r.session_id;
                 },
                 [](const auto&) {},
             },
             request);
}

}  // namespace

std::size_t ClientLog::Asked(const std::string& client, const client::Request& request,
                             BootTime now) {
  ClientOp& op = ops_.emplace_back();
  op.client = client;
  op.name_space = "default";
  op.invoked = now;
  Describe(request, op);
  return ops_.size() - 1;
}

void ClientLog::Ended(std::size_t number, const std::variant<client::Reply, client::Failure>& how,
                      BootTime now) {
  ClientOp& op = ops_[number];
  if (const auto* reply = std::get_if<client::Reply>(&how)) {
    op.answered = now;
    std::visit([&op](const auto& result) { Write(result, op); }, *reply);
  } else if (std::get<client::Failure>(how).kind != client::FailureKind::kUnknown) {
    op.answered = now;
    op.answer = ClientAnswer::kNotDone;
  }
}

check::ClientCheckOptions ClientLog::CheckOptions() {
  check::ClientCheckOptions options;
  options.rate_error_ppm = kRateErrorPpm;
  return options;
}

std::vector<ClientOp> ClientLog::Attempts(bool of_domain) const {
  std::vector<ClientOp> attempts;
  for (std::size_t i = 0; i < ops_.size(); ++i) {
    if (ops_[i].answer == ClientAnswer::kNone || by_domain_.contains(i) == of_domain) {
      attempts.push_back(ops_[i]);
    }
  }
  return attempts;
}

std::string ClientLog::Judge(std::uint64_t& undecided) const {
  const check::ClientVerdict verdict = check::JudgeClientHistory(ops_, CheckOptions());
  undecided += verdict.undecided.size();
  return verdict.First();
}

}  // namespace holdfast::sim
