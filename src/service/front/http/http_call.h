// HttpCall: one connection of the HTTP front as the loop sees it. It routes one request at a time,
// asks the engine, and gives the answer to the connection, which is its derived class. Knows no
// sockets.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "service/front/call.h"
#include "service/front/http/http_message.h"
#include "service/front/http/http_routes.h"
#include "service/front/loop.h"

namespace holdfast::http {

struct HttpCallOptions {
  observe::FrontLoads other_loads;  // of the other fronts, for the metrics
  std::size_t max_watches = 500;
  // Only requests that name this machine as their host: the listener is on loopback and asks nobody
  // who he is, so a web page whose name leads to 127.0.0.1 must not get in.
  bool check_host = false;
  std::function<std::string()> more_metrics;  // may be empty
  // Of an agent: asked first, and gives nothing for a path that is not its own. May be empty.
  std::function<std::optional<HttpResponse>(const HttpRequest&)> other_routes;
};

class HttpCall : public front::Call {
 public:
  ~HttpCall() override;

  void OnReply(std::uint32_t cookie, engine::Reply& reply) final;
  void OnStop() final;
  void OnWake() final;
  // At an agent, before the first request.
  void ComesFrom(const front::AcceptedConnection& arrival) { arrival_ = arrival; }

 protected:
  HttpCall(front::Loop& loop, const HttpCallOptions& options);
  // One whole request is there. Its answer goes to Send or SendPiece, perhaps before this returns.
  // Only when the answer to the one before was sent, and no more after a SendPiece.
  void Answer(const HttpRequest& request);
  // Nobody reads an answer any more: what waits in the engine is detached.
  void Gone();
  // The piece was sent.
  void OnPieceSent();
  // Says nothing on a stream that has been quiet for long.
  void SendComment();
  // The answer may take long, so a client that leaves is looked after.
  bool MayTakeLong() const { return may_wait_ || feed_ != nullptr; }

  // At an agent: to close it may release what its client has.
  bool is_bound() const { return is_bound_; }
  // Whether any request on this connection has proved an identity or was a health check, which
  // needs none. The authentication timeout does not apply after that.
  bool is_accepted() const { return is_accepted_; }

  // What the connection's handshake proved; valid as long as the connection.
  virtual const api::Credentials& Certificate() const = 0;
  // Sends a whole response.
  virtual void Send(HttpResponse&& response) = 0;
  // Sends a piece of a stream of events; one at a time. `last`: the connection ends behind it.
  virtual void SendPiece(std::string&& text, bool last) = 0;
  // Stops an idle connection.
  virtual void OnStopping() = 0;

 private:
  Status Welcome(const HttpRequest& request);
  Status NameSender(const HttpRequest& request);
  void Begin(const HttpRequest& request);
  void BeginFeed(const HttpRequest& request, const std::string& json);
  void Ask(Result<api::EngineRequest>&& request);
  void Pump();
  void Reply(HttpResponse&& response);
  void Fail(const Error& error, int status = 0);
  void EndFeed(const Error& error);
  void Leave();

  const HttpCallOptions& options_;
  front::AcceptedConnection arrival_;
  bool is_bound_ = false;
  bool is_accepted_ = false;
  const HttpRoute* route_ = nullptr;           // of the request that is being answered
  std::shared_ptr<const api::Caller> caller_;  // null: no request is admitted
  std::unique_ptr<HttpVerb> verb_;
  std::unique_ptr<HttpFeed> feed_;
  std::uint64_t tag_ = 0;      // of the request in the engine, if there is one
  bool may_wait_ = false;      // the request in the engine may wait for a lock
  bool stream_begun_ = false;  // the head of the event stream was sent
  bool sending_ = false;       // a piece
  std::string last_words_;     // of an event stream, behind the piece that is being sent
};

}  // namespace holdfast::http
