// The callers of `holdfast-orders demo`. They send random requests, retry or abandon them, and keep
// their own count of stock and money from the outcomes. The demo compares that count with the
// service's, so it never has to trust a sum that the service has computed.
#pragma once

#include <deque>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "orders/core/model.h"
#include "orders/server/event_loop.h"

namespace holdfast::orders {

class DemoClients {
 public:
  // Returns the names of the items that are traded.
  static const std::vector<std::string>& Items();

  struct Totals {
    std::int64_t requests = 0;  // Each has its own idempotency key. Retries do not count.
    std::int64_t stored = 0;    // The requests for which the service is known to have an operation.
    std::int64_t finished = 0;  // The requests whose caller has seen COMMITTED or FAILED.
    std::int64_t retries = 0;
    std::int64_t abandoned = 0;
    // The responses that could not be parsed or that contradicted an earlier one.
    std::vector<std::string> contradictions;

    // LookUpOutcomes fills in the remaining fields.
    std::int64_t committed = 0;
    std::int64_t failed = 0;
    std::int64_t open = 0;
    std::int64_t never_arrived = 0;
    std::int64_t by_reconciler = 0;
    std::int64_t expired_reservations = 0;  // Nobody confirmed or released these.
    std::map<std::string, Counts> units;    // `available` and `reserved` are not counted.
    std::int64_t cents = 0;
  };

  DemoClients(EventLoop& loop, std::string url, std::uint64_t seed)
      : loop_(loop), url_(std::move(url)), random_(seed) {}

  // Creates each item with its first stock.
  Task<> ReceiveInitialStock();
  // Runs all callers until `operations` are stored or a contradiction is found. Each caller waits
  // for up to `max_pause` between two requests.
  Task<> SendRequests(std::int64_t operations, Duration max_pause);
  // Looks up the outcome of every request by its idempotency key, and completes the totals.
  Task<> LookUpOutcomes();
  const Totals& totals() const { return totals_; }

 private:
  // One logical request, with what its caller knows about it.
  struct TrackedRequest {
    std::string key;
    Kind kind = Kind::kBuy;
    std::string path = {};
    std::string body = {};
    std::vector<Line> lines = {};  // They are those of its order, or the item that is received.
    std::string operation = {};    // It is empty until a response names the operation.
    State state = State::kPending;
  };

  TrackedRequest& NewReceipt(const std::string& item);
  TrackedRequest& NewRandomRequest();
  Task<> SendWithRetries(TrackedRequest& tracked, bool may_abandon);
  // Returns whether the caller is done with the request.
  bool HandleResponse(TrackedRequest& tracked, const fetch::Response& response);
  Task<> RunCaller(std::int64_t operations, Duration max_pause);
  Task<> RunLookups();
  void CountOutcome(const TrackedRequest& tracked, const fetch::Response& response);

  EventLoop& loop_;
  const std::string url_;
  std::mt19937_64 random_;
  std::deque<TrackedRequest> requests_;
  std::vector<const TrackedRequest*> orders_;  // The committed purchases and reservations.
  std::size_t next_lookup_ = 0;
  Totals totals_;
};

}  // namespace holdfast::orders
