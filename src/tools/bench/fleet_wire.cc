#include "tools/bench/fleet_wire.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <fmt/core.h>

#include "holdfast/v1/locks.pb.h"
#include "tools/bench/http_wire.h"
#include "tools/load/wires.h"

namespace holdfast::bench {
namespace {

// These functions return a member of a JSON object with its leading comma, or nothing if it is
// empty.
std::string TextMember(std::string_view name, std::string_view value) {
  return value.empty() ? "" : fmt::format(R"(,"{}":"{}")", name, value);
}

std::string DurationMember(std::string_view name, std::optional<Duration> value) {
  const std::int64_t millis = ToMillis(value.value_or(Duration(0)));
  return millis == 0 ? "" : fmt::format(R"(,"{}":"{}.{:03}s")", name, millis / 1000, millis % 1000);
}

template <typename Request>
std::string CallerMembers(const Request& request) {
  std::string members =
      TextMember("request_id", request.request_id) + TextMember("owner", request.owner);
  if (const std::optional<client::ClientContext>& context = request.context) {
    members += fmt::format(R"(,"client":{{"client_id":"{}","sequence":{},"answered_below":{}}})",
                           context->client_id, context->sequence, context->answered_below);
  }
  return members;
}

std::string StringField(std::string_view body, std::string_view name) {
  return std::string(StringAfter(body, fmt::format(R"("{}":")", name)));
}

Duration DurationField(std::string_view body, std::string_view name) {
  return Duration(std::llround(1e9 * std::strtod(StringField(body, name).c_str(), nullptr)));
}

// `head` must be in lower case.
std::string HeaderField(std::string_view head, std::string_view name) {
  const std::string_view rest = StringAfter(head, fmt::format("\r\n{}: ", name));
  return std::string(rest.substr(0, rest.find('\r')));
}

client::Failure DecodeFleetFailure(std::string_view head, std::string_view body) {
  const std::string reason = StringField(body, "reason");
  client::Failure failure{.kind = client::FailureKind::kNothingDone,
                          .error = UnavailableError(std::string(body)),
                          .retry_after = DurationField(body, "retry_after")};
  if (reason == "OVERLOADED") {
    failure.error.code = ErrorCode::kOverloaded;
  } else if (head.starts_with("http/1.1 4")) {
    failure.kind = client::FailureKind::kFinal;
    failure.error.code = ErrorCode::kInvalidArgument;
  } else if (reason != "UNAVAILABLE") {
    failure.kind = client::FailureKind::kUnknown;
    failure.error.code = ErrorCode::kUnknownOutcome;
  }
  if (unsigned millis = 0; absl::SimpleAtoi(HeaderField(head, "holdfast-retry-here"), &millis)) {
    failure.retry_here = Millis(std::min(millis, 5000U));
  }
  return failure;
}

// The library's enumerations have the numbers of the API's.
client::Reply DecodeFleetReply(const client::Request& request, std::string_view body) {
  const auto has = [body](std::string_view text) { return body.find(text) != body.npos; };
  const Duration ttl = DurationField(body, "ttl");
  const Duration remaining = DurationField(body, "remaining");
  v1::Cause wire_cause = v1::CAUSE_UNSPECIFIED;
  std::ignore = v1::Cause_Parse(StringField(body, "cause"), &wire_cause);
  const auto cause = static_cast<client::Cause>(wire_cause);
  if (std::holds_alternative<client::AcquireRequest>(request)) {
    client::AcquireResult result;
    if (v1::RefusalCode code{}; v1::RefusalCode_Parse(StringField(body, "code"), &code)) {
      client::Refusal& refusal = result.outcome.emplace<client::Refusal>();
      refusal.code = static_cast<client::RefusalCode>(code);
      refusal.cause = cause;
    } else {
      result.outcome = client::Grant{.lease_id = StringField(body, "lease_id"),
                                     .ttl = ttl,
                                     .remaining = remaining,
                                     .provisional = has(R"("provisional":true)"),
                                     .lease_fp = {}};
    }
    return result;
  }
  if (std::holds_alternative<client::RenewRequest>(request)) {
    return has(R"("renewed":)") ? client::RenewResult{{}, client::Renewed{ttl, remaining}}
                                : client::RenewResult{{}, client::NotRenewed{cause, remaining, {}}};
  }
  if (std::holds_alternative<client::ReleaseRequest>(request)) {
    return client::ReleaseResult{{}, has(R"("released":true)"), cause};
  }
  if (std::holds_alternative<client::CancelRequest>(request)) {
    return client::CancelResult{{},
                                has("STILL_GRANTED") ? client::CancelOutcome::kStillGranted
                                                     : client::CancelOutcome::kWaiterRemoved};
  }
  if (std::holds_alternative<client::OpenSessionRequest>(request)) {
    const client::SessionOpened opened{StringField(body, "session_id"), {}, ttl, remaining};
    return has(R"("opened":)") ? client::OpenSessionResult{{}, opened}
                               : client::OpenSessionResult{};
  }
  if (std::holds_alternative<client::KeepAliveRequest>(request)) {
    return client::KeepAliveResult{
        has(R"("alive":true)"), remaining, cause,
        std::strtoull(StringField(body, "revocations").c_str(), nullptr, 10)};
  }
  return client::CloseSessionResult{has(R"("closed":true)"), cause};
}

}  // namespace

std::string EncodeFleetRequest(const client::Request& request, std::string_view host,
                               std::string_view token) {
  const auto post = [&](const char* path, const auto& message, const std::string& members) {
    std::string out;
    AppendPost(out, path, host, token,
               fmt::format(R"({{"namespace":"{}"{}}})", message.namespace_name, members));
    return out;
  };
  if (const auto* acquire = std::get_if<client::AcquireRequest>(&request)) {
    return post("/v1/locks/acquire", *acquire,
                TextMember("resource", acquire->resource) + CallerMembers(*acquire) +
                    TextMember("session_id", acquire->session_id) +
                    DurationMember("ttl", acquire->ttl) + DurationMember("wait", acquire->wait));
  }
  if (const auto* renew = std::get_if<client::RenewRequest>(&request)) {
    return post("/v1/locks/renew", *renew,
                TextMember("resource", renew->resource) + TextMember("lease_id", renew->lease_id));
  }
  if (const auto* release = std::get_if<client::ReleaseRequest>(&request)) {
    return post(
        "/v1/locks/release", *release,
        TextMember("resource", release->resource) + TextMember("lease_id", release->lease_id));
  }
  if (const auto* cancel = std::get_if<client::CancelRequest>(&request)) {
    return post("/v1/locks/cancel", *cancel,
                TextMember("resource", cancel->resource) + CallerMembers(*cancel));
  }
  if (const auto* open = std::get_if<client::OpenSessionRequest>(&request)) {
    return post("/v1/sessions/open", *open,
                CallerMembers(*open) + DurationMember("ttl", open->ttl));
  }
  if (const auto* keep = std::get_if<client::KeepAliveRequest>(&request)) {
    return post("/v1/sessions/keep-alive", *keep, TextMember("session_id", keep->session_id));
  }
  const auto& close = std::get<client::CloseSessionRequest>(request);
  return post("/v1/sessions/close", close, TextMember("session_id", close.session_id));
}

std::optional<FleetResponse> DecodeFleetResponse(const client::Request& request,
                                                 std::string_view in) {
  const std::string head = absl::AsciiStrToLower(std::string(in.substr(0, in.find("\r\n\r\n"))));
  const std::optional<Answer> answer = TakeHttpResponse(in);
  if (!answer.has_value()) {
    return std::nullopt;
  }
  FleetResponse response{.outcome = {},
                         .leader = HeaderField(head, "holdfast-leader"),
                         .closes = HeaderField(head, "connection") == "close"};
  if (answer->good) {
    response.outcome = DecodeFleetReply(request, answer->text);
  } else {
    response.outcome = DecodeFleetFailure(head, answer->text);
  }
  return response;
}

}  // namespace holdfast::bench
