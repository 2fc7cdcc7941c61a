#include "service/front/http/http_routes.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include <google/protobuf/arena.h>
#include <google/protobuf/message.h>

#include "service/api/table.h"
#include "service/front/http/limit_request.h"

namespace holdfast::http {
namespace {

class JsonVerb final : public HttpVerb {
 public:
  explicit JsonVerb(const api::AnyVerb& verb)
      : verb_(verb), arena_(block_.data(), block_.size()), request_(verb.request().New(&arena_)) {}

  Result<api::EngineRequest> Read(const std::string& json, const std::string& principal) override {
    const Status parsed = verb_.from_json(json, *request_);
    if (!parsed.ok()) {
      return parsed.error();
    }
    return verb_.read(*request_, principal);
  }

  bool MayWait() const override { return verb_.may_wait != nullptr && verb_.may_wait(*request_); }

  void Prepare(front::Loop& loop, const api::Caller& caller, api::EngineRequest& request) override {
    if (verb_.prepare != nullptr) {
      verb_.prepare(loop.surroundings(), caller, *request_, request);
    }
  }

  Result<std::string> Write(front::Loop& loop, const api::Caller& caller,
                            engine::Reply& reply) override {
    google::protobuf::Message* response = verb_.response().New(&arena_);
    const Status status = verb_.write(*request_, reply, *response);
    if (!status.ok()) {
      return status.error();
    }
    if (verb_.complete != nullptr) {
      verb_.complete(loop.surroundings(), caller, *request_, *response);
    }
    return verb_.to_json(*response);
  }

 private:
  const api::AnyVerb& verb_;
  // The request and the response of most calls fit into this block.
  alignas(std::max_align_t) std::array<char, 1536> block_;
  google::protobuf::Arena arena_;
  google::protobuf::Message* const request_;
};

HttpRoute RouteOf(const api::Row& row) {
  HttpRoute route;
  route.path = row.path;
  route.get = row.methods == api::Http::kGetOrPost;
  route.post = true;
  route.verb = row.verb.name;
  route.access = row.verb.access;
  route.make = [&row] { return std::make_unique<JsonVerb>(row.verb); };
  return route;
}

HttpRoute FeedRoute(const char* path, const char* verb,
                    std::unique_ptr<HttpFeed> (*make)(front::Call&, std::function<void()>)) {
  HttpRoute route;
  route.path = path;
  route.get = true;
  route.kind = HttpRoute::Kind::kFeed;
  route.verb = verb;
  route.make_feed = make;
  return route;
}

// These routes are the verb Take with another syntax.
HttpRoute LimitRoute(std::string_view path) {
  HttpRoute route;
  route.path = path;
  route.get = IsCheckPath(path);
  route.post = !route.get;
  route.kind = HttpRoute::Kind::kLimit;
  route.verb = "Take";
  return route;
}

HttpRoute ServiceRoute(const char* path, HttpRoute::Kind kind) {
  HttpRoute route;
  route.path = path;
  route.get = true;
  route.kind = kind;
  route.verb = path;
  return route;
}

std::vector<HttpRoute> MakeRoutes() {
  std::vector<HttpRoute> routes;
  for (const api::Row& row : api::Table()) {
    routes.push_back(RouteOf(row));
  }
  routes.push_back(FeedRoute("/v1/locks/watch", "Watch", MakeWatchFeed));
  routes.push_back(FeedRoute("/v1/elections/observe", "Observe", MakeObserveFeed));
  routes.push_back(FeedRoute("/v1/backup", "Backup", MakeBackupFeed));
  routes.back().access = api::Access::kAdmin;
  for (const std::string_view path : kLimitPaths) {
    routes.push_back(LimitRoute(path));
  }
  routes.push_back(ServiceRoute("/metrics", HttpRoute::Kind::kMetrics));
  routes.push_back(ServiceRoute("/healthz", HttpRoute::Kind::kHealth));
  routes.push_back(ServiceRoute("/readyz", HttpRoute::Kind::kReady));
  return routes;
}

}  // namespace

const std::vector<HttpRoute>& HttpRoutes() {
  static const std::vector<HttpRoute> routes = MakeRoutes();
  return routes;
}

const HttpRoute* FindHttpRoute(std::string_view path) {
  const auto& routes = HttpRoutes();
  const auto found = std::find_if(routes.begin(), routes.end(),
                                  [&](const HttpRoute& route) { return route.path == path; });
  return found == routes.end() ? nullptr : &*found;
}

}  // namespace holdfast::http
