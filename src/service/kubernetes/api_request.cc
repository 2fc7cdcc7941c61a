#include "service/kubernetes/api_request.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <absl/strings/numbers.h>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/base/names.h"
#include "common/base/percent_decode.h"
#include "common/base/text.h"
#include "service/kubernetes/discovery.h"
#include "service/kubernetes/json.h"
#include "service/kubernetes/lease_body.h"
#include "service/kubernetes/status.h"

namespace holdfast::kubernetes {
namespace {

using RequestOrResponse = std::variant<ApiRequest, http::HttpResponse>;
using Verb = ApiRequest::Verb;

// The parameters of a query. Unknown ones are ignored, as an API server ignores them.
class Parameters {
 public:
  explicit Parameters(const std::string& json) : values_(Json::parse(json)) {}

  std::string Text(const char* name) const { return values_.value(name, ""); }
  // An API server takes every value but these two for true.
  bool Flag(const char* name, bool otherwise = false) const {
    return values_.contains(name) ? Text(name) != "0" && Lower(Text(name)) != "false" : otherwise;
  }
  // Returns 0 if the parameter is absent. If it is not a number, `error` says so afterwards.
  std::uint64_t Number(const char* name) {
    std::uint64_t number = 0;
    if (!Text(name).empty() && !absl::SimpleAtoi(Text(name), &number)) {
      error_ = fmt::format("{} must be a number that is not negative", name);
    }
    return number;
  }
  const std::string& error() const { return error_; }

 private:
  const Json values_;
  std::string error_;
};

http::HttpResponse WrongMethod(const http::HttpRequest& request) {
  return Failure(405, fmt::format("Holdfast does not support {} here; it can get, list, watch, "
                                  "create, update, patch and delete leases",
                                  names::Quoted(request.method)));
}

std::optional<ListCursor> DecodeCursor(std::string_view text) {
  ListCursor cursor;
  const std::string version(CutAt(text, '_'));
  cursor.name_space = CutAt(text, '_');
  cursor.name = text;
  return absl::SimpleAtoi(version, &cursor.version) && IsObjectName(cursor.name) &&
                 names::ValidateNamespace(cursor.name_space).ok()
             ? std::optional(cursor)
             : std::nullopt;
}

WatchOptions ReadWatchOptions(Parameters& parameters) {
  constexpr std::uint64_t kTimeoutSecondsMax = 1'000'000'000;  // More would overflow a time.
  WatchOptions watch{.after_version = parameters.Number("resourceVersion")};
  watch.sends_objects_first = parameters.Flag("sendInitialEvents", watch.after_version == 0);
  watch.marks_end_of_objects = parameters.Flag("sendInitialEvents");
  if (const std::uint64_t seconds = parameters.Number("timeoutSeconds"); seconds != 0) {
    watch.timeout = Seconds(static_cast<std::int64_t>(std::min(seconds, kTimeoutSecondsMax)));
  }
  return watch;
}

RequestOrResponse ReadListOrWatch(ApiRequest&& api, Parameters& parameters) {
  Result<Selector> selector =
      Selector::Parse(parameters.Text("labelSelector"), parameters.Text("fieldSelector"));
  if (!selector.ok()) {
    return Failure(400, selector.error().message);
  }
  api.selector = std::move(*selector);
  api.scope.name = api.selector.RequiredName();
  api.verb = parameters.Flag("watch") ? Verb::kWatch : Verb::kList;
  if (api.verb == Verb::kWatch) {
    api.watch = ReadWatchOptions(parameters);
  } else if (const std::string text = parameters.Text("continue"); !text.empty()) {
    const std::optional<ListCursor> cursor = DecodeCursor(text);
    if (!cursor.has_value()) {
      return Failure(400, "the value of continue is not one that Holdfast has issued");
    }
    api.cursor = *cursor;
  }
  api.limit = parameters.Number("limit");
  if (parameters.Text("resourceVersionMatch") == "Exact") {
    return Failure(410, "Holdfast can list only the current version of the leases");
  }
  return parameters.error().empty() ? RequestOrResponse(std::move(api))
                                    : Failure(400, parameters.error());
}

RequestOrResponse ReadPatchRequest(const http::HttpRequest& request, ApiRequest&& api) {
  if (!IsObjectName(api.scope.name)) {
    return LeaseNotFound(api.scope.name);
  }
  auto read = ReadPatch(request);
  if (auto* failure = std::get_if<http::HttpResponse>(&read)) {
    return std::move(*failure);
  }
  api.verb = Verb::kPatch;
  api.patch = std::move(std::get<LeasePatch>(read));
  return api;
}

RequestOrResponse ReadLeaseRequest(const http::HttpRequest& request, core::LeaseScope scope) {
  const Result<std::string> query = http::QueryToJson(request.target);
  if (!query.ok()) {
    return Failure(400, query.error().message);
  }
  Parameters parameters(*query);
  ApiRequest api{.scope = std::move(scope),
                 .as_table = request.Field("accept").find("as=Table") != std::string_view::npos,
                 .rows_have_leases = parameters.Text("includeObject") == "Object"};
  const std::string& name = api.scope.name;
  const std::string& method = request.method;
  if (method == "GET" && name.empty()) {
    return ReadListOrWatch(std::move(api), parameters);
  }
  const bool writes = name.empty() ? method == "POST" && !api.scope.name_space.empty()
                                   : method == "PUT" || method == "PATCH";
  if (!writes && (name.empty() || (method != "GET" && method != "DELETE"))) {
    return WrongMethod(request);
  }
  if (!writes && !IsObjectName(name)) {
    return LeaseNotFound(name);
  }
  if (method == "GET") {
    return api;
  }
  if (!parameters.Text("dryRun").empty()) {
    return Failure(400, "Holdfast does not support dryRun");
  }
  if (method == "PATCH") {
    return ReadPatchRequest(request, std::move(api));
  }
  CommandOrFailure read =
      writes ? ReadWrite(request, api.scope.name_space, name) : ReadDeletion(request, name);
  if (auto* failure = std::get_if<http::HttpResponse>(&read)) {
    return std::move(*failure);
  }
  api.verb = Verb::kChange;
  api.command = std::move(std::get<core::CommandBody>(read));
  api.scope.name = *std::visit([](const auto& body) { return body.Subject(); }, *api.command);
  return api;
}

// Returns the decoded segments of a path after `prefix`, or none if it does not begin with it.
std::vector<std::string> SegmentsAfter(std::string_view prefix, std::string_view path) {
  std::vector<std::string> segments;
  for (path = path.starts_with(prefix) ? path.substr(prefix.size()) : ""; !path.empty();) {
    segments.push_back(PercentDecode(CutAt(path, '/')).text);
  }
  return segments;
}

}  // namespace

bool IsKubernetesPath(std::string_view path) {
  CutAt(path, '/');
  const std::string_view first = CutAt(path, '/');
  return first == "api" || first == "apis" || first == "version" || first == "openapi";
}

std::string ListCursor::Encode() const {
  return fmt::format("{}_{}_{}", version, name_space, name);
}

bool ApiRequest::Selects(const core::LeaseObject& object, std::string_view labels) const {
  return selector.empty() ||
         selector.Matches(NamespaceOf(object), object.name, DecodeLabels(labels));
}

std::variant<ApiRequest, http::HttpResponse> ReadRequest(const http::HttpRequest& request) {
  if (std::optional<http::HttpResponse> discovered = Discover(request.path())) {
    return request.method == "GET" ? std::move(*discovered) : WrongMethod(request);
  }
  const std::vector<std::string> path =
      SegmentsAfter("/apis/coordination.k8s.io/v1/", request.path());
  if (path.size() == 1 && path[0] == "leases") {
    return ReadLeaseRequest(request, {});
  }
  if ((path.size() == 3 || path.size() == 4) && path[0] == "namespaces" && path[2] == "leases") {
    return names::ValidateNamespace(path[1]).ok()
               ? ReadLeaseRequest(request, {path[1], path.size() == 4 ? path[3] : ""})
               : Failure(400, names::ValidateNamespace(path[1]).error().message);
  }
  // When a lease is missing, kubectl asks whether its namespace is missing too.
  const std::vector<std::string> name_space = SegmentsAfter("/api/v1/namespaces/", request.path());
  if (name_space.size() == 1 && request.method == "GET" &&
      names::ValidateNamespace(name_space[0]).ok()) {
    return ApiRequest{.verb = Verb::kGetNamespace, .scope = {name_space[0]}};
  }
  return Failure(404, fmt::format("Holdfast serves only the leases of {}", kApiVersion));
}

}  // namespace holdfast::kubernetes
