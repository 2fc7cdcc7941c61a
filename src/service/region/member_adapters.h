// The requests of a region's leader itself, to its own log and to other regions, and what is to be
// done with their answers. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <string>

#include "service/region/region_links.h"
#include "service/replication/member.h"

namespace holdfast::region {

class Courier {
 public:
  static constexpr engine::FrontId kFront = std::numeric_limits<engine::FrontId>::max();
  // Runs exactly once, unless Forget comes first; never from inside Log or Send.
  using Then = std::function<void(engine::Reply& reply, BootTime now)>;

  // What is answered at once goes to `output`.
  Courier(engine::Member& member, Abroad& abroad, engine::EngineOutput& output)
      : member_(member), abroad_(abroad), output_(output) {}

  // While the member leads.
  void Log(core::Command command, Then then = {});
  // A region that has not answered by the deadline is asked at another node from then on.
  void Send(const core::Region& to, engine::Request request, BootTime deadline, Then then);
  // To whoever has asked the leader.
  void Answer(const engine::ReplyTo& to, engine::Reply&& reply);

  void OnReply(engine::Reply& reply, BootTime now);
  void Expire(BootTime now);
  void Forget() { open_.clear(); }

 private:
  struct Open {
    Then then;
    std::string region;
    BootTime deadline = BootTime::max();
  };

  engine::Member& member_;
  Abroad& abroad_;
  engine::EngineOutput& output_;
  std::map<std::uint64_t, Open> open_;
  std::uint64_t last_tag_ = 0;
};

// What a reply holds, if it is of this kind.
template <typename Kind>
Kind* OutcomeIn(engine::Reply& reply) {
  return std::get_if<Kind>(std::get_if<core::Outcome>(&reply.answer));
}
inline core::RegionsView* RegionsIn(engine::Reply& reply) {
  return std::get_if<core::RegionsView>(std::get_if<core::View>(&reply.answer));
}

}  // namespace holdfast::region
