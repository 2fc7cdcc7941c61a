// O10: events go out at least once, and in order for each order.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "orders/core/retry_context.h"

namespace holdfast::orders {

// The first four names and `payload` are those of Debezium's outbox.
struct Event {
  static constexpr std::int64_t kVersion = 1;

  std::string id = {};  // ORDER/SEQ
  std::string aggregatetype = {};
  std::string aggregateid = {};
  Kind type = Kind::kBuy;
  std::int64_t seq = 0;
  std::string region = {};
  std::int64_t schema_version = kVersion;
  Entry payload = {};
  static void Fields(auto& self, auto& io) {
    io("id", self.id)("aggregatetype", self.aggregatetype)("aggregateid", self.aggregateid);
    io("type", self.type)("seq", self.seq)("region", self.region);
    io("schema_version", self.schema_version)("payload", self.payload);
  }
};
Event EventOf(Entry entry, const std::string& region);

struct Delivery {
  enum class Is { kAcknowledged, kFailed, kRefused };  // for now; for good
  Is is = Is::kAcknowledged;
  std::string text = {};
  bool busy = false;  // the sink says that the failure is not about this event
};
constexpr auto NamesOf(Delivery::Is /*any*/) {
  return std::array{"acknowledged", "failed", "refused"};
}

class Sink {
 public:
  virtual ~Sink() = default;
  // Always ends. Many at once.
  virtual Task<Delivery> Deliver(const Event& event) = 0;
};

// Never ends.
Task<> KeepRelaying(Shop& shop, Sink& sink);

// An operator's word: the refused events of an order are to go out again. How many they are.
Task<Result<std::int64_t>> Resend(Shop& shop, const std::string& order, const std::string& who,
                                  const std::string& why);

// Their records, by number.
Task<Result<std::vector<Record>>> ReadEvents(Errand& errand, const std::string& order);

}  // namespace holdfast::orders
