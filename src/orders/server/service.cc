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
#include "orders/core/books.h"
#include "orders/core/reconciler.h"
#include "orders/server/holdfast_peers.h"
#include "orders/server/sinks.h"

namespace holdfast::orders {
namespace {

constexpr Duration kReloadEvery = Seconds(10);
constexpr Duration kLastWords = Seconds(2);

std::string NameOfProcess() {
  std::array<char, 65> host{};
  gethostname(host.data(), host.size() - 1);
  return fmt::format("{}/{}", host.data(), getpid());
}

// Who gets in. Open requests are bounded by the connections.
class Door final : public http::RequestHandler {
 public:
  Door(OpenShop& open, const Config& config, auth::Authenticator authenticator)
      : open_(open),
        tls_(config.tls),
        authenticator_(std::move(authenticator)),
        only_this_machine_(authenticator_.IsOpen() && net::IsLoopback(config.listen)) {}

  void OnRequest(std::shared_ptr<http::Exchange> exchange) override {
    const http::HttpRequest& request = exchange->request();
    if (only_this_machine_ && !net::IsLoopbackHost(request.Field("host"))) {
      return exchange->Respond(
          ProblemOf(InvalidArgument("host", "localhost or an address of loopback",
                                    "this listener is only for processes of its own machine"),
                    421));
    }
    if (request.path() == http::kHealthPath) {
      return exchange->Respond(http::HealthResponse());
    }
    if (request.path() == http::kReadinessPath) {
      const Status ready = open_.loop().server().CheckReady();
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
    open_.shop().tasks.Add(Attend(open_.shop(), std::move(exchange), *caller));
  }
  void OnTurnEnd() override { open_.loop().EndTurn(); }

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
    open_.loop().server().UseTls(std::move(*context));
    return {};
  }

  void Reload() {
    for (const Status& read : {authenticator_.Reload(), UseCertificate()}) {
      if (!read.ok()) {
        log::Warning("the old content of a file stays in force why={}",
                     Quoted(read.error().message));
      }
    }
  }

  Task<> KeepReloading() {
    for (;;) {
      co_await open_.loop().Pause(kReloadEvery);
      Reload();
    }
  }

 private:
  static Task<> Attend(Shop& shop, std::shared_ptr<http::Exchange> exchange,
                       std::shared_ptr<const auth::Caller> caller) {
    http::HttpResponse answer = co_await Respond(shop, exchange->request(), *caller);
    exchange->Respond(std::move(answer));
    co_return Done();
  }

  OpenShop& open_;
  const tls::TlsFiles tls_;
  auth::Authenticator authenticator_;
  const bool only_this_machine_;
};

// All that can be refused before a store is touched.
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

log::Level LevelNamed(const std::string& name) {
  return name == "debug"     ? log::Level::kDebug
         : name == "info"    ? log::Level::kInfo
         : name == "warning" ? log::Level::kWarning
                             : log::Level::kError;
}

}  // namespace

Result<std::unique_ptr<OpenShop>> OpenShop::Open(Config config, To purpose) {
  auto open = std::make_unique<OpenShop>();
  config.shop.name = NameOfProcess();
  if (const Status prepared = open->Prepare(config, purpose); !prepared.ok()) {
    return prepared.error();
  }
  Store* store = &open->backend_->store();
  if (purpose == To::kServe && config.faults.has_value()) {
    log::Warning("--faults makes the store seem to fail");
    store = &open->faulty_.emplace(*store, open->loop_, *config.faults);
  }
  if (purpose == To::kServe && config.shop.role == Role::kHome &&
      !config.holdfast.address.empty()) {
    auto peers = JoinPeers(open->loop_, config);
    if (!peers.ok()) {
      return peers.error();
    }
    open->peers_ = std::move(*peers);
  }
  open->shop_.emplace(config.shop, *store, open->loop_, open->peers_.get());
  return open;
}

Status OpenShop::Prepare(Config& config, To purpose) {
  auto backend = OpenBackend(loop_, config, purpose == To::kServe);
  if (!backend.ok()) {
    return backend.error();
  }
  backend_ = std::move(*backend);
  tables_.emplace(backend_->wire(), loop_, config.tables);
  if (purpose == To::kServe && config.store == "embedded") {
    if (const auto made = loop_.Run(tables_->Create()); !made.ok()) {
      return made.error();
    }
  }
  if (purpose != To::kLook) {
    return loop_.Run(tables_->Claim(config.shop.role));
  }
  const Result<Tables::Condition> found = loop_.Run(tables_->Inspect());
  config.shop.role = found.ok() ? found->role.value_or(config.shop.role) : config.shop.role;
  return found.ok() ? Status() : found.error();
}

void OpenShop::Settle() {
  const BootTime end = loop_.Ticks() + kLastWords;
  while (shop_->tasks.running() > 0 && loop_.Ticks() < end) {
    loop_.Run(loop_.Pause(Millis(1)));
  }
}

Status Serve(const Config& config, const std::function<void(const std::string&)>& ready) {
  log::SetLevel(LevelNamed(config.log));
  Result<auth::Authenticator> authenticator = CheckAccess(config);
  const auto opened =
      authenticator.ok() ? OpenShop::Open(config, OpenShop::To::kServe) : authenticator.error();
  if (!opened.ok()) {
    return opened.error();
  }
  OpenShop& open = **opened;
  const bool home = config.shop.role == Role::kHome;
  const auto sink = home && !config.events.address.empty() ? OpenSink(open.loop(), config.events)
                                                           : std::unique_ptr<Sink>();
  if (!sink.ok()) {
    return sink.error();
  }
  http::HttpServer& server = open.loop().server();
  Door door(open, config, std::move(*authenticator));
  for (const Status& done : {door.UseCertificate(), server.Listen(config.listen)}) {
    if (!done.ok()) {
      return done;
    }
  }
  server.StopOnSignals();
  server.OnHangUp([&door] { door.Reload(); });
  TaskGroup duties;
  duties.Add(door.KeepReloading());
  if (home) {
    duties.Add(KeepReconciling(open.shop()));
  }
  if (*sink != nullptr) {
    duties.Add(KeepRelaying(open.shop(), **sink));
  }
  if (config.check_every > Duration(0)) {
    duties.Add(KeepCheckingStock(open.shop(), config.check_every));
  }
  ready((config.tls.certificate.empty() ? "http://" : "https://") + server.address());
  open.loop().EndTurn();
  server.Run(door);
  open.Settle();
  return {};
}

}  // namespace holdfast::orders
