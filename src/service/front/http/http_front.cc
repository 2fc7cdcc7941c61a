#include "service/front/http/http_front.h"

#include <functional>
#include <thread>
#include <utility>

#include <pthread.h>

#include "common/base/check.h"
#include "common/http/http_server.h"
#include "common/tls/tls_context.h"
#include "service/kubernetes/status.h"

namespace holdfast::http {
namespace {

ServerOptions MakeServerOptions(const HttpLimits& limits) {
  return {.priority = net::Priority::kHigh,
          .max_connections = limits.max_connections,
          .evict_idle = false,  // At an agent, an idle connection may hold locks.
          .max_head_bytes = limits.header_bytes,
          .max_body_bytes = limits.body_bytes,
          .idle_timeout = limits.idle_timeout,
          .receive_timeout = limits.request_timeout,
          .receive_timeout_when_stopping = Seconds(1),
          .send_timeout = limits.request_timeout,
          .auth_timeout = limits.auth_timeout,
          .auth_waits_for_body = false,
          .timeout_check_interval = Millis(100),
          .always_linger = true,
          .linger_timeout = Seconds(1),
          .max_linger_bytes = std::size_t{1} << 20U,
          .keepalive_time = limits.keepalive_time,
          .keepalive_timeout = limits.keepalive_timeout,
          .max_events_per_turn = 1024};
}

// Every open connection of this front is observed by its HttpCall.
HttpCall& CallOf(const Exchange& exchange) {
  HF_CHECK(exchange.observer() != nullptr, "an open connection has a call");
  return static_cast<HttpCall&>(*exchange.observer());
}

}  // namespace

// The server and the loop share one thread: each turn of the server ends with one of the loop.
class HttpFront::Impl final : public RequestHandler {
 public:
  Impl(engine::Runner& runner, Clock& clock, const api::Authenticator& authenticator,
       observe::AuditLog* audit, const HttpFrontOptions& options)
      : options_(options),
        mailbox_(std::make_shared<front::Mailbox>([this] { Ring(); })),
        server_(MakeServerOptions(options.limits)),
        loop_(runner, clock, authenticator, audit, mailbox_, options.loop) {
    options_.calls.run_after = std::bind_front(&HttpServer::After, &server_);
  }

  Status Listen() {
    if (!options_.tls.certificate.empty()) {
      Result<tls::TlsContext> context = tls::MakeTlsContext(options_.tls);
      if (!context.ok()) {
        return context.error();
      }
      server_.UseTls(std::move(*context));
    }
    const Status listening = options_.listen.empty() ? Status() : server_.Listen(options_.listen);
    if (!listening.ok()) {
      return listening;
    }
    thread_ = std::thread([this] {
      pthread_setname_np(pthread_self(), "http front");
      Run();
    });
    return {};
  }

  Status ReloadTls() {
    if (options_.tls.certificate.empty()) {
      return {};
    }
    Result<tls::TlsContext> context = tls::MakeTlsContext(options_.tls);
    if (!context.ok()) {
      return context.error();
    }
    const std::shared_ptr<boost::asio::ssl::context> fresh = std::move(*context);
    server_.Post([this, fresh] { server_.UseTls(fresh); });
    return {};
  }

  void Stop(Duration grace) {
    if (thread_.joinable()) {
      server_.Stop(grace);
      thread_.join();
    }
  }

  void Drain() {
    server_.Post([this] {
      server_.DrainConnections();
      mailbox_->PostDrain();
    });
  }

  void Adopt(const front::AcceptedConnection& arrival) {
    server_.Post([this, arrival] {
      if (const auto exchange = server_.Adopt(FileDescriptor(arrival.descriptor))) {
        CallOf(*exchange).ComesFrom(arrival);
      } else {
        loop_.NoteClosed(arrival.connection);
      }
    });
  }

  void ServeShared(FileDescriptor connection) { server_.ServeShared(std::move(connection)); }

  int port() const { return server_.port(); }
  observe::FrontCounters counters() const { return loop_.counters(); }
  const observe::RequestMeter& meter() const { return loop_.meter(); }

  void OnConnection(const std::shared_ptr<Exchange>& exchange) override {
    new HttpCall(loop_, options_.calls, watches_, exchange);  // It owns itself.
  }
  void OnRequest(std::shared_ptr<Exchange> exchange) override {
    CallOf(*exchange).Answer(exchange->request());
  }
  void OnTurnEnd() override { loop_.EndTurn(); }
  void OnStop() override { mailbox_->PostStop(); }
  HttpResponse UnreadableRequest(int status, const Error& error,
                                 std::string_view target) const override {
    return kubernetes::IsKubernetesPath(PathOf(target))
               ? kubernetes::ErrorResponse(error, status)
               : RequestHandler::UnreadableRequest(status, error, target);
  }
  bool requires_authentication() const override {
    return !loop_.authenticator().IsOpen() && loop_.agent_hooks() == nullptr;
  }

 private:
  // Any thread, under the mailbox's mutex.
  void Ring() {
    server_.Post([mailbox = mailbox_] { mailbox->OnRung(); });
  }

  void Run() {
    loop_.Begin();
    server_.Run(*this);
    loop_.Close();
    server_.CloseConnections();
    loop_.EndTurn();  // This deletes the calls.
  }

  HttpFrontOptions options_;
  std::shared_ptr<front::Mailbox> mailbox_;
  WatchCounts watches_;
  HttpServer server_;
  front::Loop loop_;
  std::thread thread_;
};

Result<std::unique_ptr<HttpFront>> HttpFront::Start(engine::Runner& runner, Clock& clock,
                                                    const api::Authenticator& authenticator,
                                                    observe::AuditLog* audit,
                                                    const HttpFrontOptions& options) {
  auto impl = std::make_unique<Impl>(runner, clock, authenticator, audit, options);
  const Status status = impl->Listen();
  if (!status.ok()) {
    return status.error();
  }
  return std::unique_ptr<HttpFront>(new HttpFront(std::move(impl)));
}

HttpFront::HttpFront(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

HttpFront::~HttpFront() {
  Stop(Duration::zero());
}

Status HttpFront::ReloadTls() {
  return impl_->ReloadTls();
}

void HttpFront::Drain() {
  impl_->Drain();
}

void HttpFront::Adopt(const front::AcceptedConnection& arrival) {
  impl_->Adopt(arrival);
}

void HttpFront::ServeShared(FileDescriptor connection) {
  impl_->ServeShared(std::move(connection));
}

int HttpFront::port() const {
  return impl_->port();
}

observe::FrontCounters HttpFront::counters() const {
  return impl_->counters();
}

const observe::RequestMeter& HttpFront::meter() const {
  return impl_->meter();
}

void HttpFront::Stop(Duration grace) {
  impl_->Stop(grace);
}

}  // namespace holdfast::http
