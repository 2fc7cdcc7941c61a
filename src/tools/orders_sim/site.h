// Virtual time, and the tables of one region in it: what simulated lives and scenarios stand on.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "orders/core/world.h"
#include "orders/store/embedded_store.h"
#include "tools/scheduler/scheduler.h"

namespace holdfast::orders {

class VirtualWorld final : public World {
 public:
  explicit VirtualWorld(std::uint64_t seed) : dice_(seed) {}

  WallTime Now() override { return WallTime(Seconds(1'800'000'000) + Ticks().time_since_epoch()); }
  BootTime Ticks() override { return scheduler_.now(); }
  std::uint64_t Draw() override { return dice_(); }
  void After(Duration delay, std::function<void()> then) override {
    scheduler_.In(delay, std::move(then));
  }

  std::int64_t Between(std::int64_t least, std::int64_t most) {
    return least + static_cast<std::int64_t>(Draw() % static_cast<std::uint64_t>(most - least + 1));
  }
  bool OneIn(std::uint64_t count) { return Draw() % count == 0; }

  // Lets time pass until it is done.
  template <typename T>
  T Run(Task<T>&& task) {
    while (!task.done()) {
      const bool ran = scheduler_.RunNext();
      HF_CHECK(ran, "a task waits for nothing");
    }
    return task.Take();
  }
  void Pass(Duration time) { Run(Pause(time)); }

 private:
  std::mt19937_64 dice_;
  sim::Scheduler scheduler_{BootTime{}};
};

// The same world, for somebody whose time of day is wrong.
class SkewedWorld final : public World {
 public:
  explicit SkewedWorld(World& real) : real_(real) {}
  WallTime Now() override { return real_.Now() + ahead_; }
  BootTime Ticks() override { return real_.Ticks(); }
  std::uint64_t Draw() override { return real_.Draw(); }
  void After(Duration delay, std::function<void()> then) override {
    real_.After(delay, std::move(then));
  }
  void Jump(Duration by) { ahead_ += by; }

 private:
  World& real_;
  Duration ahead_{0};
};

// Tables in memory, reached as DynamoDB is or as the embedded store is. Answers at once.
class Site final : public Store {
 public:
  Site(VirtualWorld& world, bool over_the_wire);

  Task<Answer> Ask(const Question& question) override;
  // Hears of the records of each write that took effect.
  void Watch(std::function<void(const std::vector<Key>&)> watcher) {
    watcher_ = std::move(watcher);
  }
  void ForgetTokens() { clock_.Jump(Seconds(601)); }

  // Behind the back of everybody. An empty record is none.
  Record Peek(const Key& key);
  void Poke(const Key& key, const Record& record);

 private:
  SkewedWorld clock_;
  const std::unique_ptr<keyspace::Keyspace> keyspace_;
  const std::unique_ptr<items::Store> items_;
  EmbeddedStore embedded_;
  DynamoStore dynamo_;
  Store& used_;
  std::function<void(const std::vector<Key>&)> watcher_;
};

}  // namespace holdfast::orders
