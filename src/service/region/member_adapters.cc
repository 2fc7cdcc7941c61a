// Connects the region controller to the node's replicated log and to its links to other regions.
#include "service/region/member_adapters.h"

#include <utility>

namespace holdfast::region {

std::vector<journal::etcd::NodeRecord> MemberRegion::ListNodes() const {
  engine::MemberStatus status = member_.Look();
  std::vector<journal::etcd::NodeRecord> nodes;
  for (engine::PeerState& peer : status.peers) {
    nodes.push_back(std::move(peer.record));
  }
  return nodes;
}

void MemberClient::Propose(core::Command command, Callback callback) {
  open_.emplace(++last_tag_, OpenRequest{std::move(callback), {}});
  member_.Accept({engine::EngineInput::Kind::kPropose, kFront, {last_tag_, std::move(command)}});
}

void MemberClient::Send(const core::Region& to, engine::Request request, BootTime deadline,
                        Callback callback) {
  open_.emplace(++last_tag_, OpenRequest{std::move(callback), to.name, deadline});
  links_.Forward(to, {engine::EngineInput::Kind::kPropose, kFront, {last_tag_, std::move(request)}},
                 output_);
}

void MemberClient::Respond(const engine::ReplyTo& to, engine::Reply&& reply) {
  reply.tag = to.tag;
  reply.index = member_.machine().index();
  output_.replies.emplace_back(to.front, std::move(reply));
}

void MemberClient::OnReply(engine::Reply& reply, BootTime now) {
  if (auto open = open_.extract(reply.tag); !open.empty() && open.mapped().callback) {
    open.mapped().callback(reply, now);
  }
}

void MemberClient::ExpireRequests(BootTime now) {
  for (const auto& [tag, open] : open_) {
    if (now >= open.deadline) {
      links_.Disconnect(open.region, output_);  // This fails every request on that link.
    }
  }
}

}  // namespace holdfast::region
