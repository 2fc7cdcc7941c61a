// The per-item queues, and when their cluster-wide locks are acquired and released.
#include "orders/core/item_queues.h"

#include "orders/core/records.h"

namespace holdfast::orders {
namespace {

// The lock is kept for this many transactions, because a handover after each one would cost as much
// as the transaction itself.
constexpr int kTurnsPerLock = 16;

}  // namespace

ItemQueues::ItemQueues(const std::vector<std::string>& items, Environment& env, Peers* peers)
    : env_(env), peers_(peers) {
  for (const std::string& item : items) {
    queues_[item];
  }
}

std::set<std::string> ItemQueues::FindQueuedItems(const StoreRequest& request) const {
  std::set<std::string> items;
  const auto* transaction = std::get_if<Transaction>(&request);
  if (transaction == nullptr || queues_.empty()) {
    return items;
  }
  for (const Write& write : *transaction) {
    std::string item = SplitKey(write.key.id).first;
    if (write.key.table == Table::kStock && queues_.contains(item)) {
      items.insert(std::move(item));
    }
  }
  return items;
}

Task<> ItemQueues::Enter(const std::string& item) {
  Queue& queue = queues_.at(item);
  if (std::exchange(queue.taken, true)) {
    co_await queue.waiting.emplace_back().Wait();
  }
  HF_CHECK(queue.taken, "a queue stays taken while it is handed over");
  if (queue.turns++ == 0 && peers_ != nullptr) {
    queue.lock = co_await peers_->Lock(item);
  }
  co_return Done();
}

void ItemQueues::Leave(const std::string& item) {
  Queue& queue = queues_.at(item);
  HF_CHECK(queue.taken, "only the head of a queue leaves it");
  queue.taken = !queue.waiting.empty();
  if (!queue.taken || queue.turns >= kTurnsPerLock) {
    queue.lock.reset();
    queue.turns = 0;
  }
  if (queue.taken) {
    env_.After(Duration(0), [next = queue.waiting.front()] { next.Keep(); });
    queue.waiting.pop_front();
  }
}

std::size_t ItemQueues::waiting() const {
  std::size_t count = 0;
  for (const auto& [item, queue] : queues_) {
    count += queue.waiting.size();
  }
  return count;
}

}  // namespace holdfast::orders
