// What the buyers and the clerk send, and when.
#include "tools/orders_sim/shop_actors.h"

#include <fmt/core.h>

namespace holdfast::orders {
namespace {

using Code = SubmitResult::Code;

constexpr const char* kTill = "till";

std::vector<Line> UnitsFromShelf(std::int64_t units) {
  return {{ShopChecker::kItem, units, 100}};
}

}  // namespace

void ShopActors::Open(Duration length, TaskGroup& tasks) {
  closes_at_ = env_.MonotonicNow() + length;
  if (!std::exchange(clerk_is_working_, true)) {
    tasks.Add(RunClerk());
  }
  for (Checkout& checkout : checkouts_) {
    if (!checkout.is_running && facts_.IsSold(checkout.buyer)) {
      tasks.Add(RunCheckout(checkout, env_.RandomDuration(length / 3)));
    }
  }
  for (std::int64_t buyers = env_.Between(3, 8); buyers > 0; --buyers) {
    const Duration delay = env_.RandomDuration(length);
    tasks.Add(RunCheckout(checkouts_.emplace_back(MakeCheckout()), delay));
  }
}

ShopActors::Checkout ShopActors::MakeCheckout() {
  Checkout checkout{.buyer = fmt::format("buyer {}", checkouts_.size()), .first = {}, .steps = {}};
  checkout.first = {.kind = env_.OneIn(3) ? Kind::kBuy : Kind::kReserve,
                    .customer = checkout.buyer,
                    .currency = "EUR",
                    .lines = UnitsFromShelf(env_.Between(1, 2))};
  if (checkout.first.kind == Kind::kReserve) {
    checkout.first.hold_seconds = env_.Between(2, 20);
    for (std::int64_t changes = env_.Between(-1, 2); changes > 0; --changes) {
      checkout.steps.push_back(
          env_.OneIn(4)
              ? Request{.kind = Kind::kExtend, .hold_seconds = env_.Between(2, 20)}
              : Request{.kind = Kind::kChange, .lines = UnitsFromShelf(env_.Between(1, 3))});
    }
    checkout.steps.push_back({.kind = Kind::kConfirm});
  }
  return checkout;
}

const KeyedRequest& ShopActors::AddKey(const std::string& key, Request request) {
  request.note = key;
  return requests_.emplace_back(KeyedRequest{kTill, key, std::move(request)});
}

Task<SubmitResult> ShopActors::SendUntilAccepted(const KeyedRequest& keyed) {
  for (;;) {
    SubmitResult result = co_await send_(keyed);
    if (result.code != Code::kUnknown) {
      co_return result;
    }
    co_await env_.Pause(Millis(100) + env_.RandomDuration(Seconds(2)));
  }
}

Task<> ShopActors::RunCheckout(Checkout& checkout, Duration delay) {
  checkout.is_running = true;
  co_await env_.Pause(delay);
  const KeyedRequest& first = AddKey(checkout.buyer, checkout.first);
  SubmitResult created = co_await SendUntilAccepted(first);
  while (created.code == Code::kAccepted || created.code == Code::kStillRunning) {
    co_await env_.Pause(Seconds(2));
    created = co_await SendUntilAccepted(first);
  }
  const bool exists = created.operation.state == State::kCommitted;
  for (std::size_t i = 0; exists && i < checkout.steps.size(); ++i) {
    co_await env_.Pause(env_.RandomDuration(Seconds(checkout.first.hold_seconds) / 2));
    Request step = checkout.steps[i];
    step.order = created.operation.id;
    const KeyedRequest& keyed = AddKey(fmt::format("{}/{}", step.order, i), step);
    const std::string request = HashOfKey(kTill, keyed.key);
    if (step.kind == Kind::kConfirm) {
      facts_.OnPayment(request);
    }
    const SubmitResult result = co_await SendUntilAccepted(keyed);
    if (step.kind == Kind::kChange && result.code != Code::kInvalid) {
      facts_.OnCartChange(checkout.buyer, request, step.lines.front().quantity);
    }
  }
  checkout.is_running = false;
  co_return Done();
}

const KeyedRequest& ShopActors::ChooseClerkTask() {
  const std::string key = fmt::format("clerk {}", requests_.size());
  const std::string request = HashOfKey(kTill, key);
  const std::string item = ShopChecker::kItem;
  if (!requests_.empty() && env_.OneIn(2)) {
    return AddKey(key,
                  {.kind = Kind::kCount, .item = item, .quantity = facts_.CountShelf(request)});
  }
  if (const auto order = env_.OneIn(2) ? facts_.TakeShippedOrder() : std::nullopt) {
    facts_.PutOnShelf(request, 1);
    return AddKey(key, {.kind = Kind::kReturn, .order = *order, .parts = {{item, 1}}});
  }
  const std::int64_t units = env_.Between(2, 6);
  facts_.PutOnShelf(request, units);
  return AddKey(key, {.kind = Kind::kReceive, .item = item, .quantity = units});
}

Task<> ShopActors::RunClerk() {
  while (env_.MonotonicNow() < closes_at_) {
    const KeyedRequest& keyed = ChooseClerkTask();
    co_await SendUntilAccepted(keyed);
    // Requests that come within a second of each other count as simultaneous.
    co_await env_.Pause(Seconds(2) + env_.RandomDuration(Seconds(4)));
  }
  clerk_is_working_ = false;
  co_return Done();
}

}  // namespace holdfast::orders
