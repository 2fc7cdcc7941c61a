// Runs CL.THROTTLE commands against leased pools, one for each key. A command for a new key waits
// here until its pool has been found or created, and then in the limiter for the first lease.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "agent/resp/throttle.h"
#include "agent/resp/throttle_pools.h"
#include "common/base/clock.h"
#include "service/front/resp/command_extension.h"
#include "service/limits/price.h"

namespace holdfast::agent {

// Administers leased pools at the service. All methods are thread-safe, and call `done` once within
// a bounded time, on any thread.
class PoolAdmin {
 public:
  template <typename T>
  using Callback = std::function<void(const Result<T>&)>;

  virtual ~PoolAdmin() = default;
  virtual void DescribePool(const std::string& pool, Callback<client::Pool> done) = 0;
  virtual void SetPool(const std::string& pool, const client::PoolSpec& spec,
                       Callback<client::SetPoolResult> done) = 0;
  // Tells the limiter that a pool exists, even if it was missing a moment ago.
  virtual void OnPoolFound(const std::string& pool) = 0;
};

// It is thread-safe, and must be owned by a shared_ptr.
class LeasedThrottler : public std::enable_shared_from_this<LeasedThrottler> {
 public:
  // The references must outlive this object.
  LeasedThrottler(limits::Limiter& limiter, std::unique_ptr<PoolAdmin> admin, Clock& clock,
                  ThrottlePools::Options options)
      : limiter_(limiter), admin_(std::move(admin)), clock_(clock), pools_(std::move(options)) {}

  // Commands for the same pool reach the limiter in the order of these calls.
  void Execute(Throttle throttle, resp::Responder responder);

 private:
  struct Command {
    Throttle throttle;
    resp::Responder responder;
  };

  // Decides a command in the limiter if its pool exists, and otherwise refuses it.
  void Finish(Command command, const Result<ThrottlePools::PoolState>& state);
  void Decide(Command command, MilliTokens cost, core::TakeAction action);
  void OnDecided(Command command, core::TakeAction action, limits::Decision decision);
  // Releases the lock, and sends the calls that `pools_` has asked for.
  void SendCalls(std::unique_lock<std::mutex> lock);
  void Send(const ThrottlePools::Call& call);
  // Applies a response to `pools_`, and finishes the commands that were waiting for it.
  void OnResponse(const std::string& pool, const std::function<void(BootTime)>& apply);

  limits::Limiter& limiter_;
  const std::unique_ptr<PoolAdmin> admin_;
  Clock& clock_;
  std::mutex mutex_;  // It is never held during a call of the limiter or of the admin.
  ThrottlePools pools_;
  // The commands that wait for each pool. An entry stays while its commands are being finished, so
  // that a later command cannot overtake them.
  std::map<std::string, std::vector<Command>, std::less<>> waiting_;
};

}  // namespace holdfast::agent
