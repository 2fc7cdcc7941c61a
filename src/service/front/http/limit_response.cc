// Chooses the status of a rate limit decision, and formats its headers and its body.
#include "service/front/http/limit_response.h"

#include <algorithm>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include <fmt/compile.h>
#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/rate_limit_headers.h"
#include "common/http/problem.h"
#include "service/limits/decisions.h"

namespace holdfast::http {
namespace {

using core::WindowKind;
using limits::Decision;
using limits::Reason;
using Decisions = std::span<const Decision>;

// Returns what the caller can still spend. A key that the pool has no room for has nothing.
MilliTokens Spendable(const Decision& decision) {
  return decision.reason == Reason::kKeyLimit || limits::IsUndecided(decision)
             ? 0
             : std::min(decision.remaining, decision.limit.Capacity());
}

bool HasBalance(const Decision& decision) {
  return limits::HasLimit(decision) && !limits::IsUndecided(decision);
}

// A refusal without a retry time must not invite a tight loop.
std::uint64_t RetryMillis(const Decision& decision) {
  const std::int64_t millis = limits::MillisRoundedUp(decision.retry_after);
  return millis > 0 ? static_cast<std::uint64_t>(millis) : 1000;
}

// Returns the period of a token bucket, or the length of the decision's window.
std::uint64_t PeriodSeconds(const Decision& decision) {
  const core::LimitSpec& limit = decision.limit;
  if (limit.window == WindowKind::kNone || limit.window == WindowKind::kFixed) {
    return limit.period;
  }
  return static_cast<std::uint64_t>(decision.window.end - decision.window.start);
}

void AddRateLimitFields(const LimitRequest& request, Decisions decisions, double jitter,
                        HttpResponse& response) {
  std::vector<BucketHeaderState> buckets;
  buckets.reserve(decisions.size());
  for (std::size_t i = 0; i < decisions.size(); ++i) {
    const Decision& decision = decisions[i];
    if (!limits::HasLimit(decision)) {
      continue;
    }
    BucketHeaderState& bucket = buckets.emplace_back(BucketHeaderState{
        .pool = decisions.size() > 1 ? request.prices[i].pool : std::string_view(),
        .tokens = decision.limit.tokens,
        .period = PeriodSeconds(decision),
        .burst = decision.limit.burst,
        .is_window = decision.limit.window != WindowKind::kNone,
        .is_leased = decision.mode == limits::Mode::kLeased,
        .debt = decision.debt,
        .reset_after = decision.reset_after});
    if (!decision.admitted || !limits::IsUndecided(decision)) {
      bucket.remaining = Spendable(decision);
    }
    if (!decision.admitted) {
      bucket.retry_seconds = limits::RetryAfterSeconds(decision.retry_after, jitter);
    }
  }
  const RateLimitHeaders headers = FormatRateLimitHeaders(buckets);
  response.fields.reserve(response.fields.size() + headers.policy.size() + headers.limit.size() +
                          std::string_view("RateLimit-Policy: \r\nRateLimit: \r\n").size());
  if (!headers.policy.empty()) {
    response.AddField("RateLimit-Policy", headers.policy);
  }
  if (!headers.limit.empty()) {
    response.AddField("RateLimit", headers.limit);
  }
}

// Returns the start of the window that all decisions with a window have. A refund needs it even if
// a token bucket binds.
std::optional<std::int64_t> FindSharedWindow(Decisions decisions) {
  std::optional<std::int64_t> shared;
  for (const Decision& decision : decisions) {
    if (!HasBalance(decision) || decision.window.empty()) {
      continue;
    }
    if (shared.has_value() && *shared != decision.window.start) {
      return std::nullopt;
    }
    shared = decision.window.start;
  }
  return shared;
}

// Appends members to a JSON object that already has one. Neither pool names nor reasons need
// escapes, and every decision would pay for a JsonWriter's search for them.
class MemberWriter {
 public:
  void Raw(std::string_view text) { out_.append(text); }

  // Writes `thousandths` / 1000 exactly, without trailing zeros.
  void Decimal(std::uint64_t thousandths) {
    Integer(thousandths / 1000);
    if (std::uint64_t rest = thousandths % 1000; rest > 0) {
      out_.push_back('.');
      for (; rest > 0; rest = rest % 100 * 10) {
        out_.push_back(static_cast<char>('0' + rest / 100));
      }
    }
  }

  template <typename Number>
  void Integer(Number number) {
    const fmt::format_int digits(number);
    Raw({digits.data(), digits.size()});
  }

  void Bucket(const Decision& decision, std::optional<std::int64_t> window) {
    if (HasBalance(decision)) {
      Balance(decision);
    }
    if (window.has_value()) {
      Raw(R"(,"window":)");
      Integer(*window);
    }
    if (!decision.admitted) {
      Raw(R"(,"retry_after_ms":)");
      Integer(RetryMillis(decision));
    }
  }

  void Results(const LimitRequest& request, Decisions decisions) {
    Raw(R"(,"results":[)");
    for (std::size_t i = 0; i < decisions.size(); ++i) {
      Raw(i == 0 ? R"({"pool":")" : R"(,{"pool":")");
      Raw(request.prices[i].pool);
      Raw("\"");
      Bucket(decisions[i], FindSharedWindow(decisions.subspan(i, 1)));
      if (!decisions[i].admitted) {
        ReasonMember(decisions[i].reason);
      }
      Raw("}");
    }
    Raw("]");
  }

  void ReasonMember(Reason reason) {
    fmt::format_to(fmt::appender(out_), FMT_COMPILE(R"(,"reason":"{}")"),
                   limits::ReasonName(reason));
  }

  std::string Take() const { return fmt::to_string(out_); }

 private:
  void Balance(const Decision& decision) {
    Raw(R"(,"capacity":)");
    Decimal(decision.limit.Capacity());
    Raw(R"(,"remaining":)");
    Decimal(Spendable(decision));
    if (decision.mode != limits::Mode::kLeased) {
      Raw(R"(,"used":)");
      Decimal(decision.used);
    }
    if (decision.capped > 0) {
      Raw(R"(,"capped":)");
      Decimal(decision.capped);
    }
    Raw(R"(,"reset_after_ms":)");
    Integer(limits::MillisRoundedUp(decision.reset_after));
  }

  fmt::memory_buffer out_;
};

Problem DraftProblem(int status, const char* type, const char* title, const char* detail) {
  return {.status = status,
          .detail = detail,
          .type = std::string("https://iana.org/assignments/http-problem-types#") + type,
          .title = title};
}

Problem ReducedCapacity(const char* detail) {
  return DraftProblem(503, "temporary-reduced-capacity", "Temporary reduced capacity", detail);
}

// Only the debt of a leased pool surely comes from charges. Others can be reserved turns, or the
// result of a lower limit.
const char* ExplainExceededQuota(const limits::Price& price, const Decision& decision) {
  if (decision.reason == Reason::kAboveBurst) {
    return "the cost exceeds this agent's share of the burst; the agent is requesting a larger "
           "share";
  }
  if (decision.mode == limits::Mode::kLeased) {
    return decision.debt > 0 ? "earlier charges have left a debt" : "not enough tokens are left";
  }
  if (decision.limit.IsZero()) {
    return "the limit is 0";
  }
  if (price.wait > Duration::zero() && decision.limit.window == WindowKind::kNone) {
    return "the next free turn is further away than the wait";
  }
  return decision.debt > 0 ? "earlier requests have taken more tokens than the bucket had"
                           : "not enough tokens are left";
}

// Returns the names that RateLimit-Policy gives to the limits that have refused the request.
std::vector<std::string> ViolatedPolicies(const LimitRequest& request, Decisions decisions) {
  if (decisions.size() == 1) {
    return {decisions.front().reason == Reason::kAboveBurst ? "burst" : "rate"};
  }
  std::vector<std::string> pools;
  for (std::size_t i = 0; i < decisions.size(); ++i) {
    const Reason reason = decisions[i].reason;
    if (!decisions[i].admitted && (reason == Reason::kEmpty || reason == Reason::kAboveBurst) &&
        std::ranges::count(pools, request.prices[i].pool) == 0) {
      pools.push_back(request.prices[i].pool);
    }
  }
  return pools;
}

// What a flood can cause is a 429, because callers may admit requests after a 503.
Problem ProblemOfRefusal(const LimitRequest& request, Decisions decisions, std::size_t binding) {
  const Reason reason = decisions[binding].reason;
  if (reason == Reason::kNoLease) {
    return ReducedCapacity(
        "this agent has no lease for the pool: its first lease is still pending, the pool does "
        "not exist or lacks this region, or the service is unreachable");
  }
  if (reason == Reason::kUnavailable) {
    return ReducedCapacity("the service has not decided the request in time");
  }
  if (reason == Reason::kKeyLimit) {
    return {.status = 429,
            .detail =
                "the key is new, and the pool has no room for more keys within its max_keys, its "
                "namespace's policy quota_share_percent and the service's limit"};
  }
  if (reason == Reason::kOverloaded) {
    return {.status = 429, .detail = "too many requests are waiting for the service"};
  }
  Problem problem = DraftProblem(429, "quota-exceeded", "Quota exceeded",
                                 ExplainExceededQuota(request.prices[binding], decisions[binding]));
  problem.extensions.emplace_back("violated-policies", ViolatedPolicies(request, decisions));
  return problem;
}

// These two begin the response, and leave the object in `body` open.
HttpResponse BeginRefusal(const LimitRequest& request, Decisions decisions, std::size_t binding,
                          double jitter, MemberWriter& body) {
  const Decision& decision = decisions[binding];
  Problem problem = ProblemOfRefusal(request, decisions, binding);
  problem.reason = limits::ReasonName(decision.reason);
  const std::string json = ProblemJson(problem);
  body.Raw(std::string_view(json).substr(0, json.size() - 1));
  body.Raw(R"(,"retry_after":")");
  body.Decimal(RetryMillis(decision));
  body.Raw("s\"");
  HttpResponse response{.status = problem.status, .content_type = kProblemContentType};
  response.AddField("Retry-After",
                    std::to_string(limits::RetryAfterSeconds(decision.retry_after, jitter)));
  return response;
}

HttpResponse BeginAdmission(Decisions decisions, MemberWriter& body) {
  HttpResponse response = JsonResponse({});
  body.Raw(R"({"allowed":true)");
  if (const auto uncounted = std::ranges::find_if(decisions, limits::IsUncounted);
      uncounted != decisions.end()) {
    body.Raw(R"(,"counted":false)");
    body.ReasonMember(uncounted->reason);
    response.AddField("Holdfast-Uncounted", limits::ReasonName(uncounted->reason));
  }
  if (const Duration turn = limits::TurnAfter(decisions); turn > Duration::zero()) {
    body.Raw(R"(,"wait_ms":)");
    body.Integer(limits::MillisRoundedUp(turn));
  }
  return response;
}

double RandomJitter() {
  thread_local std::minstd_rand random{std::random_device{}()};
  return std::uniform_real_distribution<double>(0, 1)(random);
}

// Many proxies treat any status other than 2xx, 401, 403 and 429 as their own failure, and some
// then admit everyone. So whatever a client can cause gets the status of a refusal, and so does
// everything else unless the proxy asks for 503.
HttpResponse ForProxy(const LimitRequest& request, HttpResponse response) {
  if (response.status != 200) {
    response.status =
        request.wants_503 && response.status != 429 ? 503 : request.refusal_status.value_or(429);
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

HttpResponse MistakeResponse(const LimitRequest& request, const limits::Price& price,
                             const Decision& decision) {
  Error error = limits::MistakeError(price, decision);
  if (request.from_proxy && request.prices.size() > 1 &&
      decision.reason == Reason::kKeyUnexpected) {
    error.message += "; name it as " + price.pool + ";no_key";
  }
  return LimitErrorResponse(request, error);
}

}  // namespace

HttpResponse DescribeDecisions(const LimitRequest& request, Decisions decisions, double jitter) {
  const std::size_t binding = limits::FindBindingPrice(request.prices, decisions);
  const Decision& decision = decisions[binding];
  HF_CHECK(decision.admitted || !limits::IsMistake(decision.reason), "a mistake is an error");
  MemberWriter body;
  HttpResponse response = decision.admitted
                              ? BeginAdmission(decisions, body)
                              : BeginRefusal(request, decisions, binding, jitter, body);
  AddRateLimitFields(request, decisions, jitter, response);
  if (request.from_proxy) {
    return ForProxy(request, std::move(response));
  }
  body.Bucket(decision, FindSharedWindow(decisions));
  if (request.lists_prices) {
    body.Results(request, decisions);
  }
  body.Raw("}");
  response.body = body.Take();
  return response;
}

HttpResponse MakeLimitResponse(const LimitRequest& request,
                               const Result<std::vector<Decision>>& decisions) {
  if (!decisions.ok()) {
    return LimitErrorResponse(request, decisions.error());
  }
  HF_CHECK(decisions->size() == request.prices.size(), "each price has a decision");
  if (const auto mistaken = limits::FindMistakenPrice(*decisions)) {
    return MistakeResponse(request, request.prices[*mistaken], (*decisions)[*mistaken]);
  }
  const bool is_refused = !std::ranges::all_of(*decisions, &Decision::admitted);
  return DescribeDecisions(request, *decisions, is_refused ? RandomJitter() : 0);
}

}  // namespace holdfast::http
