// The entry point of this library: every node of a region passes all requests and replies through a
// RegionRouter.
//
// On the way in, the router resolves aliases. It stamps a request for a domain with the domain's
// current epoch, so that the request can never run under another one, and forwards it to the region
// that owns the domain. On the way out, the leader checks again that it may still serve the domain,
// and withholds the reply if not. These are the rules G6 and G2 of
// docs/internals/protocols/regions.md.
//
// While the node is the leader, the router owns a RegionController. No I/O; not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "service/core/domains/domains.h"
#include "service/engine/request_interceptor.h"
#include "service/engine/watch_hub.h"
#include "service/region/member_adapters.h"
#include "service/region/region_controller.h"
#include "service/region/region_links.h"
#include "service/replication/router.h"

namespace holdfast::region {

class RegionRouter : public engine::RequestInterceptor {
 public:
  // `router` routes within the cluster, between standbys and the leader. All references must
  // outlive this object.
  RegionRouter(Options options, engine::Member& member, engine::Router& router,
               engine::WatchHub& watches, Clock& clock, Transport& transport);

  void HandleInput(engine::EngineInput&& input, engine::Source source,
                   engine::EngineOutput& output) override;
  void Advance() override;
  void FilterOutput(engine::EngineOutput& output) override;
  BootTime NextWake() const override;
  engine::RegionStats Stats() const override;

  // These take the results of the Transport's calls.
  void OnTierResponse(std::uint64_t call, const etcd::Answer& response);
  void OnTierWatch(std::uint64_t watch, const etcd::WatchNews& news);
  void OnFrame(std::uint64_t link, const std::string& frame);
  void OnLinkBroken(std::uint64_t link) { links_.OnLinkBroken(link, pending_output_); }
  // Takes the result of a health check of the tier's etcd members, for alarms.
  void OnVoterHealth(std::vector<etcd::EndpointHealth> voters) {
    process_.voters = std::move(voters);
  }

  // Returns the epoch under which this node would serve the domain now, or zero if it would not.
  std::uint64_t ServedEpoch(std::string_view domain) const;

 private:
  // A request whose reply must be checked before it leaves.
  struct OpenRequest {
    enum class Target : std::uint8_t { kThisNode, kLeader, kOtherRegion };
    // Null for a DescribeRegions query, whose response the controller completes.
    std::shared_ptr<const engine::Home> home;
    Target target = Target::kThisNode;
    bool is_query = false;
    std::string alias = {};  // The name that the caller used, if that was an alias.
  };

  const core::Domains& domains() const { return member_.machine().domains(); }
  bool Serves(std::string_view domain, std::uint64_t epoch, BootTime now) const;
  void SyncWithMember();
  void UpdateWatchHub() const;
  void DetectStall(BootTime now);

  // Requests.
  bool ResolveAlias(engine::EngineInput& input, engine::Source source, std::string& replaced);
  std::string WhyNotLocal(const engine::Request& request) const;
  std::string WhyAliasesAreNotUsed() const;
  void RouteDomainRequest(engine::EngineInput&& input, engine::Source source,
                          std::string_view domain);
  void RouteUnknownDomainRequest(engine::EngineInput&& input, engine::Source source,
                                 const std::string& domain);
  void RouteRegionRequest(engine::EngineInput&& input, engine::Source source);
  void RouteAdminRequest(engine::EngineInput&& input, engine::Source source);
  void ForwardToRegion(engine::EngineInput&& input, const std::string& region,
                       std::shared_ptr<const engine::Home> home);
  void Refuse(const engine::EngineInput& input, Error error);
  void Abandon(const engine::EngineInput& input);

  // Replies.
  void CheckReplies(engine::EngineOutput& output, BootTime now);
  void CheckReply(const OpenRequest& open, engine::Reply& reply, BootTime now);
  bool IsStillAlias(const std::string& name, const engine::Home& home, BootTime now) const;
  void FailWaitersOfLostDomains(BootTime now, engine::EngineOutput& output);
  // Explains why the domain is not served here. `effect` says what became of the request.
  Error NotServedError(const std::string& domain, ErrorCode code, const char* effect) const;
  std::string ClientAddressesOf(const std::string& region) const;

  const MemberRegion local_;
  engine::Member& member_;
  engine::Router& router_;
  engine::WatchHub& watches_;
  Clock& clock_;
  Transport& transport_;
  engine::EngineOutput pending_output_;  // It leaves with the next FilterOutput.
  RegionLinks links_;
  MemberClient client_{member_, links_, pending_output_};
  ProcessState process_;
  std::optional<RegionController> controller_;

  // The owner and epoch of each domain, as of the value `synced_at_` of Domains::changed_at().
  std::map<std::string, std::shared_ptr<const engine::Home>, std::less<>> homes_;
  std::optional<std::uint64_t> synced_at_;
  // The domains that were served at the last check, and whether another check is due.
  std::vector<core::DomainEpoch> served_;
  bool may_have_lapsed_ = false;
  // A domain that was served when a request arrived in this turn. Further requests skip that check,
  // which is only an early exit: safety depends on the check of the reply.
  std::shared_ptr<const engine::Home> admitted_;
  CommitMonitor commits_{clock_.Now()};
  bool stalled_ = false;
  absl::flat_hash_map<engine::ReplyTo, OpenRequest> open_;
};

}  // namespace holdfast::region
