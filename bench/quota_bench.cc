// Benchmarks one run of the leader's allocator for a changed pool, on one thread. The argument is
// the number of regions, with one agent each.
#include <cstdint>
#include <vector>

#include <benchmark/benchmark.h>

#include "common/base/check.h"
#include "service/quota/allocator.h"

namespace holdfast::bench {
namespace {

constexpr QuotaSize kSize{500'000, 6'000'000};

// The demand alternates between the first and the last region. Each time, the agent that refuses
// requests has less than its share, so the others must shrink.
void DemandMoves(benchmark::State& state) {
  const auto count = static_cast<std::size_t>(state.range(0));
  const std::vector<quota::Region> regions(
      count, {1, {kSize.rate / (10 * count), kSize.burst / (10 * count)}});
  std::vector<quota::Agent> agents(count);
  for (std::size_t i = 0; i < count; ++i) {
    agents[i].region = i;
    agents[i].acknowledged = {kSize.rate / count, kSize.burst / count};
    agents[i].balance = agents[i].acknowledged.burst;
  }
  quota::Pool pool;
  pool.size = kSize;
  pool.regions = regions;
  pool.agents = agents;

  quota::Allocator allocator;
  std::size_t hot = 0;
  for (auto _ : state) {
    quota::Agent& before = agents[hot];
    before.demand.Update(0, Seconds(10), kSize.rate);
    before.peak = 0;
    before.denied = false;
    before.balance = before.acknowledged.burst;
    hot = count - 1 - hot;
    quota::Agent& now = agents[hot];
    now.demand.Update(kSize.rate, Seconds(10), kSize.rate);
    now.peak = kSize.rate;
    now.denied = true;
    now.balance = 0;
    const std::vector<quota::Offer>& offers = allocator.Allocate(pool);
    HF_CHECK(!offers.empty(), "the changed pool produced no offer");
  }
}
BENCHMARK(DemandMoves)->Arg(3)->Arg(30)->Arg(300);

}  // namespace
}  // namespace holdfast::bench
