#include "tools/sim/deployment.h"

#include <utility>

namespace holdfast::sim {

Deployment::Deployment(std::uint64_t seed, bool regions) : dice_(Dice(seed).Split(200)) {
  if (regions) {
    regions_ = std::make_unique<MultiRegionSim>(seed, 2, 2);
    regions_->latency = dice_.Between(Millis(5), Millis(60));
    regions_->options.takeover_delay = Seconds(8);
  } else {
    cluster_ = std::make_unique<Cluster>(seed, 3);
  }
  for (int number = 0; number < size(); ++number) {
    region(number).options.snapshot_bytes = dice_.OneIn(2) ? 20'000 : std::uint64_t{1} << 20U;
  }
  region(0).keeps_entries = true;
}

void Deployment::Observe(int region_number, Observer observer) {
  Observer& all = region(region_number).on_applied;
  all = [earlier = std::move(all), observer = std::move(observer)](const core::Batch& batch,
                                                                   const core::Applied& applied) {
    if (earlier) {
      earlier(batch, applied);
    }
    observer(batch, applied);
  };
}

void Deployment::Send(int region_number, EngineRequest request, OnReply reply) {
  Cluster& cluster = region(region_number);
  const auto first = static_cast<int>(dice_.Below(static_cast<std::uint64_t>(cluster.size())));
  for (int i = 0; i < cluster.size(); ++i) {
    const int node = (first + i) % cluster.size();
    if (cluster.IsUp(node) && !cluster.IsPaused(node)) {
      cluster.Serve(node, std::move(request), [reply = std::move(reply)](engine::Reply&& given) {
        if (reply) {
          reply(std::move(given));
        }
      });
      return;
    }
  }
}

const core::Machine* Deployment::LeaderState(int region_number) {
  Cluster& cluster = region(region_number);
  const int leader = cluster.Leader();
  return leader < 0 ? nullptr : &cluster.member(leader).machine();
}

}  // namespace holdfast::sim
