// Maintains the member table, its digests and the broadcast queue.
#include "gossip/protocol/member_table.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "common/base/crc32c.h"

namespace holdfast::gossip {
namespace {

std::uint64_t Mix(std::uint64_t x) {
  x = (x ^ (x >> 30U)) * 0xbf58476d1ce4e5b9U;
  x = (x ^ (x >> 27U)) * 0x94d049bb133111ebU;
  return x ^ (x >> 31U);
}

// An update is transmitted four times for each decimal digit of the number of members.
std::size_t TransmitLimit(std::size_t members) {
  std::size_t transmissions = 0;
  for (; members > 0; members /= 10) {
    transmissions += 4;
  }
  return transmissions;
}

}  // namespace

std::size_t Random::Below(std::size_t bound) {
  state_ += 0x9e3779b97f4a7c15U;
  return Mix(state_) % bound;
}

std::uint32_t HashName(const std::string& name) {
  // The top bit keeps it from being 0.
  return static_cast<std::uint32_t>(Mix(Crc32c(name))) | 1U << 31U;
}

Peer* MemberTable::Find(const std::string& name) {
  const auto found = peers_.find(name);
  return found == peers_.end() ? nullptr : &found->second;
}

Peer* MemberTable::Add(const Update& update, BootTime now) {
  if (peers_.size() >= kMaxMembers) {
    RemoveInactiveBefore(now);
  }
  if (peers_.size() >= kMaxMembers) {
    return nullptr;
  }
  Peer& peer = peers_[update.info.name] = {update, now, {}, HashName(update.info.name)};
  order_.push_back(&peer);
  std::swap(order_.back(), order_[random_.Below(order_.size())]);
  UpdateTotals(peer, true);
  return &peer;
}

void MemberTable::Apply(Peer& peer, const Update& update, BootTime now) {
  UpdateTotals(peer, false);
  if (peer.latest.info.address != update.info.address || !IsLive(peer.latest.state)) {
    peer.link = {};
  }
  peer.latest = update;
  peer.since = now;
  UpdateTotals(peer, true);
}

void MemberTable::ToggleDigest(std::uint32_t hash, std::uint64_t incarnation) {
  const auto entry_hash = static_cast<std::uint32_t>(Mix(Mix(hash) + incarnation));
  buckets_[hash % kBuckets] ^= entry_hash;
  digest_ ^= entry_hash;
}

void MemberTable::UpdateTotals(const Peer& peer, bool is_added) {
  if (IsLive(peer.latest.state)) {
    ToggleDigest(peer.hash, peer.latest.incarnation);
    live_ = is_added ? live_ + 1 : live_ - 1;
  }
}

void MemberTable::RemoveInactiveBefore(BootTime time) {
  const auto is_expired = [&](const Peer* peer) {
    return !IsLive(peer->latest.state) && peer->since < time;
  };
  if (live_ == order_.size()) {
    return;
  }
  for (std::vector<Broadcast>& level : broadcasts_) {
    broadcast_count_ -= std::erase_if(
        level, [&](const Broadcast& broadcast) { return is_expired(broadcast.peer); });
  }
  const auto expired = std::stable_partition(order_.begin(), order_.end(), std::not_fn(is_expired));
  std::for_each(expired, order_.end(),
                [&](const Peer* peer) { peers_.erase(std::string(peer->latest.info.name)); });
  order_.erase(expired, order_.end());
}

Peer* MemberTable::NextProbeTarget() {
  while (live_ > 0) {
    probe_index_ = (probe_index_ + 1) % order_.size();
    if (IsLive(order_[probe_index_]->latest.state)) {
      return order_[probe_index_];
    }
  }
  return nullptr;
}

std::vector<Peer*> MemberTable::PickRandom(std::size_t count, const Peer* except) {
  std::vector<Peer*> picked;
  const std::size_t first = order_.empty() ? 0 : random_.Below(order_.size());
  for (std::size_t i = 0; i < order_.size() && picked.size() < count; ++i) {
    Peer* peer = order_[(first + i) % order_.size()];
    if (peer != except && IsLive(peer->latest.state)) {
      picked.push_back(peer);
    }
  }
  return picked;
}

void MemberTable::QueueBroadcast(Peer& peer) {
  broadcasts_.resize(std::max(broadcasts_.size(), TransmitLimit(live_ + 1)));
  broadcasts_.front().push_back({&peer, ++peer.broadcast_version});
  // A member without live peers sends nothing, so obsolete entries must also be removed here.
  if (++broadcast_count_ > 2 * order_.size() + kBuckets) {
    for (std::vector<Broadcast>& level : broadcasts_) {
      broadcast_count_ -= std::erase_if(level, [](const Broadcast& entry) {
        return entry.version != entry.peer->broadcast_version;
      });
    }
  }
}

void MemberTable::AddBroadcasts(Message& message) {
  std::size_t size = MaxEncodedSize(message);
  std::vector<std::pair<std::size_t, Broadcast>> sent;
  for (std::size_t transmissions = 0;
       transmissions < broadcasts_.size() && size <= kMaxMessageBytes; ++transmissions) {
    for (std::vector<Broadcast>& level = broadcasts_[transmissions]; !level.empty();
         level.pop_back(), --broadcast_count_) {
      const Broadcast broadcast = level.back();
      if (broadcast.version != broadcast.peer->broadcast_version) {
        continue;
      }
      size += MaxEncodedSize(broadcast.peer->latest);
      if (size > kMaxMessageBytes) {
        break;
      }
      message.updates.push_back(broadcast.peer->latest);
      sent.emplace_back(transmissions + 1, broadcast);
    }
  }
  for (const auto& [transmissions, broadcast] : sent) {
    if (transmissions < broadcasts_.size()) {
      broadcasts_[transmissions].push_back(broadcast);
      ++broadcast_count_;
    }
  }
}

}  // namespace holdfast::gossip
