// The route table, the access rules, and the formatting of responses and errors.
#include "orders/api/api.h"

#include <algorithm>
#include <array>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/text.h"
#include "orders/api/input.h"
#include "orders/api/routes.h"
#include "orders/core/demoting_sink.h"

namespace holdfast::orders {
namespace {

// Who may use a route. Users see stock, orders and their own operations. Readers and administrators
// see everyone's operations.
enum class For { kAll, kUsers, kReaders, kAdmins };

// Dispatch() maps each value to its function.
enum Handler {
  kPostOperation,
  kPostEvent,
  kPostReconcile,
  kPostResolve,
  kPostResend,
  kPostReplay,
  kPostResumeDestination,
  kPostDropDestination,
  kPostBackup,
  kPostResumeExpiry,
  kPostDemote,
  kGetOperation,
  kGetOrders,
  kGetOrder,
  kGetItems,
  kGetItem,
  kGetLedger,
  kGetEntry,
  kGetList,
  kGetConsistency,
  kGetStatus,
  kGetMetrics,
  kGetPage
};

struct Route {
  std::string_view method;
  std::string_view path;
  For audience;
  Handler handler;
  std::string_view parameters = {};  // The allowed query parameters, separated by spaces.
  Kind kind = Kind::kBuy;            // For kPostOperation.
};

constexpr auto kRoutes = std::to_array<Route>({
    {"POST", "/v1/orders", For::kUsers, kPostOperation, "", Kind::kBuy},
    {"POST", "/v1/orders/{id}/cancel", For::kUsers, kPostOperation, "", Kind::kCancel},
    {"POST", "/v1/orders/{id}/returns", For::kUsers, kPostOperation, "", Kind::kReturn},
    {"POST", "/v1/orders/{id}/refunds", For::kUsers, kPostOperation, "", Kind::kRefund},
    {"POST", "/v1/reservations", For::kUsers, kPostOperation, "", Kind::kReserve},
    {"POST", "/v1/reservations/{id}/confirm", For::kUsers, kPostOperation, "", Kind::kConfirm},
    {"POST", "/v1/reservations/{id}/release", For::kUsers, kPostOperation, "", Kind::kRelease},
    {"POST", "/v1/reservations/{id}/extend", For::kUsers, kPostOperation, "", Kind::kExtend},
    {"POST", "/v1/reservations/{id}/change", For::kUsers, kPostOperation, "", Kind::kChange},
    {"POST", "/v1/items/{sku}/counts", For::kUsers, kPostOperation, "", Kind::kCount},
    {"POST", "/v1/items/{sku}/receipts", For::kUsers, kPostOperation, "", Kind::kReceive},
    {"POST", "/v1/items/{sku}/adjustments", For::kUsers, kPostOperation, "", Kind::kAdjust},
    {"POST", "/v1/items/{sku}/remove", For::kUsers, kPostOperation, "", Kind::kRemove},
    {"POST", "/v1/events", For::kUsers, kPostEvent},
    {"GET", "/v1/operations", For::kAll, kGetOperation, "idempotency_key principal"},
    {"GET", "/v1/operations/{id}", For::kAll, kGetOperation},
    {"GET", "/v1/orders", For::kAll, kGetOrders, "customer item since until sort limit page"},
    {"GET", "/v1/orders/{id}", For::kAll, kGetOrder},
    {"GET", "/v1/reservations/{id}", For::kAll, kGetOrder},
    {"GET", "/v1/items", For::kAll, kGetItems, "limit page"},
    {"GET", "/v1/items/{sku}", For::kAll, kGetItem},
    {"GET", "/v1/ledger", For::kAll, kGetLedger, "order item since until sort limit page"},
    {"GET", "/v1/ledger/{id}", For::kAll, kGetEntry},
    {"GET", "/v1/lists/{list}", For::kReaders, kGetList, "limit destination"},
    {"GET", "/v1/books", For::kAdmins, kGetConsistency},
    {"POST", "/v1/reconcile", For::kAdmins, kPostReconcile},
    {"POST", "/v1/operations/{id}/resolve", For::kAdmins, kPostResolve},
    {"POST", "/v1/events/{id}/resend", For::kAdmins, kPostResend},
    {"POST", "/v1/events/replay", For::kAdmins, kPostReplay},
    {"POST", "/v1/destinations/{destination}/resume", For::kAdmins, kPostResumeDestination},
    {"POST", "/v1/destinations/{destination}/drop", For::kAdmins, kPostDropDestination},
    {"POST", "/v1/backup", For::kAdmins, kPostBackup},
    {"POST", "/v1/expiry/resume", For::kAdmins, kPostResumeExpiry},
    {"POST", "/v1/demote", For::kAdmins, kPostDemote},
    {"GET", "/v1/status", For::kAll, kGetStatus},
    {"GET", "/metrics", For::kAll, kGetMetrics},
    {"GET", "/", For::kAll, kGetPage},
});

// Calls the handler with the components that it needs.
HandlerTask Dispatch(Handler handler, ApiCall& call, OrderService& service) {
  const Seal& seal = service.store().seal();
  switch (handler) {
    case kPostOperation:
      return PostOperation(call, service.operations(), service.recovery(), service.env(),
                           service.metrics());
    case kPostEvent:
      return PostEvent(call, service.mirror());
    case kPostReconcile:
      return PostReconcile(call, service.reconciler());
    case kPostResolve:
      return PostResolve(call, service.reconciler(), service.audit(), service.recovery());
    case kPostResend:
      return PostResend(call, service.settings(), service.store(), service.audit());
    case kPostReplay:
      return PostReplay(call, service.settings(), service.store(), service.audit());
    case kPostResumeDestination:
      return PostResumeDestination(call, service.settings(), service.store(), service.audit());
    case kPostDropDestination:
      return PostDropDestination(call, service.settings(), service.store(), service.audit());
    case kPostBackup:
      return PostBackup(call, service.back_up());
    case kPostResumeExpiry:
      return PostSealDecision(call, SealDecision::Action::kResumeExpiry, service.store(),
                              service.audit());
    case kPostDemote:
      return PostSealDecision(call, SealDecision::Action::kDemote, service.store(),
                              service.audit());
    case kGetOperation:
      return GetOperation(call, service.store(), service.audit(), service.recovery());
    case kGetOrders:
      return GetOrders(call, service.store());
    case kGetOrder:
      return GetOrder(call, service.store());
    case kGetItems:
      return GetItems(call, service.store(), service.stock());
    case kGetItem:
      return GetItem(call, service.store(), service.stock());
    case kGetLedger:
      return GetLedger(call, service.store());
    case kGetEntry:
      return GetEntry(call, service.store());
    case kGetList:
      return GetList(call, service.settings(), service.store(), service.audit(),
                     service.recovery());
    case kGetConsistency:
      return GetConsistency(service.checker());
    case kGetStatus:
      return GetStatus(service.settings(), seal, service.backlog(), service.schedule());
    case kGetMetrics:
      return GetMetrics(service.metrics(), seal, service.backlog(), service.schedule(),
                        service.queues());
    case kGetPage:
      break;
  }
  return GetPage(service.settings(), seal, service.metrics(), service.backlog(), service.env());
}

// A route that matches a path, with the name and the value of its path parameter, if it has one.
struct Match {
  const Route* route = nullptr;
  std::string_view name = {};
  std::string_view value = {};
};

Match MatchRoute(const Route& route, std::string_view path) {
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
    if (const Match match = route.method == method ? MatchRoute(route, request.path()) : Match();
        match.route != nullptr) {
      return match;
    }
  }
  return {};
}

http::HttpResponse RespondWithoutRoute(std::string_view path) {
  std::string allowed;
  for (const Route& route : kRoutes) {
    if (MatchRoute(route, path).route != nullptr) {
      allowed.append(allowed.empty() ? "" : ", ").append(route.method);
    }
  }
  if (allowed.empty()) {
    return ProblemOf({ErrorCode::kNotFound,
                      "there is nothing at this path; write a / within a name as %2F", "path",
                      "docs/reference/orders-api.md"});
  }
  http::HttpResponse response =
      ProblemOf(InvalidArgument("method", allowed, "this path supports only " + allowed), 405);
  response.fields += "Allow: " + allowed + "\r\n";
  return response;
}

// Returns whether a shop's checkout needs the route, to place an order and to learn what became of
// it. No such route lists customers, pays money back or changes the stock by itself.
bool IsForCheckout(const Route& route) {
  constexpr std::array kKinds = {Kind::kBuy,     Kind::kReserve, Kind::kConfirm,
                                 Kind::kRelease, Kind::kExtend,  Kind::kChange};
  constexpr std::array kReads = {kGetOperation, kGetOrder,  kGetEntry,   kGetItems,
                                 kGetItem,      kGetStatus, kGetMetrics, kGetPage};
  return route.handler == kPostOperation ? std::ranges::contains(kKinds, route.kind)
                                         : std::ranges::contains(kReads, route.handler);
}

Status CheckRights(const Route& route, const auth::Caller& caller) {
  const bool permitted =
      route.audience == For::kAll || caller.role == auth::Role::kAdmin ||
      route.audience == (caller.role == auth::Role::kUser ? For::kUsers : For::kReaders);
  if (!permitted && route.audience == For::kUsers) {
    return PermissionDeniedError(caller.principal + " has read-only access");
  }
  return permitted && (!caller.is_other_account || IsForCheckout(route))
             ? Status()
             : auth::NotAdministratorError(caller);
}

// Returns the refusal of a change that does not fit the role. `started_as` is the role of this
// service, and the seal has that of the store, which an operator can change at any time.
std::optional<http::HttpResponse> RefuseByRole(const Route& route, Role started_as,
                                               const Seal& seal) {
  if (route.method != "POST" || route.handler == kPostBackup || route.handler == kPostDemote) {
    return std::nullopt;
  }
  const Role needed = route.handler == kPostEvent ? Role::kMirror : Role::kHome;
  if (started_as == needed && seal.role == needed) {
    return std::nullopt;
  }
  if (needed == Role::kMirror && seal.role == Role::kHome && seal.promoted != 0) {
    // The sender learns from this that it has been replaced.
    http::Problem problem{410, kMirrorPromoted, "this mirror was promoted, and is the home now"};
    return ProblemDocument(problem.Add("epoch", std::to_string(seal.promoted)));
  }
  return ProblemOf(PermissionDeniedError(
      needed == Role::kMirror ? "only `holdfast-orders follow` accepts events"
      : started_as == Role::kMirror
          ? "this service is a read-only mirror: send changes to the home region"
      : seal.role.has_value() ? "this store was demoted: send changes to the new home region"
                              : "a newer release has upgraded this store: upgrade this service"));
}

// Requires a JSON content type, or an idempotency key with an empty body. An HTML form can send
// neither, which prevents cross-site request forgery.
bool HasValidContentType(const Route& route, const http::HttpRequest& request) {
  std::string_view type = request.Field("content-type");
  return route.method != "POST" || (route.handler == kPostOperation && request.body.empty()) ||
         Lower(Trim(CutAt(type, ';'))) == "application/json";
}

// Decodes and validates the path parameter.
Result<std::string> ParsePathParameter(const Match& match) {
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

int ToHttpStatus(ErrorCode code) {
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

Task<http::HttpResponse> Respond(OrderService& service, const http::HttpRequest& request,
                                 const auth::Caller& caller) {
  const Match match = FindRoute(request);
  if (match.route == nullptr) {
    co_return RespondWithoutRoute(request.path());
  }
  const Route& route = *match.route;
  if (const Status allowed = CheckRights(route, caller); !allowed.ok()) {
    co_return ProblemOf(allowed.error());
  }
  if (auto refusal = RefuseByRole(route, service.settings().role, service.store().seal())) {
    co_return std::move(*refusal);
  }
  if (!HasValidContentType(route, request)) {
    co_return ProblemOf(InvalidArgument("Content-Type", "application/json",
                                        "Content-Type is " + Quoted(request.Field("content-type")) +
                                            ", and must be application/json"),
                        415);
  }
  Result<std::string> subject = ParsePathParameter(match);
  auto query = ParseQuery(request.target, route.parameters);
  if (!subject.ok() || !query.ok()) {
    co_return ProblemOf(subject.ok() ? query.error() : subject.error());
  }
  ApiCall call{request, caller, route.kind, std::move(*subject), std::move(*query)};
  Result<http::HttpResponse> response = co_await Dispatch(route.handler, call, service);
  if (response.ok()) {
    co_return std::move(*response);
  }
  Error error = response.error();
  if (route.method == "POST" && error.code == ErrorCode::kUnavailable) {
    error.code = ErrorCode::kUnknownOutcome;  // A 503 would claim that nothing was done.
  }
  co_return ProblemOf(error);
}

http::HttpResponse Document(int status, const char* type, std::string body) {
  http::HttpResponse response{
      status,
      fmt::format(
          "Content-Type: {}\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n",
          type),
      std::move(body)};
  response.body += response.body.ends_with('\n') ? "" : "\n";
  response.fields += status == 202 || status == 409 || status >= 503 ? "Retry-After: 1\r\n" : "";
  response.fields += status == 401 ? "WWW-Authenticate: Bearer\r\n" : "";
  return response;
}

http::HttpResponse ProblemDocument(const http::Problem& problem) {
  return Document(problem.status, http::kProblemContentType, http::ProblemJson(problem));
}

http::HttpResponse ProblemOf(const Error& error, int status) {
  status = status == 0 ? ToHttpStatus(error.code) : status;
  http::Problem problem{status, ErrorCodeName(error.code), error.message};
  return ProblemDocument(problem.Add("field", error.field).Add("limit", error.limit));
}

}  // namespace holdfast::orders
