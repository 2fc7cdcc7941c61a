// A client in one region that takes, renews and gives back locks in the namespaces of all domains,
// wherever they are, and now and then vanishes with one. And what an operator types.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/sim/multi_region.h"

namespace holdfast::sim {

core::Command AcquireIn(const std::string& name_space, const std::string& resource,
                        const std::string& request_id, Duration wait = {});
core::Command NamespaceOf(core::NamespaceVerb verb, const std::string& name, bool fenced,
                          Duration ttl);
core::Command SteerOf(core::SteerVerb verb, const std::string& domain = {},
                      const std::string& region = {});

class Trader {
 public:
  // It must outlive the globe's running.
  Trader(Globe& globe, int region, std::vector<std::string> namespaces, const Dice& dice)
      : globe_(globe), region_(region), namespaces_(std::move(namespaces)), dice_(dice) {}

  void Start() { Begin(); }
  // Whatever it holds then runs out.
  void Stop() { stopped_ = true; }
  std::uint64_t operations() const { return operations_; }

 private:
  void Begin();
  void Acquire(int tries);
  void Hold(const Id128& lease, Duration remaining);
  void After(Duration pause, std::function<void()> next);
  void Ask(core::Command command, std::function<void(engine::Reply&)> then);

  Globe& globe_;
  const int region_;
  const std::vector<std::string> namespaces_;
  Dice dice_;
  std::string name_space_;
  std::string resource_;
  std::string request_id_;
  bool stopped_ = false;
  std::uint64_t operations_ = 0;
};

}  // namespace holdfast::sim
