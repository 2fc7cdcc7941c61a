#include "service/replication/forwarder.h"

#include <algorithm>
#include <memory>

#include <fmt/core.h>

#include "common/base/archive.h"
#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/planted.h"
#include "common/base/status_macros.h"
#include "service/codec/forward_codec.h"
#include "service/core/quota/agent_report.h"
#include "service/core/validate.h"

namespace holdfast::engine {
namespace {

// A report follows its request in the same frame, and has the same id. In place of an id,
// kIdentities has the revision of the identities for all requests before it in the frame.
enum class Item : std::uint8_t { kRequest = 1, kAbandon = 2, kReport = 3, kIdentities = 4 };
constexpr bool EnumInRange(Item item) {
  return item >= Item::kRequest && item <= Item::kIdentities;
}

Error Damaged() {
  return Error{ErrorCode::kCorrupt, "cannot decode a frame from another node", {}, {}};
}

// A peer passes on what clients ask, nothing of an engine's own.
Status ValidateForwarded(const codec::ForwardRequest& request) {
  if (const auto* query = std::get_if<core::Query>(&request); query != nullptr) {
    return core::Validate(*query);
  }
  const auto& command = std::get<core::Command>(request);
  if (core::FactsOf(command).engine_only) {
    return InvalidArgument("command", "a command that clients may send",
                           "this command is internal and cannot be sent by a client");
  }
  return core::Validate(command);
}

// `proposals` is ordered by tag. It lacks the report's renewal if that was refused as invalid.
Status AttachReport(std::uint64_t id, std::string_view body, std::vector<Proposal>& proposals) {
  const auto found = std::partition_point(proposals.begin(), proposals.end(),
                                          [id](const Proposal& one) { return one.tag < id; });
  if (found == proposals.end() || found->tag != id) {
    return {};
  }
  auto* command = std::get_if<core::Command>(&found->request);
  auto* renew = command == nullptr ? nullptr : std::get_if<core::RenewQuota>(&command->body);
  core::AgentReport report;
  ByteReader in(body);
  ArchiveReader reader(in);
  reader(report);  // Bytes that follow are fields of a later release.
  if (renew == nullptr || !in.ok() || !core::Check(report).ok()) {
    return Damaged();
  }
  renew->report = std::make_shared<const core::AgentReport>(std::move(report));
  return {};
}

}  // namespace

const core::AgentReport* ReportIn(const Request& request) {
  const auto* command = std::get_if<core::Command>(&request);
  const auto* renew = command == nullptr ? nullptr : std::get_if<core::RenewQuota>(&command->body);
  return renew == nullptr ? nullptr : renew->report.get();
}

Status CheckPeerRelease(std::string_view peer, std::uint32_t peer_level) {
  if (peer_level < core::kFeatureLevelMin) {
    return UnsupportedError(fmt::format(
        "{} runs a release older than {}, which cannot work beside this one: upgrade it", peer,
        core::kOldestPeerRelease));
  }
  return {};
}

Status CheckPeerLevel(std::string_view peer, std::uint32_t peer_level, const Request& request) {
  HF_RETURN_IF_ERROR(CheckPeerRelease(peer, peer_level));
  const std::uint32_t needed =
      std::visit([](const auto& any) { return core::LevelOf(any); }, request);
  if (needed > peer_level) {
    return Error{ErrorCode::kUnsupported,
                 fmt::format("{} runs a release that does not support this request, which needs "
                             "feature level {}: upgrade it",
                             peer, needed),
                 "level",
                 {}};
  }
  return {};
}

void Forwarder::Accept(EngineInput&& input, EngineOutput& output) {
  const std::pair<FrontId, std::uint64_t> request{input.front, input.proposal.tag};
  if (input.kind == EngineInput::Kind::kPropose) {
    if (open_.size() >= kOpenMax) {
      output.replies.emplace_back(input.front,
                                  Reply{input.proposal.tag,
                                        Error{ErrorCode::kOverloaded,
                                              "too many requests are being forwarded to the leader",
                                              {},
                                              {}},
                                        0});
      return;
    }
    const std::uint64_t id = next_id_++;
    Open& open = open_[id];
    open.to = {input.front, input.proposal.tag};
    if (const auto* query = std::get_if<core::Query>(&input.proposal.request)) {
      if (const auto* step_down = std::get_if<core::StepDown>(query)) {
        open.step_down_epoch = step_down->epoch;
      } else {
        open.read_only = true;
      }
    }
    by_request_.emplace(request, id);
    identities_revision_ = std::min(identities_revision_, input.proposal.identities_revision);
    ArchiveWriter writer(frame_);
    ByteWriter body;
    codec::EncodeRequest(input.proposal.request, body);
    writer(Item::kRequest, id, body.Take());
    if (const core::AgentReport* report = ReportIn(input.proposal.request)) {
      ByteWriter encoded;
      ArchiveWriter{encoded}(*report);
      ArchiveWriter{reports_}(Item::kReport, id, encoded.Take());
    }
  } else if (input.kind == EngineInput::Kind::kAbandon) {
    if (const auto found = by_request_.find(request); found != by_request_.end()) {
      Abandon(found->second);
    }
  } else {
    auto at = by_request_.lower_bound({input.front, 0});
    while (at != by_request_.end() && at->first.first == input.front) {
      const std::uint64_t id = at->second;
      ++at;
      Abandon(id);
    }
  }
}

void Forwarder::Abandon(std::uint64_t id) {
  const auto found = open_.find(id);
  by_request_.erase({found->second.to.front, found->second.to.tag});
  open_.erase(found);
  ArchiveWriter writer(frame_);
  writer(Item::kAbandon, id, std::string());
}

std::string Forwarder::TakeFrame(Receiver receiver) {
  const bool is_for_leader = receiver == Receiver::kLeader;
  for (auto at = open_.lower_bound(unsent_from_); at != open_.end(); ++at) {
    at->second.sent = true;
  }
  unsent_from_ = next_id_;
  if (const std::uint64_t revision = std::exchange(identities_revision_, kAnyIdentities);
      is_for_leader && revision != kAnyIdentities) {
    ArchiveWriter{frame_}(Item::kIdentities, revision, std::string());
  }
  const std::string reports = reports_.Take();
  return is_for_leader && !Planted(Bug::kStandbyKeepsDemand) ? frame_.Take() + reports
                                                             : frame_.Take();
}

Status Forwarder::OnFrame(std::string_view frame, EngineOutput& output) {
  ByteReader in(frame);
  ArchiveReader reader(in);
  while (!in.AtEnd()) {
    std::uint64_t id = 0;
    Reply reply;
    std::string body;
    reader(id, reply.index, reply.waited, body);
    if (!in.ok()) {
      return Damaged();
    }
    ByteReader body_in(body);
    Result<codec::ForwardAnswer> answer = codec::DecodeAnswer(body_in);
    if (!answer.ok()) {
      return answer.error();
    }
    const auto found = open_.find(id);
    if (found == open_.end()) {
      continue;  // abandoned meanwhile
    }
    reply.tag = found->second.to.tag;
    reply.answer = std::move(*answer);
    output.replies.emplace_back(found->second.to.front, std::move(reply));
    by_request_.erase({found->second.to.front, found->second.to.tag});
    open_.erase(found);
  }
  return {};
}

void Forwarder::OnBroken(EngineOutput& output, std::optional<std::uint64_t> stepped_down_epoch) {
  const Error nothing{
      ErrorCode::kUnavailable, "the leader is unreachable; nothing was done", {}, {}};
  const Error unknown{ErrorCode::kUnknownOutcome,
                      "the connection to the leader broke, so the request may or may not have "
                      "taken effect; retry with the same request id",
                      {},
                      {}};
  for (const auto& [id, open] : open_) {
    Reply reply{open.to.tag, open.sent && !open.read_only ? unknown : nothing, 0};
    if (open.sent && stepped_down_epoch && open.step_down_epoch == stepped_down_epoch) {
      reply.answer = core::View(core::StepDownView{true});
    }
    output.replies.emplace_back(open.to.front, std::move(reply));
  }
  Clear();
}

void Forwarder::RefuseUnsent(const Error& error, EngineOutput& output) {
  for (const auto& [id, open] : open_) {
    HF_CHECK(!open.sent, "the outcome of a request that was sent is unknown");
    output.replies.emplace_back(open.to.front, Reply{open.to.tag, error, 0});
  }
  Clear();
}

void Forwarder::Clear() {
  open_.clear();
  by_request_.clear();
  frame_.Clear();
  reports_.Clear();
  unsent_from_ = next_id_;
}

Result<Forwarded> DecodeForwarded(std::string_view frame) {
  Forwarded forwarded;
  ByteReader in(frame);
  ArchiveReader reader(in);
  while (!in.AtEnd()) {
    Item item{};
    std::uint64_t id = 0;
    std::string body;
    reader(item, id, body);
    if (!in.ok()) {
      return Damaged();
    }
    if (item == Item::kAbandon) {
      forwarded.abandoned.push_back(id);
      continue;
    }
    if (item == Item::kIdentities) {
      for (Proposal& proposal : forwarded.proposals) {
        proposal.identities_revision = id;
      }
      continue;
    }
    if (item == Item::kReport) {
      if (const Status attached = AttachReport(id, body, forwarded.proposals); !attached.ok()) {
        return attached.error();
      }
      continue;
    }
    ByteReader body_in(body);
    Result<codec::ForwardRequest> request = codec::DecodeRequest(body_in);
    if (!request.ok()) {
      return request.error();
    }
    if (const Status valid = ValidateForwarded(*request); !valid.ok()) {
      forwarded.refused.push_back(Reply{id, valid.error(), 0});
    } else {
      forwarded.proposals.push_back(Proposal{id, std::move(*request)});
    }
  }
  return forwarded;
}

std::string EncodeReplies(const std::vector<Reply>& replies, std::uint32_t peer_level) {
  ByteWriter out;
  ArchiveWriter writer(out);
  for (const Reply& reply : replies) {
    ByteWriter body;
    codec::EncodeAnswer(reply.answer, body, peer_level);
    writer(reply.tag, reply.index, reply.waited, body.Take());
  }
  return out.Take();
}

}  // namespace holdfast::engine
