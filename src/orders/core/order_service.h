// One order service, as its parts see it. Nothing in here outlives a crash, and nothing has to.
#pragma once

#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/task.h"
#include "orders/core/item_queues.h"
#include "orders/core/metrics.h"
#include "orders/core/records.h"
#include "orders/core/store.h"
#include "orders/core/environment.h"

namespace holdfast::orders {

struct Settings {
  Role role = Role::kHome;
  std::string name = "orders";   // of this service, in audit rows
  std::string region = "local";  // in events
  // Beyond the 5 s after which a stalled transaction can be finished, and before the reconciler.
  Duration patience = Seconds(8);
  Duration reconcile_after = Seconds(10);
  Duration give_up_after = Seconds(3600);
  Duration look_every = Seconds(1);
  Duration hold = Seconds(900);  // of a reservation that names none
  std::int64_t shards = 1;       // of a new item that names none
  std::vector<std::string> queued_items = {};
  std::size_t changes_max = kChangesMax;
};

struct Shop {
  Shop(Settings its_settings, Store& its_store, World& its_world, Peers* its_peers = nullptr)
      : settings(std::move(its_settings)),
        store(its_store),
        world(its_world),
        peers(its_peers),
        queues(settings.queued_items, world, peers) {}

  // As exact as it is stored.
  WallTime Now() const { return std::chrono::floor<std::chrono::milliseconds>(world.Now()); }
  bool Leads() const { return peers == nullptr || peers->Leads(); }

  const Settings settings;
  Store& store;
  World& world;
  Peers* const peers;
  ItemQueues queues;
  Meter meter;
  std::unordered_map<std::string, std::pair<Item, BootTime>>
      known_items;  // and when they were read
  TaskGroup tasks;  // last, so that they end first
};

}  // namespace holdfast::orders
