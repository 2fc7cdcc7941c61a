#include "service/replication/router.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/base/planted.h"
#include "service/core/quota/agent_report.h"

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

// Makes a query ask for as much as the leader's release can tell.
void AdaptToLeader(core::Query& query, const Member& member) {
  if (auto* regions = std::get_if<core::DescribeRegions>(&query)) {
    regions->detailed =
        regions->detailed && member.LeaderKnows(core::DescribeRegions::kDetailsLevel);
  }
  if (!member.LeaderKnows(core::ReadPoolUsage::kFacts.first_level)) {
    return;
  }
  const auto* describe = std::get_if<core::DescribePool>(&query);
  const auto* list = std::get_if<core::ListPools>(&query);
  if (describe != nullptr && describe->with_usage) {
    query = core::ReadPoolUsage{.name_space = describe->name_space, .describe = *describe};
  } else if (list != nullptr && list->with_usage) {
    query = core::ReadPoolUsage{.name_space = list->name_space, .list = *list};
  }
}

// Returns whether the agent asks for pools that exist, and has a lease in none of them.
bool AwaitsFirstLease(const core::AgentReport& report, const core::Machine& machine) {
  bool awaits = false;
  for (const core::DemandReport& demand : report.demand) {
    const core::View view =
        machine.Answer(core::DescribePool{report.name_space, demand.pool}, machine.now());
    const auto* pool = std::get_if<core::PoolView>(&view);
    if (pool == nullptr || !pool->exists) {
      continue;
    }
    if (std::any_of(pool->leases.begin(), pool->leases.end(),
                    [&](const auto& lease) { return lease.agent == report.agent; })) {
      return false;
    }
    awaits = awaits || !demand.returned;
  }
  return awaits;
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
  if (auto* command = std::get_if<core::Command>(&request)) {
    core::OmitDefaultPolicyAbove(member_.LeaderLevel(), *command);
  }
  if (source == Source::kPeerNode) {
    return Refuse(input, "this node is not the leader; nothing was done", output);
  }
  if (!member_.LeaderKnows(LevelToDecode(request))) {
    // It would break the link, with the requests of all others on it.
    output.replies.emplace_back(
        input.front, Reply{input.proposal.tag, ReceiverTooOldError(request, "the leader"), 0});
    return;
  }
  // Such an agent would wait for ever. It has nothing to lose, and the error makes it try another
  // node. An agent that has leases keeps them, at their present sizes.
  if (const core::AgentReport* report = ReportIn(request);
      report != nullptr && !member_.LeaderKnows(kAgentReportsLevel) &&
      AwaitsFirstLease(*report, member_.machine())) {
    return Refuse(input,
                  "the leader runs a release that gives no quota lease through a standby: upgrade "
                  "the leader, or connect to it directly; nothing was done",
                  output);
  }
  if (auto* query = std::get_if<core::Query>(&request)) {
    AdaptToLeader(*query, member_);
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
  // The leader's record in etcd may be missing or old, so only the handshake can tell whether a
  // report would break the link.
  const bool with_reports = peer_level_ >= kAgentReportsLevel && !Planted(Bug::kStandbyKeepsDemand);
  const bool with_revision = peer_level_ >= core::IdentityMessages::kFirstLevel;
  // Without a link, the frame has only requests that were abandoned already.
  if (std::string frame = forwarder_.TakeFrame(with_reports, with_revision);
      link_ != 0 && !frame.empty()) {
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
  if (handshake_.TakeAnswer()) {
    peer_level_ = LinkHandshake::LevelIn(frame);
  } else if (!forwarder_.OnFrame(frame, output).ok()) {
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
