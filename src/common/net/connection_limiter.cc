// Admits or refuses connections, and keeps the counters of all listeners of the process.
#include "common/net/connection_limiter.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <map>
#include <mutex>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/file_descriptor.h"
#include "common/base/log.h"
#include "common/base/log_throttle.h"
#include "common/net/descriptors.h"
#include "common/net/socket_reference.h"

namespace holdfast::net {
namespace {

// A program has about this many descriptors open before its first client: standard streams, event
// loops and listeners.
constexpr std::size_t kStartupDescriptors = 16;

// Gives the connection a number below `ceiling` if one is free.
bool MoveBelow(int ceiling, int& descriptor) {
  if (descriptor < ceiling) {
    return true;
  }
  const int lowest = fcntl(descriptor, F_DUPFD_CLOEXEC, 0);
  if (lowest >= 0) {
    close(std::max(lowest, descriptor));
    descriptor = std::min(lowest, descriptor);
  }
  return descriptor < ceiling;
}

int LowestFreeDescriptor(int open_descriptor) {
  const FileDescriptor copy(fcntl(open_descriptor, F_DUPFD_CLOEXEC, 0));
  return copy.ok() ? copy.get() : std::numeric_limits<int>::max();
}

}  // namespace

struct ConnectionLimiter::Counters {
  explicit Counters(std::string name) : listener(std::move(name)) {}

  const std::string listener;
  std::atomic<std::uint64_t> accepted{0};
  std::atomic<std::uint64_t> over_limit{0};
  std::atomic<std::uint64_t> out_of_descriptors{0};
  std::atomic<std::uint64_t> timed_out{0};
  std::atomic<std::uint64_t> evicted{0};
  log::Throttle refusal_log;
  log::Throttle eviction_log;
  log::Throttle timeout_log;
};

struct ConnectionLimiter::Registry {
  static Registry& Get() {
    // Never destroyed, because threads may still accept while the process exits.
    static auto* const registry = new Registry();
    return *registry;
  }

  Counters& Find(const std::string& listener) {
    const std::lock_guard lock(mutex);
    return by_listener.try_emplace(listener, listener).first->second;
  }

  std::mutex mutex;
  std::map<std::string, Counters> by_listener;
};

ConnectionLimiter::ConnectionLimiter(Options options)
    : options_(std::move(options)),
      counters_(Registry::Get().Find(options_.listener)),
      evictable_(std::make_shared<EvictionQueue>(options_.max_unauthenticated_bytes)) {
  HF_CHECK(options_.descriptors_per_connection >= 1, "a connection has a descriptor");
  HF_CHECK(options_.count_open || MaxConnections() == std::numeric_limits<std::size_t>::max(),
           "a limit on connections needs their count");
}

ConnectionLimiter::Accepted ConnectionLimiter::Accept(int listening_socket) const {
  if (MustWait(listening_socket)) {
    return {.retry_later = true};
  }
  const int descriptor = accept4(listening_socket, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (descriptor >= 0) {
    return {.descriptor = Admit(descriptor)};
  }
  const int error = errno;
  if (error == EAGAIN || error == EINTR || error == ECONNABORTED) {
    return {};
  }
  ++counters_.out_of_descriptors;
  if (counters_.refusal_log.Allow()) {
    log::Warning("cannot accept connections, will retry listener={} error=\"{}\"",
                 options_.listener, std::generic_category().message(error));
  }
  CloseIdle();
  return {.retry_later = true};
}

bool ConnectionLimiter::MustWait(int listening_socket) const {
  if (evictable_->counts().queued == 0) {
    return IsFull() && options_.expects_room && options_.expects_room();
  }
  // A descriptor is free only when the owner has closed it, which it does during the wait.
  if (EvictForDescriptors(LowestFreeDescriptor(listening_socket))) {
    return true;
  }
  return !evictable_->CanEvict(BootNow()) &&
         (evictable_->IsNearlyFull() || (IsFull() && (!CloseIdle() || IsFull())));
}

// All listeners share the descriptors. So that a flood at one leaves some for the others, it may
// keep only an eighth of them once three quarters are in use.
bool ConnectionLimiter::EvictForDescriptors(int lowest_free) const {
  const int eighth = DescriptorCeiling(Priority::kLow) / 8;
  const std::size_t queued = evictable_->counts().queued;
  const bool is_short = lowest_free >= DescriptorCeiling(options_.priority) ||
                        (lowest_free >= ShortageThreshold() && std::cmp_greater(queued, eighth));
  if (is_short) {
    evictable_->Evict((queued + 1) / 2, BootNow());
  }
  return is_short;
}

int ConnectionLimiter::Admit(int descriptor) const {
  EvictForDescriptors(descriptor);
  if (IsFull() || evictable_->IsNearlyFull()) {
    evictable_->Evict(1, BootNow());
  }
  if (IsFull() && (!CloseIdle() || IsFull())) {
    Refuse(descriptor, fmt::format("too many connections, the limit is {}", MaxConnections()));
    return -1;
  }
  const int ceiling = DescriptorCeiling(options_.priority);
  if (MoveBelow(ceiling, descriptor) || (CloseIdle() && MoveBelow(ceiling, descriptor))) {
    ++counters_.accepted;
    return descriptor;
  }
  ++counters_.out_of_descriptors;
  SendRefusal(descriptor,
              fmt::format("too many connections, the process is limited to {} file descriptors",
                          DescriptorLimit()));
  return -1;
}

std::unique_ptr<EvictionQueue::Entry> ConnectionLimiter::Track(int descriptor,
                                                               std::size_t bytes) const {
  return evictable_->Add(
      BootNow(), bytes, [socket = SocketReference(descriptor), &counters = counters_] {
        if (!socket.ShutDown()) {
          return;
        }
        const std::uint64_t total = ++counters.evicted;
        if (counters.eviction_log.Allow()) {
          log::Warning(
              "closed a silent or unauthenticated connection to make room listener={} total={}",
              counters.listener, total);
        }
      });
}

bool ConnectionLimiter::NeedsReserve(int descriptor) const {
  const EvictionQueue::Counts tracked = evictable_->counts();
  const auto ceiling = static_cast<std::size_t>(DescriptorCeiling(Priority::kLow));
  return options_.count_open() >=
             LimitWithoutReserve(MaxConnections()) + tracked.queued + tracked.evicted ||
         static_cast<std::size_t>(descriptor) >= LimitWithoutReserve(ceiling);
}

void ConnectionLimiter::Refuse(int descriptor, const std::string& reason) const {
  ++counters_.over_limit;
  SendRefusal(descriptor, reason);
}

void ConnectionLimiter::RecordTimeout(const char* waiting_for) const {
  const std::uint64_t total = ++counters_.timed_out;
  if (counters_.timeout_log.Allow()) {
    log::Warning("closed a connection that timed out listener={} waiting_for=\"{}\" total={}",
                 options_.listener, waiting_for, total);
  }
}

int ConnectionLimiter::DescriptorCeiling(Priority priority) {
  const std::size_t reserve = ReservedDescriptors();
  return static_cast<int>(DescriptorLimit() - reserve +
                          reserve * static_cast<std::size_t>(priority) / 8);
}

std::size_t ConnectionLimiter::MaxConnections() const {
  if (options_.descriptors_per_connection == 1) {
    return options_.max_connections;  // The ceiling on descriptor numbers does the rest.
  }
  const auto ceiling = static_cast<std::size_t>(DescriptorCeiling(options_.priority));
  const std::size_t available = ceiling - std::min(ceiling, kStartupDescriptors);
  return std::min(options_.max_connections, available / options_.descriptors_per_connection);
}

bool ConnectionLimiter::IsFull() const {
  const std::size_t open = options_.count_open ? options_.count_open() : 0;
  return open >= MaxConnections() && open - MaxConnections() >= evictable_->counts().evicted;
}

bool ConnectionLimiter::CloseIdle() const {
  return options_.close_idle && options_.close_idle();
}

void ConnectionLimiter::SendRefusal(int descriptor, const std::string& reason) const {
  if (counters_.refusal_log.Allow()) {
    log::Warning("refused a connection listener={} reason=\"{}\" total={}", options_.listener,
                 reason, counters_.over_limit + counters_.out_of_descriptors);
  }
  const std::string bytes = options_.refusal ? options_.refusal(reason) : std::string();
  if (!bytes.empty()) {
    send(descriptor, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    shutdown(descriptor, SHUT_WR);
    // Closing a socket with unread bytes resets it, and the client might then lose the refusal.
    std::array<char, std::size_t{16} << 10U> request{};
    recv(descriptor, request.data(), request.size(), MSG_DONTWAIT);
  }
  close(descriptor);
}

std::string ConnectionLimiter::Metrics(std::string_view prefix) {
  const std::string refused = fmt::format("{}connections_refused_total", prefix);
  const std::string timed_out = fmt::format("{}connections_timed_out_total", prefix);
  const std::string accepted = fmt::format("{}connections_accepted_total", prefix);
  std::string acceptances =
      fmt::format("# HELP {0} Connections accepted.\n# TYPE {0} counter\n", accepted);
  std::string refusals = fmt::format(
      "# HELP {0} Connections refused or evicted at a limit, or for lack of descriptors.\n"
      "# TYPE {0} counter\n",
      refused);
  std::string timeouts = fmt::format(
      "# HELP {0} Connections closed because they were too slow or did not authenticate.\n"
      "# TYPE {0} counter\n",
      timed_out);
  Registry& registry = Registry::Get();
  const std::lock_guard lock(registry.mutex);
  for (const auto& [listener, counters] : registry.by_listener) {
    acceptances +=
        fmt::format("{}{{listener=\"{}\"}} {}\n", accepted, listener, counters.accepted.load());
    refusals += fmt::format(
        "{0}{{listener=\"{1}\",reason=\"limit\"}} {2}\n"
        "{0}{{listener=\"{1}\",reason=\"descriptors\"}} {3}\n"
        "{0}{{listener=\"{1}\",reason=\"evicted\"}} {4}\n",
        refused, listener, counters.over_limit.load(), counters.out_of_descriptors.load(),
        counters.evicted.load());
    timeouts +=
        fmt::format("{}{{listener=\"{}\"}} {}\n", timed_out, listener, counters.timed_out.load());
  }
  return acceptances + refusals + timeouts;
}

}  // namespace holdfast::net
