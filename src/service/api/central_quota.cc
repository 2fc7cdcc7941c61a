// The API methods of central pools.
#include "service/api/central_quota.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "holdfast/v1/central_quota.pb.h"
#include "service/api/any_verb.h"
#include "service/api/fields.h"
#include "service/api/key_plans.h"
#include "service/observe/audit.h"
#include "service/observe/telemetry.h"

namespace holdfast::api {
namespace {

constexpr std::size_t kBusiestKeysShown = 20;

// The enumerations of the API have the same numbers as those of the core.
static_assert(v1::LimitSpec::Window_MAX == static_cast<int>(core::WindowKind::kYear));
static_assert(v1::TakeRequest::Action_MAX == static_cast<int>(core::TakeAction::kReset));
static_assert(v1::TakeResult::Verdict_MAX == static_cast<int>(core::TakeVerdict::kWaitForbidden));

void WriteTakeResult(const core::TakeResult& result, v1::TakeResult& out) {
  out.set_admitted(result.admitted);
  out.set_verdict(static_cast<v1::TakeResult::Verdict>(result.verdict));
  if (result.is_over_share) {
    const bool lacks_pool = result.verdict == core::TakeVerdict::kNoPool;
    out.set_cause("the request exceeds " +
                  core::ShareLimitText(lacks_pool ? "on-demand pools" : "keys"));
  }
  out.set_remaining(result.remaining);
  out.set_debt(result.debt);
  out.set_capped(result.capped);
  if (result.retry_after > Duration{}) {
    WriteDuration(result.retry_after, *out.mutable_retry_after());
  }
  WriteDuration(result.reset_after, *out.mutable_reset_after());
  if (result.turn_after > Duration{}) {
    WriteDuration(result.turn_after, *out.mutable_turn_after());
  }
  out.set_used(result.used);
  out.set_window_start(result.window.start);
  out.set_window_end(result.window.end);
  if (result.pool_spec.has_value()) {
    WriteLimitSpec(result.spec, *out.mutable_limit());
  }
}

Result<EngineRequest> ReadSetCentralPool(v1::SetCentralPoolRequest& request,
                                         const std::string& principal) {
  SetDefaultNamespace(request);
  const Result<core::LimitSpec> spec = ReadLimitSpec(request.spec());
  if (!spec.ok()) {
    return spec.error();
  }
  FieldReader reader;
  reader.CheckReason(request.reason());
  const auto store_keys =
      request.has_store_keys() ? std::optional(request.store_keys()) : std::nullopt;
  return reader.Finish(core::Command{principal, request.namespace_(),
                                     core::SetCentralPool{request.pool(), *spec, store_keys}});
}

void AuditCentralPoolReason(const Surroundings& server, const Caller& caller,
                            const google::protobuf::Message& request,
                            EngineRequest& /*engine_request*/) {
  const auto& set = dynamic_cast<const v1::SetCentralPoolRequest&>(request);
  if (!set.reason().empty()) {
    server.audit_reason(
        {caller.principal, "SET_CENTRAL_POOL", set.namespace_(), set.pool(), set.reason()});
  }
}

Status WriteSetCentralPool(const v1::SetCentralPoolRequest& request, engine::Reply& reply,
                           v1::SetCentralPoolResponse& response) {
  const auto set = OutcomeOf<core::CentralPoolSet>(reply, request.namespace_(), "SetCentralPool");
  if (!set.ok()) {
    return set.error();
  }
  using SetResult = core::CentralPoolSet::Result;
  switch ((*set)->result) {
    case SetResult::kSet:
      response.set_accepted(true);
      break;
    case SetResult::kPoolLimit:
      response.set_limit("central_pools=" + std::to_string(core::kCentralPoolsMax));
      break;
    case SetResult::kOverShare:
      response.set_limit(core::ShareLimitText("central pools"));
      break;
    case SetResult::kLeased:
      return InvalidArgument("mode", "the mode with which the pool was created",
                             request.pool() +
                                 " is a leased pool, and its mode cannot be changed; a deleted "
                                 "pool keeps its name until its last lease has ended");
    case SetResult::kImmutable:
      return InvalidArgument((*set)->field, "the value with which the pool was created",
                             (*set)->field + " cannot be changed: create another pool instead");
    case SetResult::kNotLocal:
      return InvalidArgument("namespace", "a namespace without a dot",
                             "the namespace belongs to a domain, but pools need a local one");
  }
  return {};
}

Result<EngineRequest> ReadDropCentralPool(v1::DropCentralPoolRequest& request,
                                          const std::string& principal) {
  SetDefaultNamespace(request);
  return FieldReader().Finish(
      core::Command{principal, request.namespace_(), core::DropCentralPool{request.pool()}});
}

Status WriteDropCentralPool(const v1::DropCentralPoolRequest& request, engine::Reply& reply,
                            v1::DropCentralPoolResponse& response) {
  const auto dropped = OutcomeOf<core::PoolDropped>(reply, request.namespace_(), "DropCentralPool");
  if (!dropped.ok()) {
    return dropped.error();
  }
  response.set_existed((*dropped)->existed);
  return {};
}

void WriteCentralPool(const core::CentralPoolView& pool, v1::CentralPool& out) {
  out.set_exists(pool.exists);
  out.set_pool(pool.pool);
  if (pool.exists) {
    WriteLimitSpec(pool.spec, *out.mutable_spec());
    out.set_on_demand(pool.on_demand);
    out.set_keys(pool.keys);
    out.set_plans(pool.plans);
    out.set_store_keys(pool.store_keys);
    out.set_has_closed_periods(pool.has_periods);
    out.set_has_lost_periods(pool.has_lost_periods);
  }
  if (pool.usage.has_value()) {
    WriteKeyUsage(*pool.usage, *out.mutable_usage());
  }
  if (pool.bucket.has_value()) {
    WriteTakeResult(*pool.bucket, *out.mutable_bucket());
  }
}

void WriteRequestRates(const observe::CentralUsage::Rates& rates, v1::RequestRates& out) {
  out.set_requests(rates.requests);
  out.set_refused(rates.refused);
}

void AddPoolRates(const std::vector<observe::CentralUsage::Rates>& busiest, v1::CentralPool& pool) {
  const auto found = std::find_if(busiest.begin(), busiest.end(),
                                  [&](const auto& rates) { return rates.name == pool.pool(); });
  if (found != busiest.end()) {
    WriteRequestRates(*found, *pool.mutable_rates());
  }
}

Result<EngineRequest> ReadDescribeCentralPool(v1::DescribeCentralPoolRequest& request,
                                              const std::string& /*principal*/) {
  SetDefaultNamespace(request);
  return FieldReader().Finish(core::Query(
      core::DescribeCentralPool{request.namespace_(), request.pool(),
                                core::NormalizeLimitKey(request.key()), SystemClock().Wall()}));
}

Status WriteDescribeCentralPool(const v1::DescribeCentralPoolRequest& request, engine::Reply& reply,
                                v1::CentralPool& response) {
  const auto pool =
      ViewOf<core::CentralPoolView>(reply, request.namespace_(), "DescribeCentralPool");
  if (!pool.ok()) {
    return pool.error();
  }
  WriteCentralPool(**pool, response);
  return {};
}

void AddUsageOfPool(const Surroundings& server, const Caller& /*caller*/,
                    const google::protobuf::Message& request, google::protobuf::Message& response) {
  const std::string& name_space =
      dynamic_cast<const v1::DescribeCentralPoolRequest&>(request).namespace_();
  auto& pool = dynamic_cast<v1::CentralPool&>(response);
  if (!pool.exists()) {
    return;
  }
  const observe::CentralUsage& usage = server.telemetry.central();
  AddPoolRates(usage.BusiestPools(name_space), pool);
  const observe::CentralUsage::Decisions decisions = usage.DecisionsOf(name_space, pool.pool());
  pool.mutable_decisions()->set_paid(decisions.paid);
  pool.mutable_decisions()->set_empty(decisions.empty);
  pool.mutable_decisions()->set_key_limit(decisions.key_limit);
  pool.mutable_decisions()->set_invalid(decisions.invalid);
  for (const auto& key : usage.BusiestKeys(name_space, pool.pool(), kBusiestKeysShown)) {
    v1::CentralPool::BusyKey& busy = *pool.add_busiest_keys();
    busy.set_key(key.name);
    WriteRequestRates(key, *busy.mutable_rates());
  }
}

Result<EngineRequest> ReadListCentralPools(v1::ListCentralPoolsRequest& request,
                                           const std::string& /*principal*/) {
  SetDefaultNamespace(request);
  return FieldReader().Finish(core::Query(core::ListCentralPools{.name_space = request.namespace_(),
                                                                 .prefix = request.prefix(),
                                                                 .page_size = request.page_size(),
                                                                 .after = request.page_token(),
                                                                 .wall = SystemClock().Wall()}));
}

Status WriteListCentralPools(const v1::ListCentralPoolsRequest& request, engine::Reply& reply,
                             v1::ListCentralPoolsResponse& response) {
  const auto page = ViewOf<core::CentralPoolsView>(reply, request.namespace_(), "ListCentralPools");
  if (!page.ok()) {
    return page.error();
  }
  for (const core::CentralPoolView& pool : (*page)->pools) {
    WriteCentralPool(pool, *response.add_pools());
  }
  if ((*page)->more) {
    response.set_next_page_token((*page)->pools.back().pool);
  }
  return {};
}

void AddUsageOfPools(const Surroundings& server, const Caller& /*caller*/,
                     const google::protobuf::Message& request,
                     google::protobuf::Message& response) {
  const auto busiest = server.telemetry.central().BusiestPools(
      dynamic_cast<const v1::ListCentralPoolsRequest&>(request).namespace_());
  for (v1::CentralPool& pool :
       *dynamic_cast<v1::ListCentralPoolsResponse&>(response).mutable_pools()) {
    AddPoolRates(busiest, pool);
  }
}

Result<EngineRequest> ReadTake(v1::TakeRequest& request, const std::string& principal) {
  SetDefaultNamespace(request);
  FieldReader reader;
  core::TakeTokens take;
  take.lines.reserve(static_cast<std::size_t>(request.prices_size()));
  for (const v1::TakeRequest::Price& price : request.prices()) {
    reader.Require(v1::TakeRequest::Action_IsValid(price.action()), "action",
                   "TAKE, CHECK, CHARGE, REFUND or RESET", "is not an action");
    take.lines.push_back({.pool = price.pool(),
                          .key = core::NormalizeLimitKey(price.key()),
                          .cost = price.has_cost() ? price.cost() : kOneToken,
                          .action = static_cast<core::TakeAction>(price.action()),
                          .group = price.group(),
                          .is_override = price.is_override()});
    if (price.has_wait()) {
      reader.ReadDuration("wait", price.wait(), take.lines.back().wait);
    }
    if (price.has_window()) {
      take.lines.back().window = price.window();
    }
    if (price.has_definition()) {
      const Result<core::LimitSpec> definition = ReadLimitSpec(price.definition());
      if (!definition.ok()) {
        return definition.error();
      }
      take.lines.back().definition = *definition;
    }
  }
  return reader.Finish(core::Command{principal, request.namespace_(), std::move(take)});
}

Status WriteTake(const v1::TakeRequest& request, engine::Reply& reply, v1::TakeResponse& response) {
  const auto taken = OutcomeOf<core::TokensTaken>(reply, request.namespace_(), "Take");
  if (!taken.ok()) {
    return taken.error();
  }
  if ((*taken)->results.size() != static_cast<std::size_t>(request.prices_size())) {
    return UnexpectedReply("Take");
  }
  response.set_admitted((*taken)->Succeeded());
  // The definition that the response has for each pool. A later line may have changed a pool.
  absl::flat_hash_map<std::string_view, const core::LimitSpec*> sent;
  auto entry = sent.end();
  for (const core::TakeResult& result : (*taken)->results) {
    const std::string& pool = request.prices(response.results_size()).pool();
    v1::TakeResult& out = *response.add_results();
    WriteTakeResult(result, out);
    if (result.verdict == core::TakeVerdict::kNoPool) {
      continue;
    }
    // Neighbouring prices are mostly for the same pool.
    if (entry == sent.end() || entry->first != pool) {
      bool is_first = false;
      std::tie(entry, is_first) =
          sent.try_emplace(pool, result.pool_spec.has_value() ? &*result.pool_spec : &result.spec);
      if (is_first) {
        WriteLimitSpec(*entry->second, (*response.mutable_pools())[pool]);
      }
    }
    if (result.spec != *entry->second) {
      WriteLimitSpec(result.spec, *out.mutable_limit());
    }
  }
  return {};
}

constexpr Verb<v1::SetCentralPoolRequest, v1::SetCentralPoolResponse> kSetCentralPool{
    "SetCentralPool", Access::kAdmin, ReadSetCentralPool, WriteSetCentralPool};
constexpr Verb<v1::DropCentralPoolRequest, v1::DropCentralPoolResponse> kDropCentralPool{
    "DropCentralPool", Access::kAdmin, ReadDropCentralPool, WriteDropCentralPool};
constexpr Verb<v1::DescribeCentralPoolRequest, v1::CentralPool> kDescribeCentralPool{
    "DescribeCentralPool", Access::kUser, ReadDescribeCentralPool, WriteDescribeCentralPool};
constexpr Verb<v1::ListCentralPoolsRequest, v1::ListCentralPoolsResponse> kListCentralPools{
    "ListCentralPools", Access::kUser, ReadListCentralPools, WriteListCentralPools};
constexpr Verb<v1::TakeRequest, v1::TakeResponse> kTake{"Take", Access::kUser, ReadTake, WriteTake};

}  // namespace

Result<core::LimitSpec> ReadLimitSpec(const v1::LimitSpec& spec) {
  FieldReader reader;
  reader.Require(v1::LimitSpec::Window_IsValid(spec.window()), "window",
                 "TOKEN_BUCKET, FIXED, CALENDAR_MONTH or CALENDAR_YEAR", "is not a kind of window");
  core::LimitSpec read{
      .tokens = spec.tokens(),
      .period = spec.period_seconds(),
      .burst = spec.burst(),
      .window = static_cast<core::WindowKind>(spec.window()),
      .window_offset = spec.window_offset_seconds(),
      .per_key = spec.per_key(),
      .max_keys = spec.max_keys() == 0 ? core::kPoolKeysDefault : spec.max_keys(),
      .max_debt = spec.has_max_debt() ? std::optional(spec.max_debt()) : std::nullopt,
      .allow_refund = spec.allow_refund(),
      .shadow = spec.shadow(),
      .allow_when_unavailable = spec.allow_when_unavailable()};
  if (spec.has_timeout()) {
    reader.ReadPositiveDuration("timeout", spec.timeout(), read.timeout);
  }
  const Status valid = reader.status().ok() ? core::Check(read) : reader.status();
  return valid.ok() ? Result<core::LimitSpec>(read) : valid.error();
}

void WriteLimitSpec(const core::LimitSpec& spec, v1::LimitSpec& out) {
  out.set_tokens(spec.tokens);
  out.set_period_seconds(spec.period);
  out.set_burst(spec.burst);
  out.set_window(static_cast<v1::LimitSpec::Window>(spec.window));
  out.set_window_offset_seconds(spec.window_offset);
  out.set_per_key(spec.per_key);
  out.set_max_keys(spec.max_keys);
  if (spec.max_debt.has_value()) {
    out.set_max_debt(*spec.max_debt);
  }
  out.set_allow_refund(spec.allow_refund);
  out.set_shadow(spec.shadow);
  out.set_allow_when_unavailable(spec.allow_when_unavailable);
  WriteDuration(spec.timeout, *out.mutable_timeout());
}

core::TakeResult ReadTakeResult(const v1::TakeResult& result) {
  // FieldReader would cut a duration to 30 years, and a slow bucket can need longer.
  const auto read = [](const google::protobuf::Duration& duration) {
    return Seconds(std::clamp<std::int64_t>(duration.seconds(), 0, 4'000'000'000)) +
           Duration(std::max(duration.nanos(), 0));
  };
  const Result<core::LimitSpec> limit =
      result.has_limit() ? ReadLimitSpec(result.limit()) : core::LimitSpec{};
  return {.verdict = v1::TakeResult::Verdict_IsValid(result.verdict())
                         ? static_cast<core::TakeVerdict>(result.verdict())
                         : core::TakeVerdict::kEmpty,
          .admitted = result.admitted(),
          .remaining = result.remaining(),
          .debt = result.debt(),
          .capped = result.capped(),
          .retry_after = read(result.retry_after()),
          .reset_after = read(result.reset_after()),
          .spec = limit.ok() ? *limit : core::LimitSpec{},
          .turn_after = read(result.turn_after()),
          .used = result.used(),
          .window = {result.window_start(), result.window_end()}};
}

std::vector<Row> CentralQuotaTable() {
  constexpr const char* kOnlyGrpcAndHttp = "pools are managed only over gRPC and HTTP";
  AnyVerb set = AnyVerbOf<kSetCentralPool>();
  set.prepare = AuditCentralPoolReason;
  AnyVerb describe = AnyVerbOf<kDescribeCentralPool>();
  describe.complete = AddUsageOfPool;
  AnyVerb list = AnyVerbOf<kListCentralPools>();
  list.complete = AddUsageOfPools;
  return {
      {AnyVerbOf<kTake>(), "holdfast.v1.CentralQuota.Take", "/v1/quota/take", Http::kPost, nullptr,
       "HOLDFAST.ALLOW and CL.THROTTLE have replies of their own, which agents give too"},
      {set, "holdfast.v1.CentralQuota.SetCentralPool", "/v1/quota/central/set", Http::kPost,
       nullptr, kOnlyGrpcAndHttp},
      {AnyVerbOf<kDropCentralPool>(), "holdfast.v1.CentralQuota.DropCentralPool",
       "/v1/quota/central/drop", Http::kPost, nullptr, kOnlyGrpcAndHttp},
      {describe, "holdfast.v1.CentralQuota.DescribeCentralPool", "/v1/quota/central/describe",
       Http::kGetOrPost, nullptr, kOnlyGrpcAndHttp},
      {list, "holdfast.v1.CentralQuota.ListCentralPools", "/v1/quota/central/list",
       Http::kGetOrPost, nullptr, kOnlyGrpcAndHttp},
      {SetKeyPlansVerb(), "holdfast.v1.CentralQuota.SetKeyPlans", "/v1/quota/central/set-plans",
       Http::kPost, nullptr, kOnlyGrpcAndHttp},
      {ListKeyUsageVerb(), "holdfast.v1.CentralQuota.ListKeyUsage", "/v1/quota/central/usage",
       Http::kGetOrPost, nullptr, kOnlyGrpcAndHttp},
  };
}

}  // namespace holdfast::api
