#include "gossip/transport/gossiper.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <condition_variable>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <fstream>
#include <mutex>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/endpoints.h"
#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/log.h"
#include "common/base/text_file.h"
#include "common/metrics/metric_families.h"
#include "common/net/listen.h"
#include "gossip/protocol/keys.h"
#include "gossip/transport/udp.h"
#include "holdfast/v1/gossip.pb.h"

namespace holdfast::gossiper {
namespace {

constexpr Duration kWaysEach = Millis(200);
constexpr Duration kChoresEach = Seconds(1);
constexpr Duration kComplainEach = Seconds(30);
constexpr Duration kAloneFor = Seconds(3);
constexpr int kDatagramsInATurn = 256;
constexpr std::size_t kKeyFileBytes = 64 << 10U;

Result<gossip::Keys> ReadKeys(const std::string& path) {
  const Result<std::string> text = path.empty()
                                       ? InvalidArgument({}, {}, "gossip needs a shared key")
                                       : ReadTextFile(path, kKeyFileBytes);
  if (!text.ok()) {
    return InvalidArgument("key_file", "a file with a key: `openssl rand -base64 32`",
                           text.error().message);
  }
  Result<gossip::Keys> keys = gossip::Keys::Parse(*text);
  return keys.ok() ? keys : keys.error().WithContext(path);
}

// 0 if the file is lost or damaged: the others will tell.
std::uint64_t ReadIncarnation(const std::string& path) {
  const Result<std::string> text = ReadTextFile(path, kKeyFileBytes);
  std::uint32_t incarnation = 0;
  if (text.ok()) {
    std::from_chars(text->data(), text->data() + text->size(), incarnation);
  }
  return incarnation;
}

// Not synced, for the same reason, and since a refutation must not wait for a disk.
bool WriteIncarnation(const std::string& path, std::uint64_t incarnation) {
  std::ofstream file(path + ".new");
  file << incarnation << "\n";
  file.close();
  return file.good() && std::rename((path + ".new").c_str(), path.c_str()) == 0;
}

Result<std::string> AddressOf(const Options& options, const UdpSocket& socket) {
  const std::string& bound = socket.address();
  const std::string given = net::HasPort(options.address)
                                ? options.address
                                : options.address + bound.substr(bound.rfind(':'));
  const std::vector<std::string> found =
      options.address.empty() ? std::vector{bound} : Resolve(given);
  if (found.empty() || found.front().starts_with("0.0.0.0:") ||
      found.front().starts_with("[::]:")) {
    return InvalidArgument(
        "address", "HOST:PORT at which the others reach this member",
        found.empty() ? options.address + " is not known" : "nobody can send to " + found.front());
  }
  return found.front();
}

// Lets one line through now and then.
class Complaint {
 public:
  bool IsDue(BootTime now) {
    const bool due = now >= at_;
    at_ = due ? now + kComplainEach : at_;
    return due;
  }

 private:
  BootTime at_{};
};

}  // namespace

class Gossiper::Impl {
 public:
  Impl(Options options, std::vector<std::string> join, gossip::Keys keys,
       std::unique_ptr<UdpSocket> socket, std::uint64_t incarnation)
      : options_(std::move(options)),
        join_(std::move(join)),
        socket_(std::move(socket)),
        keys_(std::move(keys)),
        stored_(incarnation),
        membership_(options_.card, incarnation, Seed(), BootNow()) {
    membership_.on_change = [](const gossip::Rumour& word) {
      log::Debug("gossip member={} state={} incarnation={}", word.card.name, Name(word.state),
                 word.incarnation);
    };
    log::Info("gossips name={} address={} incarnation={} key={}", options_.card.name,
              options_.card.address, incarnation, keys_.fingerprint());
    chores_ = std::jthread([this](const std::stop_token& stop) { DoChores(stop); });
    thread_ = std::jthread([this](const std::stop_token& stop) { Run(stop); });
  }

  void MeasureWays() { measures_ = true; }

  void List(v1::ListMembersResponse& response) const {
    const std::lock_guard lock(mutex_);
    response.set_self(options_.card.name);
    for (const gossip::Member& from : membership_.List(BootNow())) {
      const gossip::Card& card = from.word.card;
      v1::Member& to = *response.add_members();
      to.set_name(card.name);
      to.set_is_node(card.is_node);
      to.set_region(card.region);
      to.set_address(card.address);
      to.set_client_address(card.client_address);
      to.set_cluster(card.cluster);
      to.set_state(static_cast<v1::Member::State>(from.word.state));
      to.set_incarnation(from.word.incarnation);
      to.set_way(static_cast<v1::Member::Way>(from.way));
      if (const auto& time = from.round_trip) {
        to.mutable_round_trip()->set_seconds(*time / Seconds(1));
        to.mutable_round_trip()->set_nanos(static_cast<int>((*time % Seconds(1)).count()));
      }
    }
  }

  std::string Metrics() const {
    using Type = metrics::MetricFamilies::Type;
    const std::lock_guard lock(mutex_);
    const gossip::Tally tally = membership_.Count();
    metrics::MetricFamilies families;
    families.Open("holdfast_gossip_members", Type::Gauge, "Members, with this one.");
    for (std::size_t i = 0; i < tally.by_state.size(); ++i) {
      families.Add({{"state", Name(static_cast<gossip::State>(i + 1))}},
                   static_cast<double>(tally.by_state[i]));
    }
    families.Counter("holdfast_gossip_suspicions_total", "Suspicions that this member has raised.",
                     tally.suspicions);
    families.Open("holdfast_gossip_refuted_total", Type::Counter, "Suspicions that were false.");
    families.Add({{"of", "self"}}, static_cast<double>(tally.refuted_own));
    families.Add({{"of", "others"}}, static_cast<double>(tally.refuted_others));
    families.Gauge("holdfast_gossip_health", "0: well; at 7 it waits eight times as long.",
                   tally.health);
    families.Counter("holdfast_gossip_sent_bytes_total", "Bytes of its datagrams.", sent_bytes_);
    families.Counter("holdfast_gossip_refused_total",
                     "Datagrams that none of its keys has signed, or that it cannot read.",
                     refused_);
    return families.Text();
  }

 private:
  static std::uint64_t Seed() {
    std::uint64_t seed = 0;
    std::memcpy(&seed, RandomId().data(), sizeof seed);
    return seed;
  }

  void Run(const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "gossip");
    for (BootTime ways_at{}; !stop.stop_requested();) {
      const BootTime wake = Turn();
      if (BootNow() >= ways_at) {
        ways_at = BootNow() + kWaysEach;
        TellWays();
      }
      pollfd readable{socket_->descriptor(), POLLIN, 0};
      poll(&readable, 1,
           static_cast<int>(std::max<std::int64_t>(ToMillis(wake - BootNow()) + 1, 0)));
    }
    const std::lock_guard lock(mutex_);
    membership_.Leave();
    SendAll();
  }

  BootTime Turn() {
    const std::lock_guard lock(mutex_);
    for (int i = 0; i < kDatagramsInATurn; ++i) {
      const std::optional<UdpSocket::Datagram> datagram = socket_->Receive();
      if (!datagram.has_value()) {
        break;
      }
      Take(*datagram);
    }
    if (measures_.exchange(false)) {
      membership_.MeasureWays(BootNow());
    }
    membership_.Advance(BootNow());
    SendAll();
    return membership_.NextWake();
  }

  void Take(const UdpSocket::Datagram& datagram) {
    const std::optional<std::string_view> message = keys_.Verify(datagram.bytes);
    if (message.has_value() && membership_.OnPacket(*message, BootNow())) {
      return;
    }
    ++refused_;
    if (of_strangers_.IsDue(BootNow())) {
      log::Warning("gossip is refused from={} error=\"{}\"", datagram.from,
                   message.has_value() ? "it is of another version of Holdfast"
                                       : "it is signed with a key that this member does not have: "
                                         "that of another cluster?");
    }
  }

  void SendAll() {
    if (const std::uint64_t incarnation = membership_.incarnation();
        std::exchange(stored_, incarnation) != incarnation &&
        !WriteIncarnation(options_.incarnation_file, incarnation) && of_file_.IsDue(BootNow())) {
      log::Warning("gossip cannot write {}", options_.incarnation_file);
    }
    for (gossip::Packet& packet : membership_.TakePackets()) {
      const std::string datagram = keys_.Sign(std::move(packet.bytes));
      sent_bytes_ += datagram.size();
      socket_->Send(packet.address, datagram);
    }
  }

  // Those that it calls may call it, so it holds no mutex meanwhile.
  void TellWays() {
    gossip::Card card = options_.card;
    card.cluster = options_.cluster ? options_.cluster() : std::string();
    std::unique_lock lock(mutex_);
    if (card.is_node) {
      membership_.SetCard(card);
      return;
    }
    membership_.Favour(card.cluster);
    const gossip::Ways ways = membership_.WaysToFavoured(BootNow());
    lock.unlock();
    if (options_.on_ways) {
      options_.on_ways(ways);
    }
  }

  void DoChores(const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "gossip chores");
    constexpr int kLookUpEvery = 30;
    std::condition_variable_any never;
    const BootTime started_at = BootNow();
    bool is_alone = true;
    for (int round = 0; !stop.stop_requested(); ++round) {
      std::optional<std::vector<std::string>> seeds;
      if (is_alone || round % kLookUpEvery == 0) {
        seeds = LookUpSeeds();
      }
      const Result<gossip::Keys> keys = ReadKeys(options_.key_file);
      std::unique_lock lock(mutex_);
      if (seeds.has_value()) {
        membership_.SetSeeds(std::move(*seeds));
      }
      UseKeys(keys);
      is_alone = membership_.live_peers() == 0;
      if (is_alone && !join_.empty() && BootNow() > started_at + kAloneFor &&
          of_silence_.IsDue(BootNow())) {
        log::Warning(
            "gossip has no answer from={} error=\"they are down, out of reach over UDP, "
            "or have another key than {}\"",
            fmt::join(join_, ","), keys_.fingerprint());
      }
      const std::uint64_t namesakes = membership_.Count().namesakes;
      if (std::exchange(namesakes_, namesakes) != namesakes && of_namesake_.IsDue(BootNow())) {
        log::Warning("another member of the gossip is called {}, too", options_.card.name);
      }
      never.wait_for(lock, stop, kChoresEach, [] { return false; });
    }
  }

  std::vector<std::string> LookUpSeeds() const {
    std::vector<std::string> seeds;
    for (const std::string& name : join_) {
      const std::vector<std::string> found = Resolve(name);
      seeds.insert(seeds.end(), found.begin(), found.end());
    }
    return seeds;
  }

  void UseKeys(const Result<gossip::Keys>& keys) {
    if (!keys.ok() && of_keys_.IsDue(BootNow())) {
      log::Error("the keys of gossip cannot be read again, the old ones stay error=\"{}\"",
                 keys.error().message);
    } else if (keys.ok() && *keys != keys_) {
      keys_ = *keys;
      log::Info("gossip has other keys count={} key={}", keys_.size(), keys_.fingerprint());
    }
  }

  const Options options_;
  const std::vector<std::string> join_;
  const std::unique_ptr<UdpSocket> socket_;
  std::atomic<bool> measures_{false};

  mutable std::mutex mutex_;  // of all that follows
  gossip::Keys keys_;
  std::uint64_t stored_;
  gossip::Membership membership_;
  std::uint64_t sent_bytes_ = 0;
  std::uint64_t refused_ = 0;
  std::uint64_t namesakes_ = 0;
  Complaint of_strangers_;
  Complaint of_file_;
  Complaint of_silence_;
  Complaint of_namesake_;
  Complaint of_keys_;

  std::jthread chores_;
  std::jthread thread_;
};

std::string HostName() {
  std::array<char, 256> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "localhost";
}

Result<std::unique_ptr<Gossiper>> Gossiper::Start(Options options) {
  Result<gossip::Keys> keys = ReadKeys(options.key_file);
  if (!keys.ok()) {
    return keys.error();
  }
  Result<Endpoints> join = ParseEndpoints(options.join, kDefaultPort, "join");
  if (!join.ok()) {
    return join.error();
  }
  auto socket = UdpSocket::Bind(options.listen);
  const Result<std::string> address = socket.ok() ? AddressOf(options, **socket) : socket.error();
  if (!address.ok()) {
    return address.error();
  }
  options.card.address = *address;
  if (options.card.name.empty()) {
    options.card.name = HostName() + address->substr(address->rfind(':'));
  }
  if (!gossip::IsValid(options.card)) {
    return InvalidArgument("name",
                           fmt::format("at most {} characters without blanks", gossip::kTextBytes),
                           "name, region or address of this member cannot be told to others");
  }
  const std::uint64_t incarnation = ReadIncarnation(options.incarnation_file) + 1;
  if (!WriteIncarnation(options.incarnation_file, incarnation)) {
    return IoError("cannot write " + options.incarnation_file);
  }
  return std::unique_ptr<Gossiper>(
      new Gossiper(std::make_unique<Impl>(std::move(options), std::move(join->addresses),
                                          std::move(*keys), std::move(*socket), incarnation)));
}

Gossiper::Gossiper(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Gossiper::~Gossiper() = default;

void Gossiper::MeasureWays() {
  impl_->MeasureWays();
}

void Gossiper::List(v1::ListMembersResponse& response) const {
  impl_->List(response);
}

std::string Gossiper::Metrics() const {
  return impl_->Metrics();
}

}  // namespace holdfast::gossiper
