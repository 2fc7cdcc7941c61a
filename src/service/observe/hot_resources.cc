#include "service/observe/hot_resources.h"

#include <algorithm>
#include <numeric>
#include <tuple>

#include "service/core/hash.h"

namespace holdfast::observe {

HotResources::HotResources(std::size_t places) : places_max_(std::min(places, kPlacesMax)) {
  places_.reserve(places_max_);
  counts_.reserve(places_max_);
  index_.reserve(4 * places_max_);  // what is erased leaves marks; with room they are swept rarely
}

void HotResources::Advance(Timestamp now) {
  if (!begun_) {
    began_ = halved_at_ = now;
    begun_ = true;
  }
  now_ = now;
  // State time moves by at most a second with a batch.
  while (now_ - halved_at_ >= kHalving) {
    Halve();
    halved_at_ += kHalving;
  }
}

// Halving rounds down, errors up: a count stays within its error of the truth.
void HotResources::Halve() {
  for (std::size_t i = 0; i < places_.size(); ++i) {
    counts_[i] /= 2;
    places_[i].error = std::min(counts_[i], (places_[i].error + 1) / 2);
    places_[i].acquires /= 2;
    places_[i].waits /= 2;
  }
  operations_ /= 2;
  hand_ = 0;
  floor_ = 0;
}

void HotResources::Add(std::string_view name_space, std::string_view resource, bool acquire,
                       bool wait) {
  if (places_max_ == 0) {
    return;
  }
  const std::size_t place = PlaceOf(name_space, resource);
  ++operations_;
  ++counts_[place];
  places_[place].acquires += acquire ? 1 : 0;
  places_[place].waits += wait ? 1 : 0;
}

std::size_t HotResources::PlaceOf(std::string_view name_space, std::string_view resource) {
  const std::uint64_t hash = core::Hash64(resource, core::Hash64(name_space));
  if (const auto found = index_.find(hash); found != index_.end()) {
    return found->second;
  }
  std::size_t at = places_.size();
  if (at < places_max_) {
    places_.emplace_back();
    counts_.push_back(0);
  } else {
    // Whoever is new inherits the smallest count, as the most that it may have had before.
    at = Smallest();
    index_.erase(places_[at].hash);
  }
  Place& place = places_[at];
  place.hash = hash;
  place.name_space.assign(name_space);
  place.resource.assign(resource);
  place.error = counts_[at];
  place.acquires = 0;
  place.waits = 0;
  index_.emplace(hash, at);
  return at;
}

// Counts only rise between two halvings, so what the hand has passed stays above the floor, and a
// round that begins with the true minimum serves all places that have it.
std::size_t HotResources::Smallest() {
  while (hand_ < counts_.size() && counts_[hand_] > floor_) {
    ++hand_;
  }
  if (hand_ == counts_.size()) {
    const auto smallest = std::min_element(counts_.begin(), counts_.end());
    floor_ = *smallest;
    hand_ = static_cast<std::size_t>(smallest - counts_.begin());
  }
  return hand_;
}

Duration HotResources::Window() const {
  // A halving period that lies k halvings back counts 2^-k.
  Duration window = now_ - halved_at_;
  Duration weight = kHalving / 2;
  for (Timestamp at = halved_at_; at > began_ && weight > Duration{}; at -= kHalving) {
    window += weight;
    weight /= 2;
  }
  return window;
}

std::vector<std::size_t> HotResources::Order() const {
  std::vector<std::size_t> order(places_.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::sort(order.begin(), order.end(), [this](std::size_t a, std::size_t b) {
    const Place& one = places_[a];
    const Place& other = places_[b];
    return counts_[a] != counts_[b] ? counts_[a] > counts_[b]
                                    : std::tie(one.name_space, one.resource) <
                                          std::tie(other.name_space, other.resource);
  });
  while (!order.empty() && counts_[order.back()] == 0) {
    order.pop_back();
  }
  return order;
}

HotResource HotResources::Show(std::size_t place) const {
  const Place& from = places_[place];
  return {.name_space = from.name_space,
          .resource = from.resource,
          .operations = counts_[place],
          .error = from.error,
          .acquires = from.acquires,
          .waits = from.waits};
}

}  // namespace holdfast::observe
