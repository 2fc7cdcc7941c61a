// The load of Redis locks: clients take, read, extend and release a few keys at any node, through
// the exchanges of the RESP front. What they are told is held against the log.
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

  std::vector<Client*> clients() override { return {}; }  // they live in the nodes' fronts
  void Prepare() override;
  void OnApplied(const core::Batch& batch, const core::Applied& applied) override;
  void OnStateLost() override;
  void CheckAtEnd() override;

 private:
  enum class Does { kTake, kLook, kExtend, kRelease };
  struct Locker {
    Locker(const std::string& name, bool alone) : desk(name, alone) {}
    redis_locks::Desk desk;
    std::optional<redis_locks::Exchange> exchange;
    std::uint64_t turn = 0;
    int node = 0;
    Does does = Does::kTake;
    std::string key, value;
    BootTime sent{};
    BootTime believes_until{};
    core::Token newest_when_sent = 0;
  };

  void Begin(Locker& locker);
  void Proceed(Locker& locker, redis_locks::Exchange::Next next);
  void Judge(Locker& locker, const redis_locks::Value& answer);
  // Unless the locker has begun something else by then.
  void Later(Locker& locker, Duration time, const std::function<void()>& act);
  bool Runs(int node) const { return site_.IsUp(node) && !site_.IsPaused(node); }

  Site& site_;
  Dice dice_;
  std::deque<Locker> lockers_;
  std::map<std::string, core::Token> newest_;  // by key
  std::set<std::string> granted_, denied_;     // values
  bool prepared_ = false;
  bool ending_ = false;
};

}  // namespace holdfast::sim
