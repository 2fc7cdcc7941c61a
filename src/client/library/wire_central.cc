// Converts between the public types of holdfast/central_pools.h and their protobuf messages.
#include "client/library/wire_central.h"

#include <algorithm>
#include <array>

#include "client/library/decode_parts.h"
#include "client/library/take_result.h"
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

// Adds the fields that the results of a server and of an agent have in common.
template <typename Message>
DecidedBucket WithUsage(PriceResult result, const Message& from, const v1::LimitSpec& limit) {
  DecidedBucket bucket{
      .result = result, .spec = ReadLimitSpec(limit), .window_end = from.window_end()};
  const LimitSpec& spec = bucket.spec;
  const bool is_known = spec.window != LimitWindow::kNone || spec.burst > 0 ||
                        (spec.period_seconds > 0 && result.mode != LimitMode::kLeased);
  if (!is_known || IsUndecided(result.refusal)) {
    return bucket;
  }
  bucket.result.limit = spec.window == LimitWindow::kNone ? spec.burst : spec.tokens;
  if (result.mode != LimitMode::kLeased) {
    bucket.result.used = from.used();
  }
  if (from.window_end() != from.window_start()) {
    bucket.result.window = from.window_start();
  }
  return bucket;
}

DecidedBucket ReadCentralBucket(const v1::TakeResult& from, const v1::LimitSpec& pool) {
  return WithUsage({.refusal = RefusalOfVerdict(from.verdict()),
                    .mode = LimitMode::kCentral,
                    .remaining = from.remaining(),
                    .debt = from.debt(),
                    .capped = from.capped(),
                    .retry_after = DurationOf(from.retry_after()),
                    .reset_after = DurationOf(from.reset_after())},
                   from, from.has_limit() ? from.limit() : pool);
}

WindowUsage ReadWindowUsage(const v1::WindowUsage& from) {
  return {.used = from.used(),
          .limit = from.limit(),
          .remaining = from.remaining(),
          .start = from.start(),
          .end = from.end(),
          .adjustment = from.adjustment(),
          .maybe_billed = from.maybe_billed()};
}

KeyUsage ReadKeyUsage(const v1::KeyUsage& from) {
  KeyUsage to{.key = from.key(),
              .key_hash = from.key_hash(),
              .plan = {},
              .current = ReadWindowUsage(from.current()),
              .previous = {},
              .reset_after = DurationOf(from.reset_after())};
  if (from.has_plan()) {
    const v1::KeyPlan& plan = from.plan();
    to.plan = {.tokens = plan.has_tokens() ? std::optional(plan.tokens()) : std::nullopt,
               .period_seconds = plan.period_seconds(),
               .burst = plan.burst(),
               .start_day = plan.start_day()};
  }
  if (from.has_previous()) {
    to.previous = ReadWindowUsage(from.previous());
  }
  for (const v1::WindowUsage& period : from.closed()) {
    to.closed.push_back(ReadWindowUsage(period));
  }
  return to;
}

// Returns an error if the verdict is a mistake of the caller.
Status CheckVerdict(const v1::TakeResult& result, const Price& price) {
  const std::string pool = "the pool " + price.pool;
  switch (static_cast<int>(result.verdict())) {
    case v1::TakeResult::NO_POOL:
      return Error{ErrorCode::kNotFound,
                   "there is no central pool " + price.pool +
                       (result.cause().empty() ? "" : ": " + result.cause()),
                   "pool", "an existing central pool"};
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
    case v1::TakeResult::WAIT_FORBIDDEN:
      return InvalidArgument("wait", "only for token buckets that have the same key",
                             "the request cannot reserve a turn: it needs a token bucket (a pool "
                             "with --rate), and all of its token buckets need the same key");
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
                 .busiest_keys = {},
                 .plans = from.plans(),
                 .store_keys = from.store_keys(),
                 .has_closed_periods = from.has_closed_periods(),
                 .has_lost_periods = from.has_lost_periods()};
  if (from.has_usage()) {
    to.usage = ReadKeyUsage(from.usage());
  }
  if (from.has_bucket()) {
    to.bucket = ReadCentralBucket(from.bucket(), from.spec()).result;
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
    to.set_key(price.hash_key ? HashLimitKey(price.key) : ToStoredKey(price.key));
    to.set_cost(price.cost);
    to.set_action(static_cast<decltype(to.action())>(price.action));
    if (price.window.has_value()) {
      to.set_window(*price.window);
    }
  }
}

}  // namespace

std::string HashLimitKey(std::string_view key) {
  return key.empty() ? std::string() : HashedKey(key);
}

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
                                const LimitSpec& spec, std::optional<bool> store_keys) {
  v1::SetCentralPoolRequest request;
  request.set_namespace_(namespace_name);
  request.set_pool(pool);
  WriteLimitSpec(spec, *request.mutable_spec());
  if (store_keys.has_value()) {
    request.set_store_keys(*store_keys);
  }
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

RawRequest EncodeSetKeyPlans(const std::string& namespace_name, const std::string& pool,
                             const std::vector<KeyPlanChange>& changes) {
  v1::SetKeyPlansRequest request;
  request.set_namespace_(namespace_name);
  request.set_pool(pool);
  for (const KeyPlanChange& change : changes) {
    v1::SetKeyPlansRequest::Change& to = *request.add_changes();
    to.set_key(ToStoredKey(change.key));
    if (!change.plan.has_value()) {
      continue;
    }
    v1::KeyPlan& plan = *to.mutable_plan();
    if (change.plan->tokens.has_value()) {
      plan.set_tokens(*change.plan->tokens);
    }
    plan.set_period_seconds(change.plan->period_seconds);
    plan.set_burst(change.plan->burst);
    plan.set_start_day(change.plan->start_day);
  }
  return Raw("/holdfast.v1.CentralQuota/SetKeyPlans", request);
}

RawRequest EncodeListKeyUsage(const ListKeyUsageRequest& request) {
  v1::ListKeyUsageRequest to;
  to.set_namespace_(request.namespace_name);
  to.set_pool(request.pool);
  to.set_page_size(request.page_size);
  to.set_page_token(request.page_token);
  to.set_only_plans(request.only_plans);
  to.set_closed(request.closed);
  return Raw("/holdfast.v1.CentralQuota/ListKeyUsage", to);
}

RawRequest EncodeTake(const std::string& namespace_name, const std::vector<Price>& prices,
                      Duration wait) {
  v1::TakeRequest request;
  request.set_namespace_(namespace_name);
  WritePrices(prices, request);
  if (wait != Duration::zero()) {
    for (v1::TakeRequest::Price& price : *request.mutable_prices()) {
      WriteDuration(wait, *price.mutable_wait());
    }
  }
  return Raw("/holdfast.v1.CentralQuota/Take", request);
}

RawRequest EncodeAllow(const std::vector<Price>& prices, Duration wait) {
  v1::AllowRequest request;
  WritePrices(prices, request);
  if (wait != Duration::zero()) {
    WriteDuration(wait, *request.mutable_wait());
  }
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

Result<SetKeyPlansResult> DecodeSetKeyPlans(std::string_view body) {
  v1::SetKeyPlansResponse from;
  if (!Parse(body, from)) {
    return Unreadable("SetKeyPlans");
  }
  return SetKeyPlansResult{.accepted = from.accepted(),
                           .limit = from.limit(),
                           .added = from.added(),
                           .changed = from.changed(),
                           .removed = from.removed()};
}

Result<KeyUsagePage> DecodeListKeyUsage(std::string_view body) {
  v1::ListKeyUsageResponse from;
  if (!Parse(body, from)) {
    return Unreadable("ListKeyUsage");
  }
  KeyUsagePage to{.keys = {}, .next_page_token = from.next_page_token()};
  for (const v1::KeyUsage& usage : from.keys()) {
    to.keys.push_back(ReadKeyUsage(usage));
  }
  return to;
}

Result<TakeResult> DecodeTake(std::string_view body, const std::vector<Price>& prices) {
  v1::TakeResponse from;
  if (!Parse(body, from) || static_cast<std::size_t>(from.results_size()) != prices.size()) {
    return Unreadable("Take");
  }
  std::vector<DecidedBucket> buckets;
  Duration turn_after{};
  for (const v1::TakeResult& result : from.results()) {
    const Price& price = prices[buckets.size()];
    // A pool in shadow mode admits even a cost that exceeds its limit.
    if (const Status valid = CheckVerdict(result, price); !valid.ok() && !from.admitted()) {
      return valid.error();
    }
    const auto pool = from.pools().find(price.pool);
    buckets.push_back(ReadCentralBucket(
        result, pool == from.pools().end() ? v1::LimitSpec::default_instance() : pool->second));
    turn_after = std::max(turn_after, DurationOf(result.turn_after()));
  }
  return MakeTakeResult(from.admitted(), prices, buckets, turn_after);
}

Result<TakeResult> DecodeAllow(std::string_view body, const std::vector<Price>& prices) {
  v1::AllowResponse from;
  if (!Parse(body, from) || static_cast<std::size_t>(from.answers_size()) != prices.size()) {
    return Unreadable("Allow");
  }
  std::vector<DecidedBucket> buckets;
  for (const v1::AllowResponse::Answer& answer : from.answers()) {
    if (!answer.not_found().empty() && !from.allowed()) {
      return Error{ErrorCode::kNotFound, answer.not_found(), "pool",
                   "a pool that the agent serves"};
    }
    // The values of TakeRefusal up to kOther are those of the API.
    const auto refusal = static_cast<unsigned>(
        answer.refusal() != v1::AllowResponse::NONE ? answer.refusal() : answer.waived());
    buckets.push_back(WithUsage({.refusal = static_cast<TakeRefusal>(
                                     std::min(refusal, static_cast<unsigned>(TakeRefusal::kOther))),
                                 .mode = static_cast<LimitMode>(answer.mode()),
                                 .remaining = answer.left(),
                                 .debt = answer.debt(),
                                 .capped = answer.capped(),
                                 .retry_after = DurationOf(answer.retry_after()),
                                 .reset_after = DurationOf(answer.reset_after())},
                                answer, answer.limit()));
  }
  return MakeTakeResult(from.allowed(), prices, buckets, DurationOf(from.turn_after()));
}

}  // namespace holdfast::client
