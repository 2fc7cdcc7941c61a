#include "orders/api/api.h"

#include <array>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/text.h"
#include "orders/api/input.h"
#include "orders/api/routes.h"

namespace holdfast::orders {
namespace {

// Users see the shop and their own operations; readers and administrators those of everybody.
enum class For { kAll, kUsers, kOverseers, kAdmins };

struct Route {
  std::string_view method;
  std::string_view path;
  For whom;
  Reply (*serve)(Call&);
  std::string_view parameters = {};
  Kind kind = Kind::kBuy;
};

constexpr auto kRoutes = std::to_array<Route>({
    {"POST", "/v1/orders", For::kUsers, PostOperation, "", Kind::kBuy},
    {"POST", "/v1/orders/{id}/cancel", For::kUsers, PostOperation, "", Kind::kCancel},
    {"POST", "/v1/reservations", For::kUsers, PostOperation, "", Kind::kReserve},
    {"POST", "/v1/reservations/{id}/confirm", For::kUsers, PostOperation, "", Kind::kConfirm},
    {"POST", "/v1/reservations/{id}/release", For::kUsers, PostOperation, "", Kind::kRelease},
    {"POST", "/v1/items/{sku}/receipts", For::kUsers, PostOperation, "", Kind::kReceive},
    {"POST", "/v1/items/{sku}/adjustments", For::kUsers, PostOperation, "", Kind::kAdjust},
    {"POST", "/v1/events", For::kUsers, PostEvent},
    {"GET", "/v1/operations", For::kAll, GetOperation, "idempotency_key principal"},
    {"GET", "/v1/operations/{id}", For::kAll, GetOperation},
    {"GET", "/v1/orders", For::kAll, GetOrders, "customer limit page"},
    {"GET", "/v1/orders/{id}", For::kAll, GetOrder},
    {"GET", "/v1/reservations/{id}", For::kAll, GetOrder},
    {"GET", "/v1/items", For::kAll, GetItems, "limit page"},
    {"GET", "/v1/items/{sku}", For::kAll, GetItem},
    {"GET", "/v1/ledger", For::kAll, GetLedger, "order item limit page"},
    {"GET", "/v1/ledger/{id}", For::kAll, GetEntry},
    {"GET", "/v1/lists/{list}", For::kOverseers, GetList, "limit"},
    {"GET", "/v1/books", For::kAdmins, GetBooks},
    {"POST", "/v1/reconcile", For::kAdmins, PostReconcile},
    {"POST", "/v1/operations/{id}/resolve", For::kAdmins, PostResolve},
    {"POST", "/v1/events/{id}/resend", For::kAdmins, PostResend},
    {"GET", "/v1/status", For::kAll, GetStatus},
    {"GET", "/metrics", For::kAll, GetMetrics},
    {"GET", "/", For::kAll, GetPage},
});

struct Match {
  const Route* route = nullptr;
  std::string_view name = {};  // of what stands in the path
  std::string_view value = {};
};

Match MatchOf(const Route& route, std::string_view path) {
  Match match{&route};
  for (std::string_view pattern = route.path; !pattern.empty() || !path.empty();) {
    const std::string_view wanted = CutAt(pattern, '/');
    const std::string_view given = CutAt(path, '/');
    if (wanted.starts_with('{') && !given.empty()) {
      match = {&route, wanted.substr(1, wanted.size() - 2), given};
    } else if (wanted != given) {
      return {};
    }
  }
  return match;
}

Match FindRoute(const http::HttpRequest& request) {
  const std::string_view method =
      request.method == "HEAD" ? "GET" : std::string_view(request.method);
  for (const Route& route : kRoutes) {
    if (const Match match = route.method == method ? MatchOf(route, request.path()) : Match();
        match.route != nullptr) {
      return match;
    }
  }
  return {};
}

http::HttpResponse NoRoute(std::string_view path) {
  std::string allowed;
  for (const Route& route : kRoutes) {
    if (MatchOf(route, path).route != nullptr) {
      allowed.append(allowed.empty() ? "" : ", ").append(route.method);
    }
  }
  if (allowed.empty()) {
    return ProblemOf({ErrorCode::kNotFound,
                      "there is nothing at this path; a / within a name is %2F", "path",
                      "docs/ORDERS.md"});
  }
  http::HttpResponse answer =
      ProblemOf(InvalidArgument("method", allowed, "this path takes " + allowed), 405);
  answer.fields += "Allow: " + allowed + "\r\n";
  return answer;
}

Status CheckRights(const Route& route, const auth::Caller& caller, Role role) {
  const auto denied = [](std::string message) { return PermissionDeniedError(std::move(message)); };
  const bool may = route.whom == For::kAll || caller.role == auth::Role::kAdmin ||
                   route.whom == (caller.role == auth::Role::kUser ? For::kUsers : For::kOverseers);
  if (!may) {
    return denied(caller.principal + (route.whom == For::kUsers ? " may look, and change nothing"
                                                                : " is not an administrator"));
  }
  if (route.method == "POST" && (route.serve == PostEvent) != (role == Role::kMirror)) {
    return denied(role == Role::kMirror
                      ? "this service mirrors another region: changes are made there"
                      : "only `holdfast-orders follow` takes events");
  }
  return {};
}

// No form of a page in a browser can send JSON's type, or a key.
bool HasFittingType(const Route& route, const http::HttpRequest& request) {
  std::string_view type = request.Field("content-type");
  return route.method != "POST" || (route.serve == PostOperation && request.body.empty()) ||
         Lower(Trim(CutAt(type, ';'))) == "application/json";
}

Result<std::string> SubjectOf(const Match& match) {
  const std::string name(match.name);
  Result<std::string> subject = Unescaped(name, match.value);
  if (!subject.ok() || name.empty()) {
    return subject;
  }
  if (name == "sku") {
    const Status named = CheckName(name, *subject);
    return named.ok() ? subject : named.error();
  }
  std::string plain = Lower(Trim(*subject));
  if (name == "id" && !IsId(plain)) {
    return Error{ErrorCode::kNotFound, Quoted(plain) + " is not an id", name,
                 "48 hexadecimal digits"};
  }
  return plain;
}

int StatusOf(ErrorCode code) {
  for (const auto& [known, status] :
       {std::pair(ErrorCode::kInvalidArgument, 400), std::pair(ErrorCode::kUnauthenticated, 401),
        std::pair(ErrorCode::kPermissionDenied, 403), std::pair(ErrorCode::kNotFound, 404),
        std::pair(ErrorCode::kAlreadyExists, 422), std::pair(ErrorCode::kUnavailable, 503),
        std::pair(ErrorCode::kUnknownOutcome, 504)}) {
    if (code == known) {
      return status;
    }
  }
  return 500;
}

}  // namespace

Task<http::HttpResponse> Respond(Shop& shop, const http::HttpRequest& request,
                                 const auth::Caller& caller) {
  const Match match = FindRoute(request);
  if (match.route == nullptr) {
    co_return NoRoute(request.path());
  }
  const Route& route = *match.route;
  if (const Status allowed = CheckRights(route, caller, shop.settings.role); !allowed.ok()) {
    co_return ProblemOf(allowed.error());
  }
  if (!HasFittingType(route, request)) {
    co_return ProblemOf(InvalidArgument("Content-Type", "application/json",
                                        "Content-Type is " + Quoted(request.Field("content-type")) +
                                            ", and must be application/json"),
                        415);
  }
  Result<std::string> subject = SubjectOf(match);
  auto query = ParseQuery(request.target, route.parameters);
  if (!subject.ok() || !query.ok()) {
    co_return ProblemOf(subject.ok() ? query.error() : subject.error());
  }
  Call call{shop, request, caller, route.kind, std::move(*subject), std::move(*query)};
  Result<http::HttpResponse> answer = co_await route.serve(call);
  if (answer.ok()) {
    co_return std::move(*answer);
  }
  Error error = answer.error();
  if (route.method == "POST" && error.code == ErrorCode::kUnavailable) {
    error.code = ErrorCode::kUnknownOutcome;  // 503 would say that nothing was done
  }
  co_return ProblemOf(error);
}

http::HttpResponse Document(int status, const char* type, std::string body) {
  http::HttpResponse answer{
      status,
      fmt::format(
          "Content-Type: {}\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n",
          type),
      std::move(body)};
  answer.body += answer.body.ends_with('\n') ? "" : "\n";
  answer.fields += status == 202 || status == 409 || status >= 503 ? "Retry-After: 1\r\n" : "";
  answer.fields += status == 401 ? "WWW-Authenticate: Bearer\r\n" : "";
  return answer;
}

http::HttpResponse ProblemDocument(const http::Problem& problem) {
  return Document(problem.status, http::kProblemContentType, http::ProblemJson(problem));
}

http::HttpResponse ProblemOf(const Error& error, int status) {
  status = status == 0 ? StatusOf(error.code) : status;
  http::Problem problem{status, ErrorCodeName(error.code), error.message};
  return ProblemDocument(problem.Add("field", error.field).Add("limit", error.limit));
}

}  // namespace holdfast::orders
