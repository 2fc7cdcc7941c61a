#include "tools/quota_sim/simulated_service.h"

#include <algorithm>
#include <variant>

#include "service/core/limits.h"
#include "tools/quota_sim/message_conversion.h"

namespace holdfast::rehearsal {
namespace {

constexpr const char* kNameSpace = "default";
constexpr Duration kGrace = Seconds(10);

}  // namespace

Service::Service(const core::PoolSpec& spec, std::int32_t clock_error, BootTime truth)
    : clock_(Seconds(1), clock_error),
      machine_(std::make_unique<core::Machine>(core::QuotaMessages::kFirstLevel)) {
  stamped_ = clock_.At(truth);
  Set(spec, truth);
}

void Service::Set(const core::PoolSpec& spec, BootTime truth) {
  Apply(core::SetPool{kPool, spec}, truth);
  Decide(truth);
}

// Stamped as service/engine/state_timer.h does it: a stall makes state time late.
core::Outcome Service::Apply(core::CommandBody&& body, BootTime truth) {
  const BootTime now = clock_.At(truth);
  time_ += std::min(now - stamped_, core::kTimeStepMax);
  stamped_ = now;
  core::Batch batch;
  batch.index = ++index_;
  batch.epoch = epoch_;
  batch.time = time_;
  batch.commands.push_back({"", kNameSpace, std::move(body)});
  machine_->Apply(batch, applied_);
  for (const quota::News& news : quota::NewsOf(batch, applied_)) {
    coordinator_.Hear(news);
  }
  return std::move(applied_.outcomes[0]);
}

bucket::Answer Service::Renew(const std::string& agent, const bucket::Renew& renew,
                              const std::vector<quota::DemandReport>& demand, BootTime truth) {
  core::RenewQuota command{agent, agent, renew.start, renew.seq == 1, {}};
  for (const bucket::Acknowledged& receipt : renew.acknowledged) {
    command.receipts.push_back({receipt.pool, receipt.epoch, receipt.cut});
  }
  const core::Outcome outcome = Apply(std::move(command), truth);
  bucket::Answer answer{.start = renew.start, .seq = renew.seq, .valid_for = {}, .offers = {}};
  if (const auto* renewed = std::get_if<core::QuotaRenewed>(&outcome)) {
    answer.valid_for = renewed->length;
    for (const core::QuotaOffer& offer : renewed->offers) {
      answer.offers.push_back(OfferOf(offer));
    }
    coordinator_.Report(kNameSpace, agent, agent, demand, time_);
  } else {
    answer.over = true;
  }
  Decide(truth);
  return answer;
}

void Service::Tick(BootTime truth) {
  // Nothing has that name: only time moves.
  Apply(core::DropPool{"none"}, truth);
  Decide(truth);
}

void Service::Lead(BootTime truth) {
  coordinator_ = quota::Coordinator();
  ++epoch_;
  Apply(core::EpochStart{epoch_, kGrace}, truth);
  coordinator_.Hear({kNameSpace, kPool, {}});
  Decide(truth);
}

void Service::Forget(BootTime truth) {
  const core::PoolSpec spec = pool_.spec;
  machine_ = std::make_unique<core::Machine>(core::QuotaMessages::kFirstLevel);
  time_ = {};
  coordinator_ = quota::Coordinator();
  Set(spec, truth);
}

void Service::Decide(BootTime truth) {
  for (bool decided = false; !decided;) {
    decided = true;
    for (const core::DescribePool& question : coordinator_.Ask(1)) {
      decided = false;
      const core::View view = machine_->Answer(question, time_);
      auto offer = coordinator_.Decide(kNameSpace, std::get<core::PoolView>(view), time_);
      if (!offer.has_value()) {
        continue;
      }
      const core::Outcome outcome = Apply(std::move(*offer), truth);
      for (const auto& [agent, offered] : std::get<core::QuotaOffered>(outcome).offers) {
        offered_.push_back(agent);
        ++offers_;
      }
    }
  }
  pool_ = std::get<core::PoolView>(machine_->Answer(core::DescribePool{kNameSpace, kPool}, time_));
}

}  // namespace holdfast::rehearsal
