// Converts plans and usage between the core and protobuf.
#include "service/api/key_plans.h"

#include <utility>

#include "common/base/errors.h"
#include "common/base/limit_key.h"
#include "holdfast/v1/central_quota.pb.h"
#include "service/api/any_verb.h"
#include "service/api/fields.h"
#include "service/core/central/mistakes.h"
#include "service/observe/audit.h"

namespace holdfast::api {
namespace {

core::KeyPlan ReadKeyPlan(const v1::KeyPlan& plan) {
  return {plan.has_tokens() ? std::optional(plan.tokens()) : std::nullopt, plan.period_seconds(),
          plan.burst(), plan.start_day()};
}

void WriteKeyPlan(const core::KeyPlan& plan, v1::KeyPlan& out) {
  if (plan.tokens.has_value()) {
    out.set_tokens(*plan.tokens);
  }
  out.set_period_seconds(plan.period);
  out.set_burst(plan.burst);
  out.set_start_day(plan.start_day);
}

void WriteWindowUsage(const core::WindowUsage& usage, MilliTokens credited, v1::WindowUsage& out) {
  out.set_used(usage.used);
  out.set_limit(usage.limit);
  out.set_remaining(usage.Remaining());
  out.set_start(usage.window.start);
  out.set_end(usage.window.end);
  out.set_adjustment(-static_cast<std::int64_t>(credited));
}

core::SetKeyPlans CommandOf(const v1::SetKeyPlansRequest& request) {
  core::SetKeyPlans set{request.pool(), {}};
  for (const v1::SetKeyPlansRequest::Change& change : request.changes()) {
    set.changes.push_back(
        {core::NormalizeLimitKey(change.key()),
         change.has_plan() ? std::optional(ReadKeyPlan(change.plan())) : std::nullopt,
         change.keep_start_day()});
  }
  return set;
}

Result<EngineRequest> ReadSetKeyPlans(v1::SetKeyPlansRequest& request,
                                      const std::string& principal) {
  SetDefaultNamespace(request);
  FieldReader reader;
  reader.CheckReason(request.reason());
  return reader.Finish(core::Command{principal, request.namespace_(), CommandOf(request)});
}

void AuditKeyPlansReason(const Surroundings& server, const Caller& caller,
                         const google::protobuf::Message& request,
                         EngineRequest& /*engine_request*/) {
  const auto& set = dynamic_cast<const v1::SetKeyPlansRequest&>(request);
  if (!set.reason().empty()) {
    server.audit_reason(
        {caller.principal, "SET_KEY_PLANS", set.namespace_(), set.pool(), set.reason()});
  }
}

Status WriteSetKeyPlans(const v1::SetKeyPlansRequest& request, engine::Reply& reply,
                        v1::SetKeyPlansResponse& response) {
  const auto set = OutcomeOf<core::KeyPlansSet>(reply, request.namespace_(), "SetKeyPlans");
  if (!set.ok()) {
    return set.error();
  }
  if ((*set)->result == core::KeyPlansSet::Result::kPlanLimit) {
    response.set_limit("plans=" + std::to_string(core::kPlansMax));
  } else if ((*set)->result == core::KeyPlansSet::Result::kOverShare) {
    response.set_limit(core::ShareLimitText("plans or keys"));
  } else if (!(*set)->Succeeded()) {
    return core::FindPlanMistake(CommandOf(request), **set);
  }
  response.set_accepted((*set)->Succeeded());
  response.set_added((*set)->added);
  response.set_changed((*set)->changed);
  response.set_removed((*set)->removed);
  return {};
}

Result<EngineRequest> ReadListKeyUsage(v1::ListKeyUsageRequest& request,
                                       const std::string& /*principal*/) {
  SetDefaultNamespace(request);
  core::ListKeyUsage query{.name_space = request.namespace_(),
                           .pool = request.pool(),
                           .page_size = request.page_size(),
                           .only_plans = request.only_plans(),
                           .wall = SystemClock().Wall(),
                           .for_closed_periods = request.closed()};
  if (!request.page_token().empty()) {
    const auto after = ParseId(request.page_token());
    if (!after.has_value()) {
      return InvalidArgument("page_token", "the next_page_token of the previous page",
                             "the page token is not valid");
    }
    query.after = core::KeyDigest::FromBytes(*after);
  }
  return FieldReader().Finish(core::Query(std::move(query)));
}

Status WriteListKeyUsage(const v1::ListKeyUsageRequest& request, engine::Reply& reply,
                         v1::ListKeyUsageResponse& response) {
  const auto page = ViewOf<core::KeyUsageView>(reply, request.namespace_(), "ListKeyUsage");
  if (!page.ok()) {
    return page.error();
  }
  if (!(*page)->exists) {
    return core::NoCentralPoolError(request.pool());
  }
  if (request.closed() && !(*page)->has_periods) {
    return core::NoClosedPeriodsError(request.pool());
  }
  for (const core::KeyUsage& usage : (*page)->keys) {
    WriteKeyUsage(usage, *response.add_keys());
  }
  if ((*page)->more) {
    response.set_next_page_token(ToHex((*page)->keys.back().digest.ToBytes()));
  }
  return {};
}

constexpr Verb<v1::SetKeyPlansRequest, v1::SetKeyPlansResponse> kSetKeyPlans{
    "SetKeyPlans", Access::kAdmin, ReadSetKeyPlans, WriteSetKeyPlans};
constexpr Verb<v1::ListKeyUsageRequest, v1::ListKeyUsageResponse> kListKeyUsage{
    "ListKeyUsage", Access::kUser, ReadListKeyUsage, WriteListKeyUsage};

}  // namespace

AnyVerb SetKeyPlansVerb() {
  AnyVerb verb = AnyVerbOf<kSetKeyPlans>();
  verb.prepare = AuditKeyPlansReason;
  return verb;
}

AnyVerb ListKeyUsageVerb() {
  return AnyVerbOf<kListKeyUsage>();
}

void WriteKeyUsage(const core::KeyUsage& usage, v1::KeyUsage& out) {
  out.set_key(usage.key);
  if (usage.key.empty() && usage.digest.IsHash()) {
    out.set_key_hash(ListedKeyHash(usage.digest.ToBytes()));
  }
  if (usage.plan.has_value()) {
    WriteKeyPlan(*usage.plan, *out.mutable_plan());
  }
  WriteWindowUsage(usage.current, usage.credited, *out.mutable_current());
  for (const core::ClosedPeriod& period : usage.closed) {
    v1::WindowUsage& closed = *out.add_closed();
    WriteWindowUsage({period.used, period.limit, period.span}, period.credited, closed);
    closed.set_maybe_billed(std::cmp_less_equal(out.closed_size(), usage.maybe_billed));
  }
  if (usage.previous.has_value()) {
    WriteWindowUsage(*usage.previous, /*credited=*/0, *out.mutable_previous());
  }
  WriteDuration(usage.reset_after, *out.mutable_reset_after());
}

}  // namespace holdfast::api
