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

client::RawRequest Encode(const Speaker& speaker, const bucket::Renew& renew,
                          const LocalOf& local_of, BootTime now, Duration counted) {
  v1::RenewQuotaRequest to;
  to.set_namespace_(speaker.name_space);
  to.set_agent(speaker.id);
  to.set_region(speaker.region);
  to.set_start(renew.start);
  to.set_first(renew.seq == 1);
  WriteDuration(counted, *to.mutable_clock());
  // Also of pools that nobody asks for: what lies idle there may help another region.
  std::map<std::string, bucket::Demand> demands;
  for (const bucket::Acknowledged& acknowledged : renew.acknowledged) {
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
  for (const auto& [pool, demand] : demands) {
    v1::QuotaDemand& told = *to.add_demand();
    told.set_pool(pool);
    told.set_rate(demand.asked);
    told.set_peak(demand.asked);
    told.set_largest_cost(demand.largest);
    told.set_denied(demand.refused > 0);
    told.set_refused(demand.refused);
    const Local local = local_of(pool);
    told.set_balance(local.balance);
    if (local.last_refusal.has_value()) {
      *told.mutable_last_refusal() = RefusalOf(*local.last_refusal, now);
    }
  }
  return {"/holdfast.v1.Quota/Renew", to.SerializeAsString()};
}

client::RawRequest Encode(const Speaker& speaker, const bucket::Farewell& farewell) {
  v1::LeaveQuotaRequest to;
  to.set_namespace_(speaker.name_space);
  to.set_agent(speaker.id);
  to.set_start(farewell.start);
  for (const bucket::Balance& balance : farewell.balances) {
    v1::LeaveQuotaRequest::Balance& given = *to.add_balances();
    given.set_pool(balance.pool);
    given.set_tokens(balance.tokens);
  }
  return {"/holdfast.v1.Quota/Leave", to.SerializeAsString()};
}

client::RawRequest EncodeListen(const Speaker& speaker) {
  v1::ListenRequest to;
  to.set_namespace_(speaker.name_space);
  to.set_agent(speaker.id);
  return {"/holdfast.v1.Quota/Listen", to.SerializeAsString()};
}

Result<bucket::Answer> Decode(const Speaker& speaker, std::uint64_t start, std::uint64_t seq,
                              std::string_view body) {
  v1::RenewQuotaResponse from;
  if (!from.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return InternalError("the answer to a renewal cannot be read");
  }
  bucket::Answer answer{.start = start, .seq = seq, .valid_for = {}, .offers = {}};
  if (from.has_renewed()) {
    answer.valid_for = DurationOf(from.renewed().length());
    for (const v1::RenewQuotaResponse::Offer& offer : from.renewed().offers()) {
      answer.offers.push_back(OfferOf(offer));
    }
    answer.unknown.assign(from.renewed().unknown_pools().begin(),
                          from.renewed().unknown_pools().end());
    answer.elsewhere.assign(from.renewed().pools_elsewhere().begin(),
                            from.renewed().pools_elsewhere().end());
    return answer;
  }
  if (from.refused() == v1::RenewQuotaResponse::OVER) {
    answer.over = true;
    return answer;
  }
  if (from.refused() == v1::RenewQuotaResponse::OLDER_START) {
    return BusyError("another process runs as the agent " + speaker.id +
                     ", from a copy of the state directory");
  }
  if (from.refused() == v1::RenewQuotaResponse::AGENT_LIMIT) {
    return OverloadedError("the service has as many agents as it can");
  }
  return InternalError("the service refuses for an unknown reason");
}

}  // namespace holdfast::client
