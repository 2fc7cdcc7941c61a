#include "service/replication/router.h"

#include <utility>

#include "common/base/log.h"

namespace holdfast::engine {
namespace {

void Refuse(const EngineInput& input, std::string why, EngineOutput& output) {
  if (input.kind == EngineInput::Kind::kPropose) {
    output.replies.emplace_back(
        input.front,
        Reply{input.proposal.tag, Error{ErrorCode::kUnavailable, std::move(why), {}, {}}, 0});
  }
}

// The feature level that a node must know in order to decode the request. Those about blocks work
// at every level of the log, but came with the release of level 5.
std::uint32_t LevelToDecode(const Request& request) {
  constexpr std::uint32_t kLevelOfBlocks = 5;
  if (const auto* command = std::get_if<core::Command>(&request)) {
    return std::holds_alternative<core::LiftBlock>(command->body) ? kLevelOfBlocks
                                                                  : core::LevelOf(*command);
  }
  const auto& query = std::get<core::Query>(request);
  return std::holds_alternative<core::ListBlocks>(query) ? kLevelOfBlocks : core::LevelOf(query);
}

}  // namespace

void Router::Take(EngineInput&& input, bool from_peer, EngineOutput& output) {
  if (const auto* query = std::get_if<core::Query>(&input.proposal.request);
      query != nullptr && std::holds_alternative<core::GetCounts>(*query)) {
    // What this node has, whoever leads: asked above all when something is wrong.
    const core::Machine& machine = member_.machine();
    output.replies.emplace_back(
        input.front,
        Reply{input.proposal.tag, machine.Answer(*query, machine.now()), machine.index()});
    return;
  }
  if (input.kind != EngineInput::Kind::kPropose && member_.role() == Role::kLeading) {
    member_.Accept(std::move(input));  // also while it refuses: nobody waits for these any more
    return;
  }
  switch (member_.RouteOf()) {
    case Route::kHere:
      member_.Accept(std::move(input));
      return;
    case Route::kLeader:
      if (from_peer) {
        Refuse(input, "this node is not the leader; nothing was done", output);
      } else if (!member_.LeaderKnows(LevelToDecode(input.proposal.request))) {
        // It would break the link, with the requests of all others on it.
        output.replies.emplace_back(
            input.front,
            Reply{input.proposal.tag,
                  Error{ErrorCode::kUnsupported,
                        "the leader runs a release that does not support that feature level",
                        "level",
                        {}},
                  0});
      } else {
        if (auto* regions = std::get_if<core::DescribeRegions>(
                std::get_if<core::Query>(&input.proposal.request))) {
          regions->detailed =
              regions->detailed && member_.LeaderKnows(core::DescribeRegions::kDetailsLevel);
        }
        forwarder_.Accept(std::move(input), output);
      }
      return;
    case Route::kNowhere:
      Refuse(input, member_.WhyNowhere(), output);
      return;
  }
}

void Router::Flush(EngineOutput& output) {
  // State time advances for as long as there is a leader to forward to.
  const Duration now = member_.machine().now().time_since_epoch();
  if (link_ != 0 && (member_.RouteOf() != Route::kLeader || address_ != member_.leader_address() ||
                     handshake_.TimedOut(now))) {
    Break(output);
  }
  if (link_ == 0 && forwarder_.open() > 0) {
    link_ = next_link_++;
    address_ = member_.leader_address();
    peers_.Connect(link_, address_);
    peers_.Send(link_, handshake_.Begin(now));
  }
  if (link_ != 0 && handshake_.pending()) {
    return;
  }
  // Without a link, the frame has only requests that were abandoned already.
  if (std::string frame = forwarder_.TakeFrame(); link_ != 0 && !frame.empty()) {
    peers_.Send(link_, std::move(frame));
  }
}

void Router::Break(EngineOutput& output) {
  link_ = 0;
  peers_.Close();
  forwarder_.OnBroken(output);
}

void Router::OnFrame(std::uint64_t link, const std::string& frame, EngineOutput& output) {
  if (link == link_ && !handshake_.TakeAnswer() && !forwarder_.OnFrame(frame, output).ok()) {
    log::Error("cannot decode the leader's responses leader={}", address_);
    Break(output);
  }
}

void Router::OnBroken(std::uint64_t link, EngineOutput& output) {
  if (link == link_) {
    link_ = 0;
    forwarder_.OnBroken(output);
  }
}

}  // namespace holdfast::engine
