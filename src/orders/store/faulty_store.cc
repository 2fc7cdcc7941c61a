// Parses fault rates and injects the faults.
#include "orders/store/faulty_store.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "common/base/text.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

constexpr std::array<std::pair<std::string_view, double Faults::*>, 8> kFaultNames = {{
    {"drop", &Faults::drop},
    {"drop-after", &Faults::drop_after},
    {"late", &Faults::late},
    {"twice", &Faults::twice},
    {"conflict", &Faults::conflict},
    {"throttle", &Faults::throttle},
    {"in-progress", &Faults::in_progress},
    {"reject", &Faults::reject},
}};

StoreResponse InjectedResponse(StoreStatus status, const std::string& fault) {
  return {.status = status, .text = "a fault on demand: " + fault};
}

}  // namespace

Result<Faults> ParseFaults(std::string_view text) {
  Faults faults;
  while (!Trim(text).empty()) {
    const std::string_view rule = CutAt(text, ',');
    std::string_view chance = rule;
    const std::string name = Lower(Trim(CutAt(chance, '=')));
    chance = Trim(chance);
    const auto* row = std::find_if(kFaultNames.begin(), kFaultNames.end(),
                                   [&](const auto& one) { return one.first == name; });
    double percent = -1;
    const char* end = std::from_chars(chance.begin(), chance.end(), percent).ptr;
    if (row == kFaultNames.end() || Trim({end, chance.end()}) != "%" ||
        !(percent >= 0 && percent <= 100)) {
      return InvalidArgument(
          "faults",
          "drop, drop-after, late, twice, conflict, throttle, in-progress or reject, =0% .. 100%",
          Quoted(rule) + " is not a fault such as drop-after=5%");
    }
    faults.*row->second = percent / 100;
  }
  return faults;
}

Task<StoreResponse> FaultyStore::Send(const StoreRequest& request) {
  const auto* transaction = std::get_if<Transaction>(&request);
  const bool writes = transaction != nullptr || std::holds_alternative<Write>(request);
  if (Roll(faults_.drop)) {
    co_return InjectedResponse(StoreStatus::kUnknown, "drop");
  }
  if (writes && Roll(faults_.late)) {
    copies_.Add(DeliverLater(request));
    co_return InjectedResponse(StoreStatus::kUnknown, "late");
  }
  if (transaction != nullptr && Roll(faults_.in_progress)) {
    copies_.Add(DeliverLater(request));
    co_return InjectedResponse(StoreStatus::kInProgress, "in-progress");
  }
  if (writes && Roll(faults_.twice)) {
    copies_.Add(DeliverLater(request));
  }
  if (Roll(faults_.reject)) {
    co_return InjectedResponse(StoreStatus::kRejected, "reject");
  }
  if (Roll(faults_.throttle)) {
    co_return InjectedResponse(StoreStatus::kThrottled, "throttle");
  }
  if (writes && Roll(faults_.conflict)) {
    StoreResponse refused = InjectedResponse(StoreStatus::kRefused, "conflict");
    refused.reasons.resize(transaction == nullptr ? 1 : transaction->size());
    refused.reasons[env_.Random() % refused.reasons.size()] = CancelReason::kConflict;
    co_return refused;
  }
  StoreResponse response = co_await real_.Send(request);
  if (writes && Roll(faults_.drop_after)) {
    co_return InjectedResponse(StoreStatus::kUnknown, "drop-after");
  }
  co_return response;
}

bool FaultyStore::Roll(double chance) {
  constexpr std::uint64_t kSteps = 1'000'000;
  return chance > 0 && static_cast<double>(env_.Random() % kSteps) < chance * kSteps;
}

Task<> FaultyStore::DeliverLater(const StoreRequest& original) {
  // The request is copied because its sender does not wait for this task.
  const auto copy = std::make_unique<const StoreRequest>(original);
  co_await env_.Pause(env_.RandomDuration(faults_.late_by));
  co_await real_.Send(*copy);
  co_return Done();
}

}  // namespace holdfast::orders
