// Finds out whether a new link to another node works before any request is sent over it.
//
// A link that breaks does not say whether it ever carried anything, so every command that was
// handed to it has an unknown outcome. The first frame on a new link is therefore a query that any
// node of any release answers by itself, and requests wait in their Forwarder until that answer
// arrives. If the node is down or refuses the link, they fail as unavailable, and their clients
// know that nothing was done. This costs one round trip for each new link. Not thread-safe.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "common/base/time.h"
#include "service/replication/forwarder.h"

namespace holdfast::engine {

class LinkHandshake {
 public:
  // Longer than a connection between regions may take.
  static constexpr Duration kTimeout = Seconds(4);

  // Returns the first frame of a new link. `now` is a reading of any monotonic clock.
  std::string Begin(Duration now) {
    pending_ = true;
    begun_ = now;
    return MakeProbe().TakeFrame();
  }

  // Returns the highest feature level that the other node supports, or nothing if its answer is an
  // error. A node that does not state its level counts as 0.
  static std::optional<std::uint32_t> LevelIn(const std::string& answer) {
    EngineOutput output;
    if (!MakeProbe().OnFrame(answer, output).ok() || output.replies.empty()) {
      return std::nullopt;
    }
    const auto* counts = std::get_if<core::CountsView>(
        std::get_if<core::View>(&output.replies.front().second.answer));
    return counts == nullptr ? std::nullopt : std::optional(counts->feature_level_max);
  }

  // To be called for each frame that arrives. Returns true if it is the answer to the handshake,
  // which the link's Forwarder must not see.
  bool TakeAnswer() { return std::exchange(pending_, false); }

  // While this is true, no other frame may be sent.
  bool pending() const { return pending_; }
  // Whether the caller should close the link. `now` is read from the same clock as for Begin.
  bool TimedOut(Duration now) const { return pending_ && now - begun_ >= kTimeout; }

 private:
  static Forwarder MakeProbe() {
    Forwarder probe;
    EngineOutput unused;
    probe.Accept({EngineInput::Kind::kPropose, 0, {0, core::Query(core::GetCounts{})}}, unused);
    return probe;
  }

  Duration begun_{};
  bool pending_ = false;
};

}  // namespace holdfast::engine
