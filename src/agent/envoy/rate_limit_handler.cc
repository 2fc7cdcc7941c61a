// Evaluates one rate limit request in stages. A stage sends its batches to the limiter at the
// same time, and each batch pays entirely or not at all.
//
// 1. The ordinary rules are one batch. Each charge or refund is its own, so that it is never lost
//    to a refusal, and so is each rule that counts refused hits.
// 2. In quota mode, each quota is a batch. The request is refused only if all of them are.
// 3. Each rule in shadow mode is a batch, whose refusal or failure is ignored.
//
// Once the request is refused, the remaining batches only read their buckets.
#include "agent/envoy/rate_limit_handler.h"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "agent/envoy/descriptor.h"
#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/errors.h"
#include "envoy/service/ratelimit/v3/rls.pb.h"

namespace holdfast::envoy {
namespace {

using DescriptorGroup = std::vector<Descriptor*>;

bool AnyOverLimit(const DescriptorGroup& group) {
  return std::ranges::any_of(group, &Descriptor::over_limit);
}

bool IsUndecided(const DescriptorGroup& group) {
  return !AnyOverLimit(group) && std::ranges::any_of(group, &Descriptor::undecided);
}

// Returns when all descriptors of a group can pass, or Duration::max() if they never can.
Duration GroupRetryAfter(const DescriptorGroup& group) {
  Duration longest{};
  for (const Descriptor* const descriptor : group) {
    if (descriptor->over_limit) {
      longest = std::max(longest, RetryAfter(*descriptor).value_or(Duration::max()));
    }
  }
  return longest;
}

enum class BatchAction : std::uint8_t {
  kPay,
  kRead,  // The batch only fills in the statuses.
};

// One call of the limiter.
struct DescriptorBatch {
  DescriptorGroup members;  // Each of them has a price.
  BatchAction action = BatchAction::kPay;
  std::optional<Error> error{};
};

// Adds the batch for the descriptors of a group that pay together, unless there are none.
void AddBatch(const DescriptorGroup& group, BatchAction action,
              std::vector<DescriptorBatch>& batches) {
  DescriptorGroup members;
  for (Descriptor* const descriptor : group) {
    // A flood of refused requests must not reach the service only to fill in their statuses.
    const bool skipped =
        action == BatchAction::kRead && descriptor->rule->settings.mode == limits::Mode::kCentral;
    if (descriptor->price && !descriptor->rule->shadow && !descriptor->IsPaidAlone() && !skipped) {
      members.push_back(descriptor);
    }
  }
  if (!members.empty()) {
    batches.push_back({std::move(members), action});
  }
}

void RecordDecision(limits::Decision decision, bool read_only, Descriptor& descriptor) {
  if (descriptor.rule->CountsRefused() && !descriptor.IsAdjustment() && decision.debt > 0) {
    decision.admitted = false;
    decision.reason = limits::Reason::kEmpty;
    decision.retry_after = decision.reset_after;
  }
  descriptor.decision = decision;
  if (decision.admitted || read_only || descriptor.rule->shadow) {
    return;
  }
  if (descriptor.IsAdjustment()) {
    // A charge to a pool that does not exist must not look as if the limit worked.
    descriptor.over_limit =
        descriptor.price->action == core::TakeAction::kCharge && limits::IsMistake(decision.reason);
  } else if (decision.reason == limits::Reason::kUnavailable &&
             descriptor.rule->settings.on_unavailable != OnUnavailable::kDeny) {
    descriptor.undecided = true;
  } else {
    descriptor.over_limit = true;
  }
}

class RequestEvaluator : public std::enable_shared_from_this<RequestEvaluator> {
 public:
  RequestEvaluator(std::vector<Descriptor> descriptors, std::shared_ptr<const Rules> rules,
                   limits::Limiter& limiter, BootTime deadline, double jitter,
                   ResponseCallback done);

  // Starts the next stage that has any batches, or responds if there is none.
  void Continue();

 private:
  enum class Stage : std::uint8_t { kOrdinary, kQuotas, kShadow, kDone };

  void PlanStage();
  void Send(DescriptorBatch& batch);
  bool AreQuotasExhausted() const;
  bool IsOverLimit() const { return AnyOverLimit(ordinary_) || AreQuotasExhausted(); }
  bool NeedsService() const;
  Result<rls::RateLimitResponse> MakeResponse() const;

  const std::shared_ptr<const Rules> rules_;  // A reload must not destroy the descriptors' rules.
  std::vector<Descriptor> descriptors_;
  limits::Limiter& limiter_;
  const BootTime deadline_;
  const double jitter_;
  const ResponseCallback done_;

  DescriptorGroup ordinary_;
  std::map<std::string_view, DescriptorGroup> quotas_;
  Stage next_stage_ = Stage::kOrdinary;
  // The callbacks of a stage may run on different threads. Each touches only its own batch, and the
  // last one continues.
  std::vector<DescriptorBatch> batches_;
  std::atomic<std::size_t> unfinished_ = 0;
};

RequestEvaluator::RequestEvaluator(std::vector<Descriptor> descriptors,
                                   std::shared_ptr<const Rules> rules, limits::Limiter& limiter,
                                   BootTime deadline, double jitter, ResponseCallback done)
    : rules_(std::move(rules)),
      descriptors_(std::move(descriptors)),
      limiter_(limiter),
      deadline_(deadline),
      jitter_(jitter),
      done_(std::move(done)) {
  for (Descriptor& descriptor : descriptors_) {
    if (descriptor.rule != nullptr) {
      (descriptor.quota.empty() ? ordinary_ : quotas_[descriptor.quota]).push_back(&descriptor);
    }
  }
  if (quotas_.size() == 1) {
    // The only quota must pass like any other rule, so it can share their batch.
    const DescriptorGroup& quota = quotas_.begin()->second;
    ordinary_.insert(ordinary_.end(), quota.begin(), quota.end());
    quotas_.clear();
  }
}

void RequestEvaluator::Continue() {
  for (DescriptorBatch& batch : batches_) {
    // Envoy may admit a request after an error, so a refusal takes precedence.
    if (batch.error && !IsOverLimit()) {
      return done_(std::move(*batch.error));
    }
  }
  batches_.clear();
  while (batches_.empty() && next_stage_ != Stage::kDone) {
    PlanStage();
  }
  if (batches_.empty()) {
    return done_(MakeResponse());
  }
  unfinished_ = batches_.size();
  // The last callback changes `batches_`, so the loop must not look at it after the last call.
  for (DescriptorBatch& batch : std::span(batches_)) {
    Send(batch);
  }
}

void RequestEvaluator::PlanStage() {
  const bool refused = IsOverLimit();
  switch (next_stage_) {
    case Stage::kOrdinary:
      AddBatch(ordinary_, refused ? BatchAction::kRead : BatchAction::kPay, batches_);
      for (Descriptor& descriptor : descriptors_) {
        if (descriptor.IsPaidAlone()) {
          batches_.push_back({{&descriptor}});
        }
      }
      next_stage_ = Stage::kQuotas;
      return;
    case Stage::kQuotas:
      for (const auto& [name, quota] : quotas_) {
        const BatchAction action =
            refused || AnyOverLimit(quota) ? BatchAction::kRead : BatchAction::kPay;
        AddBatch(quota, action, batches_);
      }
      next_stage_ = Stage::kShadow;
      return;
    case Stage::kShadow:
      for (Descriptor& descriptor : descriptors_) {
        if (descriptor.price && descriptor.rule->shadow && !descriptor.IsPaidAlone() &&
            !(refused && descriptor.rule->settings.mode == limits::Mode::kCentral)) {
          batches_.push_back({{&descriptor}, refused ? BatchAction::kRead : BatchAction::kPay});
        }
      }
      next_stage_ = Stage::kDone;
      return;
    case Stage::kDone:
      HF_CHECK(false, "no stage is left");
  }
}

void RequestEvaluator::Send(DescriptorBatch& batch) {
  std::vector<limits::Price> prices;
  prices.reserve(batch.members.size());
  for (const Descriptor* const descriptor : batch.members) {
    limits::Price& price = prices.emplace_back(*descriptor->price);
    if (batch.action == BatchAction::kRead) {
      price.action = core::TakeAction::kTake;
      price.cost = 0;
    }
  }
  BootTime deadline = deadline_;
  if (batch.members.front()->rule->shadow) {
    // A rule that cannot refuse must not bring the response close to Envoy's timeout.
    deadline -= std::max(deadline - BootNow(), Duration{}) / 2;
  }
  limiter_.Decide(
      std::move(prices), deadline,
      [self = shared_from_this(), &batch](const Result<std::vector<limits::Decision>>& decisions) {
        const bool read_only = batch.action == BatchAction::kRead;
        if (decisions.ok()) {
          HF_CHECK(decisions->size() == batch.members.size(), "each price has one decision");
          for (std::size_t i = 0; i < batch.members.size(); ++i) {
            RecordDecision((*decisions)[i], read_only, *batch.members[i]);
          }
        } else if (!read_only && !batch.members.front()->rule->shadow) {
          batch.error = decisions.error();
        }
        if (--self->unfinished_ == 0) {
          self->Continue();
        }
      });
}

bool RequestEvaluator::AreQuotasExhausted() const {
  return !quotas_.empty() &&
         std::ranges::all_of(quotas_, [](const auto& quota) { return AnyOverLimit(quota.second); });
}

// Returns whether a request that no rule has refused still lacks a decision of the service.
bool RequestEvaluator::NeedsService() const {
  const auto has_passed = [](const auto& quota) {
    return !AnyOverLimit(quota.second) && !IsUndecided(quota.second);
  };
  return IsUndecided(ordinary_) || (!quotas_.empty() && std::ranges::none_of(quotas_, has_passed));
}

Result<rls::RateLimitResponse> RequestEvaluator::MakeResponse() const {
  const bool over_limit = IsOverLimit();
  if (!over_limit && NeedsService()) {
    return UnavailableError("the service has not decided a central rule in time");
  }
  rls::RateLimitResponse response;
  response.set_overall_code(over_limit ? rls::RateLimitResponse::OVER_LIMIT
                                       : rls::RateLimitResponse::OK);
  for (const Descriptor& descriptor : descriptors_) {
    WriteStatus(descriptor, *response.add_statuses());
  }
  if (!over_limit) {
    return response;
  }
  // A retry needs all ordinary rules, and any one quota.
  Duration first_quota = quotas_.empty() ? Duration{} : Duration::max();
  for (const auto& [name, quota] : quotas_) {
    first_quota = std::min(first_quota, GroupRetryAfter(quota));
  }
  const Duration retry_after = std::max(GroupRetryAfter(ordinary_), first_quota);
  if (retry_after != Duration::max()) {
    auto& header = *response.add_response_headers_to_add();
    header.set_key("retry-after");
    header.set_value(std::to_string(limits::RetryAfterSeconds(retry_after, jitter_)));
  }
  return response;
}

}  // namespace

void HandleRateLimitRequest(const rls::RateLimitRequest& request,
                            std::shared_ptr<const Rules> rules, limits::Limiter& limiter,
                            BootTime deadline, double jitter, ResponseCallback done) {
  Result<std::vector<Descriptor>> descriptors = MatchDescriptors(request, *rules);
  if (!descriptors.ok()) {
    return done(descriptors.error());
  }
  std::make_shared<RequestEvaluator>(std::move(*descriptors), std::move(rules), limiter, deadline,
                                     jitter, std::move(done))
      ->Continue();
}

}  // namespace holdfast::envoy
