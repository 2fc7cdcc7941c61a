// Threads that take from one bucket, with the real clock, while its keeper changes it.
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

  // Each thread takes until `until`, or until it is refused; this one does `meanwhile` again and
  // again. Returns what was admitted, by time.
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

  // Of all intervals, the most that one has admitted beyond its R t.
  static MilliTokens MostBeyondRate(const std::vector<Admitted>& all, MilliTokens rate) {
    constexpr std::uint64_t kUnit = 1'000'000'000;
    std::uint64_t beyond = 0;  // in billionths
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
  Validity validity;
  Bucket bucket{validity};
};

TEST_F(ThreadedTest, EveryTokenIsTakenOnce) {
  constexpr std::uint64_t kTokens = 300'000;
  Resize({0, kTokens * kOneToken}, kTokens * kOneToken);
  const auto all = TakeAll(BootTime::max(), true, kOneToken, [] {});
  EXPECT_LE(all.size(), kTokens);
  // What is left of a block may be less than a token.
  EXPECT_GE(all.size(), kTokens - kThreads);
}

TEST_F(ThreadedTest, NoIntervalAdmitsMoreThanRateAndBurst) {
  for (const QuotaSize size : {QuotaSize{1'000'000 * kOneToken, 20'000 * kOneToken},
                               QuotaSize{100'000 * kOneToken, 50 * kOneToken}}) {
    Resize(size, size.burst);
    const auto all = TakeAll(clock.Now() + Millis(200), false, 3 * kOneToken, [&] {
      bucket.Tend(clock.Now());
      bucket.Crowd();
    });
    EXPECT_LE(MostBeyondRate(all, size.rate), size.burst);
    EXPECT_GE(all.size() * 3 * kOneToken, size.burst / 2);
    Resize({}, 0);
  }
}

TEST_F(ThreadedTest, NorDoesItWhileSizesChange) {
  constexpr MilliTokens kRate = 2'000'000 * kOneToken;
  constexpr MilliTokens kBurst = 30'000 * kOneToken;
  QuotaSize size{kRate, kBurst};
  Resize(size, kBurst);
  MilliTokens pot = 0;
  std::uint64_t changes = 0;
  const auto all = TakeAll(clock.Now() + Millis(300), false, kOneToken, [&] {
    // Smaller and larger in turn. What is cut comes back as credit, if it still has room.
    const bool smaller = ++changes % 2 == 1;
    const MilliTokens credit = smaller ? 0 : pot;
    size = smaller ? QuotaSize{kRate / 3, kBurst / (1 + changes % 7)} : QuotaSize{kRate, kBurst};
    pot = Resize(size, credit);
    bucket.Crowd();
    if (changes % 64 == 0) {
      bucket.Void(clock.Now());
    }
  });
  EXPECT_LE(MostBeyondRate(all, kRate), kBurst);
  EXPECT_GT(changes, 100);
}

// As programs have them: one at a time.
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
  const TestClock standing_{};  // no refill
  TestBucket bucket_{standing_};
};

TEST_F(ThreadedTest, NoTokenOfAForeignBucketIsSpentTwice) {
  constexpr MilliTokens kAll = 30'000 * kOneToken;
  AdoptedBucket adopted(validity, std::make_shared<LockedBucket>());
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
    // What is cut comes back as credit.
    offer.size.burst = kAll / 2;
    offer.credit = 0;
    const MilliTokens cut = adopted.Resize(offer, clock.Now());
    offer.size.burst = kAll;
    offer.credit = cut;
    adopted.Resize(offer, clock.Now());
    adopted.Tend(clock.Now());
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
  // Who was refused while the credit was on its way has left it there.
  const MilliTokens spent_or_left = admitted + adopted.TakeAll(clock.Now());
  EXPECT_LE(spent_or_left, kAll);
  EXPECT_GT(spent_or_left, kAll / 10 * 9);  // threads that were stopped have lost some
}

class CountingClock : public Clock {
 public:
  BootTime Now() override {
    ++looks;
    return clock_.Now();
  }
  int looks = 0;

 private:
  SystemClock clock_;
};

TEST_F(ThreadedTest, WhatAThreadTookForLaterDelaysNobodyWhenItHasOverflowed) {
  constexpr QuotaSize kSize{10'000'000 * kOneToken, 100'000 * kOneToken};
  Resize(kSize, kSize.burst);
  TakeAll(clock.Now() + Millis(20), false, kOneToken, [this] { bucket.Crowd(); });
  const BootTime overflowed = clock.Now() + Millis(20);
  while (clock.Now() < overflowed) {
  }
  for (int i = 0; i < kThreads; ++i) {
    std::thread([this] {
      CountingClock counting;
      EXPECT_TRUE(bucket.TryTake(1, counting).admitted);
      EXPECT_LE(counting.looks, 8);
    }).join();
  }
}

}  // namespace
}  // namespace holdfast::bucket
