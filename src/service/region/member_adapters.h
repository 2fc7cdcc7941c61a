// Implements the region controller's interfaces LocalRegion and InternalClient over the
// engine::Member of a real or simulated node. Not thread-safe.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "service/region/internal_client.h"
#include "service/region/local_region.h"
#include "service/region/region_links.h"
#include "service/replication/member.h"

namespace holdfast::region {

class MemberRegion final : public LocalRegion {
 public:
  // `member` must outlive this object.
  MemberRegion(Options options, const engine::Member& member)
      : options_(std::move(options)), member_(member) {}

  const Options& options() const override { return options_; }
  const core::Machine& machine() const override { return member_.machine(); }
  const Id128& log_id() const override { return member_.log_id(); }
  std::uint64_t leader_epoch() const override { return member_.epoch(); }
  std::vector<journal::etcd::NodeRecord> ListNodes() const override;

 private:
  const Options options_;
  const engine::Member& member_;
};

class MemberClient final : public InternalClient {
 public:
  // The client's requests carry this front id, by which the router recognizes their replies.
  static constexpr engine::FrontId kFront = std::numeric_limits<engine::FrontId>::max();

  // Responses, and replies that are known at once, are appended to `output`. All three arguments
  // must outlive the client.
  MemberClient(engine::Member& member, RegionLinks& links, engine::EngineOutput& output)
      : member_(member), links_(links), output_(output) {}

  void Propose(core::Command command, Callback callback) override;
  void Send(const core::Region& to, engine::Request request, BootTime deadline,
            Callback callback) override;
  void Respond(const engine::ReplyTo& to, engine::Reply&& reply) override;
  void ExpireRequests(BootTime now) override;
  void CancelCallbacks() override { open_.clear(); }

  // Runs the callback of the request that a reply for kFront belongs to.
  void OnReply(engine::Reply& reply, BootTime now);

 private:
  struct OpenRequest {
    Callback callback;
    std::string region;  // Empty for a proposal to the local log.
    BootTime deadline = BootTime::max();
  };

  engine::Member& member_;
  RegionLinks& links_;
  engine::EngineOutput& output_;
  std::map<std::uint64_t, OpenRequest> open_;  // By tag.
  std::uint64_t last_tag_ = 0;
};

}  // namespace holdfast::region
