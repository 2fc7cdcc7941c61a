// The people of a shop, who use the order service as its manual says: buyers, and a clerk who books
// deliveries and returns and counts the shelf. They take "accepted" for a promise, and go on with
// their next request without waiting for the result.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "tools/orders_sim/shop_checker.h"
#include "tools/orders_sim/virtual_environment.h"

namespace holdfast::orders {

class ShopActors {
 public:
  // Sends a request once to any service. The request stays valid for as long as this object.
  using Sender = std::function<Task<SubmitResult>(const KeyedRequest&)>;

  ShopActors(VirtualEnvironment& env, ShopChecker& facts, Sender send)
      : env_(env), facts_(facts), send_(std::move(send)) {}

  // Adds the people who come within `length` to `tasks`. After a restore, the shop also repeats the
  // checkouts that it has sold, as the runbook says.
  void Open(Duration length, TaskGroup& tasks);

 private:
  struct Checkout {
    std::string buyer;
    Request first;               // It creates the order.
    std::vector<Request> steps;  // These follow a reservation, and end with its confirmation.
    bool is_running = false;
  };

  Checkout MakeCheckout();
  const KeyedRequest& AddKey(const std::string& key, Request request);
  Task<SubmitResult> SendUntilAccepted(const KeyedRequest& keyed);
  Task<> RunCheckout(Checkout& checkout, Duration delay);
  const KeyedRequest& ChooseClerkTask();
  Task<> RunClerk();

  VirtualEnvironment& env_;
  ShopChecker& facts_;
  const Sender send_;
  std::deque<KeyedRequest> requests_;
  std::deque<Checkout> checkouts_;
  BootTime closes_at_{};
  bool clerk_is_working_ = false;
};

}  // namespace holdfast::orders
