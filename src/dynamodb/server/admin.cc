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
#include "common/json/json.h"
#include "dynamodb/server/front.h"

namespace holdfast::dynamodb_server {
namespace {

using dynamodb::JsonWriter;

constexpr std::string_view kRoot = "/admin/";

struct Task {
  Front& front;
  std::shared_ptr<http::Exchange> exchange;
  dynamodb::JsonObject body;
  std::string_view rest;  // of the path, behind that of the route

  void Answer(int status, std::string_view type, std::string text) const {
    http::HttpResponse answer;
    answer.status = status;
    answer.fields = fmt::format("Content-Type: {}\r\nCache-Control: no-store\r\n", type);
    answer.body = std::move(text);
    exchange->Respond(std::move(answer));
  }
  void Answer(JsonWriter&& json) const { Answer(200, "application/json", json.Take() + "\n"); }
  void Refuse(int status, std::string_view why) const {
    const char* reason = status == 401   ? "UNAUTHENTICATED"
                         : status == 403 ? "PERMISSION_DENIED"
                         : status == 404 ? "NOT_FOUND"
                         : status == 409 ? "FAILED_PRECONDITION"
                         : status == 500 ? "INTERNAL"
                                         : "INVALID_ARGUMENT";
    // Released clients of /admin/ read `error`, and expect the type application/json.
    http::Problem problem{status, reason, std::string(why)};
    const bool is_released = exchange->request().path().starts_with(kRoot);
    Answer(status, is_released ? "application/json" : http::kProblemContentType,
           http::ProblemJson(problem.Add("error", problem.detail)) + "\n");
  }
  // Null: the body has no such text.
  const std::string* Text(std::string_view name) const {
    const dynamodb::Json* value = body.Find(name);
    return value == nullptr ? nullptr : value->As<std::string>();
  }
};

void WriteCount(JsonWriter& json, std::string_view name, std::uint64_t count) {
  json.Name(name);
  json.Integer(static_cast<std::int64_t>(count));
}

void WriteTime(JsonWriter& json, WallTime time) {
  json.Name("time");
  json.Text(FormatRfc3339Seconds(time));
}

void GetStatus(const Task& task) {
  JsonWriter json;
  json.BeginObject();
  json.Name("version");
  json.Text(HOLDFAST_VERSION);
  WriteTime(json, task.front.now());
  WriteCount(json, "faults", task.front.faults().rules().size());
  WriteCount(json, "held", task.front.held().size());
  json.Name("may_reset");
  json.Bool(task.front.options().may_reset);
  json.EndObject();
  task.Answer(std::move(json));
}

void GetMetrics(const Task& task) {
  task.exchange->Respond(http::MetricsResponse(task.front.Metrics()));
}

void Reset(const Task& task) {
  if (!task.front.options().may_reset) {
    return task.Refuse(403, "start the server with --memory or --allow-reset to allow this");
  }
  const Status cleared = task.front.Reset();
  if (!cleared.ok()) {
    return task.Refuse(500, cleared.error().message);
  }
  task.Answer(200, "application/json", "{}\n");
}

void Backup(const Task& task) {
  const std::string* folder = task.Text("folder");
  if (folder == nullptr || folder->empty()) {
    return task.Refuse(400, R"(say where to: {"folder": "/path/of/a/new/folder"})");
  }
  task.front.Backup(*folder, [task, name = *folder](const Status& copied) {
    if (!copied.ok()) {
      return task.Refuse(409, copied.error().message);
    }
    JsonWriter json;
    json.BeginObject();
    json.Name("folder");
    json.Text(name);
    json.EndObject();
    task.Answer(std::move(json));
  });
}

void GetFaults(const Task& task) {
  JsonWriter json;
  json.BeginObject();
  json.Name("faults");
  json.BeginArray();
  for (const FaultRule& rule : task.front.faults().rules()) {
    json.BeginObject();
    WriteCount(json, "id", rule.id);
    json.Name("rule");
    json.Text(rule.text);
    WriteCount(json, "seen", rule.seen);
    WriteCount(json, "acted", rule.acted);
    json.EndObject();
  }
  json.EndArray();
  json.EndObject();
  task.Answer(std::move(json));
}

void AddFault(const Task& task) {
  const std::string* rule = task.Text("rule");
  if (rule == nullptr) {
    return task.Refuse(400, R"(say which: {"rule": "conflict op=PutItem nth=3"})");
  }
  const Result<std::uint64_t> id = task.front.faults().Add(*rule);
  if (!id.ok()) {
    return task.Refuse(400, id.error().message);
  }
  JsonWriter json;
  json.BeginObject();
  WriteCount(json, "id", *id);
  json.EndObject();
  task.Answer(std::move(json));
}

void RemoveFaults(const Task& task) {
  if (task.rest.empty()) {
    task.front.faults().Clear();
  } else if (!task.front.faults().Remove(ParseCount(task.rest.substr(1)).value_or(0))) {
    return task.Refuse(404, "there is no fault with this id");
  }
  task.Answer(200, "application/json", "{}\n");
}

void GetHeld(const Task& task) {
  JsonWriter json;
  json.BeginObject();
  json.Name("held");
  json.BeginArray();
  for (const Front::Held& held : task.front.held()) {
    json.BeginObject();
    WriteCount(json, "id", held.id);
    json.Name("table");
    json.Text(held.table);
    json.Name("key");
    json.Text(held.key);
    json.EndObject();
  }
  json.EndArray();
  json.EndObject();
  task.Answer(std::move(json));
}

void ReleaseHeld(const Task& task) {
  const dynamodb::Json* wanted = task.body.Find("id");
  const auto* number = wanted == nullptr ? nullptr : wanted->As<dynamodb::JsonNumber>();
  if (wanted != nullptr && number == nullptr) {
    return task.Refuse(400, R"(say which: {"id": 1}, or nothing for all)");
  }
  std::uint64_t released = 0;
  for (const Front::Held& held : task.front.held()) {
    const bool meant = number == nullptr || number->text == std::to_string(held.id);
    released += meant && task.front.Release(held.id) ? 1 : 0;
  }
  if (number != nullptr && released == 0) {
    return task.Refuse(404, "there is no held transaction with this id");
  }
  JsonWriter json;
  json.BeginObject();
  WriteCount(json, "released", released);
  json.EndObject();
  task.Answer(std::move(json));
}

void AdvanceClock(const Task& task) {
  const std::string* text = task.Text("advance");
  const std::optional<Duration> by = text == nullptr ? std::nullopt : ParseDuration(*text);
  // Items whose time is over for five years stay, as with DynamoDB.
  constexpr Duration kMost = std::chrono::hours(24 * 365 * 4);
  if (!by.has_value() || *by > kMost) {
    return task.Refuse(400, R"(say how far: {"advance": "11m"}, up to four years at a time)");
  }
  task.front.Advance(*by, [task] {
    JsonWriter json;
    json.BeginObject();
    WriteTime(json, task.front.now());
    json.EndObject();
    task.Answer(std::move(json));
  });
}

struct Route {
  std::string_view method;
  std::string_view path;
  void (*run)(const Task& task);
};
constexpr std::array<Route, 10> kRoutes = {{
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
}};

// Whether the client may ask at all; it is told if not.
bool IsAllowed(const Task& task) {
  const http::HttpRequest& request = task.exchange->request();
  if (!request.Field("origin").empty()) {
    task.Refuse(403, "pages in a browser may not use the admin API");
    return false;
  }
  if (task.front.signatures().has_keys()) {
    std::string_view secret = request.Field("authorization");
    if (Lower(CutAt(secret, ' ')) != "bearer" || !task.front.signatures().IsSecret(Trim(secret))) {
      task.Refuse(401, "send the secret of an access key: Authorization: Bearer SECRET");
      return false;
    }
  } else if (!task.exchange->from_this_machine()) {
    task.Refuse(403, "from other machines it needs an access key: start with --access-key");
    return false;
  }
  task.exchange->MarkAuthenticated();
  return true;
}

bool ReadBody(Task& task) {
  const http::HttpRequest& request = task.exchange->request();
  if (request.body.empty()) {
    return true;
  }
  std::string_view type = request.Field("content-type");
  if (Lower(Trim(CutAt(type, ';'))) != "application/json") {
    task.Refuse(415, "the body has to be JSON: Content-Type: application/json");
    return false;
  }
  Result<dynamodb::Json> json = dynamodb::ParseJson(request.body);
  auto* object = json.ok() ? std::get_if<dynamodb::JsonObject>(&json->data) : nullptr;
  if (object == nullptr) {
    task.Refuse(400, "the body is no JSON object");
    return false;
  }
  task.body = std::move(*object);
  return true;
}

}  // namespace

bool IsForAdmin(const http::HttpRequest& request) {
  return request.path().starts_with(kRoot) ||
         (request.method == "GET" && request.path() == http::kMetricsPath);
}

void ServeAdmin(Front& front, std::shared_ptr<http::Exchange> exchange) {
  Task task{.front = front, .exchange = std::move(exchange), .body = {}, .rest = {}};
  if (!IsAllowed(task) || !ReadBody(task)) {
    return;
  }
  const http::HttpRequest& request = task.exchange->request();
  if (request.path() == http::kMetricsPath) {
    return GetMetrics(task);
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
      task.rest = path.substr(route.path.size());
      return route.run(task);
    }
  }
  task.Refuse(known ? 405 : 404, known ? "not with this method" : "there is no such admin call");
}

}  // namespace holdfast::dynamodb_server
