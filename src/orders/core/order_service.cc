// Connects the components of an order service.
#include "orders/core/order_service.h"

#include <utility>

namespace holdfast::orders {

OrderService::OrderService(Settings settings, Store& store, Environment& env, Peers* peers)
    : settings_(std::move(settings)),
      env_(env),
      queues_(settings_.queued_items, env, peers),
      schedule_(settings_.poll_interval, env, peers),
      store_(settings_.retry_timeout, settings_.seal, store, queues_, env, metrics_),
      stock_(env),
      planner_(settings_, store_.seal(), stock_, env),
      audit_(settings_.name, store_, env),
      recovery_(settings_.reconcile_after, settings_.give_up_after, env),
      operations_(store_, stock_, planner_, recovery_, audit_, settings_.single_commit),
      reconciler_(store_, operations_, recovery_, audit_, env, metrics_),
      relay_(settings_.region, store_, schedule_, metrics_),
      mirror_(store_, stock_, metrics_),
      checker_(store_, env, metrics_),
      backlog_(settings_.reconcile_after, settings_.destinations, store_, env) {}

}  // namespace holdfast::orders
