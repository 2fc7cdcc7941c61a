// Leader election and item locks through the Holdfast client library.
#include "orders/server/holdfast_peers.h"

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <thread>

#include "common/base/endpoints.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "holdfast/client.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

constexpr int kHoldfastPort = 7420;
constexpr Duration kLeaseTtl = Seconds(5);
constexpr Duration kLockWait = Seconds(2);
// After this many checks without a leader, one second apart, the service works alone.
constexpr int kMissesMax = 2;

// Waits for `time`. Returns false if a stop was requested.
bool WaitUnlessStopped(const std::stop_token& stop, Duration time) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
  return !stop.stop_requested();
}

class HoldfastPeers final : public Peers {
 public:
  HoldfastPeers(EventLoop& loop, const Config& config, std::unique_ptr<client::Client> client)
      : loop_(loop),
        prefix_("orders/" + config.service.region + '/' + config.tables + '/'),
        owner_(config.service.name),
        client_(std::move(client)) {
    client::ElectionGoal goal;
    goal.campaign = {MakeAcquireRequest("reconciler", Seconds(10)), owner_};
    candidate_ = client_->Lead(goal, [](client::Leadership& term) {
      log::Info("this service is now the reconciler");
      while (WaitUnlessStopped(term.stop_token(), Seconds(60))) {
      }
    });
    monitor_ = std::jthread([this](const std::stop_token& stop) { MonitorLeader(stop); });
  }

  bool IsLeader() override { return alone_ || candidate_->IsLeader(); }

  Task<std::shared_ptr<void>> Lock(const std::string& item) override {
    if (alone_) {
      co_return nullptr;
    }
    const Promise<bool> decided;
    std::shared_ptr<void> hold = RequestLock(item, decided);
    const bool held = co_await decided.Wait();
    co_return held ? hold : nullptr;
  }

 private:
  client::AcquireRequest MakeAcquireRequest(const std::string& name, Duration wait) const {
    client::AcquireRequest acquire;
    acquire.resource = prefix_ + name;
    acquire.owner = owner_;
    acquire.ttl = kLeaseTtl;
    acquire.wait = wait;
    return acquire;
  }

  std::unique_ptr<client::Hold> RequestLock(const std::string& item, const Promise<bool>& decided) {
    client::LockGoal goal;
    goal.acquire = MakeAcquireRequest("items/" + fetch::PercentEncode(item), kLockWait);
    loop_.After(kLockWait, [decided] { decided.Keep(false); });
    return client_->Lock(goal, [this, decided](const client::LockUpdate& update) {
      if (update.state == client::LockState::kNotAcquired && update.error.has_value() &&
          !warned_.exchange(true)) {
        log::Warning(
            "cannot acquire the lock of an item queue, continuing without it resource={} why={}",
            update.resource, Quoted(update.error->message));
      }
      if (update.state >= client::LockState::kHeld) {
        loop_.PostResult(decided, update.state == client::LockState::kHeld);
      }
    });
  }

  void MonitorLeader(const std::stop_token& stop) {
    for (int misses = 0; WaitUnlessStopped(stop, Seconds(1));) {
      const Result<client::LeaderInfo> leader = client_->Leader(prefix_ + "reconciler");
      misses = leader.ok() && !leader->vacant ? 0 : misses + 1;
      const bool alone = misses >= kMissesMax;
      if (alone_.exchange(alone) == alone) {
        continue;
      }
      if (alone) {
        const std::optional<Error> error =
            leader.ok() ? candidate_->Current().error : leader.error();
        log::Warning(
            "Holdfast reports no elected reconciler, so this service reconciles on its own why={}",
            Quoted(error.has_value() ? error->message : "no leader is elected"));
      } else {
        log::Info("Holdfast reports an elected reconciler again");
      }
    }
  }

  EventLoop& loop_;
  const std::string prefix_;
  const std::string owner_;
  std::atomic<bool> alone_ = false;
  std::atomic<bool> warned_ = false;
  const std::unique_ptr<client::Client> client_;
  std::unique_ptr<client::Candidate> candidate_;
  std::jthread monitor_;
};

}  // namespace

Result<std::unique_ptr<Peers>> JoinPeers(EventLoop& loop, const Config& config) {
  const Remote& remote = config.holdfast;
  HF_ASSIGN_OR_RETURN(const Endpoints endpoints,
                      ParseEndpoints(remote.address, kHoldfastPort, "holdfast"));
  HF_ASSIGN_OR_RETURN(const std::string token, remote.Token());
  HF_ASSIGN_OR_RETURN(auto client,
                      client::Client::Create({.endpoints = endpoints.addresses,
                                              .namespace_name = config.holdfast_namespace,
                                              .token = token,
                                              .tls = endpoints.https || !remote.trust.ca.empty() ||
                                                     !remote.trust.certificate.empty(),
                                              .tls_ca_file = remote.trust.ca,
                                              .tls_cert_file = remote.trust.certificate,
                                              .tls_key_file = remote.trust.key,
                                              .timeout = Seconds(2),
                                              .attempt_timeout = Seconds(1),
                                              .metrics = nullptr,
                                              .allow_cleartext_token = endpoints.http}));
  client->SetTokenSource([remote] {
    const Result<std::string> newer = remote.Token();
    return newer.ok() ? *newer : "";
  });
  return std::unique_ptr<Peers>(std::make_unique<HoldfastPeers>(loop, config, std::move(client)));
}

}  // namespace holdfast::orders
