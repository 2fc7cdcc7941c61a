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

bool IsSearch(const core::Query& query) {
  return core::FactsOf(query).local && !std::holds_alternative<core::GetCounts>(query);
}

// Only the leader has the agents' demand, and only this query carries it over a link.
void AskForPoolUsage(core::Query& query) {
  const auto* describe = std::get_if<core::DescribePool>(&query);
  const auto* list = std::get_if<core::ListPools>(&query);
  if (describe != nullptr && describe->with_usage) {
    query = core::ReadPoolUsage{.name_space = describe->name_space, .describe = *describe};
  } else if (list != nullptr && list->with_usage) {
    query = core::ReadPoolUsage{.name_space = list->name_space, .list = *list};
  }
}

}  // namespace

// Returns nothing for a query that must go through the log or to the leader.
std::optional<core::View> Router::AnswerLocally(const core::Query& query, Source source) {
  if (const auto* step_down = std::get_if<core::StepDown>(&query)) {
    if (step_down->epoch != 0 && source == Source::kClient && member_.RouteOf() == Route::kLeader) {
      return std::nullopt;
    }
    const bool applies = member_.role() == Role::kLeading &&
                         (step_down->epoch == 0 || step_down->epoch == member_.epoch());
    if (applies) {
      member_.StepDown(StepDownFor::kNow, step_down->principal, step_down->reason);
    }
    return core::StepDownView{applies};
  }
  if (!core::FactsOf(query).local) {
    return std::nullopt;
  }
  // These are asked above all when something is wrong, so they do not depend on a leader.
  core::View view = member_.machine().Answer(query, member_.machine().now());
  if (auto* counts = std::get_if<core::CountsView>(&view);
      counts != nullptr && source != Source::kClient) {
    counts->feature_level_max = member_.feature_level_max();
  }
  return view;
}

void Router::Take(EngineInput&& input, Source source, EngineOutput& output) {
  auto* query = std::get_if<core::Query>(&input.proposal.request);
  if (query != nullptr && IsSearch(*query) &&
      (member_.role() == Role::kJoining || member_.role() == Role::kFailed)) {
    // Its state may be empty or very old, and the result would look like the truth.
    return Refuse(input, "this node has not read the log, so it cannot be searched", output);
  }
  if (auto view = query != nullptr ? AnswerLocally(*query, source) : std::nullopt) {
    output.replies.emplace_back(
        input.front, Reply{input.proposal.tag, std::move(*view), member_.machine().index()});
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
      Forward(std::move(input), source, output);
      return;
    case Route::kNowhere:
      Refuse(input, member_.WhyNowhere(), output);
      return;
  }
}

void Router::Forward(EngineInput&& input, Source source, EngineOutput& output) {
  Request& request = input.proposal.request;
  if (source == Source::kPeerNode) {
    return Refuse(input, "this node is not the leader; nothing was done", output);
  }
  if (const Status known = CheckPeerLevel("the leader", member_.LeaderLevel(), request);
      !known.ok()) {
    output.replies.emplace_back(input.front, Reply{input.proposal.tag, known.error(), 0});
    return;
  }
  if (auto* query = std::get_if<core::Query>(&request)) {
    AskForPoolUsage(*query);
  }
  forwarder_.Accept(std::move(input), output);
}

void Router::Flush(EngineOutput& output) {
  // State time advances for as long as there is a leader to forward to.
  const Duration now = member_.machine().now().time_since_epoch();
  if (link_ != 0 && (member_.RouteOf() != Route::kLeader || address_ != member_.leader_address() ||
                     handshake_.TimedOut(now))) {
    Break(output);
  }
  link_epoch_ = member_.epoch();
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
  peers_.Close();
  EndLink(output);
}

// The news of a step-down can arrive through etcd before the leader's response to the request.
void Router::EndLink(EngineOutput& output) {
  link_ = 0;
  forwarder_.OnBroken(
      output, member_.EndedByStepDown(link_epoch_) ? std::optional(link_epoch_) : std::nullopt);
}

void Router::OnFrame(std::uint64_t link, const std::string& frame, EngineOutput& output) {
  if (link != link_) {
    return;
  }
  if (!handshake_.TakeAnswer() && !forwarder_.OnFrame(frame, output).ok()) {
    log::Error("cannot decode the leader's responses leader={}", address_);
    Break(output);
  }
}

void Router::OnBroken(std::uint64_t link, EngineOutput& output) {
  if (link == link_) {
    EndLink(output);
  }
}

}  // namespace holdfast::engine
