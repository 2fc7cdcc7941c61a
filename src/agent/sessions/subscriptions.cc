#include "agent/sessions/subscriptions.h"

#include <algorithm>

#include "service/rights/rights.h"

namespace holdfast::sidecar {

void Feeds::Ask(Identity& identity, const std::string& name_space, Feed& feed) {
  // The query that begins a watch is denied and audited. A feed that the service had ended would
  // refuse later watches at the agent, before they send that query.
  if (feed.index == 0 && identity.rights.has_value() &&
      !auth::MayUse(*identity.rights, name_space)) {
    return;
  }
  // One for which there is no room is asked for with its next Follow.
  if (identity.up && identity.unsent.follows.size() < kFollowsInAFrame &&
      !std::exchange(feed.asked, true)) {
    identity.unsent.follows.push_back({name_space, feed.index});
  }
}

void Feeds::Follow(Identity& identity, const std::string& name_space, BootTime now) {
  Feed& feed = feeds_[{identity.authorization, name_space}];
  feed.wanted_until = now + kFollowedFor;
  Ask(identity, name_space, feed);
}

void Feeds::OnChange(Identity& identity) {
  for (auto at = feeds_.lower_bound({identity.authorization, ""});
       at != feeds_.end() && at->first.first == identity.authorization; ++at) {
    at->second.asked = false;
    at->second.leaders.clear();
    Ask(identity, at->first.second, at->second);
    if (identity.IsRefused()) {
      out_.fed.emplace_back(identity.authorization,
                            relay::Fed{at->first.second, 0, {}, {}, identity.trouble});
    }
  }
}

void Feeds::OnFed(const Identity& identity, relay::Fed&& fed) {
  const auto found = feeds_.find({identity.authorization, fed.name_space});
  if (found == feeds_.end()) {
    return;
  }
  Feed& feed = found->second;
  // Its first word only says where it begins, before any answer that the cache waits for.
  if (fed.events.empty() && (feed.index != 0 || fed.end.has_value())) {
    feed.leaders.clear();
  }
  for (core::Event& event : fed.events) {
    event.name_space = fed.name_space;
    feed.leaders.erase(event.resource);
  }
  feed.index = fed.end.has_value() ? 0 : fed.index;
  feed.asked = !fed.end.has_value();
  out_.fed.emplace_back(identity.authorization, std::move(fed));
}

void Feeds::Advance(BootTime now) {
  std::erase_if(feeds_, [&](const auto& one) {
    const auto& [key, feed] = one;
    Identity* identity =
        feed.asked && now >= feed.wanted_until ? links_.Use(key.first, now) : nullptr;
    if (identity != nullptr && identity->up) {
      identity->unsent.unfollows.push_back(key.second);
    }
    return now >= feed.wanted_until;
  });
}

std::optional<engine::Reply> Feeds::Leader(Identity& identity, const core::Leader& query,
                                           BootTime now) {
  Follow(identity, query.name_space, now);
  const auto& leaders = feeds_.at({identity.authorization, query.name_space}).leaders;
  const auto cached = leaders.find(query.resource);
  if (cached == leaders.end() || !cached->second.view.has_value() || now >= cached->second.until) {
    return std::nullopt;
  }
  core::LeaderView view = *cached->second.view;
  view.left = view.vacant ? Duration{} : cached->second.until - now;
  return engine::Reply{0, core::View(std::move(view)), cached->second.index};
}

std::function<void(const Heard&)> Feeds::Learner(const Identity& identity,
                                                 const core::Leader& query) {
  const Key key(identity.authorization, query.name_space);
  auto& leaders = feeds_.at(key).leaders;
  if (leaders.size() >= kLeadersMax) {
    leaders.clear();
  }
  leaders[query.resource] = {.ticket = ++last_ticket_, .view = {}};
  // An event that comes between the question and its answer takes the place away.
  return [this, key, resource = query.resource, ticket = last_ticket_](const Heard& heard) {
    const auto* view = relay::View<core::LeaderView>(heard.reply);
    const auto feed = feeds_.find(key);
    if (view == nullptr || feed == feeds_.end()) {
      return;
    }
    const auto place = feed->second.leaders.find(resource);
    if (place != feed->second.leaders.end() && place->second.ticket == ticket) {
      place->second = {ticket, *view, heard.reply.index,
                       PromisedUntil(heard.timing, view->vacant ? kFollowedFor : view->left)};
    }
  };
}

void Feeds::Invalidate(const core::Command& command) {
  if (feeds_.empty() || core::FactsOf(command).lane != core::Lane::kOther) {
    return;
  }
  const std::string* resource = core::SubjectOf(command);
  for (auto& [key, feed] : feeds_) {
    if (key.second != command.name_space) {
      continue;
    }
    if (resource != nullptr) {
      feed.leaders.erase(*resource);
    } else if (std::holds_alternative<core::CloseSession>(command.body)) {
      feed.leaders.clear();
    }
  }
}

}  // namespace holdfast::sidecar
