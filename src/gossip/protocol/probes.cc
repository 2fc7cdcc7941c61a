// Who answers: probes, and the suspicions that follow from them.
#include <algorithm>
#include <array>

#include "gossip/protocol/membership.h"

namespace holdfast::gossip {
namespace {

constexpr std::size_t kHelpers = 3;
constexpr std::size_t kHealthWorst = 7;
constexpr std::size_t kErrandsMax = 256;
constexpr std::size_t kFavouredMax = 16;
constexpr Duration kLookEach = Millis(50);
// For two round trips over an ocean; a helper says before that it has no answer.
constexpr Duration kIndirectFor = Millis(800);
constexpr Duration kNackAfter = Millis(400);
// Others are asked twice before a suspicion ends.
constexpr int kDoubts = 2;
constexpr Duration kDoubtEach = Millis(500);

std::uint64_t StampOf(BootTime time) {
  return static_cast<std::uint64_t>(time.time_since_epoch().count());
}

}  // namespace

// A member that misses answers may be the slow one itself: it probes less, and waits longer.
void Membership::FeelWorse() {
  tally_.health = std::min(tally_.health + 1, kHealthWorst);
}

std::vector<Peer*> Membership::Favoured() const {
  std::vector<Peer*> nodes;
  if (favoured_.empty()) {
    return nodes;
  }
  for (Peer* peer : roster_.all()) {
    const Card& card = peer->word.card;
    if (card.is_node && card.cluster == favoured_ && !card.client_address.empty()) {
      nodes.push_back(peer);
    }
  }
  return nodes;
}

void Membership::MeasureWays(BootTime now) {
  for (Peer* node : Favoured()) {
    if (IsLive(node->word.state) && probes_.size() < kFavouredMax) {
      StartProbe(*node, /*only_measures=*/true, now);
    }
  }
}

void Membership::StartProbe(Peer& peer, bool only_measures, BootTime now) {
  probes_.push_back({peer.word.card.name, now, now + kLookEach, only_measures});
  Ping(peer, now);
}

void Membership::Ping(Peer& peer, BootTime now) {
  Message ping{.kind = Kind::kPing, .target = peer.word.card.name, .stamp = StampOf(now)};
  if (peer.word.state == State::kSuspect) {
    ping.rumours.push_back(peer.word);
  }
  peer.way.OnPing(now);
  Send(peer.word.card.address, std::move(ping));
}

void Membership::AdvanceProbes(BootTime now) {
  for (Probe& probe : std::exchange(probes_, {})) {
    if (AdvanceProbe(probe, now)) {
      probes_.push_back(std::move(probe));
    }
  }
  for (Errand& errand : errands_) {
    if (now >= errand.sent + kNackAfter && !std::exchange(errand.nacked, true)) {
      Send(errand.address, {.kind = Kind::kNack, .target = errand.target, .stamp = errand.stamp});
    }
  }
  std::erase_if(errands_, [&](const Errand& errand) { return now >= errand.sent + kIndirectFor; });
  if (now < probe_at_) {
    return;
  }
  probe_at_ = now + kProbeEach * static_cast<int>(tally_.health + 1);
  Peer* next = roster_.Next();
  if (next == nullptr) {
    return;
  }
  StartProbe(*next, /*only_measures=*/false, now);
  if (!favoured_.empty() && chance_.Below(roster_.live()) < kFavouredMax) {
    const std::vector<Peer*> nodes = Favoured();
    Peer* node = nodes.empty() ? nullptr : nodes[chance_.Below(nodes.size())];
    if (node != nullptr && node != next && IsLive(node->word.state)) {
      StartProbe(*node, /*only_measures=*/true, now);
    }
  }
}

// False: it is over.
bool Membership::AdvanceProbe(Probe& probe, BootTime now) {
  if (now < probe.look_at) {
    return true;
  }
  Peer* peer = roster_.Find(probe.target);
  if (peer == nullptr || !IsLive(peer->word.state)) {
    return false;
  }
  if (probe.is_indirect) {
    peer->way.OnSilence();
    if (!probe.reached && !probe.only_measures) {
      if (probe.nacks_owed > 0) {
        FeelWorse();
      }
      // It may have started anew meanwhile.
      if (peer->word.incarnation == probe.incarnation) {
        Accuse(*peer, now);
      }
    }
    return false;
  }
  if (now < probe.sent + kProbeEach && !peer->way.IsOverdue(now - probe.sent)) {
    probe.look_at = now + kLookEach;
    return true;
  }
  probe.is_indirect = true;
  probe.incarnation = peer->word.incarnation;
  probe.look_at = now + kIndirectFor * static_cast<int>(tally_.health + 1);
  Ping(*peer, now);
  for (const Peer* helper : roster_.Some(probe.only_measures ? 0 : kHelpers, peer)) {
    ++probe.nacks_owed;
    Send(helper->word.card.address, {.kind = Kind::kPingFor,
                                     .target = probe.target,
                                     .stamp = StampOf(now),
                                     .rumours = {peer->word}});
  }
  return true;
}

void Membership::Accuse(Peer& peer, BootTime now) {
  if (peer.word.state == State::kSuspect) {
    Confirm(peer, hash_);
  } else {
    ++tally_.suspicions;
    Believe(peer, {peer.word.card, peer.word.incarnation, State::kSuspect, hash_}, now);
  }
  Send(peer.word.card.address, {.rumours = {peer.word}});
}

void Membership::OnAck(const Message& message, BootTime now) {
  if (message.stamp == 0 || message.stamp > StampOf(now)) {
    return;  // not to a ping of this start
  }
  const BootTime sent{Duration(static_cast<Duration::rep>(message.stamp))};
  const bool is_direct = message.target == message.from.card.name;
  const auto is_for_it = [&](const auto& any) {
    return any.target == message.target && any.sent <= sent;
  };
  bool was_wanted = false;
  for (Probe& probe : probes_) {
    if (is_for_it(probe) && !std::exchange(probe.reached, true)) {
      tally_.health -= std::min<std::size_t>(tally_.health, 1);
    }
    was_wanted = was_wanted || is_for_it(probe);
  }
  if (!is_direct) {
    return;
  }
  std::erase_if(probes_, is_for_it);
  for (const Errand& errand : errands_) {
    if (is_for_it(errand)) {
      was_wanted = true;
      Send(errand.address, {.kind = Kind::kAck,
                            .target = errand.target,
                            .stamp = errand.stamp,
                            .rumours = {message.from}});
    }
  }
  std::erase_if(errands_, is_for_it);
  if (Peer* peer = was_wanted ? roster_.Find(message.target) : nullptr) {
    peer->way.OnAck(now - sent);
  }
}

void Membership::OnNack(const Message& message) {
  for (Probe& probe : probes_) {
    if (probe.target == message.target && probe.nacks_owed > 0) {
      --probe.nacks_owed;
    }
  }
}

void Membership::OnPingFor(const Message& message, BootTime now) {
  if (message.rumours.empty() || errands_.size() >= kErrandsMax) {
    return;
  }
  errands_.push_back({message.target, now, message.from.card.address, message.stamp});
  Send(message.rumours.front().card.address,
       {.kind = Kind::kPing, .target = message.target, .stamp = StampOf(now)});
}

// It falls with the logarithm of the confirmations, of which a small company has fewer to give.
BootTime Membership::DeadlineOf(const Suspicion& suspicion) const {
  constexpr std::array kLogs{0, 693, 1099, 1386};  // 1000 ln(1 + n)
  const std::size_t possible = std::min(kHelpers, roster_.live() - 1);
  const std::size_t confirmed = std::min(suspicion.accusers.size() - 1, possible);
  return suspicion.since + (possible == 0 ? kSuspectMin
                                          : kSuspectMax - (kSuspectMax - kSuspectMin) *
                                                              kLogs[confirmed] / kLogs[possible]);
}

void Membership::AdvanceSuspicions(BootTime now) {
  std::vector<std::string> dead;
  for (auto& [name, suspicion] : suspicions_) {
    const BootTime step_at = DeadlineOf(suspicion) - kDoubtEach * (kDoubts - suspicion.doubts);
    if (now < std::max(step_at, suspicion.doubted_at + kDoubtEach)) {
      continue;
    }
    if (suspicion.doubts++ == kDoubts) {
      dead.push_back(name);
      continue;
    }
    suspicion.doubted_at = now;
    const Peer* suspect = roster_.Find(name);
    for (const Peer* other : roster_.Some(kHelpers, suspect)) {
      Send(other->word.card.address, {.kind = Kind::kDoubt, .rumours = {suspect->word}});
    }
  }
  for (const std::string& name : dead) {
    Peer& peer = *roster_.Find(name);
    Believe(peer, {peer.word.card, peer.word.incarnation, State::kDead}, now);
  }
}

}  // namespace holdfast::gossip
