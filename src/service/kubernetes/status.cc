#include "service/kubernetes/status.h"

#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "common/base/check.h"
#include "common/http/problem.h"
#include "service/kubernetes/json.h"

namespace holdfast::kubernetes {
namespace {

const char* ReasonOfCode(int code) {
  switch (code) {
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "NotFound";
    case 405:
      return "MethodNotAllowed";
    case 409:
      return "Conflict";
    case 410:
      return "Expired";
    case 413:
      return "RequestEntityTooLarge";
    case 415:
      return "UnsupportedMediaType";
    case 422:
      return "Invalid";
    case 429:
      return "TooManyRequests";
    case 503:
      return "ServiceUnavailable";
    case 504:
      return "Timeout";
    default:
      return code < 500 ? "BadRequest" : "InternalError";
  }
}

http::HttpResponse StatusResponse(int code, std::string_view message, Json details = {},
                                  const char* reason = nullptr) {
  Json status = {
      {"kind", "Status"},           {"apiVersion", "v1"},
      {"metadata", Json::object()}, {"status", "Failure"},
      {"message", message},         {"reason", reason != nullptr ? reason : ReasonOfCode(code)}};
  if (!details.is_null()) {
    status["details"] = std::move(details);
  }
  status["code"] = code;
  return ResponseOf(status, code);
}

Json DetailsOfLease(std::string_view name, const char* kind = "leases") {
  Json details = {{"name", name}, {"group", kApiGroup}, {"kind", kind}};
  if (name.empty()) {
    details.erase("name");
  }
  return details;
}

http::HttpResponse InvalidObject(std::string_view name, const char* kind,
                                 const std::vector<FieldError>& errors) {
  Json details = DetailsOfLease(name, kind);
  std::vector<std::string> texts;
  for (const FieldError& error : errors) {
    details["causes"].push_back(
        {{"reason", error.reason}, {"message", error.message}, {"field", error.field}});
    texts.push_back(error.field + ": " + error.message);
  }
  return StatusResponse(
      422,
      fmt::format("{}.{} \"{}\" is invalid: {}", kind, kApiGroup, name, fmt::join(texts, "; ")),
      std::move(details));
}

}  // namespace

http::HttpResponse Conflict(std::string_view name, std::string_view why) {
  return StatusResponse(
      409,
      fmt::format("Operation cannot be fulfilled on leases.{} \"{}\": {}", kApiGroup, name, why),
      DetailsOfLease(name));
}

http::HttpResponse Failure(int code, std::string_view message) {
  return StatusResponse(code, message);
}

http::HttpResponse LeaseNotFound(std::string_view name) {
  return StatusResponse(404, fmt::format("leases.{} \"{}\" not found", kApiGroup, name),
                        DetailsOfLease(name));
}

http::HttpResponse NamespaceNotFound(std::string_view name) {
  return StatusResponse(
      404,
      fmt::format("namespaces \"{0}\" not found; create it with `holdfast namespace create {0}`",
                  name),
      {{"name", name}, {"kind", "namespaces"}});
}

http::HttpResponse InvalidLease(std::string_view name, const std::vector<FieldError>& errors) {
  return InvalidObject(name, "Lease", errors);
}

http::HttpResponse LeaseDeleted(std::string_view name, std::string_view uid) {
  Json details = DetailsOfLease(name);
  details["uid"] = uid;
  return ResponseOf({{"kind", "Status"},
                     {"apiVersion", "v1"},
                     {"metadata", Json::object()},
                     {"status", "Success"},
                     {"details", std::move(details)}});
}

http::HttpResponse ErrorResponse(const Error& error, int status) {
  if (status == 0) {
    status = http::ProblemFromError(error).status;
    // A 409 would tell an elector that it has lost to another one.
    status = error.code == ErrorCode::kUnsupported      ? 503
             : error.code == ErrorCode::kUnknownOutcome ? 504
                                                        : status;
  }
  // The Go client retries by itself if it gets Retry-After. That is safe, as nothing was done.
  const bool may_retry = (status == 429 || status == 503) && error.code != ErrorCode::kUnsupported;
  const std::string limit = status == 413 ? "; the limit is " + error.limit : "";
  http::HttpResponse response = StatusResponse(status, error.message + limit,
                                               may_retry ? Json{{"retryAfterSeconds", 1}} : Json());
  if (may_retry) {
    response.AddField("Retry-After", "1");
  }
  return response;
}

http::HttpResponse RefusalResponse(std::string_view name, const core::LeaseChanged& changed) {
  using core::LeaseResult;
  const core::LeaseObject object = changed.object.value_or(core::LeaseObject{});
  switch (changed.result) {
    case LeaseResult::kNotFound:
      return LeaseNotFound(name);
    case LeaseResult::kExists:
      return StatusResponse(409, fmt::format("leases.{} \"{}\" already exists", kApiGroup, name),
                            DetailsOfLease(name), "AlreadyExists");
    case LeaseResult::kVersionMissing:
      return InvalidObject(name, "leases",
                           {{"metadata.resourceVersion", "must be specified for an update"}});
    case LeaseResult::kOutdated:
      // Some clients look for the first words of this message.
      return Conflict(name, changed.object ? "the object has been modified; read it again"
                                           : "the object with this uid no longer exists");
    case LeaseResult::kHeld:
      return Conflict(name, fmt::format("it is held by \"{}\", whose lease has not run out",
                                        object.content.holder));
    case LeaseResult::kOtherPrincipal:
      return Conflict(name, fmt::format("it was taken for \"{}\" by another Holdfast identity",
                                        object.content.holder));
    case LeaseResult::kOtherHolder:
      return Conflict(name, "its lock is held by a native or Redis client of Holdfast");
    case LeaseResult::kDelayed:
      return Conflict(name, "the lock-delay after a native client's lease is still running");
    case LeaseResult::kNotRenewable:
      return Conflict(name,
                      "it cannot be renewed, because it is being broken, has reached the "
                      "namespace's hold_max, or was restored from a backup");
    case LeaseResult::kAcquired:
    case LeaseResult::kRenewed:
    case LeaseResult::kReleased:
    case LeaseResult::kStored:
    case LeaseResult::kDeleted:
      break;
  }
  CheckFailed(__FILE__, __LINE__, "!changed.Succeeded()", "only a refusal is translated");
}

http::HttpResponse RefusalResponse(std::string_view name, const core::Refused& refused) {
  if (refused.code == core::RefusalCode::kGrantsBlocked) {
    return Failure(
        503,
        fmt::format("grants are blocked for another {} ms after a restore or a change of regions",
                    ToMillis(refused.retry_after.value_or(Duration{}))));
  }
  const std::string why = refused.code == core::RefusalCode::kFencingRequired
                              ? "the namespace is strict, and its protection is not fenced"
                              : "the limit is " + refused.limit;
  return StatusResponse(403, fmt::format("leases.{} \"{}\" is forbidden: {}", kApiGroup, name, why),
                        DetailsOfLease(name));
}

}  // namespace holdfast::kubernetes
