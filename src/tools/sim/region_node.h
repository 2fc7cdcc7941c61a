// One process of a simulated region. It runs the real region::RegionRouter, gives it a simulated
// network to the tier and to other regions, and checks every reply that the node gives as the
// leader.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "tools/sim/multi_region.h"
#include "tools/sim/node.h"

namespace holdfast::sim {

class RegionNode final : public engine::RequestInterceptor, private region::Transport {
 public:
  RegionNode(MultiRegionSim& sim, int region, Node& node, const region::Options& options);
  ~RegionNode() override;
  RegionNode(const RegionNode&) = delete;
  RegionNode& operator=(const RegionNode&) = delete;

  void HandleInput(engine::EngineInput&& input, engine::Source source,
                   engine::EngineOutput& output) override;
  void Advance() override;
  void FilterOutput(engine::EngineOutput& output) override;
  BootTime NextWake() const override { return router_.NextWake(); }
  engine::RegionStats Stats() const override { return router_.Stats(); }

  const region::RegionRouter& router() const { return router_; }
  engine::WatchHub& watches() { return *node_.watches; }
  // Delivers the changes of the tier that this node's watch has not reported yet.
  void PushWatchEvents();
  void EndWatch();

 private:
  struct Link;
  // An acquire or a renewal that has no reply yet.
  struct LockRequest {
    check::DomainRules::Lock lock;
    Id128 lease{};  // Set only for a renewal.
    BootTime at{};
  };

  void SendToTier(std::uint64_t call, const etcd::Txn& txn, Duration timeout) override;
  void WatchTier(std::uint64_t watch, etcd::Revision from) override;
  void StopTierWatch() override { watch_ = 0; }
  void OpenLink(const std::string& region, std::uint64_t link, const std::string& address) override;
  void SendFrame(const std::string& region, std::uint64_t link, std::string frame) override;
  void CloseLink(const std::string& region) override;

  // Returns a function that calls the router after a delay, unless this process has ended by then.
  std::function<void(Duration, std::function<void(region::RegionRouter&)>)> MakePoster();
  void RecordRequest(const engine::EngineInput& input);
  void CheckReply(const engine::Home& home, const LockRequest* request, const engine::Reply& reply);

  MultiRegionSim& sim_;
  const int region_;
  Node& node_;
  std::uint64_t watch_ = 0;
  etcd::Revision watch_from_ = 0;
  std::map<std::string, std::shared_ptr<Link>> links_;
  std::map<std::pair<engine::FrontId, std::uint64_t>, LockRequest> lock_requests_;
  region::RegionRouter router_;
};

}  // namespace holdfast::sim
