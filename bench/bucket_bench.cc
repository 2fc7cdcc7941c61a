// Benchmarks the decisions of a local quota bucket, using the boot clock. `items_per_second` counts
// all threads in wall time, so two threads need two idle cores. The CPU column is not affected by
// other load.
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
using bucket::LeaseValidity;
using bucket::Offer;

// A pool that is never empty if `full` is set, and otherwise always is.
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

  LeaseValidity validity;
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
           "the bucket did not decide as the benchmark intends");
  state.SetItemsProcessed(state.iterations());
}

void Admitted(benchmark::State& state) {
  Decide(state, true);
}
void Refused(benchmark::State& state) {
  Decide(state, false);
}

// Measures the latency of one decision. It includes one of the two clock readings that time it.
void Latency(benchmark::State& state) {
  static std::unique_ptr<Pool> pool;
  if (state.thread_index() == 0) {
    pool = std::make_unique<Pool>(true);
  }
  SystemClock clock;
  std::vector<std::int64_t> counts(100'000);  // Indexed by nanoseconds.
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
