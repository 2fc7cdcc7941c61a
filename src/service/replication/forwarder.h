// How requests travel from a standby to the leader: any node answers any client. This is the
// bookkeeping of both ends without the link between them, which carries frames in order or breaks.
//
// A request whose link broke after it was sent is answered as unknown, and never sent again: only
// its client may ask again, with the same request id. A query has no effect and may simply fail,
// unless it is a step-down.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/bytes.h"
#include "holdfast/result.h"
#include "service/core/limits.h"
#include "service/engine/engine.h"
#include "service/engine/front.h"

namespace holdfast::engine {

// Fails if a peer that supports `peer_level` is too old for this program. `peer` is the subject of
// a sentence, such as "region eu".
Status CheckPeerRelease(std::string_view peer, std::uint32_t peer_level);
// Also fails if the peer cannot decode the request. It would close the link, and so fail the other
// requests on it.
Status CheckPeerLevel(std::string_view peer, std::uint32_t peer_level, const Request& request);

// Returns the report that travels with a quota renewal, or null for any other request.
const core::AgentReport* ReportIn(const Request& request);

// The standby's end. Not thread-safe.
class Forwarder {
 public:
  static constexpr std::size_t kOpenMax = 100'000;  // requests without an answer

  enum class Receiver : std::uint8_t { kLeader, kOtherRegion };

  // Everything that fronts submit: requests, and that nobody waits for them any more. Over the
  // limit: answered with kOverloaded.
  void Accept(EngineInput&& input, EngineOutput& output);
  // What was accepted since the last call, for the link to carry; empty when there is nothing.
  // Another region gets no agents' reports, and no revision of the identities, which is of this
  // log.
  std::string TakeFrame(Receiver receiver = Receiver::kLeader);
  // kCorrupt: the link has to be broken off.
  Status OnFrame(std::string_view frame, EngineOutput& output);
  // The link is gone: answers everything that was sent or not. If the leader is known to have
  // stepped down, `stepped_down_epoch` is its epoch, and the requests that asked for that succeed.
  void OnBroken(EngineOutput& output, std::optional<std::uint64_t> stepped_down_epoch = {});
  // Answers all requests with the error. None of them may have been sent.
  void RefuseUnsent(const Error& error, EngineOutput& output);

  std::size_t open() const { return open_.size(); }

 private:
  struct Open {
    ReplyTo to;
    bool read_only = false;
    std::optional<std::uint64_t> step_down_epoch;
    bool sent = false;
  };
  void Abandon(std::uint64_t id);
  void Clear();

  std::map<std::uint64_t, Open> open_;
  std::map<std::pair<FrontId, std::uint64_t>, std::uint64_t> by_request_;
  std::uint64_t next_id_ = 1;
  ByteWriter frame_;
  ByteWriter reports_;                                  // Those of the requests in frame_.
  std::uint64_t unsent_from_ = 1;                       // ids from here on are in frame_
  std::uint64_t identities_revision_ = kAnyIdentities;  // The lowest of the requests in frame_.
};

// The leader's end.
struct Forwarded {
  std::vector<Proposal> proposals;  // tagged with the sender's ids
  std::vector<std::uint64_t> abandoned;
  std::vector<Reply> refused;  // not valid: to be answered at once
};
// kCorrupt: the link has to be broken off.
Result<Forwarded> DecodeForwarded(std::string_view frame);
// The frame lacks the added fields that a node of `peer_level` could not decode.
std::string EncodeReplies(const std::vector<Reply>& replies,
                          std::uint32_t peer_level = core::kFeatureLevelMax);

}  // namespace holdfast::engine
