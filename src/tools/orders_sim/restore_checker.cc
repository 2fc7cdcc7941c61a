// Remembers what each caller was told, and which requests a restore has left without an effect.
#include "tools/orders_sim/restore_checker.h"

#include "orders/core/json.h"
#include "orders/core/records.h"

namespace holdfast::orders {
namespace {

bool IsCommitted(MemoryStore& home, const std::string& hash) {
  return GetText(home.Peek(OperationKey(hash)), "state") == NameOf(State::kCommitted);
}

}  // namespace

void RestoreChecker::OnRequest(const std::string& hash) {
  callers_[hash].expects_no_effect = false;
}

void RestoreChecker::OnResponse(const std::string& hash, State told) {
  if (told >= State::kCommitted) {
    callers_[hash].told = told;
  }
}

void RestoreChecker::OnRestore(MemoryStore& home) {
  for (auto& [hash, caller] : callers_) {
    caller.expects_no_effect = !IsCommitted(home, hash);
  }
}

std::string RestoreChecker::FindUnrequestedEffect(MemoryStore& home) const {
  for (const auto& [hash, caller] : callers_) {
    if (caller.expects_no_effect && IsCommitted(home, hash)) {
      return hash + " is committed, and its caller was told " + NameOf(caller.told);
    }
  }
  return "";
}

}  // namespace holdfast::orders
