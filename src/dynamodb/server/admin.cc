// Implements the routes of the admin API.
#include "dynamodb/server/admin.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <ctime>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "common/base/text.h"
#include "common/base/time_text.h"
#include "common/base/value_text.h"
#include "common/http/monitoring.h"
#include "common/http/problem.h"
#include "common/http/request_origin.h"
#include "common/json/reader/reader.h"
#include "dynamodb/protocol/request_json.h"
#include "dynamodb/server/front.h"

namespace holdfast::dynamodb_server {
namespace {

using json::JsonWriter;

constexpr std::string_view kRoot = "/admin/";

struct AdminRequest {
  Front& front;
  std::shared_ptr<http::Exchange> exchange;
  json::JsonObject body;
  std::string_view rest;  // the part of the path after the route

  void Respond(int status, std::string_view type, std::string text) const {
    http::HttpResponse response;
    response.status = status;
    response.fields = fmt::format("Content-Type: {}\r\nCache-Control: no-store\r\n", type);
    response.body = std::move(text);
    exchange->Respond(std::move(response));
  }
  void Respond(JsonWriter&& json) const { Respond(200, "application/json", json.Take() + "\n"); }
  void RespondWithError(int status, std::string_view message) const {
    const char* reason = status == 401   ? "UNAUTHENTICATED"
                         : status == 403 ? "PERMISSION_DENIED"
                         : status == 404 ? "NOT_FOUND"
                         : status == 409 ? "FAILED_PRECONDITION"
                         : status == 500 ? "INTERNAL"
                                         : "INVALID_ARGUMENT";
    // Released clients of /admin/ read `error`, and expect the type application/json.
    http::Problem problem{status, reason, std::string(message)};
    const bool is_released = exchange->request().path().starts_with(kRoot);
    Respond(status, is_released ? "application/json" : http::kProblemContentType,
            http::ProblemJson(problem.Add("error", problem.detail)) + "\n");
  }
  // Returns null if the body has no string member with this name.
  const std::string* FindString(std::string_view name) const {
    const json::Json* value = body.Find(name);
    return value == nullptr ? nullptr : value->As<std::string>();
  }
};

void WriteCount(JsonWriter& json, std::string_view name, std::uint64_t count) {
  json.Name(name);
  json.Unsigned(count);
}

void WriteTime(JsonWriter& json, WallTime time) {
  json.Name("time");
  json.String(FormatRfc3339Seconds(time));
}

void GetStatus(const AdminRequest& admin) {
  JsonWriter json;
  json.BeginObject();
  json.Name("version");
  json.String(HOLDFAST_VERSION);
  WriteTime(json, admin.front.now());
  WriteCount(json, "faults", admin.front.faults().rules().size());
  WriteCount(json, "held", admin.front.held().size());
  json.Name("may_reset");
  json.Bool(admin.front.options().may_reset);
  json.EndObject();
  admin.Respond(std::move(json));
}

void GetMetrics(const AdminRequest& admin) {
  admin.exchange->Respond(http::MetricsResponse(admin.front.Metrics()));
}

void Reset(const AdminRequest& admin) {
  if (!admin.front.options().may_reset) {
    return admin.RespondWithError(403,
                                  "start the server with --memory or --allow-reset to allow this");
  }
  const Status cleared = admin.front.Reset();
  if (!cleared.ok()) {
    return admin.RespondWithError(500, cleared.error().message);
  }
  admin.Respond(200, "application/json", "{}\n");
}

void Backup(const AdminRequest& admin) {
  const std::string* folder = admin.FindString("folder");
  if (folder == nullptr || folder->empty()) {
    return admin.RespondWithError(
        400, R"(the body must name a folder: {"folder": "/path/of/a/new/folder"})");
  }
  admin.front.Backup(*folder, [admin, name = *folder](const Status& copied) {
    if (!copied.ok()) {
      return admin.RespondWithError(409, copied.error().message);
    }
    JsonWriter json;
    json.BeginObject();
    json.Name("folder");
    json.String(name);
    json.EndObject();
    admin.Respond(std::move(json));
  });
}

void GetFaults(const AdminRequest& admin) {
  JsonWriter json;
  json.BeginObject();
  json.Name("faults");
  json.BeginArray();
  for (const FaultRule& rule : admin.front.faults().rules()) {
    json.BeginObject();
    WriteCount(json, "id", rule.id);
    json.Name("rule");
    json.String(rule.text);
    WriteCount(json, "seen", rule.seen);
    WriteCount(json, "acted", rule.acted);
    json.EndObject();
  }
  json.EndArray();
  json.EndObject();
  admin.Respond(std::move(json));
}

void AddFault(const AdminRequest& admin) {
  const std::string* rule = admin.FindString("rule");
  if (rule == nullptr) {
    return admin.RespondWithError(
        400, R"(the body must give a rule: {"rule": "conflict op=PutItem nth=3"})");
  }
  const Result<std::uint64_t> id = admin.front.faults().Add(*rule);
  if (!id.ok()) {
    return admin.RespondWithError(400, id.error().message);
  }
  JsonWriter json;
  json.BeginObject();
  WriteCount(json, "id", *id);
  json.EndObject();
  admin.Respond(std::move(json));
}

void RemoveFaults(const AdminRequest& admin) {
  if (admin.rest.empty()) {
    admin.front.faults().Clear();
  } else if (!admin.front.faults().Remove(ParseCount(admin.rest.substr(1)).value_or(0))) {
    return admin.RespondWithError(404, "there is no fault with this id");
  }
  admin.Respond(200, "application/json", "{}\n");
}

void GetHeld(const AdminRequest& admin) {
  JsonWriter json;
  json.BeginObject();
  json.Name("held");
  json.BeginArray();
  for (const Front::Held& held : admin.front.held()) {
    json.BeginObject();
    WriteCount(json, "id", held.id);
    json.Name("table");
    json.String(held.table);
    json.Name("key");
    json.String(held.key);
    json.EndObject();
  }
  json.EndArray();
  json.EndObject();
  admin.Respond(std::move(json));
}

void ReleaseHeld(const AdminRequest& admin) {
  const json::Json* wanted = admin.body.Find("id");
  const auto* number = wanted == nullptr ? nullptr : wanted->As<json::JsonNumber>();
  if (wanted != nullptr && number == nullptr) {
    return admin.RespondWithError(
        400, R"(the body must give an id, such as {"id": 1}, or omit it for all)");
  }
  std::uint64_t released = 0;
  for (const Front::Held& held : admin.front.held()) {
    const bool selected = number == nullptr || number->text == std::to_string(held.id);
    released += selected && admin.front.Release(held.id) ? 1 : 0;
  }
  if (number != nullptr && released == 0) {
    return admin.RespondWithError(404, "there is no held transaction with this id");
  }
  JsonWriter json;
  json.BeginObject();
  WriteCount(json, "released", released);
  json.EndObject();
  admin.Respond(std::move(json));
}

void AdvanceClock(const AdminRequest& admin) {
  const std::string* text = admin.FindString("advance");
  const std::optional<Duration> by = text == nullptr ? std::nullopt : ParseDuration(*text);
  // As in DynamoDB, an item that expired more than five years ago is never deleted.
  constexpr Duration kAdvanceMax = std::chrono::hours(24 * 365 * 4);
  if (!by.has_value() || *by > kAdvanceMax) {
    return admin.RespondWithError(
        400, R"(the body must give a time of up to four years: {"advance": "11m"})");
  }
  constexpr WallTime kYear2200{Seconds(7'258'118'400)};  // A WallTime overflows in the year 2262.
  if (admin.front.now() + *by >= kYear2200) {
    return admin.RespondWithError(409, "the clock cannot be advanced beyond the year 2199");
  }
  admin.front.AdvanceClock(*by, [admin] {
    JsonWriter json;
    json.BeginObject();
    WriteTime(json, admin.front.now());
    json.EndObject();
    admin.Respond(std::move(json));
  });
}

int HttpStatusOf(items::FailureCode code) {
  return code == items::FailureCode::kValidation ? 400
         : code == items::FailureCode::kNotFound ? 404
         : code == items::FailureCode::kStorage  ? 500
                                                 : 409;
}

template <items::StreamFault::Kind kKind>
void InjectStreamFault(const AdminRequest& admin) {
  admin.front.InjectStreamFault(
      kKind, admin.body, [admin](const items::Outcome<std::string>& outcome) {
        if (const auto* failure = std::get_if<items::Failure>(&outcome)) {
          return admin.RespondWithError(HttpStatusOf(failure->code), failure->message);
        }
        admin.Respond(200, "application/json", std::get<std::string>(outcome) + "\n");
      });
}

struct Route {
  std::string_view method;
  std::string_view path;
  void (*run)(const AdminRequest& admin);
};
constexpr std::array<Route, 13> kRoutes = {{
    {"GET", "status", GetStatus},
    {"GET", "metrics", GetMetrics},
    {"POST", "reset", Reset},
    {"POST", "backup", Backup},
    {"GET", "faults", GetFaults},
    {"POST", "faults", AddFault},
    {"DELETE", "faults", RemoveFaults},
    {"GET", "held", GetHeld},
    {"POST", "held/release", ReleaseHeld},
    {"POST", "clock", AdvanceClock},
    {"POST", "streams/split", InjectStreamFault<items::StreamFault::Kind::kSplit>},
    {"POST", "streams/expire-iterators",
     InjectStreamFault<items::StreamFault::Kind::kExpireIterators>},
    {"POST", "streams/trim", InjectStreamFault<items::StreamFault::Kind::kTrim>},
}};

bool IsFromThisMachine(const http::Exchange& exchange) {
  const std::string& address = exchange.client().address;
  return address == "::1" || address.starts_with("127.");
}

// Returns whether the client may use the admin API, and sends an error response if not.
bool IsAllowed(const AdminRequest& admin) {
  const http::HttpRequest& request = admin.exchange->request();
  if (!request.Field("origin").empty()) {
    admin.RespondWithError(403, "web pages in a browser may not use the admin API");
    return false;
  }
  if (admin.front.signatures().has_keys()) {
    std::string_view secret = request.Field("authorization");
    if (Lower(CutAt(secret, ' ')) != "bearer" || !admin.front.signatures().IsSecret(Trim(secret))) {
      admin.RespondWithError(401, "send the secret of an access key: Authorization: Bearer SECRET");
      return false;
    }
  } else if (!http::IsFromOwnAccount(admin.exchange->client(), request) &&
             !(request.path() == http::kMetricsPath && IsFromThisMachine(*admin.exchange))) {
    admin.RespondWithError(403,
                           "without an access key, only root and the server's own account may use "
                           "the admin API, and not through a proxy: use sudo, or start the server "
                           "with --access-key");
    return false;
  }
  admin.exchange->MarkAuthenticated();
  return true;
}

bool ReadBody(AdminRequest& admin) {
  const http::HttpRequest& request = admin.exchange->request();
  if (request.body.empty()) {
    return true;
  }
  std::string_view type = request.Field("content-type");
  if (Lower(Trim(CutAt(type, ';'))) != "application/json") {
    admin.RespondWithError(415, "the body must be JSON, with Content-Type: application/json");
    return false;
  }
  Result<json::Json> json = dynamodb::ParseRequest(request.body);
  auto* object = json.ok() ? std::get_if<json::JsonObject>(&json->data) : nullptr;
  if (object == nullptr) {
    admin.RespondWithError(400, "the body is not a JSON object");
    return false;
  }
  admin.body = std::move(*object);
  return true;
}

}  // namespace

bool IsAdminRequest(const http::HttpRequest& request) {
  return request.path().starts_with(kRoot) ||
         (request.method == "GET" && request.path() == http::kMetricsPath);
}

void ServeAdmin(Front& front, std::shared_ptr<http::Exchange> exchange) {
  AdminRequest admin{.front = front, .exchange = std::move(exchange), .body = {}, .rest = {}};
  if (!IsAllowed(admin) || !ReadBody(admin)) {
    return;
  }
  const http::HttpRequest& request = admin.exchange->request();
  if (request.path() == http::kMetricsPath) {
    return GetMetrics(admin);
  }
  const std::string_view path = request.path().substr(kRoot.size());
  bool known = false;
  for (const Route& route : kRoutes) {
    const bool has_rest = route.method == "DELETE" && path.starts_with(route.path) &&
                          path.substr(route.path.size()).starts_with('/');
    if (path != route.path && !has_rest) {
      continue;
    }
    known = true;
    if (request.method == route.method) {
      admin.rest = path.substr(route.path.size());
      return route.run(admin);
    }
  }
  admin.RespondWithError(known ? 405 : 404, known
                                                ? "this admin endpoint does not support this method"
                                                : "there is no such admin endpoint");
}

}  // namespace holdfast::dynamodb_server
