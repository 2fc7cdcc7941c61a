#include "tools/demo/quota/quota_bound.h"

#include <algorithm>
#include <cstddef>
#include <limits>

#include "common/base/check.h"
#include "tools/demo/demo_runner.h"

namespace holdfast::demo {
namespace {

// Tracks the excess of every interval that has begun, which is what it has admitted minus what it
// may admit. An interval is identified by the index of its start among all starts. This is a
// segment tree, so it finds the worst interval after each admission in O(log n).
class OpenIntervals {
 public:
  struct Worst {
    double excess = -std::numeric_limits<double>::infinity();
    std::size_t begin = 0;
  };

  explicit OpenIntervals(std::size_t count) {
    while (leaves_ < count) {
      leaves_ *= 2;
    }
    nodes_.resize(2 * leaves_);
  }

  void Open(std::size_t index, double excess) {
    Node& leaf = nodes_[leaves_ + index];
    leaf.worst = {leaf.admitted + excess, index};
    Update(index);
  }
  // Adds the cost to all intervals that began at `index` or earlier.
  void Admit(std::size_t index, double cost) {
    Node& leaf = nodes_[leaves_ + index];
    leaf.admitted += cost;
    leaf.worst.excess += cost;
    Update(index);
  }
  const Worst& worst() const { return nodes_[1].worst; }

 private:
  // A node covers a range of starts. It has the cost that was added within that range, and the
  // range's worst interval, whose excess leaves out the cost that was added at later starts.
  struct Node {
    double admitted = 0;
    Worst worst;
  };

  void Update(std::size_t index) {
    for (std::size_t i = (leaves_ + index) / 2; i > 0; i /= 2) {
      const Node& left = nodes_[2 * i];
      const Node& right = nodes_[2 * i + 1];
      const double left_excess = left.worst.excess + right.admitted;
      nodes_[i] = {left.admitted + right.admitted, left_excess > right.worst.excess
                                                       ? Worst{left_excess, left.worst.begin}
                                                       : right.worst};
    }
  }

  std::size_t leaves_ = 1;
  std::vector<Node> nodes_;  // The children of node i are 2 * i and 2 * i + 1.
};

struct IntervalStart {
  Duration at{};
  MilliTokens burst = 0;
};

// Returns the tokens that the rates of all limits have produced from time zero until `at`.
double RefillUntil(Duration at, const std::vector<LimitInForce>& limits) {
  double refill = 0;
  for (std::size_t i = 0; i < limits.size(); ++i) {
    const Duration since = i == 0 ? Duration::zero() : limits[i].since;
    const Duration until = i + 1 < limits.size() ? std::min(at, limits[i + 1].since) : at;
    refill += ToSeconds(std::max(until - since, Duration::zero())) *
              static_cast<double>(limits[i].size.rate);
  }
  return refill;
}

MilliTokens BurstAt(Duration at, const std::vector<LimitInForce>& limits) {
  MilliTokens burst = limits.front().size.burst;
  for (const LimitInForce& limit : limits) {
    burst = limit.since <= at ? limit.size.burst : burst;
  }
  return burst;
}

// The worst interval starts when a request is sent, or just before the burst changes.
std::vector<IntervalStart> ListIntervalStarts(const std::vector<Admission>& admissions,
                                              const std::vector<LimitInForce>& limits) {
  std::vector<IntervalStart> starts;
  for (const Admission& admission : admissions) {
    starts.push_back({admission.sent, BurstAt(admission.sent, limits)});
  }
  for (std::size_t i = 1; i < limits.size(); ++i) {
    starts.push_back({limits[i].since, limits[i - 1].size.burst});
  }
  std::sort(starts.begin(), starts.end(),
            [](const IntervalStart& a, const IntervalStart& b) { return a.at < b.at; });
  return starts;
}

}  // namespace

WorstInterval FindWorstInterval(const std::vector<Admission>& admissions,
                                const std::vector<LimitInForce>& limits) {
  HF_CHECK(!limits.empty(), "a quota always has a limit in force");
  const std::vector<IntervalStart> starts = ListIntervalStarts(admissions, limits);
  std::vector<Admission> by_arrival = admissions;
  std::sort(by_arrival.begin(), by_arrival.end(),
            [](const Admission& a, const Admission& b) { return a.received < b.received; });
  OpenIntervals open(starts.size());
  std::size_t opened = 0;
  double worst = -std::numeric_limits<double>::infinity();
  WorstInterval result{
      .above_refill = 0, .burst = limits.front().size.burst, .begin = {}, .end = {}};
  for (const Admission& admission : by_arrival) {
    for (; opened < starts.size() && starts[opened].at <= admission.received; ++opened) {
      open.Open(opened,
                RefillUntil(starts[opened].at, limits) - static_cast<double>(starts[opened].burst));
    }
    const auto after =
        std::upper_bound(starts.begin(), starts.end(), admission.sent,
                         [](Duration at, const IntervalStart& b) { return at < b.at; });
    open.Admit(static_cast<std::size_t>(after - starts.begin()) - 1,
               static_cast<double>(admission.cost));
    const double excess = open.worst().excess - RefillUntil(admission.received, limits);
    if (excess > worst) {
      worst = excess;
      const IntervalStart& start = starts[open.worst().begin];
      // The cast drops fractions of a thousandth of a token, which may be rounding errors.
      result = {.above_refill = static_cast<MilliTokens>(
                    std::max(excess + static_cast<double>(start.burst), 0.0)),
                .burst = start.burst,
                .begin = start.at,
                .end = admission.received};
    }
  }
  return result;
}

}  // namespace holdfast::demo
