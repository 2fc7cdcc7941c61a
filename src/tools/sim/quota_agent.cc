// Sends the simulated agent's renewals and leave requests, and spends its tokens.
#include "tools/sim/quota_agent.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "tools/quota_sim/message_conversion.h"

namespace holdfast::sim {
namespace {

constexpr int kLeaveAttempts = 3;  // Without a response, the leases expire on their own.
constexpr Duration kLeaveRetryInterval = Millis(500);
constexpr Duration kRequestInterval = Millis(50);

}  // namespace

QuotaAgent::QuotaAgent(Site& site, ClientLog& log, Options options, const Dice& dice)
    : Client(site, log, options.id, dice), options_(std::move(options)), clock_(*this) {}

void QuotaAgent::Start() {
  ended_ = false;
  leave_attempts_left_ = 0;
  manager_ =
      std::make_unique<bucket::LeaseManager>(bucket::LeaseManagerOptions{.seed = dice_.Next()});
  for (const std::string& pool : options_.pools) {
    manager_->Add(pool);
  }
  manager_->BeginIncarnation(++start_, Now());
  next_request_ = Now();
  WakeAt(site_.now());
}

void QuotaAgent::Finish() {
  const bucket::LeaveRequest request = manager_->Leave(Now());
  leave_ = core::LeaveQuota{options_.id, request.start, {}};
  for (const bucket::Balance& balance : request.balances) {
    leave_.balances.push_back({balance.pool, balance.tokens});
  }
  leave_attempts_left_ = kLeaveAttempts;
  WakeAt(site_.now());
}

std::string QuotaAgent::Describe() const {
  return options_.id + (leave_attempts_left_ > 0 ? " is leaving" : " renews its quota");
}

void QuotaAgent::Turn() {
  if (ended_) {
    return;
  }
  if (leave_attempts_left_ > 0) {
    SendLeave();
    return;
  }
  if (manager_->expired()) {
    site_.Count("agent began a new incarnation");
    manager_->BeginIncarnation(++start_, Now());
  }
  Spend();
  if (const auto renew = manager_->Poll(Now())) {
    Renew(*renew);
  }
  WakeAt(site_.now() + (std::min(manager_->NextWake(), next_request_) - Now()));
}

// Requests arrive evenly. Those missed while the process was paused are skipped.
void QuotaAgent::Spend() {
  if (Now() < next_request_) {
    return;
  }
  next_request_ = Now() + kRequestInterval;
  const auto turns_per_second = static_cast<std::uint64_t>(Seconds(1) / kRequestInterval);
  for (const std::string& pool : options_.pools) {
    bucket::Bucket& bucket = manager_->Add(pool);
    for (std::uint64_t i = dice_.Below(2 * demand_ / turns_per_second + 1); i > 0; --i) {
      const bucket::Decision decision = bucket.TryTake(kOneToken, clock_);
      if (decision.verdict == bucket::Verdict::kPaidByReserve) {
        site_.Count("reserve spent");
      }
      if (decision.admitted && on_admitted) {
        on_admitted(pool, kOneToken);
      }
    }
  }
}

// Stays with one node as long as it responds.
int QuotaAgent::NextNode() {
  node_ = awaits_response_ ? (node_ + 1) % site_.size() : node_;
  if (leader_to_avoid && node_ == leader_to_avoid()) {
    node_ = (node_ + 1) % site_.size();
  }
  awaits_response_ = true;
  return node_;
}

void QuotaAgent::Renew(const bucket::RenewRequest& renew) {
  core::RenewQuota command{options_.id, options_.region, renew.start, renew.seq == 1, {}};
  for (const bucket::Acknowledgement& receipt : renew.acknowledged) {
    command.receipts.push_back({receipt.pool, receipt.epoch, receipt.cut});
  }
  core::AgentReport report{"default", options_.id, options_.region, {}};
  for (const bucket::Demand& demand : renew.demand) {
    report.demand.push_back(quota_sim::ReportOf(demand, 0));
  }
  command.report = std::make_shared<const core::AgentReport>(std::move(report));
  SendCommand(NextNode(), core::Command{name_, "default", std::move(command)},
              [this, renew](const engine::Reply& reply) { OnRenewal(renew, reply); });
}

void QuotaAgent::OnRenewal(const bucket::RenewRequest& renew, const engine::Reply& reply) {
  const auto* outcome = std::get_if<core::Outcome>(&reply.answer);
  if (outcome == nullptr || manager_ == nullptr) {
    return;
  }
  awaits_response_ = false;
  bucket::RenewResponse response;
  response.start = renew.start;
  response.seq = renew.seq;
  if (const auto* renewed = std::get_if<core::QuotaRenewed>(outcome)) {
    response.valid_for = renewed->length;
    for (const core::QuotaOffer& offer : renewed->offers) {
      response.offers.push_back(quota_sim::OfferOf(offer));
    }
  } else {
    response.expired = true;
  }
  manager_->OnResponse(response, Now());
}

void QuotaAgent::SendLeave() {
  if (--leave_attempts_left_ == 0) {
    ended_ = true;
    return;
  }
  SendCommand(
      NextNode(), core::Command{name_, "default", leave_}, [this](const engine::Reply& reply) {
        ended_ = ended_ ||
                 (leave_attempts_left_ > 0 && std::holds_alternative<core::Outcome>(reply.answer));
      });
  WakeAt(site_.now() + kLeaveRetryInterval);
}

}  // namespace holdfast::sim
