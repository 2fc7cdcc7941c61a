// Dials the nodes of the service, matches responses to requests, and fails over between nodes.
#include "agent/sessions/links.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/core/hash.h"
#include "service/core/limits.h"

namespace holdfast::sessions {
namespace {

constexpr Duration kIdentityIdleTimeout = Seconds(120);
constexpr Duration kBackoffFirst = Millis(200);
constexpr Duration kBackoffMax = Seconds(1);
constexpr Duration kRedialDelayAfterRejection = Seconds(1);

// The agent leaves a node that has returned only errors for this long. During a failover all nodes
// do, and a new link would only cost a handshake. A session keeps three fifths of its TTL in
// reserve, of which this spends a third.
Duration FailingNodeTimeout(Duration session_ttl) {
  return std::clamp<Duration>(session_ttl / 5, Seconds(2), Seconds(5));
}

bool Contains(const std::vector<std::string>& addresses, const std::string& address) {
  return std::find(addresses.begin(), addresses.end(), address) != addresses.end();
}

// Silence is normal while an acquire waits, and a proxy responds to gRPC's pings by itself. A probe
// finds a frozen node early enough for the waiters to keep their places at the next leader.
BootTime ProbeTimeOf(const Identity& identity) {
  return identity.up && identity.waiters > 0 && !identity.is_probing
             ? identity.last_frame_at + Links::kResponseTimeout
             : kNever;
}

Error OlderReleaseError(const std::string& address) {
  return {ErrorCode::kUnsupported,
          fmt::format("the release of the server at {} does not support this request: upgrade the "
                      "server",
                      address),
          "level",
          {}};
}

}  // namespace

Links::Links(Options options, Hooks hooks, Output& out)
    : options_(std::move(options)), hooks_(std::move(hooks)), out_(out) {
  HF_CHECK(!options_.endpoints.empty(), "the agent has at least one endpoint");
}

Identity* Links::Use(const std::string& authorization, BootTime now) {
  auto found = identities_.find(authorization);
  if (found == identities_.end()) {
    if (identities_.size() >= kIdentitiesMax) {
      // Invalid tokens must not crowd out valid ones.
      std::erase_if(identities_, [](const auto& one) {
        return one.second.principal.empty() && one.second.link == 0 && one.second.IsRejected();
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

Identity* Links::FindUp(const std::string& principal, BootTime now) {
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

Identity* Links::FindByLink(LinkId link) {
  HF_CHECK(link != 0, "no link has the id 0");
  const auto found = std::find_if(identities_.begin(), identities_.end(),
                                  [&](const auto& one) { return one.second.link == link; });
  return found == identities_.end() ? nullptr : &found->second;
}

MessageId Links::Send(Identity& identity, const engine::Request& request, Duration wait,
                      ResponseCallback on_response, BootTime now) {
  HF_CHECK(identity.up && identity.link != 0, "requests are sent only on a link that is up");
  do {
    ++last_message_;
  } while (last_message_ == 0 || in_flight_.contains(last_message_));
  const bool is_keepalive = relay::RequestAs<core::KeepAlive>(request) != nullptr;
  relay::RequestMessage message =
      relay::PackRequest(last_message_, request, is_keepalive ? wait : Duration{});
  if (identity.unsent_bytes + message.request.size() > relay::kFrameBytes) {
    Flush(identity);
  }
  identity.unsent_bytes += sizeof message + message.request.size();
  identity.unsent.requests.push_back(std::move(message));
  const BootTime deadline = now + wait + kResponseTimeout;
  identity.deadlines.emplace(deadline, last_message_);
  const bool is_waiter =
      wait > kResponseTimeout && relay::RequestAs<core::Acquire>(request) != nullptr;
  if (is_waiter) {
    ++identity.waiters;
    identity.probed_namespace = std::get<core::Command>(request).name_space;
  }
  in_flight_[last_message_] = {
      &identity,
      std::move(on_response),
      now,
      deadline,
      std::holds_alternative<core::Query>(request),
      is_waiter,
      std::visit([](const auto& any) { return core::LevelOf(any); }, request)};
  return last_message_;
}

Links::InFlight Links::TakeRequest(InFlightMap::iterator request) {
  InFlight taken = std::move(request->second);
  taken.identity->deadlines.erase({taken.deadline, request->first});
  taken.identity->waiters -= taken.is_waiter ? 1 : 0;
  in_flight_.erase(request);
  return taken;
}

// The query passes through the leader. Like any request, it drops the link if it gets no response.
void Links::SendProbe(Identity& identity, BootTime now) {
  identity.is_probing = true;
  Send(
      identity, core::Query(core::GetNamespace{identity.probed_namespace}), {},
      [&identity](Response& /*response*/) { identity.is_probing = false; }, now);
}

void Links::Abandon(MessageId id) {
  if (const auto found = in_flight_.find(id); found != in_flight_.end()) {
    Identity& identity = *TakeRequest(found).identity;
    if (identity.up) {
      identity.unsent.abandoned.push_back(id);
    }
  }
}

void Links::OnFrame(LinkId link, std::string_view frame, BootTime now) {
  Identity* identity = FindByLink(link);
  if (identity == nullptr) {
    return;
  }
  identity->last_frame_at = now;
  Result<relay::NodeFrame> decoded = relay::DecodeNodeFrame(frame);
  if (!decoded.ok()) {
    return Disconnect(*identity, UnavailableError(decoded.error().message), now);
  }
  if (decoded->rejection.has_value()) {
    return Disconnect(*identity, *decoded->rejection, now);
  }
  if (decoded->welcome.has_value()) {
    return OnWelcome(*identity, *decoded->welcome, now);
  }
  for (relay::EventBatch& batch : decoded->event_batches) {
    hooks_.on_events(*identity, std::move(batch));
  }
  for (relay::ResponseMessage& message : decoded->responses) {
    if (const Status status = OnResponse(*identity, message, now); !status.ok()) {
      // If the response did not decode, the next handshake shows whether this agent is too old.
      return Disconnect(*identity, UnavailableError(status.error().message), now);
    }
  }
}

void Links::OnWelcome(Identity& identity, const relay::Welcome& welcome, BootTime now) {
  // Gossip can be wrong or forged, so only the configured endpoints define which cluster is ours.
  if (identity.address_is_from_gossip && (welcome.cluster != cluster_ || cluster_.empty())) {
    return Disconnect(identity, UnavailableError("the node belongs to another cluster"), now);
  }
  if (welcome.level < core::kFeatureLevelMin || !welcome.rights.has_value()) {
    return RefuseOldNode(identity, now);
  }
  too_old_.erase(identity.address);
  cluster_ = welcome.cluster;
  identity.principal = welcome.principal;
  identity.rights = *welcome.rights;
  identity.node_level = welcome.level;
  identity.up = true;
  identity.error.reset();
  hooks_.on_change(identity);
}

// The error is kUnavailable, so that the agent tries the other nodes at once, and this one again
// after its upgrade.
void Links::RefuseOldNode(Identity& identity, BootTime now) {
  if (too_old_.insert(identity.address).second) {
    identity.error.reset();  // An earlier failure must not suppress the warning.
  }
  Disconnect(identity, UnavailableError("it runs a release older than 0.4.0: upgrade that node"),
             now);
}

// Returns an error if the link should be dropped.
Status Links::OnResponse(Identity& identity, relay::ResponseMessage& message, BootTime now) {
  const auto found = in_flight_.find(message.id);
  if (found == in_flight_.end() || found->second.identity != &identity) {
    return {};  // The request was abandoned in the meantime.
  }
  Result<engine::Reply> reply = relay::UnpackReply(message);
  if (!reply.ok()) {
    return reply.error();
  }
  const InFlight request = TakeRequest(found);
  Error* error = std::get_if<Error>(&reply->answer);
  if (error != nullptr && error->code == ErrorCode::kUnsupported &&
      request.level > identity.node_level) {
    // The node could not decode the request, so its own error cannot say what is missing.
    *error = OlderReleaseError(identity.address);
  }
  const bool failed = error != nullptr && (error->code == ErrorCode::kUnavailable ||
                                           error->code == ErrorCode::kUnknownOutcome);
  // A single address may be that of a load balancer, where a new link reaches another node.
  const bool leaves_node =
      failed && identity.failing_since != kNever &&
      now - identity.failing_since >
          FailingNodeTimeout(std::min(options_.session_ttl, identity.shortest_ttl));
  identity.failing_since = failed ? std::min(identity.failing_since, now) : kNever;
  const Status link_status = leaves_node ? Status(*error) : Status();
  const Duration held = std::clamp(message.held, Duration{}, now - request.sent);
  Response response{std::move(*reply), {request.sent, held, now}, std::move(message.revoked)};
  request.on_response(response);
  return link_status;
}

void Links::OnBroken(LinkId link, const Error& why, BootTime now) {
  if (Identity* identity = FindByLink(link)) {
    Disconnect(*identity, why, now);
  }
}

void Links::Disconnect(Identity& identity, Error why, BootTime now) {
  HF_CHECK(identity.link != 0, "only an identity that has a link is disconnected");
  why.message = fmt::format("the service at {}: {}", identity.address, why.message);
  if (!identity.error.has_value() || identity.error->code != why.code) {
    out_.warnings.push_back(why.message);
  }
  if (identity.up && now - identity.dial_time > 2 * FailingNodeTimeout(options_.session_ttl)) {
    identity.tried = {identity.address};
    identity.failed_rounds = 0;
  }
  out_.hangups.push_back(std::exchange(identity.link, 0));
  out_.refresh_routes = out_.refresh_routes || identity.up;
  identity.down_since = std::exchange(identity.up, false) ? now : identity.down_since;
  identity.error = std::move(why);
  identity.failing_since = kNever;
  identity.unsent = {};
  identity.unsent_bytes = 0;
  const std::vector<std::string> candidates = ListCandidates(identity);
  const bool all_tried = std::all_of(candidates.begin(), candidates.end(),
                                     [&](const auto& one) { return identity.tried.contains(one); });
  identity.dial_time =
      now + (identity.IsRejected() ? kRedialDelayAfterRejection
             : all_tried           ? DrawBackoff(identity.failed_rounds++, options_.session_ttl)
                                   : Duration{});
  FailRequests(identity, now);
  hooks_.on_change(identity);
}

Duration Links::DrawBackoff(std::size_t failures, Duration ttl) {
  const Duration limit = std::clamp(ttl / 12, kBackoffFirst, kBackoffMax);
  const Duration pause = std::min(limit, kBackoffFirst * (1 << std::min<std::size_t>(failures, 8)));
  const std::uint64_t per_mille = 500 + core::Mix64(options_.seed + ++draws_) % 501;
  return pause * static_cast<std::int64_t>(per_mille) / 1000;
}

// A callback may abandon other requests of the same link, so this takes them out one at a time.
void Links::FailRequests(Identity& identity, BootTime now) {
  while (!identity.deadlines.empty()) {
    const auto found = in_flight_.find(identity.deadlines.begin()->second);
    HF_CHECK(found != in_flight_.end(), "every deadline belongs to a request in flight");
    const InFlight request = TakeRequest(found);
    Error lost = UnavailableError(identity.error->message);
    if (!request.is_query) {
      lost.code = ErrorCode::kUnknownOutcome;
      lost.message += "; the outcome is unknown: retry with the same request id";
    }
    Response response{{.answer = std::move(lost)}, {request.sent, {}, now}, {}};
    request.on_response(response);
  }
}

void Links::SetRoutes(Routes routes, BootTime now) {
  const Routes before = std::exchange(routes_, std::move(routes));
  for (auto& [authorization, identity] : identities_) {
    // Gossip counts only when its verdict changes, and never against a link with recent traffic,
    // which is the better measurement.
    if (identity.link != 0 && !routes_.good.empty() && Contains(routes_.bad, identity.address) &&
        !Contains(before.bad, identity.address) && now - identity.last_frame_at > Seconds(1)) {
      Disconnect(identity, UnavailableError("gossip reports it as unreachable"), now);
    }
  }
}

// Returns the addresses to dial, the best first.
std::vector<std::string> Links::ListCandidates(const Identity& identity) const {
  std::vector<std::string> all = routes_.good;
  // Anyone with the gossip key can advertise any address, and only TLS proves that a node is there.
  // Without TLS, a credential therefore goes only to configured endpoints.
  if (!options_.has_tls && (options_.has_credential || !identity.authorization.empty())) {
    std::erase_if(all, [&](const std::string& one) { return !Contains(options_.endpoints, one); });
  }
  for (const bool bad : {false, true}) {
    for (const std::string& endpoint : options_.endpoints) {
      if (Contains(routes_.bad, endpoint) == bad && !Contains(all, endpoint)) {
        all.push_back(endpoint);
      }
    }
  }
  return all;
}

void Links::DialNext(Identity& identity, BootTime now) {
  HF_CHECK(!identity.up && identity.deadlines.empty(),
           "the requests of the previous link have failed before the next one is dialed");
  const std::vector<std::string> candidates = ListCandidates(identity);
  auto next = std::find_if(candidates.begin(), candidates.end(),
                           [&](const auto& one) { return !identity.tried.contains(one); });
  if (next == candidates.end()) {
    identity.tried.clear();
    next = candidates.begin();
  }
  identity.address = *next;
  identity.address_is_from_gossip = !Contains(options_.endpoints, *next);
  identity.tried.insert(*next);
  identity.link = ++last_link_;
  identity.dial_time = now;
  identity.unsent.hello = {.level = options_.level};
  out_.dials.push_back(
      {identity.link, identity.address, identity.authorization, candidates.size() > 1});
}

// Returns when the link is dropped unless the node sends something first.
BootTime Links::TimeoutOf(const Identity& identity) const {
  if (!identity.up) {
    return std::max(identity.dial_time, awake_since_) + kResponseTimeout;
  }
  return identity.deadlines.empty() ? kNever
                                    : std::max({identity.deadlines.begin()->first,
                                                identity.last_frame_at + kResponseTimeout,
                                                awake_since_ + kResponseTimeout});
}

void Links::Advance(BootTime now) {
  for (auto at = identities_.begin(); at != identities_.end();) {
    Identity& identity = at->second;
    if (identity.link != 0 && now >= TimeoutOf(identity)) {
      Disconnect(identity, UnavailableError("it does not respond"), now);
    }
    if (now >= ProbeTimeOf(identity)) {
      SendProbe(identity, now);
    }
    // An identity that the service has accepted is kept for as long as a session could need it.
    const Duration idle_timeout =
        identity.principal.empty() ? kResponseTimeout : kIdentityIdleTimeout;
    if (identity.deadlines.empty() && now - identity.used_at > idle_timeout &&
        !identity.authorization.empty()) {
      out_.hangups.push_back(identity.link);
      at = identities_.erase(at);
      continue;
    }
    // The agent's own token is retried even after a rejection, because it may be in rotation.
    const bool is_wanted = !identity.IsRejected() || now - identity.used_at < kResponseTimeout ||
                           (identity.authorization.empty() && options_.has_credential);
    if (identity.link == 0 && now >= identity.dial_time && is_wanted) {
      DialNext(identity, now);
    }
    ++at;
  }
}

void Links::Flush(Identity& identity) {
  if (std::string frame = relay::Encode(identity.unsent); !frame.empty()) {
    HF_CHECK(identity.link != 0, "nothing is queued for an identity without a link");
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
    if (identity.link != 0 || !identity.IsRejected()) {
      wake = std::min({wake, ProbeTimeOf(identity),
                       identity.link != 0 ? TimeoutOf(identity) : identity.dial_time});
    }
  }
  return wake;
}

bool Links::RequiresToken() const {
  const auto own = identities_.find("");
  return own != identities_.end() && own->second.error.has_value() &&
         own->second.error->code == ErrorCode::kUnauthenticated;
}

std::size_t Links::CountUp() const {
  return static_cast<std::size_t>(std::count_if(identities_.begin(), identities_.end(),
                                                [](const auto& one) { return one.second.up; }));
}

}  // namespace holdfast::sessions
