// Decisions of a local quota bucket, with the boot clock. `items_per_second` counts those of all
// threads in wall time, so two threads need two idle cores; the column CPU does not mind others.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include <benchmark/benchmark.h>

#include "client/bucket/bucket.h"
#include "common/base/check.h"

namespace holdfast::bench {
namespace {

using bucket::Bucket;
using bucket::Decision;
using bucket::Offer;
using bucket::Validity;

// A pool that is never empty, or one that always is.
struct Pool {
  explicit Pool(bool full) : bucket(validity) {
    SystemClock clock;
    const BootTime now = clock.Now();
    validity.Extend(now + Seconds(3600), Duration{});
    Offer offer;
    offer.epoch = 1;
    offer.size = full ? QuotaSize{100'000'000 * kOneToken, 10'000'000 * kOneToken}
                      : QuotaSize{1, 6'000 * kOneToken};
    offer.credit = full ? offer.size.burst : 0;
    bucket.Resize(offer, now);
  }

  Validity validity;
  Bucket bucket;
};

void Decide(benchmark::State& state, bool full) {
  static std::unique_ptr<Pool> pool;
  if (state.thread_index() == 0) {
    pool = std::make_unique<Pool>(full);
  }
  SystemClock clock;
  std::int64_t admitted = 0;
  for (auto _ : state) {
    admitted += pool->bucket.TryTake(kOneToken, clock).admitted ? 1 : 0;
  }
  HF_CHECK(admitted == (full ? state.iterations() : 0),
           "a decision that this benchmark does not mean");
  state.SetItemsProcessed(state.iterations());
}

void Admitted(benchmark::State& state) {
  Decide(state, true);
}
void Refused(benchmark::State& state) {
  Decide(state, false);
}

// What a caller waits for a decision, with one of the two looks at the clock that time it.
void Latency(benchmark::State& state) {
  static std::unique_ptr<Pool> pool;
  if (state.thread_index() == 0) {
    pool = std::make_unique<Pool>(true);
  }
  SystemClock clock;
  std::vector<std::int64_t> counts(100'000);  // by nanoseconds
  for (auto _ : state) {
    const BootTime begin = clock.Now();
    benchmark::DoNotOptimize(pool->bucket.TryTake(kOneToken, clock));
    const Duration taken = clock.Now() - begin;
    ++counts[std::min(static_cast<std::size_t>(taken.count()), counts.size() - 1)];
  }
  const auto percentile = [&](std::int64_t thousandths) {
    std::int64_t left = state.iterations() * thousandths / 1000;
    std::size_t nanoseconds = 0;
    while (left >= counts[nanoseconds]) {
      left -= counts[nanoseconds++];
    }
    return benchmark::Counter(static_cast<double>(nanoseconds), benchmark::Counter::kAvgThreads);
  };
  state.counters["p50_ns"] = percentile(500);
  state.counters["p99_ns"] = percentile(990);
  state.counters["p999_ns"] = percentile(999);
}

BENCHMARK(Admitted)->Threads(1)->Threads(2)->UseRealTime();
BENCHMARK(Refused)->Threads(1)->Threads(2)->UseRealTime();
BENCHMARK(Latency)->Threads(1)->Threads(2)->UseRealTime();

}  // namespace
}  // namespace holdfast::bench
