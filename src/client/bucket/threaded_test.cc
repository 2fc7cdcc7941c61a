// Tests several threads that take from one bucket, on the real clock, while another thread resizes
// it.
#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "client/bucket/bucket.h"
#include "client/bucket/foreign_bucket_adapter.h"
#include "client/bucket/test_bucket.h"

namespace holdfast::bucket {
namespace {

constexpr int kThreads = 4;

struct Admitted {
  BootTime at;
  MilliTokens cost;
};

class ThreadedTest : public testing::Test {
 protected:
  ThreadedTest() { validity.Extend(begin + Seconds(3600), Seconds(3600)); }

  MilliTokens Resize(QuotaSize size, MilliTokens credit) {
    Offer offer;
    offer.size = size;
    offer.credit = credit;
    return bucket.Resize(offer, clock.Now());
  }

  // Each thread takes tokens until `until`, or optionally until it is refused. The calling thread
  // runs `meanwhile` in a loop. Returns the admitted requests in time order.
  std::vector<Admitted> TakeAll(BootTime until, bool until_refused, MilliTokens cost,
                                const std::function<void()>& meanwhile) {
    std::vector<std::vector<Admitted>> of_threads(kThreads);
    std::atomic<int> running{kThreads};
    std::vector<std::thread> threads;
    for (auto& admitted : of_threads) {
      threads.emplace_back([&, cost] {
        SystemClock own;
        for (BootTime before = own.Now(); before < until;) {
          const Decision decision = bucket.TryTake(cost, own);
          EXPECT_GE(decision.at, before);
          before = decision.at;
          if (decision.admitted) {
            admitted.push_back({decision.at, cost});
          } else if (until_refused) {
            break;
          }
        }
        --running;
      });
    }
    while (running > 0) {
      meanwhile();
    }
    std::vector<Admitted> all;
    for (int i = 0; i < kThreads; ++i) {
      threads[static_cast<std::size_t>(i)].join();
      const auto& admitted = of_threads[static_cast<std::size_t>(i)];
      all.insert(all.end(), admitted.begin(), admitted.end());
    }
    std::sort(all.begin(), all.end(),
              [](const Admitted& a, const Admitted& b) { return a.at < b.at; });
    return all;
  }

  // Returns the largest amount that any interval admitted above its refill.
  static MilliTokens MostBeyondRate(const std::vector<Admitted>& all, MilliTokens rate) {
    constexpr std::uint64_t kUnit = 1'000'000'000;
    std::uint64_t beyond = 0;  // In billionths.
    std::uint64_t most = 0;
    BootTime last{};
    for (const Admitted& admitted : all) {
      const auto elapsed = static_cast<std::uint64_t>((admitted.at - last).count());
      beyond -= elapsed > beyond / rate ? beyond : elapsed * rate;
      beyond += admitted.cost * kUnit;
      most = std::max(most, beyond);
      last = admitted.at;
    }
    return (most + kUnit - 1) / kUnit;
  }

  SystemClock clock;
  const BootTime begin = clock.Now();
  LeaseValidity validity;
  Bucket bucket{validity};
};

TEST_F(ThreadedTest, EveryTokenIsTakenOnce) {
  constexpr std::uint64_t kTokens = 300'000;
  Resize({0, kTokens * kOneToken}, kTokens * kOneToken);
  const auto all = TakeAll(BootTime::max(), true, kOneToken, [] {});
  EXPECT_LE(all.size(), kTokens);
  // Each lane may keep less than one token.
  EXPECT_GE(all.size(), kTokens - kThreads);
}

TEST_F(ThreadedTest, NoIntervalAdmitsMoreThanRateAndBurst) {
  for (const QuotaSize size : {QuotaSize{1'000'000 * kOneToken, 20'000 * kOneToken},
                               QuotaSize{100'000 * kOneToken, 50 * kOneToken}}) {
    Resize(size, size.burst);
    const auto all = TakeAll(clock.Now() + Millis(200), false, 3 * kOneToken, [&] {
      bucket.Refresh(clock.Now());
      bucket.SimulateContention();
    });
    EXPECT_LE(MostBeyondRate(all, size.rate), size.burst);
    EXPECT_GE(all.size() * 3 * kOneToken, size.burst / 2);
    Resize({}, 0);
  }
}

TEST_F(ThreadedTest, TheLimitHoldsWhileSizesChange) {
  constexpr MilliTokens kRate = 2'000'000 * kOneToken;
  constexpr MilliTokens kBurst = 30'000 * kOneToken;
  QuotaSize size{kRate, kBurst};
  Resize(size, kBurst);
  MilliTokens pot = 0;
  std::uint64_t changes = 0;
  const auto all = TakeAll(clock.Now() + Millis(300), false, kOneToken, [&] {
    // Shrink and grow in turn. The cut tokens return as credit if they still fit.
    const bool smaller = ++changes % 2 == 1;
    const MilliTokens credit = smaller ? 0 : pot;
    size = smaller ? QuotaSize{kRate / 3, kBurst / (1 + changes % 7)} : QuotaSize{kRate, kBurst};
    pot = Resize(size, credit);
    bucket.SimulateContention();
    if (changes % 64 == 0) {
      bucket.DiscardBalance(clock.Now());
    }
  });
  EXPECT_LE(MostBeyondRate(all, kRate), kBurst);
  EXPECT_GT(changes, 100);
}

// A typical application bucket, guarded by a mutex.
class LockedBucket final : public ForeignBucket {
 public:
  bool TryTake(std::uint64_t cost) override {
    const std::lock_guard lock(mutex_);
    return bucket_.TryTake(cost);
  }
  std::uint64_t Balance() override {
    const std::lock_guard lock(mutex_);
    return bucket_.Balance();
  }
  std::uint64_t Change(const LeaseTerms& terms) override {
    const std::lock_guard lock(mutex_);
    return bucket_.Change(terms);
  }

 private:
  std::mutex mutex_;
  const TestClock standing_{};  // The clock stands still, so nothing refills.
  TestBucket bucket_{standing_};
};

TEST_F(ThreadedTest, NoTokenOfAForeignBucketIsSpentTwice) {
  constexpr MilliTokens kAll = 30'000 * kOneToken;
  ForeignBucketAdapter adopted(validity, std::make_shared<LockedBucket>());
  Offer offer;
  offer.size.burst = kAll;
  offer.credit = kAll;
  adopted.Resize(offer, clock.Now());
  std::atomic<MilliTokens> admitted{0};
  std::atomic<int> running{kThreads};
  std::vector<std::thread> threads;
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&] {
      SystemClock own;
      while (adopted.TryTake(kOneToken, own).admitted) {
        admitted += kOneToken;
      }
      --running;
    });
  }
  while (running == kThreads) {
    // The cut tokens return as credit.
    offer.size.burst = kAll / 2;
    offer.credit = 0;
    const MilliTokens cut = adopted.Resize(offer, clock.Now());
    offer.size.burst = kAll;
    offer.credit = cut;
    adopted.Resize(offer, clock.Now());
    adopted.Refresh(clock.Now());
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
  // Threads that were refused before the credit arrived have left it in the bucket.
  const MilliTokens spent_or_left = admitted + adopted.TakeAll(clock.Now());
  EXPECT_LE(spent_or_left, kAll);
  EXPECT_GT(spent_or_left, kAll / 10 * 9);  // Paused threads lose some tokens.
}

class CountingClock : public Clock {
 public:
  BootTime Now() override {
    ++readings;
    return clock_.Now();
  }
  int readings = 0;

 private:
  SystemClock clock_;
};

TEST_F(ThreadedTest, AnOverflowedBlockDelaysNoRequest) {
  constexpr QuotaSize kSize{10'000'000 * kOneToken, 100'000 * kOneToken};
  Resize(kSize, kSize.burst);
  TakeAll(clock.Now() + Millis(20), false, kOneToken, [this] { bucket.SimulateContention(); });
  const BootTime overflowed = clock.Now() + Millis(20);
  while (clock.Now() < overflowed) {
  }
  for (int i = 0; i < kThreads; ++i) {
    std::thread([this] {
      CountingClock counting;
      EXPECT_TRUE(bucket.TryTake(1, counting).admitted);
      EXPECT_LE(counting.readings, 8);
    }).join();
  }
}

}  // namespace
}  // namespace holdfast::bucket
