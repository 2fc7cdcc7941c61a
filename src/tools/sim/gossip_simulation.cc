#include "tools/sim/gossip_simulation.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

namespace holdfast::sim {
namespace {

constexpr std::size_t kSocketDatagrams = 200;

std::string AddressOf(std::size_t member) {
  return fmt::format("10.0.0.0:{}", member);
}

}  // namespace

Company::Company(std::uint64_t seed, std::size_t members) : dice_(seed), hosts_(members) {}

std::string Company::NameOf(std::size_t member) {
  return fmt::format("machine-{}", member);
}

std::size_t Company::NumberOf(const std::string& name) {
  return std::stoul(name.substr(name.find_last_of("-:") + 1));
}

void Company::Start(std::size_t member) {
  Host& host = hosts_[member];
  const bool is_node = member < kSeeds;
  const gossip::Card card{NameOf(member),
                          is_node,
                          fmt::format("region-{}", member % network.regions),
                          AddressOf(member),
                          is_node ? NameOf(member) : "",
                          is_node ? "cluster" : ""};
  host.membership =
      std::make_unique<gossip::Membership>(card, ++host.file, dice_.Next(), scheduler_.now());
  host.membership->SetSeeds({AddressOf(0), AddressOf(1), AddressOf(2)});
  host.membership->Favour(is_node ? "" : "cluster");
  host.membership->on_change = [this, member, &host](const gossip::Rumour& word) {
    const std::size_t other = NumberOf(word.card.name);
    if (host.believes_live[other] != IsLive(word.state)) {
      host.believes_live[other].flip();
      const bool is_right = host.believes_live[other] == IsUp(other);
      host.wrong = is_right ? host.wrong - 1 : host.wrong + 1;
    }
    if (on_change) {
      on_change(member, word);
    }
  };
  host.believes_live.assign(size(), false);
  host.wrong = static_cast<std::size_t>(
                   std::count_if(hosts_.begin(), hosts_.end(),
                                 [](const Host& any) { return any.membership != nullptr; })) -
               1;
  NoteUpOrDown(member);
  TurnAt(member, scheduler_.now());
}

void Company::Kill(std::size_t member) {
  Host& host = hosts_[member];
  host.membership.reset();
  host.socket.clear();
  host.stalled_until = {};
  NoteUpOrDown(member);
}

void Company::NoteUpOrDown(std::size_t member) {
  for (std::size_t other = 0; other < size(); ++other) {
    if (Host& host = hosts_[other]; other != member && IsUp(other)) {
      host.wrong = host.believes_live[member] == IsUp(member) ? host.wrong - 1 : host.wrong + 1;
    }
  }
}

bool Company::Agrees() const {
  return std::all_of(hosts_.begin(), hosts_.end(), [](const Host& host) {
    return host.membership == nullptr || host.wrong == 0;
  });
}

void Company::Stall(std::size_t member, Duration duration) {
  hosts_[member].stalled_until = scheduler_.now() + duration;
}

void Company::SetKeys(std::size_t member, const std::string& lines) {
  hosts_[member].keys = *gossip::Keys::Parse(lines);
}

void Company::TurnAt(std::size_t member, BootTime at) {
  Host& host = hosts_[member];
  at = std::max({at, host.stalled_until, scheduler_.now()});
  if (at < host.turn_at) {
    host.turn_at = at;
    scheduler_.At(at, [this, member, at] {
      if (hosts_[member].turn_at == at) {
        Turn(member);
      }
    });
  }
}

void Company::Turn(std::size_t member) {
  Host& host = hosts_[member];
  const BootTime now = scheduler_.now();
  host.turn_at = BootTime::max();
  if (host.membership == nullptr) {
    return;
  }
  if (now < host.stalled_until) {
    return TurnAt(member, now);
  }
  for (const std::string& datagram : std::exchange(host.socket, {})) {
    if (const auto message = host.keys ? host.keys->Verify(datagram) : std::string_view(datagram)) {
      host.membership->OnPacket(*message, now);
    }
  }
  host.membership->Advance(now);
  host.file = host.membership->incarnation();
  for (gossip::Packet& packet : host.membership->TakePackets()) {
    Send(member, std::move(packet));
  }
  TurnAt(member, std::max(host.membership->NextWake(), now + Millis(1)));
}

void Company::Send(std::size_t from, gossip::Packet&& packet) {
  constexpr std::size_t kSignatureBytes = 16;
  Host& host = hosts_[from];
  const std::size_t to = NumberOf(packet.address);
  host.bytes_sent += packet.bytes.size() + kSignatureBytes;
  scheduler_.Note(packet.bytes.size() * size() + to);
  if (to >= size() || dice_.PerThousand(network.lost) ||
      (network.is_cut && network.is_cut(from, to))) {
    return;
  }
  const auto arrive = [this, to,
                       datagram = host.keys ? host.keys->Sign(std::move(packet.bytes))
                                            : std::move(packet.bytes)] {
    if (IsUp(to) && hosts_[to].socket.size() < kSocketDatagrams) {
      hosts_[to].socket.push_back(datagram);
      TurnAt(to, scheduler_.now());
    }
  };
  if (dice_.PerThousand(network.replayed)) {
    scheduler_.In(dice_.UpTo(Seconds(30)), arrive);
  }
  const bool is_far = from % network.regions != to % network.regions;
  scheduler_.In(dice_.UpTo(Millis(1)) + (is_far ? network.between_regions : Duration{}), arrive);
}

}  // namespace holdfast::sim
