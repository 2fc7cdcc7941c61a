#include "service/front/grpc/grpc_call.h"

#include <utility>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/http/request_origin.h"
#include "service/front/client_context.h"

namespace holdfast::grpc_front {

rpc::CallStatus RpcStatusOf(const Error& error) {
  return {api::RpcCode(error.code), error.message, api::RpcDetails(error)};
}

GrpcCall::GrpcCall(front::Loop& loop, StreamPtr stream, std::size_t max_message_bytes)
    : front::Call(loop, front::Traffic::kGrpc), ServerCall(std::move(stream), max_message_bytes) {
  Expect(closed_step_);
}

GrpcCall::~GrpcCall() {
  if (gauge_ != nullptr) {
    --*gauge_;
  }
  Leave();
}

void GrpcCall::Leave() {
  if (std::exchange(is_admitted_, false)) {
    loop().Leave(traffic());
  }
}

void GrpcCall::OnStop() {
  Interrupt(UnavailableError("the server is stopping; retry with the same request id"));
}

void GrpcCall::OnRevocation() {
  if (caller_ == nullptr) {
    return;  // Health checks and reflection need no identity.
  }
  auto current = FindCaller();
  if (!current.ok() || !(*current)->IsEquivalentTo(*caller_)) {
    return Interrupt(front::TokenRevokedError());
  }
  caller_ = std::move(*current);
}

bool GrpcCall::Check(const Status& status) {
  if (!status.ok()) {
    Finish(RpcStatusOf(status.error()));
  }
  return status.ok();
}

bool GrpcCall::Admit() {
  HF_CHECK(!is_admitted_, "a call is admitted once");
  is_admitted_ = !is_finished() && Check(loop().Admit(traffic()));
  return is_admitted_;
}

bool GrpcCall::Authenticate(const char* verb) {
  if (!Admit()) {
    return false;
  }
  auto found = FindCaller();
  caller_ = found.ok() ? std::move(*found) : nullptr;
  const Status status = found.ok() ? NameSender() : found.error();
  if (status.ok()) {
    stream().MarkAuthenticated();
  } else {
    loop().AuditDenial("", verb, "", status.error(), traffic());
    // An unauthenticated client must take no room, even if it does not read the refusal.
    Leave();
    Abort(RpcStatusOf(status.error()));
  }
  return status.ok();
}

// Usually the message arrives with the head. A later one needs a second check, because the token
// may have been revoked meanwhile.
bool GrpcCall::AuthenticateAndRead(const char* verb, google::protobuf::MessageLite& request) {
  if (std::exchange(has_checked_head_, true)) {
    return ReadRequest(request) && Authenticate(verb);
  }
  if (Authenticate(verb) && ReadRequest(request)) {
    return true;
  }
  Leave();
  return false;
}

// The streams of an unauthenticated connection are bounded by their memory, and must not take the
// places of other clients' calls.
bool GrpcCall::BeginPublicStream() {
  if (!stream().is_evictable() || loop().stopping()) {
    return Admit() && Check(BeginWaiting());
  }
  loop().AddWaiting(*this);
  return Check(stream().AdmitLongRequest());
}

Result<std::shared_ptr<const api::Caller>> GrpcCall::FindCaller() const {
  const http::ClientInfo& client = stream().client();
  api::Credentials credentials = front::ContextOf(client).certificate;
  credentials.authorization = stream().request().Field("authorization");
  if (loop().authenticator().IsOpen() && !http::HasProxyField(stream().request().fields)) {
    credentials.is_own_account = client.is_own_account;
    // Other loopback addresses do not count, because a service mesh forwards remote clients from
    // one.
    credentials.is_local = client.address == "127.0.0.1" || client.address == "::1";
  }
  return loop().authenticator().Authenticate(credentials);
}

Status GrpcCall::NameSender() {
  if (loop().agent_hooks() == nullptr) {
    return {};
  }
  const front::AcceptedConnection& arrival = front::ContextOf(stream().client()).arrival;
  engine::Sender from{caller_->authorization, arrival.connection, arrival.on_socket,
                      Duration::zero(),
                      http::IsFromOwnAccount(stream().client(), stream().request())};
  if (const std::string_view field = stream().request().Field("holdfast-linger"); !field.empty()) {
    HF_ASSIGN_OR_RETURN(from.linger, front::ParseLinger(field));
  }
  ActFor(std::make_shared<const engine::Sender>(std::move(from)));
  return {};
}

bool GrpcCall::Permit(api::Access access, const char* verb, const engine::Request& request) {
  return Check(loop().Permit(*caller_, access, verb, request, traffic()));
}

Status GrpcCall::BeginWaiting() {
  HF_CHECK(is_admitted_, "only an admitted call waits");
  loop().AddWaiting(*this);
  return loop().AdmitLongCall(stream().AdmitLongRequest(), traffic());
}

void GrpcCall::KeepConnection() {
  if (loop().agent_hooks() != nullptr) {
    stream().DisableTimeouts();
  }
}

void GrpcCall::CountIn(std::atomic<std::size_t>& gauge) {
  gauge_ = &gauge;
  ++gauge;
}

}  // namespace holdfast::grpc_front
