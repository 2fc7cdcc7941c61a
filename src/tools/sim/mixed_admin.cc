#include "tools/sim/mixed_admin.h"

#include <algorithm>
#include <utility>

#include "common/base/status_macros.h"
#include "service/core/domains/domains.h"
#include "service/core/limits.h"
#include "service/region/tier.h"
#include "tools/sim/region_client.h"
#include "tools/sim/sharing.h"

namespace holdfast::sim {
namespace {

constexpr Duration kAdminStepEvery = Seconds(1);
constexpr Duration kSetUpWithin = Seconds(60);
// Only the policy of Redis locks, or a recovery that knows no policy, blocks for longer.
constexpr Duration kUsualBlockMax = Seconds(3600);

Result<core::Token> ReadCeiling(MultiRegionSim& regions) {
  const std::string& prefix = regions.options.prefix;
  HF_ASSIGN_OR_RETURN(
      const region::TierSnapshot tier,
      region::TierSnapshot::Decode(prefix, regions.tier().Run(region::ReadOnlyTxn(prefix, ""))));
  core::Token highest = 0;
  for (const auto& [name, stored] : tier.regions) {
    highest = std::max(highest, stored.record.region.ceiling);
  }
  return highest;
}

}  // namespace

MixedAdmin::MixedAdmin(Deployment& deployment, MixedLocks& locks, const MixedPlan& plan, Dice dice,
                       Duration duration)
    : deployment_(deployment), locks_(locks), plan_(plan), dice_(std::move(dice)) {
  const BootTime now = deployment.site().now();
  upgrade_at_ = now + dice_.UpTo(duration);
  alias_at_ = now + (dice_.OneIn(3) ? Duration{} : dice_.UpTo(duration / 2));
  alias_removed_at_ = alias_at_ + dice_.Between(Seconds(10), 2 * duration);
  local_policies_[kLocalNamespace] = DrawPolicy(dice_.OneIn(2));
  if (plan.aliases) {
    local_policies_[kAliasName] = DrawPolicy(false);
  }
  if (plan.upgrade) {
    for (int region = 0; region < deployment.size(); ++region) {
      deployment.region(region).options.feature_level_max = core::kFeatureLevelMin;
    }
    for (const auto& agent : locks.agents()) {
      agent->SetFeatureLevel(core::kFeatureLevelMin);
    }
  }
  deployment.Observe(0, std::bind_front(&MixedAdmin::OnApplied, this));
}

// A lock-delay would hide a client that acts for a little too long, so most policies have none.
core::PolicyPatch MixedAdmin::DrawPolicy(bool fenced) {
  core::PolicyPatch patch;
  patch.protection = fenced ? core::Guarantee::kFenced : core::Guarantee::kAdvisory;
  patch.ttl_default = Seconds(2);
  patch.ttl_max = dice_.OneIn(2) ? kMixedTtlMax : dice_.Between(Seconds(4), kMixedTtlMax);
  patch.lock_delay = !fenced && dice_.OneIn(3) ? kMixedLockDelayMax : Duration{};
  const Duration hold_max = dice_.Between(Seconds(2), Seconds(10));
  patch.hold_max = plan_.policy_changes && dice_.OneIn(4) ? hold_max : Duration{};
  if (plan_.shared_locks) {
    patch.holders_per_resource = DrawHoldersPerResource(dice_);
  }
  return patch;
}

void MixedAdmin::ChangeNamespace(int region, core::NamespaceVerb verb, const std::string& name,
                                 const core::PolicyPatch& patch) {
  deployment_.Send(region, core::Command{"admin", {}, core::ChangeNamespace{verb, name, patch}});
}

void MixedAdmin::SetUp() {
  Site& site = deployment_.site();
  for (int region = 0; region < deployment_.size(); ++region) {
    for (int node = 0; node < deployment_.region(region).size(); ++node) {
      deployment_.region(region).Start(node);
    }
  }
  const int owner = dice_.OneIn(2) ? 0 : deployment_.size() - 1;
  const auto has_domain = [&] {
    const core::Machine* state = deployment_.LeaderState(owner);
    for (const char* name : {kAdvisoryDomainNamespace, kFencedDomainNamespace}) {
      if (state == nullptr || !HasPolicy(*state, name)) {
        ChangeNamespace(owner, core::NamespaceVerb::kCreate, name,
                        DrawPolicy(std::string_view(name) == kFencedDomainNamespace));
        return false;
      }
    }
    return true;
  };
  const BootTime deadline = site.now() + kSetUpWithin;
  while (site.violation().empty() && !(Reconcile() && (!plan_.regions || has_domain()))) {
    site.RunFor(kAdminStepEvery);
    if (site.now() > deadline) {
      site.Violated("liveness: the namespaces cannot be created");
    }
  }
}

// Returns whether the namespace exists, with the wanted policy if it is a local one.
bool MixedAdmin::HasPolicy(const core::Machine& state, const std::string& name) const {
  const core::View answer = state.Answer(core::GetNamespace{name}, state.now());
  const auto& view = std::get<core::NamespaceView>(answer);
  const auto wanted = local_policies_.find(name);
  return view.result == core::NamespaceResult::kOk &&
         (wanted == local_policies_.end() || Patched(view.policy, wanted->second) == view.policy);
}

bool MixedAdmin::Reconcile() {
  bool done = true;
  for (int region = 0; region < deployment_.size(); ++region) {
    done = done && deployment_.LeaderState(region) != nullptr;
  }
  for (const auto& [name, patch] : local_policies_) {
    const core::Machine* state = deployment_.LeaderState(0);
    // A change through an alias would reach the namespace of the domain.
    if (state == nullptr || HasPolicy(*state, name) || state->domains().aliases().contains(name)) {
      continue;
    }
    ChangeNamespace(0, core::NamespaceVerb::kCreate, name, patch);
    ChangeNamespace(0, core::NamespaceVerb::kSet, name, patch);
    done = false;
  }
  return done;
}

void MixedAdmin::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    const core::CommandBody& body = batch.commands[i].body;
    if (const auto* rise = std::get_if<core::SetFeatureLevel>(&body);
        rise != nullptr && rise->level == core::kFeatureLevelMax && plan_.upgrade) {
      deployment_.site().Count("feature level raised");
    }
    const auto* changed = std::get_if<core::NamespaceChanged>(&applied.outcomes[i]);
    if (changed == nullptr || !changed->Succeeded()) {
      continue;
    }
    if (const auto* change = std::get_if<core::ChangeNamespace>(&body);
        change != nullptr && core::DomainOf(change->name).empty()) {
      const Duration promise = changed->policy.ttl_max + changed->policy.lock_delay;
      const Duration before = std::exchange(logged_promises_[change->name], promise);
      promises_grew_ =
          promises_grew_ || promise > before || change->verb == core::NamespaceVerb::kCreate;
    } else if (const auto* alias = std::get_if<core::SetAlias>(&body)) {
      if (alias_ == AliasState::kCreating && !alias->target.empty()) {
        alias_ = AliasState::kInForce;
        locks_.SetAliasInForce(true);
        deployment_.site().Count("alias created");
      } else if (alias_ == AliasState::kRemoving && alias->target.empty()) {
        alias_ = AliasState::kRemoved;
        local_policies_[kAliasName] = DrawPolicy(false);
        deployment_.site().Count("alias removed");
      }
    }
  }
}

void MixedAdmin::Step() {
  const BootTime now = deployment_.site().now();
  if (now < next_step_) {
    return;
  }
  next_step_ = now + kAdminStepEvery;
  if (plan_.policy_changes && changing_ && dice_.OneIn(5)) {
    ChangePolicy();
  }
  if (plan_.aliases) {
    StepAlias();
  }
  if (plan_.upgrade && now >= upgrade_at_) {
    StepUpgrade();
  }
  if (region_needs_recovery_) {
    RecoverRegion();
  }
  if (now >= lift_at_) {
    LiftBlock();
  }
  if (now >= old_leases_end_) {
    LiftLongBlocks();
  }
  Reconcile();
}

void MixedAdmin::ChangePolicy() {
  deployment_.site().Count("policy changed");
  if (!plan_.regions || dice_.OneIn(2)) {
    local_policies_[kLocalNamespace] = DrawPolicy(dice_.OneIn(2));
    return;
  }
  const bool fenced = dice_.OneIn(2);
  const int region = dice_.OneIn(2) ? 0 : 1;
  ChangeNamespace(region, core::NamespaceVerb::kSet,
                  fenced ? kFencedDomainNamespace : kAdvisoryDomainNamespace, DrawPolicy(fenced));
}

// The name becomes an alias once, and may become a local namespace again. The administrator does
// not create the alias a second time after a restore: the service has to remember it.
void MixedAdmin::StepAlias() {
  const BootTime now = deployment_.site().now();
  if (alias_ == AliasState::kLocal && now >= alias_at_ && changing_) {
    alias_ = AliasState::kCreating;
    local_policies_.erase(kAliasName);
    locks_.SuspendAliasClients(true);
  } else if (alias_ == AliasState::kInForce && changing_) {
    locks_.SuspendAliasClients(false);
    if (now >= alias_removed_at_) {
      alias_ = AliasState::kRemoving;
      locks_.SetAliasInForce(false);
    }
  }
  if (alias_ == AliasState::kCreating) {
    deployment_.Send(
        0, core::Command{"admin", {}, core::SetAlias{{}, kAliasName, kAdvisoryDomainNamespace, 0}});
  } else if (alias_ == AliasState::kRemoving) {
    const auto on_reply = [this](engine::Reply&& reply) {
      // An earlier attempt has removed it, or a restore has.
      const auto* changed = region::OutcomeIn<core::NamespaceChanged>(reply);
      if (alias_ == AliasState::kRemoving && changed != nullptr &&
          changed->result == core::NamespaceResult::kNotFound) {
        alias_ = AliasState::kRemoved;
        local_policies_[kAliasName] = DrawPolicy(false);
      }
    };
    deployment_.Send(0, core::Command{"admin", {}, core::SetAlias{{}, kAliasName, {}, 0}},
                     on_reply);
  }
}

// Follows the manual: it upgrades the nodes one by one, and then the agents.
void MixedAdmin::StepUpgrade() {
  const int nodes = deployment_.region(0).size();
  const int all_nodes = nodes * deployment_.size();
  const int step = upgrade_step_++;
  if (step < all_nodes) {
    Cluster& cluster = deployment_.region(step / nodes);
    cluster.SetFeatureLevelMax(step % nodes, core::kFeatureLevelMax);
    cluster.Kill(step % nodes);
    cluster.Start(step % nodes);
  } else if (const auto agent = static_cast<std::size_t>(step - all_nodes);
             agent < locks_.agents().size()) {
    AgentSite& site = *locks_.agents()[agent];
    site.SetFeatureLevel(core::kFeatureLevelMax);
    if (site.IsUp(0)) {
      site.Kill(0);
      site.Start(0);
    }
  }
}

StateLoss::Arguments MixedAdmin::ArgumentsFor(StateLoss::Kind kind) const {
  StateLoss::Arguments arguments{.highest_token = locks_.highest_token()};
  const bool knows_nothing = kind == StateLoss::Kind::kRecoverFromNothing;
  if (knows_nothing || (promises_grew_ && kind != StateLoss::Kind::kRecoverCurrent)) {
    arguments.block = kMixedTtlMax + kMixedLockDelayMax;
  }
  if (MultiRegionSim* regions = deployment_.regions()) {
    arguments.find_ceiling = [regions](const core::Topology&) { return ReadCeiling(*regions); };
  }
  return arguments;
}

void MixedAdmin::OnStateLost(BootTime from) {
  region_needs_recovery_ = plan_.regions;
  logged_promises_.clear();
  // The block includes a failover grace, which an administrator need not wait for.
  const bool lifts = dice_.OneIn(plan_.shared_locks ? 2 : 3) && !plan_.reserves;
  // Lost leases of locks run out during the downtime, whereas restored ones do not. Counting from
  // its start therefore lets new shared holds meet restored ones.
  const BootTime start = plan_.shared_locks && !plan_.quota ? from : deployment_.site().now();
  lift_at_ = lifts ? start + kMixedTtlMax + kMixedLockDelayMax : BootTime::max();
  old_leases_end_ = deployment_.site().now() + kMixedTtlMax + kMixedLockDelayMax;
}

// A block of days is meant to be lifted once the leases that clients really use have ended.
void MixedAdmin::LiftLongBlocks() {
  const core::Machine* state = deployment_.LeaderState(0);
  if (state == nullptr) {
    return;
  }
  const auto blocks = std::get<core::BlocksView>(state->Answer(core::ListBlocks{}, state->now()));
  const auto lift_if_long = [this](const std::string& name, const core::BlockTimes& left) {
    if (left.locks > kUsualBlockMax && (!plan_.quota || left.quota == Duration{})) {
      deployment_.Send(0, core::Command{"admin", {}, core::LiftBlock{name, "simulated"}});
      return true;
    }
    return false;
  };
  if (!lift_if_long("", blocks.others)) {
    for (const core::NamespaceBlock& block : blocks.namespaces) {
      lift_if_long(block.name, block.times);
    }
  }
}

void MixedAdmin::LiftBlock() {
  lift_at_ = BootTime::max();
  const core::LiftBlock lift{dice_.OneIn(2) && !plan_.aliases ? "" : kLocalNamespace, "simulated"};
  deployment_.Send(0, core::Command{"admin", {}, lift}, [this](engine::Reply&& reply) {
    if (region::OutcomeIn<core::BlockLifted>(reply) != nullptr) {
      deployment_.site().Count("block lifted");
    }
  });
}

void MixedAdmin::RecoverRegion() {
  deployment_.Send(0, SteerCommand(core::SteerVerb::kRecover), [this](engine::Reply&& reply) {
    const auto* steered = region::OutcomeIn<core::Steered>(reply);
    if (steered != nullptr && steered->result == core::SteerResult::kDone &&
        std::exchange(region_needs_recovery_, false)) {
      deployment_.site().Count("region recovered");
    }
  });
}

}  // namespace holdfast::sim
