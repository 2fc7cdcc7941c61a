// Requests in several regions, each limited by a token bucket that the program had already, and
// together by one pool of quota.
//
//   holdfast quota create api --rate 100/s --burst 50 --regions eu,us
//   own_bucket HOST:PORT api eu         in as many processes and regions as you like
//
// Prints when each request was let through, in seconds on the boot clock of the machine.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <holdfast/client.h>

#include "program.h"

using namespace holdfast;

namespace {

constexpr int kThreads = 4;

// The bucket as it was: a mutex and two numbers. New is only that the lease says how large it is.
class Limiter final : public bucket::ForeignBucket {
 public:
  bool TryTake(std::uint64_t cost) override {
    const std::lock_guard lock(mutex_);
    Refill();
    const bool enough = tokens_ >= static_cast<double>(cost);
    tokens_ -= enough ? static_cast<double>(cost) : 0;
    return enough;
  }
  std::uint64_t Balance() override {
    const std::lock_guard lock(mutex_);
    Refill();
    return static_cast<std::uint64_t>(tokens_);
  }
  std::uint64_t Change(const bucket::LeaseTerms& terms) override {
    const std::lock_guard lock(mutex_);
    Refill();
    rate_ = terms.rate;
    burst_ = static_cast<double>(terms.burst);
    const double cut = std::max(tokens_ - burst_, 0.0);
    tokens_ += static_cast<double>(terms.credit) - cut;
    return static_cast<std::uint64_t>(cut);
  }

 private:
  void Refill() {
    const auto now = std::chrono::steady_clock::now();
    const std::chrono::duration<double> elapsed = now - refilled_;
    tokens_ = std::min(tokens_ + elapsed.count() * rate_, burst_);
    refilled_ = now;
  }

  std::mutex mutex_;
  double tokens_ = 0;
  std::chrono::steady_clock::time_point refilled_ = std::chrono::steady_clock::now();
  double rate_ = 0;  // were constants
  double burst_ = 0;
};

void Serve(const bucket::Share& share, const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    const bucket::Decision decision = share.TryTake();
    if (decision.admitted) {
      const std::chrono::duration<double> at = decision.at.time_since_epoch();
      // The request would be served here.
      std::cout << "admitted " + std::to_string(at.count()) + "\n" << std::flush;
    } else {
      Pause(stop, std::clamp(decision.retry_after, Millis(1), Millis(100)));
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) {
    std::cerr << "usage: own_bucket HOST:PORT POOL REGION\n";
    return 64;
  }
  const StopSignals signals;
  const auto client = Connect(argv[1]);
  if (client == nullptr) {
    return 64;
  }
  client::QuotaGoal goal;
  goal.region = argv[3];
  const auto quota = client->KeepQuota(goal);
  const auto share = quota->Add(argv[2], std::make_shared<Limiter>());
  if (!share.ok()) {
    return Explain(share.error());
  }
  std::vector<std::thread> threads;
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&] { Serve(*share, signals.token()); });
  }
  std::string said;
  while (!signals.token().stop_requested()) {
    Pause(signals.token(), Seconds(1));
    const Status renewed = quota->Renewed();
    const std::string trouble = renewed.ok() ? "" : renewed.error().message;
    if (trouble != said) {
      std::cerr << (trouble.empty() ? "lease renewals succeed again" : trouble) << std::endl;
    }
    said = trouble;
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
  const Status ended = quota->End();  // others have its part of the pool at once
  return ended.ok() ? 0 : Explain(ended.error());
}
