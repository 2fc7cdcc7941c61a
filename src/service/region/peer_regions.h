// What a region's leader has to do with the other regions' leaders: it hails them, which tells how
// far they have seen the tier come (G12) and how their clocks run, and without the tier it asks for
// their promises (G9). Not thread-safe.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "service/core/domains/messages.h"
#include "service/region/member_adapters.h"
#include "service/region/tier.h"

namespace holdfast::region {

// Whether two clocks differ in rate by more than rho, from readings of the other one.
class ClockComparison {
 public:
  // `theirs` was read between `sent` and `received`. A difference is remembered for `window`.
  void Add(BootTime sent, BootTime theirs, BootTime received, Duration window);
  bool differs() const { return differs_; }

 private:
  struct Reading {
    BootTime sent{};
    BootTime theirs{};
    BootTime received{};
  };
  std::optional<Reading> base_;
  bool differs_ = false;
};

class Neighbours {
 public:
  struct Neighbour {
    bool answers = false;
    int failures = 0;          // hails in a row that it has not answered
    int reverse_failures = 0;  // answers in a row which said that it cannot reach this region
    Duration round_trip{};
    ClockComparison clock;
    std::pair<Id128, std::uint64_t> leader;  // whose clock that is: its log and epoch
    BootTime hail_at{};
    bool hailing = false;
    BootTime ask_at{};
    bool asking = false;
    // By domain: the epoch for which it has promised last, and when that was asked.
    std::map<std::string, std::pair<std::uint64_t, BootTime>> promises;
  };

  Neighbours(Courier& courier, std::string own) : courier_(courier), own_(std::move(own)) {}

  // Both ask each region of `world`, which is the log's, at most four times in a validity.
  void Hail(const core::World& world, BootTime now);
  void AskForPromises(const core::World& world, const std::vector<core::DomainEpoch>& domains,
                      BootTime now);
  // When the oldest of the promises of all other regions was asked for; nothing if one is missing.
  std::optional<BootTime> PromisedSince(const core::World& world, const core::DomainEpoch& domain,
                                        BootTime now) const;

  // Null: it was never asked.
  const Neighbour* Find(const std::string& region) const;
  Progress heard() const { return heard_; }

 private:
  void OnHail(const std::string& region, const core::World& world, engine::Reply& reply,
              BootTime sent, BootTime now);

  Courier& courier_;
  const std::string own_;
  std::map<std::string, Neighbour> neighbours_;
  Progress heard_;
};

}  // namespace holdfast::region
