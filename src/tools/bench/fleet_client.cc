#include "tools/bench/fleet_client.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <span>

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>

#include "common/base/clock.h"
#include "tools/bench/fleet_wire.h"

namespace holdfast::bench {
namespace {

// These have the values of the client libraries.
constexpr Duration kSetUpTimeout = Seconds(10);
constexpr Duration kIdleTimeout = Seconds(45);
constexpr Duration kWaitResendInterval = Seconds(5);

}  // namespace

FleetLoop::FleetLoop(std::vector<std::string> endpoints, std::string token, int control)
    : endpoints_(std::move(endpoints)),
      token_(std::move(token)),
      epoll_(epoll_create1(EPOLL_CLOEXEC)),
      random_(std::hash<std::string>()(ToHex(RandomId()))) {
  epoll_event event{.events = EPOLLIN, .data = {.ptr = nullptr}};
  epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, control, &event);
}

bool FleetLoop::Poll() {
  const int timeout =
      wakes_.empty()
          ? -1
          : std::max(0, static_cast<int>(ToMillis(wakes_.begin()->first - BootNow()) + 1));
  std::array<epoll_event, 64> events{};
  const int count = epoll_wait(epoll_.get(), events.data(), events.size(), timeout);
  bool has_control = false;
  for (const epoll_event& event :
       std::span(events).first(static_cast<std::size_t>(std::max(count, 0)))) {
    if (auto* ready = static_cast<FleetClient*>(event.data.ptr)) {
      ready->Turn(/*has_events=*/true);
    } else {
      has_control = true;
    }
  }
  for (const BootTime now = BootNow(); !wakes_.empty() && wakes_.begin()->first <= now;) {
    wakes_.begin()->second->Turn(/*has_events=*/false);
  }
  return has_control;
}

FleetClient::FleetClient(FleetLoop& loop)
    : loop_(loop), endpoints_(loop.endpoints_), shared_(loop.random_, endpoints_.size()) {
  client::ShuffleEndpoints(endpoints_, loop.random_);
  shared_.endpoints.AllowReturn(loop.random_);
  if (endpoints_.size() == 1) {
    shared_.wait_resend_interval = kWaitResendInterval;
  }
}

void FleetClient::WakeAt(BootTime time) {
  if (time < wake_) {
    loop_.wakes_.erase({wake_, this});
    wake_ = time;
    loop_.wakes_.emplace(wake_, this);
  }
}

void FleetClient::Turn(bool has_events) {
  const BootTime now = BootNow();
  loop_.wakes_.erase({std::exchange(wake_, client::kNever), this});
  for (Connection& connection : connections_) {
    // A busy process must not time out an attempt whose response has already arrived.
    if (!connection.is_closed &&
        (has_events || connection.attempt.has_value() || !connection.is_ready())) {
      Serve(connection, now);
    }
    connection.is_closed |=
        !connection.attempt.has_value() && now >= connection.used_at + kIdleTimeout;
  }
  for (std::size_t endpoint = 0; endpoint < endpoints_.size(); ++endpoint) {
    FailUnsent(endpoint, now, now);
  }
  connections_.remove_if([](const Connection& connection) { return connection.is_closed; });
  unsent_.remove_if(
      [this](const Attempt& attempt) { return attempt.machine->Done() || TrySend(attempt); });
  Plan(now);
  for (const std::shared_ptr<client::Machine>& machine : machines_) {
    std::vector<client::Outgoing> due;
    machine->Advance(now, due);
    for (client::Outgoing& outgoing : due) {
      const std::size_t endpoint = outgoing.attempt.endpoint;
      if (Attempt attempt{machine, std::move(outgoing)}; !TrySend(attempt)) {
        unsent_.push_back(std::move(attempt));
        // A single endpoint may be a load balancer, whose slow connection leads to a frozen node.
        if (endpoints_.size() == 1 || FindUnused(endpoint, /*ready=*/false) == nullptr) {
          Dial(endpoint, now);
        }
      }
    }
    // Plan must learn of a machine that has just ended.
    WakeAt(machine->Done() ? now : machine->NextWake());
  }
  std::erase_if(machines_, [](const auto& machine) { return machine->Done(); });
  for (const Attempt& attempt : unsent_) {
    const client::AttemptOrder& order = attempt.outgoing.attempt;
    if (FindUnused(order.endpoint, /*ready=*/false) == nullptr) {
      Dial(order.endpoint, now);  // Another attempt took the connection that this one waited for.
    }
    WakeAt(order.deadline);
  }
  for (const Connection& connection : connections_) {
    WakeAt(connection.attempt.has_value() ? connection.attempt->outgoing.attempt.deadline
                                          : connection.set_up_until);
  }
}

void FleetClient::Serve(Connection& connection, BootTime now) {
  std::array<char, 4096> buffer;
  ssize_t size = 0;
  while (!connection.is_closed &&
         (size = recv(connection.socket.get(), buffer.data(), buffer.size(), 0)) > 0) {
    const std::string_view bytes(buffer.data(), static_cast<std::size_t>(size));
    connection.is_closed = !connection.tls.Receive(bytes, connection.in);
  }
  connection.is_closed |= size == 0 || (size < 0 && errno != EAGAIN);
  Flush(connection);
  if (connection.tls.is_established()) {
    connection.set_up_until = client::kNever;
    return Deliver(connection, now);
  }
  connection.is_closed |= now >= connection.set_up_until;
  if (connection.is_closed && FindUnused(connection.endpoint, /*ready=*/false) == nullptr) {
    FailUnsent(connection.endpoint, client::kNever, now);
  }
}

// The output always fits into the socket's empty buffer. After a failure, the next read fails too.
void FleetClient::Flush(Connection& connection) {
  std::string& output = connection.tls.outgoing();
  if (!output.empty() &&
      send(connection.socket.get(), output.data(), output.size(), MSG_NOSIGNAL) > 0) {
    output.clear();
    loop_.connections_ += std::exchange(connection.is_counted, true) ? 0 : 1;
  }
}

void FleetClient::Deliver(Connection& connection, BootTime now) {
  if (!connection.attempt.has_value()) {
    connection.is_closed |= !connection.in.empty();
    return;
  }
  const std::optional<FleetResponse> response =
      DecodeFleetResponse(connection.attempt->outgoing.request, connection.in);
  if (!response.has_value() && !connection.is_closed &&
      now < connection.attempt->outgoing.attempt.deadline) {
    return;
  }
  const Attempt attempt = std::move(*connection.attempt);
  connection.attempt.reset();
  connection.used_at = now;
  connection.in.clear();
  if (!response.has_value()) {
    Fail(attempt, {.error = UnknownOutcomeError("the connection broke or timed out")}, now);
    return;
  }
  connection.is_closed |= response->closes;
  if (const auto* failure = std::get_if<client::Failure>(&response->outcome)) {
    Fail(attempt, *failure, now);
    return;
  }
  if (const auto leader = std::find(endpoints_.begin(), endpoints_.end(), response->leader);
      leader != endpoints_.end()) {
    shared_.endpoints.Prefer(static_cast<std::size_t>(leader - endpoints_.begin()), now);
  }
  attempt.machine->OnReply(attempt.outgoing.attempt.id, std::get<client::Reply>(response->outcome),
                           now);
}

void FleetClient::FailUnsent(std::size_t endpoint, BootTime deadline, BootTime now) {
  unsent_.remove_if([&](const Attempt& attempt) {
    const client::AttemptOrder& order = attempt.outgoing.attempt;
    const bool fails = order.endpoint == endpoint && order.deadline <= deadline;
    if (fails) {
      Fail(attempt,
           {.kind = client::FailureKind::kNothingDone,
            .error = UnavailableError("cannot connect to " + endpoints_[endpoint]),
            .unreachable = true},
           now);
    }
    return fails;
  });
}

// Of the connections to the attempt's endpoint, those in use and the oldest set-up are kept.
void FleetClient::Fail(const Attempt& attempt, const client::Failure& failure, BootTime now) {
  const client::AttemptOrder& order = attempt.outgoing.attempt;
  attempt.machine->OnFailure(order.id, failure, now);
  if (client::NeedsNewConnection(failure) && !shared_.StaysAfter(order.id, failure)) {
    const Connection* kept = FindUnused(order.endpoint, /*ready=*/false);
    for (Connection& connection : connections_) {
      const bool is_replaced = !(connection.is_ready() && failure.unreachable) &&
                               !connection.attempt.has_value() && &connection != kept;
      connection.is_closed |= connection.endpoint == order.endpoint && is_replaced;
    }
  }
}

FleetClient::Connection* FleetClient::FindUnused(std::size_t endpoint, bool ready) {
  for (Connection& connection : connections_) {
    if (connection.endpoint == endpoint && connection.is_ready() == ready &&
        !connection.is_closed && !connection.attempt.has_value()) {
      return &connection;
    }
  }
  return nullptr;
}

bool FleetClient::TrySend(const Attempt& attempt) {
  Connection* connection = FindUnused(attempt.outgoing.attempt.endpoint, /*ready=*/true);
  if (connection == nullptr) {
    return false;
  }
  connection->attempt = attempt;
  connection->tls.Send(
      EncodeFleetRequest(attempt.outgoing.request, endpoints_[connection->endpoint], loop_.token_));
  Flush(*connection);
  return true;
}

// The handshake reports a failure to connect.
void FleetClient::Dial(std::size_t endpoint, BootTime now) {
  const std::string& text = endpoints_[endpoint];
  const std::size_t colon = text.find(':');
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(std::stoi(text.substr(colon + 1))));
  inet_pton(AF_INET, text.substr(0, colon).c_str(), &address.sin_addr);
  const int descriptor = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  const int on = 1;
  setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  std::ignore = connect(descriptor, reinterpret_cast<const sockaddr*>(&address), sizeof address);
  epoll_event event{.events = EPOLLIN | EPOLLOUT | EPOLLET, .data = {.ptr = this}};
  epoll_ctl(loop_.epoll_.get(), EPOLL_CTL_ADD, descriptor, &event);
  Connection& connection = connections_.emplace_back();
  connection.endpoint = endpoint;
  connection.set_up_until = now + kSetUpTimeout;
  connection.used_at = now;
  connection.socket = FileDescriptor(descriptor);
}

}  // namespace holdfast::bench
