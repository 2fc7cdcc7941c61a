// Keeps event subscriptions alive across links, and caches the leaders of elections.
#include "agent/sessions/subscriptions.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/rights/rights.h"

namespace holdfast::sessions {

void Subscriptions::SendIfNeeded(Identity& identity, const std::string& name_space,
                                 Subscription& subscription) {
  // Without the right to the namespace, the query that starts a watch has to reach the service, to
  // be denied and audited there. If the service had ended this subscription, the agent would refuse
  // later watches itself, before they send that query.
  if (subscription.index == 0 && !auth::MayUse(identity.rights, name_space)) {
    return;
  }
  // A subscription that does not fit into this frame is sent with its next Subscribe.
  if (identity.up && identity.unsent.subscribes.size() < kPerFrameMax &&
      !std::exchange(subscription.requested, true)) {
    identity.unsent.subscribes.push_back({name_space, subscription.index});
    subscription.rights = identity.rights;
  }
}

void Subscriptions::Subscribe(Identity& identity, const std::string& name_space, BootTime now) {
  Subscription& subscription = subscriptions_[{identity.authorization, name_space}];
  subscription.expires_at = now + kLifetime;
  SendIfNeeded(identity, name_space, subscription);
}

void Subscriptions::OnLinkChange(Identity& identity) {
  for (auto at = subscriptions_.lower_bound({identity.authorization, ""});
       at != subscriptions_.end() && at->first.first == identity.authorization; ++at) {
    const std::string& name_space = at->first.second;
    at->second.requested = false;
    at->second.leaders.clear();
    // The service leaves out the events that the new rights do not cover. A watch would not notice
    // that, so it has to start again, and be checked again.
    if (std::optional<auth::Caller>& before = at->second.rights;
        before.has_value() && !before->IsEquivalentTo(identity.rights)) {
      before.reset();
      OnEvents(
          identity,
          {name_space,
           0,
           {},
           {},
           UnavailableError("the rights of this identity have changed; start the watch again")});
    }
    SendIfNeeded(identity, name_space, at->second);
    if (identity.IsRejected()) {
      out_.events.emplace_back(identity.authorization,
                               relay::EventBatch{name_space, 0, {}, {}, identity.error});
    }
  }
}

void Subscriptions::OnEvents(const Identity& identity, relay::EventBatch&& batch) {
  const auto found = subscriptions_.find({identity.authorization, batch.name_space});
  if (found == subscriptions_.end()) {
    return;
  }
  Subscription& subscription = found->second;
  // An empty batch is a gap. The first one is an exception: it only tells where the subscription
  // starts, and it arrives before any response that the cache is waiting for.
  if (batch.events.empty() && (subscription.index != 0 || batch.end.has_value())) {
    subscription.leaders.clear();
  }
  for (core::Event& event : batch.events) {
    event.name_space = batch.name_space;
    subscription.leaders.erase(event.resource);
  }
  subscription.index = batch.end.has_value() ? 0 : batch.index;
  subscription.requested = !batch.end.has_value();
  out_.events.emplace_back(identity.authorization, std::move(batch));
}

void Subscriptions::Advance(BootTime now) {
  std::erase_if(subscriptions_, [&](const auto& one) {
    const auto& [key, subscription] = one;
    const bool expired = now >= subscription.expires_at;
    Identity* identity = expired && subscription.requested ? links_.Use(key.first, now) : nullptr;
    if (identity != nullptr && identity->up) {
      identity->unsent.unsubscribes.push_back(key.second);
    }
    return expired;
  });
}

std::optional<engine::Reply> Subscriptions::LookUpLeader(Identity& identity,
                                                         const core::Leader& query, BootTime now) {
  HF_CHECK(identity.up, "the cache is read only while events can invalidate it");
  Subscribe(identity, query.name_space, now);
  const auto& leaders = subscriptions_.at({identity.authorization, query.name_space}).leaders;
  const auto cached = leaders.find(query.resource);
  if (cached == leaders.end() || !cached->second.view.has_value() ||
      now >= cached->second.valid_until) {
    return std::nullopt;
  }
  core::LeaderView view = *cached->second.view;
  view.left = view.vacant ? Duration{} : cached->second.valid_until - now;
  return engine::Reply{0, core::View(std::move(view)), cached->second.index};
}

std::function<void(const Response&)> Subscriptions::PrepareCacheFill(const Identity& identity,
                                                                     const core::Leader& query) {
  const Key key(identity.authorization, query.name_space);
  const auto found = subscriptions_.find(key);
  HF_CHECK(found != subscriptions_.end(), "a leader is cached only under a subscription");
  auto& leaders = found->second.leaders;
  if (leaders.size() >= kCachedLeadersMax) {
    leaders.clear();
  }
  leaders[query.resource] = {.ticket = ++last_ticket_, .view = {}};
  // An event that arrives before the response erases the entry, so a stale response is not cached.
  return [this, key, resource = query.resource, ticket = last_ticket_](const Response& response) {
    const auto* view = relay::ViewAs<core::LeaderView>(response.reply);
    const auto subscription = subscriptions_.find(key);
    if (view == nullptr || subscription == subscriptions_.end()) {
      return;
    }
    const auto entry = subscription->second.leaders.find(resource);
    if (entry != subscription->second.leaders.end() && entry->second.ticket == ticket) {
      entry->second = {ticket, *view, response.reply.index,
                       PromisedUntil(response.timing, view->vacant ? kLifetime : view->left)};
    }
  };
}

void Subscriptions::InvalidateLeaders(const core::Command& command) {
  if (subscriptions_.empty() || core::IsRenewalLane(core::FactsOf(command).lane)) {
    return;
  }
  const std::string* resource = core::SubjectOf(command);
  for (auto& [key, subscription] : subscriptions_) {
    if (key.second != command.name_space) {
      continue;
    }
    if (resource != nullptr) {
      subscription.leaders.erase(*resource);
    } else if (std::holds_alternative<core::CloseSession>(command.body)) {
      subscription.leaders.clear();
    }
  }
}

}  // namespace holdfast::sessions
