#include "service/region/token_raiser.h"

#include <algorithm>

#include "service/region/alias_state.h"

namespace holdfast::region {

void TokenRaiser::OnTierRead(const TierSnapshot& tier) {
  if (local_.domains().HasTopology()) {
    return;
  }
  const Succession read = PlanSuccession(tier, local_.name(), local_.log_id());
  succession_ = {std::max(succession_.token_floor, read.token_floor),
                 core::Longer(succession_.block, read.block)};
}

// The command makes the log show the loss, so a later leader does not begin the block again.
bool TokenRaiser::IsBehind() const {
  return local_.machine().last_token() < succession_.token_floor ||
         (succession_.block != core::BlockTimes{} && !ShowsLostState(local_.domains()));
}

// A log that was recovered without any state shows the loss only by its running block.
bool TokenRaiser::HasHadBlock() const {
  const core::Machine& machine = local_.machine();
  const auto blocks = std::get<core::BlocksView>(machine.Answer(core::ListBlocks{}, machine.now()));
  return ShowsLostState(local_.domains()) || blocks.others.locks > Duration{};
}

// The log refuses the command until its feature level has risen, and a repetition does no harm.
void TokenRaiser::Advance(BootTime now) {
  constexpr Duration kRetryInterval = Millis(100);
  if (IsBehind() && now >= retry_at_) {
    retry_at_ = now + kRetryInterval;
    const core::BlockTimes block = HasHadBlock() ? core::BlockTimes{} : succession_.block;
    client_.Propose({{}, {}, core::RaiseTokens{{}, succession_.token_floor, block}}, {});
  }
}

}  // namespace holdfast::region
