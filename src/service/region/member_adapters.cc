#include "service/region/member_adapters.h"

#include <utility>

namespace holdfast::region {

void Courier::Log(core::Command command, Then then) {
  open_.emplace(++last_tag_, Open{std::move(then), {}});
  member_.Accept({engine::EngineInput::Kind::kPropose, kFront, {last_tag_, std::move(command)}});
}

void Courier::Send(const core::Region& to, engine::Request request, BootTime deadline, Then then) {
  open_.emplace(++last_tag_, Open{std::move(then), to.name, deadline});
  abroad_.Propose(
      to, {engine::EngineInput::Kind::kPropose, kFront, {last_tag_, std::move(request)}}, output_);
}

void Courier::Answer(const engine::ReplyTo& to, engine::Reply&& reply) {
  reply.tag = to.tag;
  reply.index = member_.machine().index();
  output_.replies.emplace_back(to.front, std::move(reply));
}

void Courier::OnReply(engine::Reply& reply, BootTime now) {
  if (auto open = open_.extract(reply.tag); !open.empty() && open.mapped().then) {
    open.mapped().then(reply, now);
  }
}

void Courier::Expire(BootTime now) {
  for (const auto& [tag, open] : open_) {
    if (now >= open.deadline) {
      abroad_.Break(open.region, output_);  // which answers everything that is on that link
    }
  }
}

}  // namespace holdfast::region
