// A machine with an agent, as its processes see it: a site of one node. The sidecar and the node's
// end of each link are the production code; the links, the file and the clock are this one's.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/sessions/session_proxy.h"
#include "common/base/clock.h"
#include "service/engine/watch_hub.h"
#include "tools/sim/clocks.h"
#include "tools/sim/cluster.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

class AgentSite : public Site, private Clock {
 public:
  // `hub` has the events of the cluster's log. Both outlive it. The endpoints are filled in.
  AgentSite(Cluster& cluster, engine::WatchHub& hub, const std::string& name, std::uint64_t seed,
            sidecar::Options options);
  ~AgentSite() override;

  int size() const override { return 1; }
  bool IsUp(int /*node*/) const override { return sidecar_.has_value(); }
  bool IsPaused(int /*node*/) const override { return now() < paused_until_; }
  int LifeOf(int /*node*/) const override { return life_; }
  bool Serves() const override { return sidecar_.has_value() && Counts().reaches_service; }
  std::string WhyBehind(int /*node*/) override { return {}; }
  // Over the connection of the process that the principal of a command names.
  std::uint64_t Serve(int node, EngineRequest request, OnReply reply) override;
  std::uint64_t ServeFor(const std::string& process, EngineRequest request, OnReply reply);
  void Abandon(int node, std::uint64_t number) override;
  void Start(int node) override;
  void Kill(int node) override;
  // Its file goes, too.
  void CutPower(int node) override;
  void Pause(int /*node*/, Duration duration) override { paused_until_ = now() + duration; }
  void SetClock(int /*node*/, const ClockFault& fault) override { clocks_.Set(now(), fault); }

  // Its connection closes. What is still on its way came over that one.
  void HangUp(const std::string& process);
  // Nothing passes between the agent and the nodes; it arrives afterwards, if the link still is.
  void CutOff(Duration duration) { cut_until_ = now() + duration; }
  void BreakLinks();
  // The highest feature level that the agent knows from its next start on.
  void SetFeatureLevel(std::uint32_t level) { options_.level = level; }
  sidecar::Counts Counts() const { return sidecar_->Count(); }
  sidecar::Sidecar& sidecar() { return *sidecar_; }

  // What each process presents; the service takes that for its principal.
  std::function<engine::Sender(const std::string& process)> sender_of;
  std::function<void(const sidecar::Report&)> on_report;
  std::function<void(const relay::Fed&)> on_fed;
  Duration delay_max = Millis(3);

 private:
  struct Link;

  BootTime Now() override { return clocks_.Boot(now()); }
  WallTime Wall() override { return clocks_.Wall(now()); }
  Id128 NewId() override { return dice_.Draw(); }

  // In order, as soon as the agent is not paused; never if it dies before.
  void Deliver(std::function<void()> input);
  void Turn();
  void Dial(const sidecar::Dial& dial);
  void Carry(const std::shared_ptr<Link>& link, bool up, std::function<void()> arrive);
  void AtNode(const std::shared_ptr<Link>& link, std::function<void()> input);
  void TellAgent(const std::shared_ptr<Link>& link, std::function<void()> input);
  void Pump(const std::shared_ptr<Link>& link);
  void Watch(const std::shared_ptr<Link>& link);
  void End(const std::shared_ptr<Link>& link);

  Cluster& cluster_;
  engine::WatchHub& hub_;
  sidecar::Options options_;
  Clocks clocks_{BootTime{Seconds(700)}};
  std::optional<sidecar::Sidecar> sidecar_;
  std::map<Id128, std::string> file_;
  std::map<sidecar::LinkId, std::shared_ptr<Link>> links_;
  std::vector<std::weak_ptr<Link>> all_links_;
  std::map<std::string, engine::ConnectionId> processes_;
  std::map<std::uint64_t, OnReply> open_;
  std::vector<std::function<void()>> inputs_;
  std::uint64_t served_ = 0;
  engine::ConnectionId connections_ = 0;
  int life_ = 0;
  BootTime paused_until_{};
  BootTime cut_until_{};
  BootTime turn_at_{};
};

}  // namespace holdfast::sim
