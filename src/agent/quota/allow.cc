// Validates an Allow request, charges its pools, and writes one result per price.
#include "agent/quota/allow.h"

#include <string>
#include <utility>
#include <vector>

#include "holdfast/v1/agent.pb.h"
#include "service/core/checks.h"

namespace holdfast::agent {
namespace {

constexpr std::int64_t kNanos = 1'000'000'000;

Status CheckPrice(const v1::AllowRequest::Price& price) {
  if (const Status valid = core::ValidateResource(price.pool()); !valid.ok()) {
    return InvalidArgument("pool", valid.error().limit, "the pool name is not valid");
  }
  if (price.cost() > kMilliTokensMax) {
    return InvalidArgument("cost", "0 to " + std::to_string(kMilliTokensMax),
                           "the cost is too high");
  }
  return {};
}

v1::AllowResponse::Refusal RefusalOf(const bucket::Decision& decision) {
  if (decision.admitted) {
    return v1::AllowResponse::NONE;
  }
  switch (decision.verdict) {
    case bucket::Verdict::kNoLease:
      return v1::AllowResponse::NO_LEASE;
    case bucket::Verdict::kAboveBurst:
      return v1::AllowResponse::ABOVE_BURST;
    case bucket::Verdict::kPaid:
    case bucket::Verdict::kPaidByReserve:
    case bucket::Verdict::kEmpty:
    case bucket::Verdict::kAbovePool:
      break;
  }
  return v1::AllowResponse::EMPTY;
}

void WriteResult(const TakeResult& taken, v1::AllowResponse::Answer& answer) {
  const bucket::Decision& decision = taken.decision;
  answer.set_refusal(RefusalOf(decision));
  answer.set_left(decision.left);
  if (taken.lease != QuotaSize{}) {
    answer.mutable_lease()->set_rate(taken.lease.rate);
    answer.mutable_lease()->set_burst(taken.lease.burst);
  }
  if (!decision.admitted) {
    const std::int64_t wait = decision.retry_after.count();
    answer.mutable_retry_after()->set_seconds(wait / kNanos);
    answer.mutable_retry_after()->set_nanos(static_cast<std::int32_t>(wait % kNanos));
  }
}

}  // namespace

Status HandleAllow(const v1::AllowRequest& request, const TakeFunction& take,
                   v1::AllowResponse& response) {
  const auto count = static_cast<std::size_t>(request.prices_size());
  if (count == 0 || count > PriceList::kEntriesMax) {
    return InvalidArgument("prices", "1 to " + std::to_string(PriceList::kEntriesMax),
                           std::to_string(count) + " prices");
  }
  PriceList price_list;
  std::vector<std::size_t> indexes;
  for (const v1::AllowRequest::Price& price : request.prices()) {
    if (Status valid = CheckPrice(price); !valid.ok()) {
      return valid;
    }
    indexes.push_back(price_list.Add(price.pool(), price.has_cost() ? price.cost() : kOneToken));
  }
  const Result<std::vector<TakeResult>> taken = take(price_list.prices());
  if (!taken.ok()) {
    return taken.error();
  }
  bool allowed = true;
  for (const std::size_t index : indexes) {
    const bucket::Decision& decision = (*taken)[index].decision;
    if (!decision.admitted && decision.verdict == bucket::Verdict::kAbovePool) {
      return InvalidArgument("cost", "at most the burst of the pool",
                             "pool " + price_list.prices()[index].pool +
                                 " can never admit this request: the cost exceeds its burst");
    }
    allowed = allowed && decision.admitted;
    WriteResult((*taken)[index], *response.add_answers());
  }
  response.set_allowed(allowed);
  return {};
}

GrpcFront::Method Allow(TakeFunction take) {
  return MethodOf<v1::AllowRequest, v1::AllowResponse>(
      [take = std::move(take)](const v1::AllowRequest& request, v1::AllowResponse& response) {
        return HandleAllow(request, take, response);
      });
}

}  // namespace holdfast::agent
