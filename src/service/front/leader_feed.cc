#include "service/front/leader_feed.h"

#include <utility>
#include <variant>

#include "service/core/view.h"

namespace holdfast::front {

std::optional<engine::Request> LeaderFeed::Ask() {
  if (!changed_ || asking_) {
    return std::nullopt;
  }
  changed_ = false;
  asking_ = true;
  return question_;
}

void LeaderFeed::OnReply(const engine::Reply& reply) {
  asking_ = false;
  const auto* view = std::get_if<core::View>(&reply.answer);
  const auto* leader = view == nullptr ? nullptr : std::get_if<core::LeaderView>(view);
  if (leader != nullptr) {
    latest_ = Leader{leader->vacant, leader->token, leader->value};
  }
}

bool LeaderFeed::TakeNews() {
  if (latest_ == sent_) {
    return false;
  }
  sent_ = latest_;
  return true;
}

}  // namespace holdfast::front
