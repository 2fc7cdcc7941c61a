// Converts the quota API's protobuf messages to core commands and queries, and their results back.
// It also attaches the agents' demand reports to their renewals.
#include <algorithm>
#include <memory>
#include <utility>

#include "holdfast/v1/quota.pb.h"
#include "service/api/fields.h"
#include "service/api/quota.h"
#include "service/core/checks.h"
#include "service/observe/audit.h"
#include "service/quota/coordinator_thread.h"

namespace holdfast::api {
namespace {

QuotaSize ReadSize(const v1::QuotaSize& size) {
  return {size.rate(), size.burst()};
}

void WriteSize(const QuotaSize& size, v1::QuotaSize& out) {
  out.set_rate(size.rate);
  out.set_burst(size.burst);
}

core::PoolSpec ReadSpec(FieldReader& reader, const v1::PoolSpec& spec) {
  core::PoolSpec read;
  read.limit = ReadSize(spec.limit());
  for (const v1::PoolRegion& region : spec.regions()) {
    read.regions.push_back(
        {region.name(), region.weight() == 0 ? 1 : region.weight(), ReadSize(region.floor())});
  }
  std::sort(read.regions.begin(), read.regions.end(),
            [](const core::PoolRegion& a, const core::PoolRegion& b) { return a.name < b.name; });
  if (spec.has_lease()) {
    reader.ReadPositiveDuration("lease", spec.lease(), read.lease);
  }
  read.reserve = spec.reserve();
  read.funded = !spec.unfunded();
  read.shadow = spec.shadow();
  return read;
}

void WriteSpec(const core::PoolSpec& spec, v1::PoolSpec& out) {
  WriteSize(spec.limit, *out.mutable_limit());
  for (const core::PoolRegion& region : spec.regions) {
    v1::PoolRegion& to = *out.add_regions();
    to.set_name(region.name);
    to.set_weight(region.weight);
    WriteSize(region.floor, *to.mutable_floor());
  }
  WriteDuration(spec.lease, *out.mutable_lease());
  out.set_reserve(spec.reserve);
  out.set_unfunded(!spec.funded);
  out.set_shadow(spec.shadow);
}

void WriteLease(const core::QuotaLease& lease, v1::QuotaLease& out) {
  WriteSize(lease.size, *out.mutable_size());
  out.set_reserve(lease.reserve);
  out.set_shadow(lease.shadow);
}

Result<EngineRequest> ReadSetPool(v1::SetPoolRequest& request, const std::string& principal) {
  SetDefaultNamespace(request);
  FieldReader reader;
  reader.CheckReason(request.reason());
  core::SetPool command{request.pool(), ReadSpec(reader, request.spec())};
  return reader.Finish(core::Command{principal, request.namespace_(), std::move(command)});
}

Status WriteSetPool(const v1::SetPoolRequest& request, engine::Reply& reply,
                    v1::SetPoolResponse& response) {
  const auto set = OutcomeOf<core::PoolSet>(reply, request.namespace_(), "SetPool");
  if (!set.ok()) {
    return set.error();
  }
  response.set_accepted((*set)->accepted);
  response.set_limit((*set)->limit);
  WriteSize((*set)->in_force, *response.mutable_in_force());
  return {};
}

Result<EngineRequest> ReadDropPool(v1::DropPoolRequest& request, const std::string& principal) {
  SetDefaultNamespace(request);
  return FieldReader().Finish(
      core::Command{principal, request.namespace_(), core::DropPool{request.pool()}});
}

Status WriteDropPool(const v1::DropPoolRequest& request, engine::Reply& reply,
                     v1::DropPoolResponse& response) {
  const auto dropped = OutcomeOf<core::PoolDropped>(reply, request.namespace_(), "DropPool");
  if (!dropped.ok()) {
    return dropped.error();
  }
  response.set_existed((*dropped)->existed);
  return {};
}

void WritePool(const core::PoolView& pool, v1::PoolDescription& out) {
  out.set_exists(pool.exists);
  out.set_pool(pool.pool);
  if (!pool.exists) {
    return;
  }
  WriteSpec(pool.spec, *out.mutable_spec());
  WriteSize(pool.in_force, *out.mutable_in_force());
  WriteSize(pool.free, *out.mutable_free());
  out.set_pot(pool.pot);
  for (const core::PoolLeaseView& lease : pool.leases) {
    v1::PoolDescription::Lease& to = *out.add_leases();
    to.set_agent(lease.agent);
    to.set_region(lease.region);
    to.set_epoch(lease.epoch);
    WriteLease(lease.lease, *to.mutable_lease());
    if (!lease.acknowledged) {
      WriteLease(lease.offered, *to.mutable_offered());
    }
    WriteDuration(lease.left, *to.mutable_left());
  }
}

core::PoolUsageView* PoolUsageIn(engine::Reply& reply) {
  return std::get_if<core::PoolUsageView>(std::get_if<core::View>(&reply.answer));
}

Status WriteForwardedPool(const core::PoolUsageView& view, std::size_t index,
                          v1::PoolDescription& out) {
  if (index >= view.page.pools.size() ||
      (index < view.encoded_usage.size() && !out.ParseFromString(view.encoded_usage[index]))) {
    return UnexpectedReply("a pool's usage");
  }
  WritePool(view.page.pools[index], out);
  return {};
}

Result<EngineRequest> ReadDescribePool(v1::DescribePoolRequest& request,
                                       const std::string& /*principal*/) {
  SetDefaultNamespace(request);
  return FieldReader().Finish(
      core::Query(core::DescribePool{request.namespace_(), request.pool(), /*with_usage=*/true}));
}

Status WriteDescribePool(const v1::DescribePoolRequest& request, engine::Reply& reply,
                         v1::PoolDescription& response) {
  if (const core::PoolUsageView* forwarded = PoolUsageIn(reply)) {
    return WriteForwardedPool(*forwarded, 0, response);
  }
  const auto pool = ViewOf<core::PoolView>(reply, request.namespace_(), "DescribePool");
  if (!pool.ok()) {
    return pool.error();
  }
  WritePool(**pool, response);
  return {};
}

Result<EngineRequest> ReadListPools(v1::ListPoolsRequest& request,
                                    const std::string& /*principal*/) {
  SetDefaultNamespace(request);
  return FieldReader().Finish(core::Query(core::ListPools{.name_space = request.namespace_(),
                                                          .prefix = request.prefix(),
                                                          .page_size = request.page_size(),
                                                          .after = request.page_token(),
                                                          .with_usage = true}));
}

Status WriteListPools(const v1::ListPoolsRequest& request, engine::Reply& reply,
                      v1::ListPoolsResponse& response) {
  if (const core::PoolUsageView* forwarded = PoolUsageIn(reply)) {
    Status status;
    for (std::size_t i = 0; i < forwarded->page.pools.size() && status.ok(); ++i) {
      status = WriteForwardedPool(*forwarded, i, *response.add_pools());
    }
    response.set_next_page_token(forwarded->page.more ? forwarded->page.last : "");
    return status;
  }
  const auto pools = ViewOf<core::PoolsView>(reply, request.namespace_(), "ListPools");
  if (!pools.ok()) {
    return pools.error();
  }
  for (const core::PoolView& pool : (*pools)->pools) {
    WritePool(pool, *response.add_pools());
  }
  if ((*pools)->more) {
    response.set_next_page_token((*pools)->last);
  }
  return {};
}

Result<EngineRequest> ReadRenewQuota(v1::RenewQuotaRequest& request, const std::string& principal) {
  SetDefaultNamespace(request);
  core::RenewQuota renew{.agent = request.agent(),
                         .region = request.region(),
                         .start = request.start(),
                         .first = request.first(),
                         .receipts = {}};
  for (const v1::QuotaReceipt& receipt : request.receipts()) {
    renew.receipts.push_back({receipt.pool(), receipt.epoch(), receipt.cut()});
  }
  return FieldReader().Finish(core::Command{principal, request.namespace_(), std::move(renew)});
}

void WriteUnavailablePools(const std::vector<core::UnavailablePool>& pools,
                           v1::RenewQuotaResponse::Renewed& out) {
  for (const core::UnavailablePool& one : pools) {
    *(one.exists ? out.add_pools_elsewhere() : out.add_unknown_pools()) = one.pool;
  }
}

Status WriteRenewQuota(const v1::RenewQuotaRequest& request, engine::Reply& reply,
                       v1::RenewQuotaResponse& response) {
  const auto outcome = OutcomeIn(reply, request.namespace_());
  if (!outcome.ok()) {
    return outcome.error();
  }
  if (const auto* refused = std::get_if<core::QuotaRefused>(*outcome)) {
    if (refused->reason == core::QuotaRefusal::kOverShare) {
      // Released agents know this refusal, and try again later.
      response.set_refused(v1::RenewQuotaResponse::AGENT_LIMIT);
      response.set_cause("the request exceeds " + core::ShareLimitText("quota agents"));
    } else {
      response.set_refused(static_cast<v1::RenewQuotaResponse::Refusal>(refused->reason));
    }
    return {};
  }
  const auto* renewed = std::get_if<core::QuotaRenewed>(*outcome);
  if (renewed == nullptr) {
    return UnexpectedReply("Renew");
  }
  v1::RenewQuotaResponse::Renewed& out = *response.mutable_renewed();
  WriteDuration(renewed->length, *out.mutable_length());
  for (const core::QuotaOffer& offer : renewed->offers) {
    v1::RenewQuotaResponse::Offer& to = *out.add_offers();
    to.set_pool(offer.pool);
    to.set_epoch(offer.epoch);
    WriteLease(offer.lease, *to.mutable_lease());
    to.set_credit(offer.credit);
    to.set_pool_burst(offer.pool_burst);
  }
  WriteUnavailablePools(renewed->unavailable, out);
  return {};
}

Result<EngineRequest> ReadLeaveQuota(v1::LeaveQuotaRequest& request, const std::string& principal) {
  SetDefaultNamespace(request);
  core::LeaveQuota leave{.agent = request.agent(), .start = request.start(), .balances = {}};
  for (const v1::LeaveQuotaRequest::Balance& balance : request.balances()) {
    leave.balances.push_back({balance.pool(), balance.tokens()});
  }
  return FieldReader().Finish(core::Command{principal, request.namespace_(), std::move(leave)});
}

Status WriteLeaveQuota(const v1::LeaveQuotaRequest& request, engine::Reply& reply,
                       v1::LeaveQuotaResponse& /*response*/) {
  const auto done = OutcomeOf<core::Done>(reply, request.namespace_(), "Leave");
  return done.ok() ? Status() : Status(done.error());
}

quota::DemandReport ReadDemand(const v1::QuotaDemand& demand) {
  const auto tokens = [](std::uint64_t reported) { return std::min(reported, kMilliTokensMax); };
  quota::DemandReport report{.pool = demand.pool(),
                             .rate = tokens(demand.rate()),
                             .peak = tokens(demand.peak()),
                             .largest_cost = tokens(demand.largest_cost()),
                             .balance = tokens(demand.balance()),
                             .denied = demand.denied(),
                             .refused = tokens(demand.refused()),
                             .last_refusal = {},
                             .returned = demand.returned()};
  if (demand.has_last_refusal()) {
    const v1::QuotaRefusal& refusal = demand.last_refusal();
    report.last_refusal = {refusal.reason(), tokens(refusal.cost()), tokens(refusal.balance()), {}};
    FieldReader().ReadDuration("ago", refusal.ago(), report.last_refusal.ago);
  }
  return report;
}

// Returns nothing on a standby, whose coordinator is idle.
std::vector<core::UnavailablePool> ListUnavailablePools(quota::CoordinatorThread& coordinator,
                                                        const std::string& name_space,
                                                        const std::string& agent) {
  std::vector<core::UnavailablePool> pools;
  for (const auto& [pool, reason] : coordinator.GetUnavailablePools(name_space, agent)) {
    pools.push_back({pool, /*exists=*/reason == quota::UnavailableReason::kUnknownRegion});
  }
  return pools;
}

void WriteUsage(const std::vector<quota::Usage>& usage, v1::PoolDescription& pool) {
  for (const quota::Usage& agent : usage) {
    v1::PoolDescription::Usage& to = *pool.add_usage();
    to.set_agent(agent.agent);
    to.set_region(agent.region);
    WriteDuration(agent.ago, *to.mutable_ago());
    const quota::DemandReport& report = agent.report;
    v1::QuotaDemand& demand = *to.mutable_demand();
    demand.set_pool(report.pool);
    demand.set_rate(report.rate);
    demand.set_peak(report.peak);
    demand.set_largest_cost(report.largest_cost);
    demand.set_balance(report.balance);
    demand.set_denied(report.denied);
    demand.set_refused(report.refused);
    demand.set_returned(report.returned);
    if (report.last_refusal.reason != 0) {
      v1::QuotaRefusal& refusal = *demand.mutable_last_refusal();
      refusal.set_reason(static_cast<v1::QuotaRefusal::Reason>(report.last_refusal.reason));
      refusal.set_cost(report.last_refusal.cost);
      refusal.set_balance(report.last_refusal.balance);
      WriteDuration(report.last_refusal.ago + agent.ago, *refusal.mutable_ago());
    }
  }
}

bool MayLease(const Caller& caller, const std::string& pool) {
  return CheckResource(caller, pool, /*changes=*/true).ok();
}

// Any client of a quota agent can name any pool, so a forbidden pool must not fail the renewal of
// the others. The agent is told that such a pool does not exist, and is offered nothing of it.
//
// It may still have a lease from before its rights were narrowed. In that case it is told to begin
// a new incarnation, which empties its buckets and makes the service repeat all offers.
void RefuseForbiddenPools(const Surroundings& server, const Caller& caller,
                          const v1::RenewQuotaRequest& request, v1::RenewQuotaResponse& response) {
  v1::RenewQuotaResponse::Renewed& renewed = *response.mutable_renewed();
  for (v1::RenewQuotaResponse::Offer& offer : *renewed.mutable_offers()) {
    if (!MayLease(caller, offer.pool())) {
      WriteLease({}, *offer.mutable_lease());
      offer.clear_credit();
    }
  }
  for (auto* pools : {renewed.mutable_unknown_pools(), renewed.mutable_pools_elsewhere()}) {
    pools->erase(std::remove_if(pools->begin(), pools->end(),
                                [&](const std::string& pool) { return !MayLease(caller, pool); }),
                 pools->end());
  }
  bool audited = false;
  bool has_tokens = false;
  for (const v1::QuotaDemand& demand : request.demand()) {
    const Status allowed = CheckResource(caller, demand.pool(), /*changes=*/true);
    if (allowed.ok() || !core::ValidateResource(demand.pool()).ok()) {
      continue;
    }
    renewed.add_unknown_pools(demand.pool());
    has_tokens = has_tokens || demand.balance() > 0;
    if (!std::exchange(audited, true)) {
      server.audit_denial(caller, kRenewQuota.name, request.namespace_(), allowed.error());
    }
  }
  if (has_tokens && !request.first()) {
    response.set_refused(static_cast<v1::RenewQuotaResponse::Refusal>(core::QuotaRefusal::kOver));
  }
}

}  // namespace

void Prepare(const Surroundings& server, const Caller& caller, const v1::SetPoolRequest& request,
             EngineRequest& /*engine_request*/) {
  if (!request.reason().empty()) {
    server.audit_reason(
        {caller.principal, "SET_POOL", request.namespace_(), request.pool(), request.reason()});
  }
}

void Prepare(const Surroundings& /*server*/, const Caller& caller,
             const v1::RenewQuotaRequest& request, EngineRequest& engine_request) {
  core::AgentReport report{request.namespace_(), request.agent(), request.region(), {}};
  for (const v1::QuotaDemand& demand : request.demand()) {
    if (core::ValidateResource(demand.pool()).ok() && MayLease(caller, demand.pool())) {
      report.demand.push_back(ReadDemand(demand));
    }
  }
  std::get<core::RenewQuota>(std::get<core::Command>(engine_request).body).report =
      std::make_shared<const core::AgentReport>(std::move(report));
}

void CompleteForStandby(quota::CoordinatorThread& coordinator, engine::Reply& reply) {
  if (auto* renewed = std::get_if<core::QuotaRenewed>(std::get_if<core::Outcome>(&reply.answer));
      renewed != nullptr && renewed->report != nullptr) {
    renewed->unavailable =
        ListUnavailablePools(coordinator, renewed->report->name_space, renewed->report->agent);
  }
  if (core::PoolUsageView* view = PoolUsageIn(reply)) {
    for (const core::PoolView& pool : view->page.pools) {
      v1::PoolDescription usage;
      WriteUsage(coordinator.GetUsage(view->name_space, pool.pool), usage);
      view->encoded_usage.push_back(usage.SerializeAsString());
    }
  }
}

void Complete(const Surroundings& server, const Caller& /*caller*/,
              const v1::DescribePoolRequest& request, v1::PoolDescription& response) {
  if (response.usage().empty()) {
    WriteUsage(server.quota.GetUsage(request.namespace_(), response.pool()), response);
  }
}

void Complete(const Surroundings& server, const Caller& /*caller*/,
              const v1::ListPoolsRequest& request, v1::ListPoolsResponse& response) {
  for (v1::PoolDescription& pool : *response.mutable_pools()) {
    if (pool.usage().empty()) {
      WriteUsage(server.quota.GetUsage(request.namespace_(), pool.pool()), pool);
    }
  }
}

void Complete(const Surroundings& server, const Caller& caller,
              const v1::RenewQuotaRequest& request, v1::RenewQuotaResponse& response) {
  if (!response.has_renewed()) {
    return;
  }
  if (v1::RenewQuotaResponse::Renewed& renewed = *response.mutable_renewed();
      renewed.unknown_pools().empty() && renewed.pools_elsewhere().empty()) {
    WriteUnavailablePools(ListUnavailablePools(server.quota, request.namespace_(), request.agent()),
                          renewed);
  }
  RefuseForbiddenPools(server, caller, request, response);
  if (Duration elapsed{}; request.has_clock()) {
    FieldReader().ReadDuration("clock", request.clock(), elapsed);
    server.quota.RecordClockReading(request.namespace_(), request.agent(), request.start(), elapsed,
                                    server.clock.Now());
  }
}

Result<EngineRequest> ReadListen(v1::ListenRequest& request) {
  SetDefaultNamespace(request);
  FieldReader reader;
  reader.Require(core::ValidateLabel(request.agent(), "agent").ok(), "agent",
                 "a name in the same format as a namespace name", "is not a valid agent id");
  return reader.Finish(core::Query(core::GetNamespace{request.namespace_()}));
}

constinit const Verb<v1::SetPoolRequest, v1::SetPoolResponse> kSetPool{"SetPool", Access::kAdmin,
                                                                       ReadSetPool, WriteSetPool};
constinit const Verb<v1::DropPoolRequest, v1::DropPoolResponse> kDropPool{
    "DropPool", Access::kAdmin, ReadDropPool, WriteDropPool};
constinit const Verb<v1::DescribePoolRequest, v1::PoolDescription> kDescribePool{
    "DescribePool", Access::kUser, ReadDescribePool, WriteDescribePool};
constinit const Verb<v1::ListPoolsRequest, v1::ListPoolsResponse> kListPools{
    "ListPools", Access::kUser, ReadListPools, WriteListPools};
constinit const Verb<v1::RenewQuotaRequest, v1::RenewQuotaResponse> kRenewQuota{
    "Renew", Access::kUser, ReadRenewQuota, WriteRenewQuota};
constinit const Verb<v1::LeaveQuotaRequest, v1::LeaveQuotaResponse> kLeaveQuota{
    "Leave", Access::kUser, ReadLeaveQuota, WriteLeaveQuota};

}  // namespace holdfast::api
