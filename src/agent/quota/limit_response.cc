// Formats the RateLimit headers and the problem body of an admission decision.
#include "agent/quota/limit_response.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "common/http/problem.h"

namespace holdfast::agent {
namespace {

constexpr const char* kTypes = "https://iana.org/assignments/http-problem-types#";
// The window, in seconds, for which the rate is reported.
constexpr std::uint64_t kWindow = 60;
constexpr std::size_t kDecimals = 3;

// HTTP structured fields allow integers of at most 15 digits.
std::uint64_t ClampToFieldInteger(std::uint64_t number) {
  return std::min<std::uint64_t>(number, 999'999'999'999'999);
}

std::uint64_t DivideRoundingUp(std::uint64_t a, std::uint64_t b) {
  return a / b + (a % b == 0 ? 0 : 1);
}

// Formats RateLimit-Policy. "rate" is the refill per minute. "burst" is the capacity, with the time
// that it takes to fill.
std::string PolicyOf(const QuotaSize& lease) {
  std::string policy = fmt::format("\"rate\";q={};w={}",
                                   ClampToFieldInteger(lease.rate * kWindow / kOneToken), kWindow);
  if (lease.rate > 0) {
    const std::uint64_t seconds =
        std::max<std::uint64_t>(DivideRoundingUp(lease.burst, lease.rate), 1);
    policy += fmt::format(", \"burst\";q={};w={}", ClampToFieldInteger(lease.burst / kOneToken),
                          ClampToFieldInteger(seconds));
  }
  return policy;
}

// Formats RateLimit. `t` is the time until more tokens are available, which equals Retry-After for
// a refusal.
std::string LimitOf(const bucket::Decision& decision, const QuotaSize& lease,
                    std::int64_t retry_after) {
  const MilliTokens left = std::min(decision.left, lease.burst) / kOneToken;
  std::string limit = fmt::format("\"rate\";r={}", ClampToFieldInteger(left));
  if (!decision.admitted) {
    limit += fmt::format(";t={}", retry_after);
  } else if (lease.rate > 0) {
    limit += fmt::format(";t={}", ClampToFieldInteger(DivideRoundingUp(kOneToken, lease.rate)));
  }
  return limit;
}

struct Problem {
  int status;
  const char* type;
  const char* title;
  const char* detail;
  const char* reason;
  const char* policy;  // The violated policy, or null.
};

Problem ProblemOf(bucket::Verdict verdict) {
  switch (verdict) {
    case bucket::Verdict::kAboveBurst:
      return {429,
              "quota-exceeded",
              "Quota exceeded",
              "the cost exceeds this agent's share of the burst; the agent is requesting a larger "
              "share",
              "ABOVE_BURST",
              "burst"};
    case bucket::Verdict::kNoLease:
      return {503,
              "temporary-reduced-capacity",
              "Temporary reduced capacity",
              "this agent has no lease for the pool: its first lease is still pending, the pool "
              "does not exist or lacks this region, or the service is unreachable",
              "NO_LEASE",
              nullptr};
    case bucket::Verdict::kPaid:
    case bucket::Verdict::kPaidByReserve:
    case bucket::Verdict::kEmpty:
    case bucket::Verdict::kAbovePool:
      break;
  }
  return {429, "quota-exceeded", "Quota exceeded", "not enough tokens are left", "EMPTY", "rate"};
}

std::string BodyOf(const Problem& problem, std::int64_t retry_after) {
  http::Problem body{problem.status, problem.reason, problem.detail,
                     std::string(kTypes) + problem.type, problem.title};
  if (problem.policy != nullptr) {
    body.extensions.emplace_back("violated-policies", std::vector<std::string>{problem.policy});
  }
  return http::ProblemJson(body.Add("retry_after", fmt::format("{}s", retry_after)));
}

}  // namespace

Result<MilliTokens> ParseCost(std::string_view text) {
  const std::size_t point = std::min(text.find('.'), text.size());
  const std::string_view whole = text.substr(0, point);
  std::string_view part = text.substr(std::min(point + 1, text.size()));
  while (!part.empty() && part.back() == '0') {
    part.remove_suffix(1);
  }
  std::string digits(whole);
  digits += part;
  const bool is_number =
      !whole.empty() && whole.size() <= 13 && part.size() <= kDecimals &&
      std::all_of(digits.begin(), digits.end(), [](char c) { return c >= '0' && c <= '9'; });
  if (is_number) {
    digits.append(kDecimals - part.size(), '0');
    if (const MilliTokens cost = std::stoull(digits); cost <= kMilliTokensMax) {
      return cost;
    }
  }
  return InvalidArgument("cost", "0 to 1000000000000 tokens, with at most three decimals",
                         "the cost is not a valid number of tokens");
}

std::int64_t RetryAfterSeconds(Duration retry_after, double jitter) {
  const double seconds =
      static_cast<double>(std::min(retry_after, bucket::kRetryMax).count()) / 1e9;
  const double later = seconds + jitter * std::min(seconds / 10, 5.0);
  const auto whole = static_cast<std::int64_t>(later);
  return std::max<std::int64_t>(whole + (static_cast<double>(whole) < later ? 1 : 0), 1);
}

http::HttpResponse MakeLimitResponse(const bucket::Decision& decision, const QuotaSize& lease,
                                     double jitter) {
  if (!decision.admitted && decision.verdict == bucket::Verdict::kAbovePool) {
    return http::ProblemResponse(
        InvalidArgument("cost", "at most the burst of the pool",
                        "the cost exceeds the pool's burst, so the request can never be admitted"));
  }
  http::HttpResponse response;
  const std::int64_t retry_after = RetryAfterSeconds(decision.retry_after, jitter);
  if (decision.admitted) {
    response = http::JsonResponse(R"({"allowed":true})");
  } else {
    const Problem problem = ProblemOf(decision.verdict);
    response.status = problem.status;
    response.content_type = http::kProblemContentType;
    response.body = BodyOf(problem, retry_after);
    response.AddField("Retry-After", std::to_string(retry_after));
  }
  if (lease != QuotaSize{}) {
    response.AddField("RateLimit-Policy", PolicyOf(lease));
    response.AddField("RateLimit", LimitOf(decision, lease, retry_after));
  }
  return response;
}

}  // namespace holdfast::agent
