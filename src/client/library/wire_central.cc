// Converts between the public types of holdfast/central_pools.h and their protobuf messages.
#include "client/library/wire_central.h"

#include <algorithm>
#include <array>

#include "client/library/decode_parts.h"
#include "common/base/errors.h"
#include "common/base/limit_key.h"
#include "holdfast/v1/agent.pb.h"
#include "holdfast/v1/central_quota.pb.h"

namespace holdfast::client {
namespace {

void WriteLimitSpec(const LimitSpec& from, v1::LimitSpec& to) {
  to.set_tokens(from.tokens);
  to.set_period_seconds(from.period_seconds);
  to.set_burst(from.burst);
  to.set_window(static_cast<v1::LimitSpec::Window>(from.window));
  to.set_window_offset_seconds(from.window_offset_seconds);
  to.set_per_key(from.per_key);
  to.set_max_keys(from.max_keys);
  if (from.max_debt.has_value()) {
    to.set_max_debt(*from.max_debt);
  }
  to.set_allow_refund(from.allow_refund);
  to.set_shadow(from.shadow);
  to.set_allow_when_unavailable(from.allow_when_unavailable);
  WriteDuration(from.timeout, *to.mutable_timeout());
}

LimitSpec ReadLimitSpec(const v1::LimitSpec& from) {
  return {.tokens = from.tokens(),
          .period_seconds = from.period_seconds(),
          .burst = from.burst(),
          .window = static_cast<LimitWindow>(from.window()),
          .window_offset_seconds = from.window_offset_seconds(),
          .per_key = from.per_key(),
          .max_keys = from.max_keys(),
          .max_debt = from.has_max_debt() ? std::optional(from.max_debt()) : std::nullopt,
          .allow_refund = from.allow_refund(),
          .shadow = from.shadow(),
          .allow_when_unavailable = from.allow_when_unavailable(),
          .timeout = DurationOf(from.timeout())};
}

TakeRefusal RefusalOfVerdict(v1::TakeResult::Verdict verdict) {
  switch (static_cast<int>(verdict)) {
    case v1::TakeResult::OK:
      return TakeRefusal::kNone;
    case v1::TakeResult::EMPTY:
      return TakeRefusal::kEmpty;
    case v1::TakeResult::KEY_LIMIT:
      return TakeRefusal::kKeyLimit;
    case v1::TakeResult::ABOVE_LIMIT:
      return TakeRefusal::kAboveBurst;
    default:
      return TakeRefusal::kOther;
  }
}

PriceResult ReadPriceResult(const v1::TakeResult& from) {
  return {.refusal = RefusalOfVerdict(from.verdict()),
          .mode = LimitMode::kCentral,
          .remaining = from.remaining(),
          .debt = from.debt(),
          .capped = from.capped(),
          .retry_after = DurationOf(from.retry_after()),
          .reset_after = DurationOf(from.reset_after())};
}

// Returns an error if the verdict is a mistake of the caller.
Status CheckVerdict(v1::TakeResult::Verdict verdict, const Price& price) {
  const std::string pool = "the pool " + price.pool;
  switch (static_cast<int>(verdict)) {
    case v1::TakeResult::NO_POOL:
      return Error{ErrorCode::kNotFound, "there is no central pool " + price.pool, "pool",
                   "an existing central pool"};
    case v1::TakeResult::KEY_MISSING:
      return InvalidArgument("key", "at least one byte",
                             pool + " is per key, but the request has no key");
    case v1::TakeResult::KEY_UNEXPECTED:
      return InvalidArgument("key", "none", pool + " is not per key, but the request has a key");
    case v1::TakeResult::REFUND_FORBIDDEN:
      return InvalidArgument("action", "take, check or charge",
                             pool + " does not allow refunds or resets: set allow_refund");
    case v1::TakeResult::ABOVE_LIMIT:
      return InvalidArgument(
          "cost", "at most what a full bucket holds",
          "the cost exceeds the limit of " + pool + ", so the request can never be admitted");
    default:
      return {};
  }
}

CentralPool ReadCentralPool(const v1::CentralPool& from) {
  CentralPool to{.name = from.pool(),
                 .exists = from.exists(),
                 .spec = ReadLimitSpec(from.spec()),
                 .on_demand = from.on_demand(),
                 .keys = from.keys(),
                 .bucket = {},
                 .rates = {from.rates().requests(), from.rates().refused()},
                 .busiest_keys = {}};
  if (from.has_bucket()) {
    to.bucket = ReadPriceResult(from.bucket());
  }
  for (const v1::CentralPool::BusyKey& busy : from.busiest_keys()) {
    to.busiest_keys.push_back({busy.key(), {busy.rates().requests(), busy.rates().refused()}});
  }
  return to;
}

// The requests to a server and to an agent have the same fields for a price.
template <typename Message>
void WritePrices(const std::vector<Price>& prices, Message& request) {
  for (const Price& price : prices) {
    auto& to = *request.add_prices();
    to.set_pool(price.pool);
    to.set_key(ToStoredKey(price.key));
    to.set_cost(price.cost);
    to.set_action(static_cast<decltype(to.action())>(price.action));
  }
}

void AddPriceResult(const PriceResult& price, TakeResult& result) {
  result.prices.push_back(price);
  if (!result.admitted) {
    result.retry_after = std::max(result.retry_after, price.retry_after);
  }
}

}  // namespace

const char* Name(LimitMode mode) {
  constexpr std::array kNames{"leased", "central", "local"};
  const auto number = static_cast<std::size_t>(mode);
  return number < kNames.size() ? kNames[number] : "unknown";
}

const char* Name(TakeRefusal refusal) {
  constexpr std::array kNames{"NONE",      "EMPTY",       "ABOVE_BURST", "NO_LEASE",
                              "KEY_LIMIT", "UNAVAILABLE", "OVERLOADED",  "OTHER"};
  return kNames[std::min(static_cast<std::size_t>(refusal), kNames.size() - 1)];
}

RawRequest EncodeSetCentralPool(const std::string& namespace_name, const std::string& pool,
                                const LimitSpec& spec) {
  v1::SetCentralPoolRequest request;
  request.set_namespace_(namespace_name);
  request.set_pool(pool);
  WriteLimitSpec(spec, *request.mutable_spec());
  return Raw("/holdfast.v1.CentralQuota/SetCentralPool", request);
}

RawRequest EncodeDropCentralPool(const std::string& namespace_name, const std::string& pool) {
  v1::DropCentralPoolRequest request;
  request.set_namespace_(namespace_name);
  request.set_pool(pool);
  return Raw("/holdfast.v1.CentralQuota/DropCentralPool", request);
}

RawRequest EncodeDescribeCentralPool(const std::string& namespace_name, const std::string& pool,
                                     std::string_view key) {
  v1::DescribeCentralPoolRequest request;
  request.set_namespace_(namespace_name);
  request.set_pool(pool);
  request.set_key(ToStoredKey(key));
  return Raw("/holdfast.v1.CentralQuota/DescribeCentralPool", request);
}

RawRequest EncodeListCentralPools(const std::string& namespace_name, const std::string& prefix,
                                  const std::string& page_token) {
  v1::ListCentralPoolsRequest request;
  request.set_namespace_(namespace_name);
  request.set_prefix(prefix);
  request.set_page_token(page_token);
  return Raw("/holdfast.v1.CentralQuota/ListCentralPools", request);
}

RawRequest EncodeTake(const std::string& namespace_name, const std::vector<Price>& prices) {
  v1::TakeRequest request;
  request.set_namespace_(namespace_name);
  WritePrices(prices, request);
  return Raw("/holdfast.v1.CentralQuota/Take", request);
}

RawRequest EncodeAllow(const std::vector<Price>& prices) {
  v1::AllowRequest request;
  WritePrices(prices, request);
  return Raw("/holdfast.v1.Agent/Allow", request);
}

Result<SetCentralPoolResult> DecodeSetCentralPool(std::string_view body) {
  v1::SetCentralPoolResponse from;
  if (!Parse(body, from)) {
    return Unreadable("SetCentralPool");
  }
  return SetCentralPoolResult{.accepted = from.accepted(), .limit = from.limit()};
}

Result<bool> DecodeDropCentralPool(std::string_view body) {
  v1::DropCentralPoolResponse from;
  if (!Parse(body, from)) {
    return Unreadable("DropCentralPool");
  }
  return from.existed();
}

Result<CentralPool> DecodeDescribeCentralPool(std::string_view body) {
  v1::CentralPool from;
  if (!Parse(body, from)) {
    return Unreadable("DescribeCentralPool");
  }
  return ReadCentralPool(from);
}

Result<CentralPoolPage> DecodeListCentralPools(std::string_view body) {
  v1::ListCentralPoolsResponse from;
  if (!Parse(body, from)) {
    return Unreadable("ListCentralPools");
  }
  CentralPoolPage to{.pools = {}, .next_page_token = from.next_page_token()};
  for (const v1::CentralPool& pool : from.pools()) {
    to.pools.push_back(ReadCentralPool(pool));
  }
  return to;
}

Result<TakeResult> DecodeTake(std::string_view body, const std::vector<Price>& prices) {
  v1::TakeResponse from;
  if (!Parse(body, from) || static_cast<std::size_t>(from.results_size()) != prices.size()) {
    return Unreadable("Take");
  }
  TakeResult to{.admitted = from.admitted(), .prices = {}};
  for (const v1::TakeResult& result : from.results()) {
    // A pool in shadow mode admits even a cost that exceeds its limit.
    if (const Status valid = CheckVerdict(result.verdict(), prices[to.prices.size()]);
        !valid.ok() && !to.admitted) {
      return valid.error();
    }
    AddPriceResult(ReadPriceResult(result), to);
  }
  return to;
}

Result<TakeResult> DecodeAllow(std::string_view body, const std::vector<Price>& prices) {
  v1::AllowResponse from;
  if (!Parse(body, from) || static_cast<std::size_t>(from.answers_size()) != prices.size()) {
    return Unreadable("Allow");
  }
  TakeResult to{.admitted = from.allowed(), .prices = {}};
  for (const v1::AllowResponse::Answer& answer : from.answers()) {
    if (!answer.not_found().empty() && !to.admitted) {
      return Error{ErrorCode::kNotFound, answer.not_found(), "pool",
                   "a pool that the agent serves"};
    }
    // The values of TakeRefusal up to kOther are those of the API.
    const auto refusal = static_cast<unsigned>(
        answer.refusal() != v1::AllowResponse::NONE ? answer.refusal() : answer.waived());
    AddPriceResult({.refusal = static_cast<TakeRefusal>(
                        std::min(refusal, static_cast<unsigned>(TakeRefusal::kOther))),
                    .mode = static_cast<LimitMode>(answer.mode()),
                    .remaining = answer.left(),
                    .debt = answer.debt(),
                    .retry_after = DurationOf(answer.retry_after()),
                    .reset_after = DurationOf(answer.reset_after())},
                   to);
  }
  return to;
}

}  // namespace holdfast::client
