// Authenticates HTTP requests, and runs the background tasks of the order service.
#include "orders/server/service.h"

#include <deque>
#include <memory>
#include <vector>

#include "common/auth/client_certificate.h"
#include "common/auth/settings_file.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/http/monitoring.h"
#include "common/http/request_origin.h"
#include "common/net/listen.h"
#include "common/tls/tls_context.h"
#include "orders/api/api.h"
#include "orders/core/demoting_sink.h"
#include "orders/core/destinations.h"
#include "orders/core/retention.h"
#include "orders/core/seal_access.h"
#include "orders/server/sinks.h"

namespace holdfast::orders {
namespace {

constexpr Duration kReloadEvery = Seconds(10);

// The query is left out, because it can name a customer.
void LogRequest(const http::HttpRequest& request, const std::string& principal, int status,
                Duration took) {
  log::Info("request method={} path={} status={} ms={} principal={} key={} traceparent={}",
            Quoted(request.method), Quoted(request.path()), status, ToMillis(took),
            Quoted(principal), Quoted(request.Field("idempotency-key")),
            Quoted(request.Field("traceparent")));
}

// Authenticates each request and passes it to the API. The connection limit bounds the number of
// open requests.
class RequestAcceptor final : public http::RequestHandler {
 public:
  RequestAcceptor(ServiceHost& host, const Config& config, auth::Authenticator authenticator)
      : host_(host),
        tls_(config.tls),
        log_requests_(config.log_requests),
        authenticator_(std::move(authenticator)),
        is_loopback_(net::IsLoopback(config.listen)) {}

  void OnRequest(std::shared_ptr<http::Exchange> exchange) override {
    const http::HttpRequest& request = exchange->request();
    if (const std::optional<http::SiteRefusal> refusal = RefuseSite(*exchange)) {
      return exchange->Respond(ProblemOf(refusal->error, refusal->status));
    }
    if (request.path() == http::kHealthPath) {
      return exchange->Respond(http::HealthResponse());
    }
    if (request.path() == http::kReadinessPath) {
      const Status ready = host_.loop().server().CheckReady();
      return exchange->Respond(ready.ok() ? http::ReadinessResponse(ready)
                                          : ProblemOf(ready.error()));
    }
    const auto caller = Authenticate(request, exchange->client());
    if (!caller.ok() || request.is_body_refused) {
      http::HttpResponse refusal =
          ProblemOf(caller.ok() ? http::BodyRefusedError() : caller.error());
      if (log_requests_) {
        LogRequest(request, "", refusal.status, Duration(0));
      }
      return exchange->Respond(std::move(refusal));
    }
    exchange->MarkAuthenticated();
    host_.service().Spawn(
        HandleRequest(host_.service(), std::move(exchange), *caller, log_requests_));
  }
  void OnTurnEnd() override { host_.loop().EndTurn(); }

  // This API reports a head that is too long as 400 with the field `request`.
  http::HttpResponse UnreadableRequest(int status, const Error& error,
                                       std::string_view /*target*/) const override {
    return status == 431 ? ProblemOf(InvalidArgument("request", error.limit, error.message), 400)
                         : ProblemOf(error, status);
  }
  http::HttpResponse TooManyConnections(const std::string& reason) const override {
    return ProblemOf(UnavailableError(reason));
  }
  http::CredentialCheck CheckCredentials(const http::HttpRequest& head,
                                         const http::ClientInfo& client) override {
    return Authenticate(head, client).ok() ? http::CredentialCheck::kValid
                                           : http::CredentialCheck::kInvalid;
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

  // Reads the token files and the certificate again. After SIGHUP, there is a `config` too.
  void Reload(const std::optional<Result<Config>>& config = std::nullopt) {
    const Status replaced = !config.has_value() ? Status()
                            : config->ok() ? authenticator_.ReplaceIdentities((*config)->identities)
                                           : config->error();
    for (const Status& read : {replaced, authenticator_.Reload(), UseCertificate()}) {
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
  Result<std::shared_ptr<const auth::Caller>> Authenticate(const http::HttpRequest& request,
                                                           const http::ClientInfo& client) const {
    auth::Credentials credentials =
        client.tls == nullptr ? auth::Credentials() : auth::CertificateOf(client.tls);
    credentials.authorization = request.Field("authorization");
    credentials.is_own_account = http::IsFromOwnAccount(client, request);
    return authenticator_.Authenticate(credentials);
  }

  // A browser adds a client certificate by itself, but no page can guess a token.
  std::optional<http::SiteRefusal> RefuseSite(http::Exchange& exchange) const {
    const http::HttpRequest& request = exchange.request();
    if (!authenticator_.IsOpen() &&
        !(authenticator_.accepts_certificates() && request.Field("authorization").empty())) {
      return std::nullopt;
    }
    using enum http::SiteRules::Route;
    return http::RefuseOtherSite(request, {.route = request.path() == "/" ? kPage : kApi,
                                           .is_loopback = authenticator_.IsOpen() && is_loopback_,
                                           .port = exchange.client().server_port});
  }

  static Task<> HandleRequest(OrderService& service, std::shared_ptr<http::Exchange> exchange,
                              std::shared_ptr<const auth::Caller> caller, bool logs) {
    const BootTime begin = logs ? service.env().MonotonicNow() : BootTime();
    http::HttpResponse response = co_await Respond(service, exchange->request(), *caller);
    if (logs) {
      LogRequest(exchange->request(), caller->principal, response.status,
                 service.env().MonotonicNow() - begin);
    }
    exchange->Respond(std::move(response));
    co_return Done();
  }

  ServiceHost& host_;
  const tls::TlsFiles tls_;
  const bool log_requests_;
  auth::Authenticator authenticator_;
  const bool is_loopback_;
};

// Owns the sinks of the configured destinations.
class OpenDestinations {
 public:
  Status Open(ServiceHost& host, const std::vector<DestinationConfig>& configured) {
    OrderService& service = host.service();
    for (const DestinationConfig& destination : configured) {
      Result<std::unique_ptr<Sink>> sink = OpenSink(host.loop(), destination);
      if (!sink.ok()) {
        return sink.error();
      }
      Sink& demoting = demoting_.emplace_back(*sinks_.emplace_back(std::move(*sink)),
                                              service.store(), service.audit());
      list_.push_back({destination.name, destination.limits, &demoting});
    }
    return {};
  }
  const std::vector<Destination>& list() const { return list_; }

 private:
  std::vector<std::unique_ptr<Sink>> sinks_;
  std::deque<DemotingSink> demoting_;
  std::vector<Destination> list_;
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
  return auth::Authenticator::Create({.identities = config.identities,
                                      .client_certificates = certificates,
                                      .loopback = net::IsLoopback(config.listen),
                                      .requires_identity = config.tls_require_identity});
}

}  // namespace

Status Serve(const Config& config, const std::function<Result<Config>()>& reload,
             const std::function<void(const std::string&)>& ready) {
  log::SetLevel(log::ParseLevel(config.log).value_or(log::Level::kInfo));
  HF_ASSIGN_OR_RETURN(auth::Authenticator authenticator, CheckAccess(config));
  HF_ASSIGN_OR_RETURN(const auto opened, ServiceHost::Open(config, ServiceHost::Purpose::kServe));
  ServiceHost& host = *opened;
  const bool home = config.service.role == Role::kHome;
  OpenDestinations destinations;
  if (home) {
    HF_RETURN_IF_ERROR(destinations.Open(host, config.destinations));
  }
  OrderService& service = host.service();
  if (destinations.list().size() > 1) {
    // Other instances must keep the events of this one's first orders for all its destinations. If
    // this fails, the relay says why and tries again.
    [[maybe_unused]] const Result<Destinations> registered =
        host.loop().Run(RegisterDestinations(service.store(), config.service.destinations));
  }
  http::HttpServer& server = host.loop().server();
  RequestAcceptor acceptor(host, config, std::move(authenticator));
  for (const Status& done : {acceptor.UseCertificate(), server.Listen(config.listen)}) {
    HF_RETURN_IF_ERROR(done);
  }
  server.StopOnSignals();
  server.OnHangUp([&] { acceptor.Reload(reload()); });
  TaskGroup background;
  background.Add(acceptor.ReloadForever());
  background.Add(RefreshSealForever(service.store()));
  background.Add(ApplyRetentionForever(service.store(), service.settings(), service.schedule()));
  if (home) {
    background.Add(service.reconciler().RunForever(service.schedule()));
  }
  if (!destinations.list().empty()) {
    background.Add(service.relay().RunForever(destinations.list()));
  }
  if (config.check_every > Duration(0)) {
    background.Add(service.checker().CheckStockForever(service.schedule(), config.check_every));
  }
  const auto is_file = [](const DestinationConfig& destination) {
    return !fetch::LooksLikeUrl(destination.remote.address);
  };
  if (home && config.store != "embedded" &&
      std::any_of(config.destinations.begin(), config.destinations.end(), is_file)) {
    log::Warning(
        "if several instances share these tables, the event file of each has only some of the "
        "events: read all of these files, and pass them all to `recover --from`");
  }
  if (home && service.store().seal().expiry_paused) {
    log::Warning(
        "earlier reservations do not expire, because this store was restored or promoted: run "
        "`holdfast-orders resume-expiry` once the paid ones are confirmed, and review "
        "`holdfast-orders list restored`");
  }
  ready((config.tls.certificate.empty() ? "http://" : "https://") + server.address());
  host.loop().EndTurn();
  server.Run(acceptor);
  host.Drain();
  return {};
}

}  // namespace holdfast::orders
