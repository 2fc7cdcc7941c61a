#include "service/front/grpc/grpc_front.h"

#include <chrono>
#include <future>
#include <limits>
#include <string_view>
#include <utility>

#include <grpc/grpc.h>
#include <grpc/support/log.h>
#include <grpcpp/alarm.h>
#include <grpcpp/ext/proto_server_reflection_plugin.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <grpcpp/server_posix.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/grpc/http2_control.h"
#include "common/tls/tls_context.h"
#include "service/front/grpc/grpc_loop.h"
#include "service/front/grpc/services.h"

namespace holdfast::grpc_front {
namespace {

constexpr int kReflectionThreadsMax = 8;

// What gRPC says about single connections is for developers, its complaints are for operators to
// look at. It also complains about the headers of each HTTP request that is told to use HTTP/1.1.
void LogForGrpc(gpr_log_func_args* entry) {
  if (entry->severity == GPR_LOG_SEVERITY_ERROR &&
      !std::string_view(entry->message).starts_with("Error parsing metadata")) {
    log::Warning("grpc: {}", entry->message);
  } else {
    log::Debug("grpc: {}", entry->message);
  }
}

void SetArguments(const GrpcFrontOptions& options, grpc::ServerBuilder& builder) {
  builder.SetMaxReceiveMessageSize(kRequestBytesMax);
  builder.AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS,
                             static_cast<int>(options.max_streams));
  // Pings find connections whose other end is gone without a word, also while no call is open. At
  // an agent the kernel tells, and a process that stands still must not seem to have hung up.
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS,
                             options.loop.agent_hooks != nullptr
                                 ? std::numeric_limits<int>::max()
                                 : static_cast<int>(ToMillis(options.keepalive_time)));
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS,
                             static_cast<int>(ToMillis(options.keepalive_timeout)));
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  // Clients may do the same once a second.
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 1000);
}

}  // namespace

class GrpcFront::Impl {
 public:
  Impl(engine::Runner& runner, rpc::Queue& queue, Clock& clock,
       const api::Authenticator& authenticator, observe::AuditLog* audit,
       const GrpcFrontOptions& options)
      : queue_(queue),
        mailbox_(std::make_shared<front::Mailbox>([this] { Ring(); })),
        services_(options.loop.agent_hooks != nullptr ? std::optional(options.others)
                                                      : std::nullopt),
        loop_(runner, clock, authenticator, audit, mailbox_, options.loop) {}

  Status Listen(const GrpcFrontOptions& options) {
    gpr_set_log_function(LogForGrpc);
    grpc::reflection::InitProtoReflectionServerBuilderPlugin();
    grpc::ServerBuilder& builder = queue_.server_builder();
    if (!options.tls.certificate.empty()) {
      Result<tls::PemData> pems = tls::ReadTlsFiles(options.tls);
      if (!pems.ok()) {
        return pems.error();
      }
      tls_ = options.tls;
      keys_ = std::make_unique<tls::ReloadableCertificate>(std::move(*pems));
    }
    if (options.loop.agent_hooks == nullptr) {
      if (Status listening = OpenListener(options, builder); !listening.ok()) {
        return listening;
      }
    }
    SetArguments(options, builder);
    // Only reflection is served by threads of gRPC, one for each stream.
    builder.SetSyncServerOption(grpc::ServerBuilder::NUM_CQS, 1);
    builder.SetResourceQuota(grpc::ResourceQuota("front").SetMaxThreads(kReflectionThreadsMax));
    services_.Register(builder);
    server_ = builder.BuildAndStart();
    if (server_ == nullptr) {
      return UnavailableError("cannot start gRPC on " + options.listen);
    }
    serves_ = true;
    queue_.Run([this] {
      loop_.Begin();
      services_.Listen(loop_, *queue_.get());
      queue_.SetTurnEnd([this] { EndTurn(); });
    });
    return {};
  }

  void StartAccepting(net::GrpcListener::ConnectionHandler on_http1) {
    HF_CHECK(loop_.listener().has_value(), "only the front of a server has a listener");
    loop_.listener()->Start(std::move(on_http1));
  }

  void Stop(Duration grace) {
    if (!std::exchange(serves_, false)) {
      return;
    }
    if (loop_.listener().has_value()) {
      loop_.listener()->Stop();
    }
    mailbox_->PostStop();
    server_->Shutdown(std::chrono::system_clock::now() + grace);
    mailbox_->PostClose();
    over_.get_future().wait();
    queue_.Run([this] { queue_.SetTurnEnd({}); });
  }

  Status ReloadTls() {
    if (keys_ == nullptr) {
      return {};
    }
    Result<tls::PemData> pems = tls::ReadTlsFiles(tls_);
    if (!pems.ok()) {
      return pems.error();
    }
    keys_->Replace(std::move(*pems));
    return {};
  }

  // GOAWAY goes first, so that a client retries on a new connection.
  void Drain() {
    rpc::SendGoaway(*server_);
    mailbox_->PostDrain();
  }

  void Adopt(int descriptor) { grpc::AddInsecureChannelFromFd(server_.get(), descriptor); }

  int port() const { return port_; }
  observe::FrontCounters counters() const { return loop_.counters(); }
  const observe::RequestMeter& meter() const { return loop_.meter(); }

 private:
  Status OpenListener(const GrpcFrontOptions& options, grpc::ServerBuilder& builder) {
    // With client certificates, a completed handshake is the authentication.
    const bool needs_token = !loop_.authenticator().IsOpen() && options.tls.ca.empty();
    net::GrpcListener& listener = loop_.listener().emplace(
        net::GrpcListener::Options{.name = "grpc",
                                   .send_timeout = options.keepalive_timeout,
                                   .handshake_timeout = options.auth_timeout,
                                   .requires_authentication = needs_token,
                                   .max_connections = options.max_connections});
    const Result<int> port =
        listener.Listen(options.listen, builder, tls::MakeServerCredentials(keys_.get()));
    if (!port.ok()) {
      return port.error();
    }
    port_ = *port;
    return {};
  }

  // Any thread, under the mailbox's mutex.
  void Ring() { alarm_.Set(queue_.get(), gpr_time_0(GPR_CLOCK_REALTIME), rung_.tag()); }
  void OnRung(bool /*ok*/) { mailbox_->OnRung(); }
  void OnBudgetCheck(bool /*ok*/) { checks_budget_ = false; }

  void EndTurn() {
    loop_.EndTurn();
    if (loop_.close_wanted() && !loop_.closed()) {
      loop_.Close();
    }
    if (loop_.has_deferred() && !loop_.closed() && !std::exchange(checks_budget_, true)) {
      budget_alarm_.Set(
          queue_.get(),
          std::chrono::system_clock::now() + std::chrono::duration_cast<std::chrono::milliseconds>(
                                                 front::ResponseBudget::kCheckInterval),
          budget_check_.tag());
    }
    if (loop_.closed() && loop_.empty() && !mailbox_->rung() && !checks_budget_ &&
        !std::exchange(told_, true)) {
      over_.set_value();
    }
  }

  rpc::Queue& queue_;
  std::shared_ptr<front::Mailbox> mailbox_;
  rpc::Event<Impl> rung_{*this, &Impl::OnRung};
  Services services_;  // the loop's calls use them, so they go later
  tls::TlsFiles tls_;
  std::unique_ptr<tls::ReloadableCertificate> keys_;  // null: in plain text
  std::unique_ptr<grpc::Server> server_;
  grpc::Alarm alarm_;
  // This alarm causes a turn while lists wait for room, even if no client sends anything.
  grpc::Alarm budget_alarm_;
  rpc::Event<Impl> budget_check_{*this, &Impl::OnBudgetCheck};
  bool checks_budget_ = false;
  GrpcLoop loop_;
  int port_ = 0;
  bool serves_ = false;
  bool told_ = false;        // only the queue's thread
  std::promise<void> over_;  // the queue has nothing more for this front
};

Result<std::unique_ptr<GrpcFront>> GrpcFront::Start(engine::Runner& runner, rpc::Queue& queue,
                                                    Clock& clock,
                                                    const api::Authenticator& authenticator,
                                                    observe::AuditLog* audit,
                                                    const GrpcFrontOptions& options) {
  auto impl = std::make_unique<Impl>(runner, queue, clock, authenticator, audit, options);
  const Status status = impl->Listen(options);
  if (!status.ok()) {
    return status.error();
  }
  return std::unique_ptr<GrpcFront>(new GrpcFront(std::move(impl)));
}

GrpcFront::GrpcFront(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

GrpcFront::~GrpcFront() {
  Stop(Duration::zero());
}

void GrpcFront::StartAccepting(std::function<void(FileDescriptor)> on_http1) {
  impl_->StartAccepting(std::move(on_http1));
}

Status GrpcFront::ReloadTls() {
  return impl_->ReloadTls();
}

void GrpcFront::Drain() {
  impl_->Drain();
}

void GrpcFront::Adopt(const front::AcceptedConnection& arrival) {
  impl_->Adopt(arrival.descriptor);
}

int GrpcFront::port() const {
  return impl_->port();
}

observe::FrontCounters GrpcFront::counters() const {
  return impl_->counters();
}

const observe::RequestMeter& GrpcFront::meter() const {
  return impl_->meter();
}

void GrpcFront::Stop(Duration grace) {
  impl_->Stop(grace);
}

}  // namespace holdfast::grpc_front
