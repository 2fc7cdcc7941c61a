// The destinations of a simulation run, their operator, and the checks of rule O23. Half of the
// runs have only the mirror. The others add a webhook that fails now and then and an archive that
// is down until the end, and may drop them again. A service learns of such a change when it
// restarts.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "orders/core/order_service.h"
#include "tools/orders_sim/invariant_checker.h"
#include "tools/orders_sim/virtual_environment.h"

namespace holdfast::orders {

class DestinationActors {
 public:
  // The arguments must outlive this object. `counts` receives the statistics.
  DestinationActors(VirtualEnvironment& env, Sink& mirror, MemoryStore& home,
                    InvariantChecker& checker, std::map<std::string, std::int64_t>& counts);

  // Returns the destinations of a service that starts now.
  std::vector<Destination> Configure();
  // Must be called for each write to the home.
  void OnWrite(const std::vector<Key>& keys);
  // Continues with a restored or promoted store.
  void MoveTo(MemoryStore& home);

  // Adds, drops or resumes a destination, or replays the events to one.
  Task<> Administer(OrderService& service);
  // Drops and resumes whatever would otherwise wait for an operator. The webhook fails no more.
  Task<> EndFaults(OrderService& service);
  // Returns whether the archive was configured and down until now.
  bool EndOutage();
  // Returns the rule that is broken if events are never delivered.
  const char* GetProgressRule() const;
  // Appends the keys of the events that wait for a destination which is not down.
  void AddUndelivered(std::vector<Key>& open) const;

 private:
  // A receiver checks what arrives. It passes the events on to `inner`, or plays a sink itself.
  struct Receiver final : Sink {
    Task<Delivery> Deliver(const OutgoingEvent& outgoing) override;

    DestinationActors* actors = nullptr;
    std::string name;
    Sink* inner = nullptr;
    bool configured = false;
    bool removed = false;  // It is never configured again, and is owed nothing.
    bool down = false;
    bool flaky = false;
    // These hold the keys of events. Those in `owed` were committed while it was registered.
    std::set<std::string> owed;
    std::set<std::string> acknowledged;
    std::set<std::string> records;
  };

  Task<Delivery> Respond(const Receiver& receiver);
  Task<> Drop(OrderService& service, Receiver& receiver);
  std::set<std::string> ReadRegistered() const;

  VirtualEnvironment& env_;
  MemoryStore* home_;
  InvariantChecker& checker_;
  std::map<std::string, std::int64_t>& counts_;
  const bool several_;
  std::map<std::string, Receiver> receivers_;
};

}  // namespace holdfast::orders
