#include "service/replication/etcd/client.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <future>
#include <mutex>
#include <set>
#include <utility>

#include <fmt/core.h>
#include <grpcpp/grpcpp.h>

#include "common/base/log.h"
#include "common/grpc/open_calls.h"
#include "etcdserverpb/rpc.grpc.pb.h"
#include "service/replication/etcd/channel.h"
#include "service/replication/etcd/convert.h"
#include "service/replication/etcd/health.h"
#include "service/replication/etcd/login.h"

namespace holdfast::etcd {
namespace {

namespace pb = etcdserverpb;

constexpr std::size_t kEndpointsMax = 64;  // GrpcClient::failed_ has a bit for each

std::chrono::system_clock::time_point DeadlineAfter(Duration timeout) {
  return std::chrono::system_clock::now() +
         std::chrono::duration_cast<std::chrono::system_clock::duration>(timeout);
}

// Of a call of a user who logs in. Some versions say so with INVALID_ARGUMENT ("user name is
// empty"), so the text counts too.
bool IsLoginGone(const grpc::Status& status) {
  return status.error_code() == grpc::StatusCode::UNAUTHENTICATED ||
         status.error_message().find("auth") != std::string::npos ||
         status.error_message().find("user name is empty") != std::string::npos;
}

// One that owns itself, until Done returns false.
class Tag : public rpc::Completion {
 public:
  virtual ~Tag() = default;
  virtual bool Done(bool ok) = 0;
  void OnCompletion(bool ok) final {
    if (!Done(ok)) {
      delete this;
    }
  }
};

class GrpcClient;

struct TxnCall : Tag {
  GrpcClient* client = nullptr;
  std::uint64_t id = 0;
  std::size_t endpoint = 0;
  std::uint64_t number = 0;  // Calls are numbered in the order in which they are sent.
  grpc::ClientContext context;
  pb::TxnResponse response;
  grpc::Status status;
  std::unique_ptr<grpc::ClientAsyncResponseReader<pb::TxnResponse>> reader;
  bool Done(bool ok) override;
};

struct LoginCall : Tag {
  GrpcClient* client = nullptr;
  std::size_t endpoint = 0;
  grpc::ClientContext context;
  pb::AuthenticateResponse response;
  grpc::Status status;
  std::unique_ptr<grpc::ClientAsyncResponseReader<pb::AuthenticateResponse>> reader;
  bool Done(bool ok) override;
};

// For a caller that waits elsewhere.
struct AwaitedCall : Tag {
  std::promise<void> ended;
  bool Done(bool /*ok*/) override {
    ended.set_value();
    return false;
  }
};

// One operation of the stream is in flight at any time, so one tag is enough.
struct WatchCall : Tag {
  enum class State : std::uint8_t { kStarting, kWriting, kReading, kFinishing };
  GrpcClient* client = nullptr;
  std::uint64_t id = 0;
  std::size_t endpoint = 0;
  State state = State::kStarting;
  grpc::ClientContext context;
  pb::WatchRequest request;
  pb::WatchResponse response;
  grpc::Status status;
  std::string why;         // the server cancelled it
  bool confirmed = false;  // etcd has sent a message; only the thread of the queue
  std::unique_ptr<grpc::ClientAsyncReaderWriter<pb::WatchRequest, pb::WatchResponse>> stream;
  bool Done(bool ok) override;

 private:
  void Finish();
};

class GrpcClient : public Client {
 public:
  GrpcClient(const ClientOptions& options, rpc::Queue& queue, Handlers handlers)
      : options_(options), queue_(queue.get()), handlers_(std::move(handlers)) {
    std::shared_ptr<grpc::ChannelCredentials> how = grpc::InsecureChannelCredentials();
    if (options_.tls) {
      how = tls::MakeChannelCredentials(options_.files);
    }
    for (const std::string& endpoint : options_.endpoints) {
      // The watch has a connection of its own: much that it brings must not hold up appends.
      channels_.push_back(CreateEtcdChannel(endpoint, how, options_.wide_area));
      watch_channels_.push_back(CreateEtcdChannel(endpoint, how, options_.wide_area));
    }
    const std::lock_guard lock(mutex_);
    session_.SetPassword(options_.password);
    LogIn();
  }

  // Waits until nothing that it has started is left in the queue.
  ~GrpcClient() override {
    StopWatch();
    {
      const std::lock_guard lock(mutex_);
      closing_ = true;
      for (TxnCall* call : calls_) {
        call->context.TryCancel();
      }
      if (login_ != nullptr) {
        login_->context.TryCancel();
      }
    }
    open_calls_.WaitForNone();
  }

  void Send(std::uint64_t id, const wire::Txn& txn, Duration timeout) override {
    auto call = std::make_unique<TxnCall>();
    call->client = this;
    call->id = id;
    call->endpoint = current_;
    call->context.set_deadline(DeadlineAfter(timeout));
    if (options_.wide_area) {
      // A member whose site is cut off from the leader's says so, and does not sit on the call.
      call->context.AddMetadata("hasleader", "true");
    }
    const std::lock_guard lock(mutex_);
    if (closing_) {
      return;
    }
    Authorize(call->context);
    call->reader = pb::KV::NewStub(channels_[call->endpoint])
                       ->PrepareAsyncTxn(&call->context, RequestOf(txn), queue_);
    call->reader->StartCall();
    call->number = ++calls_sent_;
    calls_.insert(call.get());
    open_calls_.Add();
    TxnCall* tag = call.release();
    tag->reader->Finish(&tag->response, &tag->status, tag->tag());
  }

  void Watch(std::uint64_t id, wire::Revision revision) override {
    StopWatch();
    auto call = std::make_unique<WatchCall>();
    call->client = this;
    call->id = id;
    call->endpoint = current_;
    pb::WatchCreateRequest& create = *call->request.mutable_create_request();
    create.set_key(options_.prefix);
    create.set_range_end(wire::PrefixEnd(options_.prefix));
    create.set_start_revision(revision);
    // A member without a leader ends the watch, instead of being silent for ever.
    call->context.AddMetadata("hasleader", "true");
    const std::lock_guard lock(mutex_);
    if (closing_) {
      return;
    }
    Authorize(call->context);
    watch_ = call.release();
    open_calls_.Add();
    watch_->stream = pb::Watch::NewStub(watch_channels_[watch_->endpoint])
                         ->PrepareAsyncWatch(&watch_->context, queue_);
    watch_->stream->StartCall(watch_->tag());
  }

  void StopWatch() override {
    const std::lock_guard lock(mutex_);
    if (watch_ != nullptr) {
      watch_->context.TryCancel();
      watch_ = nullptr;
    }
  }

  wire::Answer Call(const wire::Txn& txn, Duration timeout) override {
    const std::size_t endpoint = current_;
    grpc::ClientContext context;
    PrepareToBlock(context, timeout);
    pb::TxnResponse response;
    const grpc::Status status =
        pb::KV::NewStub(watch_channels_[endpoint])->Txn(&context, RequestOf(txn), &response);
    if (!status.ok()) {
      Failed(endpoint, status);
      return FailureOf(Explained(status), options_.tls, !options_.files.certificate.empty());
    }
    return ResultOf(std::move(response));
  }

  std::vector<wire::EndpointHealth> Health(Duration timeout, const std::stop_token& stop) override {
    std::vector<wire::EndpointHealth> all;
    std::vector<Duration> took;
    std::size_t leader = channels_.size();
    for (std::size_t i = 0; i < channels_.size(); ++i) {
      if (stop.stop_requested()) {
        return all;
      }
      pb::StatusResponse response;
      const auto asked = std::chrono::steady_clock::now();
      const grpc::Status status = StatusOf(i, timeout, response);
      took.push_back(std::chrono::steady_clock::now() - asked);
      all.push_back(HealthOf(options_, i, Explained(status), response));
      if (all.back().leads && response.header().raft_term() >= leader_term_) {
        leader_term_ = response.header().raft_term();
        leader = i;
      }
    }
    if (options_.wide_area) {
      PreferNearest(all, took);
    } else if (leader < took.size()) {
      PreferLeader(leader, took);
    }
    failed_ = 0;
    return all;
  }

  void OnTxn(TxnCall& call) {
    std::uint64_t& last_answered = last_answered_[call.endpoint];
    if (call.status.ok()) {
      last_answered = std::max(last_answered, call.number);
      handlers_.on_answer(call.id, ResultOf(std::move(call.response)));
    } else if (!Closing()) {
      // A call that was lost in an election times out when its endpoint already works again.
      if (call.number > last_answered) {
        Failed(call.endpoint, call.status);
      }
      handlers_.on_answer(call.id, FailureOf(Explained(call.status), options_.tls,
                                             !options_.files.certificate.empty()));
    }
    {
      const std::lock_guard lock(mutex_);
      calls_.erase(&call);
    }
    open_calls_.Remove();  // from here on the client may be gone
  }

  void OnWatchMessage(WatchCall& call) {
    call.confirmed = true;
    if (!call.response.events().empty()) {
      handlers_.on_news(call.id, ChangesOf(std::move(call.response)));
    }
    call.response.Clear();
  }

  void OnWatchEnd(WatchCall& call) {
    if (WasRunning(call)) {
      Failed(call.endpoint);
      if (!call.confirmed && !call.why.empty()) {
        RefreshLogin();  // etcd 3.4 cancels a watch with a stale token as "permission denied".
      }
      const std::string why = call.why.empty() ? call.status.error_message() : call.why;
      handlers_.on_news(call.id,
                        wire::WatchEnd{Error{ErrorCode::kUnavailable, "etcd: " + why, {}, {}}});
    }
    open_calls_.Remove();  // from here on the client may be gone
  }

  void OnLogin(LoginCall& call) {
    {
      const std::lock_guard lock(mutex_);
      login_ = nullptr;
      login_ended_.notify_all();
      const bool wrong_password = call.status.error_code() == grpc::StatusCode::INVALID_ARGUMENT;
      if (call.status.ok()) {
        OnLoginAccepted(call.response.token());
      } else if (!wrong_password) {
        session_.OnOtherFailure();
        OnLoginFailed(call);
      } else if (session_.OnWrongPassword()) {
        log::Warning("etcd rejects the new password, trying the previous one user={}",
                     options_.user);
        LogIn();
      } else {
        OnLoginFailed(call);
      }
    }
    open_calls_.Remove();  // from here on the client may be gone
  }

 private:
  // Under mutex_.
  void OnLoginAccepted(const std::string& token) {
    if (watch_ != nullptr && !watch_->confirmed) {
      // It has no deadline, and etcd may be holding it for its old token. Its owner starts another.
      watch_->context.TryCancel();
    }
    session_.OnAccepted(token);
    login_problem_.clear();
  }

  // Under mutex_.
  void OnLoginFailed(const LoginCall& call) {
    const std::string why =
        "etcd rejected the login of " + options_.user + ": " + call.status.error_message();
    if (std::exchange(login_problem_, why) != why) {
      log::Warning("{}", why);
    }
    Failed(call.endpoint);  // the next call that fails tries again, elsewhere
  }

  bool Closing() {
    const std::lock_guard lock(mutex_);
    return closing_;
  }

  // And not stopped. Now it has ended.
  bool WasRunning(const WatchCall& call) {
    const std::lock_guard lock(mutex_);
    return watch_ == &call && std::exchange(watch_, nullptr) != nullptr;
  }

  // Without a login etcd speaks of a missing user, though there is one whose password is wrong.
  grpc::Status Explained(const grpc::Status& status) {
    const std::lock_guard lock(mutex_);
    const bool no_login = status.error_message().find("user name is empty") != std::string::npos;
    return no_login && !login_problem_.empty() ? grpc::Status(status.error_code(), login_problem_)
                                               : status;
  }

  // Of a call whose answer the caller waits for, after the login that is on its way.
  void PrepareToBlock(grpc::ClientContext& context, Duration timeout) {
    context.set_deadline(DeadlineAfter(timeout));
    context.set_wait_for_ready(true);
    std::unique_lock lock(mutex_);
    login_ended_.wait_for(lock, timeout, [this] { return login_ == nullptr; });
    Authorize(context);
  }

  // A thread that blocks in gRPC polls for the whole process, and makes each event of the others
  // dearer (common/grpc/queue.h). Over a wide area that would be a fifth of the time.
  grpc::Status AskForStatus(std::size_t endpoint, grpc::ClientContext& context,
                            pb::StatusResponse& response) {
    const auto stub = pb::Maintenance::NewStub(channels_[endpoint]);
    if (!options_.wide_area) {
      return stub->Status(&context, {}, &response);
    }
    grpc::Status status;
    const auto reader = stub->AsyncStatus(&context, {}, queue_);
    auto* call = new AwaitedCall;
    const std::future<void> ended = call->ended.get_future();
    reader->Finish(&response, &status, call->tag());
    ended.wait();
    return status;
  }

  // Asks once more after a new login if the last one has ended: a login lasts five minutes.
  grpc::Status StatusOf(std::size_t endpoint, Duration timeout, pb::StatusResponse& response) {
    grpc::Status status;
    for (int i = 0; i < 2; ++i) {
      grpc::ClientContext context;
      PrepareToBlock(context, timeout);
      response.Clear();
      status = AskForStatus(endpoint, context, response);
      if (options_.user.empty() || !IsLoginGone(status)) {
        break;
      }
      const std::lock_guard lock(mutex_);
      session_.DropToken();
      LogIn();
    }
    if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
      // Whoever does not wait for a connection is told why there is none.
      grpc::ClientContext context;
      context.set_deadline(DeadlineAfter(timeout));
      const grpc::Status why = AskForStatus(endpoint, context, response);
      if (why.error_code() == grpc::StatusCode::UNAVAILABLE) {
        status = why;
      } else if (why.error_code() != grpc::StatusCode::DEADLINE_EXCEEDED) {
        RefreshLogin();  // The member answers a call without the token.
      }
    }
    return status;
  }

  // Under mutex_.
  void Authorize(grpc::ClientContext& context) const {
    if (!session_.token().empty()) {
      context.AddMetadata("token", session_.token());
    }
  }

  // Under mutex_.
  void LogIn() {
    if (options_.user.empty() || login_ != nullptr || closing_) {
      return;
    }
    ReloadPassword();
    auto* call = new LoginCall;
    login_ = call;
    open_calls_.Add();
    call->client = this;
    call->endpoint = current_;
    call->context.set_deadline(DeadlineAfter(Seconds(2)));
    call->context.set_wait_for_ready(true);
    pb::AuthenticateRequest request;
    request.set_name(options_.user);
    request.set_password(session_.Begin(std::chrono::steady_clock::now()));
    call->reader = pb::Auth::NewStub(channels_[call->endpoint])
                       ->PrepareAsyncAuthenticate(&call->context, request, queue_);
    call->reader->StartCall();
    call->reader->Finish(&call->response, &call->status, call->tag());
  }

  // Under mutex_.
  void ReloadPassword() {
    const Result<std::string> password =
        options_.read_password ? options_.read_password() : options_.password;
    if (password.ok()) {
      session_.SetPassword(*password);
    }
    if (!std::exchange(password_unreadable_, !password.ok()) && !password.ok()) {
      log::Error("cannot reload the etcd password; keeping the old one error=\"{}\"",
                 password.error().message);
    }
  }

  // For a token that may be stale, although etcd has not said so.
  void RefreshLogin() {
    const std::lock_guard lock(mutex_);
    if (session_.MayRefresh(std::chrono::steady_clock::now())) {
      LogIn();
    }
  }

  // Any other member only passes on what it is sent. Not over a link that is worse than the one in
  // use, or that has failed since the last look.
  void PreferLeader(std::size_t leader, const std::vector<Duration>& took) {
    const bool failed = (failed_ >> leader & 1U) != 0;
    if (!failed && took[leader] <= 2 * took[current_] + Millis(1)) {
      current_ = leader;
    }
  }

  // Only for one that is much nearer, so that it does not change with each look.
  void PreferNearest(const std::vector<wire::EndpointHealth>& all,
                     const std::vector<Duration>& took) {
    const auto sound = [&](std::size_t i) { return all[i].answers && all[i].reports.empty(); };
    std::size_t nearest = nearest_;
    for (std::size_t i = 0; i < all.size(); ++i) {
      if (sound(i) && (!sound(nearest) || 2 * took[i] + Millis(5) < took[nearest])) {
        nearest = i;
      }
    }
    nearest_ = nearest;
    if (sound(nearest) && (failed_ >> nearest & 1U) == 0) {
      current_ = nearest;
    }
  }

  // Of a transaction: the login may have ended.
  void Failed(std::size_t endpoint, const grpc::Status& status) {
    Failed(endpoint);
    if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
      RefreshLogin();
    }
    const std::lock_guard lock(mutex_);
    if (session_.token().empty() || IsLoginGone(status)) {
      session_.DropToken();
      LogIn();
    }
  }

  void Failed(std::size_t endpoint) {
    failed_ |= std::uint64_t{1} << endpoint;
    std::size_t expected = endpoint;
    std::size_t next = (endpoint + 1) % channels_.size();
    if (options_.wide_area && channels_.size() > 1) {
      const std::size_t nearest = nearest_;
      next = endpoint != nearest
                 ? nearest
                 : (nearest + 1 + detours_++ % (channels_.size() - 1)) % channels_.size();
    }
    current_.compare_exchange_strong(expected, next);
  }

  const ClientOptions options_;
  grpc::CompletionQueue* const queue_;
  const Handlers handlers_;
  std::vector<std::shared_ptr<grpc::Channel>> channels_;
  std::vector<std::shared_ptr<grpc::Channel>> watch_channels_;
  std::atomic<std::size_t> current_{0};
  std::atomic<std::size_t> nearest_{0};  // in a wide area
  std::atomic<std::size_t> detours_{0};
  std::atomic<std::uint64_t> failed_{0};  // endpoints, a bit each, since the last Health
  std::uint64_t leader_term_ = 0;         // only Health

  // The number of the newest call that each endpoint has answered. Only the queue's thread uses it.
  std::array<std::uint64_t, kEndpointsMax> last_answered_{};

  std::mutex mutex_;
  std::uint64_t calls_sent_ = 0;
  std::set<TxnCall*> calls_;
  WatchCall* watch_ = nullptr;  // the one that counts
  LoginCall* login_ = nullptr;
  std::condition_variable login_ended_;
  std::string login_problem_;  // of the last login; empty: it was taken
  Login session_;
  bool password_unreadable_ = false;
  bool closing_ = false;

  rpc::OpenCalls open_calls_;
};

bool TxnCall::Done(bool /*ok*/) {
  client->OnTxn(*this);
  return false;
}

bool LoginCall::Done(bool /*ok*/) {
  client->OnLogin(*this);
  return false;
}

void WatchCall::Finish() {
  state = State::kFinishing;
  stream->Finish(&status, tag());
}

bool WatchCall::Done(bool ok) {
  if (state == State::kFinishing) {
    client->OnWatchEnd(*this);
    return false;
  }
  if (!ok) {
    Finish();
    return true;
  }
  if (state == State::kStarting) {
    state = State::kWriting;
    stream->Write(request, tag());
    return true;
  }
  if (state == State::kReading) {
    if (response.canceled()) {
      why = response.compact_revision() != 0
                ? fmt::format("the revision was compacted; the oldest available revision is {}",
                              response.compact_revision())
                : response.cancel_reason();
      context.TryCancel();
      Finish();
      return true;
    }
    client->OnWatchMessage(*this);
  }
  state = State::kReading;
  stream->Read(&response, tag());
  return true;
}

}  // namespace

Result<std::unique_ptr<Client>> Client::Create(const ClientOptions& options, rpc::Queue& queue,
                                               Handlers handlers) {
  if (options.endpoints.empty() || options.endpoints.size() > kEndpointsMax) {
    return InvalidArgument(
        "etcd.endpoints", fmt::format("1 to {} HOST:PORT", kEndpointsMax),
        fmt::format("{} etcd endpoints are configured", options.endpoints.size()));
  }
  return std::unique_ptr<Client>(std::make_unique<GrpcClient>(options, queue, std::move(handlers)));
}

}  // namespace holdfast::etcd
