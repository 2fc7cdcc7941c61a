// The agent's RESP commands for quota: HOLDFAST.ALLOW and CL.THROTTLE. This class does no I/O.
//
// Decisions are made from memory. Only the first CL.THROTTLE commands for a new key wait, until the
// key's pool has been created and the agent has a lease on it.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "agent/quota/agent.h"
#include "agent/quota/throttle.h"
#include "agent/quota/throttle_pools.h"
#include "common/base/time.h"
#include "service/front/resp/command_extension.h"

namespace holdfast::agent {

class QuotaCommands final : public resp::CommandExtension {
 public:
  // Tries to take `cost` from the agent's local bucket of a pool.
  using TakeTokens = std::function<Result<TakeResult>(const std::string& pool, MilliTokens cost)>;

  // `pools` must outlive this object. Its owner sends its requests to the service.
  QuotaCommands(TakeTokens take, ThrottlePools& pools, std::function<BootTime()> now)
      : take_(std::move(take)), pools_(pools), now_(std::move(now)) {}

  const std::vector<resp::RespCommand>& commands() const override;
  Retry Execute(const std::vector<std::string_view>& arguments, resp::RespWriter& writer) override;

 private:
  using Arguments = std::vector<std::string_view>;
  struct ThrottleCommand {
    Throttle throttle;
    bool demand_reported = false;  // The agent has counted this command as demand for the pool.
  };

  void ExecuteAllow(const Arguments& arguments, resp::RespWriter& writer) const;
  Retry ExecuteThrottle(const Arguments& arguments, resp::RespWriter& writer);
  // Writes the reply and returns true, or returns false if the command has to wait.
  bool TryThrottle(ThrottleCommand& command, resp::RespWriter& writer);
  Result<TakeResult> TakeForThrottle(ThrottleCommand& command) const;

  const TakeTokens take_;
  ThrottlePools& pools_;
  const std::function<BootTime()> now_;
};

}  // namespace holdfast::agent
