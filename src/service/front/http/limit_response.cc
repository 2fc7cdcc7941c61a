// Formats the RateLimit headers and the problem body of a rate limit decision.
#include "service/front/http/limit_response.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/http/problem.h"

namespace holdfast::http {
namespace {

using core::WindowKind;
using limits::Decision;
using limits::Reason;

// This holds the product of an amount and a period.
__extension__ using WideNumber = unsigned __int128;

// HTTP structured fields allow integers of at most 15 digits.
std::uint64_t ClampToFieldInteger(WideNumber number) {
  return static_cast<std::uint64_t>(std::min<WideNumber>(number, 999'999'999'999'999));
}

// Returns how long a token bucket takes to gain `amount`, rounded up. Its rate must not be 0.
std::uint64_t SecondsToGain(const core::LimitSpec& limit, MilliTokens amount) {
  return ClampToFieldInteger((WideNumber{amount} * limit.period + limit.tokens - 1) / limit.tokens);
}

std::uint64_t SecondsRoundedUp(Duration duration) {
  return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::seconds>(duration).count());
}

// Returns the length of the decision's window in seconds.
std::uint64_t WindowSeconds(const Decision& decision, WallTime now) {
  namespace chrono = std::chrono;
  if (decision.limit.window == WindowKind::kFixed) {
    return decision.limit.period;
  }
  // A day before its end lies within the window, even if this clock differs from the server's. The
  // end is unknown if the service has not responded.
  const Duration ahead = decision.reset_after > Duration::zero()
                             ? decision.reset_after - chrono::days(1)
                             : Duration::zero();
  const chrono::sys_days inside(chrono::floor<chrono::days>(
      now.time_since_epoch() + ahead - chrono::seconds(decision.limit.window_offset)));
  const chrono::year_month_day date(inside);
  const unsigned days =
      decision.limit.window == WindowKind::kYear
          ? (date.year().is_leap() ? 366U : 365U)
          : static_cast<unsigned>((date.year() / date.month() / chrono::last).day());
  return std::uint64_t{days} * 86'400;
}

// Formats the refill of a token bucket. The quota must be a whole number, so the window is the
// smallest multiple of the period in which the bucket gains one.
std::string RatePolicy(const Decision& decision) {
  WideNumber tokens = decision.limit.tokens;
  WideNumber window = decision.limit.period;
  bool may_round = false;
  if (decision.mode == limits::Mode::kLeased) {
    // A share is an odd number that keeps changing, so it is given per minute if that is within 1
    // %.
    tokens *= 60;
    window *= 60;
    may_round = tokens >= WideNumber{100} * kOneToken;
  }
  const std::uint64_t periods =
      may_round ? 1
                : kOneToken / std::gcd(static_cast<std::uint64_t>(tokens % kOneToken), kOneToken);
  return fmt::format("\"rate\";q={};w={}", ClampToFieldInteger(tokens * periods / kOneToken),
                     ClampToFieldInteger(window * periods));
}

// Formats RateLimit-Policy. A token bucket also has the policy "burst", which is its capacity with
// the time that it takes to fill.
std::string PolicyField(const Decision& decision, WallTime now) {
  const core::LimitSpec& limit = decision.limit;
  const std::uint64_t capacity = ClampToFieldInteger(limit.Capacity() / kOneToken);
  if (limit.window != WindowKind::kNone) {
    return fmt::format("\"rate\";q={};w={}", capacity, WindowSeconds(decision, now));
  }
  if (limit.tokens == 0) {
    return RatePolicy(decision);
  }
  return fmt::format("{}, \"burst\";q={};w={}", RatePolicy(decision), capacity,
                     std::max<std::uint64_t>(SecondsToGain(limit, limit.burst), 1));
}

// Returns when the bucket has one more whole token, after paying any debt.
std::uint64_t SecondsUntilMore(const Decision& decision) {
  const std::uint64_t until_full = SecondsRoundedUp(decision.reset_after);
  if (decision.limit.window != WindowKind::kNone) {
    return until_full;
  }
  const std::uint64_t until_next =
      SecondsToGain(decision.limit, decision.debt + kOneToken - decision.remaining % kOneToken);
  return until_full > 0 ? std::min(until_next, until_full) : until_next;
}

// Formats RateLimit. For a refusal, `t` equals Retry-After.
std::string LimitField(const Decision& decision, std::int64_t retry_after) {
  const bool is_turned_away = decision.reason == Reason::kKeyLimit ||
                              decision.reason == Reason::kUnavailable ||
                              decision.reason == Reason::kOverloaded;
  const MilliTokens left =
      is_turned_away ? 0 : std::min(decision.remaining, decision.limit.Capacity());
  std::string field = fmt::format("\"rate\";r={}", ClampToFieldInteger(left / kOneToken));
  if (!decision.admitted) {
    field += fmt::format(";t={}", retry_after);
  } else if (decision.limit.tokens > 0) {
    field += fmt::format(";t={}", SecondsUntilMore(decision));
  }
  return field;
}

Problem DraftProblem(int status, const char* type, const char* title, const char* detail) {
  return {.status = status,
          .detail = detail,
          .type = std::string("https://iana.org/assignments/http-problem-types#") + type,
          .title = title};
}

Problem QuotaExceeded(const char* policy, const char* detail) {
  Problem problem = DraftProblem(429, "quota-exceeded", "Quota exceeded", detail);
  problem.extensions.emplace_back("violated-policies", std::vector<std::string>{policy});
  return problem;
}

Problem ReducedCapacity(const char* detail) {
  return DraftProblem(503, "temporary-reduced-capacity", "Temporary reduced capacity", detail);
}

// What a flood can cause is a 429, because callers may admit requests after a 503.
Problem ProblemOfRefusal(const Decision& decision) {
  if (decision.reason == Reason::kAboveBurst) {
    return QuotaExceeded("burst",
                         "the cost exceeds this agent's share of the burst; the agent is "
                         "requesting a larger share");
  }
  if (decision.reason == Reason::kNoLease) {
    return ReducedCapacity(
        "this agent has no lease for the pool: its first lease is still pending, the pool does "
        "not exist or lacks this region, or the service is unreachable");
  }
  if (decision.reason == Reason::kUnavailable) {
    return ReducedCapacity("the service has not decided the request in time");
  }
  if (decision.reason == Reason::kKeyLimit) {
    return {.status = 429, .detail = "the key is new, and the pool has no room for more keys"};
  }
  if (decision.reason == Reason::kOverloaded) {
    return {.status = 429, .detail = "too many requests are waiting for the service"};
  }
  return QuotaExceeded("rate", decision.debt > 0 ? "earlier charges have left a debt"
                                                 : "not enough tokens are left");
}

double RandomJitter() {
  thread_local std::minstd_rand random{std::random_device{}()};
  return std::uniform_real_distribution<double>(0, 1)(random);
}

// Many proxies treat any status other than 2xx, 401, 403 and 429 as their own failure, and some
// then admit everyone. So whatever a client can cause gets the status of a refusal.
HttpResponse ForProxy(const LimitRequest& request, HttpResponse response) {
  if (response.status != 200) {
    response.status = request.refusal_status.value_or(429);
    if (response.Field("Retry-After").empty()) {
      response.AddField("Retry-After", "1");  // The pool may be created at any time.
    }
  }
  response.content_type = "text/plain";
  response.body.clear();
  return response;
}

HttpResponse LimitErrorResponse(const LimitRequest& request, const Error& error) {
  if (!request.from_proxy) {
    return ProblemResponse(error);
  }
  if (error.code != ErrorCode::kInvalidArgument) {
    return ForProxy(request, ProblemResponse(error));
  }
  // A client can leave out the header that has its key, or add one that names a pool. A proxy that
  // understands only one status gets that one, and the others pass the 400 and its explanation on.
  const bool client_can_cause = error.field == "key" || error.field == kConflictField;
  return ProblemResponse(error, client_can_cause ? request.refusal_status.value_or(400) : 400);
}

}  // namespace

HttpResponse DescribeDecision(const Decision& decision, WallTime now, double jitter) {
  HF_CHECK(decision.admitted || !limits::IsMistake(decision.reason), "a mistake is an error");
  HttpResponse response;
  const std::int64_t retry_after = limits::RetryAfterSeconds(decision.retry_after, jitter);
  if (decision.admitted) {
    response = JsonResponse(R"({"allowed":true})");
  } else {
    Problem problem = ProblemOfRefusal(decision);
    problem.reason = limits::ReasonName(decision.reason);
    response.status = problem.status;
    response.content_type = kProblemContentType;
    response.body = ProblemJson(problem.Add("retry_after", fmt::format("{}s", retry_after)));
    response.AddField("Retry-After", std::to_string(retry_after));
  }
  if (decision.limit.tokens == 0 && decision.limit.burst == 0) {
    return response;
  }
  // Without the service, nothing is known about the bucket.
  const bool is_undecided =
      decision.reason == Reason::kUnavailable || decision.reason == Reason::kOverloaded;
  response.AddField("RateLimit-Policy", PolicyField(decision, now));
  if (!decision.admitted || !is_undecided) {
    response.AddField("RateLimit", LimitField(decision, retry_after));
  }
  return response;
}

HttpResponse MakeLimitResponse(const LimitRequest& request, const Result<Decision>& decision) {
  if (!decision.ok()) {
    return LimitErrorResponse(request, decision.error());
  }
  if (!decision->admitted && limits::IsMistake(decision->reason)) {
    return LimitErrorResponse(request, limits::MistakeError(request.price, *decision));
  }
  HttpResponse response = DescribeDecision(*decision, WallNow(), RandomJitter());
  return request.from_proxy ? ForProxy(request, std::move(response)) : std::move(response);
}

}  // namespace holdfast::http
