// The interface between the event relay and the destination of events.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "common/base/task.h"
#include "common/base/time.h"

namespace holdfast::orders {

// The configured limits of deliveries.
struct DeliveryLimits {
  static constexpr std::uint64_t kConcurrencyMax = 256;

  // How long a webhook may take to respond. Standard Webhooks recommends 15 to 30 seconds.
  Duration timeout = Seconds(15);
  std::uint64_t concurrency = kConcurrencyMax;
};

// An event that is ready to be sent.
struct OutgoingEvent {
  std::string id = {};
  std::string text = {};         // The event as JSON.
  std::string traceparent = {};  // The trace context of the request that caused it, or empty.
  std::string operation = {};    // The id of the operation that it announces.
  WallTime committed = {};
};

// The result of one attempt to deliver an event.
struct Delivery {
  // kFailed is temporary, and kRefused is permanent.
  enum class Code { kAcknowledged, kFailed, kRefused };
  // What a failure says about the sink as a whole: nothing, that it asks for less load, or that it
  // did not respond.
  enum class Load { kNormal, kBusy, kUnresponsive };
  static constexpr std::size_t kBodyBytesKept = 4096;

  Code code = Code::kAcknowledged;
  std::string text = {};  // Describes a failure for an operator.
  Load load = Load::kNormal;
  Duration retry_after = {};  // How long the sink asked the sender to wait.
  int status = 0;             // The HTTP status, or 0 if there was no HTTP response.
  std::string body = {};      // The response's body, cut to `kBodyBytesKept`.
  bool gone = false;          // The sink has failed, and asks for no further events.
};
constexpr auto NamesOf(Delivery::Code /*any*/) {
  return std::array{"acknowledged", "failed", "refused"};
}

// The destination of events.
class Sink {
 public:
  virtual ~Sink() = default;
  // Delivers one event. The task always finishes, and many may run at once.
  virtual Task<Delivery> Deliver(const OutgoingEvent& event) = 0;
};

}  // namespace holdfast::orders
