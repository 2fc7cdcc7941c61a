// Tracks which connection owns each lease, and how long each connection was kept waiting.
#include "agent/sessions/connection_table.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace holdfast::sessions {

Duration ConnectionTable::RecentMax::Get(BootTime now) const {
  return now - recorded_at_ < Seconds(5) ? longest_ : Duration{};
}

void ConnectionTable::RecentMax::Record(Duration delay, BootTime now) {
  // A delay of half the maximum, or of a second, restarts the five seconds, because the client may
  // have timed out on any of these requests.
  const Duration longest = Get(now);
  if (delay >= std::min<Duration>(longest / 2, Seconds(1))) {
    longest_ = std::max(longest, delay);
    recorded_at_ = now;
  }
}

void ConnectionTable::Open(ConnectionId id, std::optional<core::Process> process) {
  const auto [added, is_new] = connections_.try_emplace(id);
  HF_CHECK(is_new, "connection ids are not reused");
  added->second.process = std::move(process);
}

const core::Process* ConnectionTable::FindProcess(ConnectionId id) const {
  const auto found = connections_.find(id);
  return found != connections_.end() && found->second.process.has_value() ? &*found->second.process
                                                                          : nullptr;
}

ClosedConnection ConnectionTable::Close(ConnectionId id, BootTime now) {
  const auto found = connections_.find(id);
  if (found == connections_.end()) {
    return {};
  }
  Connection& connection = found->second;
  ClosedConnection closed{std::move(connection.owned_leases),
                          std::max(connection.latency.Get(now), pauses_.Get(now))};
  if (!connection.unanswered.empty()) {
    closed.longest_wait = std::max(closed.longest_wait, now - *connection.unanswered.begin());
  }
  for (const auto& [lease, linger] : closed.owned_leases) {
    const std::size_t erased = owners_.erase(lease);
    HF_CHECK(erased == 1, "every owned lease is in the index of owners");
  }
  connections_.erase(found);
  return closed;
}

bool ConnectionTable::SetOwner(const Id128& lease, const engine::Sender& sender) {
  const auto connection = connections_.find(sender.connection);
  if (sender.linger.has_value() && connection == connections_.end()) {
    return false;
  }
  ClearOwner(lease);
  if (sender.linger.has_value()) {
    connection->second.owned_leases[lease] = *sender.linger;
    owners_[lease] = sender.connection;
  }
  return true;
}

void ConnectionTable::ClearOwner(const Id128& lease) {
  if (const auto owner = owners_.find(lease); owner != owners_.end()) {
    const auto connection = connections_.find(owner->second);
    HF_CHECK(connection != connections_.end(), "the owner of a lease is an open connection");
    connection->second.owned_leases.erase(lease);
    owners_.erase(owner);
  }
}

void ConnectionTable::OnRequestArrived(ConnectionId id, BootTime now) {
  if (const auto found = connections_.find(id); found != connections_.end()) {
    found->second.unanswered.insert(now);
  }
}

void ConnectionTable::OnRequestDone(ConnectionId id, BootTime arrived, BootTime now) {
  HF_CHECK(arrived <= now, "a request ends after it has arrived");
  const auto found = connections_.find(id);
  if (found == connections_.end()) {
    return;
  }
  Connection& connection = found->second;
  if (const auto one = connection.unanswered.find(arrived); one != connection.unanswered.end()) {
    connection.unanswered.erase(one);
  }
  connection.latency.Record(now - arrived, now);
}

}  // namespace holdfast::sessions
