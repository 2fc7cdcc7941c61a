// Starts the order service: opens the store, authenticates HTTP requests, and runs the background
// tasks.
#include "orders/server/service.h"

#include <array>

#include <fmt/core.h>
#include <unistd.h>

#include "common/auth/client_certificate.h"
#include "common/auth/settings_file.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/http/monitoring.h"
#include "common/net/listen.h"
#include "common/tls/tls_context.h"
#include "orders/api/api.h"
#include "orders/server/holdfast_peers.h"
#include "orders/server/sinks.h"

namespace holdfast::orders {
namespace {

constexpr Duration kReloadEvery = Seconds(10);
constexpr Duration kDrainTimeout = Seconds(2);

std::string GetProcessName() {
  std::array<char, 65> name{};
  gethostname(name.data(), name.size() - 1);
  return fmt::format("{}/{}", name.data(), getpid());
}

// Authenticates each request and passes it to the API. The connection limit bounds the number of
// open requests.
class RequestAcceptor final : public http::RequestHandler {
 public:
  RequestAcceptor(ServiceHost& host, const Config& config, auth::Authenticator authenticator)
      : host_(host),
        tls_(config.tls),
        authenticator_(std::move(authenticator)),
        loopback_only_(authenticator_.IsOpen() && net::IsLoopback(config.listen)) {}

  void OnRequest(std::shared_ptr<http::Exchange> exchange) override {
    const http::HttpRequest& request = exchange->request();
    if (loopback_only_ && !net::IsLoopbackHost(request.Field("host"))) {
      return exchange->Respond(ProblemOf(
          InvalidArgument(
              "host", "localhost or a loopback address",
              "this listener accepts only requests addressed to localhost or a loopback address"),
          421));
    }
    if (request.path() == http::kHealthPath) {
      return exchange->Respond(http::HealthResponse());
    }
    if (request.path() == http::kReadinessPath) {
      const Status ready = host_.loop().server().CheckReady();
      return exchange->Respond(ready.ok() ? http::ReadinessResponse(ready)
                                          : ProblemOf(ready.error()));
    }
    auth::Credentials credentials =
        exchange->tls() == nullptr ? auth::Credentials() : auth::CertificateOf(exchange->tls());
    credentials.authorization = request.Field("authorization");
    const auto caller = authenticator_.Authenticate(credentials);
    if (!caller.ok()) {
      return exchange->Respond(ProblemOf(caller.error()));
    }
    exchange->MarkAuthenticated();
    host_.service().Spawn(HandleRequest(host_.service(), std::move(exchange), *caller));
  }
  void OnTurnEnd() override { host_.loop().EndTurn(); }

  // This API reports a head that is too long as 400 with the field `request`.
  http::HttpResponse UnreadableRequest(int status, const Error& error) const override {
    return status == 431 ? ProblemOf(InvalidArgument("request", error.limit, error.message), 400)
                         : ProblemOf(error, status);
  }
  http::HttpResponse TooManyConnections(const std::string& reason) const override {
    return ProblemOf(UnavailableError(reason));
  }
  bool requires_authentication() const override { return !authenticator_.IsOpen(); }

  Status UseCertificate() {
    if (tls_.certificate.empty()) {
      return {};
    }
    Result<tls::TlsContext> context = tls::MakeTlsContext(tls_);
    if (!context.ok()) {
      return context.error();
    }
    host_.loop().server().UseTls(std::move(*context));
    return {};
  }

  // Reads the token files and the certificate again.
  void Reload() {
    for (const Status& read : {authenticator_.Reload(), UseCertificate()}) {
      if (!read.ok()) {
        log::Warning("cannot reload a file, keeping its previous content why={}",
                     Quoted(read.error().message));
      }
    }
  }

  Task<> ReloadForever() {
    for (;;) {
      co_await host_.loop().Pause(kReloadEvery);
      Reload();
    }
  }

 private:
  static Task<> HandleRequest(OrderService& service, std::shared_ptr<http::Exchange> exchange,
                              std::shared_ptr<const auth::Caller> caller) {
    http::HttpResponse response = co_await Respond(service, exchange->request(), *caller);
    exchange->Respond(std::move(response));
    co_return Done();
  }

  ServiceHost& host_;
  const tls::TlsFiles tls_;
  auth::Authenticator authenticator_;
  const bool loopback_only_;
};

// Validates the listener's security settings, before the store is opened.
Result<auth::Authenticator> CheckAccess(const Config& config) {
  const bool certificates = !config.tls.ca.empty();
  for (const Status& checked :
       {auth::CheckListener("listen", config.listen,
                            {!config.tls.certificate.empty(),
                             certificates || !config.identities.empty(), config.insecure}),
        tls::CheckTlsFiles(config.tls, "tls", "client_ca")}) {
    if (!checked.ok()) {
      return checked.error();
    }
  }
  return auth::Authenticator::Create(
      {config.identities, certificates, net::IsLoopback(config.listen)});
}

}  // namespace

Result<std::unique_ptr<ServiceHost>> ServiceHost::Open(Config config, Purpose purpose) {
  auto host = std::make_unique<ServiceHost>();
  config.service.name = GetProcessName();
  if (const Status prepared = host->Prepare(config, purpose); !prepared.ok()) {
    return prepared.error();
  }
  Store* store = &host->backend_->store();
  if (purpose == Purpose::kServe && config.faults.has_value()) {
    log::Warning("--faults injects store faults");
    store = &host->faulty_.emplace(*store, host->loop_, *config.faults);
  }
  if (purpose == Purpose::kServe && config.service.role == Role::kHome &&
      !config.holdfast.address.empty()) {
    auto peers = JoinPeers(host->loop_, config);
    if (!peers.ok()) {
      return peers.error();
    }
    host->peers_ = std::move(*peers);
  }
  host->service_.emplace(config.service, *store, host->loop_, host->peers_.get());
  return host;
}

Status ServiceHost::Prepare(Config& config, Purpose purpose) {
  auto backend = OpenBackend(loop_, config, purpose == Purpose::kServe);
  if (!backend.ok()) {
    return backend.error();
  }
  backend_ = std::move(*backend);
  tables_.emplace(backend_->transport(), loop_, config.tables);
  if (purpose == Purpose::kServe && config.store == "embedded") {
    if (const auto created = loop_.Run(tables_->Create()); !created.ok()) {
      return created.error();
    }
  }
  if (purpose != Purpose::kInspect) {
    return loop_.Run(tables_->Claim(config.service.role));
  }
  const Result<Tables::Inspection> found = loop_.Run(tables_->Inspect());
  config.service.role =
      found.ok() ? found->role.value_or(config.service.role) : config.service.role;
  return found.ok() ? Status() : found.error();
}

void ServiceHost::Drain() {
  const BootTime end = loop_.MonotonicNow() + kDrainTimeout;
  while (service_->HasRunningTasks() && loop_.MonotonicNow() < end) {
    loop_.Run(loop_.Pause(Millis(1)));
  }
}

Status Serve(const Config& config, const std::function<void(const std::string&)>& ready) {
  log::SetLevel(log::ParseLevel(config.log).value_or(log::Level::kInfo));
  Result<auth::Authenticator> authenticator = CheckAccess(config);
  const auto opened = authenticator.ok() ? ServiceHost::Open(config, ServiceHost::Purpose::kServe)
                                         : authenticator.error();
  if (!opened.ok()) {
    return opened.error();
  }
  ServiceHost& host = **opened;
  const bool home = config.service.role == Role::kHome;
  const auto sink = home && !config.events.address.empty() ? OpenSink(host.loop(), config.events)
                                                           : std::unique_ptr<Sink>();
  if (!sink.ok()) {
    return sink.error();
  }
  http::HttpServer& server = host.loop().server();
  RequestAcceptor acceptor(host, config, std::move(*authenticator));
  for (const Status& done : {acceptor.UseCertificate(), server.Listen(config.listen)}) {
    if (!done.ok()) {
      return done;
    }
  }
  server.StopOnSignals();
  server.OnHangUp([&acceptor] { acceptor.Reload(); });
  OrderService& service = host.service();
  TaskGroup background;
  background.Add(acceptor.ReloadForever());
  if (home) {
    background.Add(service.reconciler().RunForever(service.schedule()));
  }
  if (*sink != nullptr) {
    background.Add(service.relay().RunForever(**sink));
  }
  if (config.check_every > Duration(0)) {
    background.Add(service.checker().CheckStockForever(service.schedule(), config.check_every));
  }
  ready((config.tls.certificate.empty() ? "http://" : "https://") + server.address());
  host.loop().EndTurn();
  server.Run(acceptor);
  host.Drain();
  return {};
}

}  // namespace holdfast::orders
