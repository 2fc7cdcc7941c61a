// The failure detector of Membership: direct and indirect probes, and the suspicions that they
// raise.
#include <algorithm>
#include <array>

#include "gossip/protocol/membership.h"

namespace holdfast::gossip {
namespace {

constexpr std::size_t kIndirectProbers = 3;
constexpr std::size_t kWorstHealth = 7;
constexpr std::size_t kMaxRelayedPings = 256;
constexpr std::size_t kMaxTrackedNodeProbes = 16;
constexpr Duration kCheckInterval = Millis(50);
// The timeout allows two intercontinental round trips. A relaying member sends its nack earlier.
constexpr Duration kIndirectProbeTimeout = Millis(800);
constexpr Duration kNackDelay = Millis(400);
// Other members are queried twice before a suspect is declared dead.
constexpr int kSuspectQueryRounds = 2;
constexpr Duration kSuspectQueryInterval = Millis(500);

std::uint64_t ToTimestamp(BootTime time) {
  return static_cast<std::uint64_t>(time.time_since_epoch().count());
}

}  // namespace

// A member that misses acks may itself be the slow one. A worse score makes it probe less often and
// wait longer.
void Membership::DegradeLocalHealth() {
  stats_.health = std::min(stats_.health + 1, kWorstHealth);
}

std::vector<Peer*> Membership::TrackedNodes() const {
  std::vector<Peer*> nodes;
  if (tracked_cluster_.empty()) {
    return nodes;
  }
  for (Peer* peer : members_.all()) {
    const MemberInfo& info = peer->latest.info;
    if (info.is_node && info.cluster == tracked_cluster_ && !info.client_address.empty()) {
      nodes.push_back(peer);
    }
  }
  return nodes;
}

void Membership::ProbeTrackedNodes(BootTime now) {
  for (Peer* node : TrackedNodes()) {
    if (IsLive(node->latest.state) && probes_.size() < kMaxTrackedNodeProbes) {
      StartProbe(*node, /*link_only=*/true, now);
    }
  }
}

void Membership::StartProbe(Peer& peer, bool link_only, BootTime now) {
  probes_.push_back({peer.latest.info.name, now, now + kCheckInterval, link_only});
  Ping(peer, now);
}

void Membership::Ping(Peer& peer, BootTime now) {
  Message ping{
      .type = MessageType::kPing, .target = peer.latest.info.name, .timestamp = ToTimestamp(now)};
  if (peer.latest.state == State::kSuspect) {
    ping.updates.push_back(peer.latest);
  }
  peer.link.OnPing(now);
  Send(peer.latest.info.address, std::move(ping));
}

void Membership::AdvanceProbes(BootTime now) {
  for (Probe& probe : std::exchange(probes_, {})) {
    if (AdvanceProbe(probe, now)) {
      probes_.push_back(std::move(probe));
    }
  }
  for (RelayedPing& relayed : relayed_pings_) {
    if (now >= relayed.sent + kNackDelay && !std::exchange(relayed.nacked, true)) {
      Send(relayed.address,
           {.type = MessageType::kNack, .target = relayed.target, .timestamp = relayed.timestamp});
    }
  }
  std::erase_if(relayed_pings_, [&](const RelayedPing& relayed) {
    return now >= relayed.sent + kIndirectProbeTimeout;
  });
  if (now < next_probe_at_) {
    return;
  }
  next_probe_at_ = now + kProbeInterval * static_cast<int>(stats_.health + 1);
  Peer* next = members_.NextProbeTarget();
  if (next == nullptr) {
    return;
  }
  StartProbe(*next, /*link_only=*/false, now);
  if (!tracked_cluster_.empty() && random_.Below(members_.live()) < kMaxTrackedNodeProbes) {
    const std::vector<Peer*> nodes = TrackedNodes();
    Peer* node = nodes.empty() ? nullptr : nodes[random_.Below(nodes.size())];
    if (node != nullptr && node != next && IsLive(node->latest.state)) {
      StartProbe(*node, /*link_only=*/true, now);
    }
  }
}

// Returns false if the probe has ended.
bool Membership::AdvanceProbe(Probe& probe, BootTime now) {
  if (now < probe.check_at) {
    return true;
  }
  Peer* peer = members_.Find(probe.target);
  if (peer == nullptr || !IsLive(peer->latest.state)) {
    return false;
  }
  if (probe.is_indirect) {
    peer->link.OnProbeFailed();
    if (!probe.reached && !probe.link_only) {
      if (probe.expected_nacks > 0) {
        DegradeLocalHealth();
      }
      // The peer may have restarted since the probe began.
      if (peer->latest.incarnation == probe.incarnation) {
        Suspect(*peer, now);
      }
    }
    return false;
  }
  if (now < probe.sent + kProbeInterval && !peer->link.IsOverdue(now - probe.sent)) {
    probe.check_at = now + kCheckInterval;
    return true;
  }
  probe.is_indirect = true;
  probe.incarnation = peer->latest.incarnation;
  probe.check_at = now + kIndirectProbeTimeout * static_cast<int>(stats_.health + 1);
  Ping(*peer, now);
  for (const Peer* prober : members_.PickRandom(probe.link_only ? 0 : kIndirectProbers, peer)) {
    ++probe.expected_nacks;
    Send(prober->latest.info.address, {.type = MessageType::kPingRequest,
                                       .target = probe.target,
                                       .timestamp = ToTimestamp(now),
                                       .updates = {peer->latest}});
  }
  return true;
}

void Membership::Suspect(Peer& peer, BootTime now) {
  if (peer.latest.state == State::kSuspect) {
    ConfirmSuspicion(peer, hash_);
  } else {
    ++stats_.suspicions;
    ApplyUpdate(peer, {peer.latest.info, peer.latest.incarnation, State::kSuspect, hash_}, now);
  }
  Send(peer.latest.info.address, {.updates = {peer.latest}});
}

void Membership::OnAck(const Message& message, BootTime now) {
  if (message.timestamp == 0 || message.timestamp > ToTimestamp(now)) {
    return;  // This is not an ack for a ping that this process sent.
  }
  const BootTime sent{Duration(static_cast<Duration::rep>(message.timestamp))};
  const bool is_direct = message.target == message.from.info.name;
  const auto matches = [&](const auto& ping) {
    return ping.target == message.target && ping.sent <= sent;
  };
  bool was_expected = false;
  for (Probe& probe : probes_) {
    if (matches(probe) && !std::exchange(probe.reached, true)) {
      stats_.health -= std::min<std::size_t>(stats_.health, 1);
    }
    was_expected = was_expected || matches(probe);
  }
  if (!is_direct) {
    return;
  }
  std::erase_if(probes_, matches);
  for (const RelayedPing& relayed : relayed_pings_) {
    if (matches(relayed)) {
      was_expected = true;
      Send(relayed.address, {.type = MessageType::kAck,
                             .target = relayed.target,
                             .timestamp = relayed.timestamp,
                             .updates = {message.from}});
    }
  }
  std::erase_if(relayed_pings_, matches);
  if (Peer* peer = was_expected ? members_.Find(message.target) : nullptr) {
    peer->link.OnAck(now - sent);
  }
}

void Membership::OnNack(const Message& message) {
  for (Probe& probe : probes_) {
    if (probe.target == message.target && probe.expected_nacks > 0) {
      --probe.expected_nacks;
    }
  }
}

void Membership::OnPingRequest(const Message& message, BootTime now) {
  if (message.updates.empty() || relayed_pings_.size() >= kMaxRelayedPings) {
    return;
  }
  relayed_pings_.push_back({message.target, now, message.from.info.address, message.timestamp});
  Send(message.updates.front().info.address,
       {.type = MessageType::kPing, .target = message.target, .timestamp = ToTimestamp(now)});
}

// The timeout falls with the logarithm of the number of confirmations. A small group needs fewer,
// because it has fewer members that could confirm.
BootTime Membership::SuspicionDeadline(const Suspicion& suspicion) const {
  constexpr std::array kLogs{0, 693, 1099, 1386};  // These are 1000 ln(1 + n).
  const std::size_t possible = std::min(kIndirectProbers, members_.live() - 1);
  const std::size_t confirmed = std::min(suspicion.accusers.size() - 1, possible);
  return suspicion.since +
         (possible == 0 ? kMinSuspicionTimeout
                        : kMaxSuspicionTimeout - (kMaxSuspicionTimeout - kMinSuspicionTimeout) *
                                                     kLogs[confirmed] / kLogs[possible]);
}

void Membership::AdvanceSuspicions(BootTime now) {
  std::vector<std::string> dead;
  for (auto& [name, suspicion] : suspicions_) {
    const BootTime step_at = SuspicionDeadline(suspicion) -
                             kSuspectQueryInterval * (kSuspectQueryRounds - suspicion.queries_sent);
    if (now < std::max(step_at, suspicion.queried_at + kSuspectQueryInterval)) {
      continue;
    }
    if (suspicion.queries_sent++ == kSuspectQueryRounds) {
      dead.push_back(name);
      continue;
    }
    suspicion.queried_at = now;
    const Peer* suspect = members_.Find(name);
    for (const Peer* other : members_.PickRandom(kIndirectProbers, suspect)) {
      Send(other->latest.info.address,
           {.type = MessageType::kSuspectQuery, .updates = {suspect->latest}});
    }
  }
  for (const std::string& name : dead) {
    Peer& peer = *members_.Find(name);
    ApplyUpdate(peer, {peer.latest.info, peer.latest.incarnation, State::kDead}, now);
  }
}

}  // namespace holdfast::gossip
