// Encodes an agent's renewals and leave requests as protobuf messages, and decodes the responses.
#include "client/library/quota_messages.h"

#include <chrono>
#include <map>
#include <utility>

#include "client/library/decode_parts.h"
#include "common/base/errors.h"
#include "holdfast/v1/quota.pb.h"

namespace holdfast::client {
namespace {

bucket::Offer OfferOf(const v1::RenewQuotaResponse::Offer& from) {
  return {.pool = from.pool(),
          .epoch = from.epoch(),
          .size = {from.lease().size().rate(), from.lease().size().burst()},
          .reserve = from.lease().reserve(),
          .credit = from.credit(),
          .pool_burst = from.pool_burst(),
          .shadow = from.lease().shadow()};
}

v1::QuotaRefusal::Reason ReasonOf(bucket::Verdict verdict) {
  switch (verdict) {
    case bucket::Verdict::kPaid:
    case bucket::Verdict::kPaidByReserve:
      break;
    case bucket::Verdict::kEmpty:
      return v1::QuotaRefusal::EMPTY;
    case bucket::Verdict::kNoLease:
      return v1::QuotaRefusal::NO_LEASE;
    case bucket::Verdict::kAboveBurst:
      return v1::QuotaRefusal::ABOVE_BURST;
    case bucket::Verdict::kAbovePool:
      return v1::QuotaRefusal::ABOVE_POOL;
  }
  return v1::QuotaRefusal::REASON_UNSPECIFIED;
}

v1::QuotaRefusal RefusalOf(const PoolRefusal& refusal, BootTime now) {
  v1::QuotaRefusal to;
  to.set_reason(ReasonOf(refusal.verdict));
  to.set_cost(refusal.cost);
  to.set_balance(refusal.balance);
  WriteDuration(now - refusal.at, *to.mutable_ago());
  return to;
}

}  // namespace

client::RawRequest Encode(const QuotaAgentInfo& agent_info, const bucket::RenewRequest& renew,
                          const LocalStateFunction& get_local_state, BootTime now,
                          Duration elapsed) {
  v1::RenewQuotaRequest to;
  to.set_namespace_(agent_info.name_space);
  to.set_agent(agent_info.id);
  to.set_region(agent_info.region);
  to.set_start(renew.start);
  to.set_first(renew.seq == 1);
  WriteDuration(elapsed, *to.mutable_clock());
  // Idle pools are reported too, since another region may need their tokens.
  std::map<std::string, bucket::Demand> demands;
  for (const bucket::Acknowledgement& acknowledged : renew.acknowledged) {
    v1::QuotaReceipt& receipt = *to.add_receipts();
    receipt.set_pool(acknowledged.pool);
    receipt.set_epoch(acknowledged.epoch);
    receipt.set_cut(acknowledged.cut);
  }
  for (const std::string& pool : renew.idle) {
    demands.try_emplace(pool);
  }
  for (const bucket::Demand& demand : renew.demand) {
    demands.insert_or_assign(demand.pool, demand);
  }
  for (const std::string& pool : renew.returned) {
    v1::QuotaDemand& report = *to.add_demand();
    report.set_pool(pool);
    report.set_returned(true);
    report.set_balance(get_local_state(pool).balance);
  }
  for (const auto& [pool, demand] : demands) {
    v1::QuotaDemand& report = *to.add_demand();
    report.set_pool(pool);
    report.set_rate(demand.requested);
    report.set_peak(demand.requested);
    report.set_largest_cost(demand.largest);
    report.set_denied(demand.refused > 0);
    report.set_refused(demand.refused);
    const LocalPoolState local = get_local_state(pool);
    report.set_balance(local.balance);
    if (local.last_refusal.has_value()) {
      *report.mutable_last_refusal() = RefusalOf(*local.last_refusal, now);
    }
  }
  return {"/holdfast.v1.Quota/Renew", to.SerializeAsString()};
}

client::RawRequest Encode(const QuotaAgentInfo& agent_info, const bucket::LeaveRequest& leave) {
  v1::LeaveQuotaRequest to;
  to.set_namespace_(agent_info.name_space);
  to.set_agent(agent_info.id);
  to.set_start(leave.start);
  for (const bucket::Balance& balance : leave.balances) {
    v1::LeaveQuotaRequest::Balance& returned = *to.add_balances();
    returned.set_pool(balance.pool);
    returned.set_tokens(balance.tokens);
  }
  return {"/holdfast.v1.Quota/Leave", to.SerializeAsString()};
}

client::RawRequest EncodeListen(const QuotaAgentInfo& agent_info) {
  v1::ListenRequest to;
  to.set_namespace_(agent_info.name_space);
  to.set_agent(agent_info.id);
  return {"/holdfast.v1.Quota/Listen", to.SerializeAsString()};
}

Result<bucket::RenewResponse> Decode(const QuotaAgentInfo& agent_info, std::uint64_t start,
                                     std::uint64_t seq, std::string_view body) {
  v1::RenewQuotaResponse from;
  if (!from.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return InternalError("the response to a renewal cannot be parsed");
  }
  bucket::RenewResponse response{.start = start, .seq = seq, .valid_for = {}, .offers = {}};
  if (from.has_renewed()) {
    response.valid_for = DurationOf(from.renewed().length());
    for (const v1::RenewQuotaResponse::Offer& offer : from.renewed().offers()) {
      response.offers.push_back(OfferOf(offer));
    }
    response.unknown_pools.assign(from.renewed().unknown_pools().begin(),
                                  from.renewed().unknown_pools().end());
    response.pools_without_region.assign(from.renewed().pools_elsewhere().begin(),
                                         from.renewed().pools_elsewhere().end());
    return response;
  }
  if (from.refused() == v1::RenewQuotaResponse::OVER) {
    response.expired = true;
    return response;
  }
  if (from.refused() == v1::RenewQuotaResponse::OLDER_START) {
    return BusyError("another process is running as the agent " + agent_info.id +
                     ", using a copy of its state directory");
  }
  if (from.refused() == v1::RenewQuotaResponse::AGENT_LIMIT) {
    return OverloadedError(from.cause().empty() ? "the service has reached its limit of agents"
                                                : from.cause());
  }
  return InternalError("the service refused the renewal for an unknown reason");
}

}  // namespace holdfast::client
