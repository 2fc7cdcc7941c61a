#include "tools/demo/console/demo_clients.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <numbers>
#include <random>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "tools/demo/demo_runner.h"

namespace holdfast::demo {
namespace {

constexpr const char* kShop = "shop";
constexpr const char* kBilling = "billing";
constexpr const char* kLeasedPool = "payment-api";
constexpr const char* kCentralPool = "logins";
constexpr std::array kRegions{"frankfurt", "virginia", "tokyo"};
constexpr std::uint64_t kOneRequest = 1000;  // Amounts are thousandths of a token.
constexpr std::uint64_t kPaymentsPerSecond = 600;

// Returns false if the pause was cut short.
bool Pause(Duration time, const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
  return !stop.stop_requested();
}

int RandomBetween(int low, int high) {
  thread_local std::mt19937 random(std::random_device{}());
  return std::uniform_int_distribution(low, high)(random);
}

client::LockGoal GoalFor(const char* name_space, std::string resource, std::string owner) {
  client::LockGoal goal;
  goal.acquire.namespace_name = name_space;
  goal.acquire.resource = std::move(resource);
  goal.acquire.owner = std::move(owner);
  goal.acquire.wait = Seconds(60);
  return goal;
}

// Waits for the lock, and then for about `time` unless it is lost earlier. The caller releases it
// by destroying the hold.
void UseLock(const client::Hold& hold, Duration time, const std::stop_token& stop) {
  // These are polled, because Ctrl-C also stops the server, and a hold would then wait for it.
  const auto wait_until = [&](const std::function<bool()>& condition, Duration timeout) {
    return PollUntil(condition, timeout, Millis(20), stop);
  };
  wait_until([&] { return hold.EnsureHeld() || IsFinal(hold.Current().state); }, Seconds(120));
  wait_until([&] { return !hold.EnsureHeld(); }, time * RandomBetween(60, 140) / 100);
}

// Competes for one lock again and again. With a value in the goal, this is an election.
void RepeatJob(const std::stop_token& stop, client::Client& client, client::LockGoal goal,
               Duration time) {
  goal.acquire.ttl = Seconds(15);
  do {
    UseLock(*client.Lock(goal), time, stop);
  } while (Pause(Millis(RandomBetween(200, 1500)), stop));
}

// Never renews or releases its lease, like a job that crashes, so the history shows an expiry.
void RepeatCrashingJob(const std::stop_token& stop, client::Client& client) {
  client::AcquireRequest request = GoalFor(kShop, "reports/nightly", "reports@batch-2").acquire;
  request.ttl = Seconds(8);
  request.wait = {};
  do {
    static_cast<void>(client.Acquire(request));
  } while (Pause(Seconds(1), stop));
}

// Takes many short locks, of which a few are much busier than the others.
void RepeatCheckouts(const std::stop_token& stop, client::Client& client,
                     const std::string& owner) {
  do {
    const int sku = std::min({RandomBetween(1, 30), RandomBetween(1, 30), RandomBetween(1, 30)});
    UseLock(*client.Lock(GoalFor(kShop, fmt::format("stock/sku-{:04}", 4100 + sku), owner)),
            Millis(150), stop);
  } while (Pause(Millis(RandomBetween(5, 120)), stop));
}

// Holds several locks on one session, and replaces one of them now and then.
void RunImporter(const std::stop_token& stop, client::Client& client, int number) {
  const std::string owner = fmt::format("importer@batch-{}", number);
  client::SessionGoal goal;
  goal.open.namespace_name = kShop;
  goal.open.owner = owner;
  const std::unique_ptr<client::Session> session = client.KeepSession(goal);
  if (session->WaitUntilOpen().state != client::SessionState::kSafe) {
    return;
  }
  std::array<std::unique_ptr<client::Hold>, 4> holds;
  std::size_t file = 0;
  do {
    const std::string name = fmt::format("imports/supplier-{}/file-{}", number, file % 100);
    holds[file++ % holds.size()] = session->Lock(GoalFor(kShop, name, owner));
  } while (Pause(file < holds.size() ? Millis(10) : Seconds(6), stop));
}

// The busy hour travels from region to region, and the total is sometimes above the limit.
void SendPayments(const std::stop_token& stop, client::Client& client, std::size_t region) {
  constexpr Duration kStep = Millis(50);
  const std::unique_ptr<client::Quota> quota = client.KeepQuota({kRegions[region], kShop});
  const Result<bucket::Share> share = quota->Add(kLeasedPool);
  const auto started = std::chrono::steady_clock::now();
  while (share.ok() && Pause(kStep, stop)) {
    const double minutes = ToSeconds(std::chrono::steady_clock::now() - started) / 60;
    const double wave =
        std::sin(2 * std::numbers::pi * (minutes + static_cast<double>(region) / kRegions.size()));
    const double per_second = (1.1 + wave) * (260 - 85 * static_cast<double>(region));
    for (auto left = std::lround(per_second * ToSeconds(kStep)); left > 0; --left) {
      share->TryTake(kOneRequest);
    }
  }
}

// One address tries to log in far more often than its limit allows.
void SendLogins(const std::stop_token& stop, client::Client& client) {
  do {
    const int host = RandomBetween(0, 2) == 0 ? 66 : RandomBetween(1, 25);
    static_cast<void>(client.Take({{kCentralPool, fmt::format("203.0.113.{}", host)}}, kShop));
  } while (Pause(Millis(RandomBetween(20, 120)), stop));
}

// Six jobs compete for four GPUs, and a migration now and then waits for the readers of a catalog.
void StartSharedJobs(client::Client& client, std::vector<std::jthread>& threads) {
  for (int i = 1; i <= 6; ++i) {
    client::LockGoal job = GoalFor(kShop, "gpus", fmt::format("training@ml-{}", i));
    job.acquire.limit = 4;
    threads.emplace_back(RepeatJob, std::ref(client), std::move(job), Seconds(12));
  }
  for (int i = 1; i <= 3; ++i) {
    client::LockGoal reader = GoalFor(kShop, "catalog/schema", fmt::format("export@batch-{}", i));
    reader.acquire.shared = true;
    threads.emplace_back(RepeatJob, std::ref(client), std::move(reader), Seconds(10));
  }
  threads.emplace_back(RepeatJob, std::ref(client),
                       GoalFor(kShop, "catalog/schema", "migrate@db-1"), Seconds(2));
}

template <typename T>
Status StatusOf(const Result<T>& result) {
  return result.ok() ? Status() : Status(result.error());
}

}  // namespace

Status SetUpService(client::Client& admin) {
  client::Policy fenced;
  fenced.protection = client::Guarantee::kFenced;
  fenced.lock_delay = Duration{};
  client::PoolSpec payments;
  payments.limit = {kPaymentsPerSecond * kOneRequest, kPaymentsPerSecond * kOneRequest};
  for (const char* region : kRegions) {
    payments.regions.push_back({region, 1, {}});
  }
  const client::LimitSpec logins{
      .tokens = kOneRequest, .period_seconds = 1, .burst = 5 * kOneRequest, .per_key = true};
  // An office has many users behind one address, and another address is blocked.
  const std::vector<client::KeyPlanChange> plans{
      {"203.0.113.7", client::KeyPlan{20 * kOneRequest, 1, 100 * kOneRequest}},
      {"203.0.113.13", client::KeyPlan{.tokens = 0, .period_seconds = 1}}};
  for (const Status& status : {StatusOf(admin.CreateNamespace(kShop, fenced)),
                               StatusOf(admin.CreateNamespace(kBilling, {})),
                               StatusOf(admin.SetPool(kLeasedPool, payments, kShop)),
                               StatusOf(admin.SetCentralPool(kCentralPool, logins, kShop)),
                               StatusOf(admin.SetKeyPlans(kCentralPool, plans, kShop))}) {
    if (!status.ok()) {
      return status;
    }
  }
  return {};
}

std::vector<std::jthread> StartClients(client::Client& server, client::Client& agent) {
  std::vector<std::jthread> threads;
  for (int i = 1; i <= 5; ++i) {
    threads.emplace_back(RepeatJob, std::ref(i % 2 == 0 ? agent : server),
                         GoalFor(kBilling, "invoices/run", fmt::format("billing@app-{}", i)),
                         Seconds(4));
  }
  for (int i = 1; i <= 3; ++i) {
    client::LockGoal campaign = GoalFor(kShop, "scheduler", fmt::format("scheduler@app-{}", i));
    campaign.value = fmt::format("app-{}.shop.example:8080", i);
    threads.emplace_back(RepeatJob, std::ref(server), std::move(campaign), Seconds(20));
    threads.emplace_back(RepeatCheckouts, std::ref(server), fmt::format("checkout@web-{}", i));
  }
  threads.emplace_back(RepeatJob, std::ref(agent), GoalFor(kShop, "db/backup", "backup@db-1"),
                       Seconds(600));
  threads.emplace_back(RepeatJob, std::ref(server),
                       GoalFor(kShop, "reports/nightly", "reports@batch-1"), Seconds(5));
  StartSharedJobs(server, threads);
  threads.emplace_back(RepeatCrashingJob, std::ref(server));
  threads.emplace_back(RunImporter, std::ref(server), 1);
  threads.emplace_back(RunImporter, std::ref(server), 2);
  for (std::size_t region = 0; region < kRegions.size(); ++region) {
    threads.emplace_back(SendPayments, std::ref(server), region);
  }
  threads.emplace_back(SendLogins, std::ref(server));
  return threads;
}

}  // namespace holdfast::demo
