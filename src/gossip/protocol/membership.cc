// Merges updates about members into the member table, and spreads them to the other members.
#include "gossip/protocol/membership.h"

#include <algorithm>
#include <tuple>

#include "common/base/planted.h"

namespace holdfast::gossip {
namespace {

constexpr std::size_t kFanOut = 3;
constexpr std::size_t kMaxSyncResponses = 16;
constexpr Duration kSyncInterval = Seconds(5);
constexpr Duration kContactInterval = Seconds(1);
constexpr Duration kJoinPeriod = Seconds(5);
// A member runs at least once per kGossipInterval. A delay beyond that by more than this is a
// pause.
constexpr Duration kPauseThreshold = Millis(100);

bool IsNewer(const Update& a, const Update& b) {
  return std::tie(a.incarnation, a.state) > std::tie(b.incarnation, b.state);
}

}  // namespace

Membership::Membership(MemberInfo self, std::uint64_t incarnation, std::uint64_t seed, BootTime now)
    : self_{std::move(self), incarnation},
      hash_(HashName(self_.info.name)),
      random_(seed),
      started_at_(now),
      last_run_at_(now),
      next_probe_at_(now +
                     Duration(static_cast<Duration::rep>(random_.Below(kProbeInterval.count())))),
      next_gossip_at_(now),
      next_contact_at_(now),
      next_sync_at_(now) {
  members_.ToggleSelf(hash_, incarnation);
  contact_rounds_ = random_.Below(MemberTable::kBuckets);
}

void Membership::SetSeeds(std::vector<std::string> seeds) {
  std::erase(seeds, self_.info.address);
  seeds_ = std::move(seeds);
}

void Membership::SetInfo(const MemberInfo& info) {
  if (info != self_.info) {
    self_.info = info;
    SetIncarnation(self_.incarnation + 1);
  }
}

void Membership::SetIncarnation(std::uint64_t incarnation) {
  // This removes the old incarnation from the digests.
  members_.ToggleSelf(hash_, self_.incarnation);
  self_.incarnation = incarnation;
  members_.ToggleSelf(hash_, incarnation);
  self_broadcasts_left_ = 4 * kFanOut;
  for (const Peer* peer : members_.PickRandom(kFanOut, nullptr)) {
    Send(peer->latest.info.address, {});
  }
}

void Membership::Leave() {
  self_.state = State::kLeft;
  for (const Peer* peer : members_.PickRandom(4 * kFanOut, nullptr)) {
    Send(peer->latest.info.address, {});
  }
}

void Membership::CompensateForPause(BootTime now) {
  const Duration pause = now - std::exchange(last_run_at_, now) - kGossipInterval;
  if (pause <= kPauseThreshold) {
    return;
  }
  DegradeLocalHealth();
  // Acks may have been waiting in the socket during the pause, and must not count as late.
  for (Probe& probe : probes_) {
    probe.check_at = now + kProbeInterval;
  }
  for (auto& [name, suspicion] : suspicions_) {
    suspicion.since += pause + kGossipInterval;
    suspicion.queried_at += pause + kGossipInterval;
  }
}

bool Membership::OnPacket(std::string_view bytes, BootTime now) {
  const std::optional<Message> message = Decode(bytes);
  if (!message.has_value()) {
    return false;
  }
  CompensateForPause(now);
  const MemberInfo& sender = message->from.info;
  if (sender.name == self_.info.name) {
    stats_.name_conflicts += sender.address != self_.info.address ? 1 : 0;
    return true;
  }
  MergeUpdate(message->from, Source::kPiggybacked, now);
  const Source source =
      message->type == MessageType::kSyncResponse ? Source::kSyncResponse : Source::kPiggybacked;
  for (const Update& update : message->updates) {
    const bool is_new_member = MergeUpdate(update, source, now);
    sync_found_member_ = sync_found_member_ || (is_new_member && source == Source::kSyncResponse);
  }
  if (message->from.state == State::kAlive) {
    SendNewerUpdate(message->from, sender.address);
  }
  switch (message->type) {
    case MessageType::kPing:
      // Otherwise the ping is for an earlier owner of this address.
      if (message->target == self_.info.name) {
        Send(sender.address, {.type = MessageType::kAck,
                              .target = message->target,
                              .timestamp = message->timestamp});
      }
      break;
    case MessageType::kAck:
      OnAck(*message, now);
      if (message->digest != members_.digest() && now >= next_sync_at_) {
        RequestSync(sender.address, now);
      }
      break;
    case MessageType::kPingRequest:
      OnPingRequest(*message, now);
      break;
    case MessageType::kNack:
      OnNack(*message);
      break;
    case MessageType::kSuspectQuery:
      if (!message->updates.empty()) {
        SendNewerUpdate(message->updates.front(), sender.address);
      }
      break;
    case MessageType::kSyncRequest:
      OnSyncRequest(*message);
      break;
    case MessageType::kSyncResponse:
      if (sync_found_member_) {
        next_sync_at_ = now;  // The sender may know more new members.
      }
      if (message->timestamp != 0 && sync_found_member_) {
        RequestSync(sender.address, now);
      }
      break;
    case MessageType::kGossip:
      break;
  }
  return true;
}

// Returns true if the update added a member to the table.
bool Membership::MergeUpdate(const Update& update, Source source, BootTime now) {
  if (update.info.name == self_.info.name) {
    RefuteIfNeeded(update, now);
    return false;
  }
  Peer* peer = members_.Find(update.info.name);
  if (peer == nullptr) {
    peer = IsLive(update.state) ? members_.Add({update.info, update.incarnation}, now) : nullptr;
    if (peer != nullptr && source == Source::kPiggybacked) {
      members_.QueueBroadcast(*peer);
    }
    if (peer != nullptr && on_change) {
      on_change(peer->latest);
    }
    return peer != nullptr;
  }
  // A sync response may be stale, or come from the other side of a partition. A live member that it
  // reports as dead is therefore only suspected, and gets a chance to refute that.
  const bool may_be_stale =
      source == Source::kSyncResponse && update.state == State::kDead && IsLive(peer->latest.state);
  const auto rank = std::tuple(update.incarnation, may_be_stale ? State::kSuspect : update.state);
  const auto known = std::tuple(peer->latest.incarnation, peer->latest.state);
  if (rank > known ||
      (Planted(Bug::kOldIncarnationBelieved) && std::get<0>(rank) < std::get<0>(known))) {
    Update accepted = update;
    accepted.state = std::get<State>(rank);
    ApplyUpdate(*peer, accepted, now);
  } else if (rank == known && update.state == State::kSuspect) {
    ConfirmSuspicion(*peer, update.accuser);
  }
  return false;
}

void Membership::ApplyUpdate(Peer& peer, const Update& update, BootTime now) {
  if (suspicions_.erase(update.info.name) > 0 && update.state == State::kAlive) {
    ++stats_.refuted_others;
  }
  members_.Apply(peer, update, now);
  members_.QueueBroadcast(peer);
  if (update.state == State::kSuspect) {
    suspicions_[update.info.name] = {now, {update.accuser}};
  }
  if (on_change) {
    on_change(update);
  }
}

// Each further member whose probe failed shortens the suspicion timeout.
void Membership::ConfirmSuspicion(Peer& peer, std::uint32_t accuser) {
  std::vector<std::uint32_t>& accusers = suspicions_.at(peer.latest.info.name).accusers;
  if (accusers.size() <= kFanOut && std::count(accusers.begin(), accusers.end(), accuser) == 0) {
    accusers.push_back(accuser);
    peer.latest.accuser = accuser;
    members_.QueueBroadcast(peer);
  }
}

void Membership::RefuteIfNeeded(const Update& update, BootTime now) {
  const bool info_differs = update.info != self_.info;
  if (self_.state == State::kLeft ||
      !(IsNewer(update, self_) || (update.incarnation == self_.incarnation && info_differs))) {
    return;
  }
  // Two members with the same name must not outbid each other's incarnation at full speed.
  if (update.info.address != self_.info.address) {
    if (now < next_conflict_refutation_at_) {
      return;
    }
    stats_.name_conflicts += next_conflict_refutation_at_ != BootTime{} ? 1 : 0;
    next_conflict_refutation_at_ = now + kMinSuspicionTimeout;
  }
  if (update.state == State::kSuspect) {
    ++stats_.refuted_self;
    DegradeLocalHealth();
  }
  SetIncarnation(update.incarnation + 1);
}

// Sends the local update about a member to `address` if it is newer than the received one, or
// conflicts with it.
void Membership::SendNewerUpdate(const Update& received, const std::string& address) {
  const Peer* peer = members_.Find(received.info.name);
  if (peer != nullptr &&
      (IsNewer(peer->latest, received) ||
       (peer->latest.incarnation == received.incarnation && peer->latest.info != received.info))) {
    Send(address, {.updates = {peer->latest}});
  }
}

void Membership::Send(const std::string& address, Message message) {
  message.from = self_;
  message.digest = members_.digest();
  if (message.type != MessageType::kSyncResponse) {
    members_.AddBroadcasts(message);
  }
  packets_.push_back({address, Encode(message)});
}

void Membership::SendGossip(BootTime now) {
  next_gossip_at_ = now + kGossipInterval;
  for (std::size_t i = 0; i < kFanOut && (members_.HasBroadcasts() || self_broadcasts_left_ > 0);
       ++i) {
    self_broadcasts_left_ -= std::min<std::size_t>(self_broadcasts_left_, 1);
    for (const Peer* peer : members_.PickRandom(1, nullptr)) {
      Send(peer->latest.info.address, {});
    }
  }
}

void Membership::RequestSync(const std::string& address, BootTime now) {
  next_sync_at_ = now + kSyncInterval;
  sync_found_member_ = false;
  const auto& buckets = members_.buckets();
  Send(address, {.type = MessageType::kSyncRequest, .buckets = {buckets.begin(), buckets.end()}});
}

// The response starts at a random bucket, so that a repeated request returns other members.
void Membership::OnSyncRequest(const Message& message) {
  if (message.buckets.size() != MemberTable::kBuckets) {
    return;
  }
  const std::size_t first = random_.Below(MemberTable::kBuckets);
  std::vector<std::pair<std::size_t, const Peer*>> differing;
  for (const Peer* peer : members_.all()) {
    const std::size_t bucket = peer->hash % MemberTable::kBuckets;
    if (message.buckets[bucket] != members_.buckets()[bucket]) {
      differing.emplace_back((bucket + first) % MemberTable::kBuckets, peer);
    }
  }
  // Live members come first, because there may be far more dead ones.
  std::stable_sort(differing.begin(), differing.end(), [](const auto& a, const auto& b) {
    return std::pair(!IsLive(a.second->latest.state), a.first) <
           std::pair(!IsLive(b.second->latest.state), b.first);
  });
  auto next = differing.begin();
  for (std::size_t sent = 1; sent <= kMaxSyncResponses; ++sent) {
    Message part{.type = MessageType::kSyncResponse, .from = self_};
    for (std::size_t size = MaxEncodedSize(part);
         next != differing.end() &&
         (size += MaxEncodedSize(next->second->latest)) <= kMaxMessageBytes;
         ++next) {
      part.updates.push_back(next->second->latest);
    }
    part.timestamp = sent == kMaxSyncResponses && next != differing.end() ? 1 : 0;
    Send(message.from.info.address, std::move(part));
    if (next == differing.end()) {
      break;
    }
  }
}

// Contacts a seed and a dead member from time to time, so that the two sides of a partition find
// each other after it heals. Each member does this less often as the group grows.
void Membership::ContactSeedsAndDeadMembers(BootTime now) {
  constexpr std::size_t kEveryNth = 10;
  next_contact_at_ = now + kContactInterval;
  const std::size_t live = members_.live();
  const bool is_joining = live == 0 || now < started_at_ + kJoinPeriod;
  const bool is_due = ++contact_rounds_ % kEveryNth == 0;
  if (!seeds_.empty() && (is_joining || (is_due && random_.Below(live) < seeds_.size()))) {
    RequestSync(seeds_[(contact_rounds_ / (is_joining ? 1 : kEveryNth)) % seeds_.size()], now);
  }
  if (is_due && !members_.all().empty()) {
    const Peer& peer = *members_.all()[random_.Below(members_.all().size())];
    if (peer.latest.state == State::kDead) {
      Send(peer.latest.info.address,
           {.type = MessageType::kPing, .target = peer.latest.info.name, .updates = {peer.latest}});
    }
    members_.RemoveInactiveBefore(now - kDeadRetention);
  }
}

void Membership::Advance(BootTime now) {
  CompensateForPause(now);
  AdvanceProbes(now);
  AdvanceSuspicions(now);
  if (now >= next_contact_at_) {
    ContactSeedsAndDeadMembers(now);
  }
  if (now >= next_gossip_at_) {
    SendGossip(now);
  }
}

BootTime Membership::NextWake() const {
  BootTime wake = std::min({next_probe_at_, next_gossip_at_, next_contact_at_});
  for (const Probe& probe : probes_) {
    wake = std::min(wake, probe.check_at);
  }
  // Suspicions and relayed pings are precise enough if they are checked at each gossip interval.
  return wake;
}

std::vector<Member> Membership::List(BootTime now) const {
  std::vector<Member> members{{self_, LinkState::kOpen, {}}};
  for (const Peer* peer : members_.all()) {
    members.push_back({peer->latest, peer->link.StateAt(now), peer->link.round_trip()});
  }
  std::sort(members.begin(), members.end(), [](const Member& a, const Member& b) {
    return a.latest.info.name < b.latest.info.name;
  });
  return members;
}

NodeAddresses Membership::GetNodeAddresses(BootTime now) const {
  // Round trips are compared in steps of this size. Ties keep the table's random order, which
  // spreads the members over equally near nodes.
  constexpr Duration kStep = Millis(2);
  std::vector<Peer*> nodes = TrackedNodes();
  const auto rank = [&](const Peer* peer) {
    return peer->link.round_trip().value_or(Seconds(1)) / kStep;
  };
  std::stable_sort(nodes.begin(), nodes.end(),
                   [&](const Peer* a, const Peer* b) { return rank(a) < rank(b); });
  NodeAddresses addresses;
  for (const Peer* node : nodes) {
    const bool is_reachable =
        node->latest.state == State::kAlive && node->link.StateAt(now) <= LinkState::kOpen;
    (is_reachable ? addresses.reachable : addresses.unreachable)
        .push_back(node->latest.info.client_address);
  }
  // A node that was restarted under a new name is also listed under its old one.
  std::erase_if(addresses.unreachable, [&](const std::string& address) {
    return std::count(addresses.reachable.begin(), addresses.reachable.end(), address) > 0;
  });
  return addresses;
}

Stats Membership::GetStats() const {
  Stats stats = stats_;
  stats.by_state[0] = 1;
  for (const Peer* peer : members_.all()) {
    ++stats.by_state[static_cast<std::size_t>(peer->latest.state) - 1];
  }
  return stats;
}

}  // namespace holdfast::gossip
