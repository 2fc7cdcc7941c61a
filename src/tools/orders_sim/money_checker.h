// Checks the amount of each refund against its request (rule O22), without the service's own rules.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "orders/core/model.h"

namespace holdfast::orders {

// Adds what `order` implies for each account to `balances`.
void AddBalances(const Order& order, std::map<std::string, std::int64_t>& balances);
// Returns the posting of `entry` to `account`, or zero if it has none.
std::int64_t GetPosting(const LedgerEntry& entry, const std::string& account);

// Returns the rule that `entry` breaks, or null. `entry` is what `request` made of `before`.
const char* FindBrokenMoneyRule(const Order& before, const Request& request,
                                const LedgerEntry& entry);

// Finds the request and the previous state of the order for each ledger entry.
class MoneyChecker {
 public:
  // Reports a request before it is submitted.
  void OnRequest(const Request& request);
  // Returns the rule that a new entry breaks, or null. The entries of a restored store may come in
  // any order. They are only remembered, because their requests are not known.
  const char* OnEntry(const LedgerEntry& entry);

 private:
  std::map<std::string, Request> requests_;  // By fingerprint.
  std::map<std::string, Order> orders_;      // The latest state of each, by id.
};

}  // namespace holdfast::orders
