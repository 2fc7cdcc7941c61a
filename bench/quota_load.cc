// A load generator for many pools. Agents in several regions lease all pools from a running server
// and keep changing their demand. It reports what that costs the server. Run `holdfast bench locks`
// beside it to see the effect on locks.
//
//   quota_load HOST:PORT SERVER_PID POOLS REGIONS SECONDS
#include <algorithm>
#include <atomic>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <fmt/format.h>
#include <grpcpp/grpcpp.h>
#include <unistd.h>

#include "common/base/errors.h"
#include "holdfast/v1/quota.grpc.pb.h"
#include "tools/bench/channel.h"
#include "tools/load/cpu_usage.h"
#include "tools/load/histogram.h"

namespace holdfast::bench {
namespace {

using Clock = std::chrono::steady_clock;

constexpr int kCreatorThreads = 16;
constexpr std::chrono::milliseconds kRenewInterval{3333};
constexpr int kPoolsPerDemandChange =
    100;  // Each renewal changes the demand of one pool in this many.
constexpr std::uint64_t kRate = 500'000;

std::string NameOf(int pool) {
  return fmt::format("tenant/{}", pool);
}

// Returns the CPU time of the server's coordinator thread.
Duration CoordinatorCpuTime(pid_t server) {
  for (const auto& task :
       std::filesystem::directory_iterator(fmt::format("/proc/{}/task", server))) {
    std::string name;
    std::getline(std::ifstream(task.path() / "comm"), name);
    if (name == "quota") {
      std::string line;
      std::getline(std::ifstream(task.path() / "stat"), line);
      const auto stat = ParseProcessStat(line);
      return stat.has_value() ? stat->used : Duration{};
    }
  }
  return {};
}

// An agent that is alone in its region.
class Agent {
 public:
  Agent(const std::string& address, int region, int pools)
      : stub_(v1::Quota::NewStub(MakeChannel(address, region))), pools_(pools) {
    request_.set_agent(fmt::format("load-{}-{}", getpid(), region));
    request_.set_region(fmt::format("r{}", region));
    request_.set_start(1);
    request_.set_first(true);
  }

  // Returns false if the service refuses.
  bool Renew() {
    v1::RenewQuotaResponse response;
    grpc::ClientContext context;
    const auto begun = Clock::now();
    const grpc::Status status = stub_->Renew(&context, request_, &response);
    latencies_.Record(Clock::now() - begun);
    if (!status.ok() || !response.has_renewed()) {
      fmt::print(stderr, "refused: {} {}\n", status.error_message(), response.ShortDebugString());
      return false;
    }
    request_.set_first(false);
    request_.clear_receipts();
    request_.clear_demand();
    for (const auto& offer : response.renewed().offers()) {
      v1::QuotaReceipt& receipt = *request_.add_receipts();
      receipt.set_pool(offer.pool());
      receipt.set_epoch(offer.epoch());
      ++taken_[offer.pool()];
    }
    return true;
  }

  void ReportDemand(int pool, std::uint64_t rate) {
    v1::QuotaDemand& demand = *request_.add_demand();
    demand.set_pool(NameOf(pool));
    demand.set_rate(rate);
    demand.set_peak(rate);
    demand.set_balance(rate);
    demand.set_denied(rate > kRate / 2);
    ++asked_;
  }

  // Renews until the agent has a lease in every pool.
  bool LeaseAll() {
    for (int pool = 0; pool < pools_; ++pool) {
      ReportDemand(pool, kRate / 10);
    }
    while (taken_.size() < static_cast<std::size_t>(pools_)) {
      if (!Renew()) {
        return false;
      }
    }
    return true;
  }

  bool RunUntil(Clock::time_point end) {
    for (int round = 0; Clock::now() < end; ++round) {
      const auto next = Clock::now() + kRenewInterval;
      for (int pool = round % kPoolsPerDemandChange; pool < pools_; pool += kPoolsPerDemandChange) {
        ReportDemand(pool, kRate / 10 * (1 + static_cast<std::uint64_t>(pool + round) % 8));
      }
      if (!Renew()) {
        return false;
      }
      std::this_thread::sleep_until(next);
    }
    return true;
  }

  std::uint64_t asked() const { return asked_; }
  const Histogram& latencies() const { return latencies_; }

 private:
  std::unique_ptr<v1::Quota::Stub> stub_;
  const int pools_;
  v1::RenewQuotaRequest request_;
  std::map<std::string, int> taken_;
  std::uint64_t asked_ = 0;
  Histogram latencies_;
};

Status CreatePools(const std::string& address, int pools, int regions) {
  std::vector<std::thread> creators;
  std::atomic<int> failed = 0;
  for (int creator = 0; creator < kCreatorThreads; ++creator) {
    creators.emplace_back([&, creator] {
      const auto stub = v1::Quota::NewStub(MakeChannel(address, creator));
      for (int pool = creator; pool < pools; pool += kCreatorThreads) {
        v1::SetPoolRequest request;
        request.set_pool(NameOf(pool));
        request.mutable_spec()->mutable_limit()->set_rate(kRate);
        request.mutable_spec()->mutable_limit()->set_burst(kRate * 12);
        for (int region = 0; region < regions; ++region) {
          request.mutable_spec()->add_regions()->set_name(fmt::format("r{}", region));
        }
        v1::SetPoolResponse response;
        grpc::ClientContext call;
        failed += stub->SetPool(&call, request, &response).ok() && response.accepted() ? 0 : 1;
      }
    });
  }
  for (std::thread& creator : creators) {
    creator.join();
  }
  return failed == 0 ? Status() : UnavailableError(fmt::format("{} pools failed", failed));
}

bool ReadNumber(std::string_view text, int& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() && number > 0;
}

double Seconds(Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

int Main(const std::vector<std::string>& words) {
  int server = 0;
  int pools = 0;
  int regions = 0;
  int seconds = 0;
  if (words.size() != 6 || !ReadNumber(words[2], server) || !ReadNumber(words[3], pools) ||
      !ReadNumber(words[4], regions) || !ReadNumber(words[5], seconds)) {
    fmt::print(stderr, "usage: quota_load HOST:PORT SERVER_PID POOLS REGIONS SECONDS\n");
    return 64;
  }
  const std::int64_t empty = SampleProcess(server).value_or(ProcessUsage{}).resident_bytes;
  const auto begun = Clock::now();
  if (const Status made = CreatePools(words[1], pools, regions); !made.ok()) {
    fmt::print(stderr, "{}\n", made.error().message);
    return 69;
  }
  fmt::print("{} pools made in {:.1f} s\n", pools, Seconds(Clock::now() - begun));

  std::vector<std::unique_ptr<Agent>> agents;
  for (int region = 0; region < regions; ++region) {
    agents.push_back(std::make_unique<Agent>(words[1], region, pools));
  }
  // Runs all agents, and prints the coordinator's CPU time per change of demand.
  std::atomic<bool> ok = true;
  const auto phase = [&](const char* name, const auto& run) {
    const auto from = Clock::now();
    const Duration cpu_before = CoordinatorCpuTime(server);
    std::uint64_t asked = 0;
    for (const auto& agent : agents) {
      asked -= agent->asked();
    }
    std::vector<std::thread> threads;
    for (const auto& agent : agents) {
      threads.emplace_back([&] { ok = run(*agent) && ok; });
    }
    for (std::thread& thread : threads) {
      thread.join();
    }
    for (const auto& agent : agents) {
      asked += agent->asked();
    }
    fmt::print("{}: {:.1f} s, {} changes of demand, {:.1f} us of the quota thread for each\n", name,
               Seconds(Clock::now() - from), asked,
               Seconds(CoordinatorCpuTime(server) - cpu_before) * 1e6 /
                   static_cast<double>(std::max<std::uint64_t>(asked, 1)));
  };
  phase("all leased", [](Agent& agent) { return agent.LeaseAll(); });
  const std::int64_t full = SampleProcess(server).value_or(ProcessUsage{}).resident_bytes;
  fmt::print("memory of the server: {} bytes for each pool\n", (full - empty) / pools);
  const auto end = Clock::now() + std::chrono::seconds(seconds);
  phase("moving", [end](Agent& agent) { return agent.RunUntil(end); });
  for (const auto& agent : agents) {
    fmt::print("renewals: {}, p50 {:.1f} ms, max {:.1f} ms\n", agent->latencies().count(),
               Seconds(agent->latencies().Quantile(0.5)) * 1e3,
               Seconds(agent->latencies().max()) * 1e3);
  }
  return ok ? 0 : 1;
}

}  // namespace
}  // namespace holdfast::bench

int main(int argc, char** argv) {
  return holdfast::bench::Main({argv, argv + argc});
}
