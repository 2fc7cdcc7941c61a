#include "tools/sim/identity_load.h"

#include <algorithm>
#include <string>

#include "common/auth/token_hash.h"
#include "service/rights/log_identities.h"

namespace holdfast::sim {
namespace {

auth::TokenHash HashOfNumber(std::uint64_t token) {
  return auth::HashOfToken(std::to_string(token));
}

}  // namespace

void IdentityLoad::Step() {
  if (ending_) {
    return;
  }
  cluster_.scheduler().In(dice_.UpTo(Millis(150)), [this] { Step(); });
  const int node = static_cast<int>(dice_.Below(static_cast<std::uint64_t>(cluster_.size())));
  const std::uint64_t token = current_ - dice_.Below(std::min<std::uint64_t>(current_, 3));
  if (cluster_.IsUp(node) && !cluster_.IsPaused(node)) {
    dice_.OneIn(2) ? Change(node, token) : Use(node, token);
  }
}

void IdentityLoad::Change(int node, std::uint64_t token) {
  const bool revokes = dice_.OneIn(3);
  core::ChangeIdentity change{.action = core::IdentityAction::kAddOrUpdate, .name = "application"};
  if (revokes) {
    change.action = core::IdentityAction::kRevokeToken;
    change.token_id = auth::TokenIdOf(HashOfNumber(token));
  } else {
    change.tokens = {HashOfNumber(token)};
  }
  cluster_.Serve(node, core::Command{"admin", "", std::move(change)},
                 [this, revokes, token](engine::Reply&& reply) {
                   const auto* outcome = std::get_if<core::Outcome>(&reply.answer);
                   if (revokes && outcome != nullptr && core::Succeeded(*outcome)) {
                     revoked_at_.emplace(token, cluster_.now());
                     for (int other = 0; other < cluster_.size(); ++other) {
                       cluster_.scheduler().In(Millis(1001),
                                               [this, other, token] { Use(other, token); });
                     }
                     current_ = std::max(current_, token + 1);
                   }
                 });
}

void IdentityLoad::Use(int node, std::uint64_t token) {
  if (ending_ || !cluster_.IsUp(node) || cluster_.IsPaused(node)) {
    return;
  }
  const auto [entry, is_new] = directories_.try_emplace({node, cluster_.LifeOf(node)});
  auth::Directory& directory = entry->second;
  if (is_new) {
    directory.AwaitLog({});
  }
  const engine::Member& member = cluster_.member(node);
  auth::FollowLog(member.machine(), member.FollowsLog(), directory);
  const auth::Directory::Found caller = directory.FindByToken(HashOfNumber(token));
  if (!caller.ok() || !directory.CheckCurrent(**caller).ok()) {
    return;
  }
  const bool is_late =
      revoked_at_.contains(token) && cluster_.now() > revoked_at_[token] + Seconds(1);
  if (is_late) {
    cluster_.Count("revoked token known to a node");
  }
  cluster_.Serve(
      node, core::Query(core::ListNamespaces{}),
      [this, is_late](engine::Reply&& reply) {
        const bool is_served = std::holds_alternative<core::View>(reply.answer);
        served_ += is_served ? 1U : 0U;
        if (is_served && is_late) {
          cluster_.Violated("I16: a token works more than a second after its revocation");
        }
      },
      engine::Source::kClient, directory.revision());
}

void IdentityLoad::CheckAtEnd() {
  const std::uint64_t before = served_;
  if (!cluster_.RunUntil([&] { return served_ > before; }, Seconds(120))) {
    cluster_.Violated("liveness: no valid token works");
  }
  ending_ = true;
  cluster_.RunFor(Seconds(1));
}

}  // namespace holdfast::sim
