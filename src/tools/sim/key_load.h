// The simulator's workload for Redis locks. Clients acquire, read, extend and release a few keys at
// random nodes, through the same JobExecutor that the RESP front uses. They also publish their
// releases, draw tokens with INCR, and sometimes flush the database. Their replies are checked
// against the log.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "service/redis_locks/job_executor.h"
#include "tools/sim/load.h"

namespace holdfast::sim {

class KeyLoad final : public Load {
 public:
  KeyLoad(Site& site, const Dice& dice) : site_(site), dice_(dice) {}

  // The clients run inside the nodes' fronts, so the simulated network has none.
  std::vector<Client*> clients() override { return {}; }
  void Prepare() override;
  void OnApplied(const core::Batch& batch, const core::Applied& applied) override;
  void OnStateLost() override;
  void CheckAtEnd() override;

 private:
  enum class Operation { kAcquire, kRead, kExtend, kRelease, kIncrement };
  struct RedisClient {
    RedisClient(const std::string& name, bool standalone) : shared(name, standalone) {}
    redis_locks::SharedState shared;
    std::optional<redis_locks::JobExecutor> executor;
    std::uint64_t generation = 0;
    int node = 0;
    Operation operation = Operation::kAcquire;
    std::string key, value;
    BootTime sent{};
    BootTime holds_until{};
    core::Token newest_when_sent = 0;
    core::Token highest_when_sent = 0;
  };

  void StartOperation(RedisClient& redis);
  void Continue(RedisClient& redis, redis_locks::JobExecutor::Next next);
  void CheckReply(RedisClient& redis, const redis_locks::Value& reply);
  // Runs `action` after `time`, unless the client has started another operation by then.
  void Schedule(RedisClient& redis, Duration time, const std::function<void()>& action);
  bool IsRunning(int node) const { return site_.IsUp(node) && !site_.IsPaused(node); }

  Site& site_;
  Dice dice_;
  // This is the highest token that a key or an INCR has got.
  core::Token highest_ = 0;
  // A client cannot rely on a lock that it has asked for before this time.
  BootTime flushed_at_ = BootTime::min();
  std::deque<RedisClient> redis_clients_;
  // This maps each key to its latest token.
  std::map<std::string, core::Token> newest_;
  // These hold the values that were granted and refused.
  std::set<std::string> granted_, denied_;
  bool ending_ = false;
};

}  // namespace holdfast::sim
