#include "orders/server/holdfast_peers.h"

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <thread>

#include "common/base/endpoints.h"
#include "common/base/log.h"
#include "holdfast/client.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

constexpr int kHoldfastPort = 7420;
constexpr Duration kLeaseLife = Seconds(5);
constexpr Duration kLockWait = Seconds(2);
constexpr int kMissesBorne = 2;  // looks for the leader, a second apart

// False: it is to stop.
bool Rest(const std::stop_token& stop, Duration time) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
  return !stop.stop_requested();
}

class HoldfastPeers final : public Peers {
 public:
  HoldfastPeers(Loop& loop, const Config& config, std::unique_ptr<client::Client> client)
      : loop_(loop),
        prefix_("orders/" + config.shop.region + '/' + config.tables + '/'),
        owner_(config.shop.name),
        client_(std::move(client)) {
    client::ElectionGoal goal;
    goal.campaign = {AcquireOf("reconciler", Seconds(10)), owner_};
    candidate_ = client_->Lead(goal, [](client::Leadership& term) {
      log::Info("this service is the reconciler now");
      while (Rest(term.stop_token(), Seconds(60))) {
      }
    });
    lookout_ = std::jthread([this](const std::stop_token& stop) { LookOut(stop); });
  }

  bool Leads() override { return alone_ || candidate_->IsLeader(); }

  Task<std::shared_ptr<void>> Lock(const std::string& item) override {
    if (alone_) {
      co_return nullptr;
    }
    const Promise<bool> decided;
    std::shared_ptr<void> hold = Ask(item, decided);
    const bool held = co_await decided.Wait();
    co_return held ? hold : nullptr;
  }

 private:
  client::AcquireRequest AcquireOf(const std::string& name, Duration wait) const {
    client::AcquireRequest acquire;
    acquire.resource = prefix_ + name;
    acquire.owner = owner_;
    acquire.ttl = kLeaseLife;
    acquire.wait = wait;
    return acquire;
  }

  std::unique_ptr<client::Hold> Ask(const std::string& item, const Promise<bool>& decided) {
    client::LockGoal goal;
    goal.acquire = AcquireOf("items/" + fetch::PercentEncode(item), kLockWait);
    loop_.After(kLockWait, [decided] { decided.Keep(false); });
    return client_->Lock(goal, [this, decided](const client::LockUpdate& update) {
      if (update.state == client::LockState::kNotAcquired && update.error.has_value() &&
          !complained_.exchange(true)) {
        log::Warning("a queue goes on without its lock resource={} why={}", update.resource,
                     Quoted(update.error->message));
      }
      if (update.state >= client::LockState::kHeld) {
        loop_.Bring(decided, update.state == client::LockState::kHeld);
      }
    });
  }

  void LookOut(const std::stop_token& stop) {
    for (int misses = 0; Rest(stop, Seconds(1));) {
      const Result<client::LeaderInfo> leader = client_->Leader(prefix_ + "reconciler");
      misses = leader.ok() && !leader->vacant ? 0 : misses + 1;
      const bool alone = misses >= kMissesBorne;
      if (alone_.exchange(alone) == alone) {
        continue;
      }
      if (alone) {
        const std::optional<Error> error =
            leader.ok() ? candidate_->Current().error : leader.error();
        log::Warning(
            "Holdfast shows no reconciler, so this service works as if it were alone why={}",
            Quoted(error.has_value() ? error->message : "nobody is elected"));
      } else {
        log::Info("Holdfast shows a reconciler again");
      }
    }
  }

  Loop& loop_;
  const std::string prefix_;
  const std::string owner_;
  std::atomic<bool> alone_ = false;
  std::atomic<bool> complained_ = false;
  const std::unique_ptr<client::Client> client_;
  std::unique_ptr<client::Candidate> candidate_;
  std::jthread lookout_;
};

}  // namespace

Result<std::unique_ptr<Peers>> JoinPeers(Loop& loop, const Config& config) {
  const Remote& where = config.holdfast;
  const Result<Endpoints> endpoints = ParseEndpoints(where.address, kHoldfastPort, "holdfast");
  const Result<std::string> token = endpoints.ok() ? where.Token() : endpoints.error();
  if (!token.ok()) {
    return token.error();
  }
  auto client = client::Client::Create(
      {.endpoints = endpoints->addresses,
       .namespace_name = config.holdfast_namespace,
       .token = *token,
       .tls = endpoints->https || !where.trust.ca.empty() || !where.trust.certificate.empty(),
       .tls_ca_file = where.trust.ca,
       .tls_cert_file = where.trust.certificate,
       .tls_key_file = where.trust.key,
       .timeout = Seconds(2),
       .attempt_timeout = Seconds(1),
       .metrics = nullptr});
  if (!client.ok()) {
    return client.error();
  }
  (*client)->SetTokenSource([where] {
    const Result<std::string> newer = where.Token();
    return newer.ok() ? *newer : "";
  });
  return std::unique_ptr<Peers>(std::make_unique<HoldfastPeers>(loop, config, std::move(*client)));
}

}  // namespace holdfast::orders
