// The transactional outbox. Each commit stores an event; the relay delivers it at least once, and
// delivers the events of one order in sequence (rule O10 in docs/internals/protocols/orders.md).
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "orders/core/audit_log.h"
#include "orders/core/poll_schedule.h"
#include "orders/core/retry_context.h"

namespace holdfast::orders {

// An event as it is delivered. The first four fields and `payload` are named as in Debezium's
// outbox.
struct Event {
  static constexpr std::int64_t kVersion = 1;

  std::string id = {};  // ORDER/SEQ
  std::string aggregatetype = {};
  std::string aggregateid = {};
  Kind type = Kind::kBuy;
  std::int64_t seq = 0;
  std::string region = {};
  std::int64_t schema_version = kVersion;
  LedgerEntry payload = {};
  static void Fields(auto& self, auto& io) {
    io("id", self.id)("aggregatetype", self.aggregatetype)("aggregateid", self.aggregateid);
    io("type", self.type)("seq", self.seq)("region", self.region);
    io("schema_version", self.schema_version)("payload", self.payload);
  }
};
// Wraps a ledger entry as an event that comes from `region`.
Event MakeEvent(LedgerEntry entry, const std::string& region);

// The result of one attempt to deliver an event.
struct Delivery {
  // kFailed is temporary, and kRefused is permanent.
  enum class Code { kAcknowledged, kFailed, kRefused };
  Code code = Code::kAcknowledged;
  std::string text = {};
  bool busy = false;  // True if the sink is overloaded, so the event itself is not at fault.
};
constexpr auto NamesOf(Delivery::Code /*any*/) {
  return std::array{"acknowledged", "failed", "refused"};
}

// The destination of events.
class Sink {
 public:
  virtual ~Sink() = default;
  // Delivers one event. The task always finishes, and many may run at once.
  virtual Task<Delivery> Deliver(const Event& event) = 0;
};

// Polls the store for unsent events and delivers them.
class EventRelay {
 public:
  EventRelay(std::string region, StoreClient& store, PollSchedule& schedule, Environment& env,
             Metrics& metrics)
      : region_(std::move(region)),
        store_(store),
        schedule_(schedule),
        env_(env),
        metrics_(metrics) {}

  // Delivers events to `sink`. The task never finishes.
  Task<> RunForever(Sink& sink);

 private:
  class Worker;

  const std::string region_;
  StoreClient& store_;
  PollSchedule& schedule_;
  Environment& env_;
  Metrics& metrics_;
};

// Carries out an operator's decision to send the refused events of `order` again. Returns their
// number.
Task<Result<std::int64_t>> ResendEvents(StoreClient& store, AuditLog& audit,
                                        const std::string& order, const std::string& operator_name,
                                        const std::string& why);

// Returns the event records of `order`, sorted by sequence number.
Task<Result<std::vector<Record>>> ReadEvents(RetryContext& retry, const std::string& order);

}  // namespace holdfast::orders
