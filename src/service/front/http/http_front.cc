#include "service/front/http/http_front.h"

#include <algorithm>
#include <functional>
#include <span>
#include <thread>
#include <utility>

#include <pthread.h>

#include "common/auth/client_certificate.h"
#include "common/base/check.h"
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
          .max_events_per_turn = 1024,
          .collects_responses = true};
}

// At an agent, an idle connection may hold locks, so none is evicted after its first request.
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
class HttpFront::Worker final : public RequestHandler {
 public:
  Worker(engine::Runner& runner, Clock& clock, const api::Authenticator& authenticator,
         observe::AuditLog* audit, const HttpFrontOptions& options, WatchCounts& watches)
      : options_(options),
        watches_(watches),
        mailbox_(std::make_shared<front::Mailbox>([this] { Ring(); })),
        server_(MakeServerOptions(options.limits), MakeListenerOptions(options.limits)),
        loop_(runner, clock, authenticator, audit, mailbox_,
              ConnectToServer(options.loop, server_)),
        services_(loop_, server_, options.other_methods) {}

  void Start() {
    thread_ = std::thread([this] {
      pthread_setname_np(pthread_self(), "http front");
      Run();
    });
  }

  void Join() {
    if (thread_.joinable()) {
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

  HttpServer& server() { return server_; }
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
  CredentialCheck CheckCredentials(const HttpRequest& head, const ClientInfo& client) override {
    return AuthenticateRequest(loop_, options_.calls, client, head).ok()
               ? CredentialCheck::kValid
               : CredentialCheck::kInvalid;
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

  const HttpFrontOptions& options_;
  WatchCounts& watches_;
  std::shared_ptr<front::Mailbox> mailbox_;
  HttpServer server_;
  front::Loop loop_;
  grpc_front::Services services_;
  std::thread thread_;
};

Result<std::unique_ptr<HttpFront>> HttpFront::Start(engine::Runner& runner, Clock& clock,
                                                    const api::Authenticator& authenticator,
                                                    observe::AuditLog* audit,
                                                    const HttpFrontOptions& options) {
  HF_CHECK(options.threads >= 1, "a front has a thread");
  std::unique_ptr<HttpFront> front(new HttpFront(options));
  for (std::size_t i = 0; i < options.threads; ++i) {
    front->workers_.push_back(std::make_unique<Worker>(runner, clock, authenticator, audit,
                                                       front->options_, front->watches_));
  }
  HF_RETURN_IF_ERROR(front->Listen());
  for (const auto& worker : front->workers_) {
    worker->Start();
  }
  return front;
}

HttpFront::HttpFront(HttpFrontOptions options) : options_(std::move(options)) {
  options_.calls.loads = std::bind_front(&HttpFront::Loads, this);
}

HttpFront::~HttpFront() {
  Stop(Duration::zero());
}

Status HttpFront::Listen() {
  HttpServer& server = workers_.front()->server();
  for (const auto& worker : std::span(workers_).subspan(1)) {
    server.ShareConnectionsWith(worker->server());
  }
  if (!options_.tls.certificate.empty()) {
    HF_ASSIGN_OR_RETURN(tls::TlsContext context, tls::MakeTlsContext(options_.tls));
    server.UseTls(std::move(context));
  }
  if (!options_.listen.empty()) {
    HF_RETURN_IF_ERROR(server.Listen(options_.listen, kMainListener));
  }
  return options_.http1_listen.empty() ? Status()
                                       : server.Listen(options_.http1_listen, kHttp1Listener);
}

Status HttpFront::ReloadTls() {
  if (options_.tls.certificate.empty()) {
    return {};
  }
  HF_ASSIGN_OR_RETURN(std::shared_ptr<boost::asio::ssl::context> fresh,
                      tls::MakeTlsContext(options_.tls));
  HttpServer& server = workers_.front()->server();
  server.Post([&server, fresh] { server.UseTls(fresh); });
  return {};
}

void HttpFront::Drain(std::size_t count) {
  for (const auto& worker : workers_) {
    worker->Drain(count / workers_.size() + (count % workers_.size() > 0 ? 1 : 0));
  }
}

void HttpFront::Adopt(const front::AcceptedConnection& arrival, ListenerId listener) {
  workers_.front()->Adopt(arrival, listener);
}

const std::string& HttpFront::address(ListenerId listener) const {
  return workers_.front()->server().address(listener);
}

observe::FrontCounters HttpFront::counters(front::Traffic traffic) const {
  observe::FrontCounters sum;
  for (const auto& worker : workers_) {
    const observe::FrontCounters own = worker->loop().counters(traffic);
    sum = {sum.calls + own.calls, sum.streams + own.streams, sum.watches + own.watches,
           sum.requests + own.requests};
  }
  return sum;
}

std::vector<observe::FrontLoad> HttpFront::Loads() const {
  std::vector<observe::FrontLoad> loads;
  if (options_.other_loads) {
    loads = options_.other_loads();
  }
  for (const auto& worker : workers_) {
    const front::Loop& loop = worker->loop();
    loads.insert(loads.begin(), {"grpc", loop.counters(front::Traffic::kGrpc),
                                 &loop.meter(front::Traffic::kGrpc)});
    loads.push_back({"http", loop.counters(), &loop.meter()});
  }
  return loads;
}

void HttpFront::Stop(Duration grace) {
  workers_.front()->server().Stop(grace);
  for (const auto& worker : workers_) {
    worker->Join();
  }
}

}  // namespace holdfast::http
