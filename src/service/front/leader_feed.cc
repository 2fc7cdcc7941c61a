// Tracks the leader that one observer of an election has seen.
#include "service/front/leader_feed.h"

#include <utility>
#include <variant>

#include "service/core/view.h"

namespace holdfast::front {

std::optional<engine::Request> LeaderFeed::NextQuery() {
  if (!changed_ || query_in_flight_) {
    return std::nullopt;
  }
  changed_ = false;
  query_in_flight_ = true;
  return query_;
}

void LeaderFeed::OnReply(const engine::Reply& reply) {
  query_in_flight_ = false;
  const auto* view = std::get_if<core::View>(&reply.answer);
  const auto* leader = view == nullptr ? nullptr : std::get_if<core::LeaderView>(view);
  if (leader != nullptr) {
    latest_ = Leader{leader->vacant, leader->token, leader->value};
  }
}

bool LeaderFeed::TakeChange() {
  if (latest_ == sent_) {
    return false;
  }
  sent_ = latest_;
  return true;
}

}  // namespace holdfast::front
