// Carries the calls of ThrottlePools to the service and back, and passes commands to the limiter.
#include "agent/resp/leased_throttler.h"

#include <utility>

namespace holdfast::agent {
namespace {

// The limiter has shorter timeouts of its own.
constexpr Duration kThrottleDeadline = Seconds(30);

void ReplyToThrottle(const resp::Responder& responder, const Throttle& throttle,
                     const limits::Decision& decision) {
  responder.Reply([&](resp::RespWriter& writer) {
    WriteThrottleReply(LeasedThrottleReply(throttle, decision), writer);
  });
}

}  // namespace

void LeasedThrottler::Execute(Throttle throttle, resp::Responder responder) {
  std::unique_lock lock(mutex_);
  const auto state = pools_.EnsurePool(throttle.pool, throttle.limit, clock_.Now());
  const bool must_wait = waiting_.contains(throttle.pool) || (state.ok() && state->should_wait);
  Command command{std::move(throttle), std::move(responder)};
  if (must_wait) {
    std::vector<Command>& waiting = waiting_[command.throttle.pool];
    waiting.push_back(std::move(command));
    SendCalls(std::move(lock));
  } else {
    SendCalls(std::move(lock));
    Finish(std::move(command), state);
  }
}

void LeasedThrottler::Finish(Command command, const Result<ThrottlePools::PoolState>& state) {
  if (!state.ok()) {
    command.responder.ReplyWithError(state.error());
  } else if (!state->exists) {
    ReplyToThrottle(command.responder, command.throttle, {.reason = limits::Reason::kUnavailable});
  } else {
    // A cost above the burst can never be paid, so such a command only reads the bucket.
    const Throttle& throttle = command.throttle;
    const MilliTokens cost = throttle.cost <= throttle.limit.burst ? throttle.cost : 0;
    Decide(std::move(command), cost, core::TakeAction::kTake);
  }
}

void LeasedThrottler::Decide(Command command, MilliTokens cost, core::TakeAction action) {
  std::vector<limits::Price> prices;
  prices.push_back({.pool = command.throttle.pool, .cost = cost, .action = action});
  limiter_.Decide(std::move(prices), clock_.Now() + kThrottleDeadline,
                  [weak = weak_from_this(), command = std::move(command),
                   action](const Result<std::vector<limits::Decision>>& decisions) mutable {
                    if (!decisions.ok()) {
                      command.responder.ReplyWithError(decisions.error());
                    } else if (const auto self = weak.lock()) {
                      self->OnDecided(std::move(command), action, decisions->front());
                    }
                  });
}

void LeasedThrottler::OnDecided(Command command, core::TakeAction action,
                                limits::Decision decision) {
  const Throttle& throttle = command.throttle;
  const bool has_lease = decision.limit.Capacity() > 0;
  if (!has_lease) {
    std::unique_lock lock(mutex_);
    pools_.OnLeaseMissing(throttle.pool, clock_.Now());
    SendCalls(std::move(lock));
  }
  // A read does not make the agent lease the pool, but a check does.
  if (throttle.cost == 0 && !has_lease && action == core::TakeAction::kTake) {
    const MilliTokens price = throttle.price;
    return Decide(std::move(command), price, core::TakeAction::kCheck);
  }
  if (throttle.cost == 0 || throttle.cost > throttle.limit.burst) {
    decision.admitted = throttle.cost == 0 && (has_lease || decision.admitted);
  }
  ReplyToThrottle(command.responder, throttle, decision);
}

void LeasedThrottler::SendCalls(std::unique_lock<std::mutex> lock) {
  const std::vector<ThrottlePools::Call> calls = pools_.TakeCalls();
  lock.unlock();
  for (const ThrottlePools::Call& call : calls) {
    Send(call);
  }
}

void LeasedThrottler::Send(const ThrottlePools::Call& call) {
  // The response can arrive after this object is destroyed.
  const auto deliver_to = [&](auto method) {
    return [weak = weak_from_this(), pool = call.pool, method](const auto& response) {
      if (const auto self = weak.lock()) {
        self->OnResponse(pool, [&](BootTime now) { (self->pools_.*method)(pool, response, now); });
      }
    };
  };
  if (call.set.has_value()) {
    admin_->SetPool(call.pool, *call.set, deliver_to(&ThrottlePools::OnSet));
  } else {
    admin_->DescribePool(call.pool, deliver_to(&ThrottlePools::OnDescribed));
  }
}

void LeasedThrottler::OnResponse(const std::string& pool,
                                 const std::function<void(BootTime)>& apply) {
  std::unique_lock lock(mutex_);
  apply(clock_.Now());
  if (pools_.HasPendingCall(pool)) {
    return SendCalls(std::move(lock));
  }
  const auto state = pools_.StateOf(pool);
  if (state.ok() && state->exists) {
    lock.unlock();
    admin_->OnPoolFound(pool);
    lock.lock();
  }
  for (auto found = waiting_.find(pool); found != waiting_.end(); found = waiting_.find(pool)) {
    std::vector<Command> commands = std::exchange(found->second, {});
    if (commands.empty()) {
      waiting_.erase(found);
      return;
    }
    lock.unlock();
    for (Command& command : commands) {
      Finish(std::move(command), state);
    }
    lock.lock();
  }
}

}  // namespace holdfast::agent
