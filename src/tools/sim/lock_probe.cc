#include "tools/sim/lock_probe.h"

#include <memory>
#include <utility>
#include <variant>

#include <fmt/core.h>

#include "tools/sim/cluster.h"

namespace holdfast::sim {
namespace {

constexpr Duration kAskAgain = Millis(250);

struct ProbeRequest {
  bool asked = false;
  bool refused = false;
  ProbedLock lock;
};

// At the first node that runs, unless an answer is still to come.
void SendProbe(Site& site, const std::string& resource, const std::string& id,
               const std::shared_ptr<ProbeRequest>& wish) {
  for (int node = 0; node < site.size() && !wish->asked; ++node) {
    if (!site.IsUp(node) || site.IsPaused(node)) {
      continue;
    }
    core::Command acquire = AcquireOf(resource, id);
    std::get<core::Acquire>(acquire.body).wait = kLockWithin;
    wish->asked = true;
    site.Serve(node, std::move(acquire), [wish](engine::Reply&& reply) {
      const auto* outcome = std::get_if<core::Outcome>(&reply.answer);
      const auto* granted = outcome ? std::get_if<core::Granted>(outcome) : nullptr;
      const auto* refused = outcome ? std::get_if<core::Refused>(outcome) : nullptr;
      const auto* error = std::get_if<Error>(&reply.answer);
      wish->lock.said = refused != nullptr ? core::RefusalName(refused->code)
                        : error != nullptr ? error->message
                                           : "granted";
      wish->asked = outcome != nullptr;  // else it is asked again
      wish->refused = refused != nullptr;
      wish->lock.token = granted != nullptr ? std::optional(granted->token) : std::nullopt;
    });
  }
}

}  // namespace

ProbedLock ProbeLock(Site& site, const std::string& resource, const std::string& id,
                     Duration within) {
  std::shared_ptr<ProbeRequest> wish;
  const BootTime until = site.now() + within;
  for (int number = 0; site.now() < until && (wish == nullptr || !wish->lock.token); ++number) {
    wish = std::make_shared<ProbeRequest>();
    while (!wish->lock.token && !wish->refused && site.now() < until) {
      SendProbe(site, resource, fmt::format("{}-{}", id, number), wish);
      site.RunUntil([&] { return wish->lock.token.has_value(); }, kAskAgain);
    }
  }
  return wish->lock;
}

}  // namespace holdfast::sim
