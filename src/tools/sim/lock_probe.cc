#include "tools/sim/lock_probe.h"

#include <memory>
#include <utility>
#include <variant>

#include <fmt/core.h>

#include "tools/sim/cluster.h"

namespace holdfast::sim {
namespace {

constexpr Duration kRetryInterval = Millis(250);

struct ProbeRequest {
  bool sent = false;
  bool refused = false;
  ProbedLock lock;
};

// Sends the request to the first running node, unless it has been sent already.
void SendProbe(Site& site, const std::string& resource, const std::string& id,
               const std::shared_ptr<ProbeRequest>& probe) {
  for (int node = 0; node < site.size() && !probe->sent; ++node) {
    if (!site.IsUp(node) || site.IsPaused(node)) {
      continue;
    }
    core::Command acquire = AcquireOf(resource, id);
    std::get<core::Acquire>(acquire.body).wait = kLockWithin;
    probe->sent = true;
    site.Serve(node, std::move(acquire), [probe](engine::Reply&& reply) {
      const auto* outcome = std::get_if<core::Outcome>(&reply.answer);
      const auto* granted = outcome ? std::get_if<core::Granted>(outcome) : nullptr;
      const auto* refused = outcome ? std::get_if<core::Refused>(outcome) : nullptr;
      const auto* error = std::get_if<Error>(&reply.answer);
      probe->lock.last_response = refused != nullptr ? core::RefusalName(refused->code)
                                  : error != nullptr ? error->message
                                                     : "granted";
      probe->sent = outcome != nullptr;  // After an error it is sent again.
      probe->refused = refused != nullptr;
      probe->lock.token = granted != nullptr ? std::optional(granted->token) : std::nullopt;
    });
  }
}

}  // namespace

ProbedLock ProbeLock(Site& site, const std::string& resource, const std::string& id,
                     Duration within) {
  std::shared_ptr<ProbeRequest> probe;
  const BootTime until = site.now() + within;
  for (int number = 0; site.now() < until && (probe == nullptr || !probe->lock.token); ++number) {
    probe = std::make_shared<ProbeRequest>();
    while (!probe->lock.token && !probe->refused && site.now() < until) {
      SendProbe(site, resource, fmt::format("{}-{}", id, number), probe);
      site.RunUntil([&] { return probe->lock.token.has_value(); }, kRetryInterval);
    }
  }
  return probe->lock;
}

}  // namespace holdfast::sim
