#include "tools/sim/quota_agent.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "tools/quota_sim/messages.h"

namespace holdfast::sim {
namespace {

constexpr int kFarewells = 3;  // if nobody answers; the leases end by themselves
constexpr Duration kFarewellEach = Millis(500);
constexpr Duration kRequestsEach = Millis(50);

}  // namespace

QuotaAgent::QuotaAgent(Site& site, ClientLog& log, Options options, const Dice& dice)
    : Client(site, log, options.id, dice), options_(std::move(options)), clock_(*this) {}

void QuotaAgent::Start() {
  ended_ = false;
  farewells_left_ = 0;
  keeper_ = std::make_unique<bucket::Keeper>(bucket::KeeperOptions{.seed = dice_.Next()});
  for (const std::string& pool : options_.pools) {
    keeper_->Add(pool);
  }
  keeper_->Begin(++start_, Now());
  next_request_ = Now();
  WakeAt(site_.now());
}

void QuotaAgent::Finish() {
  const bucket::Farewell farewell = keeper_->End(Now());
  farewell_ = core::LeaveQuota{options_.id, farewell.start, {}};
  for (const bucket::Balance& balance : farewell.balances) {
    farewell_.balances.push_back({balance.pool, balance.tokens});
  }
  farewells_left_ = kFarewells;
  WakeAt(site_.now());
}

std::string QuotaAgent::Describe() const {
  return options_.id + (farewells_left_ > 0 ? " says farewell" : " renews its quota");
}

void QuotaAgent::Turn() {
  if (ended_) {
    return;
  }
  if (farewells_left_ > 0) {
    SayFarewell();
    return;
  }
  if (keeper_->over()) {
    site_.Count("agent began anew");
    keeper_->Begin(++start_, Now());
  }
  Spend();
  if (const auto renew = keeper_->Poll(Now())) {
    Renew(*renew);
  }
  WakeAt(site_.now() + (std::min(keeper_->NextWake(), next_request_) - Now()));
}

// Requests come evenly. Those that were missed while the process stood still are not made up for.
void QuotaAgent::Spend() {
  if (Now() < next_request_) {
    return;
  }
  next_request_ = Now() + kRequestsEach;
  const auto of_turn = static_cast<std::uint64_t>(Seconds(1) / kRequestsEach);
  for (const std::string& pool : options_.pools) {
    bucket::Bucket& bucket = keeper_->Add(pool);
    for (std::uint64_t i = dice_.Below(2 * demand_ / of_turn + 1); i > 0; --i) {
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

// The same one as long as it answers.
int QuotaAgent::NextNode() {
  node_ = unheard_ ? (node_ + 1) % site_.size() : node_;
  unheard_ = true;
  return node_;
}

void QuotaAgent::Renew(const bucket::Renew& renew) {
  core::RenewQuota command{options_.id, options_.region, renew.start, renew.seq == 1, {}};
  for (const bucket::Acknowledged& receipt : renew.acknowledged) {
    command.receipts.push_back({receipt.pool, receipt.epoch, receipt.cut});
  }
  SendCommand(NextNode(), core::Command{name_, "default", std::move(command)},
              [this, renew](const engine::Reply& reply) { OnRenewal(renew, reply); });
}

void QuotaAgent::OnRenewal(const bucket::Renew& renew, const engine::Reply& reply) {
  const auto* outcome = std::get_if<core::Outcome>(&reply.answer);
  if (outcome == nullptr || keeper_ == nullptr) {
    return;
  }
  unheard_ = false;
  bucket::Answer answer;
  answer.start = renew.start;
  answer.seq = renew.seq;
  if (const auto* renewed = std::get_if<core::QuotaRenewed>(outcome)) {
    answer.valid_for = renewed->length;
    for (const core::QuotaOffer& offer : renewed->offers) {
      answer.offers.push_back(rehearsal::OfferOf(offer));
    }
    std::vector<quota::DemandReport> reports;
    for (const bucket::Demand& demand : renew.demand) {
      reports.push_back(rehearsal::ReportOf(demand, 0));
    }
    on_reported(options_, reports);
  } else {
    answer.over = true;
  }
  keeper_->Take(answer, Now());
}

void QuotaAgent::SayFarewell() {
  if (--farewells_left_ == 0) {
    ended_ = true;
    return;
  }
  SendCommand(
      NextNode(), core::Command{name_, "default", farewell_}, [this](const engine::Reply& reply) {
        ended_ =
            ended_ || (farewells_left_ > 0 && std::holds_alternative<core::Outcome>(reply.answer));
      });
  WakeAt(site_.now() + kFarewellEach);
}

}  // namespace holdfast::sim
