// The threads, files, log messages and metrics around the gossip protocol.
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
#include <fmt/ranges.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/endpoints.h"
#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/metrics/metric_families.h"
#include "common/net/listen.h"
#include "gossip/protocol/keyring.h"
#include "gossip/transport/udp.h"
#include "holdfast/v1/gossip.pb.h"

namespace holdfast::gossip {
namespace {

constexpr Duration kPublishInterval = Millis(200);
constexpr Duration kMaintenanceInterval = Seconds(1);
constexpr Duration kLogInterval = Seconds(30);
constexpr Duration kAloneWarningDelay = Seconds(3);
constexpr int kMaxDatagramsPerIteration = 256;
constexpr std::size_t kMaxFileBytes = 64 << 10U;

Result<Keyring> ReadKeys(const std::string& path) {
  const Result<std::string> text = path.empty()
                                       ? InvalidArgument({}, {}, "gossip needs a shared key")
                                       : ReadTextFile(path, kMaxFileBytes);
  if (!text.ok()) {
    return InvalidArgument("key_file", "a file with a key: `openssl rand -base64 32`",
                           text.error().message);
  }
  Result<Keyring> keys = Keyring::Parse(*text);
  return keys.ok() ? keys : keys.error().WithContext(path);
}

// Returns 0 if the file is missing or corrupt. The other members then correct the incarnation.
std::uint64_t ReadIncarnation(const std::string& path) {
  const Result<std::string> text = ReadTextFile(path, kMaxFileBytes);
  std::uint32_t incarnation = 0;
  if (text.ok()) {
    std::from_chars(text->data(), text->data() + text->size(), incarnation);
  }
  return incarnation;
}

// The file is not synced, because its loss is harmless and a refutation must not wait for the disk.
bool WriteIncarnation(const std::string& path, std::uint64_t incarnation) {
  std::ofstream file(path + ".new");
  file << incarnation << "\n";
  file.close();
  return file.good() && std::rename((path + ".new").c_str(), path.c_str()) == 0;
}

Result<std::string> GetAdvertisedAddress(const GossiperOptions& options, const UdpSocket& socket) {
  const std::string& bound = socket.address();
  const std::string given = net::HasPort(options.address)
                                ? options.address
                                : options.address + bound.substr(bound.rfind(':'));
  bool is_outage = false;
  const std::vector<std::string> found =
      options.address.empty() ? std::vector{bound} : Resolve(given, &is_outage);
  if (is_outage) {
    return UnavailableError(options.address + " cannot be resolved, because DNS is unavailable");
  }
  if (found.empty() || found.front().starts_with("0.0.0.0:") ||
      found.front().starts_with("[::]:")) {
    return InvalidArgument("address", "HOST:PORT at which other members can reach this one",
                           found.empty() ? options.address + " cannot be resolved"
                                         : "other members cannot send to " + found.front());
  }
  return found.front();
}

// Limits a recurring log message to one per kLogInterval.
class LogLimiter {
 public:
  bool Allow(BootTime now) {
    const bool due = now >= next_at_;
    next_at_ = due ? now + kLogInterval : next_at_;
    return due;
  }

 private:
  BootTime next_at_{};
};

}  // namespace

class Gossiper::Impl {
 public:
  Impl(GossiperOptions options, std::vector<std::string> join, Keyring keys,
       std::unique_ptr<UdpSocket> socket, std::uint64_t incarnation)
      : options_(std::move(options)),
        join_(std::move(join)),
        socket_(std::move(socket)),
        keys_(std::move(keys)),
        stored_incarnation_(incarnation),
        membership_(options_.info, incarnation, RandomSeed(), BootNow()) {
    membership_.on_change = [](const Update& update) {
      log::Debug("gossip member={} state={} incarnation={}", update.info.name, Name(update.state),
                 update.incarnation);
    };
    log::Info("gossip started name={} address={} incarnation={} key={}", options_.info.name,
              options_.info.address, incarnation, keys_.fingerprint());
    maintenance_thread_ =
        std::jthread([this](const std::stop_token& stop) { RunMaintenance(stop); });
    protocol_thread_ = std::jthread([this](const std::stop_token& stop) { Run(stop); });
  }

  void ProbeTrackedNodes() { probe_requested_ = true; }

  void List(v1::ListMembersResponse& response) const {
    const std::lock_guard lock(mutex_);
    response.set_self(options_.info.name);
    for (const Member& from : membership_.List(BootNow())) {
      const MemberInfo& info = from.latest.info;
      v1::Member& to = *response.add_members();
      to.set_name(info.name);
      to.set_is_node(info.is_node);
      to.set_region(info.region);
      to.set_address(info.address);
      to.set_client_address(info.client_address);
      to.set_cluster(info.cluster);
      to.set_state(static_cast<v1::Member::State>(from.latest.state));
      to.set_incarnation(from.latest.incarnation);
      to.set_way(static_cast<v1::Member::Way>(from.link));
      if (const auto& time = from.round_trip) {
        to.mutable_round_trip()->set_seconds(*time / Seconds(1));
        to.mutable_round_trip()->set_nanos(static_cast<int>((*time % Seconds(1)).count()));
      }
    }
  }

  std::string Metrics() const {
    using Type = metrics::MetricFamilies::Type;
    const std::lock_guard lock(mutex_);
    const Stats stats = membership_.GetStats();
    metrics::MetricFamilies families;
    families.Open("holdfast_gossip_members", Type::Gauge,
                  "Number of gossip members that this member knows, including itself, by state.");
    for (std::size_t i = 0; i < stats.by_state.size(); ++i) {
      families.Add({{"state", Name(static_cast<State>(i + 1))}},
                   static_cast<double>(stats.by_state[i]));
    }
    families.Counter("holdfast_gossip_suspicions_total",
                     "Number of times that this member suspected another member of having failed.",
                     stats.suspicions);
    families.Open("holdfast_gossip_refuted_total", Type::Counter,
                  "Number of suspicions that proved false, about this member or about others.");
    families.Add({{"of", "self"}}, static_cast<double>(stats.refuted_self));
    families.Add({{"of", "others"}}, static_cast<double>(stats.refuted_others));
    families.Gauge("holdfast_gossip_health",
                   "Local health score, from 0 (healthy) to 7. At 7 this member assumes that it is "
                   "the slow one, and its timeouts are eight times as long.",
                   stats.health);
    families.Counter("holdfast_gossip_sent_bytes_total",
                     "Number of bytes that this member sent in gossip datagrams.", sent_bytes_);
    families.Counter("holdfast_gossip_refused_total",
                     "Number of datagrams that this member rejected because none of its keys "
                     "signed them, or because they come from another version.",
                     refused_);
    return families.Text();
  }

 private:
  static std::uint64_t RandomSeed() {
    std::uint64_t seed = 0;
    std::memcpy(&seed, RandomId().data(), sizeof seed);
    return seed;
  }

  void Run(const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "gossip");
    for (BootTime publish_at{}; !stop.stop_requested();) {
      const BootTime wake = RunOnce();
      if (BootNow() >= publish_at) {
        publish_at = BootNow() + kPublishInterval;
        PublishState();
      }
      pollfd readable{socket_->descriptor(), POLLIN, 0};
      poll(&readable, 1,
           static_cast<int>(std::max<std::int64_t>(ToMillis(wake - BootNow()) + 1, 0)));
    }
    const std::lock_guard lock(mutex_);
    membership_.Leave();
    SendAll();
  }

  BootTime RunOnce() {
    const std::lock_guard lock(mutex_);
    for (int i = 0; i < kMaxDatagramsPerIteration; ++i) {
      const std::optional<UdpSocket::Datagram> datagram = socket_->Receive();
      if (!datagram.has_value()) {
        break;
      }
      HandleDatagram(*datagram);
    }
    if (probe_requested_.exchange(false)) {
      membership_.ProbeTrackedNodes(BootNow());
    }
    membership_.Advance(BootNow());
    SendAll();
    return membership_.NextWake();
  }

  void HandleDatagram(const UdpSocket::Datagram& datagram) {
    const std::optional<std::string_view> message = keys_.Verify(datagram.bytes);
    if (message.has_value() && membership_.OnPacket(*message, BootNow())) {
      return;
    }
    ++refused_;
    if (refused_log_.Allow(BootNow())) {
      log::Warning("gossip message refused from={} error=\"{}\"", datagram.from,
                   message.has_value() ? "it comes from another version of Holdfast"
                                       : "it is signed with a key that this member does not have: "
                                         "does it come from another cluster?");
    }
  }

  void SendAll() {
    if (const std::uint64_t incarnation = membership_.incarnation();
        std::exchange(stored_incarnation_, incarnation) != incarnation &&
        !WriteIncarnation(options_.incarnation_file, incarnation) && file_log_.Allow(BootNow())) {
      log::Warning("cannot write the gossip incarnation file {}", options_.incarnation_file);
    }
    for (Packet& packet : membership_.TakePackets()) {
      const std::string datagram = keys_.Sign(std::move(packet.bytes));
      sent_bytes_ += datagram.size();
      socket_->Send(packet.address, datagram);
    }
  }

  // Exchanges the cluster and the node addresses with the callbacks. They may call this object, so
  // they run without the mutex.
  void PublishState() {
    MemberInfo info = options_.info;
    info.cluster = options_.cluster ? options_.cluster() : std::string();
    std::unique_lock lock(mutex_);
    if (info.is_node) {
      membership_.SetInfo(info);
      return;
    }
    membership_.TrackCluster(info.cluster);
    const NodeAddresses addresses = membership_.GetNodeAddresses(BootNow());
    lock.unlock();
    if (options_.on_node_addresses) {
      options_.on_node_addresses(addresses);
    }
  }

  void RunMaintenance(const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "gossip upkeep");
    constexpr int kRoundsPerLookup = 30;
    std::condition_variable_any sleeper;
    const BootTime started_at = BootNow();
    bool is_alone = true;
    for (int round = 0; !stop.stop_requested(); ++round) {
      std::optional<std::vector<std::string>> seeds;
      if (is_alone || round % kRoundsPerLookup == 0) {
        seeds = ResolveSeeds();
      }
      const Result<Keyring> keys = ReadKeys(options_.key_file);
      std::unique_lock lock(mutex_);
      if (seeds.has_value()) {
        membership_.SetSeeds(std::move(*seeds));
      }
      UpdateKeys(keys);
      is_alone = membership_.live_peers() == 0;
      if (is_alone && !join_.empty() && BootNow() > started_at + kAloneWarningDelay &&
          alone_log_.Allow(BootNow())) {
        log::Warning(
            "no gossip seed responds from={} error=\"they are down, unreachable over UDP, "
            "or use a key other than {}\"",
            fmt::join(join_, ","), keys_.fingerprint());
      }
      const std::uint64_t name_conflicts = membership_.GetStats().name_conflicts;
      if (std::exchange(name_conflicts_, name_conflicts) != name_conflicts &&
          name_conflict_log_.Allow(BootNow())) {
        log::Warning("another gossip member has the same name name={}", options_.info.name);
      }
      sleeper.wait_for(lock, stop, kMaintenanceInterval, [] { return false; });
    }
  }

  std::vector<std::string> ResolveSeeds() const {
    std::vector<std::string> seeds;
    for (const std::string& name : join_) {
      const std::vector<std::string> found = Resolve(name);
      seeds.insert(seeds.end(), found.begin(), found.end());
    }
    return seeds;
  }

  void UpdateKeys(const Result<Keyring>& keys) {
    if (!keys.ok() && keys_log_.Allow(BootNow())) {
      log::Error("cannot reload the gossip keys; keeping the old ones error=\"{}\"",
                 keys.error().message);
    } else if (keys.ok() && *keys != keys_) {
      keys_ = *keys;
      log::Info("gossip keys reloaded count={} key={}", keys_.size(), keys_.fingerprint());
    }
  }

  const GossiperOptions options_;
  const std::vector<std::string> join_;
  const std::unique_ptr<UdpSocket> socket_;
  std::atomic<bool> probe_requested_{false};

  mutable std::mutex mutex_;  // This protects the fields below.
  Keyring keys_;
  std::uint64_t stored_incarnation_;
  Membership membership_;
  std::uint64_t sent_bytes_ = 0;
  std::uint64_t refused_ = 0;
  std::uint64_t name_conflicts_ = 0;
  LogLimiter refused_log_;
  LogLimiter file_log_;
  LogLimiter alone_log_;
  LogLimiter name_conflict_log_;
  LogLimiter keys_log_;

  std::jthread maintenance_thread_;
  std::jthread protocol_thread_;
};

std::string HostName() {
  std::array<char, 256> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "localhost";
}

Result<std::unique_ptr<Gossiper>> Gossiper::Start(GossiperOptions options) {
  HF_ASSIGN_OR_RETURN(Keyring keys, ReadKeys(options.key_file));
  HF_ASSIGN_OR_RETURN(Endpoints join, ParseEndpoints(options.join, kDefaultPort, "join"));
  HF_ASSIGN_OR_RETURN(auto socket, UdpSocket::Bind(options.listen));
  HF_ASSIGN_OR_RETURN(const std::string address, GetAdvertisedAddress(options, *socket));
  options.info.address = address;
  if (options.info.name.empty()) {
    options.info.name = HostName() + address.substr(address.rfind(':'));
  }
  if (!IsValid(options.info)) {
    return InvalidArgument(
        "name", fmt::format("at most {} characters without spaces", gossip::kMaxTextBytes),
        "the name, region or address of this member is not valid for gossip");
  }
  const std::uint64_t incarnation = ReadIncarnation(options.incarnation_file) + 1;
  if (!WriteIncarnation(options.incarnation_file, incarnation)) {
    return IoError("cannot write " + options.incarnation_file);
  }
  return std::unique_ptr<Gossiper>(
      new Gossiper(std::make_unique<Impl>(std::move(options), std::move(join.addresses),
                                          std::move(keys), std::move(socket), incarnation)));
}

Gossiper::Gossiper(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Gossiper::~Gossiper() = default;

void Gossiper::ProbeTrackedNodes() {
  impl_->ProbeTrackedNodes();
}

void Gossiper::List(v1::ListMembersResponse& response) const {
  impl_->List(response);
}

std::string Gossiper::Metrics() const {
  return impl_->Metrics();
}

}  // namespace holdfast::gossip
