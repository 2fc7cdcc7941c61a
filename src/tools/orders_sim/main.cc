// `holdfast-orders-sim` runs simulations of the order service from seeds, and checks that they
// catch the planted bugs. docs/internals/simulator.md describes it.
#include <array>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <fmt/core.h>

#include "common/base/log.h"
#include "tools/orders_sim/simulation.h"
#include "tools/scheduler/seed_runner.h"

namespace holdfast::orders {
namespace {

struct PlantedBug {
  const char* name;
  Bug bug;
  const char* rule;  // The bug counts as caught only by a violation that starts with this text.
};
constexpr auto kPlantedBugs = std::to_array<PlantedBug>({
    {"stock-back", Bug::kStockBackAfterTimeout, "the stock adds up"},
    {"new-key", Bug::kNewKeyAtRetry, "one request has one effect"},
    {"token-only", Bug::kTokenIsOnlyGuard, "an operation has one effect"},
    {"blind-expiry", Bug::kBlindExpiry, "an operation ends once"},
    {"refused-is-no", Bug::kRefusedCopyFails, "a caller is told only what the record says"},
    {"marked-first", Bug::kMarksBeforeDelivery, "an event is marked after"},
    {"applied-twice", Bug::kMirrorAppliesTwice, "the other region"},
    {"overtaking", Bug::kEventsOvertake, "an event goes out when"},
    {"shared-mark", Bug::kDestinationsShareMark, "an event is kept until each destination has it"},
    {"lockstep", Bug::kDestinationWaitsForOthers, "a destination that is down delays no other"},
    {"double-refund", Bug::kCancelRefundsAgain, "no more is refunded than was charged"},
    {"overpaid-return", Bug::kRefundExceedsPayment, "no more is refunded than was charged"},
    {"rounded-discount", Bug::kDiscountRoundedPerReturn, "a discount is shared in proportion"},
    {"blind-count", Bug::kCountIgnoresReceipts, "a count sets the stock"},
    {"reused-event-id", Bug::kEpochFromBackup, "an event id names one entry"},
    {"unpaused-expiry", Bug::kExpiryIgnoresPause, "expiry waits for the operator"},
    {"paused-new-cart", Bug::kPauseCoversNewCarts, "a new reservation expires during the pause"},
    {"revived-order", Bug::kRestoredOperationRuns, "a restore runs no request by itself"},
    {"ordered-removed", Bug::kRemovalIgnoresOrders, "a removed item was never ordered"},
    {"late-receipt", Bug::kReceiptIgnoresRemoval, "a removed item gets no units"},
    {"late-count", Bug::kLateCountIgnoresSales, "every unit on sale is on the shelf"},
    {"counted-twice", Bug::kLateReceiptIgnoresCount, "every unit on sale is on the shelf"},
    {"lost-delivery", Bug::kLateCountIgnoresDelivery, "a count loses no delivery"},
    {"expired-paid", Bug::kExpiryIgnoresClaims, "a buyer who has paid in time gets the units"},
    {"earlier-cart", Bug::kCartRequestsOvertake, "a buyer gets the last cart"},
    {"shipped-twice", Bug::kEventLacksKeyHash, "the warehouse ships an order once"},
    {"remembered-no", Bug::kSoldOutFromMemory, "no unit is stranded"},
    {"false-gap", Bug::kChainNamesUnfinished, "an event follows committed operations"},
});

// The result of one run, with the field names that sim::RunSeeds expects.
struct SeedResult {
  std::string violation;
  std::string trace;
  std::map<std::string, std::int64_t> counts;
};

SeedResult SimulateSeed(std::uint64_t seed) {
  auto [violation, trace, counts] = RunSimulation(seed);
  return {std::move(violation), std::move(trace), std::move(counts)};
}

bool RunAndReport(const sim::SeedOptions& options) {
  std::map<std::string, std::int64_t> counts;
  std::uint64_t failed = 0;
  sim::RunSeeds(options, SimulateSeed, [&](std::uint64_t seed, const SeedResult& result) {
    if (!result.violation.empty()) {
      ++failed;
      fmt::print("holdfast-orders-sim --seed {}: {}\n", seed, result.violation);
    }
    for (const auto& [name, count] : result.counts) {
      counts[name] += count;
    }
  });
  for (const auto& [name, count] : counts) {
    fmt::print("{:>9} {}\n", count, name);
  }
  fmt::print("{} seeds, {} failed\n", options.seeds, failed);
  return failed == 0;
}

bool CatchPlantedBugs(const sim::SeedOptions& options) {
  bool all_caught = true;
  for (const PlantedBug& planted : kPlantedBugs) {
    const auto violation_of = [&](std::uint64_t seed) {
      const std::string violation = SimulateSeed(seed).violation;
      return violation.starts_with(planted.rule) ? violation : "";
    };
    if (options.planted == "all" || options.planted == planted.name) {
      all_caught =
          sim::CatchPlantedBug(options, planted.name, planted.bug, violation_of) && all_caught;
    }
  }
  return all_caught;
}

int RunProgram(const sim::SeedOptions& options) {
  log::SetLevel(options.log ? log::Level::kDebug : log::Level::kNone);
  if (options.trace) {
    sim::PrintTraces(options, [](std::uint64_t seed) {
      const SeedResult result = SimulateSeed(seed);
      return sim::TracedRun{result.trace, result.violation};
    });
    return cli::kDone;
  }
  const bool passed = options.planted.empty() ? RunAndReport(options) : CatchPlantedBugs(options);
  return passed ? cli::kDone : cli::kFailed;
}

int Main(std::vector<const char*> arguments) {
  sim::SimulatorProgram program{
      .name = "holdfast-orders-sim",
      .purpose = "Simulate the order service under faults, once for each seed.",
      .defaults = {.seeds = 1000, .twice_percent = 2},
      .planted_bugs = {},
      .add_flags = {},
      .run = RunProgram};
  for (const PlantedBug& planted : kPlantedBugs) {
    program.planted_bugs.emplace_back(planted.name);
  }
  return sim::RunSimulatorProgram(program, std::move(arguments));
}

}  // namespace
}  // namespace holdfast::orders

int main(int argc, char** argv) {
  return holdfast::orders::Main({argv, argv + argc});
}
