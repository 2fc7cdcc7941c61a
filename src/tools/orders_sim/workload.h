// The random requests of the simulator's callers.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "orders/core/model.h"
#include "tools/orders_sim/virtual_environment.h"

namespace holdfast::orders {

// There are few items and units, so that requests compete. Changes go to the latest orders, as the
// callers knew them, so that many of them are out of date.
class Workload {
 public:
  explicit Workload(VirtualEnvironment& env) : env_(env) {}

  Request MakeRequest();
  // Reports an order that a caller was told about.
  void Remember(const Order& order);
  std::string AnyItem();

 private:
  Request MakeMistake();
  Request MakeStockRequest();
  Request MakeOrderChange(const Order& order);
  std::vector<Line> MakeLines();
  std::vector<Charge> MakeCharges();

  VirtualEnvironment& env_;
  const std::int64_t items_ = env_.Between(1, 3);
  const std::int64_t quantity_max_ = env_.OneIn(3) ? 1 : 4;
  const bool counts_often_ = env_.OneIn(4);
  const bool removes_items_ = env_.OneIn(4);
  // Whether requests refund amounts, keep fees and share discounts.
  const bool refunds_vary_ = env_.OneIn(2);
  std::vector<Order> orders_;
};

}  // namespace holdfast::orders
