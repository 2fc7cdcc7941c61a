// The sidecar where the fronts of a server have an engine. As there, whoever brings an input drives
// it; a thread of its own brings the time.
#pragma once

#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "agent/daemon/relay_client.h"
#include "agent/daemon/sessions_file.h"
#include "agent/sessions/session_proxy.h"
#include "service/engine/front_table.h"
#include "service/engine/runner.h"
#include "service/front/agent_hooks.h"

namespace holdfast::agent_host {

// Thread-safe.
class SidecarRunner final : public engine::Runner {
 public:
  // Under its mutex: neither may call it.
  struct Hooks {
    std::function<void()> wants_routes;
    std::function<void(const Error&)> on_fatal;  // once; it answers nothing afterwards
  };

  struct Memory {
    SavedFile file;
    sidecar::Restored restored;  // from it
  };

  // `clock` and `queue` outlive it.
  SidecarRunner(sidecar::Options options, Credential credential, Memory memory, Clock& clock,
                rpc::Queue& queue, Hooks hooks);
  ~SidecarRunner() override;
  SidecarRunner(const SidecarRunner&) = delete;
  SidecarRunner& operator=(const SidecarRunner&) = delete;

  engine::FrontId Attach(engine::Front& front) override;
  void Detach(engine::FrontId front) override;
  void Submit(engine::FrontId front, std::vector<engine::Proposal>&& proposals) override;
  void Abandon(engine::FrontId front, std::vector<std::uint64_t>&& tags) override;
  // It applies no batches.
  void AddObserver(engine::Observer& /*observer*/) override {}
  // Others use the same log.
  bool Replicated() const override { return true; }
  // Nobody subscribes here: see WatchesOf.
  engine::WatchHub& watches() override { return no_watches_; }
  engine::RunnerStats Stats() const override;
  // Leaves sessions and locks as they are, for the next start.
  void Stop() override;

  void Connected(engine::ConnectionId connection);
  void Closed(engine::ConnectionId connection);
  // From now on a connection closes because the agent stops, and that releases nothing.
  void KeepAll();
  engine::WatchHub& WatchesOf(const engine::Sender& sender, const std::string& name_space);
  void SetRoutes(sidecar::Routes routes);

  std::string cluster() const;
  // In the text format of Prometheus.
  std::string Metrics() const;

 private:
  struct Hub {
    engine::WatchHub watches;
    BootTime used_at{};
  };

  template <typename Input>
  void Drive(const Input& input);
  void CarryOut(sidecar::Output& output);
  void Publish(const std::string& authorization, relay::Fed& fed);
  void KeepTime();
  void TendHubs();

  Clock& clock_;
  const Hooks hooks_;
  const BootTime started_at_;
  engine::WatchHub no_watches_;

  // Replies are delivered under this one alone: a front that takes one may ask for stats or hubs.
  std::mutex fronts_mutex_;
  engine::FrontTable fronts_;

  mutable std::mutex mutex_;  // of all that follows
  sidecar::Sidecar sidecar_;
  SavedFile saved_;
  std::map<std::pair<std::string, std::string>, Hub> hubs_;  // by authorization and namespace
  bool keeps_all_ = false;
  bool stopped_ = false;
  BootTime wakes_at_{};
  std::condition_variable wake_;
  std::optional<RelayPort> port_;
  std::thread thread_;
};

}  // namespace holdfast::agent_host
