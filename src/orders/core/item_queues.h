// For items so hot that their transactions would mostly cancel each other: they go one after the
// other, first come first served. With peers the head of the queue holds the item's lock, too.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/base/task.h"
#include "orders/core/store.h"
#include "orders/core/environment.h"

namespace holdfast::orders {

class ItemQueues {
 public:
  ItemQueues(const std::vector<std::string>& items, World& world, Peers* peers);

  // The items with a queue that it changes. Entered in this order, nobody waits in a circle.
  std::set<std::string> NeededFor(const Question& question) const;
  Task<> Enter(const std::string& item);
  void Leave(const std::string& item);
  std::size_t waiting() const;

 private:
  struct Queue {
    bool taken = false;
    std::deque<Promise<>> waiting;
    std::shared_ptr<void> lock;
    int turns = 0;  // under this lock
  };

  World& world_;
  Peers* const peers_;
  std::map<std::string, Queue> queues_;
};

}  // namespace holdfast::orders
