// Implements the public Redlock class, which connects a RedlockFlow to the Redis masters and to the
// client's background thread.
#include "holdfast/redlock.h"

#include "client/library/hold_impl.h"
#include "client/library/redis_master.h"
#include "client/library/sharing.h"

namespace holdfast::client {

struct Redlock::Impl {
  Runner& runner;
  RedlockFlow::Options options;
  std::string namespace_name;
  std::shared_ptr<std::deque<RedisMaster>> masters = std::make_shared<std::deque<RedisMaster>>();
};

namespace {

// Passes the votes of one round to the background thread. Waking that thread costs more than
// handling a vote, so positive votes are held until they can form a majority. Votes that arrive
// after the decision are dropped.
class VoteCollector : public std::enable_shared_from_this<VoteCollector> {
 public:
  VoteCollector(Runner& runner, std::weak_ptr<RedlockFlow> flow, std::uint64_t round,
                std::size_t majority)
      : runner_(runner), flow_(std::move(flow)), round_(round), votes_needed_(majority) {}

  void AddVote(const Vote& vote) {
    std::unique_lock lock(mutex_);
    votes_.push_back(vote);
    if ((votes_.size() >= votes_needed_ || !vote.yes) && std::exchange(may_post_, false)) {
      lock.unlock();
      runner_.Post(std::bind_front(&VoteCollector::DeliverVotes, shared_from_this()));
    }
  }

 private:
  void DeliverVotes() {
    for (const auto flow = flow_.lock(); flow != nullptr && flow->IsOpen(round_);) {
      std::unique_lock lock(mutex_);
      const std::vector<Vote> votes = std::exchange(votes_, {});
      votes_needed_ = 1;
      may_post_ = votes.empty();
      if (may_post_) {
        return;
      }
      lock.unlock();
      for (const Vote& vote : votes) {
        flow->OnVote(round_, vote);
      }
      runner_.Touch(*flow);
    }
  }

  Runner& runner_;
  const std::weak_ptr<RedlockFlow> flow_;
  const std::uint64_t round_;
  std::mutex mutex_;
  std::size_t votes_needed_;
  std::vector<Vote> votes_;
  bool may_post_ = true;
};

// This runs on the background thread.
void StartRedlockFlow(Redlock::Impl redlock, const std::shared_ptr<Hold::Impl>& hold,
                      const LockGoal& goal) {
  if (const Status valid = RequireExclusive(goal.acquire, "a Redlock lock"); !valid.ok()) {
    return hold->Reject(valid.error());
  }
  Runner& runner = redlock.runner;
  const auto self = std::make_shared<std::weak_ptr<RedlockFlow>>();
  redlock.options.broadcast = [&runner, self,
                               masters = redlock.masters](const RedlockRequest& request) {
    const std::string command = EncodeRedisCommand(request);
    const auto collector =
        std::make_shared<VoteCollector>(runner, *self, request.round, masters->size() / 2 + 1);
    for (RedisMaster& master : *masters) {
      master.Send(command, std::bind_front(&VoteCollector::AddVote, collector));
    }
  };
  auto flow = std::make_shared<RedlockFlow>(
      runner.shared(), goal, std::move(redlock.options),
      [hold](const LockUpdate& update) { hold->Publish(update); }, runner.Now());
  *self = flow;
  hold->flow = flow;
  hold->published.Publish(flow->current());
  runner.Add(std::move(flow));
}

}  // namespace

Result<std::unique_ptr<Redlock>> StartRedlock(Runner& runner, const RedlockOptions& options,
                                              const FlowOptions& service,
                                              const std::string& namespace_name) {
  if (options.masters.empty() || options.masters.size() > 15) {
    return InvalidArgument(
        "masters", "1 to 15 URLs",
        "there are " + std::to_string(options.masters.size()) + " Redis masters");
  }
  if (options.longest_ttl < Millis(100) || options.longest_ttl > Seconds(86'400)) {
    return InvalidArgument("longest_ttl", "100ms to 24h", "the longest TTL is out of range");
  }
  if (options.master_timeout < Millis(1) || options.master_timeout > Seconds(60)) {
    return InvalidArgument("master_timeout", "1ms to 1m",
                           "the timeout for Redis masters is out of range");
  }
  auto impl = std::make_unique<Redlock::Impl>(
      Redlock::Impl{runner, {options, service, {}}, namespace_name});
  std::set<std::string> addresses;
  for (const std::string& text : options.masters) {
    const Result<RedisUrl> url = ParseRedisUrl(text);
    if (!url.ok()) {
      return url.error().WithContext("Redis master " + std::to_string(impl->masters->size() + 1));
    }
    if (const std::string address = url->host + ":" + url->port;
        !addresses.insert(address).second) {
      return InvalidArgument("masters", "independent masters",
                             address + " is the same Redis server as another master");
    }
    impl->masters->emplace_back(*url, options.master_timeout + Seconds(1));
  }
  return std::make_unique<Redlock>(std::move(impl));
}

Redlock::Redlock(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Redlock::~Redlock() {
  for (RedisMaster& master : *impl_->masters) {
    master.Stop();
  }
}

std::unique_ptr<Hold> Redlock::Lock(const LockGoal& goal, LockCallback on_update) {
  LockGoal named = goal;
  if (named.acquire.namespace_name.empty()) {
    named.acquire.namespace_name = impl_->namespace_name;
  }
  auto hold =
      std::make_shared<Hold::Impl>(impl_->runner, goal.acquire.resource, std::move(on_update));
  hold->resource_is_key = true;
  impl_->runner.Post([redlock = *impl_, hold, named] { StartRedlockFlow(redlock, hold, named); });
  return std::make_unique<Hold>(std::move(hold));
}

}  // namespace holdfast::client
