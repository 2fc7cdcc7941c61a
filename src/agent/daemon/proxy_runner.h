// Runs the session proxy (agent/sessions) with real time, files and sockets. To the fronts it looks
// like the engine of a server.
//
// As with that engine, the thread that brings an input also runs the proxy and carries out its
// output, under one mutex. A separate thread runs it when a timer is due.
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

namespace holdfast::agent_daemon {

// This class is thread-safe.
class ProxyRunner final : public engine::Runner {
 public:
  // The hooks run under the runner's mutex, so they must not call the runner.
  struct Hooks {
    // Runs when a link has failed. It may be null.
    std::function<void()> refresh_routes;
    // Runs at most once, if the sessions file is left outdated. The runner then answers nothing.
    std::function<void(const Error&)> on_fatal;
  };

  // The sessions file, and the state that was decoded from it.
  struct Storage {
    SessionsFile file;
    sessions::SavedState restored;
  };

  // `clock` and `queue` must outlive the runner.
  ProxyRunner(sessions::Options options, Credential credential, Storage storage, Clock& clock,
              rpc::Queue& queue, Hooks hooks);
  ~ProxyRunner() override;
  ProxyRunner(const ProxyRunner&) = delete;
  ProxyRunner& operator=(const ProxyRunner&) = delete;

  engine::FrontId Attach(engine::Front& front) override;
  void Detach(engine::FrontId front) override;
  void Submit(engine::FrontId front, std::vector<engine::Proposal>&& proposals) override;
  void Abandon(engine::FrontId front, std::vector<std::uint64_t>&& tags) override;
  // An agent applies no batches, so there is nothing to observe.
  void AddObserver(engine::Observer& /*observer*/) override {}
  // Other clients write to the same log, as they do in a cluster.
  bool Replicated() const override { return true; }
  // This hub stays empty. At an agent the fronts subscribe through WatchesOf.
  engine::WatchHub& watches() override { return no_watches_; }
  engine::RunnerStats Stats() const override;
  // Leaves sessions and locks as they are, for the next start.
  void Stop() override;

  // A connection must be reported before its first request. Its close releases the locks it owns.
  void OnConnectionOpened(engine::ConnectionId connection, std::optional<core::Process> process);
  void OnConnectionClosed(engine::ConnectionId connection);
  // Call this when the agent shuts down. Connections that close afterwards release nothing.
  void IgnoreCloses();
  // Subscribes to a namespace at the service, and returns the hub that publishes its events.
  engine::WatchHub& WatchesOf(const engine::Sender& sender, const std::string& name_space);
  // Passes on what gossip knows about the nodes.
  void SetRoutes(sessions::Routes routes);

  // Returns the id of the cluster, or an empty string if no node has been reached yet.
  std::string cluster() const;
  // Returns the metrics in the text format of Prometheus.
  std::string Metrics() const;

 private:
  struct Hub {
    engine::WatchHub watches;
    BootTime used_at{};
  };

  template <typename Input>
  void Drive(const Input& input);
  void CarryOut(sessions::Output& output);
  void Publish(const std::string& authorization, relay::EventBatch& batch);
  void RunTimers();
  void RefreshHubs();

  Clock& clock_;
  const Hooks hooks_;
  const BootTime started_at_;
  engine::WatchHub no_watches_;

  // Replies are delivered under this mutex only, because a front may call Stats or WatchesOf while
  // it handles one.
  std::mutex fronts_mutex_;
  engine::FrontTable fronts_;

  mutable std::mutex mutex_;  // It guards all members below.
  sessions::SessionProxy proxy_;
  SessionsFile file_;
  // The key is the authorization and the namespace.
  std::map<std::pair<std::string, std::string>, Hub> hubs_;
  bool ignores_closes_ = false;
  bool stopped_ = false;
  BootTime wakes_at_{};
  std::condition_variable wake_;
  std::optional<RelayClient> client_;
  std::thread thread_;
};

}  // namespace holdfast::agent_daemon
