// A simulated machine with an agent. To simulated clients it looks like a site with one node.
//
// The session proxy and the node's end of each link are the production code. This class simulates
// the network between them, the sessions file and the clock.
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
  // `hub` must publish the events of the cluster's log, and both must outlive the site. The site
  // adds the cluster's nodes to the endpoints in `options`.
  AgentSite(Cluster& cluster, engine::WatchHub& hub, const std::string& name, std::uint64_t seed,
            sessions::Options options);
  ~AgentSite() override;

  int size() const override { return 1; }
  bool IsUp(int /*node*/) const override { return proxy_.has_value(); }
  bool IsPaused(int /*node*/) const override { return now() < paused_until_; }
  int LifeOf(int /*node*/) const override { return incarnation_; }
  bool IsLocal() const override { return true; }
  bool Serves() const override { return proxy_.has_value() && GetStats().reaches_service; }
  std::string WhyBehind(int /*node*/) override { return {}; }
  // Serves a request over the connection of the process that the command names as its principal.
  std::uint64_t Serve(int node, EngineRequest request, OnReply reply) override;
  // Serves a request over the connection of `process`, and opens that connection if necessary.
  std::uint64_t ServeFor(const std::string& process, EngineRequest request, OnReply reply);
  void Abandon(int node, std::uint64_t number) override;
  void Start(int node) override;
  void Kill(int node) override;
  // Kills the agent and deletes its sessions file.
  void CutPower(int node) override;
  void Pause(int /*node*/, Duration duration) override { paused_until_ = now() + duration; }
  void SetClock(int /*node*/, const ClockFault& fault) override { clocks_.Set(now(), fault); }

  // Closes the connection of a process. Requests that are still in flight count as sent over it.
  void CloseConnection(const std::string& process);
  // Delays all traffic between the agent and the nodes. It arrives afterwards if its link still
  // exists.
  void CutOff(Duration duration) { cut_until_ = now() + duration; }
  // Resets every link to the nodes.
  void BreakLinks();
  // Sets the highest feature level that the agent knows, from its next start on.
  void SetFeatureLevel(std::uint32_t level) { options_.level = level; }
  // The agent must be up.
  sessions::Stats GetStats() const { return proxy_->GetStats(); }

  // Returns the credential and linger of a process. The service takes the credential as the
  // principal.
  std::function<engine::Sender(const std::string& process)> sender_of;
  // If they are set, these two observe the states of the agent's sessions and the events it
  // receives.
  std::function<void(const sessions::StateChange&)> on_state_change;
  std::function<void(const relay::EventBatch&)> on_events;
  // The longest delay of a frame between the agent and a node.
  Duration delay_max = Millis(3);

 private:
  struct Link;

  BootTime Now() override { return clocks_.Boot(now()); }
  WallTime Wall() override { return clocks_.Wall(now()); }
  Id128 NewId() override { return dice_.Draw(); }

  // Queues an input for the agent. Inputs run in order once it is not paused, and never if it dies.
  void DeliverToAgent(std::function<void()> input);
  void Step();
  void Dial(const sessions::Dial& dial);
  void Transmit(const std::shared_ptr<Link>& link, bool to_node, std::function<void()> arrive);
  void DeliverToNode(const std::shared_ptr<Link>& link, std::function<void()> input);
  void SendToAgent(const std::shared_ptr<Link>& link, std::function<void()> input);
  void StepNode(const std::shared_ptr<Link>& link);
  void PollNode(const std::shared_ptr<Link>& link);
  void CloseAtNode(const std::shared_ptr<Link>& link);

  Cluster& cluster_;
  engine::WatchHub& hub_;
  sessions::Options options_;
  Clocks clocks_{BootTime{Seconds(700)}};
  std::optional<sessions::SessionProxy> proxy_;
  std::map<Id128, std::string> file_;
  std::map<sessions::LinkId, std::shared_ptr<Link>> links_;
  std::vector<std::weak_ptr<Link>> all_links_;
  std::map<std::string, engine::ConnectionId> processes_;
  std::map<std::uint64_t, OnReply> open_;
  std::vector<std::function<void()>> inputs_;
  std::uint64_t last_tag_ = 0;
  engine::ConnectionId last_connection_ = 0;
  int incarnation_ = 0;  // Counts the kills, so that events of an earlier start are ignored.
  BootTime paused_until_{};
  BootTime cut_until_{};
  BootTime step_at_{};
};

}  // namespace holdfast::sim
