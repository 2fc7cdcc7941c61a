// Where a request goes on a replicated node: to its own member while that leads, else over a link
// to the leader. The decisions of a runner, without its threads; not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "service/engine/request_interceptor.h"
#include "service/replication/forwarder.h"
#include "service/replication/link_handshake.h"
#include "service/replication/member.h"
#include "service/replication/ports.h"

namespace holdfast::engine {

class Router {
 public:
  // Both outlive the router.
  Router(Member& member, LeaderPort& peers) : member_(member), peers_(peers) {}

  // A request of another node of this cluster was passed on once already, and is not passed on
  // again.
  void Take(EngineInput&& input, Source source, EngineOutput& output);
  // After every turn: sends what was taken, and ends a link that leads nowhere any more.
  void Flush(EngineOutput& output);

  // From the link; what is of an earlier one is ignored.
  void OnFrame(std::uint64_t link, const std::string& frame, EngineOutput& output);
  void OnBroken(std::uint64_t link, EngineOutput& output);

 private:
  std::optional<core::View> AnswerLocally(const core::Query& query, Source source);
  void Forward(EngineInput&& input, Source source, EngineOutput& output);
  void Break(EngineOutput& output);
  void EndLink(EngineOutput& output);

  Member& member_;
  LeaderPort& peers_;
  Forwarder forwarder_;
  LinkHandshake handshake_;
  std::uint64_t link_ = 0;  // 0: none
  std::uint64_t next_link_ = 1;
  // The epoch at the last Flush. When the link ends, the member may already know a later one.
  std::uint64_t link_epoch_ = 0;
  std::string address_;
};

}  // namespace holdfast::engine
