#include "agent/sessions/links.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/errors.h"

namespace holdfast::sidecar {
namespace {

constexpr Duration kUnusedFor = Seconds(120);
// A node that has had nothing but errors for longer than a failover takes is left for another one.
constexpr Duration kFailingFor = Seconds(2);
// When every node was tried.
constexpr Duration kPauseToDial = Millis(200);
constexpr Duration kPauseAfterRefusal = Seconds(1);

Error OutOfReach(std::string why) {
  return UnavailableError(std::move(why));
}

bool Has(const std::vector<std::string>& addresses, const std::string& address) {
  return std::find(addresses.begin(), addresses.end(), address) != addresses.end();
}

}  // namespace

Identity* Links::Use(const std::string& authorization, BootTime now) {
  auto found = identities_.find(authorization);
  if (found == identities_.end()) {
    if (identities_.size() >= kIdentitiesMax) {
      // Wrong tokens must not take the places of right ones.
      std::erase_if(identities_, [](const auto& one) {
        return one.second.principal.empty() && one.second.link == 0 && one.second.IsRefused();
      });
    }
    if (identities_.size() >= kIdentitiesMax) {
      return nullptr;
    }
    found = identities_.try_emplace(authorization).first;
    found->second.authorization = authorization;
    found->second.down_since = now;
  }
  found->second.used_at = now;
  return &found->second;
}

Identity* Links::UpAs(const std::string& principal, BootTime now) {
  for (auto& [authorization, identity] : identities_) {
    if (identity.principal == principal) {
      identity.used_at = now;
      if (identity.up) {
        return &identity;
      }
    }
  }
  return nullptr;
}

Identity* Links::ByLink(LinkId link) {
  const auto found = std::find_if(identities_.begin(), identities_.end(),
                                  [&](const auto& one) { return one.second.link == link; });
  return found == identities_.end() ? nullptr : &found->second;
}

AskId Links::Ask(Identity& identity, const engine::Request& request, Duration waits,
                 OnHeard on_heard, BootTime now) {
  do {
    ++last_ask_;
  } while (last_ask_ == 0 || open_.contains(last_ask_));
  const bool is_held = relay::Asked<core::KeepAlive>(request) != nullptr;
  relay::Ask ask = relay::AskOf(last_ask_, request, is_held ? waits : Duration{});
  if (identity.unsent_bytes + ask.request.size() > relay::kFrameBytes) {
    Flush(identity);
  }
  identity.unsent_bytes += sizeof ask + ask.request.size();
  identity.unsent.asks.push_back(std::move(ask));
  const BootTime due = now + waits + kPatience;
  identity.open.emplace(due, last_ask_);
  open_[last_ask_] = {&identity, std::move(on_heard), now, due,
                      std::holds_alternative<core::Query>(request)};
  return last_ask_;
}

void Links::Abandon(AskId id) {
  if (const auto found = open_.find(id); found != open_.end()) {
    Identity& identity = *found->second.identity;
    identity.open.erase({found->second.due, id});
    if (identity.up) {
      identity.unsent.abandoned.push_back(id);
    }
    open_.erase(found);
  }
}

void Links::OnFrame(LinkId link, std::string_view frame, BootTime now) {
  Identity* identity = ByLink(link);
  if (identity == nullptr) {
    return;
  }
  identity->heard_at = now;
  Result<relay::Down> down = relay::DecodeDown(frame);
  if (!down.ok() || down->turned_away.has_value()) {
    return Break(*identity, down.ok() ? *down->turned_away : OutOfReach(down.error().message), now);
  }
  if (down->welcome.has_value()) {
    return OnWelcome(*identity, *down->welcome, now);
  }
  for (relay::Fed& fed : down->fed) {
    hooks_.on_fed(*identity, std::move(fed));
  }
  for (relay::Answer& answer : down->answers) {
    if (const Status taken = OnAnswer(*identity, answer, now); !taken.ok()) {
      // The next hello shows whether this agent is too old.
      return Break(*identity, OutOfReach(taken.error().message), now);
    }
  }
}

void Links::OnWelcome(Identity& identity, const relay::Welcome& welcome, BootTime now) {
  // Gossip may be wrong, or lie: only what was configured says which service is meant.
  if (identity.is_learned && (welcome.cluster != cluster_ || cluster_.empty())) {
    return Break(identity, OutOfReach("it is a node of another cluster"), now);
  }
  cluster_ = welcome.cluster;
  identity.principal = welcome.principal;
  identity.rights = welcome.rights;
  identity.up = true;
  identity.trouble.reset();
  hooks_.on_change(identity);
}

Status Links::OnAnswer(Identity& identity, relay::Answer& answer, BootTime now) {
  const auto found = open_.find(answer.id);
  if (found == open_.end() || found->second.identity != &identity) {
    return {};  // abandoned meanwhile
  }
  Result<engine::Reply> reply = relay::ReplyOf(answer);
  if (!reply.ok()) {
    return reply.error();
  }
  const Open open = std::move(found->second);
  open_.erase(found);
  identity.open.erase({open.due, answer.id});
  const Error* error = std::get_if<Error>(&reply->answer);
  const bool fails = error != nullptr && (error->code == ErrorCode::kUnavailable ||
                                          error->code == ErrorCode::kUnknownOutcome);
  const bool for_long = fails && identity.failing_since != kNever &&
                        now - identity.failing_since > kFailingFor &&
                        Candidates(identity).size() > 1;
  identity.failing_since = fails ? std::min(identity.failing_since, now) : kNever;
  const Status goes_on = for_long ? Status(*error) : Status();
  const Duration held = std::clamp(answer.held, Duration{}, now - open.sent);
  Heard heard{std::move(*reply), {open.sent, held, now}, std::move(answer.revoked)};
  open.on_heard(heard);
  return goes_on;
}

void Links::OnBroken(LinkId link, const Error& why, BootTime now) {
  if (Identity* identity = ByLink(link)) {
    Break(*identity, why, now);
  }
}

void Links::Break(Identity& identity, Error why, BootTime now) {
  why.message = fmt::format("the service at {}: {}", identity.address, why.message);
  if (!identity.trouble.has_value() || identity.trouble->code != why.code) {
    out_.warnings.push_back(why.message);
  }
  if (identity.up && now - identity.since > 2 * kFailingFor) {
    identity.tried = {identity.address};
  }
  out_.hangups.push_back(std::exchange(identity.link, 0));
  out_.wants_routes = out_.wants_routes || identity.up;
  identity.down_since = std::exchange(identity.up, false) ? now : identity.down_since;
  identity.trouble = std::move(why);
  identity.failing_since = kNever;
  identity.unsent = {};
  identity.unsent_bytes = 0;
  const std::vector<std::string> candidates = Candidates(identity);
  const bool all_tried = std::all_of(candidates.begin(), candidates.end(),
                                     [&](const auto& one) { return identity.tried.contains(one); });
  identity.since = now + (identity.IsRefused() ? kPauseAfterRefusal
                          : all_tried          ? kPauseToDial
                                               : Duration{});
  while (!identity.open.empty()) {
    const auto found = open_.find(identity.open.begin()->second);
    const Open open = std::move(found->second);
    open_.erase(found);
    identity.open.erase(identity.open.begin());
    Error lost = OutOfReach(identity.trouble->message);
    if (!open.is_query) {
      lost.code = ErrorCode::kUnknownOutcome;
      lost.message += "; this may have been done or not: ask again with the same request id";
    }
    Heard heard{{.answer = std::move(lost)}, {open.sent, {}, now}, {}};
    open.on_heard(heard);
  }
  hooks_.on_change(identity);
}

void Links::SetRoutes(Routes routes, BootTime now) {
  const Routes before = std::exchange(routes_, std::move(routes));
  for (auto& [authorization, identity] : identities_) {
    // Only at the news, and never a link that is in lively use: that is measured best.
    if (identity.link != 0 && !routes_.good.empty() && Has(routes_.bad, identity.address) &&
        !Has(before.bad, identity.address) && now - identity.heard_at > Seconds(1)) {
      Break(identity, OutOfReach("gossip has no way to it"), now);
    }
  }
}

std::vector<std::string> Links::Candidates(const Identity& identity) const {
  std::vector<std::string> all = routes_.good;
  // Whoever has the key of gossip can name any address, and only TLS shows that a node is there.
  if (!setting_.has_tls && (setting_.has_credential || !identity.authorization.empty())) {
    std::erase_if(all, [&](const std::string& one) { return !Has(setting_.endpoints, one); });
  }
  for (const bool bad : {false, true}) {
    for (const std::string& endpoint : setting_.endpoints) {
      if (Has(routes_.bad, endpoint) == bad && !Has(all, endpoint)) {
        all.push_back(endpoint);
      }
    }
  }
  return all;
}

void Links::DialNext(Identity& identity, BootTime now) {
  const std::vector<std::string> candidates = Candidates(identity);
  auto next = std::find_if(candidates.begin(), candidates.end(),
                           [&](const auto& one) { return !identity.tried.contains(one); });
  if (next == candidates.end()) {
    identity.tried.clear();
    next = candidates.begin();
  }
  identity.address = *next;
  identity.is_learned = !Has(setting_.endpoints, *next);
  identity.tried.insert(*next);
  identity.link = ++last_link_;
  identity.since = now;
  identity.unsent.hello = {.level = setting_.level};
  out_.dials.push_back({identity.link, identity.address, identity.authorization});
}

BootTime Links::GivesUpAt(const Identity& identity) const {
  if (!identity.up) {
    return std::max(identity.since, awake_since_) + kPatience;
  }
  return identity.open.empty()
             ? kNever
             : std::max({identity.open.begin()->first, identity.heard_at + kPatience,
                         awake_since_ + kPatience});
}

void Links::Advance(BootTime now) {
  for (auto at = identities_.begin(); at != identities_.end();) {
    Identity& identity = at->second;
    if (identity.link != 0 && now >= GivesUpAt(identity)) {
      Break(identity, OutOfReach("it does not answer"), now);
    }
    // One that the service has had is tried for as long as a session could be waiting for it.
    const Duration kept = identity.principal.empty() ? kPatience : kUnusedFor;
    if (identity.open.empty() && now - identity.used_at > kept && !identity.authorization.empty()) {
      out_.hangups.push_back(identity.link);
      at = identities_.erase(at);
      continue;
    }
    // The token of the agent itself may be one that is being replaced.
    const bool is_wanted = !identity.IsRefused() || now - identity.used_at < kPatience ||
                           (identity.authorization.empty() && setting_.has_credential);
    if (identity.link == 0 && now >= identity.since && is_wanted) {
      DialNext(identity, now);
    }
    ++at;
  }
}

void Links::Flush(Identity& identity) {
  if (std::string frame = relay::Encode(identity.unsent); !frame.empty()) {
    out_.frames.emplace_back(identity.link, std::move(frame));
    identity.unsent = {};
    identity.unsent_bytes = 0;
  }
}

void Links::Flush() {
  for (auto& [authorization, identity] : identities_) {
    Flush(identity);
  }
}

BootTime Links::NextWake() const {
  BootTime wake = kNever;
  for (const auto& [authorization, identity] : identities_) {
    if (identity.link != 0 || !identity.IsRefused()) {
      wake = std::min(wake, identity.link != 0 ? GivesUpAt(identity) : identity.since);
    }
  }
  return wake;
}

bool Links::WantsToken() const {
  const auto own = identities_.find("");
  return own != identities_.end() && own->second.trouble.has_value() &&
         own->second.trouble->code == ErrorCode::kUnauthenticated;
}

std::size_t Links::up() const {
  return static_cast<std::size_t>(std::count_if(identities_.begin(), identities_.end(),
                                                [](const auto& one) { return one.second.up; }));
}

}  // namespace holdfast::sidecar
