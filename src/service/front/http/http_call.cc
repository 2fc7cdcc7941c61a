#include "service/front/http/http_call.h"

#include <utility>
#include <variant>

#include "common/base/errors.h"
#include "common/http/monitoring.h"
#include "common/net/connection_limiter.h"
#include "holdfast/v1/admin.pb.h"
#include "service/console/files.h"
#include "service/console/login.h"
#include "service/front/abandoned_wait.h"
#include "service/front/http/kubernetes_feed.h"
#include "service/front/http/limit_command.h"
#include "service/front/http/limit_response.h"
#include "service/kubernetes/status.h"
#include "service/observe/metrics.h"
#include "service/quota/coordinator_thread.h"

namespace holdfast::http {
namespace {

const Error kStopping{ErrorCode::kUnavailable,
                      "the server is stopping; retry with the same request id", "", ""};

// Stands for all paths of the Kubernetes API, which has its own routing and its own form of errors.
const HttpRoute kKubernetesRoute{.path = "/apis",
                                 .kind = HttpRoute::Kind::kKubernetes,
                                 .verb = "Kubernetes",
                                 .make = {},
                                 .make_feed = {}};

// The status of the service as a verb whose answer is not JSON.
class MetricsVerb final : public HttpVerb {
 public:
  explicit MetricsVerb(const HttpCallOptions& options) : options_(options) {}

  Result<api::EngineRequest> Read(const std::string& /*json*/,
                                  const std::string& principal) override {
    return api::kGetStatus.read(request_, principal);
  }
  bool MayWait() const override { return false; }
  Result<std::string> Write(front::Loop& loop, const api::Caller& caller,
                            engine::Reply& reply) override {
    v1::GetStatusResponse response;
    const Status status = api::kGetStatus.write(request_, reply, response);
    if (!status.ok()) {
      return status.error();
    }
    api::Complete(loop.surroundings(), caller, request_, response);
    const std::vector<observe::FrontLoad> loads = options_.loads();
    const auto may_see_pool = [&caller](const std::string& name_space, const std::string& pool) {
      return api::MayUse(caller, name_space) &&
             api::CheckResource(caller, pool, /*changes=*/false).ok();
    };
    return observe::MetricsText({.status = response,
                                 .stats = loop.runner().Stats(),
                                 .watchers = loop.runner().watches().watchers(),
                                 .fronts = loads,
                                 .telemetry = *loop.telemetry(),
                                 .may_see_pool = may_see_pool}) +
           loop.surroundings().quota.Metrics(loop.clock().Now()) +
           net::ConnectionLimiter::Metrics("holdfast_") +
           (options_.more_metrics ? options_.more_metrics() : std::string());
  }

 private:
  const HttpCallOptions& options_;
  v1::GetStatusRequest request_;
};

HttpResponse WithRouting(HttpResponse response, const front::Routing& routing) {
  for (const auto& [name, value] : routing) {
    response.AddField(name, value);
  }
  return response;
}

HttpResponse WrongMethod(const HttpRoute& route) {
  std::string allowed = route.get ? "GET" : "";
  allowed += route.get && route.post ? ", POST" : (route.post ? "POST" : "");
  return WrongMethodResponse(route.path, allowed);
}

const api::Authenticator& AuthenticatorOf(const ListenerRules& rules, const front::Loop& loop) {
  return rules.authenticator != nullptr ? *rules.authenticator : loop.authenticator();
}

}  // namespace

Result<std::shared_ptr<const api::Caller>> AuthenticateRequest(const front::Loop& loop,
                                                               const HttpCallOptions& options,
                                                               const ClientInfo& client,
                                                               const HttpRequest& request) {
  api::Credentials credentials = front::ContextOf(client).certificate;
  credentials.authorization = request.Field("authorization");
  const std::string from_login = options.serves_console && credentials.authorization.empty()
                                     ? console::AuthorizationOfLogin(request)
                                     : std::string();
  if (!from_login.empty()) {
    credentials.authorization = from_login;
  }
  credentials.is_own_account = IsFromOwnAccount(client, request);
  return AuthenticatorOf(options.listeners.at(client.listener), loop).Authenticate(credentials);
}

HttpCall::HttpCall(front::Loop& loop, const HttpCallOptions& options, WatchCounts& watches,
                   std::shared_ptr<Exchange> exchange)
    : front::Call(loop),
      options_(options),
      exchange_(std::move(exchange)),
      rules_(options.listeners.at(exchange_->client().listener)),
      listener_watches_(watches.at(exchange_->client().listener)),
      client_(front::ContextOf(exchange_->client())) {
  loop.AddWaiting(*this);
  Expect(closed_step_);
  exchange_->SetObserver(*this);
}

HttpCall::~HttpCall() {
  Leave();
}

void HttpCall::Answer(const HttpRequest& request) {
  route_ = kubernetes::IsKubernetesPath(request.path()) ? &kKubernetesRoute
                                                        : FindHttpRoute(request.path());
  if (const std::optional<SiteRefusal> refusal = RefuseSite(request)) {
    return Fail(refusal->error, refusal->status);
  }
  if (const auto other = options_.other_routes.find(request.path());
      other != options_.other_routes.end()) {
    other->second(request, other_response_.emplace().Setter());
    return ReplyOrWait();
  }
  if (options_.serves_console && console::IsConsolePath(request.path())) {
    return AnswerConsole(request);
  }
  if (route_ == &kKubernetesRoute) {
    return BeginKubernetes(request);
  }
  if (route_ == nullptr) {
    return Fail({ErrorCode::kNotFound, "there is no route with this path", "path",
                 "docs/reference/http.md"});
  }
  if (!(request.method == "GET" && route_->get) && !(request.method == "POST" && route_->post)) {
    return Reply(WrongMethod(*route_));
  }
  if (route_->kind == HttpRoute::Kind::kHealth) {
    exchange_->MarkHealthCheck();
    return Reply(HealthResponse(options_.check_health ? options_.check_health() : Status()));
  }
  if (route_->kind == HttpRoute::Kind::kReady) {
    exchange_->MarkHealthCheck();
    return Reply(Readiness());
  }
  const Status welcome = Welcome(request, route_->verb);
  if (!welcome.ok()) {
    return Fail(welcome.error());
  }
  route_->kind == HttpRoute::Kind::kLimit ? BeginLimit(request) : Begin(request);
}

// A browser adds a client certificate by itself, but no page can guess a token.
std::optional<SiteRefusal> HttpCall::RefuseSite(const HttpRequest& request) const {
  const bool is_open = authenticator().IsOpen() || loop().agent_hooks() != nullptr;
  const bool uses_certificate =
      authenticator().accepts_certificates() && request.Field("authorization").empty();
  if (client_.arrival.on_socket || !(is_open || uses_certificate)) {
    return std::nullopt;
  }
  using enum SiteRules::Route;
  return RefuseOtherSite(request, {.route = IsCheckPath(request.path())              ? kForProxies
                                            : console::IsConsolePath(request.path()) ? kPage
                                                                                     : kApi,
                                   .is_loopback = is_open && rules_.is_loopback,
                                   .port = exchange_->client().server_port});
}

// The console's files are the same for everybody, so only the login needs an identity.
void HttpCall::AnswerConsole(const HttpRequest& request) {
  const bool logs_in = request.path() == console::kLoginPath;
  if (!logs_in && request.path() != console::kLogoutPath) {
    return Reply(console::ServeFile(request));
  }
  if (request.method != "POST") {
    return Reply(WrongMethodResponse(request.path(), "POST"));
  }
  if (!IsJson(request.Field("content-type"))) {
    return Reply(NotJsonResponse());
  }
  if (!logs_in) {
    return Reply(console::LogOut(request));
  }
  const Status welcome = Welcome(request, "Login");
  welcome.ok() ? Reply(console::LogIn(request, exchange_->client().tls != nullptr))
               : Fail(welcome.error());
}

const std::function<void()>& HttpCall::Waker() {
  if (!waker_) {
    waker_ = loop().AddWakeable(*this);
  }
  return waker_;
}

void HttpCall::ReplyOrWait() {
  if (auto response = other_response_->TakeOrWait([this] { return Waker(); })) {
    Reply(std::move(*response));
  }
}

HttpResponse HttpCall::Readiness() const {
  if (loop().stopping()) {
    return ProblemResponse(kStopping);
  }
  if (!loop().runner().Stats().accepting_writes) {
    // This route has no authentication, so the details are left to the status.
    return ReadinessResponse(UnavailableError(
        loop().runner().Replicated()
            ? "this node cannot serve requests; run `holdfast status` for the reason"
            : "the log cannot be written"));
  }
  return ReadinessResponse(options_.check_ready ? options_.check_ready() : Status());
}

Result<std::shared_ptr<const api::Caller>> HttpCall::Authenticate(
    const HttpRequest& request) const {
  if (request.is_body_refused) {
    const auto caller = AuthenticateRequest(loop(), options_, exchange_->client(), request);
    return caller.ok() ? BodyRefusedError() : caller.error();
  }
  return AuthenticateRequest(loop(), options_, exchange_->client(), request);
}

const api::Authenticator& HttpCall::authenticator() const {
  return AuthenticatorOf(rules_, loop());
}

Status HttpCall::Welcome(const HttpRequest& request, const char* verb) {
  const Status admitted = loop().Admit();
  if (!admitted.ok()) {
    return admitted;
  }
  auto caller = Authenticate(request);
  if (!caller.ok()) {
    loop().Leave();
    loop().AuditDenial("", verb, "", caller.error());
    return caller.error();
  }
  caller_ = std::move(*caller);
  exchange_->MarkAuthenticated();
  return loop().agent_hooks() != nullptr ? NameSender(request) : Status();
}

// Clients of HTTP open and close connections as they please: only one that says so is bound to its
// own.
Status HttpCall::NameSender(const HttpRequest& request) {
  const std::string_view field = request.Field("holdfast-linger");
  const auto linger = front::ParseLinger(field.empty() ? "forever" : field);
  if (!linger.ok()) {
    return linger.error();
  }
  if (linger->has_value()) {
    // Closing a bound connection releases its locks, and its process may only be paused in the
    // middle of a request or a response.
    exchange_->DisableTimeouts();
  }
  ActFor(std::make_shared<const engine::Sender>(
      engine::Sender{caller_->authorization, client_.arrival.connection, client_.arrival.on_socket,
                     *linger, IsFromOwnAccount(exchange_->client(), request)}));
  return {};
}

void HttpCall::Begin(const HttpRequest& request) {
  std::string query_json;
  if (request.method == "POST") {
    // Also what keeps web pages of others out: a browser asks before it sends this type elsewhere.
    if (!IsJson(request.Field("content-type"))) {
      return Reply(NotJsonResponse());
    }
    if (request.target.find('?') != std::string::npos) {
      return Fail(InvalidArgument(
          "query", "none with POST",
          "a POST request takes its parameters in the body, not in the query string"));
    }
  } else {
    auto query = QueryToJson(request.target);
    if (!query.ok()) {
      return Fail(query.error());
    }
    if (!request.body.empty()) {
      return Fail(InvalidArgument(
          "body", "none with GET",
          "a GET request takes its parameters in the query string, not in the body"));
    }
    query_json = std::move(*query);
  }
  const std::string& json = request.method == "POST" ? request.body : query_json;
  if (route_->kind == HttpRoute::Kind::kFeed) {
    return BeginFeed(request, json, [this] { return route_->make_feed(*this, Waker()); });
  }
  verb_ = route_->kind == HttpRoute::Kind::kMetrics ? std::make_unique<MetricsVerb>(options_)
                                                    : route_->make();
  auto read = verb_->Read(json, caller_->principal);
  may_wait_ = read.ok() && verb_->MayWait();
  Ask(std::move(read));
}

void HttpCall::BeginFeed(const HttpRequest& request, const std::string& json,
                         const std::function<std::unique_ptr<HttpFeed>()>& make) {
  if (listener_watches_ >= rules_.max_watches) {
    return Fail({ErrorCode::kOverloaded,
                 "too many watches, the limit is " + std::to_string(rules_.max_watches), "", ""});
  }
  ++loop().watches();
  ++listener_watches_;
  feed_ = make();
  Ask(feed_->Read(json, std::string(request.Field("last-event-id")), caller_->principal));
}

void HttpCall::BeginLimit(const HttpRequest& request) {
  auto parsed = ParseLimitRequest(request);
  if (auto* rejection = std::get_if<HttpResponse>(&parsed)) {
    return Reply(std::move(*rejection));
  }
  limit_ = std::move(std::get<LimitRequest>(parsed));
  if (limit_->name_space.empty()) {
    limit_->name_space = "default";
  }
  Ask(MakeTakeCommand(*limit_, caller_->principal));
}

void HttpCall::BeginKubernetes(const HttpRequest& request) {
  if (loop().agent_hooks() != nullptr) {
    return Reply(kubernetes::Failure(
        400, "an agent does not serve the Kubernetes API: send the request to a Holdfast server"));
  }
  if (const Status welcome = Welcome(request, route_->verb); !welcome.ok()) {
    return Fail(welcome.error());
  }
  auto read = kubernetes::ReadRequest(request);
  if (auto* response = std::get_if<HttpResponse>(&read)) {
    return Reply(std::move(*response));
  }
  auto& api = std::get<kubernetes::ApiRequest>(read);
  if (api.verb == kubernetes::ApiRequest::Verb::kWatch) {
    return BeginFeed(request, {}, [&] {
      return MakeKubernetesFeed(std::move(api), loop().clock(),
                                [this](Duration delay) { loop().RunAfter(delay, Waker()); });
    });
  }
  kubernetes_ = std::make_unique<kubernetes::Operation>(std::move(api), caller_->principal);
  Ask(kubernetes_->Begin());
}

void HttpCall::ContinueKubernetes(engine::Reply& reply) {
  kubernetes::Operation::Step step = kubernetes_->OnReply(reply, loop().clock().Wall());
  if (auto* response = std::get_if<HttpResponse>(&step)) {
    Reply(WithRouting(std::move(*response), loop().RoutingOf(reply, route_->verb)));
  } else {
    Ask(std::move(std::get<engine::Request>(step)));
  }
}

void HttpCall::Ask(Result<api::EngineRequest>&& request) {
  if (!request.ok()) {
    return Fail(request.error());
  }
  const Status permitted = loop().Permit(*caller_, route_->access, route_->verb, *request);
  if (!permitted.ok()) {
    return Fail(permitted.error());
  }
  if (IsLongPoll()) {
    if (const Status room = loop().AdmitLongCall(exchange_->AdmitLongRequest()); !room.ok()) {
      return Fail(room.error());
    }
  }
  if (verb_ != nullptr) {
    verb_->Prepare(loop(), *caller_, *request);
  }
  tag_ = loop().ProposeWithinBudget(*this, 0, *caller_, std::move(*request));
}

void HttpCall::OnReply(std::uint32_t /*cookie*/, engine::Reply& reply) {
  tag_ = 0;
  may_wait_ = false;
  if (feed_ != nullptr) {
    const Status status = feed_->OnReply(reply);
    return status.ok() ? Pump() : EndFeed(status.error());
  }
  if (kubernetes_ != nullptr) {
    return ContinueKubernetes(reply);
  }
  if (limit_.has_value()) {
    const front::Routing advice = std::holds_alternative<Error>(reply.answer)
                                      ? loop().RoutingOf(reply, route_->verb)
                                      : front::Routing();
    return Reply(WithRouting(MakeLimitResponse(*limit_, ReadTakeReply(*limit_, reply)), advice));
  }
  const front::Routing routing = loop().RoutingOf(reply, route_->verb);
  auto body = verb_->Write(loop(), *caller_, reply);
  if (!body.ok()) {
    return Reply(WithRouting(ProblemResponse(body.error()), routing));
  }
  Reply(route_->kind == HttpRoute::Kind::kMetrics
            ? MetricsResponse(std::move(*body))
            : WithRouting(JsonResponse(std::move(*body)), routing));
}

void HttpCall::OnWake() {
  if (other_response_.has_value()) {
    ReplyOrWait();
  } else if (feed_ != nullptr) {
    feed_->OnWake();
    Pump();
  }
}

void HttpCall::OnStop() {
  Interrupt(kStopping);
}

void HttpCall::OnRevocation() {
  if (IsLongPoll()) {
    const auto caller = Authenticate(exchange_->request());
    if (!caller.ok() || !(*caller)->IsEquivalentTo(*caller_)) {
      Interrupt(front::TokenRevokedError());
    }
  }
}

void HttpCall::Interrupt(const Error& error) {
  if (feed_ != nullptr && feed_->ContentLength().has_value()) {
    exchange_->Drop();  // A download has no way to say why, and its client may not be reading.
  } else if (feed_ != nullptr) {
    EndFeed(error);
  } else if (may_wait_) {
    loop().Abandon(std::exchange(tag_, 0));
    Fail(loop().stopping() ? error : front::AbandonedWaitError(error));
  }
}

void HttpCall::Pump() {
  if (feed_ == nullptr || loop().closed()) {
    return;
  }
  // A stream that lists keeps its room only for a page that is being read or sent.
  const bool has_page = tag_ != 0 || sending_;
  std::string text = sending_ ? std::string() : feed_->Take();
  if (!has_page) {
    text.empty() ? loop().ReleaseResponse(*this) : loop().ChargeResponse(*this, text.size());
  }
  // The next query waits for the piece, so that a slow client has only one page in memory.
  if (auto question = text.empty() && !sending_ ? feed_->Ask() : std::nullopt) {
    tag_ = loop().ProposeWithinBudget(*this, 0, *caller_, std::move(*question));
  }
  if (sending_) {
    return;
  }
  if (!text.empty() || (!stream_begun_ && feed_->BeginsWithoutEvent())) {
    sending_ = true;
    if (std::exchange(stream_begun_, true)) {
      exchange_->SendPiece(std::move(text), false);
    } else {
      HttpResponse head{.fields = "X-Accel-Buffering: no\r\n",
                        .body = std::move(text),
                        .content_type = feed_->ContentType()};
      if (const auto length = feed_->ContentLength()) {
        head.AddField("Content-Length", std::to_string(*length));
      }
      exchange_->BeginStream(std::move(head));
    }
  }
  if (const Status goes_on = feed_ != nullptr ? feed_->GoesOn() : Status(); !goes_on.ok()) {
    EndFeed(goes_on.error());
  }
}

void HttpCall::OnPieceSent() {
  sending_ = false;
  if (tag_ == 0) {
    loop().ReleaseResponse(*this);
  }
  if (last_words_.has_value()) {
    exchange_->SendPiece(*std::exchange(last_words_, std::nullopt), true);
  } else {
    Pump();
  }
}

void HttpCall::OnStreamIdle() {
  if (feed_ != nullptr && stream_begun_ && !sending_ && !feed_->Heartbeat().empty()) {
    sending_ = true;
    exchange_->SendPiece(feed_->Heartbeat(), false);
  }
}

void HttpCall::Reply(HttpResponse&& response) {
  // A call can be woken for one feed in its life.
  response.close = response.close || feed_ != nullptr || loop().stopping();
  Leave();
  loop().ChargeResponse(*this, response.body.size());
  exchange_->Respond(std::move(response));
}

void HttpCall::Fail(const Error& error, int status) {
  Reply(route_ == &kKubernetesRoute ? kubernetes::ErrorResponse(error, status)
                                    : ProblemResponse(error, status));
}

void HttpCall::EndFeed(const Error& error) {
  if (!stream_begun_) {
    if (tag_ != 0) {
      loop().Abandon(std::exchange(tag_, 0));  // what it was for is gone
    }
    return Fail(error);
  }
  last_words_ = feed_->LastEvent(error);
  Gone();
  if (!sending_) {
    OnPieceSent();
  }
}

void HttpCall::OnDisconnected(bool /*ok*/) {
  Gone();
  // This may run inside another method of the call, so its deletion waits for the end of the turn.
  loop().FlushLater(*this);
}

void HttpCall::Gone() {
  if (tag_ != 0) {
    loop().Abandon(std::exchange(tag_, 0));
  }
  Leave();
}

void HttpCall::Leave() {
  may_wait_ = false;
  verb_.reset();
  limit_.reset();
  kubernetes_.reset();
  other_response_.reset();
  if (feed_ != nullptr) {
    feed_.reset();
    --loop().watches();
    --listener_watches_;
  }
  if (caller_ != nullptr) {
    caller_.reset();
    loop().Leave();
  }
}

}  // namespace holdfast::http
