#include "tools/demo/quota/quota_demo.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "common/cmdline/quota_text.h"
#include "common/process/free_port.h"
#include "common/process/local_server.h"
#include "common/process/program_path.h"
#include "tools/demo/locks/demo.h"
#include "tools/demo/lossy_proxy.h"
#include "tools/demo/quota/quota_assertions.h"
#include "tools/demo/quota/quota_load.h"

namespace holdfast::cli {
namespace {

constexpr const char* kPool = "api";
constexpr Duration kLease = Seconds(5);
constexpr QuotaSize kPoolSize{.rate = 2000 * kOneToken, .burst = 1000 * kOneToken};
constexpr QuotaSize kSmallerLimit{.rate = 1000 * kOneToken, .burst = 500 * kOneToken};
constexpr std::size_t kCutOff = 2;  // the region that is

constexpr Duration kStepTimeout = Seconds(20);
constexpr Duration kWatched = Seconds(2);
constexpr Duration kServerAway = Millis(1500);
constexpr std::chrono::milliseconds kLookEach{50};

using Rates = std::vector<MilliTokens>;

Rates PerSecond(const std::vector<MilliTokens>& tokens) {
  Rates rates;
  for (const MilliTokens one : tokens) {
    rates.push_back(one * kOneToken);
  }
  return rates;
}

double InSeconds(Duration time) {
  return std::chrono::duration<double>(time).count();
}

class QuotaDemo {
 public:
  QuotaDemo(DemoServer& server, DemoReport& report, QuotaRecord& record,
            const std::stop_token& stop)
      : server_(server), report_(report), record_(record), stop_(stop) {}

  Status Run();

 private:
  Status StartAgents();
  Status StartAgent(const std::string& region, const std::string& service, int port);
  // Runs `holdfast quota ...` as people type it, and shows that.
  Status Quota(const std::string& words);

  // Each returns false if it was stopped.
  bool ShareTheLimit();
  bool FollowTheDemand();
  bool CutARegionOff();
  bool KillTheServer();
  Status LowerTheLimit();

  Duration Now() const { return std::chrono::steady_clock::now() - report_.begin(); }
  void Happens(const std::string& actor, const std::string& text, const std::string& mark);
  void Ask(const Rates& rates, const std::string& mark);
  void Assert(const char* actor, const Claim& claim, const std::string& more = {});
  // Waits until the regions have these leases, and asserts that.
  void AssertLeases(const Rates& rates, Duration since);
  // Watches for a while, and asserts that and the bound.
  void AssertLimitIsSpent(const QuotaSize& limit);
  // Collects what agents answer, until the condition holds or the time is over.
  bool WaitUntil(Duration limit, const std::function<bool()>& condition);
  void Watch(Duration time) {
    WaitUntil(time, [] { return false; });
  }

  DemoServer& server_;
  DemoReport& report_;
  QuotaRecord& record_;
  const std::stop_token stop_;
  std::unique_ptr<LossyProxy> link_;  // between the server and the region that is cut off
  std::list<bench::LocalServer> agents_;
  std::unique_ptr<QuotaLoad> load_;
};

void QuotaDemo::Happens(const std::string& actor, const std::string& text,
                        const std::string& mark) {
  report_.Note(actor, text);
  record_.Mark(Now(), mark);
}

void QuotaDemo::Ask(const Rates& rates, const std::string& mark) {
  std::string text;
  for (std::size_t i = 0; i < rates.size(); ++i) {
    text += fmt::format("{}{} {}", i == 0 ? "" : ", ", record_.regions()[i], ShowRate(rates[i]));
  }
  Happens("clients", "ask for " + text, mark);
  load_->Ask(rates);
}

void QuotaDemo::Assert(const char* actor, const Claim& claim, const std::string& more) {
  if (!stop_.stop_requested()) {
    report_.Check(claim.holds, actor, claim.text + more);
  }
}

void QuotaDemo::AssertLeases(const Rates& rates, Duration since) {
  WaitUntil(kStepTimeout, [&] { return WhenLeased(record_, rates, since).has_value(); });
  Assert("agents", LeasesFollow(record_, rates, since));
}

void QuotaDemo::AssertLimitIsSpent(const QuotaSize& limit) {
  Watch(kWatched);
  const auto spent = [&] { return SpendTheLimit(record_, limit.rate, Now() - kWatched, Now()); };
  WaitUntil(kStepTimeout, [&] { return spent().holds; });
  Assert("agents", spent());
  Assert("bound", KeepTheBound(record_));
}

bool QuotaDemo::WaitUntil(Duration limit, const std::function<bool()>& condition) {
  const Duration end = Now() + limit;
  for (;;) {
    record_.Add(load_->Take());
    const bool holds = condition();
    if (holds || stop_.stop_requested() || Now() >= end) {
      return holds;
    }
    std::this_thread::sleep_for(kLookEach);
  }
}

Status QuotaDemo::StartAgent(const std::string& region, const std::string& service, int port) {
  auto agent = bench::LocalServer::Start(
      {.name = "the agent of region " + region,
       .command = {ProgramPath(), "agent", "--region", region, "--endpoints", service, "--http",
                   fmt::format("127.0.0.1:{}", port)},
       .log_file = server_.folder() + "/agent-" + region + ".log",
       .ready = [port] { return bench::Listens(port); },
       // Nobody needs their leases any more.
       .stop_signal = SIGKILL});
  if (!agent.ok()) {
    return agent.error();
  }
  agents_.push_back(std::move(*agent));
  return {};
}

Status QuotaDemo::StartAgents() {
  const auto ports = bench::FreePorts(static_cast<int>(record_.regions().size()));
  auto link = LossyProxy::Start(server_.address());
  if (!ports.ok() || !link.ok()) {
    return ports.ok() ? link.error() : ports.error();
  }
  link_ = std::move(*link);
  for (std::size_t i = 0; i < ports->size(); ++i) {
    const std::string& service = i == kCutOff ? link_->address() : server_.address();
    const Status started = StartAgent(record_.regions()[i], service, (*ports)[i]);
    if (!started.ok()) {
      return started;
    }
  }
  load_ = std::make_unique<QuotaLoad>(*ports, kPool, report_.begin());
  return {};
}

Status QuotaDemo::Quota(const std::string& words) {
  report_.Note("you", "holdfast quota " + words);
  std::vector<std::string> command = {ProgramPath(), "quota"};
  for (std::size_t begin = 0; begin < words.size();) {
    const std::size_t end = std::min(words.find(' ', begin), words.size());
    command.push_back(words.substr(begin, end - begin));
    begin = end + 1;
  }
  command.insert(command.end(), {"--endpoints", server_.address()});
  return bench::RunToEnd({.name = "holdfast quota",
                          .command = std::move(command),
                          .log_file = server_.folder() + "/quota.log",
                          .ready = {}});
}

Status QuotaDemo::Run() {
  report_.Scene("Three regions share one limit");
  if (const Status started = StartAgents(); !started.ok()) {
    return started;
  }
  report_.Note("server",
               fmt::format("listens on {}, and each region has an agent", server_.address()));
  const Status created = Quota(fmt::format(
      "create {} --rate {} --burst {} --regions {} --lease {}", kPool, ShowRate(kPoolSize.rate),
      ShowTokens(kPoolSize.burst), fmt::join(record_.regions(), ","), ShowDuration(kLease)));
  if (!created.ok()) {
    return created;
  }
  if (ShareTheLimit() && FollowTheDemand() && CutARegionOff() && KillTheServer()) {
    return LowerTheLimit();
  }
  return {};
}

bool QuotaDemo::ShareTheLimit() {
  Duration since = Now();
  Ask(PerSecond({100, 100, 100}), "little is asked for");
  AssertLeases(PerSecond({100, 100, 100}), since);
  Watch(kWatched / 2);
  since = Now();
  Ask(PerSecond({1200, 1200, 1200}), "all are flooded");
  AssertLeases(PerSecond({667, 667, 667}), since);
  AssertLimitIsSpent(kPoolSize);
  return !stop_.stop_requested();
}

bool QuotaDemo::FollowTheDemand() {
  report_.Scene("The demand moves from a to b, and the limit goes with it");
  Duration since = Now();
  Ask(PerSecond({1600, 400, 400}), "most want a");
  AssertLeases(PerSecond({1200, 400, 400}), since);
  Watch(kWatched / 2);
  since = Now();
  Ask(PerSecond({400, 1600, 400}), "most want b");
  AssertLeases(PerSecond({400, 1200, 400}), since);
  AssertLimitIsSpent(kPoolSize);
  return !stop_.stop_requested();
}

bool QuotaDemo::CutARegionOff() {
  const std::string& region = record_.regions()[kCutOff];
  report_.Scene("Region " + region + " is cut off from the server");
  link_->Cut();
  const Duration cut = Now();
  Happens("network", region + " cannot reach the server any more", region + " is cut off");
  // A refusal before that may only mean that its tokens are spent for a moment.
  Watch(kLease);
  const auto stops = [&] { return StopsWithItsLease(record_, kCutOff, cut, kLease); };
  WaitUntil(kStepTimeout, [&] { return stops().holds; });
  Assert(region.c_str(), stops());
  record_.Mark(LastAdmitted(record_, kCutOff), "its lease is over");
  // What it had is free then, and goes to the others.
  AssertLeases(PerSecond({400, 1600, 0}), cut);
  Watch(kWatched / 2);
  Assert("bound", KeepTheBound(record_));
  link_->Heal();
  const Duration healed = Now();
  Happens("network", region + " reaches the server again", region + " is back");
  AssertLeases(PerSecond({400, 1200, 400}), healed);
  Watch(kWatched);
  return !stop_.stop_requested();
}

bool QuotaDemo::KillTheServer() {
  report_.Scene("The server is killed with kill -9 and started again");
  const Duration killed = Now();
  const Rates usual = Admitted(record_, killed - kWatched, killed);
  server_.Kill();
  Happens("server", "is killed", "server killed");
  Watch(kServerAway);
  const Status restarted = server_.Restart();
  const Duration back = Now();
  record_.Mark(back, "server back");
  Assert("server",
         {restarted.ok(), restarted.ok() ? fmt::format("is back after {:.1f}s, from its journal",
                                                       InSeconds(back - killed))
                                         : restarted.error().message});
  Watch(Duration::zero());
  // For longer nobody promises it.
  const Duration surely = std::min(back, killed + kLease * 2 / 3);
  Assert("agents", GoOn(record_, usual, killed, surely), " meanwhile");
  // The leases that they had when it was killed are over then.
  Watch(std::max(killed + kLease - back, Duration::zero()) + kWatched);
  const auto go_on = [&] { return GoOn(record_, usual, Now() - kWatched, Now()); };
  WaitUntil(kStepTimeout, [&] { return go_on().holds; });
  Assert("agents", go_on(), ", on new leases by now");
  Assert("bound", KeepTheBound(record_));
  return restarted.ok() && !stop_.stop_requested();
}

Status QuotaDemo::LowerTheLimit() {
  report_.Scene("The limit is halved under load");
  Connection connection;
  connection.endpoints = {server_.address()};
  const auto client = Connect(connection);
  if (!client.ok()) {
    return client.error();
  }
  const Duration since = Now();
  record_.Mark(since, "limit halved");
  const Status set =
      Quota(fmt::format("set {} --rate {} --burst {}", kPool, ShowRate(kSmallerLimit.rate),
                        ShowTokens(kSmallerLimit.burst)));
  if (!set.ok()) {
    return set;
  }
  const client::PoolSize wanted{kSmallerLimit.rate, kSmallerLimit.burst};
  const bool in_force = WaitUntil(kStepTimeout, [&] {
    const auto pool = (*client)->DescribePool(kPool);
    return pool.ok() && pool->in_force == wanted;
  });
  const Duration now = Now();
  if (in_force) {
    record_.SetInForce(now, kSmallerLimit);
  }
  Assert("server", {in_force, fmt::format("has it in force after {:.1f}s: no more is leased",
                                          InSeconds(now - since))});
  AssertLimitIsSpent(kSmallerLimit);
  return {};
}

}  // namespace

QuotaRecord NewQuotaRecord() {
  return QuotaRecord({"a", "b", "c"}, kPoolSize);
}

Status ShowQuota(DemoReport& report, QuotaRecord& record, const std::stop_token& stop) {
  const auto server = DemoServer::Start();
  return server.ok() ? QuotaDemo(**server, report, record, stop).Run() : server.error();
}

}  // namespace holdfast::cli
