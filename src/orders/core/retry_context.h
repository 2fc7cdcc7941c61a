// One piece of work at the store, with one deadline: sends each question until an answer allows a
// conclusion, and keeps the evidence.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/task.h"
#include "holdfast/result.h"
#include "orders/core/store_outcome.h"
#include "orders/core/order_service.h"

namespace holdfast::orders {

// One copy, and what was heard of it.
struct Attempt {
  WallTime at{};
  Cause step = Cause::kBegin;
  std::int64_t attempt = 0;
  Conclusion answer = Conclusion::kDone;
  std::string key = {};
  std::string condition = {};
  std::string text = {};
  std::string request_id = {};
  static void Fields(auto& self, auto& io) {
    io("at", self.at)("step", self.step)("attempt", self.attempt)("answer", self.answer);
    io.Maybe("key", self.key).Maybe("condition", self.condition).Maybe("text", self.text);
    io.Maybe("request_id", self.request_id);
  }
};

struct Heard {
  Conclusion conclusion = Conclusion::kUnknown;
  Answer answer = {};

  bool done() const { return conclusion == Conclusion::kDone; }
  // kInternal if it was rejected, else kUnavailable.
  Error error() const;
};

class Errand {
 public:
  explicit Errand(Shop& shop) : Errand(shop, shop.settings.patience) {}
  Errand(Shop& shop, Duration patience) : shop_(shop), deadline_(shop.world.Ticks() + patience) {}

  // For the log.
  void IsAbout(const std::string& operation, const std::string& traceparent);

  // The same bytes, until a conclusion calls for no other copy or patience ends.
  Task<Heard> Send(Cause cause, const Question& question);
  Task<Result<Record>> Read(Cause cause, Key key);
  Task<Result<std::vector<Record>>> ReadAll(Cause cause, const std::vector<Key>& keys);
  // False, at once: patience would end before.
  Task<bool> BackOff(Conclusion conclusion, int copies);

  Shop& shop() const { return shop_; }
  // From the first one on that was not simply done; the middle of a long row is left out.
  const std::vector<Attempt>& attempts() const { return attempts_; }
  // A write was sent of which nothing is known.
  bool met_silence() const { return met_silence_; }

 private:
  Task<Answer> AskInTurn(const Question& question, const std::set<std::string>& items);
  void Count(Cause cause, const Question& question, const Heard& heard);
  void Note(Cause cause, const Question& question, const Heard& heard, int copy);

  Shop& shop_;
  const BootTime deadline_;
  std::string operation_ = "-";
  std::string traceparent_ = "-";
  std::vector<Attempt> attempts_;
  bool met_silence_ = false;
};

// One page, as an errand by itself.
Task<Result<Answer>> ReadPage(Shop& shop, Cause cause, const Select& select);

}  // namespace holdfast::orders
