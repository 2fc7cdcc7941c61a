// A simulated client in one region. It acquires, renews and releases locks in the namespaces of all
// domains, wherever they are served, and sometimes abandons a lock. This file also builds the
// commands that simulations and tests of regions send.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tools/sim/hold_checker.h"
#include "tools/sim/multi_region.h"

namespace holdfast::sim {

// Returns an acquire with the namespace's default ttl.
core::Command AcquireIn(const std::string& name_space, const std::string& resource,
                        const std::string& request_id, Duration wait = {});
// Returns a command that creates or changes a namespace, with `ttl` as its default and maximum.
core::Command NamespaceCommand(core::NamespaceVerb verb, const std::string& name, bool fenced,
                               Duration ttl);
// Returns an operator's `holdfast region` command.
core::Command SteerCommand(core::SteerVerb verb, const std::string& domain = {},
                           const std::string& region = {});

class RegionClient {
 public:
  // The client must exist for as long as the simulation runs. With `shares`, it also asks for
  // shared locks, and keeps its locks for longer.
  RegionClient(MultiRegionSim& sim, int region, std::vector<std::string> namespaces,
               const Dice& dice, bool shares)
      : sim_(sim),
        region_(region),
        namespaces_(std::move(namespaces)),
        shares_(shares),
        dice_(dice) {}

  void Start() { StartNextLock(); }
  // Stops the client. Any lock that it holds expires.
  void Stop() { stopped_ = true; }
  // The number of requests that got a reply other than an error.
  std::uint64_t operations() const { return operations_; }
  // Appends its hold of this lock, if it relies on one now.
  void AddBelief(const std::string& name_space, const std::string& resource,
                 std::vector<Belief>& beliefs) const;

  // Runs for each grant that the client is told, with the epoch of the domain that has made it.
  std::function<void(const std::string& name_space, core::Token token, std::uint64_t epoch)>
      on_grant;
  // Runs whenever the client accesses a resource under a lock that it has just checked.
  std::function<void(const std::string& name_space, const Belief& hold)> on_access;

 private:
  void StartNextLock();
  void Acquire(int attempts);
  // The lease was promised for `remaining` in the response to a request that was sent at `sent`.
  void Hold(const Id128& lease, BootTime sent, Duration remaining);
  void After(Duration pause, std::function<void()> next);
  void Send(core::Command command, std::function<void(engine::Reply&)> on_reply);

  MultiRegionSim& sim_;
  const int region_;
  const std::vector<std::string> namespaces_;
  const bool shares_;
  Dice dice_;
  std::string name_space_;
  std::string resource_;
  std::string request_id_;
  std::optional<core::Share> share_;
  Belief hold_;
  BootTime deadline_{};  // The client relies on `hold_` until then.
  bool stopped_ = false;
  std::uint64_t operations_ = 0;
};

}  // namespace holdfast::sim
