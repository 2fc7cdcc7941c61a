// Forwards requests to other regions, and moves a link to another node when its node fails.
#include "service/region/region_links.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/errors.h"

namespace holdfast::region {
namespace {

// While a region elects a leader, all of its nodes refuse requests. This keeps the link from
// hopping from node to node meanwhile.
constexpr Duration kMinTimePerNode = Seconds(1);

// Returns whether another node of the region might do better. An error about a domain or the tier
// names a field, and every node would return it.
bool IsNodeFailure(const engine::Reply& reply) {
  const auto* error = std::get_if<Error>(&reply.answer);
  return error != nullptr && error->field.empty() &&
         (error->code == ErrorCode::kUnavailable || error->code == ErrorCode::kUnknownOutcome);
}

}  // namespace

void RegionLinks::Forward(const core::Region& to, engine::EngineInput&& input,
                          engine::EngineOutput& output) {
  if (to.addresses.empty()) {
    const Error no_address = UnavailableError("no address is known for it; nothing was done");
    output.replies.emplace_back(input.front, engine::Reply{input.proposal.tag, no_address});
    return;
  }
  Channel& channel = channels_[to.name];
  if (channel.link == 0) {
    channel.addresses = to.addresses;
  }
  Queue(to.name, channel, std::move(input), output);
}

void RegionLinks::Queue(const std::string& region, Channel& channel, engine::EngineInput&& input,
                        engine::EngineOutput& output) {
  const bool is_known = channel.link != 0 && !channel.handshake.pending();
  const Status fits = engine::CheckPeerLevel("region " + region,
                                             is_known ? channel.peer_level : core::kFeatureLevelMin,
                                             input.proposal.request);
  if (fits.ok()) {
    channel.forwarder.Accept(std::move(input), output);
  } else if (is_known) {
    output.replies.emplace_back(input.front, engine::Reply{input.proposal.tag, fits.error()});
  } else {
    channel.awaiting_level.push_back(std::move(input));
  }
}

void RegionLinks::Abandon(const engine::EngineInput& input, engine::EngineOutput& output) {
  for (auto& [region, channel] : channels_) {
    channel.forwarder.Accept({input.kind, input.front, {input.proposal.tag, {}}}, output);
    std::erase_if(channel.awaiting_level, [&](const engine::EngineInput& waiting) {
      return waiting.front == input.front && (input.kind == engine::EngineInput::Kind::kFrontGone ||
                                              waiting.proposal.tag == input.proposal.tag);
    });
  }
}

void RegionLinks::Flush(BootTime now, engine::EngineOutput& output) {
  for (auto& [region, channel] : channels_) {
    if (channel.handshake.TimedOut(now.time_since_epoch())) {
      Disconnect(region, output);
    }
    if (channel.link == 0 && (channel.forwarder.open() > 0 || !channel.awaiting_level.empty())) {
      HF_CHECK(!channel.addresses.empty(), "requests are queued only for a region with addresses");
      channel.link = ++last_link_;
      transport_.OpenLink(
          region, channel.link,
          channel.addresses[(first_address_ + channel.attempts++) % channel.addresses.size()]);
      transport_.SendFrame(region, channel.link, channel.handshake.Begin(now.time_since_epoch()));
    }
    if (channel.link != 0 && channel.handshake.pending()) {
      continue;
    }
    // Without a link, the frame holds only requests that were abandoned already.
    if (std::string frame = channel.forwarder.TakeFrame(engine::Forwarder::Receiver::kOtherRegion);
        channel.link != 0 && !frame.empty()) {
      transport_.SendFrame(region, channel.link, std::move(frame));
    }
  }
}

void RegionLinks::Disconnect(const std::string& region, engine::EngineOutput& output) {
  if (const auto channel = channels_.find(region);
      channel != channels_.end() && channel->second.link != 0) {
    transport_.CloseLink(region);
    OnLinkBroken(channel->second.link, output);
  }
}

RegionLinks::Channels::iterator RegionLinks::FindLink(std::uint64_t link) {
  return std::find_if(channels_.begin(), channels_.end(),
                      [&](const auto& entry) { return entry.second.link == link; });
}

void RegionLinks::OnFrame(std::uint64_t link, const std::string& frame, BootTime now,
                          engine::EngineOutput& output) {
  const auto found = FindLink(link);
  if (found == channels_.end()) {
    return;
  }
  Channel& channel = found->second;
  if (channel.handshake.TakeAnswer()) {
    const std::optional<std::uint32_t> level = engine::LinkHandshake::LevelIn(frame);
    if (!level.has_value()) {
      return Disconnect(found->first, output);
    }
    channel.peer_level = *level;
    if (const Status supported = engine::CheckPeerRelease("region " + found->first, *level);
        !supported.ok()) {
      channel.forwarder.RefuseUnsent(supported.error(), output);
    }
    for (engine::EngineInput& input : std::exchange(channel.awaiting_level, {})) {
      Queue(found->first, channel, std::move(input), output);
    }
    return;
  }
  const auto before = std::ssize(output.replies);
  const bool damaged = !channel.forwarder.OnFrame(frame, output).ok();
  const bool node_failed =
      channel.addresses.size() > 1 && now >= channel.keep_node_until &&
      std::any_of(output.replies.begin() + before, output.replies.end(),
                  [](const auto& entry) { return IsNodeFailure(entry.second); });
  if (damaged || node_failed) {
    channel.keep_node_until = now + kMinTimePerNode;
    Disconnect(found->first, output);
  }
}

void RegionLinks::OnLinkBroken(std::uint64_t link, engine::EngineOutput& output) {
  if (const auto found = FindLink(link); found != channels_.end()) {
    Channel& channel = found->second;
    channel.link = 0;
    // The forwarder fails these like its other requests that were never sent.
    for (engine::EngineInput& input : std::exchange(channel.awaiting_level, {})) {
      channel.forwarder.Accept(std::move(input), output);
    }
    channel.forwarder.OnBroken(output);
  }
}

}  // namespace holdfast::region
