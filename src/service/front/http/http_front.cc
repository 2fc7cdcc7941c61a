#include "service/front/http/http_front.h"

#include <algorithm>
#include <functional>
#include <thread>
#include <utility>

#include <pthread.h>

#include "common/auth/client_certificate.h"
#include "common/base/status_macros.h"
#include "common/http/http_server.h"
#include "common/tls/tls_context.h"
#include "service/front/grpc/services.h"
#include "service/kubernetes/status.h"

namespace holdfast::http {
namespace {

ServerOptions MakeServerOptions(const HttpLimits& limits) {
  return {.max_head_bytes = limits.header_bytes,
          .max_body_bytes = limits.body_bytes,
          .max_streams = limits.max_streams,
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

// At an agent, an idle connection may hold locks, so none is evicted.
std::vector<ListenerOptions> MakeListenerOptions(const HttpLimits& limits) {
  std::vector<ListenerOptions> listeners(2);
  listeners[kMainListener] = {.name = "grpc",
                              .priority = net::Priority::kNormal,
                              .max_connections = limits.max_connections,
                              .evict_idle = false,
                              .keeps_reserve = true,
                              .serves_http2 = true,
                              .uses_all_addresses = true};
  listeners[kHttp1Listener] = {.priority = net::Priority::kHigh,
                               .max_connections = limits.max_http1_connections,
                               .evict_idle = false,
                               .keeps_reserve = true};
  return listeners;
}

// An agent's gRPC port serves nothing else, unlike its socket.
bool ExpectsGrpc(Exchange& exchange) {
  const ClientInfo& client = exchange.client();
  return client.listener == kMainListener &&
         (rpc::IsForMethod(exchange.request()) ||
          (client.is_adopted && !front::ContextOf(client).arrival.on_socket));
}

front::LoopOptions ConnectToServer(front::LoopOptions options, HttpServer& server) {
  options.send_output = std::bind_front(&HttpServer::Flush, &server);
  options.run_after = std::bind_front(&HttpServer::After, &server);
  return options;
}

}  // namespace

// The server and the loop share one thread: each turn of the server ends with one of the loop.
class HttpFront::Impl final : public RequestHandler {
 public:
  Impl(engine::Runner& runner, Clock& clock, const api::Authenticator& authenticator,
       observe::AuditLog* audit, const HttpFrontOptions& options)
      : options_(options),
        mailbox_(std::make_shared<front::Mailbox>([this] { Ring(); })),
        server_(MakeServerOptions(options.limits), MakeListenerOptions(options.limits)),
        loop_(runner, clock, authenticator, audit, mailbox_,
              ConnectToServer(options.loop, server_)),
        services_(loop_, server_, options.other_methods) {}

  Status Listen() {
    if (!options_.tls.certificate.empty()) {
      Result<tls::TlsContext> context = tls::MakeTlsContext(options_.tls);
      if (!context.ok()) {
        return context.error();
      }
      server_.UseTls(std::move(*context));
    }
    if (!options_.listen.empty()) {
      HF_RETURN_IF_ERROR(server_.Listen(options_.listen, kMainListener));
    }
    if (!options_.http1_listen.empty()) {
      HF_RETURN_IF_ERROR(server_.Listen(options_.http1_listen, kHttp1Listener));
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

  void Drain(std::size_t count) {
    server_.Post([this, count] {
      server_.DrainConnections(count);
      mailbox_->PostDrain();
    });
  }

  void Adopt(const front::AcceptedConnection& arrival, ListenerId listener) {
    server_.Post([this, arrival, listener] {
      if (!server_.Adopt(FileDescriptor(arrival.descriptor), listener,
                         front::ClientContext{.arrival = arrival})) {
        loop_.NoteClosed(arrival.connection);
      }
    });
  }

  const HttpServer& server() const { return server_; }
  const front::Loop& loop() const { return loop_; }

  void OnConnection(ClientInfo& client) override {
    if (!client.is_adopted) {
      client.context = front::ClientContext{client.tls != nullptr ? auth::CertificateOf(client.tls)
                                                                  : api::Credentials()};
    }
  }
  void OnConnectionClosed(const ClientInfo& client) override {
    if (client.is_adopted) {
      loop_.NoteClosed(front::ContextOf(client).arrival.connection);
    }
  }
  bool TakeStream(const std::shared_ptr<Http2Stream>& stream) override {
    const bool is_call = rpc::IsCall(stream->request());
    if (is_call) {
      services_.Start(stream);
    }
    return is_call;
  }
  void OnRequest(std::shared_ptr<Exchange> exchange) override {
    if (ExpectsGrpc(*exchange)) {
      return exchange->Respond(rpc::NotACallResponse());
    }
    if (exchange->observer() == nullptr) {
      new HttpCall(loop_, options_.calls, watches_, exchange);  // It owns itself.
    }
    static_cast<HttpCall*>(exchange->observer())->Answer(exchange->request());
  }
  void OnTurnEnd() override { loop_.EndTurn(); }
  void OnStop() override {
    services_.Stop();
    mailbox_->PostStop();
  }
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
  WatchCounts watches_{};
  HttpServer server_;
  front::Loop loop_;
  grpc_front::Services services_;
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

void HttpFront::Drain(std::size_t count) {
  impl_->Drain(count);
}

void HttpFront::Adopt(const front::AcceptedConnection& arrival, ListenerId listener) {
  impl_->Adopt(arrival, listener);
}

const std::string& HttpFront::address(ListenerId listener) const {
  return impl_->server().address(listener);
}

observe::FrontCounters HttpFront::counters(front::Traffic traffic) const {
  return impl_->loop().counters(traffic);
}

void HttpFront::Stop(Duration grace) {
  impl_->Stop(grace);
}

}  // namespace holdfast::http
