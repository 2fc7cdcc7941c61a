// The fixture of the scenario tests: one order service on a scripted store and sink, in virtual
// time. The simulator's invariant checker watches every test.
#pragma once

#include <gtest/gtest.h>

#include "common/base/log.h"
#include "orders/core/order_service.h"
#include "tools/orders_sim/invariant_checker.h"

namespace holdfast::orders {

using Code = SubmitResult::Code;

class Scenario : public ::testing::Test, public Store, public Sink {
 public:
  Scenario() {
    log::SetLevel(log::Level::kNone);
    store.Watch([this](const std::vector<Key>& keys) { checker.OnWrite(keys); });
    service.emplace(Settings(), *this, env);
  }
  ~Scenario() override {
    checker.ExpectNoUnrequestedEffect();
    EXPECT_EQ(checker.violation().substr(0, checker.violation().find(':')), expected_violation);
  }

  Task<StoreResponse> Send(const StoreRequest& request) override {
    std::optional<StoreResponse> response = interceptor ? interceptor(request) : std::nullopt;
    co_return response.has_value() ? *response : Apply(request);
  }
  Task<Delivery> Deliver(const OutgoingEvent& outgoing) override {
    const Event event = *FromJson<Event>(outgoing.text);
    checker.OnEventSent(event);
    if (const auto found = sink_failures.find(event.aggregateid); found != sink_failures.end()) {
      // This is a copy because the test may clear `sink_failures` during the pause.
      const Delivery::Code failure = found->second;
      co_await env.Pause(sink_delay);
      co_return Delivery{failure, "no"};
    }
    checker.OnEventAcknowledged(event);
    delivered.push_back(event.id);
    co_return Delivery();
  }

  StoreResponse Apply(const StoreRequest& request) { return store.Send(request).Take(); }
  // Passes the next `times` requests of that type to `what` instead of the store. If `what` returns
  // nothing, the request reaches the store after all.
  template <typename Type>
  void Intercept(int times,
                 const std::function<std::optional<StoreResponse>(const StoreRequest&)>& what) {
    interceptor = [this, times,
                   what](const StoreRequest& request) mutable -> std::optional<StoreResponse> {
      if (!std::holds_alternative<Type>(request) || times-- <= 0) {
        return std::nullopt;
      }
      intercepted.push_back(request);
      return what(request);
    };
  }
  template <typename Type>
  void RespondWith(int times, const StoreResponse& response) {
    Intercept<Type>(times, [response](const StoreRequest&) { return response; });
  }

  SubmitResult Submit(const std::string& key, const Request& request,
                      OrderService* other = nullptr) {
    const KeyedRequest keyed{"shop", key, request};
    checker.OnRequest(keyed);
    SubmitResult result =
        env.Run((other != nullptr ? *other : *service).operations().Submit(keyed));
    checker.OnResponse(keyed, result);
    return result;
  }
  static Request RopeOrder(std::int64_t units = 1, Kind kind = Kind::kBuy) {
    return {.kind = kind, .customer = "c", .currency = "EUR", .lines = {{"rope", units, 100}}};
  }
  void Receive(std::int64_t units, std::int64_t shards = 1, const std::string& item = "rope") {
    Submit(std::to_string(env.Random()),
           {.kind = Kind::kReceive, .item = item, .quantity = units, .shards = shards});
  }
  // Returns an operation that stays PENDING because its commit got no response.
  Operation MakePendingOperation() {
    Receive(5);
    RespondWith<Transaction>(1000, {StoreStatus::kUnknown});
    const SubmitResult result = Submit("a", RopeOrder());
    EXPECT_EQ(result.code, Code::kAccepted);
    interceptor = nullptr;
    return result.operation;
  }
  // Buys the only unit of an item with two shards. Whenever a shard is read, the unit has just
  // moved to the other one.
  SubmitResult BuyMovingUnit() {
    Receive(2, 2);
    std::array<std::string, 2> orders;
    for (const char* key : {"x", "y"}) {
      const LedgerEntry entry = *FromJson<LedgerEntry>(Submit(key, RopeOrder()).operation.entry);
      orders.at(static_cast<std::size_t>(entry.changes[0].shard)) = entry.operation;
    }
    OrderService other({}, store, env);
    int moves = 0;
    const auto move_away_from = [&](std::size_t shard) {
      if (orders[1 - shard].empty()) {
        return;
      }
      Submit(std::to_string(++moves),
             {.kind = Kind::kCancel, .order = std::exchange(orders[1 - shard], "")}, &other);
      while (orders[shard].empty()) {
        const LedgerEntry entry = *FromJson<LedgerEntry>(
            Submit(std::to_string(++moves), RopeOrder(), &other).operation.entry);
        if (entry.changes[0].shard == static_cast<std::int64_t>(shard)) {
          orders[shard] = entry.operation;
        } else {
          Submit(std::to_string(++moves), {.kind = Kind::kCancel, .order = entry.operation},
                 &other);
        }
      }
    };
    move_away_from(0);
    interceptor = [&, rounds = 0](const StoreRequest& request) mutable {
      std::optional<StoreResponse> response;
      const auto* batch = std::get_if<BatchRead>(&request);
      if (const auto* commit = std::get_if<Transaction>(&request); commit && rounds == 0) {
        move_away_from(static_cast<std::size_t>(SplitKey((*commit)[1].key.id).second));
      } else if (batch != nullptr && ++rounds <= 2) {
        // A batch is no snapshot.
        std::vector<StoreResponse> reads;
        for (const std::string& id : batch->ids) {
          move_away_from(static_cast<std::size_t>(SplitKey(id).second));
          reads.push_back(Apply(Key{batch->table, id}));
        }
        response = MergeReads(*batch, std::move(reads));
      }
      return response;
    };
    return Submit("a", RopeOrder());
  }

  Counts Rope() { return ParseShard(store.Peek(ShardKey("rope", 0))).counts; }
  Operation Stored(const std::string& id) { return *ParseOperation(store.Peek(OperationKey(id))); }
  Order StoredOrder(const std::string& id) { return *ParseOrder(store.Peek(OrderKey(id))); }
  // Submits a request under a new key, and returns the reason of its failure, or "" for a commit.
  std::string Try(const Request& request) {
    const SubmitResult result = Submit(std::to_string(env.Random()), request);
    EXPECT_EQ(result.code, Code::kEnded) << result.error.message;
    const Result<Failure> failure = FromJson<Failure>(result.operation.failure);
    return failure.ok() ? failure->reason : "";
  }
  std::vector<Decision> Reconcile(std::size_t limit = 100, bool dry_run = false) {
    return env.Run(service->reconciler().RunOnce(limit, dry_run))->decisions;
  }
  Backlog ReadBacklog() { return *env.Run(service->backlog().Read()); }

  VirtualEnvironment env{1};
  MemoryStore store{env, true};
  InvariantChecker checker{store};
  std::string expected_violation;
  std::function<std::optional<StoreResponse>(const StoreRequest&)> interceptor;
  std::vector<StoreRequest> intercepted;
  std::map<std::string, Delivery::Code> sink_failures;  // By order id.
  Duration sink_delay = Millis(1);
  std::vector<std::string> delivered;
  std::optional<OrderService> service;
};

}  // namespace holdfast::orders
