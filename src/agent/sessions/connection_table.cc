#include "agent/sessions/connection_table.h"

#include <utility>

namespace holdfast::sidecar {

Duration Processes::Slowness::Lately(BootTime now) const {
  return now - at_ < Seconds(5) ? longest_ : Duration{};
}

void Processes::Slowness::Note(Duration time, BootTime now) {
  // Half as long keeps the longest in force: each of them may be the one that was given up on.
  const Duration lately = Lately(now);
  if (time >= std::min<Duration>(lately / 2, Seconds(1))) {
    longest_ = std::max(lately, time);
    at_ = now;
  }
}

Estate Processes::Close(ConnectionId id, BootTime now) {
  const auto found = open_.find(id);
  if (found == open_.end()) {
    return {};
  }
  Connection& connection = found->second;
  Estate estate{std::move(connection.tied),
                std::max(connection.slowness.Lately(now), pause_.Lately(now))};
  if (!connection.unanswered.empty()) {
    estate.kept_waiting = std::max(estate.kept_waiting, now - *connection.unanswered.begin());
  }
  for (const auto& [what, linger] : estate.tied) {
    owners_.erase(what);
  }
  open_.erase(found);
  return estate;
}

bool Processes::Tie(const Id128& what, const engine::Sender& sender) {
  const auto connection = open_.find(sender.connection);
  if (sender.linger.has_value() && connection == open_.end()) {
    return false;
  }
  Untie(what);
  if (sender.linger.has_value()) {
    connection->second.tied[what] = *sender.linger;
    owners_[what] = sender.connection;
  }
  return true;
}

void Processes::Untie(const Id128& what) {
  if (const auto owner = owners_.find(what); owner != owners_.end()) {
    open_.at(owner->second).tied.erase(what);
    owners_.erase(owner);
  }
}

void Processes::Begin(ConnectionId id, BootTime now) {
  if (const auto found = open_.find(id); found != open_.end()) {
    found->second.unanswered.insert(now);
  }
}

void Processes::End(ConnectionId id, BootTime arrived, BootTime now) {
  const auto found = open_.find(id);
  if (found == open_.end()) {
    return;
  }
  Connection& connection = found->second;
  if (const auto one = connection.unanswered.find(arrived); one != connection.unanswered.end()) {
    connection.unanswered.erase(one);
  }
  connection.slowness.Note(now - arrived, now);
}

}  // namespace holdfast::sidecar
