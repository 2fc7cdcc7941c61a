#include "service/region/region_links.h"

#include <algorithm>
#include <utility>

namespace holdfast::region {
namespace {

// While a region elects a leader all of its nodes refuse: no reason to run from one to the next.
constexpr Duration kStayAtLeast = Seconds(1);

// What is about a domain or the tier names a field, and any node would say the same.
bool IsTroubleOfNode(const engine::Reply& reply) {
  const auto* error = std::get_if<Error>(&reply.answer);
  return error != nullptr && error->field.empty() &&
         (error->code == ErrorCode::kUnavailable || error->code == ErrorCode::kUnknownOutcome);
}

}  // namespace

void Abroad::Propose(const core::Region& to, engine::EngineInput&& input,
                     engine::EngineOutput& output) {
  if (to.addresses.empty()) {
    const Error nowhere{ErrorCode::kUnavailable, "it has no address; nothing was done", {}, {}};
    output.replies.emplace_back(input.front, engine::Reply{input.proposal.tag, nowhere});
    return;
  }
  Way& way = ways_[to.name];
  if (way.link == 0) {
    way.addresses = to.addresses;
  }
  way.forwarder.Accept(std::move(input), output);
}

void Abroad::Withdraw(const engine::EngineInput& input, engine::EngineOutput& output) {
  for (auto& [region, way] : ways_) {
    way.forwarder.Accept({input.kind, input.front, {input.proposal.tag, {}}}, output);
  }
}

void Abroad::Flush(BootTime now, engine::EngineOutput& output) {
  for (auto& [region, way] : ways_) {
    if (way.handshake.TimedOut(now.time_since_epoch())) {
      Break(region, output);
    }
    if (way.link == 0 && way.forwarder.open() > 0) {
      way.link = ++last_link_;
      port_.Connect(region, way.link,
                    way.addresses[(spread_ + way.tries++) % way.addresses.size()]);
      port_.Send(region, way.link, way.handshake.Begin(now.time_since_epoch()));
    }
    if (way.link != 0 && way.handshake.pending()) {
      continue;
    }
    // Without a link, the frame has only requests that were abandoned already.
    if (std::string frame = way.forwarder.TakeFrame(); way.link != 0 && !frame.empty()) {
      port_.Send(region, way.link, std::move(frame));
    }
  }
}

void Abroad::Break(const std::string& region, engine::EngineOutput& output) {
  if (const auto way = ways_.find(region); way != ways_.end() && way->second.link != 0) {
    port_.Close(region);
    OnBroken(way->second.link, output);
  }
}

Abroad::Ways::iterator Abroad::FindLink(std::uint64_t link) {
  return std::find_if(ways_.begin(), ways_.end(),
                      [&](const auto& entry) { return entry.second.link == link; });
}

void Abroad::OnFrame(std::uint64_t link, const std::string& frame, BootTime now,
                     engine::EngineOutput& output) {
  const auto found = FindLink(link);
  if (found == ways_.end() || found->second.handshake.TakeAnswer()) {
    return;
  }
  Way& way = found->second;
  const auto before = std::ssize(output.replies);
  const bool damaged = !way.forwarder.OnFrame(frame, output).ok();
  const bool trouble = way.addresses.size() > 1 && now >= way.stays_until &&
                       std::any_of(output.replies.begin() + before, output.replies.end(),
                                   [](const auto& entry) { return IsTroubleOfNode(entry.second); });
  if (damaged || trouble) {
    way.stays_until = now + kStayAtLeast;
    Break(found->first, output);
  }
}

void Abroad::OnBroken(std::uint64_t link, engine::EngineOutput& output) {
  if (const auto found = FindLink(link); found != ways_.end()) {
    found->second.link = 0;
    found->second.forwarder.OnBroken(output);
  }
}

}  // namespace holdfast::region
