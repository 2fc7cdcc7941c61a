// HttpCall: one exchange of the HTTP front as the loop sees it. It routes one request at a time,
// asks the engine, and gives the response to the shared HTTP server.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "common/http/async_handler.h"
#include "common/http/http_server.h"
#include "common/http/problem.h"
#include "common/http/request_origin.h"
#include "service/front/call.h"
#include "service/front/client_context.h"
#include "service/front/http/http_routes.h"
#include "service/front/http/limit_request.h"
#include "service/front/loop.h"
#include "service/front/pending_result.h"
#include "service/kubernetes/operation.h"

namespace holdfast::http {

// The main listener serves gRPC and both versions of HTTP. The other serves only HTTP/1.
inline constexpr ListenerId kMainListener = 0;
inline constexpr ListenerId kHttp1Listener = 1;

// What differs between the addresses on which a front serves.
struct ListenerRules {
  // If this is null, the loop's authenticator applies.
  const api::Authenticator* authenticator = nullptr;
  // Whether only loopback reaches the listener. If it asks for no credentials, it then accepts only
  // requests that name this machine as their host.
  bool is_loopback = false;
  std::size_t max_watches = 500;
};

struct HttpCallOptions {
  observe::FrontLoads loads;  // Of all fronts, for the metrics. HttpFront sets it.
  std::array<ListenerRules, 2> listeners;
  std::function<std::string()> more_metrics;  // may be empty
  bool serves_console = false;                // The pages and the login below /ui.
  // An agent's own handlers by their paths. They take precedence, and have no authentication.
  std::map<std::string, AsyncHandler, std::less<>> other_routes;
  // An agent's further conditions for /healthz and /readyz. Each may be empty.
  std::function<Status()> check_health;
  std::function<Status()> check_ready;
};

// The number of open event streams on each listener of a front.
using WatchCounts = std::array<std::atomic<std::size_t>, 2>;

// Finds the caller of a request, of which it needs only the head.
Result<std::shared_ptr<const api::Caller>> AuthenticateRequest(const front::Loop& loop,
                                                               const HttpCallOptions& options,
                                                               const ClientInfo& client,
                                                               const HttpRequest& request);

// It owns itself, and is deleted at the end of the turn in which its exchange closes.
class HttpCall final : public front::Call, public ExchangeObserver {
 public:
  // Becomes the observer of the exchange. `options` and `watches` must outlive the call.
  HttpCall(front::Loop& loop, const HttpCallOptions& options, WatchCounts& watches,
           std::shared_ptr<Exchange> exchange);
  ~HttpCall() override;

  // Handles the exchange's current request. The response may be sent before this returns.
  void Answer(const HttpRequest& request);

  void OnReply(std::uint32_t cookie, engine::Reply& reply) override;
  void OnStop() override;
  void OnDrain(const Error& why) override { Interrupt(why); }
  void OnRevocation() override;
  void OnWake() override;

  void OnClosed() override { closed_step_.OnCompletion(false); }
  bool IsLongPoll() const override { return may_wait_ || feed_ != nullptr; }
  void OnPieceSent() override;
  void OnStreamIdle() override;
  void OnResponseSent() override { loop().ReleaseResponse(*this); }

 private:
  void OnDisconnected(bool ok);
  // Nobody reads an answer any more: what waits in the engine is detached.
  void Gone();
  // Ends a stream, or a request that waits for a lock.
  void Interrupt(const Error& error);
  // Returns the function with which any thread can cause OnWake.
  const std::function<void()>& Waker();
  // Sends the response of a handler in `other_routes`, or waits until it has one.
  void ReplyOrWait();
  HttpResponse Readiness() const;
  std::optional<SiteRefusal> RefuseSite(const HttpRequest& request) const;
  const api::Authenticator& authenticator() const;
  void AnswerConsole(const HttpRequest& request);
  Result<std::shared_ptr<const api::Caller>> Authenticate(const HttpRequest& request) const;
  // `verb` names the request in the audit log.
  Status Welcome(const HttpRequest& request, const char* verb);
  Status NameSender(const HttpRequest& request);
  void Begin(const HttpRequest& request);
  // `make` is called only if the listener has room for another stream.
  void BeginFeed(const HttpRequest& request, const std::string& json,
                 const std::function<std::unique_ptr<HttpFeed>()>& make);
  void BeginKubernetes(const HttpRequest& request);
  void ContinueKubernetes(engine::Reply& reply);
  void BeginLimit(const HttpRequest& request);
  void Ask(Result<api::EngineRequest>&& request);
  void Pump();
  void Reply(HttpResponse&& response);
  void Fail(const Error& error, int status = 0);
  void EndFeed(const Error& error);
  void Leave();

  const HttpCallOptions& options_;
  const std::shared_ptr<Exchange> exchange_;
  const ListenerRules& rules_;
  std::atomic<std::size_t>& listener_watches_;
  // The loop keeps the call until this step has completed.
  Step<HttpCall> closed_step_{*this, &HttpCall::OnDisconnected};
  const front::ClientContext& client_;
  const HttpRoute* route_ = nullptr;           // of the request that is being answered
  std::shared_ptr<const api::Caller> caller_;  // null: no request is admitted
  std::unique_ptr<HttpVerb> verb_;
  std::unique_ptr<HttpFeed> feed_;
  std::optional<LimitRequest> limit_;  // The request to /v1/allow or /v1/check that is open.
  std::unique_ptr<kubernetes::Operation> kubernetes_;  // The request to that API that is open.
  std::optional<front::PendingResult<HttpResponse>> other_response_;
  std::function<void()> waker_;
  std::uint64_t tag_ = 0;      // of the request in the engine, if there is one
  bool may_wait_ = false;      // the request in the engine may wait for a lock
  bool stream_begun_ = false;  // the head of the event stream was sent
  bool sending_ = false;       // a piece
  std::optional<std::string>
      last_words_;  // of an event stream, behind the piece that is being sent
};

}  // namespace holdfast::http
