// The simulated machines and network of the gossip simulation.
#include "tools/sim/gossip_simulation.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

namespace holdfast::sim {
namespace {

constexpr std::size_t kSocketCapacity = 200;

std::string AddressOf(std::size_t member) {
  return fmt::format("10.0.0.0:{}", member);
}

}  // namespace

GossipSimulation::GossipSimulation(std::uint64_t seed, std::size_t members)
    : dice_(seed), hosts_(members) {}

std::string GossipSimulation::NameOf(std::size_t member) {
  return fmt::format("machine-{}", member);
}

std::size_t GossipSimulation::IndexOf(const std::string& name) {
  return std::stoul(name.substr(name.find_last_of("-:") + 1));
}

void GossipSimulation::Start(std::size_t member) {
  Host& host = hosts_[member];
  const bool is_node = member < kSeeds;
  const gossip::MemberInfo info{NameOf(member),
                                is_node,
                                fmt::format("region-{}", member % network.regions),
                                AddressOf(member),
                                is_node ? NameOf(member) : "",
                                is_node ? "cluster" : ""};
  host.membership = std::make_unique<gossip::Membership>(info, ++host.stored_incarnation,
                                                         dice_.Next(), scheduler_.now());
  host.membership->SetSeeds({AddressOf(0), AddressOf(1), AddressOf(2)});
  host.membership->TrackCluster(is_node ? "" : "cluster");
  host.membership->on_change = [this, member, &host](const gossip::Update& update) {
    const std::size_t other = IndexOf(update.info.name);
    if (host.believes_live[other] != IsLive(update.state)) {
      host.believes_live[other].flip();
      const bool is_right = host.believes_live[other] == IsUp(other);
      host.wrong_beliefs = is_right ? host.wrong_beliefs - 1 : host.wrong_beliefs + 1;
    }
    if (on_change) {
      on_change(member, update);
    }
  };
  host.believes_live.assign(size(), false);
  host.wrong_beliefs = static_cast<std::size_t>(std::count_if(
                           hosts_.begin(), hosts_.end(),
                           [](const Host& any) { return any.membership != nullptr; })) -
                       1;
  UpdateWrongBeliefs(member);
  ScheduleWake(member, scheduler_.now());
}

void GossipSimulation::Kill(std::size_t member) {
  Host& host = hosts_[member];
  host.membership.reset();
  host.socket.clear();
  host.stalled_until = {};
  UpdateWrongBeliefs(member);
}

void GossipSimulation::UpdateWrongBeliefs(std::size_t member) {
  for (std::size_t other = 0; other < size(); ++other) {
    if (Host& host = hosts_[other]; other != member && IsUp(other)) {
      host.wrong_beliefs = host.believes_live[member] == IsUp(member) ? host.wrong_beliefs - 1
                                                                      : host.wrong_beliefs + 1;
    }
  }
}

bool GossipSimulation::HasConverged() const {
  return std::all_of(hosts_.begin(), hosts_.end(), [](const Host& host) {
    return host.membership == nullptr || host.wrong_beliefs == 0;
  });
}

void GossipSimulation::Stall(std::size_t member, Duration duration) {
  hosts_[member].stalled_until = scheduler_.now() + duration;
}

void GossipSimulation::SetKeys(std::size_t member, const std::string& lines) {
  hosts_[member].keys = *gossip::Keyring::Parse(lines);
}

void GossipSimulation::ScheduleWake(std::size_t member, BootTime at) {
  Host& host = hosts_[member];
  at = std::max({at, host.stalled_until, scheduler_.now()});
  if (at < host.wake_at) {
    host.wake_at = at;
    scheduler_.At(at, [this, member, at] {
      if (hosts_[member].wake_at == at) {
        RunMember(member);
      }
    });
  }
}

void GossipSimulation::RunMember(std::size_t member) {
  Host& host = hosts_[member];
  const BootTime now = scheduler_.now();
  host.wake_at = BootTime::max();
  if (host.membership == nullptr) {
    return;
  }
  if (now < host.stalled_until) {
    return ScheduleWake(member, now);
  }
  for (const std::string& datagram : std::exchange(host.socket, {})) {
    if (const auto message = host.keys ? host.keys->Verify(datagram) : std::string_view(datagram)) {
      host.membership->OnPacket(*message, now);
    }
  }
  host.membership->Advance(now);
  host.stored_incarnation = host.membership->incarnation();
  for (gossip::Packet& packet : host.membership->TakePackets()) {
    Send(member, std::move(packet));
  }
  ScheduleWake(member, std::max(host.membership->NextWake(), now + Millis(1)));
}

void GossipSimulation::Send(std::size_t from, gossip::Packet&& packet) {
  constexpr std::size_t kSignatureBytes = 16;
  Host& host = hosts_[from];
  const std::size_t to = IndexOf(packet.address);
  host.bytes_sent += packet.bytes.size() + kSignatureBytes;
  scheduler_.Note(packet.bytes.size() * size() + to);
  if (to >= size() || dice_.PerThousand(network.lost) ||
      (network.is_partitioned && network.is_partitioned(from, to))) {
    return;
  }
  const auto arrive = [this, to,
                       datagram = host.keys ? host.keys->Sign(std::move(packet.bytes))
                                            : std::move(packet.bytes)] {
    if (IsUp(to) && hosts_[to].socket.size() < kSocketCapacity) {
      hosts_[to].socket.push_back(datagram);
      ScheduleWake(to, scheduler_.now());
    }
  };
  if (dice_.PerThousand(network.replayed)) {
    scheduler_.In(dice_.UpTo(Seconds(30)), arrive);
  }
  const bool is_far = from % network.regions != to % network.regions;
  scheduler_.In(dice_.UpTo(Millis(1)) + (is_far ? network.between_regions : Duration{}), arrive);
}

}  // namespace holdfast::sim
