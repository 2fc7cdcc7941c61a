// Serializes the transactions of items that are so contended that concurrent transactions would
// mostly cancel each other. Each such item has a first-in, first-out queue. If the service has
// peers, the head of the queue also holds the item's cluster-wide lock.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/base/task.h"
#include "orders/core/environment.h"
#include "orders/core/store.h"

namespace holdfast::orders {

class ItemQueues {
 public:
  // Creates a queue for each of `items`. `peers` is null for a service that runs alone.
  ItemQueues(const std::vector<std::string>& items, Environment& env, Peers* peers);

  // Returns the queued items that `request` changes. Callers enter them in this order, which
  // prevents deadlock.
  std::set<std::string> FindQueuedItems(const StoreRequest& request) const;
  // Waits until the caller is at the head of the queue of `item`.
  Task<> Enter(const std::string& item);
  // Passes the head of the queue to the next waiter. Each Enter() needs one Leave().
  void Leave(const std::string& item);
  // Returns the number of waiting transactions in all queues.
  std::size_t waiting() const;

 private:
  struct Queue {
    bool taken = false;
    std::deque<Promise<>> waiting;
    std::shared_ptr<void> lock;
    int turns = 0;  // The number of transactions under the current lock.
  };

  Environment& env_;
  Peers* const peers_;
  std::map<std::string, Queue> queues_;
};

}  // namespace holdfast::orders
