// Transactions: all actions are decided on the same state, and take effect together or not at all.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/tables.h"
#include "dynamodb/items/write_buffer.h"

namespace holdfast::items {

using Places = std::set<std::string, std::less<>>;

struct Plan {
  Draft draft = {};
  std::vector<std::string> places = {};  // of the items, in the order of the actions
  std::vector<Consumed> consumed = {};   // one for each table
  std::vector<std::pair<std::string, HalfUnits>> reads = {};  // what a repetition costs
};

// `held`: items that other transactions hold.
Answer<Plan> Prepare(const Transaction& transaction, const Tables& tables, const Turn& turn,
                     const Places& held);

// `Transaction cancelled, please refer ...` with the codes of the reasons.
Refused Canceled(std::vector<Reason>&& reasons);
Reason Conflicted();
const char* ReasonName(ReasonCode code);

}  // namespace holdfast::items
