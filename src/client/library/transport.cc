#include "client/library/transport.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <string_view>
#include <utility>

#include <grpcpp/alarm.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include "client/library/channel_pool.h"
#include "client/library/tls_credentials.h"
#include "common/base/clock.h"
#include "common/base/endpoints.h"

namespace holdfast::client {
namespace {

using Event = Transport::Event;

// A connection carries a limited number of calls at once, which is about 100 at most proxies. Waits
// and streams beyond this number use a second connection, so that they cannot hold up renewals.
constexpr std::size_t kLongCallsBesideRenewals = 16;

// After a pause, gRPC's timer would end a call whose response is waiting to be read. So the
// transport times renewals out itself, and gives gRPC a deadline that is later by this much. Other
// calls keep theirs, because an agent decides a rate limit in time for it.
constexpr Duration kGrpcDeadlineMargin = Seconds(60);
// A thread that is late by kPauseMin was paused. It then reads for kReadAfterPause first.
constexpr Duration kPauseMin = Millis(100);
constexpr Duration kReadAfterPause = Millis(20);

// A distant server needs three round trips for a handshake, which is longer than a take's timeout.
constexpr Duration kDistantHandshakeMax = Millis(1500);

bool IsRenewal(std::string_view method) {
  return method.ends_with("/Renew") || method.ends_with("/KeepAlive");
}

// gRPC's own timers follow the monotonic clock here: steps of the wall clock change nothing.
gpr_timespec After(Duration duration) {
  const auto span = gpr_time_from_nanos(std::max<std::int64_t>(duration.count(), 0), GPR_TIMESPAN);
  return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), span);
}

bool Passed(const gpr_timespec& deadline) {
  return gpr_time_cmp(gpr_now(GPR_CLOCK_MONOTONIC), deadline) >= 0;
}

grpc::ByteBuffer ToBuffer(const std::string& bytes) {
  const grpc::Slice slice(bytes);
  return grpc::ByteBuffer(&slice, 1);
}

std::string ToString(const grpc::ByteBuffer& buffer) {
  std::vector<grpc::Slice> slices;
  std::string bytes;
  if (buffer.Valid() && buffer.Dump(&slices).ok()) {
    for (const grpc::Slice& slice : slices) {
      bytes.append(reinterpret_cast<const char*>(slice.begin()), slice.size());
    }
  }
  return bytes;
}

// Returns an empty string if the call has no such trailer.
std::string TrailerOf(const grpc::ClientContext& context, const char* name) {
  const auto& trailers = context.GetServerTrailingMetadata();
  const auto found = trailers.find(name);
  return found == trailers.end() ? "" : std::string(found->second.data(), found->second.size());
}

// The cause, where gRPC's sentence buries it.
std::string InWords(const std::string& message) {
  // gRPC does not say which it is.
  constexpr const char* kUntrusted =
      "the server's certificate has expired or is not signed by a trusted CA";
  const std::pair<const char*, const char*> causes[] = {
      {"Connection refused", "nothing is listening there"},
      {"No such file or directory", "the socket does not exist: is `holdfast agent` running?"},
      {"Permission denied", "permission denied for this user"},
      {"http1.x server", "the server speaks HTTP/1 on this port, not gRPC: check the port"},
      {"Failed parsing HTTP/2", "the server does not speak gRPC on this port: check the port"},
      {"DNS resolution failed", "the host name cannot be resolved"},
      {"Name or service not known", "the host name cannot be resolved"},
      {"No route to host", "there is no route to the host"},
      {"Network is unreachable", "the network is unreachable"},
      {"WRONG_VERSION_NUMBER", "the client uses TLS, but the server does not"},
      {"wrong version number", "the client uses TLS, but the server does not"},
      {"CERTIFICATE_VERIFY_FAILED", kUntrusted},
      {"certificate verify failed", kUntrusted},
      {"Peer name", "the server's certificate is for another host name"},
      {"Hostname Verification", "the server's certificate is for another host name"}};
  for (const auto& [sign, cause] : causes) {
    if (message.find(sign) != std::string::npos) {
      return cause;
    }
  }
  return message;
}

}  // namespace

class Transport::Impl {
 public:
  Impl(const TransportOptions& options, std::optional<TlsCredentials> tls)
      : options_(options),
        channels_(options.endpoints, tls, options.connect_timeout),
        overflow_channels_(options.endpoints, std::move(tls), options.connect_timeout) {}

  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl() {
    for (const auto& item : operations_) {
      item.second->Cancel();
    }
    // A queue that is shut down takes no new tags, so the operations come to their end first.
    while (!operations_.empty()) {
      Next(Millis(50));
    }
    alarm_.Cancel();
    queue_.Shutdown();
    void* tag = nullptr;
    bool ok = false;
    while (queue_.Next(&tag, &ok)) {
    }
  }

  void Start(AttemptId id, std::size_t endpoint, const RawRequest& request, Duration timeout) {
    auto attempt = std::make_unique<Attempt>(*this, id, endpoint, request, After(timeout));
    if (IsRenewal(request.method)) {
      attempt->expires_at = BootNow() + timeout;
      timeouts_.emplace(attempt->expires_at, id);
    }
    Add(std::move(attempt));
  }
  void Open(AttemptId id, std::size_t endpoint, RawRequest request) {
    request.waits = true;
    Add(std::make_unique<Stream>(*this, id, endpoint, request));
  }
  std::size_t Learn(const std::string& address) {
    overflow_channels_.Learn(address);
    return channels_.Learn(address);
  }
  void Read(AttemptId id) {
    if (const auto found = operations_.find(id); found != operations_.end()) {
      found->second->Read();
    }
  }
  void Cancel(AttemptId id) {
    if (const auto found = operations_.find(id); found != operations_.end()) {
      found->second->Cancel();
    }
  }

  std::optional<Event> Next(Duration timeout) {
    void* tag = nullptr;
    bool ok = false;
    const BootTime now = NoteTime(returned_at_);
    timeout = std::min(timeout, TimeOutAttempts(now) - now);
    const auto status = queue_.AsyncNext(&tag, &ok, After(timeout));
    returned_at_ = NoteTime(now + timeout);
    if (status != grpc::CompletionQueue::GOT_EVENT) {
      return std::nullopt;
    }
    if (tag == nullptr) {
      const std::lock_guard lock(wake_mutex_);
      wake_pending_ = false;
      return std::nullopt;
    }
    return Finish(static_cast<Operation*>(tag)->OnEvent(ok));
  }

  void SetTokenSource(std::function<std::string()> source) {
    const std::lock_guard lock(token_mutex_);
    token_source_ = std::move(source);
  }
  // Whether there is another one than that which was refused.
  bool RenewToken(const std::string& refused) {
    const std::lock_guard lock(token_mutex_);
    if (token_ != refused) {
      return true;  // a call beside this one was quicker
    }
    std::string token = token_source_ ? token_source_() : std::string();
    token.erase(token.find_last_not_of(" \t\r\n") + 1);  // the end of a file's line
    const bool sendable =
        std::all_of(token.begin(), token.end(), [](char c) { return c > ' ' && c <= '~'; });
    if (token.empty() || !sendable || token == token_) {
      return false;
    }
    token_ = std::move(token);
    return true;
  }
  void SetLinger(std::optional<Duration> linger) {
    const std::lock_guard lock(token_mutex_);
    linger_ = linger.has_value() ? std::to_string(ToMillis(*linger)) + "ms" : "forever";
  }
  std::string Linger() {
    const std::lock_guard lock(token_mutex_);
    return linger_;
  }
  std::string Token() {
    const std::lock_guard lock(token_mutex_);
    return token_;
  }

  void Wake() {
    const std::lock_guard lock(wake_mutex_);
    if (!wake_pending_) {
      wake_pending_ = true;
      // The past: an alarm for now would come with the next millisecond.
      alarm_.Set(&queue_, gpr_time_0(GPR_CLOCK_REALTIME), nullptr);
    }
  }

 private:
  // What an event of the completion queue leads to.
  struct Outcome {
    std::optional<Event> event;  // to report, unless the operation was cancelled
    bool over = false;
    AttemptId id{};
  };

  // One attempt or stream. It always has exactly one tag in the completion queue, itself, unless it
  // is over or waits for Read().
  class Operation {
   public:
    Operation(Impl& owner, AttemptId id, std::size_t endpoint, RawRequest request,
              gpr_timespec deadline)
        : owner_(owner),
          id_(id),
          endpoint_(endpoint),
          request_(std::move(request)),
          deadline_(deadline),
          channels_(request_.waits && owner.long_calls_ >= kLongCallsBesideRenewals
                        ? owner.overflow_channels_
                        : owner.channels_) {
      owner_.long_calls_ += IsLongBesideRenewals() ? 1 : 0;
      connect_deadline_ = gpr_time_min(deadline, After(owner.options_.connect_timeout));
    }
    virtual ~Operation() { owner_.long_calls_ -= IsLongBesideRenewals() ? 1 : 0; }
    Operation(const Operation&) = delete;
    Operation& operator=(const Operation&) = delete;

    void Connect() {
      channel_ = channels_.Get(endpoint_, BootNow());
      AwaitConnection();
    }

    Outcome OnEvent(bool ok) {
      switch (phase_) {
        case Phase::kConnecting:
          if (cancelled_ || Passed(connect_deadline_)) {
            const bool is_connecting = IsTakeDelayedByHandshake();
            if (!cancelled_ && !is_connecting) {
              channels_.ReplaceConnecting(endpoint_, channel_);
            }
            return Fail(WireFailure{.sent = false,
                                    .grpc_code = grpc::StatusCode::UNAVAILABLE,
                                    .message = "cannot connect to " + endpoint_name() + " in time",
                                    .details = {},
                                    .is_connecting = is_connecting});
          }
          AwaitConnection();
          return {};
        case Phase::kDiagnosing:
          channels_.Replace(endpoint_, channel_);
          return Fail(WireFailure{.sent = false,
                                  .grpc_code = grpc::StatusCode::UNAVAILABLE,
                                  .message = "cannot connect to " + endpoint_name() + ": " +
                                             InWords(status_.error_message()),
                                  .details = {}});
        case Phase::kSent:
          return OnProgress(ok);
      }
      return {};
    }

    virtual void Cancel() {
      cancelled_ = true;
      context_.TryCancel();
      diagnosis_context_.TryCancel();
    }
    void TimeOut() {
      timed_out_ = true;
      context_.TryCancel();
    }
    virtual void Read() {}
    AttemptId id() const { return id_; }
    bool cancelled() const { return cancelled_; }
    const std::string& token() const { return token_; }
    // A stream can be redirected to an address that the client's options do not have.
    Status MaySendToken() const {
      return owner_.options_.keeps_token_local
                 ? CheckCleartextSecret({endpoint_name()}, "endpoints")
                 : Status();
    }

    BootTime expires_at = kNever;  // It is set if the transport times the attempt out itself.

   protected:
    // Sends, with itself as the tag of what comes next.
    virtual void Send(grpc::GenericStub& stub) = 0;
    virtual Outcome OnProgress(bool ok) = 0;

    Outcome Fail(WireFailure failure) {
      return Outcome{Event{Event::Kind::kFailure, id_, {}, std::move(failure), {}}, true, id_};
    }
    Outcome FailWithStatus(std::string retry_here = {}) {
      if (timed_out_ && status_.error_code() == grpc::StatusCode::CANCELLED) {
        status_ = {grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded"};
      }
      WireFailure failure{.sent = true,
                          .grpc_code = status_.error_code(),
                          .message = endpoint_name() + ": " + status_.error_message(),
                          .details = status_.error_details(),
                          .retry_here = std::move(retry_here),
                          .method = request_.method};
      failure.is_connecting =
          status_.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED && IsTakeDelayedByHandshake();
      const Failure classified = Classify(failure);
      Event event{Event::Kind::kFailure, id_, {}, std::move(failure), {}};
      if (!cancelled_ && NeedsNewConnection(classified)) {
        if (classified.retry_here.has_value()) {
          event.replace_connection =
              std::bind_front(&ChannelPool::Replace, &channels_, endpoint_, channel_);
        } else {
          channels_.Replace(endpoint_, channel_);
        }
      }
      return Outcome{std::move(event), true, id_};
    }
    const std::string& endpoint_name() const { return channels_.address(endpoint_); }
    void NoteAgent() { channels_.Pin(channel_); }

    Impl& owner_;
    const AttemptId id_;
    const std::size_t endpoint_;
    RawRequest request_;
    const gpr_timespec deadline_;
    ChannelPool& channels_;
    std::string token_;  // that it was sent with
    grpc::ClientContext context_;
    grpc::Status status_;
    bool cancelled_ = false;
    bool timed_out_ = false;

   private:
    enum class Phase { kConnecting, kDiagnosing, kSent };

    bool IsLongBesideRenewals() const { return request_.waits && &channels_ == &owner_.channels_; }

    // Whether a recent handshake has used more than a tenth of the time of a take.
    bool IsTakeDelayedByHandshake() const {
      const std::string_view method = request_.method;
      const BootTime now = BootNow();
      return (method.ends_with("/Take") || method.ends_with("/Allow")) &&
             now < channels_.dialed_at(endpoint_) + kDistantHandshakeMax &&
             std::min(sent_at_, now) - started_at_ > (now - started_at_) / 10;
    }

    void AwaitConnection() {
      const grpc_connectivity_state state = channel_->GetState(/*try_to_connect=*/true);
      if (state == GRPC_CHANNEL_READY) {
        phase_ = Phase::kSent;
        sent_at_ = BootNow();
        context_.set_deadline(
            expires_at == kNever ? deadline_ : After(expires_at - BootNow() + kGrpcDeadlineMargin));
        token_ = owner_.Token();
        if (!token_.empty() && MaySendToken().ok()) {
          context_.AddMetadata("authorization", "Bearer " + token_);
        }
        if (const std::string linger = owner_.Linger(); !linger.empty()) {
          context_.AddMetadata("holdfast-linger", linger);
        }
        grpc::GenericStub stub(channel_);
        Send(stub);
      } else if (state == GRPC_CHANNEL_TRANSIENT_FAILURE) {
        Diagnose();
      } else {
        // In small steps, so that a shutdown need not wait for the whole time.
        channel_->NotifyOnStateChange(state, gpr_time_min(connect_deadline_, After(Millis(50))),
                                      &owner_.queue_, this);
      }
    }

    // Only an RPC says why a channel cannot connect. This one fails at once, and would do no harm
    // if it did not.
    void Diagnose() {
      phase_ = Phase::kDiagnosing;
      diagnosis_context_.set_deadline(gpr_time_min(deadline_, After(Millis(100))));
      grpc::GenericStub stub(channel_);
      diagnosis_ = stub.PrepareUnaryCall(&diagnosis_context_, "/grpc.health.v1.Health/Check",
                                         ToBuffer({}), &owner_.queue_);
      diagnosis_->StartCall();
      diagnosis_->Finish(&diagnosis_reply_, &status_, this);
    }

    const BootTime started_at_ = BootNow();
    BootTime sent_at_ = kNever;
    gpr_timespec connect_deadline_{};
    Phase phase_ = Phase::kConnecting;
    std::shared_ptr<grpc::Channel> channel_;
    grpc::ClientContext diagnosis_context_;
    grpc::ByteBuffer diagnosis_reply_;
    std::unique_ptr<grpc::GenericClientAsyncResponseReader> diagnosis_;
  };

  class Attempt : public Operation {
   public:
    using Operation::Operation;

   private:
    void Send(grpc::GenericStub& stub) override {
      call_ = stub.PrepareUnaryCall(&context_, request_.method, ToBuffer(request_.body),
                                    &owner_.queue_);
      call_->StartCall();
      call_->Finish(&reply_, &status_, this);
    }
    Outcome OnProgress(bool) override {
      if (context_.GetServerTrailingMetadata().count("holdfast-agent") > 0) {
        NoteAgent();
      }
      Event event{Event::Kind::kReply, id_, ToString(reply_), {}, {}};
      if (status_.ok() && request_.is_own_response && !request_.is_own_response(event.body)) {
        status_ = {grpc::StatusCode::UNKNOWN, "the response belongs to another request"};
      }
      if (!status_.ok()) {
        return FailWithStatus(TrailerOf(context_, "holdfast-retry-here"));
      }
      event.leader = TrailerOf(context_, "holdfast-leader");
      event.home = TrailerOf(context_, "holdfast-home");
      return Outcome{std::move(event), true, id_};
    }

    std::unique_ptr<grpc::GenericClientAsyncResponseReader> call_;
    grpc::ByteBuffer reply_;
  };

  class Stream : public Operation {
   public:
    Stream(Impl& owner, AttemptId id, std::size_t endpoint, const RawRequest& request)
        : Operation(owner, id, endpoint, request, gpr_inf_future(GPR_CLOCK_MONOTONIC)) {}

    void Read() override {
      if (step_ == Step::kIdle) {
        step_ = Step::kReading;
        call_->Read(&message_, this);
      }
    }
    void Cancel() override {
      Operation::Cancel();
      Read();  // an idle stream has no tag in the queue, and must end through one
    }

   private:
    enum class Step { kStarting, kWriting, kReading, kIdle, kFinishing };

    void Send(grpc::GenericStub& stub) override {
      call_ = stub.PrepareCall(&context_, request_.method, &owner_.queue_);
      call_->StartCall(this);
    }
    Outcome OnProgress(bool ok) override {
      if (step_ == Step::kFinishing) {
        return FailWithStatus();
      }
      if (!ok) {
        step_ = Step::kFinishing;
        call_->Finish(&status_, this);
        return {};
      }
      switch (step_) {
        case Step::kStarting:
          step_ = Step::kWriting;
          call_->WriteLast(ToBuffer(request_.body), grpc::WriteOptions(), this);
          return {};
        case Step::kWriting:
          step_ = Step::kReading;
          call_->Read(&message_, this);
          return {};
        case Step::kReading:
          step_ = Step::kIdle;
          if (cancelled_) {
            Read();
            return {};
          }
          return Outcome{Event{Event::Kind::kMessage, id_, ToString(message_), {}, {}}, false, id_};
        case Step::kIdle:
        case Step::kFinishing:
          break;
      }
      return {};
    }

    Step step_ = Step::kStarting;
    std::unique_ptr<grpc::GenericClientAsyncReaderWriter> call_;
    grpc::ByteBuffer message_;
  };

  // Returns the time, and notices a pause if that is well after `expected`.
  BootTime NoteTime(BootTime expected) {
    const BootTime now = BootNow();
    if (now - expected > kPauseMin) {
      reads_until_ = now + kReadAfterPause;
    }
    return now;
  }

  // Returns when the next attempt times out.
  BootTime TimeOutAttempts(BootTime now) {
    while (!timeouts_.empty() && std::max(timeouts_.begin()->first, reads_until_) <= now) {
      operations_.at(timeouts_.begin()->second)->TimeOut();
      timeouts_.erase(timeouts_.begin());
    }
    return timeouts_.empty() ? kNever : std::max(timeouts_.begin()->first, reads_until_);
  }

  void Add(std::unique_ptr<Operation> operation) {
    Operation& added = *operation;
    operations_[added.id()] = std::move(operation);
    added.Connect();
  }

  std::optional<Event> Finish(Outcome outcome) {
    if (outcome.event.has_value() && outcome.event->kind == Event::Kind::kFailure &&
        outcome.event->failure.grpc_code == grpc::StatusCode::UNAUTHENTICATED) {
      WireFailure& failure = outcome.event->failure;
      const Operation& operation = *operations_.at(outcome.event->id);
      if (const Status allowed = operation.MaySendToken(); allowed.ok()) {
        failure.has_new_token = RenewToken(operation.token());
      } else {
        failure.message += "; " + allowed.error().message;
        failure.details.clear();
      }
    }
    if (outcome.event.has_value() && operations_.at(outcome.event->id)->cancelled()) {
      outcome.event.reset();
    }
    if (outcome.over) {
      timeouts_.erase({operations_.at(outcome.id)->expires_at, outcome.id});
      operations_.erase(outcome.id);
    }
    return std::move(outcome.event);
  }

  const TransportOptions options_;
  grpc::CompletionQueue queue_;
  ChannelPool channels_;
  ChannelPool overflow_channels_;
  std::size_t long_calls_ = 0;  // Those on channels_.
  std::map<AttemptId, std::unique_ptr<Operation>> operations_;
  std::set<std::pair<BootTime, AttemptId>> timeouts_;
  BootTime returned_at_{};  // When Next last returned.
  BootTime reads_until_{};  // No attempt times out before this.

  std::mutex token_mutex_;
  std::string token_ = options_.token;
  std::function<std::string()> token_source_;
  std::string linger_;  // empty: not said

  // Guarded by wake_mutex_.
  std::mutex wake_mutex_;
  grpc::Alarm alarm_;
  bool wake_pending_ = false;
};

Result<std::unique_ptr<Transport>> Transport::Create(const TransportOptions& options) {
  std::optional<TlsCredentials> tls;
  if (options.tls) {
    auto loaded =
        TlsCredentials::Load({options.tls_ca_file, options.tls_cert_file, options.tls_key_file});
    if (!loaded.ok()) {
      return loaded.error();
    }
    tls = std::move(*loaded);
  }
  return std::unique_ptr<Transport>(new Transport(std::make_unique<Impl>(options, std::move(tls))));
}

Transport::Transport(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Transport::~Transport() = default;

void Transport::Start(AttemptId id, std::size_t endpoint, const RawRequest& request,
                      Duration timeout) {
  impl_->Start(id, endpoint, request, timeout);
}
void Transport::Open(AttemptId id, std::size_t endpoint, const RawRequest& request) {
  impl_->Open(id, endpoint, request);
}
std::size_t Transport::Learn(const std::string& address) {
  return impl_->Learn(address);
}
void Transport::Read(AttemptId id) {
  impl_->Read(id);
}
void Transport::Cancel(AttemptId id) {
  impl_->Cancel(id);
}
std::optional<Transport::Event> Transport::Next(Duration timeout) {
  return impl_->Next(timeout);
}
void Transport::Wake() {
  impl_->Wake();
}
void Transport::SetLinger(std::optional<Duration> linger) {
  impl_->SetLinger(linger);
}
void Transport::SetTokenSource(std::function<std::string()> source) {
  impl_->SetTokenSource(std::move(source));
}

}  // namespace holdfast::client
