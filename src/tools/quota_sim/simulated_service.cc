// Applies commands to the core one at a time, and runs the coordinator until it has nothing left to
// decide.
#include "tools/quota_sim/simulated_service.h"

#include <algorithm>
#include <variant>

#include "common/base/check.h"
#include "service/core/limits.h"
#include "service/core/recovery/promises.h"
#include "tools/quota_sim/message_conversion.h"

namespace holdfast::quota_sim {
namespace {

constexpr const char* kNameSpace = "default";
constexpr Duration kGrace = Seconds(10);

}  // namespace

SimulatedService::SimulatedService(const core::PoolSpec& spec, std::int32_t clock_error,
                                   BootTime true_time)
    : clock_(Seconds(1), clock_error),
      machine_(std::make_unique<core::Machine>(core::kFeatureLevelMax)) {
  stamped_ = clock_.At(true_time);
  Set(spec, true_time);
}

void SimulatedService::Set(const core::PoolSpec& spec, BootTime true_time) {
  Apply(core::SetPool{kPool, spec}, true_time);
  Decide(true_time);
}

// Like the engine's state timer, this limits each time step, so a stall delays the state time.
core::Outcome SimulatedService::Apply(core::CommandBody&& body, BootTime true_time) {
  const BootTime now = clock_.At(true_time);
  time_ += std::min(now - stamped_, core::kTimeStepMax);
  stamped_ = now;
  core::Batch batch;
  batch.index = ++index_;
  batch.epoch = epoch_;
  batch.time = time_;
  batch.commands.push_back({"", kNameSpace, std::move(body)});
  machine_->Apply(batch, applied_);
  for (const quota::PoolChange& change : quota::FindPoolChanges(batch, applied_)) {
    coordinator_.OnPoolChange(change);
  }
  return std::move(applied_.outcomes[0]);
}

bucket::RenewResponse SimulatedService::Renew(const std::string& agent, const std::string& region,
                                              const bucket::RenewRequest& renew,
                                              const std::vector<quota::DemandReport>& demand,
                                              BootTime true_time) {
  ++commands_;
  core::RenewQuota command{agent, region, renew.start, renew.seq == 1, {}};
  for (const bucket::Acknowledgement& receipt : renew.acknowledged) {
    command.receipts.push_back({receipt.pool, receipt.epoch, receipt.cut});
  }
  const core::Outcome outcome = Apply(std::move(command), true_time);
  bucket::RenewResponse response{
      .start = renew.start, .seq = renew.seq, .valid_for = {}, .offers = {}};
  if (const auto* renewed = std::get_if<core::QuotaRenewed>(&outcome)) {
    response.valid_for = renewed->length;
    for (const core::QuotaOffer& offer : renewed->offers) {
      response.offers.push_back(OfferOf(offer));
    }
    coordinator_.RecordDemand(kNameSpace, agent, region, demand, time_);
  } else {
    response.expired = true;
  }
  Decide(true_time);
  return response;
}

void SimulatedService::Tick(BootTime true_time) {
  // No pool has this name, so the command only advances the time.
  Apply(core::DropPool{"none"}, true_time);
  Decide(true_time);
}

void SimulatedService::FailOver(BootTime true_time) {
  coordinator_ = quota::Coordinator();
  ++epoch_;
  Apply(core::EpochStart{epoch_, kGrace}, true_time);
  coordinator_.OnPoolChange({kNameSpace, kPool, {}});
  Decide(true_time);
}

void SimulatedService::LoseLog(BootTime true_time) {
  const core::PoolSpec spec = pool_.spec;
  machine_ = std::make_unique<core::Machine>(core::kFeatureLevelMax);
  time_ = {};
  coordinator_ = quota::Coordinator();
  Set(spec, true_time);
}

std::string SimulatedService::Backup() const {
  std::string bytes;
  machine_->Save([&](std::string_view piece) { bytes.append(piece); });
  return bytes;
}

void SimulatedService::Restore(const std::string& backup, BootTime true_time) {
  auto loaded = core::Machine::Load(backup);
  HF_CHECK(loaded.ok(), "the backup cannot be loaded");
  machine_ = std::move(*loaded);
  time_ = machine_->now();
  Apply(machine_->PlanRecovery({}), true_time);
  FailOver(true_time);
}

void SimulatedService::Decide(BootTime true_time) {
  for (bool decided = false; !decided;) {
    decided = true;
    for (const core::DescribePool& query : coordinator_.TakePoolQueries(1)) {
      decided = false;
      const core::View view = machine_->Answer(query, time_);
      auto offer = coordinator_.DecideOffers(kNameSpace, std::get<core::PoolView>(view), time_);
      if (!offer.has_value()) {
        continue;
      }
      ++commands_;
      const core::Outcome outcome = Apply(std::move(*offer), true_time);
      for (const auto& [agent, offered] : std::get<core::QuotaOffered>(outcome).offers) {
        offered_.push_back(agent);
        ++offers_;
      }
    }
  }
  pool_ = std::get<core::PoolView>(machine_->Answer(core::DescribePool{kNameSpace, kPool}, time_));
}

}  // namespace holdfast::quota_sim
