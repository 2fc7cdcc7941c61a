// What fronts see of whatever drives the state: an EmbeddedRunner over a file journal, or a
// ReplicatedRunner over etcd.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/base/histogram.h"
#include "common/base/time.h"
#include "service/engine/engine.h"
#include "service/engine/front.h"
#include "service/engine/observer.h"
#include "service/engine/shadow.h"
#include "service/engine/status.h"
#include "service/engine/watch_hub.h"
#include "service/journal/file_journal.h"

namespace holdfast::engine {

struct RunnerStats {
  EngineStats engine;
  journal::JournalStats journal;
  ShadowStats shadow;
  std::uint64_t journal_first_index = 0;
  Id128 log_id{};                // the same on all nodes of one cluster; zero: not known yet
  bool accepting_writes = true;  // false while the log cannot be written
  BootTime started_at{};
  std::uint64_t inbox = 0;  // handed over by fronts, and not taken by the engine yet
  // By how much state time has advanced less than this process' clock since it began to serve.
  Duration state_time_lag{};
  // Batches with commands only.
  HistogramData commit_seconds;  // from the seal until the batch was durable and applied
  HistogramData batch_commands;
  HistogramData batch_bytes;
  std::optional<MemberStatus> member;  // of a replicated node
  std::optional<RegionStats> region;   // of one in a region
};

// What tells the nodes of one cluster from those of another; empty: not known yet.
inline std::string ClusterOf(const RunnerStats& stats) {
  return IsZero(stats.log_id) ? std::string() : Fingerprint(stats.log_id);
}

// The driver calls this after the state may have changed, and before it sends the responses.
// `follows` is false while the node is starting, or receives no updates of the log.
using StateListener = std::function<void(const core::Machine& machine, bool follows)>;

class Runner {
 public:
  virtual ~Runner() = default;

  // `front` must outlive its Detach. Thread-safe.
  virtual FrontId Attach(Front& front) = 0;
  // After it returns no reply reaches the front any more; its waiters are detached.
  virtual void Detach(FrontId front) = 0;

  // Hands over a whole turn. Replies, also of others, may be delivered inside. Over the limit of
  // the queue the surplus is answered with kOverloaded. Thread-safe.
  virtual void Submit(FrontId front, std::vector<Proposal>&& proposals) = 0;
  // The clients behind these requests are gone: no reply, and waiters are detached. Thread-safe.
  virtual void Abandon(FrontId front, std::vector<std::uint64_t>&& tags) = 0;

  // Before the first Attach only. `observer` must outlive the runner.
  virtual void AddObserver(Observer& observer) = 0;

  virtual bool Replicated() const { return false; }
  // Forgets a node of the cluster that is gone for good. Says why not; empty: it will be done.
  virtual std::string RemoveNode(const std::string& /*name*/) {
    return "this server is not part of a cluster";
  }

  // Where clients reach the node that leads; empty if this one does, or nobody is known to.
  // Thread-safe and cheap.
  virtual std::string LeaderForClients() const { return {}; }

  virtual WatchHub& watches() = 0;
  virtual RunnerStats Stats() const = 0;
  // Refuses new proposals (kUnavailable), commits what is queued and ends the threads. Requests
  // that wait for a lock get no reply any more; they are detached by the next start. Idempotent.
  virtual void Stop() = 0;
};

}  // namespace holdfast::engine
