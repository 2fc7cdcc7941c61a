// Every path of the HTTP front. Verbs are those of service/api/table.h, with the JSON mapping of
// proto3 in front of them: no rule of the API is written here.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"
#include "service/api/convert.h"
#include "service/engine/front.h"
#include "service/front/loop.h"

namespace holdfast::http {

// One request, from its JSON to the JSON of its answer.
class HttpVerb {
 public:
  virtual ~HttpVerb() = default;
  // kInvalidArgument names the field, also for JSON that is not one of the message.
  virtual Result<api::EngineRequest> Read(const std::string& json,
                                          const std::string& principal) = 0;
  // Whether its answer may take as long as its caller is willing to wait. After Read.
  virtual bool MayWait() const = 0;
  // Runs after the request has been permitted, and may adapt it to the caller.
  virtual void Prepare(front::Loop& /*loop*/, const api::Caller& /*caller*/,
                       api::EngineRequest& /*request*/) {}
  // The body of the answer.
  virtual Result<std::string> Write(front::Loop& loop, const api::Caller& caller,
                                    engine::Reply& reply) = 0;
};

// A stream of server-sent events: a state machine that is asked for what it wants. Ends its
// subscription with itself.
class HttpFeed {
 public:
  virtual ~HttpFeed() = default;
  // Reads the query. What it returns goes to the engine if the caller may use its namespace.
  virtual Result<api::EngineRequest> Read(const std::string& json, const std::string& last_event_id,
                                          const std::string& principal) = 0;
  // The answer to what Read or Ask gave.
  virtual Status OnReply(engine::Reply& reply) = 0;
  // The subscription has something.
  virtual void OnWake() = 0;
  // Moves out a question to the engine, if there is one.
  virtual std::optional<api::EngineRequest> Ask() = 0;
  // Moves out events that can be sent now; empty: none.
  virtual std::string Take() = 0;
  // Why the stream ends behind what was taken, if it does.
  virtual Status GoesOn() const = 0;

  // A feed overrides the following methods if its stream does not consist of server-sent events.
  // Whether the head of the response is to be sent although there is no event yet.
  virtual bool BeginsWithoutEvent() const { return false; }
  virtual const char* ContentType() const { return "text/event-stream"; }
  // What a quiet stream sends, so that proxies keep it open. It may be empty.
  virtual std::string Heartbeat() const { return ":\n\n"; }
  // What the stream ends with. It may be empty.
  virtual std::string LastEvent(const Error& error) const;
  // A download knows its size by its first piece, so that its client notices if it breaks off.
  virtual std::optional<std::uint64_t> ContentLength() const { return std::nullopt; }
};

struct HttpRoute {
  enum class Kind : std::uint8_t { kVerb, kFeed, kLimit, kMetrics, kHealth, kReady, kKubernetes };
  std::string path;
  bool get = false;
  bool post = false;
  Kind kind = Kind::kVerb;
  const char* verb = "";  // its name for the audit log
  api::Access access = api::Access::kUser;
  std::function<std::unique_ptr<HttpVerb>()> make;
  // `wake` leads to OnWake of the feed.
  std::function<std::unique_ptr<HttpFeed>(front::Call&, std::function<void()> wake)> make_feed;
};

const std::vector<HttpRoute>& HttpRoutes();
// Null if there is no such path.
const HttpRoute* FindHttpRoute(std::string_view path);

std::unique_ptr<HttpFeed> MakeWatchFeed(front::Call& call, std::function<void()> wake);
std::unique_ptr<HttpFeed> MakeObserveFeed(front::Call& call, std::function<void()> wake);
std::unique_ptr<HttpFeed> MakeBackupFeed(front::Call& call, std::function<void()> wake);

}  // namespace holdfast::http
