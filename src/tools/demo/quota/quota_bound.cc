#include "tools/demo/quota/quota_bound.h"

#include <algorithm>
#include <cstddef>
#include <limits>

#include "common/base/check.h"

namespace holdfast::cli {
namespace {

// Every interval that has begun, by the place of its begin among all begins: how much was admitted
// in it, less what it may. It answers which one is worst after each admission, in the time of log
// n.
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

  void Begin(std::size_t place, double excess) {
    Node& leaf = nodes_[leaves_ + place];
    leaf.worst = {leaf.admitted + excess, place};
    Update(place);
  }
  // In all intervals that began at `place` or before.
  void Admit(std::size_t place, double cost) {
    Node& leaf = nodes_[leaves_ + place];
    leaf.admitted += cost;
    leaf.worst.excess += cost;
    Update(place);
  }
  const Worst& worst() const { return nodes_[1].worst; }

 private:
  // Of the begins below it: what was admitted there, and the worst interval, without what was
  // admitted further right.
  struct Node {
    double admitted = 0;
    Worst worst;
  };

  void Update(std::size_t place) {
    for (std::size_t i = (leaves_ + place) / 2; i > 0; i /= 2) {
      const Node& left = nodes_[2 * i];
      const Node& right = nodes_[2 * i + 1];
      const double left_excess = left.worst.excess + right.admitted;
      nodes_[i] = {left.admitted + right.admitted, left_excess > right.worst.excess
                                                       ? Worst{left_excess, left.worst.begin}
                                                       : right.worst};
    }
  }

  std::size_t leaves_ = 1;
  std::vector<Node> nodes_;  // a tree: the children of i are 2 i and 2 i + 1
};

struct Begin {
  Duration at{};
  MilliTokens burst = 0;
};

double InSeconds(Duration time) {
  return std::chrono::duration<double>(time).count();
}

// What all limits bring until then.
double RefillUntil(Duration at, const std::vector<LimitInForce>& limits) {
  double refill = 0;
  for (std::size_t i = 0; i < limits.size(); ++i) {
    const Duration since = i == 0 ? Duration::zero() : limits[i].since;
    const Duration until = i + 1 < limits.size() ? std::min(at, limits[i + 1].since) : at;
    refill += InSeconds(std::max(until - since, Duration::zero())) *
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

// The worst interval begins with a question, or right before another burst.
std::vector<Begin> BeginsOf(const std::vector<Admission>& admissions,
                            const std::vector<LimitInForce>& limits) {
  std::vector<Begin> begins;
  for (const Admission& admission : admissions) {
    begins.push_back({admission.asked, BurstAt(admission.asked, limits)});
  }
  for (std::size_t i = 1; i < limits.size(); ++i) {
    begins.push_back({limits[i].since, limits[i - 1].size.burst});
  }
  std::sort(begins.begin(), begins.end(),
            [](const Begin& a, const Begin& b) { return a.at < b.at; });
  return begins;
}

}  // namespace

BoundUse JudgeBound(const std::vector<Admission>& admissions,
                    const std::vector<LimitInForce>& limits) {
  HF_CHECK(!limits.empty(), "a bound has a limit");
  const std::vector<Begin> begins = BeginsOf(admissions, limits);
  std::vector<Admission> by_answer = admissions;
  std::sort(by_answer.begin(), by_answer.end(),
            [](const Admission& a, const Admission& b) { return a.answered < b.answered; });
  OpenIntervals open(begins.size());
  std::size_t begun = 0;
  double worst = -std::numeric_limits<double>::infinity();
  BoundUse use{.most = 0, .allowed = limits.front().size.burst, .begin = {}, .end = {}};
  for (const Admission& admission : by_answer) {
    for (; begun < begins.size() && begins[begun].at <= admission.answered; ++begun) {
      open.Begin(begun,
                 RefillUntil(begins[begun].at, limits) - static_cast<double>(begins[begun].burst));
    }
    const auto after = std::upper_bound(begins.begin(), begins.end(), admission.asked,
                                        [](Duration at, const Begin& b) { return at < b.at; });
    open.Admit(static_cast<std::size_t>(after - begins.begin()) - 1,
               static_cast<double>(admission.cost));
    const double excess = open.worst().excess - RefillUntil(admission.answered, limits);
    if (excess > worst) {
      worst = excess;
      const Begin& begin = begins[open.worst().begin];
      // Less than a thousandth of a token may come from rounding.
      use = {.most =
                 static_cast<MilliTokens>(std::max(excess + static_cast<double>(begin.burst), 0.0)),
             .allowed = begin.burst,
             .begin = begin.at,
             .end = admission.answered};
    }
  }
  return use;
}

}  // namespace holdfast::cli
