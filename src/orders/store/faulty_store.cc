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

Answer MadeUp(Verdict verdict, const std::string& fault) {
  return {.verdict = verdict, .text = "a fault on demand: " + fault};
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

Task<Answer> FaultyStore::Ask(const Question& question) {
  const auto* transaction = std::get_if<Transaction>(&question);
  const bool writes = transaction != nullptr || std::holds_alternative<Write>(question);
  if (Happens(faults_.drop)) {
    co_return MadeUp(Verdict::kUnknown, "drop");
  }
  if (writes && Happens(faults_.late)) {
    copies_.Add(ArriveLater(question));
    co_return MadeUp(Verdict::kUnknown, "late");
  }
  if (transaction != nullptr && Happens(faults_.in_progress)) {
    copies_.Add(ArriveLater(question));
    co_return MadeUp(Verdict::kInProgress, "in-progress");
  }
  if (writes && Happens(faults_.twice)) {
    copies_.Add(ArriveLater(question));
  }
  if (Happens(faults_.reject)) {
    co_return MadeUp(Verdict::kRejected, "reject");
  }
  if (Happens(faults_.throttle)) {
    co_return MadeUp(Verdict::kThrottled, "throttle");
  }
  if (writes && Happens(faults_.conflict)) {
    Answer refused = MadeUp(Verdict::kRefused, "conflict");
    refused.reasons.resize(transaction == nullptr ? 1 : transaction->size());
    refused.reasons[world_.Draw() % refused.reasons.size()] = Reason::kConflict;
    co_return refused;
  }
  Answer answer = co_await real_.Ask(question);
  if (writes && Happens(faults_.drop_after)) {
    co_return MadeUp(Verdict::kUnknown, "drop-after");
  }
  co_return answer;
}

bool FaultyStore::Happens(double chance) {
  constexpr std::uint64_t kSteps = 1'000'000;
  return chance > 0 && static_cast<double>(world_.Draw() % kSteps) < chance * kSteps;
}

Task<> FaultyStore::ArriveLater(const Question& original) {
  const auto copy = std::make_unique<const Question>(original);  // its sender will not wait
  co_await world_.Pause(world_.DrawUpTo(faults_.late_by));
  co_await real_.Ask(*copy);
  co_return Done();
}

}  // namespace holdfast::orders
