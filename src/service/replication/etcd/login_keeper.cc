#include "service/replication/etcd/login_keeper.h"

#include <chrono>
#include <utility>

#include <grpcpp/grpcpp.h>

#include "common/base/log.h"
#include "common/grpc/queue.h"
#include "etcdserverpb/rpc.grpc.pb.h"
#include "service/replication/etcd/convert.h"

namespace holdfast::etcd {
namespace {

// A busy etcd can take seconds to hash a password.
constexpr std::chrono::seconds kLoginTimeout{10};

// Some versions reject a token with INVALID_ARGUMENT or UNKNOWN, so the text counts too.
bool IsTokenRejected(const grpc::Status& status) {
  return status.error_code() == grpc::StatusCode::UNAUTHENTICATED ||
         (status.error_code() != grpc::StatusCode::UNAVAILABLE &&
          (StatusSays(status, "auth") || StatusSays(status, "user name is empty")));
}

}  // namespace

struct LoginKeeper::Call final : rpc::Completion {
  void OnCompletion(bool /*ok*/) override {
    keeper->OnResponse(*this);
    delete this;
  }

  LoginKeeper* keeper = nullptr;
  grpc::ClientContext context;
  etcdserverpb::AuthenticateResponse response;
  grpc::Status status;
  std::unique_ptr<grpc::ClientAsyncResponseReader<etcdserverpb::AuthenticateResponse>> reader;
};

LoginKeeper::LoginKeeper(const ClientOptions& options, std::shared_ptr<grpc::Channel> channel,
                         grpc::CompletionQueue* queue, std::function<void()> on_new_token)
    : options_(options),
      channel_(std::move(channel)),
      queue_(queue),
      on_new_token_(std::move(on_new_token)) {
  login_.SetPassword(options.password);
}

LoginKeeper::~LoginKeeper() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
    if (call_ != nullptr) {
      call_->context.TryCancel();
    }
  }
  open_calls_.WaitForNone();
}

void LoginKeeper::LogInIfDue() {
  if (options_.user.empty()) {
    return;
  }
  const std::lock_guard lock(mutex_);
  if (login_.IsDue(std::chrono::steady_clock::now())) {
    Begin();
  }
}

grpc::Status LoginKeeper::GetToken(std::string& token, Duration timeout) {
  if (options_.user.empty()) {
    return grpc::Status::OK;
  }
  LogInIfDue();
  std::unique_lock lock(mutex_);
  const auto is_settled = [this] { return login_.AllowsCalls() || call_ == nullptr; };
  if (timeout > Duration::zero()) {
    call_ended_.wait_for(lock, timeout, is_settled);
  }
  if (login_.AllowsCalls()) {
    token = login_.token();
    return grpc::Status::OK;
  }
  return {was_refused_ ? grpc::StatusCode::UNAUTHENTICATED : grpc::StatusCode::UNAVAILABLE,
          failure_.empty() ? "the login has not finished yet" : failure_};
}

bool LoginKeeper::OnCallFailed(const std::string& token, const grpc::Status& status) {
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
    SuspectToken();
  }
  // If authentication is enabled later, etcd takes the name in our certificate for the user.
  const bool needs_token =
      token.empty() && status.error_code() == grpc::StatusCode::PERMISSION_DENIED;
  if (options_.user.empty() || !(needs_token || IsTokenRejected(status))) {
    return false;
  }
  {
    const std::lock_guard lock(mutex_);
    if (token == login_.token()) {  // Otherwise it has been replaced since the call began.
      login_.DropToken();
      position_.reset();
    }
  }
  LogInIfDue();
  return true;
}

void LoginKeeper::SuspectToken() {
  const std::lock_guard lock(mutex_);
  if (!options_.user.empty() && login_.MayRefresh(std::chrono::steady_clock::now())) {
    Begin();
  }
}

std::string LoginKeeper::refusal() const {
  const std::lock_guard lock(mutex_);
  return was_refused_ ? failure_ : std::string();
}

std::optional<LoginKeeper::Position> LoginKeeper::position() const {
  const std::lock_guard lock(mutex_);
  return position_;
}

// The caller holds mutex_.
void LoginKeeper::Begin() {
  if (closing_) {
    return;
  }
  ReloadPassword();
  call_ = new Call;
  open_calls_.Add();
  call_->keeper = this;
  call_->context.set_deadline(std::chrono::system_clock::now() + kLoginTimeout);
  call_->context.AddMetadata("hasleader", "true");
  etcdserverpb::AuthenticateRequest request;
  request.set_name(options_.user);
  request.set_password(login_.Begin(std::chrono::steady_clock::now()));
  call_->reader = etcdserverpb::Auth::NewStub(channel_)->PrepareAsyncAuthenticate(&call_->context,
                                                                                  request, queue_);
  call_->reader->StartCall();
  call_->reader->Finish(&call_->response, &call_->status, call_->tag());
}

void LoginKeeper::ReloadPassword() {
  const Result<std::string> password =
      options_.read_password ? options_.read_password() : options_.password;
  if (password.ok()) {
    login_.SetPassword(*password);
  }
  if (!std::exchange(password_unreadable_, !password.ok()) && !password.ok()) {
    log::Error("cannot reload the etcd password; keeping the old one error=\"{}\"",
               password.error().message);
  }
}

void LoginKeeper::OnResponse(const Call& call) {
  {
    const std::lock_guard lock(mutex_);
    call_ = nullptr;
    if (call.status.ok() || StatusSays(call.status, "authentication is not enabled")) {
      OnAccepted(call);
    } else {
      OnFailed(call.status);
    }
    call_ended_.notify_all();
  }
  if (call.status.ok()) {
    on_new_token_();
  }
  open_calls_.Remove();  // From here on, this object may be gone.
}

void LoginKeeper::OnAccepted(const Call& call) {
  const std::string& token = call.response.token();
  if (!call.status.ok() && !login_.AllowsCalls()) {
    log::Warning("etcd does not have authentication enabled, so the user {} is not used",
                 options_.user);
  }
  login_.OnAccepted(token, LifetimeOfToken(token, std::chrono::system_clock::now()));
  failure_.clear();
  was_refused_ = false;
  position_.reset();
  if (const std::optional<std::int64_t> index = RaftIndexOfToken(token);
      index.has_value() && call.response.header().revision() > 0) {
    position_ = {*index, call.response.header().revision()};
  }
}

void LoginKeeper::OnFailed(const grpc::Status& status) {
  was_refused_ = status.error_code() == grpc::StatusCode::INVALID_ARGUMENT;
  if (!was_refused_) {
    login_.OnOtherFailure();
    failure_ = status.error_message();
    return;
  }
  if (login_.OnWrongPassword()) {
    log::Warning("etcd rejects the new password, trying the previous one user={}", options_.user);
    was_refused_ = false;
    Begin();
    return;
  }
  const std::string why =
      "etcd rejected the login of " + options_.user + ": " + status.error_message();
  if (std::exchange(failure_, why) != why) {
    log::Warning("{}", why);
  }
}

}  // namespace holdfast::etcd
