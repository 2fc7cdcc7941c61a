#include "service/replication/etcd/client.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <mutex>
#include <optional>
#include <set>
#include <utility>

#include <fmt/core.h>
#include <grpcpp/alarm.h>
#include <grpcpp/grpcpp.h>

#include "common/base/clock.h"
#include "common/grpc/open_calls.h"
#include "etcdserverpb/rpc.grpc.pb.h"
#include "service/replication/etcd/channel.h"
#include "service/replication/etcd/convert.h"
#include "service/replication/etcd/health.h"
#include "service/replication/etcd/login_keeper.h"
#include "service/replication/etcd_endpoints.h"

namespace holdfast::etcd {
namespace {

namespace pb = etcdserverpb;

constexpr std::size_t kEndpointsMax = 64;
// Nothing works until the endpoints have been compared, so a slow etcd gets more time for that.
constexpr Duration kFirstProbeTimeout = Seconds(3);

std::chrono::system_clock::time_point DeadlineAfter(Duration timeout) {
  return std::chrono::system_clock::now() +
         std::chrono::duration_cast<std::chrono::system_clock::duration>(timeout);
}

void Authorize(grpc::ClientContext& context, const std::string& token) {
  if (!token.empty()) {
    context.AddMetadata("token", token);
  }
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
  wire::EndpointSet::Ticket ticket;
  std::string token;
  bool writes = false;
  grpc::ClientContext context;
  pb::TxnResponse response;
  grpc::Status status;
  std::unique_ptr<grpc::ClientAsyncResponseReader<pb::TxnResponse>> reader;
  bool Done(bool ok) override;
};

// Lets the queue's thread report the failure of a call that was not sent.
struct DeferredReport : Tag {
  std::function<void()> report;
  grpc::Alarm alarm;
  bool Done(bool /*ok*/) override {
    report();
    return false;
  }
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
  bool confirmed = false;  // etcd has sent a message
  std::unique_ptr<grpc::ClientAsyncReaderWriter<pb::WatchRequest, pb::WatchResponse>> stream;
  bool Done(bool ok) override;

 private:
  void Finish();
};

class GrpcClient : public Client {
 public:
  GrpcClient(const ClientOptions& options, rpc::Queue& queue, Handlers handlers)
      : options_(options),
        queue_(queue.get()),
        handlers_(std::move(handlers)),
        endpoints_({options.endpoints, options.prefix, options.wide_area, options.known_log},
                   clock_.Now()) {
    std::shared_ptr<grpc::ChannelCredentials> how = grpc::InsecureChannelCredentials();
    if (options_.tls) {
      how = tls::MakeChannelCredentials(options_.files);
    }
    const bool is_distant = options_.wide_area || options_.is_distant;
    for (const std::string& endpoint : options_.endpoints) {
      // The watch has a connection of its own: much that it brings must not hold up appends.
      channels_.push_back(CreateEtcdChannel(endpoint, how, is_distant));
      watch_channels_.push_back(CreateEtcdChannel(endpoint, how, is_distant));
      logins_.push_back(std::make_unique<LoginKeeper>(
          options_, channels_.back(), queue_, [this, i = logins_.size()] { OnNewToken(i); }));
    }
    LogInWhereDue();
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
    }
    open_calls_.WaitForNone();
    logins_.clear();
  }

  void Send(std::uint64_t id, const wire::Txn& txn, Duration timeout) override {
    LogInWhereDue();
    auto call = std::make_unique<TxnCall>();
    call->client = this;
    call->id = id;
    call->writes = !IsReadOnly(txn);
    call->context.set_deadline(DeadlineAfter(timeout));
    if (options_.wide_area) {
      // A member whose site is cut off from the leader's says so, and does not sit on the call.
      call->context.AddMetadata("hasleader", "true");
    }
    const std::lock_guard lock(mutex_);
    if (closing_) {
      return;
    }
    if (const std::optional<wire::Failure> failure = BeginCall(txn, call->ticket, call->token)) {
      Defer([this, id, failure] { handlers_.on_answer(id, *failure); });
      return;
    }
    Authorize(call->context, call->token);
    call->reader = pb::KV::NewStub(channels_[call->ticket.endpoint])
                       ->PrepareAsyncTxn(&call->context, RequestOf(txn), queue_);
    call->reader->StartCall();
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
    wire::EndpointSet::Ticket ticket;
    std::string token;
    if (const std::optional<wire::Failure> failure = BeginCall({}, ticket, token)) {
      Defer([this, id, failure] { handlers_.on_news(id, wire::WatchEnd{failure->error}); });
      return;
    }
    call->endpoint = ticket.endpoint;
    Authorize(call->context, token);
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
    wire::Answer answer = CallOnce(txn, timeout);
    for (std::size_t i = 1;
         i < channels_.size() && std::holds_alternative<wire::Failure>(answer) && IsReadOnly(txn);
         ++i) {
      answer = CallOnce(txn, timeout);
    }
    return answer;
  }

  std::vector<wire::EndpointHealth> Health(Duration timeout, const std::stop_token& stop) override {
    LogInWhereDue();
    std::vector<wire::EndpointHealth> all;
    std::vector<Duration> latencies;
    for (std::size_t i = 0; i < channels_.size(); ++i) {
      if (stop.stop_requested()) {
        return all;
      }
      pb::StatusResponse response;
      const BootTime asked = clock_.Now();
      const grpc::Status status = AskForStatus(i, timeout, response);
      latencies.push_back(clock_.Now() - asked);
      all.push_back(HealthOf(options_, i, status, response));
      Probe(i, timeout, status, all.back());
      AddLogin(*logins_[i], all.back());
    }
    for (std::size_t i = 0; i < channels_.size(); ++i) {
      Scan(i, timeout);
    }
    const std::lock_guard lock(mutex_);
    last_latencies_.resize(all.size());
    for (std::size_t i = 0; i < all.size(); ++i) {
      const Duration latency = all[i].answers ? latencies[i] : Duration::zero();
      all[i].round_trip = std::min(latency, last_latencies_[i]);
      last_latencies_[i] = latency;
    }
    endpoints_.EndHealthCheck(all, latencies);
    if (std::string& problem = all[endpoints_.current()].access_problem; problem.empty()) {
      problem = denial_;
    }
    return all;
  }

  Status CheckEndpoints() override {
    const std::lock_guard lock(mutex_);
    return endpoints_.decided() ? Status() : Status(endpoints_.WhyUndecided().error);
  }

  void OnTxn(TxnCall& call) {
    if (!call.status.ok()) {
      logins_[call.ticket.endpoint]->OnCallFailed(call.token, call.status);
    }
    wire::Answer answer = AnswerOf(call.status, std::move(call.response));
    std::unique_lock lock(mutex_);
    endpoints_.EndCall(call.ticket, answer, clock_.Now());
    calls_.erase(&call);
    if (call.status.error_code() == grpc::StatusCode::PERMISSION_DENIED) {
      denial_ = std::get<wire::Failure>(answer).error.message;
    } else if (call.status.ok() && call.writes) {
      denial_.clear();
    }
    const bool is_wanted = call.status.ok() || !closing_;
    lock.unlock();
    if (is_wanted) {
      handlers_.on_answer(call.id, std::move(answer));
    }
    open_calls_.Remove();  // from here on the client may be gone
  }

  // Returns false if the watch must end.
  bool OnWatchMessage(WatchCall& call) {
    {
      const std::lock_guard lock(mutex_);
      call.confirmed = true;
      if (!endpoints_.IsOurCluster(call.response.header().cluster_id())) {
        call.why = options_.endpoints[call.endpoint] + " belongs to another etcd cluster";
        return false;
      }
    }
    if (!call.response.events().empty()) {
      handlers_.on_news(call.id, ChangesOf(std::move(call.response)));
    }
    call.response.Clear();
    return true;
  }

  void OnWatchEnd(WatchCall& call) {
    if (EndIfRunning(call)) {
      if (!call.confirmed && !call.why.empty()) {
        // etcd 3.4 cancels a watch with a stale token as "permission denied".
        logins_[call.endpoint]->SuspectToken();
      }
      const std::string why = call.why.empty() ? call.status.error_message() : call.why;
      handlers_.on_news(call.id,
                        wire::WatchEnd{Error{ErrorCode::kUnavailable, "etcd: " + why, {}, {}}});
    }
    open_calls_.Remove();  // from here on the client may be gone
  }

 private:
  void LogInWhereDue() {
    for (const std::unique_ptr<LoginKeeper>& login : logins_) {
      login->LogInIfDue();
    }
  }

  // A watch has no deadline, and etcd may be holding it for its old token. Its owner starts
  // another.
  void OnNewToken(std::size_t endpoint) {
    const std::lock_guard lock(mutex_);
    if (watch_ != nullptr && watch_->endpoint == endpoint && !watch_->confirmed) {
      watch_->context.TryCancel();
    }
  }

  // Under mutex_. Chooses the endpoint and the token of a call, or returns why it cannot be sent.
  std::optional<wire::Failure> BeginCall(const wire::Txn& txn, wire::EndpointSet::Ticket& ticket,
                                         std::string& token) {
    if (!endpoints_.decided()) {
      return endpoints_.WhyUndecided();
    }
    ticket = endpoints_.BeginCall(txn);
    const grpc::Status login = logins_[ticket.endpoint]->GetToken(token);
    if (login.ok()) {
      return std::nullopt;
    }
    wire::Answer answer = AnswerOf(login, {});
    endpoints_.EndCall(ticket, answer, clock_.Now());
    return std::get<wire::Failure>(answer);
  }

  // Under mutex_.
  void Defer(std::function<void()> report) {
    auto* deferred = new DeferredReport;
    deferred->report = [this, report = std::move(report)] {
      if (!Closing()) {
        report();
      }
      open_calls_.Remove();  // from here on the client may be gone
    };
    open_calls_.Add();
    deferred->alarm.Set(queue_, gpr_inf_past(GPR_CLOCK_MONOTONIC), deferred->tag());
  }

  wire::Answer AnswerOf(const grpc::Status& status, pb::TxnResponse&& response) const {
    if (status.ok()) {
      return ResultOf(std::move(response));
    }
    return FailureOf(status, options_.tls, !options_.files.certificate.empty());
  }

  bool Closing() {
    const std::lock_guard lock(mutex_);
    return closing_;
  }

  // Returns false for a watch that was stopped before it ended.
  bool EndIfRunning(const WatchCall& call) {
    const std::lock_guard lock(mutex_);
    if (watch_ != &call) {
      return false;
    }
    watch_ = nullptr;
    endpoints_.OnWatchEnded(call.endpoint);
    return true;
  }

  // Runs a blocking call with a token. If etcd rejects the token, it runs once more with a new one.
  grpc::Status RunWithToken(std::size_t endpoint, Duration timeout,
                            const std::function<grpc::Status(grpc::ClientContext&)>& call) {
    grpc::Status status;
    for (int i = 0; i < 2; ++i) {
      std::string token;
      if (status = logins_[endpoint]->GetToken(token, timeout); !status.ok()) {
        break;
      }
      grpc::ClientContext context;
      context.set_deadline(DeadlineAfter(timeout));
      Authorize(context, token);
      status = call(context);
      if (status.ok() || !logins_[endpoint]->OnCallFailed(token, status)) {
        break;
      }
    }
    return status;
  }

  wire::Answer CallOnce(const wire::Txn& txn, Duration timeout) {
    std::unique_lock lock(mutex_);
    if (!endpoints_.decided()) {
      return endpoints_.WhyUndecided();
    }
    const wire::EndpointSet::Ticket ticket = endpoints_.BeginCall(txn);
    lock.unlock();
    wire::Answer answer = CallEndpoint(ticket.endpoint, txn, timeout);
    lock.lock();
    endpoints_.EndCall(ticket, answer, clock_.Now());
    return answer;
  }

  wire::Answer CallEndpoint(std::size_t endpoint, const wire::Txn& txn, Duration timeout) {
    pb::TxnResponse response;
    const grpc::Status status = RunWithToken(endpoint, timeout, [&](grpc::ClientContext& context) {
      context.set_wait_for_ready(true);
      return pb::KV::NewStub(watch_channels_[endpoint])->Txn(&context, RequestOf(txn), &response);
    });
    return AnswerOf(status, std::move(response));
  }

  void Scan(std::size_t endpoint, Duration timeout) {
    std::unique_lock lock(mutex_);
    if (const std::optional<wire::Txn> request = endpoints_.ScanRequest(endpoint)) {
      lock.unlock();
      const wire::Answer answer = CallEndpoint(endpoint, *request, timeout);
      lock.lock();
      endpoints_.EndScan(endpoint, *request, answer);
    }
  }

  // A thread that blocks in gRPC polls for the whole process, and makes each event of the others
  // dearer (common/grpc/queue.h). Over a wide area that would be a fifth of the time, so health
  // checks wait like this there.
  template <typename Response>
  static grpc::Status Await(grpc::ClientAsyncResponseReader<Response>& reader, Response& response) {
    grpc::Status status;
    auto* call = new AwaitedCall;
    const std::future<void> ended = call->ended.get_future();
    reader.Finish(&response, &status, call->tag());
    ended.wait();
    return status;
  }

  grpc::Status AskForStatus(std::size_t endpoint, Duration timeout, pb::StatusResponse& response) {
    const auto stub = pb::Maintenance::NewStub(channels_[endpoint]);
    const auto ask = [&](grpc::ClientContext& context) {
      return options_.wide_area ? Await(*stub->AsyncStatus(&context, {}, queue_), response)
                                : stub->Status(&context, {}, &response);
    };
    const grpc::Status status = RunWithToken(endpoint, timeout, [&](grpc::ClientContext& context) {
      context.set_wait_for_ready(true);
      return ask(context);
    });
    if (status.error_code() != grpc::StatusCode::DEADLINE_EXCEEDED) {
      return status;
    }
    // Whoever does not wait for a connection is told why there is none.
    const grpc::Status why = RunWithToken(endpoint, timeout, ask);
    return why.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED ? status : why;
  }

  // Finds out which etcd is behind an endpoint. Unlike the status, every user may ask for this.
  void Probe(std::size_t endpoint, Duration timeout, grpc::Status status,
             wire::EndpointHealth& health) {
    std::unique_lock lock(mutex_);
    const wire::EndpointSet::Ticket ticket = endpoints_.BeginProbe(endpoint);
    const pb::TxnRequest request = RequestOf(endpoints_.ProbeRequest());
    timeout = endpoints_.decided() ? timeout : std::max(timeout, kFirstProbeTimeout);
    lock.unlock();
    pb::TxnResponse response;
    if (health.answers) {
      const auto stub = pb::KV::NewStub(channels_[endpoint]);
      status = RunWithToken(endpoint, timeout, [&](grpc::ClientContext& context) {
        context.AddMetadata("hasleader", "true");
        return options_.wide_area ? Await(*stub->AsyncTxn(&context, request, queue_), response)
                                  : stub->Txn(&context, request, &response);
      });
    }
    wire::Answer answer = AnswerOf(status, std::move(response));
    if (const auto* failure = std::get_if<wire::Failure>(&answer); failure != nullptr) {
      if (status.error_code() == grpc::StatusCode::PERMISSION_DENIED) {
        health.access_problem = failure->error.message;
      } else if (health.may_not_ask) {
        health.reports.push_back("a read has failed: " + failure->error.message);
      }
    }
    lock.lock();
    endpoints_.EndProbe(ticket, std::move(answer), clock_.Now());
  }

  static void AddLogin(const LoginKeeper& login, wire::EndpointHealth& health) {
    if (std::string refusal = login.refusal(); !refusal.empty()) {
      health.access_problem = std::move(refusal);
    }
    if (const auto position = login.position(); health.may_not_ask && position.has_value()) {
      health.has_position = true;
      health.revision = position->revision;
      health.spare_entries = position->raft_index - position->revision;
      health.spare_entries_known = health.spare_entries;
    }
  }

  const ClientOptions options_;
  grpc::CompletionQueue* const queue_;
  const Handlers handlers_;
  SystemClock clock_;
  std::vector<std::shared_ptr<grpc::Channel>> channels_;
  std::vector<std::shared_ptr<grpc::Channel>> watch_channels_;
  std::vector<std::unique_ptr<LoginKeeper>> logins_;

  std::mutex mutex_;  // It may be held while that of a LoginKeeper is taken, but not the reverse.
  wire::EndpointSet endpoints_;
  std::vector<Duration> last_latencies_;
  std::set<TxnCall*> calls_;
  std::string denial_;  // Why etcd has denied a transaction, unless a write has succeeded since.
  WatchCall* watch_ = nullptr;  // the one that counts
  bool closing_ = false;

  rpc::OpenCalls open_calls_;
};

bool TxnCall::Done(bool /*ok*/) {
  client->OnTxn(*this);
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
    }
    if (response.canceled() || !client->OnWatchMessage(*this)) {
      context.TryCancel();
      Finish();
      return true;
    }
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
